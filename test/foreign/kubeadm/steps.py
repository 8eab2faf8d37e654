"""The steps of kubeadm that install and grow a control plane."""

import re
import secrets
import time

import yaml
from host import CRI_SOCKET, ENDPOINT, ETCD_PKI
from support import expect
from support.etcd_member import CONTROL
from support.story import CLI, ROOT, wait_until

API = "kubeadm.k8s.io/v1beta4"
TOKEN = f"{secrets.token_hex(3)}.{secrets.token_hex(8)}"
CERTIFICATE_KEY = secrets.token_hex(32)


def eventually(condition, what):
    """Each look starts a program, so it pauses between them."""
    wait_until(lambda: condition() or time.sleep(1), 90, what)


def write_patch(host):
    """The manual's patch is all that differs from the run on etcd."""
    folder = host.root / "etc/patches"
    folder.mkdir()
    if host.is_patched:
        page = (ROOT / "docs/from-etcd.md").read_text()
        (folder / "etcd+json.yaml").write_text(re.search("```yaml\n(.*?)```", page, re.DOTALL)[1])


def write_configurations(host):
    write_patch(host)
    node = {"apiVersion": API, "patches": {"directory": "/etc/patches"},
            "nodeRegistration": {"name": host.name, "criSocket": CRI_SOCKET}}
    local = {"localAPIEndpoint": {"advertiseAddress": host.ip}, "certificateKey": CERTIFICATE_KEY}
    discovery = {"apiServerEndpoint": f"{ENDPOINT}:6443", "token": TOKEN, "unsafeSkipCAVerification": True}
    (host.root / "etc/init.yaml").write_text(yaml.safe_dump_all([
        {"kind": "InitConfiguration", "bootstrapTokens": [{"token": TOKEN}], **node, **local},
        {"kind": "ClusterConfiguration", "apiVersion": API, "controlPlaneEndpoint": f"{ENDPOINT}:6443",
         "kubernetesVersion": host.run("kubeadm version -o short").strip()}]))
    (host.root / "etc/join.yaml").write_text(yaml.safe_dump(
        {"kind": "JoinConfiguration", "controlPlane": local, "discovery": {"bootstrapToken": discovery}, **node}))


def init_phases(host, *phases):
    for phase in phases:
        host.run(f"kubeadm init phase {phase} --config /etc/init.yaml")


def wait_until_ready(host):
    for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
        eventually(lambda probe=probe: host.passes("etcd", probe), f"the {probe} of {host.name}")
    eventually(lambda: host.passes("kube-apiserver", "readinessProbe"), f"the API server of {host.name}")


def init(host):
    write_configurations(host)
    init_phases(host, "certs all", "kubeconfig all", "etcd local", "control-plane all")
    wait_until_ready(host)
    init_phases(host, "upload-config kubeadm")
    host.register()
    init_phases(host, "upload-config kubelet", "upload-certs --upload-certs", "bootstrap-token")


def join(host, first):
    write_configurations(host)
    host.use_api_server_of(first)
    for phase in ("control-plane-prepare all", "etcd-join"):
        host.run(f"kubeadm join phase {phase} --config /etc/join.yaml")
    init_phases(host, "kubeconfig kubelet")  # a kubelet would request its own
    host.use_api_server_of(host)
    wait_until_ready(host)
    host.register()


def expect_voters(hosts):
    """Returns their IDs, by name."""
    members = {member["name"]: member for member in hosts[0].etcdctl("member list")["members"]}
    expect(len(members) == len(hosts), members)
    for host in hosts:
        if not CONTROL:
            own = f"{ETCD_PKI}/healthcheck-client"
            host.run(f"{CLI} status -all -addr 127.0.0.1:2379 -timeout 60s -tls-ca {ETCD_PKI}/ca.crt "
                     f"-tls-cert {own}.crt -tls-key {own}.key")
        own_id = host.etcdctl("endpoint status")[0]["Status"]["header"]["member_id"]
        expect(members[host.name] == {"ID": own_id, "name": host.name, "peerURLs": [f"https://{host.ip}:2380"],
                                      "clientURLs": [f"https://{host.ip}:2379"]}, members)
    return {name: member["ID"] for name, member in members.items()}


def scale(host, replicas):
    """The controllers have to create the pods."""
    wait_until_ready(host)
    host.kubectl(f"scale deployment web --replicas {replicas}")
    eventually(lambda: len(host.kubectl("get pods -l app=web -o name").split()) == replicas, f"{replicas} pods")

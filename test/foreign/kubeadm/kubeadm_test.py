"""kubeadm installs, grows, renews and shrinks a control plane, with its own certificates and manifests."""

import re
import secrets
import time

import yaml
from host import CRI_SOCKET, ENDPOINT, ETCD_PKI, PODS, Host, make_bridge
from support import expect, main, test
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
    if not CONTROL:
        page = (ROOT / "docs/kubernetes.md").read_text()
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


def split_at_leader(hosts, ids):
    leader_id = hosts[0].etcdctl("endpoint status")[0]["Status"]["leader"]
    return sorted(hosts, key=lambda host: ids[host.name] != leader_id)


def scale(host, replicas):
    """The controllers have to create the pods."""
    wait_until_ready(host)
    host.kubectl(f"scale deployment web --replicas {replicas}")
    eventually(lambda: len(host.kubectl("get pods -l app=web -o name").split()) == replicas, f"{replicas} pods")


def serves_certificate(host, port, name):
    shown = host.attempt("openssl", "s_client", "-connect", f"{host.ip}:{port}", "-alpn", "h2",
                         "-cert", f"{ETCD_PKI}/peer.crt", "-key", f"{ETCD_PKI}/peer.key").stdout
    return host.run(f"cat {ETCD_PKI}/{name}.crt") in shown


def renew(host):
    """New connections get the new certificates at once. The restart is kubeadm's advice."""
    before = host.run(f"cat {ETCD_PKI}/server.crt")
    host.run("kubeadm certs renew all --config /etc/init.yaml")
    expect(host.run(f"cat {ETCD_PKI}/server.crt") != before)
    eventually(lambda: serves_certificate(host, 2379, "server"), "the new server certificate")
    eventually(lambda: serves_certificate(host, 2380, "peer"), "the new peer certificate")
    host.stop("etcd", is_graceful=True)
    init_phases(host, "etcd local")  # as in an upgrade: --initial-cluster names only this member
    host.start("etcd")
    wait_until_ready(host)


def reset(host, survivor):
    host.run("kubeadm reset phase remove-etcd-member")
    eventually(lambda: host.has_exited("etcd"), "that the removed member exits")
    for pod in PODS:
        host.stop(pod)
    wait_until_ready(survivor)


@test
def kubeadm_manages_the_store(story):
    make_bridge()
    hosts = [Host(story, number) for number in (1, 2, 3)]
    init(hosts[0])
    story.say("init")
    for count in (2, 3):
        join(hosts[count - 1], hosts[0])
        ids = expect_voters(hosts[:count])
        story.say(f"join: {count} voters")
    hosts[0].kubectl("create deployment web --image web")
    scale(hosts[2], 3)
    story.say("deployment")

    leader, other, _ = split_at_leader(hosts, ids)
    leader.stop("etcd")
    scale(other, 5)
    leader.start("etcd")
    wait_until_ready(leader)
    story.say("killed leader")

    for host in hosts:
        renew(host)
    expect(expect_voters(hosts) == ids)
    scale(hosts[0], 6)
    story.say("certificate renewal")

    leader, *rest = split_at_leader(hosts, ids)
    reset(leader, rest[0])
    expect(expect_voters(rest).items() < ids.items())
    scale(rest[1], 8)
    story.say("reset of the leader")

    rest[1].stop("etcd")
    eventually(lambda: not rest[0].passes("etcd", "readinessProbe"), "that it is not ready without a quorum")
    expect(rest[0].passes("etcd", "livenessProbe"), "a restart would not help")


if __name__ == "__main__":
    main()

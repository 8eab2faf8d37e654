"""The Helm chart takes over a running etcd with users, in the layout of Bitnami's chart."""

import json

from chart_stages import replace_a_volume
from release import CHART, REPOSITORY, SMALL, Release, documented, start_node
from support import expect
from support.tls import Authority

TAKEOVER = "--set takeover.statefulSet=store-etcd"


def install_etcd(release, flags):
    release.run(f"helm install store test/containers/etcd_chart --set image={release.node.images['etcd']} {flags}")


def remove(release):
    """kubectl waits for the pods. Helm 4's --wait can fail at once while a StatefulSet terminates."""
    release.run("helm uninstall store; kubectl delete pod,pvc --all; "
                "kubectl delete secret,networkpolicy -l app.kubernetes.io/instance=store")


def refuse_what_would_be_lost(release):
    install_etcd(release, "--set preStop=true,snapshots=true --set-string quota=1000000")
    release.expect_refusal(f"{TAKEOVER} --set plaintext=true,replicas=1", "replicas=3", "preStop hook",
                           "ETCD_QUOTA_BACKEND_BYTES=1000000", "annotate secret", "annotate networkpolicy",
                           "snapshots would stop", "annotate persistentvolumeclaim store-etcd-snapshotter")
    release.expect_refusal("--set plaintext=true", "with an empty one")
    done = release.attempt(f"helm install other {CHART} --set takeover.statefulSet=misspelled")
    expect("nothing to take over" in done.stderr, done)
    remove(release)


def start_etcd(release):
    """Returns the ID of a lease."""
    install_etcd(release, "--wait --timeout 15m")
    release.resolve()
    for words in ("put hello world", "user add root:correct-horse", "user grant-role root root", "auth enable"):
        release.etcdctl(words)
    release.login = "root:correct-horse"
    lease = release.etcdctl("lease grant 7200").split()[1]
    release.etcdctl(f"put leased yes --lease {lease}")
    return lease


def take_over(release, lease):
    node, address = release.node, release.address()
    with release.writing("the takeover", timeout=2):
        release.run(documented("Replace Bitnami's etcd"))
        release.run("helm test store")
    release.expect_voters(3)
    expect(release.address() == address)
    expect(node.kubectl("get pods -l app.kubernetes.io/name=etcd -o jsonpath={..spec..image}").count(REPOSITORY) == 3)
    expect("leased" in release.etcdctl(f"lease timetolive {lease} --keys"))
    anonymous = release.attempt(f"etcdctl --endpoints {release.url()} --command-timeout 60s get hello")
    expect("user name is empty" in anonymous.stderr, anonymous)
    node.kubectl("get secret/store-etcd networkpolicy/store-etcd")


def operate(release):
    """The hooks and the new members log in as root."""
    release.expect_refusal("--set image.tag=next", "with an empty one")
    with release.writing("3 to 4 and back, with authentication"):
        release.upgrade(f"{SMALL} --set replicas=4")
        release.expect_voters(4)
        # The rollback must also remove a member that has no pod, and so no DNS name.
        release.node.kubectl("scale statefulset store-etcd --replicas 3")
        release.node.kubectl("wait --for delete pod/store-etcd-3 --timeout 10m")
        release.run("helm rollback store --wait --timeout 15m")
        release.expect_voters(3)


def turn_on_the_key(release):
    node = release.node
    key = node.run("phalanx keygen").strip()

    def store(keys):
        node.kubectl(f"create secret generic key --from-literal CLUSTER_KEY={keys} -o yaml --dry-run=client | "
                     "kubectl apply -f -")

    store(f"none,{key}")
    with release.writing("the first step to TLS"):
        release.upgrade("--set plaintext=false,clusterKey.existingSecret=key")
    for keys in (f"{key},none", key):
        store(keys)
        node.kubectl("rollout restart statefulset store-etcd")
        node.kubectl("rollout status statefulset store-etcd --timeout 15m")
    expect(release.attempt(f"etcdctl --endpoints {release.url()} --user {release.login} get hello").returncode != 0)
    node.run(f"PHALANX_CLUSTER_KEY={key} phalanx cert shop -dir /opt/store")
    release.certificates = "/opt/store"
    release.expect_voters(3)
    release.run("helm test store")


def keep_the_certificates(node):
    """etcd requires client certificates of the operator's CA."""
    release = Release(node, "store", "store-etcd")
    own = Authority(node.folder, "ca").issue("shop", "DNS:store-etcd", "DNS:store-etcd.default.svc.cluster.local",
                                             "DNS:*.store-etcd-headless.default.svc.cluster.local")
    release.certificates = "/opt/own"
    node.run(f"mkdir /opt/own; cd /opt/own; cp {own.ca} ca.pem; cp {own.cert} shop.pem; cp {own.key} shop.key; "
             "kubectl create secret generic own --from-file .")
    variables = {"ETCD_CERT_FILE": "/own/shop.pem", "ETCD_KEY_FILE": "/own/shop.key",
                 "ETCD_TRUSTED_CA_FILE": "/own/ca.pem", "ETCD_CLIENT_CERT_AUTH": "true"}
    node.run("cat >/opt/own.json", json.dumps({
        "extraEnv": [{"name": name, "value": value} for name, value in variables.items()],
        "extraVolumes": [{"name": "own", "secret": {"secretName": "own"}}],
        "extraVolumeMounts": [{"name": "own", "mountPath": "/own"}]}))
    install_etcd(release, "-f /opt/own.json --set tls=true --wait --timeout 15m")
    release.resolve()
    release.etcdctl("put hello world")
    node.kubectl("annotate secret/store-etcd networkpolicy/store-etcd helm.sh/resource-policy=keep")
    release.expect_refusal(f"{TAKEOVER} --set plaintext=true", "ETCD_CERT_FILE", "ETCD_TRUSTED_CA_FILE")
    with release.writing("the takeover with TLS", timeout=2):
        release.run(f"helm upgrade store {CHART} {TAKEOVER} -f /opt/own.json --wait --timeout 15m; helm test store")
    release.expect_voters(3)
    expect(release.attempt(f"etcdctl --endpoints {release.url()} --cacert /opt/own/ca.pem get hello").returncode != 0)
    release.expect_refusal(f"{TAKEOVER} --set 'extraEnv[0].name=ETCD_CERT_FILE,extraEnv[0].value=/own/shop.pem'",
                           "would drop ETCD_CLIENT_CERT_AUTH")


def chart_takeover(story):
    release = Release(start_node(story), "store", "store-etcd")
    refuse_what_would_be_lost(release)
    take_over(release, start_etcd(release))
    operate(release)
    replace_a_volume(release)
    turn_on_the_key(release)
    remove(release)
    keep_the_certificates(release.node)

"""The Helm chart takes over a running etcd with users, in the layout of Bitnami's chart."""

import json
import re

from chart_stages import replace_a_volume
from release import CHART, REPOSITORY, SMALL, Release, documented, start_node
from support import expect
from support.tls import Authority

TAKEOVER = "--set takeover.statefulSet=store-etcd"
INSIDE = "If etcd is part of another chart"


def install_etcd(release, flags):
    release.run(f"helm upgrade --install store test/containers/etcd_chart --set image={release.node.images['etcd']} "
                f"--set replicaCount=3 {flags}")


def remove(release):
    """kubectl waits for the pods. Helm 4's --wait can fail at once while a StatefulSet terminates."""
    release.run(f"helm uninstall {release.name}; kubectl delete pod,pvc --all; "
                "kubectl delete secret,networkpolicy -l app.kubernetes.io/instance=store")


def refuse_what_would_be_lost(release):
    install_etcd(release, "--set version=8,snapshots=true,nodeSelector.pool=none --set-string quota=1000000")
    release.expect_refusal(f"{TAKEOVER} --set plaintext=true,replicas=1", "replicas=3", "preStop hook",
                           "ETCD_QUOTA_BACKEND_BYTES=1000000", "annotate secret", "snapshots would stop",
                           "annotate persistentvolumeclaim store-etcd-snapshotter")
    for flags in ("--set plaintext=true", "--set plaintext=true,fullnameOverride=store-etcd"):
        release.expect_refusal(flags, "Set takeover.statefulSet=store-etcd.")
    done = release.attempt(documented(INSIDE))
    expect(done.returncode != 0 and "preStop hook" in done.stderr, done)
    done = release.attempt(f"helm install other {CHART} --set takeover.statefulSet=misspelled")
    expect("nothing to take over" in done.stderr, done)
    remove(release)


def start_etcd(release, flags=""):
    """Returns the ID of a lease."""
    install_etcd(release, f"--wait --timeout 15m {flags}")
    release.login = None
    release.resolve()
    for words in ("put hello world", "user add root:correct-horse", "user grant-role root root", "auth enable"):
        release.etcdctl(words)
    release.login = "root:correct-horse"
    lease = release.etcdctl("lease grant 7200").split()[1]
    release.etcdctl(f"put leased yes --lease {lease}")
    return lease


def take_over_one_member(release):
    """Bitnami's default size. The operator adds the values that the refusal prints."""
    start_etcd(release, r"--set replicaCount=1,resources.limits.memory=4Gi,resources.requests.memory=256Mi "
                        r"--set 'nodeSelector.kubernetes\.io/os=linux,tolerations[0].operator=Exists'")
    before = release.stateful_set()["spec"]["template"]["spec"]
    command = documented("Replace Bitnami's etcd").strip()
    release.expect_refusal(f"{TAKEOVER} --set serviceAccountName=store-etcd", "annotate serviceaccount",
                           "annotate networkpolicy")
    refusal = release.attempt(f"{command} --set 'takeover.ignore={{tolerations}}'").stderr
    expect("[nodeSelector]" in refusal and "[tolerations]" not in refusal, refusal)
    refusal = release.attempt(command).stderr
    flags = re.findall(r"--set-json .*", refusal) + [f"--set {value}" for value in re.findall(r"Set (\S+),", refusal)]
    release.run(f"{command} {' '.join(flags)}")
    release.expect_voters(1)
    after = release.stateful_set()["spec"]["template"]["spec"]
    expect(all(after[field] == before[field] for field in ("nodeSelector", "tolerations")), after)
    expect(after["containers"][0]["resources"]["limits"]["memory"] == "4Gi", after)
    release.node.story.say("one member kept its node selector, its tolerations and its memory limit")
    remove(release)


def take_over_from_another_chart(etcd):
    """Two members cannot start at first, and the third must not count as ready while it waits for them."""
    start_etcd(etcd, "--set version=8,removeMemberOnContainerTermination=false")
    etcd.run("\n".join(re.findall(r"Run: (.*)", etcd.attempt(documented(INSIDE)).stderr)))
    etcd.run(documented(INSIDE))
    etcd.run("mkdir -p /opt/empty; cp test/containers/etcd_chart/Chart.yaml /opt/empty; helm upgrade store /opt/empty")
    volumes = etcd.node.kubectl("get pvc data-store-etcd-0 data-store-etcd-1 -o jsonpath={..volumeName}").split()
    obstacles = " ".join(f"/opt/{volume}/log" for volume in volumes)
    etcd.run(f"touch {obstacles}; " + documented(INSIDE, 1).replace("--wait", ""))
    etcd.wait_for_log(2, "chart: joining")
    expect(etcd.attempt("kubectl wait pod store-etcd-2 --for condition=Ready --timeout 20s").returncode != 0)
    etcd.run(f"rm {obstacles}; kubectl delete pod store-etcd-0 store-etcd-1")
    release = Release(etcd.node, "phalanx", "store-etcd", etcd.login)
    release.resolve()
    release.expect_voters(3)
    release.run("helm test phalanx; helm uninstall store")
    release.node.story.say("the volumes of a stopped etcd were taken over")
    remove(release)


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
    """The pods log in as root."""
    release.expect_refusal("--set image.tag=next", "with an empty one")
    with release.writing("3 to 4 and back, with authentication"):
        release.upgrade(f"{SMALL} --set replicas=4")
        release.expect_voters(4)
        release.lose_volume(3)  # the others have to remove this member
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
    take_over_one_member(release)
    take_over_from_another_chart(release)
    take_over(release, start_etcd(release))
    operate(release)
    replace_a_volume(release)
    turn_on_the_key(release)
    remove(release)
    keep_the_certificates(release.node)

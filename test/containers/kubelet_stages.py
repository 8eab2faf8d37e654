"""The StatefulSet of deploy/kubernetes, and Phalanx as kubeadm's store, under a real kubelet."""

import contextlib
import json
import os
import pathlib
import re
import time

import manual
import yaml
from engine import run
from kube_node import API, PATCHES, Node, eventually
from support import expect
from support.story import ROOT, slowness

STEADY_S = int(os.environ.get("PHALANX_STEADY_S", "600"))
IMAGE = re.search(r"image: (\S+)", (ROOT / "deploy/kubernetes/phalanx.yaml").read_text())[1]
WRITE = """i=0; until [ -e /tmp/stop ]; do
    i=$((i + 1)); phalanx put written/$i value -addr phalanx:9000 -timeout $0 >/dev/null && echo ok; sleep 0.2
done"""


def add_volumes(node, numbers, storage_class=""):
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    node.run("mkdir -p " + " ".join(f"/opt/volume-{number}/lost+found" for number in numbers))
    node.kubectl("create -f -", yaml.safe_dump_all({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"},
        "spec": {"capacity": {"storage": "8Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": storage_class,
                 "local": {"path": f"/opt/volume-{number}"},
                 "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}}}} for number in numbers))


def pods(node):
    """By name: whether it is ready. None may have restarted."""
    items = json.loads(node.kubectl("get pods -l app.kubernetes.io/name=phalanx -o json"))["items"]
    states = {item["metadata"]["name"]: item["status"].get("containerStatuses", [{}])[0] for item in items}
    expect(not any(state.get("restartCount") for state in states.values()), states)
    return {name: state.get("ready", False) for name, state in states.items()}


def voters(node):
    """By name: the identity."""
    members = json.loads(node.kubectl("exec phalanx-0 -- phalanx members -o json -timeout 60s"))["members"]
    return {member["name"]: member["identity"] for member in members if member["is_voter"]}


def expect_serving(node, count):
    names = [f"phalanx-{i}" for i in range(count)]
    eventually(lambda: pods(node) == dict.fromkeys(names, True), f"{count} ready pods")
    expect(sorted(voters(node)) == names)
    for name in names:
        expect(node.kubectl(f"exec {name} -- phalanx get hello -timeout 60s") == "world")


def install(story, node):
    """One pod gets its volume long before the others."""
    secret, apply, *rest = manual.commands("StatefulSet")
    add_volumes(node, [0])
    node.run(f"{secret}; {apply}")
    eventually(lambda: "Running" in node.kubectl("get pods"), "the first pod")
    time.sleep(30)
    add_volumes(node, range(1, 6))
    for line in rest:
        node.run(line)
    expect_serving(node, 3)
    keyless = node.attempt("kubectl exec phalanx-0 -- env -i /usr/local/bin/phalanx get hello")
    expect(keyless.returncode != 0, "a client without the key was served")
    story.say("three pods serve")


@contextlib.contextmanager
def expecting_quorum(node):
    """Two of the three pods are ready after every change of a pod. A writer's timeout could outlast an outage."""
    log = node.folder / "var/log/readiness.log"
    node.run("kubectl get pods -l app.kubernetes.io/name=phalanx --watch >/var/log/readiness.log 2>&1 "
             "--no-headers -o custom-columns=NAME:.metadata.name,READY:.status.containerStatuses[0].ready &")
    eventually(lambda: log.read_text().count("true") >= 3, "the watch")
    yield
    changes, ready = [line.split() for line in log.read_text().splitlines()], {}
    for name, state in changes:
        ready[name] = state == "true"
        expect(len(ready) < 3 or sum(ready.values()) >= 2, "the quorum was lost:", changes)
    expect({name for name, state in changes if state != "true"} == set(ready), "the watch missed restarts:", changes)


def take_down_first_pod(node):
    """Its successor cannot be scheduled."""
    node.kubectl("cordon node")
    node.kubectl("delete pod phalanx-0")


def expect_held(node, name):
    """For longer than a shutdown takes."""
    eventually(lambda: "Terminating" in node.kubectl(f"get pod {name}"), f"the deletion of {name}")
    time.sleep(45)
    refusal = node.attempt(f"kubectl exec {name} -- phalanx ok-to-stop -timeout 60s")
    expect(refusal.returncode == 75 and "phalanx-0 is unreachable" in refusal.stderr, refusal)


def restart_with_a_member_down(story, node):
    restart, status = manual.commands("Update")
    take_down_first_pod(node)
    node.run(restart)
    expect_held(node, "phalanx-2")
    node.kubectl("uncordon node")
    node.run(f"{status} --timeout 10m")
    story.say("a rollout waited for the member that was down")


def force_a_stop(story, node):
    take_down_first_pod(node)
    node.kubectl("delete pod phalanx-2 --wait=false")
    expect_held(node, "phalanx-2")
    node.attempt("kubectl exec phalanx-2 -- sh -c 'kill 1'")
    eventually(lambda: "Terminating" not in node.kubectl("get pods"), "the end of phalanx-2")
    node.kubectl("delete pod phalanx-1 --timeout 5m")  # without a quorum, nothing holds it
    node.kubectl("uncordon node")
    expect_serving(node, 3)
    story.say("an operator stopped a pod that the cluster could not spare")


def update_under_writes(story, node):
    node.kubectl("create -f -", json.dumps({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "writer"},
        "spec": {"restartPolicy": "Never", "containers": [{
            "name": "writer", "image": IMAGE, "args": ["sh", "-c", WRITE, f"{5 * slowness():.0f}s"],
            "resources": {"requests": {"cpu": "250m"}},
            "env": [{"name": "PHALANX_CLUSTER_KEY",
                     "valueFrom": {"secretKeyRef": {"name": "phalanx", "key": "CLUSTER_KEY"}}}]}]}}))
    eventually(lambda: "ok" in node.attempt("kubectl logs writer").stdout, "the first put")
    node.tag_phalanx(f"docker.io/library/{IMAGE}-next")
    with expecting_quorum(node):
        node.kubectl(f"set image statefulset phalanx phalanx={IMAGE}-next")
        node.kubectl("rollout status statefulset phalanx --timeout 10m")
        restart_with_a_member_down(story, node)
    node.attempt("kubectl exec writer -- touch /tmp/stop")
    node.kubectl("wait pod writer --for jsonpath={.status.phase}=Succeeded --timeout 2m")
    results = node.kubectl("logs writer").splitlines()
    expect(set(results) == {"ok"}, results)
    expect(len(node.kubectl("exec phalanx-0 -- phalanx export -prefix written/").splitlines()) == len(results))
    expect(node.kubectl("get pods -o jsonpath={..containers[*].image}").count("-next") == 3)
    expect_serving(node, 3)
    story.say(f"rolling update: {len(results)} puts, none failed")


def statefulset(story):
    node = Node(story)
    node.init()
    node.tag_phalanx(f"docker.io/library/{IMAGE}")
    install(story, node)
    end = time.monotonic() + STEADY_S
    while time.monotonic() < end:
        time.sleep(20)
        expect(list(pods(node).values()) == [True] * 3)
    story.say(f"{STEADY_S} s without a restart")
    update_under_writes(story, node)
    force_a_stop(story, node)

    for _ in range(2):  # an operator may repeat the step
        node.run(manual.blocks("Scale up")[0])
    expect_serving(node, 5)
    story.say("scale-up to five voters")

    lost = voters(node)["phalanx-1"]
    for line in manual.commands("Replace a volume"):
        node.run(line)
    eventually(lambda: voters(node).get("phalanx-1", lost) != lost, "that the new volume votes")
    expect_serving(node, 5)
    story.say("lost volume")


# ---- kubeadm

def store_image(node):
    """Of the running container; None while the API is down."""
    done = node.attempt("kubectl -n kube-system get pod etcd-node -o json --request-timeout 10s")
    if done.returncode != 0:
        return None
    pod = json.loads(done.stdout)
    is_ready = pod["status"].get("containerStatuses", [{}])[0].get("ready")
    return pod["spec"]["containers"][0]["image"] if is_ready else None


def expect_store(node, image):
    eventually(lambda: store_image(node) == image, f"that {image} is the store")
    expect(node.kubectl("get configmap kept -o jsonpath={.data.hello}") == "world")
    node.kubectl(f"create configmap new-{time.monotonic_ns()}")


def wait_for_controllers(node):
    """They lose their leases while the only member restarts, and kubeadm gives its own job just 15 s."""
    job = f"job-{time.monotonic_ns()}"
    node.kubectl(f"create job {job} --image {node.images['pause']} -- pause -v")
    node.kubectl(f"wait job {job} --for condition=Complete --timeout 10m")


def upgrade(node, is_patched):
    """To the same version, which rewrites the manifests like any other."""
    wait_for_controllers(node)
    node.run("cat >/etc/upgrade.yaml", yaml.safe_dump({
        "apiVersion": API, "kind": "UpgradeConfiguration",
        "timeouts": {"upgradeManifests": "5m" if is_patched else "2m"},
        "apply": {"kubernetesVersion": node.version, "forceUpgrade": True, "skipPhases": ["addon"],
                  "ignorePreflightErrors": ["SystemVerification", "CoreDNSMigration", "ImagePull"],
                  "imagePullPolicy": "Never", **({"patches": {"directory": PATCHES}} if is_patched else {})}}))
    return node.attempt("kubeadm upgrade apply --config /etc/upgrade.yaml")


def upgrade_to(node, image):
    done = upgrade(node, is_patched=image != node.images["etcd"])
    expect(done.returncode == 0, done.stdout, done.stderr)
    expect_store(node, image)


def forget_patch(node, image):
    def etcd_files():
        return {path: path.stat().st_mtime for path in node.folder.glob("var/lib/etcd/member/**/*.*")}

    before = etcd_files()
    done = upgrade(node, is_patched=False)
    expect(done.returncode != 0 and "rolled the state back" in done.stderr, done.stdout, done.stderr)
    expect_store(node, image)
    expect(etcd_files() == before, "etcd has started")
    node.story.say("upgrade without the patch: etcd exits, and kubeadm rolls back")


def start_node(story):
    """With the real etcd, for the manifests that lack the patch."""
    node = Node(story)
    node.load_image("etcd", pathlib.Path(run(ROOT / "test/foreign/tools.sh", "etcd", timeout=3600).strip()) / "etcd")
    return node


def kubeadm(story):
    node = start_node(story)
    node.init()
    node.kubectl("create configmap kept --from-literal hello=world")
    expect_store(node, node.write_patch())
    story.say("init with the patch")

    image = node.write_patch("-next")
    upgrade_to(node, image)
    story.say("upgrade with the patch")
    forget_patch(node, image)


def kubeadm_etcd(story):
    """The control: without the patch the store is etcd, and adding the patch later keeps its data."""
    node = start_node(story)
    node.init(is_patched=False)
    node.kubectl("create configmap kept --from-literal hello=world")
    upgrade_to(node, node.images["etcd"])
    story.say("init and upgrade without the patch")

    image = node.write_patch()
    upgrade_to(node, image)
    story.say("upgrade of etcd with the patch: Phalanx converts the data")
    forget_patch(node, image)

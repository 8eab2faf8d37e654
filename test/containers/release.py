"""A release of the Helm chart on a node, and its clients. They run on the node, outside the pods."""

import contextlib
import itertools
import json
import pathlib
import re
import time

import manual
import yaml
from engine import conda, run
from kube_node import Node, eventually
from kubelet_stages import add_volumes
from support import expect
from support.story import ROOT

CHART = "deploy/helm/phalanx"
VERSION = yaml.safe_load((ROOT / CHART / "Chart.yaml").read_text())["appVersion"]
REPOSITORY = "registry.example.com/phalanx"
# Five members fit on a node with two cores.
SMALL = "--set resources.requests.cpu=100m"


def helm_folder():
    return conda("kubernetes-helm=4.2.0")


def etcd_folder():
    return pathlib.Path(run(ROOT / "test/foreign/tools.sh", "etcd", timeout=3600).strip())


def documented(heading, index=0):
    return manual.blocks(heading)[index]


def start_node(story):
    node = Node(story)
    node.load_image("etcd", etcd_folder() / "etcd")
    # On a busy machine, these two would lose their leases and exit.
    no_election = {"extraArgs": [{"name": "leader-elect", "value": "false"}]}
    node.init(controllerManager=no_election, scheduler=no_election)
    for name in (f"{REPOSITORY}:{VERSION}", f"{REPOSITORY}:next", f"docker.io/library/phalanx:{VERSION}"):
        node.tag_phalanx(name)
    node.kubectl("create -f -", json.dumps({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
        "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "allowVolumeExpansion": True}))
    add_volumes(node, range(24), "local")
    return node


class Release:
    """`name` is the release's, and `service` that of its StatefulSet and Service."""

    def __init__(self, node, name, service=None, login=None):
        self.node, self.name, self.service, self.login = node, name, service or name, login
        self.certificates = None
        self.values = {"resources": {"requests": {"cpu": "50m"}}}
        self._path = f"PATH=$PATH:{helm_folder()}:{etcd_folder()}"

    def attempt(self, line):
        return self.node.attempt(f"{self._path}; {line}")

    def run(self, line):
        return self.node.run(f"{self._path}; {line}")

    def upgrade(self, flags):
        self.run(f"helm upgrade {self.name} {CHART} --reset-then-reuse-values --wait --timeout 15m {flags}")

    def deploy(self, **changes):
        """Installs or upgrades with `values` and these changes to them, and does not wait."""
        self.values.update(changes)
        self.node.run(f"{self._path}; {self.deploy_command()}", json.dumps(self.values))

    def deploy_command(self):
        return f"helm upgrade --install {self.name} {CHART} -f -"

    def install(self, **values):
        """With the key that `expect_voters` reads."""
        self.deploy(**values)
        self.resolve()
        self.run(f"kubectl rollout status statefulset {self.service} --timeout 10m; "
                 f"kubectl exec {self.service}-0 -- phalanx put hello world -timeout 60s")

    def issue_certificate(self):
        folder = f"/opt/{self.node.namespace}"
        self.run(f"mkdir {folder}; cd {folder}; " + documented("With the cluster key"))
        self.certificates = f"{folder}/shop"

    def lose_volume(self, ordinal):
        """The pod's successor cannot mount it."""
        pod = f"{self.service}-{ordinal}"
        volume = self.node.kubectl(f"get pvc data-{pod} -o jsonpath={{.spec.volumeName}}")
        self.run(f"mv /opt/{volume} /opt/lost-{volume}; kubectl delete pod {pod} --grace-period 20")

    def expect_refusal(self, flags, *reasons):
        """The upgrade fails, and the StatefulSet stays as it is."""
        before = self.stateful_set()["spec"]
        done = self.attempt(f"helm upgrade {self.name} {CHART} {flags}")
        expect(done.returncode != 0 and all(reason in done.stderr + done.stdout for reason in reasons), flags, done)
        expect(self.stateful_set()["spec"] == before, flags)

    def stateful_set(self):
        return json.loads(self.node.kubectl(f"get statefulset {self.service} -o json"))

    def pods(self):
        """By name: the UID."""
        lines = self.node.kubectl("get pods --no-headers -o custom-columns=:.metadata.name,:.metadata.uid")
        return dict(re.findall(rf"(?m)^({self.service}-\d+) +(\S+)", lines))

    def address(self):
        return self.node.kubectl(f"get service {self.service} -o jsonpath={{.spec.clusterIP}}")

    def resolve(self):
        """Gives the node the Service's names, as pods have them."""
        full = f"{self.service}.{self.node.namespace}"
        self.node.run(f"sed -i -e '/ {full} /d' -e 's/ {self.service}$//' /etc/hosts; "
                      f"echo {self.address()} {full} {full}.svc {full}.svc.cluster.local {self.service} >>/etc/hosts")

    def url(self, suffix=None):
        suffix = f".{self.node.namespace}.svc.cluster.local" if suffix is None else suffix
        return f"{'https' if self.certificates else 'http'}://{self.service}{suffix}:2379"

    def etcdctl(self, words, suffix=None):
        flags = f"--endpoints {self.url(suffix)} --dial-timeout 60s --command-timeout 60s"
        if folder := self.certificates:
            flags += f" --cacert {folder}/ca.pem --cert {folder}/shop.pem --key {folder}/shop.key"
        if self.login:
            flags += f" --user {self.login}"
        return self.run(f"etcdctl {flags} {words}")

    def wait_for_log(self, ordinal, text):
        pod = f"{self.service}-{ordinal}"
        eventually(lambda: text in self.attempt(f"kubectl logs {pod}").stdout, f"that {pod} logs {text}")

    def expect_voters(self, count, is_removing=False):
        """`is_removing`: the pods remove surplus members after they are ready."""
        names = [f"{self.service}-{i}" for i in range(count)]
        eventually(lambda: sorted(self.pods()) == names, f"{count} pods")
        self.node.kubectl(f"rollout status statefulset {self.service} --timeout 10m")

        def members():
            listed = json.loads(self.etcdctl("member list -w json"))["members"]
            return sorted("a learner" if one.get("isLearner") else one["name"] for one in listed)

        if is_removing:
            eventually(lambda: members() == names, f"that the voters are {names}")
        expect((found := members()) == names, found)
        expect(self.etcdctl("get hello --print-value-only") == "world\n")

    @contextlib.contextmanager
    def writing(self, what, timeout=10):
        """Afterward, each acknowledged put is there with its revision. Yields a list that then has the errors."""
        name = f"var/log/writer-{time.monotonic_ns()}"
        log, errors = self.node.folder / name, []
        flags = f"--certificates {self.certificates}" if self.certificates else ""
        flags += f" --login {self.login}" if self.login else ""
        self.node.run(f"(/usr/bin/python3 test/containers/writer.py {self.url()} /{name}.stop {timeout} {flags}; "
                      f"touch /{name}.done) >/{name} 2>&1 &")

        def wait_for_a_put():
            count = log.read_text().count("revision") if log.exists() else 0
            eventually(lambda: log.exists() and log.read_text().count("revision") > count, "a put")

        try:
            wait_for_a_put()
            yield errors
            wait_for_a_put()
        finally:
            log.with_suffix(".stop").touch()
        eventually(log.with_suffix(".done").exists, "that the writer stops")
        results = [json.loads(line) for line in log.read_text().splitlines()]
        errors += [result["error"] for result in results if "error" in result]
        puts = [result for result in results if "revision" in result]
        found = json.loads(self.etcdctl("get written/ --prefix -w json"))["kvs"]
        stored = {item["key"]: item["mod_revision"] for item in found}
        lost = [put for put in puts if stored.get(put["key"]) != put["revision"]]
        expect(not lost, "acknowledged writes were lost:", lost)
        steps = list(itertools.pairwise(puts))
        expect(all(0 < after["revision"] - before["revision"] < 1000 for before, after in steps), "the revision jumped")
        pause = max(after["at"] - before["at"] for before, after in steps)
        self.node.story.say(f"{what}: {len(puts)} puts, none lost, {len(errors)} failed, longest pause {pause:.1f} s")


class RenderedRelease(Release):
    """Helm only renders it, as under GitOps."""

    def deploy_command(self):
        return documented("Argo CD and `helm template`").replace("values.yaml", "-")

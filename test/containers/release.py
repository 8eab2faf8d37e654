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
    return conda("kubernetes-helm")


def etcd_folder():
    return pathlib.Path(run(ROOT / "test/foreign/tools.sh", "etcd", timeout=3600).strip())


def documented(heading):
    return manual.blocks(heading, "helm")[0]


def start_node(story):
    node = Node(story)
    node.load_image("etcd", etcd_folder() / "etcd")
    node.init()
    for name in (f"{REPOSITORY}:{VERSION}", f"{REPOSITORY}:next", f"docker.io/library/phalanx:{VERSION}"):
        node.tag_phalanx(name)
    add_volumes(node, range(12))
    return node


class Release:
    """`name` is the release's, and `service` that of its StatefulSet and Service."""

    def __init__(self, node, name, service=None, login=None):
        self.node, self.name, self.service, self.login = node, name, service or name, login
        self.certificates = None
        self._path = f"PATH=$PATH:{helm_folder()}:{etcd_folder()}"

    def attempt(self, line):
        return self.node.attempt(f"{self._path}; {line}")

    def run(self, line):
        return self.node.run(f"{self._path}; {line}")

    def upgrade(self, flags):
        self.run(f"helm upgrade {self.name} {CHART} --reset-then-reuse-values --wait --timeout 15m {flags}")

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
        names = " ".join(self.service + end for end in ("", ".default", ".default.svc", ".default.svc.cluster.local"))
        self.node.run(f"sed -i '/ {self.service} /d' /etc/hosts; echo {self.address()} {names} >>/etc/hosts")

    def url(self, suffix=""):
        return f"{'https' if self.certificates else 'http'}://{self.service}{suffix}:2379"

    def etcdctl(self, words, suffix=""):
        flags = f"--endpoints {self.url(suffix)} --dial-timeout 60s --command-timeout 60s"
        if folder := self.certificates:
            flags += f" --cacert {folder}/ca.pem --cert {folder}/shop.pem --key {folder}/shop.key"
        if self.login:
            flags += f" --user {self.login}"
        return self.run(f"etcdctl {flags} {words}")

    def expect_voters(self, count):
        names = [f"{self.service}-{i}" for i in range(count)]
        eventually(lambda: sorted(self.pods()) == names, f"{count} pods")
        self.node.kubectl(f"rollout status statefulset {self.service} --timeout 10m")
        members = json.loads(self.etcdctl("member list -w json"))["members"]
        expect(sorted(member["name"] for member in members) == names, members)
        expect(not any(member.get("isLearner") for member in members), members)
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

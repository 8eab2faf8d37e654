"""One Kubernetes node with a real kubelet and containerd, in namespaces and cgroups of its own.

Killing its first process ends all the others. It leaves the machine's files, network and sysctls alone."""

import contextlib
import copy
import json
import os
import pathlib
import re
import shutil
import subprocess
import threading
import time

import kube_images
import manual
import yaml
from engine import attempt, conda, run
from image import ARCHIVE, IMAGE
from support import expect
from support.server import DIE_WITH_THE_TEST
from support.story import CLI, ROOT, wait_until

ADDRESS = "10.77.0.1"
API = "kubeadm.k8s.io/v1beta4"
PATCHES = "/etc/kubernetes/patches"
PACKAGES = ("kubernetes-node=1.34.3", "kubernetes-server=1.34.3", "kubernetes-client=1.34.3", "cni-plugins=1.3.0",
            "coredns=1.8.4")

CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "{pause}"
  restrict_oom_score_adj = true
  disable_hugetlb_controller = true
  disable_apparmor = true
  cni = {{bin_dir = "{plugins}", conf_dir = "{folder}/cni"}}
"""
CNI = {"cniVersion": "0.4.0", "name": "pods", "plugins": [
    {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "hairpinMode": True,
     "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}]}
KUBELET = {"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "cgroupDriver": "cgroupfs",
           "oomScoreAdj": 0, "maxOpenFiles": 20000, "featureGates": {"KubeletInUserNamespace": True},
           "failSwapOn": False, "imageGCHighThresholdPercent": 100, "evictionHard": {"nodefs.available": "100Mi"},
           "resolvConf": "/etc/resolv.conf"}
# kubeadm's, without the upstream servers.
COREFILE = ".:53 {\n errors\n health\n ready\n kubernetes cluster.local {\n  ttl 30\n }\n}\n"


def eventually(condition, what, seconds=120):
    """Each look starts a program, so it pauses between them."""
    return wait_until(lambda: condition() or time.sleep(2), seconds, what)


def make_cgroups(story):
    """Returns a new cgroup in each hierarchy; in version 1 below the caller's, whose limits so apply."""
    mounts = run("findmnt", "--list", "--noheadings", "--types=cgroup,cgroup2", "--output=TARGET,FS-OPTIONS")
    own = [line.split(":", 2)[1:] for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines()]
    groups = []
    for target, options in map(str.split, mounts.splitlines()):
        below = next((path for names, path in own if names.split(",")[0] in options.split(",")), "")
        parent = pathlib.Path(target + below)
        group = parent / story.directory.name
        group.mkdir()
        story.at_end(lambda group=group: wait_until(
            lambda: attempt("find", group, "-depth", "-type", "d", "-delete").returncode == 0, 30, f"removing {group}"))
        if "cpuset" in options.split(","):
            for name in ("cpuset.cpus", "cpuset.mems"):
                (group / name).write_text((parent / name).read_text())
        groups.append(group)
    return groups


class Node:
    def __init__(self, story):
        self.story = story
        self.folder = self.data_dir = story.directory / "node"
        self.tools = conda(*PACKAGES)
        self.version = run(self.tools / "kubeadm", "version", "-o", "short").strip()
        names = run(self.tools / "kubeadm", "config", "images", "list", "--kubernetes-version", self.version).split()
        self.images = {re.search(r"([^/]+):", name)[1]: name for name in names}
        self._environment = {"PATH": f"{self.tools}:{os.path.dirname(CLI)}:/usr/sbin:/usr/bin:/sbin:/bin",
                             "HOME": str(self.folder), "KUBECONFIG": "/etc/kubernetes/admin.conf"}
        self.namespace = "default"
        self._start()
        self._keep_pod_logs()
        story.servers.append(self)
        self._load_images()

    def _start(self):
        (self.folder / "cni").mkdir(parents=True)
        (self.folder / "cni/pods.conflist").write_text(json.dumps(CNI))
        (self.folder / "containerd.toml").write_text(CONTAINERD.format(
            pause=self.images["pause"], plugins=self.tools.parent / "lib/cni", folder=self.folder))
        join = "".join(f"echo $$ >{group}/cgroup.procs; " for group in make_cgroups(self.story))
        starter = subprocess.Popen(
            [*DIE_WITH_THE_TEST, "sh", "-ec", join + 'exec "$@"', "sh", "unshare", "--net", "--mount", "--pid", "--uts",
             "--ipc", "--cgroup", "--mount-proc", "--kill-child", pathlib.Path(__file__).with_suffix(".sh"),
             self.folder, ADDRESS], env=self._environment)
        self.story.at_end(starter.wait)
        self.story.at_end(starter.kill)

        def runs_containerd():
            expect(starter.poll() is None, "the node did not start")
            return (self.folder / "var/log/containerd.log").exists()

        wait_until(runs_containerd, 30, "that the node starts")
        first = run("pgrep", "--parent", starter.pid).strip()
        self._inside = ["nsenter", "--target", first, "--net", "--mount", "--pid", "--uts", "--ipc"]
        eventually(lambda: self.attempt("ctr version").returncode == 0, "containerd")

    def _keep_pod_logs(self):
        """The kubelet deletes a log with its pod. These links stay where the story looks for crashes."""
        kept, has_ended = self.folder / "pods", threading.Event()
        kept.mkdir()

        def link():
            while not has_ended.wait(1):
                with contextlib.suppress(FileNotFoundError):
                    for log in self.folder.glob("var/log/pods/*/*/*.log"):
                        with contextlib.suppress(FileExistsError):
                            os.link(log, kept / "-".join(log.parts[-3:]))

        threading.Thread(target=link, daemon=True).start()
        self.story.at_end(has_ended.set)

    def _load_images(self):
        programs = {name: self.tools / name for name in self.images if name not in ("kube-proxy", "etcd")}
        programs["pause"] = kube_images.make_pause(self.folder)
        for name, program in programs.items():
            self.load_image(name, program)
        self.run(f"ctr -n k8s.io images import {ARCHIVE}")

    def load_image(self, name, program):
        archive = kube_images.write_image(self.folder / f"image-{name}", self.images[name], program)
        self.run(f"ctr -n k8s.io images import {archive} && rm {archive}")

    def tag_phalanx(self, name):
        self.run(f"ctr -n k8s.io images tag --force docker.io/library/{IMAGE}:latest {name}")

    def write_patch(self, suffix=""):
        """The manual's. Returns its image, whose tag ends in `suffix`."""
        patch = manual.blocks("kubeadm", "yaml")[0]
        image = re.search(r"\S+/phalanx:\S+", patch)[0]
        self.tag_phalanx(image + suffix)
        self.run(f"mkdir -p {PATCHES} && cat >{PATCHES}/etcd+json.yaml", patch.replace(image, image + suffix))
        return image + suffix

    def init(self, is_patched=True, **cluster):
        if is_patched:
            self.write_patch()
        self.run("cat >/etc/init.yaml", yaml.safe_dump_all([
            {"apiVersion": API, "kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": ADDRESS},
             "nodeRegistration": {"taints": []}, "skipPhases": ["preflight", "addon/kube-proxy"],
             **({"patches": {"directory": PATCHES}} if is_patched else {})},
            {"apiVersion": API, "kind": "ClusterConfiguration", "kubernetesVersion": self.version, **cluster},
            KUBELET]))
        self.run("kubeadm init --config /etc/init.yaml")
        self.kubectl("-n kube-system patch configmap coredns --patch-file /dev/stdin",
                     json.dumps({"data": {"Corefile": COREFILE}}))
        self.kubectl("-n kube-system scale deployment coredns --replicas 1")
        self.kubectl("-n kube-system delete pod -l k8s-app=kube-dns")
        self.kubectl("-n kube-system rollout status deployment coredns --timeout 10m")

    def in_new_namespace(self, name):
        """The same node, whose kubectl and helm use this namespace."""
        view = copy.copy(self)
        view.namespace = name
        view._environment = {**self._environment, "KUBECONFIG": f"/etc/kubernetes/namespace-{name}.conf"}
        view.run(f"cp /etc/kubernetes/admin.conf $KUBECONFIG; kubectl create namespace {name}; "
                 f"kubectl config set-context --current --namespace {name}")
        return view

    def attempt(self, line, stdin=""):
        return attempt(*self._inside, "bash", "-ec", f"cd {ROOT}; {line}", stdin=stdin, env=self._environment,
                       timeout=1800)

    def run(self, line, stdin=""):
        done = self.attempt(line, stdin)
        expect(done.returncode == 0, line, done.stdout, done.stderr)
        return done.stdout

    def kubectl(self, words, stdin=""):
        return self.run(f"kubectl {words}", stdin)

    def log(self, everything=True):
        """The node's logs outlast the test."""
        del everything
        kept = ARCHIVE.with_name(f"{self.story.name}-logs")
        shutil.rmtree(kept, ignore_errors=True)
        shutil.copytree(self.folder / "var/log", kept, symlinks=True, ignore=shutil.ignore_patterns("pods"))
        shutil.copytree(self.folder / "pods", kept / "pods")
        return f"{self.attempt('kubectl get pods -A -o wide --request-timeout 10s').stdout}see {kept}"

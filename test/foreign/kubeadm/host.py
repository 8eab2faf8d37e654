"""A control plane host: namespaces with an address and a private /etc, /run and /var/lib.

There is no container runtime. A thread stands in for the kubelet and runs the commands of the static
pod manifests as processes."""

import json
import os
import pathlib
import shutil
import subprocess
import threading

import yaml
from support import expect, network
from support.server import DIE_WITH_THE_TEST
from support.story import ROOT, SERVER, wait_until

SUBNET = "10.77.0"
ENDPOINT = "control-plane"
PODS = ("etcd", "kube-apiserver", "kube-controller-manager")
CRI_SOCKET = "unix:///run/none.sock"
ETCD_PKI = "/etc/kubernetes/pki/etcd"


def ip(command, under=()):
    subprocess.run([*under, "ip", *command.split()], check=True)


def make_bridge():
    network.enter()
    ip("link add br0 type bridge")
    ip(f"addr add {SUBNET}.254/24 dev br0")
    ip("link set br0 up")


class Host:
    def __init__(self, story, number, is_patched):
        self.is_patched = is_patched
        self.name, self.ip = f"cp{number}", f"{SUBNET}.{number}"
        self.root = story.directory / self.name
        self.data_dir = self.root / "var/lib/etcd"
        self._environment = {"PATH": f"{ROOT}/cmd:{os.environ['PATH']}", "HOME": str(self.root),
                             "PHALANX_SERVER": os.path.abspath(SERVER)}
        self._pods, self._held = {}, set()
        self._lock, self._ended = threading.Lock(), threading.Event()
        self._enter_namespaces()
        story.servers.append(self)
        story.at_end(self.end)
        threading.Thread(target=self._run_pods, daemon=True).start()

    def _enter_namespaces(self):
        private = ("run", "var/lib", "etc")
        for folder in private:
            (self.root / folder).mkdir(parents=True)
        shutil.copy("/etc/ld.so.cache", self.root / "etc")
        self.use_api_server_of(self)
        mounts = "".join(f"mount -n --bind {self.root}/{folder} /{folder} && " for folder in private)
        self._init = subprocess.Popen([*DIE_WITH_THE_TEST, "unshare", "--net", "--uts", "--mount", "sh", "-c",
                                       f"hostname {self.name} && {mounts} exec sleep infinity"])
        command = pathlib.Path(f"/proc/{self._init.pid}/comm")
        wait_until(lambda: command.read_text() == "sleep\n", 10, f"the namespaces of {self.name}")
        self._inside = ["nsenter", "--target", str(self._init.pid), "--net", "--uts", "--mount"]
        ip(f"link add {self.name} type veth peer name eth0 netns {self._init.pid}")
        ip(f"link set {self.name} master br0 up")
        for step in ("link set lo up", "link set eth0 up", f"addr add {self.ip}/24 dev eth0",
                     f"route add default via {SUBNET}.254"):
            ip(step, self._inside)

    def use_api_server_of(self, host):
        """In place of a load balancer."""
        (self.root / "etc/hosts").write_text(f"127.0.0.1 localhost\n{host.ip} {ENDPOINT}\n")

    def end(self):
        self._ended.set()
        for pod in PODS:
            self.stop(pod)
        self._init.kill()
        self._init.wait()

    def log(self, everything=True):
        del everything
        return "\n".join(f"-- {path.name}\n{path.read_text()[-2900:]}" for path in self.root.glob("*.log"))

    # ---- Static pods

    def manifest(self, pod):
        """None: kubeadm has not written it yet."""
        path = self.root / f"etc/kubernetes/manifests/{pod}.yaml"
        return yaml.safe_load(path.read_text()) if path.exists() else None

    def _run_pods(self):
        while not self._ended.wait(1):
            with self._lock:
                for pod in set(PODS) - self._held:
                    self._keep_running(pod)

    def _keep_running(self, pod):
        """The store is not restarted: its exit is a failure, unless the test expects it."""
        if pod in self._pods and (pod == "etcd" or self._pods[pod].poll() is None):
            return
        if not (manifest := self.manifest(pod)):
            return
        container = manifest["spec"]["containers"][0]
        command = container["command"]
        if "/phalanx:" in container["image"]:
            expect(command[0] == "etcd", command)
            command[0] = "phalanx-etcd"  # which is the image's etcd
        with open(self.root / f"{pod}.log", "ab") as log:
            self._pods[pod] = subprocess.Popen(
                [*self._inside, *DIE_WITH_THE_TEST, *command],
                env=self._environment, stdout=log, stderr=log)

    def stop(self, pod, is_graceful=False):
        with self._lock:
            self._held.add(pod)
            process = self._pods.pop(pod, None)
        if process:
            (process.terminate if is_graceful else process.kill)()
            process.wait()

    def start(self, pod):
        with self._lock:
            self._held.discard(pod)

    def pid(self, pod):
        return self._pods[pod].pid

    def has_exited(self, pod):
        return self._pods[pod].poll() is not None

    def passes(self, pod, probe):
        container = self.manifest(pod)["spec"]["containers"][0]
        get = container[probe]["httpGet"]
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        url = f"{get['scheme']}://{get['host']}:{ports[get['port']]}{get['path']}"
        return self.attempt("curl", "--fail", "--insecure", "--max-time", "15", url).returncode == 0

    def register(self):
        """The Node and the mirror pods, in whose annotations kubeadm finds the endpoints."""
        runtime = {"kubeadm.alpha.kubernetes.io/cri-socket": CRI_SOCKET}
        items = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": self.name, "annotations": runtime}}]
        for pod in ("etcd", "kube-apiserver"):
            mirror = self.manifest(pod)
            mirror["metadata"]["name"] += f"-{self.name}"
            mirror["metadata"]["annotations"]["kubernetes.io/config.mirror"] = "static"
            mirror["spec"].update(nodeName=self.name, tolerations=[{"operator": "Exists"}])
            items.append(mirror)
        self.kubectl("create --validate=false -f -", json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    # ---- Commands

    def attempt(self, *command, stdin=""):
        return subprocess.run([*self._inside, *command], input=stdin, env=self._environment,
                              capture_output=True, errors="replace", timeout=300, check=False)

    def run(self, command, stdin=""):
        done = self.attempt(*command.split(), stdin=stdin)
        expect(done.returncode == 0, self.name, command, done.stdout, done.stderr)
        return done.stdout

    def kubectl(self, words, stdin=""):
        return self.run(f"kubectl --kubeconfig /etc/kubernetes/admin.conf {words}", stdin)

    def etcdctl(self, words):
        return json.loads(self.run(
            f"etcdctl --endpoints https://127.0.0.1:2379 --cacert {ETCD_PKI}/ca.crt --command-timeout 60s "
            f"--cert {ETCD_PKI}/healthcheck-client.crt --key {ETCD_PKI}/healthcheck-client.key -w json {words}"))

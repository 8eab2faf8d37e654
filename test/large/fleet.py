"""Five emulated regions on the machines that deploy/fly.sh orders, with mirrors and services in every region."""

import contextlib
import itertools
import os
import re
import shlex
import signal
import subprocess
import time
from pathlib import Path

import grpc
from cgroup import CpuCgroup
from support.client import CallFailed, insist
from support.mesh import ADDRESSES, SPARE, Mesh, region_of
from support.remote import RemoteNode
from support.story import CLI, ROOT, SERVER, expect, wait_until
from support.threads import Threads

CLUSTER_KEY = "5a" * 32
NAMES = "top1.nearest.of.phalanx.internal:9000,phalanx.internal:9000"
FILES = 50
PUTS_PER_S = 3

# Without a burst balance, a shared CPU gets 5 ms in every 80 ms.
SHARED_CPU_CORES = 5 / 80


def ordered(name):
    """The number in a default of deploy/fly.sh."""
    return int(re.search(rf"remember {name} .*?(\d+)x?\)\n", (ROOT / "deploy/fly.sh").read_text())[1])


class Writes(Threads):
    """An application in each region, which keeps one connection to its own node."""

    def __init__(self, story, mesh):
        super().__init__(story, range(len(mesh.nodes)))
        self.clients = [node.client() for node in mesh]
        self.acknowledged_at = []
        story.at_end(self.stop)

    def work(self, number, _chance):
        time.sleep(number / PUTS_PER_S)
        while not self.is_stopping:
            next_at = time.monotonic() + len(self.clients) / PUTS_PER_S
            try:
                self.clients[number].put(f"writes/{number}", "x" * 100, timeout=5)
                self.acknowledged_at.append(time.monotonic())
            except CallFailed:
                next_at = time.monotonic() + 0.2
            time.sleep(max(0, next_at - time.monotonic()))

    def longest_gap_s(self, since):
        moments = [since, *(at for at in self.acknowledged_at if at > since), time.monotonic()]
        return max(later - earlier for earlier, later in itertools.pairwise(moments))


class Fleet:
    """The nodes have whole cores until throttle(). The clients share a cgroup, so that they cannot take the machine.

    A spare is a learner in a sixth region. It has clients of its own, and is the next choice of those in London and
    Frankfurt."""

    def __init__(self, story, mirrors, services, cli=CLI, server=SERVER, has_spare=False):
        self.story, self.cli = story, cli
        self.regions = [*ADDRESSES, *[SPARE] * has_spare]
        self.machines = {region: self._cgroup(region, ordered("VM_MEMORY_MB"), 100) for region in self.regions}
        self.hosts = self._cgroup("clients", 8192, 50)
        self.hosts.throttle(1.2)
        self._issue_certificate()
        self.mesh = Mesh(story, {region: self._settings(region, server) for region in self.regions},
                         has_spare, CLUSTER_KEY=CLUSTER_KEY)
        self.mesh.wait_until_all_follow()
        if has_spare:
            self.mesh.add_spare()
        self.push("first")
        for number, region in zip(range(mirrors), itertools.cycle(self.regions), strict=False):
            name = f"{region}-{number}"
            self.start(region, "mirror", "config/", story.directory / name, "-report", "-hostname", name)
        for number, region in zip(range(services), itertools.cycle(self.regions), strict=False):
            self.start(region, "register", f"services/{region}-{number}", "address", "--", "sleep", "3600")
        wait_until(lambda: len(self.registrations()) == mirrors + services, 120, "that all clients have registered")
        self.writes = Writes(story, self.mesh).start()

    def _cgroup(self, name, megabytes, weight):
        def is_emptied():
            for pid in cgroup.pids():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            return not cgroup.pids()

        cgroup = CpuCgroup(name, megabytes << 20, weight)
        self.story.at_end(cgroup.remove)
        self.story.at_end(lambda: wait_until(is_emptied, 30, f"that the cgroup {name} is empty"))
        return cgroup

    def _issue_certificate(self):
        folder = self.story.directory / "certificates"
        expect(self.story.cli("cert", "app", "-dir", folder, PHALANX_CLUSTER_KEY=CLUSTER_KEY).status == 0)
        files = {"PHALANX_TLS_CA": folder / "ca.pem", "PHALANX_TLS_KEY": folder / "app.key",
                 "PHALANX_TLS_CERT": folder / "app.pem"}
        self.environment = {**os.environ, **files, "PHALANX_ADDR": NAMES}
        RemoteNode.tls = (grpc.ssl_channel_credentials(*(file.read_bytes() for file in files.values())), "localhost")

    def _settings(self, region, server):
        """`ip netns exec` hides /sys/fs/cgroup, so the server reaches its cgroup through this process's root."""
        under = [word.replace("/sys/", f"/proc/{os.getpid()}/root/sys/") for word in self.machines[region].under]
        script = self.story.directory / f"server-{region}"
        script.write_text(f'#!/bin/sh\nexec {shlex.join([*under, server])} "$@"\n')
        script.chmod(0o755)
        return {"PHALANX_SERVER": script, "DATA_DIR": self.story.disk(1024 * ordered("VOLUME_GB")).path,
                "MEMORY_MB": ordered("VM_MEMORY_MB")}

    def throttle(self, shared_cpus):
        for machine in self.machines.values():
            machine.throttle(shared_cpus * SHARED_CPU_CORES)

    # ---- Clients

    def _command(self, region, words):
        return ["ip", "netns", "exec", f"{self.mesh.name}-{region}", self.cli, *map(str, words)]

    def start(self, region, *words):
        with open(self.story.directory / f"clients-{region}.log", "ab") as log:
            process = subprocess.Popen([*self.hosts.under, *self._command(region, words)], env=self.environment,
                                       stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.story.at_end(lambda: (process.kill(), process.wait()))
        time.sleep(0.05)  # real hosts do not renew in step

    def run(self, region, *words):
        """Outside the cgroup, because entering one blocks the creation of threads on the whole machine."""
        return subprocess.run(self._command(region, words), env=self.environment, capture_output=True, text=True,
                              check=False)

    def push(self, content, *flags):
        folder = self.story.directory / "config"
        folder.mkdir(exist_ok=True)
        for number in range(FILES):
            (folder / f"{number}.conf").write_text(f"{content} {number}\n" * 20)
        done = self.run("ord", "push", folder, "config/", "-timeout", "60s", *flags)
        expect(done.returncode == 0, done)

    # ---- Observations

    def registrations(self):
        """The creation revision of each leased key. A client that loses its lease creates the key again."""
        client = self.mesh.leader().standing_client()
        pages = [insist(lambda prefix=prefix: client.scan(f"{prefix}/", f"{prefix}0", limit=1000))
                 for prefix in ("services", ".phalanx-mirrors")]
        return {item.key.decode(): item.create_revision for page in pages for item in page.items}

    def lost_since(self, registrations, lost_nodes=()):
        lost_regions = [f"/{region_of(node)}-" for node in lost_nodes]
        return sorted(key for key, _ in registrations.items() - self.registrations().items()
                      if not any(region in key for region in lost_regions))

    def _cpu_s(self, region):
        fields = Path(f"/proc/{self.machines[region].pids()[0]}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def cpu_percent(self, seconds):
        """Each node's use of a core during the next seconds."""
        before = {region: self._cpu_s(region) for region in self.regions}
        time.sleep(seconds)
        return {region: round(100 * (self._cpu_s(region) - used_s) / seconds, 2) for region, used_s in before.items()}

    def sent_bytes(self):
        """IP packets that have left the regions. Mirrors and services talk to their own region's node."""
        return sum(int(self.mesh.run("exec", region, "cat", "/sys/class/net/mesh0/statistics/tx_bytes"))
                   for region in self.regions)

    def connections(self):
        return {region: self.mesh.run("exec", region, "ss", "-Htn", "state", "established", "sport", "9000").count("\n")
                for region in self.regions}

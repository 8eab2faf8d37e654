"""Members that run etcd from PHALANX_ETCD_BIN, or phalanx-etcd with the same flags."""

import os
import pathlib
import subprocess

from support.client import Client
from support.cluster import Port
from support.scene import ask
from support.server import DIE_WITH_THE_TEST
from support.story import SERVER, expect, wait_until

BIN = pathlib.Path(os.environ["PHALANX_ETCD_BIN"])
ETCD = BIN / "etcd"
PHALANX = pathlib.Path(SERVER).with_name("phalanx-etcd")
IS_3_4 = not (BIN / "etcdutl").exists()


def run(*command):
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False)
    expect(done.returncode == 0, command, done.stdout, done.stderr)
    return done.stdout


class Member:
    def __init__(self, story, name):
        self.name = name
        self._story = story
        self._ports = Port(), Port()
        self.address, peer = (f"127.0.0.1:{port.number}" for port in self._ports)
        self.peer_url = f"http://{peer}"
        self.cluster = f"{name}={self.peer_url}"
        self.data_dir = story.directory / f"{name}-{self._ports[0].number}"
        self._log = self.data_dir.with_suffix(".log")
        self.client = Client(self.address)
        self.process = None
        story.servers.append(self)
        story.at_end(self.kill)

    def log(self, **_):
        return self._log.read_text()[-2500:] if self._log.exists() else ""

    def _identity(self):
        return [f"--name={self.name}", f"--data-dir={self.data_dir}",
                f"--initial-cluster={self.cluster}", f"--initial-advertise-peer-urls={self.peer_url}"]

    def launch(self, program=ETCD, *flags):
        cheap = ["--bcrypt-cost=4"] if program == ETCD else []
        with open(self._log, "ab") as log:
            self.process = self._story.launch(
                self.name,
                [*DIE_WITH_THE_TEST, program, *self._identity(), f"--listen-peer-urls={self.peer_url}",
                 f"--listen-client-urls=http://{self.address}",
                 f"--advertise-client-urls=http://{self.address}", *cheap, *flags],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def check(self, *flags):
        return subprocess.run([PHALANX, "--check-conversion", *self._identity(), *flags], capture_output=True,
                              text=True, check=False)

    def wait_until_ready(self):
        def is_ready():
            expect(self.process.poll() is None, self.name, "ended")
            said = ask(self.client, 'KV/Range key:"a"')
            return said.startswith("header") or "user name is empty" in said
        wait_until(is_ready, 60, f"that {self.name} serves")
        self.client.tokens.clear()
        return self

    def start(self, program=ETCD, *flags):
        return self.launch(program, *flags).wait_until_ready()

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    end = kill

    def save(self, *flags):
        path = self.data_dir.with_suffix(".db")
        run(BIN / "etcdctl", "--endpoints", self.address, "--dial-timeout=60s", *flags, "snapshot",
            "save", path)
        return path

    def restore_with_etcdutl(self, path, *flags):
        run(BIN / ("etcdctl" if IS_3_4 else "etcdutl"), "snapshot", "restore", path,
            *self._identity(), *flags)
        return self


def cluster(story, names="abc"):
    members = [Member(story, name) for name in names]
    initial = ",".join(member.cluster for member in members)
    for member in members:
        member.cluster = initial
    return members


def start_all(members, program=ETCD, *flags):
    for member in members:
        member.launch(program, *flags)
    return [member.wait_until_ready() for member in members]

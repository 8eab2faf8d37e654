"""An etcd beside Phalanx, for tests that ask both the same. Needs an etcd of version 3.7 in PATH."""

import pathlib
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "integration"))

from support import Skip, expect  # noqa: E402
from support.client import Client  # noqa: E402
from support.cluster import Port  # noqa: E402
from support.scene import ask  # noqa: E402
from support.server import DIE_WITH_THE_TEST  # noqa: E402
from support.story import wait_until  # noqa: E402


def start_etcd(story):
    program = shutil.which("etcd")
    if not program:
        raise Skip("there is no etcd in PATH")
    client, peer = Port(), Port()
    url = f"http://127.0.0.1:{client.number}"
    with open(story.directory / "etcd.log", "wb") as log:
        process = subprocess.Popen(
            [*DIE_WITH_THE_TEST, program, f"--data-dir={story.directory / 'etcd'}",
             f"--listen-client-urls={url}", f"--advertise-client-urls={url}",
             f"--listen-peer-urls=http://127.0.0.1:{peer.number}", "--bcrypt-cost=4"],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    story.at_end(process.wait)
    story.at_end(process.kill)
    etcd = Client(f"127.0.0.1:{client.number}")
    wait_until(lambda: ask(etcd, "Auth/AuthStatus").startswith("header"), 60, "etcd")
    return etcd


def compare(number, request, right, said):
    expect(said == right, f"request {number}: {request}\n  etcd:    {right}\n  phalanx: {said}")

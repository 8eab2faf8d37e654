"""Docker engines for the tests: the one that is there, or private ones on a machine without any.

A private engine needs root, Debian's docker.io and no registry. It leaves the machine's links, routes
and firewall alone. PHALANX_DOCKER=private selects it even where another engine runs."""

import functools
import json
import os
import pathlib
import shutil
import subprocess

from support import exits, expect, network
from support.story import ROOT, wait_until

CACHE = pathlib.Path(os.environ.get("PHALANX_TOOLS") or pathlib.Path.home() / ".cache/phalanx") / "containers"


def attempt(*command, stdin="", timeout=900, **options):
    return subprocess.run([str(word) for word in command], input=stdin, capture_output=True, errors="replace",
                          timeout=timeout, check=False, **options)


def run(*command, **options):
    done = attempt(*command, **options)
    expect(done.returncode == 0, *command, f"exited with {done.returncode}:", done.stdout[-4000:], done.stderr[-4000:])
    return done.stdout


def conda(*packages):
    """The folder of their programs."""
    return pathlib.Path(run(ROOT / "test/foreign/tools.sh", "conda", *packages).strip())


@functools.cache
def has_own_engine():
    is_configured = "DOCKER_HOST" in os.environ or os.path.exists("/var/run/docker.sock")
    return (os.environ.get("PHALANX_DOCKER") != "private" and is_configured and bool(shutil.which("docker")) and
            attempt("docker", "info").returncode == 0)


def compose_program():
    """Call it before runner(), which may take the network away."""
    if has_own_engine() and attempt("docker", "compose", "version").returncode == 0:
        return ["docker", "compose"]
    return [conda("docker-compose=5.5.1") / "docker-compose"]


class Engine:
    """`client` is the command that reaches it."""

    def __init__(self, client):
        self.client = client

    def __call__(self, *words, **options):
        return run(*self.client, *words, **options)

    def attempt(self, *words, **options):
        return attempt(*self.client, *words, **options)

    def inspect(self, name):
        return json.loads(self("inspect", name))[0]

    def logs(self, name):
        done = self.attempt("logs", name)
        return done.stdout + done.stderr

    def expect_no_crash(self, name):
        crash = exits.crash_in(self.logs(name).encode())
        expect(not crash, name, "has crashed:", crash)


def start_daemon(story, data, *flags):
    socket, log = story.directory / "docker.sock", story.directory / "dockerd.log"
    with open(log, "wb") as output:
        # The relative cgroup keeps the containers inside the caller's limits.
        daemon = subprocess.Popen(
            ["setpriv", "--pdeathsig=TERM", "dockerd", f"--data-root={data}", f"--host=unix://{socket}",
             f"--exec-root={story.directory}/exec", f"--pidfile={story.directory}/dockerd.pid",
             f"--cgroup-parent=phalanx-{data.name}", *flags],
            stdout=output, stderr=output, start_new_session=True)

    def stop():
        daemon.terminate()
        daemon.wait()
        attempt("umount", story.directory / "exec/netns/default")

    story.at_end(stop)
    engine = Engine(["/usr/bin/docker", f"--host=unix://{socket}"])

    def is_up():
        expect(daemon.poll() is None, log.read_text())
        return socket.exists() and engine.attempt("info").returncode == 0

    wait_until(is_up, 60, "that dockerd starts")
    return engine


def builder(story):
    """Its builds use the machine's network, and its cache is kept."""
    if has_own_engine():
        return Engine(["docker"])
    return start_daemon(story, CACHE / "builder", "--bridge=none", "--iptables=false", "--ip-forward=false",
                        "--ip-masq=false")


def runner(story):
    """A private engine shares a network namespace with the test, which so reaches the published ports."""
    if has_own_engine():
        return Engine(["docker"])
    network.enter()
    return start_daemon(story, story.directory / "runner")

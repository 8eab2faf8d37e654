#!/usr/bin/env python3
"""Accidents for operators to explain: five regions under some load, in which something goes wrong for
a while. Some time after its end, pictures are taken of what the dashboard says.

A good dashboard names the cause, as it is opened, to somebody who does not know what was staged."""

import argparse
import functools
import pathlib
import signal
import subprocess
import sys
import time

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / "integration")]

from support.browser import Browser, find_browser
from support.client import CallFailed
from support.disk import Disk
from support.mesh import ADDRESSES, Mesh, machine, region_of
from support.server import DIE_WITH_THE_TEST, require_strace
from support.story import run
from support.threads import Threads
from support.tls import Authority

import grpc

TLS_NAME = "phalanx.internal"
WIDTHS = (1440, 900, 390)

# Clients of each region: requests a second, and keys.
REQUESTS_PER_S = 8
KEYS = ("orders", "users", "sessions")

# Until the accident, so that there is a better time to compare it with.
BEFORE_S = 30


class Clients(Threads):
    """One at each node. What fails in an accident is not asked again."""

    def __init__(self, story, mesh):
        self.nodes = list(mesh)
        super().__init__(story, range(len(self.nodes)))

    def work(self, number, chance):
        client = self.nodes[number].client()
        while not self.is_stopping:
            time.sleep(chance.expovariate(REQUESTS_PER_S))
            key = f"{chance.choice(KEYS)}/{chance.randrange(1000)}"
            try:
                if chance.random() < 0.5:
                    client.get(key, timeout=5)
                else:
                    client.put(key, chance.randbytes(100), timeout=5)
            except CallFailed:
                pass


class Scene:
    """Five regions with a disk and a certificate each, and clients that work."""

    def __init__(self, story):
        self.story = story
        self.authority = Authority(story.directory, "authority", days=900)
        self.folder = story.directory / "mesh"
        self.folder.mkdir()
        self.disks = {region: self._prepare(region) for region in ADDRESSES}
        self.mesh = Mesh(story)
        visitor = self.authority.issue("visitor", days=300)
        self.files = (visitor.ca, visitor.cert, visitor.key)
        ca, cert, key = (file.read_bytes() for file in self.files)
        for node in self.mesh:
            node.tls = grpc.ssl_channel_credentials(ca, key, cert), TLS_NAME
        self.mesh.wait_until_all_follow()
        self.clients = Clients(story, self.mesh).start()
        story.at_end(self.clients.stop)

    def _prepare(self, region):
        """What a node finds at its start."""
        disk = Disk(self.story, megabytes=2000)
        self.story.at_end(disk.end)
        (self.folder / region).symlink_to(disk.path)
        settings = self.certify(region, days=300).settings(TLS_NAME=TLS_NAME, MEMORY_MB=256)
        lines = [f"{name}={value}\n" for name, value in settings.items()]
        (self.folder / f"{region}.env").write_text("".join(lines))
        return disk

    def certify(self, region, days):
        """A new certificate for that node, which it takes from now on."""
        return self.authority.issue(region, f"DNS:{TLS_NAME}", f"DNS:{machine(region)}", days=days)

    @functools.cache
    def browser(self):
        """Started when somebody looks."""
        return Browser(self.story)

    def leader(self):
        return region_of(self.mesh.leader())

    def follower(self):
        """The one that is the farthest from the others."""
        return next(region for region in ("jnb", "sin") if region != self.leader())

    def server_of(self, region):
        """Its process."""
        pids = subprocess.run(["ip", "netns", "pids", f"{self.mesh.name}-{region}"], check=True,
                              capture_output=True, text=True).stdout.split()
        return next(pid for pid in pids
                    if pathlib.Path(f"/proc/{pid}/comm").read_text().startswith("phalanx-server"))

    def slow_disk(self, region, sync_s):
        """An accident: each synced write takes so much longer."""
        require_strace()
        tracer = subprocess.Popen(
            [*DIE_WITH_THE_TEST, "strace", "-f", "-qq", "-o", "/dev/null", "-p",
             self.server_of(region), "-e", "trace=fdatasync", "-e",
             f"inject=fdatasync:delay_enter={round(sync_s * 1e6)}"])
        yield f"each synced write of {region} takes {sync_s} s"
        tracer.send_signal(signal.SIGTERM)
        tracer.wait()


# ---- The accidents: each lasts until it is asked for more ------------------------------------------

def slow_disk(scene):
    """the leader's disk is slow"""
    yield from scene.slow_disk(scene.leader(), sync_s=0.4)


def one_way(scene):
    """a region is cut off, in one way"""
    region = scene.follower()
    scene.mesh.run("hole", region)
    yield f"nothing that {region} sends arrives"
    scene.mesh.run("heal", region)


def left_behind(scene):
    """a follower cannot follow"""
    yield from scene.slow_disk(scene.follower(), sync_s=45)


def flood(scene):
    """a client floods a node"""
    region = "ord"
    network = f"{scene.mesh.name}-{region}"
    address = "fdaa:0:7::70"
    subprocess.run(["ip", "-n", network, "addr", "add", f"{address}/128", "dev", "lo"], check=True)
    client = subprocess.Popen(
        [*DIE_WITH_THE_TEST, "ip", "netns", "exec", network, sys.executable,
         pathlib.Path(__file__).with_name("flood.py"), f"[{address}]:9000", "3600", *scene.files, TLS_NAME])
    yield f"{address} writes to {region} as fast as it can"
    client.kill()
    client.wait()


def full_disk(scene):
    """a disk is full"""
    region = scene.leader()
    file = scene.disks[region].fill()
    yield f"the disk of {region} is full"
    file.unlink()


def certificate(scene):
    """a certificate is about to end"""
    region = scene.follower()
    scene.certify(region, days=3)
    yield f"the certificate of {region} ends in three days"
    scene.certify(region, days=300)


ACCIDENTS = {function.__name__.replace("_", "-"): function for function in
             (slow_disk, one_way, left_behind, flood, full_disk, certificate)}


# ---- Pictures --------------------------------------------------------------------------------------

def settle(browser):
    browser.wait("document.body?.classList.contains('is-stale') === false", "that the page is live")
    time.sleep(3)  # charts, and the log in sight


def take_pictures(browser, url, folder, name):
    for width in WIDTHS:
        browser.resize(width, 900 if width > 400 else 844)
        browser.open(url)
        settle(browser)
        browser.screenshot(folder / f"{name}-{width}.png")


def look(scene, folder):
    """The page as it is opened, and the moment to which its worst sentence leads."""
    folder.mkdir(parents=True, exist_ok=True)
    url = f"http://[{ADDRESSES['lhr']}]:8080/"
    browser = scene.browser()
    take_pictures(browser, url, folder, "opened")
    there = browser.evaluate("document.querySelector('#incidents a')?.href")
    if there:
        take_pictures(browser, there.partition("#")[0], folder, "moment")
    (folder / "page.txt").write_text(browser.text("body"))
    browser.open("about:blank")


# ---- All of it -------------------------------------------------------------------------------------

def stage(scene, name, options):
    time.sleep(BEFORE_S)
    accident = ACCIDENTS[name](scene)
    scene.story.say(time.strftime("%H:%M:%S"), next(accident))
    time.sleep(options.lasts)
    next(accident, None)
    scene.story.say(time.strftime("%H:%M:%S"), "it is over")
    time.sleep(options.quiet)
    look(scene, options.pictures / name)


def parse():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("accidents", nargs="*", choices=[*ACCIDENTS, []], metavar="ACCIDENT",
                        help="; ".join(f"{name}: {it.__doc__}" for name, it in ACCIDENTS.items()))
    parser.add_argument("--lasts", type=float, default=90, help="seconds of an accident")
    parser.add_argument("--quiet", type=float, default=600, help="seconds after it, until somebody looks")
    parser.add_argument("--pictures", type=pathlib.Path, default=pathlib.Path("accidents"))
    return parser.parse_args()


def main():
    options = parse()
    find_browser()

    def accidents(story):
        scene = Scene(story)
        for name in options.accidents or ACCIDENTS:
            stage(scene, name, options)

    result = run(accidents, seed=1)
    print(result)
    sys.exit(result.startswith("FAILED"))


if __name__ == "__main__":
    main()

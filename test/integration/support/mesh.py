"""The five regions of scripts/mesh.sh, and their nodes, from the place `ops` (see there).

This process enters the namespace of `ops`, for good: so it comes before any thread."""

import ctypes
import os
import subprocess

from support.group import Group
from support.proto import cluster as messages
from support.remote import RemoteNode
from support.story import ROOT, SERVER, Skip, expect, require, wait_until

CLONE_NEWNET = 0x40000000
SCRIPT = str(ROOT / "scripts/mesh.sh")

ADDRESSES = {"jnb": "fdaa::11", "lhr": "fdaa::12", "ord": "fdaa::13", "sin": "fdaa::14",
             "fra": "fdaa::15"}
FLY_ADDRESSES = {"iad": "fdaa::17", "sjc": "fdaa::18", **{region: ADDRESSES[region] for region in ("lhr", "sin", "fra")}}
SPARE, SPARE_ADDRESS = "ams", "fdaa::16"

# Round trips in milliseconds, as the script has them.
ROUND_TRIPS = {("jnb", "lhr"): 160, ("jnb", "ord"): 235, ("jnb", "sin"): 300, ("jnb", "fra"): 165,
               ("lhr", "ord"): 88, ("lhr", "sin"): 170, ("lhr", "fra"): 14, ("ord", "sin"): 215,
               ("ord", "fra"): 100, ("sin", "fra"): 160}
QUALITY = ("2", "0.05", "0.05")

_libc = ctypes.CDLL(None, use_errno=True)


def round_trip(one, other):
    return ROUND_TRIPS.get((one, other)) or ROUND_TRIPS[other, one]


def quorum_trip(region):
    """To the second-nearest of the others: with two of them, three of five have it."""
    return sorted(round_trip(region, other) for other in ADDRESSES if other != region)[1]


def machine(region):
    return f"machine-{region}"


def region_of(node):
    return node.name.removeprefix("machine-")


def _require():
    if os.geteuid() != 0:
        raise Skip("network namespaces need root")
    if not os.access("/dev/net/tun", os.R_OK | os.W_OK):
        raise Skip("there is no /dev/net/tun")
    for program in ("ip", "dnsmasq"):
        require(program)
    _require_namespaces()


def _require_namespaces():
    """`ip netns exec` also mounts: that fails in a chroot, where / is no mount."""
    probe = f"probe-{os.getpid()}"
    try:
        for words in (("add", probe), ("exec", probe, "true")):
            done = subprocess.run(["ip", "netns", *words], capture_output=True, text=True)
            if done.returncode != 0:
                raise Skip("network namespaces cannot be used here: " + done.stderr.strip())
    finally:
        subprocess.run(["ip", "netns", "del", probe], capture_output=True)


class Mesh(Group):
    """Made anew, and gone with the story. Settings as in the servers' environment; `regional` has
    further ones by region. With `has_spare`, there is a sixth region, which has no node until add_spare()."""

    def __init__(self, story, regional=None, has_spare=False, addresses=ADDRESSES, **settings):
        _require()
        super().__init__({machine(region): RemoteNode(machine(region), f"[{address}]:9000")
                          for region, address in addresses.items()})
        self.story = story
        self.quality = QUALITY
        self.name = f"m{os.getpid()}"
        self.directory = story.directory / "mesh"
        self.environment = {**os.environ, "MESH": self.name, "MESH_DIR": str(self.directory),
                            "PHALANX_BIN": os.path.dirname(SERVER), "MESH_SPARE": "1" if has_spare else "",
                            "MESH_VOTERS": " ".join(addresses),
                            **{name: str(value) for name, value in settings.items()}}
        self.directory.mkdir(exist_ok=True)
        for region, own in (regional or {}).items():
            self.configure(region, **own)
        self.keeper = self._keep()
        story.at_end(self.end)
        self.run("up")
        self._enter()

    def _keep(self):
        """Takes it down when our end of the pipe is closed: by us, or by our death."""
        return subprocess.Popen(["setsid", "sh", "-c", 'read -r line; exec "$0" down', SCRIPT],
                                env=self.environment, stdin=subprocess.PIPE)

    def _enter(self):
        """Whatever this process starts is in `ops` from now on."""
        with open(f"/run/netns/{self.name}-ops") as namespace:
            result = _libc.setns(namespace.fileno(), CLONE_NEWNET)
        expect(result == 0, "setns:", os.strerror(ctypes.get_errno()))

    def run(self, *words, timeout=300):
        """A command of the script; its output."""
        done = subprocess.run([SCRIPT, *words], env=self.environment, capture_output=True,
                              text=True, timeout=timeout)
        expect(done.returncode == 0, *words, ":", done.stderr)
        return done.stdout

    def tell(self, *words):
        """A command of the emulator (test/mesh/command.h). The script would take too long for a timed fault."""
        program = os.path.join(self.environment["PHALANX_BIN"], "phalanx-mesh")
        subprocess.run([program, "tell", self.directory / "control", *words], check=True, stdout=subprocess.DEVNULL)

    def signal(self, region, number):
        """Likewise at once, to the region's node."""
        os.killpg(int((self.directory / f"{region}.pid").read_text()), number)

    def end(self):
        for node in self:
            node.close()
        exited = [region for region in map(region_of, self) if self._has_exited(region)]
        self.keeper.stdin.close()
        expect(self.keeper.wait(timeout=300) == 0, "the mesh was not taken down")
        expect(not exited, "these nodes exited by themselves:", *exited)

    def _has_exited(self, region):
        """The script deletes the PID file of a node that it stops."""
        pid_file = self.directory / f"{region}.pid"
        if not pid_file.exists():
            return False
        try:
            with open(f"/proc/{int(pid_file.read_text())}/stat", encoding="utf-8") as stat:
                return stat.read().rpartition(")")[2].split()[0] == "Z"
        except FileNotFoundError:
            return True

    def configure(self, region, **settings):
        """Adds settings for the next start of the region's node."""
        with open(self.directory / f"{region}.env", "a") as file:
            file.writelines(f"{name}={value}\n" for name, value in settings.items())

    def add_spare(self):
        """Call it once the cluster has its five voters, or the spare could become one of them."""
        spare = self.nodes[machine(SPARE)] = RemoteNode(machine(SPARE), f"[{SPARE_ADDRESS}]:9000")
        self.launch(spare)
        wait_until(lambda: (status := spare.ask_status()) and status.role == messages.ROLE_LEARNER, 60,
                   "that the spare is a learner")
        self.wait_until_all_follow()

    def degrade(self, loss, mbit=0):
        """Sets the loss in per cent and the bandwidth of all links between regions."""
        self.quality = (QUALITY[0], str(loss), QUALITY[2] if loss else "0")
        for pair, ms in ROUND_TRIPS.items():
            self.run("link", *pair, str(ms), *self.quality)
            self.run("rate", *pair, str(mbit))

    def pin(self, region):
        """Returns when it leads. Members report their regions shortly after they connect."""
        def is_pinned():
            done = self.story.cli("leader", "pin", region, "-addr", self.others()[0].address,
                                  "-timeout", "60s")
            expect(done.status == 0 or "has not reported a region" in done.err, done)
            return done.status == 0
        wait_until(is_pinned, 60, f"that the region {region} is known")
        wait_until(lambda: region_of(self.leader()) == region, 60, f"that {region} leads")

    def kill(self, *nodes):
        self._end("kill", nodes)

    def stop(self, *nodes):
        self._end("stop", nodes)

    def _end(self, how, nodes):
        for node in nodes:
            node.is_down = True
        self.run(how, *map(region_of, nodes))

    def launch(self, *nodes):
        self.run("start", *map(region_of, nodes))
        for node in nodes:
            node.is_down = False

    def pause(self, node):
        node.is_down = True
        self.run("pause", region_of(node))

    def resume(self, node):
        self.run("resume", region_of(node))
        node.is_down = False

    # From here to mend(), clients still reach the node.

    def separate(self, node):
        """From all other regions."""
        self._for_each_other(node, lambda region, other: ("cut", region, other))

    def mute(self, node):
        """The other regions do not hear it."""
        self._for_each_other(node, lambda region, other: ("hole", region, other))

    def deafen(self, node):
        self._for_each_other(node, lambda region, other: ("hole", other, region))

    def slow_down(self, node, added_ms=1000):
        self._for_each_other(node, lambda region, other: (
            "link", region, other, str(round_trip(region, other) + added_ms), *self.quality))

    def mend(self, node):
        self._for_each_other(node, lambda region, other: ("heal", region, other))
        self.slow_down(node, added_ms=0)

    def _for_each_other(self, node, words):
        for other in self.others(node):
            self.run(*words(region_of(node), region_of(other)))

    def cut_off(self, node):
        self.run("cut", region_of(node))

    def heal(self):
        self.run("heal")

    def log(self, node):
        return (self.directory / f"{region_of(node)}.log").read_text()

    def elections(self):
        """How often a node became leader, so far."""
        return sum(self.log(node).count('msg="became leader"') for node in self)

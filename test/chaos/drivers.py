"""How machines are taken down and brought back: on Fly.io, on the emulated mesh, on this machine.

A driver has `group` (group.py), `take_down(nodes)`, `bring_back(nodes)` and `place(node)`; and
`stalls_s`, how long a write may wait at most, with the leader that there was and with a new one. None: no
matter how long. One in `large_every` values is large; 0: none."""

import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

from support import membership
from support.client import CallFailed, Client, insist
from support.group import Group
from support.mesh import ADDRESSES, Mesh, region_of
from support.remote import RemoteNode
from support.proto import cluster
from support.story import CLI, expect, wait_until

import grpc

COMMAND_LIMIT_S = 120
STOP_LIMIT_S = 45  # kill_timeout of fly.toml, and some more
START_LIMIT_S = 300
ENDING_SIGNALS = (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM)


def change_readers(chance, group):
    """On clusters of our own: who answers linearizable reads changes while clients read."""
    request = cluster.SetReadRuleRequest(mode=chance.choice(["quorum", "leader", "near", "everywhere"]))
    node = chance.choice(list(group))
    insist(lambda: node.client().call("phalanx.v1.ClusterService/SetReadRule", request,
                                      cluster.SetReadRuleResponse, timeout=10))


class Local:
    """Five processes on loopback, of our own, with short ticks."""

    stalls_s = None
    large_every = 0

    def __init__(self, story, app, address):
        self.chance = story.random
        self.group = story.cluster(5).start()

    def take_down(self, nodes):
        change_readers(self.chance, self.group)
        for node in nodes:
            if self.chance.random() < 0.5:
                node.kill()
            else:
                expect(node.terminate() == 0, node.name, "did not stop well:", node.log()[-2000:])

    def bring_back(self, nodes):
        for node in nodes:
            node.launch()

    def place(self, node):
        return node.name


# What happens to a region, and what ends it.
TROUBLES = {"killed": (Mesh.kill, Mesh.launch), "stopped": (Mesh.stop, Mesh.launch),
            "paused": (Mesh.pause, Mesh.resume), "cut off": (Mesh.separate, Mesh.mend),
            "mute": (Mesh.mute, Mesh.mend), "deaf": (Mesh.deafen, Mesh.mend),
            "slow": (Mesh.slow_down, Mesh.mend)}


class Emulated:
    """Five regions in network namespaces (scripts/mesh.sh), of our own."""

    # As docs/reference/cluster.md and docs/reference/settings.md say, the latter with a split vote; and two trips
    # around the world.
    stalls_s = (2.5 + 0.6, 13 + 9 + 0.6)
    large_every = 0

    def __init__(self, story, app, address, regional=None):
        self.chance = story.random
        self.group = Mesh(story, regional)
        self.troubles = {}  # by region

    def take_down(self, nodes):
        """Mostly, members have got their read leases by then."""
        change_readers(self.chance, self.group)
        time.sleep(self.chance.uniform(0, 5))
        for node in nodes:
            trouble = self.chance.choice(list(TROUBLES))
            self.troubles[region_of(node)] = trouble
            TROUBLES[trouble][0](self.group, node)
        change_readers(self.chance, self.group.others(*nodes))

    def bring_back(self, nodes):
        for node in nodes:
            TROUBLES[self.troubles[region_of(node)]][1](self.group, node)

    def place(self, node):
        return f"{region_of(node)} {self.troubles[region_of(node)]}"


class Lossy(Emulated):
    """The same with packet loss, limited bandwidth and large values, which may delay any write."""

    stalls_s = None
    large_every = 25
    losses = (0.05, 0.5, 2)

    def take_down(self, nodes):
        self.group.degrade(self.chance.choice(self.losses), mbit=self.chance.choice((10, 50)))
        super().take_down(nodes)


class Mixed(Lossy):
    """Two or three regions run the server in PHALANX_PREVIOUS."""

    def __init__(self, story, app, address):
        expect("PHALANX_PREVIOUS" in os.environ, "set PHALANX_PREVIOUS to the previous version's server")
        regions = story.random.sample(list(ADDRESSES), story.random.choice((2, 3)))
        story.say("the previous version runs in", ", ".join(regions))
        super().__init__(story, app, address,
                         {region: {"PHALANX_SERVER": os.environ["PHALANX_PREVIOUS"]} for region in regions})


def use_cluster_key():
    """With PHALANX_CLUSTER_KEY, all connections use a client certificate for root."""
    if not os.environ.get("PHALANX_CLUSTER_KEY"):
        return
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([CLI, "cert", "root"], cwd=folder, check=True, stdout=subprocess.DEVNULL)
        files = [pathlib.Path(folder, name).read_bytes() for name in ("ca.pem", "root.key", "root.pem")]
    RemoteNode.tls = (grpc.ssl_channel_credentials(*files), "localhost")


class Fly:
    """The machines of an app. Their ids are the nodes' names (deploy/start.sh), and the nodes know
    each other's addresses, so ADDR is all that is needed, from inside the private network."""

    stalls_s = None
    large_every = 0

    @staticmethod
    def problem(app, address):
        """Why this cannot work from here, in one line; None: it can."""
        if not shutil.which("fly"):
            return "there is no `fly` command: install flyctl, and log in with `fly auth login`"
        use_cluster_key()
        client = Client(address, *RemoteNode.tls)
        try:
            client.status(timeout=10)
        except CallFailed as failed:
            return (f"no node answers at {address} ({failed.code.name}): is the address right, and the "
                    "private network reachable (`fly wireguard create`)? If the cluster has a key, set "
                    "PHALANX_CLUSTER_KEY")
        finally:
            client.close()
        listed = subprocess.run(["fly", "machine", "list", "--app", app], capture_output=True,
                                text=True, timeout=COMMAND_LIMIT_S)
        last = (listed.stderr.strip() or "it says nothing").splitlines()[-1]
        return None if listed.returncode == 0 else f"`fly` cannot list the machines of {app}: {last}"

    def __init__(self, story, app, address):
        self.chance = story.random
        self.app = app
        entrance = RemoteNode("entrance", address)
        story.at_end(entrance.close)
        nodes = wait_until(lambda: self._voters(entrance), 30, "an address of every voter")
        self.group = Group({node.name: node for node in nodes})
        story.at_end(lambda: [node.close() for node in nodes])
        self.stopped_at = {}  # by node: when it was told to stop, until it runs again
        story.at_end(self._restore_all)

    def _voters(self, entrance):
        """None while an address is not known, as soon after a start."""
        voters = [member for member in insist(lambda: membership.members(entrance))
                  if member.is_voter]
        if all(member.address for member in voters):
            return [RemoteNode(member.name, member.address) for member in voters]
        return None

    def _command(self, action, node):
        """Returns its failure, if any. flyctl returns before the machine has changed its state."""
        try:
            done = subprocess.run(["fly", "machine", action, node.name, "--app", self.app], capture_output=True,
                                  text=True, timeout=COMMAND_LIMIT_S, start_new_session=True)
        except subprocess.TimeoutExpired as timeout:
            return str(timeout)
        return f"fly machine {action} {node.name}: {done.stderr}" if done.returncode != 0 else None

    def _process(self, node):
        """Which one responds: "old", "new" or None."""
        client = Client(node.address, *RemoteNode.tls)
        try:
            uptime_s = client.status(timeout=2).uptime_ms / 1000
        except CallFailed:
            return None
        finally:
            client.close()
        return "new" if uptime_s < time.monotonic() - self.stopped_at[node] else "old"

    def take_down(self, nodes):
        for node in nodes:
            node.is_down = True
            self.stopped_at[node] = time.monotonic()
            failure = self._command(self.chance.choice(["stop", "kill"]), node)
            expect(not failure, failure)
        wait_until(lambda: all(self._process(node) != "old" for node in nodes), STOP_LIMIT_S, "that they stop")

    def _runs_again(self, node):
        """An old process that outlasts the limit was never told to stop."""
        process = self._process(node)
        return process == "new" or (process == "old" and time.monotonic() > self.stopped_at[node] + STOP_LIMIT_S)

    def bring_back(self, nodes):
        """A start fails, or does nothing, while the machine is still stopping. So it is repeated."""
        deadline = time.monotonic() + START_LIMIT_S
        while nodes:
            failures = [self._command("start", node) for node in nodes]
            time.sleep(1)
            for node in filter(self._runs_again, nodes):
                del self.stopped_at[node]
                node.is_down = False
            nodes = [node for node in nodes if node in self.stopped_at]
            expect(not nodes or time.monotonic() < deadline, *filter(None, failures), "Machines are still down; run:",
                   *(f"fly machine start {node.name} --app {self.app};" for node in nodes))

    def _restore_all(self):
        for number in ENDING_SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        self.bring_back(list(self.stopped_at))

    def place(self, node):
        return node.name


DRIVERS = {"fly": Fly, "local": Local, "mesh": Emulated, "lossy": Lossy, "mixed": Mixed}

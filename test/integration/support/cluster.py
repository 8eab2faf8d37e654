"""A cluster of real servers on loopback, and what can happen to it.

Every node has a port of its own, kept over its restarts, where tests call it; nodes reach each other
through the proxy of links.py only. Names are a, b, c, ..."""

import collections
import shutil
import socket
import string

from support.client import CallFailed
from support.group import Group, names_of
from support.links import Links
from support.server import Server
from support.story import expect, patient, tick_ms, wait_until

# An election timeout of one to two times 600 ms, or more on a machine that is busy.
TIMINGS = {"TICK_MS": tick_ms(50), "ELECTION": 12, "HEARTBEAT": 3}

# Where the test ends no leader, nobody is to take over either, however long the machine pauses or its
# disk takes to sync: an election timeout of five seconds, busy or not.
STEADY = {"TICK_MS": 100, "ELECTION": 50}


class Port:
    """Nobody else gets it: bound here as well, but not listening.

    Recent numbers are not reused, because tests name directories and clusters after it."""

    _recent = collections.deque(maxlen=1000)

    def __init__(self):
        while True:
            self._socket = socket.socket()
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            self._socket.bind(("127.0.0.1", 0))
            self.number = self._socket.getsockname()[1]
            if self.number not in self._recent:
                break
            self.end()
        self._recent.append(self.number)

    def end(self):
        self._socket.close()


def reserve_port(story):
    """The number of a Port that is held until the test ends."""
    port = Port()
    story.at_end(port.end)
    return port.number


class Node(Server):
    """A Server (server.py) with a name, of a cluster."""

    def __init__(self, cluster, name, settings):
        self.cluster = cluster
        self.name = name
        self.port = Port()
        self.front = cluster.links.lead_to(name, self.port.number)
        self.is_paused = False
        data_dir = cluster.story.directory / f"data-{name}-{self.port.number}"
        super().__init__(cluster.story, data_dir,
                         {"NODE_ID": name, "GRPC_ADDR": f"127.0.0.1:{self.port.number}",
                          "ADVERTISE_ADDR": f"127.0.0.1:{self.front}", **settings})
        self.address = f"127.0.0.1:{self.port.number}"
        cluster.story.servers.append(self)
        cluster.story.at_end(self.end)

    def is_serving(self):
        """Clients call it directly, whatever it tells the others."""
        is_so = super().is_serving()
        self.address = f"127.0.0.1:{self.port.number}"
        return is_so

    def http_now(self, path, timeout=60):
        expect(self.is_serving(), self.name, "does not serve")
        return super().http_now(path, timeout)

    def events(self):
        expect(self.is_serving(), self.name, "does not serve")
        return super().events()

    def is_up(self):
        return self.is_running() and not self.is_paused

    def pause(self):
        super().pause()
        self.is_paused = True

    def resume(self):
        super().resume()
        self.is_paused = False

    def kill(self):
        self.is_paused = False
        return super().kill()

    def wipe(self):
        """Its directory is gone; it does not run."""
        expect(not self.is_running(), self.name, "runs")
        shutil.rmtree(self.data_dir)

    def ask_status(self, timeout=1):
        """None: it does not answer."""
        if not self.is_up():
            return None
        client = self.standing_client()
        try:
            return client.status(timeout=patient(timeout))
        except CallFailed:
            return None

    def end(self):
        super().end()
        self.port.end()


class Cluster(Group):
    """`size` nodes, none started yet; settings as in their environment."""

    def __init__(self, story, size, **settings):
        self.story = story
        self.links = Links()
        story.at_end(self.links.end)
        super().__init__(collections.OrderedDict())
        settings = {**TIMINGS, **settings}
        for name in string.ascii_lowercase[:size]:
            self.nodes[name] = Node(self, name, dict(settings))
        self._introduce()

    def _introduce(self):
        """PEERS: each node knows the others by ports of its own, so that each pair is a link."""
        label = f"test-{self.nodes['a'].port.number}"
        for node in self:
            addresses = [f"{other.name}=127.0.0.1:{self._way(node, other)}" for other in self]
            node.settings.update(PEERS=",".join(addresses), CLUSTER=label)

    def _way(self, node, other):
        if node is other:
            return other.front
        return self.links.lead_to(other.name, other.port.number, source=node.name)

    def newcomer(self, name, **settings):
        """One more node of this cluster's label that knows where its members are. It is not started, and
        not in the cluster's list."""
        node = Node(self, name, {**TIMINGS, **settings})
        peers = [f"{other.name}=127.0.0.1:{other.front}" for other in (*self, node)]
        node.settings.update(PEERS=",".join(peers), CLUSTER=self["a"].settings["CLUSTER"])
        return node

    def end(self):
        """Before the story does."""
        for node in self:
            node.end()
        self.links.end()

    def expect_sound(self):
        """Nobody ended of itself."""
        exits = self.story.unplanned_exits()
        expect(not exits, *exits)

    # ---- Starting

    def launch(self):
        for node in self:
            node.launch()
        return self

    def start(self):
        """Until it has a leader that all follow, and that takes any request: it has committed."""
        self.launch()
        self.wait_until_all_follow()
        wait_until(lambda: all(node.http("/ready")[0] == 200 for node in self), 60, "that all are ready")
        return self

    # ---- The network

    def cut(self, some, others):
        self.links.cut(names_of(some), names_of(others))

    def separate(self, some, others):
        self.links.separate(names_of(some), names_of(others))

    def hole(self, sources, targets):
        self.links.hole(names_of(sources), names_of(targets))

    def isolate(self, *nodes):
        self.separate(nodes, self.others(*nodes))

    def slow(self, milliseconds, nodes=None):
        """Delays what these nodes send, but not what they receive."""
        nodes = nodes or list(self)
        self.links.slow(names_of(nodes), list(self.nodes), milliseconds)

    def heal(self):
        self.links.heal(list(self.nodes), list(self.nodes))

"""Clusters whose nodes have a CLUSTER_KEY or a GOSSIP_KEY, and rolling restarts that change it."""

import json
import time

from support.cluster import TIMINGS, reserve_port
from support.story import expect, wait_until
from support.threads import Threads

OLD, NEW = "5a" * 32, "c3" * 32


def ask(story, node, key, *words):
    """The CLI, with this cluster key."""
    return story.cli(*words, "-addr", node.address, PHALANX_CLUSTER_KEY=key)


def peer_problem(node):
    """As /ready tells it."""
    return json.loads(node.http("/ready")[1]).get("peer_problem", "")


def wait_for_problem(node, words):
    wait_until(lambda: words in peer_problem(node), 30, f"{words!r} in /ready")


def launch(node, **settings):
    node.settings.update(settings)
    node.launch()
    wait_until(node.is_serving, 30, "that it listens")
    return node


def wait_until_ready(node, path="/ready"):
    wait_until(lambda: node.http(path)[0] == 200, 60, f"{path} of {node.settings['NODE_ID']}")


class Nodes(list):
    """Nodes that are not started yet. They find each other by gossip."""

    def __init__(self, story, count, **settings):
        super().__init__()
        self.story = story
        self.seed = reserve_port(story)
        self.settings = {"SEEDS": f"127.0.0.1:{self.seed}", "BOOTSTRAP_EXPECT": count,
                         "CLUSTER": f"keyed-{self.seed}", "BIND_ADDR": "127.0.0.1", **TIMINGS, **settings}
        self.extend(self.another(f"n{number}") for number in range(count))
        self[0].settings["BIND_PORT"] = self.seed

    def another(self, name, **settings):
        return self.story.server(**{**self.settings, "NODE_ID": name, "BIND_PORT": reserve_port(self.story),
                                    "GRPC_ADDR": f"127.0.0.1:{reserve_port(self.story)}", **settings})

    def start(self):
        for node in self:
            launch(node)
        for node in self:
            wait_until_ready(node)
        return self

    def roll(self, only=None, **settings):
        """Restarts one node after the other, as an orchestrator does."""
        for node in only or self:
            expect(node.terminate() == 0)
            wait_until_ready(launch(node, **settings), "/ready-or-new")

    def expect_gossip(self, key):
        """Every node sees all others alive, so that their gossip keys agree."""
        def is_whole(node):
            listed = json.loads(ask(self.story, node, key, "members", "-o", "json").out or "{}")
            return [one.get("gossip") for one in listed.get("members", [])] == ["alive"] * len(self)
        wait_until(lambda: all(map(is_whole, self)), 60, "that gossip knows all")


class Writer(Threads):
    """Puts through the CLI with the cluster key in `key`. Every put must succeed."""

    def __init__(self, nodes, key=""):
        super().__init__(nodes.story, [0])
        self.story, self.key, self.count = nodes.story, key, 0
        self.addresses = ",".join(node.address for node in nodes)
        self.story.at_end(self.stop)
        self.start()

    def work(self, _number, _chance):
        while not self.is_stopping:
            done = self.story.cli("put", "count", self.count + 1, "-addr", self.addresses, "-timeout", "60s",
                                  PHALANX_CLUSTER_KEY=self.key)
            expect(done.status == 0, "a write failed:", done)
            self.count += 1
            time.sleep(0.2)

    def use(self, key):
        """Returns when no put with the former key is in flight."""
        self.key = key
        self.wait_for_more(lambda: self.count, 2, 60)
        expect(not self.errors, self.errors)

    def finish(self, node):
        self.use(self.key)
        self.stop()
        expect(ask(self.story, node, self.key, "get", "count").out == str(self.count))

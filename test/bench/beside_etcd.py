"""Latency, memory and starts: three nodes of ours beside three of etcd's, by turns, in one table.

Both are asked through etcd's API, by the same client."""

import base64
import contextlib
import threading
import time
from statistics import median

import clusters
from cluster_use import (BOOTSTRAP, MEMORY, RESTART, RESTARTS, WRITTEN, Use, bootstrapped, fill,
                         measure_restarts, written_by)
from points import ETCD, OURS
from rivals import TIMINGS, alone, leader_of, makers, rest
from table import Table, amount

SIZE = 3
INFLIGHT, CONNECTIONS = 256, 4
BLANK_TRIES = 2  # besides the clusters that are kept
WATCHERS, WATCHED_PUTS = 10000, 2000
GET_RATE = 8000  # per second: etcd reaches it

PACED_GETS = f"get latency at {GET_RATE:,} gets/s with random arrivals, p99 (ms)"
WATCH = f"watch latency, {WATCHERS:,} watchers of separate keys, 1,000 puts/s, p99 (ms)"
NAMES = (PACED_GETS, MEMORY, WRITTEN, WATCH, BOOTSTRAP, RESTART)


class Comparison:
    def __init__(self, programs, results, seconds, keys):
        self.programs = programs
        self.use = Use(results, SIZE, keys)
        self._options = {"seconds": seconds, "keys": keys, "warmup": 0.3}

    def load(self, door, op, inflight=INFLIGHT, **options):
        connections = min(inflight, CONNECTIONS)
        return self.programs.load(door, op, inflight, connections=connections,
                                  **{**self._options, **options})

    def take_written(self, cluster):
        written_by(self.use, cluster,
                   lambda: self.load(leader_of(cluster), "put", warmup=0, requests=self.use.keys))

    def take_round(self, cluster):
        leader, kind = leader_of(cluster), cluster.kind
        rest(cluster)  # straight after puts, etcd's gets are slow
        self.use.add(kind, PACED_GETS, self.load(leader, "get", 1000, rate=GET_RATE)["p99_us"] / 1e3)

    def take_rest(self, cluster):
        """What takes too long for every round."""
        line = self.programs.watchers(leader_of(cluster), "each", WATCHERS, WATCHED_PUTS)
        self.use.add(cluster.kind, WATCH, line["p99_ms"])
        measure_restarts(self.programs, self.use, cluster, RESTARTS)


# ---- History ------------------------------------------------------------------------------------

def newest_revision(server):
    said = server.ask("/v3/kv/range", {"key": base64.b64encode(b"key").decode()})
    return int(said["header"]["revision"])


def is_compacted(server, revision):
    """Of ours, which answers before the old versions are gone, and whose status may be older than the
    answer: whether as many are left as there are keys and newer revisions."""
    store = server.status()["store"]
    return store["compact_revision"] >= revision and \
        store["versions"] <= store["keys"] + store["revision"] - store["compact_revision"]


class Compaction(threading.Thread):
    """Of everything, and how long it takes until nothing of that is left."""

    def __init__(self, server):
        super().__init__()
        self._server = server
        self.seconds = None

    def run(self):
        began = time.monotonic()
        revision = newest_revision(self._server)
        self._server.ask("/v3/kv/compaction", {"revision": str(revision), "physical": True})
        while self._server.debug_port and not is_compacted(self._server, revision):
            time.sleep(0.1)
        self.seconds = time.monotonic() - began


# ---- All of it ----------------------------------------------------------------------------------

def say(words):
    print(f"bench: {words}", flush=True)


def take_blank_starts(comparison):
    for _ in range(BLANK_TRIES):
        for make in makers():
            with bootstrapped(comparison.programs, comparison.use,
                              make(comparison.programs, SIZE, TIMINGS)):
                pass


def by_turns(both, times, what, take):
    """take(cluster) while it alone runs; who comes first changes."""
    for number in range(times):
        say(f"{what}, {number + 1} of {times}")
        for cluster in both if number % 2 == 0 else both[::-1]:
            with alone(cluster, both):
                take(cluster)


def cell_of(values):
    if len(values) < 2:
        return "".join(map(amount, values))
    return f"{amount(median(values))} [{amount(min(values))}-{amount(max(values))}]"


def publish(use):
    table = Table("metric", "Phalanx", "etcd", "ratio")
    for name in NAMES:
        seen = [use.figures.get((name, kind), []) for kind in (OURS, ETCD)]
        table.add(name, *map(cell_of, seen), f"{use.ratio(name):.2f}" if all(seen) else "")
    table.publish()


def measure(programs, results, rounds, seconds, keys):
    comparison = Comparison(programs, results, seconds, keys)
    say("first puts of blank nodes")
    take_blank_starts(comparison)
    with contextlib.ExitStack() as stack:
        both = [make(programs, SIZE, TIMINGS) for make in makers()]
        for cluster in both:
            stack.enter_context(bootstrapped(programs, comparison.use, cluster))
            fill(programs, comparison.use, cluster)
            comparison.take_written(cluster)
        by_turns(both, rounds, "paced gets", comparison.take_round)
        by_turns(both, 1, "watchers and restarts", comparison.take_rest)
    publish(comparison.use)

"""A bystander's p99 latency beside each load of noisy neighbors, on three nodes and on etcd's."""

import contextlib
import itertools
import os
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

import clusters
from rivals import TIMINGS, follower_of, leader_of, makers
from support import noise
from support.bystander import Bystander
from support.client import Client
from table import Table

KEYS = 250_000
ON_MANY_KEYS = ("list", "compare")
TTL_S = 2
KINDS = ("renew", "put", "get")


def p99_ms(seconds):
    return 1000 * sorted(seconds)[len(seconds) * 99 // 100] if seconds else float("inf")


def take(cluster, way, load, seconds):
    """The neighbors use the leader, and the bystander a follower."""
    if cluster.kind == "etcd":
        way = way.replace("pipeline", "unary")  # it has no Pipeline
    with contextlib.ExitStack() as stack:
        cluster.wait_for_leader()
        bystander = Bystander(follower_of(cluster).address, TTL_S)
        stack.callback(bystander.end)
        neighbors = noise.Noise(leader_of(cluster).address, way, load, seed=1)
        stack.callback(neighbors.end)
        for latencies in bystander.latencies.values():
            latencies.clear()
        time.sleep(seconds)
        problems = bystander.finish()
        return {"p99_ms": {kind: p99_ms(bystander.latencies[kind]) for kind in KINDS},
                "problems": problems, "neighbors_served": neighbors.outcomes()["ok"]}


def ways_of(load):
    """All at once, unless BENCH_WAYS names some to be measured one by one."""
    ways = noise.LOADS[load][1]
    chosen = os.environ.get("BENCH_WAYS", "").split()
    return [way for way in ways if way in chosen] if chosen else ["+".join(ways)]


def measure_on_one_cluster(programs, make, loads, seconds):
    settings = {"settings": {"MEMORY_MB": "512"}} if make is clusters.phalanx else {}
    with make(programs, 3, TIMINGS, **settings) as cluster:
        if loads[0] in ON_MANY_KEYS:
            with contextlib.closing(Client(leader_of(cluster).address)) as client:
                noise.fill(client, KEYS)
        taken = [{"load": load, "way": way, "store": cluster.kind, **take(cluster, way, load, seconds)}
                 for load in loads for way in ways_of(load)]
        for member in cluster.members:
            member.kill()  # a graceful shutdown takes seconds
            member.wipe()
    return taken


def measure(programs, results, seconds, loads):
    """The loads that write much get a new cluster each, as etcd's memory and disk would grow with them."""
    table = Table("neighbors", "store", *(f"{kind} p99 ms" for kind in KINDS), "neighbors served", "")
    all_makers = makers()
    for _, group in itertools.groupby(loads or noise.LOADS, lambda load: load in ON_MANY_KEYS or load):
        together = list(group)
        print("bench: a bystander beside the load", " and ".join(together), flush=True)
        stores = [measure_on_one_cluster(programs, make, together, seconds) for make in all_makers]
        for taken in itertools.chain(*zip(*stores, strict=True)):
            results.add("bystander", **taken)
            table.add(taken["load"] if "+" in taken["way"] else f"{taken['load']}, {taken['way']}", taken["store"],
                      *(f"{taken['p99_ms'][kind]:.0f}" for kind in KINDS),
                      taken["neighbors_served"], "; ".join(taken["problems"])[:60])
    print()
    table.print()

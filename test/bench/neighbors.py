"""A bystander's p99 latency beside each load of noisy neighbors, on three nodes and on etcd's."""

import contextlib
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
TTL_S = 2
KINDS = ("renew", "put", "get")


def p99_ms(seconds):
    return 1000 * sorted(seconds)[len(seconds) * 99 // 100] if seconds else float("inf")


def take(cluster, way, load, seconds):
    """The neighbors use the leader, and the bystander a follower."""
    if way == "pipeline" and cluster.kind == "etcd":
        way = "unary"  # it has no Pipeline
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


def measure_load(programs, make, load, seconds):
    """A new cluster for each load, as etcd's memory and disk would grow with all of them."""
    settings = {"settings": {"MEMORY_MB": "512"}} if make is clusters.phalanx else {}
    with make(programs, 3, TIMINGS, **settings) as cluster:
        if load in ("list", "compare"):
            with contextlib.closing(Client(leader_of(cluster).address)) as client:
                noise.fill(client, KEYS)
        taken = {way: take(cluster, way, load, seconds) for way in noise.LOADS[load][1]}
    for member in cluster.members:
        member.wipe()
    return cluster.kind, taken


def measure(programs, results, seconds, loads):
    table = Table("neighbors", "store", *(f"{kind} p99 ms" for kind in KINDS), "neighbors served", "")
    all_makers = makers()
    for load in loads or noise.LOADS:
        print(f"bench: a bystander beside the load '{load}'", flush=True)
        stores = dict(measure_load(programs, make, load, seconds) for make in all_makers)
        for way in noise.LOADS[load][1]:
            for store, by_way in stores.items():
                taken = by_way[way]
                results.add("bystander", store=store, way=way, load=load, **taken)
                table.add(f"{load}, {way}", store, *(f"{taken['p99_ms'][kind]:.0f}" for kind in KINDS),
                          taken["neighbors_served"], "; ".join(taken["problems"])[:60])
    print()
    table.print()

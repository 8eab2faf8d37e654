#!/usr/bin/env python3
"""Write and read latency from each of the five emulated cities, beside etcd if it is in PATH. Needs root.

It is a program of its own, because the mesh moves its process into another network namespace."""

import os
import shutil
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

from support import expect, main, test
from support.mesh import Mesh, machine, quorum_trip, round_trip
from support.story import ROOT
from table import Table, amount
from wan_clusters import Regions

CITIES = {"lhr": "London", "fra": "Frankfurt", "ord": "Chicago", "jnb": "Johannesburg",
          "sin": "Singapore"}
LEADER = "lhr"
REQUESTS = 11

GET_RATIO_GOAL = 1.04  # of a get without a rule to its lower bound

etcd_ms = {}

# Runs in a city, and prints the latency of each request in seconds.
CLIENT = """
import sys, time
folder, address, op, key, count = sys.argv[1:]
sys.path.insert(0, folder)
from support.client import Client
from support.proto import etcd_kv
client = Client(address)
get = lambda: client.call("etcdserverpb.KV/Range", etcd_kv.RangeRequest(key=key.encode()), etcd_kv.RangeResponse)
put = lambda: client.call("etcdserverpb.KV/Put", etcd_kv.PutRequest(key=key.encode(), value=b"v" * 256),
                          etcd_kv.PutResponse)
get()
for _ in range(int(count)):
    began = time.monotonic()
    put() if op == "put" else get()
    print(time.monotonic() - began)
"""


def latencies_ms(mesh, op, key):
    """The median in each city, of one client of the local node."""
    def take(region):
        printed = mesh.run("exec", region, sys.executable, "-c", CLIENT, str(ROOT / "test/integration"),
                           mesh[machine(region)].address, op, key, str(REQUESTS))
        return 1000 * median(map(float, printed.split()))

    with ThreadPoolExecutor(len(CITIES) if op == "put" else 1) as pool:
        return list(pool.map(take, CITIES))


def get_bound_ms(asker):
    trips_ms = {region: 0 if region == LEADER else round_trip(region, LEADER) for region in CITIES}
    return trips_ms[asker] + sorted({**trips_ms, asker: 0}.values())[len(CITIES) // 2]


@test
def etcd(story):
    if shutil.which("etcd"):
        regions = Regions(story, is_etcd=True, tcp="", has_short_log=False)
        etcd_ms.update((op, latencies_ms(regions.mesh, op, "key")) for op in ("put", "get"))
        for client in regions.clients.values():
            client.close()  # or gRPC's threads would stay in this mesh's namespace


@test
def cities(story):
    def configure(*words):
        done = story.cli(*words, "-addr", mesh[machine(LEADER)].address, "-timeout", "60s")
        expect(done.status == 0, done)

    mesh = Mesh(story, LEADER_MOVE_S=3)
    mesh.wait_until_all_follow()
    mesh.pin(LEADER)
    configure("reads", "set", "everywhere/", "everywhere")
    time.sleep(5)  # several heartbeats, which bring the read leases
    to_leader = [0 if region == LEADER else round_trip(region, LEADER) for region in CITIES]
    table = Table("median latency (ms)", *CITIES.values())
    table.add("put", *map(amount, latencies_ms(mesh, "put", "key")))
    if etcd_ms:
        table.add("put, etcd", *map(amount, etcd_ms["put"]))
    table.add("lower bound: RTT to the leader and its quorum",
              *(ms + quorum_trip(LEADER) for ms in to_leader))
    gets_ms = latencies_ms(mesh, "get", "key")
    table.add("linearizable get", *map(amount, gets_ms))
    get_bounds_ms = [get_bound_ms(region) for region in CITIES]
    table.add("lower bound: the same, with the city counted toward the quorum", *get_bounds_ms)
    if etcd_ms:
        table.add("linearizable get, etcd", *map(amount, etcd_ms["get"]))
    puts_ms = latencies_ms(mesh, "put", "everywhere/key")
    table.add("linearizable get, `everywhere`", *map(amount, latencies_ms(mesh, "get", "everywhere/key")))
    table.add("put, `everywhere`", *map(amount, puts_ms))
    table.publish()
    ratio = max(ms / bound_ms for ms, bound_ms in zip(gets_ms, get_bounds_ms, strict=True))
    print(f"bench: cities: a get takes at most {ratio:.2f} of its lower bound (goal: {GET_RATIO_GOAL})", flush=True)


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("bench: cities: skipped, because it needs root")
    else:
        main()

#!/usr/bin/python3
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

RATIO_GOALS = (1.01, 1.0, 0.59, 0.52, 0.57)  # the highest latency of a get without a rule, relative to etcd's

etcd_gets_ms = []

# Runs in a city, and prints the latency of each request in seconds.
CLIENT = """
import sys, time
folder, address, op, key, count = sys.argv[1:]
sys.path.insert(0, folder)
from support.client import Client
from support.proto import etcd_kv
client = Client(address)
get = lambda: client.call("etcdserverpb.KV/Range", etcd_kv.RangeRequest(key=key.encode()), etcd_kv.RangeResponse)
get()
for _ in range(int(count)):
    began = time.monotonic()
    client.put(key, "v" * 256) if op == "put" else get()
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


@test
def etcd(story):
    if shutil.which("etcd"):
        regions = Regions(story, is_etcd=True, tcp="", has_short_log=False)
        etcd_gets_ms.extend(latencies_ms(regions.mesh, "get", "key"))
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
    table.add("lower bound: RTT to the leader and its quorum",
              *(ms + quorum_trip(LEADER) for ms in to_leader))
    gets_ms = latencies_ms(mesh, "get", "key")
    table.add("linearizable get", *map(amount, gets_ms))
    if etcd_gets_ms:
        table.add("linearizable get, etcd", *map(amount, etcd_gets_ms))
    puts_ms = latencies_ms(mesh, "put", "everywhere/key")
    table.add("linearizable get, `everywhere`", *map(amount, latencies_ms(mesh, "get", "everywhere/key")))
    table.add("put, `everywhere`", *map(amount, puts_ms))
    table.publish()
    for city, own_ms, etcd_ms, goal in zip(CITIES.values(), gets_ms, etcd_gets_ms, RATIO_GOALS, strict=False):
        print(f"bench: cities: a get in {city} takes {own_ms / etcd_ms:.2f} of etcd's time (goal: at most {goal})")


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("bench: cities: skipped, because it needs root")
    else:
        main()

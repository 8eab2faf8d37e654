#!/usr/bin/python3
"""Write and read latency from each of the five emulated cities. Needs root.

It is a program of its own, because the mesh moves its process into another network namespace."""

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

CITIES = {"lhr": "London", "fra": "Frankfurt", "ord": "Chicago", "jnb": "Johannesburg",
          "sin": "Singapore"}
LEADER = "lhr"
REQUESTS = 11

# Runs in a city, and prints the latency of each request in seconds.
CLIENT = """
import sys, time
folder, address, op, key, count = sys.argv[1:]
sys.path.insert(0, folder)
from support.client import Client
client = Client(address)
client.get(key)
for _ in range(int(count)):
    began = time.monotonic()
    client.put(key, "v" * 256) if op == "put" else client.get(key)
    print(time.monotonic() - began)
"""


def latencies_ms(mesh, op, key):
    """The median in each city, of one client of the local node."""
    def take(region):
        printed = mesh.run("exec", region, sys.executable, "-c", CLIENT, str(ROOT / "test/integration"),
                           mesh[machine(region)].address, op, key, str(REQUESTS))
        return 1000 * median(map(float, printed.split()))

    with ThreadPoolExecutor(len(CITIES) if op == "put" else 1) as pool:
        return [amount(ms) for ms in pool.map(take, CITIES)]


@test
def cities(story):
    def configure(*words):
        done = story.cli(*words, "-addr", mesh[machine(LEADER)].address, "-timeout", "60s")
        expect(done.status == 0, done)

    mesh = Mesh(story, LEADER_MOVE_S=3)
    mesh.wait_until_all_follow()
    mesh.pin(LEADER)
    configure("reads", "set", "leader/", "leader")
    configure("reads", "set", "everywhere/", "everywhere")
    time.sleep(5)  # several heartbeats, which bring the read leases
    to_leader = [0 if region == LEADER else round_trip(region, LEADER) for region in CITIES]
    table = Table("median latency (ms)", *CITIES.values())
    table.add("put", *latencies_ms(mesh, "put", "leader/key"))
    table.add("lower bound: RTT to the leader and its quorum",
              *(ms + quorum_trip(LEADER) for ms in to_leader))
    table.add("linearizable get through the leader", *latencies_ms(mesh, "get", "leader/key"))
    table.add("linearizable get, `everywhere`", *latencies_ms(mesh, "get", "everywhere/key"))
    table.add("put, `everywhere`", *latencies_ms(mesh, "put", "everywhere/key"))
    table.publish()


if __name__ == "__main__":
    main()

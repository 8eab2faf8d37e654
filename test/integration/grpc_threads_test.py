#!/usr/bin/env python3
"""Four gRPC threads: connections stay on one, and what concerns all of them reaches all of them.

`make tsan-threads` runs these, and all other tests, under ThreadSanitizer."""

import os
import signal
from pathlib import Path

from support import expect, main, test
from support.client import CallFailed
from support.cluster import STEADY
from support.noise import Noise
from support.scene import ask, enable, login
from support.story import wait_until
from support.users import READER
from support.watch import EtcdWatch

THREADS = 4


def grpc_threads(server):
    tasks = Path(f"/proc/{server.process.pid}/task").iterdir()
    return [task for task in tasks if name_of(task) == "grpc"]


def name_of(task):
    try:
        return (task / "comm").read_text().strip()
    except OSError:
        return None  # it has ended


def watches_on_all_threads(server, **metadata):
    """Each client has a connection of its own, and those go to the threads in turn."""
    watches = [EtcdWatch(server.client(), **metadata) for _ in range(2 * THREADS)]
    for watch in watches:
        watch.create("p/", "p0")
        expect(watch.next().created)
    return watches


def values_until_the_end(watch):
    values = []
    try:
        while not (response := watch.next()).canceled:
            values += [event.kv.value for event in response.events]
    except CallFailed:
        pass
    return values


@test
def auto_follows_the_affinity_and_a_number_overrides_it(story):
    one_core = ("taskset", "--cpu-list", str(min(os.sched_getaffinity(0))))
    for setting, count in (("auto", 1), (THREADS, THREADS)):
        server = story.server(GRPC_THREADS=setting).start(under=one_core)
        expect(len(grpc_threads(server)) == count, setting)


@test
def the_replicas_busy_time_grows_with_its_work(story):
    server = story.server(GRPC_THREADS=THREADS).start()
    before = server.metric("phalanx_replica_cpu_seconds_total")
    client = server.client()

    def has_grown():
        client.put("key", "value")
        return server.metric("phalanx_replica_cpu_seconds_total") > before
    wait_until(has_grown, 60, "that the metric grows")
    cpu_s = server.metric("phalanx_replica_cpu_seconds_total")
    expect(cpu_s <= server.metric("process_cpu_seconds_total") + 0.1)  # which counts in ticks
    expect(server.metric("phalanx_replica_busy_seconds_total") > 0)


@test
def a_revoked_role_ends_the_watches_on_all_threads(story):
    server = story.server(GRPC_THREADS=THREADS).start()
    root = server.client()
    enable(root, *READER)
    watches = watches_on_all_threads(server, token=login(root, "ann", "a"))
    ask(root, 'root:r@KV/Put key:"p/1" value:"first"')
    expect(all(watch.next().events for watch in watches))
    for step in (*['KV/Put key:"p/1" value:"allowed"'] * 20, 'Auth/UserRevokeRole name:"ann" role:"reader"',
                 *['KV/Put key:"p/1" value:"secret"'] * 5):
        said = ask(root, f"root:r@{step}")
        expect(said.startswith("header"), step, said)
    for watch in watches:
        expect(b"secret" not in values_until_the_end(watch))


@test
def sigterm_under_load_loses_no_write_and_ends_all_streams(story):
    server = story.server(GRPC_THREADS=THREADS).start()
    ledger = story.ledger()
    watches = watches_on_all_threads(server)
    load = story.load(server, ledger, writers=4 * THREADS, keys=10, value_bytes=(0, 200)).start()
    load.wait_for(acknowledged=200)
    expect(server.terminate(signal.SIGTERM) == 0, server.log())
    load.stop()
    for watch in watches:
        values_until_the_end(watch)
    ledger.verify(server.start())
    expect(ledger.unanswered == 0, ledger.unanswered, "writes were applied without a response", load.failures)


@test
def peer_links_keep_working_beside_a_flooding_client(story):
    """The flood has a connection on each thread, so also on those of the links."""
    cluster = story.cluster(3, GRPC_THREADS=THREADS, **STEADY).start()
    leader = cluster.leader()
    term = leader.status().term
    noise = Noise(leader.address, "unary", "flood", seed=1, clients=THREADS)
    story.at_end(noise.end)
    wait_until(lambda: noise.outcomes().total() >= 100, 60, "the flood")
    for number, follower in enumerate(cluster.others(leader) * 5):
        follower.client().put("forwarded", str(number))
        expect(leader.get("forwarded").value == b"%d" % number)
    expect(leader.status().term == term, "an election")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Measures the slow paths of the five-region mesh. Needs root."""

import concurrent.futures
import random
import statistics
import time

from support import expect, main, test
from support.client import CallFailed, insist
from support.mesh import Mesh, machine, region_of, round_trip
from support.scene import ask
from support.story import wait_until

SECONDS = 10
READERS = 8


def configure(story, mesh, *words):
    done = story.cli(*words, "-addr", mesh.others()[0].address, "-timeout", "60s")
    expect(done.status == 0, done)
    return done.out


def read_ms(node, key):
    """Latencies as seen from `ops`, whose own round trip is a millisecond."""
    client = node.client()
    client.get(key)
    taken = []
    end = time.monotonic() + SECONDS
    while (began := time.monotonic()) < end:
        client.get(key)
        taken.append(1000 * (time.monotonic() - began))
        time.sleep(random.uniform(0, 0.1))
    return taken


def describe_reads(node, key, meanwhile=None):
    with concurrent.futures.ThreadPoolExecutor(READERS) as pool:
        readers = [pool.submit(read_ms, node, key) for _ in range(READERS)]
        while meanwhile and not readers[0].done():
            meanwhile()
        deciles = statistics.quantiles([ms for each in readers for ms in each.result()], n=10)
    return f"median {deciles[4]:.1f} ms, p90 {deciles[8]:.1f} ms"


def end_a_lease(client):
    ask(client, "Lease/LeaseGrant ID:7 TTL:60")
    ask(client, 'KV/Put key:"lock" lease:7')
    ask(client, "Lease/LeaseRevoke ID:7")


def stale_headers(writer, reader, count):
    """How often a read of one key has an older revision than the put of another before it."""
    stale = 0
    writer.put("read", "x")
    for _ in range(count):
        revision = writer.put("written", "x").revision
        stale += f"revision: {revision}" not in ask(reader, 'KV/Range key:"read"')
    return stale


@test
def reads(story):
    mesh = Mesh(story, LEADER_MOVE_S=3)
    mesh.wait_until_all_follow()
    mesh.pin("lhr")
    far, london = mesh[machine("jnb")], mesh.leader().client()
    story.say(f"without a read lease, RTT {round_trip('jnb', 'lhr')} ms:", describe_reads(far, "a"))
    configure(story, mesh, "reads", "set", "near")
    configure(story, mesh, "reads", "set", "config/", "everywhere")
    wait_until(lambda: "fra lhr ord" in configure(story, mesh, "reads"), 120, "that some are near")
    story.say("with a read lease:", describe_reads(far, "config/a"))
    story.say("while leases end:", describe_reads(far, "config/a", lambda: end_a_lease(london)))
    stale = stale_headers(london, mesh[machine("ord")].client(), 15)
    expect(stale == 0, stale, "of 15 header revisions in Chicago were stale")


def outage_s(node):
    """Until the first acknowledgement, with a new put every 100 ms."""
    client = node.client()
    began = time.monotonic()
    acknowledged = []

    def put():
        try:
            client.put("outage", "x", timeout=2)
        except CallFailed:
            return
        acknowledged.append(time.monotonic())

    with concurrent.futures.ThreadPoolExecutor(25) as pool:
        while not acknowledged:
            expect(time.monotonic() < began + 60, "no failover")
            pool.submit(put)
            time.sleep(0.1)
    return min(acknowledged) - began


@test
def failover(story):
    mesh = Mesh(story)
    failures = {
        "cannot receive": (lambda node: mesh.run("hole", "all", region_of(node)),
                           lambda _: mesh.heal()),
        "cannot send": (lambda node: mesh.run("hole", region_of(node)), lambda _: mesh.heal()),
        "is partitioned": (mesh.cut_off, lambda _: mesh.heal()),
        "is frozen": (mesh.pause, mesh.resume),
        "is killed": (mesh.kill, mesh.launch),
    }
    for name, (fail, recover) in [*failures.items()] * 2:
        leader = mesh.wait_until_all_follow()
        for node in mesh:
            insist(lambda node=node: node.client().put("connected", "x"))
        time.sleep(4 + random.random())  # a restarted node may vote again
        fail(leader)
        story.say(f"the leader {name}: {outage_s(random.choice(mesh.others(leader))):.1f} s")
        recover(leader)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""A store whose live data fits its quota needs no operator. A store that is really full says so."""

import itertools

from support import bulk, expect, main, test
from support.client import CallFailed
from support.cluster import STEADY
from support.overwrites import copies, flushed_status, is_healthy, load, overwrite
from support.proto import etcd_maintenance
from support.story import wait_until
from support.undo import Operator

QUOTA_MB = 4
VALUE_BYTES = 900
KEYS = 2900  # three quarters of the quota
SMALL_RESERVES = {"LOG_RESERVE_MB": 2, "STATE_RESERVE_MB": 8, "STATE_OVERLAY_MB": 2}


def is_refused(client, numbers, value):
    try:
        bulk.put_all(client, numbers, value=value)
    except CallFailed as failed:
        expect("database space exceeded" in failed.detail, failed)
        return True
    return False


def fill_until_refused(server, value_bytes):
    client, step = server.client(), 1 + 20000 // (value_bytes + 100)
    for first in itertools.count(step=step):
        if is_refused(client, range(first, first + step), bytes(value_bytes)):
            break
    wait_until(lambda: not is_healthy(server), 60, "the NOSPACE alarm")


def fragment_until_refused(story, server):
    client = server.client()
    bulk.fill(client, KEYS, bytes(VALUE_BYTES))
    wait_until(lambda: is_refused(client, story.random.sample(range(KEYS), 50), bytes(VALUE_BYTES)), 120, "a refusal")
    expect(copies(server) == 0)


def wait_for_doctor(story, server, text):
    wait_until(lambda: text in " ".join(story.cli("doctor", "-addr", server.address).out.split()), 60, text)


def maintain(server, method):
    return server.client().call(f"etcdserverpb.Maintenance/{method}", getattr(etcd_maintenance, method + "Request")(),
                                getattr(etcd_maintenance, method + "Response"), timeout=60)


@test
def random_overwrites_fail_no_put_or_probe_and_keep_the_leader(story):
    cluster = story.cluster(3, STATE_MAX_MB=QUOTA_MB, **STEADY).start()
    term = cluster.leader().status().term
    expect(load([cluster.leader()], "fill", KEYS, VALUE_BYTES)["ok"] == KEYS)
    overwrite(list(cluster), KEYS, VALUE_BYTES, 2 * KEYS)
    expect(cluster.wait_level().term == term, "the leader has moved")
    expect(all(0 < copies(node) < 25 for node in cluster), [copies(node) for node in cluster])


@test
def the_same_overwrites_far_below_the_quota_copy_nothing(story):
    server = story.server(STATE_MAX_MB=4 * QUOTA_MB, STATE_FLUSH_MS=50).start()
    overwrite([server], KEYS, VALUE_BYTES, 2 * KEYS)
    bulk.call(server.client(), "Compact", revision=2 * KEYS, physical=True)
    server.wait_for_report()
    expect(copies(server) == 0)


@test
def a_leader_does_not_overfill_members_that_cannot_defragment(story):
    cluster = story.cluster(3, STATE_MAX_MB=QUOTA_MB, STATE_AUTO_DEFRAG="false", **STEADY)
    able = cluster["a"]
    del able.settings["STATE_AUTO_DEFRAG"]
    if cluster.start().leader() is not able:
        Operator(story, able).ok("transfer-leader", able.name)
    overwrite(list(cluster), KEYS // 2, VALUE_BYTES, 3 * KEYS)
    expect(copies(able) == 0 and able.status().compact_revision > 0)


@test
def a_store_of_live_data_refuses_puts_and_stops_copying(story):
    for value_bytes in 10, 1400, 4000:  # two values of 1,400 bytes leave a third of a page empty, also in a copy
        server = story.server(STATE_MAX_MB=2).start()
        fill_until_refused(server, value_bytes)
        before = copies(server)
        server.kill()
        wait_for_doctor(story, server.start(), "exceeds its storage quota")
        expect(is_refused(server.client(), [0], b"v") and not is_healthy(server))
        expect(copies(server) == before <= 1, before, copies(server))
        expect(server.status().state_used_bytes < 2.2 * bulk.MIB)


@test
def deleting_all_keys_of_a_full_store_frees_it(story):
    for defragments in "true", "false":
        cluster = story.cluster(3, STATE_MAX_MB=2, STATE_FLUSH_MS=100, STATE_AUTO_DEFRAG=defragments, **STEADY).start()
        fill_until_refused(cluster.leader(), 1)
        bulk.call(cluster.leader().client(), "DeleteRange", **bulk.PREFIX)
        for node in cluster:
            wait_until(lambda node=node: flushed_status(node).key_count == 0 and is_healthy(node), 60, "its health")
        expect(load([cluster.leader()], "fill", 1000, VALUE_BYTES)["ok"] == 1000)


@test
def with_a_fixed_retention_one_compaction_frees_an_emptied_store(story):
    server = story.server(STATE_MAX_MB=2, HISTORY_MINUTES=0, STATE_AUTO_DEFRAG="false").start()
    fill_until_refused(server, 1)
    client = server.client()
    revision = bulk.call(client, "DeleteRange", **bulk.PREFIX).header.revision
    expect(is_refused(client, [0], b"v"))
    bulk.call(client, "Compact", revision=revision, physical=True)
    expect(load([server], "fill", 1000, VALUE_BYTES)["ok"] == 1000)
    expect(server.status().compact_revision <= revision + 1)


@test
def deleting_small_keys_of_a_full_store_admits_no_large_puts(story):
    server = story.server(STATE_MAX_MB=2).start()
    fill_until_refused(server, 100)
    client = server.client()
    for number in range(5):
        bulk.call(client, "DeleteRange", key=bulk.key(number))
        expect(is_refused(client, [number], bytes(100_000)))


@test
def doctor_says_that_automatic_defragmentation_is_off(story):
    server = story.server(STATE_MAX_MB=QUOTA_MB, STATE_AUTO_DEFRAG="false").start()
    fragment_until_refused(story, server)
    wait_for_doctor(story, server, "STATE_AUTO_DEFRAG is off: run `phalanx defrag`")
    maintain(server, "Defragment")
    expect(is_healthy(server) and not is_refused(server.client(), [0], b"v"))


@test
def a_copy_waits_for_disk_space_and_doctor_says_so(story):
    disk = story.disk(megabytes=100)
    server = story.server(disk.path / "data", STATE_MAX_MB=QUOTA_MB, STATE_AUTO_DEFRAG="false", **SMALL_RESERVES)
    fragment_until_refused(story, server.start())
    expect(server.terminate() == 0)
    disk.fill("other", leave_bytes=18 * bulk.MIB)
    del server.settings["STATE_AUTO_DEFRAG"]
    wait_for_doctor(story, server.start(), "the disk cannot hold a copy")
    expect(copies(server) == 0 and not is_healthy(server))
    (disk.path / "other").unlink()
    wait_until(lambda: copies(server) == 1 and is_healthy(server), 60, "the defragmentation")
    expect(not is_refused(server.client(), [0], b"v"))


@test
def a_physical_compaction_has_freed_the_space_of_the_member_that_was_asked(story):
    cluster = story.cluster(3, **STEADY).start()
    for node in cluster:
        for _ in range(4):
            revision = bulk.fill(node.client(), 2000, bytes(200))
        maintain(node, "Defragment")  # it flushes
        before = maintain(node, "Status").dbSizeInUse
        expect(bulk.call(node.client(), "Compact", revision=revision, physical=True).header.revision == revision)
        after = maintain(node, "Status").dbSizeInUse
        expect(after < before / 2, before, after)


@test
def the_history_of_one_large_key_raises_no_quota_alert(story):
    """Nearly all versions are live, but most of the bytes are history."""
    server = story.server(STATE_MAX_MB=32, STATE_FLUSH_MS=50, **SMALL_RESERVES).start()
    bulk.fill(server.client(), 15000, bytes(VALUE_BYTES))
    while flushed_status(server).state_used_bytes < 28 * bulk.MIB:
        server.put("large", bytes(bulk.MIB // 2))
    server.wait_for_report()
    expect("PhalanxQuota" not in server.http_now("/debug/status")[1])
    bulk.fill(server.client(), 27000, bytes(VALUE_BYTES))
    wait_until(lambda: "PhalanxQuota" in server.http("/debug/status")[1], 60, "the alert for live data")


if __name__ == "__main__":
    main()

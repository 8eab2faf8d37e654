#!/usr/bin/env python3
"""History gives way before the quota or the disk is full, so steady overwrites never fail."""

import concurrent.futures

from support import bulk, expect, main, test
from support.cluster import STEADY
from support.overwrites import flushed_status, is_healthy
from support.story import wait_until
from support.undo import Operator

WRITERS = 5
SMALL_RESERVES = {"LOG_RESERVE_MB": 2, "STATE_RESERVE_MB": 8, "STATE_OVERLAY_MB": 2, "STATE_DIRTY_MB": 4}


def overwrite(server, megabytes, value_bytes):
    """Each writer overwrites one key. A refused put raises an exception."""
    def write(number):
        client = server.client()
        for _ in range((megabytes << 20) // value_bytes // WRITERS):
            client.put(f"key-{number}", bytes(value_bytes), timeout=60)
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(WRITERS)))


def history_mb(server, value_bytes):
    status = server.client().current_status()
    return (status.revision - status.compact_revision) * value_bytes >> 20


@test
def overwrites_at_the_quota_fail_no_put_and_keep_the_leader(story):
    cluster = story.cluster(3, STATE_MAX_MB=32, **STEADY).start()
    leader = cluster.leader()
    term = leader.status().term
    for value_bytes in (50_000, 500_000):
        overwrite(leader, 70, value_bytes)
        expect(history_mb(leader, value_bytes) >= 20, "too much history was compacted")
    expect(cluster.wait_level().term == term, "the leader has moved")


@test
def overwrites_on_a_small_volume_fail_no_put(story):
    server = story.server(story.disk(megabytes=160).path / "data", **SMALL_RESERVES).start()
    overwrite(server, 300, 50_000)
    expect(history_mb(server, 50_000) >= 20, "too much history was compacted")


def is_over_quota(server):
    status = flushed_status(server)
    return status.state_used_bytes > status.quota_bytes


def fill_to(server, percent):
    """Returns the number of keys."""
    client, count = server.client(), 0
    while (status := flushed_status(server)).state_used_bytes < status.quota_bytes * percent // 100:
        bulk.put_all(client, range(count, count + 100), value=b"v" * 900)
        count += 100
    return count


@test
def a_mistaken_delete_near_the_quota_can_be_undone(story):
    for percent, defragments in (88, "true"), (98, "true"), (98, "false"):  # at 98 %, the tombstones exceed the quota
        server = story.server(STATE_MAX_MB=8, STATE_FLUSH_MS=10, STATE_AUTO_DEFRAG=defragments).start()
        sh, count = Operator(story, server), fill_to(server, percent)
        revision = bulk.call(server.client(), "DeleteRange", **bulk.PREFIX).header.revision
        expect(defragments == "true" or is_over_quota(server))
        for _ in range(20 if percent == 88 else 0):
            server.client().put("other", "value")
            flushed_status(server)
        (delete,) = sh.deletes("k/")
        expect(flushed_status(server).compact_revision < revision, "the delete is compacted")
        sh.undo(delete)
        expect(bulk.call(server.client(), "Range", count_only=True, **bulk.PREFIX).count == count)


def expect_deletes_to_stay_until_a_put(leader, full):
    """The tombstones of the first delete exceed the quota of the members in `full`."""
    fill_to(full[0], 98)
    client = leader.client()
    bulk.call(client, "DeleteRange", key=bulk.key(1), range_end=b"k0")
    wait_until(lambda: all(map(is_over_quota, full)), 30, "that the quota is exceeded")
    bulk.call(client, "DeleteRange", key=bulk.key(0))
    for _ in range(3):
        leader.wait_for_report()
    expect(flushed_status(leader).compact_revision == 0, "history is compacted although no write needs space")
    expect(all(map(is_healthy, [leader, *full])), "NOSPACE is reported although a put would succeed")
    client.put("other", "value", timeout=60)


@test
def a_second_delete_above_the_quota_keeps_the_history(story):
    server = story.server(STATE_MAX_MB=8, STATE_FLUSH_MS=10).start()
    expect_deletes_to_stay_until_a_put(server, [server])


@test
def a_delete_that_fills_only_the_followers_keeps_the_history(story):
    cluster = story.cluster(3, STATE_MAX_MB=8, STATE_FLUSH_MS=10, **STEADY)
    large, *small = cluster
    large.settings["STATE_MAX_MB"] = 16
    if cluster.start().leader() is not large:
        Operator(story, large).ok("transfer-leader", large.name)
    expect_deletes_to_stay_until_a_put(large, small)


@test
def steady_updates_near_the_quota_leave_history_for_paged_lists(story):
    server = story.server(STATE_MAX_MB=8, STATE_FLUSH_MS=10).start()
    fill_to(server, 86)
    client = server.client()
    for _ in range(1000):
        revision = bulk.call(client, "Put", key=b"hot", value=bytes(4000)).header.revision
        bulk.call(client, "Range", revision=revision - 50, limit=1, **bulk.PREFIX)
    expect(server.status().compact_revision > 0)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""History gives way before the quota or the disk is full, so steady overwrites never fail."""

import concurrent.futures

from support import expect, main, test
from support.cluster import STEADY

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


if __name__ == "__main__":
    main()

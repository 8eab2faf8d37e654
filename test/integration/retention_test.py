#!/usr/bin/env python3
"""How long a server keeps its history. replica_cheap_history_test.c covers the 30 days, the size and failovers."""

import itertools

from support import expect, main, test
from support.as_etcd import Node, b64
from support.backup import SHIFTED_UPTIME, Clock
from support.story import wait_until

STEP_S = 100
SLOW_ELECTIONS = {"TICK_MS": 1000, "ELECTION": 4 * STEP_S}  # a leader logs a step of its clock only below the timeout


def pass_90_minutes(clock, put):
    for seconds in range(0, 90 * 60, STEP_S):
        clock.shift(seconds)
        put("clock", str(seconds))


def has_first_value(story, server):
    done = story.cli("get", "password", "-rev", "2", "-addr", server.address)
    expect(done.status == 0 or "compacted" in done.err, done)
    return done.status == 0


@test
def the_default_outlasts_a_chosen_hour_until_compact_now(story):
    clock = Clock(story, SHIFTED_UPTIME)
    default = story.server(**SLOW_ELECTIONS, **clock.settings).start()
    chosen = story.server(**SLOW_ELECTIONS, **clock.settings, HISTORY_MINUTES=60).start()
    for server, value in itertools.product((default, chosen), ("leaked", "changed")):
        server.put("password", value)
    pass_90_minutes(clock, lambda key, value: [server.put(key, value) for server in (default, chosen)])
    expect(not has_first_value(story, chosen) and has_first_value(story, default))

    expect(story.cli("compact", "now", "-addr", default.address).status == 0)
    expect(not has_first_value(story, default))
    path = story.directory / "saved.snap"
    expect(story.cli("snapshot", "save", path, "-addr", default.address).status == 0)
    expect(b"changed" in path.read_bytes() and b"leaked" not in path.read_bytes())


@test
def phalanx_etcd_keeps_one_hour(story):
    clock = Clock(story, SHIFTED_UPTIME)
    node = Node(story, **SLOW_ELECTIONS, **clock.settings)
    first = node.put("password", "old")
    node.put("password", "new")
    pass_90_minutes(clock, node.put)
    read = {"key": b64("password"), "revision": first}
    wait_until(lambda: "compacted" in node.call("kv/range", read).get("message", ""), 60, "a compaction")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""How long a server keeps its history. replica_cheap_history_test.c covers the 30 days, the size and failovers."""

import itertools
import re
import subprocess

from support import expect, main, test
from support.as_etcd import Node, b64
from support.backup import SHIFTED_UPTIME, Clock
from support.story import SERVER, wait_until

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
def phalanx_etcd_has_the_same_default_unless_a_flag_overrides_it(story):
    clock = Clock(story, SHIFTED_UPTIME)
    default = Node(story, **SLOW_ELECTIONS, **clock.settings)
    chosen = Node(story, **SLOW_ELECTIONS, **clock.settings, ETCD_AUTO_COMPACTION_RETENTION="10m")
    for node, value in itertools.product((default, chosen), ("old", "new")):
        node.put("password", value)
    pass_90_minutes(clock, lambda key, value: [node.put(key, value) for node in (default, chosen)])
    read = {"key": b64("password"), "revision": 2}
    wait_until(lambda: "compacted" in chosen.call("kv/range", read).get("message", ""), 60, "a compaction")
    expect(default.call("kv/range", read)["kvs"][0]["value"] == b64("old"))


@test
def a_copy_of_the_printed_settings_keeps_the_default(story):
    for given, printed in ({}, ""), ({"HISTORY_MINUTES": ""}, ""), ({"HISTORY_MINUTES": "60"}, "60"):
        environment = {"DATA_DIR": story.directory, **given}
        lines = subprocess.check_output([SERVER, "--check-config"], env=environment, text=True)
        expect(f"HISTORY_MINUTES={printed}" in lines.splitlines(), lines)
    expect(not re.search(r"--history-minutes +60", subprocess.check_output([SERVER, "--help"], text=True)))


if __name__ == "__main__":
    main()

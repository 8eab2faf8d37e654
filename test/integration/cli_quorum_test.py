#!/usr/bin/env python3
"""`health`, `watch` and `snapshot save` tell a node that is current from one that only runs."""
import datetime
import time

from support import expect, main, test
from support.background import Background
from support.cluster import Cluster
from support.shell import OK, UNAVAILABLE, Shell
from support.story import wait_until


@test
def a_partitioned_node_is_neither_healthy_nor_saved(story):
    cluster = Cluster(story, 3, BCRYPT_COST=4).start()
    first, second, third = cluster
    everyone = Shell(",".join(node.address for node in cluster))
    expect(everyone.ok("health", "-timeout", "60s").count(b"is healthy") == 3)
    cluster.isolate(first)
    revision = second.put("k", "v").revision
    Shell(first.address).fails(UNAVAILABLE, "health", "-timeout", "1s", says=[first.address])
    path = story.directory / "a.snap"
    before = int(time.time())
    path.write_bytes(everyone.ok("snapshot", "save", "-", "-timeout", "30s"))
    saved = everyone.json("snapshot", "inspect", str(path))
    expect(saved["revision"] == revision and saved["confirmed_current"], saved)
    expect(before - 1 <= datetime.datetime.fromisoformat(saved["taken_at"]).timestamp() <= time.time(), saved)

    sh = Shell(second.address)
    sh.ok("user", "add", "root", "-timeout", "60s", stdin=b"secret\n")
    sh.ok("user", "grant", "root", "root", "-timeout", "60s")
    sh.ok("auth", "enable", "-timeout", "60s")
    expect(sh.json("health", "-timeout", "60s")["healthy"], "it needs no login")
    third.kill()
    wait_until(lambda: sh("health", "-timeout", "1s")[0] == UNAVAILABLE, 60, "the loss of the quorum")
    _, _, err = Shell(f"{second.address},{third.address}")("put", "k", "v", "-timeout", "3s")
    expect(second.address.encode() in err and third.address.encode() in err and err.count(b"\n") == 1, err)


@test
def a_watch_that_starts_without_a_quorum_misses_no_change(story):
    cluster = Cluster(story, 3).start()
    first, second, third = cluster
    second.put("k", "old")
    cluster.wait_level()
    cluster.isolate(first)
    second.put("k", "missed")
    first.wait_for_status(lambda status: not status.leader_id)

    def watch(nodes, *flags):
        return Background(story, ",".join(node.address for node in nodes), "watch", "k", "-timeout", "5s", *flags)

    def values(command):
        return [line.split("\t")[3] for line in command.output().splitlines() if "\tput\t" in line]

    from_start, from_now, elsewhere = watch([first], "-from", 1), watch([first]), watch(cluster)
    from_start.wait_for("\told\n")
    for command in from_start, from_now:
        command.wait_for("no leader")
    third.put("k", "new")
    elsewhere.wait_for("\tnew\n")
    expect(values(elsewhere) == ["new"], "it began at the revision of the partitioned member")
    cluster.heal()
    expect(values(from_start.wait_for("\tnew\n")) == ["old", "missed", "new"], from_start.output())
    expect(values(from_now.wait_for("\tnew\n")) == ["missed", "new"], from_now.output())


@test
def a_survivor_says_what_its_snapshot_lacks(story):
    cluster = Cluster(story, 3, STATE_FLUSH_MS=3600000).start()
    survivor = cluster.leader()
    for number in range(20):
        survivor.put(f"k{number}", "v")
    survivor.wait_for_status(lambda status: status.key_count == 20)
    for node in cluster:
        node.kill()
    survivor.launch()
    wait_until(survivor.ask_status, 60, "its start")
    sh, path = Shell(survivor.address), story.directory / "a.snap"
    path.touch()
    for flags in (), ("-consistency", "linearizable"):
        sh.fails(UNAVAILABLE, "snapshot", "save", str(path), *flags, "-timeout", "1s")
        expect(path.read_bytes() == b"")
    sh.fails(OK, "snapshot", "save", str(path), "-consistency", "stale",
             says=["may be stale", "log entries", "phalanx recover"])
    saved = sh.json("snapshot", "inspect", str(path))
    expect(not saved["confirmed_current"] and saved["key_count"] + saved["missing_entries"] >= 20, saved)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""`doctor` says when a disk has no space for repairs, and the steps that it prints work."""

import json

from support import expect, main, test
from support.cluster import STEADY
from support.overwrites import flushed_status
from support.story import wait_until

MIB = 1 << 20
SMALL = {"STATE_RESERVE_MB": 1, "LOG_RESERVE_MB": 2, "STATE_FLUSH_MS": 50}


def problems(story, node):
    result = json.loads(story.cli("doctor", "-addr", node.address, "-o", "json").out)
    return {problem["check"]: problem for problem in result["problems"]}


def write_keys(story, node, megabytes):
    for number in range(10 * megabytes):
        node.put(f"large/{number}", story.random.randbytes(MIB // 10))
    flushed_status(node)


def follow_advice(story, leader, problem):
    def run(*words):
        done = story.cli(*words, "-addr", leader.address, "-timeout", "60s")
        expect(done.status == 0, words, done)

    expect("delete keys" in problem["action"] and "`phalanx compact now`" in problem["action"], problem)
    run("del", "-prefix", "large/")
    run("compact", "now")
    if "`phalanx defrag`" in problem["action"]:
        run("defrag")


@test
def it_says_when_a_second_copy_no_longer_fits(story):
    disk, node = story.disk(256), story.server(**SMALL)
    node.data_dir = disk.path / "data"
    write_keys(story, node.start(), 40)
    expect(node.metric("phalanx_disk_copy_missing_bytes") == 0)
    write_keys(story, node, 130)
    follow_advice(story, node, wait_until(lambda: problems(story, node).get("PhalanxNoRepairSpace"), 90, "the alert"))
    wait_until(lambda: "PhalanxNoRepairSpace" not in problems(story, node), 60, "the end of the alert")


@test
def it_says_when_a_member_has_no_space_for_its_snapshot(story):
    cluster, disk = story.cluster(3, **STEADY, **SMALL, LOG_KEEP_ENTRIES=10), story.disk(128)
    member = cluster["c"]
    member.data_dir = disk.path / "data"
    cluster.start()
    member.terminate()
    leader = cluster.leader()
    write_keys(story, leader, 40)
    disk.fill(leave_bytes=25 * MIB)
    member.launch()
    wait_until(lambda: "PhalanxSnapshotNoSpace" in problems(story, leader), 90, "the alert")
    found = problems(story, leader)
    expect(found["PhalanxSnapshotNoSpace"]["member"] == "c", found)
    expect(not {"waiting", "PhalanxNotReady"} & found.keys(), found)
    expect(member.metric("phalanx_snapshot_lacks_space") == 1)
    follow_advice(story, leader, found["PhalanxSnapshotNoSpace"])
    member.wait_until_ready(90)
    wait_until(lambda: "PhalanxSnapshotNoSpace" not in problems(story, leader), 60, "the end of the alert")


if __name__ == "__main__":
    main()

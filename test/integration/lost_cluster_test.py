#!/usr/bin/env python3
"""A cluster has lost all its volumes, and has a continuous backup."""

import json
import shutil

from support import expect, main, test
from support.backup import Archive, wait_until_archived

JUMP = 10**9


def lose_all(cluster):
    """Returns the ID of the lost cluster."""
    leader = cluster.start().leader()
    leader.put("key", "saved")
    cluster_id = wait_until_archived(leader).status().cluster_id
    for node in cluster:
        node.kill()
        node.wipe()
    return cluster_id


def expect_restored(cluster, old_id):
    for node in cluster:
        node.wait_for_log("level=info msg=members count=3", 90)
        node.wait_until_ready().wait_for_status(lambda status: status.voter_count == 3, 60, "three voters")
        expect(node.get("key").value == b"saved" and node.put("later", "1").revision > JUMP)
    ids = {node.status().cluster_id for node in cluster}
    expect(len(ids) == 1 and old_id not in ids, ids)


def critical(story, node):
    told = json.loads(story.cli("status", "-all", "-o", "json", "-addr", node.address).out)
    return [str(finding) for finding in told["findings"] if finding["severity"] == "critical"]


@test
def an_empty_cluster_names_the_one_that_it_replaced(story):
    archive = Archive(story)
    cluster = story.cluster(3, **archive.settings)
    old = f"{lose_all(cluster):016x}"
    node = cluster.start()["a"]
    for _ in range(2):
        node.wait_for_log(f"level=error .*started empty.*{old}")
        node.wait_for_status(lambda _: any(old in finding for finding in critical(story, node)))
        node.kill()
        node.start()
    shutil.rmtree(archive.path / old)
    for node in cluster:
        node.kill()
    cluster.start()["a"].wait_for_status(lambda _: not critical(story, cluster["a"]))


@test
def blank_nodes_restore_once_all_are_connected_and_the_archive_is_readable(story):
    archive = Archive(story)
    archive.path.mkdir()
    cluster = story.cluster(3, BACKUP_RESTORE="auto", **archive.settings)
    old_id = lose_all(cluster)
    a, b, c = cluster
    hidden = archive.path.rename(story.directory / "hidden")
    b.launch()
    a.launch().wait_for_log("c has not been seen")
    c.launch()
    a.wait_for_log("cannot use the backup.*does not exist")
    expect(a.http("/ready")[0] == 503 and a.http("/ready-or-new")[0] == 200)
    hidden.rename(archive.path)
    expect_restored(cluster, old_id)
    expect(not critical(story, a), critical(story, a))


@test
def a_blank_node_does_not_restore_beside_a_running_cluster(story):
    archive = Archive(story)
    archive.path.mkdir()
    settings = {"BACKUP_RESTORE": "auto", **archive.settings}
    running = story.server(**settings).start()
    running.put("key", "saved")
    wait_until_archived(running)
    blank = story.server(**settings).launch()
    blank.wait_for_log("still writes to the backup", 60)
    running.kill()
    blank.wait_for_log("became leader", 60)
    expect(blank.wait_until_ready().get("key").value == b"saved")


@test
def a_backup_that_is_restored_on_every_member_gives_one_cluster(story):
    archive = Archive(story)
    cluster = story.cluster(3, **archive.settings)
    old_id = lose_all(cluster)
    for node in cluster:
        archive.json("restore", "-data-dir", node.data_dir)
    expect_restored(cluster.launch(), old_id)


if __name__ == "__main__":
    main()

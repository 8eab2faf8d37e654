#!/usr/bin/env python3
"""Restored members form one cluster, never several."""

import json

from support import expect, main, test
from support.etcd_member import Member, bootstrap
from support.membership import admit
from support.shell import Shell


def backups(story, *values):
    """One file for each value of the key."""
    source = story.server().start()
    paths = [str(story.directory / f"{value}.snap") for value in values]
    for value, path in zip(values, paths, strict=True):
        source.put("key", value)
        Shell(source.address).json("snapshot", "save", path)
    source.end()
    return paths


def restore(path, *nodes):
    for node in nodes:
        Shell("").json("snapshot", "restore", path, "-data-dir", str(node.data_dir))


def expect_one_cluster(cluster, value):
    """It has the value, and survives the loss of its leader and a restart."""
    for node in cluster:
        node.wait_for_status(lambda status: status.voter_count == 3, 60, "three voters")
    cluster.wait_level()
    expect(len({node.status().cluster_id for node in cluster}) == 1)
    leader = cluster.leader()
    leader.kill()
    cluster.others(leader)[0].put("later", "1")
    leader.start()
    expect(all((node.get("key").value, node.get("later").value) == (value, b"1") for node in cluster))


@test
def members_restored_from_one_file_form_one_cluster(story):
    cluster = story.cluster(3)
    [path] = backups(story, "saved")
    restore(path, *cluster)
    expect_one_cluster(cluster.launch(), b"saved")
    cluster["a"].kill()
    cluster["a"].wipe()
    restore(path, cluster["a"])
    cluster["a"].launch().wait_for_log("refuses to form a cluster.*belongs to another cluster")


@test
def a_partition_leaves_one_writable_and_the_others_join_it(story):
    cluster = story.cluster(3)
    a, b, _ = cluster
    restore(*backups(story, "saved"), *cluster)
    cluster.isolate(a)
    cluster.launch()
    a.wait_until_ready().put("key", "newer")
    b.wait_for_log("a has to start first")
    expect(b.status().cluster_id == 0)
    b.kill()
    b.launch()
    cluster.heal()
    expect_one_cluster(cluster, b"newer")


@test
def members_restored_from_different_files_refuse(story):
    cluster = story.cluster(3)
    a, b, c = cluster
    old, new = backups(story, "old", "new")
    restore(new, a, b)
    restore(old, c)
    c.launch().wait_for_log("msg=serving")
    for node in (b.launch(), a.launch(), c):
        node.wait_for_log("level=error .*restored from a different snapshot")
        expect(node.status().cluster_id == 0 and node.http("/ready")[0] == 503)
    told = story.cli("status", "-all", "-addr", a.address)
    expect(told.out.startswith("CRITICAL") and "different snapshot" in told.out, told)
    c.kill()
    c.wipe()
    restore(new, c)
    c.launch()
    expect_one_cluster(cluster, b"new")


@test
def blank_nodes_join_a_restored_one_of_any_name(story):
    cluster = story.cluster(3)
    restore(*backups(story, "saved"), cluster["c"])
    cluster["b"].launch()
    restored = cluster["c"].start()
    cluster["a"].launch().wait_for_log("msg=serving")
    for node in cluster.others(restored):
        admit(node, lambda: restored)
    expect_one_cluster(cluster, b"saved")


@test
def restored_members_ignore_the_initial_cluster_state(story):
    members = [Member(story, name, initial_cluster_state="existing") for name in "ab"]
    restore(*backups(story, "saved"), *members)
    a, b = bootstrap(*members)
    expect(b.get("key").value == b"saved" and a.members()["b"].peerURLs == [b.peer_url], a.members())


@test
def an_operator_can_force_a_waiting_node_to_serve(story):
    _, fresh, last = story.cluster(3)
    restore(*backups(story, "saved"), fresh, last)
    last.launch().wait_for_log("a has to start first.*--force-new-cluster")
    last.terminate()
    for node in (last, fresh):
        expect(node.start("--force-new-cluster").get("key").value == b"saved")
        node.kill()


@test
def addresses_of_different_clusters_are_critical(story):
    a, b = (story.server().start().address for _ in range(2))
    text = story.cli("status", "-all", "-addr", f"{a},{b}").out
    expect(text.startswith("CRITICAL: the addresses belong to different clusters") and b in text, text)
    told = json.loads(story.cli("status", "-all", "-o", "json", "-addr", f"{a},{b}").out)
    expect(told["findings"][0]["severity"] == "critical", told)
    expect("different clusters" not in story.cli("status", "-all", "-addr", f"{a},{a}").out)


if __name__ == "__main__":
    main()

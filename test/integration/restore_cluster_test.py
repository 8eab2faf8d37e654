#!/usr/bin/env python3
"""Restored members form one cluster, never several."""

import json
import os

from support import expect, main, test
from support.cluster import TIMINGS, reserve_port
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
    cluster["a"].launch().wait_for_log("refusing to form a cluster.*belongs to another cluster.*has a quorum.*join it")


@test
def a_majority_starts_and_a_partitioned_member_waits_for_it(story):
    cluster = story.cluster(3)
    a, b, c = cluster
    restore(*backups(story, "saved"), *cluster)
    cluster.isolate(a)
    cluster.launch()
    b.wait_until_ready().put("key", "newer")
    a.wait_for_log("has 1 of the 2 nodes .* b has to start first")
    c.wait_until_ready()  # it restarts if its bump is the lower one
    expect(a.status().cluster_id == 0 and b.status().cluster_id == c.status().cluster_id)
    a.kill()
    a.launch()
    cluster.heal()
    expect_one_cluster(cluster, b"newer")


@test
def two_members_that_find_each_other_by_gossip_form_one_cluster(story):
    nodes = [story.server(NODE_ID=f"n{number}", PEERS="n1,n2,n3", CLUSTER=f"gossip-{os.getpid()}", **TIMINGS,
                          GRPC_ADDR=f"127.0.0.1:{reserve_port(story)}")  # a node with another bump restarts
             for number in (1, 2, 3)]
    n1, n2, late = nodes
    restore(*backups(story, "saved"), *nodes)
    n2.launch().wait_for_log("msg=serving")
    revisions = [node.wait_until_ready().put("key", "newer").revision for node in (n1.launch(), n2)]
    expect(revisions[0] < revisions[1] and n1.status().cluster_id == n2.status().cluster_id, revisions)
    late.start().wait_for_status(lambda status: status.voter_count == 3, 60, "three voters")


@test
def survivors_that_are_recovered_separately_start_from_the_newest(story):
    cluster = story.cluster(3).start()
    behind, ahead, lost = cluster
    behind.kill()
    ahead.put("key", "newest")
    for node in (ahead, lost):
        node.kill()
    lost.wipe()
    for node in (ahead, behind):
        expect(story.cli("recover", node.data_dir, "-data-dir", node.data_dir).status == 0)
    behind.launch().wait_for_log("has to start first")
    ahead.launch()
    ahead.wait_until_ready().wait_for_status(lambda status: status.voter_count == 2, 60, "two voters")
    lost.launch().wait_for_log("msg=serving")
    admit(lost, lambda: ahead)
    expect_one_cluster(cluster, b"newest")


@test
def a_late_survivor_with_newer_writes_keeps_them(story):
    cluster = story.cluster(3).start()
    behind, ahead, lost = cluster
    behind.kill()
    ahead.put("key", "newest")
    for node in (ahead, lost):
        node.kill()
    lost.wipe()
    for node in (ahead, behind):
        expect(story.cli("recover", node.data_dir, "-data-dir", node.data_dir).status == 0)
    lost.launch()
    behind.start()
    ahead.launch().wait_for_log("level=error .*recovered with newer writes than a")
    for node in (behind, lost):
        node.kill()
    for node in (behind, lost):
        node.launch("--rejoin")
    expect(ahead.wait_until_ready().get("key").value == b"newest")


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
def restored_members_join_one_that_was_forced(story):
    cluster = story.cluster(3)
    restore(*backups(story, "saved"), *cluster)
    forced = cluster["b"]
    forced.launch().wait_for_log("--force-new-cluster")
    forced.terminate()
    forced.start("--force-new-cluster").put("key", "newer")
    for node in cluster.others(forced):
        node.launch()
    expect_one_cluster(cluster, b"newer")


@test
def a_member_that_gave_up_its_log_counts_after_rejoin(story):
    a, b, _ = story.cluster(3)
    restore(*backups(story, "saved"), a)
    b.data_dir.mkdir()
    (b.data_dir / "given-up").touch()
    b.launch()
    a.launch().wait_for_log("b has set its data aside.*--rejoin")
    b.kill()
    b.launch("--rejoin")
    expect(a.wait_until_ready().get("key").value == b"saved")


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

"""A full disk inside a cluster: reads go on everywhere, and writes as soon as there is room."""

import grpc

from support import expect, main, test
from support.client import CallFailed, insist
from support.cluster import STEADY
from support.history import Clients, History
from support.server import with_fault
from support.story import wait_until

SMALL = {"LOG_RESERVE_MB": 2, "STATE_RESERVE_MB": 8, "STATE_OVERLAY_MB": 1, "STATE_DIRTY_MB": 1,
         "LOG_KEEP_MB": 1, "LOG_KEEP_ENTRIES": 100, "STATE_FLUSH_MS": 200}


def cluster_on_small_disks(story):
    """Each node has a disk of its own; all serve."""
    cluster = story.cluster(3, **SMALL)
    disks = {}
    for node in cluster:
        disks[node] = story.disk(megabytes=96)
        node.data_dir = disks[node].path / "data"
    cluster.start()
    cluster.leader().put("kept", b"before")
    return cluster, disks


def write(node):
    """The status that a large write ends with."""
    try:
        node.standing_client().put("large", b"." * 50000, timeout=5)
        return grpc.StatusCode.OK
    except CallFailed as failed:
        return failed.code


def wait_until_full(node, writer):
    def is_full():
        write(writer)
        return node.standing_client().status().disk_is_full
    wait_until(is_full, 60, f"that the disk of {node.name} is full")


def expect_reads(cluster):
    for node in cluster:
        found = insist(lambda: node.client().get("kept", timeout=5))
        expect(found.value == b"before", node.name, found)


def wait_until_written(node):
    wait_until(lambda: write(node) == grpc.StatusCode.OK, 20, "a write")


def expect_recovery(cluster, node, foreign, history, clients):
    foreign.unlink()
    node.wait_for_status(lambda status: not status.disk_is_full, 20, "room again")
    for each in cluster:
        wait_until_written(each)
    clients.wait_for(written=30)
    clients.stop()
    history.expect_all_well(cluster)


def transfer(story, cluster, node):
    """Leadership, to this node."""
    def is_done():
        result = story.cli("transfer-leader", node.name, "-addr", cluster.leader().address)
        return result.status == 0 or cluster.leader() is node
    wait_until(is_done, 30, f"that {node.name} leads")


@test
def a_follower_with_a_full_disk_holds_nobody_up(story):
    cluster, disks = cluster_on_small_disks(story)
    history = History(story)
    clients = Clients(history, cluster).start()
    leader = cluster.leader()
    follower = cluster.others(leader)[0]
    foreign = disks[follower].fill()
    wait_until_full(follower, leader)
    expect_reads(cluster)
    for _ in range(20):
        wait_until_written(leader)
    clients.wait_for(written=30)
    expect_recovery(cluster, follower, foreign, history, clients)


@test
def leadership_leaves_a_node_with_a_full_disk(story):
    cluster, disks = cluster_on_small_disks(story)
    history = History(story)
    clients = Clients(history, cluster).start()
    leader = cluster.leader()
    foreign = disks[leader].fill()
    wait_until_full(leader, leader)
    cluster.leader(among=cluster.others(leader))
    expect_reads(cluster)
    for _ in range(20):  # through the full one as well
        wait_until_written(leader)
    clients.wait_for(written=30)
    expect_recovery(cluster, leader, foreign, history, clients)


def is_refused(client, key):
    try:
        client.put(key, b"x" * 100000, timeout=5)
        return False
    except CallFailed as failed:
        return failed.code == grpc.StatusCode.RESOURCE_EXHAUSTED


@test
def a_cluster_that_is_full_can_be_emptied(story):
    """All disks fill up at the same time; deletes pass on every one of them."""
    cluster, disks = cluster_on_small_disks(story)
    foreign = [disk.fill(leave_bytes=24 << 20) for disk in disks.values()]
    client = cluster.leader().client()
    count = refused = 0
    while refused < 10:
        refused = refused + 1 if is_refused(client, f"full/{count:06}") else 0
        count += 1
    items = [item.key for item in insist(lambda: list(client.scan_all("full/")))
             if item.key.startswith(b"full/")]
    expect(len(items) > 20, len(items))
    for key in items:
        insist(lambda key=key: client.delete(key, timeout=10))
    wait_until(lambda: not is_refused(client, "again"), 20, "a put after everything was deleted")
    story.say(len(items), "keys were put, and deleted")
    for file in foreign:  # a node that fell behind meanwhile has no room for a snapshot
        file.unlink()
    expect_reads(cluster)


@test
def writes_are_refused_while_most_disks_are_full(story):
    cluster, disks = cluster_on_small_disks(story)
    history = History(story)
    clients = Clients(history, cluster).start()
    foreign = [disks[node].fill() for node in cluster]
    for node in cluster:
        wait_until_full(node, node)
    expect_reads(cluster)
    wait_until(lambda: write(cluster.leader()) == grpc.StatusCode.RESOURCE_EXHAUSTED, 20,
               "a refusal")
    expect_reads(cluster)
    for file in foreign[1:]:
        file.unlink()
    expect_recovery(cluster, list(cluster)[0], foreign[0], history, clients)


# Each sync takes so many microseconds more, as on a dying disk or one that others wear out.
# Clearly more than a sixteenth of an election timeout: less is fast enough for a leader.
SLOW_DISK = with_fault("fdatasync", "delay_enter=1500000")


@test
def leadership_leaves_a_node_with_a_slow_disk(story):
    cluster = story.cluster(3, **STEADY).start()
    history = History(story)
    slow = cluster.others(cluster.leader())[0]
    slow.kill()
    slow.launch(under=SLOW_DISK)
    cluster.wait_until_all_follow()
    transfer(story, cluster, slow)
    clients = Clients(history, cluster).start()
    cluster.leader(among=cluster.others(slow))
    clients.wait_for(written=50)
    expect("fsync latency is far above" in slow.log(), slow.log())
    clients.stop()
    slow.kill()
    slow.launch()
    history.expect_all_well(cluster)


if __name__ == "__main__":
    main()

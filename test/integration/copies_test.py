"""A copy of a member's data directory never takes the original's place."""

import json
import re
import time

from support import expect, main, test
from support.cluster import TIMINGS, reserve_port
from support.copies import copy_of, expect_accepted, expect_serving, expect_stopped, restart_unseen
from support.server import with_fault
from support.story import patient, wait_until


def restart_each(nodes):
    """The peers must not have recorded a start of any copy."""
    for node in nodes:
        expect(node.terminate() == 0, node.log())
        node.start()


@test
def copies_of_running_members_stop(story):
    cluster = story.cluster(3).start()
    for originals in ([cluster.leader()], list(cluster)):
        copies = [copy_of(story, node) for node in originals]
        for copy in copies:
            copy.launch()
        for copy in copies:
            expect_stopped(copy, "a member that is still running")
        expect_serving(cluster, b"beside copies")
    restart_each(cluster)
    expect_serving(cluster, b"after restarts")


@test
def an_older_copy_stops_and_the_original_moves(story):
    cluster = story.cluster(3).start()
    node = cluster.others(cluster.leader())[0]
    copy = copy_of(story, node)
    for _ in range(5):
        expect_serving([node], b"after the copy")
        wait_until(lambda: has_acknowledged(cluster.leader(), node), 20, "that the node has the write")
    node.kill()
    expect_stopped(copy.launch(), "has acknowledged entries that it lacks")

    moved = story.server(node.data_dir, **copy.settings).start()
    expect_serving([moved, *cluster.others(node)], b"after the move")


@test
def a_follower_knows_an_older_copy_without_the_leader(story):
    cluster = story.cluster(3).start()
    leader = cluster.leader()
    node, witness = cluster.others(leader)
    copy = copy_of(story, node)
    for _ in range(5):
        expect_serving([node], b"after the copy")
    time.sleep(patient(2))  # members report their state once a second
    node.kill()
    leader.kill()
    expect_stopped(copy.launch(), f"witness={witness.name}")


@test
def a_move_waits_for_the_leader_until_that_is_lost(story):
    cluster = story.cluster(3).start()
    leader = cluster.leader()
    node, follower = cluster.others(leader)
    expect_serving([node, follower], b"before the move")
    moved = copy_of(story, node, stays_paused=True)
    node.kill()
    nowhere = reserve_port(story)
    moved.settings["PEERS"] = re.sub(f"{leader.name}=[^,]*", f"{leader.name}=127.0.0.1:{nowhere}",
                                     moved.settings["PEERS"])

    def has_had_election():  # as it may on a busy machine; then there may be nothing to wait for
        return len(re.findall("campaigns|follows a leader|became leader", follower.log())) > 1

    moved.launch()
    wait_until(lambda: "has to reach the leader" in moved.log() or has_had_election(), 20, "that the node waits")
    leader.kill()
    expect_serving([moved.wait_until_ready(), follower], b"after the move")


def has_acknowledged(leader, node):
    """All that the leader has logged."""
    members = json.loads(leader.story.cli("members", "-o", "json", "-addr", leader.address).out or "{}")
    return any(member["name"] == node.name and member.get("lag") == 0 for member in members.get("members", []))


@test
def the_leader_passes_on_what_a_stopped_member_held(story):
    cluster = story.cluster(3).start()
    leader = cluster.leader()
    node, witness = cluster.others(leader)
    copy = copy_of(story, node)
    for _ in range(5):
        expect_serving([node], b"after the copy")
        wait_until(lambda: has_acknowledged(leader, node), 20, "that the node has the write")
    node.kill()
    leader.wait_for_log(f"peer lost.* peer={node.name}")
    expect_serving([witness], b"after the original")
    leader.kill()
    expect_stopped(copy.launch(), f"witness={witness.name}")


@test
def a_member_that_missed_a_restart_accepts_the_original_and_stops_an_older_copy(story):
    cluster = story.cluster(3).start()
    node, witness, messenger = cluster
    copy = copy_of(story, node)
    copy.settings["PEERS"] = ",".join(f"{other.name}={other.address}" for other in cluster)
    restart_unseen(cluster, node, witness, messenger)
    restart_each([witness])
    messenger.kill()
    expect_stopped(copy.launch(), f"witness={witness.name}")
    expect_accepted(cluster, node, witness)
    expect_serving([node, witness], b"after the partition")


@test
def a_frozen_member_moves_and_stops_when_it_thaws(story):
    """Its connections stay open, as after a power failure."""
    cluster = story.cluster(3).start()
    node = cluster.others(cluster.leader())[0]
    moved = copy_of(story, node, stays_paused=True).start(seconds=15)
    node.resume()
    expect_stopped(node, "older copy")
    expect_serving([moved, *cluster.others(node)], b"after the move")


def start_by_gossip(story, ports):
    """Three members on the first of `ports`, all of which are seeds."""
    seeds = ",".join(f"127.0.0.1:{port}" for port in ports)
    nodes = [story.server(NODE_ID=f"n{number}", CLUSTER=f"copies-{ports[0]}", SEEDS=seeds,
                          BIND_ADDR="127.0.0.1", BIND_PORT=ports[number], BOOTSTRAP_EXPECT=3,
                          **TIMINGS).launch() for number in range(3)]
    for node in nodes:
        node.wait_until_ready(60)
    return nodes


@test
def a_cloned_cluster_stops_when_gossip_finds_the_original(story):
    ports = [reserve_port(story) for _ in range(6)]
    nodes = start_by_gossip(story, ports)
    expect_serving(nodes, b"before")
    copies = [copy_of(story, node, BIND_PORT=ports[3 + n]) for n, node in enumerate(nodes)]

    for copy in copies:
        copy.launch()
    wait_until(lambda: not any(copy.is_running() for copy in copies), 60, "that the copies stop")
    for copy in copies:
        expect_stopped(copy, "copy")
    expect_serving(nodes, b"beside copies")
    restart_each(nodes[:1])
    expect_serving(nodes, b"after a restart")


def stopped_after_growing(story):
    """The first node of a cluster that grew by gossip may still have BOOTSTRAP_EXPECT=1."""
    nodes = start_by_gossip(story, [reserve_port(story) for _ in range(3)])
    nodes[0].client().put("key", b"value")
    for node in nodes:
        expect(node.terminate() == 0)
    nodes[0].settings.update(BOOTSTRAP_EXPECT=1)
    return nodes


def expect_waiting_after_a_rejoin(node):
    for flags in (["--rejoin"], [], ["--rejoin"]):
        node.launch(*flags).wait_for_log("became leader|waits for its cluster")
        expect("became leader" not in node.log(), flags, node.log())
        expect(node.terminate() == 0)


@test
def a_member_that_could_bootstrap_alone_waits_for_its_cluster_after_a_rejoin(story):
    first, *others = stopped_after_growing(story)
    for rename in (2, 2):  # killed with the log moved, then with the state too
        first.launch("--rejoin", under=with_fault("/^rename", f"signal=KILL:when={rename}")).exit_status()
        expect(first.launch().exit_status() == 14, "an interrupted --rejoin must be repeated", first.log())
    expect(not list(first.data_dir.glob("*/data.mdb")), "a store has not moved")
    expect_waiting_after_a_rejoin(first)
    for node in (first, *others):
        node.launch()
    first.wait_until_ready(60)
    expect(first.get("key").value == b"value")
    wait_until(lambda: "founding 0" in (first.data_dir / "startup").read_text(), 20, "that it is in sync")


@test
def a_member_whose_membership_is_unreadable_does_not_bootstrap_after_a_rejoin(story):
    first = stopped_after_growing(story)[0]
    for store in first.data_dir.glob("*/data.mdb"):
        store.write_bytes(store.read_bytes()[:5000])
    expect_waiting_after_a_rejoin(first)


if __name__ == "__main__":
    main()

"""A node whose state is damaged takes another one from the others, by itself; and never answers from
the damaged one."""

import http.client
import struct
import time

import grpc

from support import expect, main, membership, test
from support.client import CallFailed, insist
from support.cluster import STEADY
from support.scene import ask, enable
from support.story import wait_until

# The log keeps little: it cannot make the state anew.
SHORT_LOG = {"LOG_KEEP_ENTRIES": 20, "LOG_KEEP_MB": 1, "STATE_FLUSH_MS": 50}
PAGE = 4096
KEYS = 600

DAMAGED = 12  # exit.h


def value_of(number):
    return f"value of {number} ".encode() * 12


def fill(node, count=KEYS):
    client = node.client()
    for number in range(count):
        insist(lambda: client.put(f"key-{number:06}", value_of(number), timeout=30))


def state_file(node):
    """Of the newest generation."""
    folders = sorted(node.data_dir.glob("state*"), key=lambda path: int(path.suffix[1:] or 0))
    return folders[-1] / "data.mdb"


def leaf_pages(data):
    """Numbers of pages with records in them, those that are free among them."""
    return [at // PAGE for at in range(2 * PAGE, len(data) - PAGE, PAGE)
            if struct.unpack_from("<QHH", data, at)[::2] == (at // PAGE, 2)]


def copy_page_over_its_neighbour(node):
    """Each of them, so that living ones are hit."""
    path = state_file(node)
    data = bytearray(path.read_bytes())
    for page in leaf_pages(data)[::2]:
        data[(page + 1) * PAGE:(page + 2) * PAGE] = data[page * PAGE:(page + 1) * PAGE]
    path.write_bytes(data)


def is_ready(node):
    """It may be starting again."""
    try:
        return node.is_serving() and node.http("/ready")[0] == 200
    except (OSError, http.client.HTTPException):
        return False


def expect_right_answers(node, count=KEYS, seconds=60):
    """Stale reads, from its own state, once it says that it is ready."""
    wait_until(lambda: is_ready(node), seconds, f"that {node.name} is ready")
    client = node.client()
    for number in range(0, count, 7):
        answer = insist(lambda: client.get(f"key-{number:06}", stale=True, timeout=30))
        expect(answer.value == value_of(number), node.name, number, answer)


@test
def a_follower_with_damaged_pages_takes_the_state_of_another(story):
    cluster = story.cluster(3, **SHORT_LOG, **STEADY).start()
    leader = cluster.wait_until_all_follow()
    damaged = cluster.others(leader)[0]
    fill(leader)
    damaged.wait_for_status(lambda status: status.first_index > 100, 30, "that its log is cut")
    enable(leader.client())  # the damaged node cannot tell who may read, nor log in
    expect(damaged.terminate() == 0)
    copy_page_over_its_neighbour(damaged)
    damaged.launch()
    damaged.wait_for_log("level=error.*the state is corrupt", 20)
    damaged.wait_for_log("corrupt state was replaced", 30)
    expect(ask(leader.client(), "root:r@Auth/AuthDisable").startswith("header"))
    damaged.wait_for_status(lambda status: True, 60, "that it asks for no login any more")
    expect_right_answers(damaged)
    cluster.wait_level()
    expect(sorted(path.name for path in damaged.data_dir.glob("state*")) != ["state"])
    expect(len(list(damaged.data_dir.glob("state*"))) == 1, "the damaged state is still there")


@test
def a_node_with_damage_answers_nobody_while_the_others_are_away(story):
    cluster = story.cluster(3, **SHORT_LOG).start()
    leader = cluster.wait_until_all_follow()
    fill(leader, 300)
    leader.wait_for_status(lambda status: status.first_index > 100, 30, "that its log is cut")
    for node in cluster:
        expect(node.terminate() == 0)
    copy_page_over_its_neighbour(leader)
    leader.launch()
    leader.wait_for_log("msg=serving", 20)
    wait_until(lambda: "corrupt" in leader.http("/ready")[1], 20, "that it says what it waits for")
    expect(leader.http("/ready")[0] == 503)
    for stale in (True, False):
        try:
            leader.client().get("key-000001", stale=stale, timeout=60)
            raise AssertionError("it answered")
        except CallFailed as failed:
            expect(failed.code == grpc.StatusCode.UNAVAILABLE, failed)
    for node in cluster.others(leader):
        node.launch()
    expect_right_answers(leader, 300)


def damage_log(node):
    """A byte in the middle of what was acknowledged."""
    path = min((node.data_dir / "log").glob("*.seg"))
    data = bytearray(path.read_bytes())
    at = data.find(b"value of 7 ")
    expect(at > 0, "no such entry in", path)
    data[at + 3] ^= 1
    path.write_bytes(data)


@test
def a_node_with_a_damaged_log_comes_back_as_a_new_one_in_its_own_place(story):
    cluster = story.cluster(3).start()
    leader = cluster.wait_until_all_follow()
    damaged = cluster.others(leader)[0]
    fill(leader, 100)
    former = damaged.client().status().identity
    cluster.wait_level()
    expect(damaged.terminate() == 0)
    damage_log(damaged)
    damaged.launch()
    damaged.wait_for_log("level=error.*the log is corrupt", 20)
    leader = cluster.leader()

    def votes_alone():
        known = [member for member in insist(lambda: membership.members(leader))
                 if member.name == damaged.name]
        return len(known) == 1 and known[0].is_voter and known[0].id != former
    wait_until(votes_alone, 60, "that it is back in its place")
    expect_right_answers(damaged, 100)
    expect(len(list(damaged.data_dir.glob("aside-*/log"))) == 1, "what it held is gone")
    damaged.kill()
    damaged.start()


@test
def nodes_that_all_lost_their_logs_found_no_empty_cluster(story):
    cluster = story.cluster(3).start()
    leader = cluster.wait_until_all_follow()
    fill(leader, 100)
    cluster.wait_level()
    for node in cluster:
        expect(node.terminate() == 0)
        damage_log(node)
    cluster.launch()
    for node in cluster:
        node.wait_for_log("it waits for its cluster to add it", 20)
    time.sleep(8)  # a bootstrap among blank nodes takes two
    for node in cluster:
        status, text = node.http("/ready")
        expect(status == 503 and "corrupt" in text, status, text)
        expect(node.client().status().cluster_id == 0, "it is in a cluster")


@test
def one_of_two_nodes_with_a_damaged_log_is_refused_and_left_alone(story):
    cluster = story.cluster(2).start()
    leader = cluster.wait_until_all_follow()
    fill(leader, 100)
    cluster.wait_level()
    expect(leader.terminate() == 0)
    damage_log(leader)
    for _ in range(2):
        leader.launch()
        expect(leader.exit_status() == DAMAGED, leader.log())
        expect("phalanx snapshot restore" in leader.log(), leader.log())


@test
def who_was_left_alone_a_moment_ago_keeps_its_damaged_log(story):
    """By the members as they are, not as they were half a minute ago."""
    cluster = story.cluster(3, STATE_FLUSH_MS=30000).start()
    leader = cluster.wait_until_all_follow()
    insist(lambda: leader.client().put("key", b"value", timeout=20))
    for node in cluster.others(leader):
        membership.remove(node, lambda: leader)
        expect(node.exit_status() == 10, node.log())
    fill(leader, 20)
    leader.kill()
    damage_log(leader)
    leader.launch()
    expect(leader.exit_status() == DAMAGED, leader.log())
    expect(not list(leader.data_dir.glob("aside-*")), "it gave up the only copy")


@test
def a_learner_of_two_voters_can_lose_its_log(story):
    cluster = story.cluster(3, STATE_FLUSH_MS=50)
    *voters, learner = cluster
    for node in voters:
        node.settings["PEERS"] = node.settings["PEERS"].rsplit(",", 1)[0]
        node.launch()
    insist(lambda: voters[0].client().put("key", b"value", timeout=20))
    learner.launch()
    learner.wait_for_log("joining a cluster")
    membership.add(learner, lambda: voters[0])
    fill(voters[0], 20)
    learner.wait_for_status(lambda status: status.applied_index > 20, 20, "that it has all")
    expect(learner.terminate() == 0)
    damage_log(learner)
    learner.launch()
    learner.wait_for_log("joining a cluster")
    expect(len(list(learner.data_dir.glob("aside-*/log"))) == 1, learner.log())


@test
def a_lone_node_makes_its_state_anew_from_its_log(story):
    server = story.server(STATE_FLUSH_MS=50).start()
    fill(server, 300)
    expect(server.terminate() == 0)
    copy_page_over_its_neighbour(server)
    server.start()
    expect("rebuilding it from the log" in server.log(), server.log())
    for number in range(300):
        expect(server.client().get(f"key-{number:06}").value == value_of(number), number)


@test
def a_lone_node_without_a_copy_names_the_way_out(story):
    server = story.server(**SHORT_LOG).start()
    fill(server, 300)
    server.wait_for_status(lambda status: status.first_index > 100, 30, "that its log is cut")
    expect(server.terminate() == 0)
    copy_page_over_its_neighbour(server)
    before = state_file(server).read_bytes()
    for _ in range(2):
        server.launch()
        expect(server.exit_status() == DAMAGED, server.log())
        expect("phalanx snapshot restore" in server.log(), server.log())
    expect(state_file(server).read_bytes() == before, "it was touched")


if __name__ == "__main__":
    main()

"""A follower that was away for longer than the log reaches back comes back by a snapshot."""

import socket
import threading
import time

import grpc

from support import expect, main, membership, test
from support.client import CallFailed, insist
from support.cluster import STEADY
from support.history import Clients, History
from support.story import patient, wait_until

# The log keeps little, so that a short absence is a long one.
SHORT_LOG = {"LOG_KEEP_ENTRIES": 100, "LOG_KEEP_MB": 1, "STATE_FLUSH_MS": 50}


def fill(node, count, size=200):
    client = node.client()
    for number in range(count):
        insist(lambda: client.put(f"fill/{number % 200}", b"." * size, timeout=30))


def wait_until_cut(nodes, index):
    """Until the logs of these begin after this index."""
    for node in nodes:
        node.wait_for_status(lambda status: status.first_index > index + 1, 60,
                             f"that the log is cut behind {index}")


def last_index(node):
    return node.standing_client().status().last_index


def is_near(node, leader, entries):
    """The leader is asked first: it goes on while the other one is asked."""
    goal = last_index(leader) - entries
    return last_index(node) > goal


@test
def a_follower_comes_back_by_a_snapshot_while_others_serve(story):
    cluster = story.cluster(3, **SHORT_LOG).start()
    away = cluster.others(cluster.leader())[0]
    index = last_index(away)
    away.kill()
    history = History(story)
    clients = Clients(history, cluster).start()
    fill(cluster.leader(), 300)
    wait_until_cut(cluster.others(away), index)
    before = history.count("ok")
    away.launch()
    away.wait_for_log('msg="snapshot installed"', 60)
    clients.wait_for(written=30)
    clients.stop()
    expect(history.count("ok") > before)
    wait_until(lambda: any('msg="snapshot sent"' in node.log() for node in cluster.others(away)), 20,
               "that the sender says so")
    history.expect_all_well(cluster)


@test
def what_a_snapshot_brought_survives_a_restart(story):
    cluster = story.cluster(3, **SHORT_LOG).start()
    away = cluster.others(cluster.leader())[0]
    index = last_index(away)
    away.kill()
    fill(cluster.leader(), 300)
    wait_until_cut(cluster.others(away), index)
    away.launch()
    away.wait_for_log('msg="snapshot installed"', 60)
    away.kill()
    away.launch()
    state = cluster.wait_level()
    expect(state.key_count == 200, state)
    cluster.leader().put("key", "value")
    expect(away.get("key").value == b"value")


@test
def a_leader_that_waits_to_send_a_snapshot_serves_on(story):
    cluster = story.cluster(3, **SHORT_LOG, **STEADY).start()
    leader = cluster.leader()
    away = cluster.others(leader)[0]
    index = last_index(away)
    away.kill()
    fill(leader, 300)
    wait_until_cut(cluster.others(away), index)
    term = leader.client().status().term
    front = away.settings["ADVERTISE_ADDR"]
    with socket.create_server(("127.0.0.1", 0)) as silent:  # connects, and never says a word
        away.settings["ADVERTISE_ADDR"] = f"127.0.0.1:{silent.getsockname()[1]}"
        away.launch()
        silent.settimeout(patient(60))
        caller, _ = silent.accept()  # for a snapshot: links are dialled elsewhere
        end = time.monotonic() + 4
        while time.monotonic() < end:
            leader.standing_client().put("key", "value", timeout=patient(3))
        caller.close()
    away.kill()
    away.settings["ADVERTISE_ADDR"] = front
    away.launch()
    away.wait_for_log('msg="snapshot installed"', 60)
    expect(leader.client().status().term == term)


@test
def an_absence_within_the_log_needs_no_snapshot(story):
    cluster = story.cluster(3, STATE_FLUSH_MS=50).start()
    away = cluster.others(cluster.leader())[0]
    away.kill()
    fill(cluster.leader(), 300)
    away.launch()
    cluster.wait_level()
    expect("snapshot" not in away.log(), away.log())


class Writers:
    """Large values without a pause, on connections of their own."""

    def __init__(self, story, node, count=3):
        self.is_stopping = False
        self.written = 0
        self.threads = [threading.Thread(target=self._run, args=(node, number), daemon=True)
                        for number in range(count)]
        for thread in self.threads:
            thread.start()
        story.at_end(self.stop)

    def _run(self, node, number):
        client = node.client()
        while not self.is_stopping:
            insist(lambda: client.put(f"busy/{number}", b"." * 50000, timeout=5))
            self.written += 1

    def stop(self):
        self.is_stopping = True
        for thread in self.threads:
            thread.join()


@test
def a_follower_arrives_under_steady_writes_whatever_the_log_may_hold(story):
    cluster = story.cluster(3, **SHORT_LOG, **STEADY, LOG_HOLD_MB=0).start()
    leader = cluster.leader()
    away = cluster.others(leader)[0]
    index = last_index(away)
    away.kill()
    fill(leader, 200, size=300000)
    wait_until_cut(cluster.others(away), index)
    writers = Writers(story, leader)
    away.launch()
    away.wait_for_log('msg="snapshot installed"', 60)
    wait_until(lambda: is_near(away, leader, 100), 20, "that it has caught up")
    written = writers.written
    wait_until(lambda: writers.written > written + 200, 30, "further writes")
    wait_until(lambda: is_near(away, leader, 100), 20, "that it keeps up")
    # Two: on a busy machine another may lead by then, who held nothing for it.
    expect(away.log().count('msg="snapshot installed"') <= 2, away.log())
    writers.stop()
    cluster.wait_level()


@test
def a_learner_behind_a_slow_link_is_promoted_only_with_the_data(story):
    """The log is short in entries and long in bytes. The link carries about 5 MB/s."""
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    fill(leader, 120, size=100_000)
    filled = leader.client().current_status().last_index
    learner = cluster.newcomer("d", **STEADY)
    cluster.links.slow([leader.name], ["d"], 200)
    learner.launch()
    wait_until(learner.is_serving, 20, "that the learner serves")

    membership.add(learner, lambda: leader)
    membership.admit(learner, lambda: leader)
    [member] = [known for known in membership.members(leader) if known.name == "d"]
    expect(member.match_index >= filled, "promoted at", member.match_index, "of", filled)


def put_again(client, sequence, key):
    return insist(lambda: client.put(key, "value", request_id=(99, sequence), timeout=10))


def expect_same_answers(node, answers):
    """Asked again under the same names."""
    client = node.client()
    for sequence, (key, answer) in answers.items():
        again = put_again(client, sequence, key)
        expect(again == answer, node.name, "answers", again, "after", answer)


def expect_same_mismatch(node, sequence):
    """Whatever the condition is now."""
    client = node.client()
    try:
        insist(lambda: client.put("mismatch", "value", prev_revision=12345,
                                  request_id=(99, sequence), timeout=10))
        raise AssertionError("a mismatch passed")
    except CallFailed as failed:
        expect(failed.code == grpc.StatusCode.FAILED_PRECONDITION, failed)


@test
def a_named_request_happens_once_through_everything(story):
    """Another leader, a restart, a snapshot: the same answers."""
    cluster = story.cluster(3, **SHORT_LOG).start()
    away, other = cluster.others(cluster.leader())
    index = last_index(away)
    away.kill()
    answers = {}
    for sequence in range(1, 20):
        key = f"named-{sequence % 5}"
        answers[sequence] = key, put_again(other.client(), sequence, key)
    for node in cluster.others(away):
        expect_same_answers(node, answers)
        expect_same_mismatch(node, 20)
    fill(other, 300)
    wait_until_cut(cluster.others(away), index)
    away.launch()
    away.wait_for_log('msg="snapshot installed"', 60)
    expect_same_answers(away, answers)
    leader = cluster.wait_until_all_follow()
    leader.kill()
    for node in cluster.others(leader):
        expect_same_answers(node, answers)
    leader.launch()
    cluster.wait_until_all_follow()
    for node in cluster:
        node.kill()
    cluster.start()
    for node in cluster:
        expect_same_answers(node, answers)
        expect_same_mismatch(node, 20)
    for name in range(5):
        got = cluster["a"].get(f"named-{name}")
        expect(got.version == sum(key == f"named-{name}" for key, _ in answers.values()), got)
    cluster.wait_level()


if __name__ == "__main__":
    main()

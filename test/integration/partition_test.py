"""The network breaks: whoever still has a majority goes on, nobody reads what is old, and it heals."""

import re
import time

from support import expect, main, test
from support.client import CallFailed
from support.cluster import STEADY
from support.server import with_fault
from support.story import wait_until


def expect_no_stale_read(node, key, value, tries=4):
    """It may fail to answer."""
    client = node.client()
    for _ in range(tries):
        try:
            got = client.get(key, timeout=0.25)
        except CallFailed:
            continue
        expect(got.value == value, node.name, "answers with", got.value, "after", value)


def write_through(nodes, key, value):
    for node in nodes:
        node.put(key, value)


def separate_without_detour(cluster, one, away):
    """A member that restarts behind a broken link gets no detour."""
    away.kill()
    cluster.cut([one], [away])
    away.launch()


def transfer(story, node):
    wait_until(lambda: story.cli("transfer-leader", node.name, "-addr", node.address, "-timeout", "60s").status == 0, 60,
               f"that {node.name} leads")


@test
def a_leader_cut_off_serves_no_stale_read(story):
    cluster = story.cluster(3).start()
    for breaks in (cluster.separate, cluster.cut) * story.rounds(1):
        leader = cluster.wait_until_all_follow()
        leader.put("key", b"old")
        breaks([leader], cluster.others(leader))
        write_through([cluster.leader(among=cluster.others(leader))], "key", b"new")
        expect_no_stale_read(leader, "key", b"new")
        try:
            leader.client().put("another key", b"lost?", timeout=0.5)
            raise AssertionError("a write passed without a majority")
        except CallFailed:
            pass
        for node in cluster.others(leader):
            expect(node.get("key").value == b"new")
        cluster.heal()
        cluster.wait_until_all_follow()
        cluster.wait_level()


@test
def a_link_that_works_one_way_only_stops_nobody_for_long(story):
    cluster = story.cluster(3).start()
    for is_deaf in (True, False) * story.rounds(1):
        leader = cluster.wait_until_all_follow()
        others = cluster.others(leader)
        leader.put("key", b"old")
        if is_deaf:
            cluster.hole(others, [leader])
        else:
            cluster.hole([leader], others)
        write_through([cluster.leader(among=others)], "key", b"new")
        expect_no_stale_read(leader, "key", b"new")
        cluster.heal()
        cluster.wait_until_all_follow()
        expect(leader.get("key").value == b"new")


@test
def a_follower_that_was_away_disturbs_nobody(story):
    """Its term has not moved, so that the leader stays."""
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.wait_until_all_follow()
    away, stays = cluster.others(leader)
    term = leader.client().status().term
    cluster.isolate(away)
    away.wait_for_status(lambda status: not status.leader_id, 20, "that it misses the leader")
    for number in range(300):
        stays.put(f"key-{number}", "value")
    cluster.heal()
    expect(cluster.wait_level().term == term, "the term moved; it was", term)
    expect(cluster.leader() is leader)


@test
def a_follower_that_hears_another_follower_only_disturbs_nobody(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.wait_until_all_follow()
    away, between = cluster.others(leader)
    expect(story.cli("leader", "off", "-addr", leader.address, "-timeout", "60s").status == 0)
    transfer(story, between)
    separate_without_detour(cluster, away, leader)
    leader.wait_until_ready(60)
    transfer(story, leader)
    term = leader.client().status().term
    away.wait_for_status(lambda status: not status.leader_id, 20, "that it misses the leader")
    for number in range(100):
        between.put(f"key-{number}", "value")
    try:
        away.client().put("key", "value", timeout=0.3)
    except CallFailed:
        pass  # nobody takes it to the leader
    cluster.heal()
    expect(cluster.wait_level().term == term, "the term moved; it was", term)


@test
def the_leader_leaves_a_link_without_a_detour_unless_it_is_pinned(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.wait_until_all_follow()
    away, between = cluster.others(leader)

    def cli(*words):
        return story.cli(*words, "-addr", leader.address, "-timeout", "60s")

    def advised_command():
        done = story.cli("doctor", "-addr", leader.address)  # waits its whole timeout for `away`
        return re.search(r"`phalanx\s+(transfer-leader\s+\S+)`", done.out)

    expect(cli("leader", "pin", leader.name).status == 0)
    separate_without_detour(cluster, leader, away)
    advice = wait_until(advised_command, 60, "that doctor names the transfer")
    expect(cli(*advice[1].split()).status == 0)
    away.put("key", "after the advised transfer")

    expect(cli("leader", "auto").status == 0)
    cluster.heal()
    separate_without_detour(cluster, between, away)
    away.wait_for_status(lambda status: status.leader_id == leader.name, 60, "that the leader moves by itself")
    away.put("key", "after the automatic transfer")


@test
def a_broken_link_moves_the_leader_to_no_slow_disk(story):
    cluster = story.cluster(3, TICK_MS=100, ELECTION=30).start()
    leader = cluster.leader()
    away, slow = cluster.others(leader)
    slow.kill()
    slow.launch(under=with_fault("fdatasync", "delay_enter=500000"))
    term = cluster.wait_level().term
    separate_without_detour(cluster, leader, away)
    end = time.monotonic() + 15  # a move would be due after 8 s
    while time.monotonic() < end:
        leader.put("key", "value")
    expect(leader.status().term == term, "the leadership has moved")


if __name__ == "__main__":
    main()

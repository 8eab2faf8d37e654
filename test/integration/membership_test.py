#!/usr/bin/env python3
"""Members come and go, at the worst moment too: right after an election."""

import re
import time

from support import expect, main, membership, test
from support.client import CallFailed, insist
from support.cluster import STEADY
from support.history import Clients, History
from support.proto import cluster as messages
from support.story import patient, wait_until

def order(node, name, member, timeout=60):
    """AddMember and its neighbours, through any node."""
    request = getattr(messages, f"{name}MemberRequest")()
    request.member.name = member
    return node.client().call(f"phalanx.v1.ClusterService/{name}Member", request,
                              getattr(messages, f"{name}MemberResponse"), timeout=timeout)


def voters(node):
    answer = node.client().call("phalanx.v1.ClusterService/ListMembers",
                                messages.ListMembersRequest(), messages.ListMembersResponse)
    return sorted(member.name for member in answer.members if member.is_voter)


def new_leader(cluster, old_term):
    """The first node that says it leads a later term, asked without a pause."""
    end = time.monotonic() + patient(30)
    while time.monotonic() < end:
        for node in cluster:
            status = node.ask_status(timeout=0.3) if node.is_up() else None
            if status and status.term > old_term and status.role == messages.ROLE_LEADER:
                return node
    raise AssertionError("nobody leads")


def leaders_by_term(cluster):
    """Who said in its log that it became leader of which term."""
    found = {}
    for node in cluster:
        for term in re.findall(r'msg="became leader" term=(\d+)', node.log()):
            found.setdefault(int(term), set()).add(node.name)
    return found


@test
def a_change_of_members_right_after_an_election_harms_nothing(story):
    cluster = story.cluster(4).start()
    cluster.wait_until_all_follow()
    history = History(story)
    clients = Clients(history, cluster, count=3).start()
    done = 0
    rounds = story.rounds(3)
    for _ in range(rounds):
        leader = cluster.leader()
        old_term = leader.client().status().term
        leader.kill()
        chosen = new_leader(cluster, old_term)
        leaves = story.random.choice([node for node in cluster if node not in (leader, chosen)])
        try:
            order(chosen, "Remove", leaves.name)
            done += 1
        except CallFailed as failed:
            story.say("refused:", failed)
        leader.launch()
        membership.remove(leaves, cluster.leader)  # what was refused may be under way
        expect(leaves.exit_status() == 10, "who was removed stops by itself")
        leaves.wipe()
        leaves.launch().wait_for_log("joining a cluster", 20)
        membership.admit(leaves, cluster.leader)
        cluster.wait_until_all_follow()
        clients.wait_for(20)
    clients.stop()
    twice = {term: names for term, names in leaders_by_term(cluster).items() if len(names) > 1}
    expect(not twice, "two leaders in a term:", twice)
    cluster.wait_level()
    history.expect_all_well(cluster)
    story.say(rounds, "elections,", done, "changes,", history)


@test
def who_was_removed_waits_after_a_restart_and_can_be_brought_back(story):
    """Whether it heard of it, or was away: it ends once, and then no supervisor runs in circles."""
    cluster = story.cluster(4, **STEADY).start()
    cluster.wait_until_all_follow()
    leader = cluster.leader()
    hears, away = [node for node in cluster if node is not leader][:2]
    leader.put("key", "value")
    away.kill()
    membership.remove(away, lambda: leader)
    away.launch()
    membership.remove(hears, lambda: leader)
    for node in (hears, away):
        expect(node.exit_status() == 10, node.name, node.log())
        node.launch()
        node.wait_for_log("was removed from its cluster, and waits", 20)
        wait_until(node.is_serving, 20, "that it waits")
    for node in (hears, away):
        wait_until(lambda: "member add" in node.http("/ready")[1], 20, "what it waits for")
        expect(node.http("/health")[0] == 200 and node.http("/ready")[0] == 503)
    time.sleep(3)
    expect(hears.is_running() and away.is_running(), hears.log(), away.log())
    expect(voters(leader) == sorted({node.name for node in cluster} - {hears.name, away.name}))
    for node in (hears, away):
        admit(node, leader)
        wait_until(lambda: node.http("/ready")[0] == 200, 20, "that it is ready")
        expect(node.client().get("key").value == b"value")
        expect(node.terminate() == 0, node.log())
        node.start()
        expect("and waits" not in node.log(), node.log())
    membership.remove(hears, lambda: leader)
    expect(hears.exit_status() == 10, hears.log())


def admit(node, leader):
    """A wiped node comes in as a learner, and votes once it has caught up."""
    end = time.monotonic() + patient(60)
    for step in ("Add", "Promote"):
        while True:
            try:
                order(leader, step, node.name)
                break
            except CallFailed as failed:
                if "already" in str(failed):
                    break
                expect(time.monotonic() < end, step, "was refused for long:", failed)
                time.sleep(0.1)


@test
def a_member_that_was_away_follows_one_that_only_a_lost_member_could_introduce(story):
    """The two are a majority, but have never met."""
    cluster = story.cluster(4, **STEADY).start()
    cluster.wait_until_all_follow()
    leader = cluster.leader()
    away, leaves, new = cluster.others(leader)
    leader.put("key", "value")
    away.kill()
    membership.remove(new, lambda: leader)
    expect(new.exit_status() == 10)
    new.wipe()
    new.launch().wait_for_log("joining a cluster", 20)
    membership.admit(new, lambda: leader)
    membership.remove(leaves, lambda: leader)
    expect(leaves.exit_status() == 10)
    for value in ("new", "newer", "newest"):  # each waits for the disk of `new`: so does what it was told
        leader.put("key", value)
    leader.kill()
    new.kill()
    for node in (new, away):
        node.launch()
    for node in (new, away):
        wait_until(lambda: node.is_serving() and node.http("/ready")[0] == 200, 30, "it is ready")
    expect(away.client().get("key").value == b"newest")


@test
def a_member_that_reaches_only_the_new_one_learns_of_it_without_reconnecting(story):
    """Their connections opened before the new one was a member, and stay open."""
    cluster = story.cluster(4, TICK_MS=100, ELECTION=20).start()
    cluster.wait_until_all_follow()
    cut_off, leaves, new = cluster.others(cluster.leader())
    (stays,) = cluster.others(cut_off, leaves, new)
    membership.remove(new, lambda: stays)
    new.kill()
    new.wipe()
    cluster.links.cut([cut_off.name], [stays.name, leaves.name])
    new.launch()
    new.wait_for_log("joining a cluster", 20)
    new.wait_for_log(f'msg="peer found" peer={cut_off.name} ', 20)
    membership.admit(new, lambda: stays)
    membership.remove(leaves, lambda: stays)
    leaves.kill()
    stays.put("before", "value")  # it commits only once `new` has the removal in its log
    stays.kill()
    cut_off.put("after", "value")
    expect(insist(lambda: cut_off.client().get("before")).value == b"value")


def replace(cluster, node):
    """By a node of the same name with an empty data directory, and so with a new identity."""
    membership.remove(node, cluster.leader)
    node.kill()
    node.wipe()
    node.launch()
    wait_until(node.is_serving, 20, "that it serves")
    membership.admit(node, cluster.leader, seconds=20)


@test
def a_learner_that_lost_its_data_is_promoted_by_name(story):
    """Two learners have that name then, and the promotion removes the lost one."""
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    node = cluster.others(leader)[0]
    membership.remove(node, cluster.leader)

    def succeeds(change):
        try:
            return order(leader, change, node.name) is not None
        except CallFailed:
            return False
    for _ in range(2):
        node.kill()
        node.wipe()
        node.launch().wait_for_log("joining a cluster", 20)
        wait_until(lambda: succeeds("Add"), 20, "that it is a learner")
    wait_until(lambda: succeeds("Promote"), 20, "that it is promoted")
    listed = leader.client().call("phalanx.v1.ClusterService/ListMembers",
                                  messages.ListMembersRequest(), messages.ListMembersResponse)
    expect(len(listed.members) == 3 and voters(leader) == ["a", "b", "c"], listed)


@test
def a_new_member_follows_a_leader_that_the_start_of_the_log_does_not_name(story):
    """The log takes several messages, and the first of them names only the founders."""
    cluster = story.cluster(3, **STEADY).start()
    cluster.wait_until_all_follow()
    for number in range(8):
        cluster.leader().put(f"key-{number}", "v" * 500_000)
    for node in [*cluster, cluster["a"]]:
        replace(cluster, node)
        expect(len(insist(lambda n=node: n.client().get("key-7")).value) == 500_000)


@test
def a_member_that_was_away_returns_after_all_others_were_replaced_twice(story):
    """Nobody who has met the members that it knows is left."""
    cluster = story.cluster(5).start()
    cluster.wait_until_all_follow()
    away = cluster.others(cluster.leader())[0]
    away.kill()
    for node in cluster.others(away) * 2:
        replace(cluster, node)
    away.launch()
    cluster.wait_until_all_follow()
    cluster.wait_level()
    expect(voters(away) == sorted(node.name for node in cluster))


@test
def what_would_leave_no_quorum_is_refused_with_the_reason(story):
    cluster = story.cluster(3, **STEADY).start()
    cluster.wait_until_all_follow()
    leader = cluster.leader()
    away, left = cluster.others(leader)
    lost = f'msg="peer lost" peer={away.name} '
    before = leader.log().count(lost)  # while they formed the cluster
    away.kill()
    wait_until(lambda: leader.log().count(lost) > before, 20, f"that {away.name} is lost")
    try:
        order(leader, "Remove", left.name)
        raise AssertionError("the last healthy follower was let go")
    except CallFailed as failed:
        expect(failed.is_not_applied and "no quorum" in str(failed), failed)
    leader.put("key", "value")
    order(left, "Remove", away.name)
    expect(voters(left) == sorted([leader.name, left.name]))


if __name__ == "__main__":
    main()

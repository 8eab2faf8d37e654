#!/usr/bin/env python3
"""Etcd's service Cluster: members that are added before they have started."""
import json

from support import expect, main, test
from support.client import CallFailed, insist
from support.cluster import STEADY
from support.proto import etcd_cluster as messages
from support.scene import ask
from support.story import wait_until


def call(node, method, **fields):
    return node.client().call(f"etcdserverpb.Cluster/Member{method}",
                              getattr(messages, f"Member{method}Request")(**fields),
                              getattr(messages, f"Member{method}Response"), timeout=60)


def url_of(node):
    return f"http://127.0.0.1:{node.front}"


def list_of(node):
    return insist(lambda: call(node, "List")).members


def find(node, name):
    """The member of this name in the list of `node`; None: there is none."""
    found = [member for member in list_of(node) if member.name == name]
    return found[0] if found else None


def wait_for_member(node, name, condition, what):
    def is_so():
        member = find(node, name)
        return member and condition(member)
    wait_until(is_so, 60, what)


def refusal_of(node, method, **fields):
    try:
        return f"an answer: {call(node, method, **fields)}"
    except CallFailed as failed:
        return f"{failed.code.name} {failed.detail}"


@test
def who_was_added_by_address_votes_once_it_has_come(story):
    cluster = story.cluster(3, **STEADY).start()
    new = cluster.newcomer("d", **STEADY)
    first = cluster.leader()
    asked, other = cluster.others(first)
    added = call(asked, "Add", peerURLs=[url_of(new)])
    expect(added.member.ID != 0 and list(added.member.peerURLs) == [url_of(new)], added)
    expect(added.member.name == "" and not added.member.clientURLs, "it has not started:", added)
    expect(not added.member.isLearner and added.member in added.members, added)
    started = [member for member in added.members if member != added.member]
    expect(sorted((member.name, *member.clientURLs) for member in started)
           == [(node.name, url_of(node)) for node in cluster], added)
    expect(refusal_of(asked, "Add", peerURLs=[url_of(new)])
           == "FAILED_PRECONDITION etcdserver: Peer URLs already exists")
    first.kill()  # the next leader knows of it
    new.launch()
    wait_for_member(other, "d", lambda member: list(member.clientURLs) == [url_of(new)],
                    "that it has come")
    wait_until(lambda: ask(new.client(), 'KV/Put key:"a"').startswith("header"), 60,
               "that it is no learner any more")
    wait_until(lambda: len(list_of(other)) == 4, 60, "that it is listed once")
    first.start()


@test
def a_learner_is_promoted_and_removed_by_its_first_id(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    new = cluster.newcomer("d", **STEADY).launch()
    added = call(leader, "Add", peerURLs=[url_of(new)], isLearner=True)
    expect(added.member.isLearner, added)
    client = leader.client()
    client.put("a", "1")
    wait_for_member(leader, "d", lambda member: member.isLearner, "that it is a learner")
    wait_until(lambda: 'value: "1"' in ask(new.client(), 'KV/Range key:"a" serializable:true'), 60,
               "that it has the key")
    wait_until(lambda: "isLearner: true" in ask(new.client(), "Maintenance/Status"), 60, "that it knows its role")

    # The operator knows it by the number that it was given before it had started.
    wait_until(lambda: refusal_of(leader, "Promote", ID=added.member.ID)
               == "FAILED_PRECONDITION etcdserver: can only promote a learner member", 60, "that it votes")
    wait_until(lambda: "isLearner" not in ask(new.client(), "Maintenance/Status"), 60, "that it knows of its vote")
    removed = call(leader, "Remove", ID=added.member.ID)
    expect(sorted(member.name for member in removed.members) == ["a", "b", "c"], removed)
    expect(new.exit_status(60) == 10, "who was removed stops by itself")


@test
def who_never_came_can_be_removed(story):
    server = story.server().start()
    added = call(server, "Add", peerURLs=["http://127.0.0.1:1"])
    expect(len(added.members) == 2)
    server.client().put("a", "1")  # one that has not started counts for no quorum
    updated = call(server, "Update", ID=added.member.ID, peerURLs=["http://127.0.0.1:2"]).members
    expect([list(member.peerURLs) for member in updated if member.ID == added.member.ID]
           == [["http://127.0.0.1:2"]], updated)
    expect("in sync with leader" in refusal_of(server, "Promote", ID=added.member.ID))
    left = call(server, "Remove", ID=added.member.ID).members
    expect(len(left) == 1 and left[0].name and left[0].clientURLs, left)
    expect(refusal_of(server, "Remove", ID=left[0].ID) == "FAILED_PRECONDITION etcdserver: "
           "re-configuration failed due to not enough started members")
    expect(call(server, "Update", ID=left[0].ID, peerURLs=left[0].peerURLs).members == left)


@test
def once_users_log_in_an_operator_adds_who_only_claims_the_invited_address(story):
    """Any node can say that it has the address, and a member receives everything."""
    cluster = story.cluster(1).start()
    first, owner = cluster["a"], cluster.newcomer("e")
    new = cluster.newcomer("d", ADVERTISE_ADDR=f"127.0.0.1:{owner.front}")
    added = call(first, "Add", peerURLs=[url_of(owner)])

    def order(*words):
        done = story.cli(*words, "-addr", first.address, "-timeout", "60s", stdin=b"r\n",
                         PHALANX_USER="root:r")
        expect(done.status == 0, words, done)
        return done.out

    def members():
        told = json.loads(order("members", "-o", "json"))["members"]
        return {member["name"]: member["role"] for member in told}

    for step in ("user add root", "user grant root root", "auth enable"):
        order(*step.split())
    new.launch()
    first.wait_for_log("a new node is not added automatically", 60)
    expect("d" not in members(), members())
    order("member", "add", "d")
    wait_until(lambda: members().get("d") == "voter", 60, "that it votes")
    expect(f'"{added.member.ID:016x}"' in order("members", "-o", "json"), "it has the ID of the invitation")


if __name__ == "__main__":
    main()

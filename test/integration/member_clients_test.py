#!/usr/bin/env python3
"""What clients get from a member that is removed, or that replaces its lost disk."""

import shutil
import time
from concurrent.futures import ThreadPoolExecutor

from support import bulk, expect, main, membership, test
from support.as_etcd import request
from support.client import CallFailed
from support.cluster import STEADY
from support.etcd_member import Member, bootstrap
from support.keyed import launch
from support.scene import ask
from support.story import wait_until

CALLS = ['KV/Put key:"k"', 'KV/Range key:"k"', 'KV/Txn success{request_put{key:"k"}}', "Lease/LeaseGrant TTL:60",
         "Lease/LeaseTimeToLive ID:1", "Lease/LeaseKeepAlive ID:1", "Cluster/MemberList linearizable:true",
         "Maintenance/Alarm", "Auth/AuthStatus"]
HELD_S = 4  # a request that waits for a leader takes 5 s


def duration_of(client, call):
    began = time.monotonic()
    ask(client, call)
    return time.monotonic() - began


def longest_until_exit(node, client, call):
    longest, end = 0, time.monotonic() + 120
    while node.is_running() and time.monotonic() < end:
        longest = max(longest, duration_of(client, call))
        time.sleep(0.005)
    return longest


@test
def a_removed_member_holds_no_request(story):
    cluster = story.cluster(4, **STEADY).start()
    leader = cluster.leader()
    follower, other, _ = cluster.others(leader)
    for node in (follower, leader):
        with ThreadPoolExecutor(len(CALLS)) as pool:
            runs = {call: pool.submit(longest_until_exit, node, node.client(), call) for call in CALLS}
            membership.remove(node, lambda: other)
        longest = {call: round(run.result(), 2) for call, run in runs.items()}
        story.say("the longest call took", max(longest.values()), "s")
        expect(node.exit_status() == 10 and max(longest.values()) < HELD_S, longest)
    client = launch(follower).client()
    for call in CALLS:
        expect(duration_of(client, call) < HELD_S, call, "after a restart")
    try:
        expect(False, bulk.watch(story, follower).next())
    except CallFailed as failed:
        expect(failed.code.name == "UNAVAILABLE" and "removed" in failed.detail, failed)
    membership.admit(follower, lambda: other)
    follower.put("key", "again")
    expect(bulk.watch(story, follower, "key", "", start_revision=1).next().events)


@test
def a_member_without_a_leader_still_waits_for_one(story):
    cluster = story.cluster(2).start()
    for node in cluster:
        node.kill()
    expect(duration_of(launch(cluster["a"]).client(), CALLS[0]) > HELD_S)


@test
def a_member_that_replaces_its_lost_disk_refuses_no_call_as_a_learner(story):
    a, b, c = bootstrap(*(Member(story, name) for name in "abc"))
    c.kill()
    shutil.rmtree(c.data_dir)
    client = c.run().wait_for_writes().client()

    def votes():
        said = ask(client, CALLS[0])
        expect("learner" not in said and not c.etcd_status().isLearner, said)
        status = client.status()
        return status.voter_count == 3 and request(int(c.address.split(":")[1]), "/readyz")[0] == 200
    wait_until(votes, 60, "the promotion")
    learner = Member(story, "d")
    a.member("Add", peerURLs=learner.peer_urls(), isLearner=True)
    learner.join(a, b, c).etcd_status()
    client = learner.client()
    wait_until(lambda: "not supported for learner" in ask(client, CALLS[0]), 60, "the refusal of a real learner")


if __name__ == "__main__":
    main()

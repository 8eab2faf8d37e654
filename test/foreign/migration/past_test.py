#!/usr/bin/env python3
"""Converts directories of etcd that have a past: restores, forced recoveries and changes of members."""

import subprocess

from member import BIN, ETCD, PHALANX, Member, cluster, run, start_all
from support import expect, main, test
from support.contents import call
from support.scene import ask
from support.story import Story, wait_until


def put(member: Member, key: str) -> None:
    wait_until(lambda: ask(member.client, f'KV/Put key:"{key}"').startswith("header"), 60, f"the put of {key}")


def kill_all(members: list[Member]) -> None:
    for member in members:
        member.kill()


def restored(story: Story, old: list[Member], names: str) -> list[Member]:
    """Returns members that have the data of `old` and other URLs. They are not started."""
    put(old[0], "before")
    snapshot = old[0].save()
    kill_all(old)
    return [member.restore_with_etcdutl(snapshot) for member in cluster(story, names)]


def recover(members: list[Member]) -> Member:
    """Only the first member survives."""
    put(members[0], "before")
    put(members[0], "makes the commit of the previous put durable")
    kill_all(members)
    put(members[0].start(ETCD, "--force-new-cluster"), "after")
    return members[0]


def expect_served(members: list[Member]) -> None:
    for member in start_all(members, PHALANX):
        put(member, "converted")
        expect("kvs" in ask(member.client, 'KV/Range key:"before"'))
    wait_until(lambda: ask(members[0].client, "Cluster/MemberList").count("peerURLs") == len(members), 60,
               "that the cluster has the members that etcd had")


def expect_converted(members: list[Member]) -> None:
    put(members[0], "last")
    check = members[0].check()
    expect(check.returncode == 0 and f"voters:  {len(members)}," in check.stdout, check)
    kill_all(members)
    expect_served(members)


@test
def one_member_that_was_restored_from_three(story: Story) -> None:
    expect_converted(start_all(restored(story, start_all(cluster(story)), "a")))


@test
def three_members_that_were_restored_twice(story: Story) -> None:
    first = start_all(restored(story, start_all(cluster(story)), "xyz"))
    expect_converted(start_all(restored(story, first, "abc")))


@test
def a_restore_on_which_etcd_never_ran(story: Story) -> None:
    expect_served(restored(story, start_all(cluster(story)), "a"))


@test
def the_survivor_of_a_forced_recovery(story: Story) -> None:
    expect_converted([recover(start_all(cluster(story)))])


@test
def a_restore_and_a_recovery_and_many_snapshots_of_raft(story: Story) -> None:
    survivor = recover(start_all(restored(story, start_all(cluster(story)), "abc")))
    survivor.stop()
    survivor.start(ETCD, "--snapshot-count=5")
    for number in range(30):
        call(survivor.client, f'KV/Put key:"{number}"')
    expect_converted([survivor])


@test
def a_restored_member_that_rejected_one_addition_and_promoted_another(story: Story) -> None:
    (first,) = restored(story, start_all(cluster(story)), "a")
    first.start(ETCD, "--strict-reconfig-check=false")  # or etcd 3.4.3 never promotes a second voter
    second = Member(story, "b")
    second.cluster = f"{first.cluster},{second.cluster}"
    change = [BIN / "etcdctl", "--endpoints", first.address, "member"]
    expect("already exists" in ask(first.client, f'Cluster/MemberAdd peerURLs:"{first.peer_url}"'))
    added = run(*change, "add", "b", "--learner", f"--peer-urls={second.peer_url}").split()[1]
    second.launch(ETCD, "--initial-cluster-state=existing")
    wait_until(lambda: subprocess.run([*change, "promote", added], capture_output=True, check=False).returncode == 0,
               60, "the promotion")
    expect_converted([first, second.wait_until_ready()])


if __name__ == "__main__":
    main()

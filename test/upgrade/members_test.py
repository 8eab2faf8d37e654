"""Clusters that phalanx-etcd of the version before has made keep their member IDs through an upgrade."""

import os
import pathlib
import subprocess

from support import expect, main, test
from support.etcd_member import PROGRAM, Member, bootstrap, grow, initial_cluster
from support.shell import NOT_FOUND, Shell
from support.story import SERVER, NotApplicable, wait_until
from support.tls import Authority

PREVIOUS = pathlib.Path(os.environ["PHALANX_PREVIOUS"])
IS_FROM_2_1 = b" 2.1." in subprocess.check_output([PREVIOUS, "--version"]).splitlines()[0]


def previous(story, name):
    member = Member(story, name)
    member.program = PREVIOUS.with_name("phalanx-etcd")
    member.settings["PHALANX_SERVER"] = PREVIOUS
    return member


def ids_of(member):
    return {name: one.ID for name, one in member.members().items()}


def upgrade(member, members, **flags):
    before = ids_of(member)
    expect(member.terminate() == 0)
    member.program = PROGRAM
    member.settings["PHALANX_SERVER"] = os.path.abspath(SERVER)
    member.run(**flags)
    for one in members:
        expect(ids_of(one.wait_for_writes()) == before, one.name, "lists other IDs")
        expect(one.etcd_status().header.member_id == before[one.name])


def expect_urls(members):
    listed = members[0].members()
    for one in members:
        expect((listed[one.name].peerURLs, listed[one.name].clientURLs) == ([one.peer_url], [one.client_url]), listed)


@test
def a_cluster_that_grew_from_one_member_upgrades_with_new_flags(story):
    members = bootstrap(previous(story, "a"))
    for new in (previous(story, "b"), previous(story, "c")):
        # 2.1 knows a node by its client URL.
        members[0].member("Add", peerURLs=[new.client_url if IS_FROM_2_1 else new.peer_url])
        members.append(new.join(*members).wait_for_writes())
        members[0].wait_for_status(lambda status: (status.voter_count, status.learner_count) == (len(members), 0), 60)
    late = Member(story, "d")
    late_id = members[0].member("Add", peerURLs=[late.peer_url]).member.ID
    for member in members:
        upgrade(member, members, initial_cluster=initial_cluster(*members))
    late.join(*members).wait_for_writes()
    wait_until(lambda: ids_of(members[0]).get("d") == late_id, 60, "that d has the ID of its invitation")
    expect_urls([*members, late])


@test
def a_mixed_cluster_grows_under_a_leader_of_the_version_before(story):
    members = bootstrap(previous(story, "a"))
    members.append(Member(story, "b"))
    grow(members[:1], members[1])
    members[0].wait_for_status(lambda status: (status.voter_count, status.learner_count) == (2, 0), 60)
    upgrade(members[0], members)
    expect_urls(members)


@test
def large_requests_wait_for_the_last_member(story):
    if not IS_FROM_2_1:
        raise NotApplicable("the previous version takes large requests")
    members = bootstrap(*(previous(story, name) for name in "abc"))
    line = b"large\t" + b"v" * (5 << 20)
    for member in members:
        upgrade(member, members, max_request_bytes=10 << 20)
        for one in members if member is not members[-1] else ():
            expect(Shell(one.address)("import", "-timeout", "2s", stdin=line)[0] != 0, one.name)
            expect(Shell(one.address)("get", "large", "-timeout", "60s")[0] == NOT_FOUND, one.name)
    wait_until(lambda: Shell(members[0].address)("import", stdin=line)[0] == 0, 60, "a large write")


def upgrade_with_tls(story, client_authority, peer_authority):
    if IS_FROM_2_1:
        raise NotApplicable("with TLS, all members of 2.1 stop for an upgrade: see listeners_test.py")
    members = bootstrap(*(previous(story, name).use_tls(client_authority, peer_authority) for name in "abc"))
    for member in members + members:  # the second round restarts an upgraded cluster
        upgrade(member, members)
    new = Member(story, "d").use_tls(client_authority, peer_authority)
    expect(grow(members, new) == ids_of(new)["d"])
    expect_urls([*members, new])


@test
def a_cluster_with_one_ca_upgrades(story):
    authority = Authority(story.directory, "ca")
    upgrade_with_tls(story, authority, authority)


@test
def a_cluster_with_a_separate_peer_ca_upgrades(story):
    upgrade_with_tls(story, Authority(story.directory, "clients"), Authority(story.directory, "peers"))


if __name__ == "__main__":
    main()

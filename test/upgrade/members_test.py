"""Clusters that phalanx-etcd of the version before has made keep their member IDs through an upgrade."""

import os
import pathlib

from support import expect, main, test
from support.etcd_member import PROGRAM, Member, bootstrap, grow, initial_cluster
from support.story import SERVER, wait_until
from support.tls import Authority

PREVIOUS = pathlib.Path(os.environ["PHALANX_PREVIOUS"])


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
        members[0].member("Add", peerURLs=[new.peer_url])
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


def upgrade_with_tls(story, client_authority, peer_authority):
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

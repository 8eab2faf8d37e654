"""phalanx-etcd 2.1 ignored the peer TLS flags. They take effect when its cluster is upgraded, which
therefore stops all members."""

import os
import pathlib

from support import expect, main, test
from support.client import Client, insist
from support.etcd_member import PROGRAM, initial_cluster
from support.scene import ask
from support.separate_cas import Certificates, act_as_peer, address_of
from support.story import SERVER, wait_until

PREVIOUS = pathlib.Path(os.environ["PHALANX_PREVIOUS"])


def expect_service(tls, members):
    """Writes are forwarded over links, and membership changes as calls."""
    for member in members:
        tls.wait_for(member)
        client = tls.connect(member.client_url, tls.user)
        wait_until(lambda c=client: ask(c, "Cluster/MemberRemove ID:1").startswith("NOT_FOUND"), 60,
                   f"the leader's response through {member.name}")


def start_previous(tls, has_peer_tls):
    members = [tls.member(name, has_peer_tls) for name in "abc"]
    for member in members:
        member.program = PREVIOUS.with_name("phalanx-etcd")
        member.settings["PHALANX_SERVER"] = PREVIOUS
        member.run(initial_cluster=initial_cluster(*members))
    expect_service(tls, members)
    return members


def upgrade(*members):
    for member in members:
        expect(member.terminate() == 0)
    for member in members:
        member.program = PROGRAM
        member.settings["PHALANX_SERVER"] = os.path.abspath(SERVER)
        member.run()


def put(tls, member, key):
    insist(lambda: tls.connect(member.client_url, tls.user).put(key, "kept", timeout=30))


def expect_keys(tls, members, *keys):
    for member in members:
        client = tls.connect(member.client_url, tls.user)
        expect(all(client.get(key, timeout=30).value == b"kept" for key in keys), member.name)


def expect_separate(tls, members):
    expect_service(tls, members)
    for member in members:
        expect(act_as_peer(tls.connect(member.client_url, tls.server)) == "PERMISSION_DENIED")
        expect(act_as_peer(tls.connect(member.peer_url, tls.server)) == "UNAVAILABLE")


def upgrade_all(tls, has_peer_tls):
    members = start_previous(tls, has_peer_tls)
    put(tls, members[0], "before")
    upgrade(*members)
    expect_separate(tls, members)
    expect_keys(tls, members, "before")
    return members[0]


@test
def peers_move_to_their_own_ca(story):
    tls = Certificates(story)
    expect(act_as_peer(tls.connect(upgrade_all(tls, True).peer_url, tls.peer)) == "accepted")


@test
def peers_move_to_the_scheme_of_their_urls(story):
    member = upgrade_all(Certificates(story), False)
    expect(act_as_peer(Client(address_of(member.peer_url))) == "accepted")


@test
def a_member_that_is_upgraded_alone_says_why_it_waits_and_loses_nothing(story):
    tls = Certificates(story)
    members = a, b, c = start_previous(tls, True)
    put(tls, a, "before")
    upgrade(a)
    a.wait_for_log("cannot connect to a peer.*certificate", 60)
    expect_service(tls, [b, c])
    put(tls, b, "meanwhile")
    upgrade(b, c)
    expect_separate(tls, members)
    expect_keys(tls, members, "before", "meanwhile")


if __name__ == "__main__":
    main()

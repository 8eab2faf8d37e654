"""phalanx-etcd 2.1 ignored the peer TLS flags. Its clusters upgrade one node at a time with the
same flags, and those take effect once the last node is upgraded."""

import os
import pathlib

from support import expect, main, test
from support.client import Client
from support.etcd_member import PROGRAM, initial_cluster
from support.scene import ask
from support.separate_cas import Certificates, act_as_peer, address_of
from support.story import SERVER, wait_until

PREVIOUS = pathlib.Path(os.environ["PHALANX_PREVIOUS"])
SEPARATE = "peer and client listeners are separate"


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


def upgrade(member):
    expect(member.terminate() == 0)
    member.program = PROGRAM
    member.settings["PHALANX_SERVER"] = os.path.abspath(SERVER)
    member.run()


def expect_separate(tls, members):
    for member in members:
        member.wait_for_log(SEPARATE, 60)
        expect(act_as_peer(tls.connect(member.client_url, tls.server)) == "PERMISSION_DENIED")
        expect(act_as_peer(tls.connect(member.peer_url, tls.server)) == "UNAVAILABLE")
    expect_service(tls, members)


def roll(tls, has_peer_tls):
    members = start_previous(tls, has_peer_tls)
    for member in members:
        upgrade(member)
        expect_service(tls, members)
    expect_separate(tls, members)
    for member in members:
        expect(member.terminate() == 0)
    members[0].run().wait_for_log("serving")
    expect(act_as_peer(tls.connect(members[0].client_url, tls.server)) == "PERMISSION_DENIED")
    members[1].run()
    expect_service(tls, members[:2])
    return members[0]


@test
def peers_move_to_their_own_ca(story):
    tls = Certificates(story)
    expect(act_as_peer(tls.connect(roll(tls, True).peer_url, tls.peer)) == "accepted")


@test
def peers_move_to_the_scheme_of_their_urls(story):
    member = roll(Certificates(story), False)
    expect(act_as_peer(Client(address_of(member.peer_url))) == "accepted")


@test
def a_node_that_missed_the_end_of_the_upgrade_rejoins(story):
    tls = Certificates(story)
    members = a, b, c = start_previous(tls, True)
    for member in (a, b):
        upgrade(member)
        expect_service(tls, members)
    expect(a.terminate() == 0)
    upgrade(c)
    b.wait_for_log(SEPARATE, 60)
    a.run()
    expect_separate(tls, members)


if __name__ == "__main__":
    main()

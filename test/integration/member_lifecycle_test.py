#!/usr/bin/env python3
"""Clusters grow, move and shrink as etcd's do. `make kubeadm CONTROL=1` runs these tests on etcd."""

import contextlib

from support import expect, main, proto, test
from support.as_etcd import request
from support.etcd_member import CONTROL, Member, bootstrap, grow, initial_cluster, skip_on_etcd
from support.scene import ask
from support.server import with_fault
from support.shell import Shell
from support.story import wait_until

EXIT_REMOVED = 0 if CONTROL else 10
LONGEST_HOST = ".".join(["a" * 63] * 3 + ["b" * 51, "localhost"])


@test
def a_member_that_has_not_started_changes_no_write(story):
    """As kubeadm adds a second control plane."""
    skip_on_etcd("it keeps no origins")
    (a,) = bootstrap(Member(story, "a", max_request_bytes=2_000_000))
    a.member("Add", peerURLs=Member(story, "b").peer_urls(), isLearner=True)
    messages = proto.cluster
    wait_until(lambda: len(a.client().call("phalanx.v1.ClusterService/GetReport", messages.GetReportRequest(),
                                           messages.GetReportResponse).members) == 2, 60, "a report with b")
    sh = Shell(a.address)
    sh.ok("put", "key", "value", "-timeout", "60s")
    (change,) = sh.ok("history", "key", "-origin", "-timeout", "60s").splitlines()
    expect(b"unknown" not in change and b"127.0.0.1" in change, change)
    expect(sh.ok("get", "key", "-time", "now", "-timeout", "60s") == b"value")
    large = ask(a.client(), f'KV/Put key:"large" value:"{"v" * 1_800_000}"')
    expect(large.startswith("header"), large)


def lose_a_member_once_the_third(story, has_joined):
    a, b, c = (Member(story, name) for name in "abc")
    bootstrap(a)
    b_id = a.member("Add", peerURLs=b.peer_urls(), isLearner=True).member.ID
    b.join(a, under=with_fault("fdatasync", "delay_exit=200000"))  # prolongs the joint configuration
    wait_until(lambda: "b" in a.members(), 60, "that b has started")
    a.promote(b_id)
    a.wait_for_writes().member("Add", peerURLs=c.peer_urls())
    c.join(a, b)
    wait_until(lambda: has_joined(a, c), 60, "that c has joined")
    a.kill()
    c.wait_for_writes()


@test
def a_member_can_fail_once_the_third_is_listed_as_started(story):
    lose_a_member_once_the_third(story, lambda first, third: third.name in first.members())


@test
def a_member_can_fail_once_the_third_is_ready(story):
    """Whichever probe passes first."""
    def is_ready(_, third):
        with contextlib.suppress(OSError):
            port = int(third.address.rpartition(":")[2])
            return (any(request(port, path)[0] == 200 for path in ("/readyz", "/health")) or
                    story.cli("health", "-addr", third.address).status == 0)
        return False
    lose_a_member_once_the_third(story, is_ready)


@test
def a_member_keeps_the_id_that_member_add_returned(story):
    a, b, c = (Member(story, name, max_learners=1) for name in "abc")
    bootstrap(a)
    b_id = a.member("Add", peerURLs=[b.peer_url], isLearner=True).member.ID
    expect(a.refusal("Add", peerURLs=[c.peer_url], isLearner=True) == "too many learner members in cluster")
    status = b.join(a).etcd_status()
    expect(status.header.member_id == b_id and status.isLearner, status)
    wait_until(lambda: "b" in a.members(), 60, "that b has started")
    expect(a.members()["b"].ID == b_id and a.members()["b"].isLearner, a.members())
    a.promote(b_id)
    c_id = grow([b.wait_for_writes(), a], c)
    listed = c.members()
    expect([listed[name].ID for name in "bc"] == [b_id, c_id], listed)
    expect([one.ID for one in listed.values()] == sorted(one.ID for one in listed.values()), listed)

    a.kill()  # both have to vote now
    b.wait_for_writes()
    put = c.wait_for_writes().call("KV/Put", proto.etcd_kv.PutRequest(key=b"k"), proto.etcd_kv.PutResponse)
    expect(put.header.member_id == c_id, put)
    leader, next_id = {b_id: (b, c_id), c_id: (c, b_id)}[c.etcd_status().leader]
    refused = "UNAVAILABLE etcdserver: unhealthy cluster"
    expect(ask(leader.client(), f"Cluster/MemberRemove ID:{next_id}") == refused)
    ask(leader.client(), f"Maintenance/MoveLeader targetID:{next_id}")
    wait_until(lambda: c.etcd_status().leader == next_id, 60, "the leadership transfer")
    b.kill()
    c.kill()
    b.run()
    expect(c.run().wait_for_writes().members() == listed, "a stopped member keeps its URLs")

    a.run().wait_for_writes()
    a.member("Remove", ID=c_id)
    expect(c.exit_status(60) == EXIT_REMOVED)
    # etcd exits with 1 if it learns of its removal before its listeners serve.
    status = c.run().exit_status(60)
    expect(status == EXIT_REMOVED or (CONTROL and status == 1), "it stays out")
    expect(a.wait_for_writes().refusal("Remove", ID=c_id) == "member not found")
    c.flags["data_dir"] = story.directory / "replacement"
    expect(grow([a, b], c) != c_id, "an ID is used once")


@test
def urls_are_listed_as_advertised(story):
    a = Member(story, "a")
    clients = [a.client_url, f"http://{LONGEST_HOST}:12379"]
    peers = sorted([a.peer_url, a.new_url()])
    a.flags.update(advertise_client_urls=",".join(clients), listen_peer_urls=",".join(peers),
                   initial_advertise_peer_urls=",".join(peers))
    bootstrap(a)
    own = a.members()["a"]
    expect((own.peerURLs, own.clientURLs) == (peers, clients), own)
    urls = [a.new_url(), a.new_url().replace("127.0.0.1", LONGEST_HOST)]
    added = a.member("Add", peerURLs=urls[::-1], isLearner=True).member
    expect((added.name, added.peerURLs, added.clientURLs) == ("", urls, []), added)
    expect(a.refusal("Add", peerURLs=[peers[1]], isLearner=True) == "Peer URLs already exists")
    expect(a.refusal("Update", ID=own.ID, peerURLs=[urls[1]]) == "Peer URLs already exists")
    expect(a.refusal("Update", ID=1, peerURLs=[a.new_url()]) == "member not found")
    for bad in ([], [""], ["localhost:1"], ["http://localhost"], ["http://localhost:1/x"], [urls[0], "x"]):
        expect(a.refusal("Add", peerURLs=bad) == "given member URLs are invalid", bad)
    a.kill()
    a.run(advertise_client_urls=a.client_url).wait_for_writes()
    expect(a.members()["a"].clientURLs == [a.client_url], a.members())
    expect(added in a.member("List").members)


@test
def all_members_move_to_their_updated_urls(story):
    a, b = bootstrap(Member(story, "a"), Member(story, "b"))
    moved = {member: member.new_url() for member in (a, b)}
    for member, url in moved.items():  # nothing listens at the first one
        a.member("Update", ID=a.members()[member.name].ID, peerURLs=[member.peer_url, url])
    listed = b.members()
    expect(listed["a"].peerURLs == [a.peer_url, moved[a]], listed)
    for member in moved:
        member.terminate()
    for member, url in moved.items():
        member.run(listen_peer_urls=url)
    expect(all(member.wait_for_writes().members() == listed for member in moved))


@test
def bootstrap_flags_are_ignored_once_there_is_data(story):
    a, b = Member(story, "a"), Member(story, "b", initial_cluster_token="only-for-new-clusters")
    grow(bootstrap(a), b)
    listed = a.members()
    for member, flags in ((a, {"initial_cluster": initial_cluster(a, b), "initial_cluster_token": "other"}),
                          (b, {"initial_cluster": initial_cluster(b), "initial_cluster_state": "new"}),
                          (a, {"initial_cluster": f"x={a.new_url()}", "initial_cluster_state": "existing"})):
        member.kill()
        expect(member.run(**flags).wait_for_writes().members() == listed, flags)


@test
def the_state_existing_creates_no_cluster(story):
    a = Member(story, "a")
    expect(a.join().exit_status() != 0)
    a.run(initial_cluster_state="new").wait_for_writes()


@test
def blank_members_wait_for_the_existing_cluster(story):
    skip_on_etcd("etcd exits instead")
    a, b = Member(story, "a"), Member(story, "b")
    for member in (a.join(b), b.join(a)):
        member.wait_for_log('msg="peer found"')
        member.wait_for_log("waiting for a member of the existing cluster")
    expect(ask(a.client(), 'KV/Put key:"k"') == "UNAVAILABLE etcdserver: no leader")


@test
def a_member_that_was_not_added_serves_nothing(story):
    skip_on_etcd("etcd exits instead")
    b = Member(story, "b").join(*bootstrap(Member(story, "a")))
    b.wait_for_log("joining a cluster")
    for step in ("Cluster/MemberList", "Maintenance/Status"):
        expect(ask(b.client(), step).startswith("UNAVAILABLE"), step)


@test
def a_member_joins_while_authentication_is_enabled(story):
    a, b = Member(story, "a"), Member(story, "b")
    bootstrap(a)
    a.member("Add", peerURLs=[b.peer_url], isLearner=True)
    for step in ('UserAdd name:"root" password:"r"', 'UserGrantRole user:"root" role:"root"', "AuthEnable"):
        expect(ask(a.client(), f"Auth/{step}").startswith("header"), step)
    b.join(a)
    wait_until(lambda: "user name is empty" in ask(b.standing_client(), 'KV/Range key:"k" serializable:true'),
               60, "that b has the data")


if __name__ == "__main__":
    main()

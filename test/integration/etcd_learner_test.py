#!/usr/bin/env python3
"""What etcd's clients get from a learner: phalanx-server serves them, and phalanx-etcd refuses as etcd does."""
import json
from concurrent.futures import ThreadPoolExecutor

from support import bulk, expect, main, membership, test
from support.as_etcd import b64, request
from support.background import Background
from support.cluster import STEADY
from support.etcd_member import Member, bootstrap
from support.keyed import launch, wait_until_ready
from support.scene import ask, enable, login, stream
from support.story import wait_until

NOT_AT_LEARNER = "FAILED_PRECONDITION etcdserver: rpc not supported for learner"
CATCHING_UP = "UNAVAILABLE there is no connection available"  # after which etcd's Go client repeats a write
CALLS = ('KV/Range key:"a"', 'KV/Put key:"a" value:"1"', "Lease/LeaseGrant TTL:60", "Lease/LeaseKeepAlive ID:1",
         "Cluster/MemberList", "Maintenance/Alarm", "Auth/AuthStatus", 'Watch/Watch create_request:{key:"a"}')


def start(story):
    """A cluster, its only voter, and a learner that has caught up."""
    cluster = story.cluster(1, **STEADY).start()
    voter = cluster.leader()
    learner = launch(cluster.newcomer("b", **STEADY))
    membership.add(learner, lambda: voter)
    wait_until(lambda: "isLearner: true" in ask(learner.client(), "Maintenance/Status"), 60, "that it knows its role")
    wait_until_ready(learner)
    return cluster, voter, learner


def expect_ok(client, step):
    said = ask(client, step)
    expect(said.startswith("header"), step, said)
    return said


@test
def a_learner_serves_keys_leases_locks_and_watches(story):
    _, voter, learner = start(story)
    client, at_voter = learner.client(), voter.client()
    for step in CALLS:
        expect_ok(client, step)
    watch = bulk.watch(story, learner)
    for number in range(20):
        bulk.call(at_voter, "Put", key=b"k/1", value=b"%d" % number)
        expect(bulk.call(client, "Range", key=b"k/1").kvs[0].value == b"%d" % number, "a stale read")
        expect(watch.next().events[0].kv.value == b"%d" % number)

    for lease in (7, 8):
        expect_ok(client, f"Lease/LeaseGrant ID:{lease} TTL:600")
    expect("TTL: 600" in expect_ok(client, "Lease/LeaseKeepAlive ID:7"))
    expect_ok(at_voter, 'Lock/Lock name:"l" lease:7')
    with ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(ask, learner.client(), 'Lock/Lock name:"l" lease:8')
        wait_until(lambda: bulk.call(client, "Range", key=b"l/8").count, 60, "that the second client queues")
        expect(not waiter.done(), "the lock was held twice")
        expect_ok(client, "Lease/LeaseRevoke ID:7")
        expect('key: "l/8"' in waiter.result())
    expect_ok(client, 'Election/Campaign name:"e" lease:8 value:"me"')
    expect('value: "me"' in expect_ok(client, 'Election/Observe name:"e"'))

    expect_ok(client, "Lease/LeaseGrant ID:9 TTL:5")
    expect_ok(client, 'KV/Txn success{request_put{key:"k/2" lease:9}}')
    expect([watch.next(60).events[0].type for _ in range(2)] == [0, 1], "the key does not expire")
    expect("isLearner: true" in ask(client, "Maintenance/Status"))


@test
def a_learner_checks_users_also_on_the_json_gateway(story):
    _, voter, learner = start(story)
    client = learner.client()
    enable(client, 'Auth/UserAdd name:"ann" password:"a"', 'Auth/RoleAdd name:"app"',
           'Auth/RoleGrantPermission name:"app" perm{permType:READWRITE key:"k/" range_end:"k0"}',
           'Auth/UserGrantRole user:"ann" role:"app"')
    expect("user name is empty" in ask(client, 'KV/Range key:"k/1"'))
    expect("permission denied" in ask(client, 'ann:a@KV/Put key:"other"'))
    expect_ok(voter.client(), login(client, "ann", "a") + '@KV/Put key:"k/1"')

    def post(path, body, **headers):
        return request(learner.port.number, "/v3/" + path, body, **headers)
    token = json.loads(post("auth/authenticate", {"name": "ann", "password": "a"})[1])["token"]
    expect(post("kv/put", {"key": b64("k/1"), "value": b64("json")}, Authorization=token)[0] == 200)
    expect(b64("json") in post("kv/range", {"key": b64("k/1")}, Authorization=token)[1])
    expect(post("kv/put", {"key": b64("other")}, Authorization=token)[0] == 403)

    job = Background(story, learner.address, "lock", "k/lock", "-user", "ann:a", "--", "true")
    expect(job.wait(60) == 0, job.output())
    expect_ok(voter.client(), 'root:r@Auth/UserRevokeRole name:"ann" role:"app"')
    expect("permission denied" in ask(client, 'ann:a@KV/Range key:"k/1"'))


@test
def a_learner_is_unavailable_until_it_has_caught_up(story):
    """The slow link carries about 1 MB/s."""
    cluster, voter, learner = start(story)
    learner.kill()
    bulk.fill(voter.client(), 300, bytes(100_000))
    cluster.links.slow([voter.name], [learner.name], 1000)
    client = launch(learner).client()
    wait_until(lambda: ask(client, CALLS[0], hasleader="true") == CATCHING_UP, 60, "the refusal")
    for step in CALLS:
        expect(ask(client, step) == CATCHING_UP, step)
    expect(request(learner.port.number, "/v3/kv/put", {"key": b64("a")})[0] == 503)
    expect(bulk.call(voter.client(), "Range", key=b"a").count == 0, "a refused put was applied")
    cluster.links.heal([voter.name], [learner.name])
    wait_until_ready(learner)
    expect(bulk.call(client, "Range", count_only=True, **bulk.PREFIX).count == 300)


@test
def a_learner_without_a_leader_refuses_watches_and_accepts_logins(story):
    _, voter, learner = start(story)
    client = learner.client()
    enable(client)
    token = login(client, "root", "r")
    expect_ok(client, token + '@Watch/Watch create_request:{key:"a"}')
    voter.kill()
    wait_until(lambda: ask(client, f"{token}@{CALLS[-1]}", hasleader="true") == "UNAVAILABLE etcdserver: no leader",
               60, "that it misses its leader")
    expect_ok(client, "root:r@Maintenance/Status")


@test
def a_learner_of_phalanx_etcd_refuses_what_etcd_refuses(story):
    [voter], learner = bootstrap(Member(story, "a")), Member(story, "b")
    expect_ok(voter.client(), CALLS[1])
    added = voter.member("Add", peerURLs=learner.peer_urls(), isLearner=True)
    learner.join(voter).etcd_status()
    client = learner.client()
    wait_until(lambda: 'value: "1"' in ask(client, 'KV/Range key:"a" serializable:true'), 60, "that it has the key")
    wait_until(lambda: ask(client, CALLS[0]) == NOT_AT_LEARNER, 60, "that it knows its role")
    for step in (*CALLS, 'Lock/Lock name:"l"'):
        expect(ask(client, step) == NOT_AT_LEARNER, step)
    expect(learner.etcd_status().isLearner)
    expect(sum(len(part.blob) for part in stream(client, "Maintenance/Snapshot")) > 0)
    voter.promote(added.member.ID)
    learner.wait_for_writes()


if __name__ == "__main__":
    main()

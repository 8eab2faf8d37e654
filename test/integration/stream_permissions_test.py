#!/usr/bin/env python3
"""Permission is decided on current state and again when that changes, and no stream ends a node."""

import base64
import importlib
import pathlib
import queue
import re
import subprocess
import time

import grpc
from support import expect, main, memory_test, proto, test
from support.client import CallFailed
from support.cluster import STEADY, TIMINGS
from support.pipeline import Pipeline, get, put, request
from support.scene import ask, enable, login, stream
from support.story import patient, wait_until
from support.users import READER, web_token
from support.watch import EtcdWatch

UNAUTHENTICATED = grpc.StatusCode.UNAUTHENTICATED.value[0]
RESOURCE_EXHAUSTED = grpc.StatusCode.RESOURCE_EXHAUSTED.value[0]
ENDED = "UNAUTHENTICATED etcdserver: invalid auth token"
WATCH_ALL = r'Watch/Watch create_request:{key:"\0" range_end:"\0" start_revision:1}'
REVOKE = 'Auth/UserRevokeRole name:"ann" role:"reader"'
MIB = 1 << 20
ELECTION_S = TIMINGS["TICK_MS"] * TIMINGS["ELECTION"] / 1000  # a node serves alone after three


def do(client, step, **metadata):
    said = ask(client, step, **metadata)
    expect(said.startswith("header"), step, said)


def failure_of(take):
    try:
        response = take()
    except CallFailed as failed:
        return failed
    raise AssertionError(f"the stream goes on: {response!s:.200}")


def code_of(pipeline, one):
    pipeline.send(one)
    return pipeline.take(1)[one.id].code


def keep_alive(client, **metadata):
    """Returns a queue for requests, and the responses."""
    requests = queue.SimpleQueue()
    call = client.channel.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive",
                                        request_serializer=lambda message: message.SerializeToString())
    return requests, call(iter(requests.get, None), metadata=list(metadata.items()), timeout=patient(60))


def jwt_server(story):
    key = story.directory / "jwt.pem"
    subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", key], check=True)
    client = story.server(JWT_KEY=key).start().client()
    enable(client)
    return client, key


def relaunch(node):
    node.launch()
    wait_until(node.is_serving, 20, f"that {node.name} listens")
    return node.client()


# ---- State that is not current ------------------------------------------------------------------


@test
def a_blank_node_gives_a_stranger_nothing(story):
    cluster = story.cluster(3, GOSSIP_KEY=base64.b64encode(b"k" * 32).decode()).start()
    leader = cluster.leader()
    leader.put("a", "secret")
    enable(leader.client())
    node = cluster.others(leader)[0]
    node.kill()
    node.wipe()
    client = relaunch(node)

    def is_denied():
        said = [ask(client, step) for step in (WATCH_ALL, "Maintenance/Snapshot")]
        expect(all(re.search("^UNAVAILABLE|for learner|user name is empty", text) for text in said), said)
        return "user name is empty" in said[0]
    wait_until(is_denied, 120, "a decision")


@test
def a_crash_does_not_bring_back_older_permissions(story):
    cluster = story.cluster(3, STATE_FLUSH_MS=60000).start()
    node = cluster.leader()
    node.put("a", "secret")
    expect(node.terminate() == 0)
    client = node.start().client()
    wait_until(lambda: ask(client, 'KV/Put key:"b"').startswith("header"), 60, "a leader")
    enable(client)
    for one in (node, *cluster.others(node)):
        one.kill()
    client = relaunch(node)
    for _ in range(5):
        failure_of(lambda: client.get("a", stale=True, timeout=ELECTION_S))


@test
def a_node_that_missed_auth_enable_shows_no_status(story):
    """Two of four cannot elect a leader, so it hears of authentication but cannot catch up."""
    cluster = story.cluster(4).start()
    leader = cluster.leader()
    node, *others = cluster.others(leader)
    expect(node.terminate() == 0)
    enable(leader.client())
    for other in others:
        other.kill()
    wait_until(lambda: not leader.metric("etcd_server_is_leader"), 60, "that the leader steps down")
    client = relaunch(node)
    wait_until(lambda: ask(client, "Maintenance/Status").startswith("UNAVAILABLE"), 30, "the link")
    for step in ("Maintenance/Status", "Cluster/MemberList", 'KV/Range key:"a" serializable:true', WATCH_ALL):
        said = ask(client, step)
        expect(said.startswith("UNAVAILABLE"), step, said)
    others[0].launch()
    wait_until(lambda: "user name is empty" in ask(client, "Maintenance/Status"), 60, "a decision")


# ---- Changes while a stream is open -------------------------------------------------------------


@test
def no_event_follows_the_loss_of_a_permission(story):
    client = story.server().start().client()
    stranger = stream(client, 'Watch/Watch create_request:{key:"p/1"}')
    expect(next(stranger).created)
    enable(client, *READER)
    do(client, 'root:r@KV/Put key:"p/1"')
    failure_of(lambda: next(stranger))
    watch = stream(client, 'Watch/Watch create_request:{key:"p/1"}', token=login(client, "ann", "a"))
    expect(next(watch).created)
    do(client, 'root:r@Auth/RoleAdd name:"unrelated"')
    do(client, 'root:r@KV/Put key:"p/1" value:"for ann"')
    expect(next(watch).events[0].kv.value == b"for ann")
    do(client, f"root:r@{REVOKE}")
    do(client, 'root:r@KV/Put key:"p/1" value:"secret"')
    failure_of(lambda: next(watch))


@test
def a_brief_permission_leaves_no_watcher_behind(story):
    client = story.server().start().client()
    enable(client, *READER)
    watch = EtcdWatch(client, token=login(client, "ann", "a"))
    watch.create("p/1")
    expect(watch.next().created)
    do(client, 'root:r@Auth/RoleGrantPermission name:"reader" perm:{key:"s"}')
    watch.create("s")

    def take_secret():
        watch.next()
        do(client, 'root:r@Auth/RoleRevokePermission role:"reader" key:"s"')
        do(client, 'root:r@KV/Put key:"s"')
        return watch.next()
    failure_of(take_secret)


@test
def auth_enable_ends_the_logins_of_open_streams(story):
    client = story.server().start().client()
    for number in range(24):  # more than the windows hold, so that the snapshot has to wait
        client.put(f"large/{number}", bytes(MIB))
    enable(client, "Lease/LeaseGrant ID:1 TTL:900", "Lease/LeaseGrant ID:2 TTL:900",
           'Election/Campaign name:"e" lease:1')
    token = login(client, "root", "r")
    pipeline = Pipeline(client, token=token)
    expect(code_of(pipeline, put(1, "a", b"1")) == 0)
    requests, renewals = keep_alive(client, token=token)
    requests.put(proto.etcd_lease.LeaseKeepAliveRequest(ID=1))
    streams = [stream(client, step, token=token) for step in (
        'Watch/Watch create_request:{key:"a"}', 'Election/Observe name:"e"', "Maintenance/Snapshot")]
    for one in (renewals, *streams):
        next(one)
    lock = client.channel.unary_unary("/v3lockpb.Lock/Lock").future(
        b"\x0a\x01e\x10\x02", metadata=[("token", token)], timeout=patient(60))  # name: "e" lease: 2
    wait_until(lambda: "count: 1" in ask(client, 'KV/Range key:"e/2"', token=token), 30, "the waiter")
    do(client, "Auth/AuthEnable", token=token)
    expect(code_of(pipeline, put(2, "a", b"2")) == code_of(pipeline, get(3, "a")) == UNAUTHENTICATED)
    requests.put(proto.etcd_lease.LeaseKeepAliveRequest(ID=1))
    expect(renewals.details() == lock.details() == "etcdserver: invalid auth token")
    for one in streams:
        expect(failure_of(lambda s=one: len(list(s))).code != grpc.StatusCode.DEADLINE_EXCEEDED)


# ---- JSON Web Tokens ----------------------------------------------------------------------------


def expect_web_tokens_to_end(story, *steps):
    client, key = jwt_server(story)
    now = int(time.time())
    tokens = [login(client, "root", "r")] + [
        web_token(key, {"username": "root", **claims})
        for claims in ({}, {"revision": 1000}, {"iat": now - 5}, {"iat": now * 1000})]
    for token in tokens:
        do(client, 'KV/Put key:"a"', token=token)
    for step in steps:
        do(client, step, token=tokens[0])
    for token in tokens:
        expect(ask(client, 'KV/Put key:"a"', token=token) == ENDED, token)
    for token in login(client, "root", "r"), web_token(key, {"username": "root", "iat": int(time.time())}):
        do(client, 'KV/Put key:"a"', token=token)


@test
def auth_enable_ends_web_tokens(story):
    expect_web_tokens_to_end(story, "Auth/AuthEnable")


@test
def auth_enable_after_disable_ends_web_tokens(story):
    expect_web_tokens_to_end(story, "Auth/AuthDisable", "Auth/AuthEnable")


@test
def a_malformed_claim_invalidates_a_web_token(story):
    client, key = jwt_server(story)
    for claim in ("nbf", "exp", "iat", "revision"):
        for value in ("9999999999", None, True, [1], -1, 1e30):
            said = ask(client, 'KV/Range key:"a"', token=web_token(key, {"username": "root", claim: value}))
            expect(said == ENDED, claim, value, said)


@test
def a_web_token_expires_on_open_streams(story):
    client, key = jwt_server(story)
    token = web_token(key, {"username": "root", "exp": int(time.time() + patient(4))})
    pipeline, watch = Pipeline(client, token=token), stream(client, WATCH_ALL, token=token)
    expect(code_of(pipeline, get(1, "a")) == 0 and next(watch).created)
    wait_until(lambda: code_of(pipeline, get(1, "a")) == UNAUTHENTICATED, 30, "the expiry")
    do(client, 'root:r@KV/Put key:"a"')
    failure_of(lambda: next(watch))


# ---- Input and load -----------------------------------------------------------------------------


@test
def a_pipeline_has_the_limits_and_methods_of_calls(story):
    client = story.server().start().client()
    enable(client)
    pipeline, auth = Pipeline(client, token=login(client, "root", "r")), importlib.import_module("etcd.auth_pb2")
    grant = auth.AuthRoleGrantPermissionRequest(name="root", perm={"key": bytes(1_600_000)})
    for method, message, code in (
            ("RoleGrantPermission", grant, RESOURCE_EXHAUSTED),
            ("UserAdd", auth.AuthUserAddRequest(name="bob", password="b"), 0),
            ("Authenticate", auth.AuthenticateRequest(name="bob", password="b"), 0)):
        expect(code_of(pipeline, request(1, f"/etcdserverpb.Auth/{method}", message)) == code, method)


@test
def a_password_may_be_changed_by_its_hash(story):
    client = story.server().start().client()
    enable(client, *READER)
    step = 'root:r@Auth/UserChangePassword name:"ann" hashedPassword:"{}"'
    expect("invalid" in ask(client, step.format("not a hash")))
    do(client, step.format(base64.b64encode(b"$2b$04$YofrZJ.xosXH8orHAaxvjOV9sGFD7./JiyaniKMkZrZ4NrGcAnxb6").decode()))
    expect(login(client, "ann", "new"))
    failure_of(lambda: login(client, "ann", ""))


@test
def leases_are_renewed_while_responses_use_their_whole_budget(story):
    """At a follower, whose renewals come back from the leader in batches."""
    cluster = story.cluster(2, MEMORY_MB=512, **STEADY).start()
    server, = cluster.others(cluster.leader())
    client = server.client()
    client.put("large", b"x" * MIB)
    do(client, "Lease/LeaseGrant ID:1 TTL:900")
    unread = [Pipeline(server.client()) for _ in range(3)]
    for pipeline in unread:
        pipeline.send(*(get(number, "large") for number in range(50)))
        next(pipeline.stream)
        requests, renewals = keep_alive(client)
        for _ in range(300):
            requests.put(proto.etcd_lease.LeaseKeepAliveRequest(ID=1))
        requests.put(None)
        expect(len(list(renewals)) == 300)
    for pipeline in unread:
        pipeline.stream.cancel()
    expect(server.terminate() == 0)


@test
@memory_test
def millions_of_tiny_fields_take_little_memory(story):
    server = story.server(MEMORY_MB=512).start()
    process = pathlib.Path(f"/proc/{server.process.pid}")
    txn = server.client().channel.unary_unary("/etcdserverpb.KV/Txn").future(b"\x12\x00" * 1_000_000)
    expect(txn.details() == "etcdserver: too many operations in txn request")
    pipeline = Pipeline(server.client())
    pipeline.sent.put(b"\x0a\x00" * 2_000_000)
    expect(next(pipeline.stream).responses)
    pipeline.stream.cancel()
    peak_kib = int(re.search(r"VmHWM:\s*(\d+)", (process / "status").read_text())[1])
    expect(not story.measures_memory or peak_kib < 128 * 1024, peak_kib)
    expect(server.terminate() == 0)


if __name__ == "__main__":
    main()

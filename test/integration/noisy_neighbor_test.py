#!/usr/bin/env python3
"""No client costs another its lease, its connection or its turn. `make noisy` has all cases."""
import contextlib
import http.client
import json
import select
import socket
import time

import websocket
from support import bulk, expect, main, memory_test, noise, test
from support.cluster import STEADY
from support.neighborhood import Neighborhood
from support.pipeline import Pipeline, put
from support.proto import etcd_kv, etcd_lock, etcd_watch
from support.story import IS_INSTRUMENTED, allow_files, patient, wait_until

DATA, HEADERS, WINDOW_UPDATE = 0, 1, 8
END_STREAM, END_HEADERS = 1, 4
HELLO = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])


def frame(kind, flags, stream, payload):
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


def begin_call(stream, path="/phalanx.v1.KVService/Put", *more):
    fields = (":method", "POST", ":scheme", "http", ":path", path, ":authority", "a",
              "content-type", "application/grpc", "te", "trailers", *more)
    return frame(HEADERS, END_HEADERS, stream, b"".join(
        b"\0" * (index % 2 == 0) + bytes([len(text)]) + text.encode() for index, text in enumerate(fields)))


def call_with_deadline(connection, path, request, timeout):
    """Unlike a gRPC library, this client never cancels."""
    message = request.SerializeToString()
    connection.sendall(begin_call(1, path, "grpc-timeout", timeout) +
                       frame(DATA, END_STREAM, 1, len(message).to_bytes(5, "big") + message))


def read_to_the_trailers(connection):
    """Opens the windows, and returns how many bytes of messages came."""
    connection.sendall(b"".join(frame(WINDOW_UPDATE, 0, stream, (2 << 20).to_bytes(4, "big")) for stream in (0, 1)))
    frames, received = connection.makefile("rb"), 0
    while (head := frames.read(9))[3:5] != bytes([HEADERS, END_HEADERS | END_STREAM]):
        received += len(frames.read(int.from_bytes(head[:3], "big"))) * (head[3] == DATA)
    return received


def is_closed(connection):
    poll = select.poll()
    poll.register(connection, select.POLLRDHUP)
    return bool(poll.poll(0))


def admission(node, metric, name):
    return node.metric(f'phalanx_admission_{metric}{{class="{name}"}}')


def connect(story, node):
    host, port = node.address.split(":")
    connection = socket.create_connection((host, int(port)), timeout=patient(10))
    story.at_end(connection.close)
    with contextlib.suppress(OSError):  # it may be refused
        connection.sendall(HELLO)
    return connection


@memory_test
def bulk_writers_cost_nobody_a_forwarded_lease(story):
    place = Neighborhood(story, 2, 128)
    outcomes = place.expect_undisturbed(("unary", "put"), ("leader", "follower"), clients=48)
    expect(not any("RST_STREAM" in outcome or "Socket closed" in outcome for outcome in outcomes), outcomes)
    expect(admission(place.leader, "wait_seconds_total", "bulk_requests") > 0)
    wait_until(lambda: admission(place.leader, "used_bytes", "bulk_requests") == 0, 20, "free memory")


@memory_test
def watchers_that_stop_reading_cost_nobody_a_connection(story):
    place = Neighborhood(story, 1, 128)
    place.expect_undisturbed(("stream", "stall"), ("leader", "leader"), clients=100)


@test
def senders_that_stall_keep_nobody_waiting(story):
    """Waiting for them would take three seconds, after which they are refused."""
    server = story.server(MEMORY_MB=128, GRPC_THREADS=1, **STEADY).start()
    client = server.client()
    client.put("small", "v")
    connect(story, server).sendall(b"".join(map(begin_call, range(1, 400, 2))))
    wait_until(lambda: admission(server, "used_bytes", "bulk_requests") > 6 << 20, 20, "a full class")
    client.put("small", "v")
    expect(admission(server, "refused_total", "waiting_requests") < 100)


@memory_test
def an_http_list_is_never_in_memory_as_a_whole(story):
    keys = 200_000
    place = Neighborhood(story, 1, 64)
    noise.fill(place.leader.client(), keys)
    with place.watched(), contextlib.closing(http.client.HTTPConnection(place.leader.address)) as connection:
        connection.request("POST", "/v3/kv/range", json.dumps({"key": "ay8=", "range_end": "azA="}))
        listed = json.load(connection.getresponse())
    expect(len(listed["kvs"]) == int(listed["count"]) == keys)
    expect(IS_INSTRUMENTED or place.peak_mb < 48, place.peak_mb, "MB")
    page = websocket.create_connection(f"ws://{place.leader.address}/v3/kv/range", patient(30),
                                       http_no_proxy=["*"], skip_utf8_validation=True)
    story.at_end(page.shutdown)
    page.send(json.dumps({"key": "ay8=", "range_end": "azA=", "limit": 10_000}))
    expect(json.loads(page.recv())["kvs"] == listed["kvs"][:10_000])


@test
def a_deadline_does_not_truncate_a_response(story):
    """Clients report trailers in the middle of a message as an unexpected EOF."""
    server = story.server().start()
    server.client().put("large", bytes(1 << 20))
    unary, stream = connect(story, server), connect(story, server)
    began = time.monotonic()
    call_with_deadline(unary, "/etcdserverpb.KV/Range", etcd_kv.RangeRequest(key=b"large"), "1S")
    call_with_deadline(stream, "/etcdserverpb.Watch/Watch",
                       etcd_watch.WatchRequest(create_request={"key": b"large", "start_revision": 1}), "1S")
    time.sleep(1.3)
    received = read_to_the_trailers(stream)
    was_stalled = time.monotonic() - began > 4  # then the server gives up on the stream's client
    expect(received < 100 or received > 1 << 20 or was_stalled, "the trailers followed", received, "bytes")
    received = read_to_the_trailers(unary)
    expect(received == 0 or received > 1 << 20, "the trailers followed", received, "bytes")


@test
def streams_and_locks_end_at_their_deadline_although_their_clients_are_frozen(story):
    server = story.server().start()
    client = server.client()
    server.put("large", bytes(1 << 20))
    holder, waiter = (bulk.call(client, "LeaseGrant", TTL=600).ID for _ in range(2))
    client.call("v3lockpb.Lock/Lock", etcd_lock.LockRequest(name=b"lock", lease=holder), etcd_lock.LockResponse)
    call_with_deadline(connect(story, server), "/etcdserverpb.Watch/Watch",
                       etcd_watch.WatchRequest(create_request={"key": b"large", "start_revision": 1}), "500m")
    lock = connect(story, server)
    call_with_deadline(lock, "/v3lockpb.Lock/Lock", etcd_lock.LockRequest(name=b"lock", lease=waiter), "500m")
    expect(read_to_the_trailers(lock) == 0)
    wait_until(lambda: bulk.call(client, "Range", key=b"lock/", range_end=b"lock0").count == 1, 20, "an empty queue")
    wait_until(lambda: admission(server, "used_bytes", "streams") == 0, 20, "the end of the watch")


@test
def pipelines_that_were_silent_wait_for_their_turn(story):
    place = Neighborhood(story, 2, 64)
    server, follower = place.leader, place.node("follower")
    pipelines = [Pipeline(server.client()) for _ in range(10)]
    for pipeline in pipelines:
        pipeline.send(put(1, "small", b"v"))
        pipeline.take(1)
    follower.pause()  # so that nothing is committed while they arrive
    for pipeline in pipelines:
        pipeline.send(put(2, "large", bytes(1_000_000)))
    time.sleep(0.5)
    follower.resume()
    errors = [pipeline.take(1)[2].detail for pipeline in pipelines]
    expect(not any(errors), errors)
    for pipeline in pipelines:
        pipeline.end()
    for name in ("stream_messages", "bulk_requests"):
        wait_until(lambda name=name: admission(server, "used_bytes", name) == 0, 20, "free memory")


@test
def connections_are_limited_by_their_memory_and_the_limit_is_reported(story):
    allow_files(4096)
    server = story.server(MEMORY_MB=64).start()
    early = server.client()
    early.put("early", "bird")
    limit = int(server.metric("phalanx_connections_limit"))
    expect(limit > 10_000 * 64 / 512, limit)
    connections = [connect(story, server) for _ in range(limit - 10)]
    wait_until(lambda: server.metric("phalanx_connections_open") >= limit - 10, 20, "all connections")
    expect(not any(map(is_closed, connections)), "a connection below the limit was closed")
    connections += [connect(story, server) for _ in range(20)]
    server.wait_for_log(f"connections.* connections_max={limit}")
    bulk.call(early, "Put", key=b"early", value=b"still")
    for connection in connections:
        connection.close()
    wait_until(lambda: server.metric("phalanx_connections_open") < 10, 20, "that their memory is free")


@test
def a_call_that_seems_expired_on_arrival_is_left_to_the_clients_clock(story):
    """While gRPC sends others' large responses, its cached time lags, and so do the deadlines of new calls."""
    host, port = story.server().start().address.split(":")
    message = etcd_kv.PutRequest(key=b"k").SerializeToString()
    with socket.create_connection((host, int(port)), timeout=patient(30)) as connection:
        connection.sendall(HELLO + begin_call(1, "/etcdserverpb.KV/Put", "grpc-timeout", "500m"))
        time.sleep(1.5)  # gRPC 1.83 itself ends a call that expires before the server accepts it
        began = time.monotonic()
        connection.sendall(frame(DATA, END_STREAM, 1, len(message).to_bytes(5, "big") + message))
        expect(read_to_the_trailers(connection) == 0)
        expect(time.monotonic() - began >= 0.2, "the timeout came at once")


if __name__ == "__main__":
    main()

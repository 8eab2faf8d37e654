#!/usr/bin/env python3
"""A client that makes progress waits, and never fails. `make noisy` has larger bursts under real memory limits."""
import base64
import collections
import contextlib
import http.client
import json
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
from support import bulk, expect, main, memory_test, test
from support.client import CallFailed, Client
from support.neighborhood import Neighborhood, anonymous_mb
from support.pipeline import Pipeline, get, put, request
from support.proto import etcd_kv
from support.story import IS_INSTRUMENTED, NotApplicable, patient, wait_until

VALUE = bytes(1_000_000)


def begin(client, method, **fields):
    request = getattr(etcd_kv, method + "Request")(**fields)
    stub = client.channel.unary_unary(f"/etcdserverpb.KV/{method}")
    return stub.future(request.SerializeToString(), timeout=patient(60))


def expect_served(calls):
    failures = collections.Counter(call.details() for call in calls if call.exception())
    expect(not failures, failures)


def admission(node, metric, name):
    return node.metric(f'phalanx_admission_{metric}{{class="{name}"}}')


class SlowLink:
    """Each client's connection carries `bytes_per_s` in both directions, until `is_fast` is set."""

    def __init__(self, story, node, bytes_per_s, pieces_per_s=20):
        self.story, self.node = story, node
        self.bytes_per_s, self.piece_bytes = bytes_per_s, bytes_per_s // pieces_per_s
        self.is_fast = threading.Event()
        story.at_end(self.is_fast.set)

    def _carry(self, source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20 if self.is_fast.is_set() else self.piece_bytes):
                target.sendall(data)
                self.is_fast.wait(len(data) / self.bytes_per_s)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_WR)  # or a closed connection would look like a slow one

    def _serve(self, listener):
        host, port = self.node.address.split(":")
        with listener, listener.accept()[0] as near, socket.socket() as far:
            far.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
            far.connect((host, int(port)))
            threading.Thread(target=self._carry, args=(far, near), daemon=True).start()
            self._carry(near, far)

    def address(self):
        """It accepts one connection."""
        listener = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self._serve, args=(listener,), daemon=True).start()
        return f"127.0.0.1:{listener.getsockname()[1]}"

    def client(self):
        client = Client(self.address())
        self.story.at_end(client.close)
        return client


def pausable_pair(story, memory_mb):
    """A busy client needs long to send its requests, and the leader must not step down meanwhile."""
    return Neighborhood(story, 2, memory_mb, ELECTION=120)


@contextlib.contextmanager
def without_commits(place):
    """Requests pile up on the leader of two nodes meanwhile, however fast the disk is."""
    place.node("follower").pause()
    yield
    place.node("follower").resume()


@test
def large_puts_wait_for_the_log_on_a_large_node(story):
    place = pausable_pair(story, 8192)
    client = place.leader.client()
    with without_commits(place):
        calls = [begin(client, "Put", key=bulk.key(number), value=VALUE) for number in range(80)]
        time.sleep(1.5)
    expect_served(calls)


@test
def many_pipelines_wait_for_each_other(story):
    place = pausable_pair(story, 8192)
    pipelines = [Pipeline(place.leader.client()) for _ in range(16)]
    requests = [put(number, "key", b"x") for number in range(2000)]
    with without_commits(place):
        for pipeline in pipelines:
            pipeline.send(*requests)
        time.sleep(1)
    details = collections.Counter(each.detail for pipeline in pipelines for each in pipeline.take(2000).values())
    expect(set(details) == {""}, details)


@memory_test
def slow_senders_are_served_and_only_one_below_the_minimal_rate_is_refused(story):
    """The bulk lane holds 4 of these puts, and 11 fill waiting_requests. With over 14 in that class, the server may
    refuse some once they all arrive and its memory is low."""
    server = story.server(MEMORY_MB=64, GRPC_THREADS=1).start()
    slow, too_slow = SlowLink(story, server, 100_000), SlowLink(story, server, 2000)
    refused = begin(too_slow.client(), "Put", key=b"refused", value=VALUE)
    wait_until(lambda: admission(server, "used_bytes", "small_requests"), 20, "its admission")
    calls = [begin(slow.client(), "Put", key=b"served", value=VALUE) for _ in range(17)]
    time.sleep(5)  # longer than a client may stall
    expect(refused.exception() and CallFailed("Put", refused).is_not_applied, refused.code())
    server.client().put("small", "v")
    expect(not all(call.done() for call in calls), "a small put waited for the slow ones")
    slow.is_fast.set()
    expect_served(calls)


@memory_test
def a_sender_may_stall_while_memory_is_free(story):
    server = story.server(MEMORY_MB=8192, GRPC_THREADS=1).start()
    link = SlowLink(story, server, 2000)
    calls = [begin(link.client(), "Put", key=b"served", value=VALUE) for _ in range(120)]
    time.sleep(6)  # longer than a client may stall when memory is short
    link.is_fast.set()
    expect_served(calls)


@memory_test
def a_fast_client_passes_slow_senders_also_after_a_large_put(story):
    server = story.server(MEMORY_MB=64).start()
    slow, client = SlowLink(story, server, 30_000), server.client()
    client.put("large", bytes(100_000))
    uploads = [begin(slow.client(), "Put", key=b"slow", value=VALUE) for _ in range(24)]
    wait_until(lambda: admission(server, "used_bytes", "waiting_requests") > 4 << 20, 20, "the slow senders")
    for value in b"small", bytes(100_000), b"small":
        expect_served([begin(client, "Put", key=b"fast", value=value)])
        expect(not any(upload.done() for upload in uploads), "a put waited for the slow ones, or displaced one")


@memory_test
def a_crowd_of_slow_senders_is_charged_in_full_also_after_small_puts(story):
    """Those that stayed in the gate at the charge of a small put would all be written at once."""
    server = story.server(MEMORY_MB=128, GRPC_THREADS=1).start()
    slow = SlowLink(story, server, 30_000)
    clients = [slow.client() for _ in range(60)]
    expect_served([begin(client, "Put", key=b"small") for client in clients])
    uploads = [begin(client, "Put", key=b"slow", value=VALUE) for client in clients]
    wait_until(lambda: admission(server, "used_bytes", "waiting_requests") > 50 << 20, 20, "their charge")
    expect(not any(upload.done() for upload in uploads), "an upload was refused")


def server_for_slow_readers(story, memory_mb, value_count, **settings):
    """A ping waits behind a slow response, so the default keepalive timeout could end a read after 40 s."""
    server = story.server(MEMORY_MB=memory_mb, GRPC_KEEPALIVE_TIMEOUT_MS=600_000, **settings).start()
    for number in range(value_count):
        server.put(bulk.key(number), VALUE)
    return server


@memory_test
def a_slow_reader_keeps_its_list_while_another_waits(story):
    server = server_for_slow_readers(story, memory_mb=64, value_count=20)
    slow = SlowLink(story, server, 300_000)
    calls = [begin(slow.client(), "Range", **bulk.PREFIX) for _ in range(2)]
    wait_until(lambda: admission(server, "used_bytes", "lists"), 20, "the first response")
    time.sleep(5)  # longer than a client may stall
    slow.is_fast.set()
    expect_served(calls)
    expect(admission(server, "wait_seconds_total", "lists") > 0)


@memory_test
def a_get_passes_slow_readers_of_pages(story):
    server = server_for_slow_readers(story, memory_mb=128, value_count=7)
    slow, client = SlowLink(story, server, 100_000), server.client()
    reads = [begin(slow.client(), "Range", **bulk.PREFIX) for _ in range(8)]
    wait_until(lambda: admission(server, "used_bytes", "pages") > 32 << 20, 20, "a full class")
    for number in range(7):
        expect(bulk.call(client, "Range", key=bulk.key(number)).kvs[0].value == VALUE)
    expect(admission(server, "wait_seconds_total", "pages") == 0, "a get waited for the slow readers")
    slow.is_fast.set()
    expect_served(reads)
    wait_until(lambda: admission(server, "used_bytes", "responses") == 0, 20, "free memory")


@memory_test
def slow_readers_of_pages_do_not_wait_for_each_other_on_a_large_node(story):
    server = server_for_slow_readers(story, memory_mb=8192, value_count=7)
    # With more pieces, a busy machine reads so slowly that the server's TCP timeout ends the connections.
    slow = SlowLink(story, server, 20_000, pieces_per_s=1)
    reads = [begin(slow.client(), "Range", **bulk.PREFIX) for _ in range(45)]
    wait_until(lambda: admission(server, "used_bytes", "pages") >= 45 * 7 * len(VALUE), 20, "all responses")
    slow.is_fast.set()
    expect_served(reads)


def json_range(address, **keys):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=patient(20))) as connection:
        body = {name: base64.b64encode(key).decode() for name, key in keys.items()}
        connection.request("POST", "/v3/kv/range", json.dumps(body))
        return json.load(connection.getresponse())["kvs"]


@memory_test
def a_json_get_passes_slow_json_readers(story):
    server = server_for_slow_readers(story, memory_mb=256, value_count=4)
    server.put("medium", bytes(300_000))
    slow, pool = SlowLink(story, server, 50_000), ThreadPoolExecutor(7)
    reads = [pool.submit(json_range, slow.address(), **bulk.PREFIX) for _ in range(7)]
    wait_until(lambda: admission(server, "used_bytes", "http_pages") > 24 << 20 and
               admission(server, "used_bytes", "lists") > 0, 20, "a full class, and responses that wait for it")
    for _ in range(5):
        expect(len(json_range(server.address, key=b"medium")) == 1)
    expect(admission(server, "wait_seconds_total", "http_pages") == 0, "a get waited for the slow readers")
    slow.is_fast.set()
    expect(all(len(read.result()) == 4 for read in reads))


@memory_test
def writes_wait_for_the_memory_of_their_responses(story):
    server = server_for_slow_readers(story, memory_mb=64, value_count=60)
    slow = SlowLink(story, server, 300_000)
    client = slow.client()
    calls = [begin(client, "DeleteRange", key=bulk.key(number), prev_kv=True) for number in range(60)]
    time.sleep(6)  # longer than other writes may wait
    server.put("small", "v")
    slow.is_fast.set()
    expect_served(calls)
    expect(all(VALUE in call.result() for call in calls))
    wait_until(lambda: admission(server, "used_bytes", "write_responses") == 0, 20, "free memory")


def with_slow_readers(story, reader_count, megabytes, name, **settings):
    """Starts a server, and fills its class of responses `name`."""
    server = server_for_slow_readers(story, memory_mb=128, value_count=megabytes, **settings)
    # With more pieces, the link falls behind a busy client, and the server could evict its readers as stalled.
    slow = SlowLink(story, server, 100_000, pieces_per_s=2)
    reads = [begin(slow.client(), "Range", **bulk.PREFIX) for _ in range(reader_count)]
    wait_until(lambda: admission(server, "used_bytes", name) > 32 << 20, 20, "a full class")
    return server, slow, reads


def begin_writes(server, count, response_mb, value_bytes=50_000):
    """Each of these writes reserves memory for the response of a branch that it does not take."""
    client, write = server.client(), {"request_put": {"key": b"written", "value": bytes(value_bytes)}}
    return [begin(client, "Txn", success=[write], failure=[{"request_range": {**bulk.PREFIX, "limit": response_mb}}])
            for _ in range(count)]


@memory_test
def slow_readers_do_not_delay_writes_that_return_a_value(story):
    """The number of writes is for the memory of one gate. Further gRPC threads would each get a part of it."""
    for reader_count, megabytes, name in ((2, 40, "lists"), (8, 7, "pages")):
        server, _, _ = with_slow_readers(story, reader_count, megabytes, name, GRPC_THREADS=1)
        expect_served(begin_writes(server, 250, 1))
        expect(admission(server, "wait_seconds_total", name) == 0, "the writes waited for", name)


def expect_others_to_pass(server, slow, reads, waiting, name):
    wait_until(lambda: admission(server, "used_bytes", "bulk_requests") +
               admission(server, "used_bytes", "waiting_requests") > 6 << 20 or waiting[-1].done(), 20, "a full gate")
    waited_s = admission(server, "wait_seconds_total", name)
    bulk.call(server.client(), "Put", key=b"small")
    bulk.call(server.client(), "Put", key=b"large", value=VALUE)
    expect(admission(server, "wait_seconds_total", name) == waited_s, "a put waited for the slow readers")
    slow.is_fast.set()
    expect_served([*reads, *waiting])
    wait_until(lambda: admission(server, "used_bytes", "waiting_requests") == 0, 20, "free memory")


@memory_test
def writes_that_wait_for_slow_readers_let_other_requests_pass(story):
    """The gate holds 195 of these writes, so more would block the other requests if they stayed there. The class
    waiting_requests holds 236, because it counts each twice. Beyond that, a write may be refused."""
    server, slow, reads = with_slow_readers(story, 1, 44, "lists", GRPC_THREADS=1)
    expect_others_to_pass(server, slow, reads, begin_writes(server, 210, 6), "lists")


@memory_test
def reads_that_wait_for_slow_readers_let_other_requests_pass(story):
    server, slow, reads = with_slow_readers(story, 8, 7, "pages")
    client, compare = server.client(), {"key": b"absent", "target": "VALUE", "value": bytes(60_000)}
    txns = [begin(client, "Txn", compare=[compare], failure=[{"request_range": {**bulk.PREFIX, "limit": 3}}])
            for _ in range(170)]
    expect_others_to_pass(server, slow, reads, txns, "pages")


def expect_some_refused_and_the_rest_applied(server, writes):
    failures = [CallFailed("Txn", call) for call in writes if call.exception()]
    expect(failures, "a write was served before any was refused")
    expect(all(each.code == grpc.StatusCode.RESOURCE_EXHAUSTED and each.is_not_applied for each in failures),
           set(map(str, failures)))
    expect(bulk.call(server.client(), "Range", key=b"written").kvs[0].version == len(writes) - len(failures))


@memory_test
def writes_that_cannot_wait_in_memory_for_slow_readers_are_not_applied(story):
    """Up to 300 of these writes can wait while the server's memory is low, and about 400 otherwise."""
    server, slow, reads = with_slow_readers(story, 1, 44, "lists")
    writes = []
    while len(writes) < 550 and not any(call.done() for call in writes):
        writes += begin_writes(server, 110, 6)
        time.sleep(1)  # longer than a write waits before it moves to waiting_requests, or is refused
    wait_until(lambda: any(call.done() for call in writes), 20, "a refusal")
    reads.append(begin(server.client(), "Range", **bulk.PREFIX, limit=30))  # a tiny request still waits
    time.sleep(2)
    expect(admission(server, "used_bytes", "waiting_requests") < 24 << 20)
    bulk.call(server.client(), "Put", key=b"small")
    slow.is_fast.set()
    expect_served(reads)
    expect_some_refused_and_the_rest_applied(server, writes)


@memory_test
def a_waiting_request_does_not_keep_the_rest_of_its_pipeline_message(story):
    server, slow, _ = with_slow_readers(story, 1, 44, "lists")
    pipeline, count = Pipeline(server.client()), 120
    waiting = etcd_kv.TxnRequest(success=[{"request_put": {"key": b"written", "value": bytes(100)}}],
                                 failure=[{"request_range": bulk.PREFIX}])
    for number in range(count):
        pipeline.send(put(number, "large", VALUE), request(count + number, "/etcdserverpb.KV/Txn", waiting))
        expect(pipeline.take(1)[number].code == 0)
    expect(IS_INSTRUMENTED or anonymous_mb(server) < 128, anonymous_mb(server), "MB")
    slow.is_fast.set()
    expect(all(response.code == 0 for response in pipeline.take(count).values()))


@test
def an_unread_pipeline_does_not_delay_the_reads_of_its_connection(story):
    server = story.server(MEMORY_MB=512).start()
    server.put("large", VALUE)
    client = server.client()
    pipeline = Pipeline(client)
    pipeline.send(*(get(number, "large") for number in range(40)))
    wait_until(lambda: admission(server, "used_bytes", "pages") > 8 << 20, 20, "unread pages")

    def is_prompt():
        """A read that yields to those pages takes a second."""
        began = time.monotonic()
        expect_served([begin(client, "Range", key=b"large")])
        return time.monotonic() - began < 0.9

    wait_until(is_prompt, 10, "a prompt get")
    pipeline.take(40)


@memory_test
def requests_that_cannot_wait_in_memory_are_refused_one_by_one(story):
    """About 100 of these writes fill waiting_requests and the bulk lane. The others queue until memory is low."""
    if IS_INSTRUMENTED:
        raise NotApplicable("the server does not measure its memory under a sanitizer")
    server, slow, reads = with_slow_readers(story, 1, 44, "lists")
    writes = begin_writes(server, 600, 6, value_bytes=200_000)
    wait_until(lambda: any(call.done() for call in writes), 20, "a refusal")
    slow.is_fast.set()
    expect_served(reads)
    expect_some_refused_and_the_rest_applied(server, writes)


if __name__ == "__main__":
    main()

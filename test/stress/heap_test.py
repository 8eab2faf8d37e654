#!/usr/bin/env python3
"""Compares a node's heap with its ledger.

`make heap-sweep` also puts heavy loads on every method that reflection lists, and prints those that leave much memory
uncharged. HEAP_ONLY is a regular expression that selects loads such as "/etcdserverpb.KV/Txn http many", and
prints their results."""

import contextlib
import dataclasses
import itertools
import os
import pathlib
import re
import shutil
import socket
import ssl
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

import support.proto  # noqa: F401 - configures gRPC before its first import
from support import bulk, expect, main, test
from support.story import allow_files, long_test, patient, wait_until
from support.tls import Authority

# isort: split
import loads
from heap import MIB, ProbedServer
from schema import read_methods
from sockets import Grpc, Http

MEMORY_MB = 128

# The sweep reports a load under which the heap exceeds the ledger by more than this.
UNCHARGED_MIB_MAX = 64

IS_FULL = "PHALANX_ROUNDS" in os.environ
ONLY = os.environ.get("HEAP_ONLY", "")
KEYS = 400_000 if IS_FULL else 200_000
CALLS, BYTES = 4000, 96 * MIB

# These writes also run on a slow disk, where most of their requests have to wait.
QUEUED_WRITES = r"/(Put|Delete\w*|Txn) \w+ (success.request_(put|delete_range).)?(key|value) of .*unread$"
SYNC_DELAY_MS = 100

CONNECTIONS = 4
# Calls that gRPC has read and not yet handed over are left to the memory guard, which hostile_test.py floods.
# So each connection opens this many, and then waits until the server has accepted them.
WAVE_CALLS = 50
HTTP_CONNECTIONS = 1000


# ---- Running one load

def connect(address, method, transport, load):
    calls = load.calls()
    if transport == "http":
        return [Http(address, method, call, load.metadata, load.is_reading) for call in calls[:HTTP_CONNECTIONS]]
    if transport == "pipeline":
        method = dataclasses.replace(method, path=loads.PIPELINE, has_request_stream=True)
    return [Grpc(address, method, calls[at::CONNECTIONS], load.metadata, load.is_reading)
            for at in range(min(CONNECTIONS, len(calls)))]


def exchange(node, connections):
    """Until the calls have ended, or nothing moves, or the node has worked enough: in all, or since the last request.

    That is CPU time, so that a busy machine runs the same load."""
    linger_s = 0.5
    last_end = node.cpu_s() + 5
    end = node.cpu_s() + linger_s
    idle_turns = 0
    while idle_turns < 3 and node.cpu_s() < end:  # noqa: PLR2004
        connections = [connection for connection in connections if connection.open_calls]
        if not connections:
            return
        if any(connection.may_open < WAVE_CALLS for connection in connections) and not node.is_working("grpc"):
            for connection in connections:
                connection.may_open = WAVE_CALLS
        has_sent = sum(connection.send() for connection in connections)
        has_received = sum(connection.receive() for connection in connections)
        if has_sent:
            end = min(node.cpu_s() + linger_s, last_end)
        if has_sent or has_received:
            idle_turns = 0
        else:
            time.sleep(0.002)
            idle_turns = 0 if node.is_working() else idle_turns + 1


def run(node, method, transport, load):
    """Returns whether the heap has exceeded a bound."""
    node.reset()
    before = node.ledger()
    connections = connect(node.server.address, method, transport, load)
    node.delay_syncs(load.sync_delay_ms)
    exchange(node, connections)
    node.delay_syncs(0)
    for connection in connections:
        connection.close()
    # Its threads also pause between slow writes, whose memory would then count for the next load.
    wait_until(lambda: not node.is_working() and (node.ledger() < before + 1 or not node.charged(only="calls")),
               120, "that the node is idle")
    expect(node.server.is_running(), "the node has ended")
    return node.uncharged() > UNCHARGED_MIB_MAX or node.peak() > MEMORY_MB


def named_loads(method, transport, count, total_bytes):
    for load in loads.loads(method, transport, count, total_bytes):
        name = f"{method.path} {transport} {load.name}"
        yield name, load
        if re.search(QUEUED_WRITES, name):
            yield f"{name}, slow disk", dataclasses.replace(load, sync_delay_ms=SYNC_DELAY_MS)


def choose(method):
    is_unary = not method.has_request_stream and not method.has_response_stream
    for transport, is_served in (("grpc", True), ("pipeline", is_unary), ("http", method.route)):
        for name, load in named_loads(method, transport, CALLS, BYTES) if is_served else ():
            if re.search(ONLY, name):
                yield name, transport, load


# ---- Tests

def expect_whole_lists(client, methods):
    def call(path, **fields):
        method = methods["/etcdserverpb." + path]
        return client.call(method.path[1:], method.request(**fields), method.response)
    lease = call("Lease/LeaseTimeToLive", ID=loads.LEASE, keys=True)
    expect(0 < lease.TTL <= lease.grantedTTL and lease.keys == [bulk.key(number) for number in range(KEYS)])
    expect([lease.ID for lease in call("Lease/LeaseLeases").leases] == list(loads.lease_ids(KEYS)))
    expect(call("Auth/UserList").users == call("Auth/RoleList").roles == [*loads.names(KEYS), "large"])


def filled_node(story):
    node = ProbedServer(story, MEMORY_MB=MEMORY_MB, BCRYPT_COST=4)
    client = node.server.wait_until_ready().client()
    methods = read_methods(client)
    wait_until(node.agrees_with_metrics, 10, "that the probe reads the same ledger as /metrics")
    loads.fill(client, methods, KEYS)
    return node, methods


@test
def a_small_node_lists_all_of_many_leases_users_and_roles(story):
    node, methods = filled_node(story)
    expect_whole_lists(node.server.client(), methods)
    wait_until(lambda: node.charged(but="leases") < 1, 20, "that the ledger gets everything back")


@long_test
def the_sweep_reports_uncharged_memory_and_the_ledger_gets_everything_back(story):
    """Each method gets a fresh node, so that it is not blamed for what earlier loads have stored."""
    allow_files(4096)
    for method in read_methods(story.server().start().client()).values():
        if not any(choose(method)):
            expect(ONLY, "no load for", method.path)
            continue
        node, _ = filled_node(story)
        for name, transport, load in choose(method):
            if run(node, method, transport, load) or ONLY:
                story.say(f"{node.uncharged():.0f} MiB uncharged, {node.peak():.0f} MiB of heap: {name}")
        wait_until(lambda node=node: node.charged(but="leases") < 1, 20, "that the ledger gets everything back")
        node.server.kill()
        shutil.rmtree(node.server.data_dir)


@test
def the_requests_of_unread_pipelines_are_charged_and_evicted(story):
    node = ProbedServer(story, MEMORY_MB=MEMORY_MB)
    client = node.server.wait_until_ready().client()
    method = read_methods(client)[loads.PIPELINE]
    client.put("a", bytes(600))
    get = method.request(requests=[{"method": "/phalanx.v1.KVService/Get", "message": b"\n\1a"}]).SerializeToString()
    message = get * (loads.LARGEST // len(get))
    connections = []

    def has_evicted():
        charged = node.charged(only="stream_messages")
        connections.append(Grpc(node.server.address, method, [[message]], (), is_reading=False))
        story.at_end(connections[-1].close)
        wait_until(lambda: exchange(node, connections) or has_ended() or node.charged(only="stream_messages") > charged,
                   20, "that the message is charged")
        time.sleep(0.5)  # the earlier ones stall meanwhile
        return has_ended()

    def has_ended():
        return not all(connection.open_calls for connection in connections)

    expect(any(has_evicted() for _ in range(25)), "no stream was evicted")
    has_evicted()  # one more, which finds free memory and stays
    wait_until(lambda: exchange(node, connections) or node.charged(only="stream_messages") * MIB ==
               len(message) * sum(bool(connection.open_calls) for connection in connections) > 0,
               20, "that exactly the messages of the open streams are charged")


def visit(port, request, version=None, protocols=()):
    with contextlib.ExitStack() as stack:
        connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), patient(20)))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if version:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, version
            context.options |= ssl.OP_NO_TICKET  # like curl, so that a server would keep the session
            context.set_alpn_protocols(protocols)
            connection = stack.enter_context(context.wrap_socket(connection))
        connection.sendall(request)
        expect(connection.recv(1), "no response")
        while b"Connection: close" in request and connection.recv(4096):
            pass  # OpenSSL caches a session only after an orderly close


@test
def closed_connections_leave_nothing_in_the_tables_of_libraries(story):
    """OpenSSL, gRPC, nghttp2, llhttp and civetweb each see some of them."""
    count = 3000 if IS_FULL else 100
    certificate = Authority(story.directory, "ca").issue("node", "IP:127.0.0.1")
    node = ProbedServer(story, **certificate.settings(TLS_CLIENT_AUTH="off"))
    port = int(node.server.address.rpartition(":")[2])
    get = b"GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"
    last_get = b"GET /health HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
    preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"
    ways = [(node.server.debug_port, get)] + [
        (port, request, version, protocols) for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
        for request, protocols in ((get, ["http/1.1"]), (preface, ["h2"]), (preface, ["h2", "http/1.1"]))]
    ways += [(port, last_get, ssl.TLSVersion.TLSv1_2, ["http/1.1"])] * 3  # a cached session takes only 1 KiB
    for way in ways:
        visit(*way)
    before = node.heap()
    for way, _ in itertools.product(ways, range(count)):
        visit(*way)
    wait_until(lambda: node.heap() - before < 0.25, 10, "that the heap shrinks again")  # noqa: PLR2004


if __name__ == "__main__":
    main()

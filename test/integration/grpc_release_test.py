#!/usr/bin/env python3
"""What rests on gRPC's private interfaces has its effect. docs/design/rpc.md lists them.

The differences show on the release build, which `make dist-test` runs this on."""
import contextlib
import socket
import time

from support import bulk, expect, main, test
from support.cluster import STEADY
from support.neighborhood import anonymous_mb
from support.server import with_fault
from support.story import IS_INSTRUMENTED, patient, wait_until
from support.tls import Authority


@test
def a_cluster_with_tls_serves_on_the_default_io_code(story):
    identity = Authority(story.directory, "tls").issue("node", "DNS:phalanx.test")
    cluster = story.cluster(2, GRPC_EXPERIMENTS="", **identity.settings(TLS_NAME="phalanx.test"), **STEADY)
    for node in cluster:
        node.launch()
    for node in cluster:
        wait_until(node.is_serving, 20, f"that {node.name} listens")

    def ask(node, *words):
        return story.cli(*words, "-addr", node.address, "-tls-name=phalanx.test", *identity.flags(),
                         GRPC_EXPERIMENTS="")

    first, second = cluster
    wait_until(lambda: ask(first, "put", "key", "value").status == 0, 30, "an acknowledged put")
    read = ask(second, "get", "key")
    expect(read.out == "value", read)


@test
def a_node_whose_connections_grpc_drops_ends_instead_of_reporting_ready(story):
    """gRPC closes each connection whose other end it cannot name."""
    server = story.server().launch(under=with_fault("getpeername", "error=ENOTCONN"))
    wait_until(lambda: server.is_serving() or not server.is_running(), 60, "its start or its end")
    expect(not server.is_serving(), "it serves, although no gRPC client can connect")
    expect(server.exit_status() == 1)
    expect("gRPC does not serve the connections" in server.log(), server.log())


@test
def idle_connections_do_not_keep_the_read_buffers_of_large_requests(story):
    """The requests are reads, so that only gRPC holds memory afterwards."""
    for experiments in ({}, {"GRPC_EXPERIMENTS": ""}):
        server = story.server(MEMORY_MB=64, **experiments, **STEADY).start()
        before_mb = anonymous_mb(server)
        for _ in range(64):
            client = server.client()
            for _ in range(3):
                bulk.call(client, "Txn", compare=[{"key": b"k", "target": "VALUE", "value": bytes(1_000_000)}])
        grown_mb = anonymous_mb(server) - before_mb
        expect(IS_INSTRUMENTED or grown_mb < 24, "64 idle connections hold", grown_mb, "MB with", experiments)
        expect("used too much memory" not in server.log(), "a connection was closed")
        server.kill()


@test
def a_peer_that_answers_no_ping_is_dropped_after_the_keepalive_timeout(story):
    """That takes 2 s here, and 60 s with gRPC's default."""
    settings, settings_ack = (bytes([0, 0, 0, 4, flags, 0, 0, 0, 0]) for flags in (0, 1))
    listener = socket.create_server(("127.0.0.1", 0))
    story.at_end(listener.close)
    listener.settimeout(patient(20))
    story.server(PEERS=f"silent=127.0.0.1:{listener.getsockname()[1]}", TICK_MS=100, ELECTION=20).launch()
    with listener.accept()[0] as connection:
        connection.settimeout(30)
        connection.recv(4096)
        connection.sendall(settings + settings_ack)
        began = time.monotonic()
        with contextlib.suppress(ConnectionResetError):
            while connection.recv(4096):
                expect(time.monotonic() - began < 30, "the connection is still open")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""What rests on gRPC's private interfaces has its effect. docs/design/rpc.md lists them.

The differences show on the release build, which `make dist-test` runs this on."""
from support import bulk, expect, main, test
from support.cluster import STEADY
from support.neighborhood import anonymous_mb
from support.server import with_fault
from support.story import IS_INSTRUMENTED, wait_until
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


if __name__ == "__main__":
    main()

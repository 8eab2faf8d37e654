#!/usr/bin/env python3
"""A call that has ended with a refusal has no effect. gRPC refuses some calls by itself, and may still deliver them."""
import grpc

from support import expect, http2, main, pipeline, raw_grpc, test
from support.proto import etcd_kv, etcd_lease, etcd_maintenance, kv

PUT = etcd_kv.PutRequest(key=b"key", value=b"v")
WRITES = {
    "/etcdserverpb.KV/Put": PUT,
    "/etcdserverpb.KV/Txn": etcd_kv.TxnRequest(success=[{"request_put": PUT}]),
    "/etcdserverpb.Lease/LeaseGrant": etcd_lease.LeaseGrantRequest(TTL=600),
    "/etcdserverpb.Maintenance/Defragment": etcd_maintenance.DefragmentRequest(),
    "/phalanx.v1.KVService/Put": kv.PutRequest(key=b"key", value=b"v"),
    "/phalanx.v1.KVService/Pipeline": kv.PipelineRequest(requests=[pipeline.put(1, "key", b"v")]),
}

# Changes to the headers of a call; None removes one. Some releases of gRPC accept some of these.
ODD_HEADERS = (
    {"grpc-encoding": "gzip"},
    {"grpc-encoding": "deflate"},
    {"grpc-encoding": "zstd"},
    {"grpc-timeout": "soon"},
    {"te": None},
    {":method": "GET"},
    {f"padding-{number}": "x" * 100 for number in range(130)},
    {"name-bin": "not base64!"},
)


def effects(server):
    """The writes, leases and defragmentations so far. Its own defragmentation waits for an earlier one."""
    client = server.standing_client()
    client.call("etcdserverpb.Maintenance/Defragment", etcd_maintenance.DefragmentRequest(),
                etcd_maintenance.DefragmentResponse)
    leases = client.call("etcdserverpb.Lease/LeaseLeases", etcd_lease.LeaseLeasesRequest(),
                         etcd_lease.LeaseLeasesResponse)
    return leases.header.revision, len(leases.leases), server.log().count("state defragmented")


def send_writes(story, server, changes):
    """Returns the methods that have responded with a message."""
    connections = {path: raw_grpc.Connection(story, server.address) for path in WRITES}
    for path, connection in connections.items():
        headers = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "localhost",
                   "content-type": "application/grpc", "te": "trailers", **changes}
        block = b"".join(b"\0" + http2.text(name.encode()) + http2.text(value.encode())
                         for name, value in headers.items() if value is not None)
        connection.send(http2.frame(http2.HEADERS, http2.END_HEADERS, 1, block),
                        http2.frame(http2.DATA, http2.END_STREAM, 1, http2.message(WRITES[path])))
    return [path for path, connection in connections.items() if dict(connection.responses([1]))[1] is not None]


def expect_effects_of(served, before, after):
    leases, defragmentations = (sum(path.endswith(name) for path in served) for name in ("Grant", "Defragment"))
    wanted = len(served) - leases - defragmentations, leases, defragmentations + 1
    expect(tuple(new - old for old, new in zip(before, after, strict=True)) == wanted, served, before, after)


@test
def only_the_calls_that_succeed_have_an_effect(story):
    server = story.server().start()
    for changes in ODD_HEADERS:
        story.say(f"with the header {next(iter(changes))}")
        before = effects(server)
        served = send_writes(story, server, changes)
        expect_effects_of(served, before, effects(server))


@test
def a_call_that_names_no_compression_or_only_accepts_one_is_served(story):
    server = story.server().start()
    for changes in {"grpc-encoding": "identity"}, {"grpc-accept-encoding": "gzip,deflate"}:
        before = effects(server)
        expect(send_writes(story, server, changes) == list(WRITES))
        expect_effects_of(WRITES, before, effects(server))


@test
def a_client_with_gzip_is_refused_even_if_its_message_is_too_short_to_compress(story):
    server = story.server().start()
    put = server.client().channel.unary_unary("/etcdserverpb.KV/Put")
    for _ in range(20):
        call = put.future(PUT.SerializeToString(), compression=grpc.Compression.Gzip, timeout=60)
        expect(call.code() == grpc.StatusCode.UNIMPLEMENTED, call.code(), call.details())
    expect(not server.get("key").found)


if __name__ == "__main__":
    main()

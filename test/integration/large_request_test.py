#!/usr/bin/env python3
"""REQUEST_BYTES_MAX: a value of 10 MiB is logged, replicated, watched, saved and restored."""
import base64
import json
import urllib.request

import grpc
from support import expect, main, test
from support.cluster import Cluster
from support.etcd_member import Member, bootstrap
from support.proto import etcd_kv
from support.shell import ERROR, OK, Shell, run

LIMIT = 10 << 20
PATIENT = "-timeout", "60s"


def put(node, key, value):
    Shell(node.address).ok("import", *PATIENT, stdin=key + b"\t" + value + b"\n")


def holds(node, key, value):
    return Shell(node.address).ok("get", key, *PATIENT) == value


@test
def compressed_and_oversized_messages_are_refused(story):
    server = story.server().start()
    put = server.client().channel.unary_unary("/etcdserverpb.KV/Put")
    for size, compression, code in ((1000, grpc.Compression.Gzip, grpc.StatusCode.UNIMPLEMENTED),
                                    (30 << 20, None, grpc.StatusCode.RESOURCE_EXHAUSTED)):
        message = etcd_kv.PutRequest(key=b"key", value=bytes(size)).SerializeToString()
        call = put.future(message, compression=compression, timeout=60)
        expect(call.code() == code, size, call.code(), call.details())
    expect(not server.get("key").found)


@test
def the_setting_is_the_limit(story):
    for limit, settings in (1000, {"REQUEST_BYTES_MAX": 1000}), (1536 << 10, {}):
        server = story.server(**settings).start()
        put(server, b"k", b"v" * (limit - 100))
        Shell(server.address).fails(ERROR, "import", stdin=b"k\t" + b"v" * limit + b"\n", says=["too large"])


@test
def a_follower_forwards_it_to_the_peer_listener(story):
    members = bootstrap(*(Member(story, name, max_request_bytes=LIMIT) for name in "ab"))
    for member in members:
        put(member, member.name.encode(), b"v" * (5 << 20))
    expect(all(holds(members[0], name, b"v" * (5 << 20)) for name in "ab"))


@test
def the_largest_value_reaches_every_copy(story):
    value = story.random.randbytes(LIMIT // 2 - 50).hex().encode()
    cluster = Cluster(story, 3, REQUEST_BYTES_MAX=LIMIT, MEMORY_MB=128).start()
    leader = cluster.leader()
    follower, late = (node for node in cluster if node is not leader)
    put(leader, b"k", value[:2 << 20])
    late.kill()
    put(follower, b"k", value)
    late.settings.pop("REQUEST_BYTES_MAX")
    late.start(seconds=60).wait_for_status(lambda status: status.key_value_bytes > len(value), 60)
    expect(Shell(late.address).ok("history", "k", *PATIENT).endswith(value + b"\n"))
    for node in cluster:
        node.kill()
    leader.launch()
    follower.start(seconds=60)
    expect(holds(follower, "k", value))
    put(follower, b"while one is down", value[:2 << 20])

    path, restored = str(story.directory / "a.snap"), story.directory / "restored"
    Shell(follower.address).ok("snapshot", "save", path, *PATIENT)
    expect(run("snapshot", "restore", path, "-data-dir", str(restored))[0] == OK)
    server = story.server(data_dir=restored, REQUEST_BYTES_MAX=LIMIT).start()
    expect(holds(server, "k", value))
    body = json.dumps({"key": "ag==", "value": base64.b64encode(value).decode()}).encode()
    urllib.request.urlopen(f"http://{server.address}/v3/kv/put", body, timeout=60).close()
    expect(holds(server, "j", value))


if __name__ == "__main__":
    main()

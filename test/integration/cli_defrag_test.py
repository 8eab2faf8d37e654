#!/usr/bin/env python3
"""`phalanx defrag` shrinks the members' state files, one member at a time."""
import json
from concurrent.futures import ThreadPoolExecutor

import grpc
from support import bulk, expect, main, test
from support.cluster import STEADY
from support.overwrites import copies, flushed_status
from support.shell import ERROR, UNKNOWN, Shell


@test
def shrinks_every_member_from_one_address(story):
    cluster = story.cluster(3, STATE_FLUSH_MS=50, STATE_RESERVE_MB=4, **STEADY).start()
    leader = cluster.leader()
    bulk.fill(leader.client(), 512, b"v" * 16000)
    for node in cluster:
        flushed_status(node)
    sh = Shell(cluster.others(leader)[0].address)
    sh.ok("delete", "k/", "-prefix")
    sh.ok("compact", str(sh.json("put", "kept", "value")["revision"]))
    results = [json.loads(line) for line in sh.ok("defrag", "-o", "json").splitlines()]
    expect([each["member"] for each in results] == [node.name for node in (leader, *cluster.others(leader))], results)
    expect(all(each["file_bytes"] < each["old_file_bytes"] - 6 * bulk.MIB for each in results), results)
    expect(sh.ok("get", "kept").strip() == b"value")


@test
def takes_names_and_reports_a_member_that_is_down(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    first, second = cluster.others(leader)
    sh = Shell(leader.address)
    sh.fails(3, "defrag", first.name, "nobody", says=["nobody is not a member"])
    sh.ok("defrag", second.name)
    expect([copies(node) for node in (leader, first, second)] == [0, 0, 1])
    first.kill()
    result = story.cli("defrag", "-addr", leader.address)
    expect(result.status == 4 and first.name in result.err and "was skipped" in result.err, result)
    expect([copies(node) for node in (leader, first, second)] == [1, 0, 2])


class FailingTunnel(grpc.GenericRpcHandler):
    """Forwards calls to a node, but ends each defragmentation with the status `code`."""

    def __init__(self, story, node):
        self.code = None
        self.channel = node.client().channel
        server = grpc.server(ThreadPoolExecutor(2), [self])
        self.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        story.at_end(lambda: server.stop(None))

    def service(self, details):
        def forward(request, context):
            if details.method.endswith("/Defragment"):
                context.abort(self.code, "the tunnel has failed")
            return self.channel.unary_unary(details.method)(request)

        return grpc.unary_unary_rpc_method_handler(forward)


@test
def starts_no_further_member_while_one_may_still_be_copying(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    tunnel = FailingTunnel(story, leader)
    for tunnel.code in grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.UNAVAILABLE:
        Shell(tunnel.address).fails(UNKNOWN, "defrag", says=[leader.name, "no further member was started"])
        expect([copies(node) for node in cluster.others(leader)] == [0, 0])
    tunnel.code = grpc.StatusCode.RESOURCE_EXHAUSTED  # this member has certainly stopped
    Shell(tunnel.address).fails(ERROR, "defrag", says=[leader.name])
    expect([copies(node) for node in cluster.others(leader)] == [1, 1])


@test
def needs_the_role_root(story):
    server = story.server().start()
    sh = Shell(server.address)
    sh.ok("user", "add", "ann:secret")
    sh.ok("user", "add", "root:the password")
    sh.ok("user", "grant", "root", "root")
    sh.ok("auth", "enable")
    sh.fails(1, "defrag", "-user", "ann:secret", says=["the role root"])
    sh.ok("defrag", "-user", "root:the password")
    expect(copies(server) == 1)


@test
def compact_now_discards_all_history_and_may_be_repeated(story):
    sh = Shell(story.server().start().address)
    old, newest = (sh.json("put", "key", value, "-timeout", "60s")["revision"] for value in ("old", "new"))
    for _ in range(2):
        expect(sh.json("compact", "now", "-timeout", "60s") == {"compact_revision": newest})
    sh.fails(1, "get", "key", "-rev", str(old), says=["compacted"])
    sh.fails(1, "compact", str(newest), says=["compacted"])
    expect(sh.ok("get", "key") == b"new")


if __name__ == "__main__":
    main()

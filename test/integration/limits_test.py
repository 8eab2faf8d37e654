#!/usr/bin/env python3
"""Each limit of docs/guarantees.md can be reached, gives its error, and survives a restart.

The limits on requests in progress and on sessions are constants that only unit tests reach quickly:
rpc_server_test.c and session_test.c."""

import json
import re
import threading

from support import bulk, expect, main, test
from support.client import CallFailed
from support.cluster import STEADY, Port
from support.scene import ask, stream
from support.shell import Shell
from support.story import IS_INSTRUMENTED, NotApplicable, wait_until

MIB = 1 << 20


def refusal(call, *arguments, **fields):
    try:
        call(*arguments, **fields)
    except CallFailed as failed:
        return f"{failed.code.name} {failed.detail}"
    return ""


def fill(server, value_bytes, writers=4):
    """Returns the refusals."""
    refusals = []

    def write(client, writer):
        for batch in range(writer, 100000, writers):
            count = max(1, 100000 // value_bytes)
            numbers = range(batch * count, (batch + 1) * count)
            if said := refusal(bulk.put_all, client, numbers, value=bytes(value_bytes)):
                return refusals.append(said)
        return None

    threads = [threading.Thread(target=write, args=(server.client(), i)) for i in range(writers)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return refusals


def expect_quota(server, quota_bytes, excess_bytes):
    said = refusal(server.client().put, "more", "value")
    expect(re.match("RESOURCE_EXHAUSTED .*storage quota.*phalanx du", said), said)
    status = server.wait_for_status(lambda status: status.disk_is_full and status.unflushed_bytes < 10000)
    expect(status.quota_bytes == quota_bytes < status.state_used_bytes < quota_bytes + excess_bytes, status)


def recover(server):
    keys = server.status().key_count
    revision = bulk.call(server.client(), "DeleteRange", key=bulk.key(0), range_end=bulk.key(keys // 2)).header.revision
    bulk.call(server.client(), "Compact", revision=revision, physical=True)
    wait_until(lambda: not refusal(server.client().put, "more", "value"), 60, "that puts are accepted again")


@test
def the_quota_is_exceeded_by_little_and_a_restart_adds_nothing(story):
    for value_bytes in 2100, 10000:  # the first take a whole page each
        server = story.server(STATE_MAX_MB=32, HISTORY_MINUTES=60).start()
        expect(set(fill(server, value_bytes)) == {"RESOURCE_EXHAUSTED etcdserver: mvcc: database space exceeded"})
        expect_quota(server, 32 * MIB, MIB)
        server.kill()
        fill(server.start(), value_bytes)
        expect_quota(server, 32 * MIB, 2 * MIB)
        recover(server)


@test
def limited_address_space_lowers_the_quota(story):
    if IS_INSTRUMENTED:
        raise NotApplicable("a sanitizer needs terabytes of address space")
    limited = ["env", "MALLOC_ARENA_MAX=1", "prlimit", f"--as={900 * MIB}"]
    server = story.server(HISTORY_MINUTES=60).start(under=limited)
    quota_bytes = (900 // 4 - 80) * MIB // 4 * 3
    expect("raise `ulimit -v`" in server.log(), server.log())
    fill(server, 500000)
    expect_quota(server, quota_bytes, 2 * MIB)
    expect(server.terminate() == 0)
    server.start(under=limited).wait_for_status(lambda status: status.disk_is_full, 60, "that it knows its quota")
    expect_quota(server, quota_bytes, 2 * MIB)
    recover(server)
    next(stream(server.client(), "Maintenance/Defragment"))


@test
def every_tool_names_the_quota_and_not_the_disk(story):
    cluster = story.cluster(3, STATE_MAX_MB=4, **STEADY).start()
    fill(cluster.leader(), 10000)
    sh = Shell(cluster["a"].address)

    def says_quota(*words):
        said = b"".join(sh(*words)[1:]).decode()
        return re.search("(?is)quota.*phalanx du", said) and not re.search("(?i)disk (is|full|space)", said)

    wait_until(lambda: says_quota("put", "k", "v", "-timeout", "1s"), 30, "a put that names the quota")
    wait_until(lambda: says_quota("put", "k", "v", "-ttl", "1m", "-timeout", "1s"), 30, "the same by etcd's API")
    sh.address = cluster.leader().address
    for words in ["status"], ["status", "-all"], ["health"], ["doctor"]:
        wait_until(lambda words=words: says_quota(*words), 30, words)


@test
def size_limits_are_exact_before_and_after_a_restart(story):
    server = story.server(MEMORY_MB=128).start()
    server.client().put("k" * 480, bytes(MIB))
    bulk.fill(server.client(), 66, value=bytes(MIB))
    for _ in range(2):
        client = server.client()
        for key, value, limit in ("k" * 481, "", "480"), ("k", bytes(MIB + 1), "value"):
            expect(re.match(f"INVALID_ARGUMENT .*{limit}", refusal(client.put, key, value)), len(key), len(value))
        bulk.expect_too_large(bulk.call, client, "Put", key=b"large", value=bytes(3 * MIB // 2 + 1))
        bulk.expect_too_large(bulk.call, client, "Txn", success=[{"request_range": {"key": bulk.key(0)}}] * 70)
        expect(re.match("RESOURCE_EXHAUSTED .*MEMORY_MB", refusal(bulk.call, client, "Range", **bulk.PREFIX)))
        expect(client.scan().more and sum(1 for _ in client.scan_all()) == 67)
        expect(len(client.get("k" * 480).value) == MIB)
        server.kill()
        server.start()
    bulk.call(server.client(), "Put", key=b"large", value=bytes(3 * MIB // 2 - 100))


@test
def a_full_member_list_survives_a_restart(story):
    server = story.server().start()

    def add():
        port = Port()
        story.at_end(port.end)
        return ask(server.client(), f'Cluster/MemberAdd peerURLs:"http://127.0.0.1:{port.number}" isLearner:true')

    added = 0
    while "too many members" not in (said := add()):
        expect(said.startswith("header") and added < 16, added, said)
        added += 1
    server.kill()
    server.start()
    expect("too many members" in add())
    members = json.loads(Shell(server.address).ok("members", "-o", "json"))["members"]
    expect(len(members) == added + 1 >= 15, members)
    learner = next(one for one in members if one["name"] != "node-1")
    Shell(server.address).ok("member", "remove", "id:" + learner["identity"])
    expect(add().startswith("header"))


if __name__ == "__main__":
    main()

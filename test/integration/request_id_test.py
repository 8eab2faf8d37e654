#!/usr/bin/env python3
"""A request ID belongs to one write, on every path that a write can take."""

import grpc
from support import expect, main, test
from support.client import CallFailed, insist
from support.cluster import STEADY
from support.pipeline import PUT, Pipeline, request
from support.proto import kv

ADVICE = "a different write has used this ID: send this one with a new client_id"


def expect_refusal(write):
    try:
        insist(write)
    except CallFailed as failed:
        expect(failed.code == grpc.StatusCode.INVALID_ARGUMENT and ADVICE in failed.detail, failed)
        return failed
    raise AssertionError("a write with the ID of another was acknowledged")


def expect_one_write_per_id(node, put, delete):
    """`put` and `delete` are the responses to the writes of write_with_ids()."""
    client = node.client()
    expect(insist(lambda: client.put("kept", "1", request_id=(7, 1))) == put)
    expect(insist(lambda: client.delete("gone", request_id=(7, 2))) == delete)
    expect_refusal(lambda: client.put("other", "1", request_id=(7, 1)))
    expect_refusal(lambda: client.put("kept", "1", prev_revision=77, request_id=(7, 1)))
    expect_refusal(lambda: client.delete("kept", request_id=(7, 1)))
    expect_refusal(lambda: client.put("gone", "2", request_id=(7, 2)))
    expect([(item.key, item.version) for item in insist(lambda: client.scan("", "")).items] == [(b"kept", 1)])


def write_with_ids(node):
    client = node.client()
    put = insist(lambda: client.put("kept", "1", request_id=(7, 1)))
    node.put("gone", "1")
    return put, insist(lambda: client.delete("gone", request_id=(7, 2)))


@test
def every_node_refuses_a_reused_id_also_after_a_failover(story):
    cluster = story.cluster(3).start()
    responses = write_with_ids(cluster.leader())
    for node in cluster:
        expect_one_write_per_id(node, *responses)
    leader = cluster.leader()
    leader.kill()
    for node in cluster.others(leader):
        expect_one_write_per_id(node, *responses)


@test
def a_snapshot_tells_retries_from_reused_ids(story):
    """The last write is a delete, whose tombstone a snapshot may lack."""
    server = story.server().start()
    responses = write_with_ids(server)
    snapshot = story.directory / "backup.snap"
    expect(story.cli("snapshot", "save", snapshot, "-addr", server.address).status == 0)
    for name, *command in (("bumped", "recover"), ("plain", "snapshot", "restore", "-no-bump")):
        done = story.cli(*command, snapshot, "-data-dir", story.directory / name, "-node-id", "node-1")
        expect(done.status == 0, done)
        expect_one_write_per_id(story.server(data_dir=story.directory / name).start(), *responses)


@test
def a_pipeline_acknowledges_only_the_write_that_it_stores(story):
    cluster = story.cluster(3, **STEADY).start()
    for sequence, node in enumerate(cluster, 1):
        name = kv.RequestId(client_id=7, sequence=sequence)
        pipeline = Pipeline(node.client())
        pipeline.send(*(request(number, PUT, kv.PutRequest(key=b"%d/%d" % (sequence, number), request_id=name))
                        for number in range(4)))
        responses = pipeline.take(4).values()
        pipeline.end()
        [stored] = node.client().scan(f"{sequence}/", f"{sequence}0").items
        expect([b"%d/%d" % (sequence, one.id) for one in responses if one.code == 0] == [stored.key], responses)
        expect(all(one.not_applied and ADVICE in one.detail for one in responses if one.code != 0), responses)


@test
def the_cli_fails_if_its_request_id_was_used_for_another_write(story):
    server = story.server().start()

    def run(*words):
        return story.cli(*words, "-request-id", "7:1", "-addr", server.address)

    first = run("put", "key", "1")
    for words in (("put", "key", "2"), ("delete", "key")):
        done = run(*words)
        expect(done.status == 1 and ADVICE in done.err, done)
    again = run("put", "key", "1")
    expect(again.status == 0 and again.out == first.out, again)


@test
def the_cli_neither_repeats_nor_advises_an_id_that_has_no_session(story):
    server = story.server().start()
    server.put("key", "1")
    done = story.cli("put", "key", "2", "-request-id", "7:300", "-addr", server.address, "-timeout", "10m", timeout=60)
    expect(done.status == 5 and "continue with a new client_id" in done.err and "7:300" not in done.err, done)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Many requests on one stream: each is answered once, as if it had come alone."""

import collections

from support import bulk, expect, main, test
from support.cluster import STEADY
from support.pipeline import GET, PUT, Pipeline, get, put, request
from support.proto import etcd_kv, kv
from support.story import wait_until

import grpc

DELETE = "/phalanx.v1.KVService/Delete"
TXN = "/etcdserverpb.KV/Txn"


@test
def answers_each_as_if_it_had_come_alone(story):
    """On every node: a follower forwards what it cannot answer."""
    for node in story.cluster(3, **STEADY).start():
        stream = Pipeline(node.client())
        stream.send(put(1, "a", b"1"), put(2, "b", b"2", method=""), get(3, "missing"))
        first = stream.take(3)
        expect(all(response.code == 0 for response in first.values()), first)
        expect(kv.PutResponse.FromString(first[1].message).revision > 0)
        expect(not kv.GetResponse.FromString(first[3].message).found)
        txn = etcd_kv.TxnRequest(success=[etcd_kv.RequestOp(
            request_range=etcd_kv.RangeRequest(key=b"a", range_end=b"c"))])
        stream.send(get(2, "b"), request(3, TXN, txn),
                    request(4, DELETE, kv.DeleteRequest(key=b"a", prev_revision=1 << 40)),
                    put(5, "", b"no key"))
        then = stream.take(4)
        expect(kv.GetResponse.FromString(then[2].message).value == b"2", then[2])
        ranged = etcd_kv.TxnResponse.FromString(then[3].message).responses[0].response_range
        expect([item.value for item in ranged.kvs] == [b"1", b"2"], ranged)
        expect((then[4].code, then[4].not_applied) == (9, True), then[4])
        expect((then[5].code, then[5].not_applied) == (3, True), then[5])
        expect(stream.end() == grpc.StatusCode.OK)


@test
def a_message_may_have_more_requests_than_are_worked_on_at_a_time(story):
    server = story.server().start()
    stream = Pipeline(server.client())
    count = 10000
    stream.send(*(put(number, f"key-{number:05}", b"v", method="" if number else PUT)
                  for number in range(count)))
    codes = collections.Counter(response.code for response in stream.take(count).values())
    expect(codes == {0: count}, codes)
    stream.send(*(get(number, f"key-{number:05}") for number in range(count)))
    found = sum(kv.GetResponse.FromString(response.message).found
                for response in stream.take(count).values())
    expect(found == count, found)
    expect(stream.end() == grpc.StatusCode.OK)
    handled = f'phalanx_grpc_server_handled_total{{method="phalanx.v1.KVService/Put",code="OK"}} {count}'
    wait_until(lambda: handled in server.http("/metrics")[1], 10, "that each is counted as a call")


@test
def a_message_waits_until_the_one_before_it_has_been_begun(story):
    stream = Pipeline(story.server().start().client())
    stream.send(get(0, "key"))
    stream.take(1)
    stream.send(*(put(number, "key", b"v", method="" if number else PUT) for number in range(2500)))
    stream.send(get(2500, "key"))
    stream.sent.put(None)
    expect(sum(len(message.responses) for message in stream.stream) == 2501)


@test
def large_values_come_in_messages_that_any_client_takes(story):
    """Python's takes 4 MiB unless told otherwise; the test's client takes all, so they are measured."""
    cluster = story.cluster(3, **STEADY).start()
    client = cluster.others(cluster.leader())[0].client()
    stream = Pipeline(client)
    value = story.random.randbytes(1 << 20)
    for number in range(8):
        stream.send(put(number, f"large/{number}", value))
    expect(all(response.code == 0 for response in stream.take(8).values()))
    stream.send(*(get(number, f"large/{number}") for number in range(8)))
    count = 0
    while count < 8:
        message = next(stream.stream)
        expect(message.ByteSize() < 4 << 20, message.ByteSize())
        for response in message.responses:
            expect(kv.GetResponse.FromString(response.message).value == value)
            count += 1


@test
def large_reads_end_with_their_stream(story):
    server = story.server(MEMORY_MB=128).start()
    bulk.fill(server.client(), 4000, value=bytes(500))
    stream = Pipeline(server.client())
    count = 1000
    ranges = etcd_kv.RangeRequest(**bulk.PREFIX)
    stream.send(*(request(number, "/etcdserverpb.KV/Range", ranges) for number in range(count)))
    next(stream.stream)
    stream.stream.cancel()
    wait_until(lambda: not server.metric('phalanx_admission_used_bytes{class="calls"}'), 60, "that the calls end")
    served = sum(float(line.split()[-1]) for line in server.http("/metrics")[1].splitlines()
                 if line.startswith("grpc_server_handled_total") and '"Range"' in line and '"OK"' in line)
    expect(0 < served < count / 2, served)


@test
def refuses_what_is_no_request(story):
    """Streams, other services, nothing at all: each by itself, and the others go on."""
    server = story.server().start()
    stream = Pipeline(server.client())
    wrong = ["", "/no.Such/Method", "/phalanx.v1.KVService/Watch", "/phalanx.v1.KVService/Pipeline",
             "/phalanx.v1.ClusterService/SaveSnapshot", "/phalanx.v1.ClusterService/Status",
             "/phalanx.v1.ClusterService/ListMembers", "/phalanx.v1.RaftService/Exchange",
             "/etcdserverpb.Maintenance/Snapshot", "/v3lockpb.Lock/Lock", "/grpc.health.v1.Health/Watch"]
    for number, method in enumerate(wrong):
        stream.send(request(number, method, kv.GetRequest(key=b"k")), put(100 + number, "k", b"v"))
        answers = stream.take(2)
        expect(answers[number].code == 12, method, answers[number])
        expect(answers[100 + number].code == 0, answers)
    stream.sent.put(b"\xff\xff\xff")
    try:
        next(stream.stream)
        raise AssertionError("it was understood")
    except grpc.RpcError as error:
        expect(error.code() == grpc.StatusCode.INVALID_ARGUMENT, error)
    expect(server.is_running(), server.log())


if __name__ == "__main__":
    main()

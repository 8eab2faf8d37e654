#!/usr/bin/env python3
"""Reads that run on reader threads: their results, RangeStream, and the memory of responses."""
import itertools
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
from support import bulk, expect, main, memory_test, test
from support.cluster import STEADY
from support.proto import etcd_kv, etcd_lease, kv
from support.scene import ask, enable, login
from support.story import patient, wait_until

CODE = grpc.StatusCode
VALUE = b"v" * (64 << 10)
KEYS_PER_MIB = 16


def slow_channel(story, node):
    """A connection that receives only what its caller takes."""
    channel = grpc.insecure_channel(node.address, [
        ("grpc.http2.bdp_probe", 0), ("grpc.use_local_subchannel_pool", 1),
        ("grpc.max_receive_message_length", -1)])
    story.at_end(channel.close)
    return channel


def begin(channel, method, token=None, timeout=None, **fields):
    """Starts a Range or a RangeStream; its messages are received by iterating."""
    stub = channel.unary_stream(f"/etcdserverpb.KV/{method}", etcd_kv.RangeRequest.SerializeToString,
                                getattr(etcd_kv, method + "Response").FromString)
    return stub(etcd_kv.RangeRequest(**bulk.PREFIX | fields), timeout=timeout or patient(120),
                metadata=[("token", token)] if token else None)


def begin_txn(channel, *ops):
    return channel.unary_stream("/etcdserverpb.KV/Txn")(
        etcd_kv.TxnRequest(success=ops).SerializeToString(), timeout=patient(120))


def read(client, **fields):
    return bulk.call(client, "Range", **bulk.PREFIX | fields)


def merged(messages):
    whole = etcd_kv.RangeResponse()
    for message in messages:
        expect(not whole.HasField("header"), "a message follows the header")
        expect(message.ByteSize() < 4 * bulk.MIB, message.ByteSize())
        whole.MergeFrom(message.range_response)
    return whole


def end_of(call):
    try:
        for _ in call:
            pass
    except grpc.RpcError as error:
        return error.code(), error.details()
    return CODE.OK, ""


def given_mib(story, mib, **settings):
    server = story.server(**settings).start()
    client = server.client()
    bulk.fill(client, mib * KEYS_PER_MIB, VALUE)
    return server, client


def anonymous_mib(server):
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) / 1024


def handled_ranges(server, code=""):
    return sum(float(line.split()[-1]) for line in server.http("/metrics")[1].splitlines()
               if line.startswith("grpc_server_handled_total") and '"Range"' in line and f'code="{code}' in line)


@test
def ranges_streams_and_transactions_agree(story):
    """The control is a transaction with a write, which is read by other code."""
    cluster = story.cluster(3, **STEADY).start()
    client = cluster.others(cluster.leader())[0].client()
    lease = bulk.call(client, "LeaseGrant", ID=-7, TTL=3600).ID
    old = bulk.fill(client, 1500, b"v" * 200, lease)
    bulk.put_all(client, range(0, 1500, 7))
    for number in range(900, 905):
        bulk.put_all(client, [number], value=b"w" * bulk.MIB)
    bulk.call(client, "DeleteRange", key=bulk.key(100), range_end=bulk.key(200))
    streamed = [{}, {"limit": 1}, {"limit": 700}, {"limit": 1400}, {"revision": old},
                {"count_only": True}, {"keys_only": True, "serializable": True},
                {"key": bulk.key(900), "range_end": b""}, {"key": b"z", "range_end": b"\0"},
                {"sort_target": "VALUE"}, {"sort_target": "MOD", "limit": 30}]
    others = [{"sort_order": "DESCEND", "limit": 9}, {"min_mod_revision": old + 1, "limit": 50},
              {"sort_order": "ASCEND", "sort_target": "VALUE", "keys_only": True}]
    for fields in streamed + others:
        op = {"request_range": bulk.PREFIX | fields}
        ops = [op, {"request_txn": {"success": [op]}}]
        control = bulk.call(client, "Txn", success=ops, failure=[{"request_put": {"key": b"x"}}])
        expect(bulk.call(client, "Txn", success=ops) == control, "transaction", fields)
        right = control.responses[0].response_range
        right.header.CopyFrom(control.header)
        expect(read(client, **fields) == right, "range", fields)
        stream = begin(client.channel, "RangeStream", **fields)
        expect(merged(stream) == right if fields in streamed
               else end_of(stream)[0] == CODE.UNIMPLEMENTED, "stream", fields)
    attached = bulk.call(client, "LeaseTimeToLive", ID=lease, keys=True)
    expect(attached.keys == [item.key for item in read(client).kvs if item.lease])
    expect(0 < attached.TTL <= 3600, attached.TTL)


@test
def lists_see_one_current_revision_during_writes_and_compactions(story):
    client = story.server(STATE_OVERLAY_MB=1).start().client()
    acknowledged = [bulk.fill(client, 1000)]

    def write():
        for _ in range(30):
            acknowledged.append(bulk.fill(client, 1000, b"v" * 500))
            bulk.call(client, "Compact", revision=acknowledged[-1])

    def check(writer):
        while not writer.done():
            known = acknowledged[-1]
            response = read(client, limit=900)
            expect(response.header.revision >= known and response.count == 1000)
            expect({item.mod_revision for item in response.kvs} == {response.header.revision})

    with ThreadPoolExecutor(3) as pool:
        writer = pool.submit(write)
        list(pool.map(check, [writer] * 2))
        writer.result()


@test
def a_stream_keeps_its_revision_until_that_is_compacted(story):
    server, client = given_mib(story, 12)
    before = read(client)
    kept, lost, left = (begin(slow_channel(story, server), "RangeStream") for _ in range(3))
    firsts = [next(call) for call in (kept, lost, left)]
    revision = bulk.call(client, "DeleteRange", **bulk.PREFIX).header.revision
    expect(merged(itertools.chain(firsts[:1], kept)) == before)
    bulk.call(client, "Compact", revision=revision)
    expect(end_of(lost)[0] == CODE.OUT_OF_RANGE)
    expect(server.terminate() == 0, server.log())


@test
def a_stream_ends_when_its_permission_does(story):
    server, client = given_mib(story, 12)
    enable(client, 'Auth/RoleAdd name:"r"', 'Auth/UserAdd name:"ann" password:"a"',
           'Auth/RoleGrantPermission name:"r" perm:{key:"k/" range_end:"k0"}',
           'Auth/UserGrantRole user:"ann" role:"r"')
    ann = login(client, "ann", "a")
    for method in ("Range", "RangeStream"):
        expect(end_of(begin(client.channel, method, ann))[0] == CODE.OK)
        expect(end_of(begin(client.channel, method))[1] == "etcdserver: user name is empty")
        wider = begin(client.channel, method, ann, range_end=b"l")
        expect(end_of(wider)[0] == CODE.PERMISSION_DENIED)
    stream = begin(slow_channel(story, server), "RangeStream", ann)
    next(stream)
    ask(client, 'Auth/UserRevokeRole name:"ann" role:"r"', token=login(client, "root", "r"))
    expect(end_of(stream)[0] == CODE.PERMISSION_DENIED)


@test
@memory_test
def responses_queue_for_half_of_the_memory(story):
    server, client = given_mib(story, 70, MEMORY_MB=128)
    code, text = end_of(begin(client.channel, "Range"))
    expect(code == CODE.RESOURCE_EXHAUSTED and re.search("64 MiB.*MEMORY_MB.*paging", text), text)
    expect(merged(begin(client.channel, "RangeStream")).count == 70 * KEYS_PER_MIB)
    for order, first in (("ASCEND", 0), ("DESCEND", 70 * KEYS_PER_MIB - 1)):
        expect(read(client, limit=10, sort_order=order).kvs[0].key == bulk.key(first))
        op = {"request_range": bulk.PREFIX | {"limit": 10, "sort_order": order}}
        expect(len(bulk.call(client, "Txn", success=[op]).responses[0].response_range.kvs) == 10)
    clients = [server.client() for _ in range(4)]
    with ThreadPoolExecutor(12) as pool:
        counts = pool.map(lambda each: len(read(each, limit=160).kvs), clients * 3)
        expect(set(counts) == {160})

    idle_mib = anonymous_mib(server)
    stalled = begin(slow_channel(story, server), "Range", limit=63 * KEYS_PER_MIB)
    stalled.initial_metadata()
    impatient = begin(client.channel, "Range", timeout=0.05, limit=63 * KEYS_PER_MIB)
    expect(end_of(impatient)[0] in (CODE.DEADLINE_EXCEEDED, CODE.UNAVAILABLE))
    expect(not story.measures_memory or anonymous_mib(server) - idle_mib < 1.2 * 63)
    expect(client.get(bulk.key(0)).found and len(read(client, limit=50).kvs) == 50)
    expect(len(read(client, limit=63 * KEYS_PER_MIB).kvs) == 63 * KEYS_PER_MIB)
    expect(end_of(stalled)[0] != CODE.OK)


@test
def stalled_clients_delay_nobody_while_memory_is_free(story):
    """A read that had to wait would get a stalled one cancelled."""
    server, client = given_mib(story, 10, MEMORY_MB=256)
    stalled = [begin(slow_channel(story, server), "Range", limit=7 * KEYS_PER_MIB) for _ in range(8)]
    for call in stalled:
        call.initial_metadata()
    expect([len(read(client, limit=limit).kvs) for limit in (80, 160)] == [80, 160])
    expect({end_of(call)[0] for call in stalled} == {CODE.OK})


@test
def a_list_too_large_to_forward_is_retryable(story):
    _, client = given_mib(story, 20, MEMORY_MB=128)
    forwarded = client.channel.unary_stream("/etcdserverpb.KV/Range")(
        etcd_kv.RangeRequest(**bulk.PREFIX).SerializeToString(), metadata=[("phalanx-forwarded", "1")])
    code, text = end_of(forwarded)
    expect(code == CODE.UNAVAILABLE and "relayed" in text, code, text)


@test
def one_range_in_a_read_only_transaction_has_the_limits_of_a_range(story):
    server, client = given_mib(story, 70, MEMORY_MB=256)
    op = {"request_range": bulk.PREFIX}
    expect(len(bulk.call(client, "Txn", success=[op]).responses[0].response_range.kvs) == 70 * KEYS_PER_MIB)
    expect(end_of(begin_txn(client.channel, op, op))[1] == "etcdserver: request is too large")
    server.terminate()
    server.settings["MEMORY_MB"] = 128
    code, text = end_of(begin_txn(server.start().client().channel, op))
    expect(code == CODE.RESOURCE_EXHAUSTED and re.search("64 MiB.*paging", text), text)


@test
def large_responses_to_writes_equal_small_ones(story):
    """Small ones are encoded by upb."""
    cluster = story.cluster(3, **STEADY).start()
    put = {"request_put": {"key": b"x", "value": b"1", "prev_kv": True}}
    delete = {"request_delete_range": bulk.PREFIX | {"prev_kv": True}}
    shapes = set()
    cluster.leader().put("x", "1")
    for client, value in itertools.product([node.client() for node in cluster], (b"v", VALUE)):
        bulk.fill(client, 40, value)
        items = read(client).kvs
        alone = bulk.call(client, "DeleteRange", **bulk.PREFIX, prev_kv=True)
        expect(alone.prev_kvs == items and alone.deleted == 40)
        bulk.fill(client, 40, value)
        items = read(client).kvs
        txn = bulk.call(client, "Txn", success=[put, {"request_txn": {"success": [delete]}}])
        expect(txn.responses[1].response_txn.responses[0].response_delete_range.prev_kvs == items)
        shapes.add(re.sub(r"\d+|v+", "_", f"{alone} {txn}"))
    expect(len(shapes) == 1, shapes)


@test
@memory_test
def unreceived_responses_to_writes_take_bounded_memory(story):
    server, client = given_mib(story, 20, MEMORY_MB=256)
    ops = [{"request_range": bulk.PREFIX}, {"request_put": {"key": b"x"}}]
    channel, stalled = slow_channel(story, server), []
    for _ in range(20):
        stalled.append(begin_txn(channel, *ops))
        stalled[-1].initial_metadata()
    expect(not story.measures_memory or anonymous_mib(server) < 256, anonymous_mib(server))
    expect(end_of(begin_txn(client.channel, *ops))[0] == CODE.OK)
    codes = [end_of(call)[0] for call in stalled]
    expect(0 < codes.count(CODE.OK) <= 7 and CODE.ABORTED in codes and CODE.RESOURCE_EXHAUSTED not in codes, codes)
    expect(read(client, key=b"x", range_end=b"").kvs[0].version == 21)


@test
def cancelled_reads_leave_the_queue_unbuilt(story):
    server, client = given_mib(story, 40, MEMORY_MB=128)
    channel = slow_channel(story, server)
    first = begin(channel, "Range")
    first.initial_metadata()
    queued = [begin(channel, "Range") for _ in range(20)]
    expect(end_of(begin(channel, "Range", count_only=True))[0] == CODE.OK)
    for call in (*queued, first):
        call.cancel()
    wait_until(lambda: handled_ranges(server) == 22, 60, "that all reads have ended")
    expect(handled_ranges(server, "OK") < 8, "cancelled reads were built")
    expect(read(client).count == 40 * KEYS_PER_MIB)


@test
def clients_that_receive_nothing_do_not_get_others_refused(story):
    server, client = given_mib(story, 1, MEMORY_MB=128)
    channel = slow_channel(story, server)
    stalled = [begin(channel, "Range", range_end=bulk.key(1)) for _ in range(400)]
    get = {"method": "/phalanx.v1.KVService/Get",
           "message": kv.GetRequest(key=bulk.key(0)).SerializeToString()}
    gets = kv.PipelineRequest(requests=[{"id": number, **get} for number in range(400)])
    pipelines = [each.stream_stream("/phalanx.v1.KVService/Pipeline", None,
                                    kv.PipelineResponse.FromString)(iter([gets.SerializeToString()]))
                 for each in (channel, client.channel)]
    expect([each.code for message in pipelines[1] for each in message.responses] == [0] * 400)
    expect(all(client.get(bulk.key(number)).found for number in range(KEYS_PER_MIB)))
    expect(server.terminate() == 0, server.log())
    expect(any(end_of(call)[0] != CODE.OK for call in stalled), "nothing had stalled")


@test
def the_leader_serves_a_forwarded_read_of_a_large_lease(story):
    """It sorts the keys in more memory than the response takes. The test forwards the read itself, because a
    follower allows 5 s, which is too little for so many keys on a busy machine."""
    keys = 260_000
    client = story.server(MEMORY_MB=64).start().client()
    lease = bulk.call(client, "LeaseGrant", TTL=3600).ID
    bulk.fill(client, keys, lease=lease)
    response = client.channel.unary_unary("/etcdserverpb.Lease/LeaseTimeToLive")(
        etcd_lease.LeaseTimeToLiveRequest(ID=lease, keys=True).SerializeToString(), timeout=bulk.TIMEOUT_S,
        metadata=[("phalanx-forwarded", "1")])
    expect(len(etcd_lease.LeaseTimeToLiveResponse.FromString(response).keys) == keys)


@test
def a_follower_relays_the_keys_of_a_large_lease(story):
    """The response has as many bytes as the previous test's, in fewer keys."""
    keys = [bulk.key(number) * 100 for number in range(3200)]
    cluster = story.cluster(2, MEMORY_MB=64, **STEADY).start()
    leader = cluster.wait_until_all_follow()
    client = leader.client()
    lease = bulk.call(client, "LeaseGrant", TTL=3600).ID
    for at in range(0, len(keys), 100):
        bulk.call(client, "Txn", success=[{"request_put": {"key": key, "lease": lease}} for key in keys[at:at + 100]])
    follower = next(node for node in cluster if node is not leader)
    expect(bulk.call(follower.client(), "LeaseTimeToLive", ID=lease, keys=True).keys == keys)


if __name__ == "__main__":
    main()

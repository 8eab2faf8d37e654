#!/usr/bin/env python3
"""Each WebSocket message is one frame, as in etcd. Some clients take every frame for a message."""

import json

import websocket
from support import NotApplicable, expect, main, test
from support.as_etcd import CONTROL, Node, b64
from support.story import patient
from websocket import ABNF

# Their frames have each size of length field, and the last one is printed in steps.
VALUE_BYTES = (1, 4_000, 60_000, 1_000_000)


def connect(story, node, path, request):
    connection = websocket.create_connection(f"ws://127.0.0.1:{node.port}/v3/{path}", patient(30),
                                             http_no_proxy=["*"], skip_utf8_validation=True)
    story.at_end(connection.shutdown)
    connection.send(json.dumps(request))
    return connection


def message_of(frame):
    expect(frame.fin and frame.opcode == ABNF.OPCODE_TEXT and frame.data.endswith(b"}"),
           "not a whole message:", frame.fin, frame.opcode, len(frame.data))
    return json.loads(frame.data)


def receive(connection):
    return message_of(connection.recv_frame())


@test
def each_watch_event_and_lease_renewal_is_one_frame(story):
    node = Node(story)
    watch = connect(story, node, "watch", {"create_request": {"key": b64("k")}})
    expect(receive(watch)["result"]["created"])
    for size in VALUE_BYTES:
        node.put("k", "v" * size)
        expect(receive(watch)["result"]["events"][0]["kv"]["value"] == b64("v" * size))
    lease = node.call("lease/grant", {"TTL": 600})["ID"]
    expect(receive(connect(story, node, "lease/keepalive", {"ID": lease}))["result"]["TTL"] == "600")


def node_for_single_requests(story):
    if CONTROL:
        raise NotApplicable("over WebSocket, etcd 3.7 responds only on routes that take many requests")
    return Node(story)


@test
def each_message_of_the_other_streams_is_one_frame(story):
    node = node_for_single_requests(story)
    leader = node.call("election/campaign", {"name": b64("e")})["leader"]
    observe = connect(story, node, "election/observe", {"name": b64("e")})
    expect(receive(observe)["result"]["kv"])
    for size in VALUE_BYTES[:-1]:  # an election takes at most 64 KiB
        node.call("election/proclaim", {"leader": leader, "value": b64("v" * size)})
        expect(receive(observe)["result"]["kv"]["value"] == b64("v" * size))
    snapshot = connect(story, node, "maintenance/snapshot", {})
    while "remaining_bytes" in (part := receive(snapshot)["result"]):
        expect(part["blob"])


@test
def a_unary_response_or_an_error_is_one_frame(story):
    node = node_for_single_requests(story)
    for count, size in enumerate(VALUE_BYTES, 1):
        node.put(f"k{count}", "v" * size)
        response = receive(connect(story, node, "kv/range", {"key": b64("k"), "range_end": b64("l")}))
        expect([item["value"] for item in response["kvs"]] == [b64("v" * it) for it in VALUE_BYTES[:count]])
    expect(receive(connect(story, node, "kv/range", {"key": b64("k"), "revision": 1000}))["code"] == 11)
    expect(receive(connect(story, node, "election/observe", {"name": 5}))["code"] == 3)


@test
def a_pong_never_interrupts_a_frame(story):
    node = Node(story)
    watch = connect(story, node, "watch", {"create_request": {"key": b64("k")}})
    expect(receive(watch)["result"]["created"])
    for number in range(4):  # more than the sockets hold, so that pings arrive in the middle of frames
        node.put("k", str(number) * 1_000_000)
        watch.ping(str(number))
    values, last_pong = [], None
    while len(values) < 4 or last_pong != b"3":
        frame = watch.recv_frame()
        if frame.opcode == ABNF.OPCODE_PONG:
            last_pong = frame.data
        else:
            values += [event["kv"]["value"] for event in message_of(frame)["result"]["events"]]
    expect(values == [b64(str(number) * 1_000_000) for number in range(4)])
    watch.send_close()
    expect(watch.recv_frame().opcode == ABNF.OPCODE_CLOSE)


if __name__ == "__main__":
    main()

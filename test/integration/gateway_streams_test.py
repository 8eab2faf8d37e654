#!/usr/bin/env python3
"""The gateway's streams, its fairness between clients, and the corners of HTTP."""

import concurrent.futures
import http.client
import json
import socket

import websocket
from support import expect, main, test
from support.as_etcd import Node, Stream, b64, request
from support.bulk import MIB
from support.story import patient, wait_until

WATCH_A = {"create_request": {"key": b64("a")}}


@test
def requests_and_responses_of_a_stream_interleave(story):
    node = Node(story)
    node.call("lease/grant", {"ID": 5, "TTL": 100})
    renewals = Stream(story, node.port, "/v3/lease/keepalive")
    for _ in range(3):
        expect(renewals.send(b'{"ID"').send(b":5}\n").receive()["result"]["TTL"] == "100")
    expect(renewals.send(b"").receive() is None)
    watch = Stream(story, node.port, "/v3/watch")
    expect(watch.send(WATCH_A).receive()["result"]["created"])
    node.put("a", "1")
    expect(watch.receive()["result"]["events"])
    expect(watch.send({"cancel_request": {}}).receive()["result"]["canceled"])
    expect(watch.send(b"no JSON").receive()["error"]["code"] == 3)
    expect(watch.receive() is None)


@test
def hasleader_ends_a_watch_without_a_leader(story):
    node, *others = story.cluster(3).start()
    port = node.port.number
    watch = Stream(story, port, "/v3/watch", "Grpc-Metadata-hasleader: true\r\n")
    expect(watch.send(WATCH_A).send(b"").receive()["result"]["created"])
    for other in others:
        other.kill()
    no_leader = {"code": 14, "message": "etcdserver: no leader"}
    expect(watch.receive() == {"error": no_leader})
    status, text = request(port, "/v3/kv/range", {"key": b64("a"), "serializable": True},
                           **{"Grpc-Metadata-Hasleader": "true"})
    expect((status, json.loads(text)) == (503, no_leader), text)


@test
def stalled_watchers_do_not_get_a_healthy_one_cancelled(story):
    node = Node(story, MEMORY_MB=512)
    watches = [Stream(story, node.port, "/v3/watch").send(WATCH_A).send(b"") for _ in range(40)]
    for watch in watches:
        expect(watch.receive()["result"]["created"])
    connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=patient(30))
    connection.request("POST", "/v3/watch", json.dumps(WATCH_A))
    healthy = connection.getresponse()
    expect(json.loads(healthy.readline())["result"]["created"])
    for number in range(8):
        revision = node.put("a", str(number) * MIB)
        message = json.loads(healthy.readline())
        expect("result" in message, message)
        expect(int(message["result"]["events"][0]["kv"]["mod_revision"]) == revision)


@test
def simultaneous_logins_wait_for_their_turn(story):
    node = Node(story)
    node.enable_auth()
    login = {"name": "root", "password": "secret"}
    with concurrent.futures.ThreadPoolExecutor(40) as pool:
        responses = list(pool.map(lambda _: node.call("auth/authenticate", login), range(40)))
    expect(all("token" in response for response in responses), responses)


@test
def no_web_page_may_open_a_websocket(story):
    node = Node(story)

    def status_of(**options):
        try:
            connection = websocket.create_connection(f"ws://127.0.0.1:{node.port}/v3/kv/put",
                                                     patient(30), http_no_proxy=["*"], **options)
        except websocket.WebSocketBadStatusException as refusal:
            return refusal.status_code
        connection.send(json.dumps({"key": b64("a")}))
        expect("header" in json.loads(connection.recv()) and connection.recv() == "")
        connection.shutdown()
        return 101

    expect(status_of() == status_of(suppress_origin=True, host="db.test") == 101)
    expect(status_of(origin="http://page.test") == 403)
    expect(status_of(origin="http://rebound.test", host="rebound.test") == 403)


@test
def odd_requests_get_a_response_and_disturb_no_stream(story):
    node = Node(story)
    watch = Stream(story, node.port, "/v3/watch").send(WATCH_A)
    expect(watch.receive()["result"]["created"])

    def post(headers, body=b'{"key":"Yg=="}', path=b"range"):
        return (b"POST /v3/kv/%s HTTP/1.1\r\nHost: a\r\nConnection: close\r\n%s\r\n"
                b"Content-Length: %d\r\n\r\n%s" % (path, headers, len(body), body))

    cases = [
        (b"GET /livez HTTP/1.0\n\n", 200),
        (b"GET /livez HTTP/1.1\nHost: a\nConnection: close\n\n", 200),
        (b"GET http://a/livez?%zz=%00& HTTP/1.0\r\nEmpty:\r\n\r\n", 200),
        (b"HEAD /metrics HTTP/1.0\r\n\r\n", 200),
        (b"GET / HTTP/1.1\r\n\r\n", 400),
        (post(b"Expect: 100-continue"), 100),
        (post(b"Connection: Upgrade\r\nUpgrade: h2c"), 200),
        (post(b"Grpc-Metadata-A-Bin: !\r\nGrpc-Metadata-Te: x\r\nGrpc-Metadata-: x"), 200),
        (post(b"Grpc-Metadata-A: \xff\r\nAuthorization: \xfe\t1"), 200),
        (post(b"Grpc-Metadata-Lb-Token: x\r\nGrpc-Metadata-User-Agent: x"), 200),
        (post(b"Grpc-Timeout: 50S"), 200),
        (post(b"Grpc-Timeout: soon"), 400),
        (post(b"Authorization: " + b"x" * 9000), 429),
        (post(b"A: " + b"x" * 20000), 431),
        (post(b"A: a\0b"), 400),
        (post(b"A:\rB: b"), 400),
        (post(b"A: b", b'{"success":[{"request_txn":' * 200 + b"{}" + b"}]}" * 200, b"txn"), 400),
    ]
    for data, status in cases:
        with socket.create_connection(("127.0.0.1", node.port), patient(30)) as connection:
            connection.sendall(data)
            response = connection.makefile("rb").read()
        expect(response.startswith(b"HTTP/1.1 %d " % status), data[:150], response[:300])
    node.put("a", "1")
    expect(watch.receive()["result"]["events"])


@test
def the_metrics_url_of_phalanx_etcd_has_the_probes_but_no_debug_page(story):
    node = Node(story)
    wait_until(lambda: request(node.metrics_port, "/ready")[0] == 200, 10, "/ready")
    expect(request(node.metrics_port, "/ok-to-stop?node=default")[0] == 409)
    for path in ("/", "/debug/status", "/debug/log", "/debug/events", "/ready/../debug/log"):
        expect(request(node.metrics_port, path)[0] == 404, path)
    expect(request(node.port, "/ready")[0] == 404)


if __name__ == "__main__":
    main()

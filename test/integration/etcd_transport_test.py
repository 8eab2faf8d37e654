#!/usr/bin/env python3
"""What etcd's clients, proxies and probes expect of the transport. `make proxies` runs these tests
on etcd too."""

import json
import re
import socket
import struct

import websocket
from support import expect, main, test
from support.as_etcd import Node, Stream, b64, request
from support.bulk import MIB, call
from support.proto import etcd_kv
from support.story import patient, wait_until
from support.watch import EtcdWatch

WATCH_A = {"create_request": {"key": b64("a")}}


@test
def a_replay_fits_the_default_message_limit_of_grpc(story):
    client = Node(story, "--unsafe-no-fsync").client()
    put = client.channel.unary_unary("/etcdserverpb.KV/Put", etcd_kv.PutRequest.SerializeToString)
    for _ in range(10):  # long keys count twice in an event with prev_kv
        for done in [put.future(etcd_kv.PutRequest(key=b"k" * 1000, value=b"v" * 24))
                     for _ in range(500)]:
            done.result()
    for prev_kv in (False, True):
        watch = EtcdWatch(client)
        story.at_end(watch.end)
        watch.create("k", "l", start_revision=1, prev_kv=prev_kv)
        revisions = []
        while len(revisions) < 5000:
            response = watch.next()
            expect(response.ByteSize() <= 4 * MIB, "a message of", response.ByteSize(), "bytes")
            revisions += [event.kv.mod_revision for event in response.events]
        expect(revisions == list(range(2, 5002)))


@test
def idle_watchers_get_progress_at_the_configured_interval(story):
    node = Node(story, "--watch-progress-notify-interval=100ms")
    watch = EtcdWatch(node.client())
    story.at_end(watch.end)
    watch.create("a", progress_notify=True)
    expect(watch.next().created)
    revision = node.put("b", "1")
    wait_until(lambda: watch.next().header.revision == revision, 10, "a progress notification")


@test
def each_message_is_one_chunk(story):
    node = Node(story)
    watch = Stream(story, node.port, "/v3/watch").send(WATCH_A).send(b"")
    expect(watch.receive()["result"]["created"])
    for size in (13000, 1, MIB, 1):
        node.put("a", "x" * size)
        expect(watch.receive()["result"]["events"][0]["kv"]["value"] == b64("x" * size), size)


@test
def streams_work_over_websocket(story):
    node = Node(story)
    token = node.enable_auth()

    def connect(path, **options):
        connection = websocket.create_connection(
            f"ws://127.0.0.1:{node.port}/v3/{path}", patient(30), http_no_proxy=["*"], **options)
        story.at_end(connection.shutdown)
        return connection

    watch, anonymous = connect("watch", subprotocols=["Bearer", token]), connect("watch")
    anonymous.send(json.dumps(WATCH_A))
    expect(json.loads(anonymous.recv())["result"]["canceled"])
    watch.send(json.dumps(WATCH_A))
    expect("canceled" not in json.loads(watch.recv())["result"])
    value = b64("x" * 200000)
    node.call("kv/put", {"key": b64("a"), "value": value}, Authorization=token)
    expect(json.loads(watch.recv())["result"]["events"][0]["kv"]["value"] == value)
    watch.ping("between messages")
    watch.send(json.dumps({"cancel_request": {}}))
    expect(json.loads(watch.recv())["result"]["canceled"])


@test
def metadata_headers_reach_the_method(story):
    node = Node(story)
    token = node.enable_auth()
    key = {"key": b64("a")}
    expect(node.call("kv/range", key)["message"] == "etcdserver: user name is empty")
    for name in ("Grpc-Metadata-Token", "grpc-metadata-authorization"):
        expect("header" in node.call("kv/range", key, **{name: token}), name)


@test
def auth_status_needs_no_login(story):
    node = Node(story)
    node.enable_auth()
    expect(node.call("auth/status", {}).get("enabled"))


@test
def who_offers_both_http_versions_reaches_grpc_and_json(story):
    node = Node(story, has_tls=True)
    root, other = node.authority.issue("root"), node.authority.issue("other")
    value = b"x" * MIB
    put = json.dumps({"key": b64("a"), "value": b64(value)}).encode()
    expect(b'"revision":"2"' in node.curl(root, "/v3/kv/put", data=put))
    expect(b64(value).encode() in node.curl(root, "/v3/kv/range", data=b'{"key":"YQ=="}'))
    expect(node.curl(root, "/readyz").endswith(b"\r\nok\n"))
    node.enable_auth()

    def get(certificate, *options):
        message = etcd_kv.RangeRequest(key=b"a").SerializeToString()
        return node.curl(certificate, "/etcdserverpb.KV/Range", "-HContent-Type: application/grpc",
                         "-HTE: trailers", *options, data=struct.pack(">BI", 0, len(message)) + message)

    response = get(root)
    expect(value in response and b"grpc-status: 0" in response, response[:300], response[-100:])
    expect(b"grpc-status: 7" in get(other, f"-Hphalanx-client-name-bin: {b64('root')}"))


@test
def the_metrics_url_serves_probes_and_no_data(story):
    node = Node(story)
    node.enable_auth()
    for path in ("/livez", "/livez/serializable_read", "/readyz", "/readyz/data_corruption",
                 "/readyz/linearizable_read", "/readyz?exclude=unknown"):
        expect(request(node.metrics_port, path) == (200, "ok\n"), path)
    for path in ("/health", "/health?exclude=NOSPACE&serializable=true"):
        expect(request(node.metrics_port, path) == (200, '{"health":"true","reason":""}'), path)
    expect(request(node.metrics_port, "/readyz/non_learner?verbose&exclude=non_learner")
           == (200, "[+]non_learner ok\nok\n"))
    expect(request(node.metrics_port, "/v3/kv/range", {"key": b64("a")})[0] == 404)


@test
def a_node_that_waits_for_its_peers_is_alive(story):
    port = Node(story, lacks_quorum=True).metrics_port
    expect(request(port, "/livez") == (200, "ok\n"))
    expect(request(port, "/health?serializable=true")[0] == 200)
    status, text = request(port, "/health")
    expect(status == 503 and json.loads(text)["reason"] == "RAFT NO LEADER", text)


@test
def the_gateway_can_be_switched_off(story):
    node = Node(story, "--enable-grpc-gateway=false")
    for path in ("/v3/kv/put", "/v3beta/kv/put", "/%763/kv/put"):
        expect(request(node.port, path, {"key": b64("a")})[0] == 404, path)
    expect(call(node.client(), "Range", key=b"a").count == 0)
    expect(request(node.port, "/version")[0] == request(node.port, "/health")[0] == 200)


@test
def only_listed_hosts_are_served_without_tls(story):
    node = Node(story, "--host-whitelist=127.0.0.1,db.test")
    for host, status in (("db.test:2379", 200), ("db.test", 200), ("db", 421), ("db.test.x", 421)):
        expect(request(node.port, "/v3/kv/range", {"key": b64("a")}, Host=host)[0] == status, host)
    expect(request(node.metrics_port, "/livez", Host="other")[0] == 200)


@test
def systemd_is_told_when_the_node_is_ready(story):
    path = str(story.directory / "notify")
    for name, address in ((path, path), ("@" + path, "\0" + path)):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(address)
            manager.settimeout(patient(10))
            Node(story, NOTIFY_SOCKET=name)
            expect(b"READY=1" in manager.recv(4096).split())


@test
def the_metrics_of_the_standard_alerts_exist_from_the_start(story):
    node = Node(story, f"--quota-backend-bytes={16 * MIB}")

    def total(name, *labels):
        lines = re.findall(rf"^{name}[ {{].*", request(node.metrics_port, "/metrics")[1], re.M)
        values = [float(line.split()[-1]) for line in lines if all(it in line for it in labels)]
        expect(values, "no sample of", name, labels)
        return sum(values)

    for name in ("server_has_leader", "server_leader_changes_seen_total", "server_proposals_pending",
                 "server_proposals_failed_total", "server_id", "server_version",
                 "disk_wal_fsync_duration_seconds_bucket", "network_client_grpc_sent_bytes_total",
                 "disk_backend_commit_duration_seconds_bucket"):
        total("etcd_" + name)
    for service in ("etcdserverpb.Watch", "etcdserverpb.Lease"):
        expect(total("grpc_server_started_total", service, "bidi_stream") == 0)
        expect(total("grpc_server_handled_total", service, "bidi_stream") == 0)
    expect(total("grpc_server_handled_total", '"Txn"', '"Unavailable"') == 0)
    node.put("a", "1")
    size = total("etcd_mvcc_db_total_size_in_bytes")
    expect(0 < total("etcd_mvcc_db_total_size_in_use_in_bytes") < MIB)
    expect(0 < size < total("etcd_server_quota_backend_bytes") / 16, size)
    expect(0 < int(node.call("maintenance/status", {})["dbSize"]) < MIB)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""A restart fails no call. `make restarts` runs the whole table of clients, beside etcd."""

import http.client
import json
import queue
import shutil
import signal
import socket
import ssl
import struct
import time

import grpc
from support import expect, main, proto, test
from support.as_etcd import Node, b64
from support.etcd_member import Member, bootstrap, initial_cluster
from support.preload import preloading
from support.restarts import PYTHON, SLOW_DISK, Cluster
from support.story import patient, wait_until
from support.threads import Threads
from support.tls import Authority


@test
def a_rolling_restart_costs_no_call_and_no_lease(story):
    cluster = Cluster(story, has_tls=True)
    cluster.run("python", PYTHON)
    cluster.run("python-reversed", PYTHON, ",".join(reversed(cluster.addresses.split(","))))
    for role, seconds, problems in cluster.roll(has_slow_disk=True):
        story.say(f"{role}: exit after {seconds:.1f} s")
        expect(not any(problems.values()), role, problems)


class JsonWriters(Threads):
    """Each puts and renews over one HTTP/1.1 connection, until the node asks it to close that."""

    port = lease = None
    count = 0

    def work(self, number, _chance):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=patient(30))
        path, body = [("kv/put", {"key": b64("k")}), ("lease/keepalive", {"ID": self.lease})][number % 2]
        while True:
            connection.request("POST", f"/v3/{path}", json.dumps(body))
            response = connection.getresponse()
            text = response.read()
            expect(response.status == 200 and b"error" not in text, response.status, text)
            self.count += 1
            if response.will_close:
                return


@test
def the_gateway_serves_a_connection_until_it_has_asked_to_close_it(story):
    node = Node(story)
    writers = JsonWriters(story, range(6))
    writers.port, writers.lease = node.port, node.call("lease/grant", {"TTL": 600})["ID"]
    writers.start()
    wait_until(lambda: writers.count > 100 or writers.errors, 60, "requests")
    expect(node.server.terminate() == 0)
    writers.stop()
    expect(not writers.errors, writers.errors)


@test
def a_pipeline_gets_the_response_to_every_request_that_was_applied(story):
    slow = story.directory / "slow"
    server = story.server(SLOW_DISK=slow, **preloading(story, SLOW_DISK)).start()
    channel = grpc.insecure_channel(server.address)
    story.at_end(channel.close)
    pipeline = channel.stream_stream("/phalanx.v1.KVService/Pipeline", proto.kv.PipelineRequest.SerializeToString,
                                     proto.kv.PipelineResponse.FromString)
    put = {"method": "/phalanx.v1.KVService/Put", "message": proto.kv.PutRequest(key=b"k").SerializeToString()}
    message, messages = proto.kv.PipelineRequest(requests=[put] * 10), queue.Queue()
    story.at_end(lambda: messages.put(None))
    messages.put(message)
    answers = pipeline(iter(messages.get, None))
    codes = [response.code for response in next(answers).responses]
    slow.touch()
    messages.put(message)
    time.sleep(0.2)  # into its sync
    server.send_signal(signal.SIGTERM)
    try:
        for answer in answers:
            codes += [response.code for response in answer.responses]
    except grpc.RpcError as error:
        expect(error.code() == grpc.StatusCode.UNAVAILABLE, error)
    slow.unlink()
    expect(server.exit_status() == 0 and set(codes) == {0}, set(codes))
    expect(server.start().get("k").version == len(codes))


# ---- Keepalive ----------------------------------------------------------------------------------

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
HEADERS, SETTINGS, PING = 1, 4, 6
ACK, END_HEADERS = 1, 4


def frame(kind, flags=0, stream=0, payload=b""):
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


def pings_of_a_quiet_watch(connection):
    """Answers the first two. Returns how many came until the server closed the connection."""
    fields = {":method": "POST", ":scheme": "http", ":path": "/etcdserverpb.Watch/Watch", ":authority": "a",
              "content-type": "application/grpc", "te": "trailers"}
    block = b"".join(bytes([0, len(name)]) + name.encode() + bytes([len(value)]) + value.encode()
                     for name, value in fields.items())
    connection.sendall(PREFACE + frame(SETTINGS) + frame(SETTINGS, ACK) + frame(HEADERS, END_HEADERS, 1, block))
    count = 0
    with connection, connection.makefile("rb") as file:
        while head := file.read(9):
            payload = file.read(int.from_bytes(head[:3]))
            count += head[3] == PING
            if head[3] == PING and count <= 2:
                connection.sendall(frame(PING, ACK, 0, payload))
    return count


@test
def quiet_connections_are_pinged_as_the_flags_say(story):
    """A client that also offers HTTP/1.1 is served by the gateway."""
    node = Node(story, "--grpc-keepalive-interval=1s", "--grpc-keepalive-timeout=2s", has_tls=True)
    own = node.authority.issue("client")
    for protocols in (["h2"], ["h2", "http/1.1"]):
        context = ssl.create_default_context(cafile=own.ca)
        context.load_cert_chain(own.cert, own.key)
        context.set_alpn_protocols(protocols)
        plain = socket.create_connection(("127.0.0.1", node.tls_port), timeout=9)  # below both defaults
        expect(pings_of_a_quiet_watch(context.wrap_socket(plain, server_hostname="127.0.0.1")) == 3, protocols)


# ---- Peers of a public CA -----------------------------------------------------------------------

@test
def peers_of_a_public_ca_need_an_allowed_name_and_no_ca_file(story):
    public = Authority(story.directory, "public")

    def member(name, common_name, **flags):
        own = public.issue(common_name, "IP:127.0.0.1")
        files = {kind: shutil.copy(path, story.directory / f"{name}.{kind}")
                 for kind, path in (("cert", own.cert), ("key", own.key))}
        one = Member(story, name, peer_cert_file=files["cert"], peer_key_file=files["key"], **flags)
        one.settings["SSL_CERT_FILE"] = public.ca
        for flag in ("listen_peer_urls", "initial_advertise_peer_urls"):
            one.flags[flag] = one.flags[flag].replace("http:", "https:")
        return one

    members = [member(name, "etcd.example", peer_cert_allowed_cn="etcd.example") for name in "ab"]
    stranger = member("c", "stranger.example", peer_cert_allowed_cn="etcd.example,stranger.example")
    unrestricted = member("d", "etcd.example")
    bootstrap(*members)
    stranger.join(*members)
    members[0].wait_for_log("has none of the allowed common names")
    expect(unrestricted.run(initial_cluster=initial_cluster(*members, unrestricted)).exit_status() != 0)
    expect("--peer-cert-allowed-cn" in unrestricted.log(), unrestricted.log())


main()

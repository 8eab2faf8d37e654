#!/usr/bin/env python3
"""haproxy, etcdctl and etcd3gw against one node: see run.sh."""

import pathlib
import queue
import subprocess
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "integration"))

from support import expect, main, test
from support.as_etcd import Node, Stream, b64, request
from support.bulk import MIB, call
from support.client import Client
from support.cluster import Port
from support.proto import etcd_kv
from support.server import DIE_WITH_THE_TEST
from support.story import patient
from support.watch import EtcdWatch

# isort: split
import etcd3gw
import grpc

HAPROXY = """
global
    maxconn 100
    nbthread 1
defaults
    mode {mode}
    timeout connect 30s
    timeout client 120s
    timeout server 120s
listen store
    bind 127.0.0.1:{port}
    server node 127.0.0.1:{target} ssl ca-file {ca} crt {pair} alpn h2,http/1.1
"""


def start_haproxy(story, node, mode):
    """It presents root's certificate. Returns its port, and a client of it."""
    root = node.authority.issue("root")
    pair, config, port = story.directory / "pair.pem", story.directory / "haproxy.cfg", Port()
    pair.write_text(root.cert.read_text() + root.key.read_text())
    config.write_text(HAPROXY.format(mode=mode, port=port.number, target=node.tls_port, ca=root.ca,
                                     pair=pair))
    process = subprocess.Popen([*DIE_WITH_THE_TEST, "haproxy", "-db", "-f", config])
    for undo in (port.end, process.wait, process.kill):
        story.at_end(undo)
    client = Client(f"127.0.0.1:{port.number}")
    grpc.channel_ready_future(client.channel).result(patient(10))
    return port.number, client


@test
def grpc_passes_through_haproxy(story):
    node = Node(story, has_tls=True)
    node.enable_auth()
    for mode in ("http", "tcp"):
        port, client = start_haproxy(story, node, mode)
        watch = EtcdWatch(client)
        story.at_end(watch.end)
        watch.create("k", "l")
        expect(watch.next().created)
        for number in range(20):
            value = story.random.randbytes(MIB)
            call(client, "Put", key=b"k%d" % number, value=value)
            expect(watch.next().events[0].kv.value == value)
        expect(len(call(client, "Range", key=b"k", range_end=b"l").kvs) == 20)
        put = client.channel.unary_unary("/etcdserverpb.KV/Put", etcd_kv.PutRequest.SerializeToString)
        for done in [put.future(etcd_kv.PutRequest(key=b"a"), patient(30)) for _ in range(2000)]:
            done.result()
        expect(put.future(etcd_kv.PutRequest()).details() == "etcdserver: key is not provided")
        for words in (["endpoint", "health"], ["lock", "a", "true"],
                      ["snapshot", "save", story.directory / "snapshot"]):
            subprocess.run(["etcdctl", f"--endpoints=127.0.0.1:{port}", *words], check=True,
                           capture_output=True, timeout=patient(30))


@test
def json_and_probes_pass_through_haproxy(story):
    node = Node(story, has_tls=True)
    port, client = start_haproxy(story, node, "http")
    expect(request(port, "/readyz") == (200, "ok\n"))
    watch = Stream(story, port, "/v3/watch")
    expect(watch.send({"create_request": {"key": b64("a")}}).receive()["result"]["created"])
    call(client, "Put", key=b"a", value=b"1")
    expect(watch.receive()["result"]["events"][0]["kv"]["value"] == b64("1"))
    expect(watch.send({"cancel_request": {}}).receive()["result"]["canceled"])


@test
def etcd3gw_receives_large_values_and_what_follows(story):
    client = etcd3gw.Etcd3Client("127.0.0.1", Node(story).port, api_path="/v3/")
    events, cancel = client.watch("a", start_revision=1)
    story.at_end(cancel)
    values = queue.Queue()
    threading.Thread(target=lambda: [values.put(event["kv"]["value"]) for event in events],
                     daemon=True).start()
    for size in (13000, 1, MIB, 2):
        client.put("a", "x" * size)
        expect(values.get(timeout=patient(10)) == b"x" * size, size)


if __name__ == "__main__":
    main()

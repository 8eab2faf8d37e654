"""Noisy neighbors: heavy operations through each way into a server, by etcd's API.

They run in a process of their own, so that they do not slow down the bystander's interpreter."""

import collections
import contextlib
import functools
import http.client
import itertools
import json
import os
import queue
import random
import shutil
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

import grpc
import websocket
from google.protobuf import json_format

from support.client import CallFailed, Client
from support.proto import etcd_kv, etcd_lease, etcd_watch, kv
from support.server import DIE_WITH_THE_TEST

MIB = 1 << 20
TIMEOUT_S = 60
BACKOFF_S = 0.5
LISTED = {"key": b"k/", "range_end": b"k0"}
DELETED = {"key": b"d/", "range_end": b"d0"}
PATHS = {"Put": "put", "Range": "range", "Txn": "txn", "DeleteRange": "deleterange"}

CALL_WAYS = ("unary", "pipeline", "http", "websocket")
# For each load: how many clients cause it, and through which ways.
LOADS = {
    "put": (96, CALL_WAYS),
    "list": (6, (*CALL_WAYS, "stream")),
    "compare": (2, CALL_WAYS),
    "delete": (2, CALL_WAYS),
    "flood": (32, (*CALL_WAYS, "stream")),
    "stall": (500, ("stream", "http", "websocket")),
}


class RefusedError(Exception):
    """The server has said no, which it may say to a neighbor."""


def fill(client, keys):
    """Stores small keys for the loads that list and compare. Concatenated messages merge."""
    put = etcd_kv.TxnRequest(success=[{"request_put": {"key": b"k/00000000", "value": b"v"}}])
    before, after = put.SerializeToString().split(b"00000000")
    for first in range(0, keys, 4096):
        request = etcd_kv.TxnRequest()
        for at in range(first, min(first + 4096, keys), 64):
            request.success.add().request_txn.MergeFromString(b"".join(
                b"%s%08d%s" % (before, number, after) for number in range(at, min(at + 64, keys))))
        client.call("etcdserverpb.KV/Txn", request, etcd_kv.TxnResponse, timeout=TIMEOUT_S)


# ---- Ways: each returns a function that sends one request and awaits its response

def _unary(address, method, request):
    stub = Client(address).channel.unary_unary(f"/etcdserverpb.KV/{method}")
    message = request.SerializeToString()
    return lambda: stub(message, timeout=TIMEOUT_S)


def _exchange(address, path, message):
    sent = queue.SimpleQueue()
    stream = Client(address).channel.stream_stream(path)(iter(sent.get, None))

    def call():
        sent.put(message)
        return next(stream)
    return call


def _pipeline(address, method, request):
    one = {"method": f"/etcdserverpb.KV/{method}", "message": request.SerializeToString()}
    message = kv.PipelineRequest(requests=[one]).SerializeToString()
    exchange = _exchange(address, "/phalanx.v1.KVService/Pipeline", message)

    def call():
        response = kv.PipelineResponse.FromString(exchange()).responses[0]
        if response.code != 0:
            raise RefusedError(f"{response.detail}{', not applied' if response.not_applied else ''}")
    return call


def _stream(address, method, request):
    if method != "Range":
        renewal = etcd_lease.LeaseKeepAliveRequest(ID=1).SerializeToString()
        return _exchange(address, "/etcdserverpb.Lease/LeaseKeepAlive", renewal)
    stub = Client(address).channel.unary_stream("/etcdserverpb.KV/RangeStream")
    return lambda: collections.deque(stub(request.SerializeToString(), timeout=TIMEOUT_S), 0)


def _json(request):
    return json_format.MessageToJson(request, preserving_proto_field_name=True, indent=None).encode()


def _http(address, method, request):
    connection = http.client.HTTPConnection(address, timeout=TIMEOUT_S)
    body = _json(request)

    def call():
        connection.request("POST", f"/v3/kv/{PATHS[method]}", body)
        response = connection.getresponse()
        while response.read(MIB):
            pass
        if response.status != http.HTTPStatus.OK:
            raise RefusedError(response.status)
    return call


def _connect_websocket(address, path, **options):
    return websocket.create_connection(f"ws://{address}{path}", TIMEOUT_S, http_no_proxy=["*"],
                                       skip_utf8_validation=True, **options)


def _websocket(address, method, request):
    frame = websocket.ABNF.create_frame(_json(request) + b"\n", websocket.ABNF.OPCODE_TEXT).format()

    def call():
        connection = _connect_websocket(address, f"/v3/kv/{PATHS[method]}?method=POST")
        with contextlib.closing(connection.sock):
            connection.sock.sendall(frame)
            part = connection.recv_frame()
            text = part.data
            while not part.fin:  # recv() would take quadratic time to join them
                part = connection.recv_frame()
        if not text.startswith(b'{"header"'):
            raise RefusedError(text[:40])
    return call


WAYS = {"unary": _unary, "pipeline": _pipeline, "stream": _stream, "http": _http,
        "websocket": _websocket}


def _stalled_watcher(address, way):
    """Returns what keeps it open."""
    request = etcd_watch.WatchRequest(create_request={**DELETED, "prev_kv": True})
    if way == "stream":
        channel = grpc.insecure_channel(address, [("grpc.http2.bdp_probe", 0),
                                                  ("grpc.use_local_subchannel_pool", 1)])
        stream = channel.stream_stream("/etcdserverpb.Watch/Watch")(iter([request.SerializeToString()]))
        try:
            next(stream)
        except grpc.RpcError as error:
            if not CallFailed("noise", error).is_spurious:
                raise
            channel.close()
            return _stalled_watcher(address, way)
        return channel, stream
    if way == "websocket":
        connection = _connect_websocket(address, "/v3/watch")
        connection.send(_json(request) + b"\n")
        connection.recv()
    else:
        connection = http.client.HTTPConnection(address, timeout=TIMEOUT_S)
        connection.request("POST", "/v3/watch", _json(request))
        connection.response = connection.getresponse()
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    return connection


# ---- Loads: each client repeats a list of calls

def _large_puts(address, value):
    return [_unary(address, "Put", etcd_kv.PutRequest(key=b"d/%d" % key, value=value)) for key in range(10)]


def _calls(address, way, load, number, value):
    def through(method, **fields):
        return WAYS[way](address, method, getattr(etcd_kv, method + "Request")(**fields))

    if load in ("put", "flood"):
        return [through("Put", key=b"p/%d" % number, value=value if load == "put" else b"v")]
    if load == "list":
        return [through("Range", **LISTED)]
    if load == "compare":
        return [through("Txn", compare=[{**LISTED, "result": "GREATER", "version": 0}],
                        success=[{"request_put": {"key": b"p/compared"}}])]
    puts = _large_puts(address, value)
    if load == "delete":
        return [*puts, through("DeleteRange", **DELETED, prev_kv=True)]
    return [_unary(address, "DeleteRange", etcd_kv.DeleteRangeRequest(**DELETED)), *puts]


def _repeat(make_calls, outcomes):
    while True:
        try:
            for call in itertools.cycle(make_calls()):
                try:
                    call()
                    outcomes["ok"] += 1
                except RefusedError as refusal:
                    outcomes[f"refused {refusal}"] += 1
                    time.sleep(BACKOFF_S)
        except grpc.RpcError as error:
            if not CallFailed("noise", error).is_spurious:
                outcomes[f"{error.code().name}: {error.details()}"] += 1
        except (OSError, http.client.HTTPException, websocket.WebSocketException) as error:
            outcomes[type(error).__name__] += 1
        time.sleep(BACKOFF_S)


def _client_calls(address, ways, load, number, value):
    return [call for way in ways for call in _calls(address, way, load, number, value)]


def _main(address, ways, load, clients, seed):
    value = random.Random(seed).randbytes(MIB)
    outcomes = collections.Counter()
    for put in _large_puts(address, value) if load == "stall" else ():
        put()  # so that the watchers stall on the delete
    stalled = [_stalled_watcher(address, ways[number % len(ways)])
               for number in range(clients if load == "stall" else 0)]
    for number in range(1 if stalled else clients):
        own = ways[number % len(ways):][:1] if stalled or clients >= len(ways) else ways[number::clients]
        threading.Thread(target=_repeat, daemon=True, args=(
            functools.partial(_client_calls, address, own, load, number, value), outcomes)).start()
    for _ in sys.stdin:
        print(json.dumps(dict(outcomes)), flush=True)
    shutil.rmtree(Path(kv.__file__).parents[2])  # what support.proto does at a normal exit,
    os._exit(0)  # which the calls in flight would delay


class Noise:
    """One load until end(). `way` may name several, such as "unary+http", which its clients share."""

    def __init__(self, address, way, load, seed, clients=None):
        arguments = [address, way.split("+"), load, clients or LOADS[load][0], seed]
        self._process = subprocess.Popen(
            [*DIE_WITH_THE_TEST, sys.executable, "-m", "support.noise", json.dumps(arguments)],
            cwd=Path(__file__).parents[1], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.outcomes()

    def outcomes(self):
        """How its calls have ended so far."""
        print(file=self._process.stdin, flush=True)
        return collections.Counter(json.loads(self._process.stdout.readline()))

    def end(self):
        self._process.stdin.close()
        self._process.wait()


if __name__ == "__main__":
    _main(*json.loads(sys.argv[1]))

"""A Phalanx client to copy into your program. It fails over, and applies each write once.

    protoc -I proto --python_out=. --pyi_out=. phalanx/v1/kv.proto
    printf 'put app/color blue\\nincrement app/visits\\n' | python3 client.py
    python3 client.py watch app/

It needs Python 3.15, grpcio and protobuf. PHALANX_ADDR lists the nodes. For mutual TLS, PHALANX_TLS_CA,
PHALANX_TLS_CERT and PHALANX_TLS_KEY name files, or hold PEM text as in an invitation. With your own
CA, set PHALANX_TLS_NAME to a name in every node's certificate.
"""

import itertools
import logging
import math
import os
import random
import secrets
import socket
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import TypeVar

import grpc
from google.protobuf.message import Message
from phalanx.v1 import kv_pb2

SERVICE = "/phalanx.v1.KVService/"
ATTEMPT_S = 5
RETRY_S = 60
WRITES_PER_ID = 256  # after an idle hour, the cluster refuses a higher sequence

OPTIONS = [
    ("grpc.keepalive_time_ms", 10_000),  # only pings reveal a host that has lost power
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.ping_timeout_ms", 5_000),  # newer gRPC releases use this timeout instead
    ("grpc.http2.max_pings_without_data", 0),  # or an idle watch stops its pings
    ("grpc.min_reconnect_backoff_ms", 5_000),  # despite its name, the timeout for connecting
    ("grpc.max_receive_message_length", -1),  # a large delete is one watch response
    ("grpc.use_local_subchannel_pool", 1),  # a new channel makes a new connection
    ("grpc.ssl_target_name_override", os.environ.get("PHALANX_TLS_NAME") or "phalanx.internal"),
]

Response = TypeVar("Response", bound=Message)

connected_pids: set[int] = set()


def check_process() -> None:
    """gRPC can hang in a child that was forked after the parent's first connection."""
    if connected_pids - {os.getpid()}:
        raise RuntimeError("this process was forked after a gRPC call: fork before the first call, or use 'spawn'")
    connected_pids.add(os.getpid())


def read_pem(variable: str) -> bytes:
    """An invitation has the text on one line, and `docker run --env-file` keeps its quotes."""
    value = os.environ[variable]
    return value.strip('"').replace("\\n", "\n").encode() if "-----BEGIN" in value else Path(value).read_bytes()


def connect(address: str) -> grpc.Channel:
    """If the name stands for several nodes, picks one at random. gRPC would always take the first."""
    check_process()
    host, port = address.rsplit(":", 1)
    try:
        ip = str(random.choice(socket.getaddrinfo(host.strip("[]"), port, type=socket.SOCK_STREAM))[4][0])
        address = f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}"
    except socket.gaierror:
        pass  # the first call reports it as UNAVAILABLE
    if not os.environ.get("PHALANX_TLS_CA"):
        return grpc.insecure_channel(address, OPTIONS)
    ca, key, cert = (read_pem("PHALANX_TLS_" + name) for name in ("CA", "KEY", "CERT"))
    return grpc.secure_channel(address, grpc.ssl_channel_credentials(ca, key, cert), OPTIONS)


def is_session_lost(error: grpc.RpcError) -> bool:
    return (error.details() or "").startswith("request_id:")


def is_transient(error: grpc.RpcError) -> bool:
    """ABORTED usually means that the leader changed. A broken connection can give any of the last three codes."""
    return not is_session_lost(error) and error.code().name in (
        "UNAVAILABLE", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED", "ABORTED", "CANCELLED", "INTERNAL", "UNKNOWN")


def pause_after(error: grpc.RpcError) -> None:
    logging.warning("trying the next node after %s: %s", error.code().name, error.details())
    time.sleep(random.uniform(0.1, 0.5))


class Client:
    """Threads may share a client. Its methods raise grpc.RpcError, after which a write may have been applied."""

    def __init__(self, addresses: list[str]) -> None:
        self._addresses = addresses
        self._next_addresses = itertools.cycle(addresses)
        self._channel: grpc.Channel | None = None
        self._start_process()
        os.register_at_fork(after_in_child=self._start_process)

    def get(self, key: bytes) -> kv_pb2.GetResponse:
        return self._call("Get", kv_pb2.GetRequest(key=key), kv_pb2.GetResponse)

    def put(self, key: bytes, value: bytes, prev_revision: int | None = None) -> int:
        """Returns the write's revision. With prev_revision, fails with FAILED_PRECONDITION if the key has changed."""
        request = kv_pb2.PutRequest(key=key, value=value, prev_revision=prev_revision, request_id=self._next_id())
        return self._call("Put", request, kv_pb2.PutResponse).revision

    def increment(self, key: bytes) -> int:
        """Adds 1 to a counter by compare-and-swap. Returns the write's revision."""
        while True:
            current = self.get(key)
            try:
                return self.put(key, b"%d" % (int(current.value or b"0") + 1), current.mod_revision)
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.FAILED_PRECONDITION:
                    raise

    def watch(self, prefix: bytes) -> Iterator[tuple[bool, list[kv_pb2.Change]]]:
        """Yields (True, all keys), and then (False, changes) with each change once. After a restore, or a
        compaction that it has fallen behind, it yields all keys again: they replace those that you have."""
        while True:
            revision, items = self._scan(prefix)
            listed = {item.key: item.mod_revision for item in items if item.mod_revision > revision}
            yield True, [kv_pb2.Change(item=item) for item in items]
            for changes in self._follow(prefix, revision):  # the later pages of the scan had some of them
                yield False, [change for change in changes if change.item.mod_revision > listed.get(change.item.key, 0)]

    def _scan(self, prefix: bytes) -> tuple[int, list[kv_pb2.KeyValue]]:
        """Returns the revision of the first page, and the items of all pages."""
        stem = prefix.rstrip(b"\xff")
        request = kv_pb2.ScanRequest(start=prefix, end=stem and stem[:-1] + bytes([stem[-1] + 1]))
        page = self._call("Scan", request, kv_pb2.ScanResponse, math.inf)
        revision, items = page.revision, list(page.items)
        while page.more:
            request.start = items[-1].key + b"\0"
            page = self._call("Scan", request, kv_pb2.ScanResponse, math.inf)
            items += page.items
        return revision, items

    def _follow(self, prefix: bytes, revision: int) -> Iterator[list[kv_pb2.Change]]:
        """Yields the changes after the revision. Returns if they are compacted."""
        for address in itertools.cycle(self._addresses):
            request = kv_pb2.WatchRequest(key=prefix, prefix=True, from_revision=revision + 1)
            pending: list[kv_pb2.Change] = []
            try:
                with connect(address) as channel:
                    watch = channel.unary_stream(SERVICE + "Watch", kv_pb2.WatchRequest.SerializeToString,
                                                 kv_pb2.WatchResponse.FromString)
                    # Without this metadata, a partitioned node keeps the stream open and sends nothing.
                    for response in watch(request, metadata=(("hasleader", "true"),)):
                        pending += response.changes
                        if pending and pending[-1].item.mod_revision > response.revision:
                            continue  # the rest of a large revision follows
                        if pending:
                            yield pending
                        revision, pending = response.revision, []
            except grpc.RpcError as error:
                if error.code() == grpc.StatusCode.OUT_OF_RANGE:
                    return
                if not is_transient(error):
                    raise
                pause_after(error)

    def _call(self, method: str, request: Message, response: type[Response], seconds: float = RETRY_S) -> Response:
        """Sends the same request to one node after the other."""
        deadline = time.monotonic() + seconds
        check_process()
        while True:
            with self._lock:
                channel = self._channel = self._channel or connect(next(self._next_addresses))
            send = channel.unary_unary(SERVICE + method, type(request).SerializeToString, response.FromString)
            try:
                return send(request, timeout=ATTEMPT_S)
            except grpc.RpcError as error:
                with self._lock:
                    if is_session_lost(error):
                        self._start_session()
                    elif is_transient(error) and self._channel is channel:
                        self._channel = None  # gRPC would stay with a node that has lost its quorum
                if not is_transient(error) or time.monotonic() > deadline:
                    raise
                pause_after(error)

    def _next_id(self) -> kv_pb2.RequestId:
        with self._lock:
            if self._sequence == WRITES_PER_ID:
                self._start_session()
            self._sequence += 1
            return kv_pb2.RequestId(client_id=self._client_id, sequence=self._sequence)

    def _start_session(self) -> None:
        self._client_id: int = secrets.randbits(64) | 1
        self._sequence: int = 0

    def _start_process(self) -> None:
        """Two processes must never share a client_id."""
        self._lock = threading.Lock()
        self._start_session()


def main() -> None:
    client = Client(os.environ.get("PHALANX_ADDR", "127.0.0.1:9000").split(","))
    if len(sys.argv) == 3 and sys.argv[1] == "watch":
        for is_listing, changes in client.watch(sys.argv[2].encode()):
            if is_listing:
                print("listing")
            for change in changes:
                key, value = (data.decode(errors="replace") for data in (change.item.key, change.item.value))
                print(change.item.mod_revision, f"delete {key}" if change.deleted else f"put {key} {value}")
            sys.stdout.flush()
    elif len(sys.argv) > 1:
        sys.exit("the only arguments are 'watch PREFIX'; PHALANX_ADDR lists the nodes")
    for line in sys.stdin.buffer:
        match line.split():
            case [b"put", name, content]:
                print("revision", client.put(name, content), flush=True)
            case [b"increment", name]:
                print("revision", client.increment(name), flush=True)
            case _:
                sys.exit("each line must be 'put KEY VALUE' or 'increment KEY'")


if __name__ == "__main__":
    main()

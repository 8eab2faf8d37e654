"""The workload of restarts.py, by Python's gRPC."""

import contextlib
import os
import pathlib
import sys
import threading
import time

import grpc

from support.proto import etcd_kv, etcd_lease, etcd_watch

TTL_S = 3
PAUSE_S = 0.02
TIMEOUT_S = 30


def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def connect(addresses, files):
    if not files:
        return grpc.insecure_channel(f"ipv4:{addresses}")
    ca, cert, key = (pathlib.Path(path).read_bytes() for path in files)
    return grpc.secure_channel(f"ipv4:{addresses}", grpc.ssl_channel_credentials(ca, key, cert),
                               [("grpc.ssl_target_name_override", "localhost")])


def method(kind, path, response):
    return kind(f"/etcdserverpb.{path}", lambda request: request.SerializeToString(), response.FromString)


@contextlib.contextmanager
def resumable():
    """A stream that ends with UNAVAILABLE is opened again."""
    try:
        yield
    except grpc.RpcError as error:
        if error.code() != grpc.StatusCode.UNAVAILABLE:
            say("failed", error.code(), error.details())
    time.sleep(PAUSE_S)


def write(channel, key):
    put = method(channel.unary_unary, "KV/Put", etcd_kv.PutResponse)
    while True:
        try:
            put(etcd_kv.PutRequest(key=key, value=b"value"), timeout=TIMEOUT_S)
            say("put")
        except grpc.RpcError as error:
            say("failed", error.code(), error.details())
        time.sleep(PAUSE_S)


def watch(channel, key):
    open_stream = method(channel.stream_stream, "Watch/Watch", etcd_watch.WatchResponse)
    revision = 1
    while True:
        request = etcd_watch.WatchRequest(create_request={"key": key, "start_revision": revision})
        with resumable():
            for response in open_stream(iter([request])):
                for event in response.events:
                    revision = event.kv.mod_revision + 1
                    say("event", event.kv.version)


def renewals(lease, ended):
    while not ended.is_set():
        yield etcd_lease.LeaseKeepAliveRequest(ID=lease)
        ended.wait(TTL_S / 3)


def renew(channel):
    grant = method(channel.unary_unary, "Lease/LeaseGrant", etcd_lease.LeaseGrantResponse)
    open_stream = method(channel.stream_stream, "Lease/LeaseKeepAlive", etcd_lease.LeaseKeepAliveResponse)
    lease = grant(etcd_lease.LeaseGrantRequest(TTL=TTL_S), wait_for_ready=True).ID
    while True:
        ended = threading.Event()
        with resumable():
            for response in open_stream(renewals(lease, ended)):
                say("renewed" if response.TTL > 0 else "lost")
        ended.set()


def main():
    addresses, key, *files = sys.argv[1:]
    channel = connect(addresses, files)
    grpc.channel_ready_future(channel).result()
    for work in (write, watch):
        threading.Thread(target=work, args=(channel, key.encode()), daemon=True).start()
    renew(channel)


if __name__ == "__main__":
    main()

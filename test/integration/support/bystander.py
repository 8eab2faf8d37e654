"""A modest client beside noisy neighbors: it holds a lease, watches, and makes small calls."""

import queue
import threading
import time

import grpc

from support import bulk
from support.client import CallFailed, Client
from support.proto import etcd_lease
from support.story import expect, wait_until
from support.watch import EtcdWatch

PAUSE_S = 0.05


class Bystander:
    """It never retries or reconnects. `latencies` has seconds, by the kind of call."""

    def __init__(self, address, ttl_s, credentials=None):
        self.client = Client(address, credentials, "127.0.0.1")
        self.latencies = {"renew": [], "put": [], "get": []}
        self.problems = []
        self._revisions = []
        self._is_over = threading.Event()
        self._watch = EtcdWatch(self.client)
        self._watch.create("bystander/watched")
        expect(self._watch.next().created)
        self._lease = self.hold(b"bystander/lock", ttl_s)
        self._renewals = queue.SimpleQueue()
        self._stream = self.client.channel.stream_stream(
            "/etcdserverpb.Lease/LeaseKeepAlive", etcd_lease.LeaseKeepAliveRequest.SerializeToString,
            etcd_lease.LeaseKeepAliveResponse.FromString)(iter(self._renewals.get, None))
        self._threads = [threading.Thread(target=self._repeat, args=each, daemon=True) for each in
                         (("renew", self._renew), ("put", self._put), ("get", self._get))]
        for thread in self._threads:
            thread.start()

    def hold(self, key, ttl_s):
        """Attaches the key to a new lease, which it returns."""
        lease = bulk.call(self.client, "LeaseGrant", TTL=ttl_s).ID
        bulk.call(self.client, "Put", key=key, lease=lease)
        return lease

    def has(self, key):
        return bulk.call(self.client, "Range", key=key).count == 1

    def _renew(self):
        self._renewals.put(etcd_lease.LeaseKeepAliveRequest(ID=self._lease))
        expect(next(self._stream).TTL > 0, "the lease has expired")

    def _put(self):
        response = bulk.call(self.client, "Put", key=b"bystander/watched", value=b"v")
        self._revisions.append(response.header.revision)

    def _get(self):
        expect(self.has(b"bystander/lock"), "the lock is lost")

    def _repeat(self, kind, call):
        while not self._is_over.wait(PAUSE_S):
            began = time.monotonic()
            try:
                call()
            except (AssertionError, CallFailed, grpc.RpcError) as problem:
                self.problems.append(f"{kind}: {problem}")
                return
            self.latencies[kind].append(time.monotonic() - began)

    def finish(self):
        """Returns all that went wrong."""
        self._is_over.set()
        wait_until(lambda: not any(thread.is_alive() for thread in self._threads), 30, "its calls")
        seen = []
        try:
            while len(seen) < len(self._revisions):
                seen += [event.kv.mod_revision for event in self._watch.next().events]
        except (CallFailed, queue.Empty) as problem:
            self.problems.append(f"watch: {problem!r}")
        if seen[:len(self._revisions)] != self._revisions:
            self.problems.append(f"watch: saw {seen} instead of {self._revisions}")
        return self.problems

    def end(self):
        self._is_over.set()
        self._renewals.put(None)
        self._watch.end()
        self.client.close()

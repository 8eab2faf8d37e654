#!/usr/bin/env python3
"""A lone node with little of everything, and clients that want all of it."""

import collections
import contextlib
import os
import random
import socket
import threading
import time

from support import expect, main, memory_test, test
from support.client import CallFailed, Client
from support.proto import kv
from support.story import IS_INSTRUMENTED, allow_files, patient, slowness, wait_until

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"  # and empty settings

FILES = 1024
UNDER_FEW_FILES = ("bash", "-c", f'ulimit -n {FILES}; exec "$0" "$@"')


class IdleClients:
    """Connections that say hello, and nothing more."""

    def __init__(self, story, server, count):
        self.address = (server.address.split(":")[0], int(server.address.split(":")[1]))
        self.connections = []
        story.at_end(self.close)
        for _ in range(count):
            self.connect()

    def connect(self):
        with contextlib.suppress(OSError):
            self.connections.append(socket.create_connection(self.address, timeout=5 * slowness()))
            self.connections[-1].sendall(PREFACE)

    def close(self):
        for connection in self.connections:
            connection.close()
        self.connections = []


# ---- Descriptors --------------------------------------------------------------------------------

@test
def idle_clients_take_no_descriptor_that_a_write_needs(story):
    """More than there are descriptors; then enough writes for several segments of the log."""
    allow_files(4096)
    server = story.server().start(under=UNDER_FEW_FILES)
    early = server.client()
    early.put("early", "bird")
    IdleClients(story, server, FILES + 76)
    for number in range(40):
        early.put(f"large/{number % 8}", b"x" * (1 << 20))
    late = server.client()
    patiently(lambda: late.put("late", "riser"))  # once the idle ones were silent for a second
    expect(server.is_running(), server.log())
    expect(server.http("/ready")[0] == 200, "HTTP has its own share")

    def count_ended():
        return (server.metric("phalanx_connections_refused_total") +
                server.metric("phalanx_connections_closed_total"))
    wait_until(lambda: count_ended() > 76, 10, "that it says so")
    story.say(f"{count_ended():.0f} connections refused or closed")


@test
def newcomers_take_the_place_of_those_who_are_silent(story):
    allow_files(4096)
    server = story.server().start(under=UNDER_FEW_FILES)
    IdleClients(story, server, FILES)
    for number in range(100):
        with contextlib.closing(Client(server.address)) as client:
            patiently(lambda: client.put("new", str(number), timeout=5 * slowness()))
    wait_until(lambda: server.metric("phalanx_connections_closed_total") > 0, 10, "closed ones")


# ---- Memory -------------------------------------------------------------------------------------

class Memory:
    """The most that a server takes of it, but for what the kernel may take back."""

    def __init__(self, story, server):
        self.pid = server.process.pid
        self.peak_mb = 0
        self.is_stopping = False
        self.thread = threading.Thread(target=self._run, daemon=True)
        story.at_end(self.stop)
        self.thread.start()

    def now_mb(self):
        with open(f"/proc/{self.pid}/status") as status:
            return sum(int(line.split()[1]) for line in status
                       if line.startswith(("RssAnon", "RssShmem"))) / 1024

    def _run(self):
        with contextlib.suppress(OSError):
            while not self.is_stopping:
                self.peak_mb = max(self.peak_mb, self.now_mb())
                time.sleep(0.005)

    def stop(self):
        self.is_stopping = True
        self.thread.join()


def put_at_once(server, count, channels=1, method="Put"):
    """Calls that all begin at once; how each of them ended."""
    request = kv.PutRequest(key=b"large", value=random.randbytes(1 << 20)).SerializeToString()
    clients = [Client(server.address) for _ in range(channels)]
    calls = [clients[number % channels].channel.unary_unary(
        f"/phalanx.v1.KVService/{method}").future(request, timeout=patient(30)) for number in range(count)]
    ends = collections.Counter()
    for call in calls:
        metadata = dict(call.trailing_metadata() or ())
        ends[call.code().name, metadata.get("phalanx-outcome")] += 1
    for client in clients:
        client.close()
    return ends


def check_memory(story, memory_mb, count, channels):
    server = story.server(MEMORY_MB=memory_mb).start()
    memory = Memory(story, server)
    for method in ("Put", "Get"):  # a get of such a size is no get
        ends = put_at_once(server, count, channels, method)
        story.say(f"{method}: {dict(ends)}, {memory.peak_mb:.0f} MB")
        if method == "Put":
            expect(ends["OK", None] > 0, ends)
            expect(set(ends) <= {("OK", None), ("RESOURCE_EXHAUSTED", "not-applied")}, ends)
    expect(server.is_running(), server.log())
    expect(IS_INSTRUMENTED or memory.peak_mb < memory_mb * 0.8, memory.peak_mb, "MB")
    server.client().put("and", "on")


@memory_test
def three_hundred_large_puts_at_once_fit_512_megabytes(story):
    check_memory(story, 512, 300, 1)


@memory_test
def sixteen_large_puts_at_once_fit_128_megabytes(story):
    check_memory(story, 128, 16, 4)


# ---- Room ---------------------------------------------------------------------------------------

SMALL = {"LOG_RESERVE_MB": 2, "STATE_RESERVE_MB": 8, "STATE_OVERLAY_MB": 4, "STATE_DIRTY_MB": 1,
         "LOG_KEEP_MB": 4}


def fill(client, value_bytes, prefix, refusals=10):
    """Puts until it is refused for a second; returns how many keys there are."""
    count = refused = 0
    while refused < refusals:
        try:
            client.put(f"{prefix}/{count:08}", random.randbytes(value_bytes), timeout=patient(10))
            count += 1
            refused = 0
        except CallFailed as failed:
            expect(failed.code.name == "RESOURCE_EXHAUSTED" and failed.is_not_applied, failed)
            refused += 1
            time.sleep(0.1)
    return count


def empty(client, prefix):
    """As an operator would: scan, and delete what is found. Returns how many."""
    count = 0
    while page := patiently(lambda: client.scan(prefix + "/", prefix + "0", limit=500)).items:
        for item in page:
            client.delete(item.key, timeout=patient(10))
            count += 1
    return count


def check_emptied(story, value_bytes, rounds):
    disk = story.disk(megabytes=80)
    server = story.server(disk.path / "data", **SMALL).start()
    client = server.client()
    for _ in range(rounds):
        count = fill(client, value_bytes, "full")
        deleted = empty(client, "full")
        story.say(f"{count} keys of {value_bytes} bytes put, {deleted} deleted")
        expect(deleted == count, "what was refused is not there")
        wait_until(lambda: can_put(client), 60, "a put after everything was deleted")
    expect(server.terminate() == 0, server.log())
    server.start()
    server.client().put("and", "on")


def can_put(client):
    try:
        client.put("again", b"x" * (1 << 20), timeout=5 * slowness())
        return True
    except CallFailed:
        return False


@test
def a_store_full_of_large_values_can_be_emptied(story):
    check_emptied(story, 1 << 20, rounds=2)


@test
def a_store_full_of_values_of_some_pages_can_be_emptied(story):
    check_emptied(story, 60000, rounds=1)


@test
def a_snapshot_that_nobody_reads_keeps_no_room(story):
    disk = story.disk(megabytes=80)
    server = story.server(disk.path / "data", **SMALL).start()
    client = server.client()
    fill(client, 1 << 20, "full")
    lazy = server.client().channel.unary_stream("/phalanx.v1.ClusterService/SaveSnapshot")

    def begin():
        """On a full disk a snapshot may be refused, and has to be asked for again."""
        streams = [lazy(b"", timeout=patient(120)) for _ in range(2)]
        time.sleep(1)
        return not any(stream.done() for stream in streams) and streams
    streams = wait_until(begin, 20, "snapshots that wait for their reader")
    empty(client, "full")
    wait_until(lambda: can_put(client), 60, "a put after everything was deleted")
    for stream in streams:
        stream.cancel()
    # The flush of that put may still take the space that a snapshot would need: it says "try again".
    wait_until(lambda: story.cli("snapshot", "save", str(story.directory / "saved"), "-addr",
                                 server.address).status == 0, 60, "what is left can be saved")


# ---- All at once --------------------------------------------------------------------------------

class Crowd:
    """Clients of every bad habit, each on a thread of its own, until they are stopped."""

    def __init__(self, story, server):
        self.server = server
        self.random = random.Random(story.random.random())
        self.is_stopping = False
        host, port = server.address.split(":")
        self.address = (host, int(port))
        habits = [self.floods, self.floods, self.fills, self.idles, self.dawdles, self.never_reads,
                  self.babbles, self.pesters_http]
        self.threads = [threading.Thread(target=self._run, args=(habit,), daemon=True)
                        for habit in habits]
        story.at_end(self.stop)
        for thread in self.threads:
            thread.start()

    def _run(self, habit):
        while not self.is_stopping:
            with contextlib.suppress(OSError, CallFailed):
                habit()
            time.sleep(0.02)

    def stop(self):
        self.is_stopping = True
        for thread in self.threads:
            thread.join()

    def floods(self):
        put_at_once(self.server, 60, self.random.choice((1, 10)), self.random.choice(("Put", "Get")))

    def fills(self):
        """Each write is of a client that never comes again."""
        with contextlib.closing(Client(self.server.address)) as client:
            for _ in range(200):
                key = f"fill/{self.random.randrange(10**9):09}"
                value = self.random.randbytes(self.random.choice((10, 1000, 30000)))
                client.put(key, value, request_id=(self.random.randrange(1, 2**63), 1), timeout=5 * slowness())

    def idles(self):
        with contextlib.ExitStack() as stack:
            for _ in range(400):
                connection = stack.enter_context(socket.create_connection(self.address, timeout=2))
                connection.sendall(PREFACE)
            time.sleep(1)

    def dawdles(self):
        """Begins many large puts, and sends no more than that."""
        headers = (b"\x83\x86\x04\x19/phalanx.v1.KVService/Put\x01\x09localhost"
                   b"\x0f\x10\x10application/grpc\x00\x02te\x08trailers")
        with socket.create_connection(self.address, timeout=2) as connection:
            data = PREFACE
            for stream in range(1, 401, 2):
                for kind, flags, payload in ((1, 4, headers), (0, 0, b"\0\0\x10\0\0" + b"x" * 9000)):
                    data += len(payload).to_bytes(3, "big") + bytes([kind, flags]) + \
                        stream.to_bytes(4, "big") + payload
            connection.sendall(data)
            time.sleep(2)

    def never_reads(self):
        with contextlib.closing(Client(self.server.address)) as client:
            scan = client.channel.unary_unary("/phalanx.v1.KVService/Scan")
            calls = [scan.future(b"", timeout=1) for _ in range(100)]
            time.sleep(0.5)
            for call in calls:
                call.cancel()

    def babbles(self):
        with socket.create_connection(self.address, timeout=2) as connection:
            connection.sendall(PREFACE + self.random.randbytes(20000))

    def pesters_http(self):
        with contextlib.ExitStack() as stack:
            for _ in range(60):
                page = ("127.0.0.1", self.server.debug_port)
                connection = stack.enter_context(socket.create_connection(page, timeout=2))
                connection.sendall(b"GET /metrics HTTP/1.1\r\nX-Slow: ")
            time.sleep(0.5)


def patiently(call, seconds=30):
    """An honest client tries again."""
    began = time.monotonic()
    while True:
        try:
            return call()
        except CallFailed as failed:
            expect(time.monotonic() - began < patient(seconds), "not within", seconds, "s:", failed)
            time.sleep(0.05)


@memory_test
def survives_all_of_them_at_once_and_can_be_emptied(story):
    """A lone node with 512 MB, 1,024 descriptors and 300 MB of disk. PHALANX_RUDE_SECONDS tells for
    how long: an hour in `make soak`."""
    seconds = float(os.environ.get("PHALANX_RUDE_SECONDS") or 8)
    allow_files(4096)
    disk = story.disk(megabytes=300)
    server = story.server(disk.path / "data", MEMORY_MB=512).start(under=UNDER_FEW_FILES)
    memory = Memory(story, server)
    crowd = Crowd(story, server)
    end = time.monotonic() + seconds
    slowest_s = 0
    while time.monotonic() < end:
        began = time.monotonic()
        with contextlib.closing(Client(server.address)) as client:
            patiently(lambda: client.delete("honest", timeout=5 * slowness()))
            patiently(lambda: client.get("honest", timeout=5 * slowness()))
        slowest_s = max(slowest_s, time.monotonic() - began)
        expect(server.is_running(), server.log())
        time.sleep(0.5)
    crowd.stop()
    story.say(f"{memory.peak_mb:.0f} MB at most; an honest client had two answers within {slowest_s:.1f} s")
    expect(IS_INSTRUMENTED or memory.peak_mb < 512, memory.peak_mb, "MB")
    client = server.client()
    patiently(lambda: client.get("honest", timeout=5 * slowness()))
    for prefix in ("fill", "large"):
        story.say(empty(client, prefix), "keys deleted")
    client.delete("large")
    wait_until(lambda: can_put(client), 60, "a put after everything was deleted")
    expect(server.terminate() == 0, server.log())


if __name__ == "__main__":
    main()

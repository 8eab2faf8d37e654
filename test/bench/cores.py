"""The leader's CPU time per request by thread, with 1 to 8 gRPC threads."""

import collections
import contextlib
import pathlib
import re
import time
import urllib.request

import clusters
from rivals import TIMINGS, leader_of
from table import Table, amount

THREAD_COUNTS = (1, 2, 4, 8)
OPS = ("get", "put")
INFLIGHT, CONNECTIONS, KEYS = 256, 16, 5000
TURNS = 2  # per round


def threads_us(server):
    """CPU time so far, by thread ID."""
    times = {}
    for task in pathlib.Path(f"/proc/{server.process.pid}/task").iterdir():
        try:
            times[task.name] = int((task / "schedstat").read_text().split()[0]) / 1e3
        except (FileNotFoundError, ProcessLookupError):
            continue  # it has just ended
    return times


def replica_us(server):
    """The node updates this metric once per second, so this waits for a change."""
    def read():
        with urllib.request.urlopen(f"http://127.0.0.1:{server.debug_port}/metrics", timeout=10) as page:
            return float(re.search(rb"^phalanx_replica_cpu_seconds_total (\S+)", page.read(), re.M)[1])

    first, deadline = read(), time.monotonic() + 1.1
    while (seconds := read()) == first and time.monotonic() < deadline:
        time.sleep(0.05)
    return seconds * 1e6


class Leader:
    """Sums up what one cluster's leader spends on a series of runs."""

    def __init__(self, programs, cluster):
        self._programs, self._door = programs, leader_of(cluster)
        self._server = self._door.member.server
        self._spent_us, self._calls = collections.Counter(), 0
        self.load("fill")
        self._replica_us = replica_us(self._server)

    def load(self, op, **options):
        return self._programs.load(self._door, op, INFLIGHT, connections=CONNECTIONS, keys=KEYS, **options)

    def run(self, op, seconds):
        self._spent_us.subtract(threads_us(self._server))
        self._calls += self.load(op, seconds=seconds, warmup=0)["calls"]
        self._spent_us.update(threads_us(self._server))

    def end_series(self):
        """Returns the CPU time per request."""
        spent = {thread_id: us / self._calls for thread_id, us in (+self._spent_us).items()}
        earlier_us, self._replica_us = self._replica_us, replica_us(self._server)
        times = {"total_us": sum(spent.values()), "thread_us": max(spent.values()),
                 "replica_us": (self._replica_us - earlier_us) / self._calls,
                 "threads_us": sorted(spent.values(), reverse=True)}
        self._spent_us, self._calls = collections.Counter(), 0
        return times


def publish(lines):
    table = Table("request, `GRPC_THREADS`", "all threads (µs)", "busiest thread", "replica steps")
    for (op, threads), line in lines.items():
        table.add(f"{op}, {threads}", *(amount(line[field]) for field in ("total_us", "thread_us", "replica_us")))
    table.print()


def measure(programs, results, rounds, seconds):
    """The clusters take many short turns, because a machine's speed changes within seconds."""
    lines = {}
    with contextlib.ExitStack() as stack:
        started = {threads: stack.enter_context(
            clusters.phalanx(programs, 3, TIMINGS, {"GRPC_THREADS": str(threads)})) for threads in THREAD_COUNTS}
        leaders = {threads: Leader(programs, cluster) for threads, cluster in started.items()}
        for op in OPS:
            print(f"bench: {op}s with {THREAD_COUNTS} gRPC threads", flush=True)
            for leader in [*leaders.values()] * rounds * TURNS:
                leader.run(op, seconds / TURNS)
            lines |= {(op, threads): leader.end_series() for threads, leader in leaders.items()}
    for (op, threads), line in lines.items():
        results.add("cores", op=op, threads=threads, **line)
    publish(lines)

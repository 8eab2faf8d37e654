"""The leader's CPU time per request by thread, and the throughput that this allows on more cores.

The model is min(1 / busiest, cores / total). `busiest` is the busiest thread, or the replica's steps
if those take longer: they run on several threads, but on one at a time. To check the model, each
busy thread of the leader is limited to a tenth of a core, which needs root."""

import collections
import contextlib
import os
import pathlib
import re
import subprocess
import time
import urllib.request

import clusters
from rivals import TIMINGS, leader_of
from table import Table, amount

THREAD_COUNTS = (1, 2, 4, 8)
CORE_COUNTS = (4, 8)
OPS = ("get", "put")
INFLIGHT, CONNECTIONS, KEYS = 256, 16, 5000
TURNS = 2  # per round
PERIOD_NS, SHARE = 10_000_000, 0.1
BUSY_US_MIN = 0.5  # per request; the kernel would not reserve a share for every idle thread too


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


def limit(thread_ids):
    """SCHED_DEADLINE gives a thread exactly its share, like a slower core. False: not permitted."""
    command = ["chrt", "--deadline", "--reset-on-fork", f"--sched-runtime={PERIOD_NS * SHARE:.0f}",
               f"--sched-period={PERIOD_NS}", "--pid", "0"]
    return all(subprocess.run([*command, thread_id], check=False).returncode == 0
               for thread_id in thread_ids)


class Leader:
    """Sums up what one cluster's leader spends on a series of runs."""

    def __init__(self, programs, cluster):
        self._programs, self._door = programs, leader_of(cluster)
        self._server = self._door.member.server
        self._spent_us, self._calls = collections.Counter(), 0
        self.busy = set()  # the threads that have had work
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
        self.busy.update(thread_id for thread_id, us in spent.items() if us >= BUSY_US_MIN)
        earlier_us, self._replica_us = self._replica_us, replica_us(self._server)
        times = {"total_us": sum(spent.values()), "thread_us": max(spent.values()),
                 "replica_us": (self._replica_us - earlier_us) / self._calls,
                 "threads_us": sorted(spent.values(), reverse=True)}
        self._spent_us, self._calls = collections.Counter(), 0
        return times


def ceiling(line, cores=float("inf")):
    return 1e6 * min(1 / max(line["thread_us"], line["replica_us"]), cores / line["total_us"])


def publish(lines):
    table = Table("request, `GRPC_THREADS`", "all threads (µs)", "busiest thread", "replica steps",
                  *(f"model, {cores} cores (requests/s)" for cores in CORE_COUNTS),
                  "limited threads: model", "measured")
    for (op, threads), line in lines.items():
        table.add(f"{op}, {threads}", *(amount(line[field]) for field in ("total_us", "thread_us", "replica_us")),
                  *(amount(round(ceiling(line, cores), -3)) for cores in CORE_COUNTS),
                  amount(round(SHARE * ceiling(line), -2)),
                  amount(round(line["limited"], -2)) if "limited" in line else "")
    table.publish()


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
        for threads, leader in leaders.items():
            for op in OPS if os.geteuid() == 0 and limit(leader.busy) else ():
                lines[op, threads]["limited"] = leader.load(op, seconds=2 * seconds)["ops_per_second"]
            for member in started[threads].members:
                member.kill()  # so that the kernel can reserve the shares for the next
    for (op, threads), line in lines.items():
        results.add("cores", op=op, threads=threads, **line)
    publish(lines)

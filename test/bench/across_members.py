"""Workloads in which a client of one member waits for a write through another, in paired rounds beside etcd.

The goal for each ratio is at least 1."""

import contextlib
import statistics
from typing import Any

import go_client
from paired import cluster_of, ratio_with_interval
from servers import Programs
from table import Table, amount

# As in go_client.WORKLOADS.
WORKLOADS = (
    ("put to event at a follower", "event", 2, 1, True),
    ("lock handovers across members", "lock", 3, 3, True),
)


def measure(programs: Programs, results: Any, rounds: int, seconds: float) -> None:
    if not programs.has_etcd():
        print("bench: the part across-members needs etcd in PATH")
        return
    client = go_client.build(programs)
    commands = {"Phalanx": [programs.bin / "phalanx-server", "--etcd"], "etcd": ["etcd"]}
    table = Table("across members, Phalanx / etcd", "per second", "ratio [95 % interval]", "median (ms)", "p99 (ms)")
    with contextlib.ExitStack() as stack:
        both = [stack.enter_context(cluster_of(programs, kind, command, None)) for kind, command in commands.items()]
        for workload in WORKLOADS:
            runs: dict[str, list[dict[str, float]]] = {kind: [] for kind in commands}
            for number in range(rounds):
                for cluster in both if number % 2 == 0 else both[::-1]:
                    run = go_client.take(client, cluster, workload, seconds)
                    results.add("across_members", row=workload[0], side=cluster.kind, **run)
                    runs[cluster.kind].append(run)
            ratio = ratio_with_interval(ours["ops_per_second"] / theirs["ops_per_second"]
                                        for ours, theirs in zip(*runs.values(), strict=True))
            rates, medians, tails = (
                " / ".join(amount(statistics.median(run[field] for run in side)) for side in runs.values())
                for field in ("ops_per_second", "p50_ms", "p99_ms"))
            table.add(workload[0], rates, ratio, medians, tails)
    table.publish()

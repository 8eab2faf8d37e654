"""Clusters of two builds by turns: what a change has gained or cost. BENCH_BEFORE is the other build's
bin folder. The two I/O paths of gRPC in the release build are compared in the same way."""

import contextlib
import os
import pathlib
import subprocess
from statistics import median
from typing import Any

import clusters
from rivals import TIMINGS, alone, follower_of, leader_of
from servers import Programs

# Name, door, operation, in flight, further options.
POINTS = (("puts through the leader", leader_of, "put", 256, {}),
          ("puts through a follower", follower_of, "put", 256, {}),
          ("gets through the leader", leader_of, "get", 256, {}),
          ("one client's put", leader_of, "put", 1, {}),
          ("one client's put through a follower", follower_of, "put", 1, {}))


def take(programs, door, point, seconds, keys):
    _, _, op, inflight, options = point
    line = programs.load(door, op, inflight, connections=min(inflight, 4), seconds=seconds, keys=keys,
                         warmup=0.3, **options)
    return line["ops_per_second"], line["server_cpu_us_per_op"], line["p50_us"], line["p99_us"]


def show(figures):
    heads = ("a second", "us of processor", "median us", "p99 us")
    print(f"\n{'':38}" + "".join(f"{head:>34}" for head in heads))
    for (name, *_), builds in figures.items():
        cells = ""
        for column in range(len(heads)):
            before, after = (median(run[column] for run in runs) for runs in builds)
            cells += f"{before:>12.1f} {after:>11.1f} x{after / before:5.2f}   "
        print(f"{name:38}{cells}")


def measure(programs, results, rounds, seconds, keys):
    before = Programs(pathlib.Path(os.environ["BENCH_BEFORE"]), programs.folder)
    compare(programs, results, rounds, seconds, keys,
            {"before": clusters.phalanx(before, 3, TIMINGS), "after": clusters.phalanx(programs, 3, TIMINGS)})


def measure_io_paths(programs: Programs, results: Any, rounds: int, seconds: float, keys: int) -> None:
    if b"gRPC 1.51" in subprocess.check_output([programs.bin / "phalanx-server", "--version"]):
        print("bench: this gRPC has one I/O path; `make bench-dist` compares the two of the release build")
        return
    print("bench: goal: gRPC's default I/O code keeps x0.80 of the throughput with 256 in flight")
    compare(programs, results, rounds, seconds, keys,
            {"older I/O code": clusters.phalanx(programs, 3, TIMINGS),
             "default I/O code": clusters.phalanx(programs, 3, TIMINGS, {"GRPC_EXPERIMENTS": ""})})


def compare(programs: Programs, results: Any, rounds: int, seconds: float, keys: int,
            sides: dict[str, clusters.Cluster]) -> None:
    names = list(sides)
    with contextlib.ExitStack() as stack:
        both = [stack.enter_context(cluster) for cluster in sides.values()]
        for cluster in both:
            cluster.wait_for_leader()
            programs.load(leader_of(cluster), "fill", 64, connections=4, keys=keys)
        figures = {point[:2]: ([], []) for point in POINTS}
        for number in range(rounds):
            print(f"bench: {' and '.join(names)}, {number + 1} of {rounds}", flush=True)
            for index in (0, 1) if number % 2 == 0 else (1, 0):
                with alone(both[index], both):
                    for point in POINTS:
                        taken = take(programs, point[1](both[index]), point, seconds, keys)
                        figures[point[:2]][index].append(taken)
                        results.add("two_builds", name=point[0], build=names[index], figures=taken)
        show(figures)

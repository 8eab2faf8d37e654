"""Measures the release build; run.sh says how. Started with the build folder."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time

import across_members
import backup_cost
import beside_etcd
import cores
import distant_clients
import du_growth
import footprint
import go_client
import growth
import large_state
import million
import mirror_cost
import one_command
import paired
import rollout_cost
import side_by_side
import throughput
import undo_time
import value_cost
from servers import Programs


class Results:
    """Every figure as a line of JSON, as soon as it is there."""

    def __init__(self, path):
        self.path = path
        self._file = open(path, "w", buffering=1)

    def add(self, kind, **figures):
        self._file.write(json.dumps({"kind": kind, **figures}) + "\n")


def number(name, default):
    return type(default)(os.environ.get(name, default))


def numbers(name, default):
    return [int(text) for text in os.environ.get(name, default).split()]


def stop_on_signal(signum, frame):
    signal.signal(signum, signal.SIG_IGN)  # a second one must not end the cleaning up
    raise SystemExit(128 + signum)  # so that what was started is stopped


def consensus(programs, results):
    """Three engines in one thread, and nothing around them."""
    figures = programs.consensus()
    results.add("consensus", **figures)
    print("bench: {rounds} consensus rounds of three engines: {median_ms:.2f} ms, the median of "
          "{runs} runs [{fastest_ms:.2f}-{slowest_ms:.2f}]".format(**figures), flush=True)


def bulk(programs, results, keys):
    import bulk_work  # it needs grpcio

    bulk_work.measure_fan_out(programs, results)
    bulk_work.measure_compaction(programs, results, keys, number("BENCH_VERSIONS", 1000000))


def run_script(build, name):
    subprocess.run([pathlib.Path(__file__).with_name(name)], check=True, env=os.environ | {
        "PHALANX_SERVER": str(build / "bin/phalanx-server"), "PHALANX_CLI": str(build / "bin/phalanx")})


def main():
    signal.signal(signal.SIGTERM, stop_on_signal)
    build = pathlib.Path(sys.argv[1]).resolve()
    folder = pathlib.Path(tempfile.mkdtemp(prefix="bench-", dir=build))  # the build's file system
    results = Results(build / time.strftime("bench-%Y%m%d-%H%M%S.jsonl"))
    programs = Programs(build / "bin", folder)
    keys = number("BENCH_KEYS", 100000)
    parts = os.environ.get("BENCH_PARTS", "ratios etcd go-client cores bulk consensus throughput footprint cluster "
                                          "backup large neighbors grpc-io pipeline value-cost distant across-members "
                                          "cli commands fleet cities write-cost polling access").split()
    load = os.getloadavg()[0]
    print(f"bench: {os.cpu_count()} processors, load before the start {load:.1f}", flush=True)
    results.add("machine", processors=os.cpu_count(), load=load)
    try:
        if "etcd" in parts:
            beside_etcd.measure(programs, results, rounds=number("BENCH_ROUNDS", 5),
                                seconds=number("BENCH_SECONDS", 3.0), keys=keys)
        if "go-client" in parts:
            go_client.measure(programs, results, rounds=number("BENCH_ROUNDS", 5),
                              seconds=number("BENCH_SECONDS", 3.0))
        if "across-members" in parts:
            across_members.measure(programs, results, rounds=number("BENCH_PAIRS", 8),
                                   seconds=number("BENCH_SECONDS", 3.0))
        if "cli" in parts:
            one_command.measure(programs, results)
        if "commands" in parts:
            import bulk_commands  # it needs grpcio

            bulk_commands.measure(programs, results)
        if "distant" in parts:
            distant_clients.measure(programs, results)
        if "cores" in parts:
            cores.measure(programs, results, rounds=number("BENCH_ROUNDS", 5),
                          seconds=number("BENCH_SECONDS", 3.0))
        if "fleet" in parts:
            run_script(build, "fleet_cost.py")
        if "write-cost" in parts:
            run_script(build, "write_cost.py")
        if "access" in parts:
            run_script(build, "access_cost.py")
        if "cities" in parts:
            run_script(build, "cities.py")
        if "bulk" in parts:
            bulk(programs, results, keys)
        if "bulk" in parts or "revocation" in parts:
            import bulk_work  # it needs grpcio

            bulk_work.measure_revocation(programs, results, number("BENCH_LEASE_KEYS", 1500000))
        if "steady-writes" in parts:
            import steady_writes  # it needs grpcio

            steady_writes.measure(programs, results, numbers("BENCH_RATES", "10 100 1000"))
        for part in ("ratios", "polling", "echo", "builds", "grpc-io"):
            if part in parts:
                paired.measure(part, programs, results, rounds=number("BENCH_PAIRS", 8),
                               seconds=number("BENCH_SECONDS", 3.0), keys=keys)
        if "consensus" in parts:
            consensus(programs, results)
        if "throughput" in parts:
            throughput.measure(programs, results, rounds=number("BENCH_ROUNDS", 5),
                               seconds=number("BENCH_SECONDS", 3.0), keys=keys)
        if "footprint" in parts:
            footprint.measure(programs, results, keys=keys,
                              many_keys=number("BENCH_MANY_KEYS", 1000000))
        if "footprint" in parts or "du" in parts:
            du_growth.measure(programs, results, keys=number("BENCH_MANY_KEYS", 1000000))
        if "footprint" in parts or "folders" in parts:
            import folder_time  # it needs grpcio

            folder_time.measure(programs, results, keys=number("BENCH_MANY_KEYS", 1000000))
        if "bulk" in parts or "mirror" in parts:
            mirror_cost.measure(programs, results)
        if "bulk" in parts or "rollout" in parts:
            rollout_cost.measure(programs, results)
        if "bulk" in parts or "undo" in parts:
            undo_time.measure(programs, results, keys=100000)
        if "cluster" in parts:
            side_by_side.measure(programs, results, numbers("BENCH_SIZES", "3 5"),
                                 rounds=number("BENCH_ROUNDS", 5), seconds=number("BENCH_SECONDS", 3.0),
                                 keys=keys)
        if "backup" in parts:
            backup_cost.measure(programs, results, rounds=number("BENCH_ROUNDS", 5),
                                seconds=number("BENCH_SECONDS", 3.0), keys=keys)
            run_script(build, "distant_restore.py")
        if "neighbors" in parts:
            import neighbors  # only this part needs grpcio

            neighbors.measure(programs, results, seconds=number("BENCH_NEIGHBOR_SECONDS", 6.0),
                              loads=os.environ.get("BENCH_LOADS", "").split())
        if "growth" in parts:
            growth.measure_keys(programs, results,
                                numbers("BENCH_GROWTH", "100000 1000000 10000000"))
        if "values" in parts:
            growth.measure_values(programs, results,
                                  numbers("BENCH_VALUES", "100 1000 10000 100000 1000000"))
        if "value-cost" in parts:
            value_cost.measure(programs, results, rounds=number("BENCH_ROUNDS", 5))
        if "large" in parts:
            large_state.measure(programs, results, state_mb=number("BENCH_LARGE_MB", 16384))
        if "pipeline" in parts:
            import pipelining  # it needs grpcio

            pipelining.measure(programs, results, rounds=number("BENCH_ROUNDS", 5),
                               seconds=number("BENCH_SECONDS", 3.0), keys=keys)
        for part in ("large-values", "many-keys"):
            if part in parts:
                import large_stores  # it needs grpcio

                large_stores.measure(programs, results, large_stores.STORES[part])
        if "million" in parts:
            million.measure(programs, results, keys=number("BENCH_MANY_KEYS", 1000000))
    except KeyboardInterrupt:
        sys.exit("bench: interrupted")
    finally:
        shutil.rmtree(folder)
        print(f"bench: every figure is in {results.path}")


if __name__ == "__main__":
    main()

"""One node with MEMORY_MB=512 and a state many times as large: it is filled, serves, lists, sends a
snapshot and restarts. The run fails if data is missing or the node exceeds its memory."""

import pathlib
import shutil
import sys
import threading
import time

import grpc
from table import Table

sys.path.append(str(pathlib.Path(__file__).parents[1] / "integration"))

from support.proto import etcd_kv, etcd_maintenance

MEMORY_MB = 512
VALUE_BYTES = 256 << 10
PAGE_KEYS = 32
TIMEOUT_S = 3600


def require(condition, problem):
    if not condition:
        raise RuntimeError(problem)


class Node:
    """The steps. Each returns a remark for the table."""

    def __init__(self, programs, server, keys):
        self.programs, self.server, self.keys = programs, server, keys

    def channel(self):
        return grpc.insecure_channel(self.server.address, [("grpc.max_receive_message_length", -1)])

    def load(self, op, **options):
        line = self.programs.load(self.server, op, 8, keys=self.keys,
                                  **{"value-bytes": VALUE_BYTES}, **options)
        require(not line["errors"], f"{op} failed")
        return f"{line['ops_per_second']:.0f} requests/s"

    def fill(self):
        return self.load("fill")

    def serve(self):
        return self.load("mixed", seconds=3)

    @staticmethod
    def range(channel, **fields):
        call = channel.unary_unary("/etcdserverpb.KV/Range", etcd_kv.RangeRequest.SerializeToString,
                                   etcd_kv.RangeResponse.FromString)
        return call(etcd_kv.RangeRequest(range_end=b"\0", **fields), timeout=TIMEOUT_S)

    def list(self):
        listed, key, has_more = 0, b"\0", True
        with self.channel() as channel:
            while has_more:
                page = self.range(channel, key=key, limit=PAGE_KEYS)
                listed += sum(len(item.value) == VALUE_BYTES for item in page.kvs)
                key, has_more = page.kvs[-1].key + b"\0", page.more
        require(listed == self.keys, f"listed {listed} of {self.keys} values")
        return f"{listed} values in pages of {PAGE_KEYS}"

    def snapshot(self):
        with self.channel() as channel:
            call = channel.unary_stream("/etcdserverpb.Maintenance/Snapshot", None,
                                        etcd_maintenance.SnapshotResponse.FromString)
            size = sum(len(message.blob) for message in call(b"", timeout=TIMEOUT_S))
        require(size > self.keys * VALUE_BYTES, f"the snapshot has only {size} bytes")
        return f"{size >> 20} MiB"

    def start(self):
        self.server.wait_until_open()
        with self.channel() as channel:
            count = self.range(channel, key=b"\0", count_only=True).count
        require(count == self.keys, f"{count} of {self.keys} keys are left")
        return "until all keys are counted"


def measure_step(server, step):
    """The kernel keeps no peak of anonymous memory, so it is sampled."""
    samples, done = [server.memory_mb()], threading.Event()

    def sample():
        while not done.wait(0.05):
            samples.append(server.memory_mb())

    sampler = threading.Thread(target=sample)
    began, cpu_us = time.monotonic(), server.cpu_us()
    sampler.start()
    try:
        remark = step()
    finally:
        done.set()
        sampler.join()
    return {"seconds": time.monotonic() - began, "cpu_seconds": (server.cpu_us() - cpu_us) / 1e6,
            "memory_mb": max(*samples, server.memory_mb()), "remark": remark}


def measure(programs, results, state_mb):
    if shutil.disk_usage(programs.folder).free < (state_mb + 4096) << 20:
        sys.exit(f"bench: the part 'large' needs {state_mb + 4096} MB of disk; see BENCH_LARGE_MB")
    keys = (state_mb << 20) // VALUE_BYTES
    table = Table(f"{state_mb} MB state", "seconds", "CPU seconds", "peak memory, MB", "")

    def run(name, server, step):
        print(f"bench: large state: {name}", flush=True)
        row = measure_step(server, lambda: step(Node(programs, server, keys)))
        results.add("large", step=name, state_mb=state_mb, **row)
        table.add(name, f"{row['seconds']:.1f}", f"{row['cpu_seconds']:.1f}",
                  f"{row['memory_mb']:.0f}", row["remark"])
        require(row["memory_mb"] <= MEMORY_MB, f"{name} took {row['memory_mb']:.0f} MB")

    with programs.phalanx("large", MEMORY_MB=MEMORY_MB) as server:
        server.wait_until_open()
        run("fill", server, Node.fill)
        run("list", server, Node.list)
        run("snapshot", server, Node.snapshot)
    with programs.phalanx("large", MEMORY_MB=MEMORY_MB) as server:
        run("restart", server, Node.start)
        run("gets and puts", server, Node.serve)
        server.kill()
    with programs.phalanx("large", MEMORY_MB=MEMORY_MB) as server:
        run("restart after kill -9", server, Node.start)
    shutil.rmtree(programs.folder / "large")
    table.print()

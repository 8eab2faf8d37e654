"""Work that grows with the data: one event for many watchers, a compaction, and the revocation of
a large lease. Each is a ratio within one run, to etcd or to the build in BENCH_BEFORE."""

import contextlib
import os
import pathlib
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from statistics import median

import clusters
import grpc
from beside_etcd import Compaction
from rivals import TIMINGS, leader_of, makers, rest, total
from servers import Programs
from table import Table, amount

sys.path.append(str(pathlib.Path(__file__).parents[1] / "integration"))

from support.proto import etcd_kv, etcd_lease

TIMEOUT_S = 300
TXN_PUTS = 128  # etcd's limit
TXN_BYTES = 36_000  # etcd keeps up to 15,000 entries in memory
WATCHERS, WATCHED_PUTS, WATCH_ROUNDS = 10000, 20, 3
INFLIGHT, LOAD_SECONDS = 256, 2
# In one short load, the calls in flight are more than 1% of all, so one stall decides its p99.
LOADS_BEFORE = 3
LEASE = 1


def report(results, kind, rows):
    """`rows`: by metric, the value of each contender, ours first. The table shows at most three significant digits."""
    contenders = list(next(iter(rows.values())))
    table = Table(kind, *contenders, *["ratio"][:len(contenders) - 1])
    for metric, values in rows.items():
        ours, *others = values.values()
        table.add(metric, *(amount(float(f"{value:.3g}")) for value in values.values()),
                  *(f"{ours / other:.2f}" for other in others))
        results.add(kind, metric=metric, **values)
    table.print()


def call(channel, method, request):
    return channel.unary_unary(f"/etcdserverpb.{method}")(request, timeout=TIMEOUT_S)


def put_all(channel, numbers, **fields):
    """Keys as phalanx-load names them. Serialized messages concatenate, which is much faster."""
    def key(number):
        return b"key-%012d" % number

    put = etcd_kv.TxnRequest(success=[{"request_put": {"key": key(0), **fields}}])
    before, _, after = put.SerializeToString().partition(key(0))
    count = min(TXN_PUTS, TXN_BYTES // put.ByteSize())

    def put_batch(first):
        batch = set(numbers[first:first + count])
        call(channel, "KV/Txn", b"".join(before + key(number) + after for number in batch))

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(put_batch, range(0, len(numbers), count)))


# ---- Fan-out ------------------------------------------------------------------------------------

def measure_fan_out(programs, results):
    latency, cpu = {}, {}
    with contextlib.ExitStack() as stack:
        both = [stack.enter_context(make(programs, 3, TIMINGS)) for make in makers()]
        for cluster in both * WATCH_ROUNDS:
            leader = leader_of(cluster)
            before_us = leader.own_cpu_us()
            line = programs.watchers(leader, "all", WATCHERS, WATCHED_PUTS)
            latency.setdefault(cluster.kind, []).append(line["p50_ms"])
            cpu.setdefault(cluster.kind, []).append((leader.own_cpu_us() - before_us) / 1e3)
    rows = {f"one key to the last of {WATCHERS:,} watchers, median (ms)": latency,
            f"leader's CPU time to create them and send {WATCHED_PUTS} events (ms)": cpu}
    report(results, "fan-out", {metric: {kind: median(runs) for kind, runs in kinds.items()}
                                for metric, kinds in rows.items()})


# ---- Compaction ---------------------------------------------------------------------------------

def take_compaction(programs, cluster, keys, versions):
    """Puts run at full speed until the compaction is over."""
    leader = leader_of(cluster)

    def put():
        return programs.load(leader, "put", INFLIGHT, connections=4, keys=keys,
                             seconds=LOAD_SECONDS, warmup=0)

    numbers = [*range(keys), *random.Random(1).choices(range(keys), k=versions)]
    with grpc.insecure_channel(leader.address) as channel:
        put_all(channel, numbers, value=b"v" * 256)
    rest(cluster)
    before = [put() for _ in range(LOADS_BEFORE)]
    compaction = Compaction(leader.member.server)
    compaction.start()
    during = [put()]
    while compaction.is_alive():
        during.append(put())
    return {f"duration with {versions:,} old versions, under load (s)": compaction.seconds,
            "put latency before, p99 (ms)": median(line["p99_us"] for line in before) / 1e3,
            "slowest put before (ms)": max(line["max_us"] for line in before) / 1e3,
            "put latency meanwhile, p99 (ms)": median(line["p99_us"] for line in during) / 1e3,
            "put throughput before (puts/s)": median(line["ops_per_second"] for line in before),
            "put throughput meanwhile (puts/s)": median(line["ops_per_second"] for line in during)}


def measure_compaction(programs, results, keys, versions):
    rows = {}
    for make in makers():
        with make(programs, 3, TIMINGS) as cluster:
            for metric, value in take_compaction(programs, cluster, keys, versions).items():
                rows.setdefault(metric, {})[cluster.kind] = value
    report(results, "compaction", rows)


# ---- Revocation ---------------------------------------------------------------------------------

def is_acknowledged(channel, method, request):
    """etcd gives up waiting after 7 s, and applies the request later."""
    try:
        call(channel, method, request.SerializeToString())
    except grpc.RpcError as error:
        if error.details() != "etcdserver: request timed out":
            raise
        return False
    return True


def take_revocation(cluster, keys):
    """Writes wait from the start of the revocation until a put after it is acknowledged."""
    with grpc.insecure_channel(leader_of(cluster).address) as channel:
        grant = etcd_lease.LeaseGrantRequest(ID=LEASE, TTL=3600)
        call(channel, "Lease/LeaseGrant", grant.SerializeToString())
        put_all(channel, range(keys)[::-1], value=b"v", lease=LEASE)
        rest(cluster)
        began, before_us = time.monotonic(), total(cluster, "cpu_us")
        is_acknowledged(channel, "Lease/LeaseRevoke", etcd_lease.LeaseRevokeRequest(ID=LEASE))
        while not is_acknowledged(channel, "KV/Put", etcd_kv.PutRequest(key=b"other")):
            if time.monotonic() > began + TIMEOUT_S:
                raise RuntimeError("no put is acknowledged after the revocation")
        return {f"writes wait for a lease with {keys:,} keys (s)": time.monotonic() - began,
                "CPU time meanwhile (s)": (total(cluster, "cpu_us") - before_us) / 1e6}


def measure_revocation(programs, results, keys):
    contenders = {make.__name__: (make, programs) for make in makers()}
    if "BENCH_BEFORE" in os.environ:
        before = Programs(pathlib.Path(os.environ["BENCH_BEFORE"]), programs.folder)
        contenders = {"phalanx": contenders["phalanx"], "before": (clusters.phalanx, before)}
    rows = {}
    for name, (make, build) in contenders.items():
        with make(build, 1, TIMINGS) as cluster:
            for metric, value in take_revocation(cluster, keys).items():
                rows.setdefault(metric, {})[name] = value
    report(results, "revocation", rows)

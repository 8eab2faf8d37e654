"""Three members with a large store, Phalanx and then etcd: throughput under a memory limit, and
how long maintenance takes under load. Needs root for the cgroups, and disk for four members."""

import base64
import contextlib
import os
import pathlib
import random
import shutil
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait
from typing import NamedTuple

import clusters
import grpc
from beside_etcd import Compaction
from bulk_work import call, put_all
from rivals import TIMINGS, Door, follower_of, leader_of, makers, rest, total
from servers import Programs
from table import Table, amount

sys.path.append(str(pathlib.Path(__file__).parents[1] / "integration"))
sys.path.append(str(pathlib.Path(__file__).parents[1] / "large"))

from cgroup import Cgroup
from support.proto import etcd_kv

WAIT_SECONDS = 900
IN_FLIGHT = 256
GET_SECONDS = 10
BACKGROUND_PUTS_PER_SECOND = 500
LEASE_SECONDS = 10
SECTORS_WRITTEN_FIELD = 6
ETCD_FLAGS = ["--quota-backend-bytes", 64 << 30]


class Store(NamedTuple):
    title: str
    keys: int
    value_bytes: int
    limit_mb: int  # of a member, page cache included: at most a quarter of its files
    put_seconds: int  # long enough for several flushes
    stays_limited: bool  # False where etcd cannot run in the limit


LARGE_VALUES_MB = int(os.environ.get("BENCH_LARGE_VALUES_MB", "12000"))
STORES = {"large-values": Store("4,000-byte values", LARGE_VALUES_MB * 250, 4000, LARGE_VALUES_MB // 4, 20, True),
          "many-keys": Store("100-byte values", 10_000_000, 100, 512, 80, False)}
FEWER_KEYS = (100_000, 1_000_000)
FEWER_KEYS_PUT_SECONDS = 30

PUTS, GETS = "puts/s", "gets/s"
WRITTEN = "disk writes per put, all members (KB)"
DIRTIED = "page cache dirtied per put, all members (KB)"
MEMORY = "peak anonymous memory of a member (MB)"


class OutOfMemoryError(Exception):
    pass


class Launcher(Programs):
    """Starts each member in its cgroup, if it has one, and etcd with further flags."""

    def __init__(self, bin_folder, folder):
        super().__init__(bin_folder, folder)
        self.cgroups = {}
        self.etcd_flags = []

    def running(self, name, command, *arguments, **options):
        flags = [*ETCD_FLAGS, *self.etcd_flags] if command[0] == "etcd" else []
        under = self.cgroups[name].under if name in self.cgroups else ()
        return super().running(name, [*under, *command, *flags], *arguments, **options)


def retry(attempt, what):
    """Until `attempt` returns something without a connection or HTTP error."""
    deadline = time.monotonic() + WAIT_SECONDS
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if result := attempt():
                return result
        time.sleep(0.2)
    raise RuntimeError(f"timed out: {what}")


def status_of(member):
    return member.server.ask("/v3/maintenance/status", {})


def wait_for_get(launcher, member):
    def attempt():
        if any(cgroup.oom_kills() for cgroup in launcher.cgroups.values()):
            raise OutOfMemoryError
        if member.server.process.poll() is not None:
            raise RuntimeError(f"{member.name} has exited")
        return member.server.ask("/v3/kv/range", {"key": base64.b64encode(b"key").decode()}, timeout=2)

    retry(attempt, f"a linearizable get from {member.name}")


def evict(member):
    """Drops its files from the page cache."""
    for path in filter(pathlib.Path.is_file, member.folder.rglob("*")):
        with path.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def fill(launcher, cluster, store):
    """A store in use has had a compaction. Phalanx then visits only newer versions, while each
    compaction of etcd reads all of them."""
    with grpc.insecure_channel(leader_of(cluster).address) as channel:
        put_all(channel, range(store.keys), value=random.Random(1).randbytes(store.value_bytes))
    if cluster.kind != "etcd":
        compact(launcher, cluster)
    rest(cluster)
    print(f"bench: {cluster.kind}: {store.keys:,} keys are loaded", flush=True)


@contextlib.contextmanager
def started(launcher, cluster, limit_mb):
    """With a limit, the cache starts empty: a page counts for the cgroup that reads it first."""
    with contextlib.ExitStack() as stack:
        stack.callback(launcher.cgroups.clear)
        for member in cluster.members if limit_mb else ():
            evict(member)
            launcher.cgroups[member.name] = Cgroup(member.name, limit_mb << 20)
            stack.callback(launcher.cgroups[member.name].remove)
        stack.enter_context(cluster)
        for member in cluster.members:
            wait_for_get(launcher, member)
        yield


# ---- Throughput ---------------------------------------------------------------------------------

def disk_written_bytes(folder):
    """Of the whole block device. The counter of a process adds a whole folio for each changed page."""
    os.sync()
    device = folder.stat().st_dev
    counters = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    if not counters.exists():
        raise RuntimeError(f"cannot count disk writes: {folder} must be on a block device, with ext4 or XFS")
    return int(counters.read_text().split()[SECTORS_WRITTEN_FIELD]) * 512


def wait_for_flush(member):
    applied = member.server.status()["applied_index"]
    retry(lambda: member.server.status()["store"]["flushed_index"] >= applied, f"a flush of {member.name}")


def take_throughput(launcher, cluster, store):
    def load(op, seconds, warmup):
        return launcher.load(leader_of(cluster), op, IN_FLIGHT, connections=4, keys=store.keys, seconds=seconds,
                             warmup=warmup, seed=1 + warmup, **{"value-bytes": store.value_bytes})

    gets = load("get", GET_SECONDS, warmup=GET_SECONDS)
    written, dirtied, memory_mb = disk_written_bytes(launcher.folder), total(cluster, "dirtied_bytes"), 0
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(load, "put", store.put_seconds, warmup=0)
        while wait([running], timeout=0.5).not_done:
            memory_mb = max(memory_mb, *(member.server.memory_mb() for member in cluster.members))
    puts = running.result()
    for member in cluster.members if cluster.kind != "etcd" else ():
        wait_for_flush(member)
    return {PUTS: puts["ops_per_second"],
            "put latency, p99 (ms)": puts["p99_us"] / 1e3,
            WRITTEN: (disk_written_bytes(launcher.folder) - written) / puts["ok"] / 1e3,
            DIRTIED: (total(cluster, "dirtied_bytes") - dirtied) / puts["ok"] / 1e3,
            GETS: gets["ops_per_second"],
            "get latency, p99 (ms)": gets["p99_us"] / 1e3,
            MEMORY: memory_mb}


# ---- Maintenance --------------------------------------------------------------------------------

class LeaderDoor(Door):
    """Usable while another member is down."""

    cpu_us = Door.own_cpu_us


class Background:
    """Puts at a fixed rate and one lease's renewals, through the leader."""

    def __init__(self, launcher, cluster, store):
        self.leader = cluster.wait_for_leader()
        self.term = int(status_of(self.leader)["raftTerm"])
        self.lease = {"ID": self.leader.server.ask("/v3/lease/grant", {"TTL": LEASE_SECONDS})["ID"]}
        self.lines = []
        self.stopping = threading.Event()
        self.pool = ThreadPoolExecutor(2)
        self.tasks = [self.pool.submit(self._put, launcher, LeaderDoor(cluster, self.leader), store),
                      self.pool.submit(self._renew)]

    def _put(self, launcher, door, store):
        while not self.stopping.is_set():
            self.lines.append(launcher.load(door, "put", IN_FLIGHT, keys=store.keys, seconds=2, warmup=0,
                                            rate=BACKGROUND_PUTS_PER_SECOND, seed=1000 + len(self.lines),
                                            **{"value-bytes": store.value_bytes}))

    def _renew(self):
        while not self.stopping.wait(LEASE_SECONDS / 3):
            with contextlib.suppress(OSError):  # a lost lease shows at the end
                self.leader.server.ask("/v3/lease/keepalive", self.lease)

    def stop(self):
        self.stopping.set()
        self.pool.shutdown()

    def results(self):
        for task in self.tasks:
            task.result()
        is_alive = int(self.leader.server.ask("/v3/lease/timetolive", self.lease).get("TTL", 0)) > 0
        return {"slowest put during these (ms)": max(line["max_us"] for line in self.lines) / 1e3,
                "failed puts": sum(line["calls"] - line["ok"] for line in self.lines),
                "elections": int(status_of(self.leader)["raftTerm"]) - self.term,
                "lost leases": int(not is_alive)}


def delete_a_tenth(cluster, store):
    with grpc.insecure_channel(leader_of(cluster).address) as channel:
        for first in range(0, store.keys, 10_000):
            request = etcd_kv.DeleteRangeRequest(key=b"key-%012d" % first, range_end=b"key-%012d" % (first + 1000))
            call(channel, "KV/DeleteRange", request.SerializeToString())


def compact(_, cluster):
    compaction = Compaction(cluster.wait_for_leader().server)
    compaction.run()
    return compaction.seconds


def defragment(_, cluster):
    follower, began = follower_of(cluster).member, time.monotonic()
    follower.server.ask("/v3/maintenance/defragment", {})
    return time.monotonic() - began


def lose_power(launcher, cluster):
    """A reboot empties the page cache, and invalidates the page checksums that Phalanx saves."""
    follower = follower_of(cluster).member
    follower.kill()
    for path in follower.folder.rglob("sums.journal"):
        path.unlink()
    evict(follower)
    began = time.monotonic()
    follower.start()
    wait_for_get(launcher, follower)
    return time.monotonic() - began


def replace_in_etcd(leader, name):
    old = next(member for member in leader.ask("/v3/cluster/member/list", {})["members"] if member["name"] == name)
    retry(lambda: leader.ask("/v3/cluster/member/remove", {"ID": old["ID"]}), "member remove")
    retry(lambda: leader.ask("/v3/cluster/member/add", {"peerURLs": old["peerURLs"]}), "member add")


def replace(launcher, cluster):
    leader, follower = cluster.wait_for_leader(), follower_of(cluster).member
    follower.kill()
    follower.wipe()
    if cluster.kind == "etcd":
        replace_in_etcd(leader.server, follower.name)
        launcher.etcd_flags = ["--initial-cluster-state", "existing"]
    index, began = int(status_of(leader)["raftIndex"]), time.monotonic()
    follower.start()
    wait_for_get(launcher, follower)
    retry(lambda: int(status_of(follower).get("raftAppliedIndex", 0)) >= index, "the new member's catch-up")
    return time.monotonic() - began


MAINTENANCE = {"compaction after deleting a tenth (s)": compact,
               "defragmentation of a follower (s)": defragment,
               "start after power loss, to first get (s)": lose_power,
               "member replacement, to first get (s)": replace}


def take_maintenance(launcher, cluster, store):
    delete_a_tenth(cluster, store)
    background = Background(launcher, cluster, store)
    rows = {}
    try:
        for title, operation in MAINTENANCE.items():
            rows[title] = operation(launcher, cluster)
            print(f"bench: {cluster.kind}: {title}: {rows[title]:.1f}", flush=True)
    finally:
        background.stop()
    return rows | background.results()


# ---- The table ----------------------------------------------------------------------------------

def take(launcher, cluster, store):
    """Fills a new cluster and measures it. Yields groups of rows."""
    with started(launcher, cluster, store.limit_mb if store.stays_limited else None):
        fill(launcher, cluster, store)
        yield {"keys": store.keys, "disk use of a member (GB)": cluster.members[0].disk_mb() * 2 ** 20 / 1e9}
        yield take_throughput(launcher, cluster, store)
        yield take_maintenance(launcher, cluster, store)
    if not store.stays_limited:
        yield take_limited(launcher, cluster, store)


def take_limited(launcher, cluster, store):
    titles = (PUTS, GETS, MEMORY)
    try:
        with started(launcher, cluster, store.limit_mb):
            rows = take_throughput(launcher, cluster, store)
    except OutOfMemoryError:
        rows = dict.fromkeys(titles)
    return {f"in {store.limit_mb} MB: {title}": rows[title] for title in titles}


def cell(value):
    if value is None:
        return "out of memory"
    return f"{value:,}" if isinstance(value, int) else amount(value)


def publish(store, columns):
    """`columns`: by system, ours first, the value of each row."""
    table = Table(store.title, *["Phalanx", "etcd", "ratio"][:2 * len(columns) - 1])
    for title in columns["phalanx"]:
        ours, *others = (column[title] for column in columns.values())
        table.add(title, *map(cell, (ours, *others)),
                  *(f"{ours / other:.2f}" if ours and other and title != "keys" else "" for other in others))
    table.print()


def take_fewer_keys(programs, store, keys):
    store = store._replace(keys=keys, put_seconds=FEWER_KEYS_PUT_SECONDS)
    with tempfile.TemporaryDirectory(dir=programs.folder) as folder:
        launcher = Launcher(programs.bin, pathlib.Path(folder))
        cluster = clusters.phalanx(launcher, 3, TIMINGS)
        with started(launcher, cluster, None):
            fill(launcher, cluster, store)
            return take_throughput(launcher, cluster, store)


def publish_growth(columns):
    """`columns`: by key count, the smallest first, Phalanx's value of each row."""
    (fewest, base), *others = columns.items()
    table = Table(f"relative to {fewest:,} keys", *(f"{keys:,} keys" for keys, _ in others))
    for title in (PUTS, GETS, WRITTEN, MEMORY):
        table.add(title.partition(" (")[0], *(amount(column[title] / base[title]) for _, column in others))
    table.print()


def measure(programs, results, store):
    disk_written_bytes(programs.folder)  # fails before the long fill, if at all
    columns = {}
    fewer = {keys: take_fewer_keys(programs, store, keys) for keys in FEWER_KEYS if store is STORES["many-keys"]}
    for make in makers():
        launcher = Launcher(programs.bin, programs.folder / "large-store")
        launcher.folder.mkdir()
        cluster = make(launcher, 3, TIMINGS)
        print(f"bench: {cluster.kind}: {store.title}", flush=True)
        columns[cluster.kind] = {}
        for rows in take(launcher, cluster, store):
            columns[cluster.kind] |= rows
            results.add("large-store", store=store.title, system=cluster.kind, **rows)
        shutil.rmtree(launcher.folder)
    publish(store, columns)
    if fewer:
        publish_growth(fewer | {store.keys: columns["phalanx"]})

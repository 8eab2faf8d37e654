"""The bytes that reach the disk per put, at steady rates and with compaction running. Each cluster gets a file system
on a loop device of its own, so that the device's counters hold nothing else. Needs root."""

import contextlib
import os
import subprocess

import grpc
from bulk_work import put_all
from large_stores import Launcher, disk_written_bytes
from rivals import TIMINGS, leader_of, makers
from table import Table, amount

KEYS = 100_000
VALUE_BYTES = 256
WARMUP_SECONDS = 75  # the history is one minute long, so compaction runs by then
SECONDS = 120  # four flushes of Phalanx, and two compactions of etcd


@contextlib.contextmanager
def file_system(folder):
    image = folder.with_suffix(".img")
    folder.mkdir()
    subprocess.run(["mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image, "8G"], check=True,
                   stdout=subprocess.DEVNULL)
    subprocess.run(["mount", "-o", "loop", image, folder], check=True)
    try:
        yield folder
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)
        image.unlink()


def kb_per_put(programs, make, rate):
    with file_system(programs.folder / f"{make.__name__}-{rate}") as folder:
        launcher = Launcher(programs.bin, folder)
        launcher.etcd_flags = ["--auto-compaction-retention", "1m"]
        settings = [{"HISTORY_MINUTES": "1"}] if make.__name__ == "phalanx" else []
        with make(launcher, 3, TIMINGS, *settings) as cluster:
            leader = leader_of(cluster)

            def load(seconds):
                return launcher.load(leader, "put", 256, keys=KEYS, rate=rate, seconds=seconds, warmup=0, seed=seconds)

            with grpc.insecure_channel(leader.address) as channel:
                put_all(channel, range(KEYS), value=os.urandom(VALUE_BYTES))
            load(WARMUP_SECONDS)
            before = disk_written_bytes(folder)
            puts = load(SECONDS)["calls"]
            return (disk_written_bytes(folder) - before) / puts / 1000


def measure(programs, results, rates):
    table = Table("puts/s", "Phalanx, disk writes per put (KB)", "etcd", "ratio")
    for rate in rates:
        ours, *others = (kb_per_put(programs, make, rate) for make in makers())
        results.add("steady-writes", rate=rate, phalanx_kb=ours, etcd_kb=others)
        compared = [amount(others[0]), f"{ours / others[0]:.2f}"] if others else ["", ""]
        table.add(f"{rate:,}", amount(ours), *compared)
    table.print()

#!/usr/bin/env python3
"""Converts a large snapshot of etcd, then lets a new member fetch the same data. Keys are random.

SNAPSHOT names a file to keep the snapshot in, for later runs."""

import os
import pathlib
import pty
import re
import shutil
import subprocess
import time

from member import ETCD, PHALANX, Member, cluster
from support import expect, main, test
from support.contents import call
from support.proto import etcd_kv
from support.scene import ask
from support.story import CLI, wait_until

MEGABYTES = int(os.environ.get("MEGABYTES", "2048"))
VALUE_BYTES = int(os.environ.get("VALUE_BYTES", "1900"))
PUTS_AT_ONCE = min(500, 10**6 // VALUE_BYTES)


def make_snapshot(story):
    etcd = Member(story, "old").start(ETCD, f"--quota-backend-bytes={2**36}", "--unsafe-no-fsync",
                                      "--max-txn-ops=500", "--snapshot-count=100",
                                      "--snapshot-catchup-entries=10", "--log-level=error")
    txn = etcd_kv.TxnRequest()
    for _ in range(PUTS_AT_ONCE):
        txn.success.add().request_put.value = story.random.randbytes(VALUE_BYTES)
    for _ in range(MEGABYTES * 2**20 // (VALUE_BYTES * PUTS_AT_ONCE)):
        for op in txn.success:
            op.request_put.key = b"/registry/pods/%016x" % story.random.getrandbits(64)
        etcd.client.call("etcdserverpb.KV/Txn", txn, etcd_kv.TxnResponse, timeout=120)
    path = etcd.save()
    etcd.kill()
    shutil.rmtree(etcd.data_dir)
    return path


def convert(path, data_dir):
    """Seconds, the peak of anonymous memory in MB, and what a terminal showed."""
    terminal, its_end = pty.openpty()
    began, peak_kb = time.monotonic(), 0
    process = subprocess.Popen([CLI, "snapshot", "restore", path, "-data-dir", data_dir], stderr=its_end)
    reader = subprocess.Popen(["cat"], stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    os.close(its_end)
    while process.poll() is None:
        status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
        peak_kb = max([peak_kb, *map(int, re.findall(r"RssAnon:\s+(\d+)", status))])
        time.sleep(0.01)
    seconds, shown = time.monotonic() - began, reader.communicate()[0].decode()
    expect(process.returncode == 0, shown)
    return seconds, peak_kb * 1024 / 1e6, shown


def join(first, second):
    """Seconds from the start of an empty member until it has the data."""
    wanted = first.client.status().key_count
    call(first.client, f'Cluster/MemberAdd peerURLs:"{second.peer_url}" isLearner:true')
    began = time.monotonic()
    second.launch(PHALANX, "--initial-cluster-state=existing")
    wait_until(lambda: ask(second.client, "Maintenance/Status").startswith("header"), 60, "the start of the new member")
    wait_until(lambda: second.client.status(timeout=120).key_count == wanted or time.sleep(0.05), 600,
               "the data")
    return time.monotonic() - began


@test
def converting_takes_at_most_twice_as_long_as_joining(story):
    path = pathlib.Path(os.environ.get("SNAPSHOT", story.directory / "etcd.db"))
    if not path.exists():
        shutil.move(make_snapshot(story), path)
    first, second = cluster(story, "ab")
    converted_s, peak_mb, shown = convert(path, first.data_dir)
    first.cluster = f"a={first.peer_url}"
    joined_s = join(first.start(PHALANX), second)
    story.say(f"{MEGABYTES} MiB: convert {converted_s:.1f} s in {peak_mb:.0f} MB of anonymous memory, "
              f"new member {joined_s:.1f} s, ratio {converted_s / joined_s:.2f}")
    expect(converted_s <= 2 * joined_s and peak_mb < 128)
    expect("[###" in shown, "no progress bar:", shown)


if __name__ == "__main__":
    main()

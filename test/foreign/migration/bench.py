#!/usr/bin/env python3
"""Converts a large snapshot of etcd, then lets a new member fetch the same data. Then measures how
long writes pause when three members convert in place. Keys are random.

SNAPSHOT names a file to keep the snapshot in, for later runs."""

import os
import pathlib
import pty
import re
import shutil
import subprocess
import time

from member import ETCD, PHALANX, Member, cluster, start_all
from support import expect, main, test
from support.client import Client
from support.contents import call
from support.proto import etcd_kv
from support.scene import ask
from support.story import CLI, wait_until

MEGABYTES = int(os.environ.get("MEGABYTES", "2048"))
VALUE_BYTES = int(os.environ.get("VALUE_BYTES", "1900"))
PAUSE_MEGABYTES, PAUSE_S_MAX = 500, 5
PUTS_AT_ONCE = min(500, 10**6 // VALUE_BYTES)


def make_snapshot(story, megabytes):
    etcd = Member(story, "old").start(ETCD, f"--quota-backend-bytes={2**36}", "--unsafe-no-fsync",
                                      "--max-txn-ops=500", "--snapshot-count=100",
                                      "--snapshot-catchup-entries=10", "--log-level=error")
    txn = etcd_kv.TxnRequest()
    for _ in range(PUTS_AT_ONCE):
        txn.success.add().request_put.value = story.random.randbytes(VALUE_BYTES)
    for _ in range(megabytes * 2**20 // (VALUE_BYTES * PUTS_AT_ONCE)):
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
        shutil.move(make_snapshot(story, MEGABYTES), path)
    first, second = cluster(story, "ab")
    converted_s, peak_mb, shown = convert(path, first.data_dir)
    first.cluster = f"a={first.peer_url}"
    joined_s = join(first.start(PHALANX), second)
    story.say(f"{MEGABYTES} MiB: convert {converted_s:.1f} s in {peak_mb:.0f} MB of anonymous memory, "
              f"new member {joined_s:.1f} s, ratio {converted_s / joined_s:.2f}")
    expect(converted_s <= 2 * joined_s and peak_mb < 128)
    expect("[###" in shown, "no progress bar:", shown)


def cpu_seconds(process):
    fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@test
def writes_pause_briefly_when_a_cluster_converts_in_place(story):
    """The members share one machine and one disk. One lags, so it has to fetch the state."""
    path = make_snapshot(story, PAUSE_MEGABYTES)
    members = start_all([member.restore_with_etcdutl(path) for member in cluster(story)])
    members[2].kill()
    last = call(members[0].wait_until_ready().client, 'KV/Put key:"last"').header.revision
    os.sync()
    began = time.monotonic()
    for member in members:
        member.kill()
    for member in members:
        member.launch(PHALANX)

    def write():
        client = Client(members[0].address)  # without the backoff of an older connection
        said = ask(client, 'KV/Put key:"next"')
        client.close()
        return said if said.startswith("header") else time.sleep(0.05)

    said = wait_until(write, 600, "a write")
    pause_s = time.monotonic() - began
    story.say(f"{PAUSE_MEGABYTES} MiB: writes paused for {pause_s:.1f} s, with {cpu_seconds(members[0].process):.1f} s "
              f"of CPU on one member and a load average of {os.getloadavg()[0]:.1f}")
    expect(int(said.split()[3]) == last + 1, said)
    expect(pause_s < PAUSE_S_MAX)


if __name__ == "__main__":
    main()

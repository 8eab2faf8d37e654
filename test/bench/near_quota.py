#!/usr/bin/env python3
"""Three nodes with live data at 75 % of their quota take random overwrites. No put or health probe may fail.
The control is a shorter run of the same load without a quota.

    QUOTA_ROWS="4:100 32:4000" QUOTA_TIMES=20 test/bench/near_quota.py

A row is the quota in MiB and the size of a value in bytes.
Disk writes are the bytes of the servers' write calls to files, as /proc/PID/io counts them in `wchar`.
"""

import os
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

from support import expect, main, test
from support.cluster import STEADY
from support.overwrites import copies, flushed_status, load, overwrite
from table import Table, amount

ROWS = os.environ.get("QUOTA_ROWS", "4:100 8:900 32:4000 512:16000").split()
TIMES = float(os.environ.get("QUOTA_TIMES", "20"))
LIVE_SHARE = 0.75
CONTROL_PUTS_MAX = 100_000


def bytes_per_key(story, value_bytes):
    server, keys = story.server(STATE_FLUSH_MS=1000).start(), 10000
    load([server], "fill", keys, value_bytes)
    used_bytes = flushed_status(server).state_used_bytes
    server.kill()
    return used_bytes / keys


def written_bytes(node):
    return int(re.search(r"wchar: (\d+)", pathlib.Path(f"/proc/{node.process.pid}/io").read_text())[1])


def measure(story, keys, value_bytes, count, **settings):
    """Returns the slowest put in seconds, and one node's defragmentations and KB of disk writes per put."""
    cluster = story.cluster(3, **STEADY, **settings)
    nodes = list(cluster)
    for node in nodes:  # without the proxy of the tests, which would limit the throughput
        node.settings.update(ADVERTISE_ADDR=node.address, PEERS=",".join(f"{n.name}={n.address}" for n in nodes))
    leader = cluster.start().leader()
    term = leader.status().term
    expect(load([leader], "fill", keys, value_bytes)["ok"] == keys)
    live_mb = flushed_status(leader).state_used_bytes / 2**20
    before = sum(map(written_bytes, nodes))
    report = overwrite(nodes, keys, value_bytes, count)
    flushed_status(leader)
    written = (sum(map(written_bytes, nodes)) - before) / len(nodes) / count
    expect(cluster.wait_level().term == term, "the leader has moved")
    print(f"bench: quota {settings.get('STATE_MAX_MB', 'none')}, {live_mb:.0f} MiB live, {count} puts of {value_bytes} "
          f"bytes: {report['ops_per_second']:.0f} puts/s, slowest {report['max_us'] / 1000:.0f} ms, {written:.0f} "
          f"bytes written per put and node, defragmentations {list(map(copies, nodes))}", flush=True)
    for node in nodes:
        node.kill()
    return report["max_us"] / 1e6, max(map(copies, nodes)), written / 1000


@test
def overwrites_near_the_quota(story):
    table = Table("quota (MB)", "value (bytes)", "slowest put (s)", "defragmentations", "disk writes per put (KB)",
                  "the same without a quota")
    for row in ROWS:
        quota_mb, value_bytes = map(int, row.split(":"))
        keys = int((quota_mb << 20) * LIVE_SHARE / bytes_per_key(story, value_bytes))
        count = int(TIMES * (quota_mb << 20) / value_bytes)
        slowest_s, defragmentations, written_kb = measure(story, keys, value_bytes, count, STATE_MAX_MB=quota_mb)
        *_, control_kb = measure(story, keys, value_bytes, min(count, CONTROL_PUTS_MAX))
        table.add(quota_mb, f"{value_bytes:,}", amount(slowest_s), defragmentations, amount(written_kb),
                  amount(control_kb))
    table.print()


if __name__ == "__main__":
    os.environ["PHALANX_ROUNDS"] = "1"  # lifts the time limit of tests
    main()

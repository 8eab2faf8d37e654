#!/usr/bin/python3
"""Three nodes with live data at 75 % of their quota take random overwrites. No put or health probe may fail.
The control is a shorter run of the same load without a quota.

    QUOTA_MB=32 QUOTA_VALUES="100 900 4000" QUOTA_TIMES=20 test/bench/near_quota.py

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

QUOTA_MB = int(os.environ.get("QUOTA_MB", "32"))
VALUE_BYTES = [int(size) for size in os.environ.get("QUOTA_VALUES", "100 900 4000").split()]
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


@test
def overwrites_near_the_quota(story):
    for value_bytes in VALUE_BYTES:
        keys = int((QUOTA_MB << 20) * LIVE_SHARE / bytes_per_key(story, value_bytes))
        count = int(TIMES * (QUOTA_MB << 20) / value_bytes)
        measure(story, keys, value_bytes, count, STATE_MAX_MB=QUOTA_MB)
        measure(story, keys, value_bytes, min(count, CONTROL_PUTS_MAX))


if __name__ == "__main__":
    os.environ["PHALANX_ROUNDS"] = "1"  # lifts the time limit of tests
    main()

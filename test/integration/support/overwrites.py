"""Random overwrites in a store near its quota, while a load balancer probes its members."""

import concurrent.futures
import json
import pathlib
import subprocess
import time

from support.as_etcd import request
from support.story import SERVER, expect, wait_until

PROBE_INTERVAL_S = 0.05


def flushed_status(server):
    return wait_until(lambda: (status := server.client().current_status()).unflushed_bytes == 0 and status,
                      60, "a flush")


def is_healthy(server):
    """What etcd's /health says."""
    return request(int(server.address.rpartition(":")[2]), "/health")[0] == 200


def copies(server):
    return server.log(everything=True).count("state defragmented")


def load(servers, operation, keys, value_bytes, *options):
    """Returns the load generator's report."""
    command = [pathlib.Path(SERVER).with_name("phalanx-load"), "-addr", ",".join(each.address for each in servers),
               "-target", "etcd", "-connections", len(servers), "-inflight", 64, "-warmup", 0, "-timeout", 10000,
               "-op", operation, "-keys", keys, "-value-bytes", value_bytes, *options]
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False)
    expect(done.stdout, done.stderr)
    return json.loads(done.stdout)


def overwrite(servers, keys, value_bytes, count):
    """Expects that no put and no health probe fails. Returns the load generator's report."""
    failed_probes = 0
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(load, servers, "put", keys, value_bytes, "-requests", count)
        while not running.done():
            failed_probes += sum(not is_healthy(server) for server in servers)
            time.sleep(PROBE_INTERVAL_S)
    report = running.result()
    expect(report["ok"] == count and failed_probes == 0, failed_probes, "probes failed;", report)
    return report

"""Load from h2load, which costs a fraction of a gRPC client. It repeats one request, and ignores gRPC's status, so
the bytes of the responses are checked instead: an error has none."""

import base64
import pathlib
import re
import statistics
import subprocess
import sys

from servers import Cost

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from support import http2
from support.proto import etcd_kv

KEY = b"h2load"
REQUESTS_PER_SECOND = {"get": 40_000, "put": 15_000}  # a run has a fixed count, so that its bytes are exact
PATHS = {"get": "/etcdserverpb.KV/Range", "put": "/etcdserverpb.KV/Put"}


def send(programs, target, op, request, *options):
    """Returns the requests per second, and the bytes of all responses' bodies."""
    body = programs.folder / "h2load-body"
    body.write_bytes(http2.message(request))
    command = ["h2load", "-d", body, "-H", "content-type: application/grpc", "-H", "te: trailers", *options,
               f"http://{target.address}{PATHS[op]}"]
    said = subprocess.check_output(list(map(str, command)), text=True)
    return float(re.search(r"([\d.]+) req/s", said)[1]), int(re.search(r"\((\d+)\) data", said)[1])


def version_of_key(target):
    return int(target.member.server.ask("/v3/kv/range", {"key": base64.b64encode(KEY).decode()})["kvs"][0]["version"])


def load(programs, target, row, seconds):
    """One run, with the fields of Programs.load()."""
    put = etcd_kv.PutRequest(key=KEY, value=bytes(row.value_bytes))
    request = put if row.op == "put" else etcd_kv.RangeRequest(key=KEY)
    calls = round(seconds * REQUESTS_PER_SECOND[row.op])
    log = programs.folder / "h2load-log"
    log.unlink(missing_ok=True)

    send(programs, target, "put", put, "-n", 1)
    _, first_bytes = send(programs, target, row.op, request, "-n", 1)
    version, cpu_us, cost = version_of_key(target), target.cpu_us(), Cost()
    rate, all_bytes = send(programs, target, row.op, request, "-n", calls, "-c", row.connections,
                           "-m", row.inflight // row.connections, "--log-file", log)
    served_us = target.cpu_us() - cpu_us
    others_share = cost.others_share(served_us)
    puts = version_of_key(target) - version
    _, last_bytes = send(programs, target, row.op, request, "-n", 1)  # a put's response grows with the revision

    is_right = (first_bytes > (row.value_bytes if row.op == "get" else 0) and puts == calls * (row.op == "put") and
                calls * first_bytes <= all_bytes <= calls * last_bytes)
    latencies_us = [int(line.split()[2]) for line in log.read_text().splitlines()]
    return {"calls": calls, "ops_per_second": rate, "p99_us": statistics.quantiles(latencies_us, n=100)[-1],
            "server_cpu_us_per_op": served_us / calls, "others_share": others_share,
            "errors": None if is_right else f"{all_bytes} bytes and {puts} puts for {calls} requests"}

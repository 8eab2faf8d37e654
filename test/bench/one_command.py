"""One `phalanx get` beside one `etcdctl get`, each as a whole process, in alternating runs."""

import contextlib
import statistics
import subprocess
import time
from typing import Any

from paired import cluster_of
from servers import Programs
from table import Table, amount

RUNS = 100


def duration_ms(*command: str) -> float:
    began_at = time.perf_counter()
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
    return 1000 * (time.perf_counter() - began_at)


def measure(programs: Programs, results: Any) -> None:
    if not programs.has_etcd():
        print("bench: the part cli needs etcd and etcdctl in PATH")
        return
    servers = {"Phalanx": [programs.bin / "phalanx-server", "--etcd"], "etcd": ["etcd"]}
    clients = {"Phalanx": [str(programs.bin / "phalanx")], "etcd": ["etcdctl"]}
    with contextlib.ExitStack() as stack:
        for kind, server in servers.items():
            leader = stack.enter_context(cluster_of(programs, kind, server, None)).wait_for_leader()
            clients[kind].append(f"--endpoints={leader.address}")
            duration_ms(*clients[kind], "put", "key", "value")
        pairs = [[duration_ms(*client, "get", "key") for client in clients.values()] for _ in range(RUNS)]
    ours_ms, theirs_ms = map(statistics.median, zip(*pairs, strict=True))
    results.add("cli", phalanx_ms=ours_ms, etcdctl_ms=theirs_ms)
    table = Table("command line", "`phalanx get`", "`etcdctl get`", "ratio")
    table.add(f"one process, median of {RUNS} runs (ms)", *map(amount, (ours_ms, theirs_ms, ours_ms / theirs_ms)))
    table.publish()

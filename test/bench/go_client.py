"""The workloads of etcd's performance page, driven by etcd's Go client, beside etcd."""

import contextlib
import json
import pathlib
import statistics
import subprocess

from beside_etcd import by_turns
from rivals import TIMINGS, makers, rest
from table import Table, amount

HERE = pathlib.Path(__file__).resolve().parent

# Name, operation, connections, clients, and whether all members get requests. Reads come first:
# right after puts, etcd's are slow.
WORKLOADS = (
    ("linearizable get, 1 client", "linearizable", 1, 1, False),
    ("serializable get, 1 client", "serializable", 1, 1, False),
    ("linearizable get, 1,000 clients, all members", "linearizable", 100, 1000, True),
    ("serializable get, 1,000 clients, all members", "serializable", 100, 1000, True),
    ("put, 1 client", "put", 1, 1, False),
    ("put, 1,000 clients", "put", 100, 1000, False),
    ("put, 1,000 clients, all members", "put", 100, 1000, True),
)


def build(programs, name="etcd_load"):
    """It shares the Go module of the Kubernetes workload."""
    go = subprocess.check_output([HERE.parent / "foreign/tools.sh", "go"], text=True).strip()
    program = programs.folder / name
    subprocess.run([f"{go}/go", "-C", HERE / "kubernetes", "build", "-buildvcs=false", "-o", program,
                    f"./{name}"], check=True)
    return program


def take(program, cluster, workload, seconds):
    _, op, connections, clients, uses_all = workload
    leader = cluster.wait_for_leader()
    members = [leader, *(member for member in cluster.members if uses_all and member is not leader)]
    return json.loads(subprocess.check_output([
        program, "-endpoints", ",".join(member.address for member in members), "-op", op,
        f"-connections={connections}", f"-clients={clients}", f"-seconds={seconds}"]))


def publish(lines):
    table = Table("workload", "Phalanx (requests/s)", "etcd", "ratio", "Phalanx, p99 (ms)", "etcd")
    for name, both in lines.items():
        rates, latencies = ([statistics.median(run[field] for run in runs) for runs in both.values()]
                            for field in ("ops_per_second", "p99_ms"))
        if len(both) == 2:
            table.add(name, *map(amount, rates), f"{rates[0] / rates[1]:.2f}", *map(amount, latencies))
        else:
            table.add(name, amount(rates[0]), "", "", amount(latencies[0]), "")
    table.publish()


def measure(programs, results, rounds, seconds):
    program = build(programs)
    lines = {}

    def take_all(cluster):
        rest(cluster)
        for workload in WORKLOADS:
            line = take(program, cluster, workload, seconds)
            results.add("go_client", workload=workload[0], server=cluster.kind, **line)
            lines.setdefault(workload[0], {}).setdefault(cluster.kind, []).append(line)

    with contextlib.ExitStack() as stack:
        both = [stack.enter_context(make(programs, 3, TIMINGS)) for make in makers()]
        by_turns(both, rounds, "etcd's Go client", take_all)
    publish(lines)

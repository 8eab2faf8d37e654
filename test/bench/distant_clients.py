"""Put throughput of etcd's Go client over one connection with a round trip of 200 ms, beside etcd."""

import contextlib
import json
import subprocess

import go_client
from table import Table, amount

LOADS = ((32, 30_000), (8, 200_000))  # puts in flight, and bytes of each
MEMORY_MB = (512, 4096)
PUTS_PER_CLIENT = 25


def puts_per_second(program, server, clients, value_bytes):
    count = clients * PUTS_PER_CLIENT
    line = json.loads(subprocess.check_output([
        program, f"-endpoint={server.address}", "-rtt=200ms", "-warm", f"-requests={count}", f"-clients={clients}",
        f"-bytes={value_bytes}"]))
    if line["outcomes"] != {"ok": count}:
        raise RuntimeError(f"puts to {server.name} failed: {line['outcomes']}")
    return count / line["seconds"]


def measure(programs, results):
    if not programs.has_etcd():
        print("bench: the part distant needs etcd in PATH")
        return
    print("bench: goal: on the release build, a distant client gets 0.9 of etcd's throughput with 512 MB, "
          "and 1.0 with 4096 MB")
    program = go_client.build(programs, "etcd_burst")
    table = Table("puts in flight at 200 ms", "etcd (puts/s)", *(f"ratio with {mb} MB" for mb in MEMORY_MB))
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(server) for server in (
            programs.etcd("distant-etcd"), *(programs.phalanx(f"distant-{mb}", MEMORY_MB=mb) for mb in MEMORY_MB))]
        for server in servers:
            server.wait_until_open()
        for clients, value_bytes in LOADS:
            etcd, *ours = (puts_per_second(program, server, clients, value_bytes) for server in servers)
            results.add("distant", clients=clients, value_bytes=value_bytes, etcd=etcd, memory_mb=MEMORY_MB, ours=ours)
            table.add(f"{clients} of {value_bytes // 1000} kB", amount(etcd), *(f"{rate / etcd:.2f}" for rate in ours))
    table.print()

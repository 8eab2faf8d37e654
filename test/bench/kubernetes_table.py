"""One run of the main phases of the Kubernetes workload, as a table. kubernetes/run.sh runs all."""

import os
import pathlib
import re
import subprocess

from table import Table, amount

PHASES = {
    "load": "initial load",
    "update-10k-3-watches": "10,000 compare-and-swaps, watched",
    "small-only-3s": "3 s of small requests only",
    "count-only-x20": "20 counts",
    "list-500": "list in pages of 500",
    "list-10000": "list in pages of 10,000",
    "list-stream": "`RangeStream`",
    "list-unpaged": "unpaged list",
    "snapshot": "etcd's `Snapshot`",
}


def measure(programs, results, objects):
    settings = {"BENCH_OBJECTS": str(objects), "BENCH_ROUNDS": "1", "BENCH_TLS": "off"}
    printed = subprocess.check_output(
        [pathlib.Path(__file__).parent / "kubernetes/run.sh", programs.bin.parent,
         "-only", f"^({'|'.join(PHASES)})$"], env=os.environ | settings, text=True)
    print(printed)
    rows = re.findall(r"^(\S+) +(phalanx|etcd) +\S+ +(\S+) +(\d+) ", printed, re.M)
    cpu_s = {(phase, store): float(seconds) for phase, store, seconds, _ in rows}
    memory_mb = {(phase, store): int(mb) for phase, store, _, mb in rows}
    table = Table("phase", "Phalanx, CPU (s)", "etcd", "ratio", "Phalanx, memory (MB)", "etcd")
    for phase, name in PHASES.items():
        ours, theirs = (phase, "phalanx"), (phase, "etcd")
        results.add("kubernetes", phase=phase, cpu_s=(cpu_s[ours], cpu_s[theirs]))
        table.add(name, amount(cpu_s[ours]), amount(cpu_s[theirs]), f"{cpu_s[ours] / cpu_s[theirs]:.2f}",
                  f"{memory_mb[ours]:,}", f"{memory_mb[theirs]:,}")
    table.publish()

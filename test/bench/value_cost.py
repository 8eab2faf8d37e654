"""Peak memory of three nodes that take large values. Each run has a new cluster."""

import concurrent.futures

from paired import cluster_of, ratio_with_interval
from rivals import leader_of

RUN_BYTES = 400_000_000  # about 15 flushes
MEMORY_RATIO_MAX = 1.15
# Sizes just above and below a power of two, where allocators tend to waste memory.
SIZE_PAIRS = ((135_000, 125_000), (1_048_576, 1_000_000))


def run_once(programs, results, command, value_bytes):
    with (cluster_of(programs, "values", command, None) as cluster,
          concurrent.futures.ThreadPoolExecutor() as pool):
        load = pool.submit(programs.load, leader_of(cluster), "put", 16, connections=4, warmup=0,
                           requests=RUN_BYTES // value_bytes, **{"value-bytes": value_bytes})
        peak_mb = 0
        while concurrent.futures.wait([load], timeout=0.01).not_done:
            peak_mb = max(peak_mb, *(member.server.anonymous_mb() for member in cluster.members))
    for member in cluster.members:
        member.wipe()
    line = load.result() | {"peak_mb": peak_mb}
    if line["errors"]:
        raise RuntimeError(f"puts of {value_bytes} bytes to {command[0]} failed")
    results.add("value-cost", program=str(command[0]), **line)
    return line


def measure(programs, results, rounds):
    def compare(title, field, *sides):
        ratios = []
        for number in range(rounds):
            order = (0, 1) if number % 2 == 0 else (1, 0)
            runs = {side: run_once(programs, results, *sides[side]) for side in order}
            ratios.append(runs[0][field] / runs[1][field])
        print(f"bench: {title}: {ratio_with_interval(ratios)}", flush=True)

    ours = [programs.bin / "phalanx-server", "--etcd"]
    for above, below in SIZE_PAIRS:
        compare(f"peak memory with values of {above} bytes, relative to {below} (goal: at most {MEMORY_RATIO_MAX})",
                "peak_mb", (ours, above), (ours, below))

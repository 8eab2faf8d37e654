"""The time of `phalanx undo` for a prefix, beside that of importing the same keys, and the client's peak memory."""

import json
import os
import statistics
import subprocess
import tempfile
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from bench import Results
    from servers import Programs, Server

ROUNDS = 5
RATIO_MAX = 1.5


def cli(programs: Programs, server: Server, *words: str) -> tuple[str, float, float]:
    """Its output, its seconds, and its peak resident memory in MB."""
    command = [programs.bin / "phalanx", *words, "-addr", server.address, "-timeout", "60s"]
    began = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        out = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        raise RuntimeError(f"phalanx {words[0]} has failed")
    return out, time.monotonic() - began, usage.ru_maxrss / 1024


def one_round(programs: Programs, server: Server, prefix: str, keys: int) -> tuple[float, float, float]:
    with tempfile.NamedTemporaryFile("w") as file:
        file.writelines(f"{prefix}{number:08}\t{number:0256}\n" for number in range(keys))
        file.flush()
        _, import_s, _ = cli(programs, server, "import", file.name)
    revision = str(json.loads(cli(programs, server, "delete", "-prefix", prefix, "-o", "json")[0])["revision"])
    server.wait_until_idle()
    out, undo_s, undo_mb = cli(programs, server, "undo", prefix, "-revisions", revision, "-yes")
    if f"restored {keys} keys" not in out:
        raise RuntimeError("undo has not restored all keys")
    server.wait_until_idle()
    return import_s, undo_s, undo_mb


def measure(programs: Programs, results: Results, keys: int) -> None:
    with programs.phalanx("undo") as server:
        server.wait_until_open()
        tenth_mb = one_round(programs, server, "tenth/", keys // 10)[2]
        rounds = [one_round(programs, server, f"round-{number}/", keys) for number in range(ROUNDS)]
    import_s, undo_s, undo_mb = map(statistics.median, zip(*rounds, strict=True))
    results.add("undo", keys=keys, import_s=import_s, undo_s=undo_s, undo_mb=undo_mb, tenth_mb=tenth_mb)
    print(f"bench: undo: {undo_s:.2f} s for {keys} keys, their import {import_s:.2f} s: {undo_s / import_s:.2f} times "
          f"as long (goal: at most {RATIO_MAX}); {undo_mb:.0f} MB of memory, {tenth_mb:.0f} MB for a tenth", flush=True)

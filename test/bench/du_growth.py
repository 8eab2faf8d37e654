"""The server's CPU time for `phalanx du`, on one node with a number of keys and with ten times as many."""

import contextlib
import json
import statistics
import subprocess

KEYS_PER_FOLDER = 10
ROUNDS = 7
RATIO_MAX = 12


def cli(programs, server, *words, text=None):
    command = [programs.bin / "phalanx", *words, "-addr", server.address]
    return subprocess.run(command, input=text, stdout=subprocess.PIPE, check=True, text=True).stdout


def fill(programs, server, keys):
    """Every tenth key gets an old version."""
    for step in (1, 10):
        lines = (f"folder-{i // KEYS_PER_FOLDER}/{i}\t{step:0100}\n" for i in range(0, keys, step))
        cli(programs, server, "import", "-", "-timeout", "60s", text="".join(lines))


@contextlib.contextmanager
def filled(programs, keys):
    # With a small memtable, both sizes are read from the state file.
    with programs.phalanx(f"du-{keys}", STATE_OVERLAY_MB=2) as server:
        server.wait_until_open()
        fill(programs, server, keys)
        server.wait_until_idle()
        if json.loads(cli(programs, server, "du", "-o", "json"))["keys"] != keys:
            raise RuntimeError("du has not counted all keys")
        yield server


def scan_ms(programs, server, runs):
    before_us = server.cpu_us()
    for _ in range(runs):
        cli(programs, server, "du")
    return (server.cpu_us() - before_us) / runs / 1000


def measure(programs, results, keys):
    """The sizes alternate, so that other load on the machine affects both alike."""
    with filled(programs, keys // 10) as small, filled(programs, keys) as large:
        rounds = [(scan_ms(programs, small, 10), scan_ms(programs, large, 1)) for _ in range(ROUNDS)]
    small_ms, large_ms = map(statistics.median, zip(*rounds, strict=True))
    results.add("du", keys=keys, cpu_ms=large_ms, tenth_cpu_ms=small_ms)
    print(f"bench: du: {small_ms:.0f} ms of CPU for {keys // 10} keys, {large_ms:.0f} ms for {keys}: "
          f"{large_ms / small_ms:.1f} times as long (goal: at most {RATIO_MAX})", flush=True)

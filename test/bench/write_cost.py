#!/usr/bin/env python3
"""The server's instructions for a put and for an imported key, relative to the previous release.

Valgrind counts them, so a busy machine hardly disturbs the result. The puts come through a Pipeline, because gRPC's
work for single calls varies with the timing, and would dilute a difference. Each run ends with a compaction of all its
writes, and the cost of a run without writes is subtracted. Both servers must be built with the same options."""
import os
import re
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

from support import expect, main, test
from support.compaction import compact_all, fill_history
from support.shell import Shell
from support.story import ROOT, SERVER

PUTS, PUT_KEYS, IMPORTED_KEYS = 20_000, 2000, 30_000
RATIO_MAX = 1.02


def put(server):
    fill_history(server.client(), PUTS, key_count=PUT_KEYS, value=bytes(256))


def import_keys(server):
    lines = "".join(f"key/{number:08}\t{number:0256}\n" for number in range(IMPORTED_KEYS))
    done = Shell(server.address)("import", "-", "-timeout", "5m", stdin=lines.encode())
    expect(done[0] == 0, done)


def instructions(story, program, work):
    counts, wrapper = story.directory / "counts", story.directory / "counted-server"
    wrapper.write_text('#!/bin/sh\nexec valgrind -q --tool=cachegrind --cache-sim=no --trace-children=yes '
                       f'--cachegrind-out-file="{counts}" "{program}" "$@"\n')
    wrapper.chmod(0o755)
    server = story.server(PATH=os.environ["PATH"], BUSY_POLL="off")  # polling would count as instructions
    server.program = wrapper
    work(server.start())
    compact_all(server.client())
    expect(server.terminate() == 0)
    return int(re.search(r"(?m)^summary: (\d+)", counts.read_text())[1])


@test
def compare(story):
    programs = (SERVER, os.environ["PHALANX_PREVIOUS"])
    idle = [instructions(story, program, lambda _: None) for program in programs]
    for name, work, count in (("a put", put, PUTS), ("an imported key", import_keys, IMPORTED_KEYS)):
        own, before = ((instructions(story, program, work) - base) / count
                       for program, base in zip(programs, idle, strict=True))
        print(f"bench: write-cost: {name}: {own:.0f} instructions, which is {own / before:.3f} of the previous "
              f"release's {before:.0f} (goal: at most {RATIO_MAX})", flush=True)


if __name__ == "__main__":
    if not shutil.which("valgrind"):
        print("bench: write-cost: skipped, because it needs valgrind")
    elif "PHALANX_PREVIOUS" not in os.environ:
        os.execv(ROOT / "test/upgrade/run.sh", ["run.sh", "--", os.path.abspath(__file__)])
    else:
        main()

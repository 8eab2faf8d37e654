"""The time of one Scan that lists 100 subfolders, with many keys below them and with one key in each."""

import contextlib
import statistics
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

from du_growth import cli
from support.client import Client

FOLDERS = 100
ROUNDS = 51
TIME_MS_MAX = 50


@contextlib.contextmanager
def filled(programs, keys):
    with programs.phalanx(f"folders-{keys}") as server:
        server.wait_until_open()
        lines = (f"data/folder-{i * FOLDERS // keys:03}/{i:09}\t{i:0100}\n" for i in range(keys))
        cli(programs, server, "import", "-", "-timeout", "60s", text="".join(lines))
        server.wait_until_idle()
        with contextlib.closing(Client(server.address)) as client:
            yield client


def listing_ms(client):
    began = time.monotonic()
    page = client.scan(prefix=b"data/", delimiter=b"/", keys_only=True)
    elapsed_ms = (time.monotonic() - began) * 1000
    if len(page.folders) != FOLDERS or page.more:
        raise RuntimeError("one response did not list all folders")
    return elapsed_ms


def measure(programs, results, keys):
    """The sizes alternate, so that other load on the machine affects both alike."""
    with filled(programs, FOLDERS) as small, filled(programs, keys) as large:
        rounds = [(listing_ms(small), listing_ms(large)) for _ in range(ROUNDS)]
    small_ms, large_ms = map(statistics.median, zip(*rounds, strict=True))
    results.add("folders", keys=keys, time_ms=large_ms, one_key_each_time_ms=small_ms)
    print(f"bench: folders: {FOLDERS} subfolders with {keys} keys list in one round trip of {large_ms:.1f} ms "
          f"(goal: under {TIME_MS_MAX}), {large_ms / small_ms:.1f} times as long as with one key in each",
          flush=True)

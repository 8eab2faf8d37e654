"""What an encrypted backup into a directory costs three nodes, and how fast it replays."""

import json
import secrets
import shutil
import statistics
import subprocess
import time

import clusters
from table import Table, spread

TIMINGS = (200, 20, 5)
GOALS = {"put throughput, with / without": "0.95 or more", "leader's CPU per put, with / without": "",
         "leader's added anonymous memory (MB)": "16 or less", "replay rate / best put rate": "5 or more"}


def load(programs, settings, options):
    with clusters.phalanx(programs, 3, TIMINGS, settings) as cluster:
        leader = cluster.wait_for_leader().server
        leader.name = cluster.kind  # selects the API
        line = programs.load(leader, "put", 1000, connections=4, **options)
        line["memory_mb"] = leader.memory_mb()
    for member in cluster.members:
        member.wipe()
    return line


def replay_rate(programs, settings):
    """Revisions per second. `verify` starts at the first base, which is empty."""
    began = time.monotonic()
    done = subprocess.run([programs.bin / "phalanx", "backup", "verify", settings["BACKUP_URL"], "-o", "json"],
                          env={**settings, "TMPDIR": programs.folder}, stdout=subprocess.PIPE, check=True)
    [span] = json.loads(done.stdout)["spans"]
    return (span["until_revision"] - span["from_revision"]) / (time.monotonic() - began)


def measure(programs, results, rounds, **options):
    archive = programs.folder / "archive"
    settings = {"BACKUP_URL": archive.as_uri(), "BACKUP_KEY": secrets.token_hex(32)}
    rows = []
    for number in range(rounds):
        order = (True, False) if number % 2 else (False, True)
        lines = {is_on: load(programs, settings if is_on else {}, options) for is_on in order}
        on, off, replay = lines[True], lines[False], replay_rate(programs, settings)
        shutil.rmtree(archive)
        results.add("backup", round=number, on=on, off=off, replayed_per_second=replay)
        rows.append((on["ops_per_second"] / off["ops_per_second"],
                     on["server_cpu_us_per_op"] / off["server_cpu_us_per_op"],
                     on["memory_mb"] - off["memory_mb"],
                     replay / max(on["ops_per_second"], off["ops_per_second"])))
    table = Table("backup", "median", "[min-max]", "goal")
    for (name, goal), values in zip(GOALS.items(), zip(*rows, strict=True), strict=True):
        table.add(name, f"{statistics.median(values):.2f}", spread(values, ".2f"), goal)
    table.print()

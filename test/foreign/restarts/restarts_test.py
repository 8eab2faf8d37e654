#!/usr/bin/env python3
"""Four clients on two paths go through a rolling restart, on Phalanx and on etcd: see run.sh."""

import collections
import pathlib
import pickle
import shutil

from support import expect, main, test
from support.restarts import PYTHON, Cluster
from support.story import ROOT

HERE = pathlib.Path(__file__).resolve().parent
TOOLS = ROOT / "build/restarts"
CLIENTS = {
    "go": [TOOLS / "workload"],
    "python": PYTHON,
    "node": ["node", HERE / "client.js"],
    "jetcd": ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{TOOLS}:{TOOLS}/jars/*", "Workload"],
}


def measure(story, has_tls, has_slow_disk, program=None):
    """The problems by role and workload, and the slowest exit by role."""
    cluster = Cluster(story, has_tls, program, election_timeout=2000)
    paths = {"list": cluster.addresses, "haproxy": cluster.behind_haproxy()}
    for client, command in CLIENTS.items():
        for path, addresses in paths.items():
            cluster.run(f"{client}-{path}", command, addresses)
        cluster.wait_for_progress()  # the start of a JVM would starve the others
    cells, exits = collections.defaultdict(list), collections.defaultdict(float)
    for role, seconds, problems in cluster.roll(has_slow_disk):
        exits[role] = max(exits[role], seconds)
        for name, found in problems.items():
            cells[role, name] += found
    cluster.end()
    return cells, exits


def is_as_good(cells, exits, etcd_cells, etcd_exits):
    return max(exits.values()) < max(etcd_exits.values()) and all(
        len(problems) <= (0 if name.startswith("go") else len(etcd_cells[role, name])) and "lost" not in problems
        for (role, name), problems in cells.items())


def compare(story, has_tls, has_slow_disk):
    """etcd's results are kept beside that version's program. A case never fails on kept results."""
    cells, exits = measure(story, has_tls, has_slow_disk)
    etcd = shutil.which("etcd")
    kept = pathlib.Path(etcd).parents[1] / f"restarts-{has_tls}-{has_slow_disk}.pickle"
    if not kept.exists() or not is_as_good(cells, exits, *pickle.loads(kept.read_bytes())):
        kept.write_bytes(pickle.dumps(measure(story, has_tls, has_slow_disk, etcd)))
    etcd_cells, etcd_exits = pickle.loads(kept.read_bytes())
    for role, seconds in exits.items():
        story.say(f"{role}: exit after {seconds:.1f} s, etcd after {etcd_exits[role]:.1f} s")
    for (role, name), problems in cells.items():
        story.say(f"{role:9}{name:15}{len(problems)} problems, etcd {len(etcd_cells[role, name])}", *set(problems))
    expect(is_as_good(cells, exits, etcd_cells, etcd_exits), dict(cells), exits, etcd_exits)


@test
def plaintext(story):
    compare(story, has_tls=False, has_slow_disk=False)


@test
def tls(story):
    compare(story, has_tls=True, has_slow_disk=False)


@test
def plaintext_and_a_slow_disk(story):
    compare(story, has_tls=False, has_slow_disk=True)


@test
def tls_and_a_slow_disk(story):
    compare(story, has_tls=True, has_slow_disk=True)


main()

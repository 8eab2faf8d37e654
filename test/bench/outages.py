#!/usr/bin/env python3
"""How long a fault keeps five emulated regions from writing, beside etcd. London leads. Needs root.

Each city starts ten puts a second at its own node, whatever became of the earlier ones. A cell is the longest
time between two acknowledgments, in the worst city whose node is up. Each run gets its own cluster, and a cell shows
the median of its runs, with their range. In one row, each city waits for its last put, and Singapore renews leases.

A slow cell is only reported, because a busy machine slows everything. The run fails if a history of Phalanx is not
linearizable, if a harmless fault causes an election, if a graceful restart fails a put, or if a lease ends."""

import argparse
import contextlib
import math
import multiprocessing
import os
import signal
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

from outage_clients import Leases, Probes
from support.history import Clients, History
from support.mesh import ADDRESSES, Mesh, machine, round_trip
from support.remote import RemoteNode
from support.story import Story, expect, run, wait_until
from table import Table
from wan_clusters import LEADER, Regions

WARM_UP_S = 6  # members have measured their links, and have their read leases
WATCH_S = 12  # at least, since a second outage may follow the first
LIMIT_S = 25

# Those of docs/install.md, and etcd's defaults.
LAN_TIMEOUTS: dict[str, object] = {"TICK_MS": 100, "ELECTION": 10, "HEARTBEAT": 1,
                                   "ETCD_HEARTBEAT_INTERVAL": 100, "ETCD_ELECTION_TIMEOUT": 1000}


# ---- Faults -------------------------------------------------------------------------------------

def kill(mesh: Mesh, region: str = LEADER) -> None:
    mesh.kill(mesh[machine(region)])


def cut_singapore(mesh: Mesh) -> None:
    mesh.tell("cut", LEADER, "sin")


def vanish(mesh: Mesh, *regions: str) -> None:
    """Clients still reach them, so that the history would show a stale read there."""
    for region in regions:
        mesh.tell("cut", region, "all")
    for region in regions:
        mesh.tell("heal", region, "ops")


def drop_large_packets(mesh: Mesh) -> None:
    for region in ADDRESSES.keys() - {LEADER}:
        mesh.run("mtu", LEADER, region, "1280")


def lose_packets(mesh: Mesh) -> None:
    mesh.degrade(10)
    time.sleep(20)
    mesh.degrade(0)


def delay_packets(mesh: Mesh) -> None:
    """Three times, the round trips to the leader take 1.6 s longer for two seconds."""
    for added_ms in (1600, 0) * 3:
        for region in ADDRESSES.keys() - {LEADER}:
            mesh.tell("link", LEADER, region, str(round_trip(LEADER, region) + added_ms), *mesh.quality)
        time.sleep(2)


@contextlib.contextmanager
def paused(mesh: Mesh, is_machine: bool) -> Iterator[None]:
    """A paused machine does not even acknowledge packets."""
    if is_machine:
        mesh.tell("cut", LEADER, "all")
    mesh.signal(LEADER, signal.SIGSTOP)
    yield
    mesh.signal(LEADER, signal.SIGCONT)
    mesh.tell("heal", "all", "all")


def pause(mesh: Mesh, seconds: float, is_machine: bool) -> None:
    end = time.monotonic() + seconds
    with paused(mesh, is_machine):
        time.sleep(max(0, end - time.monotonic()))


def pause_until_vote(mesh: Mesh) -> None:
    """The leader returns when a quorum has given it up, or in etcd when the first follower has."""
    def count(text: str) -> int:
        return sum(mesh.log(node).count(text) for node in mesh)

    limit = time.monotonic() + LIMIT_S
    candidacies = count("became pre-candidate")
    with paused(mesh, True):
        while count("responds on no route") < 3 and count("became pre-candidate") == candidacies:
            expect(time.monotonic() < limit, "nobody has given the leader up")
            time.sleep(0.01)


def restart(mesh: Mesh) -> None:
    mesh.stop(mesh[machine(LEADER)])
    mesh.launch(mesh[machine(LEADER)])


class Row(NamedTuple):
    title: str
    strike: Callable[[Mesh], object]
    target_s: float = math.inf
    rule_target_s: float | None = None  # None: the row is not run with a read rule
    down: tuple[str, ...] = ()
    value_bytes: int = 16
    counts_from_end: bool = False  # of the fault
    waits: bool = False  # clients wait for each response, and Singapore holds leases
    is_pinned: bool = False
    is_lan: bool = False
    is_harmless: bool = False  # it must cause no election
    is_graceful: bool = False  # it must fail no put


ROWS = {
    "kill": Row("`kill -9` of the leader", kill, 1.5, 3, (LEADER,)),
    "vanish": Row("the leader's machine vanishes", lambda mesh: vanish(mesh, LEADER), 2.5, 3, (LEADER,)),
    "two": Row("London and Frankfurt vanish", lambda mesh: vanish(mesh, LEADER, "fra"), 3.5, 3.5, (LEADER, "fra")),
    "follower": Row("`kill -9` of Singapore", lambda mesh: kill(mesh, "sin"), 1, 1.7, ("sin",)),
    # London does not count, because its clients' own connections are in TCP's backoff after the pause.
    "return": Row("the leader's machine returns during the vote; from its return", pause_until_vote, 1.5,
                  down=(LEADER,), counts_from_end=True),
    "waiting": Row("the link from London to Singapore is cut, and clients wait for each response", cut_singapore,
                   2.5, 2.5, waits=True),
    "cut": Row("the link from London to Singapore is cut", cut_singapore, 2, 2),
    "one-way": Row("the link to Chicago is cut one way", lambda mesh: mesh.run("hole", LEADER, "ord"), 2, 2),
    "pinned-cut": Row("Singapore's is cut, with a pinned leader", cut_singapore, 2, is_pinned=True),
    "pinned-one-way": Row("Chicago's is cut one way, with a pinned leader",
                          lambda mesh: mesh.run("hole", LEADER, "ord"), 2, is_pinned=True),
    "packets": Row("the leader's links drop large packets", drop_large_packets, 0.8, value_bytes=2000),
    "lan": Row("`kill -9` of the leader on a LAN", kill, 0.15, down=(LEADER,), is_lan=True),
    "loss": Row("all links lose 10 % for 20 s", lose_packets, is_harmless=True),
    "spikes": Row("the leader's links have latency spikes of 1.6 s", delay_packets, is_harmless=True),
    "pause": Row("the leader's process pauses for 2.8 s", lambda mesh: pause(mesh, 2.8, False), is_harmless=True),
    "blackout": Row("the leader's machine pauses for 1.5 s", lambda mesh: pause(mesh, 1.5, True), is_harmless=True),
    "restart": Row("the leader restarts gracefully", restart, down=(LEADER,), is_graceful=True),
}


class Column(NamedTuple):
    title: str
    is_etcd: bool = False
    has_rule: bool = False
    previous: tuple[str, ...] = ()  # these regions run PHALANX_PREVIOUS

    @property
    def is_judged(self) -> bool:
        return not self.is_etcd and not self.previous

    def runs(self, row: Row) -> bool:
        if self.has_rule:
            return row.rule_target_s is not None
        if 0 < len(self.previous) < len(ADDRESSES):
            return math.isfinite(row.target_s) and not row.is_lan
        return not (self.is_etcd and row.is_pinned)


COLUMNS = {
    "phalanx": Column("Phalanx"),
    "rule": Column("with a read rule", has_rule=True),
    "etcd": Column("etcd", is_etcd=True),
    "previous": Column("previous version", previous=tuple(ADDRESSES)),
    "old-leader": Column("mixed, old leader", previous=(LEADER, "jnb")),
    "new-leader": Column("mixed, new leader", previous=("ord", "jnb")),
}


# ---- One cell -----------------------------------------------------------------------------------

class Result(NamedTuple):
    gap_s: float
    elections: int
    failed_puts: int
    ended_leases: int


def prepare(story: Story, row: Row, column: Column) -> Regions:
    regional = {region: dict(LAN_TIMEOUTS if row.is_lan else {}) for region in ADDRESSES}
    for region in column.previous:
        regional[region]["PHALANX_SERVER"] = os.environ["PHALANX_PREVIOUS"]
    regions = Regions(story, column.is_etcd, regional=regional)
    RemoteNode.tls = regions.tls
    if row.is_lan:
        regions.mesh.run("link", "all", "all", "0.2", "0", "0", "0")
    if row.is_pinned:
        wait_until(lambda: regions.cli("leader", "pin", LEADER).status == 0, 60, "the pin")
    if column.has_rule:
        expect((done := regions.cli("reads", "set", "config/", "everywhere")).status == 0, done)
    return regions


def strike(regions: Regions, row: Row) -> Result:
    cities = [city for city in ADDRESSES if city not in row.down]
    probes = Probes(regions, cities, row.value_bytes, 0.02 if row.is_lan else 0.1, row.waits)
    with contextlib.ExitStack() as stack:
        stack.callback(probes.stop)
        if leases := Leases(regions, "sin") if row.waits else None:
            stack.callback(leases.stop)
        time.sleep(WARM_UP_S + regions.story.random.random())  # at any moment between two heartbeats
        wait_until(probes.all_write, 60, "that all cities write")
        term, began = regions.term(), time.monotonic()
        row.strike(regions.mesh)
        counts_from = time.monotonic() if row.counts_from_end else 0
        time.sleep(3 if row.is_lan else WATCH_S)
        while not probes.all_write() and time.monotonic() < began + LIMIT_S:
            time.sleep(0.1)
        return Result(probes.longest_gap_s(began, counts_from), regions.status("jnb").raftTerm - term,
                      sum(moment > began for moment in probes.failed_at), leases.count_ended() if leases else 0)


def strike_and_check(regions: Regions, row: Row) -> Result:
    """Further clients record a history under the read rule's prefix, from before the fault until it has healed."""
    mesh, history = regions.mesh, History(regions.story)
    clients = Clients(history, mesh, count=4, timeout=2.0, pause_s=0.1)
    clients.epoch = "config/history"
    clients.start()
    result = strike(regions, row)
    mesh.heal()
    mesh.run("mtu", "all", "all", "0")
    for node in mesh:
        if node.is_down:
            mesh.launch(node)
    mesh.wait_until_all_follow()
    clients.stop()
    history.expect_all_well(mesh)
    return result


def measure(row_name: str, column_name: str, seed: int) -> Result | None:
    """None: it failed."""
    row, column, results = ROWS[row_name], COLUMNS[column_name], []

    def outage(story: Story) -> None:
        regions = prepare(story, row, column)
        results.append(result := strike(regions, row) if column.is_etcd else strike_and_check(regions, row))
        if column.is_judged:
            expect(math.isfinite(result.gap_s), "a city does not write again")
            expect(not (row.is_harmless and result.elections), "an election")
            expect(not (row.is_graceful and result.failed_puts), "failed puts")
            expect(not result.ended_leases, "leases have ended")

    outcome = run(outage, f"{row_name}-{seed}")
    print(row_name, column_name, *results, outcome, sep=" | ", flush=True)
    return results[0] if outcome.startswith("ok") else None


def measure_all(jobs: list[tuple[str, str, int]], at_once: int) -> dict[tuple[str, str, int], Result | None]:
    with multiprocessing.get_context("spawn").Pool(at_once, maxtasksperchild=1) as pool:
        return dict(zip(jobs, pool.starmap(measure, jobs, chunksize=1), strict=True))


# ---- The table ----------------------------------------------------------------------------------

def span(texts: list[str]) -> str:
    return texts[0] if texts[0] == texts[-1] else f"{texts[0]}–{texts[-1]}"


def cell(row: Row, column: Column, runs: list[Result | None]) -> str:
    results = [result for result in runs if result]
    if len(results) < len(runs) or not runs:
        return "FAILED" if runs else ""
    gaps_s = sorted(result.gap_s for result in results)
    median_s = statistics.median(gaps_s)
    text, *texts = (f"over {LIMIT_S}" if math.isinf(gap_s) else f"{gap_s:.{2 if row.is_lan else 1}f}"
                    for gap_s in (median_s, *gaps_s))
    if span(texts) != text:
        text += f" [{span(texts)}]"
    if row.waits:
        text += f"; leases ended: {span([str(count) for count in sorted(it.ended_leases for it in results)])}"
    if row.is_harmless or row.is_graceful:
        text += (f"; elections: {span([str(count) for count in sorted(it.elections for it in results)])}"
                 f"; failed puts: {span([str(count) for count in sorted(it.failed_puts for it in results)])}")
    target_s = row.rule_target_s if column.has_rule else row.target_s
    if column.is_judged and target_s and median_s > target_s:
        print(f"outages: {row.title}, {column.title}: {median_s:.2f} s misses the goal of {target_s} s")
    return text


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--columns", nargs="+", choices=COLUMNS, default=["phalanx", "rule", "etcd"])
    parser.add_argument("--repeats", type=int, default=1, help="runs of each cell")
    parser.add_argument("--jobs", type=int, default=5, help="clusters that run at once; one on a LAN runs alone")
    given = parser.parse_args()
    if any(COLUMNS[name].previous for name in given.columns) and "PHALANX_PREVIOUS" not in os.environ:
        parser.error("set PHALANX_PREVIOUS to the previous version's server")
    jobs = [(row, column, seed) for row in given.rows for column in given.columns for seed in range(given.repeats)
            if COLUMNS[column].runs(ROWS[row])]
    # Several clusters on a LAN saturate the cores, which makes their outages ten times as long.
    results = (measure_all([job for job in jobs if not ROWS[job[0]].is_lan], given.jobs)
               | measure_all([job for job in jobs if ROWS[job[0]].is_lan], 1))
    table = Table("seconds without writes, in the worst city", *(COLUMNS[name].title for name in given.columns))
    for row in given.rows:
        table.add(ROWS[row].title, *(
            cell(ROWS[row], COLUMNS[column], [results[job] for job in jobs if job[:2] == (row, column)])
            for column in given.columns))
    table.publish()
    if not all(results.values()):
        sys.exit(f"outages: these runs failed: {[job for job in jobs if not results[job]]}")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Loss, large values and a lost leader in five emulated regions, beside etcd. Needs root.

Each part of each column gets its own cluster and its own process, because a process can enter only one
emulated network."""

import argparse
import math
import multiprocessing
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from statistics import mean, median
from threading import Event
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

from support.mesh import ADDRESSES
from support.story import Story, expect, run
from table import Table, amount
from wan_clusters import LEADER, Regions

# Title, whether it is etcd, and MESH_TCP.
COLUMNS = {"phalanx": ("Phalanx", False, "cubic"), "no-bbr": ("Phalanx without BBR", False, "lock cubic"),
           "etcd": ("etcd", True, "cubic"), "etcd-bbr": ("etcd with BBR", True, "bbr")}
MB = 1_000_000
REPEATS = 5
IDLE_S = 3
LIMIT_S = 60

Rows = Iterator[tuple[str, str]]


class Call(NamedTuple):
    region: str
    is_put: bool
    seconds: float


@contextmanager
def small_calls(regions: Regions) -> Iterator[list[Call]]:
    """Meanwhile, each region has one client that puts and one that gets."""
    calls: list[Call] = []
    done = Event()

    def work(region: str, is_put: bool) -> None:
        while not done.wait(0.2):
            calls.append(Call(region, is_put, regions.put_s(region) if is_put else regions.get_s(region)))

    with ThreadPoolExecutor(2 * len(ADDRESSES)) as pool:
        clients = [pool.submit(work, region, is_put) for region in ADDRESSES for is_put in (True, False)]
        try:
            yield calls
        finally:
            done.set()
    for client in clients:
        client.result()


def shown(*values: float, unit: int = 1) -> str:
    return "; ".join("failed" if math.isinf(value) else amount(value * unit) for value in values)


def harm(calls: list[Call], elections: int) -> tuple[str, str]:
    failed = [call.is_put for call in calls if math.isinf(call.seconds)]
    return "meanwhile: failed gets; failed small puts; elections", \
        f"{failed.count(False)}; {failed.count(True)}; {elections}"


def seconds_until(condition: Callable[[], bool]) -> str:
    began = time.monotonic()
    while not condition():
        if time.monotonic() > began + LIMIT_S:
            return f"over {LIMIT_S}"
        time.sleep(0.2)
    return amount(time.monotonic() - began)


def large_puts(regions: Regions) -> Rows:
    for loss in (0.5, 2):
        regions.mesh.degrade(loss)
        term, times = regions.term(), []
        with small_calls(regions) as calls:
            for _ in range(REPEATS):
                times.append(regions.put_s(LEADER, MB))
                regions.wait_until_in_sync()
                time.sleep(IDLE_S)
        yield f"1 MB put at {loss} % loss: median; slowest (s)", shown(median(times), max(times))
        yield harm(calls, regions.term() - term)


def bulk_import(regions: Regions) -> Rows:
    """The source is a data directory, because that import uses etcd's API."""
    source = regions.story.server().start()
    lines = "".join(f"import/{number}\t{'v' * 1000}\n" for number in range(20_000))
    expect(regions.story.cli("import", "-addr", source.address, stdin=lines.encode()).status == 0)
    expect(source.terminate() == 0)
    term, began = regions.term(), time.monotonic()
    with small_calls(regions) as calls:
        done = regions.cli("import", source.data_dir, "-merge")
        took = time.monotonic() - began if done.status == 0 else math.inf
        regions.wait_until_in_sync()
    yield "`phalanx import` of 20 MB at 0.05 % loss (s)", shown(took)
    yield harm(calls, regions.term() - term)


def clean_links(regions: Regions) -> Rows:
    def put_after(pause_s: float, region: str, size: int) -> float:
        time.sleep(pause_s)
        return regions.put_s(region, size)

    regions.mesh.degrade(0)
    yield "small put, no loss: median in London; Singapore (ms)", shown(
        *(median(regions.put_s(region) for _ in range(11)) for region in (LEADER, "sin")), unit=1000)
    yield "50 kB puts in a row from London, no loss: median (ms)", shown(
        median(put_after(0, LEADER, 50_000) for _ in range(11)), unit=1000)
    for title, region, size in (("50 kB from London", LEADER, 50_000), ("50 kB from Singapore", "sin", 50_000),
                                ("1 MB from Singapore", "sin", MB)):
        times = [put_after(IDLE_S, region, size) for _ in range(1 + REPEATS)]
        yield f"{title} after idle, no loss: first; median of the next (ms)", shown(
            times[0], median(times[1:]), unit=1000)


def replacement(regions: Regions) -> Rows:
    regions.mesh.degrade(0)
    with ThreadPoolExecutor(4) as pool:
        expect(math.isfinite(sum(pool.map(lambda number: regions.put_s(LEADER, MB, f"fill/{number}"), range(100)))))
    regions.wait_until_in_sync()
    index = regions.status(LEADER).raftIndex
    for loss in (0, 0.5):
        regions.lead_from_london()
        regions.remove("sin")
        regions.mesh.run("link", LEADER, "sin", "250", "2", str(loss), "0")
        regions.mesh.run("start", "sin")
        yield f"new member, from its start: 100 MB over 250 ms at {loss} % loss (s)", seconds_until(
            lambda: regions.has_applied("sin", index))


def small_puts(regions: Regions) -> Rows:
    regions.mesh.degrade(2)
    with small_calls(regions) as calls:
        time.sleep(150)
    for city, region in (("London", LEADER), ("Chicago", "ord"), ("Singapore", "sin")):
        times = sorted(call.seconds for call in calls if call.is_put and call.region == region)
        yield f"small put in {city} at 2 % loss: median; p99 (ms)", shown(
            median(times), times[math.ceil(0.99 * len(times)) - 1], unit=1000)


def lost_leader(regions: Regions) -> Rows:
    with small_calls(regions):
        regions.mesh.run("kill", LEADER)
        time.sleep(LIMIT_S)
    yield "London is down: mean put of the others after a minute (ms)", shown(
        mean(regions.put_s(region) for region in ADDRESSES if region != LEADER for _ in range(REPEATS)), unit=1000)


PARTS = {part.__name__: part
         for part in (large_puts, bulk_import, clean_links, replacement, small_puts, lost_leader)}


def measure(part: str, column: str) -> list[tuple[str, str]]:
    """Returns no rows if the measurement itself failed."""
    rows = []

    def wan(story: Story) -> None:
        _, is_etcd, tcp = COLUMNS[column]
        for row in PARTS[part](Regions(story, is_etcd, tcp, has_short_log=part == "replacement")):
            print(column, *row, sep=" | ", flush=True)
            rows.append(row)

    outcome = run(wan, "1")
    print(column, part, outcome, sep=" | ", flush=True)
    return rows if outcome.startswith("ok") else []


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--columns", nargs="+", choices=COLUMNS, default=list(COLUMNS))
    parser.add_argument("--jobs", type=int, default=4, help="clusters that run at once")
    given = parser.parse_args()
    jobs = [(part, column) for part in given.parts for column in given.columns]
    with multiprocessing.get_context("spawn").Pool(given.jobs, maxtasksperchild=1) as pool:
        results = dict(zip(jobs, pool.starmap(measure, jobs, chunksize=1), strict=True))
    if not all(results.values()):
        sys.exit(f"wan: these measurements failed: {[job for job in jobs if not results[job]]}")
    table = Table("scenario", *(COLUMNS[column][0] for column in given.columns))
    for part in given.parts:
        for cells in zip(*(results[part, column] for column in given.columns), strict=True):
            table.add(cells[0][0], *(value for _, value in cells))
    table.print()


if __name__ == "__main__":
    main()

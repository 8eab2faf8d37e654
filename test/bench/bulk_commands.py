"""Every command that reads or writes many keys: its round trips, bytes, CPU time and peak memory, on a store, on
one ten times as large, and on the first beside a full history. A cost that grows faster than the job, or a round trip
for few items, shows as an outlier.

A store of scale 1 has, from the oldest to the newest:

    app/, copy/    100 settings each, which differ
    variables/     100 variables of a .env file
    leased/        10 keys, each with its own lease
    busy/          20,000 versions of 1,000 keys
    other/         only in a full history: 800,000 versions of 1,000 keys, which no command names
    data/          2,000 values of 100 bytes, and then 30 of 100 kB"""

import contextlib
import itertools
import json
import pathlib
import statistics
import subprocess
import sys
import time
from typing import TYPE_CHECKING, NamedTuple

from table import Table

sys.path.append(str(pathlib.Path(__file__).parents[1] / "integration"))

from support.metered_link import MeteredLink

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from bench import Results
    from servers import Programs, Server


class Shape(NamedTuple):
    scale: int
    other_versions: int = 0


SHAPES = {"small": Shape(1), "large": Shape(10), "full": Shape(1, 800_000)}
ROUND_TRIP_MS = 10  # calls that are sent together must leave before the first response arrives
LOG_ROUNDS, LOG_MS_MAX = 11, 100
PUBLISHED = ("`import` of `data/`", "`scan -prefix data/`", "*etcdctl:* `get --prefix data/`",
             "`mirror data DIR -once`", "`cp app copy`", "`log app -limit 20`")

# A child's peak memory starts at that of its parent, so a small process runs the command.
LAUNCHER = """import os, sys
child = os.posix_spawnp(sys.argv[1], sys.argv[1:], os.environ,
                        file_actions=[(os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0)])
_, status, usage = os.wait4(child, 0)
print(usage.ru_utime + usage.ru_stime, usage.ru_maxrss)
sys.exit(status != 0)"""


class Cost(NamedTuple):
    round_trips: int
    kb: float
    cpu_ms: float
    peak_mb: float
    time_ms: float
    server_cpu_ms: float


def cost_of(command: list[str], links: Iterable[MeteredLink], server: Server) -> Cost:
    began, server_us = time.monotonic(), server.cpu_us()
    done = subprocess.run([sys.executable, "-S", "-c", LAUNCHER, *command], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=False)
    time_ms = 1000 * (time.monotonic() - began)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(command)} has failed: {done.stderr}")
    cpu_s, peak_kb = map(float, done.stdout.split())
    counts = [(link.round_trips, link.bytes / 1000) for link in links]
    return Cost(*map(sum, zip(*counts, strict=True)), 1000 * cpu_s, peak_kb / 1024, time_ms,
                (server.cpu_us() - server_us) / 1000)


class Store:
    """A server. Only the commands that are measured go through a link."""

    def __init__(self, programs: Programs, server: Server, scale: int) -> None:
        self.cli, self.server, self.scale = str(programs.bin / "phalanx"), server, scale
        self.folder = programs.folder / f"files-{server.port}"
        self.folder.mkdir()
        server.wait_until_open()

    def run(self, *words: str, text: str = "") -> str:
        command = [self.cli, *words, "-addr", self.server.address, "-timeout", "60s"]
        return subprocess.run(command, input=text, stdout=subprocess.PIPE, text=True, check=True).stdout

    def revision_of(self, *words: str) -> int:
        return json.loads(self.run(*words, "-o", "json"))["revision"]

    @contextlib.contextmanager
    def link(self) -> Iterator[MeteredLink]:
        link = MeteredLink(self.server.address, ROUND_TRIP_MS)
        try:
            yield link
        finally:
            link.end()

    def phalanx(self, *words: object, source: Store | None = None) -> Cost:
        with self.link() as link, (source or self).link() as source_link:
            flags = ["-addr", link.address, "-timeout", "60s", *(["-source", source_link.address] if source else [])]
            command = [self.cli, *map(str, words)]
            at = command.index("--") if "--" in command else len(command)
            return cost_of(command[:at] + flags + command[at:], [link, source_link], self.server)

    def etcdctl(self, *words: object) -> Cost:
        with self.link() as link:
            return cost_of(["etcdctl", "--endpoints", link.address, "--command-timeout", "60s", *map(str, words)],
                           [link], self.server)

    def file(self, name: str, lines: Iterable[str]) -> pathlib.Path:
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_text("".join(lines))
        return path

    def data_file(self) -> pathlib.Path:
        small = (f"data/a/{number:06}\t{number:0100}\n" for number in range(2000 * self.scale))
        large = (f"data/b/{number:06}\t{number:0100000}\n" for number in range(30 * self.scale))
        return self.file("data", [*small, *large])


def fill(store: Store, other_versions: int) -> Iterator[tuple[str, Cost]]:
    for number in range(100 * store.scale):
        store.file(f"app/setting_{number}", [f"{number:0100}"])
    yield "`push` of `app/`", store.phalanx("push", store.folder / "app", "app")
    store.run("import", text="".join(f"copy/setting_{number}\told\n" for number in range(100 * store.scale)))
    variables = (f'VARIABLE_{number}="{number:0100}"\n' for number in range(100 * store.scale))
    yield "`push` of a `.env` file", store.phalanx("push", store.file("vars.env", variables), "variables")
    leased = (f"leased/{number}\tup\tlease={number + 1:x} ttl=3600\n" for number in range(10 * store.scale))
    yield "`import` of `leased/`", store.phalanx("import", store.file("leased", leased))
    store.run("import", text="".join(f"busy/{number % 1000}\t{number}\n" for number in range(20_000 * store.scale)))
    if other_versions > 0:
        store.run("import", text="".join(f"other/{number % 1000}\t1\n" for number in range(other_versions)))
        store.server.wait_until_idle()
    yield "`import` of `data/`", store.phalanx("import", store.data_file())
    store.server.wait_until_idle()


def read(store: Store, etcd: Store | None) -> Iterator[tuple[str, Cost]]:
    yield "`export data`", store.phalanx("export", "data")
    yield "`export data -o json`", store.phalanx("export", "data", "-o", "json")
    yield "`scan -prefix data/`", store.phalanx("scan", "-prefix", "data/")
    if etcd:
        yield "*etcdctl:* `get --prefix data/`", etcd.etcdctl("get", "--prefix", "data/")
    yield "`scan -prefix data/ -keys-only`", store.phalanx("scan", "-prefix", "data/", "-keys-only")
    yield "`ls data -R`", store.phalanx("ls", "data", "-R")
    if etcd:
        yield "*etcdctl:* `get --prefix data/ --keys-only`", etcd.etcdctl("get", "--prefix", "data/", "--keys-only")
    yield "`ls app -l`", store.phalanx("ls", "app", "-l")
    yield "`du`", store.phalanx("du")
    yield "`export leased`", store.phalanx("export", "leased")
    yield "`lease list`", store.phalanx("lease", "list")
    yield "`mirror data DIR -once`", store.phalanx("mirror", "data/", store.folder / "mirror", "-once")
    yield "`push` of `data/`, unchanged", store.phalanx("push", store.folder / "mirror", "data")
    yield "`env app`", store.phalanx("env", "app", "--", "true")
    yield "`run app`", store.phalanx("run", "app", "-dir", store.folder / "run", "--", "true")
    yield "`export variables -o env`", store.phalanx("export", "variables", "-o", "env")
    yield "`push -check` of a `.env` file", store.phalanx("push", store.folder / "vars.env", "variables", "-check")
    yield "`diff app copy`", store.phalanx("diff", "app", "copy")
    yield "`log app -limit 20`", store.phalanx("log", "app", "-limit", 20)
    yield "`log app -limit 20 -diff`", store.phalanx("log", "app", "-limit", 20, "-diff")
    yield "`log app -since 1h`", store.phalanx("log", "app", "-since", "1h")
    yield "`log app -by nobody`", store.phalanx("log", "app", "-by", "nobody")
    yield "`log app -after 1`", store.phalanx("log", "app", "-after", 1)
    yield "`log busy`", store.phalanx("log", "busy")
    yield "`history busy/1`", store.phalanx("history", "busy/1")
    yield "`snapshot save`", store.phalanx("snapshot", "save", store.folder / "snapshot")
    if etcd:
        yield "*etcdctl:* `snapshot save` of `data/`", etcd.etcdctl("snapshot", "save", etcd.folder / "snapshot")


def copy(store: Store, target: Store) -> Iterator[tuple[str, Cost]]:
    yield "`import -source`", target.phalanx("import", source=store)
    target.run("delete", "-prefix", "data/")
    yield "`import` of the snapshot", target.phalanx("import", store.folder / "snapshot", "-replace")


def write(store: Store, etcd: Store | None) -> Iterator[tuple[str, Cost]]:
    yield "`cp app copy`", store.phalanx("cp", "app", "copy")
    yield "`mv copy moved`", store.phalanx("mv", "copy", "moved")
    revision = store.revision_of("delete", "-prefix", "leased/")
    yield "`undo` of `leased/`", store.phalanx("undo", "leased/", "-revisions", revision, "-yes")
    yield "`delete -prefix data/ -dry-run`", store.phalanx("delete", "-prefix", "data/", "-dry-run")
    yield "`delete -prefix data/`", store.phalanx("delete", "-prefix", "data/")
    if etcd:
        yield "*etcdctl:* `del --prefix data/`", etcd.etcdctl("del", "--prefix", "data/")
    revision = store.revision_of("export", "moved")
    yield "`undo data/`, the list", store.phalanx("undo", "data/")
    yield "`undo` of `data/`", store.phalanx("undo", "data/", "-revisions", revision, "-yes")
    yield "`push -split` of `data/`", store.phalanx("push", store.folder / "mirror", "pushed", "-split")


def hide(store: Store) -> Iterator[tuple[str, Cost]]:
    """This enables authentication, so it comes last."""
    for words in ("put app/setting_0 replaced", "user add root:root", "user grant-role root root", "auth enable"):
        store.run(*words.split())
    yield "`hide app`", store.phalanx("hide", "app", "-user", "root:root")
    yield "`hide` of the deleted `copy/`", store.phalanx("hide", "copy", "-user", "root:root")


def median_ms(store: Store, *words: str) -> float:
    def once() -> float:
        began = time.monotonic()
        store.run(*words)
        return 1000 * (time.monotonic() - began)
    return statistics.median(once() for _ in range(LOG_ROUNDS))


def measure_log(store: Store, results: Results) -> None:
    """The folder's changes are the oldest, so the search passes all other versions."""
    log_ms, get_ms = median_ms(store, "log", "app", "-limit", "20"), median_ms(store, "get", "app/setting_0")
    results.add("log", log_ms=log_ms, get_ms=get_ms)
    print(f"bench: log: a folder's newest 20 changes among {20_000 * store.scale:,} versions take {log_ms:.0f} ms "
          f"(goal: under {LOG_MS_MAX}), {log_ms / get_ms:.1f} times as long as one `phalanx get`", flush=True)


def costs_at(programs: Programs, results: Results, label: str) -> dict[str, Cost]:
    scale, other_versions = SHAPES[label]
    with contextlib.ExitStack() as stack:
        store, target = (Store(programs, stack.enter_context(programs.phalanx(f"{name}-{label}")), scale)
                         for name in ("bulk", "bulk-target"))
        etcd = None
        if programs.has_etcd():
            etcd = Store(programs, stack.enter_context(programs.etcd(f"bulk-etcd-{label}")), scale)
            etcd.run("import", str(etcd.data_file()))
        costs = dict(fill(store, other_versions))
        if label == "large":
            measure_log(store, results)
        costs.update(itertools.chain(read(store, etcd), copy(store, target), write(store, etcd), hide(store)))
        return costs


def table_of(costs: dict[str, dict[str, Cost]], names: Iterable[str]) -> Table:
    table = Table("bulk command, small store / large store / full history", "round trips", "traffic (kB)",
                  "CPU time (ms)", "peak memory (MB)", f"time at a round trip of {ROUND_TRIP_MS} ms (ms)",
                  "server's CPU time (ms)")
    for name in names:
        cells = zip(*(costs[label][name] for label in SHAPES), strict=True)
        table.add(name, *(" / ".join(f"{value:,.0f}" for value in cell) for cell in cells))
    return table


def measure(programs: Programs, results: Results) -> None:
    costs = {label: costs_at(programs, results, label) for label in SHAPES}
    for name in costs["small"]:
        results.add("bulk-command", command=name, **{label: costs[label][name]._asdict() for label in SHAPES})
    table_of(costs, costs["small"]).print()
    table_of(costs, (name for name in PUBLISHED if name in costs["small"])).publish()

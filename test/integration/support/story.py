"""A test's story: what it started, and how that ends. See the package's text."""

import collections
import importlib.util
import inspect
import json
import os
import pathlib
import random
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import traceback

from support import exits, ssl_errors
from support.jobs import run_together

ROOT = pathlib.Path(__file__).resolve().parents[3]


def _built_last():
    """The programs of `make programs` or of `make check`, whichever were linked last. Targets such as
    `make volumes` build the former, and must not test a newer debug build."""
    if "MAKELEVEL" in os.environ:
        return ROOT / "build/bin"
    programs = [folder / name for folder in (ROOT / "build/bin", ROOT / "build/check/bin")
                if (folder / "phalanx-server").exists() and (folder / "phalanx").exists()
                for name in ("phalanx-server", "phalanx")]
    return max(programs, key=os.path.getmtime).parent if programs else ROOT / "build/bin"


SERVER = os.environ.get("PHALANX_SERVER") or str(_built_last() / "phalanx-server")
CLI = os.environ.get("PHALANX_CLI") or str(_built_last() / "phalanx")

# Debian installs servers such as haproxy there, but has it only in root's PATH.
os.environ["PATH"] = os.environ.get("PATH", os.defpath) + ":/usr/sbin"

# What a build with sanitizers needs in an environment made anew.
SANITIZERS = {key: os.environ[key] for key in ("ASAN_OPTIONS", "TSAN_OPTIONS", "UBSAN_OPTIONS")
              if key in os.environ}

# A sanitizer's memory tells nothing of ours.
IS_INSTRUMENTED = os.path.isfile(SERVER) and b"san_init\0" in pathlib.Path(SERVER).read_bytes()

SKIPPED = 77
IS_CI = os.environ.get("CI") == "true"
IS_MEMORY_RUN = os.environ.get("PHALANX_MEMORY") == "1"

# Before ctest's own limit of 1800 s, which would not let us clean up.
TIME_LIMIT_S = 1750

CliResult = collections.namedtuple("CliResult", "status out err")


class Skip(Exception):
    """This machine cannot run the test; the text says why. With CI=true, the test fails."""


class NotApplicable(Exception):
    """The test does not apply to the program under test, such as etcd or a build with sanitizers."""


def require(program):
    """Returns the path of a program that scripts/setup.sh installs. Without it the test is skipped,
    or fails if CI=true."""
    return shutil.which(program) or _lack(program)


def require_module(name):
    """The same for a Python module."""
    return importlib.util.find_spec(name) or _lack(f"Python module {name}")


def skip_script(why):
    """Ends a script of which no test can run on this machine."""
    print(f"{'FAILED' if IS_CI else 'skipped'}: {why}")
    sys.exit(1 if IS_CI else SKIPPED)


def _lack(what):
    raise Skip(f"there is no {what}; scripts/setup.sh suite installs it")


def expect(condition, *told):
    """Like assert, which `python3 -O` would leave out; `told` explains a failure."""
    if not condition:
        raise AssertionError(" ".join(str(part) for part in told) or "see the line above")


def allow_files(count):
    """So many may be open in this process, and so in what it starts."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard != resource.RLIM_INFINITY and hard < count:
        raise Skip(f"only {hard} files may be open")
    if soft < count:
        resource.setrlimit(resource.RLIMIT_NOFILE, (count, hard))


# ---- Time ---------------------------------------------------------------------------------------

def slowness():
    """How many times as long as on a quiet machine things may take now: so many processes share a
    processor. From 1 to 10."""
    with open("/proc/loadavg", encoding="ascii") as file:
        average, _, _, running, _ = file.read().split()
    busy = max(float(average), int(running.split("/")[0]))
    return min(10.0, max(1.0, busy / len(os.sched_getaffinity(0))))


def patient(seconds):
    """A timeout for what always ends unless something is broken. Its length costs nothing."""
    return seconds * max(3.0, slowness())


def tick_ms(usual):
    """For TICK_MS: as long as a busy machine needs it for its heartbeats to come in time."""
    return round(usual * min(slowness(), 4))


def is_soon(took, seconds):
    """Whether what took so long here may take less than `seconds` on a quick and quiet machine."""
    return took < patient(seconds)


def pause_after(waited):
    """Between two attempts. Frequent polling in a long wait would take the CPU from other tests."""
    time.sleep(min(max(0.01, waited / 10), 0.1))


class _Wait(threading.local):
    began_at = None  # of the wait_until whose condition this thread is evaluating


_wait = _Wait()


def observing_since():
    """An observation counts if it is newer than this: the start of the current wait, or else now."""
    return _wait.began_at or time.monotonic()


def wait_until(condition, seconds, what):
    """Returns the condition's first true value. On a busy machine it may take longer."""
    began = time.monotonic()
    while True:
        outer, _wait.began_at = _wait.began_at, began
        try:
            value = condition()
        finally:
            _wait.began_at = outer
        if value:
            return value
        took = time.monotonic() - began
        if took > seconds and took > patient(seconds):
            raise AssertionError(f"not within {took:.0f} s: {what}")
        pause_after(took)


class Story:
    def __init__(self, name, seed):
        self.name = name
        self.random = random.Random(f"{seed}/{name}")
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="phalanx-test-"))
        self.servers = []
        self.plans_crash = False  # the test makes a server die of a fatal signal
        self.plans_corruption = False  # the test corrupts files, on which LMDB may crash
        self.plans_divergence = False  # the test gives members different data
        self.measures_memory = False  # the test may check resident memory; see memory_test()
        self._processes = []
        self._ends = []  # undone in reverse order

    def say(self, *words):
        print(f"    {self.name}:", *words, flush=True)

    def rounds(self, usual):
        return int(os.environ.get("PHALANX_ROUNDS") or usual)

    def at_end(self, undo):
        self._ends.append(undo)

    def launch(self, name, command, **options):
        """Like subprocess.Popen, for a server: the test fails if it exits unplanned."""
        process = exits.ServerProcess(command, **options)
        self._processes.append((name, process))
        return process

    def unplanned_exits(self):
        """The logs also show the crashes of servers that a script or a shell has started, and state hash
        mismatches."""
        found = [f"{name} {process.describe_exit()}" for name, process in self._processes
                 if process.has_failed() and not (self.plans_crash and exits.is_crash(process.returncode))]
        patterns = [] if self.plans_crash else [exits.FATAL_SIGNAL]
        if not self.plans_corruption:
            patterns.append(exits.RESTART_AFTER_CRASH)
        if not self.plans_divergence:
            patterns.append(exits.STATE_MISMATCH)
        for depth in range(3):
            for log in self.directory.glob("*/" * depth + "*.log"):
                if log.parent.name != "log" and log.is_file() and (crash := exits.crash_in(log.read_bytes(), patterns)):
                    found.append(f"{log.name}: {crash}")
        return found

    def server(self, data_dir=None, **settings):
        from support.server import Server

        data_dir = data_dir or self.directory / f"data-{len(self.servers) + 1}"
        server = Server(self, data_dir, settings)
        self.servers.append(server)
        self.at_end(server.end)
        return server

    def cluster(self, size, **settings):
        from support.cluster import Cluster

        return Cluster(self, size, **settings)

    def ledger(self):
        from support.load import Ledger

        return Ledger(self)

    def load(self, server, ledger, **options):
        from support.load import Load

        load = Load(self, server, ledger, **options)
        self.at_end(load.stop)
        return load

    def disk(self, megabytes):
        from support.disk import Disk

        disk = Disk(self, megabytes)
        self.at_end(disk.end)
        return disk

    def cli(self, *arguments, stdin=b"", timeout=300, **environment):
        """Runs the command line client; out and err are text, decoded leniently."""
        environment = {**os.environ, **{key: str(value) for key, value in environment.items()}}
        done = subprocess.run([CLI, *map(str, arguments)], input=stdin, capture_output=True,
                              timeout=timeout, env=environment)
        expect(not exits.is_crash(done.returncode), "the CLI crashed:", done)
        return CliResult(done.returncode, done.stdout.decode(errors="replace"),
                         done.stderr.decode(errors="replace"))

    def end(self):
        """Ends what the test started. Returns the reasons why the test fails although its checks passed."""
        problems = []
        for undo in reversed(self._ends):
            try:
                undo()
            except Exception as error:  # the rest still has to end
                traceback.print_exc()
                problems.append(f"the cleanup raised {type(error).__name__}")
        return problems + self.unplanned_exits()

    def print_logs(self):
        for server in self.servers:
            print(f"---- log of {server.data_dir}\n{server.log(everything=True)[-9000:]}", flush=True)


# ---- Running a script's tests -------------------------------------------------------------------

_tests = []
_memory_tests = []


def test(function):
    """Marks a function as a test; its name is a sentence."""
    _tests.append(function)
    return function


def memory_test(function):
    """Marks a test that depends on resident memory or on a byte rate. `make memory` runs these, one at a time.

    With @test as well, it also runs among the others, where `story.measures_memory` is false."""
    _memory_tests.append(function)
    return function


def long_test(function):
    """A test for the long runs only, which set PHALANX_ROUNDS."""
    return test(function) if "PHALANX_ROUNDS" in os.environ else function


def _out_of_time(*_):
    raise TimeoutError(f"the tests of this script took longer than {TIME_LIMIT_S} s")


def _outcome(function, story):
    began = time.monotonic()
    try:
        function(story)
        return f"ok {story.name} ({time.monotonic() - began:.1f} s)"
    except NotApplicable as why:
        return f"not applicable {story.name}: {why}"
    except Skip as why:
        return f"FAILED {story.name}: CI=true allows no skip: {why}" if IS_CI else f"skipped {story.name}: {why}"
    except BaseException as error:
        traceback.print_exc()
        story.print_logs()
        if not isinstance(error, (Exception, KeyboardInterrupt)):
            raise
        return f"FAILED {story.name}"


def run(function, seed):
    """Tells how it ended, in a line that begins with ok, not applicable, skipped or FAILED."""
    story = Story(function.__name__, seed)
    story.measures_memory = not IS_INSTRUMENTED and (IS_MEMORY_RUN or function not in _tests)
    outcome = ""
    try:
        try:
            outcome = _outcome(function, story)
        finally:
            problems = story.end()
        if problems and not outcome.startswith("FAILED"):
            story.print_logs()
        if problems:
            outcome = f"FAILED {story.name}: {'; '.join(problems)}"
        return outcome
    finally:
        if outcome.startswith("FAILED"):
            story.say("kept its logs and data in", story.directory)
        else:
            shutil.rmtree(story.directory, ignore_errors=True)


def _run_and_record(function, seed):
    """Appends a test's CPU time, with that of the processes it waited for, to the file TEST_TIMES."""
    before = os.times()
    outcome = run(function, seed)
    *cpu_s, elapsed_s = (now - then for now, then in zip(os.times(), before))
    if "TEST_TIMES" in os.environ:
        with open(os.environ["TEST_TIMES"], "a", encoding="utf-8") as times:
            times.write(f"{sum(cpu_s):.2f}\t{elapsed_s:.2f}\t{pathlib.Path(sys.argv[0]).stem}\t{function.__name__}\n")
    return outcome


def _print_list():
    """For `make flakes`: the first lines of the functions that define each test. A generated test also consists of the
    function that it wraps."""
    def lines(function):
        parts = [function, *inspect.getclosurevars(function).nonlocals.values()]
        return [part.__code__.co_firstlineno for part in parts
                if inspect.isfunction(part) and os.path.samefile(part.__code__.co_filename, sys.argv[0])]
    print(json.dumps({function.__name__: lines(function) for function in _tests}))


def _done_already():
    """The cases of this script in the file TEST_CASES_DONE, which has lines "SCRIPT CASE"."""
    if "TEST_CASES_DONE" not in os.environ:
        return set()
    lines = map(str.split, pathlib.Path(os.environ["TEST_CASES_DONE"]).read_text().splitlines())
    return {words[1] for words in lines if words[:1] == [pathlib.Path(sys.argv[0]).stem]}


def _choose(names):
    everything = list(dict.fromkeys(_tests + _memory_tests))
    if unknown := set(names) - {function.__name__ for function in everything}:
        sys.exit(f"this script has no test {', '.join(sorted(unknown))}")
    if names:
        return [function for function in everything if function.__name__ in names]
    if IS_MEMORY_RUN:
        return _memory_tests
    return everything if IS_INSTRUMENTED else _tests  # sanitizers should see the floods too


def main():
    if "PHALANX_LIST" in os.environ:
        _print_list()
        return
    seed = os.environ.get("PHALANX_SEED") or str(random.SystemRandom().randrange(10**9))
    for binary in (SERVER, CLI):
        if not os.path.exists(binary):
            sys.exit(f"there is no {binary}: build it, or set PHALANX_SERVER and PHALANX_CLI")
    chosen = _choose(sys.argv[1:])
    if _memory_tests and not chosen:
        print("this script has only memory tests; `make memory` runs them")
        sys.exit(0)
    if chosen and not sys.argv[1:]:
        done = _done_already()
        chosen = [function for function in chosen if function.__name__ not in done]
        if not chosen:
            print("`make test` runs all tests of this script")
            sys.exit(0)
    if (jobs := min(int(os.environ.get("PHALANX_JOBS") or 1), len(chosen))) > 1:
        statuses = set(run_together([function.__name__ for function in chosen], seed, jobs))
        sys.exit(1 if statuses - {0, SKIPPED} else max(statuses))
    replay = f"replay: {'PHALANX_MEMORY=1 ' if IS_MEMORY_RUN else ''}PHALANX_SEED={seed} python3 {' '.join(sys.argv)}"
    print(f"{replay}\nserver: {SERVER}", flush=True)
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background job ignores it
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    signal.signal(signal.SIGALRM, _out_of_time)
    if "PHALANX_ROUNDS" not in os.environ:
        signal.alarm(TIME_LIMIT_S)
    ssl_errors.isolate_connections()
    results = []
    for function in chosen:
        results.append(_run_and_record(function, seed))
        print(results[-1], flush=True)
    if not results or any(result.startswith("FAILED") for result in results):
        print(replay, flush=True)
        sys.exit(1)
    sys.exit(SKIPPED if any(result.startswith("skipped") for result in results) else 0)

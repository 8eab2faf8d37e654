#!/usr/bin/python3
"""Repeats tests beside busy processes, and prints how often each one failed.

A TEST is a regular expression for ctest's names, such as cli_undo_test or quick/, or the word
make-test for all tests of `make test`. The default is the tests that changed since the last release.
The output of each failed run stays in build/flakes.
"""

import argparse
import collections
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[1]
LOGS = ROOT / "build/flakes"
OUTPUT_BYTES_MAX = 10_000_000


def output_of(*command: str) -> str:
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"flakes: {' '.join(command)} failed")
    return done.stdout


def changed_tests() -> list[str]:
    """A release is the commit before the one that raises the version."""
    version = re.findall(r"phalanx VERSION \S+ ", (ROOT / "CMakeLists.txt").read_text())[0]
    raised = output_of("git", "log", "--format=%H", f"-S{version}", "--", "CMakeLists.txt").split()
    release = f"{raised[-1]}^" if raised else "HEAD"
    if raised and not output_of("git", "rev-parse", f"{release}@"):  # it has no parent
        sys.exit("flakes: this clone lacks the last release; run `git fetch --unshallow`, or select tests with TESTS=")
    files = output_of("git", "diff", "--name-only", release, "--", "test").splitlines()
    files += output_of("git", "ls-files", "--others", "--exclude-standard", "test").splitlines()
    changed = {f"{Path(file).parts[1]}/{Path(file).stem}" for file in files}
    return [f"^{name}$" for name in all_tests() if name in changed]


def all_tests() -> list[str]:
    listing = json.loads(output_of("ctest", "--test-dir", "build", "--show-only=json-v1"))
    return [test["name"] for test in listing["tests"]]


def selection_of(patterns: list[str]) -> list[str]:
    """The arguments for scripts/test.sh."""
    if patterns == ["make-test"]:
        return ["quick"]
    names = all_tests()
    for pattern in patterns:
        try:
            expression = re.compile(pattern)
        except re.error as error:
            sys.exit(f"flakes: {pattern} is not a regular expression: {error}")
        if not any(map(expression.search, names)):
            sys.exit(f"flakes: no test matches {pattern}; `ctest --test-dir build -N` lists them")
    return ["-R", "|".join(patterns)]


def install_packages(patterns: list[str]) -> None:
    """The whole suite's packages need root, so tests of `make test` must do without them."""
    names = [name for name in all_tests() if any(re.search(pattern, name) for pattern in patterns)]
    needs_suite = any(name.startswith(("integration/", "stress/", "model/", "mounts/")) for name in names)
    if status := subprocess.call(["scripts/setup.sh", "suite" if needs_suite else "quick"]):
        sys.exit(status)


@contextlib.contextmanager
def busy_processes(count: int) -> Iterator[None]:
    """Each one also ends by itself if this script is killed."""
    loop = f"import os\nwhile os.getppid() == {os.getpid()}: sum(range(100_000))"
    processes = [subprocess.Popen([sys.executable, "-c", loop], stderr=subprocess.DEVNULL) for _ in range(count)]
    try:
        yield
    finally:
        for process in processes:
            process.kill()
            process.wait()


def run_once(selection: list[str], number: int) -> dict[str, str]:
    """Returns each test's outcome: passed, skipped or failed."""
    report = LOGS / "report.xml"
    report.unlink(missing_ok=True)
    done = subprocess.run(["scripts/test.sh", *selection, "--output-junit", str(report),
                           "--test-output-size-failed", str(OUTPUT_BYTES_MAX)],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", check=False)
    if not report.exists():
        sys.exit(f"{done.stdout}flakes: ctest wrote no report")
    outcomes = {}
    for case in ElementTree.parse(report).iter("testcase"):
        name = case.attrib["name"]
        is_skipped = case.find("skipped[@message='SKIP_RETURN_CODE=77']") is not None
        outcomes[name] = "passed" if case.get("status") == "run" else "skipped" if is_skipped else "failed"
        if outcomes[name] == "failed":
            log = LOGS / f"{name.replace('/', '-')}.{number}.log"
            log.write_text(case.findtext("system-out", ""))
            print(f"run {number}: {name} failed; see {log.relative_to(ROOT)}", flush=True)
    return outcomes


def print_rates(counts: dict[str, collections.Counter[str]], runs: int) -> None:
    """The tests that failed most often come last."""
    for name, count in sorted(counts.items(), key=lambda item: (item[1]["failed"], item[0])):
        skipped = f", skipped {count['skipped']}" if count["skipped"] else ""
        print(f"{100 * count['failed'] / runs:3.0f} %  {name}: failed {count['failed']} of {runs} runs{skipped}")
        if count["failed"]:
            print(f"       reproduce: make flakes TESTS={name} RUNS={max(runs, 20)}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tests", nargs="*", metavar="TEST")
    parser.add_argument("--runs", type=int, default=10, help="how often each test runs (10)")
    parser.add_argument("--busy", type=int, default=2, help="busy processes for each core (2)")
    parser.add_argument("--setup", action="store_true", help="first install the packages that these tests need")
    options = parser.parse_args()
    if options.runs < 1:
        parser.error("the number of runs must be at least 1")
    os.chdir(ROOT)
    patterns = options.tests or changed_tests()
    if not patterns:
        print("flakes: no test has changed since the last release; TESTS= selects others")
        return 0
    selection = selection_of(patterns)
    if options.setup:
        install_packages(patterns)
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir()
    counts: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    with busy_processes(options.busy * len(os.sched_getaffinity(0))):
        for number in range(1, options.runs + 1):
            print(f"run {number} of {options.runs}", flush=True)
            for name, outcome in run_once(selection, number).items():
                counts[name][outcome] += 1
    print_rates(counts, options.runs)
    return 1 if any(count["failed"] for count in counts.values()) else 0


if __name__ == "__main__":
    sys.exit(main())

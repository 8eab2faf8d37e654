#!/usr/bin/env python3
"""Repeats test cases beside busy processes, and prints how often each one failed.

The default is the cases whose own source differs from the upstream branch. A C test program counts as one case.
A TEST is a regular expression for ctest's names, such as cli_undo_test or quick/; the name of a case, alone or
as TEST:CASE; or the word make-test for all tests of `make test`.
The output of each failed run stays in build/flakes.
"""

import argparse
import collections
import contextlib
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

sys.dont_write_bytecode = True

from flakes_selection import ROOT, Selection, Test, all_tests, select_changed, select_named  # noqa: E402

BUILD = ROOT / "build"
LOGS = BUILD / "flakes"
OUTPUT_BYTES_MAX = 10_000_000

# Real-process tests start these programs.
PROGRAMS = {"phalanx-server", "phalanx", "phalanx-history", "phalanx-load", "phalanx-mesh"}


def run(*command: str) -> None:
    if status := subprocess.call(command):
        sys.exit(status)


def targets_of(test: Test) -> set[str]:
    """Ninja also takes a program's path for a target."""
    if "planted" in test.labels:
        return {"all", "planted"}
    if test.name == "docs/engine_example":  # ctest does not show its command before the build
        return {"engine-example"}
    if any(word.endswith(".py") for word in test.command):
        return PROGRAMS | {"manual"} if test.name.endswith("/package_test") else PROGRAMS
    paths = [Path(word).resolve() for word in test.command if os.path.isabs(word)]
    return {str(path.relative_to(BUILD)) for path in paths if BUILD in path.parents}


def prepare(selection: Selection) -> None:
    """The whole suite's packages need root, so tests of `make test` must do without them."""
    if any({"integration", "stress", "model", "mounts"}.intersection(test.labels) for test in selection):
        run("scripts/setup.sh", "suite")
    if targets := sorted({target for test in selection for target in targets_of(test)}):
        run("cmake", "--build", "build", "--target", *targets)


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


def units_of(test: Test, cases: list[str]) -> list[str]:
    """The names under which the results appear, and which TESTS= accepts."""
    return [f"{test.name}:{case}" for case in cases] or [test.name]


def outcomes_of_cases(cases: list[str], output: str, outcome_of_script: str) -> list[str]:
    """A case has no line of its own if its script ended early, or if it passed under unittest."""
    meanings = {"ok": "passed", "not applicable": "skipped", "skipped": "skipped",
                "FAILED": "failed", "FAIL:": "failed", "ERROR:": "failed"}
    reported = {name: meanings[word] for word, name in re.findall(rf"(?m)^({'|'.join(meanings)}) (\w+)", output)}
    has_unittest_finished = re.search(r"(?m)^Ran \d+ tests? in ", output)
    default = "passed" if has_unittest_finished else outcome_of_script
    outcomes = [reported.get(case.rpartition(".")[2], default) for case in cases]
    is_unexplained = outcome_of_script == "failed" and "failed" not in outcomes
    return ["failed"] * len(cases) if is_unexplained else outcomes


def run_ctest(selection: Selection) -> dict[str, ElementTree.Element]:
    """Returns the report of each test by its name."""
    report = LOGS / "report.xml"
    report.unlink(missing_ok=True)
    cases = " ".join(f"{test.name}:{case}" for test, cases in selection.items() for case in cases)
    # ctest limits the length of a regular expression, so the tests are selected by number.
    numbers = [str(test.number) for test in selection]
    done = subprocess.run(["scripts/test.sh", "--tests-information", ",".join(["0,0,0", *numbers]),
                           "--output-junit", str(report), "--test-output-size-failed", str(OUTPUT_BYTES_MAX),
                           "--test-output-size-passed", str(OUTPUT_BYTES_MAX)],
                          env=os.environ | {"TEST_CASES": cases},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", check=False)
    if not report.exists():
        sys.exit(f"{done.stdout}flakes: ctest wrote no report")
    return {result.attrib["name"]: result for result in ElementTree.parse(report).iter("testcase")}


def run_once(selection: Selection, number: int) -> dict[str, str]:
    """Returns each unit's outcome: passed, skipped or failed."""
    results = run_ctest(selection)
    outcomes: dict[str, str] = {}
    for test, cases in selection.items():
        result = results[test.name]
        output = result.findtext("system-out", "")
        is_skipped = result.find("skipped[@message='SKIP_RETURN_CODE=77']") is not None
        outcome = "passed" if result.get("status") == "run" else "skipped" if is_skipped else "failed"
        found = outcomes_of_cases(cases, output, outcome) or [outcome]
        outcomes |= dict(zip(units_of(test, cases), found, strict=True))
        if "failed" in found:
            log = LOGS / f"{test.name.replace('/', '-')}.{number}.log"
            log.write_text(output)
            print(f"run {number}: {test.name} failed; see {log.relative_to(ROOT)}", flush=True)
    return outcomes


def print_rates(counts: dict[str, collections.Counter[str]], runs: int) -> None:
    """The tests that failed most often come last."""
    for name, count in sorted(counts.items(), key=lambda item: (item[1]["failed"], item[0])):
        skipped = f", skipped {count['skipped']}" if count["skipped"] else ""
        print(f"{100 * count['failed'] / runs:3.0f} %  {name}: failed {count['failed']} of {runs} runs{skipped}")
        if count["failed"]:
            print(f"       reproduce: make flakes TESTS={name} RUNS={max(runs, 20)}")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tests", nargs="*", metavar="TEST")
    parser.add_argument("--since", metavar="COMMIT", help="compare with this commit instead of the upstream branch")
    parser.add_argument("--runs", type=int, default=10, help="how often each case runs (10)")
    parser.add_argument("--busy", type=int, default=2, help="busy processes for each core (2)")
    parser.add_argument("--list", action="store_true", help="only print the selected cases")
    parser.add_argument("--setup", action="store_true", help="first install and build what these cases need")
    options = parser.parse_args()
    if options.runs < 1:
        parser.error("the number of runs must be at least 1")
    if options.tests and options.since:
        parser.error("select either by name (TESTS=) or by change (SINCE=)")
    return options


def main() -> int:
    options = parse_options()
    os.chdir(ROOT)
    tests = all_tests()
    selection = select_named(tests, options.tests) if options.tests else select_changed(tests, options.since)
    if not selection:
        print("flakes: no case of `make test-all` has changed. After a change to a helper, select its cases with "
              "TESTS=. Memory cases run only in `make memory`")
        return 0
    for test, cases in selection.items():
        print(*(f"  {unit}" for unit in units_of(test, cases)), sep="\n", flush=True)
    if options.list:
        return 0
    if options.setup:
        prepare(selection)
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

#!/usr/bin/env python3
"""Runs etcd's black-box suites, tests/common and tests/e2e, with phalanx-etcd in etcd's place.

The suites are the Go module that go.mod names. Each test runs in its own network namespace, which has
only loopback. Programs, logs and results go to build/etcd-e2e.
"""

import argparse
import collections
import concurrent.futures
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "integration"))

from support.exits import crash_in
from support.story import SERVER

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[3]
WORK = ROOT / "build/etcd-e2e"
MODULE = "go.etcd.io/etcd/tests/v3"
SUITES = ["common", "e2e"]
NEVER = {
    "e2e/TestEtcdPeerLocalAddr",  # it dials a public address
    "e2e/TestEtcdExampleConfig",  # it reads a file that the module does not contain, and fails on etcd too
}
# These test that large reads delay a watch by at most 150 ms. They run alone and on tmpfs: the limit includes a put's
# fdatasync, and one stall of a shared disk exceeds it, on etcd too.
WATCH_DELAYS = "e2e/TestWatchDelayFor"
# The second has 15 s for dozens of logins, each with a bcrypt hash. Beside other tests, that can be too short.
ALONE = (WATCH_DELAYS, "e2e/TestCtlV3AuthFromKeyPerm")
ON_TMPFS = ["sh", "-c", 'mount -t tmpfs tmpfs "$TMPDIR" && "$@"', "sh"]
# The PID namespace ends every process that a test leaves behind.
ISOLATED = ["unshare", *([] if os.geteuid() == 0 else ["--map-root-user"]), "--net", "--pid", "--kill-child",
            "--mount-proc", "sh", "-c", 'ip link set lo up && "$@"', "sh"]


def output_of(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **options).stdout.strip()


def tool(*arguments):
    return Path(output_of(ROOT / "test/foreign/tools.sh", *arguments))


def link(path, target):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    path.symlink_to(target)


def build(work, is_control):
    """Compiles the suites, and links the programs and certificates to where they look for them."""
    go = tool("go") / "go"
    output_of(go, "-C", HERE, "test", "-vet=off", "-tags=e2e", "-c", "-o", f"{WORK}/",
              *(f"{MODULE}/{suite}" for suite in SUITES))
    version, source = output_of(go, "-C", HERE, "list", "-m", "-f", "{{.Version}} {{.Dir}}", MODULE).split(" ", 1)
    etcd = tool("etcd", version.removeprefix("v"))
    link(work / "bin/etcd", etcd / "etcd" if is_control else Path(SERVER).absolute().with_name("phalanx-etcd"))
    for program in ("etcdctl", "etcdutl"):
        link(work / "bin" / program, etcd / program)
    link(work / "tests/fixtures", Path(source, "fixtures"))
    (work / "logs").mkdir(exist_ok=True)


def all_tests():
    return [f"{suite}/{name}" for suite in SUITES
            for name in output_of(WORK / f"{suite}.test", "-test.list=^Test").split() if name.startswith("Test")]


def cannot_pass():
    """The names in cannot_pass.txt. A comment above each group gives the reason."""
    return {line for line in (HERE / "cannot_pass.txt").read_text().splitlines() if line and line[0] != "#"}


def run(work, test, timeout_s):
    suite, name = test.split("/")
    log = work / "logs" / f"{suite}.{name}.log"
    directory = work / "tests" / f"{suite}.{name}"
    directory.mkdir(exist_ok=True)
    started = time.monotonic()
    with log.open("w") as out, tempfile.TemporaryDirectory() as temporary:
        subprocess.run(
            [*ISOLATED, *(ON_TMPFS if test.startswith(WATCH_DELAYS) else []),
             WORK / f"{suite}.test", "-test.v", f"-test.run=^{name}$", f"-test.timeout={timeout_s}s"],
            cwd=directory, stdin=subprocess.DEVNULL, stdout=out, stderr=out, check=False,
            env={**os.environ, "TMPDIR": temporary, "EXPECT_DEBUG": "true"})  # prints the members' logs
    shutil.rmtree(directory)
    output = log.read_text(errors="replace")
    results = re.findall(rf"^--- (PASS|SKIP|FAIL): {name} ", output, re.MULTILINE)
    result = results[-1] if results and not crash_in(log.read_bytes()) else "FAIL"
    print(f"{result} {test} {time.monotonic() - started:.0f} s\n", end="", flush=True)  # one write
    return result


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", help="run the tests whose suite/Name matches this")
    parser.add_argument("--etcd", action="store_true", help="the control: run every test against etcd itself")
    parser.add_argument("--all", action="store_true", help="also run the tests in cannot_pass.txt")
    parser.add_argument("--jobs", type=int, default=2 * (os.cpu_count() or 1), help="tests that run at once")
    parser.add_argument("--timeout", type=int, default=900, help="seconds for each test")
    return parser.parse_args()


def main():
    options = parse_arguments()
    work = WORK / ("etcd" if options.etcd else "phalanx")
    if subprocess.run([*ISOLATED, "true"], check=False).returncode != 0:
        sys.exit("etcd-e2e: cannot create a network namespace: install iproute2, and run as root")
    print("etcd-e2e: building the suites; the first time this takes some minutes", flush=True)
    build(work, options.etcd)
    tests = all_tests()
    if unknown := (cannot_pass() | NEVER) - set(tests):
        sys.exit(f"etcd-e2e: the suites have no such tests: {' '.join(sorted(unknown))}")
    excluded = NEVER if options.etcd or options.all else NEVER | cannot_pass()
    matching = [test for test in tests if re.search(options.pattern, test)]
    chosen = [test for test in matching if test not in excluded]
    if not chosen:
        sys.exit(f"etcd-e2e: no test to run matches {options.pattern}")
    started = time.monotonic()
    together = [test for test in chosen if not test.startswith(ALONE)]
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        counts = collections.Counter(pool.map(lambda test: run(work, test, options.timeout), together))
    counts.update(run(work, test, options.timeout) for test in chosen if test.startswith(ALONE))
    print(f"etcd-e2e: {counts['PASS']} passed, {counts['FAIL']} failed, {counts['SKIP']} skipped themselves, "
          f"{len(matching) - len(chosen)} left out, in {time.monotonic() - started:.0f} s; logs are in {work}/logs")
    sys.exit(1 if counts["FAIL"] or not counts["PASS"] else 0)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The harness fails a test that would otherwise hide a crash, an exit or a skip."""

import os
import pathlib
import re
import subprocess
import sys
import textwrap

from support import expect, main, test

SCRIPT = """
import os, signal, subprocess
from support import Skip, main, test
from support.story import wait_until

def signalled_server(story, number):
    server = story.server(TICK_MS=10).start(under=["prlimit", "--core=0"])
    os.kill(server.process.pid, number)
    wait_until(lambda: not server.is_running(), 20, "its exit")
    return server

@test
def passes(story):
    pass

@test
def subject(story):
{body}

main()
"""


def scratch(story):
    """For the folders of the inner tests. It is deep enough that the crashes in their logs do not fail this test."""
    folder = story.directory / "tests/that/fail"
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def run_case(story, body, is_ci=False):
    """Runs a script with this test. Returns its exit status and the test's result line."""
    environment = {**os.environ, "CI": str(is_ci).lower(), "TMPDIR": str(scratch(story))}
    done = subprocess.run([sys.executable, "-c", SCRIPT.format(body=textwrap.indent(body, "    "))],
                          cwd=pathlib.Path(__file__).parent, env=environment,
                          capture_output=True, text=True, check=False)
    return done.returncode, next(line for line in done.stdout.splitlines() if re.match(r"\w+ subject", line))


@test
def an_unplanned_exit_fails_the_test(story):
    for body, reason in (
            ("signalled_server(story, signal.SIGSEGV)", "the server of"),
            ("signalled_server(story, signal.SIGABRT).exit_status()", "died of SIGABRT"),
            ("signalled_server(story, signal.SIGKILL).start()", "died of SIGKILL"),
            ("signalled_server(story, signal.SIGKILL).kill()", "died of SIGKILL"),
            ("signalled_server(story, signal.SIGTERM).terminate()", "exited with status 0"),
            ("(story.directory / 'a.log').write_text('x.c:1: CHECK failed: y')", "a.log: CHECK failed"),
            ("(story.directory / 'a.log').write_text('state hash mismatch: y')", "a.log: state hash mismatch"),
            ("story.at_end(lambda: 1 / 0)", "the cleanup raised")):
        status, line = run_case(story, body)
        expect(status == 1 and line.startswith("FAILED") and reason in line, body, status, line)


@test
def tests_that_run_together_end_with_the_worst_status(story):
    script = story.directory / "script.py"
    environment = {**os.environ, "CI": "false", "PHALANX_JOBS": "2", "PYTHONPATH": str(pathlib.Path(__file__).parent),
                   "TMPDIR": str(scratch(story))}
    for body, status, outcome in (("pass", 0, "ok"), ("raise Skip('why')", 77, "skipped"), ("1 / 0", 1, "FAILED"),
                                  ("os.kill(os.getpid(), signal.SIGKILL)", 1, "FAILED")):
        script.write_text(SCRIPT.format(body="    " + body))
        done = subprocess.run([sys.executable, script], env=environment, capture_output=True, text=True, check=False)
        expect(done.returncode == status and f"\n{outcome} subject" in done.stdout and "ok passes" in done.stdout, done)


@test
def the_second_tier_leaves_out_only_the_cases_of_the_first(story):
    script, listed = story.directory / "script.py", story.directory / "quick.txt"
    script.write_text(SCRIPT.format(body="    pass"))
    environment = {**os.environ, "TEST_CASES_DONE": str(listed), "PYTHONPATH": str(pathlib.Path(__file__).parent)}
    for text, expected in (("# script subject\n\nscript  passes\nother subject\n", {"subject"}),
                           ("script passes\nscript subject\n", set())):
        listed.write_text(text)
        done = subprocess.run([sys.executable, script], env=environment, capture_output=True, text=True, check=False)
        expect(done.returncode == 0 and set(re.findall(r"(?m)^ok (\w+)", done.stdout)) == expected, done)


@test
def a_planned_exit_passes(story):
    status, line = run_case(story, "server = signalled_server(story, signal.SIGKILL)\n"
                                   "server.exit_status(), server.start().kill()\n"
                                   "server.start().terminate(), server.start()")
    expect(status == 0 and line.startswith("ok"), status, line)


@test
def only_a_failed_test_keeps_its_logs_and_data(story):
    run_case(story, "story.server().start()")
    expect(not list(scratch(story).iterdir()))
    run_case(story, "story.server().start(), 1 / 0")
    (kept,) = scratch(story).iterdir()
    expect(list(kept.glob("*.log")) and list(kept.glob("data-1/*")), list(kept.iterdir()))


@test
def a_script_with_a_skipped_test_does_not_pass(story):
    expect(run_case(story, "raise Skip('no root')")[0] == 77)
    expect(run_case(story, "raise Skip('no root')", is_ci=True)[0] == 1)


@test
def a_metric_reflects_what_happened_before_it_was_read(story):
    server = story.server(TICK_MS=10).start()
    for _ in range(2):
        before = server.metric("phalanx_connections_open")
        for _ in range(5):
            server.client().get("key")
        expect(server.metric("phalanx_connections_open") >= before + 5)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""scripts/chaos.sh, a round of it: that it can succeed, that it can fail, and how it drives Fly.io."""

import os
import re
import signal
import socket
import subprocess
import time

from support import expect, main, test
from support.story import ROOT

CHAOS = str(ROOT / "scripts/chaos.sh")

# Stands in for the fly command: tells its arguments to the test, which does what they say.
FLY = """#!/usr/bin/env python3
import socket, sys
with socket.create_connection(("127.0.0.1", {port}), timeout=600) as test:
    test.sendall(" ".join(sys.argv[1:]).encode() + b"\\n")
    sys.exit(test.recv(10) != b"done")
"""


def expect_well(status, out):
    expect(status == 0, status, out)
    counts = re.search(r"1 rounds, 3 faults, 0 violations: (\d+) of (\d+) operations", out)
    expect(counts and 30 < int(counts[1]) <= int(counts[2]), out)


def run(*arguments, **environment):
    done = subprocess.run([CHAOS, *arguments], capture_output=True, text=True, timeout=600,
                          env={**os.environ, **environment})
    return done.returncode, done.stdout + done.stderr


@test
def a_round_on_this_machine(story):
    expect_well(*run("--driver", "local", "--rounds", "1", "--clients", "4", "--seed", "5"))


@test
def a_wrong_history_is_a_failure(story):
    judge = story.directory / "judge"
    judge.write_text("#!/bin/sh\ncat >/dev/null\necho 'not linear: key 0 is wrong'\nexit 1\n")
    judge.chmod(0o755)
    status, out = run("--driver", "local", "--rounds", "1", PHALANX_HISTORY=str(judge))
    expect(status == 1 and "not linear" in out and "0 violations" not in out, status, out)
    kept = re.search(r"the whole history: (/\S+)", out)
    os.unlink(kept[1])


@test
def wrong_usage_is_said(story):
    for arguments in ((), ("phalanx",), ("--driver", "boat"), ("--driver", "local", "--rounds", "0")):
        status, out = run(*arguments)
        expect(status == 2 and out, arguments, status, out)


@test
def an_app_that_cannot_be_reached_is_said_in_one_line(story):
    (story.directory / "fly").symlink_to("/bin/true")
    status, out = run("phalanx", "127.0.0.1:1", PATH=f"{story.directory}:{os.environ['PATH']}")
    expect(status == 1 and "Traceback" not in out, status, out)
    expect("no node answers at 127.0.0.1:1" in out.splitlines()[-1], out)


class Platform:
    """Does what the stand-in is told. As with flyctl, a stop returns at once, and takes effect later."""

    def __init__(self, story):
        self.story = story
        self.cluster = story.cluster(5).start()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(0.1)
        story.at_end(self.listener.close)
        self.stopping = {}  # by node: when it ends, and how
        self.actions = []
        fly = story.directory / "fly"
        fly.write_text(FLY.format(port=self.listener.getsockname()[1]))
        fly.chmod(0o755)

    def obey(self, words):
        """Whether the command succeeds."""
        if words.split() == "machine list --app phalanx".split():
            return True
        group, action, name, *app = words.split()
        expect((group, app) == ("machine", ["--app", "phalanx"]), words)
        node = self.cluster[name]
        if action != "start":
            self.stopping[node] = time.monotonic() + 2, {"stop": node.terminate, "kill": node.kill}[action]
        elif node in self.stopping or node.is_running():
            return node not in self.stopping
        else:
            node.launch()
        self.actions.append(action)
        return True

    def run_chaos(self, after_command=lambda chaos: None):
        """Returns its status and output, and expects that all machines run."""
        with open(self.story.directory / "chaos.log", "w+") as log:
            chaos = subprocess.Popen([CHAOS, "phalanx", self.cluster["a"].address, "--rounds", "1"], stdout=log,
                                     stderr=log, env={**os.environ, "PATH": f"{self.story.directory}:{os.environ['PATH']}"})
            self.story.at_end(chaos.kill)
            while chaos.poll() is None:
                for node, (due, end) in list(self.stopping.items()):
                    if time.monotonic() > due:
                        end()
                        del self.stopping[node]
                try:
                    caller, _ = self.listener.accept()
                except TimeoutError:
                    continue
                with caller:
                    caller.sendall(b"done" if self.obey(caller.recv(200).decode()) else b"failed")
                    after_command(chaos)
            log.seek(0)
            out = log.read()
        expect(not self.stopping and all(node.is_running() for node in self.cluster), "a machine stays down:", out)
        return chaos.returncode, out


@test
def machines_of_fly_are_stopped_and_started_however_the_script_ends(story):
    platform = Platform(story)
    expect_well(*platform.run_chaos())
    expect(len(platform.actions) == 6 and platform.actions.count("start") == 3, platform.actions)

    platform.actions.clear()
    status, out = platform.run_chaos(lambda chaos: platform.actions and chaos.send_signal(signal.SIGHUP))
    expect(status == 1 and platform.actions[1:] == ["start"], status, platform.actions, out)


if __name__ == "__main__":
    main()

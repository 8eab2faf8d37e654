#!/usr/bin/env python3
"""`phalanx run` in the unit that a program ships with. test/hosts/rollout_test.py has systemd and PHP-FPM."""

import signal
import socket
import sys

from support import expect, main, test
from support.hosts import Hosts
from support.shell import OK, USAGE
from support.story import wait_until

SHORT = ("-soak", "1s")

# It finishes its work at the signal in its argument, and dies of any other.
DRAINER = """import os, signal, sys
def note(*words):
    print(*words, file=open("journal", "a"), flush=True)
def drain(*_):
    note("drained", os.environ["HOST"])
    sys.exit()
signal.signal(signal.Signals["SIG" + sys.argv[1]], drain)
note("start", os.environ["HOST"], os.environ["COLOR"])
while True:
    signal.pause()
"""


@test
def it_speaks_for_the_unit_and_the_program_does_not_see_the_socket(story):
    hosts = Hosts(story)
    systemd = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    story.at_end(systemd.close)
    systemd.bind(str(story.directory / "notify"))
    systemd.settimeout(60)
    hosts.run("a", "-check", "touch checked; [ -e ready ]", "-exec-timeout", "0", soak=SHORT,
              command=("sh", "-c", "env >>variables; exec sh shop"),
              NOTIFY_SOCKET=systemd.getsockname(), WATCHDOG_USEC="400000", WATCHDOG_PID="1")
    wait_until((story.directory / "checked").exists, 60, "the first check")
    expect({systemd.recv(100) for _ in range(15)} == {b"WATCHDOG=1"}, "it is ready before its program")
    (story.directory / "ready").touch()
    wait_until(lambda: systemd.recv(100) == b"READY=1", 60, "that it is ready")
    expect(hosts.deliver("green")[0] == OK)
    expect({systemd.recv(100) for _ in range(15)} == {b"WATCHDOG=1"}, "a restart concerns the unit")
    variables = (story.directory / "variables").read_text()
    expect("COLOR=green" in variables and "NOTIFY_SOCKET" not in variables and "WATCHDOG" not in variables, variables)

    hosts.run("b", soak=SHORT, NOTIFY_SOCKET=str(story.directory / "missing")).wait_for("cannot tell systemd")
    hosts.wait_for("loaded")


@test
def the_stop_signal_reaches_the_program_also_behind_a_start_script(story):
    hosts = Hosts(story)
    (story.directory / "drainer").write_text(DRAINER)
    script = f"ulimit -c 0; '{sys.executable}' drainer $0; exit"
    for name, flag, command in (("direct", "QUIT", (sys.executable, "drainer", "QUIT")),
                                ("dash", "SIGQUIT", ("sh", "-c", script, "QUIT")),
                                ("bash", "quit", ("bash", "-c", script, "QUIT")),
                                ("apache", "WINCH", ("sh", "-c", script, "WINCH"))):
        hosts.run(name, "-stop-signal", flag, "-stop-timeout", "0", command=command, soak=SHORT)
    names = sorted(hosts)

    def drained():
        return sorted(words[1] for words in hosts.journal() if words[0] == "drained")

    hosts.wait_for_start("blue", count=len(names))
    hosts.wait_for("loaded")
    expect(hosts.deliver("green")[0] == OK and drained() == names, hosts.journal())
    hosts.wait_for_start("green", count=len(names))

    story.say("the unit stops `run` with SIGTERM, and an image with its own stop signal")
    hosts["direct"].send_signal(signal.SIGQUIT)
    expect(hosts.pop("direct").wait(60) == 0)
    for name in [*hosts]:
        hosts.stop(name)
    expect(drained() == sorted(2 * names), hosts.journal())
    for flag in "KILL", "3", "SIG", "":
        hosts.sh.fails(USAGE, "run", "shop/prod", "-stop-signal", flag, "--", "true", says=["QUIT"])


@test
def a_program_that_handles_the_stop_signal_stops_its_own_children(story):
    hosts = Hosts(story)
    (story.directory / "drainer").write_text(DRAINER)
    master = f"""trap 'sleep 1; echo master >>journal; kill -USR1 $!; wait; exit' USR1
    '{sys.executable}' drainer USR1 & wait"""
    hosts.run("a", "-stop-signal", "USR1", command=("sh", "-c", master), soak=SHORT)
    hosts.wait_for_start("blue")
    hosts.stop("a")
    expect(hosts.journal()[1:] == [["master"], ["drained", "a"]], hosts.journal())


@test
def a_stop_timeout_of_0_is_no_limit(story):
    hosts = Hosts(story)
    program = "trap 'sleep 1; echo finished >>journal; exit' TERM; echo start a $COLOR >>journal; sleep 1000 & wait"
    hosts.run("a", "-stop-timeout", "0", command=("sh", "-c", program), soak=SHORT)
    hosts.wait_for("loaded")
    expect(hosts.deliver("green")[0] == OK and hosts.journal()[1] == ["finished"], hosts.journal())
    expect("killed" not in hosts.reports()["a"], hosts.reports())


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The CLI as the first process of a container, where Kubernetes' `command:` puts it."""
import os
import pathlib
import pty
import select
import signal
import subprocess
import sys
import termios

from support import Skip, expect, main, test
from support.pages import DIE_WITH_US
from support.shell import Shell
from support.story import CLI, patient, require, wait_until

CONTAINER = ["unshare", "--pid", "--mount-proc", "--kill-child"]

# Like nginx's binary upgrade, the reload stops the old daemon and waits until its process is gone.
RELOAD = """old=$(cat daemon.pid 2>/dev/null)
if [ -n "$old" ]; then kill $old; while kill -0 $old 2>/dev/null; do sleep 0.02; done; fi
setsid sleep 1000 >/dev/null 2>&1 &
echo $! >daemon.pid; cat files/version >>reloads"""

# Reads a line, and then prints each signal that it gets.
COUNTER = """
import signal, sys
signals = [signal.SIGINT, signal.SIGTERM]
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
print("ready", flush=True)
print("read", sys.stdin.readline().strip(), flush=True)
while True:
    print("got", signal.Signals(signal.sigwait(signals)).name, flush=True)
""".strip()


def children(pid):
    return [int(child) for path in pathlib.Path(f"/proc/{pid}/task").glob("*/children")
            for child in path.read_text().split()]


class Container(subprocess.Popen):
    """Its output goes to a terminal. With `has_tty`, that is its controlling terminal, as with `docker run -it`."""

    def __init__(self, story, address, *words, has_tty=False):
        require("unshare")
        if subprocess.run([*CONTAINER, "true"], capture_output=True, check=False).returncode != 0:
            raise Skip("namespaces are not permitted")
        self.terminal, device = pty.openpty()
        self.shown = b""
        super().__init__([*DIE_WITH_US, *CONTAINER, *["setsid", "--ctty"] * has_tty, CLI, *words], stdin=device,
                         stdout=device, stderr=device, cwd=story.directory, start_new_session=True,
                         env={**os.environ, "PHALANX_ADDR": address})
        os.close(device)
        story.at_end(lambda: (self.kill(), self.wait(), self.hang_up()))

    @property
    def first(self):
        return children(self.pid)[0]

    def hang_up(self):
        if self.terminal is not None:
            os.close(self.terminal)
        self.terminal = None

    def enter(self, keys, wanted):
        start = len(self.shown)
        os.write(self.terminal, keys.encode())
        while wanted.encode() not in self.shown[start:]:
            expect(select.select([self.terminal], [], [], patient(30))[0], wanted, "is not in", self.shown)
            self.shown += os.read(self.terminal, 4096)

    def status(self):
        wait_until(lambda: self.poll() is not None, 20, f"that {self.args} exits")
        return self.returncode


@test
def it_reaps_the_daemons_of_reloads(story):
    sh = Shell(story.server().start().address)
    reloads = story.directory / "reloads"
    reloads.touch()
    sh.ok("put", "config/version", "0")
    mirror = Container(story, sh.address, "mirror", "config/", "files", "-exec", RELOAD)
    for version in range(4):
        wait_until(lambda wanted=str(version): reloads.read_text().endswith(wanted), 20, f"reload {version}")
        if version < 3:
            sh.ok("put", "config/version", str(version + 1))
    states = [pathlib.Path(f"/proc/{pid}/status").read_text() for pid in children(mirror.first)]
    expect(not any("zombie" in state for state in states), states)
    os.kill(mirror.first, signal.SIGTERM)
    expect(mirror.status() == 128 + signal.SIGTERM)


@test
def sigterm_ends_each_command_and_releases_what_it_holds(story):
    sh = Shell(story.server().start().address)
    sh.ok("put", "key", "value")
    job = ("--", "sh", "-c", "trap 'exit 7' TERM; echo value; while sleep 0.1; do :; done")
    for words, status in ((("watch", "key", "-from", "1"), 143), (("lock", "held", "-ttl", "1h", *job), 7),
                          (("register", "held/me", "x", "-ttl", "1h", *job), 7)):
        container = Container(story, sh.address, *words)
        container.enter("", "value")
        os.kill(container.first, signal.SIGTERM)
        expect(container.status() == status, words, container.returncode)
        expect(not sh.ok("scan", "-prefix", "held/"), words)
    expect(Container(story, sh.address, "get", "missing").status() == 3)


@test
def the_stop_signal_of_an_image_ends_a_job_or_a_waiter(story):
    """Those of httpd, HAProxy and systemd. The first may be a resize, so a waiter stays."""
    sh = Shell(story.server().start().address)
    for number in (signal.SIGWINCH, signal.SIGUSR1, signal.SIGRTMIN + 3):
        job = ("--", "sh", "-c", f"trap 'exit 7' {number:d}; echo started; while sleep 0.1; do :; done")
        holder = Container(story, sh.address, "lock", "held", "-ttl", "1h", *job)
        holder.enter("", "started")
        if number != signal.SIGWINCH:
            waiter = Container(story, sh.address, "lock", "held", "-ttl", "1h", *job)
            waiter.enter("", "waiting")
            os.kill(waiter.first, number)
            expect(waiter.status() == 128 + number, number, waiter.returncode)
        os.kill(holder.first, number)
        expect(holder.status() == 7, number, holder.returncode)
        expect(not sh.ok("scan", "-prefix", "held/"), number)


@test
def a_resized_terminal_ends_neither_a_waiter_nor_background_work(story):
    sh = Shell(story.server().start().address)
    job = ("--", "sh", "-c", "(read line </dev/tty; echo finished) &")
    holder = Container(story, sh.address, "lock", "held", "-ttl", "30s", *job, has_tty=True)
    holder.enter("", "waiting for the processes")  # by the next renewal
    waiter = Container(story, sh.address, "lock", "held", "-ttl", "1h", "--", "true", has_tty=True)
    waiter.enter("", "waiting")
    for container in (holder, waiter):
        termios.tcsetwinsize(container.terminal, (30, 100))
        os.kill(container.first, signal.SIGWINCH)  # `docker run` also forwards the one that it gets
    expect(len(sh.ok("scan", "-prefix", "held/").splitlines()) == 2)
    holder.enter("\n", "finished")
    expect(holder.status() == waiter.status() == 0, holder.returncode, waiter.returncode)


@test
def a_terminal_reaches_the_job_with_each_key_once(story):
    sh = Shell(story.server().start().address)
    lock = Container(story, sh.address, "lock", "held", "-ttl", "1h", "--", sys.executable, "-c", COUNTER,
                     has_tty=True)
    lock.enter("", "ready")
    lock.enter("line\n", "read line")
    for _ in range(3):
        lock.enter("\x03", "got SIGINT")
        os.kill(lock.first, signal.SIGTERM)  # a relayed SIGINT would arrive before this signal
        lock.enter("", "got SIGTERM")
    expect(lock.shown.count(b"got SIGINT") == lock.shown.count(b"got SIGTERM") == 3, lock.shown)
    lock.hang_up()
    expect(lock.status() == 128 + signal.SIGHUP and not sh.ok("scan", "-prefix", "held/"), lock.returncode)

    watch = Container(story, sh.address, "watch", "held/", "-prefix", "-from", "1", has_tty=True)
    watch.enter("", "held/")
    os.write(watch.terminal, b"\x03")
    expect(watch.status() == 128 + signal.SIGINT)


if __name__ == "__main__":
    main()

"""The documentation as a test: the blocks of a page run in order, as a reader would do it.

    ```console            commands after "$ ", and what they print; "..." stands for anything, on
                          a line of its own for any lines
    ```console grpcurl    likewise, where the program grpcurl is at hand
    ```sh run             runs as a whole; what it starts in the background goes on until the end
    ```sh server          a server, as in another terminal, which runs until the end
    ```sh check           settings and `phalanx-server`: it accepts them, and is not started
    ```python hello.py    is saved under that name; so are others with a name

A page that links to the manual's example node gets that node first.

Other blocks are not run with their page. A test may set the scene for one of them, and find it by
the word after its language, as in ```text rollback. All commands of a page run in one shell, in a
directory of their own. The ports 900x, 910x, 808x and 818x are replaced by free ones, and
set back in what is printed."""

import os
import pathlib
import random
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

from support.die_with_parent import DIE_WITH_THE_TEST as DIE_WITH_US
from support.story import CLI, ROOT, SANITIZERS, SERVER, expect, wait_until

PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
PYTHON = sys.executable
FENCE = re.compile(r"^```(\S*) ?(.*)\n((?:.*\n)*?)^```$", re.MULTILINE)
RUNS = re.compile(r"^```(console|sh (run|server|check))", re.MULTILINE)

INDEX = ROOT / "docs/README.md"
EXAMPLE_NODE = "README.md#the-example-node)"

# All but the last digit of the ports that the pages use.
TENS = ("900", "910", "808", "818")

# They tell of an instant ago.
LAGS = re.compile(r"phalanx (status|members)\b")

# They print a line and then go on running, as in a terminal of their own.
STAYS = re.compile(r"phalanx dashboard\b")

# What a shell says of a job that was killed.
KILLED = re.compile(r"bash: line \d+: +\d+ Killed .*\n")

# What it says after each command. It may say only then that a job was killed.
ENDED = re.compile(rb"\n-- status (\d+) --\n(.*\n)*$")

COMMAND_S = 120


def blocks(page):
    """(language, word after it, text) of each."""
    return FENCE.findall(page.read_text())


def steps_of(text):
    """(command, what it prints) of each step of a console block."""
    steps = re.findall(r"^\$ (.*\n)((?:(?!\$ ).*\n)*)", text, re.MULTILINE)
    expect(steps and text.startswith("$ "), "a block without a command:", text)
    return steps


def has_commands(page):
    """The index only starts the example node, for the other pages."""
    return page != INDEX and RUNS.search(page.read_text())


def matches(wanted, got):
    pattern = "".join(r"(?:.*\n)*" if line == "..." else
                      ".*".join(re.escape(part) for part in line.split("...")) + r"\n"
                      for line in wanted.rstrip("\n").split("\n"))
    return re.fullmatch(pattern, got.rstrip("\n") + "\n")


class Tens:
    """Ten free ports, by all but the last digit. They lie below those that the kernel hands out, and
    a name in its memory keeps other tests away from them."""

    def __init__(self):
        while True:
            self.digits = str(random.SystemRandom().randrange(1100, 3200))
            self._name = socket.socket(socket.AF_UNIX)
            try:
                self._name.bind(f"\0phalanx-test-ports-{self.digits}")
                for last in "0123456789":
                    socket.create_server(("127.0.0.1", int(self.digits + last))).close()
                return
            except OSError:
                self._name.close()

    def end(self):
        self._name.close()


class Session:
    """What the pages need of the repository, in a directory of its own, and a shell there.
    `programs`: where to find clients, by their block's word; None: leave it out."""

    def __init__(self, story, programs=(), environment=()):
        self.story = story
        self.programs = dict(programs)
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="clone-", dir=story.directory))
        self.clone()
        self.tens = {ten: Tens() for ten in TENS}
        for tens in self.tens.values():
            story.at_end(tens.end)
        # A folder such as /usr/bin would also replace the other programs.
        folders = [os.path.dirname(program) for program in self.programs.values()
                   if program and shutil.which(os.path.basename(program)) != str(program)]
        self.environment = {
            "HOME": str(self.directory), "LC_ALL": "C.UTF-8",
            "BCRYPT_COST": "4",  # passwords are hashed at a low priority, and the commands have default timeouts
            "PATH": ":".join([str(self.directory / "build/bin"), *folders, os.environ["PATH"]]),
            "PHALANX_ADDR": self.here("127.0.0.1:9000"), **SANITIZERS, **dict(environment)}
        self.shell = None

    def clone(self):
        """A server that is started here ends with whoever started it."""
        (self.directory / "build/bin").mkdir(parents=True)
        (self.directory / "build/bin/phalanx").symlink_to(os.path.abspath(CLI))
        server = self.directory / "build/bin/phalanx-server"
        server.write_text(f'#!/bin/sh\nexec {" ".join(DIE_WITH_US)} {shlex.quote(os.path.abspath(SERVER))} "$@"\n')
        server.chmod(0o755)
        (self.directory / "build/bin/phalanx-etcd").symlink_to(ROOT / "cmd/phalanx-etcd")
        for folder in ("proto", "scripts"):
            (self.directory / folder).mkdir()
        for api in ("phalanx", "etcd"):
            (self.directory / "proto" / api).symlink_to(ROOT / "proto" / api)
        for script in (ROOT / "scripts").glob("*.sh"):  # copied, as they look for their own place
            copy = self.directory / "scripts" / script.name
            copy.write_bytes(script.read_bytes())
            copy.chmod(0o755)

    def here(self, text):
        """With this session's ports."""
        return re.sub(rf"(?<=:)({'|'.join(TENS)})(?=\d\b|\$)", lambda ten: self.tens[ten[0]].digits, text)

    def as_printed(self, text):
        """With the pages' ports."""
        for printed, ten in self.tens.items():
            text = re.sub(rf"(?<=:){ten.digits}(?=\d\b)", printed, text)
        return text

    # ---- Blocks

    def run(self, page):
        """All blocks of a page."""
        if EXAMPLE_NODE in page.read_text():
            self.run(INDEX)
        for language, word, text in blocks(page):
            if language == "console" and self.is_at_hand(word):
                self.run_console(text)
            elif (language, word) == ("sh", "run"):
                self.run_block(text)
            elif (language, word) == ("sh", "server"):
                self.start_server(text)
            elif (language, word) == ("sh", "check"):
                self.run_block(text.rstrip("\n") + " --check-config >/dev/null\n")
            elif re.fullmatch(r"\w+\.[a-z]+", word):
                (self.directory / word).write_text(self.here(text))

    def is_at_hand(self, word):
        if word and not self.programs.get(word):
            self.story.say(f"skipped the commands that need {word}")
            return False
        return True

    def start_server(self, text):
        """It is given the time that it needs; the page's next command waits for it."""
        log = self.directory / "server.log"
        with open(log, "wb") as output:
            server = subprocess.Popen(
                [*DIE_WITH_US, "bash", "-c", "exec env " + self.here(text)],
                cwd=self.directory, env=self.environment, stdin=subprocess.DEVNULL, stdout=output,
                stderr=output)

        def end():
            server.send_signal(signal.SIGTERM)
            status = server.wait(timeout=COMMAND_S)
            expect(status == 0, "the server ended with", status, log.read_text())

        self.story.at_end(end)
        wait_until(lambda: " msg=serving " in log.read_text() or server.poll() is not None,
                   COMMAND_S, "that the server listens")
        expect(server.poll() is None, "the server ended:", log.read_text())

    def run_block(self, text):
        status, output = self.command(text)
        expect(status == 0, text, "ended with", status, output)

    def run_console(self, text):
        for command, wanted in steps_of(text):
            self.run_step(command, wanted)

    def run_step(self, command, wanted):
        end = time.monotonic() + COMMAND_S
        if STAYS.match(command):
            command = f"{command.strip()} >stays.log 2>&1 & until [ -s stays.log ]; do sleep 0.05; done; cat stays.log\n"
        while True:
            _, output = self.command(command)
            got = self.as_printed(output)
            if matches(wanted, got):
                return
            may_change = LAGS.match(command) and time.monotonic() < end
            expect(may_change, f"$ {command}wanted:\n{wanted}got:\n{got}{self.logs()}")
            time.sleep(0.1)

    def logs(self):
        """The last lines of each node's."""
        return "\n".join(f"---- {log.name}\n" + "\n".join(log.read_text().splitlines()[-15:])
                         for log in sorted(self.directory.glob("*.log")))

    # ---- The shell

    def command(self, text):
        """In the one shell, whose working directory and variables last: (status, what it prints)."""
        if self.shell is None:
            self.start_shell()
        self.shell.stdin.write(self.here(text).encode() + b"printf '\\n-- status %s --\\n' $?\n")
        self.shell.stdin.flush()
        output = b""
        end = time.monotonic() + COMMAND_S
        while not (mark := ENDED.search(output)):
            expect(time.monotonic() < end, f"$ {text}: no end after {COMMAND_S} s; it said", output)
            expect(self.shell.poll() is None, "the shell ended:", output)
            output += self.shell.stdout.read() or b""
            time.sleep(0.005)
        said = output[:mark.start()].decode(errors="replace")
        return int(mark[1]), KILLED.sub("", said)

    def start_shell(self):
        self.shell = subprocess.Popen([*DIE_WITH_US, "bash", "--norc"], cwd=self.directory,
                                      env=self.environment, stdin=subprocess.PIPE,
                                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        os.set_blocking(self.shell.stdout.fileno(), False)
        self.story.at_end(self.end_shell)

    def end_shell(self):
        """With everything that it started in the background."""
        try:
            if self.shell.poll() is None:
                self.command("kill $(jobs -p) 2>/dev/null; wait\n")
        finally:
            self.shell.stdin.close()
            self.shell.kill()
            self.shell.wait()
            self.shell.stdout.close()

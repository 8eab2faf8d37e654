"""The clients of docs/examples, built and run as their headers say."""

import fcntl
import functools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from support.die_with_parent import DIE_WITH_THE_TEST
from support.go import go_environment
from support.story import ROOT, Skip, expect, patient, require

SOURCES = {"python": "client.py", "go": "main.go", "node": "client.js"}
BUILD_S = 1400  # a first build compiles gRPC for Go


def tools_for(language, folder):
    """The environment to build and run in. The pinned modules take the place of `npm install`."""
    if language == "go":
        return {**go_environment(), "GOBIN": str(folder), "PATH": f"{folder}:{go_environment()['PATH']}"}
    if language == "python":
        return {**os.environ, "PATH": f"{os.path.dirname(sys.executable)}:{os.environ['PATH']}"}
    require("node")
    modules = subprocess.run([ROOT / "test/foreign/tools.sh", "npm"], capture_output=True, text=True, check=False)
    if modules.returncode != 0:
        raise Skip(f"the modules for Node.js cannot be fetched: {modules.stderr[-300:]}")
    return {**os.environ, "NODE_PATH": modules.stdout.strip()}


class Example:
    """A copy of one example. `write_command` and `watch_command` are the last two commands of its header."""

    def __init__(self, language):
        self.language = language
        self._temporary = tempfile.TemporaryDirectory(prefix="phalanx-example-")
        self.folder = pathlib.Path(self._temporary.name)
        shutil.copytree(ROOT / "docs/examples" / language, self.folder, dirs_exist_ok=True)
        (self.folder / "proto").symlink_to(ROOT / "proto")
        self.environment = tools_for(language, self.folder)
        header = (self.folder / SOURCES[language]).read_text().partition("PHALANX_ADDR")[0]
        commands = re.findall(r"^(?://\t|//   |    )(.*)$", header.replace("\\\\", "\\"), re.MULTILINE)
        *build_commands, self.write_command, self.watch_command = commands
        for command in build_commands:
            if not command.startswith("npm install"):
                self.run(command)

    def run(self, command, **environment):
        """Returns what a shell command prints in the example's folder."""
        done = subprocess.run(["sh", "-c", command], cwd=self.folder, env={**self.environment, **environment},
                              capture_output=True, text=True, timeout=BUILD_S, check=False)
        expect(done.returncode == 0, done)
        return done.stdout


@functools.cache
def examples():
    """Scripts take turns to build, so that only the first one compiles gRPC."""
    require("protoc")
    with open(__file__) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return {language: Example(language) for language in SOURCES}


class Program:
    """A running example, with its output in files. It is killed at the story's end."""

    def __init__(self, story, example, command, environment):
        self.language = example.language
        self._folder = pathlib.Path(tempfile.mkdtemp(dir=story.directory))
        with open(self._folder / "out", "wb") as out, open(self._folder / "err", "wb") as err:
            self.process = subprocess.Popen([*DIE_WITH_THE_TEST, *command.split()], cwd=example.folder, bufsize=0,
                                            env={**example.environment, **environment}, stdin=subprocess.PIPE,
                                            stdout=out, stderr=err)
        story.at_end(self._end)

    def lines(self):
        """The complete lines that it has printed. It must still be running."""
        expect(self.process.poll() is None, "an example has exited:", self)
        return (self._folder / "out").read_text().split("\n")[:-1]

    def lines_before_failure(self, message):
        expect(self.process.wait(patient(60)) != 0 and message in self.errors(), self)
        return (self._folder / "out").read_text().splitlines()

    def errors(self):
        return (self._folder / "err").read_text()

    def __repr__(self):
        return f"{self.language} {self.process.args[-2:]}: {self.errors()[-1500:]}"

    def _end(self):
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()


class Watcher(Program):
    """It watches the prefix app/."""

    def __init__(self, story, example, environment):
        super().__init__(story, example, example.watch_command, environment)


class Writer(Program):
    def __init__(self, story, example, environment):
        super().__init__(story, example, example.write_command.partition("| ")[2], environment)
        self.commands = []

    def send(self, command):
        self.commands.append(command)
        self.process.stdin.write(command.encode() + b"\n")

    def is_idle(self):
        return len(self.lines()) == len(self.commands)

    def acknowledged(self):
        """(revision, command) of each command that it has finished."""
        lines = self.lines()
        return [(int(line.split()[1]), command) for line, command in zip(lines, self.commands, strict=False)]

"""Commands that keep running beside a test."""

import os
import pathlib
import subprocess
import tempfile

from support.pages import DIE_WITH_US
from support.story import CLI, wait_until


class Background(subprocess.Popen):
    """The CLI, in the story's directory, with its output in a file. It is killed at the story's end."""

    def __init__(self, story, address, *words, program=CLI, **environment):
        with tempfile.NamedTemporaryFile(dir=story.directory, delete=False) as log:
            self.path = pathlib.Path(log.name)
            super().__init__([*DIE_WITH_US, program, *map(str, words)], cwd=story.directory, stdin=subprocess.DEVNULL,
                             stdout=log, stderr=log, env={**os.environ, "PHALANX_ADDR": address, **environment})
        story.at_end(lambda: (self.kill(), self.wait()))

    def output(self):
        return self.path.read_text(errors="replace")

    def wait_for(self, text):
        wait_until(lambda: text in self.output(), 30, f"{text!r} from {self.args}")
        return self


def connections_of(command):
    """The local and the remote address of each of its connections."""
    lines = subprocess.check_output(["ss", "-Htnp", "state", "established"], text=True).splitlines()
    return [tuple(line.split()[2:4]) for line in lines if f"pid={command.pid}," in line]


def servers_of(command):
    """The server's address for each of its connections. gRPC may map IPv4 to IPv6."""
    return ["127.0.0.1:" + remote.rpartition(":")[2] for _, remote in connections_of(command)]

"""A program on a pseudo-terminal, as a person runs it."""

import fcntl
import os
import pathlib
import pty
import select
import struct
import subprocess
import termios

from support.story import CLI, SANITIZERS, wait_until


def environment_of(story, **variables):
    """`phalanx` is the program under test, and the user has no settings."""
    for folder in "home", "tmp":
        (story.directory / folder).mkdir(exist_ok=True)
    return {"PATH": f"{pathlib.Path(CLI).parent}:{os.environ['PATH']}", "HOME": str(story.directory / "home"),
            "TMPDIR": str(story.directory / "tmp"), "TERM": "xterm", "LC_ALL": "C.UTF-8", **SANITIZERS, **variables}


class Terminal:
    def __init__(self, story, *command, **variables):
        self.fd, inner = pty.openpty()
        fcntl.ioctl(inner, termios.TIOCSWINSZ, struct.pack("4H", 50, 200, 0, 0))
        # By a command, as in DIE_WITH_THE_TEST: gRPC's fork handlers can hang.
        self.process = subprocess.Popen(["setsid", "--ctty", *command], stdin=inner, stdout=inner, stderr=inner,
                                        env=environment_of(story, **variables), cwd=story.directory)
        os.close(inner)
        self.shown = b""
        story.at_end(self.end)

    def type(self, keys):
        os.write(self.fd, keys if isinstance(keys, bytes) else keys.encode())

    def read(self):
        """All that the screen has shown so far."""
        try:
            while self.fd is not None and select.select([self.fd], [], [], 0)[0] and (more := os.read(self.fd, 65536)):
                self.shown += more
        except OSError:  # the program has exited
            pass
        return self.shown

    def wait_until(self, condition, what):
        try:
            return wait_until(lambda: self.read() is not None and condition(), 20, what)
        except AssertionError as error:
            raise AssertionError(f"{error}; the screen ends with {self.shown[-1000:]}") from None

    def wait_for(self, text):
        self.wait_until(lambda: text.encode() in self.shown, repr(text))

    def finish(self):
        """The exit status, and the screen's text."""
        self.wait_until(lambda: self.process.poll() is not None, "the exit")
        return self.process.returncode, self.read().decode(errors="replace").replace("\r\n", "\n")

    def hang_up(self):
        if self.fd is not None:
            os.close(self.fd)
        self.fd = None

    def end(self):
        self.hang_up()
        self.process.kill()
        self.process.wait()

"""An operator who undoes deletes."""

import json
import os
import shlex
import subprocess

from support.shell import OK, Shell, run
from support.story import CLI, expect


class Operator(Shell):
    """Has a temporary directory of its own, where the saved values are."""

    def __init__(self, story, server, **environment):
        super().__init__(server.address)
        self.saved = story.directory / "tmp"
        self.saved.mkdir(exist_ok=True)
        self.environment = {"PHALANX_ADDR": server.address, "TMPDIR": str(self.saved), **environment}

    def __call__(self, *arguments, stdin=b""):
        patience = () if "-timeout" in arguments else ("-timeout", "60s")
        return run(*arguments, *patience, stdin=stdin, **self.environment)

    def fill(self, keys):
        self.ok("import", stdin="".join(f"{key}\t{value}\n" for key, value in keys.items()).encode())

    def keys(self):
        return dict(line.split("\t") for line in self.ok("scan").decode().splitlines())

    def deletes(self, prefix, *flags):
        status, out, err = self("undo", prefix, "-o", "json", *flags)
        expect(status == OK, err)
        return json.loads(out)["deletes"]

    def undo(self, listed):
        return self.json(*words_of(listed), "-yes")

    def compact(self):
        self("compact", str(self.json("put", "elsewhere", "1")["revision"]))  # a full store may be faster
        self.ok("delete", "elsewhere")

    def recipe(self, time, *import_flags):
        """The pipeline's status is that of the import."""
        cli = shlex.quote(CLI)
        line = f"{cli} export -prefix app/ -before {time} -timeout 60s | {cli} import {' '.join(import_flags)}"
        done = subprocess.run(line, shell=True, capture_output=True, text=True, check=False,
                              env={**os.environ, **self.environment})
        return done.returncode, done.stderr

    def deleted_at(self, key):
        return self.ok("history", key, "-origin").decode().splitlines()[-1].split("\t")[1]


def words_of(listed):
    return shlex.split(listed["command"])[1:]

"""Memory cgroups below this process's own, of version 1 or 2."""

import functools
import os
from pathlib import Path

ROOT = Path("/sys/fs/cgroup")


@functools.cache
def _parent():
    """This process's memory cgroup, and whether it is of version 2."""
    lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    paths = {name: path.lstrip("/") for _, names, path in lines for name in names.split(",")}
    if "memory" in paths:
        return ROOT / "memory" / paths["memory"], False
    parent = ROOT / paths[""]
    if "memory" not in (parent / "cgroup.subtree_control").read_text().split():
        _delegate(parent)
    return parent, True


def _delegate(parent):
    """In version 2, only a cgroup without processes can limit its children."""
    if (parent / "cgroup.procs").read_text().split() != [str(os.getpid())]:
        raise SystemExit("this test needs a cgroup of its own: "
                         "make large-entries UNDER='systemd-run --scope -p Delegate=yes'")
    (parent / "test").mkdir()
    (parent / "test" / "cgroup.procs").write_text(str(os.getpid()))
    (parent / "cgroup.subtree_control").write_text("+memory")


class Cgroup:
    """Limits memory, page cache included, and allows no swap. `under` runs a command in it."""

    def __init__(self, name, limit_bytes):
        parent, self.is_v2 = _parent()
        self.path = parent / f"phalanx-{os.getpid()}-{name}"
        self.path.mkdir()
        limit = self.path / ("memory.max" if self.is_v2 else "memory.limit_in_bytes")
        limit.write_text(str(limit_bytes))
        swap = self.path / ("memory.swap.max" if self.is_v2 else "memory.swappiness")
        if swap.exists():
            swap.write_text("0")
        self.under = ("sh", "-c", 'echo $$ >"$0" && exec "$@"', str(self.path / "cgroup.procs"))

    def _read(self, file, name):
        return int(dict(line.split() for line in (self.path / file).read_text().splitlines())[name])

    def anonymous_bytes(self):
        return self._read("memory.stat", "anon" if self.is_v2 else "rss")

    def oom_kills(self):
        return self._read("memory.events" if self.is_v2 else "memory.oom_control", "oom_kill")

    def remove(self):
        self.path.rmdir()

"""Memory and CPU cgroups below this process's own, of version 1 or 2."""

import functools
import os
from pathlib import Path

ROOT = Path("/sys/fs/cgroup")


@functools.cache
def _first_paths():
    """This process's cgroups by controller, before _delegate() moves it."""
    lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    return {name: path.lstrip("/") for _, names, path in lines for name in names.split(",")}


def _parent(controller):
    """This process's cgroup, and whether it is of version 2."""
    paths = _first_paths()
    if controller in paths:
        return ROOT / controller / paths[controller], False
    parent = ROOT / paths[""]
    if controller not in (parent / "cgroup.subtree_control").read_text().split():
        _delegate(parent)
        (parent / "cgroup.subtree_control").write_text(f"+{controller}")
    return parent, True


@functools.cache
def _delegate(parent):
    """In version 2, only a cgroup without processes can limit its children."""
    if (parent / "cgroup.procs").read_text().split() != [str(os.getpid())]:
        raise SystemExit("this test needs a cgroup of its own: "
                         "make large-entries UNDER='systemd-run --scope -p Delegate=yes'")
    (parent / "test").mkdir()
    (parent / "test" / "cgroup.procs").write_text(str(os.getpid()))


class Cgroup:
    """Limits memory, page cache included, and allows no swap. `under` runs a command in it."""

    def __init__(self, name, limit_bytes):
        parent, self.is_v2 = _parent("memory")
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


class CpuCgroup(Cgroup):
    """Also limits the CPU. Beside other work on the machine, it has the weight of `weight` processes."""

    PERIOD_US = 80_000

    def __init__(self, name, limit_bytes, weight):
        super().__init__(name, limit_bytes)
        self.cpu_path = _parent("cpu")[0] / self.path.name
        self.cpu_path.mkdir(exist_ok=self.is_v2)
        self.under += (*self.under[:-1], str(self.cpu_path / "cgroup.procs"))
        if self.is_v2:
            (self.cpu_path / "cpu.weight").write_text(str(100 * weight))
        else:
            (self.cpu_path / "cpu.shares").write_text(str(1024 * weight))

    def throttle(self, cores):
        quota_us = round(cores * self.PERIOD_US)
        if self.is_v2:
            (self.cpu_path / "cpu.max").write_text(f"{quota_us} {self.PERIOD_US}")
        else:
            (self.cpu_path / "cpu.cfs_period_us").write_text(str(self.PERIOD_US))
            (self.cpu_path / "cpu.cfs_quota_us").write_text(str(quota_us))

    def pids(self):
        return [int(pid) for pid in (self.path / "cgroup.procs").read_text().split()]

    def remove(self):
        super().remove()
        if not self.is_v2:
            self.cpu_path.rmdir()

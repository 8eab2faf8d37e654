"""CPU limits, as Kubernetes and shared virtual machines set them."""

import os
import pathlib

from support import Skip

PERIOD_US = 80000


def new_cgroup(story, name, quota_us):
    """Returns a cgroup without a limit of its own, whose parent has the quota."""
    version_1 = pathlib.Path("/sys/fs/cgroup/cpu")
    parent = (version_1 if version_1.is_dir() else version_1.parent) / f"phalanx-test-{os.getpid()}-{name}"
    try:
        for folder in (parent, parent / "node"):
            folder.mkdir()
            story.at_end(folder.rmdir)
        if version_1.is_dir():
            (parent / "cpu.cfs_period_us").write_text(str(PERIOD_US))
            (parent / "cpu.cfs_quota_us").write_text(str(quota_us))
        else:
            (parent / "cpu.max").write_text(f"{quota_us} {PERIOD_US}")
    except OSError as error:
        raise Skip(f"cannot limit the CPU with a cgroup: {error}") from error
    return parent / "node"

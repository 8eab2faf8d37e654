"""The full-disk, crash, defragmentation and restore tests, on XFS and on btrfs. The pattern TESTS selects scripts."""

import os
import re
import signal
import subprocess
import sys

from support import expect, main, test
from support.story import ROOT

SCRIPTS = ("disk_full", "cluster_disk", "powercut", "crash", "defragment", "restore", "recover", "ownership")


def run_scripts(story, file_system):
    """A test keeps its data on a disk of its own, or else in TMPDIR."""
    signal.alarm(0)  # each script has its own time limit
    os.environ["PHALANX_FILE_SYSTEM"] = file_system
    story.directory.chmod(0o755)
    environment = {**os.environ, "TMPDIR": str(story.disk(megabytes=8000).path)}
    chosen = [name for name in SCRIPTS if re.search(os.environ.get("TESTS", ""), name)]
    expect(chosen, "TESTS selects none of", SCRIPTS)
    failed = [name for name in chosen if subprocess.run(
        [sys.executable, ROOT / f"test/integration/{name}_test.py"], env=environment, check=False).returncode != 0]
    expect(not failed, "failed on", file_system, failed)


@test
def on_xfs(story):
    run_scripts(story, "xfs")


@test
def on_btrfs(story):
    run_scripts(story, "btrfs")


if __name__ == "__main__":
    main()

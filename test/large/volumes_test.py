#!/usr/bin/env python3
"""With default settings and a backup, a volume holds the share of live data that docs/reference/sizing.md states.

Random overwrites must not fail, and must leave the space that each kind of repair needs. The volumes have
as much free space as those of Fly.io. PHALANX_LIVE_PERCENT tries another share."""

import os
import pathlib
import signal
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

from support import bulk, main, test
from support.backup import Archive
from support.overwrites import copies
from support.story import TIME_LIMIT_S, wait_until
from support.volumes import PATIENCE_S, Volumes

LIVE_PERCENT = float(os.environ.get("PHALANX_LIVE_PERCENT", "12.5"))

# A busy machine can stall a node for longer than a request waits. A write that lacks space fails with another error.
TIMEOUTS_MAX = 40

# The size of a value, and what it takes in a defragmented state. Small values leave gaps in pages.
SMALL = (1000, 1420)
LARGE = (16000, 16500)


def has_repair_space(node):
    return "\nphalanx_disk_copy_missing_bytes 0\n" in node.http("/metrics")[1]


def overwrite_and_repair(story, megabytes, live_percent, sizes):
    """Overwrites about two thirds of the volume's size, which is more than five times the live data. The history
    reaches its limit in the second round."""
    value_bytes, stored_bytes = sizes
    volumes = Volumes(story, [megabytes] * 3, **Archive(story).settings)
    volumes.timeouts_left = TIMEOUTS_MAX
    volumes.fill(int(megabytes * bulk.MIB * live_percent / 100 / stored_bytes), value_bytes)
    for _ in range(4):
        signal.alarm(TIME_LIMIT_S)  # for each part, not for all cases together
        volumes.overwrite(megabytes // 8)
        story.say("percent used, defragmentations, and failed ones:",
                  [(volumes.used_percent(node), copies(node), node.log(everything=True).count("defragmentation failed"))
                   for node in volumes.cluster])
    signal.alarm(TIME_LIMIT_S)
    follower = volumes.follower()
    volumes.leave_behind(follower, 64)
    follower.launch()
    volumes.overwrite(megabytes // 8)
    volumes.expect_return(follower)
    wait_until(lambda: all(map(has_repair_space, volumes.cluster)), PATIENCE_S, "space for a second copy")
    signal.alarm(TIME_LIMIT_S)
    volumes.expect_repairs_in_place()


@test
def small_values_on_1_gb(story):
    overwrite_and_repair(story, 1024, LIVE_PERCENT, SMALL)


@test
def large_values_on_1_gb(story):
    overwrite_and_repair(story, 1024, LIVE_PERCENT, LARGE)


@test
def large_values_on_3_gb(story):
    overwrite_and_repair(story, 3072, LIVE_PERCENT, LARGE)


@test
def little_live_data_on_512_mb(story):
    overwrite_and_repair(story, 512, 5, LARGE)


if __name__ == "__main__":
    main()

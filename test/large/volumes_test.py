#!/usr/bin/env python3
"""With default settings, overwrites of three times the volume leave the space that repair needs."""

import pathlib
import signal
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

from support import bulk, main, test
from support.overwrites import copies
from support.story import TIME_LIMIT_S
from support.volumes import Volumes

# The size of a value, and what it takes in a defragmented state.
SMALL = (1000, 1420)
LARGE = (16000, 16500)


def overwrite_and_repair(story, megabytes, live_percent, sizes):
    value_bytes, stored_bytes = sizes
    volumes = Volumes(story, [megabytes] * 3)
    volumes.fill(megabytes * bulk.MIB * live_percent // 100 // stored_bytes, value_bytes)
    for _ in range(12):
        signal.alarm(TIME_LIMIT_S)  # for each part, not for all cases together
        volumes.overwrite(megabytes // 4)
        story.say("percent used, and defragmentations:",
                  [(volumes.used_percent(node), copies(node)) for node in volumes.cluster])
    follower = volumes.follower()
    volumes.leave_behind(follower, 64)
    follower.launch()
    volumes.overwrite(megabytes // 4)
    volumes.expect_return(follower)
    volumes.expect_repairs_in_place()


@test
def little_live_data_on_1_gb(story):
    overwrite_and_repair(story, 1024, 5, LARGE)


@test
def a_quarter_of_1_gb_in_large_values(story):
    overwrite_and_repair(story, 1024, 25, LARGE)


@test
def a_quarter_of_1_gb_in_small_values(story):
    overwrite_and_repair(story, 1024, 25, SMALL)


@test
def little_live_data_on_512_mb(story):
    overwrite_and_repair(story, 512, 5, LARGE)


if __name__ == "__main__":
    main()

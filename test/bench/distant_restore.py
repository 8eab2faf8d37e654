#!/usr/bin/env python3
"""How long a restore of ten minutes of segments takes from a distant bucket, beside one round trip for each."""

import shutil
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

from support.backup import archive_with_segments, now
from support.story import Story

SEGMENTS = 600
ROUND_TRIP_S = 0.25
GOAL_S = 20


def main():
    """With -time, the restore reads the segments twice, as it first looks for later revocations."""
    story = Story("distant restore", 1)
    try:
        bucket, archive = archive_with_segments(story, SEGMENTS)
        bucket.delay_s = lambda _: ROUND_TRIP_S
        began = time.monotonic()
        archive.json("restore", "-time", now(), "-data-dir", story.directory / "restored")
        seconds = time.monotonic() - began
    finally:
        story.end()
        shutil.rmtree(story.directory)
    serial_s = SEGMENTS * ROUND_TRIP_S
    print(f"bench: restore of {SEGMENTS} segments at a round trip of {ROUND_TRIP_S} s: {seconds:.1f} s, or "
          f"{seconds / serial_s:.3f} round trips per segment (goal: at most {GOAL_S / serial_s:.3f})", flush=True)


if __name__ == "__main__":
    main()

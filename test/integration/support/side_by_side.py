"""Runs scenarios that mostly wait, such as for an automatic restore, in one test and at one time.

A scenario is a generator. It yields before each long wait, and the others continue meanwhile. All
run on the main thread, because servers die with the thread that started them."""

import collections
import copy
import os


def side_by_side(story, *scenarios):
    """PHALANX_SCENARIO selects one by its name."""
    chosen = [one for one in scenarios if os.environ.get("PHALANX_SCENARIO", one.__name__) == one.__name__]
    running = collections.deque((one.__name__, one(part_of(story, one.__name__))) for one in chosen)
    while running:
        name, steps = running.popleft()
        try:
            next(steps)
        except StopIteration:
            continue
        except BaseException:
            story.say(f"this fails in PHALANX_SCENARIO={name}")
            raise
        running.append((name, steps))


def part_of(story, name):
    """The same story in a directory of its own."""
    part = copy.copy(story)
    part.directory = story.directory / name
    part.directory.mkdir()
    return part

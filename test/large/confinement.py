"""Nodes under a real memory limit."""

from cgroup import Cgroup
from support import bulk
from support.neighborhood import Neighborhood


def confine(story, size, memory_mb, **settings):
    """The kernel kills a node that exceeds its limit, which fails the test."""
    groups = [Cgroup(str(number), memory_mb * bulk.MIB) for number in range(size)]
    for group in groups:
        story.at_end(group.remove)
    return Neighborhood(story, size, memory_mb, groups, **settings)

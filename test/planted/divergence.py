#!/usr/bin/env python3
"""One member has a planted bug that applies one entry differently. The cluster reports it within a minute."""

import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

from support import main, test
from support.cluster import STEADY
from support.divergence import VALUE, expect_compared, expect_reported
from support.story import SERVER


def start_with_bug(story):
    """Returns the cluster and its member with the bug, which only a put of VALUE triggers."""
    cluster = story.cluster(3, **STEADY)
    odd = cluster["b"]
    odd.program = pathlib.Path(SERVER).with_name("phalanx-server-planted")
    odd.settings["PHALANX_PLANT"] = "misapply_put"
    story.plans_divergence = True
    return cluster.start(), odd


@test
def a_bug_is_reported_in_an_idle_cluster(story):
    cluster, odd = start_with_bug(story)
    expect_compared(cluster)
    odd.put("config", VALUE)
    expect_reported(story, cluster, odd)


@test
def a_bug_is_reported_under_load(story):
    cluster, odd = start_with_bug(story)
    load = story.load(cluster.leader(), story.ledger(), writers=4, value_bytes=(0, 100))
    load.wait_for(200)
    expect_compared(cluster)
    odd.put("config", VALUE)
    odd.put("config", "overwritten")
    expect_reported(story, cluster, odd)
    load.wait_for(1)


if __name__ == "__main__":
    main()

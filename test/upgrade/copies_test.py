"""Version 2.6 can take a healthy member for an older copy. That needs three members that all run 2.6."""

import os

from support import expect, main, test
from support.copies import copy_of, expect_accepted, expect_serving, expect_stopped, restart_unseen
from support.story import SERVER

PREVIOUS = os.environ["PHALANX_PREVIOUS"]


def start_with_upgraded(story, names):
    cluster = story.cluster(3)
    for node in cluster:
        node.program = SERVER if node.name in names else PREVIOUS
    return cluster.start()


@test
def one_upgraded_member_of_three_prevents_the_false_exit(story):
    for upgraded in ("a", "b", "c", "ab", "ac", "bc"):
        cluster = start_with_upgraded(story, upgraded)
        node, witness, messenger = cluster
        restart_unseen(cluster, node, witness, messenger)
        expect_accepted(cluster, node, witness)
        expect_serving(cluster, b"after the partition")
        cluster.end()


@test
def an_index_that_the_previous_version_stored_stops_only_a_copy(story):
    cluster = start_with_upgraded(story, "")
    node, witness, messenger = cluster
    copy = copy_of(story, node)
    copy.settings["PEERS"] = ",".join(f"{other.name}={other.address}" for other in cluster)
    restart_unseen(cluster, node, witness, messenger)
    expect(witness.terminate() == 0)
    witness.program = SERVER
    witness.start()
    messenger.kill()
    expect_stopped(copy.launch(), f"witness={witness.name}")
    expect_accepted(cluster, node, witness)


@test
def each_version_stops_an_older_copy_that_runs_the_other(story):
    for upgraded in ("a", "bc"):
        cluster = start_with_upgraded(story, upgraded)
        node, witness, absent = cluster
        copy = copy_of(story, node)
        copy.program = node.program
        expect(absent.terminate() == 0)
        for _ in range(5):
            expect_serving([node], b"after the copy")
        node.kill()
        expect_stopped(copy.launch(), f"witness={witness.name}")
        cluster.end()


if __name__ == "__main__":
    main()

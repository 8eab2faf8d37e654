#!/usr/bin/env python3
"""`phalanx ok-to-stop` and /ok-to-stop say whether the cluster keeps its quorum without a member."""

import json
import subprocess

from support import expect, main, test
from support.cluster import STEADY
from support.keyed import Nodes, launch
from support.may_stop import expect_yes, ok_to_stop
from support.story import CLI, wait_until

NOT_NOW = 75


def expect_no(story, node, cause, *words):
    """The first answer is already no; its reason may take a moment."""
    def names_the_cause():
        done = ok_to_stop(story, node, *words)
        expect(done.status == NOT_NOW and not done.out, done)
        return cause in done.err
    wait_until(names_the_cause, 30, cause)


@test
def a_member_counts_only_while_it_could_elect_a_leader(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    other, last = cluster.others(leader)
    expect_yes(story, leader)

    other.pause()  # its connections stay open, and its last report is fresh
    cluster.hole([other], [leader])  # a report that is still in the proxy stays there
    last.get("key")  # a round trip through the proxy and the leader's loop
    expect(leader.http("/ok-to-stop")[0] == 503)
    other.kill()
    cluster.cut([other], [leader])
    cluster.heal()
    expect_no(story, last, f"{other.name} is unreachable")
    expect_no(story, last, f"{leader.name} cannot stop", leader.name)
    expect_yes(story, leader, other.name)

    waiting = subprocess.Popen([CLI, "ok-to-stop", "-wait", "2m", "-timeout", "60s", "-addr", leader.address],
                               stderr=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True)
    story.at_end(waiting.kill)
    expect("waiting, because" in waiting.stderr.readline())
    other.launch()  # it may not vote for one election timeout
    expect(waiting.wait(timeout=180) == 0)
    expect(other.http("/ready")[0] == 200, "the answer came before the restarted member could vote")

    cluster.separate([other], [last])
    wait_until(lambda: "partitioned from each other" in leader.http("/ok-to-stop")[1], 60, "that they notice")
    expect_no(story, leader, "partitioned from each other")
    expect_yes(story, leader, other.name)


@test
def a_rolling_restart_is_not_called_a_partition(story):
    nodes = Nodes(story, 3, TICK_MS=100, ELECTION=10).start()  # a member is ready before its links are reported

    def may_stop(node):
        status, text = node.http("/ok-to-stop")
        expect("partitioned" not in text, text)
        return status == 200
    for turn in range(6):
        restarted, following = nodes[turn % 3], nodes[(turn + 1) % 3]
        expect(restarted.terminate() == 0)
        launch(restarted)
        wait_until(lambda node=following: may_stop(node), 60, "that the next member may stop")


@test
def five_voters_can_spare_two_but_not_three(story):
    cluster = story.cluster(5).start()
    a, b, c, d, e = cluster
    e.kill()
    expect_yes(story, d)
    d.kill()
    expect_no(story, a, "2 of 5 voters would remain, and a quorum is 3", "c")
    done = story.cli("ok-to-stop", "b", "-o", "json", "-timeout", "60s", "-addr", f"{e.address},{c.address}")
    expect(done.status == NOT_NOW and json.loads(done.out)["ok_to_stop"] is False, done)

    expect(ok_to_stop(story, a, "nobody & else").status == 3)
    expect(ok_to_stop(story, a, "").status == ok_to_stop(story, a, "x" * 300).status == 2)
    expect(story.cli("ok-to-stop", "-addr", f"{a.address},{b.address}").status == 2, "which of the two?")
    expect([a.http(f"/ok-to-stop?{query}")[0] for query in ("node=", "name=d", "node=x")] == [400, 400, 404])


@test
def a_member_is_known_by_its_new_name_at_once(story):
    first, second, renamed = Nodes(story, 3).start()
    expect(renamed.terminate() == 0)
    renamed.settings["NODE_ID"] = "renamed"
    renamed.launch("--adopt")
    for node in first, second:
        node.wait_for_log("msg=members .*renamed", 60)
        status, text = node.http("/ok-to-stop?node=renamed")
        expect(status in (200, 503), status, text)
    expect(first.http("/ok-to-stop?node=n2")[0] == 404, "the old name is still known")


@test
def a_full_member_restarts_before_those_that_have_space(story):
    cluster = story.cluster(3, STATE_FLUSH_MS=50)
    a, _, c = cluster
    c.settings["STATE_MAX_MB"] = 2
    cluster.start()
    for number in range(30):
        story.cli("put", number, "-", "-addr", a.address, stdin=b"x" * 200_000)
    wait_until(lambda: "c is out of space" in a.http("/ok-to-stop")[1], 60, "that c is full")
    expect_no(story, a, "c is out of space")
    expect_yes(story, c)


@test
def waiting_helps_neither_a_blank_node_nor_a_single_voter(story):
    blank = story.cluster(3)["a"].launch()
    blank.wait_for_log("msg=serving")
    expect_yes(story, blank)
    expect(blank.http("/ok-to-stop?node=b")[0] == 503, "a blank node spoke for another")
    single = story.server().start()
    done = ok_to_stop(story, single, "-wait", "1h")
    expect(done.status == 6 and single.http("/ok-to-stop")[0] == 409, done)


@test
def the_probe_needs_no_key(story):
    key = story.cli("keygen").out.strip()
    node, *_ = nodes = Nodes(story, 3, CLUSTER_KEY=key).start()
    expect_yes(story, node, PHALANX_CLUSTER_KEY=key)
    wait_until(lambda: all(one.http("/ok-to-stop")[0] == 200 for one in nodes), 60, "the probe")


if __name__ == "__main__":
    main()

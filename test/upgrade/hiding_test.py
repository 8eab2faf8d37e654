"""Nothing is hidden beside a member of the previous version, and hidings outlast a rollback to it.

run.sh builds the previous server, and names it in PHALANX_PREVIOUS."""

import os
import pathlib

from support import expect, main, test
from support.keyed import launch, wait_until_ready
from support.shell import ERROR, PRECONDITION
from support.story import SERVER, wait_until
from support.team import Team

PREVIOUS = pathlib.Path(os.environ["PHALANX_PREVIOUS"])


def restart_as(node, program):
    expect(node.terminate() == 0)
    node.program = program
    wait_until_ready(launch(node))


def lead_with(team, node):
    name = node.settings["NODE_ID"]
    wait_until(lambda: team.root("transfer-leader", name)[0] == 0, 60, f"that {name} leads")


def expect_refusals(team, node):
    for words, advice in (("hide", "a/pw"), "upgrade"), (("invite", "eve", "-read", "a"), "-with-history"):
        team.root.fails(PRECONDITION, *words, "-addr", node.address, "-timeout", "60s", says=["3.0", advice])
    expect(b"eve" not in team.root.ok("user", "list", "-timeout", "60s"))


@test
def hiding_waits_for_the_last_member_and_outlasts_a_rollback(story):
    team = Team(story, size=3)
    root, (first, second, last) = team.root, team.nodes
    old = str([root.json("put", "a/pw", value)["revision"] for value in ("tulip42", "new")][0])
    ann = team.invite("ann", "-read", "a")
    for node in team.nodes:
        restart_as(node, PREVIOUS)
    expect(ann.ok("get", "a/pw", "-timeout", "60s") == b"new")
    expect_refusals(team, first)

    for node in first, second:
        restart_as(node, SERVER)
    for leader in last, first:
        lead_with(team, leader)
        for node in team.nodes:
            expect_refusals(team, node)
    team.invite("ann", "-read", "a")
    bob = team.invite("bob", "-read", "a", "-with-history")
    expect(bob.ok("get", "a/pw", "-rev", old) == b"tulip42")
    expect(last.terminate() == 0)
    restart_as(first, SERVER)
    expect_refusals(team, first)  # it would come back as it was

    last.program = SERVER
    wait_until_ready(launch(last))
    for node in team.nodes:
        ann.fails(ERROR, "get", "a/pw", "-rev", old, "-context", "work", "-addr", node.address, says=["hidden"])
    wait_until(lambda: root("hide", "a/pw")[0] == 0, 60, "that the leader has met the last member")
    bob.fails(ERROR, "get", "a/pw", "-rev", old, says=["hidden"])
    root.ok("user", "delete", "ann")


if __name__ == "__main__":
    main()

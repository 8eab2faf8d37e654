#!/usr/bin/env python3
"""A removed node hears of no deleted user, so it serves no keys."""

from support import expect, keyed, main, test
from support.client import CallFailed
from support.reading_paths import NAMES_ONLY, OWN_KEY, PATHS, Visitor
from support.server import EXIT_REMOVED
from support.shell import OK, UNAVAILABLE
from support.story import wait_until
from support.team import Team
from support.watch import Watch

NAME = "n2"
SECRET = b"tulip42"
REMOVED = "removed from its cluster"
STALE = {"key": OWN_KEY, "serializable": True}
STALE_READS = {
    "serializable range": lambda v: v.call("etcdserverpb.KV/Range", **STALE),
    "serializable range stream": lambda v: v.call("etcdserverpb.KV/RangeStream", **STALE),
    "serializable transaction": lambda v: v.txn(success=[{"request_range": STALE}]),
    "serializable names": lambda v: v.call("etcdserverpb.KV/Range", keys_only=True, **STALE),
    "stale scan": lambda v: v.call("phalanx.v1.KVService/Scan", prefix=b"scratch/", consistency="CONSISTENCY_STALE"),
    "stale gateway": lambda v: v.post("/v3/kv/range", {"key": "c2NyYXRjaC9rZXk=", "serializable": True}),
    "watch from the start": lambda v: next(iter(Watch(v.client, OWN_KEY, start=1))),
}
# An observer waits for a leader without a response, and a secure node's debug port has no data.
READS = {**{name: path.read for name, path in PATHS.items() if name not in ("observe", "debug port", "gateway")},
         **{f"names by {name}": read for name, read in NAMES_ONLY.items()}, **STALE_READS}
WITHOUT_CAUSE = ("the dashboard's keys",)


def start_team(story):
    team = Team(story, size=3)
    team.root.ok("put", OWN_KEY, SECRET)
    for step in "user add bob:pw", "user grant bob root":
        team.root.ok(*step.split())
    return team


def outcome(read, visitor):
    try:
        return str(read(visitor))
    except CallFailed as failed:
        return failed.detail


def remove_and_start_again(team, node):
    node.plan_removal()
    team.root.ok("member", "remove", NAME, "-timeout", "60s")
    expect(node.exit_status(60) == EXIT_REMOVED)
    node.settings["GRPC_ADDR"] = node.address
    keyed.launch(node)


@test
def a_removed_node_serves_no_keys_by_any_path_until_it_is_added_again(story):
    team = start_team(story)
    node = team.nodes[-1]
    bob, here = Visitor(team, node, "bob", team.connect("bob", node)), ("-addr", node.address)
    bob.key = OWN_KEY
    bob.last_change = lambda: 1
    expect(team.root.ok("get", OWN_KEY, *here) == SECRET)
    remove_and_start_again(team, node)
    team.root.ok("user", "delete", "bob", "-timeout", "60s")
    wait_until(lambda: b'"role":"removed"' in team.root("status", "-o", "json", *here)[1], 30, "its status")

    for name, read in READS.items():
        said = outcome(read, bob)
        expect("scratch" not in said and SECRET.decode() not in said, name, said)
        expect(REMOVED in said or name in WITHOUT_CAUSE, name, said)
    saved = story.directory / "saved"
    for words in ("get", OWN_KEY, "-consistency", "stale"), ("members",), ("snapshot", "save", saved):
        status, out, err = team.root(*words, *here, "-timeout", "2s")
        expect(status == UNAVAILABLE and REMOVED.encode() in err and out == b"", words, status, out, err)
    expect(REMOVED.encode() in team.root.ok("status", *here))

    story.say("a client that also knows a member uses that one")
    both = ("-addr", f"{node.address},{team.nodes[0].address}", "-timeout", "60s")
    expect(team.root.ok("get", OWN_KEY, "-consistency", "stale", *both) == SECRET)
    expect(NAME.encode() not in team.root.ok("members", *both))

    story.say("a member without a quorum still serves stale reads")
    team.root.ok("member", "add", NAME, "-timeout", "60s")
    wait_until(lambda: team.root("get", OWN_KEY, *here)[0] == OK, 60, "that it serves again")
    for other in team.nodes[:-1]:
        other.kill()
    expect(team.root.ok("get", OWN_KEY, "-consistency", "stale", *here, "-timeout", "60s") == SECRET)
    expect(NAME.encode() in team.root.ok("members", *here, "-timeout", "60s"))


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""/debug/history: each node knows what the figures of all were, also after a restart."""

import json

from support import expect, main, test
from support.story import wait_until


def history_of(node, query=""):
    return json.loads(node.http("/debug/history" + query)[1])


def shows_a_leader(history):
    """Whether all three were heard of at the last moment, and knew of a leader."""
    rows = history["mesh"]
    return len(rows) == 3 and all(row["leader_id"] and row["leader_id"][-1] for row in rows)


def is_saved(data, events):
    """The head of the file is written last."""
    return data.startswith(b"phalanx history") and all(event["text"].encode() in data for event in events)


@test
def every_node_knows_what_the_figures_were(story):
    cluster = story.cluster(3).start()
    for node in cluster:
        history = wait_until(lambda node=node: shows_a_leader(history := history_of(node)) and history,
                             60, "that it knows of all")
        own = history["mesh"][0]
        expect(own["id"] == node.name and own["self"], history)
        expect(set(own["rtt_ms"]) == {"a", "b", "c"} - {node.name}, history)
        expect(sorted(history["at_ms"]) == history["at_ms"], history)


@test
def a_restart_loses_neither_figures_nor_events(story):
    node = story.server()
    node.start()
    some = wait_until(lambda: len((history := history_of(node))["at_ms"]) >= 2 and history, 60,
                      "some samples")
    span = f"?from_ms={some['at_ms'][0] - 10000}&until_ms={some['at_ms'][0]}&points=1000"
    before = history_of(node, span)
    expect(before["at_ms"], before)
    told = node.events()
    file = node.data_dir / "history"
    wait_until(lambda: file.exists() and is_saved(file.read_bytes(), told), 60, "that they are saved")
    node.kill()
    node.start()
    after = history_of(node, span)
    for part in ("at_ms", "cluster", "mesh", "timeline"):
        expect(after[part] == before[part], part, after, before)
    started = [event for event in node.events() if event["kind"] == "start"]
    expect(len(started) == 2, started)
    expect(node.events()[:len(told)] == told, told)


@test
def what_was_wrong_is_told_with_its_end(story):
    cluster = story.cluster(3).start()
    leader = cluster.wait_until_all_follow()
    follower = cluster.others(leader)[0]

    def told(wanted):
        return [event["text"] for event in history_of(leader)["timeline"]
                if event["kind"] == "finding" and event["text"].startswith(wanted)]

    follower.kill()
    wait_until(lambda: told(f"{follower.name} is unreachable"), 90, "that it is away")
    follower.start()
    wait_until(lambda: told("resolved after "), 90, "that it is over")
    away = wait_until(lambda: [was for was in history_of(leader)["findings"]
                               if (was["name"], was["about"]) == ("PhalanxVoterAway", follower.name)],
                      60, "that it is kept")
    expect(away[0]["from_ms"] < away[0]["until_ms"], away)
    expect(away[0]["text"].startswith(f"{follower.name} was unreachable"), away)


@test
def a_damaged_file_keeps_nobody_from_starting(story):
    node = story.server()
    node.start()
    node.kill()
    (node.data_dir / "history").write_bytes(b"something else" * 1000)
    node.start()
    node.wait_for_log("history starts empty")
    wait_until(lambda: history_of(node)["at_ms"], 60, "new samples")


if __name__ == "__main__":
    main()

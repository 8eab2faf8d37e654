#!/usr/bin/env python3
"""The incidents around a frozen or killed node have the times that a client saw. PHALANX_ROUNDS repeats each fault."""

import json
import time

from support import expect, main, test
from support.story import patient, wait_until

# A member reports once a second, and looks at its report as often.
SLACK_MS = 2500


def now_ms():
    return 1000 * time.time()


def fetch(node, page):
    wait_until(node.is_serving, 30, f"that {node.name} serves")
    return json.loads(node.http(f"/debug/{page}")[1])


def poll(condition, what):
    return wait_until(lambda: condition() or time.sleep(0.5), 60, what)


def rounds(story):
    """A new cluster for each round, with a random phase between the fault and the members' samples."""
    for _ in range(story.rounds(1)):
        cluster = story.cluster(3, TICK_MS=100, ELECTION=20).start()
        leader = cluster.wait_until_all_follow()
        for node in cluster:
            poll(lambda node=node: len(fetch(node, "history")["at_ms"]) >= 3, "that it has saved its state")
        time.sleep(story.random.uniform(0, 2))
        yield cluster, leader, *cluster.others(leader)
        for node in cluster:
            node.kill()


def wait_for_alert(node, name, seconds):
    def find():
        return next((one for one in fetch(node, "status")["findings"]
                     if one["name"] == name and one["for_ms"] >= 1000 * seconds), None)
    poll(find, f"{name} for {seconds} s")


def settled_facts(cluster, since_ms):
    """Once each member has recorded a time after `since_ms`, and no alert is left."""
    def settled():
        if any(fetch(node, "history")["at_ms"][-1] < since_ms + 3000 for node in cluster):
            return None
        told = fetch(cluster["a"], "cluster")
        is_whole = not any("problem" in member for member in told["members"])
        return is_whole and all(alert["until_ms"] for alert in told["alerts"]) and told
    return [fact for incident in poll(settled, "the end of all alerts")["incidents"] for fact in incident["facts"]]


def expect_fact(story, facts, name, about, from_ms, until_ms):
    found = [fact for fact in facts if (fact["name"], fact["about"]) == (name, about)]
    expect(len(found) == 1, name, about, facts)
    errors_ms = [round(found[0]["from_ms"] - from_ms), round(found[0]["until_ms"] - until_ms)]
    story.say(f"{name} {about}: its start and end are off by {errors_ms} ms")
    expect(max(map(abs, errors_ms)) < patient(SLACK_MS), errors_ms, facts)
    return found[0]


def start_of_absence(node):
    return poll(lambda: next((alert["from_ms"] for alert in fetch(node, "cluster")["alerts"]
                              if alert["name"] == "PhalanxVoterAway"), None), "the alert")


def absentees(facts):
    return sorted(fact["about"] for fact in facts if fact["name"] == "PhalanxVoterAway")


@test
def an_outage_with_a_frozen_follower_is_an_incident(story):
    for cluster, leader, frozen, killed in rounds(story):
        killed.kill()
        killed_ms = now_ms()
        leader.put("key", "before")
        frozen.pause()
        frozen_ms = now_ms()
        wait_for_alert(leader, "PhalanxNoLeader", 10)
        frozen.resume()
        resumed_ms = now_ms()
        killed.launch()
        leader.put("key", "after")
        written_ms = now_ms()
        cluster.wait_until_all_follow()
        facts = settled_facts(cluster, now_ms())
        expect_fact(story, facts, "PhalanxNoLeader", "", frozen_ms, written_ms)
        expect_fact(story, facts, "PhalanxVoterAway", frozen.name, frozen_ms, resumed_ms)
        expect_fact(story, facts, "PhalanxVoterAway", killed.name, killed_ms, resumed_ms)
        expect(absentees(facts) == sorted([frozen.name, killed.name]), facts)


@test
def a_frozen_leader_was_not_running_for_that_time(story):
    for cluster, frozen, *others in rounds(story):
        frozen.put("key", "before")
        frozen.pause()
        frozen_ms = now_ms()
        wait_for_alert(cluster.leader(among=others), "PhalanxVoterAway", 14)
        frozen.resume()
        resumed_ms = now_ms()
        facts = settled_facts(cluster, resumed_ms)
        absence = expect_fact(story, facts, "PhalanxVoterAway", frozen.name, frozen_ms, resumed_ms)
        expect(absence["text"] == f"{frozen.name} was not running" and absentees(facts) == [frozen.name], facts)
        (down,) = next(one["down"] for one in fetch(frozen, "cluster")["members"] if one["id"] == frozen.name)
        expect(down["from_ms"] == absence["from_ms"] and down["until_ms"] > resumed_ms - 100, down, absence)


@test
def an_absence_keeps_its_start_when_it_ends(story):
    for cluster, leader, killed, _ in rounds(story):
        killed.kill()
        wait_for_alert(leader, "PhalanxVoterAway", 13)
        live_ms = start_of_absence(leader)
        killed.launch()
        cluster.wait_until_all_follow()
        starts = [fact["from_ms"] - live_ms for fact in settled_facts(cluster, now_ms())]
        story.say(f"the starts have moved by {starts} ms")
        expect(starts and all(abs(start) < 900 for start in starts), starts)


if __name__ == "__main__":
    main()

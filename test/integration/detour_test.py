"""One link breaks: a third member relays, every member serves its clients, and operators are told."""

import json
import signal
import time

from support import expect, main, test
from support.client import insist
from support.cluster import STEADY
from support.keyed import OLD, ask, wait_until_ready
from support.mesh import Mesh, region_of
from support.scene import ask as ask_etcd
from support.story import is_soon, wait_until

PATIENCE = ("-timeout", "60s")


def detours_of(node):
    """By the name of the other end, the relay."""
    return json.loads(node.http("/debug/status")[1])["mesh"][0].get("detours", {})


def wait_for_detour(one, other, relay):
    wait_until(lambda: detours_of(one) == {other.name: relay.name} and detours_of(other) == {one.name: relay.name}, 60,
               "that both ends report the detour")


def expect_served(story, node):
    """Requests on a link, in a call of their own, and about the members."""
    node.put("key", node.name)
    expect(node.get("key").value == node.name.encode())
    node.put("large", b"." * (1 << 20))
    done = story.cli("members", "-addr", node.address, *PATIENCE)
    expect(done.status == 0 and not done.err, done)


@test
def every_member_serves_across_a_broken_link(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.wait_until_all_follow()
    away, relay = cluster.others(leader)
    term = leader.status().term
    for breaks, one, other in ((cluster.cut, leader, away), (cluster.separate, leader, away),
                               (cluster.hole, leader, away), (cluster.hole, away, leader)):
        breaks([one], [other])
        wait_for_detour(leader, away, relay)
        expect_served(story, away)
        cluster.heal()
        wait_until(lambda: not detours_of(leader) and not detours_of(away), 60, "that the link is used again")
    expect(cluster.wait_level().term == term, "the term moved; it was", term)


@test
def a_renewal_that_is_already_on_the_broken_link_takes_the_detour(story):
    """The connections would time out only after 30 s, and the server gives a request 5 s."""
    cluster = story.cluster(3, TICK_MS=100, ELECTION=300).start()
    leader = cluster.wait_until_all_follow()
    away, relay = cluster.others(leader)
    client = away.client()
    expect("TTL: 600" in (said := ask_etcd(client, "Lease/LeaseGrant ID:7 TTL:600")), said)
    cluster.separate([leader], [away])
    began = time.monotonic()
    said = ask_etcd(client, "Lease/LeaseKeepAlive ID:7")
    taken_s = time.monotonic() - began
    expect("TTL: 600" in said and is_soon(taken_s, 4), said, taken_s)
    expect("closing a broken link" in away.log() and "closing a broken link" not in relay.log(), away.log())
    cluster.heal()
    wait_until(lambda: not detours_of(leader) and not detours_of(away), 60, "that the link is used again")
    expect_served(story, away)


@test
def operators_hear_of_the_detour_and_the_leader_stays(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.wait_until_all_follow()
    away, relay = cluster.others(leader)
    term = leader.status().term
    cluster.cut([leader], [away])
    wait_for_detour(leader, away, relay)
    expect(f'phalanx_raft_peer_detour{{peer="{away.name}"}} 1' in leader.http("/metrics")[1])
    problems = json.loads(story.cli("doctor", "-o", "json", "-addr", leader.address, *PATIENCE).out)["problems"]
    warnings = [problem["text"] for problem in problems if problem["severity"] != "note"]
    expect(len(warnings) == 1 and f"take a detour through {relay.name}" in warnings[0], problems)

    findings = wait_until(lambda: json.loads(away.http("/debug/status")[1])["findings"], 90, "the alert")
    expect([finding["name"] for finding in findings] == ["PhalanxLinkBroken"], findings)
    expect(f"take a detour through {relay.name}" in findings[0]["text"], findings)
    expect(away.http("/ready")[0] == 200)
    expect(story.cli("ok-to-stop", "-addr", away.address, *PATIENCE).status == 0)
    expect(story.cli("ok-to-stop", "-addr", relay.address).status != 0)
    expect(leader.status().term == term, "the leadership has moved")
    expect(story.cli("transfer-leader", relay.name, "-addr", away.address, *PATIENCE).status == 0)


@test
def a_pinned_leader_of_a_secure_cluster_serves_across_a_broken_link(story):
    cluster = story.cluster(3, CLUSTER_KEY=OLD, INITIAL_ROOT_PASSWORD="a password", **STEADY).launch()
    leader, away, relay = cluster

    def cli(node, *words):
        return ask(story, node, OLD, *words, "-user", "root:a password", *PATIENCE)

    for node in cluster:
        wait_until(node.is_serving, 60, "that it listens")
        wait_until_ready(node)
    wait_until(lambda: cli(leader, "leader", "pin", leader.name).status == 0, 60, "the pin")
    wait_until(lambda: cli(leader, "transfer-leader", leader.name).status == 0, 60, "that it leads")
    for breaks in (cluster.cut, cluster.hole):
        breaks([leader], [away])
        wait_until(lambda: "take a detour" in cli(relay, "doctor").out, 60, "that doctor names the detour")
        for words in (("put", "key", breaks.__name__), ("members",)):
            done = cli(away, *words)
            expect(done.status == 0 and not done.err, done)
        expect(cli(away, "get", "key").out.strip() == breaks.__name__)
        expect(ask(story, away, OLD, "put", "key", "", "-user", "root:wrong").status != 0)
        cluster.heal()
        wait_until(lambda: "take a detour" not in cli(relay, "doctor").out, 60, "that the link is used again")


@test
def the_next_member_relays_when_the_relay_stops(story):
    cluster = story.cluster(5, **STEADY).start()
    leader = cluster.wait_until_all_follow()
    away = cluster.others(leader)[0]
    cluster.cut([leader], [away])
    first = wait_until(lambda: detours_of(away).get(leader.name), 60, "a detour")
    cluster[first].pause()
    wait_until(lambda: all(set(detours_of(node).values()) - {first} for node in (leader, away)), 60, "another relay")
    expect_served(story, away)


@test
def a_link_counts_as_working_as_soon_as_it_reconnects(story):
    """Placement takes a link without an RTT for broken, so short outages would add up to a move of the leader."""
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.wait_until_all_follow()
    away = cluster.others(leader)[0]

    def seen_when(condition, what):
        def look():
            peers = json.loads(leader.http("/debug/status")[1])["raft"]["peers"]
            return next((peer for peer in peers if peer["id"] == away.name and condition(peer)), None)
        return wait_until(look, 60, what)

    seen_when(lambda peer: peer["rtt_ms"] is not None, "the first RTT")
    cluster.isolate(away)
    seen_when(lambda peer: not peer["connected"], "that the link is down")
    cluster.heal()
    peer = seen_when(lambda peer: peer["connected"], "that the link is back")
    expect(peer["rtt_ms"] is not None, peer)


def has_vanished(mesh):
    return any("responds on no route" in mesh.log(node) for node in mesh)


@test
def only_a_leader_whose_machine_is_silent_has_vanished(story):
    """Followers judge after 4.5 s. That is long, so that a loaded machine does not stretch the blackout past it."""
    mesh = Mesh(story, ELECTION=60)
    region = region_of(mesh.wait_until_all_follow())
    mesh.signal(region, signal.SIGSTOP)
    time.sleep(6)
    mesh.signal(region, signal.SIGCONT)
    region = region_of(mesh.wait_until_all_follow())
    mesh.tell("cut", region, "all")
    time.sleep(2)
    mesh.tell("heal", "all", "all")
    for node in mesh:
        insist(lambda node=node: node.client().put("key", "value"))
    expect(not has_vanished(mesh), "a leader whose kernel responds was given up")

    leader = mesh.wait_until_all_follow()
    mesh.cut_off(leader)
    leader.is_down = True
    insist(lambda: mesh.leader().client().put("key", "after the failover"))
    expect(has_vanished(mesh), "the followers waited for the election timeout")


if __name__ == "__main__":
    main()

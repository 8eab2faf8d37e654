#!/usr/bin/env python3
"""Keys in the life of a cluster: it forms, heals, and changes its keys under writes."""

import json

from support import expect, keyed, main, test
from support.cluster import TIMINGS
from support.keyed import NEW, OLD, Nodes, Writer, ask
from support.network import Network
from support.story import wait_until


def roll_with_doubts(nodes, name, value):
    """The step is taken back when it is half done and when it is done, and then taken again."""
    before = nodes[0].settings.get(name, "")
    for some in (nodes[:2], nodes):
        nodes.roll(some, **{name: value})
        nodes.roll(some[::-1], **{name: before})
    nodes.roll(**{name: value})


@test
def a_running_cluster_turns_it_on_and_rotates_it_without_a_failed_write(story):
    nodes = Nodes(story, 3).start()
    writer = Writer(nodes)
    nodes.roll(CLUSTER_KEY=f"none,{OLD}")
    wait_until(lambda: nodes[0].metric("phalanx_key_none_listed") == 1, 20, "the alert's metric")
    writer.use(OLD)
    for keys in (f"{OLD},none", f"{OLD},{NEW}"):
        nodes.roll(CLUSTER_KEY=keys)
    expect(nodes[0].metric("phalanx_key_none_listed") == 0)
    expect(ask(story, nodes[0], "", "get", "count", "-timeout", "1s").status == 4)
    writer.use(f"{NEW},{OLD}")
    for keys in (f"{NEW},{OLD}", NEW):
        nodes.roll(CLUSTER_KEY=keys)
    nodes.expect_gossip(NEW)
    writer.finish(nodes[0])
    expect(ask(story, nodes[0], f"{OLD},{NEW}", "get", "count", "-timeout", "1s").status == 4)


@test
def the_cluster_key_is_turned_on_and_rotated_with_a_rollback_at_each_step(story):
    nodes = Nodes(story, 3).start()
    writer = Writer(nodes)
    for keys, clients_key in ((f"none,{OLD}", OLD), (f"{OLD},none", OLD), (OLD, OLD),
                              (f"{OLD},{NEW}", f"{NEW},{OLD}"), (f"{NEW},{OLD}", NEW), (NEW, NEW)):
        roll_with_doubts(nodes, "CLUSTER_KEY", keys)
        writer.use(clients_key)
        nodes.expect_gossip(clients_key)
    writer.finish(nodes[0])
    story.say(writer.count, "writes")


@test
def the_gossip_key_is_turned_on_and_then_the_cluster_key_beside_it(story):
    nodes = Nodes(story, 3).start()
    writer = Writer(nodes)
    for keys in (f"none,{OLD}", f"{OLD},none", OLD):
        roll_with_doubts(nodes, "GOSSIP_KEY", keys)
        nodes.expect_gossip("")
    nodes.roll(CLUSTER_KEY=f"none,{NEW}")
    writer.use(NEW)
    for keys in (f"{NEW},none", NEW):
        nodes.roll(CLUSTER_KEY=keys)
    nodes.expect_gossip(NEW)
    writer.finish(nodes[0])


@test
def five_machines_with_only_the_key_and_a_dns_name_form_and_heal(story):
    """It comes last, because it moves this process to a network of its own."""
    net = Network(story)
    net.start_name_server()
    *machines, spare = net.machines(6, DISCOVERY_DNS="kv.internal", BOOTSTRAP_EXPECT=5, CLUSTER_KEY=OLD,
                                    AUTOPILOT_REPLACE="on", AUTOPILOT_DEAD_S=10, STATE_FLUSH_MS=50, **TIMINGS)

    def voters():
        listed = json.loads(ask(story, machines[0], OLD, "members", "-o", "json").out or "{}")
        return sorted(one["name"] for one in listed.get("members", []) if one["is_voter"])

    net.tell("kv.internal", machines)
    for machine in machines:
        keyed.launch(machine)
    for step in ("put k v", "user add root -no-password", "user grant root root", "auth enable"):
        done = ask(story, machines[0], OLD, *step.split(), "-timeout", "120s")
        expect(done.status == 0, done)
    machines.pop().kill()
    net.tell("kv.internal", [*machines, spare])
    keyed.launch(spare)
    wait_until(lambda: voters() == ["m1", "m2", "m3", "m4", "m6"], 120, "the replacement")
    expect(story.cli("cert", "root", "-dir", story.directory, PHALANX_CLUSTER_KEY=OLD).status == 0)
    files = [story.directory / name for name in ("ca.pem", "root.pem", "root.key")]
    got = story.cli("get", "k", "-addr", spare.address, "-tls-ca", files[0],
                    "-tls-cert", files[1], "-tls-key", files[2])
    expect(got.out == "v", "by an address that no setting names:", got)


main()

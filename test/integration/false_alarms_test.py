#!/usr/bin/env python3
"""What an operator does on purpose, or sees through one tunnel, is not reported as a fault."""

import json

from support import expect, main, test
from support.backup import Archive
from support.client import Client
from support.cluster import STEADY, Port
from support.scene import enable
from support.shell import ERROR, OK, Shell
from support.story import wait_until
from support.users import READER

PATIENCE = ("-timeout", "60s")


@test
def transfers_of_leadership_are_no_failovers(story):
    cluster = story.cluster(3, TICK_MS=100, ELECTION=30).start()
    for _ in range(5):
        successor = cluster.others(cluster.wait_until_all_follow())[0]
        Shell(successor.address).ok("transfer-leader", successor.name, *PATIENCE)
    leader = cluster.wait_until_all_follow()
    wait_until(lambda: leader.metric("phalanx_raft_leader_changes_total") >= 6, 30, "a new report")
    expect("flapping" not in leader.http("/debug/status")[1])
    expect([node.metric("phalanx_raft_failovers_total") for node in cluster] == [0, 0, 0])
    events = [event for node in cluster for event in node.events() if event["kind"] in ("leader", "step_down")]
    expect(all(event["level"] == "info" for event in events), events)
    leader.kill()
    wait_until(lambda: all(node.metric("phalanx_raft_failovers_total") >= 1 for node in cluster.others(leader)),
               60, "a failover")


@test
def one_tunnel_to_a_follower_reaches_all_members(story):
    ports = {name: (Port(), Port(), Port()) for name in "abc"}  # for peers, for clients, and one that leads nowhere
    story.at_end(lambda: [port.end() for three in ports.values() for port in three])
    peers = ",".join(f"{name}=127.0.0.1:{three[0].number}" for name, three in ports.items())
    nodes = {}
    for name, three in ports.items():
        peer, client, nowhere = (f"http://127.0.0.1:{port.number}" for port in three)
        node = story.server(NODE_ID=name, PEERS=peers, LISTEN_PEER=peer, LISTEN_CLIENT=client, ADVERTISE_CLIENT=nowhere,
                            BCRYPT_COST=4, **STEADY, **Archive(story).settings)
        del node.settings["GRPC_ADDR"]
        nodes[name] = node.launch(), client.removeprefix("http://")
    shell = Shell(nodes["a"][1])
    leader = wait_until(lambda: json.loads(shell("status", "-o", "json")[1] or "{}").get("leader_id"), 60, "a leader")
    follower, other = (name for name in nodes if name != leader)
    client = Client(nodes[leader][1])
    story.at_end(client.close)
    enable(client, *READER)
    sh, root = Shell(nodes[follower][1]), ("-user", "root:r", *PATIENCE)
    expect(sh.json("backup", "now", *root)["bytes"] > 0)
    expect(sh.json("clients", *root)["missing"] == [])
    out = wait_until(lambda: (done := sh("doctor", "-o", "json", *root))[0] == OK and done[1], 30, "no problems")
    expect([(one["name"], one["reachable"]) for one in json.loads(out)["members"]] == [(n, True) for n in "abc"], out)
    sh.fails(ERROR, "backup", "now", "-user", "ann:a", says=["PERMISSION_DENIED"])

    nodes[other][0].kill()
    problems = json.loads(sh("doctor", "-o", "json", "-user", "root:r")[1])["problems"]
    expect([one["member"] for one in problems if one["check"] == "unreachable"] == [other], problems)


if __name__ == "__main__":
    main()

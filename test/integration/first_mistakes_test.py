#!/usr/bin/env python3
"""A new operator's mistakes are named, and the most similar deliberate steps raise nothing."""

import contextlib
import json
import pathlib
import re
import shutil
import socket
import struct
import tempfile

from support import expect, keyed, main, test
from support.backup import Archive
from support.cluster import reserve_port
from support.restores import auto, findings, lose, new_archive, wait_for_finding, wait_for_reason, write
from support.story import patient, wait_until


def succeed(story, node, *words):
    wait_until(lambda: story.cli(*words, "-addr", node.address).status == 0, 60, words)


def expect_no_finding(story, node, name):
    node.wait_for_report()
    expect(name not in findings(story, node), findings(story, node))
    succeed(story, node, "health", "-strict")


def expect_finding(story, node, name, *words):
    """It fails the strict check, and no readiness probe."""
    wait_for_finding(story, node, name, *words)
    expect(story.cli("health", "-strict", "-addr", node.address).status == 1)
    keyed.wait_until_ready(node)


def without_label(cluster):
    for node in cluster:
        del node.settings["CLUSTER"]
    return cluster


@test
def a_node_that_started_alone_is_reported_but_no_single_node_or_scale_down(story):
    a, b, c = story.cluster(3)
    peers = a.settings.pop("PEERS")
    expect_no_finding(story, a.start(), "PhalanxStartedAlone")
    a.terminate()
    a.settings["PEERS"] = peers
    a.start()
    for count, node in enumerate((b, c), 1):
        expect_finding(story, a, "PhalanxStartedAlone", f"{count} of the 3 voters")
        expect(a.metric("phalanx_started_alone_voters_expected") == 3)
        wait_for_reason(node.launch(), "member add")
        refusal = story.cli("member", "replace", "a", node.name, "-addr", a.address).err
        expect("`phalanx member add` first" in refusal, refusal)
        succeed(story, a, "member", "add", node.name)
        succeed(story, a, "member", "promote", node.name)
        a.terminate()
        a.start()
    for node in (b, c):
        node.plan_removal()
        succeed(story, a, "member", "remove", node.name)
    a.kill()
    expect_no_finding(story, a.start(), "PhalanxStartedAlone")


@test
def the_advice_for_a_growing_cluster_keeps_its_two_voters(story):
    a, b, c = cluster = story.cluster(3)
    for node in (a, c):
        peers = node.settings.pop("PEERS")
        node.start().put("key", node.name)
        node.terminate()
        node.settings["PEERS"] = peers
    a.start()

    def join(node, *flags):
        wait_for_reason(node.launch(*flags), "member add")
        succeed(story, a, "member", "add", node.name)
        succeed(story, a, "member", "promote", node.name)

    def cluster_id(node):
        return re.search(r"in cluster (\w+)", story.cli("status", "-addr", node.address).out)[1]

    join(b)
    c.start()
    expect_finding(story, a, "PhalanxStartedAlone", "2 of the 3 voters", "keep all its voters running")
    advice = story.cli("doctor", "-addr", a.address).out
    expect("Stop only the nodes that show another cluster ID in `phalanx status`" in advice, advice)
    for node in [node for node in cluster if cluster_id(node) != cluster_id(a)]:
        node.terminate()
        a.put("during", "the repair")
        join(node, "--rejoin")
    expect_no_finding(story, a, "PhalanxStartedAlone")
    expect(c.wait_until_ready().get("key").value == b"a")


def replace_directory(story, node, parent):
    node.kill()
    node.data_dir = pathlib.Path(tempfile.mkdtemp(dir=parent))
    story.at_end(lambda path=node.data_dir: shutil.rmtree(path, ignore_errors=True))
    story.at_end(node.end)
    node.start(seconds=60)
    node.wait_for_status(lambda status: (status.voter_count, status.learner_count) == (3, 0), 60, "its vote")


@test
def an_empty_directory_is_reported_on_the_system_disk_but_not_on_a_new_volume(story):
    node = story.cluster(3, STATE_RESERVE_MB=1, LOG_RESERVE_MB=2).start()["c"]
    replace_directory(story, node, "/dev/shm")
    expect_no_finding(story, node, "PhalanxVolumeMissing")
    replace_directory(story, node, "/var/tmp")
    expect_finding(story, node, "PhalanxVolumeMissing", "may not be mounted")
    expect(node.metric("phalanx_volume_missing") == 1)
    for flags in (), ("--rejoin",):
        node.terminate()
        expect_no_finding(story, node.start(*flags, seconds=60), "PhalanxVolumeMissing")


@test
def a_stopped_cluster_of_another_label_is_reported_but_no_shared_bucket(story):
    archive = new_archive(story)
    old, neighbor, new = (story.server(**auto(archive), CLUSTER=label) for label in ("old", "neighbor", "new"))
    old_id = write(old.start(), "saved")
    write(neighbor.start(), "other")
    for _ in range(4):  # longer than the silence after which a cluster counts as stopped
        expect_no_finding(story, neighbor, "PhalanxStartedEmpty")
    lose(old)
    expect_finding(story, new.start(), "PhalanxStartedEmpty", old_id, "another label")
    expect_no_finding(story, neighbor, "PhalanxStartedEmpty")
    new.terminate()
    archive.json("restore", "-cluster", old_id, "-data-dir", new.data_dir, "-replace")
    expect(new.start().get("key").value == b"saved")
    new.wait_for_report()
    expect("PhalanxStartedEmpty" not in findings(story, new))


@test
def a_restore_replaces_the_data_only_once_it_is_complete_and_can_be_undone(story):
    archive = Archive(story)
    node = story.server(**archive.settings).start()
    write(node, "old")
    write(node, "new")
    node.terminate()
    restore = ("backup", "restore", archive.settings["BACKUP_URL"], "-data-dir", node.data_dir, "-revision")
    expect("add -replace" in story.cli(*restore, 2, **archive.settings).err)
    undo = ("recover", node.data_dir / "aside-1", "-data-dir", node.data_dir)
    for words, status, value in ((*restore, 99), 1, b"new"), ((*restore, 2), 0, b"old"), (undo, 0, b"new"):
        done = story.cli(*words, "-replace", **archive.settings)
        expect(done.status == status, done)
        expect(node.start().get("key").value == value, words)
        node.terminate()


@test
def a_misspelled_name_is_blamed_on_peers(story):
    a, _, c = cluster = without_label(story.cluster(3))
    for node in cluster:
        node.settings["PEERS"] = node.settings["PEERS"].replace(",c=", ",see=")
    keyed.launch(c)
    keyed.wait_for_problem(keyed.launch(a), "c: its NODE_ID is missing or misspelled in this node's PEERS")
    keyed.wait_for_problem(c, "a: its PEERS has other names")
    expect(not any("CLUSTER=" in node.http("/ready")[1] for node in (a, c)))


@test
def a_duplicate_name_is_the_only_problem_and_a_blank_node_takes_its_correction(story):
    a, b, c = cluster = without_label(story.cluster(3))
    c.settings["NODE_ID"] = "b"
    cluster.launch()
    wait_for_reason(a, "two nodes are named b", "NODE_ID")
    a.wait_for_report()
    problems = json.loads(story.cli("doctor", "-addr", a.address, "-o", "json").out)["problems"]
    expect([(one["member"], one["setting"]) for one in problems] == [("b", "NODE_ID")], problems)
    for node in (b, c):
        node.terminate()
    c.wipe()
    shutil.copytree(b.data_dir, c.data_dir)  # as on a cloned machine
    c.settings["NODE_ID"] = "c"
    b.launch()
    expect(c.start(seconds=60).status().voter_count == 3)
    c.terminate()
    c.settings["NODE_ID"] = "d"
    expect(c.launch().exit_status() == 13, "a member took another name")


@test
def dropped_packets_are_not_blamed_on_tls(story):
    """The kernel drops the packets to a listener whose queue is full."""
    port = reserve_port(story)
    with socket.create_server(("127.0.0.1", port), backlog=0), socket.create_connection(("127.0.0.1", port)):
        node = keyed.launch(story.server(NODE_ID="a", PEERS=f"b=127.0.0.1:{port}", CLUSTER_KEY=keyed.OLD))
        keyed.wait_for_problem(node, "a firewall drops the packets")
        expect("may refuse" not in node.log(), node.log())


@test
def a_proxy_that_resets_connections_does_not_flood_the_log(story):
    """On a busy machine, many resets arrive before the node sees the connection, and others after."""
    port = reserve_port(story)
    with socket.create_server(("127.0.0.1", port)) as proxy:
        proxy.settimeout(patient(60))
        node = keyed.launch(story.server(NODE_ID="a", PEERS=f"b=127.0.0.1:{port}"))

        def reset(reads):
            with proxy.accept()[0] as connection, contextlib.suppress(ConnectionError):
                connection.settimeout(patient(60))
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                if reads:
                    connection.recv(1)

        wait_until(lambda: reset(reads=True) or "the peer closed" in node.log(), 60, "the first reason")
        for attempt in range(40):
            reset(reads=attempt % 4 == 0)
        log = node.log().partition("the peer closed")[2]
        stalls = log.count("no response to the handshake")
        expect("a proxy rejects" not in log and log.count("the peer closed") <= 2 + stalls, log)
    keyed.wait_for_problem(node, "connection refused")  # a definite reason still replaces the last one


@test
def a_context_takes_the_quotes_and_spaces_that_settings_take(story):
    node = story.server().start()
    node.put("key", "value")
    path = story.directory / "phalanx/contexts/edited"
    path.parent.mkdir(parents=True)
    for line in ('PHALANX_ADDR="{}"', "PHALANX_ADDR={} \t", "export PHALANX_ADDR = '{}' ", "PHALANX_ADDR={0} , {0}"):
        path.write_text(line.format(node.address) + '\nPHALANX_TLS_CA=""\nPHALANX_USER= \n')
        done = story.cli("get", "key", "-context", "edited", XDG_CONFIG_HOME=str(story.directory))
        expect(done.out == "value", line, done)


if __name__ == "__main__":
    main()

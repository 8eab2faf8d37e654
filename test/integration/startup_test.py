#!/usr/bin/env python3
"""One-time flags that stay set, and etcd's habits with member/ and --name. `make migration` has the runbooks
that need etcd's tools."""

import json
import re
import shutil
import subprocess

from support import expect, main, test
from support.etcd_member import Member, bootstrap, initial_cluster
from support.story import CLI, wait_until

IGNORED = "a one-time flag is ignored"


def cut_power(nodes, *flags):
    for node in nodes:
        node.kill()
    for node in nodes:
        node.launch(*flags)


@test
def rejoin_in_a_shared_template_empties_no_cluster(story):
    cluster = story.cluster(3).start()
    cluster.leader().put("key", "value")
    cut_power(cluster, "--rejoin")
    commands = {}
    for node in cluster:
        node.wait_for_log("`phalanx recover aside|bootstrapped a cluster", 60)
        expect("bootstrapped" not in node.log(), node.log())
        commands[node] = re.search("`phalanx (recover aside.*?)`", node.log())[1].split()
    for node in cluster:
        node.kill()
        subprocess.run([CLI, *commands[node]], cwd=node.data_dir, check=True, capture_output=True)
    for _ in range(2):
        cut_power(cluster, "--rejoin")
        for node in cluster:
            expect(node.wait_until_ready(60).get("key").value == b"value" and IGNORED in node.log())


@test
def a_single_node_keeps_its_data_whenever_rejoin_is_set(story):
    server = story.server().start("--rejoin")
    server.put("key", "value")
    for flags in (["--rejoin"], []):
        server.kill()
        expect(server.start(*flags).get("key").value == b"value")
    server.kill()
    expect(server.launch("--rejoin").exit_status() == 2 and not list(server.data_dir.glob("aside-*")))


@test
def a_forgotten_adopt_does_not_adopt_a_copy(story):
    story.server(story.directory / "a", NODE_ID="a").start("--adopt").terminate()
    copy = story.server(shutil.copytree(story.directory / "a", story.directory / "b"), NODE_ID="b")
    expect(copy.launch("--adopt").exit_status() == 13 and "start once without it" in copy.log())
    expect(copy.launch().exit_status() == 13)
    copy.start("--adopt")


@test
def a_corrupt_record_is_not_taken_for_none(story):
    server = story.server().start("--force-new-cluster")
    server.put("key", "value")
    server.kill()
    record = server.data_dir / "startup"
    for text in (record.read_text().replace("flags 2", "flags 0"), ""):
        record.write_text(text)
        expect(server.launch().exit_status() == 12 and "Delete that file" in server.log())
    record.unlink()
    expect(server.start().get("key").value == b"value")


def with_checksum(body):
    checksum = 0xcbf29ce484222325  # FNV-1a
    for byte in body.encode():
        checksum = (checksum ^ byte) * 0x100000001b3 % 2**64
    return f"checksum {checksum:x}\n{body}"


@test
def a_record_may_lack_its_last_line_or_have_more(story):
    server = story.server().start("--force-new-cluster")
    server.put("key", "value")
    record = server.data_dir / "startup"
    _, *lines = record.read_text().splitlines(keepends=True)
    expect(lines[-1].startswith("forced-cluster "), lines)
    for body in (lines[:-1], [*lines, "of-a-later-version 1\n"]):
        server.kill()
        record.write_text(with_checksum("".join(body)))
        expect(server.start("--force-new-cluster").get("key").value == b"value" and IGNORED in server.log())


@test
def the_markers_of_2_4_keep_their_meaning(story):
    for marker in ("given-up", "rejoining"):
        server = story.server()
        server.data_dir.mkdir(exist_ok=True)
        (server.data_dir / marker).touch()
        for _ in range(2):
            expect(server.launch().exit_status() == 2 and not (server.data_dir / marker).exists())


@test
def a_member_is_renamed_and_another_is_removed_emptied_and_added(story):
    a, b, c = bootstrap(*(Member(story, name) for name in "abc"))
    a.put("key", "value")
    before = a.members()
    b.kill()
    b.name = "renamed"
    b.run(name=b.name).wait_for_writes()
    wait_until(lambda: set(a.members()) == {"a", "renamed", "c"}, 60, "the new name")
    expect(b.members()["renamed"].ID == before["b"].ID)
    c.kill()
    a.wait_for_writes().member("Remove", ID=before["c"].ID)
    subprocess.run("rm -rf member/*", shell=True, cwd=c.data_dir, check=True)
    added = a.member("Add", peerURLs=c.peer_urls())
    c.join(a, b).wait_for_log("restarts as a new member", 60)
    expect(c.wait_for_writes().get("key").value == b"value" and a.members()["c"].ID == added.member.ID)


@test
def only_the_new_name_of_a_renamed_member_counts(story):
    cluster = story.cluster(3).start()
    a, b, c = cluster
    a.put("key", "value")
    newcomer = cluster.newcomer("d", NODE_ID="b")
    for node in (*cluster, newcomer):
        peers = [f"new-{peer}" for peer in node.settings["PEERS"].split(",")[:3]]
        node.settings["PEERS"] = ",".join([*peers, f"b=127.0.0.1:{newcomer.front}"])
    for node in cluster:
        node.settings["NODE_ID"] = f"new-{node.name}"

    def members():
        listed = json.loads(story.cli("members", "-o", "json", "-addr", a.address).out or "{}")
        return sorted(member["name"] for member in listed.get("members", []))

    cut_power(cluster, "--adopt")
    wait_until(lambda: members() == ["new-a", "new-b", "new-c"], 60, "the new names")
    c.kill()
    c.wipe()
    expect(c.launch().wait_until_ready(60).get("key").value == b"value")
    wait_until(lambda: members() == ["new-a", "new-b", "new-c"], 60, "that c has replaced its former self")
    newcomer.launch()
    b.kill()
    for step in ("add", "promote"):  # a promotion removes a silent member of the same name
        wait_until(lambda step=step: story.cli("member", step, "b", "-addr", a.address).status == 0, 60, step)
    wait_until(lambda: members() == ["b", "new-a", "new-b", "new-c"], 60, "that the former owner stays a member")


@test
def a_single_member_is_not_emptied_by_deleting_member(story):
    a, b, c = (Member(story, name) for name in "abc")
    a.run().wait_for_writes().put("key", "value")
    a.kill()
    a.run(initial_cluster=initial_cluster(a, b, c)).wait_for_writes().kill()  # the flag alone has no effect
    subprocess.run("rm -rf member/", shell=True, cwd=a.data_dir, check=True)
    for _ in range(2):
        expect(a.run(initial_cluster=initial_cluster(a, b, c)).exit_status() == 2, a.log())
    expect("empty the whole data directory" in a.log() and "without --initial-cluster" in a.log())
    expect(a.run(initial_cluster=None).wait_for_writes().get("key").value == b"value")


if __name__ == "__main__":
    main()

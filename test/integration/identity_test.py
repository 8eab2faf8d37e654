"""Whose directory it is: another name is refused, unless the operator says that the directory was
moved, or copied; and a crash while it is set aside is not taken for a start."""

import os
import re

from support import expect, main, test
from support.cluster import Cluster
from support.server import with_fault
from support.story import wait_until


def used(story, data_dir=None, **settings):
    """A server that has run, with a key in its state."""
    server = story.server(data_dir, NODE_ID="node-1", **settings).start()
    server.client().put("key", b"value")
    server.identity = identity(server)
    expect(server.terminate() == 0)
    return server


def identity(server):
    return re.search(r" msg=serving .* identity=(\w+)", server.log()).group(1)


def key_of(server):
    found = server.client().get("key")
    return found.value if found.found else None


ABSENT_PEER = "other=127.0.0.1:1"


def expect_blank(server, *flags):
    """It has no data, and waits for its cluster."""
    server.settings["PEERS"] = ABSENT_PEER
    server.launch(*flags).wait_for_log(" msg=serving .* last_index=0 ")
    server.wait_for_log("waits for its cluster")
    server.kill()


def expect_refused(server, *told, status=13):
    server.launch()
    expect(server.exit_status() == status, server.log())
    line = server.log().splitlines()[-1]
    expect("level=error" in line, line)
    for text in told:
        expect(text in line, text, "is not told:", line)


@test
def refuses_another_name_and_tells_both_ways_out(story):
    server = used(story)
    server.settings["NODE_ID"] = "node-2"
    expect_refused(server, "node_id=node-2", "directory_name=node-1", "--adopt", "--rejoin")
    server.settings["NODE_ID"] = "node-1"
    server.start()
    expect(identity(server) == server.identity)
    expect(key_of(server) == b"value")


@test
def keeps_its_name_when_it_is_given_none(story):
    server = used(story)
    server.settings["NODE_ID"] = ""
    server.start()
    expect(re.search(r" msg=serving .* node=node-1 ", server.log()), server.log())
    expect(identity(server) == server.identity)


@test
def adopts_another_name_and_keeps_the_data(story):
    server = used(story)
    server.settings["NODE_ID"] = "node-2"
    server.start("--adopt")
    expect(identity(server) == server.identity)
    expect(key_of(server) == b"value")
    server.kill()
    server.start()  # the name was stored
    expect(key_of(server) == b"value")
    server.kill()
    server.settings["NODE_ID"] = "node-1"
    expect_refused(server, "directory_name=node-2")


@test
def rejoins_blank_and_keeps_what_it_held_aside(story):
    server = used(story)
    server.settings["NODE_ID"] = "node-2"
    expect_blank(server, "--rejoin")
    expect(identity(server) != server.identity)
    expect(re.search("level=warn .*folder=aside-1", server.log()), server.log())
    expect_blank(server)

    former = story.server(server.data_dir / "aside-1", NODE_ID="node-1").start()
    expect(identity(former) == server.identity)
    expect(key_of(former) == b"value")


@test
def rejoins_with_a_log_that_is_damaged(story):
    server = used(story)
    os.truncate(server.data_dir / "log/data.mdb", 5000)
    expect_refused(server, status=12)
    expect_blank(server, "--rejoin")


def stopped_member(story):
    cluster = Cluster(story, 3).start()
    cluster.leader().client().put("key", b"value")
    cluster.wait_until_all_follow()
    member = cluster.leader()
    for node in cluster:
        expect(node.terminate() == 0)
    return member


def expect_no_rejoin_alone(story, member, **settings):
    asides = set(member.data_dir.glob("aside-*"))
    alone = story.server(member.data_dir, NODE_ID=member.name, **settings).launch("--rejoin")
    wait_until(lambda: alone.is_serving() or not alone.is_running(), 20, "a start or an end")
    expect(not alone.is_running() and alone.exit_status() == 2, alone.log())
    expect("PEERS" in alone.log() and "--initial-cluster" in alone.log(), alone.log())
    expect(set(member.data_dir.glob("aside-*")) == asides)


def member_after_log_repair(story):
    member = stopped_member(story)
    os.truncate(member.data_dir / "log/data.mdb", 5000)
    member.launch().wait_for_log("msg=serving")
    member.kill()
    return member


@test
def a_member_that_is_told_of_no_others_refuses_to_rejoin(story):
    """The first node of a cluster that grew has such settings, as under kubeadm."""
    member = stopped_member(story)
    expect_no_rejoin_alone(story, member, JOIN_EXISTING="on")
    expect_no_rejoin_alone(story, member)
    for store in sorted(member.data_dir.glob("*/data.mdb")):  # the log, then the state too
        os.truncate(store, 5000)
        expect_no_rejoin_alone(story, member)
    (member.data_dir / "log/data.mdb").unlink()
    expect_no_rejoin_alone(story, member)
    member.launch("--rejoin").wait_for_log("set aside the contents")


@test
def a_member_refuses_to_rejoin_alone_during_a_log_repair(story):
    expect_no_rejoin_alone(story, member_after_log_repair(story))


@test
def a_member_refuses_to_finish_an_interrupted_rejoin_alone(story):
    member = stopped_member(story)
    expect(kill_at(member, "rename", 3) and not list(member.data_dir.glob("*/data.mdb")))
    expect_no_rejoin_alone(story, member)


@test
def an_interrupted_rejoin_is_not_taken_for_a_log_repair(story):
    member = member_after_log_repair(story)
    expect(kill_at(member, "rename", 2))
    expect_refused(member, "--rejoin", "interrupted", status=14)


@test
def founds_nothing_when_it_is_told_of_others(story):
    server = story.server(NODE_ID="node-1", PEERS="node-2=127.0.0.1:1").launch()
    wait_until(lambda: server.is_serving() or not server.is_running(), 20, "a start or an end")
    expect(re.search(r" msg=serving .* cluster_id=0{16} .* last_index=0 ", server.log()),
           server.log())


# ---- Crashes ------------------------------------------------------------------------------------


def kill_at(server, system_call, number):
    """Sets aside, and ends at the number-th such call; false: it made fewer."""
    server.launch("--rejoin", under=with_fault(f"/^{system_call}", f"signal=KILL:when={number}"))
    wait_until(lambda: server.is_serving() or not server.is_running(), 20, "a start or an end")
    if server.is_running():
        server.kill()
        return False
    expect(server.exit_status() == -9, server.log())
    return True


def what_is_left(server):
    """The node that it was, a part of it, or a blank one."""
    if list(server.data_dir.glob("aside-*.part")):
        return "part"
    return "blank" if (server.data_dir / "aside-1").exists() else "whole"


def check_left(server, left):
    if left == "part":
        expect_refused(server, "--rejoin", "interrupted", status=14)
    elif left == "blank":
        expect_blank(server)
    else:
        expect(key_of(server.start()) == b"value")
        server.kill()


def crash(story, system_call, number):
    """Returns what was left; None: it did not come that far."""
    server = used(story)
    server.settings["PEERS"] = ABSENT_PEER
    if not kill_at(server, system_call, number):
        return None
    left = what_is_left(server)
    check_left(server, left)
    expect_blank(server, "--rejoin")
    expect(not list(server.data_dir.glob("*.part")))
    former = story.server(server.data_dir / "aside-1", NODE_ID="node-1").start()
    expect(identity(former) == server.identity)
    expect(key_of(former) == b"value")
    former.kill()
    server.kill()
    return left


@test
def completes_what_a_crash_cut_short(story):
    seen = {}
    for system_call in ("mkdir", "rename", "fsync"):
        seen[system_call] = []
        while len(seen[system_call]) < 40:
            left = crash(story, system_call, len(seen[system_call]) + 1)
            if left is None:
                break
            seen[system_call].append(left)
    story.say(seen)
    expect(seen["rename"].count("part") >= 2, seen)
    for left in ("whole", "part", "blank"):
        expect(left in seen["fsync"], "never left", left, seen)


if __name__ == "__main__":
    main()

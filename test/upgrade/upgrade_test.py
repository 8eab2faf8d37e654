"""A cluster goes from the version before to this one, a node at a time, while clients work.

run.sh builds the other server, and names it: PHALANX_PREVIOUS."""

import os
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

from support import expect, folders, main, test  # noqa: E402
from support.backup import Archive, wait_until_archived  # noqa: E402
from support.client import insist  # noqa: E402
from support.compaction import compact_all, fill_history  # noqa: E402
from support.copies import copy_of, expect_serving, expect_stopped  # noqa: E402
from support.divergence import expect_compared  # noqa: E402
from support.history import Clients, History  # noqa: E402
from support.mesh import Mesh  # noqa: E402
from support.proto import cluster as messages  # noqa: E402
from support.proto import etcd_cluster  # noqa: E402
from support.shell import Shell  # noqa: E402
from support.story import SERVER, wait_until  # noqa: E402

PREVIOUS = os.environ["PHALANX_PREVIOUS"]

# The log keeps little, so that a node that was away needs a snapshot.
SHORT_LOG = {"LOG_KEEP_ENTRIES": 100, "LOG_KEEP_MB": 1, "STATE_FLUSH_MS": 50}


def start_previous(story, size, **settings):
    cluster = story.cluster(size, **settings)
    for node in cluster:
        node.program = PREVIOUS
    return cluster.start()


def change_version(cluster, node, program):
    """As an operator would: stops it, starts the other program on the same directory, and goes on once
    all is well."""
    expect(node.terminate() == 0, node.log())
    node.program = program
    node.launch()
    cluster.wait_until_all_follow()
    wait_until(lambda: node.http("/ready")[0] == 200, 60, f"that {node.name} is ready")


def etcd_members(node):
    listed = node.client().call("etcdserverpb.Cluster/MemberList", etcd_cluster.MemberListRequest(),
                                etcd_cluster.MemberListResponse, timeout=30)
    return {member.ID: member for member in listed.members}


# The first one, as it makes a network before there are threads (support/mesh.py).
@test
def read_leases_continue_during_an_upgrade(story):
    previous = story.directory / "previous"
    previous.mkdir()
    for name in ("phalanx-mesh", "phalanx"):
        (previous / name).symlink_to(pathlib.Path(SERVER).with_name(name))
    (previous / "phalanx-server").symlink_to(PREVIOUS)
    mesh = Mesh(story, PHALANX_BIN=previous)
    mesh.environment["PHALANX_BIN"] = str(pathlib.Path(SERVER).parent)
    history = History(story)
    clients = Clients(history, mesh, count=4, timeout=5.0, pause_s=0.02).start()

    last, witness = story.random.sample(mesh.others(mesh.leader()), 2)

    def readers():
        """How many members may answer reads, the leader included; 0: there is none."""
        rules = insist(lambda: witness.standing_client().call(
            "phalanx.v1.ClusterService/GetReadRules", messages.GetReadRulesRequest(),
            messages.GetReadRulesResponse, timeout=10)).rules
        return len(rules[0].readers) if rules else 0

    def upgrade(node):
        mesh.stop(node)
        mesh.launch(node)
        mesh.wait_until_all_follow()

    done = story.cli("reads", "set", "near", "-addr", witness.address, "-timeout", "60s")  # the upgrade step
    expect(done.status == 0, done)
    wait_until(lambda: readers() > 1, 120, "that members answer reads")
    for node in mesh.others(last):
        upgrade(node)
    wait_until(lambda: readers() > 1, 120, "that members of a mixed cluster serve reads")
    clients.wait_for(written=50)
    upgrade(last)
    wait_until(lambda: readers() > 1, 120, "that members answer reads again")
    clients.wait_for(written=50)
    clients.stop()
    story.say(history)
    history.expect_all_well(mesh)


@test
def a_first_read_rule_means_the_same_to_both_versions(story):
    cluster = start_previous(story, 3)
    new, old = cluster.others(cluster.leader())
    change_version(cluster, new, SERVER)
    Shell(old.address).ok("transfer-leader", new.name, "-timeout", "60s")
    cluster.wait_until_all_follow()
    done = story.cli("reads", "set", "config/", "everywhere", "-addr", old.address, "-timeout", "60s")
    expect(done.status == 0, done)

    def modes(node):
        listed = node.client().call("phalanx.v1.ClusterService/GetReadRules", messages.GetReadRulesRequest(),
                                    messages.GetReadRulesResponse)
        return [rule.mode for rule in listed.rules]

    for node in cluster:
        wait_until(lambda node=node: modes(node) == ["quorum", "everywhere"], 30, f"the rules on {node.name}")
        node.put("key", node.name)
        expect(all(other.get("key").value == node.name.encode() for other in cluster))


@test
def the_new_cli_lists_what_a_user_of_the_previous_version_may_read(story):
    (node,) = start_previous(story, 1)
    sh = Shell(node.address)
    readable = [b"teams/shop/color", b"teams/shop/db/host"]
    folders.fill(sh, [*readable, b"teams/bank/open", b"vault/x"])
    folders.enable_users(sh)
    folders.expect_every_folder(folders.User(sh.address, PHALANX_USER="shop:s"), readable)


@test
def clients_do_not_notice_an_upgrade(story):
    cluster = start_previous(story, 5)
    history = History(story)
    clients = Clients(history, cluster).start()
    clients.wait_for(written=100)
    order = story.random.sample(list(cluster), 5)
    members = insist(lambda: etcd_members(order[0]))
    for node in order:
        change_version(cluster, node, SERVER)
        clients.wait_for(written=100)
        if node is order[2]:  # the operator has doubts
            change_version(cluster, node, PREVIOUS)
            clients.wait_for(written=100)
            change_version(cluster, node, SERVER)
    clients.stop()
    expect(insist(lambda: etcd_members(order[0])) == members, "IDs or URLs have changed")
    story.say(history)
    history.expect_all_well(cluster)
    expect_compared(cluster)


@test
def a_backup_that_begins_during_an_upgrade_restores_every_revision(story):
    archive = Archive(story)
    cluster = start_previous(story, 3)
    written = {}
    for node in cluster:
        node.settings.update(archive.settings)
        change_version(cluster, node, SERVER)
        expect(story.cli("transfer-leader", node.name, "-addr", node.address, "-timeout", "60s")[0] == 0)
        wait_until_archived(node).put("key", node.name)
        written[node.client().current_status().revision] = node.name
        expect(all(other.get("key").value == node.name.encode() for other in cluster))
        wait_until_archived(node)
    expect(len(archive.json("verify")["spans"]) == 1)
    for revision, value in written.items():
        expect(archive.keys("-revision", revision) == {"key": value})


@test
def a_copy_displaces_no_member_of_a_mixed_cluster(story):
    """The member of the previous version would accept the copy, but is never shown its start."""
    cluster = start_previous(story, 3)
    copied, upgraded, _ = story.random.sample(list(cluster), 3)
    for node in (copied, upgraded):
        change_version(cluster, node, SERVER)
    expect_stopped(copy_of(story, copied).launch(), "a member that is still running")
    change_version(cluster, copied, PREVIOUS)
    expect_serving(cluster, b"after the copy")


def miss_what_the_log_keeps(cluster, away):
    """It comes back by a snapshot, which one of the others sends."""
    index = away.client().status().last_index
    away.kill()
    client = cluster.leader().client()
    for number in range(300):
        insist(lambda: client.put(f"fill/{number % 200}", b"." * 200, timeout=30))
    for node in cluster.others(away):
        node.wait_for_status(lambda status: status.first_index > index + 1, 60,
                             f"that the log is cut behind {index}")
    away.launch()
    away.wait_for_log('msg="snapshot installed"', 60)
    cluster.wait_level()


@test
def each_version_takes_snapshots_of_the_other(story):
    cluster = start_previous(story, 3, **SHORT_LOG)
    first, second, last = story.random.sample(list(cluster), 3)
    change_version(cluster, first, SERVER)
    miss_what_the_log_keeps(cluster, first)
    change_version(cluster, second, SERVER)
    miss_what_the_log_keeps(cluster, last)
    expect_compared([first, second])


@test
def a_pin_of_the_leader_holds_during_an_upgrade(story):
    cluster = start_previous(story, 3, LEADER_MOVE_S=1)
    first, second, last = story.random.sample(list(cluster), 3)
    change_version(cluster, first, SERVER)
    change_version(cluster, second, SERVER)

    def pin():
        return story.cli("leader", "pin", first.name, "-addr", first.address, "-timeout", "20s")

    wait_until(lambda: pin().status == 0, 60, "that a mixed cluster takes the pin")
    wait_until(lambda: cluster.leader() is first, 60, f"that {first.name} leads")
    change_version(cluster, last, SERVER)
    change_version(cluster, first, SERVER)
    wait_until(lambda: cluster.leader() is first, 60, f"that {first.name} leads")


def origins(node):
    entries = Shell(node.address).json("ls", "shop", "-l", "-timeout", "60s")["items"]
    return {entry["key"].removeprefix("shop/"): entry["origin"] for entry in entries}


def lead(cluster, node):
    Shell(node.address).ok("transfer-leader", node.name, "-timeout", "60s")
    cluster.wait_until_all_follow()


def compact_in_earnest(cluster):
    client = cluster.leader().client()
    fill_history(client)
    compact_all(client)
    cluster.wait_level()


@test
def origins_and_messages_survive_an_upgrade_and_a_rollback(story):
    """The members compare their states all the time, and a difference fails the case."""
    cluster = start_previous(story, 3, **SHORT_LOG)
    first, second, last = story.random.sample(list(cluster), 3)
    first.put("shop/old", "1")
    first.put("shop/replaced", "1")
    for node in (first, second):
        change_version(cluster, node, SERVER)
    Shell(first.address).ok("put", "shop/new", "1", "-m", "ticket 7", "-timeout", "60s")
    change_version(cluster, last, SERVER)
    Shell(first.address).ok("put", "shop/replaced", "2", "-m", "ticket 8", "-timeout", "60s")
    written = origins(first)
    expect(written["old"]["time"] and written["new"]["message"] == "ticket 7", written)
    compact_in_earnest(cluster)
    expect(all(origins(node) == written for node in cluster))

    change_version(cluster, first, PREVIOUS)
    lead(cluster, second)
    compact_in_earnest(cluster)
    miss_what_the_log_keeps(cluster, first)
    for node in (second, last):
        change_version(cluster, node, PREVIOUS)
    first.put("shop/replaced", "3")
    expect_compared(cluster)

    change_version(cluster, last, SERVER)
    miss_what_the_log_keeps(cluster, last)
    for node in (first, second):
        change_version(cluster, node, SERVER)
    compact_in_earnest(cluster)
    for node in cluster:
        found = origins(node)
        replaced = found.pop("replaced")
        expect("message" not in replaced and replaced["time"] > written["replaced"]["time"], replaced)
        expect(found == {key: written[key] for key in ("old", "new")}, found)
    expect_compared(cluster)


if __name__ == "__main__":
    main()

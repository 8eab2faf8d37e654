#!/usr/bin/env python3
"""A cluster has lost its volumes, and has a continuous backup. Which nodes restore it, and when."""

import shutil

from support import expect, main, test
from support.backup import Archive
from support.cluster import STEADY, reserve_port
from support.keyed import Nodes, launch
from support.restores import (
    auto,
    expect_restored,
    findings,
    lose,
    new_archive,
    wait_for_finding,
    wait_for_reason,
    write,
)
from support.shell import Shell
from support.side_by_side import side_by_side
from support.story import wait_until


def lose_all(cluster):
    """Returns the ID of the lost cluster."""
    cluster_id = write(cluster.start().leader(), "saved")
    lose(*cluster)
    return cluster_id


@test
def an_empty_cluster_names_the_one_that_it_replaced(story):
    archive = Archive(story, BACKUP_RESTORE="off")
    cluster = story.cluster(3, **archive.settings)
    old = lose_all(cluster)
    node = cluster.start()["a"]
    for _ in range(2):
        node.wait_for_log(f"level=error .*started empty.*{old}")
        wait_for_finding(story, node, "PhalanxStartedEmpty", old, "critical")
        node.kill()
        node.start()
    shutil.rmtree(archive.path / old)
    wait_until(lambda: "PhalanxStartedEmpty" not in findings(story, node), 60, "the end of the finding")


def blank_nodes_restore_once_all_are_connected_and_the_archive_is_readable(story):
    """PEERS has changed meanwhile, and with it the derived label."""
    archive = new_archive(story)
    cluster = story.cluster(3, **auto(archive))
    for node in cluster:
        del node.settings["CLUSTER"]
    old = lose_all(cluster)
    a, b, c = cluster
    for node in cluster:
        node.settings["PEERS"] = node.settings["PEERS"].replace(",c=", ",d=")
    c.settings["NODE_ID"] = "d"
    hidden = archive.path.rename(story.directory / "hidden")
    b.launch()
    a.launch().wait_for_log("d has not been seen")
    c.launch()
    a.wait_for_log("cannot use the backup.*does not exist")
    expect(a.http("/ready")[0] == 503 and a.http("/ready-or-new")[0] == 200)
    hidden.rename(archive.path)
    yield
    expect(expect_restored([a, b, c], "saved") != old)
    expect(not any(one["severity"] == "critical" for one in findings(story, a).values()), findings(story, a))


def a_base_that_lacks_a_part_means_waiting(story):
    archive = new_archive(story)
    node = story.server(**auto(archive)).start()
    old = write(node, "saved")
    lose(node)
    part = archive.files("part")[0]
    hidden = part.rename(story.directory / "part")
    wait_for_reason(node.launch(), old, "no complete base", "backup verify")
    hidden.rename(part)
    yield
    expect_restored([node], "saved")


def members_of_an_existing_etcd_cluster_restore_too(story):
    archive = new_archive(story)
    nodes = [story.server(**auto(archive), NODE_ID=name, GRPC_ADDR=f"127.0.0.1:{reserve_port(story)}") for name in "ab"]
    urls = {node: f"http://127.0.0.1:{reserve_port(story)}" for node in nodes}
    members = ",".join(f"{node.settings['NODE_ID']}={url}" for node, url in urls.items())

    def launch_all(state):
        for node, url in urls.items():
            client_url = f"http://{node.settings['GRPC_ADDR']}"
            node.launch("--etcd", f"--name={node.settings['NODE_ID']}", f"--data-dir={node.data_dir}",
                        f"--listen-peer-urls={url}", f"--initial-advertise-peer-urls={url}",
                        f"--listen-client-urls={client_url}", f"--advertise-client-urls={client_url}",
                        f"--initial-cluster={members}", f"--initial-cluster-state={state}")

    launch_all("new")
    yield
    write(nodes[0].wait_until_ready(60), "saved")
    lose(*nodes)
    launch_all("existing")
    yield
    expect_restored(nodes, "saved")


def the_archive_says_how_many_nodes_must_be_blank(story):
    """Each member lists only those before it, as under kubeadm."""
    archive = new_archive(story)
    cluster = story.cluster(3, **auto(archive))
    write(cluster.start().leader(), "saved")
    a, b, c = cluster
    for count, node in enumerate(cluster, 1):
        node.kill()
        node.settings["PEERS"] = ",".join(node.settings["PEERS"].split(",")[:count])
    a.wipe()
    wait_for_reason(a.launch(), "had 3 voters, and only 1 blank", "phalanx recover")
    for node in (b, c):
        node.wipe()
        node.launch()
    yield
    expect_restored([a, b, c], "saved")


def volumes_that_are_lost_one_after_another_lead_to_a_restore(story):
    archive = new_archive(story)
    cluster = story.cluster(3, **auto(archive))
    write(cluster.start().leader(), "saved")
    a, b, c = cluster
    lose(a, b)
    for node in (a, b):
        node.launch().wait_for_log("joining a cluster")
    lose(c)
    c.launch()
    yield
    expect_restored([a, b, c], "saved")


def nodes_that_may_not_be_admitted_name_the_command(story):
    archive = new_archive(story)
    nodes = Nodes(story, 3, BCRYPT_COST=4, **auto(archive)).start()
    sh = Shell(nodes[0].address)
    write(nodes[0], "saved")
    sh.ok("user", "add", "root", stdin=b"secret\n")
    sh.ok("user", "grant", "root", "root")
    sh.ok("auth", "enable")
    root = {"PHALANX_USER": "root:secret"}
    expect(story.cli("backup", "now", "-addr", nodes[0].address, "-timeout", "60s", **root).status == 0)
    lose(*nodes)
    for node in nodes:
        launch(node)
    yield
    wait_until(lambda: any("became leader" in node.log() for node in nodes), 120, "the restored cluster")
    leader = next(node for node in nodes if "became leader" in node.log())
    others = [node for node in nodes if node is not leader]
    for node in others:
        wait_for_reason(node, f"phalanx member add {node.settings['NODE_ID']}")
    leader.wait_for_log("PhalanxVotersMissing.*1 of 3 voters.*phalanx member add", 60)
    expect(story.cli("health", "-strict", "-addr", leader.address, **root).status == 1)
    for node in others:
        expect(story.cli("member", "add", node.settings["NODE_ID"], "-addr", leader.address, **root).status == 0)
        wait_until(lambda node=node: node.http("/ready")[0] == 200, 60, "that it is ready")


@test
def blank_nodes_restore_the_backup(story):
    side_by_side(story, members_of_an_existing_etcd_cluster_restore_too, a_base_that_lacks_a_part_means_waiting,
                 blank_nodes_restore_once_all_are_connected_and_the_archive_is_readable,
                 volumes_that_are_lost_one_after_another_lead_to_a_restore,
                 the_archive_says_how_many_nodes_must_be_blank, nodes_that_may_not_be_admitted_name_the_command)


@test
def a_backup_that_is_restored_on_one_member_or_on_all_gives_one_cluster(story):
    archive = Archive(story)
    cluster = story.cluster(3, **archive.settings)
    old = lose_all(cluster)
    for restored in (["a"], "abc"):
        for name in restored:
            archive.json("restore", "-data-dir", cluster[name].data_dir, "-cluster", old)
        expect(expect_restored(list(cluster.launch()), "saved") != old)
        lose(*cluster)


@test
def a_restored_directory_that_is_copied_gives_one_cluster(story):
    archive = Archive(story)
    cluster = story.cluster(3, **archive.settings, **STEADY)
    lose_all(cluster)
    archive.json("restore", "-data-dir", cluster["a"].data_dir)
    shutil.copytree(cluster["a"].data_dir, cluster["b"].data_dir)
    expect_restored(list(cluster.launch()), "saved")
    expect(len({node.status().identity for node in cluster}) == 3)


if __name__ == "__main__":
    main()

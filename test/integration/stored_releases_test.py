#!/usr/bin/env python3
"""The stored files of every release open, with the contents that the release itself showed. stored/record.py
records them."""

import re

from support import expect, main, releases, test
from support.backup import KEY, Archive, wait_until_archived
from support.contents import call, expect_equal, files_of
from support.kills import expect_every_write
from support.membership import admit
from support.scene import login
from support.shell import Shell
from support.story import ROOT, wait_until

EXIT_INCOMPATIBLE = 15

# The recorded history must not expire, however old it is.
SETTINGS = {"HISTORY_MINUTES": 0}

offline = Shell("")


def each_release(story, since=(1, 0)):
    """Unpacks the files of one release after the other, and yields their folder."""
    for release in releases.names():
        if releases.version_of(release) >= since:
            story.say(release)
            yield releases.unpack(story, release)


def expect_views(server, path):
    client = server.client()
    for name, wanted in releases.recorded(path).items():
        found = releases.VIEWS[name](client)
        if name == "origins":  # before 3.1, a compacted value showed no origin, although that might still be stored
            found = [old if old.startswith("0 ") else new for new, old in zip(found, wanted, strict=True)]
        expect_equal(found, wanted, f"the view `{name}` of {path}")


def expect_values(server, folder):
    """An import gives the keys new revisions."""
    found, wanted = releases.keys(server.client()), releases.recorded(folder / "views.json")["keys"]
    expect_equal([line.split(" ")[:2] for line in found], [line.split(" ")[:2] for line in wanted], folder)


def archive_of(story, folder):
    return Archive(story, BACKUP_URL=(folder / "archive").as_uri(), BACKUP_KEY=KEY)


def restore(server, *arguments):
    return offline.json("snapshot", "restore", *map(str, arguments), "-data-dir", str(server.data_dir))


@test
def the_previous_release_is_recorded(_story):
    previous = re.search(r'PEERS_VERSION_MIN "(.+)"', (ROOT / "src/peers/internal.h").read_text())[1]
    expect(releases.version_of(previous) in map(releases.version_of, releases.names()),
           "run stored/record.py with the programs of", previous)


@test
def killed_directories_open(story):
    for folder in each_release(story, since=(2, 0)):
        expect(offline.json("snapshot", "inspect", str(folder / "directory"))["log_entries"] >= 20, "it was flushed")
        has_backup = (folder / "archive").exists()
        backup = archive_of(story, folder).settings if has_backup else {}
        server = story.server(folder / "directory", **SETTINGS, **backup)
        expect_views(server.start(), folder / "views.json")
        if has_backup:  # it continues the archive
            server.put("upgraded", "yes")
            wait_until_archived(server)
            expect(len(archive_of(story, folder).json("verify")["spans"]) == 1)
        server.kill()


@test
def snapshots_restore(story):
    for folder in each_release(story):
        server = story.server(**SETTINGS)
        restore(server, folder / "snapshot", "-no-bump")
        expect_views(server.start(), folder / "views.json")
        server.kill()


@test
def exports_import(story):
    server = story.server().start()
    for folder in each_release(story):
        for name in ("export.txt", "export.json"):
            done = story.cli("import", folder / name, "-addr", server.address)
            expect(done.status == 0, done)
            expect_values(server, folder)
            call(server.client(), r'KV/DeleteRange key:"\0" range_end:"\0"')


@test
def archives_restore(story):
    for folder in each_release(story, since=(2, 2)):
        archive, server = archive_of(story, folder), story.server(**SETTINGS)
        archive.json("verify")
        done = archive.run("restore", "-data-dir", server.data_dir, "-no-bump")
        expect(done.status == 0, done)
        expect_views(server.start(), folder / "views.json")
        server.kill()


@test
def a_directory_of_1_0_is_left_unchanged_until_it_is_migrated(story):
    folder = releases.unpack(story, "1.0.0")
    server = story.server(folder / "directory")
    before = files_of(server.data_dir)
    expect(server.launch().exit_status() == EXIT_INCOMPATIBLE and files_of(server.data_dir) == before)
    expect(f"phalanx snapshot restore {server.data_dir} -data-dir {server.data_dir}" in server.log())
    expect(restore(server, server.data_dir)["log_entries"] > 5)
    expect_views(server.start(), folder / "views.json")


@test
def a_killed_cluster_of_1_0_migrates_in_place(story):
    folder = releases.unpack(story, "1.0.0")
    cluster = story.cluster(3)
    for node in cluster:
        node.data_dir = folder / "cluster" / node.name
    first, second, _ = cluster
    before = files_of(second.data_dir)
    restore(first, first.data_dir, second.data_dir)
    expect(files_of(second.data_dir) == before)
    first.launch()
    for node in cluster.others(first):
        node.launch("--rejoin").wait_for_log("msg=serving")
    first.wait_until_ready()
    for node in cluster.others(first):
        admit(node, lambda: first)
    expect_views(second, folder / "cluster.json")


@test
def a_node_of_1_0_that_was_killed_during_a_flush_is_read_whole(story):
    folder = releases.unpack(story, "1.0.0")
    expect_every_write(folder / "flush", int((folder / "flush.count").read_text()))


@test
def a_directory_with_the_markers_of_2_4_is_neither_converted_nor_forced_again(story):
    server = story.server(releases.unpack(story, "2.4.0") / "converted")
    for _ in range(2):
        wait_until(server.launch("--force-new-cluster").is_serving, 20, "the start")
        client = server.client()
        found = call(client, 'KV/Range key:"converted"', token=login(client, "root", "r"))
        expect([item.value for item in found.kvs] == [b"yes"] and "a one-time flag is ignored" in server.log(), found)
        server.kill()
        expect(not any((server.data_dir / marker).exists() for marker in ("etcd-superseded", "forced")))


@test
def a_snapshot_that_the_cli_of_1_0_saved_from_a_later_server_keeps_its_history(story):
    folder, server = releases.unpack(story, "2.10.0"), story.server(**SETTINGS)
    restore(server, folder / "wrapped", "-no-bump")
    expect_views(server.start(), folder / "wrapped.json")


if __name__ == "__main__":
    main()

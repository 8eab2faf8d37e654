#!/usr/bin/env python3
"""Restores are repeated on other members, corrected and undone with the commands that they print."""

import re
import shlex
import shutil

from support import expect, main, test
from support.backup import Archive, wait_until_archived
from support.contents import watch
from support.restores import expect_restored, wait_for_reason, write

# The bump of a restore whose source is four months old.
FAR = ("-bump-revision", 10**13, "-mark-compacted")


def succeed(story, *words):
    done = story.cli(*words)
    expect(done.status == 0, words, done)
    return done


def printed(done, command):
    return shlex.split(re.search(f"(?m) phalanx ({command} .*)$", done.out)[1])


def into(node):
    return "-data-dir", node.data_dir, "-replace"


@test
def the_other_members_restore_a_relative_time_as_printed(story):
    archive = Archive(story)
    old = story.server(**archive.settings).start()
    write(old, "wanted")
    succeed(story, "lease", "grant", "1h", "-addr", old.address)  # changes the state, but not the revision
    wait_until_archived(old)
    first, *others = cluster = story.cluster(3)
    words = printed(archive.run("restore", *into(first), "-time", "0s ago"), "backup restore")
    write(old, "later")
    write(story.server(**archive.settings, BACKUP_RESTORE="off").start(), "of a second cluster")
    for node in others:
        succeed(story, *(node.data_dir if word == str(first.data_dir) else word for word in words))
    expect_restored(list(cluster.launch()), "wanted")


@test
def members_of_different_points_all_advise_the_oldest(story):
    archive = Archive(story)
    old = story.server(**archive.settings).start()
    cluster = story.cluster(3)
    for node in cluster:
        cluster_id = write(old, node.settings["NODE_ID"])
        archive.json("restore", *into(node))
    flags = f"-cluster {cluster_id} -revision 2"
    for node in cluster.launch():
        wait_for_reason(node, f"`{flags}`", "--rejoin")
    for node in cluster:
        node.terminate()
        archive.json("restore", *into(node), *flags.split())
    expect_restored(list(cluster.launch()), "a")


class Restored:
    """A stopped node that was restored with a large bump, and has served since. Its backup is from before."""

    def __init__(self, story):
        self.archive = Archive(story)
        self.snapshot = story.directory / "old.snap"
        self.node = node = story.server(**self.archive.settings).start()
        write(node, "saved")
        succeed(story, "snapshot", "save", self.snapshot, "-addr", node.address)
        write(node, "newest")
        node.terminate()
        del node.settings["BACKUP_URL"]
        self.done = succeed(story, "snapshot", "restore", self.snapshot, *into(node), *FAR)
        self.seen = node.start().put("key", "restored").revision
        node.kill()

    def expect_higher_revision(self, value):
        expect(self.node.start().get("key").value == value)
        expect(self.node.put("later", "").revision > self.seen, "the revision fell")
        expect(next(watch(self.node.client(), self.seen + 1)).compact_revision > self.seen)


@test
def undoing_a_restore_raises_the_revision(story):
    restored = Restored(story)
    undo = ["recover", restored.node.data_dir / "aside-1", *into(restored.node)]
    succeed(story, *undo)
    restored.expect_higher_revision(b"newest")
    expect(printed(restored.done, "recover") == list(map(str, undo)), restored.done)


@test
def a_backup_is_restored_past_a_cluster_that_it_does_not_hold(story):
    restored = Restored(story)
    restored.archive.json("restore", *into(restored.node))
    restored.expect_higher_revision(b"newest")


@test
def a_recovery_passes_the_revision_of_data_that_was_set_aside(story):
    restored = Restored(story)
    succeed(story, "snapshot", "restore", restored.snapshot, *into(restored.node), "-no-bump")
    succeed(story, "recover", restored.snapshot, *into(restored.node))
    restored.expect_higher_revision(b"saved")


@test
def the_oldest_data_that_was_set_aside_counts_behind_unreadable_data(story):
    restored = Restored(story)
    shutil.rmtree(restored.node.data_dir / "aside-1")
    for _ in range(3):
        succeed(story, "snapshot", "restore", restored.snapshot, *into(restored.node), "-no-bump")
    (restored.node.data_dir / "aside-2/state/data.mdb").write_bytes(b"corrupt")
    succeed(story, "recover", restored.snapshot, *into(restored.node))
    restored.expect_higher_revision(b"saved")


@test
def a_bump_that_is_too_small_is_corrected_as_advised(story):
    restored = Restored(story)
    restore = ("snapshot", "restore", restored.snapshot, "-data-dir", restored.node.data_dir)
    warning = succeed(story, *restore, "-replace", "-bump-revision", 10**9, "-mark-compacted").err
    expect("the revision falls" in warning, warning)
    expect(succeed(story, *restore, *re.search("`(.*)`", warning)[1].split()).err == "")
    restored.expect_higher_revision(b"saved")


@test
def unreadable_old_data_is_replaced_with_a_warning(story):
    restored = Restored(story)
    restore = ("recover", restored.snapshot, *into(restored.node))
    (restored.node.data_dir / "state/data.mdb").write_bytes(b"corrupt")
    expect("cannot read the revision" in succeed(story, *restore).err)
    shutil.rmtree(restored.node.data_dir)
    expect(succeed(story, *restore).err == "")


if __name__ == "__main__":
    main()

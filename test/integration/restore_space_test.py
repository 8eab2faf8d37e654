#!/usr/bin/env python3
"""A restore that lacks disk space says how much it needs, and succeeds with that much."""

import os
import re

from support import bulk, expect, main, test
from support.backup import Archive, take_base, wait_until_archived
from support.client import insist

VOLUME_MB = 768
KEYS = 12000
VALUE = b"v" * 2100  # takes twice its size on the disk, and next to nothing in a backup
SMALL_RESERVES = {"STATE_OVERLAY_MB": 4, "STATE_DIRTY_MB": 2, "LOG_RESERVE_MB": 2}  # a restore would borrow them


def node_with_data(story, **settings):
    disk = story.disk(VOLUME_MB)
    node = story.server(disk.path / "data", NODE_ID="a", **SMALL_RESERVES, **settings).start()
    bulk.fill(node.client(), KEYS, VALUE)
    return disk, node


def expect_working_advice(story, disk, node, free_mb, *command):
    command = (*command, "-data-dir", node.data_dir, "-replace")
    foreign = disk.fill(leave_bytes=free_mb * bulk.MIB)
    status, _, err = story.cli(*command)
    advice = re.search(r"the disk is full: .* need about [\d.]+ MB .* Extend the volume by ([\d.]+) MB", err)
    expect(status == 1 and advice, status, err)
    story.say(advice[0])
    expect(float(advice[1]) < 330, "the estimate is too high", err)
    os.truncate(foreign, foreign.stat().st_size - int(float(advice[1]) * 1e6))
    status, _, err = story.cli(*command)
    expect(status == 0, err)
    restored = story.server(node.data_dir, NODE_ID="a").start()  # with the default reserves
    client = restored.client()
    expect(bulk.call(client, "Range", count_only=True, **bulk.PREFIX).count == KEYS)
    insist(lambda: client.put("after", b"the restore"))
    expect(restored.terminate() == 0)
    foreign.unlink()


@test
def a_replay_of_compressed_segments_says_what_it_needs(story):
    archive = Archive(story)
    disk, node = node_with_data(story, **archive.settings)
    wait_until_archived(node)
    expect(node.terminate() == 0)
    expect_working_advice(story, disk, node, 12, "backup", "restore", archive.settings["BACKUP_URL"])


@test
def a_restore_of_an_earlier_revision_on_a_full_disk_says_what_it_needs(story):
    archive = Archive(story)
    disk, node = node_with_data(story, **archive.settings)
    take_base(node)
    node.client().put("last", b"wanted")
    revision = bulk.call(node.client(), "DeleteRange", **bulk.PREFIX).header.revision
    wait_until_archived(node)
    expect(node.terminate() == 0)
    expect_working_advice(story, disk, node, 0, "backup", "restore", archive.settings["BACKUP_URL"],
                          "-revision", revision - 1)


@test
def the_undo_of_a_recovery_says_what_it_needs(story):
    disk, node = node_with_data(story)
    expect(node.terminate() == 0)
    status, _, err = story.cli("recover", node.data_dir, "-data-dir", node.data_dir)
    expect(status == 0, err)
    expect_working_advice(story, disk, node, 12, "recover", node.data_dir / "aside-1")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The default history leaves space for a second copy of the state. test/large/volumes_test.py has the default sizes."""

import shutil
import time

from support import bulk, expect, main, test
from support.cluster import reserve_port
from support.may_stop import expect_yes
from support.overwrites import copies
from support.shell import Shell
from support.story import long_test, wait_until
from support.volumes import PATIENCE_S, Volumes

VOLUME_MB = 192
SCALED = {"STATE_OVERLAY_MB": 4, "STATE_DIRTY_MB": 2, "LOG_RESERVE_MB": 2, "LOG_KEEP_MB": 1, "STATE_FLUSH_MS": 500}
VALUE_BYTES = 16000
KEYS_PER_MIB = 64


def with_live_data(story, live_mb, megabytes=(VOLUME_MB,) * 3, **settings):
    volumes = Volumes(story, megabytes, **SCALED, **settings)
    volumes.fill(live_mb * KEYS_PER_MIB, VALUE_BYTES)
    for node in volumes.cluster:
        wait_until(lambda node=node: node.status().uptime_ms > 3000, 60, "the first reports of disk space")
    return volumes


def compact_revision(volumes):
    return volumes.cluster.leader().client().current_status().compact_revision


def filled_with_history(story, live_mb):
    """A fixed retention fills the volumes. It ends with each member's next start."""
    volumes = with_live_data(story, live_mb, HISTORY_MINUTES=60)
    volumes.overwrite(95 - live_mb)
    expect(compact_revision(volumes) == 0, "the operator's retention was shortened")
    for node in volumes.cluster:
        del node.settings["HISTORY_MINUTES"]
    return volumes


@long_test
def overwrites_leave_space_for_a_snapshot_a_recovery_and_a_restore(story):
    volumes = with_live_data(story, 10)
    volumes.overwrite(VOLUME_MB)
    follower = volumes.follower()
    volumes.leave_behind(follower, 8)
    follower.launch()
    volumes.expect_return(follower)
    volumes.expect_repairs_in_place()


@test
def the_smallest_volume_limits_the_history(story):
    volumes = with_live_data(story, 10, megabytes=(VOLUME_MB, 1024, 1024))
    small, large, _ = volumes.cluster
    Shell(large.address).ok("transfer-leader", large.name, "-timeout", "60s")
    volumes.overwrite(16)
    expect(compact_revision(volumes) == 0)
    volumes.overwrite(100)
    expect(compact_revision(volumes) > 0 and volumes.used_percent(small) < 80, volumes.used_percent(small))
    volumes.wait_for_doctor("compacted history early for lack of space, so it reaches back")
    wait_until(lambda: volumes.doctor().count("history reaches back") == 3, 60, "each member's reach in doctor")
    expect("reaches back" in story.cli("status", "-addr", small.address).out)


def expect_history_for(volumes, seconds):
    """Nodes measure their disks every five seconds, and report every second."""
    for _ in range(seconds):
        volumes.cluster.leader().client().put("small", b"write")
        time.sleep(1)
    expect(compact_revision(volumes) == 0, "history was compacted")


@test
def another_program_that_briefly_fills_a_disk_costs_no_history(story):
    """With the default reserves, and a state that is mostly history."""
    volumes = Volumes(story, [1024] * 3, STATE_FLUSH_MS=500)
    volumes.fill(4 * KEYS_PER_MIB, VALUE_BYTES)
    volumes.overwrite(90)
    volumes.cluster.wait_level()
    follower = volumes.follower()
    volumes.disks[follower].fill(leave_bytes=20 * bulk.MIB)
    expect(follower.terminate() == 0)
    follower.launch()
    volumes.disks[volumes.cluster.leader()].fill(leave_bytes=60 * bulk.MIB)
    expect_history_for(volumes, 10)


@test
def a_store_of_much_live_data_keeps_its_recent_history(story):
    volumes = with_live_data(story, 175, megabytes=(384,))
    before = volumes.overwrite(16)
    expect(compact_revision(volumes) == 0)
    server = volumes.cluster.leader()
    bulk.call(server.client(), "DeleteRange", **bulk.PREFIX)
    volumes.overwrite(2)
    wait_until(lambda: compact_revision(volumes) > 0, 60, "that the history before the delete gives way")
    found = bulk.call(server.client(), "Range", revision=before, count_only=True, **bulk.PREFIX)
    expect(found.count == volumes.keys, found)


@test
def volumes_full_of_history_recover_by_themselves(story):
    volumes = filled_with_history(story, 10)
    for node in volumes.cluster:
        expect(node.terminate() == 0)
        node.launch()
        volumes.cluster.wait_level()
    wait_until(lambda: all(copies(node) > 0 and volumes.used_percent(node) < 65 for node in volumes.cluster),
               PATIENCE_S, "smaller state files")
    status = volumes.cluster.wait_level()
    expect(status.revision - status.compact_revision > 50, "too little history is left", status)


@test
def repairs_use_the_free_pages_of_a_grown_file(story):
    volumes = with_live_data(story, 30, HISTORY_MINUTES=60, STATE_AUTO_DEFRAG="false")
    revision = volumes.overwrite(60)
    bulk.call(volumes.cluster.leader().client(), "Compact", revision=revision, physical=True)
    volumes.overwrite(8)
    follower = volumes.follower()
    volumes.leave_behind(follower, 2)
    volumes.disks[follower].fill(leave_bytes=30 * bulk.MIB)
    follower.launch()
    volumes.expect_return(follower)
    (volumes.disks[follower].path / "foreign").unlink()
    volumes.expect_repairs_in_place()


def delete_state(node):
    for folder in node.data_dir.glob("state*"):
        shutil.rmtree(folder)


@test
def a_member_without_space_for_its_snapshot_returns_as_doctor_advises(story):
    volumes = with_live_data(story, 70, megabytes=(256,) * 3)
    follower = volumes.follower()
    volumes.leave_behind(follower, 8)
    volumes.disks[follower].fill(leave_bytes=12 * bulk.MIB)
    follower.launch()
    said = volumes.wait_for_doctor("state*")
    expect("catching up" not in said, said)
    answer = expect_yes(story, volumes.cluster.leader(), follower.name)
    expect(f"{follower.name} can stop" in answer, answer)
    expect(follower.terminate() == 0)
    delete_state(follower)
    follower.launch()
    volumes.expect_return(follower)
    wait_until(lambda: "state*" not in volumes.doctor(), 60, "the end of the finding")


@test
def rejoin_moves_nothing_unless_a_second_copy_fits(story):
    volumes = with_live_data(story, 30)
    follower = volumes.follower()
    volumes.cluster.wait_level()
    expect(follower.terminate() == 0)
    foreign = volumes.disks[follower].fill(leave_bytes=10 * bulk.MIB)
    before = sorted(follower.data_dir.iterdir())
    follower.launch("--rejoin")
    expect(follower.exit_status() == 1 and "more disk space" in follower.log(), follower.log())
    expect(sorted(follower.data_dir.iterdir()) == before)
    foreign.unlink()
    volumes.disks[follower].fill(leave_bytes=60 * bulk.MIB)
    follower.launch("--rejoin")
    follower.wait_for_log("set aside the contents")


@test
def a_snapshot_is_installed_although_a_second_reserve_does_not_fit(story):
    volumes = with_live_data(story, 2, STATE_RESERVE_MB=64)
    follower = volumes.follower()
    volumes.leave_behind(follower, 4)
    volumes.disks[follower].fill(leave_bytes=60 * bulk.MIB)
    follower.launch()
    wait_until(lambda: "snapshot installed" in follower.log() or not follower.is_running(), PATIENCE_S, "the snapshot")
    expect(follower.is_running())
    volumes.overwrite(4)
    volumes.expect_return(follower)
    [state] = follower.data_dir.glob("state.*/data.mdb")
    wait_until(lambda: state.stat().st_size > 64 * bulk.MIB, 60, "that the new state has its reserve")


@test
def a_reserve_that_does_not_fit_takes_no_space(story):
    disk = story.disk(64)
    node = story.server(disk.path / "data", LOG_RESERVE_MB=2, STATE_OVERLAY_MB=4, STATE_RESERVE_MB=100).start()
    expect(shutil.disk_usage(disk.path).free > 20 * bulk.MIB)
    wait_until(lambda: node.status().disk_is_full, 60, "that the node reports its lack of space")


@test
def rejoin_needs_space_only_before_it_begins_a_move(story):
    disk = story.disk(64)
    node = story.server(disk.path / "data", NODE_ID="a", LOG_RESERVE_MB=16, STATE_RESERVE_MB=6).start()
    node.kill()
    disk.fill(leave_bytes=10 * bulk.MIB)
    expect(node.launch("--rejoin").exit_status() == 2, "a single node was advised to delete its state", node.log())
    node.settings["PEERS"] = f"b=127.0.0.1:{reserve_port(story)}"
    expect(node.launch("--rejoin").exit_status() == 1 and "more disk space" in node.log(), node.log())
    (node.data_dir / "aside-1.part").mkdir()  # as a kill leaves it before the first of the moves
    for situation in "the move has begun", "the flag has stayed in a template":
        node.launch("--rejoin")
        wait_until(lambda: node.is_serving() or not node.is_running(), 20, "that it serves or exits")
        expect(node.is_serving(), situation, node.log())
        node.kill()
        disk.fill(leave_bytes=2 * bulk.MIB)


@test
def history_gives_way_when_another_program_takes_the_space_below_a_quota(story):
    volumes = with_live_data(story, 8, megabytes=(VOLUME_MB + 64,), STATE_MAX_MB=56)
    server = volumes.cluster.leader()
    volumes.overwrite(40)
    Shell(server.address).ok("defrag")
    expect(compact_revision(volumes) == 0)
    volumes.disks[server].fill(leave_bytes=40 * bulk.MIB)
    wait_until(lambda: compact_revision(volumes) > 0, PATIENCE_S, "a compaction once the shortage has lasted")
    volumes.overwrite(64)


if __name__ == "__main__":
    main()

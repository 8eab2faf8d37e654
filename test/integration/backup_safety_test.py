#!/usr/bin/env python3
"""The backup under wrong clocks, members that disagree, copied disks and corruption."""

import os
import re
import shutil
import subprocess
import threading
import time

from support import expect, main, test
from support.backup import (KEY, OTHER_KEY, Archive, Clock, is_encrypted, lead, long_test, now, progress, put, start,
                            take_base, wait_for_warning, wait_until_archived)
from support.cluster import STEADY
from support.s3 import Bucket
from support.shell import Shell
from support.story import Skip, wait_until

SMALL = {"LOG_RESERVE_MB": 1, "STATE_OVERLAY_MB": 1}


def export(archive, moment):
    status, out, err = archive.run("export", "-time", moment)
    expect(status == 0, err)
    return out.removeprefix("key\t").strip(), err


# ---- The clock


@test
def a_restore_by_time_tells_of_a_clock_that_jumped(story):
    archive, clock = Archive(story), Clock(story)
    server = start(story, archive, **clock.settings)
    moments = {}
    for value, shift_s in (("a", 0), ("ahead", 3600), ("b", 0), ("behind", -3600), ("c", 0)):
        clock.shift(shift_s)
        server.put("key", value)
        moments[value] = now()
    wait_until_archived(server).terminate()
    expect(export(archive, moments["c"])[0] == "c")
    for _ in ("with the leader's notes", "as 2.2 wrote it"):
        for moment in moments.values():
            expect("clock" in export(archive, moment)[1], moment)
        for note in archive.files("clock"):
            note.unlink()


@long_test
def a_clock_that_is_wrong_from_the_start_is_noted(story):
    archive, clock = Archive(story), Clock(story)
    clock.shift(-3600)
    server = put(start(story, archive, **clock.settings), "a")
    wait_until(lambda: archive.files("clock"), 30, "the note")
    expect("differs from the backup store's" in server.log() and "clock" in export(archive, "now")[1])


# ---- Members


@test
def a_leader_that_was_paused_accuses_nobody(story):
    """Its successor's messages wait too, so it reads the archive before it hears that it was deposed."""
    archive = Archive(story)
    cluster = story.cluster(3, **archive.settings, **STEADY).start()
    paused = put(cluster.leader(), "before")
    others = cluster.others(paused)
    paused.pause()
    wait_until(lambda: Shell(others[0].address)("put", "key", "first")[0] == 0, 60, "a new leader")
    put(others[0], "a", "b", "c")
    for node in others:
        node.pause()
    paused.resume()
    wait_until(lambda: paused.status().leader_id != paused.name, 60, "that it steps down")
    for node in others:
        node.resume()
    wait_until_archived(put(cluster.leader(), "after"))
    expect(not re.search("cluster lacks|a copy|corrupt|has a gap|is lagging", paused.log()), paused.log())


def expect_barred(story, cause, **odd_settings):
    """As a follower that stops, and as the leader."""
    archive = Archive(story, BACKUP_KEY=KEY)
    cluster = story.cluster(3, **archive.settings, **STEADY)
    odd = cluster["c"]
    odd.settings.update(odd_settings)
    cluster.start()
    if cluster.leader() is odd:
        lead(cluster, cluster["a"])
    for node in cluster.others(odd):
        wait_until_archived(node)
    wait_for_warning(odd, cause)
    odd.put("first", "1")
    wait_until(lambda: "first" in archive.keys(), 30, "that the leader uploads")
    odd.terminate()
    expect(("may not be in the backup" in odd.log()) == ("BACKUP_URL" in odd_settings))
    odd.start()
    lead(cluster, odd)
    odd.put("second", "2")
    wait_for_warning(cluster["a"], cause)
    wait_until(lambda: "second" in archive.keys(), 30, "that the followers upload")
    odd.terminate()
    expect(all(is_encrypted(path.read_bytes()) for path in archive.files("*")))
    expect(archive.json("verify")["spans"][0]["label"] == odd.settings["CLUSTER"])


@test
def a_member_without_the_key_uploads_nothing(story):
    expect_barred(story, "BACKUP_KEY", BACKUP_KEY="")


@long_test
def a_member_with_another_key_uploads_nothing(story):
    expect_barred(story, "BACKUP_KEY", BACKUP_KEY=OTHER_KEY)


@long_test
def a_member_with_another_url_uploads_nothing(story):
    expect_barred(story, "BACKUP_URL", BACKUP_URL=(story.directory / "other").as_uri())
    expect(not (story.directory / "other").exists())


@long_test
def three_keys_raise_three_alerts(story):
    archive = Archive(story)
    cluster = story.cluster(3, **archive.settings)
    for node, key in zip(cluster, (KEY, OTHER_KEY, "8d" * 32), strict=True):
        node.settings["BACKUP_KEY"] = key
    for node in cluster.start():
        wait_for_warning(node, "BACKUP_KEY differs")
    expect(not archive.files("*"))


@long_test
def keys_rotate_without_an_alert(story):
    archive = Archive(story, BACKUP_KEY=KEY)
    cluster = story.cluster(3, **archive.settings).start()
    for keys in (f"{KEY},{OTHER_KEY}", f"{OTHER_KEY},{KEY}"):
        for node in cluster:
            put(node, keys).terminate()
            node.settings["BACKUP_KEY"] = keys
            node.start()
    put(cluster.leader(), "last")
    expect(not any("backup failed" in node.log(everything=True) for node in cluster))
    wait_until(lambda: "last" in archive.run("export", BACKUP_KEY=OTHER_KEY)[1], 30, "a base under the new key")


@long_test
def a_restored_cluster_without_the_key_uploads_nothing(story):
    archive = Archive(story, BACKUP_KEY=KEY)
    put(start(story, archive), "1").kill()
    files, server = archive.files("*"), story.server(**archive.settings | {"BACKUP_KEY": ""})
    archive.json("restore", "-data-dir", server.data_dir)
    wait_for_warning(server.start(), "this member has no key")
    expect(archive.files("*") == files)


@long_test
def a_folder_that_is_not_shared_is_noticed(story):
    """The same URL leads each process to its own working directory."""
    cluster = story.cluster(3, BACKUP_URL="file:///proc/self/cwd/archive", **STEADY)
    for node in cluster:
        (story.directory / node.name).mkdir()
        node.launch(under=["env", "-C", str(story.directory / node.name)])
    first = cluster.leader().wait_until_ready()
    second = cluster.others(first)[0]
    wait_until_archived(first)
    wait_for_warning(second, "not shared")
    lead(cluster, second)
    wait_for_warning(first, "not shared")
    second.put("key", "1")
    expect(not (story.directory / second.name / "archive").exists())


@long_test
def an_unmounted_folder_is_not_replaced(story):
    archive = Archive(story)
    archive.path.mkdir()
    if os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        raise Skip("mounting needs root")
    mount = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none "$0" && exec "$@"', str(archive.path)]
    server = wait_until_archived(story.server(**archive.settings).start(under=mount))
    subprocess.run(["nsenter", "--mount", f"--target={server.process.pid}", "umount", "-l", archive.path], check=True)
    server.put("key", "1")
    wait_for_warning(server, "no longer mounted")
    server.terminate()
    wait_for_warning(server.start(), "check that it is mounted")
    expect(not archive.files("*"))
    take_base(server)
    expect(wait_until_archived(server) and archive.keys() == {"key": "1"})


@long_test
def late_files_do_not_stop_the_database(story):
    archive = Archive(story, BACKUP_KEY_FILE=story.directory / "key", BACKUP_RESTORE="off")
    server = story.server(**archive.settings).start()
    server.put("key", "1")
    wait_for_warning(server, "BACKUP_KEY_FILE")
    expect(not archive.files("*"))
    archive.settings["BACKUP_KEY_FILE"].write_text(KEY)
    expect(wait_until_archived(server) and archive.keys() == {"key": "1"})


# ---- Copies


def copy_running(story, archive, server):
    server.pause()
    copy = story.server(shutil.copytree(server.data_dir, story.directory / "copy"), **archive.settings)
    server.resume()
    return copy


@test
def a_copy_of_a_running_node_uploads_nothing(story):
    archive = Archive(story)
    server = put(start(story, archive, **SMALL), "original")
    files = archive.files("*")
    copy = copy_running(story, archive, server).start()
    copy.put("key", "copy")
    wait_for_warning(copy, "is a copy")
    expect(archive.files("*") == files)
    server.kill()
    take_base(copy)
    expect(wait_until_archived(copy) and archive.keys() == {"key": "copy"})


@test
def backup_now_confirms_a_copy_during_a_slow_check(story):
    bucket, is_listing = Bucket(story, 1000), threading.Event()
    archive = Archive(story, **bucket.settings)
    server = put(start(story, archive, **SMALL), "original")
    copy = copy_running(story, archive, server)
    server.kill()
    wait_for_warning(copy.start(), "is a copy")

    def delay_s(request):
        if "?" not in request.path:
            return 0
        is_listing.set()
        return 0.3
    bucket.delay_s = delay_s
    wait_until(is_listing.is_set, 60, "the next check")
    take_base(copy)


@long_test
def the_original_takes_the_archive_back_from_a_copy(story):
    archive = Archive(story)
    server = put(start(story, archive, **SMALL), "original")
    copy = copy_running(story, archive, server)
    (copy.data_dir / "backup-origin").unlink()  # a volume snapshot keeps the inode
    put(copy.start(), "copy", "copy again")
    wait_for_warning(server, "a copy of this cluster")
    wait_until_archived(put(server, "original again"))
    wait_for_warning(copy, "set a new BACKUP_URL")
    expect(archive.keys() == {"key": "original again"} and archive.json("verify"))
    expect(archive.keys("-revision", 2) == {"key": "original"})


@test
def a_copy_is_ignored_although_the_original_dies_before_it_notices(story):
    bucket, other = Bucket(story, 1000), Bucket(story, 1000)
    archive = Archive(story, **bucket.settings)
    server = put(start(story, archive, **SMALL), "shared")
    other.objects |= bucket.objects  # so that neither sees the other's uploads yet
    copy = copy_running(story, Archive(story, **other.settings), server)
    (copy.data_dir / "backup-origin").unlink()
    take_base(put(copy.start(), "copy", "copy again"))
    put(server, "original").kill()
    bucket.objects |= other.objects
    other.objects = bucket.objects
    expect(archive.keys() == {"key": "original"} and archive.json("verify"))
    expect("a copy of the cluster" in archive.run("export").err)

    story.say("the copy learns that it has no backup, and the original continues after a restart")
    Shell(copy.address)("backup", "now")
    wait_for_warning(copy, "set a new BACKUP_URL")
    copy.kill()
    wait_for_warning(copy.start(), "copy")
    put(server.start(), "restarted")
    expect(archive.keys() == {"key": "restarted"} and archive.run("export").err == "")


@long_test
def a_stopped_node_may_move_but_only_one_copy_uploads(story):
    archive = Archive(story)
    server = put(start(story, archive, **SMALL), "old")
    server.terminate()
    wait_until_archived(story.server(shutil.copytree(server.data_dir, story.directory / "moved"),
                                     **archive.settings).start())
    wait_for_warning(server.start(), "the archive has entries that this cluster lacks")


# ---- Repair


@test
def the_cluster_verifies_and_repairs_its_archive(story):
    archive = Archive(story, BACKUP_KEY=KEY, BACKUP_VERIFY_EVERY="1s")
    server = put(start(story, archive), "a")
    for kind in ("log", "part"):
        bases, path = archive.files("base"), archive.files(kind)[-1]
        with path.open("r+b") as file:  # at once, so that it is never seen truncated
            file.seek(-4, os.SEEK_END)
            file.write(b"flip")
        wait_until(lambda bases=bases: archive.files("base") != bases, 30, "a new base")
        now_s = time.time()
        wait_until(lambda at=now_s: server.metric("phalanx_backup_verified_timestamp_seconds") > at, 30, "proof")
        wait_until_archived(server)
        expect(f"{path.name} is corrupt" in server.log() and archive.keys() == {"key": "a"})
    expect("same file system" in server.log())
    expect(b"backup verified" in Shell(server.address)("health")[1])


@long_test
def a_cluster_replaces_a_base_that_lost_a_part(story):
    archive = Archive(story)
    cluster = story.cluster(3, **archive.settings, **SMALL, **STEADY).start()
    leader = wait_until_archived(put(cluster.leader(), "a"))
    wait_until(lambda: all((node.data_dir / "backup-origin").exists() for node in cluster), 30,
               "that all members have seen the base")
    since_ms = leader.status().uptime_ms
    leader.wait_for_status(lambda status: status.uptime_ms > since_ms + 2000, what="their next reports")
    bases = archive.files("base")
    archive.files("part")[-1].unlink()
    wait_until(lambda: set(archive.files("base")) - set(bases), 30, "a new base")
    put(leader, "b")
    expect(archive.keys() == {"key": "b"})


@long_test
def a_base_on_request_holds_the_newest_revision(story):
    archive = Archive(story)
    cluster = story.cluster(3, STATE_FLUSH_MS=600_000, **archive.settings).start()
    follower = put(cluster.others(cluster.leader())[0], "1")
    expect(take_base(follower)["revision"] == 2)
    wait_until(lambda: progress(follower)["verified_at_ms"], 30, "that a follower tells of the verification")
    for node in cluster:
        node.kill()
    for segment in archive.files("log"):
        segment.unlink()
    expect(archive.keys() == {"key": "1"})


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The leader's upkeep of a continuous backup: bases, pruning, merging and verification."""

import subprocess
import threading
import time

from support import expect, main, test
from support.backup import (SHIFTED_UPTIME, Archive, Clock, progress, put, start, take_base, wait_for_warning,
                            wait_until_archived)
from support.s3 import Bucket
from support.shell import Shell
from support.story import wait_until

MIB = 1 << 20
DENIED = (403, "AccessDenied")


def names(bucket, kind):
    return sorted(name for name in list(bucket.objects) if f"/{kind}-" in name)


def is_for(request, method, kind):
    return request.command == method and f"/{kind}-" in request.path


def fill(story, server, megabytes):
    for number in range(4 * megabytes):
        server.put(f"large-{number}", story.random.randbytes(MIB // 8).hex())


def wait_for_verification(server):
    """Of all that was written so far."""
    now_ms = time.time() * 1000
    wait_until(lambda: (progress(server)["verified_at_ms"] or 0) > now_ms, 30, "a verification")


# ---- Space


@test
def a_base_needs_no_space_for_a_copy(story):
    disk, archive = story.disk(400), Archive(story)
    server = story.server(disk.path / "data", LOG_RESERVE_MB=1, **archive.settings).start()
    fill(story, server, 16)
    take_base(server)
    disk.fill(leave_bytes=6 * MIB)
    base = take_base(server)
    expect(base["bytes"] > disk.free_bytes(), base, disk.free_bytes())
    expect(len(archive.keys()) == 64)


@test
def a_base_whose_upload_hangs_releases_its_snapshot_when_space_is_short(story):
    disk, bucket, goes_on = story.disk(400), Bucket(story, 1000), threading.Event()
    archive = Archive(story, **bucket.settings)
    server = story.server(disk.path / "data", STATE_FLUSH_MS=50, LOG_RESERVE_MB=1, **archive.settings).start()
    story.at_end(goes_on.set)
    fill(story, server, 6)
    take_base(server)
    hanging = []

    def hang(request):
        if is_for(request, "PUT", "part"):
            hanging.append(request.path)
            goes_on.wait()
        return 0

    def is_reading():
        return b"backup-state" in subprocess.run(f"cat /proc/{server.process.pid}/task/*/comm", shell=True,
                                                 capture_output=True, check=False).stdout
    foreign = disk.fill(leave_bytes=24 * MIB)  # not full, or puts would fail until the node measures again
    bucket.delay_s = hang
    threading.Thread(target=Shell(server.address), args=("backup", "now"), daemon=True).start()
    wait_until(lambda: hanging and is_reading(), 60, "the upload of a part")
    foreign.unlink()  # the snapshot keeps the bound that it began with
    wait_until(lambda: fill(story, server, 1) or not is_reading(), 120, "that the snapshot is closed")
    written_mib = server.status().revision // 4  # fill() makes four puts for each MiB
    expect(written_mib < 60, "the snapshot outlasted its bound of 12 MiB, after writes of", written_mib, "MiB")
    server.put("key", "accepted")
    goes_on.set()
    server.wait_for_log("free space in DATA_DIR")
    take_base(wait_until_archived(server))
    expect(archive.keys()["key"] == "accepted")


@test
def a_failed_base_leaves_no_parts(story):
    bucket = Bucket(story, 1000)
    server = start(story, Archive(story, **bucket.settings))
    fill(story, server, 5)
    parts = names(bucket, "part")
    bucket.refusal = lambda request: is_for(request, "PUT", "part") and "/part-000000000002" in request.path and DENIED
    expect(Shell(server.address)("backup", "now", "-timeout", "120s")[0] == 1)
    wait_until(lambda: names(bucket, "part") == parts, 30, "that its parts are deleted")


# ---- Failing tasks


@test
def a_failing_base_stops_neither_merging_nor_verification(story):
    bucket = Bucket(story, 1000)
    server = start(story, Archive(story, **bucket.settings), BACKUP_VERIFY_EVERY="1s")
    put(server, *"abcdefgh")
    bucket.refusal = lambda request: is_for(request, "PUT", "part") and DENIED
    expect(Shell(server.address)("backup", "now")[0] == 1)
    wait_until(lambda: names(bucket, "pack"), 20, "merged segments")
    wait_for_verification(server)
    wait_for_warning(server, "cannot upload a base")
    diagnosis = Shell(server.address)("doctor")[1]
    expect(b"cannot upload a base" in diagnosis and b"its credentials" not in diagnosis, diagnosis)


@test
def failing_deletes_stop_neither_bases_nor_verification(story):
    bucket = Bucket(story, 1000)
    bucket.refusal = lambda request: request.command == "DELETE" and DENIED
    server = start(story, Archive(story, **bucket.settings), BACKUP_RETENTION="1s", BACKUP_VERIFY_EVERY="1s",
                   STATE_FLUSH_MS=100)
    wait_until(lambda: server.put("key", "1") and "AccessDenied" in progress(server)["problem"], 20, "a failure")
    wait_for_verification(server)
    take_base(server)
    wait_for_warning(server, "cannot delete expired objects")
    bucket.refusal = lambda _: None
    wait_until_archived(server)


# ---- Verification


@test
def verification_reads_each_new_segment_and_the_base_once(story):
    bucket, reads = Bucket(story, 1000), []
    bucket.refusal = lambda request: request.command == "GET" and reads.append(request.path)
    server = start(story, Archive(story, **bucket.settings), BACKUP_VERIFY_EVERY="1s", BACKUP_RETENTION=0)
    fill(story, server, 8)
    take_base(server)
    wait_for_verification(put(server, "a"))
    expect(all(f"/bucket/{name}" in reads for name in names(bucket, "pack") + names(bucket, "part")))
    reads.clear()
    wait_for_verification(put(server, "b"))
    objects = [path for path in reads if "?" not in path]
    expect(objects and all(f"-{server.status().revision}-" in path and "/log-" in path for path in objects), reads)
    expect(f"until_revision={server.status().revision}" in server.log())


@test
def a_corrupt_segment_is_found_behind_a_newer_base(story):
    archive = Archive(story)
    server = start(story, archive, STATE_FLUSH_MS=50)
    wait_until(lambda: progress(server).get("verified_at_ms"), 30, "the first verification")
    fill(story, server, 2)
    put(server, "a")
    path = archive.files("pack")[0]
    path.write_bytes(path.read_bytes()[:-4] + b"flip")
    take_base(server)
    server.wait_for_log(f"{path.name} is corrupt")
    wait_until(lambda: server.metric("phalanx_backup_gaps_total"), 30, "the report of the gap")
    wait_until_archived(server)
    expect(server.metric("phalanx_backup_gaps_total") == 1)


# ---- Time


@test
def bases_and_pruning_go_on_after_an_idle_base_and_a_restart(story):
    """The monotonic clock jumps, in place of 15 idle minutes."""
    archive, clock = Archive(story, BACKUP_RETENTION="2s"), Clock(story, SHIFTED_UPTIME)
    server = put(start(story, archive, STATE_FLUSH_MS=100, **clock.settings), "a")
    clock.shift(900)
    take_base(server)
    idle_bases = set(archive.files("base"))
    server.kill()
    server.settings["LD_PRELOAD"] = ""
    server.start()
    wait_until(lambda: put(server, "b") and not idle_bases & set(archive.files("base")), 30, "that they expire")
    expect(archive.keys() == {"key": "b"})


if __name__ == "__main__":
    main()

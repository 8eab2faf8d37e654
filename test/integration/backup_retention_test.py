#!/usr/bin/env python3
"""Pruning of a continuous backup."""

import shutil

from support import backup, expect, main, test
from support.backup import KEY, OTHER_KEY, Archive, Clock, long_test, put, start, take_base
from support.s3 import Bucket
from support.shell import Shell


@test
def pruning_keeps_the_retention_restorable(story):
    backup.outlive_the_retention(story, Archive(story))


@test
def pruning_may_stop_after_any_delete(story):
    bucket = Bucket(story)
    backup.outlive_the_retention(story, Archive(story, **bucket.settings))
    copy = Archive(story)
    expect(bucket.after_deletes)
    for objects in bucket.after_deletes:
        copy.fill(objects)
        [span] = copy.json("verify")["spans"]
        expect(len(copy.keys()) == span["until_revision"] - 1, span)
        shutil.rmtree(copy.path)


@test
def a_base_reaches_the_store_after_the_segments_that_it_covers(story):
    bucket = Bucket(story, 1000)
    server = start(story, Archive(story, **bucket.settings))
    bucket.delay_s = lambda request: 1 if request.command == "PUT" and "/log-" in request.path else 0
    server.put("key", "delayed")
    expect(take_base(server)["revision"] == 2)
    bucket.delay_s = lambda _: 0
    bucket.refusal = lambda request: request.command == "PUT" and "/log-" in request.path and (403, "AccessDenied")
    server.put("key", "refused")
    status, _, err = Shell(server.address)("backup", "now", "-timeout", "120s")
    expect(status == 1 and b"AccessDenied" in err, status, err)
    server.kill()

    copy, objects = Archive(story), dict(bucket.objects)  # in the order of their arrival
    for name, content in objects.items():
        copy.fill({name: content})
        if "/base-" in name:
            expect(len(copy.json("verify")["spans"]) == 1, name)


@test
def a_clock_that_was_set_back_prunes_nothing_early(story):
    archive = Archive(story, BACKUP_KEY=KEY, BACKUP_RETENTION="1h")
    server = put(start(story, archive), "a", "b")
    server.terminate()
    # Each change of the key makes a base, and pruning follows it.
    clock = Clock(story)
    clock.shift(-86400)
    server.settings.update(clock.settings, BACKUP_KEY=f"{OTHER_KEY},{KEY}")
    server.start().wait_for_log("backup base uploaded")
    put(server, "c").kill()
    archive.settings["BACKUP_KEY"] = f"{KEY},{OTHER_KEY}"
    server.settings.update(archive.settings, LD_PRELOAD="")
    server.start().wait_for_log("backup base uploaded")
    put(server, "d").terminate()
    for revision, value in enumerate("abcd", 2):
        expect(archive.keys("-revision", revision) == {"key": value})


@test
def a_clock_that_jumps_ahead_prunes_nothing(story):
    archive, clock = Archive(story, BACKUP_RETENTION="1h"), Clock(story)
    server = put(start(story, archive, **clock.settings), "a")
    for days in (1, 2):
        take_base(server)
        clock.shift(days * 86400)
        server.put("key", "b")
    take_base(server)
    put(server, "c").terminate()
    expect("wall clock has jumped" in server.log() and len(archive.files("base")) == 4)
    expect(archive.keys("-revision", 2) == {"key": "a"})


@long_test
def verify_finds_no_fault_while_pruning_runs(story):
    bucket = Bucket(story, 1000)
    archive = Archive(story, **bucket.settings)
    server = start(story, archive, BACKUP_RETENTION="2s", STATE_FLUSH_MS=50)
    bucket.delay_s = lambda request: 0.15 if "Credential=slow/" in request.headers["Authorization"] else 0
    backup.Writers(story, [server]).start()
    while len(bucket.after_deletes) < 80:
        archive.json("verify", AWS_ACCESS_KEY_ID="slow")


if __name__ == "__main__":
    main()

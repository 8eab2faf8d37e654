#!/usr/bin/env python3
"""Pruning of a continuous backup."""

import shutil

from support import backup, expect, main, test
from support.backup import KEY, OTHER_KEY, Archive, put, start
from support.preload import preloading
from support.s3 import Bucket

CLOCK_A_DAY_BEHIND = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (clock == CLOCK_REALTIME) time->tv_sec -= 86400;
    return result;
}
"""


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
        for name, content in objects.items():
            path = copy.path / name.removeprefix("a/prefix/")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
        [span] = copy.json("verify")["spans"]
        expect(len(copy.keys()) == span["until_revision"] - 1, span)
        shutil.rmtree(copy.path)


@test
def a_clock_that_was_set_back_prunes_nothing_early(story):
    archive = Archive(story, BACKUP_KEY=KEY, BACKUP_RETENTION="1h")
    server = put(start(story, archive), "a", "b")
    server.terminate()
    # Each change of the key makes a base, and pruning follows it.
    server.settings.update(preloading(story, CLOCK_A_DAY_BEHIND), BACKUP_KEY=f"{OTHER_KEY},{KEY}")
    server.start().wait_for_log("backup base uploaded")
    put(server, "c").kill()
    archive.settings["BACKUP_KEY"] = f"{KEY},{OTHER_KEY}"
    server.settings.update(archive.settings, LD_PRELOAD="")
    server.start().wait_for_log("backup base uploaded")
    put(server, "d").terminate()
    for revision, value in enumerate("abcd", 2):
        expect(archive.keys("-revision", revision) == {"key": value})


if __name__ == "__main__":
    main()

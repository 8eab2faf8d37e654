#!/usr/bin/env python3
"""A bucket that hangs or is slow neither stops the backup for long nor hides a seal."""

import shutil
import time

from support import expect, main, test
from support.backup import Archive, archive_with_segments, start, wait_until_archived
from support.client import CallFailed
from support.keyed import launch
from support.restores import auto, expect_restored, lose, write
from support.s3 import Bucket
from support.story import wait_until

FOREVER_S = 600


@test
def the_backup_resumes_soon_after_the_bucket_has_hung(story):
    """The third attempt is the first retry under the same name."""
    bucket, times = Bucket(story, 1000), []
    server = start(story, Archive(story, **bucket.settings))

    def hang(request):
        if request.command != "PUT" or "/log-" not in request.path:
            return 0
        times.append(time.monotonic())
        return FOREVER_S if len(times) <= 3 else 0
    bucket.delay_s = hang
    server.put("key", "1")
    wait_until(lambda: len(times) > 3, 60, "the fourth attempt")
    expect(times[3] - times[2] < 30, times)
    wait_until_archived(server)


@test
def a_bucket_may_be_slower_than_the_first_retry_allows(story):
    bucket, archive = archive_with_segments(story, 0)
    bucket.delay_s = lambda request: 7 if "list-type" in request.path else 0
    expect(archive.keys() == {"key": "1"})


def stall_puts(request):
    return FOREVER_S if request.command == "PUT" else 0


def outcome_of_put(node):
    """None: the node has not decided yet."""
    try:
        node.client().put("key", "stray")
    except CallFailed as failure:
        return "sealed" if "sealed" in str(failure) else None
    return "accepted"


@test
def slow_requests_hide_no_seal_and_stop_no_unsealed_cluster(story):
    bucket = Bucket(story, 1000)
    node = story.server(**auto(Archive(story, **bucket.settings))).start()
    write(node, "old")
    node.kill()
    volume = node.data_dir.rename(story.directory / "volume")
    expect_restored([node.launch()], "old")
    write(node, "new")
    node.kill()
    bucket.delay_s = stall_puts
    launch(node)
    expect(wait_until(lambda: outcome_of_put(node), 30, "a response") == "accepted")
    for delay_s in (stall_puts, lambda _request: 2.5):
        lose(node)
        shutil.copytree(volume, node.data_dir)
        bucket.delay_s = delay_s
        launch(node)
        expect(wait_until(lambda: outcome_of_put(node), 30, "a response") == "sealed")


if __name__ == "__main__":
    main()

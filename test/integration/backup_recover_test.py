#!/usr/bin/env python3
"""`phalanx recover` with a continuous backup beside the survivors."""

import contextlib
import shutil

from support import expect, main, test
from support.backup import KEY, OTHER_KEY, Archive, put, start, wait_until_archived
from support.client import CallFailed
from support.s3 import Bucket
from support.shell import Shell


def recover(story, archive, source, *flags):
    server = story.server()
    status, _, err = story.cli("recover", source, "-data-dir", server.data_dir, *flags, **archive.settings)
    expect(status == 0, err)
    return {item["key"]: item["value"] for item in Shell(server.start().address).json("export")["items"]}


@test
def recover_applies_a_backup_that_reaches_further(story):
    archive = Archive(story, BACKUP_KEY=KEY)
    server = start(story, archive, LOG_RESERVE_MB=1, STATE_OVERLAY_MB=1, STATE_FLUSH_MS=600_000)
    server.terminate()
    behind = shutil.copytree(server.data_dir, story.directory / "behind")
    put(server.start(), "archived").kill()
    del server.settings["BACKUP_URL"]
    server.start().put("key", "only logged")
    server.kill()
    expect(recover(story, archive, behind) == {"key": "archived"})
    expect(recover(story, archive, server.data_dir) == {"key": "only logged"})

    archive.settings["BACKUP_KEY"] = OTHER_KEY
    status, _, err = story.cli("recover", behind, "-data-dir", behind, **archive.settings)
    expect(status == 1 and "wrong key" in err and "reaches further, to revision 2" in err, status, err)
    expect(recover(story, archive, behind, "-accept-loss") == {})


@test
def recover_needs_consent_to_go_on_without_the_store(story):
    bucket = Bucket(story)
    archive = Archive(story, **bucket.settings)
    server = start(story, archive, LOG_RESERVE_MB=1, STATE_OVERLAY_MB=1)
    server.terminate()
    behind = shutil.copytree(server.data_dir, story.directory / "behind")
    put(server.start(), "archived").kill()
    for refused in ("list-type", "/log-"):
        bucket.refusal = lambda request, refused=refused: refused in request.path and (403, "AccessDenied")
        status, _, err = story.cli("recover", behind, "-data-dir", behind, **archive.settings)
        expect(status == 1 and "AccessDenied" in err and "-accept-loss" in err, status, err)
        expect(recover(story, archive, behind, "-accept-loss") == {})


@test
def recover_needs_consent_if_the_folder_is_not_mounted(story):
    archive = Archive(story)
    server = put(start(story, archive, LOG_RESERVE_MB=1, STATE_OVERLAY_MB=1), "archived")
    server.terminate()
    shutil.move(archive.path, story.directory / "unmounted")
    status, _, err = story.cli("recover", server.data_dir, "-data-dir", server.data_dir, **archive.settings)
    expect(status == 1 and "mounted" in err and "-accept-loss" in err, status, err)
    expect(recover(story, archive, server.data_dir, "-accept-loss") == {"key": "archived"})


@test
def recover_does_not_choose_between_two_histories(story):
    archive = Archive(story)
    server = start(story, archive, LOG_RESERVE_MB=1, STATE_OVERLAY_MB=1)
    server.terminate()
    copy = story.server(shutil.copytree(server.data_dir, story.directory / "copy"), STATE_FLUSH_MS=600_000)
    put(server.start(), "original").kill()
    copy.start().put("key", "rolled back")
    copy.kill()
    command = ["recover", copy.data_dir, "-data-dir", story.directory / "new"]
    status, _, err = story.cli(*command, **archive.settings)
    expect(status == 1 and "another history" in err, status, err)
    expect(recover(story, archive, copy.data_dir, "-accept-loss") == {"key": "original"})
    status, _, err = story.cli(*command, BACKUP_URL=archive.settings["BACKUP_URL"] + "-typo")
    expect(status == 0 and "has no backup of cluster" in err, status, err)


@test
def recover_fills_a_gap_of_the_backup_from_the_log(story):
    archive = Archive(story)
    server = put(start(story, archive, LOG_RESERVE_MB=1, STATE_OVERLAY_MB=1, STATE_FLUSH_MS=600_000), "in the gap")
    server.kill()
    behind, segment = shutil.copytree(server.data_dir, story.directory / "behind"), archive.files("log")[-1]
    put(server.start(), "after").kill()
    segment.unlink()
    expect(recover(story, archive, behind) == {"key": "after"})


@test
def recover_prefers_the_backup_to_a_deposed_leaders_log(story):
    archive = Archive(story)
    cluster = story.cluster(3, **archive.settings).start()
    deposed = wait_until_archived(cluster.leader())
    others = cluster.others(deposed)
    for node in others:
        node.kill()
    for number in range(10):
        with contextlib.suppress(CallFailed):
            deposed.standing_client().put(f"uncommitted/{number}", "1", timeout=0.02)
    deposed.kill()
    for node in others:
        node.launch()
    put(cluster.leader(), "committed")
    expect(recover(story, archive, deposed.data_dir) == {"key": "committed"})


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""`phalanx backup history`."""

import json
import shutil

from support import expect, main, test
from support.backup import KEY, OTHER_KEY, Archive, put, start, take_base, wait_until_stored
from support.shell import Shell
from support.story import ROOT, wait_until


def history(archive, *arguments, status=0):
    got, out, err = archive.run("history", *arguments, "-o", "json")
    expect(got == status, got, out, err)
    return [json.loads(line) for line in out.splitlines()]


def values(changes):
    return [change.get("value") for change in changes]


@test
def it_shows_what_the_cluster_has_compacted(story):
    archive = Archive(story, BACKUP_KEY=KEY)
    server = start(story, archive, BCRYPT_COST=4)
    sh = Shell(server.address)

    def root(*words):
        return sh.ok(*words, "-user", "root:secret", "-timeout", "60s")
    server.put("key", "anonymous")
    server.put("key-2", "another key")
    sh.ok("user", "add", "root", "-timeout", "60s", stdin=b"secret\n")
    sh.ok("user", "grant", "root", "root", "-timeout", "60s")
    root("auth", "enable")
    root("put", "key", "by root")
    root("delete", "-prefix", "k")
    leased = ("put", "key", "leased", "-ttl", "1s", "-user", "root:secret", "-timeout", "60s")
    wait_until(lambda: sh(*leased)[0] == 0, 60, "a put before its lease expires")
    live = wait_until(lambda: b"lease-expired" in (out := root("history", "key", "-origin")) and out, 60, "the expiry")
    root("compact", "7")
    root("backup", "now")
    root("put", "key", "last")
    wait_until(lambda: "last" in archive.run("history", "key").out, 60, "the upload")
    server.kill()

    expect(archive.run("history", "key").out.startswith(live.decode()), live)
    changes = history(archive, "key")
    expect(values(changes) == ["anonymous", "by root", None, "leased", None, "last"], changes)
    deletion = changes[2]["origin"]
    expect((deletion["user"], deletion["address"]) == ("root", "127.0.0.1"), deletion)
    expect(archive.keys("-before", deletion["time"]) == {"key": "by root", "key-2": "another key"})
    expect(history(archive, "absent", status=3) == [] and len(history(archive, "-hex", b"key-2".hex())) == 2)
    archive.fails("history", "key", says=["wrong key", "incomplete"], BACKUP_KEY=OTHER_KEY)
    archive.files("base")[0].unlink()  # as pruning does
    expect(history(archive, "key") == changes[4:])


@test
def it_goes_on_after_a_gap_and_fails(story):
    archive = Archive(story)
    server = put(start(story, archive), "before")
    server.put("key", "lost")
    server.put("key", "in the base")
    revision = server.put("other", "1").revision
    Shell(server.address).ok("compact", str(revision), "-timeout", "60s")
    take_base(server)
    server.put("key", "after")
    wait_until_stored(server).kill()
    next(path for path in archive.files("log") if int(path.name.split("-")[3]) > 2).unlink()
    expect(values(history(archive, "key", status=1)) == ["before", "in the base", "after"])
    expect("lacks revisions 3 to 4" in archive.run("history", "key").err)


@test
def an_archive_of_2_2_has_times(story):
    archive = Archive(story, BACKUP_KEY=f"{OTHER_KEY},{KEY}")
    shutil.unpack_archive(ROOT / "test/integration/stored/backup-2.2.0.tar.xz", archive.path)
    changes = history(archive, "key")
    expect(values(changes) == list("abc") and all(change["origin"]["time"] for change in changes), changes)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Records the files that a release stores, as releases/VERSION.tar.xz, for stored_releases_test.py.

PHALANX_SERVER and PHALANX_CLI name the release's programs; the default is the current build. Each set has:

    directory      of a node that was killed, with half of its writes only in the log
    snapshot       what `phalanx snapshot save` wrote
    export.txt     what `phalanx export` printed; also export.json
    archive        the backup archive, from 2.2 on
    views.json     what the release itself showed of that store (support/releases.py)

EXTRAS adds the files that only one release wrote."""

import itertools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

from support import expect, main, releases, test  # noqa: E402
from support.backup import KEY, wait_until_archived  # noqa: E402
from support.compaction import compact_all, fill_history  # noqa: E402
from support.contents import call, revision_of  # noqa: E402
from support.kills import killed_during_a_flush  # noqa: E402
from support.scene import login  # noqa: E402
from support.story import CLI, ROOT, SERVER, wait_until  # noqa: E402

RELEASE = re.search(r"\d+\.\d+\.\d+", subprocess.check_output([SERVER, "--version"], text=True))[0]
VERSION = releases.version_of(RELEASE)
HAS_ETCD_API = VERSION >= (2, 0)
HAS_LOCKS_AND_USERS = VERSION >= (2, 1)
HAS_BACKUP = VERSION >= (2, 2)
HAS_ORIGINS = VERSION >= (2, 3)
HAS_MESSAGES = VERSION >= (3, 1)

# Small files, and no flush before the shutdown.
SETTINGS = {"LOG_RESERVE_MB": 8, "STATE_RESERVE_MB": 8, "STATE_OVERLAY_MB": 1, "STATE_FLUSH_MS": 600000}
LEASE_TTL_S = 10**9


def run(program, *arguments):
    return subprocess.check_output([program, *map(str, arguments)])


def write_keys(client, folder):
    for value in ("first", "second"):
        client.put(f"{folder}/changed", value)
    client.put(f"{folder}/swapped", "new", prev_revision=client.put(f"{folder}/swapped", "old").revision)
    client.put(f"{folder}/deleted", "gone")
    client.delete(f"{folder}/deleted")
    client.put(f"{folder}/empty", "")
    client.put(f"{folder}/text é", 'a\ttab, a "quote", a \\ and\ntwo lines')
    client.put(folder.encode() + b"/binary\xff", bytes(range(256)))


def write_through_etcd_api(client, folder, lease, compacted):
    for step in (
            f"KV/Compact revision:{(compacted + revision_of(client)) // 2}",
            f"Lease/LeaseGrant ID:{lease} TTL:{LEASE_TTL_S}",
            f"Lease/LeaseGrant ID:{lease + 1} TTL:{LEASE_TTL_S}",
            f'KV/Put key:"{folder}/leased" value:"kept" lease:{lease}',
            f'KV/Put key:"{folder}/revoked" value:"gone" lease:{lease + 1}',
            f"Lease/LeaseRevoke ID:{lease + 1}",
            f'KV/Txn compare {{ key:"{folder}/changed" target:VALUE value:"second" }} '
            f'success {{ request_put {{ key:"{folder}/txn/a" value:"1" }} }} '
            f'success {{ request_put {{ key:"{folder}/txn/b" value:"2" }} }} '
            f'success {{ request_put {{ key:"{folder}/txn/c" value:"3" }} }}',
            f'KV/DeleteRange key:"{folder}/txn/b" range_end:"{folder}/txn0"'):
        call(client, step)
    if HAS_LOCKS_AND_USERS:
        call(client, f'Lock/Lock name:"{folder}/lock" lease:{lease}')


def write_as_a_user(client):
    for step in ('UserAdd name:"root" password:"r"', 'RoleAdd name:"root"', 'UserGrantRole user:"root" role:"root"',
                 'RoleAdd name:"reader"', 'RoleGrantPermission name:"reader" perm { key:"a" range_end:"b" }',
                 "AuthEnable"):
        call(client, f"Auth/{step}")
    token = login(client, "root", "r")
    call(client, 'KV/Put key:"by root" value:"1"', token=token)
    call(client, "Auth/AuthDisable", token=token)


def write_with_message(server, key):
    run(CLI, "put", key, "1", "-m", f"why é\t{key}", "-addr", server.address)


def write_lasting_origin(server):
    """Returns the compacted revision."""
    write_with_message(server, "lasting")
    fill_history(server.client())
    compact_all(server.client())
    return revision_of(server.client())


def write(server, folder, lease, compacted):
    write_keys(server.client(), folder)
    if HAS_ETCD_API:
        write_through_etcd_api(server.client(), folder, lease, compacted)
    if HAS_MESSAGES:
        write_with_message(server, f"{folder}/explained")


def save_views(server, path, *names):
    client = server.client()
    path.write_text(json.dumps({name: releases.VIEWS[name](client) for name in names}, indent=0))


def record_store(story, folder):
    backup = {"BACKUP_URL": (folder / "archive").as_uri(), "BACKUP_KEY": KEY} if HAS_BACKUP else {}
    server = story.server(folder / "directory", **SETTINGS, **backup).start()
    if HAS_BACKUP:
        wait_until_archived(server)
    compacted = write_lasting_origin(server) if HAS_MESSAGES else 0
    write(server, "flushed", lease=1, compacted=compacted)
    if HAS_LOCKS_AND_USERS:
        write_as_a_user(server.client())  # in the first half, because a change of users causes a flush
    expect(server.terminate() == 0)
    write(server.start(), "logged", lease=3, compacted=compacted)
    server.client().put(**releases.LAST_PUT)
    views = ["keys", "retry", *["history"] * HAS_LOCKS_AND_USERS, *["origins"] * HAS_ORIGINS,
             *["messages"] * HAS_MESSAGES]
    save_views(server, folder / "views.json", *views)
    export = "export" if HAS_ETCD_API else "scan"
    (folder / "export.txt").write_bytes(run(CLI, export, "-addr", server.address))
    (folder / "export.json").write_bytes(run(CLI, export, "-o", "json", "-addr", server.address))
    if HAS_BACKUP:
        wait_until_archived(server)

    # Saving a snapshot flushes, so a copy of the directory serves it.
    server.kill()
    copy = story.server(shutil.copytree(server.data_dir, story.directory / "copy"), **SETTINGS).start()
    run(CLI, "snapshot", "save", folder / "snapshot", "-addr", copy.address)


def record_killed_cluster(story, folder):
    cluster = story.cluster(3, **SETTINGS)
    leader = cluster.launch().wait_until_all_follow().wait_until_ready()
    write_keys(leader.client(), "logged")
    save_views(leader, folder / "cluster.json", "keys")
    for node in cluster:
        node.kill()
    for node in cluster:
        shutil.copytree(node.data_dir, folder / "cluster" / node.name)


def record_interrupted_flush(story, folder):
    """Killed at the flush's second transaction, so the state has only a part of it."""
    in_flush = (kill for kill in killed_during_a_flush(story, **SETTINGS | {"STATE_OVERLAY_MB": 3}) if kill.count > 0)
    kill = next(itertools.islice(in_flush, 1, None))
    shutil.copytree(kill.server.data_dir, folder / "flush")
    (folder / "flush.count").write_text(str(kill.count))


def record_markers(story, folder):
    """A directory that was converted from etcd, and then started with --force-new-cluster."""
    server = story.server(folder / "converted", **SETTINGS)
    shutil.unpack_archive(ROOT / "test/integration/stored/etcd-3.7.tar.xz", server.data_dir)
    (server.data_dir / "contents").unlink()
    for flags in ([], ["--force-new-cluster"]):
        wait_until(server.launch(*flags).is_serving, 20, "the start")
        client = server.client()
        call(client, 'KV/Put key:"converted" value:"yes"', token=login(client, "root", "r"))
        server.kill()


def record_wrapped_snapshot(story, folder):
    """Servers up to 2.10 gave the CLI of 1.0, which PHALANX_1_CLI names, their snapshot inside one of its format."""
    server = story.server(**SETTINGS).start()
    write_keys(server.client(), "wrapped")
    save_views(server, folder / "wrapped.json", "keys", "history", "origins")
    run(os.environ["PHALANX_1_CLI"], "snapshot", "save", folder / "wrapped", "-addr", server.address)
    expect((folder / "wrapped").read_bytes().startswith(b"PHLXSNAP\1"))


EXTRAS = {(1, 0): [record_killed_cluster, record_interrupted_flush], (2, 4): [record_markers],
          (2, 10): [record_wrapped_snapshot]}


def pack(story, folder):
    for path in folder.rglob("*"):
        expect(path.is_dir() or bytes(story.directory) not in path.read_bytes(), path, "names the recording's folder")
    sparse = story.directory / "sparse"
    run("cp", "-a", "--sparse=always", folder, sparse)
    run("tar", "--create", "--xz", "--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner",
        "--file", releases.FOLDER / f"{RELEASE}.tar.xz", "--directory", sparse, ".")


@test
def the_release_is_recorded(story):
    folder = story.directory / "set"
    folder.mkdir()
    for record in (record_store, *EXTRAS.get(VERSION, ())):
        record(story, folder)
    pack(story, folder)


if __name__ == "__main__":
    main()

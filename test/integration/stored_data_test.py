#!/usr/bin/env python3
"""Data directories that other programs left when they were killed. `test/foreign/migration/run.sh
fixtures` makes them."""

import os
import shutil
import subprocess

from support import expect, main, test
from support.contents import contents, expect_equal, files_of
from support.scene import ask, login
from support.server import require_strace, with_fault
from support.shell import ERROR, Shell
from support.story import ROOT, wait_until

offline = Shell("")


def unpack(name, directory):
    shutil.unpack_archive(ROOT / f"test/integration/stored/{name}.tar.xz", directory)
    return directory


def connect(server, under=()):
    wait_until(server.launch(under=under).is_serving, 20, "the start")
    return server.client()


@test
def a_server_converts_the_directory_of_a_single_etcd_once(story):
    server = story.server()
    member = unpack("etcd-3.7", server.data_dir) / "member"
    before = files_of(member)
    client = connect(server)
    expect_equal(contents(client, token=login(client, "root", "r")),
                 (server.data_dir / "contents").read_text().split("\0"), "Phalanx")
    expect(ask(client, 'ann:a@KV/Put key:"a" value:"later"').startswith("header"))
    server.kill()
    expect("later" in ask(connect(server), 'ann:a@KV/Range key:"a"'))
    server.kill()
    expect(files_of(member) == before)
    os.utime(member / "snap/db", (0, 0))  # as after `cp -r`
    expect("later" in ask(connect(server), 'ann:a@KV/Range key:"a"'))
    server.kill()
    shutil.rmtree(member)
    (unpack("etcd-3.7-cluster", story.directory / "other") / "ahead/member").rename(member)
    expect(server.launch().exit_status() == 2 and "other data of etcd" in server.log())


@test
def the_wal_of_etcd_without_its_database_starts_no_empty_store(story):
    server = story.server()
    member = unpack("etcd-3.7", server.data_dir) / "member"
    database = (member / "snap/db").rename(story.directory / "db")
    expect(server.launch().exit_status() == 2 and "member/snap/db is missing" in server.log())
    database.rename(member / "snap/db")
    expect("kvs" in ask(connect(server), 'root:r@KV/Range key:"!" range_end:"~"'))


@test
def the_first_login_after_a_conversion_gets_a_valid_token(story):
    """The first leader chooses the signing key. A slow disk lets the login arrive before it is committed."""
    require_strace()
    server = story.server()
    unpack("etcd-3.7", server.data_dir)
    client = connect(server, with_fault("fdatasync", "delay_exit=300000"))
    token = login(client, "root", "r")
    for step in ('KV/Range key:"a"', 'KV/Put key:"a"'):
        response = ask(client, step, token=token)
        expect(response.startswith("header"), response)


@test
def etcd_does_not_start_on_our_directory(story):
    fresh, converted = story.server(), story.server()
    unpack("etcd-3.7", converted.data_dir)
    for server, guard in ((fresh, "member"), (converted, "proxy")):
        connect(server)
        server.kill()
        expect((server.data_dir / guard).is_file(), guard)
        if shutil.which("etcd"):
            local = [f"--{flag}-urls=http://127.0.0.1:0"
                     for flag in ("listen-client", "listen-peer", "advertise-client")]
            done = subprocess.run(["etcd", f"--data-dir={server.data_dir}", *local], capture_output=True,
                                  text=True, timeout=60, check=False)
            expect(done.returncode != 0 and "member" in done.stderr.splitlines()[-1], done.stderr)


@test
def an_import_applies_the_wal(story):
    source = unpack("etcd-3.7", story.directory / "etcd")
    server = story.server().start()
    Shell(server.address).ok("import", str(source / "member/snap/db"))
    expect(server.get("counter").value == b"200")


@test
def a_missing_or_corrupt_wal_needs_consent(story):
    source = unpack("etcd-3.7", story.directory / "etcd")
    inspect = ("snapshot", "inspect", str(source))
    whole = offline.json(*inspect)
    expect(whole["log_entries"] >= 200 and whole["complete"], whole)
    wal = (source / "member/wal").rename(story.directory / "wal")
    offline.fails(ERROR, *inspect, says=["without its WAL", "-wal-dir"])
    expect(offline.json(*inspect, "-wal-dir", str(wal)) == whole)
    file, = wal.glob("*.wal")
    file.write_bytes(file.read_bytes().replace(b"\x03101", b"\x03999"))
    offline.fails(ERROR, *inspect, "-wal-dir", str(wal), says=["checksum mismatch", "-accept-loss"])
    done = story.cli(*inspect, "-wal-dir", wal, "-accept-loss")
    expect(f"revision {whole['revision'] - 100}," in done.out and "warning" in done.err, done)


@test
def a_full_disk_leaves_a_conversion_to_be_repeated(story):
    disk = story.disk(64)
    server = story.server(disk.path / "data")
    restore = ("snapshot", "restore", str(unpack("etcd-3.7", story.directory / "etcd")), "-data-dir",
               str(server.data_dir))
    disk.fill("ballast", leave_bytes=2**20)
    offline.fails(ERROR, *restore, says=[str(server.data_dir)])
    (disk.path / "ballast").unlink()
    expect(server.launch().exit_status() == 14, server.log())
    offline.ok(*restore)


@test
def a_node_that_2_1_created_in_the_directory_of_etcd_keeps_serving(story):
    server = story.server().start()
    server.put("key", "newer")
    server.kill()
    (server.data_dir / "member").unlink()  # which 2.1 did not create
    database = unpack("etcd-3.7", server.data_dir) / "member/snap/db"
    os.utime(database, (0, 0))
    expect(server.start().get("key").value == b"newer" and "is ignored" in server.log())
    server.kill()
    database.touch()  # as after `cp -r`
    expect(server.start().get("key").value == b"newer")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Writes the data directories that stored_data_test.py opens without the programs that made them."""

import os
import shutil
import tarfile

import histories
import switching
from member import Member
from support import main, test
from support.contents import call, contents
from support.story import ROOT


def archive(directory, name):
    with tarfile.open(ROOT / f"test/integration/stored/{name}.tar.xz", "w:xz") as tar:
        tar.add(directory, ".")


@test
def etcd_is_killed_with_200_puts_in_its_wal_alone(story):
    etcd = Member(story, "default").start()
    call(etcd.client, "Lease/LeaseGrant ID:-4 TTL:900")
    histories.add_users(etcd.client)
    histories.write(etcd.client, story.random, 60)
    etcd.stop()
    database = etcd.data_dir / "member/snap/db"
    early = database.read_bytes()
    root = histories.as_root(etcd.start().client)
    for number in range(200):
        call(etcd.client, f'KV/Put key:"counter" value:"{number + 1}" lease:-4', **root)
    (etcd.data_dir / "contents").write_text("\0".join(contents(etcd.client, **root)))
    etcd.kill()
    database.write_bytes(early[:2**18])  # as if no batch was committed since; the rest is zeros
    for path in etcd.data_dir.glob("member/wal/*"):
        os.truncate(path, 2**16)  # of 64 MB, mostly zeros
    archive(etcd.data_dir, "etcd-3.7")


@test
def three_members_of_etcd_are_killed_with_different_logs(story):
    """The folder `behind` lacks the key "acknowledged", and only `ahead` has "uncommitted"."""
    members = switching.leader_first(switching.etcd_cluster(story))
    ahead, middle, behind = members
    switching.put(behind, "early")
    behind.kill()
    switching.put(middle, "acknowledged")
    switching.write_uncommitted(ahead, [middle])
    folder = story.directory / "cluster"
    for name, member in (("ahead", ahead), ("middle", middle), ("behind", behind)):
        shutil.copytree(member.data_dir, folder / name, ignore=shutil.ignore_patterns("*.tmp"))
    for path in folder.glob("*/member/*/*"):
        os.truncate(path, min(path.stat().st_size, 2**16))  # the rest is zeros
    archive(folder, "etcd-3.7-cluster")


if __name__ == "__main__":
    main()

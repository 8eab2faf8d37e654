#!/usr/bin/env python3
"""Writes the data directory that etcd_past_test.py converts. Needs etcd 3.4."""

import os

from check_test import put_batch
from fixtures import archive
from member import cluster, start_all
from past_test import restored
from support.story import Story, run


def write_member(story: Story) -> None:
    (member,) = start_all(restored(story, start_all(cluster(story)), "a"))
    for number in range(50):
        put_batch(member, number)
    member.stop()
    for path in member.data_dir.glob("member/wal/*"):
        os.truncate(path, 2**20)  # of 64 MB, mostly zeros
    archive(member.data_dir, "etcd-3.4-restored")


if __name__ == "__main__":
    result = run(write_member, 1)
    raise SystemExit(None if result.startswith("ok") else result)

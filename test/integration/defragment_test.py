#!/usr/bin/env python3
"""Defragment returns disk space, while the node serves, on a full disk, and across crashes."""
import hashlib
import os
import re
import signal
from concurrent.futures import ThreadPoolExecutor

import grpc
from support import bulk, expect, main, test
from support.cluster import STEADY
from support.corruption import flip
from support.proto import etcd_maintenance
from support.scene import ask
from support.server import require_strace
from support.story import wait_until

SMALL = {"LOG_RESERVE_MB": 2, "STATE_RESERVE_MB": 6, "STATE_OVERLAY_MB": 1, "STATE_DIRTY_MB": 1,
         "LOG_KEEP_MB": 1, "LOG_KEEP_ENTRIES": 100, "STATE_FLUSH_MS": 5}
VALUE = b"v" * 16000
KEYS_PER_MIB = 64


def maintain(server, method):
    return server.client().call(f"etcdserverpb.Maintenance/{method}",
                                getattr(etcd_maintenance, method + "Request")(),
                                getattr(etcd_maintenance, method + "Response"))


def file_mib(server):
    stat = (server.data_dir / "state" / "data.mdb").stat()
    return max(stat.st_size, stat.st_blocks * 512) / bulk.MIB


def filled(server, mib):
    bulk.fill(server.start().client(), mib * KEYS_PER_MIB, VALUE)
    wait_until(lambda: maintain(server, "Status").dbSizeInUse >= mib * bulk.MIB, 60, "the flush")
    return server


def keep_only(server, mib):
    """What stays was written last, so it lies at the end of the file."""
    client = server.client()
    deleted = bulk.call(client, "DeleteRange", key=bulk.key(mib * KEYS_PER_MIB), range_end=b"k0")
    ask(client, f"KV/Compact revision:{deleted.header.revision}")


def expect_intact(server, mib):
    items = list(server.client().scan_all("k/", end="k0"))
    expect([item.value for item in items] == [VALUE] * (mib * KEYS_PER_MIB), len(items), "keys")
    expect("corrupt" not in server.log(everything=True), server.log(everything=True))
    expect(not (server.data_dir / "defragment").exists(), "a copy is left")


@test
def shrinks_the_file_while_a_snapshot_is_read(story):
    server = filled(story.server(**SMALL), 24)
    channel = grpc.insecure_channel(server.address, [("grpc.http2.bdp_probe", 0)])
    story.at_end(channel.close)
    snapshot = channel.unary_stream("/etcdserverpb.Maintenance/Snapshot", None,
                                    etcd_maintenance.SnapshotResponse.FromString)(b"")
    saved = next(snapshot).blob
    keep_only(server, 1)
    maintain(server, "Defragment")
    status = maintain(server, "Status")
    expect(bulk.MIB < status.dbSizeInUse <= status.dbSize < 1.2 * bulk.MIB, status)
    expect(file_mib(server) < 10, file_mib(server))
    saved += b"".join(message.blob for message in snapshot)
    expect(saved.count(VALUE) == 24 * KEYS_PER_MIB)
    expect(hashlib.sha256(saved[:-32]).digest() == saved[-32:])
    expect_intact(server, 1)


@test
def frees_the_old_file_in_steps_unless_it_has_another_name(story):
    require_strace()
    server = filled(story.server(**SMALL), 20)
    trace, link = story.directory / "trace", story.directory / "link"
    server.kill()
    server.start(under=["strace", "-f", "--seccomp-bpf", "-y", "-o", trace, "-e", "trace=ftruncate"])
    os.link(server.data_dir / "state/data.mdb", link)
    maintain(server, "Defragment")
    expect(link.read_bytes().count(VALUE) >= 20 * KEYS_PER_MIB, "the linked file was truncated")
    maintain(server, "Defragment")
    sizes = [int(size) // bulk.MIB for size in re.findall(r"data\.mdb.*deleted\)>?, (\d+)", trace.read_text())]
    expect(sizes[-2:] == [12, 4], trace.read_text())
    expect_intact(server, 20)


@test
def a_start_defragments_above_the_threshold(story):
    server = filled(story.server(**SMALL, STATE_DEFRAG_MB=3), 6)
    server.wait_for_log("Skipping defragmentation")
    keep_only(server, 1)
    wait_until(lambda: maintain(server, "Status").dbSizeInUse < 2 * bulk.MIB, 60, "the compaction")
    server.kill()
    server.start().wait_for_log("state defragmented")
    expect(maintain(server, "Status").dbSize < 2 * bulk.MIB)
    bulk.fill(server.client(), 2 * KEYS_PER_MIB, VALUE)
    wait_until(lambda: maintain(server, "Status").dbSizeInUse >= 2 * bulk.MIB, 60, "a flush to the copy")
    server.kill()
    expect_intact(server.start(), 2)


@test
def a_start_that_defragments_a_corrupt_state_rebuilds_it(story):
    """The state is too large to be verified when it is opened, so the copy finds the corruption."""
    server = story.server(STATE_FLUSH_MS=5, STATE_DEFRAG_MB=1, SCRUB_PER_SECOND=0, LOG_KEEP_MB=200)
    client = filled(server, 84).client()
    value = story.random.randbytes(20000)
    client.put("corrupt", value)
    keep_only(server, 80)
    wait_until(lambda: (status := maintain(server, "Status")).dbSize - status.dbSizeInUse > 3 * bulk.MIB,
               60, "the compaction")
    server.kill()
    expect(flip(server.data_dir / "state/data.mdb", value[:100]) > 0)
    server.start()
    expect("defragmentation failed" in server.log(), server.log())
    expect(server.get("corrupt").value == value)
    expect(bulk.call(server.client(), "Range", **bulk.PREFIX, count_only=True).count == 80 * KEYS_PER_MIB)
    expect(not (server.data_dir / "defragment").exists(), "a copy is left")


@test
def keeps_concurrent_writes_through_a_power_cut(story):
    disk = story.disk(megabytes=256)
    server = filled(story.server(disk.path / "data", **SMALL), 16)
    ledger = story.ledger()
    load = story.load(server, ledger, writers=3).start()
    load.wait_for(acknowledged=50)
    with ThreadPoolExecutor() as pool:
        calls = [pool.submit(maintain, server, "Defragment") for _ in range(3)]
        while not all(call.done() for call in calls):
            listed = bulk.call(server.client(), "Range", **bulk.PREFIX, limit=200)
            expect([item.value for item in listed.kvs] == [VALUE] * 200)
        expect([call.exception() for call in calls] == [None] * 3, server.log())
    load.wait_for(acknowledged=200)
    disk.cut_power(server)
    server.kill()
    load.stop()
    disk.restore_power()
    expect_intact(server.start(), 16)
    keep_only(server, 0)
    ledger.verify(server)


@test
def works_on_a_full_disk_once_enough_is_deleted(story):
    disk = story.disk(megabytes=192)
    server = filled(story.server(disk.path / "data", **SMALL), 48)
    # A flush that finds the disk full truncates the log, which makes space for a copy.
    server.wait_for_status(lambda status: status.flushed_index == status.last_index, 60)
    disk.fill()
    answer = ask(server.client(), "Maintenance/Defragment")
    expect(answer.startswith("RESOURCE_EXHAUSTED cannot defragment: no space"), answer)
    keep_only(server, 12)
    wait_until(lambda: maintain(server, "Status").dbSizeInUse < 13 * bulk.MIB, 60, "compaction")
    disk.fill()
    maintain(server, "Defragment")
    expect(file_mib(server) < 24, file_mib(server))
    server.wait_for_status(lambda status: not status.disk_is_full)
    server.put("after", "space came back")
    server.kill()
    expect_intact(server.start(), 12)


@test
def survives_a_kill_at_each_rename_on_a_full_disk(story):
    require_strace()
    for name in ("data.mdb", "sums.journal"):
        disk = story.disk(megabytes=128)
        server = filled(story.server(disk.path / "data", **SMALL), 24)
        keep_only(server, 4)
        expect(server.terminate() == 0)
        server.start(under=["strace", "-f", "-o", os.devnull, "-P", name, "-e", "trace=/^renameat",
                            "-e", "inject=/^renameat:signal=KILL"])
        disk.fill()
        answer = ask(server.client(), "Maintenance/Defragment")
        expect(answer.startswith("UNAVAILABLE"), answer)
        expect(server.exit_status() == -signal.SIGKILL)
        disk.cut_power()
        disk.restore_power()
        foreign = disk.fill()  # takes the blocks of the old file's free pages
        expect_intact(server.start(), 4)
        foreign.unlink()
        server.wait_for_status(lambda status: not status.disk_is_full)
        server.put("after", "the crash")
        maintain(server, "Defragment")
        expect(file_mib(server) < 14, file_mib(server))
        expect_intact(server, 4)
        server.kill()


@test
def alternates_with_installed_snapshots_on_a_follower(story):
    cluster = story.cluster(3, **SMALL | STEADY | {"LOG_KEEP_ENTRIES": 2}).start()
    leader = cluster.leader()
    follower = cluster.others(leader)[0]
    maintain(follower, "Defragment")
    follower.kill()
    missed = leader.client().current_status().last_index + 1
    bulk.fill(leader.client(), 8 * KEYS_PER_MIB, VALUE)
    keep_only(leader, 1)
    leader.wait_for_status(lambda status: status.first_index > missed, 30, "a truncated log")
    maintain(leader, "Defragment")
    follower.start()
    cluster.wait_level()
    expect((follower.data_dir / "state.1").exists(), "no snapshot was installed")
    maintain(follower, "Defragment")
    expect(follower.terminate() == 0)
    follower.start()
    cluster.wait_level()
    expect_intact(follower, 1)


if __name__ == "__main__":
    main()

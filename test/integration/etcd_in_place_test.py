#!/usr/bin/env python3
"""Three members of etcd convert in place. `make migration` has the cases that need a running etcd.

The stored member `behind` lacks the key "acknowledged", and only `ahead` has "uncommitted". Their stored
names and addresses are those of another day, so the flags count."""

import contextlib
import http.client
import re
import shutil
import urllib.request

from support import expect, main, proto, test
from support.client import CallFailed
from support.contents import ALL, call
from support.etcd_member import Member, initial_cluster
from support.server import with_fault
from support.story import ROOT, wait_until

WAITS = "a majority of etcd's voters: 1 of the 2 "


def stored_members(story):
    folder = story.directory / "stored"
    shutil.unpack_archive(ROOT / "test/integration/stored/etcd-3.7-cluster.tar.xz", folder)
    members = [Member(story, name) for name in ("ahead", "middle", "behind")]
    for member in members:
        (folder / member.name).rename(member.data_dir)
        member.flags.update(initial_cluster=initial_cluster(*members), initial_cluster_token=member.name)
    return members


def keys_of(member):
    return {it.key.decode(): it.mod_revision for it in call(member.wait_for_writes().client(), f"KV/Range {ALL}").kvs}


@test
def a_majority_starts_from_its_newest_log_and_a_late_member_joins(story):
    ahead, middle, behind = stored_members(story)
    behind.run(under=with_fault("fdatasync", "delay_exit=50000")).wait_for_log(WAITS, 60)  # prolongs the promotion
    middle.run()
    expect(keys_of(behind)["acknowledged"] == keys_of(middle)["acknowledged"] < 100)
    expect("uncommitted" not in keys_of(ahead.run()))
    wait_until(lambda: [it.isLearner for it in ahead.members().values()] == [False] * 3, 60, "three voters")
    middle.kill()
    behind.kill()
    expect("acknowledged" in keys_of(behind.run()))


@test
def a_stale_conversion_is_repeated_and_a_forced_one_is_bumped(story):
    _, middle, behind = stored_members(story)
    behind.run().wait_for_log(WAITS, 60)
    behind.kill()
    shutil.rmtree(behind.data_dir / "member")
    (middle.data_dir / "member").rename(behind.data_dir / "member")  # as if etcd had run there again
    expect(not (behind.data_dir / "proxy").exists(), "etcd could not have started")
    behind.run().wait_for_log(WAITS, 60)
    expect("converted again" in behind.log(), behind.log())
    behind.kill()
    keys = keys_of(behind.run(force_new_cluster="true"))
    expect("acknowledged" in keys and keys["probe"] > 10**9, keys)


@test
def promotions_count_that_etcd_3_5_has_recorded_only_for_raft(story):
    behind = stored_members(story)[2]
    database = behind.data_dir / "member/snap/db"
    database.write_bytes(re.sub(rb'"clientURLs":\[.*?\]', lambda it: b'"isLearner":true'.ljust(len(it[0])),
                                database.read_bytes()))
    behind.run().wait_for_log(WAITS, 60)


@test
def the_newest_member_accepts_no_write_alone(story):
    _, middle, behind = stored_members(story)
    behind.run().wait_for_log(WAITS, 60)
    behind.kill()
    behind.run(under=with_fault("rename,renameat,renameat2", "signal=KILL:when=2"))  # when it sets its data aside
    middle.run()
    behind.exit_status(60)
    middle.wait_for_log("before it accepts writes", 60)
    with contextlib.suppress(CallFailed):
        middle.call("KV/Put", proto.etcd_kv.PutRequest(key=b"alone"), proto.etcd_kv.PutResponse, timeout=1)
        expect(False, "one of three members has acknowledged a write")
    for path in ("/readyz", "/health"):
        with contextlib.closing(http.client.HTTPConnection(middle.address)) as probe:
            probe.request("GET", path)
            response = probe.getresponse()
            expect(response.status == 503 and b"a majority of etcd's voters" in response.read(), path)
    behind.run()
    expect("acknowledged" in keys_of(middle))


@test
def a_member_that_rejoins_with_stale_flags_starts_no_empty_cluster(story):
    member = stored_members(story)[0]
    member.flags.update(name="a", initial_cluster=f"a={member.peer_url}")
    flags = [f"--{name.replace('_', '-')}={value}" for name, value in member.flags.items()]
    database = member.data_dir / "member/snap/db"
    closed = member.new_url().encode()
    database.write_bytes(re.sub(rb"http://127.0.0.1:\d{5}", closed, database.read_bytes()))
    for extra in (["--", "--rejoin"], []):
        member.launch(*flags, *extra).wait_for_log("waits for its cluster", 60)
        member.kill()
    database.write_bytes(bytes(2**16))
    expect(member.launch(*flags, "--", "--rejoin").exit_status(60) == 2 and "name no other member" in member.log())


@test
def a_member_of_etcd_that_never_joins_can_be_removed(story):
    _, middle, behind = stored_members(story)
    behind.run()
    keys_of(middle.run())
    absent = wait_until(lambda: re.search(r"has not joined yet.*member_id\W+(\w{16})", middle.log() + behind.log()),
                        60, "the ID of the absent member")

    def expected_voters(member):
        with urllib.request.urlopen(f"{member.client_url}/metrics", timeout=60) as response:
            return int(re.search(rb"(?m)^phalanx_restore_voters_expected (\d+)", response.read())[1])

    expect(expected_voters(middle) == 3)
    expect(len(behind.member("Remove", ID=int(absent[1], 16)).members) == 2)
    wait_until(lambda: expected_voters(middle) == expected_voters(behind) == 0, 60, "that no voter is missing")
    middle.kill()
    expect("acknowledged" in keys_of(middle.run()))
    wait_until(lambda: expected_voters(middle) == 0, 60, "that the removal outlasts a restart")


if __name__ == "__main__":
    main()

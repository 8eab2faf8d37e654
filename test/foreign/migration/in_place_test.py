#!/usr/bin/env python3
"""A whole cluster of etcd converts in place: only the program changes."""

import itertools
import os
import re
import shutil
import subprocess
import time

import histories
from member import BIN, ETCD, IS_3_4
from support import NotApplicable, bulk, expect, main, test
from support.as_etcd import request
from support.contents import call, contents, expect_equal, files_of
from support.etcd_member import bootstrap, grow
from support.scene import ask
from support.server import with_fault
from support.shell import Shell
from support.story import wait_until
from support.tls import Authority
from switching import (
    WAITS,
    Member,
    Writers,
    add,
    etcd_cluster,
    expect_keys,
    expect_members,
    kill_all,
    leader_first,
    put,
    write_uncommitted,
)

DATABASE = "member/snap/db"


def switch_all(members):
    kill_all(members)
    for member in members:
        member.switch()


def keep_only_etcd(member):
    for path in set(member.data_dir.iterdir()) - {member.data_dir / "member"}:
        (shutil.rmtree if path.is_dir() else os.unlink)(path)


@test
def nothing_acknowledged_is_lost_after_a_kill_under_load(story):
    leader, lagging, _ = members = leader_first(etcd_cluster(story))
    writers = Writers(story, members)
    writers.wait_for_more()
    lagging.kill()
    writers.wait_for_more()
    switch_all(members)
    expect_members(members)
    writers.wait_for_more()
    acknowledged = writers.end()
    expect(lagging.has_set_aside())
    switch_all(members)  # a restart with the flags of etcd
    for member in members:
        expect_keys(member, acknowledged)
    expect("converted the data" not in leader.log(), leader.log())


@test
def a_keepalive_of_etcdctl_continues_at_a_member_that_lags(story):
    leader, lagging, _ = members = leader_first(etcd_cluster(story))
    call(leader.client(), "Lease/LeaseGrant ID:7 TTL:60")
    output = story.directory / "renewals"
    with open(output, "wb") as file:
        holder = subprocess.Popen([BIN / "etcdctl", "--endpoints", lagging.address, "--dial-timeout=60s", "lease",
                                   "keep-alive", "7"], stdout=file, stderr=file)
    story.at_end(holder.kill)
    wait_until(lambda: "TTL" in output.read_text(), 60, "the first renewal")
    lagging.kill()
    put(leader, "key-missed")
    switch_all(members)
    responses, reader = set(), lagging.client()

    def votes():
        responses.add(ask(reader, 'KV/Range key:"key-missed"'))
        return lagging.probe("/readyz") == 200 and lagging.has_set_aside()

    wait_until(votes, 60, "that it votes")
    expect(not any("learner" in it for it in responses), "a voter has refused requests as a learner:", responses)
    before = output.read_text()
    wait_until(lambda: output.read_text() != before, 60, "the next renewal")
    expect(holder.poll() is None and "expired" not in output.read_text(), output.read_text())


@test
def five_members_switch_one_by_one_under_load(story):
    members = leader_first(etcd_cluster(story, "abcde"))[::-1]
    writers = Writers(story, members)
    for count in (1, 2):
        members[count - 1].switch().expect_waiting(count, 3)
        writers.wait_for_more()
    expect(not ask(members[0].client(), 'KV/Range key:"a" serializable:true').startswith("header"))
    for count in (3, 4, 5):
        members[count - 1].switch()
        expect_members(members[:count])
        writers.wait_for_more()
    acknowledged = writers.end()
    for member in members:
        expect_keys(member, acknowledged)


@test
def a_member_goes_back_to_etcd_and_its_stale_conversion_is_not_used(story):
    a, b, c = members = etcd_cluster(story)
    acknowledged = {}
    for key in ("first", "second"):
        a.switch().expect_waiting(1, 2)
        a.go_back().wait_for_writes()
        b.kill()
        acknowledged |= put(a, key)  # which b lacks
        if key == "first":
            b.run().wait_for_writes()
    c.kill()
    switch_all([a, b])
    expect_keys(b, acknowledged)
    c.switch()
    expect_members(members)


@test
def a_cluster_goes_back_before_its_first_write_and_comes_again(story):
    members = etcd_cluster(story)
    acknowledged = put(members[0], "before")
    switch_all(members)
    for member in members:
        member.wait_for_log("ready to serve client requests", 60)
    kill_all(members)
    for member in members:
        member.go_back(is_committed=True)
    acknowledged |= put(members[0], "between")
    for member in members:
        member.wait_for_writes()
    switch_all(members)
    for member in members:
        expect(member.exit_status(60) == 2 and "or everything else to convert" in member.log(), member.log())
        keep_only_etcd(member)
        member.run()
    expect_members(members)
    expect_keys(members[1], acknowledged)


@test
def writes_to_phalanx_are_never_dropped_for_those_of_etcd(story):
    a, b, _ = members = etcd_cluster(story)
    switch_all(members)
    expect_members(members)
    acknowledged = put(a, "phalanx")
    a.go_back(is_committed=True).wait_for_log("starting an etcd server|starting etcd server|restarting member", 60)
    time.sleep(1)  # etcd has no quorum, so its log stays the same
    expect_keys(a.switch(), acknowledged)
    kill_all(members)
    a.go_back(is_committed=True)
    put(b.go_back(is_committed=True), "etcd")
    for member in (a, b):
        expect(member.switch().exit_status(60) == 2 and "other data of etcd" in member.log(), member.log())


@test
def a_late_member_sets_uncommitted_entries_aside(story):
    late, *others = members = leader_first(etcd_cluster(story))
    acknowledged = put(late, "committed")
    write_uncommitted(late, others)
    switch_all(others)
    expect_members(others)
    acknowledged |= put(others[0], *map(str, range(50)))
    switch_all(others)
    late.switch()
    expect_members(members)
    expect_keys(late, acknowledged)
    expect(late.has_set_aside() and call(late.client(), 'KV/Range key:"uncommitted"').count == 0)


@test
def a_member_that_is_down_for_good_is_replaced(story):
    *members, lost = etcd_cluster(story, initial_cluster_token="token")
    acknowledged = put(lost, "key")
    lost.kill()
    switch_all(members)
    expect_members(members)
    new = Member(story, "d")
    new.program = members[0].program
    grow(members, new)
    expect_keys(new, acknowledged)
    lost.switch().wait_for_log("belongs to another cluster", 60)


@test
def a_blank_member_is_no_part_of_the_majority(story):
    a, b, c = members = etcd_cluster(story, initial_cluster_token="token")
    a.kill()
    acknowledged = put(b, "key")
    kill_all(members)
    shutil.rmtree(b.data_dir)
    switch_all([a, b])
    a.expect_waiting(1, 2)
    c.switch()
    expect_members(members)
    expect_keys(b, acknowledged)


@test
def the_last_member_is_forced_with_a_bump(story):
    a, b, _ = members = etcd_cluster(story)
    put(a, "key")
    kill_all(members)
    a.switch().wait_for_log(WAITS, 60)
    found = call(a.switch(force_new_cluster="true").wait_for_writes().client(), 'KV/Range key:"key"')
    expect(found.count == 1 and found.header.revision > 10**9, found)
    b.switch().wait_for_log("refusing to form a cluster", 60)


@test
def stale_flags_and_learners_do_not_change_the_majority(story):
    a, removed = etcd_cluster(story, "ax", initial_cluster_token="only-the-first-have-it")
    b = add(story, [a, removed], "b")
    c = add(story, [a, removed, b], "c")
    removed.kill()
    a.wait_for_writes().member("Remove", ID=a.members()["x"].ID)
    learner = add(story, [a, b, c], "l", is_learner=True)
    a.kill()
    acknowledged = put(b, "key")
    kill_all([b, c, learner])
    switch_all([a, learner, removed])
    a.expect_waiting(1, 2)
    learner.kill()
    c.switch()
    expect_members([a, c])
    b.switch()
    expect_members([a, b, c])
    learner.switch()
    expect_members([a, b, c], [learner])
    expect_keys(a, acknowledged)


@test
def member_changes_count_that_only_the_wal_has(story):
    [a] = etcd_cluster(story, "a")
    a.terminate()
    early = (a.data_dir / DATABASE).read_bytes()
    a.run().wait_for_writes()
    b = add(story, [a], "b")
    c = add(story, [a, b], "c")
    put(a, "known to all")
    a.kill()
    (a.data_dir / DATABASE).write_bytes(early)
    acknowledged = put(b, "key")
    kill_all([b, c])
    a.switch().expect_waiting(1, 2)
    c.switch()
    expect_members([c, a])
    expect_keys(a, acknowledged)
    b.switch()
    expect_members([a, b, c])


@test
def a_member_change_that_etcd_has_rejected_does_not_count(story):
    [a] = etcd_cluster(story, "a")
    a.terminate()
    early = (a.data_dir / DATABASE).read_bytes()
    a.run().wait_for_writes()
    expect("already exists" in a.refusal("Add", peerURLs=[a.peer_url]))
    acknowledged = put(a, "key")
    a.kill()
    (a.data_dir / DATABASE).write_bytes(early)
    expect_keys(a.switch(), acknowledged)


@test
def a_cluster_that_has_shrunk_to_one_member_serves_at_once(story):
    a, *others = etcd_cluster(story)
    for other in others:
        a.wait_for_writes().member("Remove", ID=a.members()[other.name].ID)
        other.exit_status(60)
    acknowledged = put(a, "key")
    expect_keys(a.switch(), acknowledged)
    expect_members([a])


@test
def history_users_and_leases_continue_with_tls_and_a_separate_wal(story):
    clients, peers = Authority(story.directory, "clients"), Authority(story.directory, "peers")
    members = [Member(story, name, wal_dir=story.directory / f"wal-{name}", bcrypt_cost=4) for name in "abc"]
    for member in members:
        metrics = member.flags["listen_metrics_urls"]
        member.use_tls(clients, peers).flags["listen_metrics_urls"] = metrics
    leader, lagging, other = leader_first(bootstrap(*members))
    client = leader.client()
    histories.add_users(client)
    lagging.kill()
    histories.write(client, story.random, 100, sets_passwords=not IS_3_4)
    before = contents(client, **histories.as_root(client))
    switch_all(members)
    for member in (leader, other, lagging):
        wait_until(lambda member=member: member.probe("/readyz") == 200, 60, member.name)
        client = member.client()
        expect_equal(contents(client, **histories.as_root(client)), before, member.name)
    expect("permission denied" in ask(client, 'ann:a@KV/Put key:"z"'))


@test
def compactions_at_different_stages_cause_no_state_hash_mismatch(story):
    """The first member removes one version per batch, so it has the same log as the others, and more versions."""
    usage = subprocess.run([ETCD, "--help"], capture_output=True, text=True, check=False)
    is_stable = "--compaction-batch-limit" in usage.stdout + usage.stderr
    slow_flag = "compaction_batch_limit" if is_stable else "experimental_compaction_batch_limit"
    slow, *others = members = bootstrap(Member(story, "a", **{slow_flag: 1}), Member(story, "b"), Member(story, "c"))
    client = others[0].wait_for_writes().client()
    for _ in range(60):
        revision = bulk.put_all(client, range(64), value=b"v").header.revision
    bulk.call(client, "Compact", revision=revision)
    for member in others:
        member.wait_for_log("finished scheduled compaction", 60)
    acknowledged = put(slow, "last")
    wait_until(lambda: len({member.etcd_status().raftAppliedIndex for member in members}) == 1, 60, "equal logs")
    kill_all(members)
    expect("finished scheduled compaction" not in slow.log(), "its compaction has ended too early")
    switch_all(members)
    expect_members(members)
    for member in members:
        expect_keys(member, acknowledged)
    index = max(member.etcd_status().raftAppliedIndex for member in members)

    def compared_index(member):
        metrics = request(member.metrics_port, "/metrics")[1]
        return int(re.search(r"(?m)^phalanx_state_compared_index (\d+)", metrics)[1])
    wait_until(lambda: all(compared_index(member) >= index for member in members), 60, "the comparison")
    expect([member.probe("/readyz/data_corruption") for member in members] == [200] * 3)


@test
def a_conversion_resumes_after_a_crash_at_any_step(story):
    if IS_3_4:
        raise NotApplicable("the release makes no difference")
    a, b, c = members = etcd_cluster(story)
    a.switch().wait_for_log(WAITS, 60)
    a.go_back().wait_for_writes()
    b.kill()
    acknowledged = put(a, "key")
    kill_all(members)
    stale = shutil.copytree(a.data_dir, story.directory / "stale", ignore=shutil.ignore_patterns("*.tmp"))
    shutil.rmtree(stale / "member")
    before = files_of(a.data_dir / "member")
    for step in itertools.count(1):
        keep_only_etcd(a)
        shutil.copytree(stale, a.data_dir, dirs_exist_ok=True)
        a.switch(with_fault("fsync", f"signal=KILL:when={step}"))
        wait_until(lambda: not a.is_running() or WAITS in a.log(), 60, "the crash")
        if a.is_running():
            break
        a.exit_status()
        a.switch().wait_for_log(WAITS, 60)
        a.kill()
        found = Shell("").json("snapshot", "inspect", str(a.data_dir))
        expect(found["revision"] == acknowledged[b"key"], step, found)
    story.say(step, "steps")
    expect(files_of(a.data_dir / "member") == before)
    b.switch()
    a.exit_status(60)  # its next fsync belongs to the commit point
    a.switch()
    expect_keys(b, acknowledged)


@test
def a_full_disk_leaves_the_member_to_etcd(story):
    disk = story.disk(400)
    members = [Member(story, "a", data_dir=disk.path / "a"), Member(story, "b"), Member(story, "c")]
    a = members[0]
    a.data_dir = disk.path / "a"
    client = bootstrap(*members)[0].client()
    for number in range(8):
        call(client, f'KV/Put key:"{number}" value:"{"v" * 10**6}"')
    acknowledged = put(a, "key")
    a.kill()
    disk.fill("ballast", leave_bytes=4 * 2**20)
    expect(a.switch().exit_status(60) != 0 and "disk" in a.log(), a.log())
    (disk.path / "ballast").unlink()
    a.program = ETCD
    acknowledged |= put(a.run(), "later")
    switch_all(members)
    expect_members(members)
    expect_keys(a, acknowledged)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""etcd's runbooks, on members that were converted in place. With ETCD_CONTROL set, they stay with etcd."""

import re
import shutil

from member import BIN, IS_3_4, run
from support import expect, main, test
from support.contents import ALL, call
from support.etcd_member import CONTROL, initial_cluster, skip_on_etcd
from support.story import wait_until
from switching import Member, etcd_cluster, expect_keys, expect_members, kill_all, put


def restart(members, **flags):
    kill_all(members)
    return [member.run(**flags) if CONTROL else member.switch(**flags) for member in members]


def converted(story, names="abc"):
    members = restart(etcd_cluster(story, names))
    expect_members(members)
    return members


def keys_of(member):
    return {it.key for it in call(member.wait_for_writes().client(), f"KV/Range {ALL}").kvs} - {b"probe"}


def copy_without_times(member):
    original = member.data_dir.rename(member.data_dir.with_suffix(".original"))
    run("cp", "-r", original, member.data_dir)
    shutil.rmtree(original)


def swap_in(snapshot, member):
    restored = member.data_dir.with_suffix(".restored")
    run(BIN / ("etcdctl" if IS_3_4 else "etcdutl"), "snapshot", "restore", snapshot, f"--data-dir={restored}",
        f"--name={member.name}", f"--initial-cluster={member.flags['initial_cluster']}",
        f"--initial-advertise-peer-urls={member.peer_url}")
    shutil.rmtree(member.data_dir / "member")
    (restored / "member").rename(member.data_dir / "member")
    restored.rmdir()


@test
def the_same_snapshot_is_swapped_in_twice_and_a_copy_does_not_restore_it_again(story):
    for names in ("a", "abc"):
        members = converted(story, names)
        snapshot = story.directory / f"{names}.db"
        put(members[0], "saved")
        run(BIN / "etcdctl", "--endpoints", members[0].address, "--dial-timeout=60s", "snapshot", "save", snapshot)
        for _ in range(2):
            put(members[0], "later")
            kill_all(members)
            for member in members:
                copy_without_times(member)
            expect(keys_of(restart(members)[-1]) == {b"saved", b"later"})
            kill_all(members)
            for member in members:
                swap_in(snapshot, member)
            expect_members(restart(members))
            expect(keys_of(members[-1]) == {b"saved"})
        expect(CONTROL or all((member.data_dir / "aside-2/log").exists() for member in members))
        kill_all(members)


@test
def a_member_is_removed_emptied_and_added(story):
    a, b, c = members = converted(story)
    acknowledged = put(a, "key")
    for member, other in ((b, c), (c, b)):
        member_id = a.members()[member.name].ID
        if member is c:  # which does not learn of its removal
            member.kill()
        a.wait_for_writes().member("Remove", ID=member_id)
        if member is b:
            member.exit_status(60)
        shutil.rmtree(member.data_dir / "member")
        a.wait_for_writes().member("Add", peerURLs=member.peer_urls())
        member.join(a, other)
        expect_members(members)
        expect_keys(member, acknowledged)


@test
def three_that_ran_alone_never_become_three_clusters(story):
    members = [member for name in "abc" for member in converted(story, name)]
    kill_all(members)
    for member in members:
        shutil.rmtree(member.data_dir / "member")
    for member in restart(members, initial_cluster=initial_cluster(*members)):
        if not CONTROL:
            expect(member.exit_status(60) == 2 and "empty the whole data directory" in member.log(), member.log())
            shutil.rmtree(member.data_dir)
            member.run()
    expect_members(members)


@test
def deleting_member_after_a_conversion_is_harmless(story):
    skip_on_etcd("that is its data")
    a, *others = members = converted(story)
    acknowledged = put(a, "key")
    for member in others:
        shutil.rmtree(member.data_dir / "member")
    expect_members(restart(members, initial_cluster_state="existing"))
    for member in others:
        a.wait_for_writes().member("Remove", ID=a.members()[member.name].ID)
        member.exit_status(60)
    shutil.rmtree(a.data_dir / "member")  # its flags still name three members
    expect_keys(a.switch(), acknowledged)


@test
def a_renamed_host_publishes_its_name(story):
    member = Member(story, "old").run()
    acknowledged = put(member, "key")
    for name in ("new", "newer"):
        expect_keys(restart([member], name=name)[0], acknowledged)
        wait_until(lambda name=name: set(member.members()) == {name}, 60, name)


@test
def a_member_is_renamed_at_its_conversion(story):
    a, b, c = members = etcd_cluster(story)
    acknowledged = put(a, "key")
    kill_all(members)
    restart([a], name="renamed")
    for member in (b, c):
        expect_keys(restart([member])[0], acknowledged)
    wait_until(lambda: set(c.members()) == {"renamed", "b", "c"}, 60, "the new name")


@test
def the_advice_in_a_half_converted_cluster_keeps_its_writes(story):
    skip_on_etcd("it needs no conversion")
    late, survivor, lost = members = etcd_cluster(story)
    kill_all(members)
    expect_members(restart([survivor, lost]))
    put(survivor, "key")
    lost.kill()
    for member in (late.switch(), survivor):
        member.wait_for_log("--force-new-cluster", 60)
        expect(set(re.findall(r"start (.*?) once with --force", member.log().replace("start the", ""))) == {"b"},
               member.log())
    survivor.switch(force_new_cluster="true")
    late.kill()
    late.launch(*(f"--{name.replace('_', '-')}={value}" for name, value in late.flags.items()), "--rejoin")
    expect_members([survivor, late])
    expect(keys_of(late) == {b"key"})


if __name__ == "__main__":
    main()

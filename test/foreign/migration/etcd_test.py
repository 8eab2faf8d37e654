#!/usr/bin/env python3
"""Data goes from a real etcd to Phalanx and back."""

import concurrent.futures
import itertools
import json
import shutil

import histories
from histories import as_root
from member import ETCD, IS_3_4, PHALANX, Member, cluster, run, start_all
from support import NotApplicable, expect, main, test
from support.contents import ALL, call, contents, expect_equal, files_of, revision_of, watch
from support.scene import ask, enable
from support.story import CLI, wait_until

DATABASE = "member/snap/db"


def converted(story, *arguments):
    member = Member(story, "new")
    run(CLI, "snapshot", "restore", *arguments, "-data-dir", member.data_dir)
    return member.start(PHALANX)


def refused(story, *arguments, says):
    done = story.cli("snapshot", "restore", *arguments, "-data-dir", story.directory / "refused")
    expect(done.status == 1 and says in done.err, done)


def everything(member):
    logins = [ask(member.client, f'{user}@KV/Range key:"a"').startswith("header")
              for user in ("ann:a", "ann:wrong")]
    expect(logins == [True, False], logins)
    passwords = ["token" in ask(member.client, f'Auth/Authenticate name:"u0" password:"{password}"')
                 for password in "pq"]
    status = IS_3_4 or ask(member.client, "root:r@Auth/AuthStatus")
    return [*contents(member.client, **as_root(member.client)), passwords, status]


@test
def random_histories_go_there_and_back(story):
    for _ in range(story.rounds(2)):
        etcd = Member(story, "old").start()
        histories.add_users(etcd.client)
        histories.write(etcd.client, story.random, 300)
        phalanx = converted(story, etcd.save("--user=root:r"), "-no-bump")
        expect_equal(everything(phalanx), everything(etcd), "Phalanx")
        histories.write(phalanx.client, story.random, 100)
        back = Member(story, "back").restore_with_etcdutl(phalanx.save("--user=root:r")).start()
        expect_equal(everything(back), everything(phalanx), "the second etcd")
        for member in (etcd, phalanx, back):
            member.kill()


@test
def a_whole_history_is_applied_from_the_wal(story):
    both = ("root:r", "ann:a")
    for _ in range(story.rounds(2)):
        etcd = Member(story, "old").start()
        if IS_3_4:  # it logs passwords before they are hashed
            histories.add_users(etcd.client)
        etcd.stop()
        early = (etcd.data_dir / DATABASE).read_bytes()
        etcd.start()
        if not IS_3_4:
            histories.add_users(etcd.client)
        for action, users in (("DEACTIVATE", both), ("ACTIVATE", both[:1]), ("DEACTIVATE", both)):
            ask(etcd.client, f"root:r@Maintenance/Alarm action:{action} memberID:1 alarm:NOSPACE")
            histories.write(etcd.client, story.random, 150, not IS_3_4, users)
        for step in ("Lease/LeaseGrant ID:-4 TTL:900", 'KV/Put key:"negative" lease:-4'):
            call(etcd.client, step, **as_root(etcd.client))
        wanted = everything(etcd)
        refused(story, etcd.data_dir, says="running etcd")
        etcd.kill()
        (etcd.data_dir / DATABASE).write_bytes(early)
        before = files_of(etcd.data_dir)
        expect_equal(everything(converted(story, etcd.data_dir)), wanted, "Phalanx")
        expect(files_of(etcd.data_dir) == before, "the source was changed")


@test
def members_killed_under_load_lose_no_acknowledged_write(story):
    members = start_all(cluster(story), ETCD, "--snapshot-count=100")
    members[0].kill()  # it lags
    members[1].wait_until_ready()
    acknowledged = {}

    def write(writer):
        for number in itertools.count():
            said = ask(members[1].client, f'KV/Put key:"{writer}-{number}"')
            if said.startswith("header"):
                acknowledged[f"{writer}-{number}".encode()] = int(said.split()[3])
            elif members[1].process.poll() is not None:
                return

    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.map(write, range(4))
        try:
            wait_until(lambda: len(acknowledged) > 650, 60, "writes")
        finally:
            for member in members:
                member.process.kill()
    for member in members:
        member.kill()
    refused(story, members[1].data_dir, members[1].data_dir, says="1 of 3 voters")
    new = converted(story, members[0].data_dir, members[2].data_dir)
    found = {item.key: item.mod_revision for item in call(new.client, f"KV/Range {ALL}").kvs}
    expect(acknowledged.items() <= found.items(), len(acknowledged), len(found))


@test
def a_database_from_the_leader_is_found(story):
    etcd = Member(story, "old").start()
    etcd.stop()
    early = (etcd.data_dir / DATABASE).read_bytes()
    etcd.start(ETCD, "--snapshot-count=10")
    for number in range(80):  # more than a file of the WAL
        call(etcd.client, f'KV/Put key:"{number % 2}" value:"{"v" * 10**6}"')
    etcd.stop()
    newest = (etcd.data_dir / DATABASE).rename(story.directory / "db")
    (etcd.data_dir / DATABASE).write_bytes(early)
    inspect = (CLI, "snapshot", "inspect", etcd.data_dir, "-o", "json")
    expect(json.loads(run(*inspect))["revision"] == 81)
    min(etcd.data_dir.glob("member/wal/*.wal")).unlink()
    refused(story, etcd.data_dir, says="does not continue")
    snap = max(etcd.data_dir.glob("member/snap/*.snap"))
    newest.rename(snap.with_name(snap.name.split("-")[1] + ".db"))
    expect(json.loads(run(*inspect))["revision"] == 81)


@test
def a_compacted_delete_and_a_bump_keep_their_revision(story):
    etcd = Member(story, "old").start()
    for step in ('KV/Put key:"a"', 'KV/Put key:"b"', 'KV/DeleteRange key:"b"',
                 "KV/Compact revision:4 physical:true"):
        call(etcd.client, step)
    path = etcd.save()
    new = converted(story, path, "-no-bump")
    expect_equal(contents(new.client), contents(etcd.client), "Phalanx")
    back = Member(story, "back").restore_with_etcdutl(new.save()).start()
    expect_equal(contents(back.client), contents(etcd.client), "the second etcd")
    bumped = converted(story, path, "-bump-revision", "1000", "-mark-compacted")
    back = Member(story, "back").restore_with_etcdutl(bumped.save()).start()
    expect(revision_of(back.client) == 1004, revision_of(back.client))
    if not IS_3_4:
        theirs = Member(story, "bumped").restore_with_etcdutl(path, "--bump-revision=1000",
                                                              "--mark-compacted").start(PHALANX)
        expect_equal(contents(theirs.client), contents(bumped.client), "etcdutl's bump")
        expect(next(watch(theirs.client, 5)).compact_revision == 1004)


@test
def the_restore_runbook_of_etcd_gives_one_cluster(story):
    etcd = Member(story, "old").start()
    histories.add_users(etcd.client)
    histories.write(etcd.client, story.random, 50)
    path = etcd.save("--user=root:r")
    members = start_all([member.restore_with_etcdutl(path) for member in cluster(story)], PHALANX)
    expect_equal(everything(members[1]), everything(etcd), "Phalanx")
    token = as_root(members[0].client)
    call(members[2].client, 'KV/Put key:"new"', **token)
    for member in members:
        member.kill()
    for member in start_all(members, PHALANX):
        expect(call(member.client, 'KV/Range key:"new"', **token).count == 1)


@test
def what_cannot_be_kept_is_refused_by_name(story):
    etcd = Member(story, "old").start(ETCD, "--bcrypt-cost=13", "--max-request-bytes=20000000")
    call(etcd.client, 'Auth/UserAdd name:"costly" password:"p"')
    refused(story, etcd.save(), says='user "costly"')
    call(etcd.client, 'Auth/UserDelete name:"costly"')
    call(etcd.client, "Maintenance/Alarm action:ACTIVATE memberID:1 alarm:CORRUPT")
    refused(story, etcd.save(), says="CORRUPT")
    call(converted(story, etcd.save(), "-accept-loss").client, 'KV/Put key:"a"')
    call(etcd.client, "Maintenance/Alarm action:DEACTIVATE memberID:1 alarm:CORRUPT")
    call(etcd.client, f'KV/Put key:"huge" value:"{"v" * 11_000_000}"')
    refused(story, etcd.save(), says='key "huge"')


@test
def a_request_that_only_some_releases_deny_is_refused(story):
    etcd = Member(story, "old").start()
    histories.add_users(etcd.client)
    etcd.stop()
    early = (etcd.data_dir / DATABASE).read_bytes()
    ask(etcd.start().client, "root:r@Maintenance/Alarm action:ACTIVATE memberID:1 alarm:NOSPACE")
    ask(etcd.client, 'ann:a@KV/DeleteRange key:"z"')
    etcd.kill()
    (etcd.data_dir / DATABASE).write_bytes(early)
    refused(story, etcd.data_dir, says="depends on its release")


@test
def what_only_3_4_logs_is_named(story):
    if not IS_3_4:
        raise NotApplicable("another release")
    etcd = Member(story, "old").start(ETCD, "--enable-v2")
    run("curl", "-sf", "--noproxy", "*", "-XPUT", f"http://{etcd.address}/v2/keys/a", "-dvalue=1")
    etcd.stop()
    expect("v2 API" in story.cli("snapshot", "inspect", etcd.data_dir).err)
    refused(story, etcd.data_dir, says="v2 API")
    early = shutil.copy(etcd.data_dir / DATABASE, story.directory)
    enable(etcd.start().client)
    etcd.kill()
    shutil.copy(early, etcd.data_dir / DATABASE)
    refused(story, etcd.data_dir, says="etcdctl snapshot save")


if __name__ == "__main__":
    main()

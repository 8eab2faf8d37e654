#!/usr/bin/env python3
"""A script's next command sees what the previous one did. With ETCD_CONTROL, these run on etcd."""

from support import bulk, expect, main, test
from support.as_etcd import request
from support.client import CallFailed
from support.contents import call
from support.etcd_member import Member, bootstrap
from support.story import wait_until


def start_three(story, **flags):
    return bootstrap(*(Member(story, name, **flags) for name in "abc"))


def health(member):
    return request(int(member.address.rpartition(":")[2]), "/health")[0]


@test
def the_status_includes_a_write_that_the_member_has_acknowledged(story):
    for member in start_three(story):
        client = member.client()
        for _ in range(20):
            before = call(client, "Maintenance/Status")
            revision = bulk.call(client, "Put", key=b"k").header.revision
            after = call(client, "Maintenance/Status")
            expect(after.header.revision == revision, after, "is behind", revision)
            expect(after.raftIndex > before.raftIndex, before, after)


@test
def the_status_includes_a_write_that_a_watcher_has_received(story):
    members = start_three(story)
    for writer, reader in zip(members, members[1:] + members[:1], strict=True):
        stream, writing, reading = bulk.watch(story, reader), writer.client(), reader.client()
        for _ in range(20):
            bulk.call(writing, "Put", key=b"k/1")
            revision = stream.next().events[0].kv.mod_revision
            expect(call(reading, "Maintenance/Status").header.revision == revision)


@test
def the_health_probe_follows_an_alarm_at_once(story):
    for member in start_three(story):
        client = member.client()
        own = member.etcd_status().header.member_id
        for action, status in (("ACTIVATE", 503), ("DEACTIVATE", 200)) * 5:
            call(client, f"Maintenance/Alarm action:{action} alarm:NOSPACE memberID:{own}")
            expect(health(member) == status, "after", action)


def fill_with_history(client):
    while True:
        try:
            bulk.call(client, "Put", key=b"k", value=bytes(200_000))
        except CallFailed as failed:
            expect("database space exceeded" in failed.detail, failed)
            return


@test
def members_are_healthy_right_after_the_runbook_for_a_full_quota(story):
    members = start_three(story, quota_backend_bytes=4 << 20, auto_compaction_retention=0)
    clients = [member.client() for member in members]
    for client in clients:
        fill_with_history(client)
        wait_until(lambda: all(health(member) == 503 for member in members), 60, "the alarm")
        bulk.call(client, "Compact", revision=call(client, "Maintenance/Status").header.revision)
        for each in clients:
            call(each, "Maintenance/Defragment")
        for alarm in call(client, "Maintenance/Alarm").alarms:
            call(client, f"Maintenance/Alarm action:DEACTIVATE alarm:NOSPACE memberID:{alarm.memberID}")
        for member, each in zip(members, clients, strict=True):
            expect(not call(each, "Maintenance/Alarm").alarms, member.name, "lists an alarm")
            expect(health(member) == 200, member.name, "is unhealthy")
            bulk.call(each, "Put", key=b"next")


if __name__ == "__main__":
    main()

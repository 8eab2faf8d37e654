#!/usr/bin/env python3
"""Clients are told what changes: once, in order, and all of it, also when nodes die."""
import os
import subprocess
import threading
import time

from support import expect, main, test
from support.client import CallFailed, insist
from support.cluster import STEADY
from support.story import CLI, slowness, wait_until
from support.watch import EtcdWatch, Follower, Watch

import grpc

CODE = grpc.StatusCode


def told(answer):
    return [("-" if change.deleted else "+") + change.item.key.decode()
            for change in answer.changes]


def events(answer):
    return [(event.type, event.kv.key, event.kv.value, event.prev_kv.value)
            for event in answer.events]


# ---- phalanx.v1 ---------------------------------------------------------------------------------

@test
def tells_what_changes_from_now_on(story):
    client = story.server().start().client()
    first = client.put("a/1", "old").revision
    watch = Watch(client, "a/", prefix=True)
    expect(next(watch).revision == first)
    client.put("b", "other")
    last = client.put("a/1", "new").revision
    answer = next(watch)
    expect(told(answer) == ["+a/1"] and answer.changes[0].item.value == b"new", answer)
    expect(answer.changes[0].item.version == 2 and answer.revision == last, answer)
    client.delete("a/1")
    expect(told(next(watch)) == ["-a/1"])
    watch.cancel()


@test
def tells_the_past_also_after_a_start(story):
    server = story.server().start()
    client = server.client()
    first = client.put("a", "1").revision
    client.put("b", "2")
    client.delete("a")
    server.kill()
    client = server.start().client()
    watch = Watch(client, "a", start=first)
    next(watch)
    expect(told(next(watch)) == ["+a", "-a"])


def refusal_of(watch):
    try:
        return f"an answer: {next(watch)}"
    except CallFailed as failed:
        return failed.code, failed.detail


@test
def refuses_what_makes_no_sense(story):
    client = story.server().start().client()
    expect(refusal_of(Watch(client, "")) == (CODE.INVALID_ARGUMENT, "key: empty"))
    expect(refusal_of(Watch(client, "a", start=-1))[0] == CODE.INVALID_ARGUMENT)


# ---- The command line ---------------------------------------------------------------------------

class Printed:
    """`phalanx watch` in the background, and the lines that it prints."""

    def __init__(self, story, *arguments, **environment):
        self.process = subprocess.Popen([CLI, "watch", *arguments], stdout=subprocess.PIPE,
                                        text=True, env={**os.environ, **environment})
        story.at_end(self.process.kill)

    def lines(self, count):
        return [self.process.stdout.readline().rstrip("\n") for _ in range(count)]


@test
def the_command_line_prints_changes_and_goes_on_at_another_node(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    first, second = cluster.others(leader)
    client = leader.client()
    start = client.put("a/1", "x\ny").revision
    addresses = f"{first.address},{second.address},{leader.address}"
    printed = Printed(story, "a/", "-prefix", "-from", str(start), PHALANX_ADDR=addresses)
    expect(printed.lines(1) == [f"{start}\tput\ta/1\tx\\ny"])
    first.kill()
    client.put("b", "2")
    client.delete("a/1")
    expect(printed.lines(1) == [f"{start + 2}\tdelete\ta/1"])


@test
def the_command_line_runs_a_command_for_each_change(story):
    server = story.server().start()
    client = server.client()
    start = client.put("a", "value").revision
    client.delete("a")
    command = 'echo "$PHALANX_WATCH_REVISION $PHALANX_WATCH_EVENT $PHALANX_WATCH_KEY $(cat)"'
    printed = Printed(story, "a", "-from", str(start), "-exec", command,
                      PHALANX_ADDR=server.address)
    expect(printed.lines(2) == [f"{start} put a value", f"{start + 1} delete a "])


# ---- etcd's API ---------------------------------------------------------------------------------

@test
def speaks_as_etcd_does(story):
    client = story.server().start().client()
    watch = EtcdWatch(client)
    watch.create("a", "c", prev_kv=True)
    answer = watch.next()
    expect(answer.created and answer.watch_id == 0 and answer.header.revision == 1, answer)
    watch.create("c", "a")
    answer = watch.next()
    expect(answer.created and answer.canceled and answer.watch_id == -1, answer)
    expect(answer.cancel_reason == "mvcc: watcher range is empty", answer)
    client.put("a", "1")
    expect(events(watch.next()) == [(0, b"a", b"1", b"")])
    client.put("a", "2")
    expect(events(watch.next()) == [(0, b"a", b"2", b"1")])
    client.delete("a")
    expect(events(watch.next()) == [(1, b"a", b"", b"2")])
    watch.ask_progress()
    answer = watch.next()
    expect(answer.watch_id == -1 and answer.header.revision == 4 and not answer.events, answer)
    watch.cancel(0)
    expect(watch.next().canceled)
    watch.end()


@test
def cuts_long_answers_for_those_who_ask(story):
    client = story.server().start().client()
    revisions = [client.put("big", bytes(600 << 10)).revision for _ in range(4)]
    watch = EtcdWatch(client)
    for fragment in (True, False):
        watch.create("big", start_revision=revisions[0], fragment=fragment)
        expect(watch.next().created)
        answers = []
        seen = []
        while len(seen) < len(revisions):
            answers.append(watch.next())
            seen += [event.kv.mod_revision for event in answers[-1].events]
        expect(seen == revisions and not answers[-1].fragment, seen)
        expect(any(answer.fragment for answer in answers) == fragment)
    watch.end()


@test
def one_who_does_not_read_delays_nobody(story):
    client = story.server().start().client()
    sleeper = Watch(client, "a")
    next(sleeper)  # it watches
    quick = EtcdWatch(client)
    quick.create("a")
    expect(quick.next().created)
    count = 100
    for number in range(count):
        client.put("a", bytes([number]) * (64 << 10))
    seen = 0
    while seen < count:
        seen += len(quick.next().events)
    values = []
    while len(values) < count:
        values += [change.item.value[0] for change in next(sleeper).changes]
    expect(values == list(range(count)), values)
    quick.end()


@test
def a_server_that_stops_ends_its_watches(story):
    server = story.server().start()
    watch = Watch(server.client(), "a")
    etcd = EtcdWatch(server.client())
    etcd.create("a")
    expect(etcd.next().created and next(watch).revision == 1)
    expect(server.terminate() == 0, server.log())
    expect(refusal_of(watch)[0] == CODE.UNAVAILABLE)
    try:
        expect(False, etcd.next())
    except CallFailed as failed:
        expect(failed.code == CODE.UNAVAILABLE, failed)


@test
def ends_streams_three_election_timeouts_after_the_leader_is_lost(story):
    election_s = 4
    cluster = story.cluster(3, TICK_MS=100, ELECTION=10 * election_s).start()
    leader = cluster.wait_until_all_follow()
    watch = EtcdWatch(leader.client(), hasleader="true")
    watch.create("a")
    expect(watch.next().created)
    began, stretch = time.monotonic(), slowness()
    cluster.isolate(leader)
    try:
        expect(False, watch.next(60))
    except CallFailed as failed:
        expect(failed.detail == "etcdserver: no leader", failed)
    timeouts = (time.monotonic() - began) / election_s  # the leader takes one to step down
    story.say(f"the stream ended after {timeouts:.2f} election timeouts")
    expect(3 < timeouts < 4 + 0.3 * max(stretch, slowness()), timeouts)


@test
def ends_streams_that_insist_on_a_leader_when_there_is_none(story):
    cluster = story.cluster(3).start()
    leader = cluster.wait_until_all_follow()
    left, *others = cluster.others(leader)
    watch = EtcdWatch(left.client(), hasleader="true")
    patient_watch = EtcdWatch(left.client())
    for each in (watch, patient_watch):
        each.create("a")
        expect(each.next().created)
    for node in (leader, *others):
        node.kill()
    try:
        answer = watch.next(60)
        expect(False, answer)
    except CallFailed as failed:
        expect(failed.code == CODE.UNAVAILABLE and failed.detail == "etcdserver: no leader", failed)
    expect(patient_watch.answers.empty())
    for each in (watch, patient_watch):
        each.end()


# ---- While nodes die ----------------------------------------------------------------------------

@test
def no_event_is_lost_or_doubled_while_leaders_die(story):
    cluster = story.cluster(3).start()
    followers = [Follower([node]) for node in cluster for _ in range(2)]
    acknowledged = {}
    number = 0
    for _ in range(story.rounds(2)):
        leader = cluster.leader()
        writer = cluster.others(leader)[0].client()
        for step in range(60):
            if step == 30:
                leader.kill()
            number += 1
            key, value = f"key {number % 7}", str(number)
            request = (story.random.getrandbits(63) | 1, 1)
            revision = insist(lambda: writer.put(key, value, request_id=request)).revision
            acknowledged[revision] = (revision, key.encode(), value.encode())
        leader.launch()
        cluster.wait_until_all_follow()
    last = max(acknowledged)
    for follower in followers:
        wait_until(lambda: follower.revision >= last, 60, "the last change")
        follower.end()
        follower.expect_all(acknowledged)
    expect(sum(follower.breaks for follower in followers) > 0)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Etcd's services Lock and Election: who waits, who is next, and what becomes of those who leave."""
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

from support import expect, main, test
from support.client import CallFailed, Client, insist
from support.cluster import STEADY
from support.queue import grant, queue, start_campaign, start_lock, unlock
from support.shell import Shell
from support.story import wait_until
from support.threads import Threads

import grpc

CODE = grpc.StatusCode


def wait_for_length(client, name, length):
    wait_until(lambda: len(queue(client, name)) == length, 60, f"{length} in the queue")


def failure_of(call):
    try:
        return f"an answer: {call.result()}"
    except CallFailed as failed:
        return failed.code, failed.detail


@test
def the_lock_goes_to_those_who_wait_in_their_order(story):
    client = story.server().start().client()
    calls = []
    for length in range(1, 5):
        calls.append(start_lock(client, "L", grant(client)))
        wait_for_length(client, "L", length)
    revisions = [item.create_revision for item in queue(client, "L")]
    for number, call in enumerate(calls):
        answer = call.result()
        expect(queue(client, "L")[0].key == answer.key)
        expect(queue(client, "L")[0].create_revision == revisions[number])
        expect(all(later.is_waiting() for later in calls[number + 1:]))
        unlock(client, answer.key)
    expect(queue(client, "L") == [])


@test
def who_cancels_leaves_the_queue(story):
    server = story.server().start()
    client, other = server.client(), server.client()
    held = start_lock(client, "L", grant(client)).result()
    cancelled, timed_out, disconnected, staying = (grant(client) for _ in range(4))
    calls = [start_lock(client, "L", cancelled), start_lock(client, "L", timed_out, timeout=1),
             start_lock(other, "L", disconnected)]
    last = start_campaign(client, "L", staying, "last")

    def waiting():
        return {item.lease for item in queue(client, "L")[1:]}
    wait_until(lambda: waiting() >= {cancelled, disconnected, staying}, 60, "that they wait")
    calls[0].cancel()
    other.close()
    wait_until(lambda: waiting() == {staying}, 60, "that the others have left")
    expect(last.is_waiting())
    unlock(client, held.key)
    expect(last.result().leader.rev == queue(client, "L")[0].create_revision)


@test
def a_lock_without_a_lease_gets_one(story):
    client = story.server().start().client()
    held = start_lock(client, "L").result()
    waiting = start_lock(client, "L")
    wait_for_length(client, "L", 2)
    leases = [item.lease for item in queue(client, "L")]
    expect(held.key == f"L/{leases[0]:x}".encode() and leases[1] not in (0, leases[0]), leases)
    waiting.cancel()
    wait_for_length(client, "L", 1)


@test
def who_lost_the_lease_while_waiting_is_told(story):
    client = story.server().start().client()
    held = start_lock(client, "L", grant(client)).result()
    waiting = start_lock(client, "L", grant(client))
    wait_for_length(client, "L", 2)
    unlock(client, queue(client, "L")[1].key)
    unlock(client, held.key)
    expect(failure_of(waiting) == (CODE.UNKNOWN, "mutex: session is expired"))


@test
def who_asks_again_keeps_the_place(story):
    client = story.server().start().client()
    held = start_lock(client, "L", grant(client)).result()
    lease = grant(client)
    first = start_lock(client, "L", lease)
    wait_for_length(client, "L", 2)
    again = start_lock(client, "L", lease)
    wait_until(lambda: queue(client, "L")[1].version == 2, 60, "the second call")
    first.cancel()
    client.put("after", "the cancelled call")
    unlock(client, held.key)
    expect(again.result().key == queue(client, "L")[0].key)


@test
def an_older_call_that_was_given_up_takes_no_lock_away(story):
    """The client's first node hears late that nobody waits there any more."""
    cluster = story.cluster(3, **STEADY).start()
    slow = cluster.others(cluster.leader())[0]
    client, slow_client = cluster.leader().client(), Client(slow.address)
    held = start_lock(client, "L", grant(client)).result()
    lease = grant(client)
    first = start_lock(slow_client, "L", lease)
    wait_for_length(client, "L", 2)
    slow.pause()
    first.cancel()
    unlock(client, held.key)
    key = start_lock(client, "L", lease).result().key
    slow.resume()
    last = start_lock(slow_client, "L", grant(client))
    wait_until(lambda: f"L/{lease:x}".encode() != queue(client, "L")[0].key
               or len(queue(client, "L")) == 2, 60, "that the slow node serves again")
    insist(lambda: slow_client.put("after", "the cancelled call"))
    expect(last.is_waiting() and queue(client, "L")[0].key == key, "the lock is lost")


@test
def locks_of_the_command_line_are_in_the_same_queue(story):
    server = story.server().start()
    client = server.client()
    held = start_lock(client, "L", grant(client)).result()
    shell = Shell(server.address)
    thread = threading.Thread(target=lambda: shell.ok("lock", "L", "--", "true"))
    thread.start()
    wait_for_length(client, "L", 2)
    call = start_lock(client, "L", grant(client))
    wait_for_length(client, "L", 3)
    unlock(client, held.key)
    thread.join(60)
    expect(call.result().key == queue(client, "L")[0].key)


@test
def a_stop_of_the_node_leaves_the_places(story):
    cluster = story.cluster(3, **STEADY).start()
    node = cluster.others(cluster.leader())[0]
    other = cluster.leader().client()
    held = start_lock(other, "L", grant(other)).result()
    lease = grant(other)
    call = start_lock(Client(node.address), "L", lease)
    wait_for_length(other, "L", 2)
    later = start_lock(other, "L", grant(other))
    wait_for_length(other, "L", 3)
    expect(node.terminate() == 0)
    expect(failure_of(call)[0] == CODE.UNAVAILABLE)
    again = start_lock(other, "L", lease)
    unlock(other, held.key)
    expect(again.result().key == queue(other, "L")[0].key and later.is_waiting())


@test
def all_keep_their_places_when_the_leader_dies(story):
    """Locks and elections, of etcd's clients and of the command line: all wait in one queue."""
    cluster = story.cluster(3).start()
    leader = cluster.leader()
    nodes = [leader, *cluster.others(leader)]
    client = nodes[1].client()
    shell = Shell(",".join(node.address for node in nodes))
    turns = story.directory / "turns"

    def wait_with(start, key_of, name):
        """The call at the leader breaks off; the next node is asked with the same lease."""
        clients = itertools.cycle([Client(node.address) for node in nodes])
        lease = grant(client)
        key = key_of(insist(lambda: start(next(clients), lease).result()))
        with turns.open("a") as file:
            file.write(f"{name}\n")
        insist(lambda: unlock(client, key))

    def command(name, *words):
        shell.ok(name, "L", *words, "-ttl", "600s", "-timeout", "60s", "--",
                 "sh", "-c", f"echo {name} >>{turns}")

    lease = grant(client)
    held = insist(lambda: start_lock(client, "L", lease).result())
    waiting = {
        "Lock": lambda: wait_with(lambda at, lease: start_lock(at, "L", lease),
                                  lambda answer: answer.key, "Lock"),
        "lock": lambda: command("lock"),
        "Campaign": lambda: wait_with(lambda at, lease: start_campaign(at, "L", lease, "me"),
                                      lambda answer: answer.leader.key, "Campaign"),
        "elect": lambda: command("elect", "me"),
    }
    with ThreadPoolExecutor() as pool:
        jobs = []
        for length, job in enumerate(waiting.values(), 2):
            jobs.append(pool.submit(job))
            wait_for_length(client, "L", length)
        leader.kill()
        expect(len(queue(client, "L")) == 5 and not turns.exists())
        insist(lambda: unlock(client, held.key))
        for job in jobs:
            job.result()
    expect(turns.read_text().split() == list(waiting), turns.read_text())


class Workers(Threads):
    """One at each of these nodes: takes the lock again and again, each time for a put."""

    def __init__(self, story, nodes):
        super().__init__(story, nodes)
        self.fences = []  # revision and name of each who held it

    def work(self, node, chance):
        client = Client(node.address)
        while not self.is_stopping:
            lease = grant(client)
            key = insist(lambda: start_lock(client, "L", lease).result()).key
            mine = [item for item in queue(client, "L") if item.key == key]
            expect(len(mine) == 1, "it holds the lock, but has no key", key)
            self.fences.append((mine[0].create_revision, node.name))
            insist(lambda: client.put("work", node.name))
            insist(lambda: unlock(client, key))

    def wait(self):
        self.wait_for_more(lambda: len(self.fences), 10, 60, self.fences)


@test
def holders_follow_each_other_while_leaders_die(story):
    cluster = story.cluster(3).start()
    workers = Workers(story, cluster.others(cluster.leader())).start()
    for _ in range(2):
        workers.wait()
        leader = cluster.leader()
        leader.kill()
        leader.start()
    workers.wait()
    workers.stop()
    fences = workers.fences
    expect(fences == sorted(fences), "each holder's revision is larger than all before", fences)


if __name__ == "__main__":
    main()

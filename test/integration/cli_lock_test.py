#!/usr/bin/env python3
"""Locks and elections on the command line, also when a holder dies."""
import os
import signal
import subprocess

from support import expect, main, test
from support.shell import USAGE, Shell
from support.story import CLI, wait_until

# A holder that the machine keeps waiting for less keeps its lock.
TTL = "10s"

LOCK_HELD = 75

# Longer than any election here, on the slowest machine.
PATIENCE = ("-timeout", "60s")


def start(address, command, *arguments, stdin=False):
    """In the background."""
    environment = {**os.environ, "PHALANX_ADDR": address}
    return subprocess.Popen([CLI, command, *PATIENCE, *arguments], env=environment, stdout=subprocess.PIPE,
                            stdin=subprocess.PIPE if stdin else subprocess.DEVNULL,
                            stderr=subprocess.PIPE)


def holders(sh, name):
    """The keys of a queue."""
    return [item["key"] for item in sh.json("scan", "-prefix", name + "/", *PATIENCE)["items"]]


@test
def the_next_gets_the_lock_of_a_holder_that_was_killed(story):
    sh = Shell(story.server().start().address)
    first = start(sh.address, "lock", "L", "-ttl", TTL)
    second = None
    try:
        key, revision = first.stdout.readline().decode().split("\t")
        expect(holders(sh, "L") == [key])
        second = start(sh.address, "lock", "L", "--", "sh", "-c",
                       "echo $PHALANX_LOCK_KEY $PHALANX_LOCK_REVISION; exit 9")
        wait_until(lambda: len(holders(sh, "L")) == 2, 60, "two in the queue")
        expect(second.poll() is None, "it waits")
        first.kill()
        out, err = second.communicate(timeout=60)
        expect(second.returncode == 9, second.returncode, err)
        expect(err == b"", "a script without -wait is silent:", err)
        expect(int(out.split()[1]) > int(revision), out, revision)
        expect(holders(sh, "L") == [], "it was released")
    finally:
        for process in (first, second):
            if process is not None:
                process.kill()
                process.communicate()


@test
def wait_gives_up_and_leaves_nothing_behind(story):
    sh = Shell(story.server().start().address)
    holder = start(sh.address, "elect", "L", "host-1", "-ttl", "10m")
    story.at_end(lambda: (holder.kill(), holder.communicate()))
    key = holder.stdout.readline().decode().split("\t")[0]
    for words in (("lock", "L", "-wait", "0"), ("lock", "L", "-wait", "300ms"), ("elect", "L", "me", "-wait=0")):
        status, out, err = sh(*words, *PATIENCE, "--", "echo", "ran")
        expect((status, out) == (LOCK_HELD, b""), words, status, out, err)
        expect(f"giving up: L is held by {key}".encode() in err.splitlines()[-1], err)
        expect(holders(sh, "L") == [key] and len(sh.json("lease", "list", *PATIENCE)) == 1, "something was left")
    expect(sh.ok("lock", "free", "-wait", "0", *PATIENCE, "--", "echo", "ran") == b"ran\n")
    sh.fails(USAGE, "lock", "L", "-wait", "soon", says=["-wait"])
    sh.fails(USAGE, "elect", "L", "-wait", "1s", says=["VALUE"])
    patient = start(sh.address, "lock", "L", "-wait", "1h", "--", "echo", "mine")
    expect(b"waiting: L is held by" in patient.stderr.readline())
    holder.terminate()
    expect(patient.communicate(timeout=60)[0] == b"mine\n" and patient.returncode == 0)


@test
def signals_reach_the_command_and_free_a_place_in_the_queue(story):
    sh = Shell(story.server().start().address)
    holder = start(sh.address, "lock", "L", "--", "sh", "-c",
                   "trap 'echo heard; exit 4' TERM; echo ready; while :; do sleep 0.1; done")
    expect(holder.stdout.readline() == b"ready\n")
    waiting = start(sh.address, "lock", "L", "true")
    wait_until(lambda: len(holders(sh, "L")) == 2, 60, "two in the queue")
    waiting.send_signal(signal.SIGINT)
    expect(waiting.wait(timeout=60) == 128 + signal.SIGINT)
    wait_until(lambda: len(holders(sh, "L")) == 1, 60, "one in the queue")
    holder.send_signal(signal.SIGTERM)
    out, err = holder.communicate(timeout=60)
    expect((holder.returncode, out, err) == (4, b"heard\n", b""), holder.returncode, out, err)
    expect(holders(sh, "L") == [])
    waiting.communicate()


@test
def a_command_hears_that_its_lock_is_lost(story):
    sh = Shell(story.server().start().address)
    holder = start(sh.address, "lock", "L", "-ttl", TTL, "--", "sh", "-c", "echo held; exec sleep 60")
    expect(holder.stdout.readline() == b"held\n")
    sh.ok("lease", "revoke", holders(sh, "L")[0].split("/")[1])
    _, err = holder.communicate(timeout=60)
    expect(holder.returncode == 128 + signal.SIGTERM, holder.returncode)
    expect(b"the lease has expired" in err, err)


@test
def a_lock_outlives_the_leader(story):
    cluster = story.cluster(3).start()
    sh = Shell(",".join(node.address for node in cluster))
    holder = start(sh.address, "lock", "L", "-ttl", "60s", "--", "sh", "-c", "echo held; cat",
                   stdin=True)
    expect(holder.stdout.readline() == b"held\n")
    second = start(sh.address, "lock", "L", "-ttl", "60s", "--", "echo", "mine", stdin=True)
    wait_until(lambda: len(holders(sh, "L")) == 2, 60, "two in the queue")
    cluster.leader().kill()
    sh.ok("put", "k", "v", *PATIENCE)
    expect(len(holders(sh, "L")) == 2 and second.poll() is None)
    holder.stdin.close()
    expect(holder.wait(timeout=60) == 0)
    expect(second.stdout.readline() == b"mine\n")
    expect(second.wait(timeout=60) == 0)


@test
def an_election_can_be_watched(story):
    sh = Shell(story.server().start().address)
    watcher = start(sh.address, "elect", "E")
    for name in ("one", "two"):
        leader = start(sh.address, "elect", "E", name)
        expect(watcher.stdout.readline().decode() == name + "\n")
        leader.terminate()
        expect(leader.wait(timeout=60) == 128 + signal.SIGTERM)
        leader.communicate()
    watcher.kill()
    watcher.communicate()


if __name__ == "__main__":
    main()

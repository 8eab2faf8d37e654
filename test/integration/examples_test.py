#!/usr/bin/env python3
"""The clients of docs/examples lose no write, repeat none, and miss no change, whatever happens to their cluster."""

import itertools
import shlex
import time

from support import expect, main, test
from support.backup import SHIFTED_UPTIME, Clock
from support.example_scene import CLIENTS, COUNTER, Scene, put_own_key
from support.examples import Writer, examples
from support.story import long_test, wait_until

BUMP = 10**9
SESSION_WINDOW = 256
SESSION_S = 3600
CLOCK_STEP_S = 15
IDLE_S = 22  # by default, gRPC's C core stops after two pings without data

FORKING_PROGRAM = f"""
import multiprocessing, os
from client import Client

client = Client(os.environ["PHALANX_ADDR"].split(","))

def work(name):
    lines = [f"{{client.put(b'app/%d-%d' % (name, n), b'x')}} put app/{{name}}-{{n}} x" for n in range(25)]
    return [*lines, f"{{client.increment(b'{COUNTER}')}} increment {COUNTER}"]

with multiprocessing.get_context("fork").Pool(4) as pool:
    lines = sum(pool.map(work, range(1, 5), chunksize=1), [])
print(*lines, *work(5), sep="\\n")
"""


def a_rolling_restart(story):
    scene = Scene(story)
    for node in scene.cluster:
        expect(node.terminate() == 0)
        scene.expect_service()
        scene.start(node)
    return scene


def kill_9(story):
    """The node dies after it has applied a put of each writer, and before its responses arrive."""
    scene = Scene(story)
    scene.pause_load()
    revision = max(scene.writes())[0]
    scene.cluster.hole([scene.first], CLIENTS)
    for writer in scene.writers:
        put_own_key(writer)
    wait_until(lambda: scene.cli("scan")["revision"] >= revision + len(scene.writers), 60, "the puts")
    scene.first.kill()
    scene.cluster.cut([scene.first], CLIENTS)
    scene.resume_load()
    return scene


def a_powered_off_host(story):
    """The watches have been idle, and no packet tells of the loss."""
    scene = Scene(story)
    scene.pause_load()
    time.sleep(IDLE_S)
    scene.cluster.separate([scene.first], [*CLIENTS, *scene.cluster.others(scene.first)])
    scene.first.kill()
    scene.resume_load()
    return scene


def a_partitioned_node(story):
    """The programs can still reach it. The time until it ends their watches depends on the election timeout, so the
    nodes have the default timings."""
    scene = Scene(story, TICK_MS=200, ELECTION=20, HEARTBEAT=5)
    scene.cluster.isolate(scene.first)
    return scene


def a_restore(story):
    """It takes back the writes since a snapshot. The writers try to continue while the cluster is down."""
    scene = Scene(story)
    snapshot = story.directory / "backup.snap"
    saved = scene.cli("snapshot", "save", snapshot)["revision"]
    scene.expect_service()
    scene.expect_exact_history()
    for node in scene.cluster:
        node.kill()
    for node in scene.cluster:
        done = story.cli("recover", snapshot, "-data-dir", node.data_dir, "-replace")
        expect(done.status == 0, done)
    scene.rolled_back, scene.listings = range(saved + 1, BUMP), 2
    scene.resume_load()
    scene.start(*scene.cluster)
    return scene


def an_expired_session(story):
    """After more writes than a session keeps, the nodes' clocks skip an hour. They do so in steps below the election
    timeout, because a deposed leader logs no time."""
    clock = Clock(story, SHIFTED_UPTIME)
    scene = Scene(story, TICK_MS=1000, ELECTION=4 * CLOCK_STEP_S, **clock.settings)
    scene.pause_load()
    for writer, _ in itertools.product(scene.writers, range(SESSION_WINDOW)):
        put_own_key(writer)
    scene.wait_for_writers()
    probe = ("put", "probe", "", "-request-id", "7:1")
    first = scene.cli(*probe)
    ticker = Writer(story, examples()["go"], scene.environment)
    for seconds in range(0, SESSION_S + 3 * CLOCK_STEP_S, CLOCK_STEP_S):
        clock.shift(seconds)
        ticker.send(f"put clock {seconds}")
        wait_until(ticker.is_idle, 60, "that a quorum confirms the leader")
    expect(scene.cli(*probe) != first, "the sessions have not expired")
    scene.resume_load()
    return scene


def a_fork(story):
    """A Python program creates its client and then forks four workers, as gunicorn's --preload does."""
    scene = Scene(story)
    printed = examples()["python"].run(f"python3 -c {shlex.quote(FORKING_PROGRAM)}", **scene.environment)
    scene.other_writes = [(int(line.split()[0]), line.partition(" ")[2]) for line in printed.splitlines()]
    expect(len(scene.other_writes) == 5 * 26, printed)
    return scene


FAULTS = [a_rolling_restart, kill_9, a_partitioned_node, a_restore, a_fork]
LONG_FAULTS = [a_powered_off_host, an_expired_session]


def as_test(fault):
    def run(story):
        scene = fault(story)
        scene.expect_service()
        scene.expect_exact_history()
    run.__name__ = f"the_examples_survive_{fault.__name__}"
    return run


for each in FAULTS:
    test(as_test(each))
for each in LONG_FAULTS:
    long_test(as_test(each))

if __name__ == "__main__":
    main()

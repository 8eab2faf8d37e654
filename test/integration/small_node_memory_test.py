#!/usr/bin/env python3
"""etcd's Go client does not exhaust the memory of a small machine, such as Fly.io's default one."""
import contextlib
import json
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "large"))

import grpc
from cgroup import CpuCgroup
from support import NotApplicable, bulk, expect, main, memory_test
from support.client import CallFailed, insist
from support.go import etcd_burst
from support.neighborhood import Neighborhood
from support.story import IS_INSTRUMENTED, SERVER, wait_until

MEMORY_MB = 460
CORES = 1 / 8
SECONDS = 20
QUIET_RATE = 20
PROTECTED_GRPC_MINOR = 83  # as in src/rpc/transport/grpc_release.c


def has_caught_up(node):
    """Until then, it may drop a new connection or cancel a new call."""
    try:
        insist(node.status)
    except CallFailed as failed:
        if failed.code != grpc.StatusCode.CANCELLED:
            raise
        return False
    return True


def outcomes_of(story, *loads, memory_mb=MEMORY_MB, **settings):
    """Runs the loads at once against a fresh node. Returns their outcomes, and the node's peak in MB."""
    if IS_INSTRUMENTED:
        raise NotApplicable("sanitizers need more memory and CPU time")
    program = etcd_burst()
    group = CpuCgroup(f"small-{story.random.getrandbits(32)}", memory_mb * bulk.MIB, weight=10)
    story.at_end(group.remove)
    place = Neighborhood(story, 1, memory_mb, [group], **settings)
    group.throttle(CORES)
    with place.watched(), contextlib.ExitStack() as stack:
        clients = [stack.enter_context(subprocess.Popen([program, f"-endpoint={place.leader.address}", *load.split()],
                                                        stdout=subprocess.PIPE)) for load in loads]
        outcomes = [json.load(client.stdout)["outcomes"] for client in clients]
        story.say(f"{loads[0]}: {place.peak_mb:.0f} MB at most; {outcomes}")
        wait_until(lambda: has_caught_up(place.leader), 60, "the end of the backlog")
    return outcomes, place.peak_mb


def require_overload_protection():
    version = subprocess.check_output([SERVER, "--version"], text=True)
    if int(re.search(r"gRPC 1\.(\d+)", version)[1]) < PROTECTED_GRPC_MINOR:
        raise NotApplicable("this gRPC has no overload protection; `make memory` tests the release build")


def gets(rate, timeout, seconds=SECONDS):
    return f"-op=get -rate={rate} -requests={rate * seconds} -timeout={timeout}"


def overload(story, load):
    """Returns the node's peak in MB."""
    require_overload_protection()
    (impatient, quiet), peak_mb = outcomes_of(story, load, gets(QUIET_RATE, "5s"))
    if set(impatient) == {"ok"}:
        raise NotApplicable("this machine is so fast that the node served every call")
    expect(quiet == {"ok": QUIET_RATE * SECONDS}, "the quiet client got", quiet)
    return peak_mb


@memory_test
def calls_that_expire_at_once_do_not_pile_up(story):
    expect(overload(story, gets(5000, "100ms")) < MEMORY_MB / 3)


@memory_test
def calls_that_expire_after_a_second_do_not_pile_up(story):
    expect(overload(story, gets(8000, "1s")) < MEMORY_MB / 3)


@memory_test
def expired_calls_of_many_connections_do_not_pile_up(story):
    """Each connection keeps to its stream limit, so only the limit on pending calls bounds their sum.
    GRPC_THREADS=auto starts one thread for this much memory."""
    require_overload_protection()
    (outcomes,), _ = outcomes_of(story, gets(8000, "1s") + " -connections=64", memory_mb=256, GRPC_THREADS=1)
    expect("ok" in outcomes, outcomes)


@memory_test
def threads_share_the_memory_for_pending_calls(story):
    """GRPC_THREADS=auto starts two threads for this much memory. The node needs longer to fill it."""
    require_overload_protection()
    load = gets(8000, "1s", seconds=50) + " -connections=64"
    (outcomes,), peak_mb = outcomes_of(story, load, memory_mb=512, GRPC_THREADS=2)
    expect("ok" in outcomes, outcomes)
    expect(peak_mb < 512 * 3 / 4, "the guard may close connections at", peak_mb, "MB")


@memory_test
def many_uploading_connections_fit_despite_their_windows(story):
    for connections in (40, 150):
        (outcomes,), _ = outcomes_of(story, f"-requests=1500 -connections={connections} -bytes=200000")
        expect("ok" in outcomes and set(outcomes) <= {"ok", "etcdserver: too many requests"}, outcomes)


if __name__ == "__main__":
    main()

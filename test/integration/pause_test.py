"""A leader that was suspended wakes up believing that it leads."""

import concurrent.futures
import mmap
import struct
import threading
import time

from support import expect, main, test
from support.client import CallFailed, insist
from support.preload import preloading
from support.scene import ask, stream
from support.story import tick_ms

# Short, so that there is time for many tries.
FAST = {"TICK_MS": tick_ms(20), "ELECTION": 15, "HEARTBEAT": 3}

# The server's own clock stops at the nanosecond in STOP_FILE, as a suspended VM's clock can. 0: it runs.
STOPPABLE_CLOCK = r"""
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *stop_ns;

__attribute__((constructor)) static void map_file(void) {
    int fd = open(getenv("STOP_FILE"), O_RDONLY);
    stop_ns = mmap(0, sizeof *stop_ns, PROT_READ, MAP_SHARED, fd, 0);
    close(fd);
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = syscall(SYS_clock_gettime, clock, now);
    int64_t ns = clock == CLOCK_BOOTTIME && stop_ns ? *stop_ns : 0;
    if (ns != 0 && now->tv_sec * 1000000000 + now->tv_nsec > ns)
        *now = (struct timespec){ns / 1000000000, ns % 1000000000};
    return result;
}
"""

LINEARIZABLE = ('KV/Range key:"key"', 'KV/Range key:"a" range_end:"z"', 'KV/Txn success{request_range{key:"key"}}',
                "Lease/LeaseKeepAlive ID:7", "Lease/LeaseTimeToLive ID:7", "Lease/LeaseLeases",
                'KV/Txn compare{key:"key" target:VALUE value:"old"}', "Cluster/MemberList linearizable:true")


def set_rule(story, cluster, *words):
    done = story.cli("reads", "set", *words, "-addr", cluster.leader().address, "-timeout", "60s")
    expect(done.status == 0, done)


class Read(threading.Thread):
    """Sent at once; waits for its answer beside the test."""

    def __init__(self, client):
        super().__init__(daemon=True)
        self.client = client
        self.value = None
        self.start()

    def run(self):
        try:
            self.value = self.client.get("key", timeout=3).value
        except CallFailed:
            pass


@test
def a_woken_leader_answers_no_stale_read(story):
    cluster = story.cluster(3, **FAST).start()
    set_rule(story, cluster, "leader")  # so that its lease is at stake
    answered = 0
    for number in range(story.rounds(20)):
        leader = cluster.wait_until_all_follow()
        clients = [leader.client() for _ in range(3)]
        for client in clients:  # connected, and the lease is fresh
            insist(lambda client=client: client.put("key", f"old-{number}"))
        leader.pause()
        cluster.leader(among=cluster.others(leader)).put("key", f"new-{number}")
        reads = [Read(client) for client in clients]  # into its sockets, while it sleeps
        leader.resume()
        reads += [Read(client) for client in clients]
        for read in reads:
            read.join()
            expect(read.value in (None, f"new-{number}".encode()), "read", read.value, "in try",
                   number)
            answered += read.value is not None
        for client in clients:
            client.close()
    story.say(answered, "reads answered, none of them stale")
    expect(answered > 0)


def suspend_with_clock(node, stop_file):
    """Returns with the node running again, at a time that no longer passes."""
    node.pause()
    with stop_file.open("r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[:] = struct.pack("q", time.clock_gettime_ns(time.CLOCK_BOOTTIME))
    node.resume()


def expect_no_old_response(story, *rule):
    cluster = story.cluster(3)
    stop_files = {node.name: story.directory / f"{node.name}.clock" for node in cluster}
    clock = preloading(story, STOPPABLE_CLOCK)
    for node in cluster:
        stop_files[node.name].write_bytes(bytes(8))
        node.settings.update(clock, STOP_FILE=stop_files[node.name])
    cluster.start()
    if rule:
        set_rule(story, cluster, *rule)
    old = cluster.wait_until_all_follow()
    client = old.client()
    insist(lambda: client.put("key", "old"))
    expect("TTL: 600" in ask(client, "Lease/LeaseGrant ID:7 TTL:600"))
    suspend_with_clock(old, stop_files[old.name])
    cluster.isolate(old)
    new = cluster.leader(among=cluster.others(old))
    new.put("key", "new")
    expect(ask(new.client(), "Lease/LeaseRevoke ID:7").startswith("header"))

    calls = {step: lambda step=step: next(stream(client, step, timeout=2)) for step in LINEARIZABLE}
    calls.update(get=lambda: client.get("key", timeout=2), scan=lambda: client.scan(timeout=2))
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        outcomes = {name: pool.submit(call) for name, call in calls.items()}
    answered = [name for name, outcome in outcomes.items() if not isinstance(outcome.exception(), CallFailed)]
    expect(not answered, "the deposed leader responded to", answered)
    expect(client.get("key", stale=True).value == b"old")  # it does run, and knows no better
    expect("members" in ask(client, "Cluster/MemberList"))
    expect('"old"' in ask(client, 'KV/Txn success{request_range{key:"key" serializable:true}}'))


@test
def a_leader_whose_clock_stands_still_answers_no_read(story):
    expect_no_old_response(story)


@test
def a_rule_puts_no_other_key_and_no_keepalive_under_a_lease(story):
    expect_no_old_response(story, "config/", "everywhere")


if __name__ == "__main__":
    main()

"""Clients that write, watch and renew a lease of 3 s while their cluster is restarted.

A workload is a program: `PROGRAM ADDRESSES KEY [CA CERTIFICATE PRIVATE_KEY]`. It never retries a put
itself, and prints one line for everything that happens:

    put, renewed      a put or a renewal succeeded
    event VERSION     its watch has delivered this version of the key
    failed WHY        a call failed
    lost              its lease has ended"""

import collections
import subprocess
import sys
import threading
import time

from support.cluster import Port
from support.etcd_member import Member, initial_cluster
from support.preload import preloading
from support.server import DIE_WITH_THE_TEST
from support.story import ROOT, expect, wait_until
from support.tls import Authority

PYTHON = [sys.executable, "-m", "support.restart_workload"]

# Syncs take half a second while the file exists that SLOW_DISK names.
SLOW_DISK = """
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int fd) {
    if (access(getenv("SLOW_DISK"), F_OK) == 0)
        usleep(500000);
    return syscall(SYS_fdatasync, fd);
}
"""

HAPROXY = """
global
    maxconn 100
    nbthread 1
defaults
    mode tcp
    retries 3
    option redispatch 1
    timeout connect 30s
    timeout client 120s
    timeout server 120s
listen store
    bind 127.0.0.1:{port}
    balance roundrobin
"""


def start(story, command, **options):
    process = subprocess.Popen([*DIE_WITH_THE_TEST, *command], **options)
    story.at_end(process.wait)
    story.at_end(process.kill)
    return process


class Workload:
    def __init__(self, cluster, name, command, addresses):
        self.name = name
        self.counts = collections.Counter()
        self.version = 0
        self._problems = []
        self.process = start(cluster.story, [*command, addresses, name, *cluster.files], stdout=subprocess.PIPE,
                             text=True, cwd=ROOT / "test/integration")
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        for line in self.process.stdout:
            kind, _, rest = line.strip().partition(" ")
            self.counts[kind] += 1
            if kind == "event":
                if int(rest) != self.version + 1:
                    self._problems.append(f"the watch delivered version {rest} after {self.version}")
                self.version = int(rest)
            elif kind == "failed" or (kind == "lost" and self.counts[kind] == 1):
                self._problems.append(line.strip())

    def has_progressed(self, counts):
        """Since it had these counts, it has written, seen its writes, and renewed or lost its lease."""
        expect(self.process.poll() is None, self.name, "has ended")
        return (self.counts["put"] > counts["put"] + 10 and self.version > counts["put"] and
                (self.counts["renewed"] > counts["renewed"] or self.counts["lost"] > 0))

    def take_problems(self):
        problems, self._problems = self._problems, []
        return problems


class Cluster:
    """Three members with etcd's flags: Phalanx, or the etcd that `program` names."""

    def __init__(self, story, has_tls=False, program=None, **flags):
        self.story = story
        self.members = [Member(story, name, **flags) for name in "abc"]
        self.files = []
        self.workloads = []
        self.is_etcd = program is not None
        authority = Authority(story.directory, f"ca-{len(story.servers)}") if has_tls else None
        preloaded = preloading(story, SLOW_DISK)
        for member in self.members:
            member.program = program or member.program
            member.settings.update(preloaded, SLOW_DISK=member.data_dir.with_suffix(".slow"))
            if authority:
                member.use_tls(authority, authority)
        if authority:
            own = authority.issue("client")
            self.files = [own.ca, own.cert, own.key]
        for member in self.members:
            member.run(initial_cluster=initial_cluster(*self.members))
        for member in self.members:
            member.wait_for_writes()
        self.addresses = ",".join(member.address for member in self.members)

    def behind_haproxy(self):
        """The one address of a new TCP balancer."""
        port = Port()
        self.story.at_end(port.end)
        config = self.story.directory / f"haproxy-{port.number}.cfg"
        config.write_text(HAPROXY.format(port=port.number) + "".join(
            f"    server {member.name} {member.address}\n" for member in self.members))
        start(self.story, ["haproxy", "-db", "-f", config])
        return f"127.0.0.1:{port.number}"

    def run(self, name, command, addresses=None):
        self.workloads.append(Workload(self, name, command, addresses or self.addresses))

    def wait_for_progress(self):
        before = [(workload, workload.counts.copy()) for workload in self.workloads]
        for workload, counts in before:
            wait_until(lambda: workload.has_progressed(counts), 120, f"progress of {workload.name}")  # noqa: B023

    def leads(self, member):
        status = member.etcd_status()
        return status.leader == status.header.member_id

    def _slow_down(self, member):
        if not self.is_etcd:
            member.settings["SLOW_DISK"].touch()
            return
        # Go makes its system calls without the C library.
        start(self.story, ["strace", "-f", "-qq", "-o", "/dev/null", "-e", "trace=fdatasync", "-e",
                           "inject=fdatasync:delay_exit=500000", "-p", str(member.process.pid)])

    def restart(self, member, has_slow_disk=False):
        """Returns the seconds until it exited, and what went wrong for each workload."""
        if has_slow_disk:
            self._slow_down(member)
            time.sleep(1)
        began = time.monotonic()
        status = member.terminate(seconds=60)
        seconds = time.monotonic() - began
        expect(status == 0 or self.is_etcd, member.log())
        member.settings["SLOW_DISK"].unlink(missing_ok=True)
        self.wait_for_progress()
        member.run().wait_for_writes()
        time.sleep(int(member.flags["election_timeout"]) / 1000)  # until it may vote
        self.wait_for_progress()
        return seconds, {workload.name: workload.take_problems() for workload in self.workloads}

    def roll(self, has_slow_disk=False):
        """Restarts the followers and then the leader. Yields each one's role and what restart() returns."""
        self.wait_for_progress()
        for workload in self.workloads:
            expect(not workload.take_problems(), workload.name, "failed before any restart")
        for member in sorted(self.members, key=self.leads):
            yield ("leader" if self.leads(member) else "follower", *self.restart(member, has_slow_disk))

    def end(self):
        for workload in self.workloads:
            workload.process.kill()
        for member in self.members:
            member.end()

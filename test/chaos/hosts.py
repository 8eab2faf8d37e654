"""The cluster that suffers harmless faults (faults.py), and what must hold afterward.

Three or five members run in network namespaces. They find each other and their bucket by DNS name, and use mutual TLS,
authentication and an encrypted backup. Nothing here writes to a data directory."""

import concurrent.futures
import itertools
import json
import re
import signal
import socket
import struct
import subprocess
import threading
import time
import urllib.request

import grpc
from support import membership
from support.backup import KEY, Archive
from support.client import CallFailed, insist
from support.group import Group
from support.name_server import NameServer, Outage
from support.network import NAME_SERVER, TEST_ADDRESS, Network
from support.preload import preloading
from support.remote import RemoteNode
from support.s3 import Bucket
from support.story import expect

CLUSTER_KEY = "5a" * 32
SETTINGS = {"TICK_MS": 100, "ELECTION": 10, "HEARTBEAT": 3, "CLUSTER": "chaos", "CLUSTER_KEY": CLUSTER_KEY,
            "INITIAL_ROOT_PASSWORD": "the password of root", "BACKUP_KEY": KEY, "DEBUG_PAGES": "on"}

# With this log, a member that was down needs a snapshot.
SHORT_LOG = {"LOG_KEEP_ENTRIES": 20, "STATE_FLUSH_MS": 2000}

BACKUP_RESUMES_S = 60
ALERTS_CLEAR_S = 200  # an alert looks back for up to two minutes, and stays for one more
PAST_FAILOVERS = "PhalanxElections"  # this alert rightly reports the last half hour
PAST_RESTARTS = "PhalanxMemberFlapping"  # this one stays until the member has been steady for ten minutes

CPU_PERIOD_MS = 80

UNUSED_MAC_ADDRESS = "02:00:00:00:00:01"

SLOW_SYNCS = """
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>
static const volatile int *delay_ms;
__attribute__((constructor)) static void map_delay(void) {
    delay_ms = mmap(NULL, sizeof *delay_ms, PROT_READ, MAP_SHARED, open(getenv("SYNC_DELAY"), O_RDONLY | O_CLOEXEC), 0);
}
static int delayed(long call, int fd) {
    for (int waited_ms = 0; waited_ms < *delay_ms; waited_ms += 30) usleep(30000);
    return syscall(call, fd);
}
int fsync(int fd) { return delayed(SYS_fsync, fd); }
int fdatasync(int fd) { return delayed(SYS_fdatasync, fd); }
"""


class Ipv6Bucket(Bucket):
    address_family = socket.AF_INET6


class Member(RemoteNode):
    """A member as its clients see it, and the controls of its host."""

    def __init__(self, machine):
        super().__init__(machine.name, machine.address)
        self.machine = machine
        self.restart_count = 0
        self.kill_count = 0
        self._is_stopping = False
        self._is_paused = False
        self._quota_ms = None
        self._throttler = None
        self._unreachable_ips = set()
        self._delay_file = (machine.story.directory / f"sync-delay-{self.name}").open("wb", buffering=0)
        self.delay_syncs(0)
        machine.settings["SYNC_DELAY"] = self._delay_file.name
        machine.story.at_end(self._delay_file.close)
        machine.story.at_end(self.close)
        machine.story.at_end(lambda: self.throttle(None))

    def supervise(self, signals):
        """Sends the signals of the active faults. Once they are over, it starts or resumes the server."""
        must_stop = bool(signals & {"SIGTERM", "SIGKILL"})
        if not self.machine.is_running():
            expect(not self.machine.process.has_failed(), self.name, "ended by itself")
            self._is_stopping = self._is_paused = False
            if not must_stop:
                self.expect_no_restart()
                self.restart_count += 1
                self.kill_count += self.machine.process.returncode != 0
                self.machine.launch()
        elif "SIGKILL" in signals:
            self.machine.send_signal(signal.SIGKILL)
        elif must_stop and not self._is_stopping:
            self._is_stopping = True
            self.machine.send_signal(signal.SIGTERM)
        elif self._is_paused != ("SIGSTOP" in signals):
            self._is_paused = not self._is_paused
            self.machine.send_signal(signal.SIGSTOP if self._is_paused else signal.SIGCONT)
        self.is_down = bool(signals) or self._is_stopping

    def throttle(self, quota_ms):
        """Stops the server for the rest of each period, as the host of a virtual machine does. None ends that."""
        self._quota_ms = quota_ms
        if quota_ms and not self._throttler:
            self._throttler = threading.Thread(target=self._keep_throttling, daemon=True)
            self._throttler.start()
        elif not quota_ms and self._throttler:
            self._throttler.join()
            self._throttler = None

    def _keep_throttling(self):
        while quota_ms := self._quota_ms:
            process = self.machine.process
            process.send_signal(signal.SIGSTOP)
            time.sleep((CPU_PERIOD_MS - quota_ms) / 1000)
            process.send_signal(signal.SIGCONT)
            time.sleep(quota_ms / 1000)

    def expect_no_restart(self):
        """A server that repairs itself restarts within its process."""
        expect(self.machine.log().count(" msg=settings ") <= 1, self.name, "restarted by itself")

    def cut_links(self, cuts):
        """`cuts` has the variant for each IP address. Packets go to a hardware address that nobody has, so the server
        sees no error unless its connections are also reset."""
        for ip in cuts.keys() ^ self._unreachable_ips:
            change = ["replace", ip, "lladdr", UNUSED_MAC_ADDRESS] if ip in cuts else ["delete", ip]
            self._run("ip", "neighbor", *change, "dev", "eth0")
            if cuts.get(ip) == "with resets":
                self._run("ss", "--tcp", "--kill", "dst", f"[{ip}]")
        self._unreachable_ips = set(cuts)

    def _run(self, *command):
        subprocess.run([*self.machine.inside(), *command], check=True, stdout=subprocess.DEVNULL)

    def delay_syncs(self, delay_ms):
        self._delay_file.seek(0)
        self._delay_file.write(struct.pack("i", delay_ms))

    def page(self, path):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://[{self.machine.ip}]:8080{path}", timeout=10) as response:
            return json.load(response)

    def serves(self):
        """Whether it is ready, and executes a write and a linearizable read."""
        try:
            self.page("/ready")
            self.standing_client().put("serves", self.name, timeout=2)
            return self.standing_client().get("serves", timeout=2).found and not self.is_down
        except (CallFailed, OSError):
            return False


class Hosts:
    def __init__(self, story):
        self.story = story
        network = Network(story)
        self.dns = NameServer(story, NAME_SERVER)
        self.bucket = Ipv6Bucket(story, page_size=1000, host=TEST_ADDRESS)
        machines = network.machines(story.random.choice((3, 5)), **SETTINGS, **self._backup_at("bucket.test"),
                                    **preloading(story, SLOW_SYNCS))
        self.dns.names = {"bucket.test": [TEST_ADDRESS], "members.test": [machine.ip for machine in machines],
                          **{f"{machine.name}.test": [machine.ip] for machine in machines}}
        self._use_root_certificate()
        self.group = Group({machine.name: Member(machine) for machine in machines})
        drawn = self._draw_settings(list(self.group.nodes))
        story.say(*(f"{name}={value}" for name, value in drawn.items()))
        for machine in machines:
            machine.settings.update(drawn, NODE_ID=machine.name, ADVERTISE_ADDR=f"{machine.name}.test:9000")
            machine.launch()
        self.wait_until_all_serve(120)
        self.first_members = self._members()

    def _backup_at(self, host):
        return {**self.bucket.settings, "AWS_ENDPOINT_URL_S3": f"http://{host}:{self.bucket.server_port}"}

    def _use_root_certificate(self):
        folder = self.story.directory / "certificates"
        expect(self.story.cli("cert", "root", "-dir", folder, PHALANX_CLUSTER_KEY=CLUSTER_KEY).status == 0)
        files = [(folder / name).read_bytes() for name in ("ca.pem", "root.key", "root.pem")]
        Member.tls = (grpc.ssl_channel_credentials(*files), "localhost")

    def _draw_settings(self, names):
        choice = self.story.random.choice
        by_list = {"PEERS": ",".join(f"{name}={name}.test:9000" for name in names)}
        by_gossip = {"DISCOVERY_DNS": "members.test", "BOOTSTRAP_EXPECT": len(names)}
        return {**choice((by_list, by_gossip)), **choice(({}, SHORT_LOG)), "BACKUP_RESTORE": choice(("off", "auto"))}

    # ---- Faults

    def apply(self, active):
        """Puts exactly these faults into effect, without waiting. Call it repeatedly."""
        def variants(*kinds, member=None):
            return [fault.variant for fault in active
                    if fault.kind in kinds and (member is None or member.name in fault.members)]

        cuts = {member.name: {} for member in self.group}
        for fault in active:
            for near, far in itertools.product(fault.members, fault.others):
                cuts[near][self.group[far].machine.ip] = fault.variant
                if fault.variant != "one way":
                    cuts[far][self.group[near].machine.ip] = fault.variant
        self.dns.outage = next((Outage[name] for name in variants("dns")), None)
        self._disturb_bucket(variants("bucket"))
        for member in self.group:
            member.cut_links(cuts[member.name])
            member.delay_syncs(max(variants("slow disk", member=member), default=0))
            quota_ms = min(variants("throttled CPU", member=member), default=None)
            member.throttle(None if variants("pause", member=member) else quota_ms)
            member.supervise(set(variants("restart", "stop", "kill", "pause", member=member)))

    def _disturb_bucket(self, variants):
        """A request that hangs gets no response, even after the outage."""
        self.bucket.delay_s = lambda _request: 3600 if "hangs" in variants else 0
        self.bucket.refusal = lambda _request: (503, "SlowDown") if "refuses" in variants else None
        self.bucket.loses_responses = "loses responses" in variants

    # ---- Recovery

    def _wait(self, find_problems, seconds, what, pause_s=1.0):
        """Ends all faults, and returns how long it took until there were no problems."""
        began_at = time.monotonic()
        while True:
            self.apply([])
            problems = find_problems()
            took_s = time.monotonic() - began_at
            if not problems:
                return took_s
            expect(took_s < seconds, f"after {took_s:.0f} s, {what}:", problems)
            time.sleep(pause_s)

    def wait_until_all_serve(self, seconds):
        def find_failing():
            results = zip(self.group, pool.map(Member.serves, self.group), strict=True)
            return [member.name for member, serves in results if not serves]

        with concurrent.futures.ThreadPoolExecutor(len(self.group.nodes)) as pool:
            return self._wait(find_failing, seconds, "these members do not serve", pause_s=0.3)

    def _members(self):
        """The identity of each process, and the voters."""
        statuses = [insist(member.standing_client().status) for member in self.group]
        listed = insist(lambda: membership.members(self.group.leader()))
        return ([(status.cluster_id, status.identity) for status in statuses],
                sorted(member.name for member in listed if member.is_voter))

    def expect_same_members(self):
        members = self._members()
        expect(members == self.first_members, "the members have changed from", self.first_members, "to", members)
        for member in self.group:
            member.expect_no_restart()

    def expect_backup(self):
        """The backup reaches the newest entry, and it can be replayed."""
        index = self.group.wait_level().applied_index

        def find_lag():
            backup = self.group.leader().page("/debug/status")["backup"]
            return backup if backup["archived_index"] < index or backup["problem"] else None

        self._wait(find_lag, BACKUP_RESUMES_S, f"the backup lacks entry {index}")
        Archive(self.story, BACKUP_KEY=KEY, **self._backup_at(f"[{TEST_ADDRESS}]")).json("verify")

    def _describes_the_faults(self, finding):
        """A member may report only as many crashes and restarts as it was given. Any fault can make it drop out."""
        if finding["name"] != PAST_RESTARTS:
            return finding["name"] == PAST_FAILOVERS
        member = self.group[finding["about"]]
        own = re.search(r" (crashed|restarted) (?:at least )?(\d+) times", finding["text"])
        return not own or int(own[2]) <= (member.kill_count if own[1] == "crashed" else member.restart_count)

    def expect_no_alerts(self):
        def find_alerts():
            return [finding for member in self.group for finding in member.page("/debug/status")["findings"]
                    if finding["over_ms"] == 0 and not self._describes_the_faults(finding)]

        self._wait(find_alerts, ALERTS_CLEAR_S, "these alerts have not cleared", pause_s=3)

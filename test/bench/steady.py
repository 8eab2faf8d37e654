"""The steady mode of `make soak`: do memory, disk use and file descriptors level off?

    steady.py [--bin build/bin] [--minutes 120] [--samples build/steady.jsonl]
    steady.py --report [--samples FILE]      the same report from a run that is still going

Three members with a continuous backup serve a constant key set at a low rate: puts, gets, lists,
watches, leases that expire or are revoked, automatic compaction, and clients that reconnect. The
members lead in turn, because only a leader allocates the backup's buffers. Slopes are fitted to the
second half of the run, when history and buffers have filled. The exit status is 1 if a slope exceeds
its limit, or if more than 1% of the client sessions fail.

A shorter run can exceed the limit on memory, because fixed tables and malloc's arenas become resident
only as they are used. The largest is the ring of unapplied entries, whose 4.5 MB fill in about half an
hour at this load.
"""

import argparse
import contextlib
import json
import os
import pathlib
import queue
import random
import signal
import statistics
import sys
import tempfile
import threading
import time

import clusters
import grpc
from rivals import TIMINGS
from servers import Programs
from table import Table

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from support.client import CallFailed, Client
from support.proto import etcd_kv, etcd_lease
from support.watch import EtcdWatch

KEYS = 5000
VALUE_BYTES_MAX = 4000
PUTS_PER_SECOND = 35
SESSION_SECONDS = 3
SAMPLE_SECONDS = 15
HISTORY_MINUTES = 5
LEADER_MINUTES = 6
# Growth per hour. The log is cut in whole files, so disk use has a sawtooth.
SLOPE_LIMITS = {"anonymous memory (MB)": 1, "disk (MB)": 20, "file descriptors": 2}


def key_of(number):
    return b"steady/%05d" % number


def put(client, key, value, lease=0):
    client.call("etcdserverpb.KV/Put", etcd_kv.PutRequest(key=key, value=value, lease=lease), etcd_kv.PutResponse)


def put_burst(client, chance):
    """A second's puts at once. They share fsyncs, so the run takes little CPU time."""
    call = client.channel.unary_unary("/etcdserverpb.KV/Put", request_serializer=etcd_kv.PutRequest.SerializeToString)
    requests = [etcd_kv.PutRequest(key=key_of(chance.randrange(KEYS)),
                                   value=chance.randbytes(chance.randrange(VALUE_BYTES_MAX)))
                for _ in range(PUTS_PER_SECOND)]
    for future in [call.future(request, timeout=60) for request in requests]:
        future.result()


def run_session(client, chance):
    """One connection's life: a lease, a watch that must see a write, and paced reads and writes."""
    lease = client.call("etcdserverpb.Lease/LeaseGrant", etcd_lease.LeaseGrantRequest(TTL=10),
                        etcd_lease.LeaseGrantResponse).ID
    watch = EtcdWatch(client)
    try:
        watch.create("steady/", "steady0")
        watch.next()
        put(client, b"steady/holder/%d" % chance.randrange(100), b"", lease)
        watch.next()
        for _ in range(SESSION_SECONDS):
            began = time.monotonic()
            put_burst(client, chance)
            client.get(key_of(chance.randrange(KEYS)))
            time.sleep(max(0, began + 1 - time.monotonic()))
        client.scan(key_of(chance.randrange(KEYS)), limit=200)
        if chance.random() < 0.5:  # the others expire
            client.call("etcdserverpb.Lease/LeaseRevoke", etcd_lease.LeaseRevokeRequest(ID=lease),
                        etcd_lease.LeaseRevokeResponse)
    finally:
        watch.end()


class Sessions(threading.Thread):
    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.addresses = [member.address for member in cluster.members]
        self.stopping = threading.Event()
        self.count = self.failures = 0

    def run(self):
        chance = random.Random(1)
        while not self.stopping.is_set():
            client = Client(chance.choice(self.addresses))
            try:
                run_session(client, chance)
            except (CallFailed, grpc.RpcError, queue.Empty) as failure:
                print(f"steady: a session failed: {failure!r}", flush=True)
                self.failures += 1
                time.sleep(1)
            client.close()
            self.count += 1


def sample_of(member):
    return {"anonymous memory (MB)": member.server.anonymous_mb(), "disk (MB)": member.disk_mb(),
            "file descriptors": len(os.listdir(f"/proc/{member.server.process.pid}/fd"))}


def move_leadership(cluster, member):
    if (leader := cluster.wait_for_leader()) is not member:
        target = member.server.ask("/v3/maintenance/status", {})["header"]["member_id"]
        with contextlib.suppress(OSError):  # tried again before the next sample
            leader.server.ask("/v3/maintenance/transfer-leadership", {"targetID": target})


def run(options, folder):
    settings = {"HISTORY_MINUTES": str(HISTORY_MINUTES), "MEMORY_MB": "512",
                "BACKUP_URL": (folder / "backup").as_uri(), "BACKUP_VERIFY_EVERY": "2m"}
    (folder / "backup").mkdir()
    with clusters.phalanx(Programs(options.bin, folder), 3, TIMINGS, settings) as cluster, \
            options.samples.open("w", buffering=1) as samples:
        client = Client(cluster.wait_for_leader().address)
        for number in range(KEYS):
            put(client, key_of(number), bytes(VALUE_BYTES_MAX // 2))
        client.close()
        sessions = Sessions(cluster)
        sessions.start()
        began = time.monotonic()
        while (minutes := (time.monotonic() - began) / 60) < options.minutes:
            if not sessions.is_alive():
                raise RuntimeError("the clients have stopped")
            move_leadership(cluster, cluster.members[int(minutes / LEADER_MINUTES) % len(cluster.members)])
            with contextlib.suppress(FileNotFoundError):  # a log file was deleted while it was counted
                members = {member.name: sample_of(member) for member in cluster.members}
                print(json.dumps({"minutes": minutes, "sessions": sessions.count, "failures": sessions.failures,
                                  "leader": cluster.wait_for_leader().name, "members": members}), file=samples)
            if any(member.server.process.poll() is not None for member in cluster.members):
                raise RuntimeError("a member has exited")
            time.sleep(SAMPLE_SECONDS)
        sessions.stopping.set()
        sessions.join()


def report(path):
    """Prints the medians of each quarter of the run, and the slopes. Returns whether all is level."""
    samples = [json.loads(line) for line in path.read_text().splitlines()]
    count, last = len(samples), samples[-1]
    hours = [sample["minutes"] / 60 for sample in samples]
    table = Table("", "member", *(f"quarter {number}" for number in range(1, 5)), "slope per hour", "")
    is_level = True
    for title, limit in SLOPE_LIMITS.items():
        for name in last["members"]:
            values = [sample["members"][name][title] for sample in samples]
            quarters = [statistics.median(values[at * count // 4:(at + 1) * count // 4]) for at in range(4)]
            slope = statistics.linear_regression(hours[count // 2:], values[count // 2:]).slope
            table.add(title, name, *(f"{value:.1f}" for value in quarters), f"{slope:+.2f}",
                      f"exceeds {limit}" if slope > limit else "")
            is_level &= slope <= limit
    table.print()
    print(f"{last['minutes']:.0f} minutes, {last['sessions']} client sessions, {last['failures']} failed")
    return is_level and last["failures"] * 100 < last["sessions"]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, default="build/bin")
    parser.add_argument("--minutes", type=float, default=120)
    parser.add_argument("--samples", type=pathlib.Path, default="build/steady.jsonl")
    parser.add_argument("--report", action="store_true")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the members are stopped
    if not options.report:
        with tempfile.TemporaryDirectory(prefix="phalanx-steady-") as folder:
            run(options, pathlib.Path(folder))
    sys.exit(0 if report(options.samples) else 1)


if __name__ == "__main__":
    main()

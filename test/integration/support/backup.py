"""A backup archive, and the scenarios that run against every kind of store."""

import datetime
import itertools
import json
import os
import pathlib
import shutil
import struct
import subprocess
import time
import urllib.parse

from support.client import CallFailed, Client
from support.preload import preloading
from support.s3 import Bucket
from support.shell import Shell
from support.story import SERVER, expect, test, wait_until
from support.threads import Threads

KEY = "6b" * 32
OTHER_KEY = "7c" * 32
SEEDS = os.environ.get("BACKUP_FAULT_SEEDS")  # FIRST-LAST; `make backup-faults` sets it

SHIFTED_CLOCK = """
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
static const volatile long *shift_s;
__attribute__((constructor)) static void map_shift(void) {
    shift_s = mmap(NULL, sizeof *shift_s, PROT_READ, MAP_SHARED, open(getenv("CLOCK_SHIFT"), O_RDONLY), 0);
}
int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (clock == CLOCK_REALTIME && shift_s) time->tv_sec += *shift_s;
    return result;
}
"""

# The kernel's clock does not jump, so absolute timers are translated back to it, or they would fire that much later.
SHIFTED_UPTIME = SHIFTED_CLOCK.replace("CLOCK_REALTIME", "CLOCK_BOOTTIME") + """
#include <sys/timerfd.h>
int timerfd_settime(int fd, int flags, const struct itimerspec *shifted, struct itimerspec *old) {
    struct itimerspec real = *shifted;
    long shift = *shift_s;
    if ((flags & TFD_TIMER_ABSTIME) && real.it_value.tv_sec > shift) real.it_value.tv_sec -= shift;
    return syscall(SYS_timerfd_settime, fd, flags, &real, old);
}
"""


def long_test(function):
    """Only for `make backup-faults`."""
    return test(function) if SEEDS else function


class Clock:
    """The wall clock, or with SHIFTED_UPTIME the monotonic clock, of the servers that have these settings."""

    def __init__(self, story, source=SHIFTED_CLOCK):
        self.path = story.directory / "clock-shift"
        self.path.write_bytes(bytes(8))
        self.settings = {**preloading(story, source), "CLOCK_SHIFT": self.path}

    def shift(self, seconds):
        with self.path.open("r+b") as file:
            file.write(struct.pack("l", seconds))


def now():
    """A moment that shares its millisecond with no later write."""
    moment = time.time()
    wait_until(lambda: time.time() > moment + 0.002, 10, "the next millisecond")
    return datetime.datetime.fromtimestamp(moment, datetime.UTC).isoformat()


def is_encrypted(content):
    return content[13 + content[12]] == 1


def leb128(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + leb128(number >> 7)


def later_segments(status, count):
    """Bucket objects that continue a stopped server's archive, with one no-op each. A server writes one per second."""
    objects, at_ms = {}, int(time.time() * 1000)
    for index in range(status.applied_index + 1, status.applied_index + 1 + count):
        name = f"{status.cluster_id:016x}/log-{index:012}-{index:012}-{status.revision}-{at_ms}-{index:016x}"
        mark = b"".join(map(leb128, (0, index, status.revision, at_ms))) + struct.pack("<Q", status.state_hash)
        records = mark + b"".join(map(leb128, (1, index, status.term, 0)))
        zstd_frame = struct.pack("<IBBHx", 0xFD2FB528, 0x20, len(records), len(records) << 3 | 1) + records
        objects[f"a/prefix/{name}"] = (b"PHLXBACK" + struct.pack("<IB", 1, len(name)) + name.encode()
                                       + struct.pack("<xI", len(zstd_frame)) + zstd_frame)
    return objects


class Archive:
    """A directory, unless `settings` have a BACKUP_URL."""

    def __init__(self, story, **settings):
        self.story = story
        self.path = story.directory / "the archive"
        self.settings = {"BACKUP_URL": self.path.as_uri(), **settings}

    def run(self, command, *arguments, **changed):
        return self.story.cli("backup", command, self.settings["BACKUP_URL"], *arguments, **self.settings | changed)

    def json(self, command, *arguments, **changed):
        status, out, err = self.run(command, *arguments, "-o", "json", **changed)
        expect(status == 0, command, arguments, err)
        return json.loads(out)

    def fails(self, command, *arguments, says, **changed):
        status, out, err = self.run(command, *arguments, **changed)
        expect(status != 0 and out == "" and all(text in err for text in says), command, says, status, out, err)

    def keys(self, *arguments, **changed):
        return {item["key"]: item["value"] for item in self.json("export", *arguments, **changed)["items"]}

    def files(self, kind):
        """Without the temporary ones of uploads in progress."""
        return sorted(self.path.glob(f"*/{kind}-[0-9]*-*"))

    def fill(self, objects):
        """The directory, with those of a bucket."""
        for name, content in objects.items():
            path = self.path / name.removeprefix("a/prefix/")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)

    def check_config(self, **changed):
        environment = self.story.server(**self.settings | changed).environment()
        done = subprocess.run([SERVER, "--check-config"], env=environment, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout + done.stderr


def progress(server):
    return json.loads(server.http("/debug/status")[1]).get("backup", {})


def wait_until_archived(server):
    index = server.standing_client().current_status().applied_index

    def is_archived():
        backup = progress(server)
        return backup.get("from_ms") and backup["archived_index"] >= index and not backup["problem"]
    wait_until(is_archived, 60, f"entry {index} in the archive")
    return server


def restorable_index(folder):
    """By the names of a cluster's objects; -1: it has no base."""
    def ranges(kind):
        return sorted(tuple(map(int, path.name.split("-")[1:3])) for path in folder.glob(f"{kind}-*"))
    index = max((last for _, last in ranges("base")), default=-1)
    for first, last in sorted(ranges("log") + ranges("pack")):
        if index >= 0 and first <= index + 1:
            index = max(index, last)
    return index


def wait_until_stored(server):
    """A directory shows it up to a second before the server's next report does."""
    url = urllib.parse.urlsplit(server.settings["BACKUP_URL"])
    if url.scheme != "file":
        return wait_until_archived(server)
    status = server.standing_client().current_status()
    folder = pathlib.Path(urllib.parse.unquote(url.path), f"{status.cluster_id:016x}")
    index = status.applied_index
    wait_until(lambda: restorable_index(folder) >= index and (server.data_dir / "backup-origin").exists(), 60,
               f"entry {index} in the archive")
    return server


def wait_for_health(server, status, *flags, says=""):
    """A busy machine makes any store slow for a while."""
    def is_so():
        got, _, err = Shell(server.address)("health", *flags)
        return got == status and says.encode() in err
    wait_until(is_so, 60, f"that health {flags} ends with {status} and says {says!r}")


def wait_for_warning(server, text):
    wait_until(lambda: text in progress(server).get("problem", ""), 60, text)
    wait_for_health(server, 0, says=text)
    wait_for_health(server, 1, "-strict", says=text)


def start(story, archive, **settings):
    return wait_until_stored(story.server(**archive.settings, **settings).start())


def put(server, *values):
    """Each in a segment of its own."""
    for value in values:
        server.put("key", value)
        wait_until_stored(server)
    return server


def archive_with_segments(story, count):
    bucket = Bucket(story, 1000)
    archive = Archive(story, **bucket.settings)
    server = put(start(story, archive), "1")
    status = server.client().current_status()
    wait_until_archived(server).kill()
    bucket.objects |= later_segments(status, count)
    return bucket, archive


def take_base(server):
    return Shell(server.address).json("backup", "now", "-timeout", "120s")


def lead(cluster, node):
    """On a busy machine a transfer may time out."""
    wait_until(lambda: cluster.leader() is node or Shell(node.address)("transfer-leader", node.name)[0] == 0, 60,
               f"that {node.name} leads")


class Writers(Threads):
    def __init__(self, story, cluster):
        super().__init__(story, [node.address for node in cluster])
        self.acknowledged = {}  # key: when
        story.at_end(self.stop)

    def work(self, address, _chance):
        client = Client(address)
        for number in itertools.takewhile(lambda _: not self.is_stopping, itertools.count()):
            time.sleep(0.02)
            try:
                client.put(f"{address}/{number}", "value", timeout=2)
            except CallFailed:
                continue
            self.acknowledged[f"{address}/{number}"] = time.monotonic()
        client.close()

    def write(self, count):
        self.wait_for_more(lambda: len(self.acknowledged), count, 120)


def lose_every_node(story, archive, loss_s_max=None):
    """Without a bound in seconds, which needs a quiet machine, it may lose only what was not reported as archived."""
    cluster = story.cluster(3, LOG_KEEP_ENTRIES=0, STATE_FLUSH_MS=300, **archive.settings).start()
    for node in cluster:
        wait_until_archived(node)
    writers = Writers(story, cluster).start()
    for _ in range(2):
        writers.write(150 if loss_s_max else 20)
        leader = cluster.leader()
        leader.kill()
        writers.write(20)
        leader.start()
    writers.write(400 if loss_s_max else 20)
    safe = set(writers.acknowledged)
    wait_until_archived(cluster.leader())
    writers.write(story.random.randrange(1, 150) if loss_s_max else 1)
    lost_at = time.monotonic()
    for node in cluster:
        node.kill()
        node.wipe()
    writers.stop()

    expect(len(archive.json("verify")["spans"]) == 1)
    server = story.server()
    archive.json("restore", "-data-dir", server.data_dir, "-node-id", "node-1")
    restored = {item["key"] for item in Shell(server.start().address).json("export")["items"]}
    loss_s = max((lost_at - at for key, at in writers.acknowledged.items() if key not in restored), default=0)
    story.say(f"{len(restored)} of {len(writers.acknowledged)} writes restored; the last {loss_s:.2f} s are lost")
    expect(safe <= restored and loss_s <= (loss_s_max or loss_s), safe - restored, loss_s)


def restore_random_revisions(story, archive, count):
    server = story.server(BCRYPT_COST=4, STATE_FLUSH_MS=500, **archive.settings).start()
    client, sh = wait_until_stored(server).client(), Shell(server.address)
    hashes = {}
    for number in range(count // 10):
        sh.ok("put", "leased", "1", "-ttl", "1s")
        sh.ok("user", "add", f"user-{number}", stdin=b"password\n")
        sh.ok("compact", str(client.current_status().revision))
        if number % 10 == 1:
            wait_until(lambda: sh("get", "leased")[0] != 0, 30, "that the lease expires")
        after = client.current_status()
        while len(hashes) < 15 * (number + 1):
            client.put(f"key-{story.random.randrange(20)}", story.random.randbytes(story.random.randrange(300)))
            before, after = after, client.current_status()
            if (after.applied_index, after.revision) == (before.applied_index + 1, before.revision + 1):
                hashes[after.revision] = f"{after.state_hash:016x}"
    wait_until_stored(server).kill()
    for revision in story.random.sample(sorted(hashes), count):
        restored = archive.json("restore", "-data-dir", story.directory / "restored", "-revision", revision)
        expect((restored["revision"], restored["state_hash"]) == (revision, hashes[revision]), revision, restored)
        shutil.rmtree(story.directory / "restored")


def outlive_the_retention(story, archive):
    server = start(story, archive, BACKUP_RETENTION="2s", STATE_FLUSH_MS=100)
    written = {}

    def has_pruned():
        key = f"key-{len(written)}"
        written[key] = "1"
        server.put(key, "1")
        wait_until_stored(server)
        spans = json.loads(archive.run("list", "-o", "json").out)["spans"]  # none, if pruning overtakes the listing
        return spans and spans[0]["from_revision"] > 2
    wait_until(has_pruned, 60, "that old bases are deleted")
    server.kill()
    expect(len(archive.json("verify")["spans"]) == 1)
    expect(archive.keys() == written)
    expect("key-0" in archive.keys("-time", "2s ago"))
    archive.fails("export", "-revision", 1, says=["no base", "restorable: cluster"])

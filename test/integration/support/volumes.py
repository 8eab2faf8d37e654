"""A cluster whose members each have a small volume, and the repairs that need a second copy on it."""

import random
import shutil
from concurrent.futures import ThreadPoolExecutor

from support import bulk
from support.backup import wait_until_archived
from support.client import CallFailed, insist
from support.cluster import STEADY
from support.shell import Shell
from support.story import expect, wait_until

BATCH_BYTES = 256 * 1024
WRITERS = 4
PATIENCE_S = 180

# A volume of 1 GB on Fly.io has 908 MiB free. Other sizes get the same share.
FREE_BYTES_PER_MB = 908 * 1024


class Volumes:
    def __init__(self, story, megabytes, **settings):
        """`megabytes` has the size of each member's volume."""
        self.story = story
        self.timeouts_left = 0  # how many more writes may time out and be repeated
        self.cluster = story.cluster(len(megabytes), **{**STEADY, **settings})
        self.disks = {node: story.disk(megabytes=size) for node, size in zip(self.cluster, megabytes, strict=True)}
        for node, disk in self.disks.items():
            node.data_dir = disk.path / "data"
        for disk, size in zip(self.disks.values(), megabytes, strict=True):
            if size >= 512:  # the tests with smaller volumes scale the settings too
                disk.fill("overhead", leave_bytes=size * FREE_BYTES_PER_MB)
        self.cluster.start()

    def fill(self, keys, value_bytes):
        self.keys, self.value_bytes = keys, value_bytes
        self.batch_keys = max(1, BATCH_BYTES // value_bytes)
        return self._put([range(first, min(first + self.batch_keys, keys))
                          for first in range(0, keys, self.batch_keys)])

    def overwrite(self, megabytes):
        """Overwrites random keys. A write that is refused fails the test."""
        return self._put([self.story.random.sample(range(self.keys), self.batch_keys)
                          for _ in range(megabytes * bulk.MIB // (self.batch_keys * self.value_bytes))])

    def _put(self, batches):
        """Returns the last revision. The values do not compress, so a backup has their full size."""
        client = self.cluster.leader().client()

        def put(batch):
            chance = random.Random(batch[0])
            puts = [{"request_put": {"key": bulk.key(number), "value": chance.randbytes(self.value_bytes)}}
                    for number in batch]
            nested = [{"request_txn": {"success": puts[at:at + 64]}} for at in range(0, len(puts), 64)]
            while True:
                try:
                    return bulk.call(client, "Txn", success=nested).header.revision
                except CallFailed as failed:
                    if "request timed out" not in failed.detail or self.timeouts_left <= 0:
                        raise
                    self.timeouts_left -= 1
                    self.story.say("a write is repeated:", failed)

        with ThreadPoolExecutor(WRITERS) as pool:
            return max(pool.map(put, batches))

    def used_percent(self, node):
        usage = shutil.disk_usage(self.disks[node].path)
        return 100 * usage.used // (usage.used + usage.free)

    def follower(self):
        return self.cluster.others(self.cluster.leader())[0]

    def leave_behind(self, node, megabytes):
        """Stops the member, and writes until it needs a snapshot."""
        expect(node.terminate(seconds=PATIENCE_S) == 0)
        last_index = self.cluster.leader().client().current_status().last_index
        while self.cluster.leader().client().current_status().first_index <= last_index + 1:
            self.overwrite(megabytes)

    def expect_return(self, node):
        node.wait_for_log("snapshot installed", PATIENCE_S)
        self.cluster.wait_level(seconds=PATIENCE_S)

    def expect_repairs_in_place(self):
        """Ends the cluster. One member is recovered and the others are restored, each beside its old data."""
        snapshot = self.story.directory / "saved.snap"
        Shell(self.cluster.leader().address).ok("snapshot", "save", str(snapshot), "-timeout", "120s")
        first, second, third = self.cluster
        repairs = [(first, ("recover", first.data_dir, "-accept-loss")),
                   (second, ("snapshot", "restore", snapshot, "-replace"))]
        if url := third.settings.get("BACKUP_URL"):
            wait_until_archived(self.cluster.leader())
            repairs.append((third, ("backup", "restore", url, "-replace")))
        for node in self.cluster:
            node.kill()
        for node, command in repairs:
            result = self.story.cli(*command, "-data-dir", node.data_dir, "-node-id", node.name)
            expect(result.status == 0, result)
            server = self.story.server(node.data_dir, NODE_ID=node.name,
                                       **{name: value for name, value in node.settings.items() if name.endswith("_MB")})
            client = server.start(seconds=PATIENCE_S).client()
            expect(bulk.call(client, "Range", count_only=True, **bulk.PREFIX).count == self.keys)
            insist(lambda client=client: client.put("after", b"the repair"))
            server.kill()
            self.story.say(*command[:2], "leaves MiB free:", self.disks[node].free_bytes() // bulk.MIB)

    def doctor(self):
        return " ".join(self.story.cli("doctor", "-addr", self.cluster.leader().address).out.split())

    def wait_for_doctor(self, text):
        return wait_until(lambda: text in (said := self.doctor()) and said, PATIENCE_S, text)

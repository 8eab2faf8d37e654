"""A cluster whose members each have a small volume, and the repairs that need a second copy on it."""

import shutil
from concurrent.futures import ThreadPoolExecutor

from support import bulk
from support.client import insist
from support.cluster import STEADY
from support.shell import Shell
from support.story import expect, wait_until

BATCH_BYTES = 256 * 1024
WRITERS = 4
PATIENCE_S = 180


class Volumes:
    def __init__(self, story, megabytes, **settings):
        """`megabytes` has the size of each member's volume."""
        self.story = story
        self.cluster = story.cluster(len(megabytes), **{**STEADY, **settings})
        self.disks = {node: story.disk(megabytes=size) for node, size in zip(self.cluster, megabytes, strict=True)}
        for node, disk in self.disks.items():
            node.data_dir = disk.path / "data"
        self.cluster.start()

    def fill(self, keys, value_bytes):
        self.keys, self.value = keys, b"v" * value_bytes
        return bulk.fill(self.cluster.leader().client(), keys, self.value)

    def overwrite(self, megabytes):
        """Overwrites random keys. A write that fails is not retried, and fails the test."""
        client = self.cluster.leader().client()
        count = max(1, BATCH_BYTES // len(self.value))
        batches = [self.story.random.sample(range(self.keys), count)
                   for _ in range(megabytes * bulk.MIB // (count * len(self.value)))]
        with ThreadPoolExecutor(WRITERS) as pool:
            return max(pool.map(lambda batch: bulk.put_all(client, batch, value=self.value).header.revision, batches))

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
        """Ends the cluster. One member is recovered and one restored, each beside its old data."""
        snapshot = self.story.directory / "saved.snap"
        Shell(self.cluster.leader().address).ok("snapshot", "save", str(snapshot), "-timeout", "120s")
        for node in self.cluster:
            node.kill()
        first, second, _ = self.cluster
        for node, command in ((first, ("recover", first.data_dir, "-accept-loss")),
                              (second, ("snapshot", "restore", snapshot, "-replace"))):
            result = self.story.cli(*command, "-data-dir", node.data_dir, "-node-id", node.name)
            expect(result.status == 0, result)
            server = self.story.server(node.data_dir, NODE_ID=node.name,
                                       **{name: value for name, value in node.settings.items() if name.endswith("_MB")})
            client = server.start(seconds=PATIENCE_S).client()
            expect(bulk.call(client, "Range", count_only=True, **bulk.PREFIX).count == self.keys)
            insist(lambda client=client: client.put("after", b"the repair"))
            server.kill()

    def doctor(self):
        return " ".join(self.story.cli("doctor", "-addr", self.cluster.leader().address).out.split())

    def wait_for_doctor(self, text):
        return wait_until(lambda: text in (said := self.doctor()) and said, PATIENCE_S, text)

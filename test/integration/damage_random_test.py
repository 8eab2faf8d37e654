"""Random damage to the files of one node of three, one after the other: pages, bytes and lengths, while
it is stopped or while it runs. It never answers wrongly, says in its log what it found, and is whole
again by itself within a minute. Only a corrupt start-up record needs an operator, whom the log advises.

A few rounds here; PHALANX_ROUNDS=200 for a long run."""

import os
import threading
import time
from random import Random

from support import expect, main, membership, test
from support.client import CallFailed, Client, insist
from support.story import wait_until

# The log keeps little and is cut often, so that it is in segments and seldom reaches back.
SHORT_LOG = {"LOG_KEEP_ENTRIES": 50, "LOG_KEEP_MB": 1, "STATE_FLUSH_MS": 100,
             "SCRUB_PER_SECOND": 1000000, "LOG_RESERVE_MB": 1, "STATE_OVERLAY_MB": 1,
             "STATE_DIRTY_MB": 1, "STATE_RESERVE_MB": 6}
PAGE = 4096
KEYS = 1500


def key_of(number):
    return f"key-{number:06}"


def value_of(number):
    return f"value of {number} ".encode() * (1 + number % 40)


class Reader:
    """Asks one node for one key after the other, whatever happens to it; any answer has to be right."""

    def __init__(self, story, node):
        self.random = Random(story.random.random())  # its number of draws depends on timing
        self.address = node.address
        self.answers = 0
        self.wrong = None
        self.is_stopping = False
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _run(self):
        client = Client(self.address)
        while not self.is_stopping and not self.wrong:
            number = self.random.randrange(KEYS)
            try:
                answer = client.get(key_of(number), stale=True, timeout=1)
            except CallFailed:
                time.sleep(0.01)
                continue
            # A node that began anew has nothing yet, and says what it has.
            self.answers += 1
            if answer.found and answer.value != value_of(number):
                self.wrong = f"{key_of(number)}: {answer}"
            if not answer.found and self._is_level(client) and self._is_missing(client, number):
                self.wrong = f"{key_of(number)} is missing"
        client.close()

    @staticmethod
    def _is_level(client):
        try:
            return client.status(timeout=1).key_count >= KEYS
        except CallFailed:
            return False

    @staticmethod
    def _is_missing(client, number):
        """Still, as the node may have got everything after it had answered."""
        try:
            return not client.get(key_of(number), stale=True, timeout=1).found
        except CallFailed:
            return False

    def stop(self):
        self.is_stopping = True
        self.thread.join()
        expect(not self.wrong, "a wrong answer:", self.wrong)


def files_of(node):
    return sorted(path for path in node.data_dir.rglob("*")
                  if path.is_file() and "aside-" not in str(path) and path.stat().st_size > 0)


def damage_page(random, file, size):
    pages = max(size // PAGE, 1)
    target = random.randrange(pages) * PAGE
    kind = random.choice(["another page", "zeros", "noise"])
    if kind == "another page":
        file.seek(random.randrange(pages) * PAGE)
        data = file.read(PAGE)
    else:
        data = bytes(PAGE) if kind == "zeros" else random.randbytes(PAGE)
    file.seek(target)
    file.write(data[:size - target])
    return f"{kind} at {target}"


def damage_bytes(random, file, size):
    target = random.randrange(size)
    length = random.choice([1, 1, 8, 64])
    file.seek(target)
    file.write(random.randbytes(length)[:size - target])
    return f"{length} bytes at {target}"


def damage_length(random, file, size):
    length = random.choice([0, size // 2, size - 1, size - PAGE, size + 1, size + PAGE])
    file.truncate(max(length, 0))
    return f"length {length} of {size}"


def damage(random, node, path):
    """Mostly where something is written: the files are longer than that."""
    with open(path, "r+b") as file:
        size = os.path.getsize(path)
        if random.random() < 0.9:
            size = len(file.read().rstrip(b"\0")) or size
        how = random.choice([damage_page, damage_page, damage_bytes, damage_length])
        return f"{path.relative_to(node.data_dir)}: {how(random, file, size)}"


def is_whole(cluster, node):
    """It votes under its name, nobody else does, and it has all that the leader has."""
    if not node.is_running() or not node.is_serving():
        return False
    try:
        leader = cluster.leader()
        known = [member for member in membership.members(leader) if member.name == node.name]
        status, other = node.client().status(timeout=1), leader.client().status(timeout=1)
    except (CallFailed, AssertionError):
        return False
    return (len(known) == 1 and known[0].is_voter and known[0].id == status.identity and
            status.applied_index == other.applied_index and status.state_hash == other.state_hash)


def follow_the_advice(node, damaged):
    """A node does not guess its start-up record. It may find the damage only in a later round."""
    record = node.data_dir / "startup"
    expect(node.exit_status() == 12 and record in damaged and
           f"{record} is corrupt. Delete that file" in node.log().splitlines()[-1], "it ended:", node.log()[-3000:])
    record.unlink()
    damaged.remove(record)
    node.launch()


def one_round(story, cluster, node, number, damaged):
    def has_recovered():
        if not node.is_running():
            follow_the_advice(node, damaged)
        return is_whole(cluster, node)

    is_running = story.random.random() < 0.5
    if not is_running:
        expect(node.terminate() == 0)
    story.plans_corruption = True
    path = story.random.choice(files_of(node))
    damaged.add(path)
    what = damage(story.random, node, path)
    began = time.monotonic()
    if not is_running:
        node.launch()
    reader = Reader(story, node)
    leader = cluster.leader()
    insist(lambda: leader.client().put("round", str(number), timeout=20))
    time.sleep(1)  # damage to a running node may take its time to show
    try:
        wait_until(has_recovered, 60, f"that {node.name} is whole after {what}")
    finally:
        reader.stop()
    expect(node.is_running(), "it ended:", node.log()[-3000:])
    story.say(f"{number}: {'running' if is_running else 'stopped'}, {what}: whole after "
              f"{time.monotonic() - began:.1f} s, {reader.answers} answers")


@test
def a_node_survives_any_damage_to_its_files(story):
    cluster = story.cluster(3, **SHORT_LOG).start()
    client = cluster.leader().client()
    for number in range(KEYS):
        insist(lambda: client.put(key_of(number), value_of(number), timeout=30))
    node = cluster["b"]
    damaged = set()
    for number in range(1, story.rounds(6) + 1):
        one_round(story, cluster, node, number, damaged)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Changes of every kind are undone at every fill level, beside writers, compactions and kills, and the store is then
compared with a model. PHALANX_ROUNDS runs more rounds, and PHALANX_SEED other ones."""
import itertools
import os
import subprocess
import time

from support import expect, main, test
from support.backup import Archive, wait_until_stored
from support.client import insist
from support.shell import OK, PRECONDITION
from support.story import CLI, wait_until
from support.threads import Threads
from support.undo import Operator, words_of

os.environ.setdefault("PHALANX_SEED", "1")

QUOTA_MB = 8
VALUE_BYTES = 3500  # a page of the state
KEYS = 300  # of a round: a seventh of the quota
FILL_KEYS = {"empty": 0, "half": 700, "full": 1500}  # when full, a round's keys do not fit beside their history


def one_key(sh, _client, keys, chance):
    key = chance.choice(keys)
    sh.ok("delete", key)
    return [key]


def a_prefix(sh, _client, keys, _chance):
    sh.ok("delete", "-prefix", os.path.commonprefix(keys))
    return keys


def one_by_one(_sh, client, keys, chance):
    chosen = chance.sample(keys, 100)
    for key in chosen:
        client.delete(key)
    return chosen


def a_transaction(sh, _client, keys, chance):
    chosen = chance.sample(keys, 120)
    sh.ok("txn", "then", *(f"delete {key}" for key in chosen))
    return chosen


def an_expired_lease(sh, client, keys, chance):
    key = chance.choice(keys)
    sh.ok("put", key, "leased", "-ttl", "1s")
    wait_until(lambda: not client.get(key).found, 60, "that the lease expires")
    return [key]


def overwrites(sh, _client, keys, chance):
    """Overlapping transactions that overwrite, create and delete keys. Returns a key for each change."""
    pool = chance.sample(keys, 60) + [f"{key}-new" for key in keys[:20]]
    present, changed = set(keys), []
    for _ in range(3):
        chosen = chance.sample(pool, 40)
        deleted = present.intersection(chosen[:15])
        sh.ok("txn", "then", *(f"delete {key}" if key in deleted else f"put {key} wrong" for key in chosen))
        present = present.union(chosen) - deleted
        changed += chosen
    return changed


class Writer(Threads):
    """Gives deleted keys newer values, which must survive, whichever write comes first."""

    def __init__(self, story, sh, keys):
        super().__init__(story, [0])
        self.sh, self.keys = sh, keys
        story.at_end(self.stop)

    def work(self, _number, chance):
        for key in self.keys:
            time.sleep(chance.random() / 50)
            self.sh.ok("put", key, "newer")


class Rounds:
    def __init__(self, story):
        self.story = story
        self.cluster = story.cluster(1, STATE_MAX_MB=QUOTA_MB, STATE_OVERLAY_MB=1, STATE_FLUSH_MS=100,
                                     **Archive(story).settings).start()
        self.server = wait_until_stored(self.cluster.leader())
        self.sh = Operator(story, self.server)
        self.model = {}

    def put(self, keys):
        values = {key: self.story.random.randbytes(VALUE_BYTES // 2).hex() for key in keys}
        self.sh.fill(values)
        self.model |= values

    def remove(self, prefix):
        self.sh("delete", "-prefix", prefix)
        self.model = {key: value for key, value in self.model.items() if not key.startswith(prefix)}

    def fill(self, level):
        self.remove("fill/")
        self.put(f"fill/{number}" for number in range(FILL_KEYS[level] + 1))

    def disturb(self, listed, accident):
        """The accident comes once the values are saved, which is just before the first write."""
        words = [*words_of(listed), "-yes", "-timeout", "60s"]
        with subprocess.Popen([CLI, *words], env=os.environ | self.sh.environment, stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as undo:
            while undo.poll() is None and not list(self.sh.saved.glob("phalanx-undo-*-*-*")):
                time.sleep(0.001)
            time.sleep(self.story.random.random() / 50)
            if accident == "client":
                undo.kill()
            elif accident == "server":
                self.server.kill()
                self.server.start()
            self.sh("compact", str(insist(self.server.client().status).revision))
        if undo.returncode != OK:  # the saved values are enough, unless it was killed after its last write
            status, _, err = self.sh(*words, *(("-backup", "none") if list(self.sh.saved.iterdir()) else ()))
            expect(status in (OK, PRECONDITION), err)  # with nothing left to restore, the model decides

    def run(self, number, delete, accident):
        chance, prefix = self.story.random, f"round-{number}/"
        keys = [f"{prefix}{index}" for index in range(KEYS)]
        self.put(keys)
        start = self.server.client().get(keys[-1]).mod_revision
        deleted = delete(self.sh, self.server.client(), keys, chance)
        if chance.random() < 0.3:
            self.sh.compact()
        flags = ["-all-changes"] if delete is overwrites else []
        listed = [each for each in self.sh.deletes(prefix, *flags) if each["first_revision"] > start]
        expect(sum(each["count"] for each in listed) == len(deleted), listed)
        if delete is overwrites:
            listed = [{"command": f"{listed[0]['command']} -revisions {start + 1}-{listed[0]['last_revision']}"}]
        if delete is an_expired_lease:
            del self.model[deleted[0]]
        rewritten = chance.sample(deleted, len(deleted) // 20)
        self.model |= dict.fromkeys(rewritten, "newer")
        writer = Writer(self.story, self.sh, rewritten).start()
        for each in listed:
            self.disturb(each, accident)
        writer.stop()
        found = self.sh.keys()
        expect(found == self.model, delete.__name__, accident,
               [key for key in found.keys() | self.model.keys() if found.get(key) != self.model.get(key)][:10])
        self.remove(prefix)


@test
def every_delete_is_undone_as_the_model_says(story):
    rounds, numbers = Rounds(story), itertools.count()
    accidents = itertools.cycle(story.random.sample(["compaction", "client", "server"], 3))
    for _ in range(story.rounds(1)):
        for level in FILL_KEYS:
            rounds.fill(level)
            next(accidents)  # each kind of change meets another accident at each level
            for delete in one_key, a_prefix, one_by_one, a_transaction, an_expired_lease, overwrites:
                rounds.run(next(numbers), delete, next(accidents))
    expect("oldest history is compacted" in rounds.server.log(everything=True))


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Commands that make several requests, beside a client that counts by compare-and-swap, and under a read rule."""

import support.proto  # noqa: F401 - configures gRPC before its first import
from support import expect, main, test
from support.client import insist
from support.mirrors import files_in, write
from support.shell import OK, PRECONDITION
from support.story import wait_until
from support.threads import Threads
from support.undo import Operator

COUNTER = "app/COUNT"
LAG_MS = 400
PATIENT = ("-timeout", "60s")  # must precede a command


class Counter(Threads):
    """The only writer of its key, so a comparison fails only if a command has written or deleted that key."""

    def __init__(self, story, server):
        super().__init__(story, [0])
        self.client, self.count = server.client(), 0
        self.revision = self.client.put(COUNTER, "0").revision
        self.counts = {self.revision: 0}
        story.at_end(self.stop)

    def work(self, _number, _chance):
        while not self.is_stopping:
            self.revision = self.client.put(COUNTER, str(self.count + 1), prev_revision=self.revision).revision
            self.count += 1
            self.counts[self.revision] = self.count

    def count_at(self, revision):
        wait_until(lambda: self.revision > revision or self.errors, 60, "a later increment")
        return str(self.counts[max(each for each in list(self.counts) if each <= revision)])


@test
def readers_see_one_revision_of_a_counter(story):
    server = story.server().start()
    sh = Operator(story, server)
    sh.fill({"app": "key", "other/A": "1"} | {f"app/A{number}": "x" * 1000 for number in range(300)})
    counter = Counter(story, server).start()
    exported = sh.json("export", "app")
    values = {item["key"]: item["value"] for item in exported["items"]}
    expect(len(values) == 302 and values[COUNTER] == counter.count_at(exported["revision"]))
    compared = sh.json("diff", "app", "none")
    (change,) = (change for change in compared["changes"] if change["old_key"] == COUNTER)
    expect(change["old_value"] == counter.count_at(compared["revision"]))
    sh.ok("diff", "app", "app", "-check")

    least = counter.count
    expect(int(sh.ok("env", *PATIENT, "app/", "other", "--", "printenv", "COUNT")) >= least)
    sh.ok("mirror", "app/", str(story.directory / "out"), "-once")
    expect(int(files_in(story.directory / "out")["COUNT"]) >= least)
    sh.ok("cp", "app", "copy")
    expect(int(sh.ok("get", "copy/COUNT")) >= least and len(sh.ok("ls", "app").splitlines()) == 302)
    expect(sh.json("du", "app")["keys"] == 302)
    versions = [int(line.split()[-1]) for line in sh.ok("history", COUNTER).splitlines()]
    expect(versions == list(range(len(versions))) and len(versions) > least)
    listed = [change["revision"] for change in reversed(sh.json("log", COUNTER)["changes"])]
    counter.stop()
    expect(listed == sorted(counter.counts)[:len(listed)] and len(listed) > least)


@test
def writers_neither_disturb_a_counter_nor_fail_because_of_it(story):
    server = story.server().start()
    sh = Operator(story, server)
    sh.fill({"app/A": "old", "new/A": "copied", "from/B": "moved"})
    (story.directory / "files").mkdir()
    (story.directory / "files/A").write_text("pushed")
    counter = Counter(story, server).start()
    for words in (("cp", "new", "app"), ("push", str(story.directory / "files"), "app"), ("mv", "from/", "app"),
                  ("mv", "app/B", "app/C")):
        sh.ok(*words)
    bad = str(write(sh, "put app/A bad", "delete app/C"))
    sh.ok("undo", "app", "-all-changes", "-revisions", bad, "-yes")
    counter.stop()
    expect(sh.keys() == {"app/A": "pushed", "app/C": "moved", "new/A": "copied", COUNTER: str(counter.count)})


@test
def a_move_takes_the_last_count_or_changes_nothing(story):
    server = story.server().start()
    sh = Operator(story, server)
    sh.fill({"app": "key"})
    counter = Counter(story, server).start()
    status = sh("mv", "app", "moved")[0]
    if status == OK:
        wait_until(lambda: counter.errors, 60, "that the counter misses its key")
        counter.errors.clear()
    counter.stop()
    name = {OK: "moved", PRECONDITION: "app"}[status]
    expect(sh.keys() == {name: "key", f"{name}/COUNT": str(counter.count)}, sh.keys())


@test
def a_read_rule_for_one_folder_hides_no_write_to_another(story):
    cluster = story.cluster(3, TICK_MS=200).start()
    leader = cluster.wait_until_all_follow()
    follower = cluster.others(leader)[0]
    sh, client = Operator(story, follower), leader.client()
    sh.fill({"config/app/PORT": "1", "config/app/PASSWORD": "old", "secrets/app/PASSWORD": "old", "config": "old"})
    expect(sh("reads", "set", "config/", "everywhere")[0] == OK)
    cluster.slow(LAG_MS, [leader])  # so the follower learns late that a write is committed

    def after_put(key, *words):
        value = f"new{story.random.randrange(10**9)}"
        sh.ok("get", "config/app/PORT")
        insist(lambda: client.put(key, value))
        status, out, err = sh(*words)
        expect(status == OK and value.encode() in out, words, status, out, err)

    secret = "secrets/app/PASSWORD"
    after_put(secret, "env", *PATIENT, "secrets/app", "config/app/PORT", "--", "printenv", "PASSWORD")
    after_put(secret, "env", *PATIENT, "config/app", "secrets/app", "--", "printenv", "PASSWORD")
    after_put(secret, "diff", "config/app", "secrets/app")
    after_put(secret, "cp", "config/app", "secrets/app", "-dry-run", "-diff")
    for words in ("export", "config"), ("diff", "config", "none"), ("log", "config", "-diff"), ("history", "config"):
        after_put("config", *words)  # the rule covers the folder, but not the key of its name
    bad = insist(lambda: client.put("config", "bad")).revision
    expect(sh.json("undo", "config", "-all-changes", "-revisions", str(bad), "-yes")["restored"] == 1)


if __name__ == "__main__":
    main()

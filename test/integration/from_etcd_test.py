#!/usr/bin/env python3
"""Coming from etcd: its keys are copied from a snapshot, or followed until the switch. Phalanx stands in
for the living etcd here, as it speaks the same API."""
import os
import signal
import subprocess

from support import bulk, expect, main, test
from support.background import Background
from support.cluster import Port
from support.links import Links
from support.relay import Relay
from support.shell import ERROR, PRECONDITION, USAGE, Shell
from support.story import CLI, wait_until


class Mirror:
    """`phalanx import -follow` in the background."""

    def __init__(self, story, source, target):
        self.process = subprocess.Popen(
            [CLI, "import", "-source", source.address, "-addr", target.address, "-replace", "-follow",
             "-timeout", "10s"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        story.at_end(self.process.kill)
        expect(b" keys" in self.process.stdout.readline(), "it says what it has copied")

    def end(self):
        """Its last line."""
        self.process.send_signal(signal.SIGINT)
        out, _ = self.process.communicate(timeout=300)
        expect(self.process.returncode == 0, self.process.returncode, out)
        return out.splitlines()[-1]


def fill(sh, story, count):
    lines = [f"{i:05}/{story.random.randbytes(5).hex()}\t{story.random.randbytes(50).hex()}\n"
             for i in range(count)]
    sh.ok("import", stdin="".join(lines).encode())


@test
def copies_from_a_living_store_with_leases(story):
    source, target = Shell(story.server().start().address), Shell(story.server().start().address)
    fill(source, story, 3000)
    lease = source.json("lease", "grant", "10m")["lease"]
    source.ok("put", "leased", "1", "-lease", lease)
    source.ok("put", "large", "-", stdin=os.urandom(1 << 20))
    done = target.json("import", "-source", f"http://{source.address}")
    expect((done["imported"], done["leases"]) == (3002, 1), done)
    expect(target.ok("scan") == source.ok("scan"))
    expect(target.json("lease", "show", lease)["keys"] == [{"key": "leased"}])
    expect(target.json("import", "-source", source.address)["imported"] == 0, "all is there")


@test
def other_keys_stay_or_go_only_where_that_is_asked_for(story):
    source, target = Shell(story.server().start().address), Shell(story.server().start().address)
    source.ok("put", "a", "1")
    source.ok("put", "b", "1")
    target.ok("put", "b", "2")
    target.ok("put", "c", "2")
    target.fails(PRECONDITION, "import", "-source", source.address, says=("-merge", "-replace"))
    expect(target.ok("export") == b"b\t2\nc\t2\n", "nothing was changed")
    target.ok("import", "-source", source.address, "-merge")
    expect(target.ok("export") == b"a\t1\nb\t1\nc\t2\n")
    target.ok("import", "-source", source.address, "-replace")
    expect(target.ok("export") == b"a\t1\nb\t1\n")
    target.fails(USAGE, "import", "-follow", says=("-source",))
    target.fails(USAGE, "import", "-merge", says=("-source",))


@test
def follows_each_change_until_the_switch(story):
    servers = story.server().start(), story.server().start()
    source, target = (Shell(server.address) for server in servers)
    fill(source, story, 500)
    mirror = Mirror(story, *servers)
    source.ok("txn", "then", "put x 1", "put y 1", "delete 00001 -prefix")
    wait_until(lambda: target("get", "x")[0] == 0, 60, "the change to come")
    revision = target.json("get", "x")["mod_revision"]
    expect(target.json("get", "y")["mod_revision"] == revision, "a revision takes effect as a whole")
    lease = source.json("lease", "grant", "5m")["lease"]
    source.ok("put", "leased", "1", "-lease", lease)
    source.ok("delete", "-prefix", "0")  # more than a transaction usually may change
    source.ok("put", "last", "1")
    expect(mirror.end() == b"level with the source at its revision %d: 4 keys and 1 leases"
           % source.json("get", "last")["mod_revision"])
    expect(target.ok("scan") == source.ok("scan"))
    expect(target.json("lease", "show", lease)["keys"] == [{"key": "leased"}])


@test
def goes_on_after_a_restart_of_either_side_and_a_compaction(story):
    ports = Port(), Port()  # the same ones after a restart
    for port in ports:
        story.at_end(port.end)
    servers = [story.server(GRPC_ADDR=f"127.0.0.1:{port.number}").start() for port in ports]
    source, target = (Shell(server.address) for server in servers)
    mirror = Mirror(story, *servers)
    source.ok("put", "a", "1")
    wait_until(lambda: target("get", "a")[0] == 0, 60, "the first change")
    servers[0].terminate()
    servers[0].start()
    source.ok("put", "b", "1")
    wait_until(lambda: target("get", "b")[0] == 0, 60, "the change after the source's restart")
    servers[1].terminate()
    source.ok("put", "c", "1")
    source.ok("delete", "a")
    source.ok("put", "d", "1")
    source.ok("compact", str(source.json("get", "d")["mod_revision"]))
    servers[1].start()
    wait_until(lambda: target("get", "d")[0] == 0, 60, "what was missed")
    mirror.end()
    expect(target.ok("export") == source.ok("export") == b"b\t1\nc\t1\nd\t1\n")


def import_across_a_compaction(story, source, target, meanwhile=lambda: None):
    """Returns the import's exit code and messages."""
    fill(Shell(source.address), story, 6000)
    Shell(source.address).ok("import", stdin=b"".join(b"~large/%d\t%s\n" % (i, b"v" * 100_000) for i in range(30)))
    reads = source.metric("etcd_mvcc_range_total")
    links = Links()
    story.at_end(links.end)
    port = links.lead_to("target", target.address.rpartition(":")[2], source="import")
    links.drop_large_packets(["import"], ["target"])  # the import waits at its first batch, with pages left to read
    importing = Background(story, f"127.0.0.1:{port}", "import", "-source", source.address, "-timeout", "300s")
    # The check of the target and the source's revision take one read each. Then the copy's pages follow.
    wait_until(lambda: source.metric("etcd_mvcc_range_total") >= reads + 3, 60, "the first page of the copy")
    Shell(source.address).ok("compact", str(source.put("again", "and again").revision))
    meanwhile()
    links.heal(["import"], ["target"])
    wait_until(lambda: importing.poll() is not None or importing.output().count("has compacted") > 1, 100,
               "that the import ends")
    expect(importing.output().count("has compacted") == 1, importing.output())
    return importing.returncode, importing.output()


@test
def begins_again_when_the_revision_that_it_reads_is_compacted(story):
    source, target = story.server().start(), story.server().start()
    status, said = import_across_a_compaction(story, source, target)
    expect(status == 0, said)
    expect(Shell(target.address).ok("export") == Shell(source.address).ok("export"))


@test
def a_repeated_copy_does_not_bring_back_a_deleted_key(story):
    source, target = Shell(story.server().start().address), Shell(story.server().start().address)
    fill(source, story, 1100)
    source.ok("put", "/first", "v")
    relay = Relay(story, source.address, "Range")

    def compact_after_the_first_page(send, _):
        page = send()
        if b"/first" in page:
            source.ok("delete", "/first")
            source.ok("compact", str(source.json("put", "last", "v")["revision"]))
        else:
            relay.interfere = compact_after_the_first_page
        return page

    relay.interfere = compact_after_the_first_page
    importing = Background(story, target.address, "import", "-source", relay.address, "-replace", "-timeout", "5m")
    expect(importing.wait(120) == 0 and "has compacted" in importing.output(), importing.output())
    expect(target.ok("export") == source.ok("export"), "keys differ")


@test
def fails_if_the_target_refuses_the_copy_after_a_compaction(story):
    servers = story.server().start(), story.server().start()

    def grant_the_same_lease():
        for server in servers:
            bulk.call(server.client(), "LeaseGrant", ID=7, TTL=3600)

    status, said = import_across_a_compaction(story, *servers, grant_the_same_lease)
    expect(status != 0 and "lease already exists" in said, status, said)


@test
def the_revision_does_not_go_back_at_the_switch(story):
    port = Port()
    story.at_end(port.end)
    source, target = story.server(GRPC_ADDR=f"127.0.0.1:{port.number}").start(), story.server().start()
    mirror = Mirror(story, source, target)
    mirror.process.send_signal(signal.SIGSTOP)
    source.kill()  # the next watch gets all changes in one response
    source.start()
    last = max(source.put(f"key-{number}", "").revision for number in range(20))
    mirror.process.send_signal(signal.SIGCONT)
    wait_until(lambda: Shell(target.address)("get", "key-19")[0] == 0, 60, "the last change")
    mirror.end()
    expect(target.put("next", "").revision > last)


def require_users(sh):
    """Ann may read and write all keys, but lacks the role root."""
    for words in ("user add root:secret", "user grant root root", "user add ann:secret", "role add all",
                  "role grant all readwrite -hex 00 00", "user grant ann all", "auth enable"):
        sh.ok(*words.split())


@test
def names_the_flags_that_a_source_and_a_target_with_users_need(story):
    source, target = (Shell(story.server(BCRYPT_COST=4).start().address) for _ in range(2))
    for value in "12":
        source.ok("put", "a", value)
    require_users(source)
    require_users(target)
    words = ["import", "-source", source.address]
    target.fails(ERROR, *words, says=["log in with -user"])
    words += ["-user", "ann:secret"]
    target.fails(ERROR, *words, says=["-source-user"])
    words += ["-source-user", "ann:secret"]
    target.fails(ERROR, *words, says=["the role root", "-no-bump"])
    expect(target.ok("export", "-user", "ann:secret") == b"")
    expect(b"raised" not in target.ok(*words, "-no-bump"))
    expect(target.ok("export", "-user", "ann:secret") == b"a\t2\n")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""`phalanx diff`, `cp` and `mv` compare, copy and rename folders of keys."""
import json
import re

import support.proto  # noqa: F401 - configures gRPC before its first import
from support import expect, main, test
from support.background import Background
from support.backup import now
from support.keyed import NEW, OLD, Nodes, ask
from support.metered_link import MeteredLink
from support.relay import Relay
from support.shell import ERROR, NOT_FOUND, OK, PRECONDITION, USAGE, run
from support.story import CLI, wait_until
from support.terminal import Terminal
from support.undo import Operator

# isort: split
import grpc


def start(story, keys, **settings):
    sh = Operator(story, story.server(**settings).start())
    sh.fill(keys)
    return sh


def revision(sh):
    return sh.json("txn", "then", "get any")["revision"]


def values(sh):
    return dict(line.split("\t") for line in sh.ok("scan").decode().splitlines())


def changes(result):
    return [f"{change['action']} {change['key']}" for change in result["changes"]]


@test
def diff_prints_a_unified_diff_of_folders_keys_and_the_past(story):
    sh = start(story, {"a/same": "1", "b/same": "1", "a/port": "80", "b/port": "81", "a/gone": "x", "b/new": "",
                       "a2/other": "1", "a/text": r"one\n\ttwo\n", "b/text": r"one\n\ttwo"})
    expect(sh.ok("diff", "a", "b/").decode() == (
        "--- a/gone\n+++ /dev/null\n@@ -1 +0,0 @@\n-x\n"
        "--- /dev/null\n+++ b/new\n"
        "--- a/port\n+++ b/port\n@@ -1 +1 @@\n-80\n+81\n"
        "--- a/text\n+++ b/text\n@@ -1,2 +1,2 @@\n one\n-\ttwo\n+\ttwo\n\\ No newline at end of file\n"))
    expect(sh("diff", "a", "b", "-check")[0] == PRECONDITION and sh.ok("diff", "a/same", "b/same", "-check") == b"")
    expect(sh.ok("diff", "a/port", "b") == sh.ok("diff", "a/port", "b/port") != b"")
    expect(sh.json("diff", "a/port", "b/port")["changes"] ==
           [{"action": "update", "old_key": "a/port", "key": "b/port", "old_value": "80", "value": "81"}])
    expect(changes(sh.json("diff", "a2", "none")) == ["delete none/other"])

    then, time = str(revision(sh)), now()
    expect(sh.ok("diff", "a", "-rev", then, "-check") == b"")
    sh.ok("put", "a/port", "-", stdin=b"\x1b[2J\x00\xff\r")
    sh.ok("put", "late", "1")
    wanted = f"--- a/port\trevision {then}\n+++ a/port\n@@ -1 +1 @@\n-80\n+\\x1b[2J\\x00\\xff\\x0d\n".encode()
    expect(sh.ok("diff", "a", "-rev", then) == sh.ok("diff", "a/port", "-time", time) == wanted)
    expect(sh.ok("diff", "late", "-rev", then) == b"--- /dev/null\n+++ late\n@@ -0,0 +1 @@\n+1\n")
    expect(list(sh.saved.iterdir()) == [])

    sh.fails(NOT_FOUND, "diff", "typo", "mistake", "-check", says=["no such key or folder"])
    sh.fails(USAGE, "diff", "a", says=["-time"])
    sh.fails(USAGE, "diff", "a", "", says=["empty"])


@test
def without_the_systems_diff_nothing_is_written_but_json_works(story):
    sh = start(story, {"a/k": r"1\n1", "b/k": "2"})
    bare = Operator(story, sh, PATH=str(story.directory))
    for words in ("diff", "a", "b"), ("cp", "a", "b", "-diff"):
        expect(bare.fails(ERROR, *words, says=["cannot run `diff`", "diffutils"]) == b"")
    expect(bare.json("cp", "a", "b", "-diff")["changes"] ==
           [{"action": "update", "key": "b/k", "old_value": "2", "value": "1\n1"}])


@test
def values_of_one_line_are_compared_without_a_process(story):
    sh = start(story, {"a/gone": "x", "a/k": r"1\t\\\x1b", "b/k": "2",
                       "a/line": r"1\n", "b/line": r"2\n", "b/new": "y"})
    expect(Operator(story, sh, PATH=str(story.directory)).ok("diff", "a", "b").decode() == (
        "--- a/gone\n+++ /dev/null\n@@ -1 +0,0 @@\n-x\n"
        "--- a/k\n+++ b/k\n@@ -1 +1 @@\n-1\t\\\\x1b\n+2\n"
        "--- a/line\n+++ b/line\n@@ -1 +1 @@\n-1\n+2\n"
        "--- /dev/null\n+++ b/new\n@@ -0,0 +1 @@\n+y\n"))


@test
def cp_promotes_and_rolls_back_in_one_revision(story):
    sh = start(story, {"stage/a": "secret", "stage/d/b": "2", "stage-eu/a": "x", "prod/a": "0", "prod/old": "0"})
    before, then, time = values(sh), revision(sh), now()
    expect(sh.ok("cp", "stage", "prod", "-dry-run") == b"update\tprod/a\ncreate\tprod/d/b\n"
           b"1 keys are not in the source, and stay without -delete\nwould change 2 keys\n")
    expect(b"-0\n+secret\n" in sh.ok("cp", "stage", "prod", "-dry-run", "-diff") and revision(sh) == then)
    result = sh.json("cp", "stage", "prod", "-delete")
    expect(changes(result) == ["update prod/a", "create prod/d/b", "delete prod/old"], result)
    expect(result["revision"] == then + 1 and "secret" not in json.dumps(result), result)
    sh.ok("diff", "stage", "prod", "-check")
    expect(sh.ok("cp", "stage/", "prod/", "-delete") == b"no changes\n")
    sh.ok("cp", "prod", "prod", "-time", time, "-delete")
    expect(values(sh) == before and revision(sh) == then + 2)

    for source, target, key in ("stage/a", "copy", "copy"), ("stage/a", "prod", "prod/a"), ("copy", "new/", "new/copy"):
        expect(sh.json("cp", source, target)["changes"][0]["key"] == key and values(sh)[key] == "secret", key)
    sh.ok("delete", "prod/a")
    expect(changes(sh.json("cp", "prod/a", "prod/a", "-rev", str(then))) == ["create prod/a"])


@test
def an_empty_source_and_overlapping_folders_change_nothing(story):
    sh = start(story, {"app/a": "1", "app/sub/b": "2"})
    then = revision(sh)
    for command in ("cp", "-delete"), ("cp",), ("mv", "-overwrite"):
        sh.fails(NOT_FOUND, *command, "typo", "app", says=["nothing was changed", "typo"])
        for pair in ("", "app"), ("app", ""):
            sh.fails(USAGE, *command, *pair, says=["empty"])
        for pair in ("app", "app/sub"), ("app/sub", "app"):
            sh.fails(USAGE, *command, *pair, says=["app/sub/ lies inside app/"])
        for pair in ("app", "app/"), ("app/a", "app"):
            sh.fails(USAGE, *command, *pair, says=["are both"])
    sh.fails(NOT_FOUND, "cp", "app", "app", "-rev", "1", "-delete", says=["in the history"])
    sh.fails(USAGE, "cp", "app", "x" * 480, says=["480 bytes"])
    sh.fails(ERROR, "mv", "app", "x" * 475, says=['"app/sub/b" would exceed 480 bytes'])
    expect(revision(sh) == then)
    sh.ok("cp", "app", "x" * 474)
    sh.ok("cp", "app", "app2")
    sh.ok("cp", "app", "app/saved", "-rev", str(then))


@test
def cp_leaves_leases_alone_and_mv_takes_them_along(story):
    sh = start(story, {"a/plain": "1", "b/old": "1", "b/service": "permanent"})
    lease = sh.json("put", "a/service", "1", "-ttl", "1h")["lease"]
    sh.ok("put", "b/lock", "1", "-ttl", "1h")
    status, _, err = sh("cp", "a", "b", "-delete")
    expect(status == OK and b'skipped "a/service"' in err and b'kept "b/lock" and 1 more' in err, err)
    expect(values(sh) == {"a/plain": "1", "a/service": "1", "b/plain": "1", "b/lock": "1", "b/service": "permanent"})
    sh.fails(ERROR, "cp", "a/service", "copy", says=["nothing was changed", "lease"])

    then = revision(sh)
    sh.fails(PRECONDITION, "mv", "a", "b", says=['"b/plain" and 1 more', "-overwrite"])
    expect(sh.ok("mv", "a", "c", "-dry-run").endswith(b"would change 4 keys\n"))
    expect(sh.json("mv", "a", "c")["revision"] == then + 1)
    sh.ok("mv", "c", "b", "-overwrite")
    sh.ok("mv", "b/service", "service")
    expect(values(sh) == {"b/plain": "1", "b/lock": "1", "service": "1"})
    expect(sh.json("lease", "show", lease)["keys"] == [{"key": "service"}])


@test
def a_concurrent_change_stops_the_whole_write(story):
    sh = start(story, {f"a/{n:03}": "1" for n in range(100)})
    relay = Relay(story, sh.address, "Txn")

    def at_the_write(interfere):
        """The first transaction only reads."""
        def after_the_read(send, _):
            relay.interfere = interfere
            return send()
        relay.interfere = after_the_read

    for command, words in (("cp", ("put", "b/new", "x")), ("mv", ("put", "b/099", "x")), ("mv", ("put", "a/099", "x")),
                           ("mv", ("put", "a/new", "x")), ("mv", ("delete", "a/050"))):
        at_the_write(lambda send, _, words=words: sh.ok(*words) and send())
        then = revision(sh)
        sh.fails(PRECONDITION, command, "a", "b", "-addr", relay.address, says=["another client"])
        expect(revision(sh) == then + 1, command, words)
        sh("delete", "-prefix", "b/")
    at_the_write(lambda send, _: sh.ok("put", "a-neighbor", "x") and send())
    sh.ok("mv", "a", "b", "-addr", relay.address)
    at_the_write(lambda send, context: send() and context.abort(grpc.StatusCode.UNAVAILABLE, "lost"))
    status, _, err = sh("mv", "b", "c", "-addr", relay.address)
    expect(status == OK and b"response was lost" in err and values(sh)["c/099"] == "x", status, err)


@test
def a_thousand_keys_take_few_requests_and_more_meet_the_limit(story):
    sh = start(story, {f"a/{n}": "x" * 1000 for n in range(1000)} | {f"big/{n}": "" for n in range(4001)})
    link = MeteredLink(sh.address)
    story.at_end(link.end)
    for words in ("cp", "a", "b"), ("diff", "a", "b"), ("cp", "a", "b", "-time", now(), "-delete"), ("mv", "b", "c"):
        link.reset()
        sh.ok(*words, "-addr", link.address)
        expect(0 < link.calls <= 10, words, link.calls)
    sh.fails(ERROR, "cp", "big", "copy", says=["nothing was changed", "-split"])
    sh.fails(ERROR, "mv", "big", "copy", says=["nothing was changed", "subfolder"])
    sh.ok("cp", "big", "copy", "-split")
    sh.ok("diff", "big", "copy", "-check")


@test
def a_user_compares_and_copies_only_what_that_user_may_read(story):
    sh = start(story, {"open/a": "1", "mine/a": "0", "hidden/a": "secret", "one": "1"}, BCRYPT_COST=4)
    for name in "root", "ann":
        sh.ok("user", "add", name, stdin=b"pw\n")
        sh.ok("role", "add", name)
        sh.ok("user", "grant", name, name)
    for grant in ("read", "open/", "-prefix"), ("readwrite", "mine/", "-prefix"), ("read", "one"):
        sh.ok("role", "grant", "ann", *grant)
    sh.ok("auth", "enable")
    ann = Operator(story, sh, PHALANX_USER="ann:pw")
    for words in (("diff", "hidden", "mine"), ("diff", "mine", "hidden"), ("diff", "hidden/a", "-rev", "2"),
                  ("cp", "hidden", "mine"), ("cp", "mine", "hidden", "-dry-run", "-diff"), ("mv", "open", "mine/new")):
        expect(b"secret" not in ann.fails(ERROR, *words, says=["permission denied"]), words)
    ann.ok("cp", "open", "mine", "-delete")
    ann.ok("cp", "one", "mine")
    expect(changes(ann.json("diff", "open", "mine")) == ["create mine/one"])


@test
def from_context_reads_a_cluster_with_other_credentials(story):
    home = {"XDG_CONFIG_HOME": str(story.directory / "config")}
    nodes = {}
    for name, key in ("stage", OLD), ("prod", NEW):
        (nodes[name],) = Nodes(story, 1, CLUSTER_KEY=key).start()
        expect(ask(story, nodes[name], key, "put", "app/color", name, "-timeout", "60s").status == OK)
        saved = run("context", "save", name, "-addr", nodes[name].address, PHALANX_CLUSTER_KEY=key, **home)
        expect(saved[0] == OK, saved)

    def cli(*words, **variables):
        return run(*words, "-timeout", "60s", **home, **variables)

    status, out, err = cli("diff", "app", "-from-context", "stage", "-context", "prod", "-check", "-diff")
    expect(status == PRECONDITION and b"context stage" in out and b"-stage\n+prod\n" in out, status, out, err)
    done = cli("cp", "app", "app", "-from-context", "stage", "-addr", nodes["prod"].address, PHALANX_CLUSTER_KEY=NEW)
    expect(done[0] == OK and cli("get", "app/color", "-context", "prod")[1] == b"stage", done)
    for name in "typo", "none":
        expect(cli("cp", "app", "copy", "-from-context", name, "-context", "prod")[0] == USAGE, name)


@test
def each_write_prints_the_command_that_reverts_it(story):
    sh = start(story, {"a/x": "1", "a/it's": "2", "b/x": "0", "b/y": "0", "key": "1", "d/key/x": "1"})
    (story.directory / "files").mkdir()
    (story.directory / "files/x").write_text("pushed")
    before = values(sh)
    for words in (("cp", "a", "b", "-delete"), ("cp", "a", "new"), ("mv", "a", "new"), ("mv", "a/it's", "b"),
                  ("mv", "a", "b", "-overwrite"), ("mv", "key", "key2"), ("mv", "key", "key/"),
                  ("mv", "key", "d"), ("push", "files", "b")):
        status, shown = Terminal(story, CLI, *words, "-addr", sh.address, "-timeout", "60s").finish()
        (command,) = re.findall("(?m)^to undo: (.*)$", shown)
        expect(status == OK and values(sh) != before, shown)
        terminal = Terminal(story, "sh", "-c", command)
        terminal.type("y\ny\n")
        expect(terminal.finish()[0] == OK and values(sh) == before, command, terminal.shown)
    expect("undo" not in Terminal(story, CLI, "cp", "a", "b", "-dry-run", "-addr", sh.address).finish()[1])


@test
def cp_waits_for_the_verdicts_of_the_hosts(story):
    sh = start(story, {"prod/a": "good", "stage/a": "typo"})
    then = str(revision(sh))
    Background(story, sh.address, "mirror", "prod/", "web", "-report", "-hostname", "web",
               "-check", "! grep typo web/a")
    wait_until(lambda: b"loaded" in sh.ok("mirrors"), 60, "the report")
    for pair in ("stage", "prod"), ("stage/a", "prod/a"):
        status, out, err = sh("cp", *pair, "-wait", "1m")
        expect(status == ERROR and b"rejected" in out and b"cp: the keys are stored" in err, status, out, err)
        status, out, err = sh("cp", "prod", "prod", "-rev", then, "-delete", "-wait", "1m", "-hosts", "web")
        expect(status == OK and b"1 of 1 hosts loaded" in out, status, out, err)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""`phalanx log`: who changed which keys, the newest change first."""

import re
import shlex

from support import expect, main, test
from support.mirrors import write
from support.proto import cluster
from support.shell import ERROR, NOT_FOUND, OK, USAGE, Shell
from support.story import wait_until
from support.team import Team
from support.terminal import Terminal


def listed(out):
    """(revision, action, key) of each line."""
    return [(int(revision), action, key) for revision, _time, _who, action, key
            in (line.split("\t") for line in out.decode().splitlines())]


@test
def lists_the_changes_of_a_key_and_its_folder_without_values(story):
    sh = Shell(story.server().start().address)
    write(sh, "put shop secret-1", "put shop/a secret-2", "put shop/db/b secret-3", "put shop-eu/a x")
    sh.ok("put", "shop/a", "secret-4")
    sh.ok("delete", "shop/db/b")
    sh.ok("put", "shop/\x1b[2J\n", "x")
    in_folder = [(5, "create", "shop/\\x1b[2J\\n"), (4, "delete", "shop/db/b"), (3, "update", "shop/a"),
                 (2, "create", "shop/a"), (2, "create", "shop/db/b")]
    expect(listed(sh.ok("log", "shop/")) == in_folder, sh.ok("log", "shop/"))
    expect(listed(sh.ok("log", "shop")) == [*in_folder[:3], (2, "create", "shop"), *in_folder[3:]])
    expect(listed(sh.ok("log", "shop/db")) == [in_folder[1], in_folder[4]], "a deleted folder has a past")
    expect(listed(sh.ok("log", "shop/", "-rev", "3", "-limit", "2")) == in_folder[2:4])
    expect(len(listed(sh.ok("log"))) == 7 and b"secret" not in sh.ok("log") + sh.ok("log", "-o", "json"))
    told = sh.json("log", "shop/a")
    expect([(one["revision"], one["action"], one["key"], one["origin"]["address"]) for one in told["changes"]]
           == [(3, "update", "shop/a", "127.0.0.1"), (2, "create", "shop/a", "127.0.0.1")] and told["complete"], told)
    sh.fails(NOT_FOUND, "log", "sho", says=["no key or folder"])
    sh.fails(USAGE, "log", "x" * 481, says=["at most 480 bytes"])


@test
def prints_values_only_with_diff(story):
    sh = Shell(story.server().start().address)
    sh.ok("put", "app/conf", "port = 80\nhost = a\n")
    sh.ok("put", "app/conf", "port = 81\nhost = a\n")
    sh.ok("put", "app/bell", "\x07\x1b[2J")
    sh.ok("delete", "app/conf")
    text = sh.ok("log", "app", "-diff")
    expect(re.findall(rb"(?m)^[-+]port.*", text) == [b"-port = 81", b"-port = 80", b"+port = 81", b"+port = 80"], text)
    expect(b"\x1b" not in text and b"\x07" not in text, text)
    update = sh.json("log", "app/conf", "-diff")["changes"][1]
    expect((update["old_value"], update["value"]) == ("port = 80\nhost = a\n", "port = 81\nhost = a\n"), update)


@test
def since_selects_by_time_and_the_end_of_the_history_is_told(story):
    sh = Shell(story.server().start().address)
    sh.ok("put", "a/old", "1")

    def time_of(key):
        return sh.json("log", key)["changes"][0]["origin"]["time"]

    wait_until(lambda: sh.ok("put", "b", "1") and time_of("b") > time_of("a/old"), 20, "a later time")
    revision = sh.json("put", "a/new", "1")["revision"]
    expect(listed(sh.ok("log", "a", "-since", time_of("a/new"))) == [(revision, "create", "a/new")])
    for since in "1h ago", "1h", "2001-01-01T00:00:00Z":
        expect(len(listed(sh.ok("log", "a", "-since", since))) == 2, since)
    expect(sh.ok("log", "a/old", "-since", time_of("a/new")) == b"")

    sh.ok("compact", str(revision - 1))
    status, out, err = sh("log", "a")
    expect((status, listed(out)) == (OK, [(revision, "create", "a/new")]) and b"compacted" in err, out, err)
    status, out, err = sh("log", "a/old")
    expect((status, out) == (OK, b"") and b"compacted" in err, "the key is not called unknown", err)
    told = sh.json("log", "a")
    expect((told["complete"], told["compacted_revision"]) == (False, revision - 1), told)


@test
def a_terminal_gets_pages_whose_commands_reach_the_end(story):
    sh = Shell(story.server().start().address)
    write(sh, *(f"put k/{number:02} v" for number in range(45)))
    for number in range(1100):
        story.servers[0].put("other" if number % 100 else f"k/single-{number}", "v")
    everything = {key for _, _, key in listed(sh.ok("log", "k"))}
    expect(len(everything) == 56 and len(listed(sh.ok("log"))) == 1145, "a pipe gets all changes")
    seen, command, pages = set(), f"phalanx log k -addr {sh.address}", 0
    while command:
        status, screen = Terminal(story, *shlex.split(command)).finish()
        keys = set(re.findall(r"(?m)\tcreate\t(.*)$", screen))
        expect(status == OK and keys - seen and (pages > 0 or len(keys) == 20), screen)
        seen, pages = seen | keys, pages + 1
        command = (re.findall(r"next page is: (.*)", screen) or [None])[0]
    expect(seen == everything and "the history ends here" in screen, screen)


@test
def crosses_the_revisions_that_an_import_skipped(story):
    server = story.server().start()
    sh = Shell(server.address)
    sh.ok("put", "k", "before")
    server.client().call("phalanx.v1.ClusterService/RaiseRevision", cluster.RaiseRevisionRequest(revision=10**15),
                         cluster.RaiseRevisionResponse)
    revision = sh.json("put", "k", "after")["revision"]
    expect(listed(sh.ok("log", "k")) == [(revision, "update", "k"), (2, "create", "k")] and revision > 10**15)


@test
def a_user_sees_only_what_they_may_read(story):
    team = Team(story)
    ann = team.invite("ann", "-write", "shop/prod/", "-read", "shop/motd")
    write(team.root, "put shop/prod/a 1", "put shop/motd hello", "put shop/vault/key secret", "put shop2/a 1")
    ann.ok("put", "shop/prod/a", "2")
    for path in (), ("shop",), ("shop/",):
        text = ann.ok("log", *path, "-diff")
        expect(b"shop/motd" in text and b"vault" not in text and b"secret" not in text and b"shop2" not in text, text)
    expect([line.split(b"\t")[2] for line in ann.ok("log", "shop/prod").splitlines()]
           == [b"ann@127.0.0.1", b"root@127.0.0.1"])
    for path in "shop/vault", "shop/vault/key", "shop2", "sho":
        ann.fails(ERROR, "log", path, says=["permission"])


@test
def leaves_out_the_reports_of_hosts_unless_they_are_named(story):
    sh = Shell(story.server().start().address)
    changes = []
    for key in "a", ".phalanx-mirrors.txt", "c":
        write(sh, *(f"put .phalanx-mirrors/c/web-{number} 1" for number in range(30)))
        changes.insert(0, (write(sh, f"put {key} 1"), "create", key))
    newest = write(sh, "put .phalanx-mirrors/c/web-1 2")
    for flags in (), ("-since", "1h"), ("-by", "127.0.0.1"):
        expect(listed(sh.ok("log", *flags)) == changes, flags)
    for limit in 1, 2, 3:
        told = sh.json("log", "-limit", str(limit))
        expect([one["key"] for one in told["changes"]] == [key for _, _, key in changes[:limit]], told)
        expect((told["more"], told["complete"]) == (limit < 3, limit == 3), told)
    for name in (".phalanx-mirrors",), (".phalanx-mirrors/c/",), (".phalanx-mirrors/c/web", "-prefix"):
        expect(len(listed(sh.ok("log", *name))) == 91, name)
    expect(listed(sh.ok("log", "-after", str(newest - 1)))[0][0] == newest, "an archive continues from its last line")
    _, screen = Terminal(story, "phalanx", "log", "-limit", "2", "-addr", sh.address).finish()
    expect("reports are left out" in screen, screen)
    _, screen = Terminal(story, *shlex.split(re.search(r"next page is: (.*)", screen)[1])).finish()
    expect(re.findall(r"(?m)\tcreate\t(.*)$", screen) == ["a"] and "the history ends here" in screen, screen)


@test
def history_of_a_folder_names_the_command_that_lists_it(story):
    sh = Shell(story.server().start().address)
    sh.ok("put", "shop/a", "1")
    for folder in "shop/", "shop":
        status, _, err = sh("history", folder)
        expect(status == NOT_FOUND and b"no history" not in err, err)
        expect(listed(sh.ok(*shlex.split(err.decode().split(": phalanx ")[1]))) == [(2, "create", "shop/a")])
    sh.fails(NOT_FOUND, "history", "sho", says=["has no history"])


if __name__ == "__main__":
    main()

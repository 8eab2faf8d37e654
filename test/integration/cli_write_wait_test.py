#!/usr/bin/env python3
"""`put`, `delete`, `edit` and `undo` with -wait: every write can show what the hosts have made of it."""

import json
import re
import signal

from support import expect, main, test
from support.background import Background
from support.hosts import Hosts
from support.mirrors import files_in, write
from support.reports import Reports
from support.shell import ERROR, NOT_FOUND, OK, PRECONDITION, USAGE, Shell
from support.story import wait_until
from support.team import Team
from support.terminal import Terminal

GAVE_UP = 75
WAIT = ("-wait", "2m", "-timeout", "60s")
HOLD = "while [ -e hold ]; do sleep 0.05; done"


class Site(Shell):
    """The mirror `web` of c/ refuses a typo in any file, and needs the file a."""

    def __init__(self, story):
        super().__init__(story.server().start().address)
        self.story, self.hold = story, story.directory / "hold"
        write(self, "put c/a 0", "put c/d/b 0", "put c/d/c 0")
        self.mirror = self.host("web", "c/", "-check", "[ -e web/a ] && ! grep -r typo web/*", "-exec", HOLD)

    def host(self, name, prefix, *flags):
        mirror = Background(self.story, self.address, "mirror", prefix, name, "-report", "-hostname", name,
                            "-ttl", "10m", *flags)
        wait_until(lambda: re.search(rf"{name} .* loaded", self.ok("mirrors").decode()), 60, f"the report of {name}")
        return mirror

    def start(self, *words, **variables):
        return Background(self.story, self.address, words[0], *WAIT, *words[1:], **variables)

    def ends(self, status, *words, **variables):
        command = self.start(*words, **variables)
        expect(command.wait(150) == status, words, command.returncode, command.output())
        return command.output()

    def files(self):
        return files_in(self.story.directory / "web")


def revision_in(output):
    return re.search(r"(?m)^revision (\d+)", output)[1]


def verdicts_in(output):
    return [(line["host"], line["state"]) for line in map(json.loads, re.findall(r'(?m)^\{"host".*', output))]


@test
def put_and_delete_show_the_verdict_on_their_revision(story):
    site = Site(story)
    status, out, err = site("put", "c/a", "1", *WAIT, "-hosts", "web")
    revision = revision_in(out.decode())
    lines = [f"revision {revision}", f"web: loaded revision {revision}", "1 of 1 hosts loaded the files"]
    expect((status, out.decode().splitlines(), err) == (OK, lines, b""), out, err)
    said = site.ends(ERROR, "put", "c/d/b", "typo")
    expect(f"web (c/): rejected revision {revision_in(said)}\n" in said and "are stored, but 1 of 1" in said, said)
    said = site.ends(OK, "delete", "c/d/b", "-o", "json")
    expect(json.loads(said.splitlines()[0])["deleted"] and verdicts_in(said) == [("web", "loaded")], said)
    expect(site.files() == {"a": "1", "d/c": "0"}, site.files())
    said = site.ends(ERROR, "delete", "c/a")
    expect(f"web: rejected revision {revision_in(said)}\n" in said and "the keys are deleted, but" in said, said)
    said = site.ends(ERROR, "put", "c/a", "typo", "-ttl", "1h", "-o", "json")
    expect("lease" in json.loads(said.splitlines()[0]) and verdicts_in(said) == [("web", "rejected")], said)
    for _ in range(2):  # the second one stores the same value
        expect("1 of 1 hosts loaded" in site.ends(OK, "put", "c/a", "2"))
    expect("are missing: db;" in site.ends(GAVE_UP, "put", "c/a", "3", "-wait", "0", "-hosts", "web,db"))
    expect("no host reports for c2/a" in site.ends(GAVE_UP, "put", "c2/a", "3", "-wait", "0"))
    expect("web" not in site.ends(NOT_FOUND, "delete", "c/missing"))
    expect("web" not in site.ends(PRECONDITION, "put", "c/a", "4", "-prev-revision", "2"))


@test
def a_prefix_delete_and_its_undo_wait_for_all_hosts_of_the_keys(story):
    site = Site(story)
    write(site, "put c/d2/a 0", "put c/e/a 0")
    site.host("near", "c/d2/")
    site.host("part", "c/d", "-prefix")
    site.host("far", "c/e/")
    said = site.ends(OK, "delete", "-prefix", "c/d", "-o", "json")
    expect(sorted(verdicts_in(said)) == [("near", "loaded"), ("part", "loaded"), ("web", "loaded")], said)
    expect(site.files() == {"a": "0", "e/a": "0"} and files_in(story.directory / "near") == {}, site.files())
    undo = "undo", "c/d", "-revisions", json.loads(said.splitlines()[0])["revision"], "-yes"
    said = site.ends(OK, *undo)
    expect("restored 2 keys" in said and "2 of 2 hosts loaded" in said and "near" not in said, said)
    expect(site.files() == {"a": "0", "d/b": "0", "d/c": "0", "e/a": "0"}, site.files())
    expect("hosts" not in site.ends(PRECONDITION, *undo))
    expect("3 of 3 hosts loaded" in site.ends(OK, *undo, "-prefix"))
    expect("web: rejected" in site.ends(ERROR, "delete", "-prefix", "c/"))
    expect("hosts" not in site.ends(NOT_FOUND, "delete", "-prefix", "c/"))


@test
def edit_and_undo_show_a_rejection_and_keep_no_file_for_it(story):
    site = Site(story)
    temporary = story.directory / "tmp"
    temporary.mkdir()

    def edit(status, editor, *flags):
        return site.ends(status, "edit", "c/a", *flags, VISUAL=editor, TMPDIR=str(temporary))

    said = edit(ERROR, "sed -i s/0/typo/")
    expect(f"web: rejected revision {revision_in(said)}" in said and "your text" not in said, said)
    said = edit(ERROR, "true")
    expect(said.startswith("unchanged\nweb: rejected") and "stored rejection" in said, said)
    said = edit(OK, "sed -i s/typo/1/", "-o", "json")
    expect(verdicts_in(said) == [("web", "loaded")] and site.files()["a"] == "1", said)
    expect("1 of 1 hosts loaded" in edit(OK, "true"))
    said = site.ends(ERROR, "undo", "c/a", "-all-changes", "-yes", "-o", "json",
                     "-revisions", json.loads(said.splitlines()[0])["revision"], TMPDIR=str(temporary))
    expect(verdicts_in(said) == [("web", "rejected")] and not [*temporary.iterdir()], said, [*temporary.iterdir()])
    other = site.host("other", "c/d/")  # it ends while the editor is open, so the write cannot have harmed it
    site.ends(OK, "put", "c/a", "0")
    site.hold.touch()
    command = site.start("edit", "c/d/b", VISUAL=f"echo editing; {HOLD}; sed -i s/0/1/").wait_for("editing")
    other.terminate()
    wait_until(lambda: b"other" not in site.ok("mirrors"), 60, "the end of the report")
    site.hold.unlink()
    expect(command.wait(60) == OK and "1 of 1 hosts loaded" in command.output(), command.output())


@test
def a_later_write_is_no_confirmation_but_one_of_another_key_is_harmless(story):
    site = Site(story)
    cases = [(("put", "c/a", "1"), ("c/b", "1"), OK), (("put", "c/a", "2"), ("c/a", "2"), OK),
             (("put", "c/a", "3"), ("c/a", "4"), ERROR), (("delete", "c/b"), ("c/b", "1", "-ttl", "1h"), ERROR),
             (("delete", "-prefix", "c/d/"), ("c/d/registered", "1", "-ttl", "1h"), OK),
             (("delete", "-prefix", "c/d/"), ("c/d/b", "1"), ERROR)]
    for ours, theirs, status in cases:
        site.mirror.send_signal(signal.SIGSTOP)
        command = site.start(*ours).wait_for("revision")
        site.ok("put", *theirs)
        site.mirror.send_signal(signal.SIGCONT)
        expect(command.wait(60) == status and ("another client" in command.output()) == (status == ERROR),
               ours, theirs, command.output())


@test
def wrong_flags_change_nothing(story):
    sh = Shell(story.server().start().address)
    revision = write(sh, "put c/a 0")
    for words in map(str.split, ("put c/a 1", "delete c/a", "edit c/a", "undo c -revisions 2 -all-changes")):
        sh.fails(USAGE, *words, "-hosts", "2", says=["-hosts needs -wait"])
        sh.fails(USAGE, *words, *WAIT, "-hosts", "0", says=["at least 1"])
    sh.fails(USAGE, "delete", "c/a", "-dry-run", *WAIT, says=["either -wait or -dry-run"])
    sh.fails(USAGE, "undo", "c", "-revisions", "2", "-dry-run", *WAIT, says=["either -wait or -dry-run"])
    sh.fails(USAGE, "undo", "c", *WAIT, says=["-wait requires -revisions"])
    sh.fails(USAGE, "delete", "-prefix", "", "-all", *WAIT, says=["the hosts' reports"])
    expect(write(sh, "get c/a") == revision)


@test
def an_invited_writer_can_wait_and_another_one_changes_nothing(story):
    team = Team(story)
    write(team.root, "put shop/prod/a 0")
    ann, host = team.invite("ann", "-write", "shop/prod/"), team.invite("web", "-run", "shop/prod")
    Background(story, "", "mirror", "shop/prod/", "web", "-report", "-hostname", "web", **host.variables)
    for words in ("put", "shop/prod/db/b", "1"), ("delete", "shop/prod/db/b"):
        status, out, err = ann(*words, *WAIT)
        expect(status == OK and b"1 of 1 hosts loaded" in out, out, err)
    status, out, err = ann("undo", "shop/prod", "-revisions", revision_in(out.decode()), "-yes", *WAIT)
    expect(status == OK and b"web: loaded" in out, out, err)
    bob = team.invite("bob", "-write", "shop/prod/a")
    status, _, err = bob("put", "shop/prod/a", "1", "-wait", "0")
    expect(status == GAVE_UP and b"needs permission to read .phalanx-mirrors/shop/prod/\n" in err, err)
    team.root.ok("role", "revoke", "ann", ".phalanx-mirrors/shop/prod/", "-prefix")
    ann.fails(ERROR, "put", "shop/prod/a", "2", *WAIT, says=["nothing was changed", '".phalanx-mirrors/shop/prod/"'])
    expect(ann.ok("get", "shop/prod/a") == b"1")


@test
def a_terminal_shows_the_progress(story):
    site = Site(story)
    site.host("fast", "c/")
    site.hold.touch()
    terminal = Terminal(story, "phalanx", "put", "c/a", "1", *WAIT, PHALANX_ADDR=site.address)
    terminal.wait_for("put: 1 of 2 hosts done; loading: web")
    site.hold.unlink()
    status, screen = terminal.finish()
    lines = [line.rpartition("\x1b[K")[2] for line in screen.split("\n")]
    expect(status == OK and [line.split()[0] for line in lines if line] == ["revision", "fast:", "web:", "2"], screen)


@test
def a_program_loads_no_files_and_no_subfolders(story):
    hosts = Hosts(story)
    hosts.run("web")
    hosts.put("blue", "shop/other")
    hosts.run("key", folders=("shop/other/COLOR",))
    hosts.launch("proxy", "mirror", "proxy/", "proxy", "-report", "-rolling", "-hostname", "proxy")
    for name, folder in ("web", "shop/prod"), ("key", "shop/other"), ("proxy", "proxy"):
        hosts.wait_for("loaded", name, folder=folder)

    def ends(status, *words):
        got, out, err = hosts.sh(words[0], *WAIT, *words[1:])
        expect(got == status, words, got, out, err)
        return (out + err).decode()

    for _ in range(2):
        said = ends(OK, "put", "shop/prod/COLOR", "green")
        expect(said.endswith("1 of 1 hosts loaded the change\n") and hosts.starts("green") == ["web"], said)
    for key in "shop/prod/db/COLOR", "shop/prod/no-name":
        expect(f"the programs of shop/prod/ do not get {key}" in ends(GAVE_UP, "put", key, "red", "-wait", "0"))
    expect(ends(OK, "put", "proxy/a", "1").endswith("1 of 1 hosts loaded the files\n"))
    said = ends(ERROR, "delete", "shop/other/COLOR")
    expect("key: rejected" in said and "files" not in said and hosts.sh.ok("get", "shop/other/COLOR") == b"blue", said)
    deleted = write(hosts.sh, "delete shop/other/COLOR")
    hosts.wait_for("rejected", "key", folder="shop/other")
    said = ends(OK, "undo", "shop/other/COLOR", "-revisions", str(deleted), "-yes")
    expect("key: loaded" in said, said)
    hosts["key"].send_signal(signal.SIGSTOP)
    hosts.put("green", "shop/other")
    hosts.put("green", "shop/staging")
    expect("key: no verdict" in ends(GAVE_UP, "cp", "shop/staging/COLOR", "shop/other/COLOR", "-wait", "0"))


@test
def a_program_that_ends_after_its_yes_fails_the_wait(story):
    sh = Shell(story.server().start().address)
    reports = Reports(sh, "shop/", group="1")
    for status in ERROR, OK:
        wait = WAIT if status == OK else ("-wait", "15s")  # until its end, the host may return
        put = Background(story, sh.address, "put", "shop/A", str(status), *wait, "-hosts", "2").wait_for("revision")
        reports.set("web-1", "loaded")
        put.wait_for("web-1: loaded")
        reports.delete("web-1")
        put.wait_for("web-1: vanished | the program has ended")
        if status == OK:
            reports.set("web-1", "loaded")
        reports.set("web-2", "loaded")
        expect(put.wait(60) == status and ("2 of 2 hosts loaded" in put.output()) == (status == OK), put.output())
        expect("rejected" not in put.output(), put.output())


@test
def a_program_is_awaited_through_a_restart_of_its_unit(story):
    sh = Shell(story.server().start().address)
    reports = Reports(sh, "shop/", group="1")

    def lose_web_1(value, names, verdict_of_web_2):
        for name in "web-1", "web-2":
            reports.set(name, "pending")
        put = Background(story, sh.address, "put", "shop/A", value, *WAIT, "-hosts", names).wait_for("revision")
        reports.set("web-2", verdict_of_web_2)
        put.wait_for(f"web-2: {verdict_of_web_2}")
        reports.delete("web-1")
        return put.wait_for("web-1: vanished")

    for value, names in ("1", "web-1,web-2"), ("2", "web-2"):
        put = lose_web_1(value, names, "loaded")
        reports.set("web-1", "loaded")
        expect(put.wait(60) == OK and "2 of 2 hosts loaded" in put.output(), put.output())
    put = lose_web_1("3", "web-1,web-2", "rejected")
    expect(put.wait(60) == ERROR, put.output())


@test
def only_a_host_that_has_said_no_has_rejected_a_change(story):
    sh = Shell(story.server().start().address)
    reports = Reports(sh, "shop/", group="1")
    for cause, own, others in (("failed", "rejected", "has rejected it"),
                               ("timed_out", "timed out with", "has timed out"),
                               ("vanished", "vanished in its turn with", "has vanished in its turn"),
                               ("crashed", "crashed with", "has crashed")):
        for name in "web-1", "web-2":
            reports.set(name, "pending")
        put = Background(story, sh.address, "put", "shop/A", cause, *WAIT).wait_for("revision")
        reports.set("web-1", "rejected", cause=cause)
        reports.set("web-2", "rejected", cause=cause, rejected_by="web-1")
        expect(put.wait(60) == ERROR, put.output())
        said = put.output()
        expect(f"web-1: {own} revision" in said and f"web-2: not tried, because web-1 {others}" in said, said)
        expect(("rejected" in said) == (cause == "failed") and "files" not in said, said)
        expect([one.get("cause", "failed") for one in sh.json("mirrors")["mirrors"]] == [cause, cause])


if __name__ == "__main__":
    main()

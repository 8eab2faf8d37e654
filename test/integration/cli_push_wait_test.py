#!/usr/bin/env python3
"""`mirror -report`, `push -wait` and `mirrors`: a push succeeds only if every host has loaded it."""
import json
import os
import re
import signal
import subprocess
import time

from support import expect, main, test
from support.background import Background
from support.keyed import OLD, Nodes, ask
from support.mirrors import FILLER, Site, files_in, wait_for_files, write
from support.shell import ERROR, OK, UNAVAILABLE, USAGE
from support.story import wait_until

GAVE_UP = 75
HOLD = "while [ -e hold ]; do sleep 0.05; done"


class Fleet(Site):
    def __init__(self, story):
        super().__init__(story)
        self.folder, self.hold = story.directory / "git", story.directory / "hold"
        self.edit({"a": "0"})
        self.ok("push", str(self.folder), "c/", "-timeout", "60s")

    def edit(self, files):
        for name, text in files.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(text)

    def reports(self):
        return {report["host"]: report for report in self.json("mirrors", "-timeout", "60s")["mirrors"]}

    def wait_for(self, name, state):
        wait_until(lambda: self.reports().get(name, {}).get("state") == state, 60, f"that {name} is {state}")

    def host(self, name, *flags, prefix="c/", state="loaded"):
        mirror = Background(self.story, self.address, "mirror", prefix, name, "-report", "-hostname", name, *flags)
        self.wait_for(name, state)
        return mirror

    def start_push(self, *flags):
        return Background(self.story, self.address, "push", "git", "c", "-delete", "-wait", "1m", *flags)

    def push(self, status, *flags):
        push = self.start_push(*flags)
        expect(push.wait(120) == status, push.returncode, push.output())
        return push.output()


@test
def a_push_names_each_hosts_verdict_also_when_it_changes_nothing(story):
    fleet = Fleet(story)
    check = "-check", r"seq 30000; printf '\033[2J\377\0\n'; ! grep typo strict/a >&2"
    fleet.host("easy")
    fleet.host("neighbor", "-check", "false", prefix="c2/", state="rejected")
    strict = fleet.host("strict", *check)
    fleet.host("fragile", "-exec", "! grep typo fragile/a")
    fleet.edit({"a": "a typo"})
    for _ in range(2):
        said = fleet.push(ERROR)
        revision = fleet.json("get", "c/a")["mod_revision"]
        for line in (f"easy: loaded revision {revision}\n", f"strict: rejected revision {revision}\n", r"| \x1b[2J",
                     f"fragile: failed to reload revision {revision}\n  | a typo\n  | exit status 1\n", "2 of 3 hosts"):
            expect(line in said, line, said)
        report = fleet.reports()["strict"]
        expect((report["revision"], report["target_revision"]) == (2, revision), report)
        expect(len(report["output"].splitlines()) == 10, report)
        strict.terminate()
        expect(strict.wait(60) == -signal.SIGTERM)
        fleet.wait_for("strict", None)
        strict = fleet.host("strict", *check, state="rejected")
    table = fleet.ok("mirrors", "c")
    expect(b"a typo" in table and b"\033" not in table and b"neighbor" not in table, table)
    fleet.edit({"a": "0"})  # a revert changes no file on the host that has rejected the typo
    expect(fleet.push(OK, "-hosts", 3).endswith("3 of 3 hosts loaded the files\n"))
    pushed, *verdicts = map(json.loads, fleet.push(OK, "-o", "json").splitlines())
    expect(pushed["changes"] == [] and [verdict["state"] for verdict in verdicts] == 3 * ["loaded"], verdicts)


@test
def missing_slow_and_vanished_hosts_fail_a_push(story):
    fleet = Fleet(story)
    expect("no host reports" in fleet.push(GAVE_UP, "-wait", 0))
    fleet.host("fast")
    expect("only 1 of the 2 required hosts report for c/" in fleet.push(GAVE_UP, "-wait", 0, "-hosts", 2))
    push = fleet.start_push("-hosts", 2).wait_for("fast: loaded")
    slow = fleet.host("slow", "-exec", HOLD, "-ttl", "6s")
    expect(push.wait(60) == OK, push.output())
    fleet.hold.touch()
    fleet.edit({"a": "1"})
    expect("slow: no verdict" in fleet.push(GAVE_UP, "-wait", "200ms"))
    push = fleet.start_push().wait_for("fast: loaded")
    slow.kill()
    expect(push.wait(60) == ERROR and "slow: vanished" in push.output(), push.output())


@test
def scripts_find_the_documented_lines_and_columns(story):
    fleet = Fleet(story)
    push = "push", str(fleet.folder), "c", "-wait", "1m"
    fleet.host("a")
    said = fleet(*push)
    expect(said[:2] == (OK, b"no changes\na: loaded revision 2\n1 of 1 hosts loaded the files\n"), said)
    fleet.host("b", "-check", "false", state="rejected")
    said = fleet(*push)
    expect(said[:2] == (ERROR, b"no changes\na: loaded revision 2\nb: rejected revision 2\n  | exit status 1\n"), said)
    table = fleet.ok("mirrors").decode()
    expect(re.fullmatch(r"HOST  PREFIX  IN PLACE    STATE                AGE\n"
                        r"a     c/      2           loaded revision 2    \d.*\n"
                        r"b     c/      0           rejected revision 2  \d.*\n"
                        r"  \| exit status 1\n", table), table)


@test
def hosts_are_required_by_name(story):
    fleet = Fleet(story)
    expect("are missing: web-1;" in fleet.push(GAVE_UP, "-wait", 0, "-hosts", "web-1"))
    fleet.host("web-1")
    fleet.host("web-20", "-check", "! grep typo web-20/a")
    fleet.host("web-3", prefix="c2/")
    expect("2 of 2 hosts" in fleet.push(OK, "-hosts", "web-1"))
    expect("are missing: web-2, web-3;" in fleet.push(GAVE_UP, "-wait", 0, "-hosts", "web-2,web-1,web-3"))
    _, out, _ = fleet("push", str(fleet.folder), "c", "-wait", "0", "-hosts", "web-2", "-o", "json")
    expect(json.loads(out.splitlines()[-1]).items() >= {"host": "web-2", "state": "missing"}.items(), out)
    push = fleet.start_push("-hosts", "web-1,web-2").wait_for("web-20: loaded")
    fleet.host("web-2")
    expect(push.wait(60) == OK and "missing" not in push.output(), push.output())
    fleet.edit({"a": "typo"})
    said = fleet.push(ERROR, "-hosts", "web-1,web-4")
    expect("web-20: rejected" in said and "web-4: missing" in said and "2 of 4 hosts have not" in said, said)
    for hosts in [""], ["-1"], ["0"], ["a,"], ["a,,b"], ["a,b,a"], ["a b"], ["c/a"], ["a", "-hosts", "b"]:
        fleet.fails(USAGE, "push", str(fleet.folder), "c", "-wait", "0", "-hosts", *hosts, says=["-hosts"])
        fleet.fails(USAGE, "mirrors", "-hosts", *hosts, says=["-hosts"])


@test
def a_stopped_mirror_fails_the_wait_although_its_host_runs_another(story):
    fleet = Fleet(story)
    fleet.edit({"x/a": "0", "y/a": "0"})
    mirrors = {name: Background(story, fleet.address, "mirror", f"c/{name[1]}/", name, "-report",
                                "-hostname", f"web-{name[0]}") for name in ("1x", "1y", "2x", "2y")}
    wait_until(lambda: fleet.ok("mirrors").count(b"loaded") == 4, 60, "four reports")
    fleet.push(OK, "-hosts", "web-1,web-2")
    for name, reason in ("2y", "web-2 reports fewer mirrors than web-1"), ("1y", "no host reports a mirror of y/a"):
        mirrors[name].terminate()
        mirrors[name].wait(60)
        said = fleet.push(ERROR, "-hosts", "web-1,web-2")
        expect(reason in said and "push each mirrored folder by itself" in said and "hosts loaded" not in said, said)
        expect(fleet("push", str(fleet.folder / "x"), "c/x", "-wait", "1m", "-hosts", "web-1,web-2")[0] == OK)
        if name == "2y":
            fleet.fails(ERROR, "mirrors", "c", "-hosts", "2", says=[reason, "check each mirrored folder by itself"])
            fleet.ok("mirrors", "c/x", "-hosts", "2")


@test
def hosts_may_mirror_different_subfolders(story):
    fleet = Fleet(story)
    fleet.edit({"canary/a": "0", "main/a": "0"})
    fleet.host("web-1", prefix="c/canary/")
    fleet.host("web-2", prefix="c/main/")
    fleet.push(OK, "-hosts", "web-1,web-2")
    fleet.ok("mirrors", "c", "-hosts", "web-1,web-2")


@test
def a_host_with_two_mirrors_counts_once(story):
    fleet = Fleet(story)
    for host, part in "1x", "1y", "2x", "2y":
        Background(story, fleet.address, "mirror", f"c/{part}/", host + part, "-report", "-hostname", f"web-{host}",
                   "-check", f"! grep -s {host} {host}{part}/a")
    wait_until(lambda: fleet.ok("mirrors").count(b"loaded") == 4, 60, "four reports")
    said = fleet.push(OK, "-hosts", 2)
    expect("2 of 2 hosts" in said and "by itself" not in said, said)
    expect("only 2 of the 4" in fleet.push(GAVE_UP, "-wait", 0, "-hosts", 4))
    fleet.ok("mirrors", "c", "-hosts", "2")
    fleet.edit({"x/a": "0", "y/a": "2"})
    expect("1 of 2 hosts have not" in fleet.push(ERROR))
    for command in ("push", str(fleet.folder / "x"), "c/x", "-wait", "1m"), ("mirrors", "c/x"):
        status, _, err = fleet(*command, "-hosts", "2")
        expect(status == OK and b"warning" not in err, err)


@test
def a_host_that_shuts_down_keeps_its_verdict(story):
    fleet = Fleet(story)
    fleet.host("slow", "-exec", HOLD)
    for text, verdict, status in ("1", "loaded", OK), ("typo", "rejected", ERROR):
        fast = fleet.host("fast", "-check", "! grep typo fast/a")
        fleet.hold.touch()
        fleet.edit({"a": text})
        push = fleet.start_push("-hosts", 2).wait_for(f"fast: {verdict}")
        fast.terminate()
        fast.wait(60)
        fleet.wait_for("fast", None)
        fleet.hold.unlink()
        expect(push.wait(60) == status and "vanished" not in push.output(), push.output())


@test
def a_stored_verdict_shows_its_age_and_how_to_get_a_new_check(story):
    fleet = Fleet(story)
    name, check = "web's", ("-check", "! [ -e hold ]")
    mirror = fleet.host(name, *check)
    expect("no new check" in fleet.push(OK))
    fleet.hold.touch()
    for text in "12":
        fleet.edit({"a": text})
        expect("no new check" not in fleet.push(ERROR))
    fleet.hold.unlink()
    expect("stored rejection" in fleet.push(ERROR))
    expect(json.loads(fleet.push(ERROR, "-o", "json").splitlines()[1])["stored"])
    os.utime(fleet.reports()[name]["rejection_file"], 2 * (time.time() - 3 * 3600,))
    mirror.terminate()
    mirror.wait(60)
    fleet.wait_for(name, None)
    push = fleet.start_push().wait_for("waiting for hosts")
    fleet.host(name, *check, state="rejected")  # the report is newer than the push, but the verdict is not
    expect(push.wait(60) == ERROR and "stored rejection from 3 h ago" in push.output(), push.output())
    expect(re.search(rb"rejected revision \d+ +3 h\n", fleet.ok("mirrors")))
    subprocess.run(["sh", "-c", re.search("on that host: (.*)", push.output())[1]], check=True)
    fleet.wait_for(name, "loaded")
    fleet.edit({"a": "3"})
    expect("no new check" not in fleet.push(OK))
    fleet.host("failing", "-exec", "false", state="reload_failed")
    said = fleet.push(ERROR)
    expect("stored failure" in said and "retries by itself" in said, said)


@test
def mirrors_with_hosts_tells_monitoring_of_failed_and_missing_hosts(story):
    fleet = Fleet(story)

    def expect_alert(hosts, text):
        status, out, err = fleet("mirrors", "c/", "-hosts", hosts, "-o", "json")
        expect(status == ERROR and text in err.decode(), status, err)
        return json.loads(out)

    expect_alert("1", "only 0 of the 1")
    fleet.hold.touch()
    fleet.host("busy", "-exec", HOLD, state="pending")
    fleet.host("web", "-check", "! grep typo web/a")
    fleet.ok("mirrors", "c/", "-hosts", "web,busy")
    expect(expect_alert("web,dead", "are missing: dead;")["missing"] == ["dead"])
    fleet.ok("put", ".phalanx-mirrors/c/odd", "{}")
    expect_alert("web", "1 of 3 hosts have failed")
    fleet.ok("put", "c/a", "typo")
    fleet.wait_for("web", "rejected")
    expect_alert("2", "2 of 3 hosts have failed")
    fleet.ok("mirrors", "c/")
    fleet.server.kill()
    expect(fleet("mirrors", "-hosts", "2", "-timeout", "200ms")[0] == UNAVAILABLE)


@test
def a_later_push_is_no_confirmation_but_another_programs_key_is_harmless(story):
    fleet = Fleet(story)
    mirror = fleet.host("web")
    for change, status in (("c/registered", "1", "-ttl", "1h"), OK), (("c/a", "theirs"), ERROR):
        mirror.send_signal(signal.SIGSTOP)
        fleet.edit({"a": change[0]})
        push = fleet.start_push().wait_for("revision")
        fleet.ok("put", *change)
        mirror.send_signal(signal.SIGCONT)
        expect(push.wait(60) == status and ("another client" in push.output()) == (status == ERROR), push.output())


@test
def verdicts_stay_true_after_a_compacted_delete_and_a_restore(story):
    fleet = Fleet(story)
    paused = fleet.host("paused")
    for files in FILLER, {"b": "1", "c": "1"}, {"b": "2"}, {}:  # all but the first are partial updates
        fleet.edit(files)
        fleet.push(OK)
    fleet.save("snapshot")
    paused.send_signal(signal.SIGSTOP)
    (fleet.folder / "c").unlink()
    write(fleet, "delete c/c")
    fleet.ok("compact", str(write(fleet, "put other 1")))
    expect("paused: no verdict" in fleet.push(GAVE_UP, "-wait", 0))
    paused.send_signal(signal.SIGCONT)
    fleet.host("late")
    fleet.push(OK, "-hosts", 2)
    fleet.replace("snapshot")
    fleet.edit({"c": "1"})
    expect("no changes" in fleet.push(OK, "-hosts", 2, "-timeout", "60s"))
    expect(files_in(story.directory / "paused") == files_in(story.directory / "late") == files_in(fleet.folder))


@test
def a_mirror_notices_a_restore_between_its_read_and_its_watch(story):
    fleet, folder = Fleet(story), story.directory / "host"
    fleet.host("host", "-exec", HOLD)
    fleet.save("snapshot")
    fleet.hold.touch()
    write(fleet, "put c/a lost")
    wait_for_files(folder, {"a": "lost"})
    fleet.replace("snapshot")
    fleet.hold.unlink()
    fleet.push(OK, "-hosts", 1, "-wait", "30s", "-timeout", "60s")  # before the next periodic read
    expect(files_in(folder) == {"a": "0"})


@test
def mirrors_of_parents_and_subfolders_count_and_a_skipped_key_fails(story):
    fleet = Fleet(story)
    write(fleet, "put c-neighbor 1")
    fleet.host("parent", prefix="c")
    fleet.host("child", prefix="c/d/")
    expect("child (c/d/): loaded" in fleet.push(OK, "-hosts", 2))
    (story.directory / "parent/d").symlink_to("elsewhere")
    status, out, _ = fleet("push", str(fleet.folder), "c/d", "-wait", "1m")
    expect(status == ERROR and b"parent (c/): failed to write" in out and b"child: loaded" in out, out)


@test
def a_mirror_whose_prefix_is_a_part_of_a_file_name_is_awaited(story):
    fleet = Fleet(story)
    fleet.host("web", "-check", "! grep -s typo web/site", "-prefix", prefix="c/web-")
    for files, status in ({"web-site": "typo"}, ERROR), ({"web-site": "1"}, OK), ({"a": "1"}, OK):
        fleet.edit(files)
        fleet.push(status)


@test
def two_mirrors_with_one_name_fail_a_push_but_a_successor_does_not(story):
    fleet = Fleet(story)
    first = fleet.host("web", "-ttl", "1h")
    first.kill()
    first.wait()
    fleet.host("web")
    fleet.edit({"a": "1"})
    fleet.push(OK)
    twin = Background(story, fleet.address, "mirror", "c/", "twin", "-report", "-hostname", "web")
    twin.wait_for("its own -hostname")
    expect("web: duplicate name" in fleet.push(ERROR))
    twin.terminate()
    fleet.wait_for("web", "loaded")


@test
def a_repeated_failure_and_a_slow_hook_write_nothing(story):
    fleet = Fleet(story)
    fleet.hold.touch()
    fleet.host("slow", "-exec", HOLD, "-ttl", "8s", state="pending")
    fleet.host("idle")
    failing = fleet.host("failing", "-exec", "date +%N; false", state="reload_failed")
    before = write(fleet, "get c/a")
    wait_until(lambda: failing.output().count("exit status") >= 3, 60, "two more reloads, which outlast the TTL")
    expect(write(fleet, "get c/a") == before, fleet.reports())


@test
def a_hooks_daemon_can_write_after_the_mirror_has_stopped(story):
    fleet = Fleet(story)
    fleet.hold.touch()
    mirror = fleet.host("web", "-exec", f"({HOLD}; echo one; echo two >&2) &")
    mirror.terminate()
    mirror.wait(60)
    fleet.hold.unlink()
    mirror.wait_for("one\n").wait_for("two\n")


@test
def unreadable_reports_and_wrong_flags_are_not_ignored(story):
    fleet = Fleet(story)
    fleet.host("web")
    copy = fleet.ok("get", ".phalanx-mirrors/c/web").decode()
    for value in [copy], *([text, "-ttl", "1h"] for text in ("", "[1]", copy.replace("loaded", "novel"))):
        fleet.ok("put", ".phalanx-mirrors/c/odd", *value)
        expect("odd: unknown" in fleet.push(GAVE_UP, "-wait", 0), value)
    for flags in "-hosts 2", "-wait 1m -hosts 0", "-wait 1m -dry-run":
        fleet.fails(USAGE, "push", str(fleet.folder), "c/", *flags.split(), says=["-wait"])
    for prefix, flags in (("", "-report"), ("c/", "-report -once"), ("c/", "-hostname a"),
                          ("c/", "-report -hostname a/b")):
        fleet.fails(USAGE, "mirror", prefix, str(story.directory / "out"), *flags.split(), says=["-report"])


@test
def a_host_reports_only_for_itself_and_works_without_that_right(story):
    (node,) = Nodes(story, 1, CLUSTER_KEY=OLD).start()
    (story.directory / "git").mkdir()
    (story.directory / "git/a").write_text("1")

    def as_root(*lines):
        for line in lines:
            expect(ask(story, node, OLD, *line.split(), "-timeout", "60s").status == OK, line)

    def start(user, line):
        return Background(story, node.address, *line.split(), "-timeout", "60s", PHALANX_TLS_CA="ca.pem",
                          PHALANX_TLS_CERT=f"{user}.pem", PHALANX_TLS_KEY=f"{user}.key")

    for user, right in ("ci", "readwrite"), ("web", "read"):
        expect(story.cli("cert", user, "-dir", story.directory, PHALANX_CLUSTER_KEY=OLD).status == OK)
        as_root(f"user add {user} -no-password", f"role add {user}", f"user grant {user} {user}",
                f"role grant {user} {right} team/c/ -prefix")
    as_root("user add root -no-password", "user grant root root", "auth enable")
    for name in "web-1", "web-10":
        denied = start("web", f"mirror team/c/ {name} -report -hostname {name}").wait_for(f'team/c/{name}"')
    push = start("ci", "push git team/c -wait 1m").wait_for('permission for the prefix ".phalanx-mirrors/team/c/"')
    expect(push.wait(60) == ERROR)
    as_root("role grant ci read .phalanx-mirrors/team/c/ -prefix",
            "role grant web readwrite .phalanx-mirrors/team/c/web-1")
    push = start("ci", "push git team/c -wait 1m")
    expect(push.wait(120) == OK and "create" in push.output() and "1 of 1 hosts" in push.output(), push.output())
    wait_for_files(story.directory / "web-10", {"a": "1"})
    expect(denied.output().count("PERMISSION_DENIED") == 1, denied.output())


if __name__ == "__main__":
    main()

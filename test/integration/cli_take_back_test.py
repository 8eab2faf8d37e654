#!/usr/bin/env python3
"""What becomes of a write that hosts reject: -wait takes it back, or says why it stays."""

import json
import re
import tarfile

from support import expect, main, test
from support.background import Background
from support.hosts import PATIENT, Hosts
from support.mirrors import files_in, write
from support.reports import Reports
from support.shell import ERROR, OK, PRECONDITION, USAGE, Shell, run
from support.story import wait_until
from support.team import Team

WAIT = ("-wait", "3m", *PATIENT)
SHORT = ("-soak", "1s")
TAKEN_BACK = "has taken the change back"
SETTINGS, SECRETS = "shop/prod/settings", "shop/prod/secrets"


def ends(sh, status, *words, stdin=b""):
    """Returns all that the command has printed."""
    got, out, err = sh(*words, *WAIT, stdin=stdin)
    expect(got == status, words, got, out, err)
    return (out + err).decode()


def start(hosts, *names, flags=(), **options):
    for name in names:
        hosts.run(name, *flags, soak=SHORT, **options)
    hosts.wait_for("loaded", folder=options.get("folders", ["shop/prod"])[0])


def secure_hosts(story):
    team = Team(story)
    return team, Hosts(story, team.root, team.invite("web", "-run", "shop/prod").variables)


@test
def each_kind_of_write_is_taken_back_in_one_revision(story):
    team, hosts = secure_hosts(story)
    ann = team.invite("ann", "-write", "shop")
    write(ann, "put shop/prod/PORT 80", "put shop/staging/COLOR red", "put shop/staging/NEW 1")
    start(hosts, "a", "b", command=("sh", "-c", '[ -n "$PORT" ] && exec sh shop'))
    before = ann.ok("export", "shop")
    for words in (("put", "shop/prod/COLOR", "red"), ("delete", "shop/prod/PORT"),
                  ("cp", "shop/staging", "shop/prod", "-delete"), ("mv", "shop/staging", "shop/prod", "-overwrite")):
        said = ends(ann, ERROR, *words)
        expect(TAKEN_BACK in said and "2 of 2 hosts work" in said and ann.ok("export", "shop") == before, said)
        rejected, back = re.search(r"(?m)^revision (\d+)", said)[1], re.search(rf"(\d+) {TAKEN_BACK}", said)[1]
        later = ann.json("log", "shop", "-after", rejected)["changes"]
        expect({(change["revision"], change["origin"]["message"]) for change in later} ==
               {(int(back), f"takes back the rejected revision {rejected}")}, later)
    expect(len(hosts.starts("red")) == 2, "of the writes that leave PORT", hosts.journal())
    expect(TAKEN_BACK not in ends(ann, OK, "put", "shop/prod/COLOR", "green"))


@test
def hosts_that_have_passed_the_change_return_before_the_command_ends(story):
    hosts = Hosts(story)
    # The second host that gets green fails with it.
    program = "[ $COLOR != green ] || mkdir first || exit 1; exec sh shop"
    start(hosts, "a", "b", command=("sh", "-c", program))
    hosts.launch("proxy", "mirror", "shop/prod", "proxy", "-report", "-rolling", "-hostname", "proxy")
    hosts.wait_for("loaded")
    said = ends(hosts.sh, ERROR, "put", "shop/prod/COLOR", "green")
    (passed,) = hosts.starts("green")
    expect(TAKEN_BACK in said and hosts.journal()[-1] == ["start", passed, "blue"], said, hosts.journal())
    expect(files_in(story.directory / "proxy") == {"COLOR": "blue"})


@test
def a_write_stays_beside_other_rejected_changes_which_are_named(story):
    team, hosts = secure_hosts(story)
    ann, bob = (team.invite(name, "-write", "shop") for name in ("ann", "bob"))
    write(team.root, "put shop/prod/PORT 80")
    start(hosts, "a", command=("sh", "-c", "[ $PORT = 80 ] && exec sh shop"))
    typos = write(bob, "put shop/prod/COLOR red", "put shop/prod/PORT 8o")
    hosts.wait_for("rejected")
    said = ends(ann, ERROR, "put", "shop/prod/COLOR", "green")
    expect(f'lack revision {typos}, in which the user "bob" has changed "shop/prod/PORT"' in said, said)
    expect("is not taken back" in said and ann.ok("get", "shop/prod/COLOR") == b"green", said)

    story.say("a change that is compacted still counts")
    team.root.ok("compact", "now", *PATIENT)
    expect("also lack revision" in ends(ann, ERROR, "put", "shop/prod/COLOR", "yellow"))
    ends(ann, OK, "put", "shop/prod/PORT", "80")

    story.say("a change that the program does not get is no obstacle")
    write(bob, "put shop/prod/notes/TODO 1", "put shop/prod-eu/COLOR red")
    expect(TAKEN_BACK in ends(ann, ERROR, "put", "shop/prod/COLOR", "red"))


@test
def a_rejected_change_of_another_folder_keeps_the_write_and_its_errors_stay_in_the_log(story):
    team = Team(story)
    hosts = Hosts(story, team.root, team.invite("web", "-run", SETTINGS, "-run", SECRETS).variables)
    write(team.root, f"put {SETTINGS}/COLOR blue", f"put {SECRETS}/SECRET hunter2")
    ann = team.invite("ann", "-write", SETTINGS)
    check = '[ $COLOR != gray -a $SECRET != typo ] || { echo "cannot log in with $SECRET" >&2; false; }'
    start(hosts, "a", flags=("-check", check, "-exec-timeout", "3s"), folders=(SETTINGS, SECRETS))
    said = ends(ann, ERROR, "put", f"{SETTINGS}/COLOR", "gray")
    expect(TAKEN_BACK in said and "hunter2" not in said and "this host's log" in said, said)
    expect(b"hunter2" not in team.root.ok("log", ".phalanx-mirrors", "-diff"))
    hosts["a"].wait_for("cannot log in with hunter2")

    write(team.root, f"put {SECRETS}/SECRET typo")
    hosts.wait_for("rejected", folder=SECRETS)
    said = ends(ann, ERROR, "put", f"{SETTINGS}/COLOR", "green")
    expect("a change of another folder" in said and "SECRET" not in said and TAKEN_BACK not in said, said)
    said = ends(team.root, ERROR, "put", f"{SETTINGS}/COLOR", "yellow")
    expect(f'has changed "{SECRETS}/SECRET"' in said and TAKEN_BACK not in said, said)


@test
def a_repeated_job_is_a_new_attempt(story):
    team, hosts = secure_hosts(story)
    ci = team.invite("ci", "-write", "shop")
    start(hosts, "a", command=("sh", "-c", '[ ! -e "blip-$COLOR$OLD" ] && exec sh shop'))
    write(ci, "put shop/staging/COLOR yellow")
    for blip, change, job, stdin in (
            ("blueold", "put shop/prod/OLD old", ("push", "-", "shop/prod"), b"COLOR=blue\nOLD=old\n"),
            ("blue", "delete shop/prod/OLD", ("push", "-", "shop/prod", "-delete"), b"COLOR=blue\n"),
            ("yellow", "put shop/prod/COLOR yellow", ("cp", "shop/staging", "shop/prod"), b"")):
        (story.directory / f"blip-{blip}").touch()
        write(team.root, change)
        wait_until(lambda: hosts.reports()["a"].get("good_revision"), 90, "the rejection")
        (story.directory / f"blip-{blip}").unlink()
        expect(ci.ok(*job, stdin=stdin) == b"no changes\n", "without -wait")
        said = ends(ci, OK, *job, stdin=stdin)
        expect("update\t" in said and "replaced" not in said, said)
        expect(ends(ci, OK, *job, stdin=stdin).startswith("no changes"))


@test
def a_repeated_job_is_a_new_attempt_once_a_mirror_has_recovered(story):
    hosts, down = Hosts(story), story.directory / "down"
    for hook, color in ("-check", "green"), ("-exec", "yellow"):
        name = hook[1:]
        hosts.launch(name, "mirror", "shop/prod", name, "-report", "-rolling", "-hostname", name,
                     hook, f"[ ! -e {down} ]")
        hosts.wait_for("loaded")
        job = "push", "-", "shop/prod"
        down.touch()
        expect("is not taken back" in ends(hosts.sh, ERROR, *job, stdin=f"COLOR={color}".encode()))
        said = ends(hosts.sh, ERROR, *job, stdin=f"COLOR={color}".encode())
        expect(said.startswith("no changes") and "also lack" not in said, said)
        down.unlink()
        wait_until(lambda name=name: hosts.reports()[name].get("good_revision"), 90, "the recovery")
        ends(hosts.sh, OK, *job, stdin=f"COLOR={color}".encode())
        hosts.stop(name)


@test
def a_take_back_neither_protects_a_key_nor_makes_a_source_newer(story):
    team, hosts = secure_hosts(story)
    ann, bob = (team.invite(name, "-write", "shop") for name in ("ann", "bob"))
    start(hosts, "a")
    ann.ok("cp", "shop/prod", "shop/copy")
    write(bob, "put shop/copy/COLOR hotfix")
    write(ann, "put shop/staging/COLOR red")
    expect(TAKEN_BACK in ends(ann, ERROR, "cp", "shop/staging", "shop/prod"))
    bob.ok("cp", "shop/staging", "shop/prod", "-dry-run")
    expect(ann("cp", "shop/prod", "shop/copy")[0] == PRECONDITION and ann.ok("get", "shop/copy/COLOR") == b"hotfix")


@test
def a_typo_beside_a_dead_old_password_stays_and_is_not_tried_again(story):
    hosts = Hosts(story)
    options = {"command": ("sh", "-c", "[ ! -e dead ] || [ $COLOR != blue ] || exit 1; exec sh shop")}
    start(hosts, "a", "b", **options)
    (story.directory / "dead").touch()

    def job():
        return ends(hosts.sh, ERROR, "push", "-", "shop/prod", stdin=b"COLOR=red\n")

    said = job()
    expect("previous values still work" in said and hosts.sh.ok("get", "shop/prod/COLOR") == b"red", said)
    (victim,) = hosts.starts("red")
    expect(hosts.pop(victim).wait(60) == 1 and job().startswith("no changes"))

    story.say("its unit restarts it, and it has yet to find out whether its values work")
    (story.directory / "dead").unlink()
    hosts.run(victim, soak=("-soak", "1h"), **options)
    wait_until(lambda: len(hosts.starts("blue")) == 3, 60, "its start")
    hosts.wait_for("rejected")
    wait_until(lambda: hosts.reports()[victim]["revision"], 60, "that it has started")
    expect(job().startswith("no changes") and hosts.starts("red") == [victim], hosts.journal())


@test
def a_write_that_one_revision_cannot_revert_stays(story):
    hosts = Hosts(story)
    start(hosts, "a")
    said = ends(hosts.sh, ERROR, "put", "shop/prod/LD_PRELOAD", "x", "-ttl", "1h")
    expect("a key with a lease" in said and hosts.sh.ok("get", "shop/prod/LD_PRELOAD") == b"x", said)
    ends(hosts.sh, OK, "delete", "shop/prod/LD_PRELOAD")

    story.say("a lease on a key that existed is taken back with its value")
    expect(TAKEN_BACK in ends(hosts.sh, ERROR, "put", "shop/prod/COLOR", "red", "-ttl", "1h"))
    expect(hosts.sh.json("scan", "-prefix", "shop/prod/")["items"][0].get("lease") in (None, 0, "0", ""))

    story.say("an edit is taken back, and an undo is not")
    status, _, err = run("edit", "shop/prod/COLOR", *WAIT, PHALANX_ADDR=hosts.sh.address, VISUAL="sed -i s/blue/red/")
    expect(status == ERROR and hosts.sh.ok("get", "shop/prod/COLOR") == b"blue", err)
    back = re.search(rf"(\d+) {TAKEN_BACK}", err.decode())[1]
    said = ends(hosts.sh, ERROR, "undo", "shop/prod", "-all-changes", "-revisions", back, "-yes")
    expect("also lack" not in said and hosts.sh.ok("get", "shop/prod/COLOR") == b"red", said)


@test
def now_cuts_the_soak_of_its_own_write_and_keeps_the_check(story):
    hosts = Hosts(story)
    for name in "a", "b":
        hosts.run(name, "-check", "[ $COLOR != gray ]", "-exec-timeout", "3s", soak=("-soak", "1h"))
    hosts.wait_for("loaded")
    ends(hosts.sh, OK, "put", "shop/prod/COLOR", "green", "-now", "-m", "kill switch")
    expect(hosts.sh.json("log", "shop/prod")["changes"][0]["origin"]["message"] == "[now] kill switch")
    order = [words[1] for words in hosts.journal()[2:]]
    expect(order[0::2] == order[1::2], "the restarts overlap", order)
    expect(TAKEN_BACK in ends(hosts.sh, ERROR, "put", "shop/prod/COLOR", "gray", "-now"))
    expect(len(hosts.starts("gray")) == 1, hosts.journal())

    story.say("a later write inherits no hurry, and neither does a rollback")
    status, out, _ = hosts.sh("put", "shop/prod/COLOR", "blue", "-wait", "8s")
    expect(status not in (OK, ERROR) and b"loaded" not in out, status, out)
    hosts.sh.fails(USAGE, "put", "a", "1", "-now", "-m", 195 * "x", says=["at most 194 bytes"])
    hosts.sh.ok("put", "a", "1", "-now", "-m", 194 * "x")


@test
def a_host_that_leaves_before_its_turn_is_ignored_and_any_other_is_awaited(story):
    sh = Shell(story.server().start().address)
    reports = Reports(sh, "shop/", group="1")

    def lose_web_1(value, output, *flags):
        reports.set("web-1", "pending", output=output)
        reports.set("web-2", "pending")
        put = Background(story, sh.address, "put", "shop/A", value, *WAIT, *flags).wait_for("revision")
        reports.delete("web-1")
        reports.set("web-2", "loaded")
        return put.wait_for("web-2: loaded")

    put = lose_web_1("1", "waiting for its turn")
    expect(put.wait(60) == OK and "1 of 1 hosts loaded" in put.output(), put.output())
    expect('"web-1" has left before its turn' in put.output(), put.output())
    for words in ("2", ""), ("3", "waiting for its turn", "-hosts", "web-1,web-2"):
        put = lose_web_1(*words)
        reports.set("web-1", "loaded")
        expect(put.wait(60) == OK and "2 of 2 hosts loaded" in put.output(), put.output())


@test
def doctor_names_a_folder_whose_values_stand_rejected(story):
    team, hosts = secure_hosts(story)

    def rejections(person, *flags):
        _, out, err = person("doctor", "-o", "json", *flags, *PATIENT)
        expect(err == b"", err)
        return [problem for problem in json.loads(out)["problems"] if problem["check"] == "rejected"]

    start(hosts, "a", "b")
    expect(rejections(team.root) == [])
    revision = hosts.leave_rejected("red")
    bundle = story.directory / "bundle.tar"
    (problem,) = rejections(team.root, "-bundle", str(bundle))
    expect(problem["severity"] == "warning" and all(
        part in problem["text"] for part in ("shop/prod/", f'"{hosts.starts("red")[0]}"', str(revision))), problem)
    with tarfile.open(bundle) as archive:
        expect(not any(b"shop/prod" in archive.extractfile(file).read() for file in archive if file.isfile()))
    expect(rejections(team.invite("guest", "-read", "other")) == [])
    ends(team.root, OK, "put", "shop/prod/COLOR", "blue")
    expect(rejections(team.root) == [])


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""A colleague breaks production on a secure cluster. The team finds the change, and rolls it back.

Nobody's push reverts a colleague's change unasked."""

import tempfile
from pathlib import Path

from support import expect, main, test
from support.background import Background
from support.mirrors import files_in, wait_for_files, write
from support.shell import ERROR, OK, PRECONDITION
from support.team import Team
from support.story import wait_until

GOOD = {"PORT": "8000", "TIMEOUT": "30"}
BROKEN = {"DEBUG": "yes", "TIMEOUT": "0"}
SHOW = ("env", "shop/prod", "--", "sh", "-c", 'echo "${PORT-} ${TIMEOUT-} ${DEBUG-}"')
PATIENT = ("-timeout", "60s")


@test
def a_colleague_breaks_production_and_the_team_rolls_it_back(story):
    team = Team(story, size=3)
    root, files = team.root, story.directory / "etc"
    write(root, *(f"put shop/staging/{name} {value}" for name, value in GOOD.items()), "put payroll/ann 1")
    good = str(root.json("cp", "shop/staging", "shop/prod")["revision"])
    ann = team.invite("ann", "-read", "shop/staging", "-write", "shop/prod", "-ttl", "1d")
    host = team.invite("web", "-read", "shop/prod", "-write", ".phalanx-mirrors/shop/prod/web-1")
    Background(story, "", "mirror", "shop/prod", files, "-report", "-hostname", "web-1", "-context", "work",
               **host.variables)
    wait_for_files(files, GOOD)
    ann.fails(ERROR, "get", "payroll/ann", says=["PERMISSION_DENIED"])

    team.nodes[0].kill()
    for _ in range(2):
        write(ann, "put shop/prod/TIMEOUT 0", "put shop/prod/DEBUG yes", "delete shop/prod/PORT")
        wait_for_files(files, BROKEN)
        expect(host.ok(*SHOW) == b" 0 yes\n")
        expect(root("diff", "shop/staging", "shop/prod", "-check", *PATIENT)[0] == PRECONDITION)

        newest = root.json("log", "shop/prod", "-since", "1h", *PATIENT)["changes"][:3]
        expect({(change["origin"]["user"], change["action"], change["key"]) for change in newest} == {
            ("ann", "update", "shop/prod/TIMEOUT"), ("ann", "create", "shop/prod/DEBUG"),
            ("ann", "delete", "shop/prod/PORT")}, newest)
        expect(b"\n-30\n+0\n" in root.ok("log", "shop/prod/TIMEOUT", "-diff", "-limit", "1"))

        said = root.ok("cp", "shop/prod", "shop/prod", "-rev", good, "-delete", "-wait", "1m", "-hosts", "web-1")
        expect(b"1 of 1 hosts loaded" in said and files_in(files) == GOOD, said)
        expect(host.ok(*SHOW) == b"8000 30 \n")
        expect(root.ok("diff", "shop/staging", "shop/prod", "-check") == b"")


@test
def an_invited_colleague_undoes_changes_of_a_folder_without_its_slash(story):
    team = Team(story)
    ann = team.invite("ann", "-write", "shop/prod", "-write", "shop/test/", "-write", "shop/color")
    team.root.ok("put", "shop/prod-eu/PORT", "1")
    team.root.ok("delete", "shop/prod-eu/PORT")
    for name, key in ("shop/prod", "shop/prod/PORT"), ("shop/test", "shop/test/PORT"), ("shop/color", "shop/color"):
        ann.ok("put", key, "8000")
        deleted = str(ann.json("delete", key)["revision"])
        expect([group["keys"] for group in ann.json("undo", name)["deletes"]] == [[{"key": key}]], name)
        ann.ok("undo", name, "-revisions", deleted, "-yes")
        expect(ann.ok("get", key).strip() == b"8000")
    ann.fails(ERROR, "undo", "shop", says=["PERMISSION_DENIED"])


def push(person, story, *flags, **files):
    """Pushes a new checkout with these files to app/prod. Returns the status, the output and the errors."""
    folder = Path(tempfile.mkdtemp(dir=story.directory))
    for name, text in files.items():
        (folder / name).write_text(text)
    status, out, err = person("push", f"{folder}/", "app/prod", "-include-private", *flags, *PATIENT)
    return status, out.decode(), err.decode()


def expect_refusal(result, *texts):
    status, _, err = result
    expect(status == PRECONDITION and all(text in err for text in (*texts, "-overwrite")), result)


def invite_writers(team, *names):
    return [team.invite(name, "-write", "app") for name in names]


@test
def a_push_does_not_revert_what_another_user_has_changed(story):
    team = Team(story)
    ci, bob = invite_writers(team, "ci", "bob")
    files = {"KILL": "on", "PORT": "80"}
    for number, (steps, key) in enumerate((
            (["put app/prod/KILL off"], "KILL"),
            ([f"put app/prod/KILL {value}" for value in ("off", "half", "off")], "KILL"),
            (["delete app/prod/KILL"], "KILL"),
            (["delete app/prod/KILL", "put app/prod/KILL off"], "KILL"),
            (["put app/prod/MAINTENANCE yes", "put app/prod/MAINTENANCE still"], "MAINTENANCE"))):
        expect(push(ci, story, "-delete", "-overwrite", **files)[0] == OK)
        for step in steps:
            write(bob, step)
        files["PORT"], before = str(number), bob.ok("export", "app")
        expect_refusal(push(ci, story, "-delete", **files), f'"app/prod/{key}" would go back', '"bob"')
        expect(bob.ok("export", "app") == before, steps)
    preview = push(ci, story, "-delete", "-dry-run", **files)
    expect_refusal(preview, "MAINTENANCE")
    expect("delete\tapp/prod/MAINTENANCE\n" in preview[1], preview)
    expect(push(ci, story, **files)[0] == OK, "without -delete, the new key stays")

    story.say("a .env file and a promotion have the same fault")
    write(ci, "put app/staging/KILL on")
    write(bob, "put app/prod/KILL off")
    expect(ci("cp", "app/staging", "app/prod")[0] == PRECONDITION)
    expect(ci("push", "-", "app/prod", stdin=b"KILL=on\n")[0] == PRECONDITION)
    expect(b"replaced what the user bob has changed" in ci.ok("cp", "app/staging", "app/prod", "-overwrite"))


@test
def a_stale_checkout_is_refused_for_each_of_many_keys(story):
    ann, bob = invite_writers(Team(story), "ann", "bob")
    old, new = ({f"K{number:02}": value for number in range(12)} for value in ("old", "new"))
    expect(push(ann, story, **old)[0] == push(bob, story, **new)[0] == OK)
    for batch in range(3):  # more changes than the first page of the history has
        write(bob, *(f"put app/prod/busy/{number} {batch}" for number in range(100)))
    expect_refusal(push(ann, story, **old), "in 12 keys")
    expect_refusal(push(ann, story, **new | {"K03": "old", "K04": "newer"}), "K03", "in 1 key.")


@test
def colleagues_push_in_turn_and_roll_back(story):
    team = Team(story)
    ann, bob = invite_writers(team, "ann", "bob")
    for person, files in ((ann, {"A": "1", "B": "1", "C": "1"}), (bob, {"A": "2", "B": "2", "C": "1"}),
                          (ann, {"A": "3", "B": "2", "C": "1"}), (bob, {"A": "4", "B": "2"}),  # without Ann's C
                          (bob, {"A": "3", "B": "2"}),  # reverts his own commit
                          (ann, {"A": "5", "C": "new"})):  # without her B, which Bob has changed
        result = push(person, story, "-delete", **files)
        expect(result[0] == OK, files, result)
    good = bob.json("put", "app/other", "1")["revision"]
    expect(push(ann, story, A="bad")[0] == OK)
    bob.ok("cp", "app/prod", "app/prod", "-rev", str(good), "-delete")
    expect_refusal(push(ann, story, A="bad"), "app/prod/A")
    (carol,) = invite_writers(team, "carol")
    expect(push(carol, story, A="6")[0] == OK, "the values before an invitation are hidden")


@test
def a_push_does_not_restore_a_hidden_value_of_its_user(story):
    team = Team(story)
    ci, bob = invite_writers(team, "ci", "bob")
    expect(push(ci, story, PASSWORD="leaked", A="1")[0] == OK)
    write(bob, "put app/prod/PASSWORD rotated")
    team.root.ok("hide", "app/prod/PASSWORD")
    for guess in "leaked", "other":
        expect_refusal(push(ci, story, PASSWORD=guess), '"app/prod/PASSWORD" may go back', "hidden")
    expect(push(ci, story, PASSWORD="rotated", A="2")[0] == OK)


@test
def colleagues_push_in_turn_after_a_compaction(story):
    team = Team(story)
    ann, bob = invite_writers(team, "ann", "bob")
    for person, files in (ann, {"A": "1", "B": "1"}), (bob, {"A": "2", "B": "1"}):
        expect(push(person, story, **files)[0] == OK)
    write(bob, "put app/prod/MAINTENANCE yes")
    team.root.ok("compact", "now")
    result = push(ann, story, A="3", B="1")
    expect(result[0] == OK and "replaced what the user bob has changed" in result[1], result)
    expect_refusal(push(ann, story, "-delete", A="3", B="1"), '"app/prod/MAINTENANCE" would go back')

    story.say("the recent change still counts, but not for a new user, from whom it is hidden")
    expect_refusal(push(bob, story, A="2"), '"app/prod/A" would go back')
    (ci,) = invite_writers(team, "ci")
    result = push(ci, story, A="4", B="1")
    expect(result[0] == OK, result)


@test
def a_change_that_its_author_has_undone_protects_nothing(story):
    ann, bob, cleo = invite_writers(Team(story), "ann", "bob", "cleo")
    expect(push(ann, story, A="1", B="1")[0] == OK)
    write(bob, "put app/prod/A 2", "delete app/prod/B")
    write(bob, "put app/prod/A 1", "put app/prod/B 1")
    result = push(ann, story, "-delete", A="2")
    expect(result[0] == OK, result)

    story.say("a colleague's rollback stands, and so does a change that its author has only replaced")
    write(bob, "put app/prod/A 3")
    write(cleo, "put app/prod/A 2")
    expect_refusal(push(ann, story, A="3"), '"cleo"')
    write(bob, "put app/prod/A 4")
    write(bob, "put app/prod/A 5")
    expect_refusal(push(ann, story, A="4"), '"bob"')


@test
def a_promotion_that_its_author_has_rolled_back_stays_rolled_back(story):
    ann, bob = invite_writers(Team(story), "ann", "bob")
    promote = "cp", "app/staging", "app/prod"
    write(ann, "put app/prod/RELEASE v2", "put app/staging/RELEASE v3")
    ann.ok(*promote)
    write(ann, "put app/prod/RELEASE v2")
    expect(bob(*promote)[0] == PRECONDITION and bob.ok("get", "app/prod/RELEASE") == b"v2")

    story.say("a trial by hand that the source has adopted since is no rollback")
    write(ann, "put app/prod/RELEASE v4")
    write(bob, "put app/staging/RELEASE v4")
    write(ann, "put app/prod/RELEASE v2")
    bob.ok(*promote)


@test
def cp_passes_if_the_key_in_its_source_is_newer(story):
    team = Team(story)
    ann, cleo = invite_writers(team, "ann", "cleo")
    promote = "cp", "app/staging", "app/prod"
    for person, value in (cleo, "false"), (ann, "true"), (cleo, "false"):
        write(person, f"put app/staging/MAINTENANCE {value}")
        person.ok(*promote)

    story.say("an older key reverts a change, also when the history is gone")
    write(ann, "put app/prod/MAINTENANCE true")
    expect(cleo(*promote)[0] == PRECONDITION)
    team.root.ok("compact", str(write(ann, "put app/other 1")))
    status, _, err = cleo(*promote)
    expect(status == PRECONDITION and b"compacted" in err, status, err)
    write(cleo, "put app/staging/MAINTENANCE false")
    cleo.ok(*promote)


@test
def a_rollback_needs_only_the_old_values_that_it_restores(story):
    team = Team(story)
    (ann,) = invite_writers(team, "ann")
    leaked = write(team.root, "put app/PASSWORD leaked", "put app/color blue", "put app/gone 1", "put app key")
    team.root.ok("put", "app/host", "up", "-ttl", "1h")
    good = write(team.root, "put app/PASSWORD rotated")
    write(team.root, "put app/color red", "put app/new 1", "delete app/gone", "delete app/host", "put app-eu/x 1")
    write(team.root, "put app/color black")
    team.root.ok("hide", "app/PASSWORD")
    expect(ann.ok("diff", "app", "-rev", str(good)) == team.root.ok("diff", "app", "-rev", str(good)))
    out = ann.fails(ERROR, "cp", "app", "app", "-rev", str(leaked), says=['"app/PASSWORD"', "hidden", "root can"])
    expect(b"leaked" not in out)
    status, _, err = ann("cp", "app", "app", "-rev", str(good), "-delete")
    expect(status == OK and b'skipped "app/host"' in err, status, err)
    expect(ann.ok("export", "app") == b"app\tkey\napp/PASSWORD\trotated\napp/color\tblue\napp/gone\t1\n")


@test
def an_expired_invitation_says_what_to_do(story):
    guest = Team(story).invite("guest", "-read", "shop", "-ttl", "5s")
    wait_until(lambda: b"ask for a new invitation" in guest("whoami")[2], 60, "that the invitation expires")


if __name__ == "__main__":
    main()

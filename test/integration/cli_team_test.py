#!/usr/bin/env python3
"""A colleague breaks production on a secure cluster. The team finds the change, and rolls it back."""

from support import expect, main, test
from support.background import Background
from support.mirrors import files_in, wait_for_files, write
from support.shell import ERROR, PRECONDITION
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


@test
def an_expired_invitation_says_what_to_do(story):
    guest = Team(story).invite("guest", "-read", "shop", "-ttl", "5s")
    wait_until(lambda: b"ask for a new invitation" in guest("whoami")[2], 60, "that the invitation expires")


if __name__ == "__main__":
    main()

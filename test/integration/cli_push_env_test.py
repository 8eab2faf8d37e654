#!/usr/bin/env python3
"""A .env file is the way in and out: `push FILE`, `export -o env`, and contexts. The unit test has the syntax."""

import string

from support import expect, main, test
from support.background import Background
from support.shell import ERROR, NOT_FOUND, OK, PRECONDITION, USAGE, Shell
from support.team import Person, Team

FILE = """# The shop
export NAME="My Shop"
PASSWORD='pa$$ #word'  # rotated in May
FROM="${NAME} <a@example.com>"
KEY="one
two\\nthree"
EMPTY=
"""
VALUES = {"NAME": "My Shop", "PASSWORD": "pa$$ #word", "FROM": "My Shop <a@example.com>", "KEY": "one\ntwo\nthree",
          "EMPTY": ""}


def start(story):
    return Shell(story.server().start().address), story.directory / ".env"


def stored(sh, folder):
    return {item["key"].removeprefix(f"{folder}/"): item["value"] for item in sh.json("export", folder)["items"]}


@test
def a_file_becomes_the_same_keys_however_it_was_saved(story):
    sh, file = start(story)
    file.write_text(FILE)
    file.chmod(0o600)
    expect(sh.json("push", str(file), "shop")["revision"] == 2 and stored(sh, "shop") == VALUES)
    windows = FILE.replace("\n", "\r\n")
    for content in FILE.rstrip().encode(), windows.encode("utf-8-sig"), windows.encode("utf-16"):
        file.write_bytes(content)
        expect(sh.ok("push", str(file), "shop") == sh.ok("push", "-", "shop", stdin=content) == b"no changes\n")


@test
def a_refusal_names_the_line_and_shows_nothing_of_the_file(story):
    sh, file = start(story)
    for line in "B=tulip$42", 'B="tulip\\42"', "B='tulip42", "tulip42", "B=${tulip42}", "B=tulip\0", "tulip" * 99 + "=":
        file.write_text(f"A='1\n2'\n{line}\nC=3\n")
        status, out, err = sh("push", str(file), "shop", "-diff")
        expect((status, out) == (ERROR, b"") and b"line 3: " in err and b"tulip" not in err, line, err)
    sh.fails(ERROR, "push", "-", "shop", "-delete", stdin=b"# nothing\n", says=["sets no variable"])
    sh.fails(ERROR, "push", "/dev/zero", "shop", says=["line 1: has a zero byte"])
    sh.fails(NOT_FOUND, "export", "shop")


@test
def delete_spares_the_keys_that_no_file_could_set(story):
    sh, _ = start(story)
    for key in "DB", "DB/PASSWORD", "OLD", "logo-1", "secrets/TOKEN":
        sh.ok("put", f"shop/{key}", "1")
    expect(b"4 keys are not in the file" in sh.ok("push", "-", "shop", stdin=b"DB=2\n"))
    expect(sh.ok("push", "-", "shop/", "-delete", stdin=b"DB=2\n").startswith(b"delete\tshop/OLD\nrevision"))
    expect(stored(sh, "shop") == {"DB": "2", "DB/PASSWORD": "1", "logo-1": "1", "secrets/TOKEN": "1"})


@test
def wait_confirms_the_variables_as_a_mirror_writes_them(story):
    sh, _ = start(story)
    for key in "shop/OLD", "shop/spared/key":
        sh.ok("put", key, "1")
    Background(story, sh.address, "mirror", "shop/", "etc", "-report", "-hostname", "web-1")
    status, out, err = sh("push", "-", "shop", "-delete", "-wait", "1m", "-hosts", "web-1", stdin=b"A=1\n")
    expect(status == OK and (story.directory / "etc/A").read_text() == "1", out, err)


@test
def check_lists_the_names_that_differ_and_writes_nothing(story):
    sh, file = start(story)
    file.write_text("A=1\nPASSWORD=tulip42\n")
    sh.ok("push", str(file), "shop")
    sh.ok("put", "shop/OTHER", "1")
    sh.ok("push", str(file), "shop", "-check")
    sh.ok("put", "shop/PASSWORD", "rose7")
    expect(sh("push", str(file), "shop", "-check", "-delete") ==
           (PRECONDITION, b"delete\tshop/OTHER\nupdate\tshop/PASSWORD\nwould change 2 keys\n", b""))
    expect(b"-rose7\n+tulip42\n" in sh("push", str(file), "shop", "-check", "-diff")[1])
    sh.fails(USAGE, "push", str(file), "shop", "-check", "-wait", "1s", says=["-check"])
    file.write_text("".join(f"V{n}=1\n" for n in range(4001)))
    expect(sh("push", str(file), "shop", "-check")[0] == PRECONDITION, "a difference beyond one revision counts too")
    expect(stored(sh, "shop") == {"A": "1", "OTHER": "1", "PASSWORD": "rose7"})


@test
def import_names_the_command_that_reads_it(story):
    sh, _ = start(story)
    for text in FILE, "A=1\n":
        sh.fails(ERROR, "import", stdin=text.encode(), says=["`phalanx push FILE PREFIX`"])
    expect(sh.ok("import", stdin=b"A=1\tvalue\n") == b"1 keys\n")


@test
def an_export_is_read_back_exactly(story):
    sh, _ = start(story)
    values = VALUES | {"ALL": string.punctuation, "MIXED": "it's ${NAME}\r\n\"é\"", "PATH": "C:\\dir\\", "a.b": " "}
    for name, value in values.items():
        sh.ok("put", f"shop/{name}", "-", stdin=value.encode())
    sh.ok("push", "-", "copy", stdin=sh.ok("export", "shop", "-o", "env"))
    expect(stored(sh, "copy") == values)
    revision = sh.json("put", "shop/NAME", "echoed\n")["revision"]
    expect(sh.ok("export", "shop/NAME", "-o", "env") == b"NAME=echoed\n", "as `env` gives it to a program")
    expect(sh.ok("export", "shop/NAME", "-o", "env", "-rev", str(revision - 1)) == b"NAME='My Shop'\n")


@test
def an_export_of_a_key_that_is_also_a_folder_has_the_variables_of_env(story):
    sh, _ = start(story)
    for key, value in ("shop/app", "own"), ("shop/app/PORT", "1"), ("shop/app/app", "inner"):
        sh.ok("put", key, value)
    expect(sh.ok("env", "shop/app", "--", "printenv", "app", "PORT") == b"own\n1\n")
    status, out, err = sh("export", "shop/app", "-o", "env")
    expect((status, out) == (OK, b"app=own\nPORT=1\n") and b"shop/app/app" in err, out, err)
    expect(sh.ok("export", "shop/app/", "-o", "env") == b"PORT=1\napp=inner\n")


@test
def an_export_says_what_no_file_can_hold(story):
    sh, _ = start(story)
    for key in "shop/A", "shop/eu/B", "shop/a-b":
        sh.ok("put", key, "1")
    status, out, err = sh("export", "shop", "-o", "env")
    expect((status, out) == (OK, b"A=1\n") and b"left out 2" in err, out, err)
    for value in b"\xff", b"a\0b":
        sh.ok("put", "shop/Z", "-", stdin=value)
        expect(sh.fails(ERROR, "export", "shop", "-o", "env", says=["shop/Z"]) == b"", "a part was printed")
    sh.fails(NOT_FOUND, "export", "none", "-o", "env")
    sh.fails(USAGE, "export", "-o", "env")
    sh.fails(USAGE, "get", "shop/A", "-o", "env", says=["text or json"])


@test
def a_context_keeps_any_password_and_an_invitation_is_such_a_file(story):
    team = Team(story)
    password = "it's $5 \"a\" #b "
    team.root.ok("user", "add", f"bob:{password}")
    invitation = team.root.ok("invite", "ann", "-read", "a").decode()
    guest = Person(story.directory / "guest")
    edited = "".join(f"export {line} # from root\n" for line in invitation.splitlines()).replace("\\n", "\n")
    guest.ok("context", "save", "ann", stdin=edited.encode())
    expect(guest.json("whoami", "-context", "ann")["user"] == "ann")

    unescaped = f"{invitation}PHALANX_USER=bob:{password}\n"  # as 3.0 has stored it
    (story.directory / "guest/phalanx/contexts/old").write_text(unescaped)
    guest.ok("context", "save", "new", stdin=unescaped.encode())
    for name in "old", "new":
        expect(guest.json("whoami", "-context", name)["user"] == "bob")


if __name__ == "__main__":
    main()

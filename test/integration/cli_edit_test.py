#!/usr/bin/env python3
"""`phalanx edit`, with shell scripts as editors."""

import json
import os
import pathlib
import re
import signal
import subprocess

from support import expect, folders, main, test
from support.relay import Relay
from support.shell import ERROR, NOT_FOUND, OK, PRECONDITION, UNAVAILABLE, UNKNOWN, USAGE, Shell
from support.story import CLI, require, wait_until
from support.terminal import Terminal, environment_of

# isort: split
import grpc


class Editor(Shell):
    def __init__(self, story, address):
        super().__init__(address)
        self.story, self.tmp = story, story.directory / "tmp"

    def start(self, key, script, *flags, **variables):
        """The script is the editor, and has the file in $1."""
        variables = {"PHALANX_ADDR": self.address, "EDITOR": f"edit() {{ {script}\n}}; edit", **variables}
        return subprocess.Popen([CLI, "edit", *flags, "--", key], env=environment_of(self.story, **variables),
                                cwd=self.story.directory, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.PIPE, text=True, errors="replace")

    def edit(self, key, script, *flags, **variables):
        process = self.start(key, script, *flags, **variables)
        out, err = process.communicate(timeout=120)
        return process.returncode, out, err

    def saves(self, key, script, *flags, **variables):
        before = set(self.tmp.glob("*"))
        status, out, err = self.edit(key, script, *flags, **variables)
        expect((status, err) == (OK, "") and set(self.tmp.glob("*")) == before, key, script, status, err)
        return out

    def loses_nothing(self, status, key, script, *flags, says, text=b"mine\n", **variables):
        got, out, err = self.edit(key, script, *flags, **variables)
        expect((got, out) == (status, "") and says in err and kept(err).read_bytes() == text, script, got, err)
        return kept(err)


def kept(message):
    found = re.search(r"your text is in (\S+)", message)
    expect(found, message)
    return pathlib.Path(found[1])


def start(story, **settings):
    return Editor(story, story.server(**settings).start().address)


MINE = 'echo mine >"$1"'


@test
def saves_exactly_what_was_edited(story):
    sh = start(story)
    for before, written, after in ((None, r"new\n", b"new"), (b"a", r"b\n", b"b"), (b"a\n", r"b\n", b"b\n"),
                                   (b"a\n", "b", b"b"), (b"a", r"b\n\n", b"b\n\n"), (b"", r"b\r\n", b"b"),
                                   (b"", r"BEGIN\nEND\n", b"BEGIN\nEND\n"), (b"a\r\nb", r"a\r\nc\r\n", b"a\r\nc\r\n"),
                                   (b"gr\xfcn\033[0m", r"gr\374ner\n", b"gr\xfcner"), (b"a", r"\357\273\277b", b"b"),
                                   (b"8080", r"auto\n", b"auto"), (b"{broken", r"{still\n", b"{still")):
        if before is not None:
            sh.ok("put", "k", "-", stdin=before)
        expect(sh.saves("k", f'cp "$1" seen; printf "{written}" >new; mv new "$1"').startswith("revision "))
        expect((story.directory / "seen").read_bytes() == (before or b""), before)
        expect(sh.ok("get", "k") == after, before, written)
    for key in b"a b/it's $(touch x)", b"line\nbreak", b"\xff\xfe", b"/", b"a//..", b"-k", b"k" * 480:
        sh.saves(key, MINE)
        expect(sh.ok("get", "--", key) == b"mine", key)
    expect(not (story.directory / "x").exists())
    sh.saves("6b00", 'echo "00 ff" >"$1"', "-hex")
    expect(sh.ok("get", "-hex", "6b00") == b"00ff\n")
    sh.loses_nothing(ERROR, "6b00", MINE, "-hex", says="not valid hex")


@test
def writes_nothing_without_a_change_or_after_a_failure(story):
    sh = start(story)
    sh.ok("put", "k", "old")
    for key, script in ("k", "true"), ("k", 'echo >>"$1"'), ("missing", "true"), ("missing", 'echo >"$1"'):
        expect(sh.saves(key, script) == "unchanged\n")
    sh.ok("put", "lines", "a\nb")
    expect(sh.saves("lines", 'echo >>"$1"') == "unchanged\n")
    expect(json.loads(sh.saves("k", "true", "-o", "json")) == {"changed": False, "revision": 2})
    for script, says in ("false", "exited with status 1"), ("no-such-editor", "status 127"):
        status, _, err = sh.edit("k", script)
        expect(status == ERROR and says in err and not list(sh.tmp.iterdir()), err)
    expect(sh.edit("k", 'rm "$1"')[0] == ERROR)
    sh.loses_nothing(ERROR, "k", f"{MINE}; false", says="exited with status 1")
    sh.loses_nothing(ERROR, "k", f"{MINE}; kill -9 $$", says="Killed")
    sh.loses_nothing(ERROR, "k", 'head -c 2000000 /dev/zero >"$1"', says="too large", text=bytes(2000000))
    expect(sh.json("put", "other", "1") == {"revision": 4})


def refuses(sh, key, script, says):
    """Returns the command that the message advises."""
    before = sh.ok("scan")
    status, out, err = sh.edit(key, script)
    expect((status, out) == (ERROR, "") and says in err and sh.ok("scan") == before, key, script, status, err)
    expect(not list(sh.tmp.iterdir()))
    return err[err.rindex("phalanx "):]


def run_advice(sh, command, **variables):
    return subprocess.run(["sh", "-c", command], env=environment_of(sh.story, PHALANX_ADDR=sh.address, **variables),
                          stdout=subprocess.PIPE, check=True).stdout


@test
def an_emptied_file_cancels(story):
    sh = start(story)
    sh.ok("put", "it's", "old")
    for script in ': >"$1"', 'echo >"$1"', r'printf "\357\273\277 \r\n" >"$1"':
        advice = refuses(sh, "it's", script, "the file is empty")
    run_advice(sh, advice)
    expect(sh.ok("get", "it's") == b"")


@test
def a_binary_value_is_edited_only_in_hex(story):
    sh = start(story)
    for value in b"k8s\0\r\n", b"\x08\x01\r":
        sh.ok("put", "pod", "-", stdin=value)
        advice = refuses(sh, "pod", MINE, "the value is binary")
    run_advice(sh, advice, EDITOR="sed -i s/08/09/")
    expect(sh.ok("get", "pod") == b"\x09\x01\r")


@test
def refuses_a_folder_and_says_that_a_key_is_new(story):
    sh = start(story)
    expect(sh.saves("shop/app/port", MINE) == "revision 2, created\n")
    expect(sh.saves("shop/app/port", 'echo 80 >"$1"') == "revision 3\n")
    for key in "shop/app", "shop/app/":
        expect(run_advice(sh, refuses(sh, key, MINE, "is a folder")) == b"shop/app/port\n")
        sh.ok("put", key, "exists")
        sh.saves(key, MINE)
    expect(json.loads(sh.saves("shop/ap", MINE, "-o", "json")) == {"changed": True, "created": True, "revision": 8})


@test
def writes_no_part_that_a_full_disk_has_left(story):
    sh, disk = start(story), story.disk(8)
    sh.ok("put", "k", "old")
    disk.fill(leave_bytes=500_000)
    status, _, err = sh.edit("k", 'seq 140000 >"$1"; true', TMPDIR=str(disk.path))
    expect(status == ERROR and "the disk is full" in err and sh.ok("get", "k") == b"old", status, err)
    kept(err).unlink()
    sh.saves("k", 'seq 1000 >"$1"', TMPDIR=str(disk.path))


@test
def checks_new_json_and_json_after_a_byte_order_mark(story):
    sh, mark = start(story), "\ufeff".encode()
    for key, before, prefix in ("app.json", None, b""), ("marked", mark + b"{}", mark):
        if before is not None:
            sh.ok("put", key, "-", stdin=before)
        (story.directory / "saved").write_bytes(mark + b'{"port": 80,}')
        sh.loses_nothing(ERROR, key, 'cp saved "$1"', says="valid JSON, in line 1", text=mark + b'{"port": 80,}')
        (story.directory / "saved").write_bytes(mark + b'{\n"port": 80}\n')
        sh.saves(key, 'cp saved "$1"')
        expect(sh.ok("get", key) == prefix + b'{\n"port": 80}\n', key)
    sh.ok("put", "template.json", "{{ port }}")
    for key in "template.json", "app.json5":
        sh.saves(key, MINE)


@test
def a_terminal_may_reopen_invalid_json(story):
    sh = start(story)
    (story.directory / "editor").write_text("""if [ -s "$1" ]; then sed -i s/,// "$1"; else echo '[1,]' >"$1"; fi""")
    for typed, wanted in ("n\n", ERROR), ("\x04", ERROR), ("\x03", -signal.SIGINT), ("\n", OK):
        sh.fails(NOT_FOUND, "get", "a.json")
        terminal = Terminal(story, CLI, "edit", "a.json", "-addr", sh.address, EDITOR="sh editor")
        terminal.wait_for("Reopen the editor? [Y/n]")
        terminal.type(typed)
        status, shown = terminal.finish()
        expect(status == wanted and (status == OK or kept(shown).read_text() == "[1,]\n"), status, shown)
    expect(sh.ok("get", "a.json") == b"[1]")


@test
def keeps_json_valid(story):
    sh = start(story)
    sh.ok("put", "app/settings", '{"a": 1}')
    draft = sh.loses_nothing(ERROR, "app/settings", r"""printf '{\n"a": 2,\n}' >"$1" """, text=b'{\n"a": 2,\n}',
                             says="no longer valid JSON, in line 3")
    expect(draft.name == "settings.json" and sh.ok("get", "app/settings") == b'{"a": 1}')
    draft.write_text('{"a": 2}\n')
    sh.saves("app/settings", "false", VISUAL=f"cp {draft}")  # as docs/reference/cli.md advises
    expect(sh.ok("get", "app/settings") == b'{"a": 2}')
    sh.ok("put", "motd", '"hello"')
    sh.loses_nothing(ERROR, "motd", """echo '"say "hi""' >"$1" """, text=b'"say "hi""\n', says="no longer valid JSON")
    sh.saves("motd", """echo '"hi"' >"$1" """)
    sh.ok("put", "motd", '"hello", it said')
    sh.saves("motd", MINE)


@test
def chooses_the_editor_and_a_private_file(story):
    sh = start(story)
    sh.ok("put", "etc/nginx.conf", "a")
    sh.saves("etc/nginx.conf", "false", VISUAL="sed -i.bak 's/a/b c/'")
    sh.saves("etc/nginx.conf", 'stat -c "%a" "$1" "${1%/*}" >seen; basename "$1" >>seen', VISUAL="")
    expect(sh.ok("get", "etc/nginx.conf") == b"b c")
    expect((story.directory / "seen").read_text().split() == ["600", "700", "nginx.conf"])
    status, _, err = sh.edit("k", "", EDITOR="")
    expect(status == USAGE and "set VISUAL or EDITOR" in err, err)

    (story.directory / "bin").mkdir()
    (story.directory / "bin/vi").symlink_to(require("sed"))
    terminal = Terminal(story, "env", f"PATH={story.directory}/bin", CLI, "edit", "k", "-addr", sh.address)
    expect("the editor `vi`" in terminal.finish()[1], "without the variables, a terminal gets a usual editor")


@test
def a_lease_stays_and_an_ended_one_is_a_conflict(story):
    sh = start(story)
    lease = sh.json("put", "k", "old", "-ttl", "1h")["lease"]
    sh.saves("k", 'echo new >"$1"')
    expect(sh.json("ls", "-l", "k")["items"][0]["lease"] == lease)
    sh.loses_nothing(PRECONDITION, "k", f"{MINE}; phalanx lease revoke {lease}", says="its lease was revoked")
    sh.fails(NOT_FOUND, "get", "k")


@test
def names_who_was_faster_and_respects_permissions(story):
    sh = start(story)
    sh.ok("put", "logs/2", "old")
    folders.enable_users(sh)
    key, other = "teams/shop/k", "phalanx -user root:r >/dev/null"
    for change, says in (f"put {key} 1", "created"), (f"put {key} 2", "changed"), (f"delete {key}", "deleted"):
        sh.loses_nothing(PRECONDITION, key, f"{MINE}; {other} {change}", "-user", "shop:s",
                         says=f"{says} meanwhile by root@127.0.0.1")
    compact = f"{other} put {key} 1; {other} put x 1; {other} put x 2; {other} compact 8"
    sh.loses_nothing(PRECONDITION, key, f"{MINE}; {compact}", "-user", "shop:s", says="its history is unavailable")
    sh.loses_nothing(ERROR, "logs/2", MINE, "-user", "mixed:m", says='write permission for the key "logs/2"')
    status, _, err = sh.edit("logs/2", "touch opened", "-user", "shop:s")
    expect(status == ERROR and "read permission" in err and not (story.directory / "opened").exists(), err)


@test
def a_session_outlasts_the_timeout_and_the_token(story):
    sh = start(story, AUTH_TOKEN_S=6)
    folders.enable_users(sh)
    token = sh("login", "shop", stdin=b"s\n")[1].decode().strip()
    sessions = [sh.start(f"teams/shop/{number}", f"sleep 9; {MINE}", "-timeout", "8s", **login)
                for number, login in enumerate(({"PHALANX_TOKEN": token}, {"PHALANX_USER": "shop:s"}))]
    for session in sessions:
        out, err = session.communicate(timeout=120)
        expect(session.returncode == OK and out.startswith("revision"), err)


@test
def settles_a_lost_response_or_says_that_it_cannot(story):
    server = story.server().start()
    relay = Relay(story, server.address, "Txn")
    sh = Editor(story, f"{relay.address},{server.address}")

    def lose_response(send, context):
        send()
        Shell(server.address).ok("put", "k", "later")
        context.abort(grpc.StatusCode.UNAVAILABLE, "lost")
    relay.interfere = lose_response
    expect(sh.saves("k", MINE, "-timeout", "60s") == "revision 2, created\n" and sh.ok("get", "k") == b"later")

    def lose_request(_send, context):
        Shell(server.address).ok("put", "k", "theirs")
        context.abort(grpc.StatusCode.UNAVAILABLE, "lost")
    relay.interfere = lose_request
    sh.loses_nothing(PRECONDITION, "k", MINE, "-timeout", "60s", says="changed meanwhile")

    def lose_all(_send, context):
        relay.interfere = lose_all
        context.abort(grpc.StatusCode.UNAVAILABLE, "lost")
    relay.interfere = lose_all
    sh.address = relay.address
    sh.loses_nothing(UNKNOWN, "k", MINE, "-timeout", "3s", says="check whether the key has your value")


PAUSE = f"{MINE}; touch opened; until [ -e resume ]; do sleep 0.1; done"


@test
def keeps_the_text_through_an_outage_and_signals(story):
    server = story.server().start()
    sh, opened = Editor(story, server.address), story.directory / "opened"

    def open_terminal(script, command="sh editor"):
        opened.unlink(missing_ok=True)
        (story.directory / "editor").write_text(script)
        terminal = Terminal(story, CLI, "edit", "k", "-addr", sh.address, "-timeout", "5m", EDITOR=command)
        terminal.wait_until(opened.exists, "the editor")
        return terminal

    for interrupt in lambda t: t.type("\x03"), lambda t: os.kill(t.process.pid, signal.SIGTERM):
        terminal = open_terminal(f'trap "echo closed; exit 1" INT TERM; {PAUSE}')
        interrupt(terminal)
        status, shown = terminal.finish()
        expect(status == ERROR and "closed" in shown and kept(shown).read_text() == "mine\n", status, shown)
    terminal = open_terminal(PAUSE)
    terminal.hang_up()
    expect(terminal.finish()[0] == ERROR and [path.read_text() for path in sh.tmp.glob("*/k")] == ["mine\n"] * 3)
    sh.fails(NOT_FOUND, "get", "k")

    for command in "sh editor", "LANG=C sh editor":
        terminal = open_terminal(f'trap "exit 0" INT; {PAUSE}', command)
        terminal.type("\x03")
        expect(terminal.finish()[0] == OK and sh.ok("get", "k") == b"mine", "an editor may use Ctrl-C as a key")
        sh.ok("delete", "k")

    terminal = open_terminal(PAUSE)
    opened.unlink()
    session = sh.start("k", PAUSE, "-timeout", "3s")
    wait_until(opened.exists, 20, "the second editor")
    server.kill()
    (story.directory / "resume").touch()
    err = session.communicate(timeout=120)[1]
    expect(session.returncode == UNAVAILABLE and kept(err).read_text() == "mine\n", err)
    terminal.wait_for("waiting for a server")
    terminal.type("\x03")
    status, shown = terminal.finish()
    expect(status == -signal.SIGINT and kept(shown).read_text() == "mine\n", status, shown)


if __name__ == "__main__":
    main()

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
                                   (b"a\n", "b", b"b"), (b"a", r"b\n\n", b"b\n"), (b"", r"b\n", b"b"), (b"a", "", b""),
                                   (b"a\r\nb", r"a\r\nc\r\n", b"a\r\nc"), (b"\0\xff", r"\0\376", b"\0\xfe"),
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
    expect(json.loads(sh.saves("k", "true", "-o", "json")) == {"changed": False, "revision": 2})
    for script, says in ("false", "exited with status 1"), ("no-such-editor", "status 127"):
        status, _, err = sh.edit("k", script)
        expect(status == ERROR and says in err and not list(sh.tmp.iterdir()), err)
    expect(sh.edit("k", 'rm "$1"')[0] == ERROR)
    sh.loses_nothing(ERROR, "k", f"{MINE}; false", says="exited with status 1")
    sh.loses_nothing(ERROR, "k", f"{MINE}; kill -9 $$", says="Killed")
    sh.loses_nothing(ERROR, "k", 'head -c 2000000 /dev/zero >"$1"', says="too large", text=bytes(2000000))
    expect(sh.json("put", "other", "1") == {"revision": 3})


@test
def keeps_json_valid(story):
    sh = start(story)
    sh.ok("put", "app/settings", '{"a": 1}')
    draft = sh.loses_nothing(ERROR, "app/settings", r"""printf '{\n"a": 2,\n}' >"$1" """, text=b'{\n"a": 2,\n}',
                             says="no longer valid JSON, in line 3")
    expect(draft.name == "settings.json" and sh.ok("get", "app/settings") == b'{"a": 1}')
    draft.write_text('{"a": 2}\n')
    sh.saves("app/settings", "false", VISUAL=f"cp {draft}")  # as docs/cli.md advises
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
    expect(sh.saves("k", MINE, "-timeout", "60s") == "revision 2\n" and sh.ok("get", "k") == b"later")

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

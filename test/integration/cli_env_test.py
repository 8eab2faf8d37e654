#!/usr/bin/env python3
"""`phalanx env` starts a program with keys as its variables."""

import shlex
import subprocess

from support import expect, main, test
from support.mirrors import write
from support.shell import ERROR, NOT_FOUND, UNAVAILABLE, USAGE, Shell
from support.story import CLI
from support.team import Team
from support.threads import Threads

STARTED = ("--", "echo", "started")


def variables_of(out):
    return dict(entry.split(b"=", 1) for entry in out.split(b"\0")[:-1])


@test
def later_folders_win_and_values_arrive_exactly(story):
    sh = Shell(story.server().start().address)
    odd = b" $(reboot) 'a'\n\"b\" = \xff\n"
    write(sh, "put base/PORT 80", "put base/COLOR blue", "put prod/PORT 443", "put prod/EMPTY ''", "put prod/db/HOST a",
          "put prod-eu/REGION eu", "put keys/TOKEN t", "put keys/OTHER o")
    sh.ok("put", "prod/ODD", "-", stdin=odd)
    got = variables_of(sh.ok("env", "base", "prod/", "keys/TOKEN", "--", "env", "-0"))
    expect([got.get(name) for name in (b"PORT", b"COLOR", b"EMPTY", b"ODD", b"TOKEN")]
           == [b"443", b"blue", b"", odd, b"t"])
    expect(not {b"HOST", b"db/HOST", b"REGION", b"OTHER"} & set(got) and b"PATH" in got, got)
    expect(sh.ok("env", "prod", "base", "--", "printenv", "PORT") == b"80\n")

    sh.ok("put", "prod/app.json", "{}")
    status, out, err = sh("env", "prod", "--", "printenv", "PORT")
    expect((status, out) == (0, b"443\n") and b"left out 1 key" in err and b"prod/app.json" in err, err)


@test
def a_value_of_one_line_loses_its_line_ending(story):
    sh = Shell(story.server().start().address)
    cases = {b"tulip42\n": b"tulip42", b"tulip42\r\n": b"tulip42", b"\xef\xbb\xbftulip42\r\n": b"tulip42", b"\n": b"",
             b"space \n": b"space ", b"two\nlines\n": b"two\nlines\n", b"blank\n\n": b"blank\n\n"}
    for number, stored in enumerate(cases):
        sh.ok("put", f"app/V{number}", "-", stdin=stored)
    got = variables_of(sh.ok("env", "app", "--", "env", "-0"))
    expect([got[b"V%d" % number] for number in range(len(cases))] == list(cases.values()), got)


@test
def the_program_takes_the_place_of_the_cli(story):
    sh = Shell(story.server().start().address)
    sh.ok("put", "app/A", "1")
    expect(sh("env", "app", "--", "sh", "-c", "cat; exit 42", stdin=b"in") == (42, b"in", b""))
    report = ["sh", "-c", "echo $PPID; grep -E '^Sig(Blk|Ign)' /proc/self/status; ls /proc/self/fd; ulimit -n"]
    expect(subprocess.check_output([CLI, "env", "-addr", sh.address, "app", "--", *report])
           == subprocess.check_output(report), "the same parent, signals, descriptors and limits")
    sh.fails(127, "env", "app", "--", "no-such-program", says=["no-such-program"])
    sh.fails(126, "env", "app", "--", "/dev/null")


@test
def nothing_starts_without_all_variables(story):
    server = story.server().start()
    sh = Shell(server.address)
    write(sh, "put app/A 1", "put files/app.json {}", "put nested/a/B 1")
    sh.ok("put", "zero/Z", "-", stdin=b"a\0b")
    sh.ok("put", "large/L", "-", stdin=b"x" * (128 * 1024 - 2))
    for status, path, says in ((NOT_FOUND, "typo", "no key"), (NOT_FOUND, "files", "no key"),
                               (NOT_FOUND, "nested", "no key"), (ERROR, "zero", "zero byte"),
                               (ERROR, "large", "128 KiB"), (USAGE, "", "empty")):
        expect(sh.fails(status, "env", path, "app", *STARTED, says=[says]) == b"", path)
    sh.ok("put", "large/L", "-", stdin=b"x" * (128 * 1024 - 3))
    expect(sh.ok("env", "large", *STARTED) == b"started\n")
    for words in ("app", "echo"), ("app", "app", "--"), ("--", "echo", "started"):
        sh.fails(USAGE, "env", *words, says=["then --"])
    server.kill()
    expect(sh.fails(UNAVAILABLE, "env", "-timeout", "1s", "app", *STARTED) == b"")


@test
def a_key_that_controls_the_host_must_be_named(story):
    sh = Shell(story.server().start().address)
    for name in ("LD_PRELOAD", "LD_AUDIT", "PATH", "BASH_ENV", "ENV", "IFS", "PYTHONPATH", "NODE_OPTIONS", "PERL5OPT",
                 "JAVA_TOOL_OPTIONS", "_JAVA_OPTIONS", "GIT_SSH_COMMAND", "GCONV_PATH", "https_proxy", "PHALANX_ADDR",
                 "NPM_config_node_options", "Https_Proxy"):
        write(sh, f"put {name}-app/A 1", f"put {name}-app/{name} /tmp/theirs")
        expect(sh.fails(ERROR, "env", f"{name}-app", *STARTED, says=[f"{name}-app/{name}"]) == b"", name)
    for paths in ("PATH-app", "PATH-app/PATH"), ("PATH-app/PATH", "PATH-app"):
        expect(sh.ok("env", *paths, "--", "/usr/bin/printenv", "PATH") == b"/tmp/theirs\n")

    innocent = ("LDAP_URL", "DB_PATH", "PYTHON_VERSION", "PYTHONUNBUFFERED", "NODE_ENV", "GIT_SHA", "HOME_PAGE", "ENV",
                "LD_SDK_KEY", "NPM_TOKEN", "Payment_Proxy")
    write(sh, *(f"put app/{name} production" for name in innocent))
    expect(sh.ok("env", "app", "--", "printenv", *innocent) == b"production\n" * len(innocent))


@test
def one_command_accepts_all_keys_that_control_the_host(story):
    sh = Shell(story.server().start().address)
    write(sh, "put base/JAVA_OPTS old", "put base/PYTHONPATH /lib", "put prod/JAVA_OPTS new",
          "put prod/NODE_OPTIONS -a")
    status, out, err = sh("env", "base", "prod", "--", "sh", "-c", "echo $JAVA_OPTS $PYTHONPATH $NODE_OPTIONS")
    expect((status, out) == (ERROR, b"") and b"base/JAVA_OPTS" not in err, err)
    expect(sh.ok(*shlex.split(err.decode().partition(": phalanx ")[2])) == b"new /lib -a\n", err)


class Rewriter(Threads):
    def __init__(self, story, sh):
        super().__init__(story, [0])
        self.sh = sh

    def work(self, _number, chance):
        while not self.is_stopping:
            number = chance.randrange(10**9)
            write(self.sh, *(f"put f{folder}/V{folder} {number}" for folder in range(30)))


@test
def all_folders_are_of_one_revision(story):
    sh = Shell(story.server().start().address)
    write(sh, *(f"put f{folder}/V{folder} 0" for folder in range(30)))
    folders, names = ([f"{letter}{number}" for number in range(30)] for letter in "fV")
    writer, seen = Rewriter(story, sh), set()
    story.at_end(writer.stop)
    writer.start()
    while len(seen) < 10:
        values = set(sh.ok("env", *folders, "--", "printenv", *names).split())
        expect(len(values) == 1 and not writer.errors, values, writer.errors)
        seen |= values


@test
def the_program_does_not_get_the_secrets_of_a_context(story):
    team = Team(story)
    write(team.root, "put app/A 1", "put other/B 2")
    app = team.invite("app", "-read", "app")
    got = app.ok("env", "app", "--", "env", "-0")
    expect(variables_of(got)[b"A"] == b"1" and b"PRIVATE KEY" not in got, got)
    expect(app.fails(ERROR, "env", "app", "other", *STARTED, says=["permission"]) == b"")


if __name__ == "__main__":
    main()

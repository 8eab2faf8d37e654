#!/usr/bin/env python3
"""Files of variables lead in and out: `push FILE`, `export -o env`, and contexts. The unit test has the syntax."""

import json
import os
import shutil
import string
import subprocess

from support import expect, main, test
from support.background import Background
from support.shell import ERROR, NOT_FOUND, OK, PRECONDITION, USAGE, Shell
from support.story import CLI, Skip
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

PEM = "-----BEGIN KEY-----\nAAAA==\n-----END KEY-----\n"
# Each character in each place, apart from those that no spelling can hold there.
AWKWARD = {f"V{number}": value for number, value in enumerate(
    [PEM, "it's\n# two", "`touch x` $(touch x)", "a;touch x", "é", "C:\\dir", "/bin:~/bin", '{"a": "b\\n"}',
     '{\n"a": 1\n}', '["a","b"]', "rock'n'roll", "pa$!", "~1", "a;b=1",
     *(form.format(c) for c in string.punctuation.replace("\\", " \t") for form in ("{}", "{}a", "a{}", "a{}b"))])}


def start(story):
    return Shell(story.server().start().address), story.directory / ".env"


def stored(sh, folder):
    return {item["key"].removeprefix(f"{folder}/"): item["value"] for item in sh.json("export", folder)["items"]}


def exported(sh, values, form):
    sh.ok("import", stdin=json.dumps({"items": [{"key": f"shop/{name}", "value": value}
                                                for name, value in values.items()]}).encode())
    return sh.ok("export", "shop", "-o", form)


def run_advice(story, command):
    done = subprocess.run(["sh", "-c", command], cwd=story.directory, capture_output=True, check=False,
                          env={"PATH": f"{os.path.dirname(CLI)}:{os.environ['PATH']}", "HOME": str(story.directory)})
    expect(done.returncode == OK, command, done)
    return done.stdout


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
def all_lines_that_node_or_a_shell_reads_otherwise_are_listed(story):
    sh, file = start(story)
    file.write_text("SECRET=tulip#42\nNAME=My Shop\nspring.datasource.url=tulip\nNOW=$(tulip)\nURL=db?a=1&b=2\n")
    status, _, err = sh("push", str(file), "shop")
    listed = [number for number in range(1, 6) if b"line %d: " % number in err]
    expect((status, listed) == (ERROR, [1, 3, 4]) and b"tulip" not in err and b"-as-is" in err, err)
    expect(err.count(b"push its JSON") == 1, err)
    sh.fails(NOT_FOUND, "export", "shop")
    file.write_text("SECRET='tulip#42'\nNAME=My Shop\nspring_datasource_url=tulip\nNOW='$(tulip)'\nURL=db?a=1&b=2\n")
    sh.ok("push", str(file), "shop")
    expect(stored(sh, "shop")["SECRET"] == "tulip#42")
    expect(b"-as-is" not in sh("push", "-", "shop", stdin=b"A=a#b\nB=$b\n")[2], "the flag would not help")


@test
def a_line_is_doubtful_only_if_its_author_may_have_meant_a_shell(story):
    sh, _ = start(story)
    values = {"CORS_ORIGINS": '["http://localhost:3000","https://shop.example"]', "NAME": "Ann's shop",
              "JAVA_FLAGS": '-Xmx1g -Dx="y z"', "DIR": r"C:\shop\data", "DB": "Server=db;Database=shop"}
    sh.ok("push", "-", "shop", stdin="".join(f"{name}={value}\n" for name, value in values.items()).encode())
    sh.ok("push", "-", "copy", stdin=sh.ok("export", "shop", "-o", "env"))
    expect(stored(sh, "shop") == stored(sh, "copy") == values)
    sh.fails(ERROR, "push", "-", "shop", stdin=rb"NAME=My\ Shop", says=["line 1: a shell removes", "JSON"])


@test
def flat_json_becomes_the_same_keys_however_it_was_saved(story):
    sh, _ = start(story)
    values = VALUES | AWKWARD | {"NO_SPELLING": "it's \"${A}\" `b`\r\n\\", "SMILE": "\U0001f600"}
    file = story.directory / "secrets.JSON"
    file.write_text(json.dumps(values))
    expect(sh.json("push", str(file), "shop")["revision"] == 2 and stored(sh, "shop") == values)
    windows = (json.dumps(values, indent="\t", ensure_ascii=False) + "\n").replace("\n", "\r\n")
    for content in windows.encode(), windows.encode("utf-8-sig"), windows.encode("utf-16"):
        file.write_bytes(content)
        expect(sh.ok("push", str(file), "shop") == sh.ok("push", "-", "shop", stdin=content) == b"no changes\n")
    sh.ok("push", "-", "shop", "-delete", stdin=b'{"PORT": 80, "VERSION": 1.10, "DEBUG": true}')
    expect(stored(sh, "shop") == {"PORT": "80", "VERSION": "1.10", "DEBUG": "true"})


@test
def refused_json_changes_nothing_and_shows_nothing_of_the_file(story):
    sh, _ = start(story)
    sh.ok("put", "shop/A", "1")
    for text in b'{"A": "tulip", "B": tulip}', b'{"A": "tulip", "A": "rose"}', b'{"A": "tulip", "data": {"B": "1"}}':
        status, out, err = sh("push", "-", "shop", "-delete", "-as-is", stdin=text)
        expect((status, out) == (ERROR, b"") and b"line 1: field 2: " in err and b"tulip" not in err, text, err)
    sh.fails(ERROR, "push", "-", "shop", "-delete", stdin=b"{}", says=["sets no variable"])
    sh.fails(ERROR, "push", "-", "shop", stdin=b'{"db-password": "1"}', says=["hyphen", "-as-is"])
    expect(stored(sh, "shop") == {"A": "1"})
    sh.ok("push", "-", "shop", "-as-is", stdin=b'{"db-password": "1"}')
    expect(stored(sh, "shop") == {"A": "1", "db-password": "1"})


@test
def a_programs_own_json_file_stays_one_key(story):
    sh, _ = start(story)
    file = story.directory / "conf/app.json"
    file.parent.mkdir()
    file.write_text('{"A": "1"}')
    sh.ok("push", str(file.parent), "conf")
    expect(stored(sh, "conf") == {"app.json": '{"A": "1"}'})
    for text, cause in (('{"log": {"level": 1}}', b"JSON"), ("[1]", b"JSON"), ("A=1", b"JSON"),
                        ('{"A": "1"}', b"has this file as one key")):
        file.write_text(text)
        status, _, err = sh("push", str(file), "conf", "-delete", "-addr", sh.address)
        expect(status == ERROR and cause in err, err)
        run_advice(story, err.decode().split("`")[-2])
        expect(stored(sh, "conf") == {"app.json": text})
    sh.ok("push", str(file), "other")
    expect(stored(sh, "other") == {"A": "1"})
    sh.ok("push", str(file.rename(file.with_name("env.json"))), "shop")
    expect(stored(sh, "shop") == {"A": "1"})


@test
def exports_and_contexts_of_3_1_still_load(story):
    sh, _ = start(story)
    sh.ok("push", "-", "usual", stdin=rb"""PEM="-----BEGIN KEY-----\nAAAA==\n-----END KEY-----\n"
JSON="{\r\n\"a\": \"b\\n\"}"
MIXED="it's \"a\" b"
DIR=C:\dir\
# No quotes can hold the value of PRICE, so it is set in steps.
PRICE='$'
PRICE="it's ${PRICE}5"
""")
    expect(stored(sh, "usual") == {"PEM": PEM, "JSON": '{\r\n"a": "b\\n"}', "MIXED": 'it\'s "a" b', "DIR": "C:\\dir\\",
                                   "PRICE": "it's $5"})
    doubtful = b'''NOTE="Don't forget `touch x`"\nSAY=it's "a"\na.b=1\n'''
    expect(sh("push", "-", "rare", stdin=doubtful)[0] == ERROR)
    sh.ok("push", "-", "rare", "-as-is", stdin=doubtful)
    expect(stored(sh, "rare") == {"NOTE": "Don't forget `touch x`", "SAY": 'it\'s "a"', "a.b": "1"})

    team, guest = Team(story), Person(story.directory / "guest")
    team.root.ok("user", "add", "bob:it's `$5\"")
    invitation = team.root.ok("invite", "ann", "-read", "a")
    expect(all(line.startswith(b"PHALANX_") for line in invitation.splitlines()), "Docker needs one line for each")
    steps = b"PHALANX_USER='$'\nPHALANX_USER=\"bob:it's `${PHALANX_USER}5\"\nPHALANX_USER=${PHALANX_USER}\"\n"
    guest.ok("context", "save", "new", stdin=invitation + steps)
    (story.directory / "guest/phalanx/contexts/old").write_bytes(invitation + steps)
    for name in "old", "new":
        expect(guest.json("whoami", "-context", name)["user"] == "bob")
    guest.fails(ERROR, "context", "save", "broken", "-addr", sh.address, "-user", "bob:it's\n$5", says=["PHALANX_USER"])


@test
def only_a_file_that_is_named_like_one_is_read_as_variables(story):
    sh, _ = start(story)
    sh.ok("put", "config/Caddyfile", "kept")
    for name in "app.conf", "Makefile", "envoy.ini", "inventory", "my app.properties":
        file = story.directory / "env" / name
        file.parent.mkdir(exist_ok=True)
        file.write_text("color = blue\n")
        sh.fails(ERROR, "push", str(file), "config/", "-delete", says=["not named like a .env file"])
    expect(stored(sh, "config") == {"Caddyfile": "kept"})
    for advice in sh("push", str(file), "config", "-addr", sh.address)[2].decode().split("`")[1::2]:
        run_advice(story, advice)
    expect(stored(sh, "config") == {"Caddyfile": "kept", "my app.properties": "color = blue\n", "color": "blue"})

    for name in ".env.local", "prod.env", "PROD.ENV", "env", "env-prod.txt", "environment", ".envrc", "dotenv":
        (story.directory / name.upper()).mkdir(exist_ok=True)
        (story.directory / name.upper() / name).write_text("A=1\n")
        sh.ok("push", str(story.directory / name.upper() / name), "shop")
    for script in "phalanx push /dev/stdin shop -addr $0 <env/app.conf", "phalanx push <(echo A=2) shop -addr $0":
        run_advice(story, f"bash -c '{script}' {sh.address}")
    expect(stored(sh, "shop") == {"A": "2", "color": "blue"})


@test
def push_names_the_keys_that_env_will_refuse(story):
    sh, file = start(story)
    file.write_text("NODE_OPTIONS=--no-warnings\nNODE_ENV=production\nJAVA_OPTS=-Xmx1g\n")
    status, _, err = sh("push", str(file), "shop", "-addr", sh.address)
    expect(status == OK and b"warning" in err and b"NODE_ENV" not in err, err)
    command = err.decode().rpartition(": ")[2].replace("CMD", "printenv NODE_OPTIONS JAVA_OPTS")
    expect(run_advice(story, command) == b"--no-warnings\n-Xmx1g\n")
    sh.ok("push", str(file), "shop", "-check")
    expect(b"shop/LARGE" in sh("push", "-", "shop", stdin=b"LARGE=" + b"x" * 2**17)[2])


@test
def too_many_variables_are_refused_while_they_are_read(story):
    sh, _ = start(story)
    sh.fails(ERROR, "push", "-", "shop", stdin=b"A=1\n" * 1_000_001, says=["line 1000001: ", "1,000,000"])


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
    for text in FILE, "A=1\n", json.dumps(VALUES), json.dumps(VALUES, indent="\t"):
        sh.fails(ERROR, "import", stdin=text.encode(), says=["`phalanx push FILE PREFIX`"])
    expect(sh.ok("import", stdin=b"A=1\tvalue\n") == b"1 keys\n")
    expect(sh.ok("import", stdin=b'{"key": "A", "value": "1"}') == b"1 keys\n")


@test
def an_export_is_read_back_exactly(story):
    sh, _ = start(story)
    values = VALUES | AWKWARD
    sh.ok("push", "-", "copy", stdin=exported(sh, values, "env"))
    expect(stored(sh, "copy") == values)
    revision = sh.json("put", "shop/NAME", "echoed\n")["revision"]
    expect(sh.ok("export", "shop/NAME", "-o", "env") == b"NAME=echoed\n", "as `env` gives it to a program")
    expect(sh.ok("export", "shop/NAME", "-o", "env", "-rev", str(revision - 1)) == b"NAME='My Shop'\n")


@test
def a_shell_reads_an_export_exactly_and_runs_nothing(story):
    sh, file = start(story)
    file.write_bytes(exported(sh, AWKWARD, "env"))
    for shell in "sh", "bash":
        out = run_advice(story, f"{shell} -ac '. ./.env; env -0'").decode()
        expect(AWKWARD.items() <= dict(entry.split("=", 1) for entry in out.split("\0")[:-1]).items(), shell, out)
    expect(not (story.directory / "x").exists())
    refused = {"NOTE": "Don't forget `touch x`", "PRICE": "it's $5", "CRLF": "a\r\nb", "DIR": "C:\\", "TEXT": "${A}"}
    for name, value in refused.items():
        sh.ok("put", f"shop/{name}", "-", stdin=value.encode())
    expect(sh.fails(ERROR, "export", "shop", "-o", "env", says=[f"shop/{name}" for name in refused]) == b"")


@test
def node_reads_an_export_exactly(story):
    program = "console.log(JSON.stringify(util.parseEnv(fs.readFileSync(0, 'utf8'))))"
    if not shutil.which("node") or subprocess.run(["node", "-e", "util.parseEnv('')"], check=False).returncode != 0:
        raise Skip("it needs a Node.js that reads .env files")
    sh, _ = start(story)
    read = json.loads(subprocess.check_output(["node", "-e", program], input=exported(sh, AWKWARD, "env")))
    expect(read == AWKWARD, read.items() ^ AWKWARD.items())


@test
def docker_gets_values_without_quotes(story):
    sh, _ = start(story)
    values = {"A": "My Shop", "B": " it's `$5` \"a\" #\\", "C": ""}
    expect(exported(sh, values, "docker").decode() == "".join(f"{name}={value}\n" for name, value in values.items()))
    sh.ok("put", "shop/KEY", "-", stdin=PEM.encode())
    expect(sh.fails(ERROR, "export", "shop", "-o", "docker", says=["shop/KEY", "one line"]) == b"")
    sh.fails(USAGE, "get", "shop/A", "-o", "docker", says=["text or json"])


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
    for key in "shop/A", "shop/eu/B", "shop/a-b", "shop/a.b":
        sh.ok("put", key, "1")
    status, out, err = sh("export", "shop", "-o", "env")
    expect((status, out) == (OK, b"A=1\n") and b"left out 3" in err, out, err)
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

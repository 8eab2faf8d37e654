#!/usr/bin/env python3
"""etcdctl's spellings, flags after unset variables, the help's order, and named contexts."""

import json
import re
import shlex

from support import expect, main, test
from support.shell import NOT_FOUND, OK, USAGE, Shell, run


@test
def takes_etcdctls_spellings(story):
    server = story.server().start()
    sh = Shell(server.address)
    for key in ("a/1", "a/2", "b"):
        sh.ok("put", key, "value")
    listed = sh.ok("scan", "-prefix", "a/")
    expect(listed.count(b"\n") == 2, listed)
    for words in (("scan", "a/", "--prefix"), ("get", "a/", "--prefix"), ("get", "--prefix", "a/"),
                  ("scan", "a/", "--prefix", "--consistency=s")):
        expect(sh.ok(*words) == listed, words)
    status, out, _ = run(f"--endpoints=http://{server.address}", "member", "list", "-w", "json")
    expect(status == OK and json.loads(out)["members"][0]["name"] == "node-1", out)
    expect(b"healthy" in sh.ok("endpoint", "health"))
    sh.ok("del", "a/", "--prefix")
    expect(sh.ok("scan", "-keys-only") == b"b\n")


@test
def never_takes_a_flag_for_a_value(story):
    sh = Shell(story.server().start().address)
    for words in (("export", "-prefix", "-hex"), ("scan", "-prefix", "--keys-only"),
                  ("export", "-prefix", "-o=json"), ("get", "k", "-user", "-w", "json"),
                  ("watch", "k", "-exec", "-prefix"), ("snapshot", "restore", "f", "-data-dir", "-help")):
        sh.fails(USAGE, *words, says=["needs a value"])
    sh.ok("put", "--", "-hex", "value")
    expect(sh.ok("export", "-prefix=-hex").startswith(b"-hex\tvalue"))


@test
def etcdctls_other_flags_are_refused_by_name(story):
    sh = Shell(story.server().start().address)
    for flag in "--count-only", "--print-value-only", "--sort-by=KEY":
        for words in ("get", "app/", "--prefix", flag), ("get", "--prefix", flag, "app/"), ("scan", "-prefix", flag):
            sh.fails(USAGE, *words, says=[f"{flag.split('=')[0]}: unknown flag; etcdctl has it"])
    sh.fails(USAGE, "get", "app/", "--prefix", "--keys-olny", says=["--keys-olny: unknown flag"])
    sh.ok("put", "--", "--odd", "value")
    expect(sh.ok("scan", "-prefix", "--odd") == b"--odd\tvalue\n")


@test
def the_advice_for_a_listing_lists_only_that_folder(story):
    sh = Shell(story.server().start().address)
    sh.ok("import", stdin=b"config/a\t1\nsecrets/db\tpassword\n")
    for words in ("list", "config"), ("keys", "conf*"), ("keys", "config/*"), ("kv", "list", "config/"):
        advice = re.search(r"did you mean `phalanx (.*)`", sh(*words)[2].decode())[1]
        expect(sh.ok(*advice.split()) == b"config/a\n", words, advice)


@test
def a_refused_export_fails_the_import_behind_it(story):
    sh = Shell(story.server().start().address)
    for words in (("backup", "export", "file:///none", "-time", "soon"), ("export", "a", "extra")):
        status, out, _ = sh(*words, "-o", "json")
        expect(status == USAGE and sh("import", stdin=out)[0] != OK, words, out)


@test
def the_help_has_sections_examples_and_own_flags_first(story):
    sh = Shell("127.0.0.1:1")
    listing = sh.ok("help", "all").decode()
    expect(re.findall(r"(?m)^(\w[\w ,]+):$", listing)[:2] == ["Keys", "Past changes"], listing)
    for command, arguments in re.findall(r"(?m)^  ([a-z-]+(?: [a-z-]+)?) (\S*)", listing):
        example = re.search(r"(?m)^Example: phalanx (.*)$", sh.ok("help", *command.split()).decode())[1]
        expect(example != command or arguments[:1] in ("", "["), command, "has no example")
        words = shlex.split(re.split(" > | -- ", example)[0])
        expect(sh.ok(*words, "-help").startswith(f"phalanx {command}".encode()), example)
    text = sh.ok("help", "put").decode()
    expect(text.index("  -ttl") < text.index("  -addr"), text)


@test
def the_help_begins_short_and_its_groups_have_every_command(_story):
    sh = Shell("127.0.0.1:1")

    def commands(*topic):
        return re.findall(r"(?m)^  ([a-z-]+(?: [a-z-]+)?) ", sh.ok("help", *topic).decode())

    groups = re.findall(r"\w+", sh.ok("help").decode().split("of one group:")[1].split("\n\n")[0])
    expect(len(commands()) <= 16 and {"put", "log", "invite"} <= set(commands()), commands())
    expect([command for group in groups for command in commands(group)] == commands("all"), groups)
    offered = {field.split("\t")[0] for field in sh.ok("__complete", "fish", "phalanx", "").decode().split("\0")[1:-1]}
    expect({command.split()[0] for command in commands("all")} == offered, offered)


@test
def contexts_keep_addresses_and_credentials(story):
    first, second = (story.server().start() for _ in range(2))
    first.put("where", "first")
    second.put("where", "second")
    sh = Shell(first.address)
    sh.ok("user", "add", "root", stdin=b"secret\n")
    sh.ok("user", "grant", "root", "root")
    sh.ok("auth", "enable")

    def call(*words, **environment):
        return run(*words, HOME=str(story.directory), XDG_CONFIG_HOME="", **environment)[:2]

    expect(call("context", "save", "one", "-addr", first.address, "-user", "root:secret") == (OK, b""))
    expect(call("context", "save", "two", PHALANX_ADDR=second.address) == (OK, b""))
    saved = story.directory / ".config/phalanx/contexts/one"
    expect(saved.stat().st_mode & 0o077 == 0)
    expect(call("get", "where", "-context", "one", PHALANX_ADDR=second.address) == (OK, b"first"))
    expect(call("context", "use", "one")[0] == OK and call("context", "list")[1] == b"* one\n  two\n")
    expect(call("get", "where") == (OK, b"first"))
    expect(call("get", "where", PHALANX_CONTEXT="two") == (OK, b"second"))
    for name, value, listed in (("PHALANX_ADDR", second.address, b"  one\n  two\n"),
                                ("PHALANX_CONTEXT", "two", b"  one\n* two\n")):
        for words, printed in (["list"], listed), (["use", "one"], b""):
            status, out, err = run("context", *words, HOME=str(story.directory), XDG_CONFIG_HOME="", **{name: value})
            expect((status, out) == (OK, printed) and f"{name}={value}".encode() in err, words, out, err)
    expect(call("get", "where", "-addr", first.address)[0] != OK, "the password went elsewhere")
    saved.write_text("\ufeff# edited\r\n" + saved.read_text().replace("\n", "\r\n"))
    expect(call("get", "where") == (OK, b"first"))
    saved.write_text(saved.read_text() + "PHALANX_TLS_CAA=ca.pem")
    expect(call("get", "where")[0] == USAGE, "a misspelled protection was ignored")
    expect(call("context", "save", "two", "-addr", second.address, CLUSTER_KEY="ab" * 32)[0] == OK)
    expect("PHALANX_CLUSTER_KEY=abab" in saved.with_name("two").read_text(), "the key was dropped")
    expect(call("context", "use", "three")[0] == NOT_FOUND)
    expect(call("context", "save", "../x")[0] == USAGE)
    expect(call("context", "delete", "one")[0] == OK and call("context", "list")[1] == b"  two\n")


if __name__ == "__main__":
    main()

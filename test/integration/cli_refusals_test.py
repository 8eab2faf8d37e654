#!/usr/bin/env python3
"""Commands refuse what is usually a mistake, and accept the same when it is meant."""

from support import expect, folders, main, test
from support.mirrors import files_in
from support.shell import ERROR, OK, USAGE, Shell, run
from support.story import CLI
from support.terminal import Terminal


@test
def an_empty_prefix_deletes_all_keys_only_with_the_flag(story):
    sh = Shell(story.server().start().address)
    for words in (("delete", "-prefix", ""), ("del", "", "--prefix", "-yes"), ("delete", "-hex", "-prefix", ""),
                  ("txn", "then", 'del "" --prefix'), ("txn", "then", "delete '' --from-key"),
                  ("txn", "version(a) = 0", "else", "delete '' -prefix")):
        folders.fill(sh, [b"a", b"b/c"])
        sh.fails(USAGE, *words, says=["the prefix is empty", "-all"])
        expect(sh.ok("ls") == b"a\nb/\n", words)
        expect(sh(*words, "-all")[2] == b"" and sh.ok("ls") == b"", words)
    folders.fill(sh, [b"a", b"b/c"])
    sh.fails(USAGE, "txn", stdin=b'\ndel "" --prefix\n\n', says=["-all"])
    sh.fails(USAGE, "delete", "a", "-all", says=["-all needs -prefix"])
    sh.ok("delete", "-prefix", "", "-dry-run")
    sh.ok("txn", "then", "get '' --prefix", "delete b --from-key")
    expect(sh.ok("ls") == b"a\n")


@test
def an_empty_prefix_grants_or_mirrors_all_keys_only_with_the_flag(story):
    sh, out = Shell(story.server().start().address), story.directory / "out"
    sh.ok("role", "add", "r")
    for words in ("grant", "r", "read", "", "-prefix"), ("grant-permission", "r", "read", "", "z"):
        sh.fails(USAGE, "role", *words, says=["-all"])
    expect(sh.ok("role", "show", "r") == b"")
    sh.ok("role", "grant", "r", "read", "", "-prefix", "-all")
    expect(sh.ok("role", "show", "r") == b"read\tall keys\n")
    sh.ok("role", "revoke", "r", "", "-prefix")

    folders.fill(sh, [b"/a", b"b/c"])
    sh.fails(USAGE, "mirror", "", str(out), "-once", says=["-all"])
    expect(not out.exists())
    sh.ok("mirror", "", str(out), "-once", "-all")
    expect(files_in(out) == {"a": "value", "b/c": "value"})


@test
def an_empty_argument_changes_no_read_rule(story):
    sh = Shell(story.server().start().address)
    expect(sh("reads", "set", "config/", "leader")[0] == OK)
    rules = sh.ok("reads")
    sh.fails(USAGE, "reads", "set", "config/", "", says=["MODE is empty", "reads remove"])
    sh.fails(USAGE, "reads", "set", "", "everywhere", says=["PREFIX is empty"])
    expect(sh.ok("reads") == rules and b"config/" in rules, rules)
    expect(sh("reads", "set", "everywhere")[:2] == (OK, b"all other keys: everywhere\n"))


@test
def a_mirror_says_that_its_prefix_is_a_key(story):
    sh, out = Shell(story.server().start().address), story.directory / "out"
    folders.fill(sh, [b"c/app.conf", b"c/web", b"c/web/a"])
    status, _, err = sh("mirror", "c/app.conf", str(out), "-once")
    expect(status == OK and b"skipped the key c/app.conf: PREFIX must be a folder" in err, status, err)
    for prefix in "c/missing", "c/web":
        expect(sh("mirror", prefix, str(out), "-once") == (OK, b"", b""), prefix)
    expect(files_in(out) == {"a": "value"})


@test
def a_terminal_is_asked_before_a_prefix_deletes_other_folders(story):
    sh = Shell(story.server().start().address)
    keys = [b"job-1", b"job-2", b"shop/prod", b"shop/prod-eu/a", b"shop/prod.bak", b"shop/prod/a", b"web", b"web/a"]

    def delete(*words, typed=""):
        """The exit status, the screen, and the deleted keys."""
        folders.fill(sh, keys)
        terminal = Terminal(story, CLI, "delete", "-prefix", *words, "-addr", sh.address)
        terminal.type(typed)
        return *terminal.finish(), sorted(set(keys) - set(folders.listed(sh, b"", "-R")))

    for typed in "\n", "n\n", "\x04":
        status, shown, deleted = delete("shop/prod", typed=typed)
        expect((status, deleted) == (ERROR, []) and "-yes" in shown, shown)
        expect('folder "shop/prod-eu/"' in shown and 'key "shop/prod.bak"' in shown, shown)
    expect(delete("shop/prod", typed="y\n")[2] == keys[2:6])
    for words, wanted in ((["shop/prod", "-yes"], keys[2:6]), (["shop/prod/"], keys[5:6]), (["job-"], keys[:2]),
                          (["web"], keys[6:])):
        status, shown, deleted = delete(*words)
        expect((status, deleted) == (OK, wanted) and "?" not in shown, words, shown)
    expect(sh.json("delete", "-prefix", "shop/prod")["deleted"] == 4, "a script is not asked")


@test
def put_asks_a_terminal_for_the_value_without_showing_it(story):
    sh = Shell(story.server().start().address)

    def put(first, second):
        terminal = Terminal(story, CLI, "put", "k", "-", "-addr", sh.address)
        terminal.wait_for('Value of "k": ')
        terminal.type(first)
        if second is not None:
            terminal.wait_for("Repeat the value")
            terminal.type(second)
        status, shown = terminal.finish()
        expect("secret" not in shown, shown)
        return status

    token = "secret " * 300
    expect(put(f"{token}\n", f"{token}\n") == OK)
    expect(put("secret\n", "secert\n") == put("\n", None) == put("secret\x03", None) == USAGE)
    expect(sh.ok("get", "k") == token.encode())
    sh.ok("put", "k", "-", stdin=b"piped\n")
    expect(sh.ok("get", "k") == b"piped\n")


@test
def a_misspelled_tls_variable_keeps_a_login_from_being_sent(story):
    sh = Shell(story.server().start().address)
    folders.enable_users(sh)
    status, _, err = run("put", "k", "v", "-addr", sh.address, PHALANX_USER="root:r", PHALANX_TLS_CA_FILE="ca.pem")
    expect(status == USAGE and b"PHALANX_TLS_CA_FILE is unknown" in err, status, err)
    done = run("put", "k", "v", "-addr", sh.address, PHALANX_USER="root:r", PHALANX_CACHE="1")
    expect(done == (OK, b"revision 2\n", b""), done)


@test
def a_request_beyond_the_message_limit_is_no_outage(story):
    sh = Shell(story.server().start().address)
    for megabytes in 3, 30:
        status, _, err = sh("txn", "-timeout", "10m", stdin=b"then\nput k " + b"v" * (megabytes << 20))
        expect(status == ERROR and b"large" in err, status, err)
    sh.ok("txn", "-timeout", "60s", stdin=b"then\nput k " + b"v" * (1 << 20))


@test
def an_error_shows_no_control_character_of_a_file_name(story):
    status, _, err = run("mirror", "c/", "/dev/null/größe\033[2J\n", "-once", "-addr", story.server().start().address)
    expect(status == ERROR and r"größe\x1b[2J\n".encode() in err and err.count(b"\n") == 1, err)


if __name__ == "__main__":
    main()

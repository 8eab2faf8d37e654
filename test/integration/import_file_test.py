#!/usr/bin/env python3
"""The import of a file stores what the file means, or refuses it and changes nothing."""
import json
import subprocess

import grpc

from support import expect, main, test
from support.bulk import MIB
from support.metered_link import MeteredLink
from support.relay import Relay
from support.shell import ERROR, NOT_FOUND, OK, USAGE, Shell
from support.story import CLI, wait_until


def new_shell(story, **settings):
    return Shell(story.server(**settings).start().address)


def drain(sh):
    keys = sh.ok("export")
    sh("delete", "-prefix", "", "-all")
    return keys


def grant(sh, ttl):
    return sh.json("lease", "grant", ttl)["lease"]


def expect_refused(sh, data, *says):
    sh.fails(ERROR, "import", stdin=data, says=[*says, "nothing was imported"])
    expect(sh.ok("export") == b"", data[:80])


# ---- Leases -------------------------------------------------------------------------------------

@test
def a_key_keeps_its_lease_and_the_remaining_ttl(story):
    source = new_shell(story)
    lease = grant(source, "1h")
    source.ok("put", "plain", "1\tlease=1 ttl=1")
    for key in "service/a", "service/b":
        source.ok("put", key, "up", "-lease", lease)
    wait_until(lambda: source.json("lease", "show", lease)["ttl"] < 3599, 30, "that the lease has aged")
    columns = [line.split(b"\t")[:2] for line in source.ok("export").splitlines()]
    expect(columns == [[b"plain", b"1\\tlease=1 ttl=1"], [b"service/a", b"up"], [b"service/b", b"up"]], columns)

    target = new_shell(story)
    for exporting, importing in ((), ()), (("-o", "json"), ()), (("-hex",), ("-hex",)):
        data = source.ok("export", *exporting)
        for _ in range(2):
            expect(target.ok("import", *importing, stdin=data) == b"3 keys\n")
        expect(3000 < target.json("lease", "show", lease)["ttl"] < 3599)
        target.ok("lease", "revoke", lease)
        expect(drain(target) == b"plain\t1\\tlease=1 ttl=1\n", data)


@test
def an_exported_lock_is_not_held_for_ever(story):
    source, target = new_shell(story), new_shell(story)
    data = source.ok("lock", "jobs", "-ttl", "3s", "--", CLI, "export")
    expect(target.ok("import", stdin=data) == b"1 keys\n", data)
    expect(target("lock", "jobs", "--", "true")[0] == OK)
    expect(target.ok("export") == b"")


@test
def a_key_whose_lease_has_ended_does_not_return(story):
    sh = new_shell(story)
    lease = grant(sh, "1h")
    sh.ok("put", "plain", "1")
    revision = sh.json("put", "service", "up", "-lease", lease)["revision"]
    sh.ok("lease", "revoke", lease)
    data = sh.ok("export", "-rev", str(revision))
    expect(b"skipped 1 keys whose lease had ended" in sh.ok("import", stdin=data))
    expect(drain(sh) == b"plain\t1\n")
    sh.ok("import", "-leased-keys", "permanent", stdin=data)
    expect(drain(sh) == b"plain\t1\nservice\tup\n")


@test
def a_lease_without_a_ttl_needs_a_decision(story):
    sh = new_shell(story)
    plain = {"key": "YQ==", "value": "MQ==", "lease": 0}
    for lease in 7587869753155676421, "7587869753155676421":
        data = json.dumps({"kvs": [plain, {"key": "am9icy8x", "lease": lease}]}).encode()
        expect_refused(sh, data, "import -source", "-leased-keys skip", "-leased-keys permanent")
        expect(sh.ok("import", "-leased-keys", "skip", stdin=data) == b"1 keys\nskipped 1 keys with a lease\n")
        expect(drain(sh) == b"a\t1\n")
        sh.ok("import", "-leased-keys", "permanent", stdin=data)
        expect(drain(sh) == b"a\t1\njobs/1\t\n")
    sh.ok("import", stdin=json.dumps({"kvs": [plain]}).encode())
    sh.ok("put", "service", "up", "-ttl", "1h")
    sh.fails(ERROR, "import", stdin=sh.ok("scan", "-o", "json"), says=["-leased-keys"])
    sh.fails(USAGE, "import", "-leased-keys", "some", says=["skip or permanent"])


# ---- Doubts -------------------------------------------------------------------------------------

@test
def values_that_all_look_like_base64_need_a_decision(story):
    sh = new_shell(story)
    data = b'[{"key":"shop/port","value":"ODA4MA=="}]'
    expect_refused(sh, data, "-base64-values", "-as-is")
    for flag, keys in ("-base64-values", b"shop/port\t8080\n"), ("-as-is", b"shop/port\tODA4MA==\n"):
        sh.ok("import", flag, stdin=data)
        expect(drain(sh) == keys, flag)
    for values in ["ODA4MA==", "db.example"], ["8080", "true", "prod", ""]:
        items = [{"key": f"k{number}", "value": value} for number, value in enumerate(values)]
        sh.ok("import", stdin=json.dumps(items).encode())
        expect(drain(sh).decode() == "".join("{key}\t{value}\n".format(**item) for item in items))


DOUBTS = {b"Key\tValue\na\t1\n": "header", b'"a"\t"1"\n': "quotes", b'a\t"say ""hi"""\n': "quotes",
          b"a\t1\t\n": "columns", b"# a\t1\n": "comment", b'{"key":"a",\t"value":"1"}\n': "JSON",
          b"b\t1\na \t1\n": "spaces", b"a\t1\n\xef\xbb\xbfb\t1\n": "byte order mark", b"a\tK\xf6ln\n": "UTF-8",
          b"Settings\t\nkey\tvalue\na\t1\n": "header", b"value\tkey\n1\ta\n": "header",
          b'[{"key": "a", "flags": 7, "value": ""}]': "flags",
          b'{"kvs":[{"key":"YQ==","value":"MQ=="}],"more":true,"count":2}': "more keys",
          b'{"kvs":[{"key":"YQ=="},{"key":"Yg=="}],"count":2}': "--keys-only"}


@test
def what_looks_like_a_mistake_is_refused_unless_it_was_exported(story):
    sh = new_shell(story)
    for data, cause in DOUBTS.items():
        expect_refused(sh, data, cause, "-as-is")
        sh.ok("import", "-as-is", stdin=data)
        exports = [sh.ok("export", "-o", "json"), drain(sh)]
        for exported in exports:
            expect(sh("import", stdin=exported)[0] == OK and drain(sh) == exports[1] != b"", exported)


@test
def an_export_is_never_taken_for_base64(story):
    sh = new_shell(story)
    sh.ok("import", stdin=b"a\tODA4MA==\n\\xff\tODA4MA==\n")
    data, keys = sh.ok("export", "-o", "json"), drain(sh)
    sh.ok("import", stdin=data)
    expect(drain(sh) == keys)


@test
def a_bad_last_line_changes_nothing(story):
    sh = new_shell(story)
    path = story.directory / "keys.tsv"
    path.write_bytes(b"".join(b"k%d\tv\n" % number for number in range(10_000)) + b"no tab\n")
    expect_refused(sh, path.read_bytes(), "line 10001")
    sh.fails(ERROR, "import", str(path), says=["line 10001"])
    expect(sh.ok("export") == b"")


@test
def an_endless_line_is_refused_before_it_is_read(story):
    sh = new_shell(story)
    for start in b"key\t", b'[{"key": "a", "value": "', b"":
        with subprocess.Popen([CLI, "import", "-addr", sh.address], stdin=subprocess.PIPE, stderr=subprocess.PIPE,
                              bufsize=0) as importing:
            try:
                importing.stdin.write(start)
                for _ in range(30):
                    importing.stdin.write(b"v" * MIB)
            except BrokenPipeError:
                expect(b"too large" in importing.stderr.read() and importing.wait() == ERROR)
            else:
                expect(False, "it has read 30 MiB of one line")
    escaped = b"key\t" + b"\\x00" * MIB + b"\n"
    sh.ok("import", stdin=escaped)
    expect(drain(sh) == escaped)


# ---- Requests -----------------------------------------------------------------------------------

def lose(story, sh, is_applied, *meanwhile):
    """The address of a relay that loses the next transaction or its response, and then runs the commands."""
    def interfere(send, context):
        if is_applied:
            send()
        for words in meanwhile:
            sh.ok(*words)
        context.abort(grpc.StatusCode.UNAVAILABLE, "the connection was lost")

    relay = Relay(story, sh.address, "Txn")
    relay.interfere = interfere
    return relay.address


@test
def a_repeated_batch_keeps_another_clients_write(story):
    sh = new_shell(story)
    lines = [b"k%03d\tfile\n" % number for number in range(300)]
    theirs = [("put", "k000", "theirs"), ("put", "k001", "theirs")]
    kept = [b"k000\ttheirs\n", b"k001\ttheirs\n", *lines[2:]]
    for is_applied, meanwhile, expected in ((True, theirs, kept), (True, theirs[1:], [lines[0], *kept[1:]]),
                                            (True, [("delete", "k000")], lines[1:]), (False, theirs, kept),
                                            (True, [], lines), (False, [], lines)):
        sh.ok("put", "k000", "older")
        expect(Shell(lose(story, sh, is_applied, *meanwhile)).ok("import", stdin=b"".join(lines)) == b"300 keys\n")
        expect(drain(sh) == b"".join(expected), is_applied, meanwhile)


@test
def a_key_that_another_client_keeps_writing_is_stored_too(story):
    sh = new_shell(story)
    relay = Relay(story, sh.address, "Txn")

    def write_first(send, _context):
        sh.ok("put", "busy", "theirs")
        relay.interfere = write_first
        return send()

    relay.interfere = write_first
    expect(Shell(relay.address).ok("import", stdin=b"busy\tfile\nquiet\tfile\n") == b"2 keys\n")
    revision = sh.json("get", "quiet")["mod_revision"]
    stored = sh.json("get", "busy", "-rev", str(revision))
    expect(stored["value"] == "file", stored)


@test
def a_user_who_may_only_write_can_import(story):
    sh = new_shell(story, BCRYPT_COST=4)
    for words in ("user add root:secret", "user grant root root", "user add ann:secret", "role add drop",
                  "role grant drop write drop/ -prefix", "user grant ann drop", "auth enable"):
        sh.ok(*words.split())
    sh.ok("import", "-user", "ann:secret", stdin=b"drop/a\t1\n")
    sh.fails(ERROR, "import", "-user", "ann:secret", stdin=b"other\t1\n", says=["permission"])
    expect(sh.ok("export", "-user", "root:secret") == b"drop/a\t1\n")


@test
def many_keys_take_few_round_trips(story):
    sh = new_shell(story)
    link = MeteredLink(sh.address)
    story.at_end(link.end)
    lines = b"".join(b"k/%08d\t%0100d\n" % (number, number) for number in range(20_000))
    Shell(link.address).ok("import", "-timeout", "60s", stdin=lines)
    expect(link.calls <= 12, link.calls)  # two more, as a busy machine keeps the batches small
    expect(sh.ok("export") == lines)


@test
def batches_shrink_for_a_server_with_a_low_limit(story):
    source, target = new_shell(story), new_shell(story, REQUEST_BYTES_MAX=20_000)
    lines = b"".join(b"k/%08d\t%0100d\n" % (number, number) for number in range(3000))
    source.ok("import", stdin=lines)
    expect(target.ok("import", stdin=lines) == b"3000 keys\n" and drain(target) == lines)
    target.ok("import", "-source", source.address)
    expect(target.ok("export") == lines)
    target.fails(ERROR, "import", stdin=b"a\t1\nb\t" + b"v" * 20_000 + b"\n", says=["after 1 keys", "too large"])


@test
def exports_a_key_or_a_folder(story):
    sh = new_shell(story)
    sh.ok("import", stdin=b"shop/prod-eu/a\t1\nshop/prod/a\t2\nshop/prod/a2\t3\n")
    for name in "shop/prod", "shop/prod/":
        expect(sh.ok("export", name) == b"shop/prod/a\t2\nshop/prod/a2\t3\n")
    expect(sh.ok("export", "shop/prod/a") == b"shop/prod/a\t2\n")
    expect(sh.ok("export", "-prefix", "shop/prod").count(b"\n") == 3)
    revision = sh.json("delete", "-prefix", "shop/prod/")["revision"]
    expect(len(sh.json("export", "shop/prod", "-rev", str(revision - 1))["items"]) == 2)
    for status, words in (NOT_FOUND, ["shop/prod"]), (USAGE, [""]), (USAGE, ["shop", "-prefix", "shop"]):
        sh.fails(ERROR, "import", stdin=sh.fails(status, "export", *words), says=["export has failed"])


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The CLI reads files as editors save them, and reads back what it writes."""
import json

from support import expect, main, test
from support.shell import ERROR, NOT_FOUND, OK, PRECONDITION, USAGE, Shell


def as_saved(text):
    windows = text.replace("\n", "\r\n")
    return [windows.encode(), text.replace("\n", "\r").encode(), text.encode("utf-8-sig"),
            windows.encode("utf-16"), ("\ufeff" + text).encode("utf-16-be")]


def drain(sh):
    keys = sh.ok("export")
    sh.ok("delete", "-prefix", "", "-all")
    return keys


@test
def imports_text_however_it_was_saved(story):
    sh = Shell(story.server().start().address)
    text = "a\tü\n{b}\t" + "x\U0001f600" * 9000 + "\n"
    path = story.directory / "keys.tsv"
    for data in [*as_saved(text), f"# keys\n\n{text}\t\n  \n".encode()]:
        path.write_bytes(data)
        expect(sh.ok("import", str(path)) == b"2 keys\n")
        expect(drain(sh) == text.encode(), data[:40])
    for data, cause in ((b"\na,1\n", "no tab"), (b"\na\tC:\\dir\n", "backslash"), (b"\na\0\t\0", "UTF-8"),
                        (b"\n```json\n[]\n", "Markdown"), (b"\n// keys\n[]\n", "comment")):
        sh.fails(ERROR, "import", stdin=data, says=["line 2", cause])
    sh.fails(ERROR, "import", stdin="a\t12".encode("utf-16")[:-1], says=["cannot read"])
    for unpaired in ("\udc41", "\ud83d"):
        sh.fails(ERROR, "import", stdin=f"a\t{unpaired}b\n".encode("utf-16", "surrogatepass"), says=["cannot read"])
    expect(sh.ok("export") == b"")
    sh.fails(OK, "import", stdin=b"key\tvalue\n", says=["warning: line 1", "header"])


@test
def json_goes_out_and_in(story):
    sh = Shell(story.server().start().address)
    expect(sh.json("export") == {"revision": 1, "items": []})
    lines = ["efbbbf\t0d", "ff\t", f"f4\t{bytes(range(128)).hex()}", *(f"f5{i:02x}\tfe" for i in range(40))]
    sh.ok("import", "-hex", stdin="\n".join([*lines, ""]).encode())
    exported = sh.ok("export", "-o", "json")
    items = json.loads(exported)["items"]
    expect((items[0]["key"], items[0]["value"], len(items)) == ("\ufeff", "\r", 43), items[0])
    forms = [exported, sh.ok("scan", "-o", "json", "-hex"), json.dumps(items, indent="\t").encode("utf-16"),
             "\n".join(map(json.dumps, items)).encode()]
    keys = drain(sh)
    for data in keys, *forms:
        sh.ok("import", stdin=data)
        expect(drain(sh) == keys, data[:60])
    sh.ok("import", stdin=b'{"header":{},"kvs":[{"key":"YQ==","value":"MQ=="},{"key":"Yg=="}],"count":2}')
    expect(drain(sh) == b"a\t1\nb\t\n")
    expect(sh.ok("import", stdin=b'{"header":{"revision":1}}') == b"0 keys\n")
    sh.fails(ERROR, "import", stdin=exported[:-3], says=["truncated"])
    for data in b'{"a": "1"}', b'[{"key": "a"}]', b'[{"key": "a", "value": null}]', b"[null]":
        sh.fails(ERROR, "import", stdin=data, says=["line 1"])


@test
def tells_other_exports_by_their_shape(story):
    sh = Shell(story.server().start().address)
    etcd = {"key": "YQ==", "create_revision": 2, "mod_revision": 2, "version": 1, "value": "MQ=="}
    own = {"key": "YQ==", "value": "MQ==", "mod_revision": 2, "create_revision": 2, "version": 1}
    consul = [{"key": "a", "flags": 0, "value": "MQ=="}, {"key": "b/", "flags": 0, "value": None}]
    for data, keys in (([etcd], b"a\t1\n"), (etcd, b"a\t1\n"), (consul, b"a\t1\nb/\t\n"), ([own], b"YQ==\tMQ==\n")):
        expect(sh("import", stdin=json.dumps(data).encode())[2] == b"" and drain(sh) == keys, data)
    for order in sorted, reversed:
        sh.fails(ERROR, "import", stdin=json.dumps(dict(order(etcd.items()))).encode(), says=["-base64"])


@test
def decodes_what_grpcurl_prints(story):
    sh = Shell(story.server().start().address)
    for modified in "modRevision", "mod_revision":
        items = [{"key": "YQ==", "value": "MQ==", modified: "2"}, {"key": "Yg==", modified: "3"}]
        for data in {"items": items, "revision": "3"}, {"kvs": items}, items:
            sh.ok("import", stdin=json.dumps(data, indent=2).encode())
            expect(drain(sh) == b"a\t1\nb\t\n", data)
    expect(sh.ok("import", stdin=b'{"revision": "3"}') == b"0 keys\n")


@test
def tells_of_an_export_that_has_failed(story):
    sh = Shell(story.server().start().address)
    sh.fails(OK, "import", stdin=b"a\t1\nb\tcut", says=["line 2", "truncated"])
    expect(drain(sh) == b"a\t1\nb\tcut\n")
    (story.directory / "empty").touch()
    sh.fails(OK, "import", str(story.directory / "empty"), says=["input is empty"])
    for command in (("export", "-addr", "127.0.0.1:1", "-timeout", "10ms"),
                    ("backup", "export", story.directory.as_uri())):
        status, out, _ = sh(*command, "-o", "json")
        expect(status != OK)
        sh.fails(ERROR, "import", stdin=out, says=["export has failed"])


@test
def reads_transactions_as_etcdctl_does(story):
    sh = Shell(story.server().start().address)
    for data in as_saved("version(a)==0\n\n# note\nput 'a b' 'c\\n'\nput z \"\\u00fc\\r\\101\"\n\n\n"):
        sh.ok("txn", stdin=data)
        expect(drain(sh) == "a b\tc\\\\n\nz\tü\\x0dA\n".encode(), data)
    sh.ok("import", stdin=b"b\t1\nm\t1\npq\t1\nz\t1\n")
    sh.ok("txn", "value(m)==1", "then", "del a m", "", "del --prefix p", "del y --from-key",
          "put -- n -1", "else")
    expect(sh("txn", "value(m)==2")[0] == PRECONDITION)
    for line in "value(m)>=1", "value(m)<>1", "value(m)!==1", "value m)=1":
        sh.fails(USAGE, "txn", line, says=["line 1"])
    for line in "del --prefx z", "del a #all", "del a z --prefix", "del 'a'z", "put a 'b", "put “a” b":
        sh.fails(USAGE, "txn", "then", line, says=["line 2"])
    expect(sh.ok("export") == b"m\t1\nn\t-1\n")


@test
def reads_secrets_however_they_were_saved(story):
    keys = story.directory / "keys"
    keys.write_text(f"# current\r\n{'12' * 32}\r\n\r\n{'34' * 32} \r\n", encoding="utf-8-sig")
    sh = Shell(story.server(GOSSIP_KEY_FILE=keys, BCRYPT_COST=4).start().address)
    sh.ok("user", "add", "root", stdin="sécret\n".encode())
    sh.ok("user", "grant", "root", "root")
    sh.ok("auth", "enable")
    for data in as_saved("sécret\n"):
        sh.ok("login", "root", stdin=data)


@test
def a_dry_run_deletes_nothing(story):
    sh = Shell(story.server().start().address)
    sh.ok("import", stdin=b"a/1\tx\na/2\tx\nb\tx\n")
    expect(sh.ok("delete", "-prefix", "-dry-run", "a/") == b"a/1\na/2\nwould delete 2 keys\n")
    expect(sh.json("delete", "b", "-dry-run")["count"] == 1)
    expect(sh.json("delete", "", "-prefix", "-dry-run")["count"] == 3)
    sh.fails(NOT_FOUND, "delete", "a", "-dry-run")
    expect(sh.json("export")["revision"] == 2)


if __name__ == "__main__":
    main()

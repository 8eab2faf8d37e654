#!/usr/bin/env python3
"""Transactions, leases, history and bulk on the command line."""
import random

from support import expect, main, test
from support.shell import ERROR, NOT_FOUND, PRECONDITION, USAGE, Shell
from support.story import wait_until


@test
def compares_and_changes_several_keys(story):
    sh = Shell(story.server().start().address)
    sh.ok("put", "a", "1")
    lines = b'value("a") = "1"\nversion("a") < "2"\n\nput a 2\nput "b c" "x\\ty"\n\nget a\n\n'
    expect(sh.ok("txn", stdin=lines) == b"success, revision 3\n")
    expect(sh.ok("get", "b c") == b"x\ty")
    status, out, err = sh("txn", stdin=lines)
    expect((status, out, err) == (PRECONDITION, b"failure, revision 3\na\t2\n", b""), status, out)
    expect(sh.ok("txn", "mod(a) = 3", "then", "delete b -prefix") ==
           b"success, revision 4\ndeleted 1\n")
    sh.fails(USAGE, "txn", "mod(a) = x", says=("line 1",))
    sh.fails(USAGE, "txn", "then", "put a", says=("line 2", "missing"))
    sh.fails(ERROR, "txn", "then", "put a 1", "put a 2", says=("duplicate key",))


@test
def keys_end_with_their_lease(story):
    sh = Shell(story.server().start().address)
    lease = sh.json("lease", "grant", "5m")["lease"]
    sh.ok("put", "a", "1", "-lease", lease)
    sh.ok("put", "c", "1", "-ttl", "5m")
    expect(sh.json("lease", "show", lease)["keys"] == [{"key": "a"}])
    expect(len(sh.ok("lease", "list").split()) == 2)
    sh.ok("put", "b", "1", "-ttl", "2s")
    wait_until(lambda: sh("get", "b")[0] == NOT_FOUND, 60, "the key to end")
    expect(sh.ok("get", "a") == b"1")
    sh.ok("lease", "revoke", lease)
    sh.fails(NOT_FOUND, "get", "a")
    sh.fails(NOT_FOUND, "lease", "show", lease)
    sh.fails(NOT_FOUND, "put", "a", "1", "-lease", lease)
    sh.fails(USAGE, "put", "a", "1", "-ttl", "2s", "-request-id", "5:1")


@test
def tells_what_a_key_was(story):
    sh = Shell(story.server().start().address)
    for value in "12":
        sh.ok("put", "k", value)
    sh.ok("delete", "k")
    sh.ok("put", "other", "x")
    everything = b"2\tput\tk\t1\n3\tput\tk\t2\n4\tdelete\tk\n"
    expect(sh.ok("history", "k") == everything)
    expect(sh.ok("get", "k", "-rev", "2") == b"1")
    sh.ok("put", "k", "3")
    sh.ok("put", "other", "y")
    sh.ok("compact", "7")
    expect(sh.ok("history", "k") == b"6\tput\tk\t3\n")
    sh.fails(ERROR, "get", "k", "-rev", "2", says=("compacted",))
    sh.fails(NOT_FOUND, "history", "nothing")


@test
def any_bytes_go_out_and_in(story):
    sh = Shell(story.server().start().address)
    other = Shell(story.server().start().address)
    chance = random.Random(story.random.random())
    lines = [f"{i:04}{chance.randbytes(9).hex()}\t{chance.randbytes(chance.randrange(40)).hex()}\n"
             for i in range(1000)]
    expect(sh.ok("import", "-hex", stdin="".join(lines).encode()) == b"1000 keys\n")
    sh.ok("put", "-hex", "0101", "-", stdin=bytes(range(256)) * 2000)
    dump = sh.ok("export")
    expect(dump.count(b"\n") == 1001)
    other.ok("import", stdin=dump)
    expect(other.ok("export") == dump)
    expect(other.ok("export", "-hex", "-prefix", "0101").count(b"\n") >= 1)
    expect(other.ok("import", stdin=b"k\t1\nk\t2\n") == b"2 keys\n")
    expect(other.ok("get", "k") == b"2", "the last one counts")
    other.fails(ERROR, "import", stdin=b"l\t1\nno tab\n", says=("line 2",))
    other.fails(NOT_FOUND, "get", "l")
    expect(other.ok("delete", "-prefix", "", "-all").endswith(b" 1002 keys\n"))
    expect(other.ok("export") == b"")


@test
def deletes_more_keys_than_a_transaction_takes(story):
    sh = Shell(story.server().start().address)
    count = 131073
    sh.ok("import", "-timeout", "60s", stdin="".join(f"{i}\t\n" for i in range(count)).encode())
    said = sh.ok("delete", "-prefix", "", "-all", "-timeout", "60s")
    expect(said.endswith(b" %d keys\n" % count), said)
    sh.fails(NOT_FOUND, "delete", "-prefix", "", "-all", "-timeout", "60s")


if __name__ == "__main__":
    main()

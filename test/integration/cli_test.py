#!/usr/bin/env python3
"""The command line as scripts and people use it, against a real server."""
import base64
import contextlib
import json
import os
import pty
import select
import signal
import socket
import subprocess
import termios
import threading
import time

from support import expect, main, test
from support.cluster import Port
from support.proto import kv
from support.shell import (ERROR, NOT_FOUND, OK, PRECONDITION, UNAVAILABLE, UNKNOWN, USAGE, Shell,
                           run)
from support.story import CLI, is_soon, patient, require, slowness, wait_until

COMMANDS = ("put", "get", "delete", "scan", "watch", "history", "txn", "lock", "elect", "lease grant",
            "lease revoke", "lease keep-alive", "lease list", "lease show", "compact", "defrag", "export",
            "import", "health", "status", "top", "members", "member add", "member promote", "member remove",
            "member replace", "transfer-leader", "leader pin", "leader auto", "leader off", "leader",
            "reads set", "reads remove", "reads",
            "snapshot save", "snapshot inspect", "backup list", "backup verify", "backup restore", "backup export",
            "snapshot restore", "recover", "login", "auth enable", "auth disable", "auth status", "user add",
            "user password", "user delete", "user grant", "user revoke", "user list", "user show",
            "role add", "role delete", "role grant", "role revoke", "role list", "role show", "version",
            "completion", "help", "log", "env", "invite", "hide", "unhide", "whoami", "access", "context save")


def dead_address():
    """Nobody listens there, and nobody else will: it is taken until the test ends."""
    PORTS.append(Port())
    return f"127.0.0.1:{PORTS[-1].number}"


PORTS = []


# ---- Keys and values ----------------------------------------------------------------------------

@test
def puts_gets_deletes(story):
    sh = Shell(story.server().start().address)
    expect(sh.ok("put", "k", "v") == b"revision 2\n")
    expect(sh.ok("get", "k") == b"v", "the value's bytes and nothing else")
    expect(sh.ok("put", "k", "") == b"revision 3\n")
    expect(sh.ok("get", "k") == b"")
    expect(sh.ok("get", "k", "-consistency", "stale") == b"")
    expect(sh.ok("delete", "k") == b"revision 4\n")
    expect(sh.ok("put", "--", "-k", "-v") == b"revision 5\n")
    expect(sh.ok("get", "--", "-k") == b"-v")
    expect(sh.fails(NOT_FOUND, "get", "-5") == b"", "a number is no flag")
    expect(sh.json("put", "j", "1") == {"revision": 6})
    expect(sh.json("get", "j") == {"found": True, "key": "j", "value": "1", "mod_revision": 6,
                                   "create_revision": 6, "version": 1})
    expect(sh.json("delete", "j") == {"deleted": True, "revision": 7})


@test
def takes_flags_before_and_after_in_every_spelling(story):
    server = story.server().start()
    for number, words in enumerate((
            ("-addr", server.address, "put", "k", "v"), ("put", "-addr", server.address, "k", "v"),
            ("put", "k", "-addr", server.address, "v"), ("put", "k", "v", "-addr", server.address),
            ("put", "k", "v", "--addr", server.address), ("put", "k", "v", "-addr=" + server.address),
            ("put", "k", "v", "--addr=" + server.address, "-timeout=5s"))):
        status, out, err = run(*words)
        expect((status, out) == (OK, b"revision %d\n" % (number + 2)), words, status, err)
    expect(run("get", "k", PHALANX_ADDR=server.address)[:2] == (OK, b"v"))
    expect(run("get", "k", "-addr", server.address, PHALANX_ADDR=dead_address())[:2] == (OK, b"v"),
           "the flag wins")


@test
def carries_any_bytes(story):
    sh = Shell(story.server().start().address)
    value = bytes(range(256)) * 16
    sh.ok("put", "bin", "-", stdin=value)
    expect(sh.ok("get", "bin") == value)
    expect(sh.ok("get", "-hex", "62696e") == value.hex().encode() + b"\n")
    expect(sh.json("get", "bin")["value_base64"] == base64.b64encode(value).decode())
    expect(sh.json("get", "-hex", "62696e")["value_hex"] == value.hex())
    sh.ok("put", "-hex", "00ff00", "0a")
    expect(sh.ok("get", "-base64", "AP8A") == b"Cg==\n")
    sh.ok("put", "-base64", "AA==", "-", stdin=b"from stdin, as it is")
    listed = sh.json("scan")
    expect([item.get("key_base64") or item["key"] for item in listed["items"]]
           == ["\0", "AP8A", "bin"], listed["items"][:2])
    expect(sh.ok("scan", "-limit", "2") == b"\\x00\tfrom stdin, as it is\n\\x00\\xff\\x00\t\\n\n")
    large = story.random.randbytes(1 << 20)
    sh.ok("put", "large", "-", stdin=large)
    expect(sh.ok("get", "large") == large)
    sh.fails(USAGE, "put", "large", "-", stdin=large + b"x", says=["1 MiB"])
    sh.ok("put", 'quote"\\key', 'line\nand "quote"\\ and \x1b[31m')
    expect(sh.json("get", 'quote"\\key')["value"] == 'line\nand "quote"\\ and \x1b[31m')
    expect(b"\x1b" not in sh.ok("scan"), "a scan cannot steer the terminal")


@test
def scans_thousands_of_keys(story):
    server = story.server().start()
    sh = Shell(server.address)
    client = server.client()
    put = client.channel.unary_unary("/phalanx.v1.KVService/Put")
    count = 5000
    values = [b"%06d" % number * 50 for number in range(count)]
    calls = [put.future(kv.PutRequest(key=b"key/%06d" % number, value=value).SerializeToString())
             for number, value in enumerate(values)]
    for call in calls:
        call.result()
    sh.ok("put", "kez", "outside")
    lines = sh.ok("scan", "-prefix", "key/").splitlines()
    expect(lines == [b"key/%06d\t%s" % (number, value) for number, value in enumerate(values)])
    listed = sh.json("scan", "-prefix", "key/")
    expect(len(listed["items"]) == count and not listed["more"])
    listed = sh.json("scan", "-limit", "4500")
    expect(len(listed["items"]) == 4500 and listed["more"])
    expect(sh.ok("scan", "key/000100", "key/000103", "-keys-only")
           == b"key/000100\nkey/000101\nkey/000102\n")
    expect(sh.ok("scan", "key/004999") == b"key/004999\t" + values[-1] + b"\nkez\toutside\n")
    expect(len(sh.ok("scan", "-keys-only").splitlines()) == count + 1)
    piped = subprocess.run(["bash", "-c", '"$0" scan | head -n 3; echo ${PIPESTATUS[0]}', CLI],
                           env={**os.environ, "PHALANX_ADDR": server.address}, capture_output=True,
                           timeout=120, check=True)
    expect(len(piped.stdout.splitlines()) == 4 and piped.stderr == b"", "a pipe that closes:", piped)


# ---- Exit statuses ------------------------------------------------------------------------------

@test
def ends_with_0_or_1(story):
    sh = Shell(story.server().start().address)
    expect(sh.ok("version").startswith(b"phalanx "))
    expect(sh.json("version")["version"])
    sh.fails(ERROR, "snapshot", "inspect", "/nowhere/at/all", says=["/nowhere/at/all"])
    with open("/dev/full", "wb") as full:
        done = subprocess.run([CLI, "version"], stdout=full, stderr=subprocess.PIPE, check=False)
    expect(done.returncode == ERROR and b"cannot write" in done.stderr, done)


@test
def ends_with_2_when_called_wrongly(story):
    sh = Shell(story.server().start().address)
    for words, says in (((), "which command"), (("nothing",), "nothing"), (("put", "k"), "too few"),
                        (("put", "k", "v", "w"), "too many"), (("get", "k", "-nope"), "-nope"),
                        (("get", "k", "-timeout", "soon"), "-timeout"),
                        (("get", "k", "-timeout"), "-timeout"), (("get", "k", "-o", "xml"), "-o"),
                        (("get", "k", "-limit", "3"), "-limit"), (("scan", "-limit", "-3"), "-limit"),
                        (("put", "k", "v", "-prev-revision", "x"), "-prev-revision"),
                        (("put", "k", "v", "-request-id", "0:1"), "-request-id"),
                        (("get", "-hex", "abc"), "hexadecimal"), (("get", ""), "key"),
                        (("get", "k" * 481), "480"), (("scan", "b", "a"), "end"),
                        (("get", "k", "-hex", "-base64"), "either"), (("snapshot",), "which one"),
                        (("get", "k", "-addr", "nonsense"), "nonsense"), (("help", "no"), "no"),
                        (("completion", "csh"), "csh"), (("snapshot", "restore", "x"), "-data-dir"),
                        (("scan", "a", "-prefix", "b"), "-prefix"),
                        (("member",), "which one"), (("member", "add"), "too few"),
                        (("member", "promote", "id:"), "identity"),
                        (("member", "remove", "127.0.0.1:9000"), "a node name"),
                        (("member", "replace", "a"), "too few"),
                        (("transfer-leader", "a", "b"), "too many"),
                        (("leader", "a"), "too many"),
                        (("leader", "pin", "a,,b"), "regions or node names"),
                        (("reads", "set", "config/", "a,,b"), "mode: must be leader, near"),
                        (("reads", "set", "k" * 65, "near"), "at most 64 bytes"),
                        (("reads", "remove"), "too few"),
                        (("get", "k", "-consistency", "eventual"), "-consistency")):
        expect(sh.fails(USAGE, *words, says=[says]) == b"", words)


@test
def knows_what_others_call_it(story):
    """Who comes from Redis, etcd or Consul, and who mistypes, is told the right word."""
    sh = Shell("127.0.0.1:1")
    for words, meant in ((("set", "k", "v"), "put"), (("rm", "k"), "delete"),
                         (("keys",), "ls"), (("kv", "get", "k"), "get"), (("gte", "k"), "get"),
                         (("snapshto", "save", "f"), "snapshot save")):
        sh.fails(USAGE, *words, says=[f"did you mean `phalanx {meant}`?"])
    for flag, meant in (("--host=a:1", "-addr"), ("-format", "-o"), ("-timeuot", "-timeout")):
        sh.fails(USAGE, "get", "k", flag, says=[f"did you mean {meant}"])
    sh.fails(USAGE, "frobnicate", says=["`phalanx help` lists them"])
    for flag in ("-version", "--version"):
        expect(sh.ok(flag) == sh.ok("version"), flag)


@test
def names_what_tls_lacks(story):
    sh = Shell("127.0.0.1:1")
    sh.fails(USAGE, "get", "k", "-tls-cert", "c", "-tls-ca", "a", says=["-tls-key", "is missing"])
    sh.fails(USAGE, "get", "k", "-tls-name", "n", says=["-tls-ca (or PHALANX_TLS_CA) is missing"])


@test
def ends_with_3_when_there_is_no_such_key(story):
    sh = Shell(story.server().start().address)
    expect(sh.fails(NOT_FOUND, "get", "missing") == b"")
    expect(json.loads(sh.fails(NOT_FOUND, "get", "missing", "-o", "json"))
           == {"found": False, "key": "missing"})
    expect(sh.fails(NOT_FOUND, "delete", "missing") == b"")
    gone = json.loads(sh.fails(NOT_FOUND, "delete", "missing", "-o", "json"))
    expect(gone == {"deleted": False, "revision": 1}, gone)
    expect(sh.ok("scan", "missing") == b"", "an empty scan is no error")


@test
def ends_with_4_when_certainly_nothing_was_applied(story):
    sh = Shell(dead_address())
    for words in (("put", "k", "v"), ("delete", "k")):
        sh.fails(UNAVAILABLE, *words, "-timeout", "700ms", says=[sh.address, "nothing was applied"])
    for words in (("get", "k"), ("scan",), ("status",)):
        sh.fails(UNAVAILABLE, *words, "-timeout", "700ms", says=[sh.address])
    path = story.directory / "none.snap"
    sh.fails(UNAVAILABLE, "snapshot", "save", str(path), "-timeout", "700ms")
    expect(list(story.directory.iterdir()) == [], "no half file")


class Gate:
    """Passes bytes between clients and a server. Once a connection has sent `after_bytes`, or got
    `back_bytes`, what it sends still goes through, but nothing comes back."""

    def __init__(self, server_address, after_bytes=1 << 62, back_bytes=1 << 62):
        self.after_bytes = after_bytes
        self.back_bytes = back_bytes
        host, port = server_address.split(":")
        self.server = (host, int(port))
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            server = socket.create_connection(self.server)
            sent = [0]
            for ends in ((client, server), (server, client)):
                threading.Thread(target=self._pass, args=(*ends, sent, ends[0] is client),
                                 daemon=True).start()

    def _pass(self, source, target, sent, is_of_client):
        passed = 0
        try:
            while data := source.recv(65536):
                sent[0] += len(data) * is_of_client
                if is_of_client or (sent[0] < self.after_bytes and passed < self.back_bytes):
                    target.sendall(data)
                    passed += len(data)
        except OSError:
            pass
        target.close()


@test
def ends_with_5_when_the_outcome_is_unknown(story):
    server = story.server().start()
    value = story.random.randbytes(15000).hex()  # fits into HTTP/2's first window
    gate = Gate(server.address, 20000)
    story.at_end(gate.listener.close)
    behind = Shell(gate.address)
    soon = f"{round(3 * min(slowness(), 4))}s"  # but long enough for the request to arrive
    _, _, err = behind("put", "k", value, "-timeout", soon)
    expect(b"may have been applied" in err and b"-request-id " in err, err)
    behind.fails(UNKNOWN, "put", "k2", value, "-timeout", soon, "-request-id", "77:1",
                 says=["may have been applied", "-request-id 77:1"])
    sh = Shell(server.address)
    revision = sh.json("get", "k")["mod_revision"]
    expect(sh.json("get", "k2")["mod_revision"] == revision + 1, "both were applied")
    advice = err.split(b"-request-id ")[1].split()[0].decode()
    expect(sh.json("put", "k", value, "-request-id", advice)["revision"] == revision,
           "what it advises repeats nothing")
    expect(sh.json("put", "k2", value, "-request-id", "77:1")["revision"] == revision + 1)


@test
def ends_with_6_when_the_precondition_fails(story):
    sh = Shell(story.server().start().address)
    sh.ok("put", "k", "v", "-prev-revision", "0")
    for words in (("put", "k", "w", "-prev-revision", "0"), ("delete", "k", "-prev-revision", "9")):
        sh.fails(PRECONDITION, *words, says=["nothing was applied"])
    expect(sh.ok("get", "k") == b"v")
    sh.ok("put", "k", "w", "-prev-revision", "2")
    sh.ok("delete", "k", "-prev-revision", "3")


# ---- Several addresses --------------------------------------------------------------------------

@test
def passes_over_a_dead_server(story):
    server = story.server().start()
    with socket.create_server(("127.0.0.1", 0)) as silent:  # accepts and says nothing
        mute = f"127.0.0.1:{silent.getsockname()[1]}"
        for addresses in (f"{dead_address()},{server.address}", f"{server.address},{dead_address()}",
                          f"{dead_address()},{dead_address()},{server.address}",
                          f"{mute},{server.address}"):
            began = time.monotonic()
            sh = Shell(addresses)
            sh.ok("put", "k", addresses)
            expect(sh.ok("get", "k") == addresses.encode())
            took = time.monotonic() - began
            expect(is_soon(took, 9), addresses, "took", took, "s")
    status, out, err = Shell(f"{dead_address()},{server.address}")("status", "-timeout", "5s")
    expect(status == UNAVAILABLE and b"node-1 at " + server.address.encode() in out and err,
           "status asks each:", status, out, err)


@test
def waits_for_a_server_that_is_about_to_start(story):
    server = story.server(GRPC_ADDR=dead_address())
    done = []
    caller = threading.Thread(target=lambda: done.append(
        run("put", "k", "v", "-addr", server.settings["GRPC_ADDR"], "-timeout", "60s")))
    caller.start()
    time.sleep(1)
    server.start()
    caller.join()
    expect(done[0][:2] == (OK, b"revision 2\n"), done)


# ---- Status, help, completion -------------------------------------------------------------------

@test
def tells_the_status(story):
    server = story.server(NODE_ID="alpha").start()
    sh = Shell(server.address)
    sh.ok("put", "k", "v")
    status = server.wait_for_status(lambda status: status.revision == 2)
    told = sh.json("status")
    expect((told["node_id"], told["role"], told["key_count"], told["revision"], told["state_hash"])
           == ("alpha", "leader", 1, 2, f"{status.state_hash:016x}"), told)
    text = sh.ok("status").decode()
    expect(text.startswith(f"alpha at {server.address}: leader of term 2\n"), text)
    two = sh("status", "-addr", f"{server.address},{server.address}", "-o", "json")[1]
    expect([json.loads(line)["node_id"] for line in two.splitlines()] == ["alpha"] * 2,
           "an object for each, on a line of its own")


@test
def helps_with_every_command(story):
    sh = Shell("127.0.0.1:1")
    everything = sh.ok("help", "all").decode()
    for command in COMMANDS:
        expect(f"  {command} " in everything, command)
        text = sh.ok("help", *command.split()).decode()
        expect(text.startswith(f"phalanx {command}") and "-help" in text, text)
        expect(max(map(len, text.splitlines())) <= 100, text)
        for flag in ("-help", "--help", "-h"):
            expect(sh.ok(*command.split(), flag).decode() == text, command, flag)
    expect(sh.ok("-help") == sh.ok("help") == sh.ok("--help"))
    expect("snapshot restore" in sh.ok("help", "snapshot").decode())


def type_into(words, *typed):
    """Answers each prompt of a command with keys, or with a signal. Returns its status and what the
    terminal shows, whose modes must be unchanged afterward."""
    terminal, inner = pty.openpty()
    modes = termios.tcgetattr(terminal)
    # By a command, as in DIE_WITH_THE_TEST: gRPC's fork handlers can hang.
    process = subprocess.Popen(["env", "--default-signal", "setsid", "--ctty", CLI, *words], stdin=inner, stdout=inner,
                               stderr=inner)
    os.close(inner)
    shown = b""

    def read():
        expect(select.select([terminal], [], [], patient(30))[0], words, "still waits after", typed, shown)
        return os.read(terminal, 1000)

    try:
        for count, keys in enumerate(typed, 1):
            while shown.count(b": ") < count:
                shown += read()
            if isinstance(keys, bytes):
                os.write(terminal, keys)
            else:
                process.send_signal(keys)
        with contextlib.suppress(OSError):  # the other side is closed
            while more := read():
                shown += more
        expect(termios.tcgetattr(terminal) == modes, words, "left the terminal changed after", typed)
    finally:
        os.close(terminal)
    return process.wait(timeout=120), shown


@test
def a_terminal_does_not_show_passwords(story):
    address = story.server().start().address
    add = ("user", "add", "ann", "-addr", address)
    status, shown = type_into(add, b"secret\n", b"sacred\n")
    expect(status == USAGE and b"do not match" in shown, status, shown)
    status, shown = type_into(add, b"secret\n", b"secret\n")
    expect(status == 0 and b"secret" not in shown, status, shown)
    expect(Shell(address).ok("user", "list") == b"ann\n")


@test
def an_interrupted_password_prompt_ends_and_restores_the_terminal(_story):
    ctrl_c, ctrl_d, ctrl_backslash = b"\x03", b"\x04", b"\x1c"
    address = ("-addr", dead_address())
    for words, earlier in ((("user", "add", "ops"), ()), (("user", "password", "ops"), (b"secret\n",)),
                           (("login", "ops"), ()), (("get", "k", "-user", "ops"), ())):
        for keys in (ctrl_c, b"secr" + ctrl_c, ctrl_backslash, ctrl_d):
            status, shown = type_into((*words, *address), *earlier, keys)
            expect(status == USAGE and b"no password" in shown and b"secr" not in shown, words, status, shown)
        for number in (signal.SIGTERM, signal.SIGINT):
            status, shown = type_into((*words, *address), *earlier, number)
            expect(status == -number, words, status, shown)


COMPLETE = """
source <("$1" completion bash)
shift
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
$(complete -p phalanx | sed 's/.*-F \\([^ ]*\\).*/\\1/')
printf '%s\\n' "${COMPREPLY[@]}"
"""


def completions(*words):
    done = subprocess.run(["bash", "--norc", "-c", COMPLETE, "bash", CLI, "phalanx", *words],
                          capture_output=True, text=True, timeout=120, check=True)
    expect(done.stderr == "", done.stderr)
    return done.stdout.split()


@test
def completes_in_bash(story):
    script = subprocess.run([CLI, "completion", "bash"], capture_output=True, check=True).stdout
    expect(subprocess.run(["bash", "-n"], input=script, check=False).returncode == 0)
    expect({command.split()[0] for command in COMMANDS} <= set(completions("")), completions(""))
    expect(completions("s") == ["scan", "status", "snapshot"], completions("s"))
    expect({"save", "inspect", "restore"} <= set(completions("snapshot", "")))
    expect(completions("snapshot", "r") == ["restore"])
    expect(completions("m") == ["mv", "mirror", "mirrors", "members", "member"], completions("m"))
    expect({"add", "promote", "remove", "replace"} <= set(completions("member", "")))
    expect("-timeout" in completions("member", "add", "-"))
    expect("-prev-revision" in completions("put", "k", "v", "-"))
    expect(completions("get", "k", "-o", "") == ["text", "json"])
    expect(completions("get", "k", "-consistency", "s") == ["stale"])
    expect(completions("completion", "") and "zsh" in completions("completion", ""))
    expect("snapshot" in completions("help", "s"))


@test
def completion_scripts_parse_in_their_shells(story):
    for shell in ("bash", "zsh", "fish"):
        script = subprocess.run([CLI, "completion", shell], capture_output=True, check=True).stdout
        expect(b"__complete " + shell.encode() in script, shell)
        done = subprocess.run([require(shell), "-n"], input=script, capture_output=True, check=False)
        expect(done.returncode == 0, shell, done.stderr)


# ---- Snapshots ----------------------------------------------------------------------------------

@test
def takes_a_snapshot_there_and_back(story):
    server = story.server(STATE_FLUSH_MS=100).start()
    sh = Shell(server.address)
    client = server.client()
    for number in range(400):
        client.put(b"%04d\0\xff" % number, story.random.randbytes(number * 5),
                   request_id=(number % 7 + 1, number + 1) if number < 256 else None)
    sh.ok("delete", "-hex", b"0007\0\xff".hex())
    path = story.directory / "a.snap"
    saved = sh.json("snapshot", "save", str(path))
    expect(saved["key_count"] == 399 and saved["bytes"] == path.stat().st_size, saved)
    expect(sh.json("snapshot", "inspect", str(path)) == saved)
    sh.ok("put", "after", "the snapshot")
    folder = story.directory / "restored"
    told = sh.ok("snapshot", "restore", str(path), "-data-dir", str(story.directory / "told"))
    expect(b"first node of a new cluster" in told and b"phalanx-server" in told, told)
    restored = sh.json("snapshot", "restore", str(path), "-data-dir", str(folder), "-node-id", "beta", "-no-bump")
    expect(restored == saved)
    sh.fails(ERROR, "snapshot", "restore", str(path), "-data-dir", str(folder), says=["holds data"])
    sh.fails(ERROR, "snapshot", "restore", str(path), "-data-dir", str(server.data_dir),
             says=["in use by a running server"])
    other = story.server(data_dir=folder, NODE_ID="beta", TICK_MS=20).start()
    told = other.cli_status()
    expect(told["state_hash"] != saved["state_hash"], "its configuration is part of the state")
    for name in ("key_count", "key_value_bytes", "revision", "session_count"):
        expect(told[name] == saved[name], name, told[name], saved[name])
    expect(told["cluster_id"] != server.cli_status()["cluster_id"], "it is a cluster of its own")
    theirs = list(other.client().scan_all())
    ours = [item for item in client.scan_all() if item.key != b"after"]
    expect(theirs == ours, "every key, value, revision and version")
    third = ours[2]
    expect(other.client().put(third.key, third.value, request_id=(3, 3)).revision == third.mod_revision,
           "what was named is remembered")
    other.client().put("goes", "on")
    other.kill()
    other.start()
    expect(other.client().get("goes").value == b"on")


@test
def snapshots_an_empty_store(story):
    sh = Shell(story.server().start().address)
    path = story.directory / "empty.snap"
    expect(sh.json("snapshot", "save", str(path))["key_count"] == 0)
    sh.json("snapshot", "restore", str(path), "-data-dir", str(story.directory / "new"), "-no-bump")
    other = story.server(data_dir=story.directory / "new", TICK_MS=20).start()
    expect(other.client().put("k", "v").revision == 2)


@test
def refuses_a_damaged_snapshot(story):
    server = story.server().start()
    sh = Shell(server.address)
    for number in range(50):
        server.client().put(f"k{number}", story.random.randbytes(500))
    path = story.directory / "a.snap"
    sh.ok("snapshot", "save", str(path))
    whole = path.read_bytes()
    damaged = story.directory / "b.snap"
    spots = {0, 5, 40, len(whole) // 2, len(whole) - 1}
    for data in [whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:] for at in spots] + \
            [whole[:-1], whole[:len(whole) // 2], whole + b"x", b"", b"hello\n"]:
        damaged.write_bytes(data)
        sh.fails(ERROR, "snapshot", "inspect", str(damaged), says=["b.snap"])
        folder = story.directory / "never"
        sh.fails(ERROR, "snapshot", "restore", str(damaged), "-data-dir", str(folder))
        done = subprocess.run([CLI, "snapshot", "restore", str(path), "-data-dir", str(folder)],
                              capture_output=True, check=False)
        expect(done.returncode == 0, "a failed restore is in nobody's way:", done.stderr)
        subprocess.run(["rm", "-r", str(folder)], check=True)


def half_a_save(story, path):
    """A server, and a save of its state that has begun and cannot end: half of it gets through."""
    server = story.server(STATE_FLUSH_MS=50).start()
    client = server.client()
    for number in range(16):
        client.put(f"k{number}", story.random.randbytes(1 << 20))
    server.wait_for_status(lambda status: status.flushed_index == status.applied_index)
    gate = Gate(server.address, back_bytes=8 << 20)
    story.at_end(gate.listener.close)
    save = subprocess.Popen([CLI, "snapshot", "save", str(path), "-addr", gate.address, "-timeout",
                             "600s"], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    story.at_end(lambda: save.poll() is None and save.kill())
    wait_until(lambda: any(part.stat().st_size > 0 for part in path.parent.glob("*.part")), 20,
               "that it has begun")
    return server, save


@test
def leaves_no_half_file_when_interrupted(story):
    folder = story.directory / "snaps"
    folder.mkdir()
    path = folder / "large.snap"
    server, save = half_a_save(story, path)
    save.send_signal(signal.SIGINT)
    _, err = save.communicate(timeout=120)
    expect(save.returncode == -signal.SIGINT, save.returncode, err)
    expect(list(folder.iterdir()) == [], list(folder.iterdir()))
    path.write_bytes(b"no snapshot")
    sh = Shell(server.address)
    sh.fails(ERROR, "snapshot", "save", str(path), says=["is not a snapshot"])
    expect(path.read_bytes() == b"no snapshot")
    path.write_bytes(b"PHLXSNAP: an older one")
    expect(b"replaced  the older snapshot" in sh.ok("snapshot", "save", str(path)))
    expect(path.stat().st_size > 16 << 20, "an old file is replaced by a whole one")


@test
def leaves_no_half_file_when_the_server_dies(story):
    folder = story.directory / "snaps"
    folder.mkdir()
    older = folder / "large.snap"
    older.write_bytes(b"an older one")
    server, save = half_a_save(story, folder / "new.snap")
    server.kill()
    _, err = save.communicate(timeout=120)
    expect(save.returncode in (ERROR, UNAVAILABLE) and err.startswith(b"phalanx: snapshot save: "),
           save.returncode, err)
    expect([file.name for file in folder.iterdir()] == ["large.snap"], list(folder.iterdir()))
    expect(older.read_bytes() == b"an older one")


@test
def says_where_a_snapshot_cannot_go(story):
    sh = Shell(story.server().start().address)
    sh.fails(ERROR, "snapshot", "save", "/nowhere/at/all.snap", says=["/nowhere/at/all.snap"])
    sh.fails(ERROR, "snapshot", "save", str(story.directory), says=["must be a regular file"])
    sh.fails(ERROR, "snapshot", "save", "/dev/null", says=["must be a regular file"])
    wait_until(lambda: not list(story.directory.glob("*.part")), 5, "no part is left")


if __name__ == "__main__":
    main()

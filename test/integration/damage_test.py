"""A disk that lies or fails: damage is reported and never served, an error ends the process, and no
answer leaves before its sync."""

import os
import re
import time

import grpc

from support import expect, main, test
from support.client import CallFailed, Client
from support.corruption import flip
from support.proto import etcd_kv
from support.server import with_fault
from support.story import Skip, wait_until
from support.watch import Watch

# Everything waits in the log until the end.
NO_FLUSH = {"STATE_FLUSH_MS": 3600000}

DAMAGED = 12  # the exit status


def newest_segment(server):
    """That is written to: the one after it is prepared, and empty."""
    return max(path for path in (server.data_dir / "log").glob("*.seg")
               if any(path.read_bytes()[:4096]))


def value_of(story, size=100):
    return story.random.randbytes(size)


def code_of(call, *arguments, **options):
    try:
        call(*arguments, **options)
        return grpc.StatusCode.OK
    except CallFailed as failed:
        return failed.code


@test
def refuses_to_start_with_a_damaged_entry_to_replay(story):
    server = story.server(**NO_FLUSH).start()
    client = server.client()
    value = value_of(story)
    client.put("before", "it")
    client.put("damaged", value)
    for number in range(2000):
        client.put(f"after-{number}", "it")
    server.kill()
    expect(flip(newest_segment(server), value) > 0)
    server.launch()
    expect(server.exit_status() == DAMAGED, server.log())
    expect(re.search("level=error.*the log is corrupt", server.log()), server.log())


@test
def refuses_to_start_with_a_large_damaged_entry(story):
    server = story.server(**NO_FLUSH).start()
    value = value_of(story, 100000)
    server.client().put("damaged", value)
    server.client().put("after", "it")
    server.kill()
    expect(flip(newest_segment(server), value[50000:50100]) > 0)
    server.launch()
    expect(server.exit_status() == DAMAGED, server.log())
    expect(re.search("level=error.*the log is corrupt", server.log()), server.log())


# Before the record that says where the newest version of the key "damaged" lies.
INDEX_KEY = b"\x03damaged"


def server_with_damaged_record(story, value, of_index=False, **settings):
    """The record with the value, or the key's in the index. It is damaged while the server runs: a
    start would see it."""
    server = story.server(STATE_FLUSH_MS=1, **settings).start()
    client = server.client()
    client.put("a", "sound")
    client.put("damaged", value)
    last = client.put("z", "sound")
    server.wait_for_status(lambda status: status.flushed_index == status.last_index, 10, last)
    state = server.data_dir / "state/data.mdb"
    expect((flip(state, INDEX_KEY, len(INDEX_KEY)) if of_index else flip(state, value[:100])) > 0)
    return server


def expect_repaired(server, value):
    """It starts again by itself, and makes its state anew from its log."""
    server.wait_for_log("level=error.*rebuilding it from the log", 20)
    wait_until(lambda: server.log().count("msg=serving") == 2, 20, "that it serves again")
    server.is_serving()
    expect(server.get("damaged").value == value)
    expect([item.value for item in server.client().scan("a").items] == [b"sound", value, b"sound"])


@test
def never_serves_a_damaged_record_and_replaces_the_state(story):
    for size in (100, 100000):
        for ask in ("get", "scan"):
            value = value_of(story, size)
            server = server_with_damaged_record(story, value, SCRUB_PER_SECOND=0)
            code = code_of(getattr(server.client(), ask), "damaged", stale=True)
            expect(code == grpc.StatusCode.UNAVAILABLE, code)
            expect_repaired(server, value)
            server.kill()


@test
def a_start_with_a_large_state_finds_damage_where_it_is_read(story):
    """It does not read all of it first, as it knows the checksums that the process before had."""
    value = value_of(story)
    server = story.server(SCRUB_PER_SECOND=0, LOG_KEEP_MB=200, STATE_FLUSH_MS=100).start()
    client = server.client()
    client.put("a", "sound")
    for number in range(400):  # so that it has a page of its own
        client.put("damaged" if number == 200 else "z", value if number == 200 else value_of(story))
    for _ in range(80):
        client.put("z", story.random.randbytes(1000000))
    last = client.put("z", "sound")
    server.wait_for_status(lambda status: status.flushed_index == status.last_index, 60, last)
    server.kill()
    expect(flip(server.data_dir / "state/data.mdb", value) > 0)
    server.start()
    expect(server.client().get("a").value == b"sound")
    expect("level=error" not in server.log(), server.log())
    code = code_of(server.client().get, "damaged", stale=True)
    expect(code == grpc.StatusCode.UNAVAILABLE, code)
    expect_repaired(server, value)


@test
def a_start_does_not_read_space_that_is_only_reserved(story):
    server = story.server().start()
    server.kill()
    state = server.data_dir / "state/data.mdb"
    with open(state, "rb") as file:
        if os.lseek(file.fileno(), 0, os.SEEK_HOLE) > state.stat().st_size / 4:
            raise Skip("this filesystem reports reserved space as data")
    server.start()
    with open(f"/proc/{server.process.pid}/io", encoding="ascii") as counters:
        read_bytes = int(counters.readline().removeprefix("rchar:"))
    expect(read_bytes < state.stat().st_size / 2, read_bytes)


def put_for_previous(client, key, value):
    """By etcd's API: the answer has the version before."""
    request = etcd_kv.PutRequest(key=key.encode(), value=value, prev_kv=True)
    return client.call("etcdserverpb.KV/Put", request, etcd_kv.PutResponse)


@test
def a_write_that_needs_a_damaged_record_waits_for_the_new_state(story):
    """What it would answer is not known, so it answers nothing and does not follow the log."""
    for put, of_index in ((Client.put, True), (put_for_previous, True), (put_for_previous, False)):
        value = value_of(story)
        server = server_with_damaged_record(story, value, of_index, SCRUB_PER_SECOND=0)
        code = code_of(put, server.client(), "damaged", value)
        expect(code == grpc.StatusCode.UNAVAILABLE, put, of_index, code)
        expect_repaired(server, value)
        server.kill()


@test
def a_watch_never_tells_a_damaged_version(story):
    value = value_of(story)
    server = server_with_damaged_record(story, value, SCRUB_PER_SECOND=0)
    watch = Watch(server.client(), "damaged", start=2)
    told = []
    code = code_of(lambda: told.extend(change for answer in watch for change in answer.changes))
    expect(code == grpc.StatusCode.UNAVAILABLE and told == [], code, told)
    expect_repaired(server, value)


@test
def scrub_finds_a_damaged_record_that_nobody_reads(story):
    value = value_of(story)
    expect_repaired(server_with_damaged_record(story, value, SCRUB_PER_SECOND=1000), value)
    expect_repaired(server_with_damaged_record(story, value), value)


@test
def scrub_stops_at_a_damaged_entry(story):
    """It need not be replayed; but a node whose log is damaged may have forgotten what it said."""
    server = story.server().start()
    client = server.client()
    value = value_of(story)
    client.put("damaged", value)
    for number in range(2000):
        client.put(f"after-{number}", "it")
    expect(server.terminate() == 0)
    expect(flip(newest_segment(server), value) > 0)
    server.launch()
    expect(server.exit_status(20) == DAMAGED, server.log())
    expect(re.search("level=error.*log", server.log()), server.log())


# ---- Errors of the device -----------------------------------------------------------------------


def fail_at(story, system_call, number):
    server = story.server(STATE_FLUSH_MS=50)
    ledger = story.ledger()
    server.launch(under=with_fault(system_call, f"error=EIO:when={number}"))
    wait_until(lambda: server.is_serving() or not server.is_running(), 20, "a start or an end")
    if server.is_running():
        load = story.load(server, ledger, writers=3).start()
        wait_until(lambda: not server.is_running(), 20, f"its end by {system_call} {number}")
        load.stop()
    expect(server.exit_status() == 1, server.log())
    expect(re.search("level=error", server.log()), "not a word:", server.log())
    server.start()
    ledger.verify(server)
    server.kill()
    return ledger


@test
def ends_at_a_failed_sync(story):
    for number in (1, 2, 3, 4, 5, 7, 10, 20):
        fail_at(story, "fdatasync", number)


@test
def ends_at_a_failed_write(story):
    for number in (1, 2, 3, 4, 5, 7, 10, 20):
        fail_at(story, "pwrite64", number)


# ---- Order of effects ---------------------------------------------------------------------------


@test
def answers_no_put_before_its_sync_returned(story):
    """A sync that takes long holds up the answer by as much."""
    for system_call in ("fdatasync", "pwrite64"):
        server = story.server(**NO_FLUSH)
        server.start(under=with_fault(system_call, "delay_exit=200000"))
        client = server.client()
        for number in range(5):
            began = time.monotonic()
            client.put(f"key-{number}", "value")
            took = time.monotonic() - began
            expect(took >= 0.2, f"answered {took} s after it was sent, in spite of {system_call}")
        server.kill()


HTTP2_HEADERS = 1


def http2_frame_types(data):
    types = []
    while len(data) >= 9:
        types.append(data[3])
        data = data[9 + int.from_bytes(data[:3], "big"):]
    return types


def bytes_in(line):
    """What `strace -xx` shows of a call's buffers."""
    return b"".join(bytes.fromhex(text.replace("\\x", ""))
                    for text in re.findall(r'iov_base="((?:\\x[0-9a-f]{2})*)"', line))


@test
def sends_answers_after_syncs_in_the_order_of_system_calls(story):
    trace = story.directory / "trace"
    server = story.server(**NO_FLUSH)
    server.start(under=["strace", "-D", "-f", "-qq", "-xx", "-s", "65536", "-o", str(trace), "-e",
                        "trace=fdatasync,pwrite64,sendmsg,recvmsg"])
    client = server.client()
    for number in range(50):
        client.put(f"order-{number:04}", "value")
    server.kill()
    done, answers, is_asked = {}, 0, False  # by thread: others write other files
    for line in trace.read_text(errors="replace").splitlines():
        thread = line.split()[0]
        has_returned = re.search(r"\) += \d+", line) is not None
        if "recvmsg" in line and b"order-" in bytes_in(line):
            done, is_asked = {}, True
        elif "pwrite64" in line and has_returned:
            done[thread] = ["pwrite64"]
        elif "fdatasync" in line and has_returned:
            done.setdefault(thread, []).append("fdatasync")
        elif "sendmsg(" in line and is_asked and HTTP2_HEADERS in http2_frame_types(bytes_in(line)):
            expect(any(calls[:2] == ["pwrite64", "fdatasync"] for calls in done.values()),
                   "answered after", done)
            answers, is_asked = answers + 1, False
    expect(answers == 50, answers, "answers seen")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The audit log has a line for every change of access, copy of all data and refusal, or counts its loss."""

import contextlib
import http.client
import os
import re
import shlex
import time

import grpc
from support import expect, main, proto, test
from support.backup import Archive, start, take_base
from support.reflection import methods
from support.scene import ask, enable, login
from support.server import DIE_WITH_THE_TEST
from support.shell import Shell
from support.story import ROOT, SERVER, patient, wait_until
from support.threads import Threads
from support.users import READER

# Methods that change no access and copy no snapshot. Every other one, also a new one, needs a line.
UNAUDITED = re.compile(r"""
    grpc\..* | v3(lock|election)pb\..* | phalanx\.v1\.(KV|Inspect|Raft)Service/.*
    | phalanx\.v1\.ClusterService/(Status|Get\w+|List\w+)
    | etcdserverpb\.(KV/(Range|RangeStream|Put|DeleteRange|Txn) | (Watch|Lease)/.* | Cluster/MemberList
                     | Maintenance/(Status|Hash|HashKV|Alarm) | Auth/(Authenticate|AuthStatus|\w+(Get|List)))
""", re.VERBOSE)

# They need no login.
OPEN = ("grpc.", "phalanx.v1.RaftService/", "etcdserverpb.Auth/Authenticate", "etcdserverpb.Auth/AuthStatus")

QUIET = {"LOG_LEVEL": "error", "BCRYPT_COST": 4}


def lines(node, **fields):
    found = [dict(word.split("=", 1) for word in shlex.split(line))
             for line in node.log().splitlines(keepends=True) if " msg=audit " in line and line.endswith("\n")]
    return [line for line in found if fields.items() <= line.items()]


def wait_for_line(node, **fields):
    return wait_until(lambda: lines(node, **fields), 20, f"an audit line with {fields}")[-1]


@contextlib.contextmanager
def expecting_line(node, method, **fields):
    fields = {"action": method.rpartition("/")[2], "from": "127.0.0.1", **fields}
    before = len(lines(node, **fields))
    yield
    wait_until(lambda: len(lines(node, **fields)) > before, 5, f"an audit line for {method} with {fields}")
    time.sleep(0.01)  # below the limit of one host


def call(client, method, request, **metadata):
    with contextlib.suppress(grpc.RpcError):
        next(client.channel.stream_stream(f"/{method}")(iter([request]), metadata=list(metadata.items()),
                                                        timeout=patient(30)), None)


def request_over_http(address, verb, path, body=None, source="127.0.0.1", **headers):
    host, port = address.rsplit(":", 1)
    with contextlib.closing(http.client.HTTPConnection(host, port, patient(20), (source, 0))) as connection:
        connection.request(verb, path, body, headers)
        return connection.getresponse().status


def gateway_routes():
    routes = re.findall(r'\{"([\w/-]+)", "/(\w+\.[\w./]+)"\}', (ROOT / "src/gateway/routes.c").read_text())
    expect(len(routes) > 45, routes)
    return routes


def start_quietly(story, **settings):
    """At this level it does not log its address, so it has a fixed one."""
    node = story.cluster(1, **QUIET, **settings).launch()["a"]
    node.address = f"127.0.0.1:{node.port.number}"
    node.put("k", b"v")
    return node


@test
def every_method_that_changes_access_or_copies_all_data_writes_a_line_at_any_level(story):
    node = start_quietly(story)
    client = node.client()
    audited = [(method, request) for method, request in methods(client) if not UNAUDITED.fullmatch(method)]
    expect(len(audited) >= 30, audited)
    for method, request in audited:
        with expecting_line(node, method, via="grpc"):
            call(client, method, request)
    for path, method in gateway_routes():
        if not UNAUDITED.fullmatch(method):
            with expecting_line(node, method, via="http"):
                request_over_http(node.address, "POST", f"/v3/{path}", "{}")
    for action in ("Snapshot", "SaveSnapshot"):
        wait_for_line(node, action=action, result="ok")


@test
def every_call_without_a_valid_token_writes_a_line(story):
    node = story.server(DEBUG_KEYS="on", BCRYPT_COST=4, TICK_MS=10).start()
    client = node.client()
    enable(client, *READER)
    for method, request in methods(client):
        for metadata in ({}, {"token": "expired"}) if not method.startswith(OPEN) else ():
            is_paged = method.endswith("/RangeStream")  # its pages are Range requests, and it refuses filters
            with expecting_line(node, "Range" if is_paged and not metadata else method, result="refused", via="grpc"):
                call(client, method, b"\x0a\x01a" if is_paged else request, **metadata)
    with expecting_line(node, "Range", result="refused", via="http"):
        request_over_http(node.address, "POST", "/v3/kv/range", '{"key": "YQ=="}')
    ann = {"Authorization": "Bearer " + login(client, "ann", "a")}
    for path in ("/debug/keys?prefix=q", *(f"/debug/data?view={view}&prefix=q"
                                           for view in ("usage", "locks", "leases", "versions"))):
        for by, headers in (("", {}), ("ann", ann)):
            with expecting_line(node, "Browse", result="refused", via="dashboard", by=by):
                request_over_http(f"127.0.0.1:{node.debug_port}", "GET", path, **headers)
    count = len(lines(node))
    for path in ("/health", "/livez", "/readyz", "/metrics"):
        expect(request_over_http(node.address, "GET", path) == 200 and len(lines(node)) == count, path)


@test
def every_member_logs_what_it_applies_and_who_joins(story):
    cluster = story.cluster(3, BCRYPT_COST=4, AUTOPILOT_JOIN="on", LOG_KEEP_ENTRIES=0, STATE_FLUSH_MS=50).start()
    leader = cluster.leader()
    called, stopped = cluster.others(leader)
    sh = Shell(called.address)
    for step in ("put k v", "compact 2", "reads set p/ quorum", "user add root:a", "user grant root root",
                 "auth enable", "auth disable -user root:a"):
        sh.ok(*step.split(), "-timeout", "60s")
    for node in cluster:
        wait_for_line(node, action="Compact", via="raft", revision="2")
        wait_for_line(node, action="SetReadRule", via="raft")
        wait_for_line(node, action="UserGrantRole", via="raft", user="root", role="root")
    disabled = [wait_for_line(node, action="AuthDisable", result="ok", by="root", via="raft") for node in cluster]
    expect(len({(line["index"], line["from"]) for line in disabled}) == 1 and disabled[0]["from"] == "127.0.0.1")
    cluster.newcomer("new").launch()
    for node in (leader, called, stopped):
        wait_for_line(node, action="AddMember", via="raft", member="new")
    wait_for_line(leader, action="SendSnapshot", member="new")


@test
def a_noisy_client_hides_no_refusal_of_another_and_its_lost_lines_are_counted(story):
    node = story.server(BCRYPT_COST=4, TICK_MS=10).start()
    client = node.client()
    enable(client, *READER)

    def read_in_a_burst():
        """One call after the other would stay below the limit of 20 lines a second on a busy machine."""
        read = client.channel.unary_unary("/etcdserverpb.KV/Range")
        request = proto.etcd_kv.RangeRequest(key=b"q").SerializeToString()
        for response in [read.future(request, timeout=patient(20)) for _ in range(100)]:
            response.exception()

    class Noise(Threads):
        def work(self, number, _chance):
            while not self.is_stopping:
                if number == 0:
                    read_in_a_burst()
                else:
                    ask(client, 'Auth/Authenticate name:"eve" password:"x"')

    noise = Noise(story, range(2))
    story.at_end(noise.stop)
    noise.start()
    node.wait_for_log("action=Range .* suppressed=", 60)
    for source in ("127.0.0.1", "127.0.0.2"):
        for _ in range(10):
            request_over_http(node.address, "POST", "/v3/auth/authenticate", '{"name":"ann","password":"x"}', source)
        expect(len(lines(node, action="Authenticate", user="ann", **{"from": source})) == 10, source)
    noise.stop()
    node.wait_for_log("msg=alert name=PhalanxAuditLost")
    expect(node.metric("phalanx_audit_lines_lost_total") > 0)


@test
def backup_now_has_one_line_however_often_it_polls(story):
    node = start(story, Archive(story))
    for count in (1, 2):
        take_base(node)
        expect(len(lines(node, action="TakeBackup")) == count, lines(node))


@test
def a_line_that_standard_error_does_not_take_is_counted(story):
    node = story.server(BCRYPT_COST=4, TICK_MS=10)
    reader, writer = os.pipe()
    process = story.launch("the server", [*DIE_WITH_THE_TEST, SERVER], env=node.environment(), stderr=writer)
    story.at_end(lambda: (process.kill(), process.wait(), os.close(writer)))
    with open(reader, encoding="utf-8") as log:
        serving = next(line for line in log if " msg=serving " in line)
    address, node.debug_port = re.search(r"address=(\S+) debug_port=(\d+)", serving).groups()
    Shell(address).ok("role", "add", "r", "-timeout", "60s")
    wait_until(lambda: node.metric("phalanx_audit_lines_lost_total") == 2, 20, "the lines of the call and the entry")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""What deployments of etcd rely on when phalanx-etcd replaces the binary: generated certificates, Unix
sockets, discovery, JSON logs and metrics. With ETCD_CONTROL, the tests that apply run on etcd."""

import contextlib
import http.client
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import time

from support import expect, main, proto, test
from support.client import CallFailed, Client
from support.etcd_member import CONTROL, PROGRAM, Member, bootstrap, initial_cluster, skip_on_etcd
from support.scene import ask
from support.server import with_fault
from support.shell import Shell
from support.story import SANITIZERS, SERVER, wait_until
from support.tls import Authority

READY = "ready to serve client requests"


def post(connection, path, body):
    connection.request("POST", path, json.dumps(body))
    response = connection.getresponse()
    expect(response.status == 200, response.status)
    return json.load(response)


def get(connection, path):
    connection.request("GET", path)
    return connection.getresponse().read().decode()


def unverified(address):
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return http.client.HTTPSConnection(address, context=context, timeout=60)


def over_socket(path):
    connection = http.client.HTTPConnection("localhost")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.connect(str(path))
    return connection


def refusal(story, *arguments, **variables):
    done = subprocess.run(arguments, capture_output=True, text=True, timeout=120, cwd=story.directory, check=False,
                          env={"PHALANX_SERVER": os.path.abspath(SERVER), **SANITIZERS, **variables})
    expect(done.returncode == 2, done)
    return done.stderr


def json_lines(text):
    return [json.loads(line) for line in text.splitlines()]


@test
def members_with_generated_certificates_form_a_cluster(story):
    members = [Member(story, name, auto_tls="true", peer_auto_tls="true") for name in "ab"]
    for member in members:
        member.flags = {name: str(value).replace("http://", "https://") for name, value in member.flags.items()}
    for member in members:
        member.run(initial_cluster=initial_cluster(*members))
    for member in members:
        member.wait_for_log(READY, 60)
        expect(CONTROL or member.log().count("authenticates nobody") == 2, member.log())
    post(unverified(members[0].address), "/v3/kv/put", {"key": "aw==", "value": "dg=="})
    members[1].terminate()
    members[1].run().wait_for_log(READY, 60)
    expect(post(unverified(members[1].address), "/v3/kv/range", {"key": "aw=="})["kvs"][0]["value"] == "dg==")


@test
def generated_certificates_never_replace_a_verification(story):
    skip_on_etcd("it ignores these flags")
    own = Authority(story.directory, "ca").issue("a", "IP:127.0.0.1")
    for flag in ("--peer-client-cert-auth", f"--peer-trusted-ca-file={own.ca}", "--peer-cert-allowed-cn=a"):
        said = refusal(story, PROGRAM, "--peer-auto-tls", "--listen-peer-urls=https://localhost:1", flag)
        expect("cannot be combined with " + flag.split("=")[0] in said, said)
    settings = subprocess.check_output(
        [SERVER, "--etcd", "--auto-tls", "--listen-client-urls=https://localhost:1", f"--trusted-ca-file={own.ca}",
         "--", "--check-config"], text=True, stderr=subprocess.DEVNULL)
    expect("TLS_CLIENT_AUTH=on" in settings and f"TLS_CA={own.ca}" in settings and "PRIVATE" not in settings, settings)


@test
def clients_use_a_unix_socket_that_a_crash_has_left(story):
    path = story.directory / "a b:2379"
    member = Member(story, "a")
    member.run(listen_client_urls=f"unix://{path},{member.client_url}").wait_for_log(READY, 60)
    post(over_socket(path), "/v3/kv/put", {"key": "aw==", "value": "dg=="})
    member.kill()
    expect(path.is_socket())
    member.run().wait_for_log(READY, 60)
    expect(post(over_socket(path), "/v3/kv/range", {"key": "aw=="})["count"] == "1")
    expect(CONTROL or Shell(f"unix://{path}").ok("get", "k").strip() == b"v")
    member.terminate()
    expect(not path.exists())


@test
def a_socket_never_replaces_a_live_socket_or_a_file(story):
    skip_on_etcd("it deletes both")
    live, file = story.directory / "live", story.directory / "file"
    file.write_text("kept")
    with socket.socket(socket.AF_UNIX) as other:
        other.bind(str(live))
        other.listen()
        for path, reason in ((live, "already in use"), (file, "File exists")):
            member = Member(story, path.name).run(listen_client_urls=f"unix://{path}")
            expect(member.exit_status(60) != 0 and reason in member.log(), member.log())
        expect(live.is_socket() and file.read_text() == "kept")


@test
def the_cli_uses_tls_on_a_unix_socket(story):
    skip_on_etcd("the CLI needs the native API")
    own = Authority(story.directory, "ca").issue("a", "DNS:localhost")
    url = f"unixs://{story.directory}/tls.sock"
    member = Member(story, "a", cert_file=own.cert, key_file=own.key)
    member.run(listen_client_urls=url, advertise_client_urls=url).wait_for_log(READY, 60)
    Shell(url).ok("put", "k", "v", "-tls-ca", str(own.ca))


@test
def every_line_of_a_json_log_is_json(story):
    skip_on_etcd("it prints usage errors and panics as text")
    for arguments, variables in (
            ([PROGRAM, "--data-dir", "--log-format=json"], {}),
            ([PROGRAM, "--name=a b"], {"ETCD_LOG_FORMAT": "json"}),
            ([SERVER, "--nonsense", "--log-format", "json"], {}),
            ([SERVER], {"LOG_FORMAT": "json", "TICK_MS": 'so"on'})):
        expect([line["level"] for line in json_lines(refusal(story, *arguments, **variables))] == ["error"], arguments)
    member = Member(story, "a", log_format="json", snapshot_count=1)
    member.settings["GRPC_VERBOSITY"] = "debug"
    member.run().wait_for_log(READY, 60)
    story.plans_crash = True
    member.send_signal(signal.SIGABRT)
    member.exit_status(60)
    lines = json_lines(member.log())
    for level, text in (("warn", "--snapshot-count is ignored"), ("info", r"\.cc:\d+"), ("error", "stack trace")):
        expect(any(line["level"] == level and re.search(text, line["msg"]) for line in lines), "no", level, text)


@test
def members_find_each_other_through_a_discovery_service(story):
    service = Member(story, "service").run().wait_for_writes()
    flags = {"discovery_token": "t", "discovery_endpoints": service.client_url}
    expect(Member(story, "early", **flags).run().exit_status(60) != 0, "it started without a size")
    expect(ask(service.client(), 'KV/Put key:"/_etcd/registry/t/_config/size" value:"2"').startswith("header"))
    members = [Member(story, name, **flags).run() for name in "ab"]
    expect(set(members[0].wait_for_writes().members()) == {"a", "b"})
    expect(Member(story, "late", **flags).run().exit_status(60) != 0, "it started in a full cluster")
    service.terminate()
    members[1].terminate()
    expect(set(members[1].run().wait_for_writes().members()) == {"a", "b"})


@test
def discovery_refuses_members_that_share_a_name(story):
    skip_on_etcd("it merges them")
    service = Member(story, "service").run().wait_for_writes()
    for key, value in (("_config/size", "2"), ("members/1", "a=http://127.0.0.1:1")):
        ask(service.client(), f'KV/Put key:"/_etcd/registry/t/{key}" value:"{value}"')
    member = Member(story, "a", discovery_token="t", discovery_endpoints=service.address).run()
    expect(member.exit_status(60) == 2 and "distinct names" in member.log(), member.log())


@test
def operations_are_counted_as_in_etcd(story):
    member = Member(story, "a").run()
    member.wait_for_log(READY, 60)
    client = Client(member.address)
    story.at_end(client.close)

    def counts():
        connection = http.client.HTTPConnection(member.address, timeout=60)
        connection.request("GET", "/metrics")
        found = re.findall(r"^etcd_mvcc_(put|delete|range|txn)_total (\d+)", connection.getresponse().read().decode(),
                           re.MULTILINE)
        return {name: int(count) for name, count in found}

    for request in ('KV/Put key:"a"', 'KV/Range key:"a"', 'KV/DeleteRange key:"missing"',
                    'KV/Txn success{request_put{key:"b"}} success{request_put{key:"c"}} failure{request_put{key:"d"}}',
                    'KV/DeleteRange key:"a" range_end:"z"', "Lease/LeaseGrant ID:7 TTL:600",
                    'KV/Put key:"x" lease:7', 'KV/Put key:"y" lease:7', "Lease/LeaseRevoke ID:7"):
        expect(ask(client, request).startswith("header"), request)
    expected = {"put": 5, "delete": 4, "range": 1, "txn": 2}
    # The count of reads is published later than the counts of writes.
    wait_until(lambda: all(counts()[name] >= count for name, count in expected.items()), 60, expected)
    found = counts()
    expect(found == expected, found)


@test
def rejected_connections_name_their_endpoint(story):
    authority = Authority(story.directory, "ca")
    member = Member(story, "a").use_tls(authority, authority).run()
    member.wait_for_log(READY, 60)
    for url, endpoint in ((member.client_url, "client"), (member.peer_url, "peer")):
        with contextlib.suppress(OSError):
            get(unverified(url.removeprefix("https://")), "/version")
        member.wait_for_log(f"rejected connection on {endpoint} endpoint", 60)


@test
def a_slow_request_is_logged_without_its_key(story):
    member = Member(story, "a", warning_unary_request_duration="1us").run()
    member.wait_for_log(READY, 60)
    ask(member.client(), 'KV/Put key:"private"')
    member.wait_for_log("request stats.*etcdserverpb.KV/Put", 60)
    expect(CONTROL or "private" not in member.log(), member.log())


@test
def debug_vars_shows_the_raft_status(story):
    member = Member(story, "a").run().wait_for_writes()
    status = member.etcd_status()
    found = json.loads(get(http.client.HTTPConnection(member.address, timeout=60), "/debug/vars"))
    raft = found["raft.status"]
    expect(raft["id"] == raft["lead"] == f"{status.leader:x}" and raft["raftState"] == "StateLeader", found)
    expect(raft["term"] == status.raftTerm and found["file_descriptor_limit"] > 0, found)


@test
def the_gateway_passes_over_a_member_that_is_down(story):
    member, gateway = Member(story, "a").run().wait_for_writes(), Member(story, "gateway")
    gateway.launch("gateway", "start", "--listen-addr", gateway.address,
                   f"--endpoints={gateway.new_url()},{member.address}")
    gateway.wait_for_log("ready to proxy client requests", 60)
    value = "dnZ2" * 100000
    post(http.client.HTTPConnection(gateway.address, timeout=60), "/v3/kv/put", {"key": "aw==", "value": value})
    found = post(http.client.HTTPConnection(gateway.address, timeout=60), "/v3/kv/range", {"key": "aw=="})
    expect(found["kvs"][0]["value"] == value)
    if not CONTROL:
        gateway.send_signal(signal.SIGTERM)
        expect(gateway.exit_status(60) == 0)
        expect("usage" in refusal(story, PROGRAM, "gateway", "start", "--discovery-srv=example.invalid"))


@test
def a_learner_that_logs_ready_can_be_promoted(story):
    """Its slow disk lets it acknowledge the log long after it has found the leader."""
    skip_on_etcd("etcd may refuse the first attempt")
    first, = bootstrap(Member(story, "a", election_timeout=10000))
    new = Member(story, "b", election_timeout=10000)
    added = first.member("Add", peerURLs=new.peer_urls(), isLearner=True)
    new.join(first, under=with_fault("fdatasync", "delay_exit=300000")).wait_for_log(READY)
    refusal = first.refusal("Promote", ID=added.member.ID)
    expect(refusal is None, refusal)


@test
def a_slow_write_does_not_time_out_before_its_deadline(story):
    """Go programs test for context.DeadlineExceeded, which only their own clock produces."""
    members = bootstrap(*(Member(story, name, election_timeout=5000) for name in "abcde"))
    leader = next(one for one in members if (status := one.etcd_status()).leader == status.header.member_id)
    follower, *paused = (one for one in members if one is not leader)
    for one in paused:
        one.pause()
    for asked in (leader, follower):
        began = time.monotonic()
        try:
            outcome = asked.call("KV/Put", proto.etcd_kv.PutRequest(key=b"k"), proto.etcd_kv.PutResponse, timeout=0.8)
        except CallFailed as failed:
            outcome = failed
        expect(isinstance(outcome, CallFailed) and time.monotonic() - began >= 0.8, asked.name, outcome)
    for one in paused:
        one.resume()


if __name__ == "__main__":
    main()

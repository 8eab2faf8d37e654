#!/usr/bin/env python3
"""A token is valid at every member, even a lagging one, and expires when no member sees it in use."""

import queue
import subprocess
import time

from support import expect, main, test
from support.background import Background
from support.client import Client
from support.cluster import STEADY
from support.mirrors import wait_for_files
from support.scene import ask, enable, login
from support.shell import OK, Shell, run
from support.story import patient, wait_until
from support.tls import Authority

import grpc

SHORT_LIFETIME_S = 12
WATCH = 'Watch/Watch create_request:{key:"k"}'


@test
def a_token_in_use_at_one_member_is_valid_at_all_and_expires_at_all(story):
    lifetime_s = round(patient(1))
    cluster = story.cluster(3, BCRYPT_COST=4, AUTH_TOKEN_S=lifetime_s).start()
    busy, idle, restarted = cluster.leader(), *cluster.others(cluster.leader())
    sh = Shell(busy.address)
    for step in ("user add root:a -timeout 60s", "user grant root root", "auth enable"):
        sh.ok(*step.split())
    token = sh.ok("login", "root", stdin=b"a\n").decode().strip()

    def is_valid(node):
        return run("user", "list", "-addr", node.address, "-timeout", "60s", PHALANX_TOKEN=token)[0] == OK

    expect(is_valid(idle))
    restarted.terminate()
    until = time.monotonic() + 2 * lifetime_s + 1
    while time.monotonic() < until:
        expect(is_valid(busy))
        time.sleep(0.2)
    expect(is_valid(idle))
    restarted.launch()
    wait_until(lambda: is_valid(busy) and restarted.is_serving() and is_valid(restarted), 20, "the restarted member")
    time.sleep(lifetime_s + patient(1))
    expect(not any(is_valid(node) for node in cluster))


def expect_new_tokens_at_a_lagging_member(story, **settings):
    """Without read leases, writes do not wait for the lagging member."""
    cluster = story.cluster(3, BCRYPT_COST=4, LEASE_READS="off", **STEADY, **settings).start()
    leader = cluster.wait_until_all_follow()
    late = cluster.others(leader)[0]
    first, lagging = leader.client(), late.client()
    cluster.links.slow([leader.name], [late.name], 200)

    def expect_ok(client, token, *steps):
        for step in steps:
            said = ask(client, step, token=token)
            expect(said.startswith("header"), step, said)

    enable(first)
    old = login(first, "root", "r")
    expect_ok(lagging, old, 'KV/Put key:"k"')
    expect_ok(first, old, "Auth/AuthEnable")  # rotates the signing key
    root = login(first, "root", "r")
    expect_ok(lagging, root, 'KV/Range key:"k"')
    expect("invalid auth token" in ask(lagging, 'KV/Range key:"k"', token=old))
    expect_ok(first, root, 'Auth/UserAdd name:"ann" password:"a"')
    ann = login(first, "ann", "a")
    expect_ok(lagging, ann, "Maintenance/Status")
    if not settings:  # a change of roles ends a JSON Web Token
        expect_ok(first, root, 'Auth/RoleAdd name:"reader"', 'Auth/UserGrantRole user:"ann" role:"reader"')
        expect("permission denied" in ask(lagging, WATCH, token=ann))
        expect_ok(first, root, 'Auth/RoleGrantPermission name:"reader" perm:{key:"k"}')
        said = ask(lagging, WATCH, token=ann)
        expect("created" in said and "canceled" not in said, said)
        expect("permission denied" in ask(lagging, "Maintenance/Snapshot", token=ann))
        expect_ok(first, root, 'Auth/UserGrantRole user:"ann" role:"root"')
        expect("blob" in ask(lagging, "Maintenance/Snapshot", token=ann))


@test
def a_lagging_member_accepts_new_tokens(story):
    expect_new_tokens_at_a_lagging_member(story)


@test
def a_lagging_member_accepts_new_web_tokens(story):
    key = story.directory / "jwt.key"
    subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", key], check=True)
    expect_new_tokens_at_a_lagging_member(story, JWT_KEY=key)


@test
def a_stream_with_a_certificate_gets_a_retryable_error_when_authentication_is_enabled(story):
    authority = Authority(story.directory, "ours")
    node, root = authority.issue("node", "DNS:phalanx.test"), authority.issue("root")
    server = story.server(BCRYPT_COST=4, **node.settings())
    server.launch()
    wait_until(server.is_serving, 60, "that it serves")
    credentials = grpc.ssl_channel_credentials(*(path.read_bytes() for path in (root.ca, root.key, root.cert)))
    client = Client(server.address, credentials, "phalanx.test")
    requests = queue.Queue()
    streams = [client.channel.stream_stream(f"/etcdserverpb.{method}")(iter(requests.get, None), timeout=patient(20))
               for method in ("Watch/Watch", "Lease/LeaseKeepAlive")]
    for stream in streams:
        stream.initial_metadata()
    enable(client)
    for stream in streams:
        expect(stream.code() == grpc.StatusCode.UNAVAILABLE, stream.code())
    for _ in streams:
        requests.put(None)
    said = ask(client, WATCH)
    expect("created" in said and "canceled" not in said, said)
    client.close()


def start_with_short_token(story):
    sh = Shell(story.server(BCRYPT_COST=4, AUTH_TOKEN_S=SHORT_LIFETIME_S).start().address)
    for step in ("put c/a before -timeout 60s", "user add root:a", "user grant root root", "auth enable"):
        sh.ok(*step.split())
    return sh, sh.ok("login", "root", stdin=b"a\n").decode().strip()


@test
def an_idle_mirror_keeps_its_token_alive(story):
    sh, token = start_with_short_token(story)
    Background(story, sh.address, "mirror", "c/", "out", PHALANX_TOKEN=token)
    wait_for_files(story.directory / "out", {"a": "before"})
    time.sleep(2 * SHORT_LIFETIME_S + 2)
    sh.ok("put", "c/a", "after", "-user", "root:a")
    wait_for_files(story.directory / "out", {"a": "after"})


def register_with_short_token(story, *flags):
    sh, token = start_with_short_token(story)
    service = Background(story, sh.address, "register", "web", "a", "-ttl", "10m", *flags, "--", "sleep", "1000",
                         PHALANX_TOKEN=token)

    def is_registered():
        expect("UNAUTHENTICATED" not in service.output(), service.output())
        return sh.ok("scan", "web", "-user", "root:a") != b""

    wait_until(is_registered, 60, "the registration")
    time.sleep(2 * SHORT_LIFETIME_S + 2)
    sh.ok("delete", "web", "-user", "root:a")
    wait_until(is_registered, 60, "that the key is put again")


@test
def a_registration_keeps_its_token_alive_between_rare_renewals(story):
    register_with_short_token(story)


@test
def a_registration_keeps_its_token_alive_between_slow_checks(story):
    register_with_short_token(story, "-check", "sleep 7")


if __name__ == "__main__":
    main()

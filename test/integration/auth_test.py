#!/usr/bin/env python3
"""Users and roles: nothing is open to strangers, whatever the way in, and a login holds everywhere."""

import base64
import subprocess
import threading
import time
import urllib.error
import urllib.request
from pathlib import Path

from support import expect, main, test
from support.client import CallFailed, insist
from support.cluster import STEADY
from support.reflection import methods
from support.scene import ask, enable, is_same, login, read, stream
from support.story import patient, wait_until
from support.users import READER, web_token

import grpc

CODE = grpc.StatusCode

# Who has not logged in: of phalanx.v1, of etcd's API, and of its locks and elections.
STRANGER = ("UNAUTHENTICATED authentication is enabled: log in first",
            "INVALID_ARGUMENT etcdserver: user name is empty",
            "UNKNOWN etcdserver: user name is empty")

# Open to everybody. Nodes prove who they are.
OPEN = ("grpc.health.v1.Health/", "grpc.reflection.", "phalanx.v1.RaftService/",
        "etcdserverpb.Auth/Authenticate", "etcdserverpb.Auth/AuthStatus")


@test
def answers_as_etcd_does(story):
    client = story.server().start().client()
    for request, right in read(Path(__file__).parent / "scenes/auth.txt"):
        said = ask(client, request)
        expect(is_same(said, right), f"{request}\n  right: {right}\n  said:  {said}")


# ---- Strangers ----------------------------------------------------------------------------------


def what_is_said(client, method, request, **metadata):
    """The first answer, or the error, to a call of any kind."""
    call = client.channel.stream_stream(f"/{method}")
    try:
        for answer in call(iter([request]), metadata=list(metadata.items()), timeout=patient(30)):
            return answer
        return "nothing"
    except grpc.RpcError as error:
        return f"{error.code().name} {error.details()}"


@test
def a_stranger_gets_nothing_from_any_method(story):
    client = story.server().start().client()
    enable(client)
    ask(client, 'root:r@KV/Put key:"a" value:"secret"')
    open_methods = []
    for method, request in methods(client):
        is_paged = method.endswith("/RangeStream")  # it refuses filters, so it gets only key: "a"
        said = what_is_said(client, method, b"\x0a\x01a" if is_paged else request)
        if method.startswith(OPEN):
            open_methods.append(method)
        elif isinstance(said, bytes):
            expect(b"user name is empty" in said and b"secret" not in said, method, said)
        else:
            expect(said in STRANGER, method, said)
    expect(len(open_methods) >= 7, open_methods)


@test
def a_forged_mark_gives_no_rights(story):
    client = story.server().start().client()
    enable(client, *READER)
    token = login(client, "ann", "a")
    for metadata in ({"phalanx-forwarded": "1"}, {"phalanx-forwarded": "1", "phalanx-caller": "root"},
                     {"phalanx-caller": token}, {"phalanx-caller": ""}, {"token": "root"},
                     {"token": token[:-1]}, {"token": token + "A"}, {"token": ""},
                     {"token": "A" * 7000}, {"authorization": "Basic cm9vdDpy"},
                     {"authorization": "Bearer " + "root"}, {"grpcgateway-accept": "1"}):
        for step in ('KV/Range key:"p/1"', 'KV/Put key:"p/1"', "Auth/UserList",
                     "Maintenance/Snapshot"):
            said = ask(client, step, **metadata)
            expect(not said.startswith("header"), metadata, step, said)


@test
def a_token_comes_in_either_field(story):
    client = story.server().start().client()
    enable(client)
    token = login(client, "root", "r")
    for metadata in ({"token": token}, {"authorization": token},
                     {"authorization": f"Bearer {token}"}):
        said = ask(client, 'KV/Put key:"a"', **metadata)
        expect(said.startswith("header"), metadata, said)


def look_at_keys(node, authorization=None):
    request = urllib.request.Request(f"http://127.0.0.1:{node.debug_port}/debug/keys?prefix=p")
    if authorization:
        request.add_header("Authorization", authorization)
    try:
        with urllib.request.urlopen(request, timeout=patient(30)) as answer:
            return answer.status, answer.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


def basic(text):
    return "Basic " + base64.b64encode(text.encode()).decode()


@test
def the_debug_page_shows_keys_to_those_who_may_read_them(story):
    server = story.server(DEBUG_KEYS="on").start()
    client = server.client()
    client.put("p/1", "secret")
    expect(b"secret" in look_at_keys(server)[1], "nobody has to log in yet")
    enable(client, *READER)
    for text in (None, "Basic", basic("root:x"), basic("nobody:r"), basic("root"), basic("ann:a"),
                 basic(":"), "Bearer nonsense", "Basic " + "A" * 5000):
        code, body = look_at_keys(server, text)
        expect(code == 401 and b"secret" not in body, text, code, body)
    for text in (basic("root:r"), "Bearer " + login(client, "root", "r")):
        code, body = look_at_keys(server, text)
        expect(code == 200 and b"secret" in body, text, code, body)


# ---- Watches ------------------------------------------------------------------------------------


@test
def a_watch_tells_only_what_its_user_may_read(story):
    client = story.server().start().client()
    enable(client, *READER)
    for key, reason in (('key:"p/1"', ""), ('key:"q"', "PermissionDenied"),
                        ('key:"p/" range_end:"q"', "PermissionDenied"),
                        ('key:"p/" range_end:"\\x00"', "PermissionDenied")):
        said = ask(client, f"ann:a@Watch/Watch create_request:{{{key}}}")
        expect(("canceled: true" in said) == bool(reason) and reason in said, key, said)
    said = ask(client, 'Watch/Watch create_request:{key:"p/1"}')
    expect("user name is empty" in said, said)


@test
def a_watch_with_an_ended_login_is_refused_in_its_answer(story):
    """If the call failed instead, jetcd would not log in again, but give the watch up."""
    client = story.server().start().client()
    enable(client, *READER)
    said = ask(client, 'ended@Watch/Watch create_request:{key:"p/1"}')
    expect(is_same(said, 'header { revision: 1 } watch_id: -1 created: true canceled: true cancel_reason: '
                   '"rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"'), said)


@test
def a_watch_ends_with_the_rights_of_its_user(story):
    client = story.server().start().client()
    enable(client, *READER)
    token = login(client, "ann", "a")
    watch = stream(client, 'Watch/Watch create_request:{key:"p/1"}', token=token)
    expect(next(watch).created)
    said = ask(client, 'root:r@Auth/UserRevokeRole name:"ann" role:"reader"')
    expect(said.startswith("header"), said)
    try:
        next(watch)
        raise AssertionError("the watch goes on")
    except CallFailed as failed:
        expect(failed.code == CODE.UNAVAILABLE, failed)
    said = ask(client, 'Watch/Watch create_request:{key:"p/1"}', token=token)
    expect("PermissionDenied" in said, said)


@test
def a_watch_outlives_changes_for_others(story):
    client = story.server().start().client()
    enable(client, *READER, 'Auth/UserAdd name:"bob" password:"b"',
           'Auth/UserGrantRole user:"bob" role:"reader"')
    step = 'Watch/Watch create_request:{key:"p/1"}'
    ann, bob = (stream(client, step, token=login(client, *user)) for user in (("ann", "a"), ("bob", "b")))
    expect(next(ann).created and next(bob).created)
    ask(client, 'root:r@Auth/UserRevokeRole name:"bob" role:"reader"')
    try:
        next(bob)
        raise AssertionError("the watch goes on")
    except CallFailed as failed:
        expect(failed.code == CODE.UNAVAILABLE, failed)
    ask(client, 'root:r@KV/Put key:"p/1"')
    expect(next(ann).events[0].kv.key == b"p/1")


# ---- Logins -------------------------------------------------------------------------------------


@test
def a_login_at_one_node_holds_at_every_node(story):
    cluster = story.cluster(3, **STEADY).start()
    enable(cluster.leader().client(), *READER)
    for node in cluster:
        token = login(node.client(), "root", "r")
        for other in cluster:
            said = ask(other.client(), f'KV/Put key:"{node.name}"', token=token)
            expect(said.startswith("header"), node.name, other.name, said)
            said = ask(other.client(), 'KV/Range key:"a"', token=token)
            expect(said.startswith("header"), node.name, other.name, said)


@test
def a_new_password_ends_the_logins_of_its_user(story):
    cluster = story.cluster(3, **STEADY).start()
    enable(cluster.leader().client(), *READER)
    clients = [node.client() for node in cluster]
    ann, root = login(clients[0], "ann", "a"), login(clients[0], "root", "r")
    said = ask(clients[1], 'Auth/UserChangePassword name:"ann" password:"b"', token=root)
    expect(said.startswith("header"), said)
    for client in clients:
        said = ask(client, 'KV/Range key:"p/1"', token=ann)
        expect(said == "UNAUTHENTICATED etcdserver: invalid auth token", said)
        said = ask(client, 'KV/Range key:"p/1"', token=root)
        expect(said.startswith("header"), said)
    login(clients[2], "ann", "b")


@test
def others_may_log_users_in_by_web_tokens(story):
    private, public = story.directory / "private.pem", story.directory / "public.pem"
    subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", private], check=True)
    subprocess.run(["openssl", "pkey", "-in", private, "-pubout", "-out", public], check=True)
    client = story.server(JWT_KEY=public).start().client()
    enable(client, *READER)
    now = int(time.time())
    for claims, right in (({"username": "ann"}, "header"), ({"username": "ann", "exp": now + 900}, "header"),
                          ({"username": "ann", "exp": now - 1}, "UNAUTHENTICATED"),
                          ({"username": "eve"}, "PERMISSION_DENIED"), ({}, "UNAUTHENTICATED")):
        said = ask(client, 'KV/Range key:"p/1"', token=web_token(private, claims))
        expect(said.startswith(right), claims, said)
    expect(login(client, "ann", "a"), "passwords are taken as well")


@test
def logins_go_on_when_the_leader_is_killed(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    enable(leader.client(), *READER)
    others = [node.client() for node in cluster.others(leader)]
    kept = login(others[0], "ann", "a")
    done = []

    def log_in(client):
        for _ in range(5):
            insist(lambda: login(client, "ann", "a"))
            done.append(client)

    threads = [threading.Thread(target=log_in, args=[client]) for client in others]
    for thread in threads:
        thread.start()
    wait_until(lambda: done, 60, "the first login")
    leader.kill()
    for thread in threads:
        thread.join()
    expect(len(done) == 10, "logins were refused")
    said = insist(lambda: next(stream(others[1], 'KV/Range key:"p/1"', token=kept)))
    expect(said.HasField("header"), "a login outlives the leader")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""When, by whom and from where a revision was written, and reads at a time."""

import base64
import datetime
import http.client
import json
import select
import socket
import ssl
import subprocess
import threading
import time

from support import expect, main, test
from support.backup import Archive, Clock, now, wait_until_archived
from support.client import CallFailed, Client
from support.cluster import STEADY
from support.pipeline import Pipeline, put
from support.proto import etcd_kv, etcd_lock, kv
from support.shell import ERROR, NOT_FOUND, OK, USAGE, Shell
from support.story import CLI, wait_until
from support.tls import Authority

import grpc

CLIENT = "127.0.0.7"  # the nodes connect to each other from 127.0.0.1


def from_client_address(story, address):
    """A port whose connections reach `address` from CLIENT."""
    listener = socket.create_server(("127.0.0.1", 0))
    story.at_end(listener.close)
    host, port = address.rsplit(":", 1)

    def relay(near):
        with near, socket.create_connection((host, int(port)), source_address=(CLIENT, 0)) as far:
            try:
                while True:
                    source = select.select([near, far], [], [])[0][0]
                    data = source.recv(1 << 16)
                    if not data:
                        return
                    (far if source is near else near).sendall(data)
            except OSError:
                pass

    def accept():
        try:
            while True:
                threading.Thread(target=relay, args=(listener.accept()[0],), daemon=True).start()
        except OSError:
            pass

    threading.Thread(target=accept, daemon=True).start()
    return f"127.0.0.1:{listener.getsockname()[1]}"


def history(sh, key, *flags):
    return [json.loads(line) for line in sh.ok("history", key, "-origin", "-o", "json", *flags).splitlines()]


def who(change):
    return change["origin"]["user"], change["origin"]["address"], change["origin"]["cause"]


def put_as_json(connection, key):
    connection.request("POST", "/v3/kv/put", json.dumps({"key": base64.b64encode(key).decode()}))
    expect(connection.getresponse().status == 200)
    connection.close()


def write_in_every_way(story, node, prefix):
    """Returns the keys."""
    address = from_client_address(story, node.address)
    client = Client(address)
    story.at_end(client.close)
    client.put(prefix + b"native", "v")
    client.put(prefix + b"large", bytes(1 << 20))
    client.call("etcdserverpb.KV/Put", etcd_kv.PutRequest(key=prefix + b"etcd"), etcd_kv.PutResponse)
    client.call("etcdserverpb.KV/Put", etcd_kv.PutRequest(key=prefix + b"huge", value=bytes(1400 << 10)),
                etcd_kv.PutResponse)  # forwarded as a call of its own
    stream = Pipeline(client)
    stream.send(put(1, prefix.decode() + "pipeline", b"v", sender=b"\x04\x0a\0\0\x01\x03eve"))
    expect(stream.take(1)[1].code == 0)
    stream.end()
    client.channel.unary_unary("/phalanx.v1.KVService/Put")(
        kv.PutRequest(key=prefix + b"claims").SerializeToString(), timeout=60,
        metadata=[("phalanx-sender-bin", b"\x04\x0a\0\0\x01\x03eve"), ("phalanx-ticket", "0" * 32),
                  ("phalanx-client-host", "10.0.0.1")])
    put_as_json(http.client.HTTPConnection(address, timeout=60), prefix + b"http")
    lock = client.call("v3lockpb.Lock/Lock", etcd_lock.LockRequest(name=prefix + b"lock"), etcd_lock.LockResponse)
    ways = (b"native", b"large", b"etcd", b"huge", b"pipeline", b"claims", b"http")
    return [lock.key] + [prefix + way for way in ways]


def origins(node, keys):
    changes = [kv.KeyChange(key=key, revision=node.get(key).mod_revision) for key in keys]
    return list(node.standing_client().call("phalanx.v1.KVService/GetOrigins", kv.GetOriginsRequest(changes=changes),
                                            kv.GetOriginsResponse).origins)


@test
def every_write_of_a_new_cluster_has_its_clients_address(story):
    began_ms = int(time.time() * 1000)
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    keys = write_in_every_way(story, leader, b"leader/")
    keys += write_in_every_way(story, cluster.others(leader)[0], b"follower/")
    found = origins(leader, keys)
    for key, origin in zip(keys, found, strict=True):
        expect((origin.user, origin.address, origin.cause) == (b"", CLIENT, kv.CAUSE_REQUEST), key, origin)
        expect(began_ms <= origin.time_ms <= time.time() * 1000, key, origin)
    expect(all(origins(node, keys) == found for node in cluster))


@test
def a_wrong_delete_is_undone_from_the_time_in_its_history(story):
    sh = Shell(story.server().start().address)
    sh.ok("put", "app/color", "blue", "-timeout", "60s")
    sh.ok("put", "app/size", "3")
    sh.ok("put", "app/color", "green")
    before = sh.ok("export")
    now()
    sh.ok("delete", "app/", "-prefix")
    expect(sh.ok("history", "app/size") == b"3\tput\tapp/size\t3\n5\tdelete\tapp/size\n")
    lines = [line.split("\t") for line in sh.ok("history", "app/color", "-origin").decode().splitlines()]
    expect([line[:1] + line[2:] for line in lines] == [
        ["2", "-", "127.0.0.1", "request", "put", "app/color", "blue"],
        ["4", "-", "127.0.0.1", "request", "put", "app/color", "green"],
        ["5", "-", "127.0.0.1", "request", "delete", "app/color"]], lines)
    first, _, deleted = (line[1] for line in lines)

    sh.ok("import", stdin=sh.ok("export", "-prefix", "app/", "-before", deleted))
    expect(sh.ok("export") == before)

    expect(sh.ok("get", "app/color", "-time", first) == b"blue")
    expect(sh.ok("get", "app/color", "-time", "now") == b"green")
    expect(sh.ok("scan", "-before", deleted) == before)
    page = sh.json("scan", "-prefix", "app/", "-before", deleted, "-limit", "1")
    expect(page["more"] and [item["value"] for item in page["items"]] == ["green"], page)
    status, out, err = sh("get", "app/color", "-time", deleted)
    expect((status, out) == (NOT_FOUND, b"") and b"-before" in err, status, out, err)


@test
def a_time_without_a_revision_is_refused(story):
    clock = Clock(story)
    sh = Shell(story.server(**clock.settings).start().address)
    sh.ok("put", "k", "1", "-timeout", "60s")
    compacted = now()
    sh.ok("put", "k", "2")
    sh.fails(ERROR, "get", "k", "-time", "1h ago", says=["is unknown", "of revision 2"])
    soon = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=59)
    sh.fails(ERROR, "scan", "-time", soon.isoformat(), says=["in the future"])
    sh.fails(USAGE, "get", "k", "-time", "2999-01-01T00:00:00Z", says=["future"])
    sh.fails(USAGE, "get", "k", "-time", "now", "-rev", "2", says=["only one"])
    sh.ok("compact", "3")
    out = sh.fails(ERROR, "export", "-o", "json", "-time", compacted, says=["was compacted", "of revision 3"])
    expect(b"export_failed" in out, out)

    between = now()
    clock.shift(-3600)
    sh.ok("put", "k", "3")
    earlier, later = (change["origin"]["time"] for change in history(sh, "k"))
    expect(later < earlier, earlier, later)
    for moment in (between, later):
        status, out, err = sh("get", "k", "-time", moment)
        expect(status == ERROR and b"stepped back" in err, moment, status, out, err)


@test
def a_watch_shows_how_leases_end(story):
    server = story.server().start()
    sh = Shell(server.address)
    watch = subprocess.Popen([CLI, "watch", "k", "-prefix", "-from", "1", "-origin", "-addr", server.address],
                             stdout=subprocess.PIPE, text=True)
    story.at_end(lambda: (watch.kill(), watch.communicate()))
    lease = sh.ok("lease", "grant", "1h", "-timeout", "60s").decode().split()[1].rstrip(",")
    sh.ok("put", "k1", "v", "-lease", lease)
    sh.ok("put", "k2", "v", "-lease", lease)
    sh.ok("lease", "revoke", lease)
    wait_until(lambda: sh("put", "k3", "v", "-ttl", "2s")[0] == OK, 60, "a put before its lease expires")
    lines = [watch.stdout.readline().rstrip("\n").split("\t")[2:7] for _ in range(6)]
    expect(lines[2:] == [["-", "127.0.0.1", "lease-revoked", "delete", "k1"],
                         ["-", "127.0.0.1", "lease-revoked", "delete", "k2"],
                         ["-", "127.0.0.1", "request", "put", "k3"],
                         ["-", "-", "lease-expired", "delete", "k3"]], lines)


@test
def users_are_named_also_through_a_follower_and_permissions_apply(story):
    authority = Authority(story.directory, "ca")
    node = authority.issue("node", "IP:127.0.0.1", "DNS:node")
    cluster = story.cluster(3, **STEADY, **node.settings())
    for member in cluster:
        member.launch()
    ann, root = (authority.issue(name) for name in ("ann", "root"))
    as_ann, as_root = ([*map(str, user.flags()), "-timeout", "60s"] for user in (ann, root))
    for member in cluster:
        wait_until(member.is_serving, 60, "that it serves")
    shells = [Shell(member.address) for member in cluster]
    sh = shells[0]
    for each in shells:
        each.ok("put", "ann/k", "before authentication", *as_ann)
    context = ssl.create_default_context(cafile=ann.ca)
    context.load_cert_chain(ann.cert, ann.key)
    put_as_json(http.client.HTTPSConnection(sh.address, timeout=60, context=context), b"ann/k")
    for command in (("user", "add", "root", "-no-password"), ("user", "grant", "root", "root"),
                    ("user", "add", "ann", "-no-password"), ("role", "add", "own"),
                    ("role", "grant", "own", "readwrite", "ann/", "-prefix"), ("user", "grant", "ann", "own"),
                    ("auth", "enable")):
        sh.ok(*command, *as_root)
    for each in shells:
        each("get", "ann/k", *as_ann)  # it has applied `auth enable`
        each.ok("put", "ann/k", "after", *as_ann)
    sh.ok("delete", "ann/k", *as_root)
    sh.ok("put", "secret", "v", *as_root)
    expect([who(change)[0] for change in history(sh, "ann/k", *as_ann)] == ["ann"] * 7 + ["root"])
    expect(sh("get", "secret", "-time", "now", *as_ann)[0] not in (OK, NOT_FOUND))

    credentials = grpc.ssl_channel_credentials(*(path.read_bytes() for path in (ann.ca, ann.key, ann.cert)))
    client = Client(sh.address, credentials, "node")
    story.at_end(client.close)

    def ask(key):
        request = kv.GetOriginsRequest(changes=[kv.KeyChange(key=key, revision=10)])
        return client.call("phalanx.v1.KVService/GetOrigins", request, kv.GetOriginsResponse).origins[0]

    expect(ask(b"ann/k") == kv.Origin())
    try:
        expect(False, "it was permitted", ask(b"secret"))
    except CallFailed as failed:
        expect(failed.code.name == "PERMISSION_DENIED", failed)


@test
def origins_survive_a_crash_a_snapshot_and_a_backup(story):
    archive = Archive(story)
    server = wait_until_archived(story.server(**archive.settings).start())
    server.put("k", "1")
    server.put("k", "2")
    written = history(Shell(server.address), "k")
    expect([who(change) for change in written] == [("", "127.0.0.1", "request")] * 2, written)
    snapshot = str(story.directory / "snapshot")
    Shell(server.address).ok("snapshot", "save", snapshot)
    wait_until_archived(server).kill()
    from_snapshot, from_backup = story.directory / "from-snapshot", story.directory / "from-backup"
    Shell("").ok("snapshot", "restore", snapshot, "-data-dir", str(from_snapshot), "-node-id", "node-1", "-no-bump")
    archive.json("restore", "-data-dir", from_backup, "-node-id", "node-1", "-no-bump")
    for again in (server, story.server(from_snapshot), story.server(from_backup)):
        sh = Shell(again.start().address)
        expect(history(sh, "k", "-timeout", "60s") == written, again.data_dir)
        again.put("k", "3")
        expect(who(history(sh, "k")[2]) == ("", "127.0.0.1", "request"), again.data_dir)


if __name__ == "__main__":
    main()

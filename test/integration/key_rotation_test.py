#!/usr/bin/env python3
"""A cluster rotates its key without a restart, and revokes certificates."""

import contextlib
import json
import pathlib
import ssl
import time

import grpc
from support import expect, keyed, main, test
from support.background import Background
from support.backup import Clock
from support.client import CallFailed, Client, insist
from support.cluster import STEADY
from support.issuer import NOW, Issuer
from support.keyed import NEW, OLD, Nodes, ask
from support.proto import cluster, etcd_kv
from support.story import long_test, patient, wait_until
from support.threads import Threads
from support.ways_in import Grpc, Json, tls_context

OLD_PRINT = "515a6c4f0ebe"


def issue(story, name, keys, *flags, **environment):
    done = story.cli("cert", name, "-dir", story.directory / f"{name}-{story.random.random()}", "-o", "json", *flags,
                     PHALANX_CLUSTER_KEY=keys, **environment)
    return [pathlib.Path(json.loads(done.out)[part]) for part in ("ca", "cert", "key")]


def client_of(story, node, files):
    ca, cert, key = (path.read_bytes() for path in files)
    client = Client(node.address, grpc.ssl_channel_credentials(ca, key, cert), "phalanx.internal")
    story.at_end(client.close)
    return client


class Writers(Threads):
    """Two for each node. They never repeat a put, and etcd's API has no request ID for a node to repeat it."""

    def __init__(self, story, nodes, files):
        super().__init__(story, range(2 * len(nodes)))
        self.clients = [client_of(story, node, files) for node in nodes]
        self.count = 0
        story.at_end(self.stop)
        self.start()

    def work(self, number, _chance):
        while not self.is_stopping:
            self.clients[number // 2].call("etcdserverpb.KV/Put", etcd_kv.PutRequest(key=b"k"), etcd_kv.PutResponse)
            self.count += 1

    def finish(self):
        self.wait_for_more(lambda: self.count, 50, 60)
        self.stop()
        for client in self.clients:
            client.close()


def write_keys(nodes, *keys):
    for node in nodes:
        node.settings["CLUSTER_KEY_FILE"].touch(0o600)
        node.settings["CLUSTER_KEY_FILE"].write_text("\n".join(keys) + "\n")


def wait_for_doctor(story, node, keys, *sentences):
    said = []

    def says_so():
        said[:] = [ask(story, node, keys, "doctor")]
        return all(sentence in said[0].out for sentence in sentences)
    try:
        wait_until(says_so, 30, sentences)
    except AssertionError:
        story.say(said[0].out, said[0].err)
        raise
    return said[0]


@test
def the_key_is_rotated_under_load_as_doctor_advises(story):
    nodes = Nodes(story, 3, **STEADY)
    for number, node in enumerate(nodes):
        node.settings["CLUSTER_KEY_FILE"] = story.directory / f"{number}.key"
    write_keys(nodes, OLD)
    first, both = nodes.start()[0], f"{NEW},{OLD}"
    wait_for_doctor(story, first, OLD, f"cluster key {OLD_PRINT}", "no problems found")
    writers = Writers(story, nodes, issue(story, "shop", OLD))

    write_keys(nodes[:2], OLD, NEW)
    wait_for_doctor(story, first, f"{OLD},{NEW}", "finished step 0 of 3", f"n2 has the cluster key {OLD_PRINT},")
    write_keys(nodes, OLD, NEW)
    wait_for_doctor(story, first, f"{OLD},{NEW}", "finished step 1 of 3\n", "step 2 is not safe", "shop at 127.0.0.1")
    writers.finish()
    expect(nodes[2].terminate() == 0)
    wait_for_doctor(story, first, f"{OLD},{NEW}", "step 2 is not safe", "n2 is unreachable")
    keyed.wait_until_ready(keyed.launch(nodes[2]))
    writers = Writers(story, nodes, issue(story, "shop", both))
    wait_for_doctor(story, nodes[2], f"{OLD},{NEW}", "finished step 1 of 3\n", "step 2 is safe")
    logged = [len(node.log()) for node in nodes]

    write_keys(nodes, NEW, OLD)
    for node in (nodes[2], first):  # each remembers the old key of the CLI until that returns with the new one
        wait_for_doctor(story, node, both, "finished step 2 of 3\n")
    wait_for_doctor(story, first, both, "finished step 2 of 3\n", "step 3 is safe")
    write_keys(nodes[:2], NEW)
    done = wait_for_doctor(story, first, NEW, "finished step 2 of 3\n", "but n0, n1 have the cluster key")
    expect(done.status == 1 and nodes[2].metric("phalanx_keys_listed") == 2, done)
    wait_until(lambda: "n2 lists 2 keys" in ask(story, first, NEW, "status").out, 20, "that n0 has the finding of n2")
    write_keys(nodes, NEW)
    wait_for_doctor(story, first, NEW, "no problems found")
    writers.finish()
    for node, start in zip(nodes, logged, strict=True):
        expect("peer lost" not in node.log()[start:], node.log()[start:])
        expect(ask(story, node, f"{OLD},{NEW}", "get", "k", "-timeout", "300ms").status == 4)

    stranger = keyed.launch(nodes.another("stranger", CLUSTER_KEY=f"{OLD},{NEW}"))
    first.wait_for_log("gossip refused")
    expect(stranger.terminate() == 0)
    keyed.wait_until_ready(keyed.launch(nodes.another("n3", CLUSTER_KEY=NEW)))


@long_test
def the_gossip_key_is_rotated_through_its_file_but_none_needs_a_restart(story):
    file = story.directory / "gossip.key"
    file.touch(0o600)
    file.write_text(OLD)
    nodes = Nodes(story, 2, GOSSIP_KEY_FILE=file).start()
    for keys, count in ((f"{OLD},{NEW}", 2), (NEW, 1)):
        file.write_text(keys)
        wait_until(lambda count=count: all(node.metric("phalanx_keys_listed") == count for node in nodes),
                   20, "the reload")
    file.write_text(f"{NEW},none")
    nodes[0].wait_for_log("GOSSIP_KEY_FILE: adds, moves or removes none")
    keyed.wait_until_ready(keyed.launch(nodes.another("n2", GOSSIP_KEY_FILE="", GOSSIP_KEY=NEW)))


def works(story, node, files):
    try:
        return Grpc(story, node, tls_context(*files)).works()
    except OSError:
        return False


class Intruder(Threads):
    """Writes with a revoked certificate as soon as the node listens."""

    def __init__(self, story, node, files):
        super().__init__(story, [0])
        self.story, self.node, self.context = story, node, tls_context(*files)
        story.at_end(self.stop)
        self.start()

    def work(self, _number, _chance):
        while not self.is_stopping:
            try:
                connection = Json(self.story, self.node, self.context)
                connection.post("/v3/kv/put", {"key": "bGVhaw=="})
                connection.close()
            except OSError:
                pass


@test
def a_revocation_holds_at_a_member_that_was_down_and_after_a_restore(story):
    nodes = Nodes(story, 3, CLUSTER_KEY=OLD).start()
    leaked, kept = issue(story, "shop", OLD), issue(story, "shop", OLD)
    expect(nodes[2].terminate() == 0)
    for node in nodes[:2]:  # one of the two forwards it
        expect(ask(story, node, OLD, "cert", "revoke", leaked[1], "-timeout", "120s").status == 0)
        expect(ask(story, node, OLD, "get", "k").status == 3)
    for _ in range(2):
        intruder = Intruder(story, nodes[2], leaked)
        keyed.wait_until_ready(keyed.launch(nodes[2]))
        for node in nodes:
            expect(not works(story, node, leaked) and works(story, node, kept), node.settings["NODE_ID"])
        intruder.stop()
        expect(ask(story, nodes[0], OLD, "get", "leak").status == 3, "the revoked certificate has written")
        nodes[2].kill()

    snapshot, restored = story.directory / "snapshot", story.directory / "restored"
    expect(ask(story, nodes[0], OLD, "snapshot", "save", snapshot, "-timeout", "120s").status == 0)
    expect(story.cli("snapshot", "restore", snapshot, "-data-dir", restored, "-node-id", "node-1").status == 0)
    node = keyed.launch(story.server(data_dir=restored, CLUSTER_KEY=OLD, STATE_FLUSH_MS=600000))
    keyed.wait_until_ready(node)
    expect(not works(story, node, leaked) and works(story, node, kept))

    # The state file gets it at once, so after a crash it holds before the log is replayed.
    index = json.loads(ask(story, node, OLD, "status", "-o", "json").out)["applied_index"]
    expect(ask(story, node, OLD, "cert", "revoke", kept[1]).status == 0)
    wait_until(lambda: json.loads(ask(story, node, OLD, "status", "-o", "json").out)["flushed_index"] > index, 10,
               "the flush")


class Snapshot(Grpc):
    method, request = "phalanx.v1.ClusterService/SaveSnapshot", cluster.SaveSnapshotRequest()


@test
def a_call_that_waits_at_a_member_that_missed_the_revocation_is_refused(story):
    nodes = Nodes(story, 3, CLUSTER_KEY=OLD).start()
    leaked = issue(story, "shop", OLD)
    expect(nodes[2].terminate() == 0)
    expect(ask(story, nodes[0], OLD, "cert", "revoke", leaked[1], "-timeout", "120s").status == 0)
    for node in nodes[:2]:
        node.pause()
    keyed.launch(nodes[2])
    gone = Json(story, nodes[2], tls_context(*leaked))
    gone.socket.sendall(b'POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 18\r\n\r\n{"key":"bGVhaw=="}')
    snapshot = Snapshot(story, nodes[2], tls_context(*leaked))
    snapshot.begin(None)
    change = client_of(story, nodes[2], leaked).channel.unary_unary("/phalanx.v1.ClusterService/TransferLeadership")
    refusal = change.future(b"").exception().details()  # meanwhile the other calls arrive
    gone.close()
    for node in nodes[:2]:
        node.resume()
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        expect(snapshot.receive() is None, "the revoked certificate has got a snapshot")
    expect("not caught up" in refusal, refusal)
    keyed.wait_until_ready(nodes[2])
    expect(ask(story, nodes[2], OLD, "put", "k", "v", "-timeout", "120s").status == 0)
    expect(ask(story, nodes[0], OLD, "get", "leak").status == 3, "the revoked certificate has written")


@test
def a_member_whose_full_disk_hides_the_revocation_forwards_nothing(story):
    nodes = Nodes(story, 3, CLUSTER_KEY=OLD, LOG_RESERVE_MB=2, STATE_RESERVE_MB=8, STATE_OVERLAY_MB=1, STATE_DIRTY_MB=1)
    disk = story.disk(megabytes=48)
    nodes[2].data_dir = disk.path / "data"
    nodes.start()
    leaked = issue(story, "shop", OLD)
    expect(nodes[2].terminate() == 0)
    disk.fill()
    client = client_of(story, nodes[0], leaked)
    for _ in range(12):
        insist(lambda: client.put("large", bytes(1 << 20)))
    expect(ask(story, nodes[0], OLD, "cert", "revoke", leaked[1], "-timeout", "120s").status == 0)
    keyed.launch(nodes[2])
    wait_until(lambda: "writes are refused" in nodes[2].log(), 30, "that its log is stuck before the revocation")
    with contextlib.suppress(CallFailed):
        client_of(story, nodes[2], leaked).put("leak", "1", timeout=2)
    expect(ask(story, nodes[0], OLD, "get", "leak", "-timeout", "120s").status == 3, "the revoked certificate wrote")


@long_test
def a_peer_is_dropped_once_its_certificate_is_revoked_or_has_expired(story):
    issuer = Issuer(story.directory, "ca")
    nodes = Nodes(story, 3, TLS_CA=issuer.ca)
    for node in nodes:
        node.settings["TLS_CERT"], node.settings["TLS_KEY"] = issuer.issue(node.settings["NODE_ID"])
    first, revoked, expired = nodes.start()
    admin = issuer.issue("admin")
    flags = ("-tls-ca", issuer.ca, "-tls-cert", admin.cert, "-tls-key", admin.key, "-timeout", "120s")
    for words in (("transfer-leader", "n0"), ("cert", "revoke", revoked.settings["TLS_CERT"])):
        done = ask(story, first, "", *words, *flags)
        expect(done.status == 0, done)
    wait_until(lambda: revoked.http("/ready")[0] != 200, 20, "that the revoked peer has lost the leader")

    expect(expired.terminate() == 0)
    end = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + patient(5)))
    short = issuer.issue("n2", dates=(NOW[0], end))
    keyed.wait_until_ready(keyed.launch(expired, TLS_CERT=short.cert, TLS_KEY=short.key))
    wait_until(lambda: expired.http("/ready")[0] != 200, 25, "that the expired peer has lost the leader")


@test
def revoking_needs_root_and_a_client_certificate(story):
    node = keyed.launch(story.server(CLUSTER_KEY=OLD))
    files = ca, cert, key = issue(story, "shop", OLD)
    for step in ("user add root -no-password", "user grant root root", "user add shop -no-password", "auth enable"):
        expect(ask(story, node, OLD, *step.split(), "-timeout", "120s").status == 0)
    done = ask(story, node, "", "cert", "revoke", "root", "-all", "-tls-ca", ca, "-tls-cert", cert, "-tls-key", key)
    expect(done.status == 1 and "PERMISSION_DENIED" in done.err, done)
    two = story.directory / "two.pem"
    two.write_text(cert.read_text() + issue(story, "ann", OLD)[1].read_text())
    for words, error in (([ca], "of a CA"), ([key], "no certificate"), ([two], "several"), (["shop"], "add -all"),
                         ([cert, "-all"], "not a file"), (["", "-all"], "must not be empty")):
        done = ask(story, node, OLD, "cert", "revoke", *words)
        expect(done.status != 0 and error in done.err, words, done)
    insist(client_of(story, node, files).status)
    expect(ask(story, node, OLD, "cert", "revoke", cert).status == 0)
    node.wait_for_log("msg=audit action=RevokeCertificate result=ok by=root .*shop")

    refused = ask(story, node, "", "get", "k", "-timeout", "2s", "-tls-ca", ca, "-tls-cert", cert, "-tls-key", key)
    expect("revoked" in refused.err and "is missing" not in refused.err, refused)
    typo = ask(story, node, OLD, "cert", "revoke", "shpo", "-all")
    expect((typo.status, typo.out) == (3, "") and "no user shpo" in typo.err, typo)
    expect(ask(story, node, OLD, "cert", "revoke", "shop", "-all")[::2] == (0, ""))
    listed = map(json.loads, ask(story, node, OLD, "revocations", "-o", "json").out.splitlines())
    expect([(one["user"], "serial" in one) for one in listed] == [("shop", True), ("shpo", False), ("shop", False)])
    bare = Background(story, node.address, "cert", "list", PHALANX_CLUSTER_KEY=OLD)
    expect(bare.wait(60) == 2 and "phalanx revocations" in bare.output())
    expect(not (story.directory / "list.pem").exists())
    meant = Background(story, node.address, "cert", "list", "-dir", ".", PHALANX_CLUSTER_KEY=OLD)
    expect(meant.wait(60) == 0 and (story.directory / "list.pem").exists())


@test
def a_client_certificate_that_expires_soon_is_named_and_raises_an_alert(story):
    node = keyed.launch(story.server(CLUSTER_KEY=OLD))
    keyed.wait_until_ready(node)
    metric = "phalanx_client_certificates_end_timestamp_seconds"
    expect(ask(story, node, OLD, "put", "k", "v").status == 0 and node.metric(metric) == 0)
    clock = Clock(story)
    clock.shift(-228 * 3600)  # the certificate is nine and a half days old
    connection = Json(story, node, tls_context(*issue(story, "shop", OLD, "-ttl", "10d", **clock.settings)))
    expect(connection.works())
    connection.close()
    wait_for_doctor(story, node, OLD, "the certificate of a client of node-1 expires in")
    shop = json.loads(ask(story, node, OLD, "clients", "-o", "json").out)["certificates"][0]
    expect((shop["user"], shop["address"], shop["issuer"]) == ("shop", "127.0.0.1", f"CLUSTER_KEY {OLD_PRINT}"), shop)
    expect(shop["expires_at"] in ask(story, node, OLD, "clients").out and node.metric(metric) > 0)
    expect(works(story, node, issue(story, "shop", OLD)))
    wait_for_doctor(story, node, OLD, "no problems found")

    expired, foreign = issue(story, "late", OLD, "-ttl", "1s"), issue(story, "late", NEW, "-ttl", "1s")
    time.sleep(2)
    expect(not works(story, node, [expired[0], *foreign[1:]]) and node.metric(metric) > time.time())
    expect(not works(story, node, expired))
    wait_until(lambda: 0 < node.metric(metric) < time.time(), 5, "that the refused certificate counts")


@test
def closed_connections_of_tls_1_2_leave_no_sessions_behind(story):
    node = keyed.launch(story.server(CLUSTER_KEY=OLD))
    keyed.wait_until_ready(node)
    context = tls_context(*issue(story, "shop", OLD), version=ssl.TLSVersion.TLSv1_2)
    context.options |= ssl.OP_NO_TICKET
    for way in (Grpc, Json):
        first = way(story, node, context)
        expect(first.works() and not way(story, node, context, first.socket.session).socket.session_reused, way)


main()

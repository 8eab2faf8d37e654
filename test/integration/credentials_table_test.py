#!/usr/bin/env python3
"""Each credential when it is lost, empty, expired, revoked and half rotated: on new, resumed and open
connections, through every way in. Neither a cluster key nor a password expires."""

import json
import ssl
import subprocess
import time

from support import expect, keyed, main, test
from support.issuer import NOW, Issuer
from support.keyed import NEW, OLD, ask
from support.story import CLI, patient, wait_until
from support.ways_in import CALLS, KEY, STREAMS, Json, tls_context

VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
KEEP_OPEN_S = 20  # the gateway closes a connection that is idle for 75 s
GRPC_THREADS_MAX = 16


class Row:
    """A client that has used every way in. `token` returns what it sends with each request."""

    def __init__(self, story, node, name, files, token=lambda: None):
        self.story, self.node, self.name, self.token = story, node, name, token
        self.open = []
        self.kept_open_at = time.monotonic()
        node.rows.append(self)
        for way in (*CALLS, *STREAMS):
            keep_rows_open(node)
            for version in VERSIONS:
                context = tls_context(*files, version=version)
                first = way(story, node, context)
                expect(first.works(token()), name, way.__name__, "does not work at first")
                resumed = self.resume(first)
                expect(resumed.works(token()) and resumed.socket.session_reused, name, way.__name__, version)
                self.open += [first, resumed]
        self.sessions = {one: one.socket.session for one in self.open}

    def resume(self, like):
        """Connections go to the gRPC threads in turn, and only the thread that issued a ticket accepts it."""
        for _ in range(GRPC_THREADS_MAX):
            connection = type(like)(self.story, self.node, like.socket.context, like.socket.session)
            if connection.socket.session_reused:
                break
            connection.close()
        return connection

    def calls(self):
        return [one for one in self.open if not isinstance(one, STREAMS)]

    def connects(self, like, session):
        try:
            connection = type(like)(self.story, self.node, like.socket.context, session)
        except (ssl.SSLError, ConnectionError):
            return False
        works = connection.works(self.token())
        connection.close()
        return works

    def expect(self, is_accepted, streams_go_on=None):
        streams = [one for one in self.open if isinstance(one, STREAMS)]
        streams_go_on = is_accepted if streams_go_on is None else streams_go_on

        def streams_are_right():
            value = f"value {time.monotonic_ns()}"
            self.node.cli("put", KEY.decode(), value)
            for one in streams:
                one.awaited = value.encode()
            return [one.works(self.token()) for one in streams] == [streams_go_on] * len(streams)
        wait_until(streams_are_right, 10, f"{self.name}: streams go on: {streams_go_on}")
        for one in self.open:
            keep_rows_open(self.node)
            found = {"new": self.connects(one, None), "resumed": self.connects(one, self.sessions[one])}
            if one not in streams:
                found["open"] = one.works(self.token())
            expect(set(found.values()) == {is_accepted}, self.name, type(one).__name__, found)

    def expect_open(self):
        for one in self.calls():
            expect(one.works(self.token()), self.name, type(one).__name__, "is closed")

    def expect_expired(self):
        """If the certificate expires during the server's periodic check, the next one closes the rest."""
        wait_until(lambda: not any(one.works(None) for one in self.calls()), 10, "that the connections are closed")
        self.expect(False)


def keep_rows_open(node):
    """Checking one row can take long on a slow machine. The requests carry no token, so they renew none."""
    for row in node.rows:
        if time.monotonic() > row.kept_open_at + KEEP_OPEN_S:
            for one in row.calls():
                one.works(None)
            row.kept_open_at = time.monotonic()


def start(story, *flags, keys="", **settings):
    """The node's cli() is root's."""
    node = keyed.launch(story.server(GRPC_KEEPALIVE_MS=3600000, **settings))  # an idle row answers no ping
    keyed.wait_until_ready(node)
    node.keys, node.rows = keys, []

    def cli(*words):
        done = ask(story, node, node.keys, *words, *flags, "-timeout", "120s")
        expect(done.status == 0, words, done)
    node.cli = cli
    cli("put", KEY.decode(), "v")
    return node


def start_keyed(story, **settings):
    file = story.directory / "cluster.key"
    file.touch(0o600)
    file.write_text(OLD)
    return start(story, keys=OLD, CLUSTER_KEY_FILE=file, **settings), file


def rotate(node, file, *keys):
    file.write_text("\n".join(keys))
    node.keys = f"{keys[0]},{OLD},{NEW}"
    wait_until(lambda: node.metric("phalanx_keys_listed") == len(keys), 20, "the reload")


def issue(story, name, *flags, keys=f"{OLD},{NEW}"):
    done = story.cli("cert", name, "-dir", story.directory / f"{name}-{time.monotonic_ns()}", "-o", "json", *flags,
                     PHALANX_CLUSTER_KEY=keys)
    return [json.loads(done.out)[part] for part in ("ca", "cert", "key")]


def short_life_s():
    """Long enough to open a row's connections."""
    return round(patient(1.5))


def sleep_until(unix_s):
    time.sleep(max(0, unix_s - time.time()))


def expect_refused(story, node, files, token=None):
    for way in (*CALLS, *STREAMS):
        connection = way(story, node, tls_context(*files))
        expect(not connection.works(token), way.__name__, "accepts", files, repr(token))


def expect_empty_files_are_refused(story, node, ca):
    empty = story.directory / "empty"
    empty.touch()
    done = story.cli("get", "k", "-addr", node.address, "-tls-ca", ca, "-tls-cert", empty, "-tls-key", empty)
    expect(done.status == 2 and "holds no certificate" in done.err, done)


@test
def the_cluster_key_and_the_certificates_that_it_issues(story):
    node, file = start_keyed(story)
    life_s = short_life_s()
    expired = Row(story, node, "expired", issue(story, "ann", "-ttl", f"{life_s}s"))
    expires_at = time.time() + life_s
    files = issue(story, "bob")
    by_file, by_user = Row(story, node, "by file", files), Row(story, node, "by user", issue(story, "root"))
    holder = subprocess.Popen([CLI, "watch", KEY, "-addr", node.address, "-timeout", "2m"], stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, env={"PHALANX_CLUSTER_KEY": f"{OLD},{NEW}"})
    story.at_end(holder.wait)
    story.at_end(holder.kill)
    expect_refused(story, node, files[:1])
    expect_empty_files_are_refused(story, node, files[0])
    for lost in ("", NEW):
        expect(ask(story, node, lost, "get", "k", "-timeout", "300ms").status == 4)

    node.cli("cert", "revoke", files[1])
    node.cli("cert", "revoke", "root", "-all")
    by_file.expect(False)
    by_user.expect(False)
    Row(story, node, "issued after the revocation", issue(story, "root"))

    for spoil in (lambda: file.write_text(""), file.unlink):
        spoil()
        node.wait_for_log("CLUSTER_KEY_FILE: " + ("must hold" if file.exists() else "No such file"))
        expect_refused(story, node, files[:1])
    wait_until(lambda: node.metric("phalanx_certificates_invalid") == 1, 20, "the alert")
    sleep_until(expires_at)
    expired.expect_expired()
    old = Row(story, node, "of the old key", issue(story, "bob"))
    rotate(node, file, NEW, OLD)
    new = Row(story, node, "of the new key", issue(story, "bob", keys=f"{NEW},{OLD}"))
    old.expect(True)
    expect(ask(story, node, f"{OLD},{NEW}", "get", KEY.decode()).status == 0)

    rotate(node, file, NEW)
    old.expect(False)
    new.expect(True)
    expect(ask(story, node, f"{OLD},{NEW}", "get", "k", "-timeout", "300ms").status == 4)
    wait_until(lambda: not any(one["connections"] and "515a6c4f0ebe" in one["issuer"]
                               for one in certificates(story, node)),
               10, "that the watch of the old key's holder has ended")
    expect(holder.stdout.readline(), "the holder has never watched")


def certificates(story, node):
    return json.loads(ask(story, node, node.keys, "clients", "-o", "json").out)["certificates"]


@test
def certificates_of_your_own_ca(story):
    first, second = Issuer(story.directory, "first"), Issuer(story.directory, "second")
    trusted = story.directory / "trusted.pem"
    trusted.write_text(first.ca.read_text() + second.ca.read_text())
    own, admin = second.issue("node"), second.issue("admin")
    node = start(story, "-tls-ca", second.ca, "-tls-cert", admin.cert, "-tls-key", admin.key,
                 TLS_CERT=own.cert, TLS_KEY=own.key, TLS_CA=trusted, TLS_CRL=first.revoke())
    expires_at = time.time() + short_life_s()
    dates = (NOW[0], time.strftime("%Y%m%d%H%M%SZ", time.gmtime(expires_at)))
    expired = Row(story, node, "expired", (second.ca, *first.issue("ann", dates=dates)))
    issued = {name: first.issue(name) for name in ("listed", "file", "user", "old")}
    rows = {name: Row(story, node, name, (second.ca, *files)) for name, files in issued.items()}
    new = Row(story, node, "of the new CA", (second.ca, *second.issue("new")))
    expect_refused(story, node, [second.ca])
    expect_empty_files_are_refused(story, node, second.ca)

    sleep_until(expires_at)
    expired.expect_expired()
    node.cli("cert", "revoke", issued["file"].cert)
    node.cli("cert", "revoke", "user", "-all")
    rows["file"].expect(False)
    rows["old"].expect_open()
    new.expect_open()
    rows["user"].expect(False)
    first.revoke(issued["listed"].cert)
    rows["listed"].expect(False)
    rows["old"].expect(True)
    new.expect_open()
    trusted.write_text(second.ca.read_text())
    rows["old"].expect(False)
    new.expect(True)
    for words in ((own.cert,), ("node", "-all")):
        done = ask(story, node, "", "cert", "revoke", *words, "-tls-ca", second.ca, "-tls-cert", admin.cert,
                   "-tls-key", admin.key)
        expect(done.status != 0 and "certificate of a node" in done.err, done)


@test
def passwords_and_tokens(story):
    life_s = short_life_s()
    node, file = start_keyed(story, TLS_CLIENT_AUTH="off", BCRYPT_COST=4, AUTH_TOKEN_S=life_s)
    files = issue(story, "nobody")[:1]
    for name in ("root", "ann", "bob"):
        node.cli("user", "add", f"{name}:secret")
        node.cli("user", "grant", name, "root")
    node.cli("auth", "enable")

    def log_in(name, password="secret"):
        connection = Json(story, node, tls_context(*files))
        response = connection.post("/v3/auth/authenticate", {"name": name, "password": password})[1]
        connection.close()
        return response.get("token")

    def keeping(token):
        return lambda: token

    expired = Row(story, node, "an unused token", files, keeping(log_in("ann")))
    expires_at = time.time() + 2 * life_s
    expect(log_in("ann", "") is None and log_in("", "") is None and log_in("ann", "lost") is None)
    for token in (None, ""):
        expect_refused(story, node, files, token)
    changed = [Row(story, node, "a changed password", files, lambda: log_in("bob")),
               Row(story, node, "its token", files, keeping(log_in("bob")))]
    done = story.cli("user", "password", "bob", "-addr", node.address, stdin=b"other\n", PHALANX_CLUSTER_KEY=OLD)
    expect(done.status == 0, done)
    for each in changed:
        each.expect(False)

    password = Row(story, node, "a password", files, lambda: log_in("ann"))
    rotate(node, file, NEW, OLD)
    password.expect(True)
    Row(story, node, "a token", files, keeping(log_in("ann"))).expect(True)
    sleep_until(expires_at)
    expired.expect(False, streams_go_on=True)
    revoked = Row(story, node, "a token of the old signing key", files, keeping(log_in("ann")))
    node.cli("auth", "enable")
    revoked.expect(False)


main()

#!/usr/bin/env python3
"""Each listener has its own services, scheme, certificate, CA and rules for certificates."""

import queue
import socket
import ssl
import subprocess

from support import expect, main, proto, test
from support.client import Client
from support.etcd_member import initial_cluster
from support.scene import ask
from support.separate_cas import EXCHANGE, HOST, Certificates, act_as_peer, address_of, https
from support.story import patient, wait_until

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"


def start(tls, *members):
    for member in members:
        member.run(initial_cluster=initial_cluster(*members))
    for member in members:
        tls.wait_for(member)
    return members


def context_of(certificate, version=None, ciphers="DEFAULT"):
    context = ssl.create_default_context(cafile=str(certificate.ca))
    context.load_cert_chain(certificate.cert, certificate.key)
    context.set_alpn_protocols(["h2"])
    context.set_ciphers(ciphers)
    if version:
        context.minimum_version = context.maximum_version = version
    return context


def session_at(url, context, session=None):
    """The TLS session once gRPC has responded, or None if the server refuses."""
    host, port = address_of(url).split(":")
    with socket.create_connection((host, int(port)), timeout=patient(30)) as plain:
        try:
            with context.wrap_socket(plain, server_hostname=host, session=session) as secured:
                secured.sendall(PREFACE)
                return secured.session if secured.recv(1) else None
        except (ssl.SSLError, ConnectionError):
            return None


@test
def clients_and_peers_have_separate_ports_and_cas(story):
    tls = Certificates(story)
    for member in start(tls, tls.member("a"), tls.member("b")):
        said = ask(tls.connect(member.client_url, tls.user), "Cluster/MemberRemove ID:1")
        expect(said == "NOT_FOUND etcdserver: member not found", "the leader decides:", said)
        expect(act_as_peer(tls.connect(member.peer_url, tls.peer)) == "accepted")
        for certificate in (tls.user, tls.server):
            expect(act_as_peer(tls.connect(member.peer_url, certificate)) == "UNAVAILABLE")
            for metadata in ([], [("phalanx-forwarded", "1")]):
                expect(act_as_peer(tls.connect(member.client_url, certificate), metadata) == "PERMISSION_DENIED")
        said = ask(tls.connect(member.client_url, tls.peer), 'KV/Range key:"probe"')
        expect(said.startswith("UNAVAILABLE"), said)


@test
def a_plaintext_peer_port_serves_no_keys(story):
    tls = Certificates(story)
    member, = start(tls, tls.member("a", has_peer_tls=False))
    client = Client(address_of(member.peer_url))
    story.at_end(client.close)
    for metadata in ({}, {"phalanx-forwarded": "1"}):
        for step in ('KV/Range key:"probe"', 'KV/Put key:"a"', "Maintenance/Snapshot"):
            said = ask(client, step, **metadata)
            expect(said == "PERMISSION_DENIED this port serves peers, not clients", step, said)


@test
def a_plaintext_peer_port_takes_requests_only_from_members(story):
    tls = Certificates(story)
    members = [tls.member(name, has_peer_tls=False, max_request_bytes=4 << 20) for name in "ab"]
    ticket = {"phalanx-ticket": "a" * 32}
    for member in start(tls, *members):
        user, stranger = tls.connect(member.client_url, tls.user), Client(address_of(member.peer_url))
        story.at_end(stranger.close)
        expect(ask(user, "Cluster/MemberRemove ID:1").startswith("NOT_FOUND"))
        large = proto.etcd_kv.PutRequest(key=b"too large for a link", value=bytes(3 << 20))
        user.channel.unary_unary("/etcdserverpb.KV/Put")(large.SerializeToString(), timeout=patient(60))
        frames = queue.SimpleQueue()
        link = stranger.channel.stream_stream(EXCHANGE)(iter(frames.get, None), metadata=list(ticket.items()))
        expect(dict(link.initial_metadata()).items() >= ticket.items())
        for step in ("Cluster/MemberRemove ID:1", "Cluster/MemberList", 'KV/Range key:"probe"'):
            for metadata, refusal in (({}, "PERMISSION_DENIED this port serves peers, not clients"),
                                      (ticket, "UNAVAILABLE the sender is not known as a member")):
                said = ask(stranger, step, **{"phalanx-forwarded": "1"}, **metadata)
                expect(said == refusal, step, said)
        frames.put(None)


@test
def http_is_served_beside_https(story):
    tls = Certificates(story)
    member = tls.member("a")
    plain, both = member.new_url(), member.new_url()
    member.flags["listen_client_urls"] += f",{plain},{both},{https(both)}"
    start(tls, member)
    for url, schemes in ((member.client_url, (False, True)), (plain, (True, False)), (both, (True, True))):
        clients = Client(address_of(url)), tls.connect(url, tls.user)
        served = tuple(ask(client, 'KV/Range key:"a"').startswith("header") for client in clients)
        expect(served == schemes, url, served)


@test
def only_allowed_names_connect(story):
    tls = Certificates(story)
    tls.user = tls.client_ca.issue("user", "DNS:*.apps.test")
    member, = start(tls, tls.member("a", peer_cert_allowed_cn="first,peer",
                                    client_cert_allowed_hostname="web.apps.test"))
    expect(session_at(member.peer_url, context_of(tls.peer)))
    expect(not session_at(member.peer_url, context_of(tls.peer_ca.issue("peer2", HOST))))
    expect(not session_at(member.client_url, context_of(tls.client_ca.issue("web.apps.test"))))


@test
def versions_and_cipher_suites_are_limited(story):
    tls = Certificates(story)
    new, = start(tls, tls.member("a", tls_min_version="TLS1.3"))
    old, = start(tls, tls.member("b", tls_max_version="TLS1.2",
                                 cipher_suites="TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"))
    v2, v3 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
    for member, version, ciphers, is_served in (
            (new, v3, "DEFAULT", True), (new, v2, "DEFAULT", False), (old, v3, "DEFAULT", False),
            (old, v2, "AES256", True), (old, v2, "AES128", False)):
        for url, certificate in ((member.client_url, tls.user), (member.peer_url, tls.peer)):
            session = session_at(url, context_of(certificate, version, ciphers))
            expect(bool(session) == is_served, member.name, version, ciphers)


def revoke(authority, certificate):
    """Returns the path of the revocation list."""
    (authority.folder / "index").touch()
    (authority.folder / "ca.conf").write_text("[ca]\ndefault_ca=it\n[it]\ndatabase=index\n")
    command = ["openssl", "ca", "-config", "ca.conf", "-cert", "ca.pem", "-keyfile", "ca.key", "-md", "sha256"]
    for words in (["-revoke", certificate.cert], ["-gencrl", "-crldays", "1", "-out", "crl.pem"]):
        subprocess.run(command + words, cwd=authority.folder, check=True, capture_output=True)
    return authority.folder / "crl.pem"


@test
def a_revoked_certificate_can_neither_connect_nor_resume(story):
    tls = Certificates(story)
    lost = tls.client_ca.issue("lost")
    member, = start(tls, tls.member("a", client_crl_file=revoke(tls.client_ca, lost)))
    expect(not session_at(member.client_url, context_of(lost)))
    context = context_of(tls.user, ssl.TLSVersion.TLSv1_2)
    session = session_at(member.client_url, context)
    expect(session and session_at(member.client_url, context, session))
    revoke(tls.client_ca, tls.user)
    wait_until(lambda: not session_at(member.client_url, context, session), 30, "the reload")


@test
def the_last_valid_files_stay_in_use(story):
    tls = Certificates(story)
    member, = start(tls, tls.member("a"))
    context = context_of(tls.user)
    cases = ((tls.server.cert, b""), (tls.server.key, tls.user.key.read_bytes()),
             (tls.server.ca, tls.peer.ca.read_bytes() + tls.server.ca.read_bytes()[:200]))
    for count, (path, content) in enumerate(cases, 1):
        valid = path.read_bytes()
        path.write_bytes(content)
        member.wait_for_log(f"the last valid ones stay in use.*{path.name}")
        expect(session_at(member.client_url, context), path)
        wait_until(lambda: member.is_serving() and member.metric("phalanx_certificates_invalid"), 30, "the metric")
        path.write_bytes(valid)
        wait_until(lambda n=count: member.log().count("are valid again") == n, 30, "the reload")


@test
def peers_reconnect_with_renewed_certificates(story):
    """Neither accepts the other's first certificate, so a link needs a dial with the second."""
    tls = Certificates(story)
    members = [tls.member(name, peer_cert_allowed_cn="renewed") for name in "ab"]
    for member in members:
        member.run(initial_cluster=initial_cluster(*members))
        member.wait_for_log("serving")
    renewed = tls.peer_ca.issue("renewed", HOST)
    renewed.key.replace(tls.peer.key)
    renewed.cert.replace(tls.peer.cert)
    tls.wait_for(members[0])


def segment_bytes(node):
    with socket.create_connection(("127.0.0.1", int(node.address.rpartition(":")[2]))) as connection:
        return connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG)


@test
def only_a_node_with_a_region_asks_for_small_segments(story):
    expect(segment_bytes(story.server(NODE_REGION="lhr").start()) <= 1220)
    expect(segment_bytes(story.server().start()) > 1500)


if __name__ == "__main__":
    main()

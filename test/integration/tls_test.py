#!/usr/bin/env python3
"""TLS: nodes and clients know each other by certificates of one authority, and nobody else gets
in."""
import os
import pty
import re
import signal
import socket
import ssl
import subprocess
import time

from support import expect, main, test

from support.client import CallFailed, Client
from support.cluster import STEADY, TIMINGS, Port
from support.story import CLI, wait_until
from support.tls import Authority

import grpc

NAME = "phalanx.test"


def serve(story, ports, name, certificate, **settings):
    """One node of those that the ports name."""
    peers = ",".join(f"{other}=127.0.0.1:{port.number}" for other, port in ports.items())
    server = story.server(NODE_ID=name, PEERS=peers, GRPC_ADDR=f"127.0.0.1:{ports[name].number}",
                          **{**certificate.settings(TLS_NAME=NAME), **TIMINGS, **STEADY, **settings})
    server.launch()
    wait_until(server.is_serving, 20, f"that {name} listens")
    return server


def ports_of(story, names):
    ports = {name: Port() for name in names}
    for port in ports.values():
        story.at_end(port.end)
    return ports


def ask(story, server, certificate, *words):
    return story.cli(*words, "-addr", server.address, "-tls-name", NAME, *certificate.flags())


def until_answered(story, server, certificate):
    wait_until(lambda: ask(story, server, certificate, "put", "k", "v").status == 0, 30,
               "a put that is answered")


def serial_at(server, certificate):
    """Of the certificate that the server shows to a new connection."""
    context = ssl.create_default_context(cafile=str(certificate.ca))
    context.load_cert_chain(certificate.cert, certificate.key)
    context.set_alpn_protocols(["h2"])
    host, port = server.address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=60) as plain:
        with context.wrap_socket(plain, server_hostname=NAME) as secured:
            return secured.getpeercert()["serialNumber"]


@test
def three_nodes_and_their_clients_speak_tls(story):
    authority = Authority(story.directory, "ours")
    node, client = authority.issue("node", f"DNS:{NAME}"), authority.issue("client", "DNS:client")
    ports = ports_of(story, "abc")
    servers = [serve(story, ports, name, node) for name in ports]
    until_answered(story, servers[0], client)
    for server in servers:  # two of them ask the third
        expect(ask(story, server, client, "get", "k").out == "v")
    credentials = grpc.ssl_channel_credentials(client.ca.read_bytes(), client.key.read_bytes(),
                                               client.cert.read_bytes())
    foreign = Client(servers[1].address, credentials, NAME)
    expect(foreign.get("k").value == b"v", "another implementation's client")
    foreign.close()


@test
def a_certificate_names_its_user_at_every_node(story):
    authority = Authority(story.directory, "ours")
    node = authority.issue("node", f"DNS:{NAME}")
    root, ann = authority.issue("root"), authority.issue("ann")
    servers = [serve(story, ports, name, node) for ports in [ports_of(story, "abc")] for name in ports]
    until_answered(story, servers[0], root)
    for step in ("user add root -no-password", "user grant root root", "role add reader",
                 "role grant reader read k", "user add ann -no-password", "user grant ann reader",
                 "auth enable"):
        done = ask(story, servers[0], root, *step.split())
        expect(done.status == 0, step, done)
    for server in servers:  # two of them ask the third, with a certificate of their own
        expect(ask(story, server, root, "put", "k", "v").status == 0)
        expect(ask(story, server, ann, "get", "k").out == "v")
        for certificate, words in ((ann, ("put", "k", "x")), (node, ("get", "k"))):
            expect("PERMISSION_DENIED" in ask(story, server, certificate, *words).err, words)


@test
def a_refused_client_is_told_the_likely_cause_in_both_versions_of_tls(story):
    authority, others = (Authority(story.directory, name) for name in ("ours", "theirs"))
    node, stranger = authority.issue("node", f"DNS:{NAME}"), others.issue("client")
    for version in ("1.2", "1.3"):
        server = serve(story, ports_of(story, "a"), "a", node, TLS_MAX_VERSION=version)
        for flags, hint in (((), "-tls-cert and -tls-key"),
                            (("-tls-cert", stranger.cert, "-tls-key", stranger.key), "from another CA")):
            done = story.cli("status", "-addr", server.address, "-tls-name", NAME, "-tls-ca", authority.ca, *flags)
            expect(done.status != 0 and hint in done.err, version, done)


@test
def who_has_no_certificate_of_the_authority_is_turned_away(story):
    authority, others = (Authority(story.directory, name) for name in ("ours", "theirs"))
    node, client = authority.issue("node", f"DNS:{NAME}"), authority.issue("client", "DNS:client")
    stranger = others.issue("client", "DNS:client", f"DNS:{NAME}")
    server = serve(story, ports_of(story, "a"), "a", node)
    until_answered(story, server, client)
    plain = story.cli("get", "k", "-addr", server.address, "-timeout", "5s")
    expect(plain.status != 0 and "-tls-ca is missing, or -tls-cert and -tls-key" in plain.err,
           "in the clear:", plain)
    expect(ask(story, server, stranger, "get", "k", "-timeout", "1s").status != 0,
           "signed by somebody else")
    stranger.ca = authority.ca  # believes the server, but is not believed
    expect(ask(story, server, stranger, "get", "k", "-timeout", "1s").status != 0,
           "a client of somebody else's")
    anonymous = Client(server.address, grpc.ssl_channel_credentials(client.ca.read_bytes()), NAME)
    try:
        anonymous.get("k", timeout=60)
        expect(False, "answered without a certificate")
    except CallFailed as failed:
        expect(failed.code == grpc.StatusCode.UNAVAILABLE, failed)
    anonymous.close()
    expect(ask(story, server, client, "get", "k").out == "v", "and it still serves")


def answer_to_a_node(server, credentials):
    """What gRPC says to who calls as one node calls another."""
    client = Client(server.address, credentials, NAME)
    call = client.channel.stream_stream("/phalanx.v1.RaftService/Exchange")(iter(()), timeout=60)
    try:
        list(call)
    except grpc.RpcError:
        pass
    client.close()
    return call.code(), call.details()


@test
def where_clients_need_no_certificate_nodes_still_do(story):
    authority, others = (Authority(story.directory, name) for name in ("ours", "theirs"))
    node, client = authority.issue("node", f"DNS:{NAME}"), authority.issue("client", "DNS:client")
    stranger = others.issue("client", f"DNS:{NAME}")
    nobody = authority.issue("nobody")
    nobody.cert, stranger.ca = None, authority.ca
    servers = [serve(story, ports, name, node, TLS_CLIENT_AUTH="off")
               for ports in [ports_of(story, "abc")] for name in ports]
    until_answered(story, servers[0], nobody)
    for server in servers:
        expect(ask(story, server, nobody, "get", "k").out == "v", "without a certificate")
        expect(ask(story, server, client, "get", "k").out == "v", "with one")
    expect(ask(story, servers[0], stranger, "get", "k", "-timeout", "1s").status != 0,
           "with somebody else's")
    root = node.ca.read_bytes()
    for credentials in (grpc.ssl_channel_credentials(root),
                        grpc.ssl_channel_credentials(root, client.key.read_bytes(),
                                                     client.cert.read_bytes())):
        code, details = answer_to_a_node(servers[0], credentials)
        expect(code == grpc.StatusCode.PERMISSION_DENIED and "not name a node" in details, details)


@test
def without_a_name_of_nodes_any_certificate_may_be_one_but_none_is_not(story):
    authority = Authority(story.directory, "ours")
    node, client = authority.issue("node", f"DNS:{NAME}"), authority.issue("client")
    server = serve(story, ports_of(story, "a"), "a", node, TLS_CLIENT_AUTH="off", TLS_NAME="")
    root = node.ca.read_bytes()
    expect(answer_to_a_node(server, grpc.ssl_channel_credentials(root))[0] ==
           grpc.StatusCode.PERMISSION_DENIED)
    certified = grpc.ssl_channel_credentials(root, client.key.read_bytes(), client.cert.read_bytes())
    expect(answer_to_a_node(server, certified)[0] != grpc.StatusCode.PERMISSION_DENIED)


@test
def a_client_does_not_talk_to_a_server_of_another_name(story):
    authority = Authority(story.directory, "ours")
    node, client = authority.issue("node", f"DNS:{NAME}"), authority.issue("client", "DNS:client")
    server = serve(story, ports_of(story, "a"), "a", node)
    until_answered(story, server, client)
    asked = story.cli("get", "k", "-addr", server.address, "-timeout", "5s", *client.flags())
    expect(asked.status != 0 and "-tls-name is missing" in asked.err,
           "its certificate names no address:", asked)


@test
def a_clients_certificate_makes_nobody_a_node(story):
    authority = Authority(story.directory, "ours")
    node, client = authority.issue("node", f"DNS:{NAME}"), authority.issue("client", "DNS:client")
    ports = ports_of(story, "abc")
    a, b = (serve(story, ports, name, node) for name in "ab")
    pretender = serve(story, ports, "c", client)
    wait_until(lambda: "its certificate does not name a node" in pretender.log(), 20,
               "that it is told why")
    expect(ask(story, a, client, "put", "k", "v", "-timeout", "2s").status != 0,
           "bootstrapped with a node that is none")
    pretender.terminate()
    serve(story, ports, "c", node)
    until_answered(story, a, client)
    until_answered(story, b, client)


@test
def a_name_elsewhere_in_a_certificate_makes_nobody_a_node(story):
    """gRPC takes a server by its subject, too, and by a wildcard."""
    authority = Authority(story.directory, "ours")
    node, client = authority.issue("node", f"DNS:{NAME}"), authority.issue("client", "DNS:client")
    subject, wildcard = authority.issue(NAME), authority.issue("wildcard", "DNS:*.test")
    ports = ports_of(story, "abcd")
    a = serve(story, ports, "a", node)
    pretenders = [serve(story, ports, "b", subject), serve(story, ports, "c", wildcard)]
    for pretender in pretenders:
        wait_until(lambda: re.search(f"{pretender.address}.*the certificate there does not name",
                                     a.log()), 20, "that the one who dials it tells why")
        expect("peer found" not in pretender.log(), pretender.log())
        expect(ask(story, pretender, client, "status").status == 0, "clients are less strict")
    expect("peer found" not in a.log(), a.log())


@test
def a_nodes_name_is_the_same_in_capitals(story):
    authority = Authority(story.directory, "ours")
    node, client = authority.issue("node", f"DNS:{NAME}"), authority.issue("client", "DNS:client")
    ports = ports_of(story, "ab")
    servers = [serve(story, ports, name, node, TLS_NAME=NAME.upper()) for name in ports]
    until_answered(story, servers[0], client)


@test
def renewed_certificates_are_used_without_a_restart(story):
    authority = Authority(story.directory, "ours")
    node, client = authority.issue("node", f"DNS:{NAME}"), authority.issue("client", "DNS:client")
    server = serve(story, ports_of(story, "a"), "a", node)
    until_answered(story, server, client)
    before = serial_at(server, client)
    authority.issue("node", f"DNS:{NAME}")
    wait_until(lambda: serial_at(server, client) != before, 20, "that it shows the new one")
    expect(ask(story, server, client, "get", "k").out == "v")


def end_told_by(server):
    return int(re.search(r"(?m)^phalanx_certificates_end_timestamp_seconds (\d+)$",
                         server.http("/metrics")[1])[1])


@test
def says_when_certificates_run_out(story):
    """Those of the tests do in two days."""
    authority = Authority(story.directory, "ours")
    node = authority.issue("node", f"DNS:{NAME}")
    server = story.server(**node.settings(TLS_NAME=NAME)).launch()
    server.wait_for_log("msg=serving", 20)
    expect(server.is_serving())
    left_s = wait_until(lambda: end_told_by(server), 20, "the first report") - time.time()
    expect(86400 < left_s <= 2 * 86400, left_s)
    expect("expires soon" not in server.log(), "they are new", server.log())
    before = end_told_by(server)
    time.sleep(1.1)  # ends are told in seconds
    authority.issue("node", f"DNS:{NAME}")
    authority.renew()
    server.send_signal(signal.SIGHUP)
    wait_until(lambda: end_told_by(server) > before, 10, "the new end")


@test
def a_file_that_is_of_no_use_is_named_at_the_start(story):
    authority = Authority(story.directory, "ours")
    node = authority.issue("node", f"DNS:{NAME}")
    for name, text in (("TLS_CERT", "no PEM"), ("TLS_KEY", "no PEM"), ("TLS_CA", "")):
        wrong = story.directory / "wrong.pem"
        wrong.write_text(text)
        server = story.server(**{**node.settings(), name: wrong})
        server.launch()
        expect(server.exit_status() == 1, "it started:", server.log())
        expect(f"{wrong} holds no" in server.log(), server.log())
    others = authority.issue("other", f"DNS:{NAME}")
    server = story.server(**node.settings(TLS_KEY=others.key))
    server.launch()
    expect(server.exit_status() == 1, "it started:", server.log())
    expect("belongs to the certificate" in server.log(), server.log())
    locked = authority.issue("locked", f"DNS:{NAME}")
    locked.lock_key("secret")
    server = story.server(**locked.settings())
    server.launch()
    expect(server.exit_status() == 1, "it started:", server.log())
    expect(f"{locked.key} is encrypted with a passphrase" in server.log(), server.log())
    server = story.server(TLS_CERT=node.cert)
    server.launch()
    expect(server.exit_status() == 2, "it started:", server.log())
    expect("TLS_KEY" in server.log(), server.log())


@test
def nobody_is_asked_for_a_passphrase(story):
    locked = Authority(story.directory, "ours").issue("client", "DNS:client")
    locked.lock_key("secret")
    master, terminal = pty.openpty()
    story.at_end(lambda: (os.close(master), os.close(terminal)))
    words = ["setsid", "--ctty", "--wait", CLI, "get", "k", "-addr", "127.0.0.1:1", *locked.flags()]
    asked = subprocess.run(words, stdin=terminal, stdout=terminal, stderr=subprocess.PIPE,
                           timeout=120)
    expect(asked.returncode == 2 and b"encrypted with a passphrase" in asked.stderr, asked)


main()

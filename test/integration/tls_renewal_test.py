#!/usr/bin/env python3
"""A node verifies its own certificate as its peers would, and says why peers do not connect."""

import shutil
import socket
import ssl
import subprocess

from support import expect, keyed, main, test
from support.cluster import TIMINGS, Port
from support.issuer import FUTURE, Issuer
from support.story import SERVER, wait_until

NAME = "phalanx.test"
SANS = f"DNS:{NAME}"


def pair(story, **settings):
    """Two nodes, not started yet, that name each other in PEERS."""
    ports = {name: Port() for name in "ab"}
    for port in ports.values():
        story.at_end(port.end)
    peers = ",".join(f"{name}=127.0.0.1:{port.number}" for name, port in ports.items())
    return [story.server(NODE_ID=name, PEERS=peers, GRPC_ADDR=f"127.0.0.1:{port.number}", **TIMINGS, **settings)
            for name, port in ports.items()]


def files_of(issued, issuer):
    return {"TLS_CERT": issued.cert, "TLS_KEY": issued.key, "TLS_CA": issuer.ca}


def install(issued, place):
    for source, target in zip(issued, place, strict=True):
        shutil.copy(source, target)


def check_config(node):
    return subprocess.run([SERVER, "--check-config"], env=node.environment(), capture_output=True, text=True,
                          check=False)


def wait_for_alert(node, is_on):
    wait_until(lambda: node.metric("phalanx_certificates_invalid") == is_on, 20, "the alert's metric")


@test
def a_renewal_that_peers_would_refuse_is_not_used(story):
    ours, others = Issuer(story.directory, "ours"), Issuer(story.directory, "others")
    place = ours.issue("first", SANS)
    a, b = pair(story, TLS_NAME=NAME, **files_of(ours.issue("b", SANS), ours))
    keyed.launch(a, **files_of(place, ours))
    for issued, reason in ((ours.issue("a", SANS, usage="serverAuth"), "lacks the key usage clientAuth"),
                           (ours.issue("a", SANS, usage="clientAuth"), "lacks the key usage serverAuth"),
                           (others.issue("a", SANS), "is signed by a CA that is not trusted"),
                           (ours.issue("a", SANS, dates=FUTURE), "is not valid yet"),
                           (ours.issue("a", "DNS:*.test"), "does not name a node")):
        install(issued, place)
        checked = check_config(a)
        expect(checked.returncode == 2 and reason in checked.stderr, checked)
        a.wait_for_log(f"the last valid ones stay in use.*peers would refuse.*{reason}")
    wait_for_alert(a, True)
    keyed.wait_until_ready(keyed.launch(b))
    health = ("health", "-strict", "-addr", a.address, "-tls-name", NAME, "-tls-ca", ours.ca,
              "-tls-cert", b.settings["TLS_CERT"], "-tls-key", b.settings["TLS_KEY"])
    checked = story.cli(*health)
    expect(checked.status == 1 and "certificate" in checked.out + checked.err, checked)
    expect("reloaded" not in a.log())
    install(ours.issue("second", SANS), place)
    a.wait_for_log("TLS certificates reloaded.*subject /CN=second")
    wait_for_alert(a, False)


@test
def a_node_starts_with_such_a_certificate_and_alerts_unless_it_is_alone(story):
    ours = Issuer(story.directory, "ours")
    files = files_of(ours.issue("a", usage="serverAuth"), ours)
    member, alone = pair(story, **files)[0], story.server(**files)
    expect(check_config(alone).returncode == 0)
    wait_for_alert(keyed.launch(member), True)
    member.wait_for_log("level=error.*lacks the key usage clientAuth")
    expect(keyed.launch(alone).metric("phalanx_certificates_invalid") == 0)
    useless = story.server(**files_of(ours.issue("a", usage="clientAuth", chain=[ours]), ours))
    expect("clients would refuse" in check_config(useless).stderr)
    moved = pair(story, **files_of(ours.issue("a", "IP:127.0.0.9"), ours))[0]
    expect("is not valid for the host name 127.0.0.1" in check_config(moved).stderr)


@test
def a_revocation_list_applies_even_if_it_revokes_the_node_itself(story):
    ours = Issuer(story.directory, "ours")
    own = ours.issue("a")
    node = keyed.launch(pair(story, TLS_CRL=ours.revoke(), **files_of(own, ours))[0])
    ours.revoke(own.cert)
    node.wait_for_log("TLS certificates reloaded")
    node.wait_for_log("level=error.*is revoked")


@test
def settings_take_pem_text_and_never_show_it(story):
    ours = Issuer(story.directory, "ours")
    own = ours.issue("a")
    texts = {name: path.read_text() for name, path in files_of(own, ours).items()}
    a, b = pair(story, **texts)
    keyed.launch(b, **{name: text.replace("\n", "\\n") for name, text in texts.items()})
    keyed.wait_until_ready(keyed.launch(a))
    asked = story.cli("put", "k", "v", "-addr", a.address, **{f"PHALANX_{name}": text for name, text in texts.items()})
    expect(asked.status == 0, asked)
    secret = texts["TLS_KEY"].splitlines()[1]
    shown = [a.log(), check_config(a).stdout]
    for wrong in ({"TLS_KEY": texts["TLS_KEY"][:-40]}, {"TLS_KEY": texts["TLS_KEY"].split("\n", 1)[1]},
                  {"TLS_KEY": secret}, {"TLS_CERT": texts["TLS_KEY"]}):
        checked = check_config(story.server(**texts | wrong))
        expect(checked.returncode == 2, checked)
        shown.append(checked.stderr)
    expect(not any(secret in text for text in shown), shown)


@test
def failed_handshakes_are_all_counted_and_seldom_logged(story):
    ours = Issuer(story.directory, "ours")
    node = keyed.launch(story.server(**files_of(ours.issue("a"), ours)))
    host, port = node.address.split(":")
    for protocol in ("h2", "http/1.1") * 10:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # which trusts nobody
        context.set_alpn_protocols([protocol])
        with socket.create_connection((host, port)) as plain:
            try:
                context.wrap_socket(plain, server_hostname=host)
            except ssl.SSLCertVerificationError:
                continue
        expect(False, "it trusts the node")
    wait_until(lambda: node.metric("phalanx_tls_handshake_failures_total") == 20, 20, "the count")
    expect(0 < node.log().count('msg="TLS handshake failed" remote=127.0.0.1:') < 10, node.log())


@test
def the_probe_says_why_a_peer_has_not_been_seen(story):
    a, b = pair(story, GOSSIP_KEY=keyed.OLD)
    keyed.wait_for_problem(keyed.launch(a), f"{b.settings['GRPC_ADDR']}: connection refused")
    for settings, words in (({"CLUSTER": "other"}, "b: it has another label"),
                            ({"CLUSTER": "", "GOSSIP_KEY": keyed.NEW}, "GOSSIP_KEY")):
        keyed.launch(b, **settings)
        keyed.wait_for_problem(a, words)
        b.terminate()
    keyed.launch(b, GOSSIP_KEY=keyed.OLD)
    wait_until(lambda: keyed.peer_problem(a) == "", 20, "no problem")
    lost = story.server(SEEDS="seed.invalid", DISCOVERY_SERVER="127.0.0.1:1", BIND_ADDR="127.0.0.1",
                        BIND_PORT=a.settings["GRPC_ADDR"].split(":")[1], BOOTSTRAP_EXPECT=3)
    keyed.wait_for_problem(keyed.launch(lost), "seed.invalid: DNS look-up failed")


main()

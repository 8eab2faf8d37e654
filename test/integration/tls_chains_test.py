#!/usr/bin/env python3
"""phalanx-etcd accepts a chain that etcd or OpenSSL accepts, and none that needs the leniency of both.

With ETCD_CONTROL set to the path of etcd, these cases confirm what they expect of etcd (`make tls`)."""

import re
import shutil
import socket
import ssl

from support import expect, main, test
from support.chain_probes import SERVING, accepted_peers, accepts, native_server, secure_member, started
from support.chain_traits import (
    BOTH,
    CERTIFICATES,
    MIDDLE,
    NEITHER,
    NO_SIGNATURE,
    ONLY_ETCD,
    ONLY_OPENSSL,
    REVOKED_SERIAL,
    TRAITS,
)
from support.chains import der, dns, generate, name, oid, revocation_list, sans, sequence
from support.etcd_member import CONTROL, initial_cluster, skip_on_etcd
from support.story import ROOT
from support.tls_peer import HTTP_2, Peer

PEER_PROTOCOL = "http/1.1" if CONTROL else "h2"
# OpenSSL refuses this in both directions, so a chain that has it must pass etcd's rules.
ODD = {"leaf.usage": CERTIFICATES}


def chains_of(story, labels, more=None):
    return {label: generate(story.directory, {**TRAITS[label], **(more or {})}) for label in labels}


def expect_accepted(address, chains, wanted, *how):
    accepted = {label for label, chain in chains.items() if accepts(address, chain, *how)}
    expect(accepted == set(wanted), how, "accepted:", accepted - set(wanted), "refused:", set(wanted) - accepted)


def expect_reasons(server, chains, table):
    for number, (label, chain) in enumerate(chains.items(), 1):
        expect(not accepts(server.address, chain), label)
        server.wait_for_log(f"(?s)\\A(.*?TLS handshake failed){{{number}}}[^\n]*\n")
        line = re.findall("TLS handshake failed.*", server.log())[-1]
        expect(table[label][1] in line, label, line)


@test
def clients_and_peers_that_connect(story):
    for more in (None, ODD):
        chains = chains_of(story, TRAITS, more)
        wanted = [*BOTH, *ONLY_ETCD, *(() if more or CONTROL else ONLY_OPENSSL)]
        member = started(secure_member(story, chains.values()))
        expect_accepted(member.address, chains, wanted, "h2")
        expect_accepted(member.address, chains, wanted, "http/1.1", ssl.TLSVersion.TLSv1_2)
        expect_accepted(member.peer_url, chains, wanted, PEER_PROTOCOL)


@test
def peers_that_a_member_connects_to(story):
    chains = chains_of(story, TRAITS, ODD)
    chains["serial that another CA has revoked"] = generate(story.directory, {"leaf.serial": REVOKED_SERIAL})
    chains["host in the subject"] = generate(story.directory, {**ODD, "leaf.name": "127.0.0.1", "leaf.sans": None})
    wanted = {*BOTH, *ONLY_ETCD, "serial that another CA has revoked"} - {"v1 leaf"}  # which has no SAN
    accepted = accepted_peers(story, chains)
    expect(accepted == wanted, "accepted:", accepted - wanted, "refused:", wanted - accepted)


@test
def a_listed_serial_is_refused_whoever_signed_the_list(story):
    descriptions = {
        "leaf": {"leaf.serial": REVOKED_SERIAL},
        "leaf that needs etcd's rules": {**ODD, "leaf.serial": REVOKED_SERIAL},
        "leaf of an intermediate": {**MIDDLE, "root.name": "signer", "leaf.serial": REVOKED_SERIAL},
        "leaf of a trusted intermediate": {**MIDDLE, "leaf.serial": REVOKED_SERIAL, "sent": [], "trusted": ["middle"]},
        "intermediate": {"middle.serial": REVOKED_SERIAL},
        "unused certificate": {"extra.name": "extra", "extra.serial": REVOKED_SERIAL, "sent": ["extra"]},
        "root that is sent": {"root.serial": REVOKED_SERIAL, "sent": ["root"]},
        "root that is not sent": {"root.serial": REVOKED_SERIAL},
        "next serial": {**MIDDLE, "leaf.serial": REVOKED_SERIAL + 1},
    }
    chains = {label: generate(story.directory, one) for label, one in descriptions.items()}
    other_issuer = sequence(oid("2.5.29.29"), der(4, sequence(der(0xa4, name("third")))))
    remove_from_crl = sequence(oid("2.5.29.21"), der(4, der(10, b"\x08")))
    for entry in ([REVOKED_SERIAL], [-REVOKED_SERIAL], [REVOKED_SERIAL, other_issuer, remove_from_crl]):
        member = secure_member(story, chains.values())
        revocation_list(story.directory, *entry, issuer="signer")
        started(member)
        for address, protocol in ((member.address, "h2"), (member.address, "http/1.1"),
                                  (member.peer_url, PEER_PROTOCOL)):
            expect_accepted(address, chains, ["root that is not sent", "next serial"], protocol)
        member.kill()


@test
def a_newly_listed_serial_loses_its_connection(story):
    skip_on_etcd("etcd checks only new connections")
    chain = generate(story.directory, {**MIDDLE, "leaf.serial": 77})
    member = started(secure_member(story, [chain]))
    context = Peer(chain.issued).context(ssl.PROTOCOL_TLS_CLIENT)
    with context.wrap_socket(socket.create_connection(member.address.split(":"))) as connection:
        connection.sendall(HTTP_2)
        expect(connection.recv(1))
        revocation_list(story.directory, 77)
        member.wait_for_log("closed a connection.*is revoked")


@test
def a_list_applies_to_its_own_ca_in_phalanx_server_and_among_several(story):
    skip_on_etcd("etcd reads one list")
    chains = {ca: generate(story.directory, {"root.name": ca, "leaf.serial": REVOKED_SERIAL})
              for ca in ("other", "innocent")}
    expect_accepted(native_server(story, chains.values()).address, chains, ["innocent"])
    member, both = secure_member(story, chains.values()), story.directory / "both.pem"
    lists = [revocation_list(story.directory, serial, issuer=ca).read_bytes()
             for ca, serial in (("other", REVOKED_SERIAL), ("innocent", 77))]
    both.write_text("".join(map(ssl.DER_cert_to_PEM_cert, lists)).replace("CERTIFICATE", "X509 CRL"))
    member.flags["client_crl_file"] = both
    expect_accepted(started(member).address, chains, ["innocent"])


@test
def the_search_ends_after_eight_invalid_chains(story):
    skip_on_etcd("etcd checks up to 100 signatures")
    twins = {**ODD, "middle.serial": 2, "twin.name": "middle {}", "twin.holder": "twin"}
    chains = {count: generate(story.directory, {**twins, "sent": ["twin"] * count + ["middle"]}) for count in (7, 8)}
    expect_accepted(started(secure_member(story, chains.values())).address, chains, [7])


@test
def allowed_names(story):
    descriptions = {
        "short wildcard": {"leaf.sans": sans(dns("*.etcd"))},
        "capitals": {**ODD, "leaf.sans": sans(dns("A.ETCD"))},
        "final dot": {"leaf.sans": sans(dns("a.etcd."))},
        "partial wildcard": {"leaf.sans": sans(dns("a*.etcd"))},
        "last name": {"leaf.name": "Users/a.etcd"},
        "first name": {**ODD, "leaf.name": "a.etcd/other"},
    }
    chains = {label: generate(story.directory, one) for label, one in descriptions.items()}
    member = started(secure_member(story, chains.values(), client_cert_allowed_hostname="a.etcd",
                                   peer_cert_allowed_cn="a.etcd"))
    expect_accepted(member.address, chains, ["short wildcard", "capitals"])
    expect_accepted(member.peer_url, chains, ["last name"], PEER_PROTOCOL)


@test
def members_with_such_certificates_form_a_cluster(story):
    traits = {**TRAITS["Kubernetes' recipe"], **TRAITS["subject of its CA"], **TRAITS["nsCertType"]}
    chains = [generate(story.directory, one) for one in (traits, {**ODD, "leaf.key": 1024, "root.key": 1024})]
    members = [secure_member(story, chains, own) for own in chains]
    members[1].name = members[1].flags["name"] = "b"
    for member in members:
        member.run(initial_cluster=initial_cluster(*members))
    for member, own in zip(members, chains, strict=True):
        member.wait_for_log(SERVING, 60)
        expect(accepts(member.address, own))
        if not CONTROL:
            done = story.cli("put", "a", "b", "-addr", member.address, "-timeout", "60s", "-tls-cert", own.issued.cert,
                             "-tls-key", own.issued.key, "-tls-ca", member.flags["trusted_ca_file"])
            expect(done.status == 0 and "would refuse" not in member.log(), done)


@test
def the_conversion_check_judges_the_members_own_certificate(story):
    skip_on_etcd("etcd has no such check")
    rows = [(TRAITS[label], {}, "can be converted") for label in ("a CA's own certificate", "RSA 1024 leaf")]
    rows += [(TRAITS["leaf for code"], {}, "lacks the key usage serverAuth"),
             (NO_SIGNATURE, {"tls_max_version": "TLS1.2"}, "digitalSignature, which TLS 1.2 needs")]
    for description, flags, text in rows:
        member = secure_member(story, [], generate(story.directory, description), **flags)
        shutil.unpack_archive(ROOT / "test/integration/stored/etcd-3.4-restored.tar.xz", member.data_dir)
        member.launch(*(f"--{flag.replace('_', '-')}={value}" for flag, value in member.flags.items()),
                      "--check-conversion")
        expect((member.exit_status(60) == 0) == (text == "can be converted") and text in member.log(), member.log())


@test
def a_refusal_names_its_cause(story):
    skip_on_etcd("these are the messages of Phalanx")
    chains = chains_of(story, NEITHER, NO_SIGNATURE)
    chains["expired leaf"] = generate(story.directory,
                                      {**TRAITS["expired leaf"], **TRAITS["root without basicConstraints"]})
    expect_reasons(started(secure_member(story, chains.values())), chains, NEITHER)
    chains = chains_of(story, ONLY_ETCD)
    expect_reasons(native_server(story, chains.values()), chains, ONLY_ETCD)


@test
def phalanx_server_keeps_the_rules_of_openssl(story):
    skip_on_etcd("etcd has one set of rules")
    chains = chains_of(story, TRAITS)
    expect_accepted(native_server(story, chains.values()).address, chains, [*BOTH, *ONLY_OPENSSL])


main()

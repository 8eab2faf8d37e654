"""Unusual chains, in the form of chains.py, grouped by who accepts them from a client: etcd 3.7, and OpenSSL as
phalanx-server uses it. A refused chain comes with the reason that Phalanx logs."""

from support.chains import (
    BMP,
    PRINTABLE,
    UNIVERSAL,
    Critical,
    bits,
    ca,
    der,
    dns,
    integer,
    ip,
    name,
    oid,
    sans,
    sequence,
)
from support.issuer import FUTURE, PAST

SIGNATURE, ENCIPHERMENT, CERTIFICATES = bits(0x80), bits(0x30), bits(0x04)
SERVER, CLIENT, CODE = (oid(f"1.3.6.1.5.5.7.3.{number}") for number in (1, 2, 3))
ANY = oid("2.5.29.37.0")
REVOKED_SERIAL = 666
UNTRUSTED, NO_CA, UNMATCHED = "CA that is not trusted", "lacks CA:TRUE", "needs an authorityKeyIdentifier"

MIDDLE = {"middle.serial": 2}
RENEWED_MIDDLE = {"middle.key_id": der(4, b"new"), "leaf.issuer_id": sequence(der(0x80, b"old"))}
NO_SIGNATURE = {"leaf.usage": ENCIPHERMENT}


def permits(base):
    return sequence(der(0xa0, sequence(base)))


def excludes(base):
    return sequence(der(0xa1, sequence(base)))


def uri(text):
    return der(0x86, text.encode())


BOTH = {
    "plain": {},
    "any usage": {"leaf.extended_usage": sequence(ANY)},
    "CA with any usage": {"middle.extended_usage": sequence(ANY)},
    "nested usages": {"middle.extended_usage": sequence(SERVER, CLIENT, CODE),
                      "leaf.extended_usage": Critical(sequence(SERVER, CLIENT))},
    "leaf is a CA": {"leaf.basic": ca()},
    "leaf with a path length": {"leaf.basic": sequence(integer(0))},
    "v1 root": {"root.version": 1},
    "v1 leaf": {"leaf.version": 1},
    "exact path length": {"root.basic": ca(1), "middle.basic": ca(0)},
    "trusted intermediate": {**MIDDLE, "trusted": ["middle"]},
    "trusted leaf": {"trusted": ["leaf"]},
    "trusted self-signed leaf": {"leaf.issuer": "leaf", "trusted": ["leaf"]},
    "root twice": {"trusted": ["root", "root"]},
    "expired copy of the root": {"old.dates": PAST, "trusted": ["old", "root"], "sent": ["old"]},
    "wrong order": {**MIDDLE, "sent": ["root", "leaf", "middle"]},
    "SHA-1 root": {"root.digest": "SHA1", "sent": ["root"]},
    "SHA-512": {"leaf.digest": "SHA512"},
    "RSA-PSS signature": {"root.key": 2048, "leaf.salt": 32},
    "Ed25519": {"root.key": "Ed25519", "leaf.key": "Ed25519"},
    "P-521 root": {"root.key": "SECP521R1"},
    "serial zero": {"leaf.serial": 0},
    "long serial": {"leaf.serial": 1 << 200},
    "no subject": {"leaf.name": "", "leaf.sans": Critical(sans())},
    "BMP subject": {"leaf.tag": BMP},
    "many types of SANs": {"leaf.sans": sans(dns("a_b."), uri("spiffe://example.org:1/a"), uri("urn:a:b"),
                                             der(0x81, b"a@example.org"), der(0xa4, name("other")))},
    "private extension": {"leaf.private": der(5)},
    "critical policies": {"leaf.policies": Critical(sequence(sequence(oid("2.5.29.32.0"))))},
    "corporate CA": {"middle.name_constraints": permits(ip(127, 0, 0, 0, 255, 240, 0, 0)),
                     "middle.inhibit_any_policy": integer(0),
                     "leaf.policies": sequence(sequence(oid("1.2.3")), sequence(oid("1.2.4"))),
                     "leaf.issuer_access": sequence(sequence(oid("1.3.6.1.5.5.7.48.2"), uri("urn:a:b")))},
    "permitted name": {"root.name_constraints": Critical(permits(dns("example.org"))),
                       "leaf.sans": sans(dns("*.example.org"))},
}

# The reasons are those of phalanx-server.
ONLY_ETCD = {
    "Kubernetes' recipe": ({**NO_SIGNATURE, "leaf.key": 2048, "leaf.extended_usage": sequence(SERVER, CLIENT)},
                           "lacks the key usage digitalSignature"),
    "a CA's own certificate": ({"leaf.issuer": "leaf", "leaf.basic": ca(), "leaf.usage": CERTIFICATES,
                                "trusted": ["leaf"]}, "lacks the key usage digitalSignature"),
    "nsCertType": ({"leaf.netscape": bits(0x20)}, "lacks the nsCertType client"),
    "subject of its CA": ({"leaf.name": "root {}"}, UNMATCHED),
    "CA renewed with another serial": ({"leaf.issuer_id": sequence(integer(9, 0x82))}, UNMATCHED),
    "CA renewed with another key ID": ({"root.key_id": der(4, b"new"), "leaf.issuer_id": sequence(der(0x80, b"old"))},
                                       UNMATCHED),
    "two intermediates of one name": ({**MIDDLE, "twin.name": "middle {}", "twin.holder": "twin",
                                       "sent": ["twin", "middle"]}, UNMATCHED),
    "intermediate renewed with another key ID": (RENEWED_MIDDLE, UNMATCHED),
    "two roots of one name": ({"twin.holder": "twin", "twin.issuer": "twin", "trusted": ["twin", "root"]}, UNMATCHED),
    "expired trusted copy of the intermediate": ({**MIDDLE, "old.name": "middle {}", "old.holder": "middle",
                                                  "old.dates": PAST, "trusted": ["old", "root"]}, "has expired"),
    "common name outside the constraints": ({"root.name_constraints": permits(dns("example.org")),
                                             "leaf.name": "first.last"}, "subtree violation"),
    "RSA 1024 leaf": ({"leaf.key": 1024}, "too weak"),
    "RSA 1024 root": ({"root.key": 1024}, "too weak"),
}

ONLY_OPENSSL = {
    "root without basicConstraints": {"root.basic": None, "root.usage": CERTIFICATES},
    "critical nsCertType": {"leaf.netscape": Critical(bits(0xc0))},
    "repeated extension": {"leaf.private": der(5), "leaf.private_again": der(5)},
    "negative serial": {"leaf.serial": -5},
    "SHA-224": {"leaf.digest": "SHA224"},
    "RSA-PSS with a short salt": {"root.key": 2048, "leaf.salt": 20},
    "Ed448 intermediate": {"middle.key": "Ed448"},
    "secp256k1 intermediate": {"middle.key": "SECP256K1"},
    "issuer in another encoding": {"leaf.issuer_tag": PRINTABLE},
    "invalid PrintableString": {"leaf.tag": PRINTABLE, "leaf.name": "a_b"},
    "UniversalString": {"leaf.tag": UNIVERSAL},
    "URI with an empty label": {"leaf.sans": sans(uri("https://a..b/"))},
    "URI with two ports": {"leaf.sans": sans(uri("https://a:1:2/"))},
    "URI with an invalid scheme": {"leaf.sans": sans(uri("a_b:c"))},
    "repeated policy": {"leaf.policies": sequence(sequence(oid("1.2.3")) * 2)},
    "malformed policies": {"leaf.policies": der(5)},
    "malformed authorityInfoAccess": {"leaf.issuer_access": der(5)},
    "malformed inhibitAnyPolicy": {"middle.inhibit_any_policy": der(5)},
    "empty constraints": {"middle.name_constraints": sequence()},
    "constraint with a final dot": {"middle.name_constraints": excludes(dns("example.org."))},
    "constraint with a gap in its mask": {"middle.name_constraints": permits(ip(127, 0, 0, 1, 255, 0, 0, 255))},
    "URI constraint with an address": {"middle.name_constraints": permits(uri("127.0.0.1"))},
    "email constraint without a user": {"middle.name_constraints": permits(der(0x81, b"@example.org"))},
    "unused invalid certificate": {"extra.name": "extra", "extra.serial": -5, "sent": ["extra"]},
    "required policy is missing": {"middle.policy_constraints": sequence(integer(0, 0x80))},
    "critical constraint on subjects": {"root.name_constraints": Critical(excludes(der(0xa4, name("other"))))},
    "wildcard over an excluded name": {"root.name_constraints": excludes(dns("a.example.org")),
                                       "leaf.sans": sans(dns("*.example.org"))},
    "URN under constraints": {"root.name_constraints": permits(dns("example.org")), "leaf.sans": sans(uri("urn:a:b"))},
}

NEITHER = {
    "unknown root": ({"trusted": [], "sent": ["root"]}, UNTRUSTED),
    "renewed intermediate of an unknown root": ({**RENEWED_MIDDLE, "trusted": [], "sent": ["middle", "root"]},
                                                UNTRUSTED),
    "missing intermediate": ({**MIDDLE, "sent": []}, UNTRUSTED),
    "leaf signed by another key": ({"leaf.signer": "stranger"}, UNTRUSTED),
    "intermediate signed by another key": ({"middle.signer": "stranger"}, UNTRUSTED),
    "self-signed in the root's name": ({"leaf.name": "root {}", "leaf.issuer": "leaf"}, UNTRUSTED),
    "many CAs of one name": ({**{f"{n}.holder": n for n in "abcdefghijkl"}, "sent": "abcdefghijkl",
                              "leaf.signer": "stranger"}, UNTRUSTED),
    "expired leaf": ({"leaf.dates": PAST}, "has expired"),
    "expired root": ({"root.dates": PAST}, "has expired"),
    "future intermediate": ({"middle.dates": FUTURE}, "is not valid yet"),
    "leaf for code": ({"leaf.extended_usage": sequence(CODE)}, "lacks the key usage clientAuth"),
    "intermediate for code": ({"middle.extended_usage": sequence(CODE)}, "lacks the key usage clientAuth"),
    "root for code": ({"root.extended_usage": sequence(CODE)}, "lacks the key usage clientAuth"),
    "intermediate is no CA": ({"middle.basic": sequence()}, NO_CA),
    "root is no CA": ({"root.basic": sequence()}, NO_CA),
    "v1 intermediate": ({"middle.version": 1}, NO_CA),
    "CA without keyCertSign": ({"middle.usage": SIGNATURE}, NO_CA),
    "path too long": ({**MIDDLE, "root.basic": ca(0)}, "path length"),
    "critical private extension": ({"leaf.private": Critical(der(5))}, "critical extension"),
    "critical private extension in the root": ({"root.private": Critical(der(5))}, "critical extension"),
    "name not permitted": ({"root.name_constraints": permits(dns("example.org")),
                            "leaf.sans": sans(dns("example.com"))}, "subtree violation"),
    "address excluded": ({"middle.name_constraints": excludes(ip(127, 0, 0, 0, 255, 0, 0, 0))}, "subtree violation"),
    "SHA-1": ({"leaf.digest": "SHA1"}, "too weak"),
}

TRAITS = {**BOTH, **ONLY_OPENSSL, **{label: row[0] for label, row in {**ONLY_ETCD, **NEITHER}.items()}}

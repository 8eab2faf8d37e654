"""Generates certificate chains. It writes DER itself, because libraries refuse to issue many of these.

A chain is described by a dict. "leaf.FIELD", "middle.FIELD" and "root.FIELD" replace the defaults of those
certificates, and any other name adds a variant of the root. "sent" lists the certificates that follow the leaf,
and "trusted" those in the CA file."""

import collections
import functools
import itertools
import ssl

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, padding, rsa

from support.issuer import NOW, Issued

Chain = collections.namedtuple("Chain", "issued trusted")
Critical = collections.namedtuple("Critical", "value")

EXTENSIONS = {
    "key_id": "2.5.29.14", "usage": "2.5.29.15", "sans": "2.5.29.17", "basic": "2.5.29.19",
    "name_constraints": "2.5.29.30", "policies": "2.5.29.32", "issuer_id": "2.5.29.35",
    "policy_constraints": "2.5.29.36", "extended_usage": "2.5.29.37", "netscape": "2.16.840.1.113730.1.1",
    "issuer_access": "1.3.6.1.5.5.7.1.1", "inhibit_any_policy": "2.5.29.54",
    "private": "1.3.6.1.4.1.32473.1", "private_again": "1.3.6.1.4.1.32473.1"}
ECDSA = {"SHA1": "1", "SHA224": "3.1", "SHA256": "3.2", "SHA512": "3.4"}
RSA = {"SHA1": "5", "SHA224": "14", "SHA256": "11", "SHA512": "13"}
UTF8, PRINTABLE, BMP, UNIVERSAL = 12, 19, 30, 28

_numbers = itertools.count()


def der(tag, *parts):
    body = b"".join(parts)
    size = len(body).to_bytes(1 if len(body) < 256 else 2, "big")
    return bytes([tag] if len(body) < 128 else [tag, 128 + len(size)]) + size + body


def sequence(*parts):
    return der(0x30, *parts)


def integer(number, tag=2):
    return der(tag, number.to_bytes(number.bit_length() // 8 + 1, "big", signed=True))


def oid(text):
    first, second, *rest = map(int, text.split("."))
    return der(6, bytes(arc >> shift & 127 | (128 if shift else 0) for arc in (40 * first + second, *rest)
                        for shift in (21, 14, 7, 0) if arc >> shift or not shift))


def bits(byte):
    return der(3, bytes([(byte & -byte).bit_length() - 1, byte]))


def dns(host):
    return der(0x82, host.encode())


def ip(*numbers):
    return der(0x87, bytes(numbers))


def sans(*more):
    return sequence(ip(127, 0, 0, 1), *more)


def ca(*path_length):
    return Critical(sequence(der(1, b"\xff"), *map(integer, path_length)))


def name(common_names, tag=UTF8):
    encoding = {BMP: "utf-16-be", UNIVERSAL: "utf-32-be"}.get(tag, "utf-8")
    return sequence(*(der(0x31, sequence(oid("2.5.4.3"), der(tag, one.encode(encoding))))
                      for one in common_names.split("/") if one))


@functools.cache
def _key(kind, _holder):
    if isinstance(kind, int):
        return rsa.generate_private_key(65537, kind)
    edwards = {"Ed25519": ed25519.Ed25519PrivateKey, "Ed448": ed448.Ed448PrivateKey}.get(kind)
    return edwards.generate() if edwards else ec.generate_private_key(getattr(ec, kind)())


def _signing(key, digest="SHA256", salt=None):
    """The identifier of the algorithm, and the arguments of key.sign()."""
    if isinstance(key, ec.EllipticCurvePrivateKey):
        return sequence(oid(f"1.2.840.10045.4.{ECDSA[digest]}")), [ec.ECDSA(getattr(hashes, digest)())]
    if not isinstance(key, rsa.RSAPrivateKey):
        return sequence(oid("1.3.101.113" if isinstance(key, ed448.Ed448PrivateKey) else "1.3.101.112")), []
    if salt is None:
        return (sequence(oid(f"1.2.840.113549.1.1.{RSA[digest]}"), der(5)),
                [padding.PKCS1v15(), getattr(hashes, digest)()])
    sha256 = sequence(oid("2.16.840.1.101.3.4.2.1"), der(5))
    mask = sequence(oid("1.2.840.113549.1.1.8"), sha256)
    parameters = sequence(der(0xa0, sha256), der(0xa1, mask), der(0xa2, integer(salt)))
    return (sequence(oid("1.2.840.113549.1.1.10"), parameters),
            [padding.PSS(padding.MGF1(hashes.SHA256()), salt), hashes.SHA256()])


def _extension(field, value):
    parts = (der(1, b"\xff"), der(4, value.value)) if isinstance(value, Critical) else (der(4, value),)
    return sequence(oid(EXTENSIONS[field]), *parts)


def _certificate(own, issuer, number):
    signer = _key(issuer["key"], own.get("signer", issuer["holder"]))
    algorithm, arguments = _signing(signer, **{field: own[field] for field in ("digest", "salt") if field in own})
    extensions = [_extension(field, own[field]) for field in EXTENSIONS if own.get(field)]
    is_v3 = own["version"] == 3
    body = sequence(
        der(0xa0, integer(2)) if is_v3 else b"", integer(own["serial"]), algorithm,
        name(issuer["name"].format(number), own.get("issuer_tag", issuer["tag"])),
        sequence(*(der(24, date.encode()) for date in own["dates"])), name(own["name"].format(number), own["tag"]),
        _key(own["key"], own["holder"]).public_key().public_bytes(serialization.Encoding.DER,
                                                                  serialization.PublicFormat.SubjectPublicKeyInfo),
        der(0xa3, sequence(*extensions)) if is_v3 and extensions else b"")
    return ssl.DER_cert_to_PEM_cert(sequence(body, algorithm, der(3, b"\0", signer.sign(body, *arguments))))


def generate(folder, description):
    """The CAs of each chain have names of their own, so one CA file can serve many chains."""
    number = next(_numbers)
    changes = collections.defaultdict(dict)
    for path, value in description.items():
        if "." in path:
            role, field = path.split(".")
            changes[role][field] = value
    middles = ["middle"] if "middle" in changes else []
    common = {"key": "SECP256R1", "version": 3, "serial": 1, "dates": NOW, "tag": UTF8, "issuer": "root"}
    root = {**common, "name": "root {}", "holder": "root", "basic": ca()}
    defaults = {"middle": {**root, "name": "middle {}", "holder": "middle", "serial": 2},
                "leaf": {**common, "name": "leaf {}", "holder": "leaf", "serial": 3, "sans": sans(),
                         "issuer": "middle" if middles else "root"}}
    fields = {role: {**defaults.get(role, root), **changes[role]} for role in {"root", "leaf", *changes}}
    pems = {role: _certificate(own, fields[own["issuer"]], number) for role, own in fields.items()}
    issued = Issued(folder / f"chain-{number}.pem", folder / f"chain-{number}.key")
    issued.cert.write_text("".join(pems[role] for role in ("leaf", *description.get("sent", middles))))
    issued.key.write_bytes(_key(fields["leaf"]["key"], fields["leaf"]["holder"]).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
    return Chain(issued, "".join(pems[role] for role in description.get("trusted", ["root"])))


def ca_file(folder, chains):
    path = folder / f"trusted-{next(_numbers)}.pem"
    path.write_text("".join(chain.trusted for chain in chains))
    return path


def revocation_list(folder, serial, *extensions, issuer="other"):
    """By default it is from a CA that no chain has. The extensions are those of its entry."""
    key = _key("SECP256R1", "root")
    algorithm, arguments = _signing(key)
    date = der(24, NOW[0].encode())
    entry = sequence(integer(serial), date, sequence(*extensions) if extensions else b"")
    body = sequence(integer(1), algorithm, name(issuer), date, sequence(entry))
    path = folder / "revoked.der"
    path.write_bytes(sequence(body, algorithm, der(3, b"\0", key.sign(body, *arguments))))
    return path

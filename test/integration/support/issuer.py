"""A CA that also issues unusual and invalid certificates, by the openssl command."""

import collections
import itertools
import subprocess

from support.story import require

Issued = collections.namedtuple("Issued", "cert key")

KEYS = {curve: ("ec", "-pkeyopt", f"ec_paramgen_curve:{curve}") for curve in ("P-256", "P-384", "P-521")}
CA_EXTENSIONS = "basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign,cRLSign\n"
CONFIGURATION = """
[ca]
default_ca = own
[own]
database = index
crlnumber = crlnumber
new_certs_dir = .
rand_serial = yes
unique_subject = no
policy = any
[any]
commonName = supplied
"""
PAST = ("20200101000000Z", "20210101000000Z")
FUTURE = ("20900101000000Z", "20910101000000Z")
NOW = (PAST[0], FUTURE[1])

_numbers = itertools.count()


class Issuer:
    """A root CA, or an intermediate one of `parent`. `ca` is the path of its certificate."""

    def __init__(self, folder, name, parent=None, **options):
        require("openssl")
        self.folder = folder / name
        self.folder.mkdir()
        (self.folder / "index").touch()
        (self.folder / "crlnumber").write_text("01\n")  # Go reads only version 2 of revocation lists
        (self.folder / "ca.cnf").write_text(CONFIGURATION)
        self.ca = self.key = None
        self.ca, self.key = (parent or self).issue(name, extensions=CA_EXTENSIONS, **options)

    def _run(self, *words):
        subprocess.run(["openssl", *words], cwd=self.folder, check=True, capture_output=True)

    def issue(self, name, sans="IP:127.0.0.1,DNS:localhost", usage="serverAuth,clientAuth", key="P-256",
              dates=NOW, digest="sha256", extensions=None, chain=()):
        """`chain`: the CAs whose certificates follow it in its file."""
        cert, own_key, request, settings = (self.folder / f"{next(_numbers)}.{end}"
                                            for end in ("pem", "key", "csr", "ext"))
        settings.write_text(extensions or (f"subjectAltName={sans}\n" if sans else "")
                            + (f"extendedKeyUsage={usage}\n" if usage else ""))
        self._run("req", "-newkey", *KEYS.get(key, (key,)), "-nodes", "-keyout", own_key, "-out", request,
                  "-subj", f"/CN={name}")
        signer = ("-cert", self.ca, "-keyfile", self.key) if self.ca else ("-selfsign", "-keyfile", own_key)
        self._run("ca", "-config", "ca.cnf", "-batch", "-notext", *signer, "-md", digest, "-in", request, "-out", cert,
                  "-startdate", dates[0], "-enddate", dates[1], "-extfile", settings)
        cert.write_text(cert.read_text() + "".join(issuer.ca.read_text() for issuer in chain))
        return Issued(cert, own_key)

    def revoke(self, *certificates):
        """Returns the path of the revocation list, in DER."""
        signer = ("ca", "-config", "ca.cnf", "-cert", self.ca, "-keyfile", self.key, "-md", "sha256")
        for path in certificates:
            self._run(*signer, "-revoke", path)
        self._run(*signer, "-gencrl", "-crldays", "2", "-out", "crl.pem")
        self._run("crl", "-in", "crl.pem", "-outform", "DER", "-out", "crl.new")
        return (self.folder / "crl.new").replace(self.folder / "crl.der")

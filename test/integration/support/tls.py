"""A certificate authority of a test's own, by the openssl command."""

import os
import subprocess

from support.story import require

KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes")
CA_USAGE = ("-addext", "keyUsage=keyCertSign,cRLSign")  # Python 3.13 requires it


class Authority:
    def __init__(self, folder, name, days=2):
        require("openssl")
        self.folder = folder / name
        self.folder.mkdir()
        self.ca = self.folder / "ca.pem"
        self._run("req", "-x509", *KEY, "-keyout", "ca.key", "-out", "ca.pem", "-days", str(days),
                  "-subj", f"/CN={name}", *CA_USAGE)

    def renew(self):
        """The same key and name, valid for longer."""
        self._run("req", "-x509", "-key", "ca.key", "-out", "ca.new.pem", "-days", "20", "-subj",
                  f"/CN={self.folder.name}", *CA_USAGE)
        os.replace(self.folder / "ca.new.pem", self.ca)

    def _run(self, *words):
        subprocess.run(["openssl", *words], cwd=self.folder, check=True, capture_output=True)

    def issue(self, name, *alternatives, organization=None, days=2):
        """name.pem and name.key, for names such as DNS:host and IP:127.0.0.1; anew each time."""
        subject = f"/O={organization}/CN={name}" if organization else f"/CN={name}"
        extensions = f"subjectAltName={','.join(alternatives)}\n" if alternatives else ""
        (self.folder / f"{name}.ext").write_text(extensions)
        self._run("req", *KEY, "-keyout", f"{name}.new.key", "-out", f"{name}.csr", "-subj",
                  subject)
        self._run("x509", "-req", "-in", f"{name}.csr", "-CA", "ca.pem", "-CAkey", "ca.key",
                  "-CAcreateserial", "-days", str(days), "-extfile", f"{name}.ext", "-out",
                  f"{name}.new.pem")
        for end in ("key", "pem"):
            os.replace(self.folder / f"{name}.new.{end}", self.folder / f"{name}.{end}")
        return Certificate(self, name)


class Certificate:
    def __init__(self, authority, name):
        self.cert = authority.folder / f"{name}.pem"
        self.key = authority.folder / f"{name}.key"
        self.ca = authority.ca

    def lock_key(self, passphrase):
        """The key is of no use without it."""
        locked = self.key.with_suffix(".locked")
        subprocess.run(["openssl", "ec", "-in", self.key, "-aes128", "-passout",
                        f"pass:{passphrase}", "-out", locked], check=True, capture_output=True)
        os.replace(locked, self.key)

    def settings(self, **more):
        return {"TLS_CERT": self.cert, "TLS_KEY": self.key, "TLS_CA": self.ca, **more}

    def flags(self):
        return *self._own_flags(), "-tls-ca", self.ca

    def _own_flags(self):
        return ("-tls-cert", self.cert, "-tls-key", self.key) if self.cert else ()

"""One node started with etcd's flags. With PHALANX_CONTROL set to etcd's program, it is that etcd:
a test that passes on both expects nothing that etcd does not do."""

import base64
import http.client
import json
import os
import pathlib
import socket
import subprocess

from support.client import Client
from support.cluster import Port
from support.story import SERVER, patient, wait_until
from support.tls import Authority

CONTROL = os.environ.get("PHALANX_CONTROL")


def b64(data):
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def request(port, path, body=None, **headers):
    """GET, or POST with a body: the status and the text."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=patient(30))
    try:
        connection.request("GET" if body is None else "POST", path,
                           None if body is None else json.dumps(body), headers)
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


def _succeeds(port, path):
    try:
        return request(port, path)[0] == 200
    except OSError:
        return False


class Stream:
    """A chunked HTTP/1.1 request that stays open while its response is read."""

    def __init__(self, story, port, path, headers=""):
        self.socket = socket.create_connection(("127.0.0.1", port), patient(30))
        self.file = self.socket.makefile("rb")
        self.status = None
        story.at_end(self.close)
        self.socket.sendall(f"POST {path} HTTP/1.1\r\nHost: a\r\n{headers}"
                            "Transfer-Encoding: chunked\r\n\r\n".encode())

    def send(self, message):
        """An object, or raw bytes; b"" ends the request."""
        data = message if isinstance(message, bytes) else json.dumps(message).encode()
        self.socket.sendall(b"%x\r\n%s\r\n" % (len(data), data))
        return self

    def receive(self):
        """The next chunk that is not blank, which has to be one object. None: the end."""
        if self.status is None:
            self.status = int(self.file.readline().split()[1])
            http.client.parse_headers(self.file)
        while size := int(self.file.readline(), 16):
            if chunk := self.file.read(size + 2).strip():
                return json.loads(chunk)
        return None

    def close(self):
        self.file.close()
        self.socket.close()


class Node:
    """It serves clients on `port`, with mutual TLS on `tls_port` if asked, and `metrics_port`."""

    def __init__(self, story, *flags, has_tls=False, lacks_quorum=False, **environment):
        ports = [Port() for _ in range(5)]
        for port in ports:
            story.at_end(port.end)
        self.port, self.tls_port, self.metrics_port, peer, absent = (it.number for it in ports)
        self.server = story.server()
        self.server.settings = environment
        self.server.program = CONTROL or pathlib.Path(SERVER).with_name("phalanx-etcd")
        urls = f"http://127.0.0.1:{self.port}"
        if has_tls:
            self.authority = Authority(story.directory, "authority")
            own = self.authority.issue("node", "IP:127.0.0.1")
            urls += f",https://127.0.0.1:{self.tls_port}"
            flags += (f"--cert-file={own.cert}", f"--key-file={own.key}",
                      f"--trusted-ca-file={own.ca}", "--client-cert-auth")
        peer_url = f"http://127.0.0.1:{peer}"
        cluster = f"default={peer_url}" + f",absent=http://127.0.0.1:{absent}" * lacks_quorum
        self.server.launch(
            f"--data-dir={self.server.data_dir}", f"--listen-client-urls={urls}",
            f"--advertise-client-urls={urls}", f"--listen-peer-urls={peer_url}",
            f"--initial-advertise-peer-urls={peer_url}", f"--initial-cluster={cluster}",
            f"--listen-metrics-urls=http://127.0.0.1:{self.metrics_port}", *flags)
        probe = (self.metrics_port, "/metrics") if lacks_quorum else (self.port, "/readyz")
        wait_until(lambda: _succeeds(*probe), 20, "that the node has started")

    def client(self):
        return Client(f"127.0.0.1:{self.port}")

    def call(self, path, body, **headers):
        return json.loads(request(self.port, "/v3/" + path, body, **headers)[1])

    def put(self, key, value):
        return int(self.call("kv/put", {"key": b64(key), "value": b64(value)})["header"]["revision"])

    def enable_auth(self):
        """Returns a token of root."""
        login = {"name": "root", "password": "secret"}
        self.call("auth/user/add", login)
        self.call("auth/user/grant", {"user": "root", "role": "root"})
        self.call("auth/enable", {})
        return self.call("auth/authenticate", login)["token"]

    def curl(self, certificate, path, *options, data=None):
        """Over TLS, where curl offers h2 and http/1.1: the output with headers and trailers."""
        body = () if data is None else ("--data-binary", "@-")
        return subprocess.run(
            ["curl", "-sSi", "--noproxy", "*", "--cacert", certificate.ca, "--cert", certificate.cert,
             "--key", certificate.key, *body, *options, f"https://127.0.0.1:{self.tls_port}{path}"],
            input=data, stdout=subprocess.PIPE, check=True, timeout=patient(30)).stdout

"""Each way into a node, on one TLS connection that is never replaced and whose session can be resumed."""

import base64
import http.client
import itertools
import json
import socket
import ssl
import struct

from support.proto import cluster, etcd_kv, kv
from support.story import patient

DATA, HEADERS, RST_STREAM, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
KEY = b"watched"


def tls_context(ca, cert=None, key=None, version=ssl.TLSVersion.TLSv1_3):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(ca)
    context.minimum_version = context.maximum_version = version
    if cert:
        context.load_cert_chain(cert, key)
    return context


class Connection:
    """works(token) tells whether a request gets its response. The token None sends no header."""

    protocols = ("h2",)

    def __init__(self, story, node, context, session=None):
        context.set_alpn_protocols(self.protocols)
        host, port = node.address.split(":")
        plain = socket.create_connection((host, int(port)), timeout=patient(30))
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = context.wrap_socket(plain, server_hostname=host, session=session)
        self.reader = self.socket.makefile("rb")
        story.at_end(self.close)

    def close(self):
        self.reader.close()
        self.socket.close()

    def read(self, count):
        data = self.reader.read(count)
        if len(data) < count:
            raise ConnectionResetError
        return data

    def works(self, token=None):
        try:
            return self.ask(token)
        except TimeoutError:
            raise
        except (OSError, http.client.HTTPException):
            return False


class Grpc(Connection):
    method, request = "phalanx.v1.KVService/Get", kv.GetRequest(key=KEY)

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.streams = itertools.count(1, 2)
        self.stream = None

    def send(self, kind, flags, stream, body=b""):
        self.socket.sendall(struct.pack(">IBI", len(body) << 8 | kind, flags, stream) + body)

    def begin(self, token):
        if self.stream is None:
            self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            self.send(SETTINGS, 0, 0)
        self.stream = next(self.streams)
        fields = {":method": "POST", ":scheme": "https", ":path": "/" + self.method, ":authority": "localhost",
                  "content-type": "application/grpc", "te": "trailers", "token": token}
        self.send(HEADERS, END_HEADERS, self.stream,
                  b"".join(b"\0" + self.literal(name) + self.literal(value)
                           for name, value in fields.items() if value is not None))
        message = self.request.SerializeToString()
        self.send(DATA, END_STREAM, self.stream, struct.pack(">BI", 0, len(message)) + message)

    @staticmethod
    def literal(text):
        """RFC 7541, 5.2, for up to 254 bytes."""
        return bytes([len(text)] if len(text) < 127 else [127, len(text) - 127]) + text.encode()

    def receive(self):
        """The next data of the newest stream; None: it has ended."""
        while True:
            head, flags, stream = struct.unpack(">IBI", self.read(9))
            kind, body = head & 255, self.read(head >> 8)
            if kind in (SETTINGS, PING) and not flags & ACK:
                self.send(kind, ACK, 0, body if kind == PING else b"")
            if kind == DATA and body:
                self.send(WINDOW_UPDATE, 0, 0, struct.pack(">I", len(body)))
            if stream == self.stream and kind == DATA and body:
                return body
            if stream == self.stream and (kind == RST_STREAM or (kind == HEADERS and flags & END_STREAM)):
                return None

    def ask(self, token):
        self.begin(token)
        return self.receive() is not None


class EtcdGrpc(Grpc):
    method, request = "etcdserverpb.KV/Range", etcd_kv.RangeRequest(key=KEY)


class RelayedGrpc(Grpc):
    """A client that also offers HTTP/1.1 reaches gRPC through the gateway."""

    protocols = ("h2", "http/1.1")


class Dashboard(Grpc):
    method = "phalanx.v1.ClusterService/GetPage"
    request = cluster.GetPageRequest(http_request=b"GET /health HTTP/1.1\r\n\r\n")


class Json(Connection):
    protocols = ("http/1.1",)

    def begin(self, line, token, fields, body=""):
        fields += "" if token is None else f"Authorization: {token}\r\n"
        self.socket.sendall(f"{line} HTTP/1.1\r\nHost: localhost\r\n{fields}\r\n{body}".encode())
        status = self.read(12)[-3:]
        self.reader.readline()
        return int(status), http.client.parse_headers(self.reader)

    def post(self, path, request, token=None):
        body = json.dumps(request)
        status, headers = self.begin(f"POST {path}", token, f"Content-Length: {len(body)}\r\n", body)
        return status, json.loads(self.read(int(headers["Content-Length"])))

    def ask(self, token):
        return self.post("/v3/kv/range", {"key": base64.b64encode(KEY).decode()}, token)[0] == 200


class Watch(Grpc):
    """After the first request it only listens, for the value in `awaited`."""

    method, request = "phalanx.v1.KVService/Watch", kv.WatchRequest(key=KEY)
    awaited, has_ended = b"", False

    def ask(self, token):
        if self.stream is None:
            self.begin(token)
        while not self.has_ended:
            data = self.receive()
            self.has_ended = data is None
            if data and self.awaited in data:
                return True
        return False


class WebSocketWatch(Json):
    awaited, is_open, has_ended = b"", False, False

    def ask(self, token):
        if not self.is_open:
            fields = ("Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                      f"Sec-WebSocket-Key: {'A' * 22}==\r\n")
            self.is_open = True
            self.has_ended = self.begin("GET /v3/watch", token, fields)[0] != 101
            request = json.dumps({"create_request": {"key": base64.b64encode(KEY).decode()}}).encode()
            self.socket.sendall(bytes([0x81, 0x80 | len(request), 0, 0, 0, 0]) + request)
        while not self.has_ended:
            kind, length = self.read(2)
            text = self.read(length if length < 126 else struct.unpack(">H", self.read(2))[0])
            self.has_ended = kind != 0x81 or b'"error"' in text or b'"canceled"' in text
            if not self.has_ended and base64.b64encode(self.awaited) in text:
                return True
        return False


CALLS = (Grpc, EtcdGrpc, RelayedGrpc, Dashboard, Json)
STREAMS = (Watch, WebSocketWatch)

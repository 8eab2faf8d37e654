"""A gRPC client that sends frames as the test has written them. It decodes no headers."""

import collections
import socket
import struct

from support import expect, http2
from support.story import patient

MAX_CONCURRENT_STREAMS = 3
CANCEL, REFUSED_STREAM = ((code).to_bytes(4, "big") for code in (8, 7))

Frame = collections.namedtuple("Frame", "kind flags stream payload")


def ends_its_call(frame):
    return frame.kind == http2.RST_STREAM or (frame.kind == http2.HEADERS and bool(frame.flags & http2.END_STREAM))


def cancel(stream):
    return http2.frame(http2.RST_STREAM, 0, stream, CANCEL)


class Connection:
    """`tls` is an SSLContext that offers h2. `streams_max` is the server's limit on concurrent calls."""

    def __init__(self, story, address, tls=None):
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), patient(60))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self._frames = self.socket.makefile("rb")
        self._last_stream = -1
        story.at_end(self.close)
        self.send(http2.HELLO, http2.frame(http2.WINDOW_UPDATE, payload=(1 << 30).to_bytes(4, "big")))
        self.streams_max = dict(struct.iter_unpack(">HI", self.read().payload))[MAX_CONCURRENT_STREAMS]

    def close(self):
        self._frames.close()
        self.socket.close()

    def send(self, *frames):
        self.socket.sendall(b"".join(frames))

    def new_stream(self):
        self._last_stream += 2
        return self._last_stream

    def read(self):
        """The next frame. Pings and settings are acknowledged."""
        head = self._frames.read(9)
        size = int.from_bytes(head[:3], "big")
        payload = self._frames.read(size)
        if len(head) + len(payload) < 9 + size:
            raise ConnectionError("the server has closed the connection")
        frame = Frame(head[3], head[4], int.from_bytes(head[5:], "big"), payload)
        if frame.kind in (http2.PING, http2.SETTINGS) and not frame.flags & http2.ACK:
            self.send(http2.frame(frame.kind, http2.ACK, payload=payload * (frame.kind == http2.PING)))
        return frame

    def responses(self, streams):
        """Reads until these calls have ended. Yields each one's stream and its message, or None if it has none."""
        bodies = dict.fromkeys(streams, b"")
        while bodies:
            frame = self.read()
            if frame.stream in bodies and frame.kind == http2.DATA:
                bodies[frame.stream] += frame.payload
            elif frame.stream in bodies and ends_its_call(frame):
                body = bodies.pop(frame.stream)
                expect(not body or int.from_bytes(body[1:5], "big") == len(body) - 5, "not one whole message:", body)
                yield frame.stream, body[5:] if body else None

    def call(self, path, request):
        stream = self.new_stream()
        self.send(http2.unary_call(stream, path, request))
        return dict(self.responses([stream]))[stream]

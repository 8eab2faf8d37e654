"""Clients on bare sockets. Unlike a library, they send as fast as the server lets them, and can leave responses unread.

A call is a list of messages. A client never ends a stream of requests."""

import collections
import socket
import struct

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM = ACK = 1
END_HEADERS = 4
MAX_CONCURRENT_STREAMS, INITIAL_WINDOW_SIZE = 3, 4
FRAME_BYTES = 16384
DEFAULT_WINDOW = 65535
MAX_WINDOW = 2**31 - 1
BUFFER_BYTES = 1 << 20


def varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7f | 0x80]) + varint(number >> 7)  # noqa: PLR2004


def _frame(kind, flags, stream, payload=b""):
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


def _header(name, value):
    """A literal that HPACK does not index."""
    def text(data):
        return (bytes([len(data)]) if len(data) < 0x7f else b"\x7f" + varint(len(data) - 0x7f)) + data  # noqa: PLR2004
    return b"\0" + text(name.encode()) + text(value.encode())


class Connection:
    """`open_calls` have not ended yet. `received_bytes` counts the responses."""

    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setblocking(False)
        self.unsent = bytearray()
        self.open_calls = 0
        self.received_bytes = 0
        self.may_open = 0  # further calls

    def send(self):
        """Returns whether it made progress, like receive()."""
        try:
            sent = self.socket.send(self.unsent) if self.unsent else 0
        except BlockingIOError:
            return False
        except OSError:
            sent = len(self.unsent)
        del self.unsent[:sent]
        return sent > 0

    def _read(self):
        try:
            data = self.socket.recv(BUFFER_BYTES)
        except BlockingIOError:
            return b""
        except OSError:
            data = b""
        self.open_calls *= bool(data)
        return data

    def close(self):
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.socket.close()


class Http(Connection):
    """One call of the JSON gateway."""

    def __init__(self, address, method, messages, metadata, is_reading):
        super().__init__(address)
        body = b"\n".join(messages)
        lines = [f"POST {method.route} HTTP/1.1", "Host: localhost", "Connection: close",
                 f"Content-Length: {len(body)}", *(f"{name}: {value}" for name, value in metadata)]
        self.unsent += "\r\n".join([*lines, "", ""]).encode() + body
        self.open_calls = 1
        self._is_reading = is_reading

    def receive(self):
        data = self._read() if self._is_reading else b""
        self.received_bytes += len(data)
        return bool(data)


class Grpc(Connection):
    """Any number of calls. If it is not reading, the window of each response is zero."""

    def __init__(self, address, method, calls, metadata, is_reading):
        super().__init__(address)
        self._headers = b"".join(_header(*pair) for pair in (
            (":method", "POST"), (":scheme", "http"), (":path", method.path), (":authority", "localhost"),
            ("content-type", "application/grpc"), ("te", "trailers"), *metadata))
        self._last_flags = 0 if method.has_request_stream else END_STREAM
        self._calls = collections.deque(calls)
        self.open_calls = len(calls)
        self._bodies = {}  # what each open stream has yet to send
        self._windows = {0: DEFAULT_WINDOW}
        self._sendable = {}  # an ordered set of streams
        self._settings = {MAX_CONCURRENT_STREAMS: 0, INITIAL_WINDOW_SIZE: DEFAULT_WINDOW}
        self._next_stream = 1
        self._input = b""
        self.unsent += b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
        self.unsent += _frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, MAX_WINDOW * is_reading))
        self.unsent += _frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", MAX_WINDOW - DEFAULT_WINDOW))

    def _open(self):
        stream = self._next_stream
        self._next_stream += 2
        self.may_open -= 1
        self._bodies[stream] = collections.deque(
            memoryview(part) for message in self._calls.popleft()
            for part in (struct.pack(">BI", 0, len(message)), message) if part)
        self._windows[stream] = 0  # beyond the initial size
        self._sendable[stream] = None
        self.unsent += _frame(HEADERS, END_HEADERS, stream, self._headers)

    def _send_data(self, stream):
        body = self._bodies.get(stream)
        window = self._windows[stream] + self._settings[INITIAL_WINDOW_SIZE]
        if not body or window <= 0:
            del self._sendable[stream]
            return
        size = min(len(body[0]), FRAME_BYTES, window, self._windows[0])
        part = body.popleft()
        if size < len(part):
            body.appendleft(part[size:])
        self._windows[stream] -= size
        self._windows[0] -= size
        self.unsent += _frame(DATA, 0 if body else self._last_flags, stream, part[:size])

    def send(self):
        while len(self.unsent) < BUFFER_BYTES and self._windows[0] > 0:
            if self._sendable:
                self._send_data(next(iter(self._sendable)))
            elif self._calls and self.may_open > 0 and len(self._bodies) < self._settings[MAX_CONCURRENT_STREAMS]:
                self._open()
            else:
                break
        return super().send()

    def has_larger_window(self):
        """Whether the server has asked a stream for more than its initial window."""
        return any(self._windows[stream] > 0 for stream in self._bodies)

    def _take(self, kind, flags, stream, payload):
        if kind == SETTINGS and not flags & ACK:
            self._settings.update(struct.iter_unpack(">HI", payload))
            self.unsent += _frame(SETTINGS, ACK, 0)
        elif kind == PING and not flags & ACK:
            self.unsent += _frame(PING, ACK, 0, payload)
        elif kind == WINDOW_UPDATE:
            self._windows[stream] += int.from_bytes(payload, "big")
            self._sendable.update({stream: None} if stream else {})
        elif kind == DATA:
            self.received_bytes += len(payload)
        elif (kind == RST_STREAM or (kind == HEADERS and flags & END_STREAM)) and stream in self._bodies:
            del self._bodies[stream]
            self.open_calls -= 1

    def receive(self):
        data = self._read()
        self._input += data
        at = 0
        while len(self._input) >= at + 9:
            head, flags, stream = struct.unpack_from(">IBI", self._input, at)
            end = at + 9 + (head >> 8)
            if end > len(self._input):
                break
            self._take(head & 0xff, flags, stream, self._input[at + 9:end])
            at = end
        self._input = self._input[at:]
        return bool(data)

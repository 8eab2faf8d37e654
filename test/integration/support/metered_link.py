"""A TCP proxy for plaintext gRPC that is as slow as a distant link, and counts what passes.

    link = MeteredLink(server.address, round_trip_ms=20, mbit=40)
    story.at_end(link.end)
    story.cli("export", "-addr", link.address)
    link.round_trips, link.calls, link.open_calls_max, link.bytes

Calls share a round trip if no response arrives between them. Without a delay, that depends on timing."""

import contextlib
import queue
import socket
import threading
import time

CHUNK = 64 << 10
PREFACE_BYTES, FRAME_HEAD_BYTES = 24, 9
DATA, HEADERS, RST_STREAM = 0, 1, 3
END_STREAM = 1


class _Frames:
    """Finds the frames in one direction of an HTTP/2 connection."""

    def __init__(self, skipped):
        self.skipped, self.rest = skipped, b""

    def feed(self, data):
        """Yields (type, flags, stream)."""
        data, at = self.rest + data, self.skipped
        while at + FRAME_HEAD_BYTES <= len(data):
            yield data[at + 3], data[at + 4], int.from_bytes(data[at + 5:at + 9], "big")
            at += FRAME_HEAD_BYTES + int.from_bytes(data[at:at + 3], "big")
        self.skipped, self.rest = max(0, at - len(data)), data[at:]


class MeteredLink:
    def __init__(self, address, round_trip_ms=0, mbit=None):
        host, port = address.rsplit(":", 1)
        self._target = host, int(port)
        self._delay_s = round_trip_ms / 2000
        self._bytes_per_s = mbit * 125_000 if mbit else float("inf")
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self._lock = threading.Lock()
        self.reset()
        threading.Thread(target=self._accept, daemon=True).start()

    def reset(self):
        self.round_trips = self.calls = self.open_calls_max = self.bytes = 0
        self._open_calls = set()
        self._has_response = True

    def end(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self):
        with contextlib.suppress(OSError):  # the listener was closed
            while True:
                near = self._listener.accept()[0]
                threading.Thread(target=self._serve, args=(near,), daemon=True).start()

    def _serve(self, near):
        with contextlib.suppress(OSError), near, socket.create_connection(self._target) as far:
            threads = []
            for source, sink in ((near, far), (far, near)):
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                pieces = queue.Queue(self._pieces_in_flight())
                threads += [threading.Thread(target=self._receive, args=(source, pieces, near), daemon=True),
                            threading.Thread(target=self._send, args=(sink, pieces, near), daemon=True)]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()

    def _pieces_in_flight(self):
        """Unbounded without a rate."""
        return 0 if self._bytes_per_s == float("inf") else 16 + int(self._bytes_per_s * self._delay_s / CHUNK)

    def _receive(self, source, pieces, near):
        frames = _Frames(PREFACE_BYTES)
        sent_at = 0
        with contextlib.suppress(OSError):
            while data := source.recv(CHUNK):
                if source is near:
                    self._count(near, data, frames, is_request=True)
                sent_at = max(sent_at, time.monotonic()) + len(data) / self._bytes_per_s
                pieces.put((sent_at + self._delay_s, data))
        pieces.put(None)

    def _send(self, sink, pieces, near):
        frames = _Frames(0)
        for due_at, data in iter(pieces.get, None):
            time.sleep(max(0, due_at - time.monotonic()))
            if sink is near:
                self._count(near, data, frames, is_request=False)
            with contextlib.suppress(OSError):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def _count(self, connection, data, frames, is_request):
        with self._lock:
            self.bytes += len(data)
            for kind, flags, stream in frames.feed(data):
                if is_request and kind == HEADERS:
                    self.calls += 1
                    self.round_trips += self._has_response
                    self._has_response = False
                    self._open_calls.add((connection, stream))
                    self.open_calls_max = max(self.open_calls_max, len(self._open_calls))
                elif not is_request and kind in (DATA, HEADERS):
                    self._has_response = True
                if kind == RST_STREAM or (not is_request and kind == HEADERS and flags & END_STREAM):
                    self._open_calls.discard((connection, stream))

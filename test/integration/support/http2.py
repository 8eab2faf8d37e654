"""HTTP/2 frames by hand, for tests that need exact control of a connection."""

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, PUSH, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = \
    range(10)
END_STREAM, END_HEADERS = 1, 4
ACK = 1


def frame(kind, flags=0, stream=0, payload=b""):
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + \
        payload


def text(data):
    return bytes([len(data)]) + data


def request_headers(path=b"/phalanx.v1.KVService/Put"):
    """HPACK without tables: POST, http, and literals."""
    return (b"\x83\x86" + b"\x04" + text(path) + b"\x01" + text(b"localhost") +
            b"\x0f\x10" + text(b"application/grpc") + b"\x00" + text(b"te") + text(b"trailers"))


def message(request):
    body = request.SerializeToString()
    return b"\0" + len(body).to_bytes(4, "big") + body


def unary_call(stream, path, request):
    return (frame(HEADERS, END_HEADERS, stream, request_headers(path)) +
            frame(DATA, END_STREAM, stream, message(request)))


HELLO = PREFACE + frame(SETTINGS)

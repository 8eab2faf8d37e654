"""Keeps one TLS connection's error from failing another.

Python 3.13 leaves a system error such as EPIPE in OpenSSL's error queue, which all connections of a
thread share. It then raises that error again for the next connection that has to wait for data."""

import ctypes
import functools
import ssl

_clear_queue = ctypes.CDLL("libcrypto.so.3").ERR_clear_error


def _with_empty_queue(method):
    @functools.wraps(method)
    def call(*arguments, **options):
        _clear_queue()
        return method(*arguments, **options)
    return call


def isolate_connections():
    for name in ("do_handshake", "read", "send"):
        setattr(ssl.SSLSocket, name, _with_empty_queue(getattr(ssl.SSLSocket, name)))

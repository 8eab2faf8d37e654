"""Keeps one TLS connection's error from failing another.

Python leaves a system error such as EPIPE in OpenSSL's error queue, which all connections of a thread share. It then
raises that error again for the next connection that has to wait. Python 3.15.1 still does so in send()."""

import _ssl
import ctypes
import functools
import ssl


def _with_empty_queue(method):
    # This finds the OpenSSL that Python uses. A module that is built into the interpreter has no file.
    clear_queue = ctypes.CDLL(getattr(_ssl, "__file__", None)).ERR_clear_error

    @functools.wraps(method)
    def call(*arguments, **options):
        clear_queue()
        return method(*arguments, **options)
    return call


def isolate_connections():
    for name in ("do_handshake", "read", "send"):
        setattr(ssl.SSLSocket, name, _with_empty_queue(getattr(ssl.SSLSocket, name)))

"""Decides whether a response contains a key or a value that its caller may not read.

A secret is a random marker in keys and values below `secret/`. It is first written after the change
that protects it was acknowledged, and it is declassified before that change is undone. So a node
that has the secret has applied its protection too, however far it lags. No generated request
contains a marker, which lets the check search raw responses of any method, errors included."""

import base64
import collections
import dataclasses
import threading


@dataclasses.dataclass(frozen=True)
class Caller:
    name: str
    token: str = ""

    def metadata(self):
        return [("token", self.token)] if self.token else []


class Secret:
    """`may_read(caller)` says who has the right to it."""

    def __init__(self, random, may_read):
        marker = random.randbytes(9).hex().encode()
        self.may_read = may_read
        self.text = b"-".join([marker] * 3)  # one of the three is aligned in base64
        self.patterns = (marker, base64.b64encode(marker))


class Oracle:
    def __init__(self):
        self.secret = None
        self.failures = []
        self.sightings = collections.Counter()  # permitted reads of a secret, by transport
        self.calls = collections.Counter()  # that reached a node, by (path, transport)
        self.successes = collections.Counter()
        self._lock = threading.Lock()

    def inspect(self, call, data):
        secret = self.secret
        if secret is None or not any(pattern in data for pattern in secret.patterns):
            return
        with self._lock:
            if secret.may_read(call.caller):
                self.sightings[call.transport] += 1
            else:
                self.failures.append(f"a secret leaked: {call}")

    def count(self, call, is_success):
        with self._lock:
            self.calls[call.method.path, call.transport] += 1
            self.successes[call.transport] += is_success

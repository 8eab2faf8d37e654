"""The clients: threads that each draw their calls from a seeded generator of their own."""

import random
import threading
import time
import traceback

from generator import SIZE_LIMITS, Generator, has_address
from transports import TRANSPORTS, Call, encode

# A changed byte could turn these into what Generator avoids.
NEVER_CORRUPTED = ("Alarm",)


def _returns_keys(descriptor, depth=0):
    return depth < 4 and any(
        field.type == field.TYPE_BYTES
        or (field.message_type and _returns_keys(field.message_type, depth + 1))
        for field in descriptor.fields)


class Traffic:
    """`rate`: calls per second of all clients together, at most; 0: no limit."""

    def __init__(self, cluster, oracle, seed, rate):
        self.cluster = cluster
        self.oracle = oracle
        self.pairs = [(method, transport) for method in cluster.methods.values()
                      for transport in TRANSPORTS if transport != "http" or method.route]
        self._readers = [(method, transport) for method, transport in self.pairs
                         if _returns_keys(method.response.DESCRIPTOR)
                         and not method.path.startswith("/grpc.") and not has_address(method)
                         and not (transport == "pipeline" and method.has_response_stream)]
        self._streams = [(method, transport) for method, transport in self.pairs
                         if method.name in ("Watch", "LeaseKeepAlive", "Observe")
                         and not method.path.startswith("/grpc.") and transport != "pipeline"]
        self._pipelines = [(method, transport) for method, transport in self._readers
                           if transport == "pipeline" and method.name in ("Range", "Scan")]
        self._sizes = [(method, transport, size) for method, transport in self.pairs
                       if method.request.DESCRIPTOR.fields for size in SIZE_LIMITS]
        random.Random(seed).shuffle(self._sizes)
        self._is_over = threading.Event()
        clients = ([self._any_method] * 4 + [self._read_or_write] * 4 + [self._at_a_limit] * 4
                   + [self._short_stream] * 2 + [self._long_stream] * 18)
        self._interval_s = (len(clients) - clients.count(self._long_stream)) / rate if rate else 0
        self._threads = [threading.Thread(target=self._run, args=(client, f"{seed}/{index}"))
                         for index, client in enumerate(clients)]

    def start(self):
        for thread in self._threads:
            thread.start()

    def stop(self):
        self._is_over.set()
        for thread in self._threads:
            thread.join()

    def missing(self):
        """The methods and transports that no node has responded to yet."""
        return [(method, transport) for method, transport in self.pairs
                if not self.oracle.calls[method.path, transport]]

    def _run(self, client, seed):
        generator = Generator(random.Random(seed), self.cluster)
        try:
            while not self._is_over.is_set():
                next_at = time.monotonic() + self._interval_s
                call = client(generator)
                if self._is_permitted(call) and self._is_affordable(call, generator.random):
                    TRANSPORTS[call.transport](call, self.oracle)
                if client == self._long_stream:
                    next_at += 0.2 + self._interval_s  # most of them are refused at once
                self._is_over.wait(next_at - time.monotonic())
        except Exception:
            self.oracle.failures.append(traceback.format_exc())

    def _is_permitted(self, call):
        """Only the scenario may succeed in switching authentication."""
        if call.method.name not in ("AuthEnable", "AuthDisable"):
            return True
        return call.caller.name != "root" and self.oracle.secret is not None

    def _is_affordable(self, call, chance):
        """Hashing passwords would take most of the CPU time."""
        has_password = "password" in call.method.request.DESCRIPTOR.fields_by_name
        return (chance.random() < 0.1 or not has_password
                or not self.oracle.calls[call.method.path, call.transport])

    def _call(self, generator, pair, lifetime_s, size=None, count=None):
        method, transport = pair
        chance = generator.random
        is_stream = method.has_request_stream or transport == "pipeline"
        count = (count or chance.randint(1, 4)) if is_stream and size is None else 1
        messages = [encode(generator.request(method, size), transport) for _ in range(count)]
        if chance.random() < 0.03 and not has_address(method) and method.name not in NEVER_CORRUPTED:
            messages[-1] = generator.corrupt(messages[-1])
        return Call(method, transport, self.cluster.choose_node(chance),
                    self.cluster.choose_caller(chance), messages, lifetime_s, gap_s=0,
                    stall_s=lifetime_s / 2 if chance.random() < 0.02 else 0,
                    closes_stream=chance.random() < (0.5 if method.has_request_stream else 0.98),
                    requires_leader=chance.random() < 0.2)

    def _brief_call(self, generator, pair, size=None):
        is_cancelled = generator.random.random() < 0.15
        lifetime_s = 0.2 if pair[0].has_response_stream else 0.5
        if is_cancelled:
            lifetime_s = generator.random.expovariate(200)
        return self._call(generator, pair, lifetime_s, size)

    def _any_method(self, generator):
        missing = self.missing() if generator.random.random() < 0.5 else None
        return self._brief_call(generator, generator.random.choice(missing or self.pairs))

    def _read_or_write(self, generator):
        return self._brief_call(generator, generator.random.choice(self._readers))

    def _at_a_limit(self, generator):
        method, transport, size = entry = self._sizes.pop(0)
        self._sizes.append(entry)
        return self._brief_call(generator, (method, transport), size)

    def _short_stream(self, generator):
        return self._call(generator, generator.random.choice(self._streams),
                          generator.random.expovariate(20))

    def _long_stream(self, generator):
        """It stays open while rights change and nodes catch up."""
        pair = generator.random.choice(self._streams + self._pipelines)
        call = self._call(generator, pair, generator.random.uniform(1, 5), count=10)
        call.gap_s = generator.random.choice((0, call.lifetime_s / 12))
        return call

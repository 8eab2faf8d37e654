"""Nodes with little memory, on which a bystander must not notice its noisy neighbors."""

import contextlib
import functools
import re
import threading
import time
from pathlib import Path

import grpc

from support import bulk
from support.bystander import Bystander
from support.client import Client
from support.cluster import STEADY
from support.noise import Noise
from support.story import IS_INSTRUMENTED, expect, slowness, tick_ms, wait_until

# How long after its TTL an abandoned lease may still exist.
EXPIRY_DELAY_S = 5


def anonymous_mb(node):
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) / 1024


class Neighborhood:
    """`groups`: a cgroup for each node. Without them, the memory is only measured. `certificate` turns on TLS."""

    def __init__(self, story, size, memory_mb, groups=(), certificate=None, **settings):
        self.story = story
        self.memory_mb = memory_mb
        self.ttl_s = 2 if groups or slowness() < 2 else 4  # a busy machine cannot run the bystander in time
        self.credentials = grpc.ssl_channel_credentials(certificate.ca.read_bytes()) if certificate else None
        self.nodes = story.cluster(size, MEMORY_MB=memory_mb, **({"TICK_MS": tick_ms(100)} if groups else STEADY))
        peers = ",".join(f"{node.name}={node.address}" for node in self.nodes)
        for index, node in enumerate(self.nodes):  # the proxy of the links is too slow for this
            node.settings.update(PEERS=peers, ADVERTISE_ADDR=node.address, **settings)
            if certificate:
                node.settings.update(certificate.settings(TLS_CLIENT_AUTH="off"))
                node.client = functools.partial(Client, node.address, self.credentials, "127.0.0.1")
            node.launch(under=groups[index].under if groups else ())
        self.leader = self.nodes.wait_until_all_follow().wait_until_ready()
        self.peak_mb = 0

    def node(self, role):
        return self.leader if role == "leader" else self.nodes.others(self.leader)[0]

    def _sample(self, is_over):
        with contextlib.suppress(OSError, TypeError):  # a node has ended, which is reported
            while not is_over.wait(0.02):
                self.peak_mb = max(self.peak_mb, *map(anonymous_mb, self.nodes))

    @contextlib.contextmanager
    def watched(self):
        """Afterwards no node has exceeded its memory, closed a connection, ended or campaigned."""
        term = self.leader.status().term
        is_over = threading.Event()
        self.peak_mb = 0
        threading.Thread(target=self._sample, args=(is_over,), daemon=True).start()
        try:
            yield
        finally:
            is_over.set()
        self.nodes.expect_sound()
        expect(IS_INSTRUMENTED or self.peak_mb < self.memory_mb, "a node used", self.peak_mb, "MB")
        expect(all(node.status().term == term for node in self.nodes), "there was an election")
        expect(not any("used too much memory" in node.log() for node in self.nodes), "a connection was closed")

    def expect_undisturbed(self, noise, roles, clients=None):
        """`noise`: a way and a load. `roles`: of the neighbors' node and the bystander's."""
        ttl_s = self.ttl_s
        with contextlib.ExitStack() as stack:
            stack.enter_context(self.watched())
            bystander = Bystander(self.node(roles[1]).address, ttl_s)
            stack.callback(bystander.end)
            neighbors = Noise(self.node(roles[0]).address, *noise, self.story.random.getrandbits(32), clients)
            stack.callback(neighbors.end)
            wait_until(lambda: neighbors.outcomes()["ok"], 30, "that a neighbor is served")
            bystander.hold(b"abandoned", ttl_s)
            wait_until(lambda: not bystander.has(b"abandoned"), ttl_s + EXPIRY_DELAY_S, "the expiry")
            time.sleep(ttl_s / 2)
            problems = bystander.finish()
            slowest = {kind: round(1000 * max(all_s, default=0)) for kind, all_s in bystander.latencies.items()}
            self.story.say(f"{noise} at {roles}: {dict(neighbors.outcomes())}, {self.peak_mb:.0f} MB, "
                           f"the bystander's slowest calls in ms: {slowest}")
            expect(not problems, *problems)
            return neighbors.outcomes()

    def compact(self):
        self.leader = self.nodes.wait_until_all_follow()
        client = self.leader.standing_client()
        bulk.call(client, "Compact", revision=bulk.call(client, "Put", key=b"now").header.revision)
        self.nodes.wait_level()

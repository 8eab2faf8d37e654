"""The cluster under stress, and its administrator's connection to it."""

import base64
import itertools
import time

import grpc
from oracle import Caller
from schema import read_methods
from support import expect
from support.client import Client
from support.cluster import TIMINGS, Port
from support.server import Server
from support.story import patient

PASSWORD = "password"


class Node(Server):
    def __init__(self, story, name):
        self.name = name
        self.port = Port()
        address = f"127.0.0.1:{self.port.number}"
        super().__init__(story, story.directory / name, {"NODE_ID": name, "GRPC_ADDR": address})
        self.address = address
        self.channel = Client(address).channel  # outlives restarts
        self.must_run = False
        story.servers.append(self)
        story.at_end(self.end)


class Cluster:
    """Three voters, and a spare node that joins and leaves."""

    def __init__(self, story, oracle):
        self.oracle = oracle
        self.voters = [Node(story, name) for name in ("node-a", "node-b", "node-c")]
        self.spare = Node(story, "node-d")
        self.nodes = [*self.voters, self.spare]
        self.newest = self.voters[0]  # started last
        self.methods = {}
        self.revision = 1
        self.callers = {"anonymous": Caller("anonymous"), "forger": Caller("forger", "forged.1")}
        self._unused_port = Port()
        self.unused_address = f"127.0.0.1:{self._unused_port.number}"
        self._turns = itertools.cycle(self.voters)
        key = base64.b64encode(story.random.randbytes(32)).decode()
        for node in self.nodes:
            known = self.nodes if node is self.spare else self.voters
            node.settings.update(
                TIMINGS, CLUSTER="stress", GOSSIP_KEY=key, BIND_ADDR="127.0.0.1", STATE_FLUSH_MS=2000,
                PEERS=",".join(f"{peer.name}={peer.address}" for peer in known))

    def start(self):
        for node in self.voters:
            self.launch(node)
        for node in self.voters:
            node.wait_until_ready()
        self.methods = read_methods(self.voters[0].client())

    def launch(self, node):
        node.launch()
        node.must_run = True
        self.newest = node

    def stop(self, node, is_graceful):
        """A graceful shutdown also runs the leak check of a sanitizer build."""
        self.check()
        node.must_run = False
        if is_graceful:
            status = node.terminate()
            expect(status == 0, node.name, "exited with", status, "after SIGTERM")
        else:
            node.kill()

    def check(self):
        for node in self.nodes:
            if node.must_run:
                expect(node.is_running(), node.name, "exited with", node.process.returncode)
        expect(not self.oracle.failures, *self.oracle.failures[:1])

    def choose_node(self, random):
        return random.choice([node for node in self.nodes if node.must_run] + [self.newest] * 2)

    def choose_caller(self, random):
        callers = dict(self.callers)
        name = random.choice([*callers, "anonymous", "root", "root", "root"])
        return callers.get(name, callers["anonymous"])

    def call(self, path, node=None, **fields):
        """One attempt as root, which logs in again for the next if it has to."""
        method = self.methods[path]
        root = self.callers.get("root")
        send = (node or next(self._turns)).channel.unary_unary(path)
        try:
            return method.response.FromString(send(method.request(**fields).SerializeToString(),
                                                   metadata=root and root.metadata(), timeout=10))
        except grpc.RpcError as error:
            needs_login = (error.code() == grpc.StatusCode.UNAUTHENTICATED
                           or "user name is empty" in error.details())
            if needs_login and method.name != "Authenticate":
                self.callers.pop("root", None)
                self.log_in("root")
            raise

    def log_in(self, name):
        response = self.call("/etcdserverpb.Auth/Authenticate", name=name, password=PASSWORD)
        self.callers[name] = Caller(name, response.token)
        return True

    def until(self, attempt, what):
        """Repeats `attempt` until it returns something true."""
        end = time.monotonic() + patient(30)
        problem = None
        while True:
            self.check()
            try:
                if result := attempt():
                    return result
            except grpc.RpcError as error:
                problem = error.details()
            expect(time.monotonic() < end, "timed out:", what, problem)
            time.sleep(0.05)

    def insist(self, path, is_done_if=None, **fields):
        """Repeats a call until it succeeds, or fails with the text `is_done_if`."""
        def attempt():
            try:
                return self.call(path, **fields)
            except grpc.RpcError as error:
                if is_done_if and is_done_if in error.details():
                    return True
                raise
        return self.until(attempt, path)

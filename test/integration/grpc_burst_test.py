#!/usr/bin/env python3
"""The messages of a burst share one write for each connection, and no cancel, hang-up or stop disturbs the others."""
import contextlib
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor

from support import expect, http2, main, raw_grpc, test
from support.cluster import STEADY
from support.proto import etcd_kv
from support.story import patient, wait_until
from support.tls import Authority
from support.watch import EtcdWatch

PUT, RANGE = b"/etcdserverpb.KV/Put", b"/etcdserverpb.KV/Range"
CLIENTS, CALLS_AT_ONCE, KEYS, ROUNDS = 4, 64, 16, 6


def start_counting_writes(story):
    """Returns the server, and a function that counts its writes. A busy kernel would merge packets by itself."""
    trace = story.directory / "trace"
    server = story.server(**STEADY)
    server.start(under=["strace", "-D", "-f", "-qq", "--seccomp-bpf", "-o", trace, "-e", "trace=sendmsg"])
    return server, lambda: trace.read_text().count("sendmsg(")


@test
def the_responses_of_a_step_leave_together(story):
    server, count_writes = start_counting_writes(story)
    connection = raw_grpc.Connection(story, server.address)
    rounds, at_once = 8, 128
    for _ in range(rounds):
        streams = [connection.new_stream() for _ in range(at_once)]
        connection.send(*(http2.unary_call(stream, PUT, etcd_kv.PutRequest(key=b"key")) for stream in streams))
        expect(all(response for _, response in connection.responses(streams)))
    story.say(f"{count_writes()} writes for {rounds * at_once} responses")
    expect(0 < count_writes() < rounds * at_once / 2, count_writes())


@test
def an_event_leaves_together_for_the_streams_of_a_connection(story):
    server, count_writes = start_counting_writes(story)
    rounds, client = 8, server.client()
    watches = [EtcdWatch(client) for _ in range(64)]
    for watch in watches:
        story.at_end(watch.end)
        watch.create("key")
        expect(watch.next(patient(60)).created)
    before = count_writes()
    for _ in range(rounds):
        server.put("key", b"value")
        expect(all(watch.next(patient(60)).events for watch in watches))
    writes = count_writes() - before
    story.say(f"{writes} writes for {rounds * len(watches)} events")
    expect(0 < writes < rounds * len(watches) / 2, writes)


def key_of(stream):
    return b"key-%d" % (stream % KEYS)


class Client:
    """Sends bursts of gets and puts, cancels every fifth call, and hangs up in the middle of every third burst."""

    def __init__(self, story, address, tls, number):
        self.connect = lambda: raw_grpc.Connection(story, address, tls)
        self.key = b"client-%d" % number
        self.rounds = self.acknowledged = 0
        self.is_stopping = threading.Event()

    def send_burst(self, connection):
        """Returns the calls that it has not cancelled."""
        streams = [connection.new_stream() for _ in range(CALLS_AT_ONCE)]
        connection.send(*(http2.unary_call(stream, PUT, etcd_kv.PutRequest(key=self.key)) if stream % 4 == 1 else
                          http2.unary_call(stream, RANGE, etcd_kv.RangeRequest(key=key_of(stream)))
                          for stream in streams))
        connection.send(*map(raw_grpc.cancel, streams[::5]))
        return set(streams) - set(streams[::5])

    def check(self, stream, response):
        if response is None:
            expect(self.is_stopping.is_set(), "call", stream, "has failed")
        elif stream % 4 == 1:
            expect(etcd_kv.PutResponse.FromString(response).header.revision > KEYS, response)
            self.acknowledged += 1
        else:
            (item,) = etcd_kv.RangeResponse.FromString(response).kvs
            expect(item.key == key_of(stream) and item.value == item.key * 50, stream, item)

    def use_one_connection(self):
        with contextlib.closing(self.connect()) as connection:
            for _ in range(2):
                for stream, response in connection.responses(self.send_burst(connection)):
                    self.check(stream, response)
            self.check(*next(connection.responses(self.send_burst(connection))))
        self.rounds += 1

    def run(self):
        """Until the server has stopped."""
        try:
            while True:
                self.use_one_connection()
        except OSError:
            if not self.is_stopping.is_set():
                raise


def disturb_bursts(story, tls=None, **settings):
    server = story.server(**STEADY, **settings)

    def start():
        server.launch()
        wait_until(server.is_serving, 20, "that it listens")
        connection = raw_grpc.Connection(story, server.address, tls)
        wait_until(lambda: connection.call(RANGE, etcd_kv.RangeRequest(key=b"any")), 20, "that it serves")
        return connection

    with contextlib.closing(start()) as connection:
        for key in map(key_of, range(KEYS)):
            expect(connection.call(PUT, etcd_kv.PutRequest(key=key, value=key * 50)))
    clients = [Client(story, server.address, tls, number) for number in range(CLIENTS)]
    with ThreadPoolExecutor(CLIENTS) as threads:
        runs = [threads.submit(client.run) for client in clients]
        try:
            wait_until(lambda: any(run.done() for run in runs) or all(client.rounds >= ROUNDS for client in clients),
                       120, "the rounds")
        finally:
            for client in clients:
                client.is_stopping.set()
            status = server.terminate()
        for run in runs:
            run.result(patient(60))
    expect(status == 0, status)
    connection = start()
    for client in clients:
        (item,) = etcd_kv.RangeResponse.FromString(connection.call(RANGE, etcd_kv.RangeRequest(key=client.key))).kvs
        expect(item.version >= client.acknowledged > 0, item, client.acknowledged)


@test
def bursts_survive_cancels_hang_ups_and_a_stop(story):
    disturb_bursts(story)


@test
def bursts_survive_them_with_tls_and_four_threads(story):
    identity = Authority(story.directory, "tls").issue("node", "IP:127.0.0.1")
    tls = ssl.create_default_context(cafile=identity.ca)
    tls.load_cert_chain(identity.cert, identity.key)
    tls.set_alpn_protocols(["h2"])
    disturb_bursts(story, tls, GRPC_THREADS=4, **identity.settings())


@test
def bursts_survive_them_on_the_default_io_code(story):
    disturb_bursts(story, GRPC_EXPERIMENTS="")


if __name__ == "__main__":
    main()

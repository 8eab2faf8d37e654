#!/usr/bin/env python3
"""How long new streams keep their turn at the gate of a 128 MB node. The passing of time is the subject."""

import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

import support.proto  # noqa: F401 - configures gRPC before its first import
from support import expect, main, memory_test, test
from support.story import wait_until

# isort: split
import loads
from schema import read_methods
from sockets import Grpc

# A new client must not wait for the turns of so many silent, stalled or distant streams.
STREAMS = 200
FIRST_PUT_S_MAX = 10

ROUND_TRIP_S = 0.6
WAITING_MESSAGES_MAX = 25


class Node:
    def __init__(self, story):
        self.story = story
        self.server = story.server(MEMORY_MB=128).launch().wait_until_ready()
        self.methods = read_methods(self.server.client())

    def put(self, size):
        """A message for a Pipeline."""
        method = self.methods["/etcdserverpb.KV/Put"]
        return loads.encode(method.request(key=b"a", value=bytes(size)), method, "pipeline")

    def connect(self, messages):
        """The connection's next send() opens a Pipeline with these messages."""
        connection = Grpc(self.server.address, self.methods[loads.PIPELINE], [messages], (), is_reading=True)
        self.story.at_end(connection.close)
        connection.send()
        wait_until(connection.receive, 20, "the server's settings")
        connection.may_open = 1
        return connection


def have_responses(connections):
    while sum(connection.send() + connection.receive() for connection in connections):
        pass
    return all(connection.received_bytes for connection in connections)


def expect_served_soon(newcomer, meanwhile=lambda: None):
    def is_served():
        meanwhile()
        return have_responses([newcomer])

    began = time.monotonic()
    wait_until(is_served, 60, "the response to a new client")
    waited_s = time.monotonic() - began
    expect(waited_s < FIRST_PUT_S_MAX, f"a new client waited {waited_s:.1f} s")


@test
def streams_whose_large_messages_arrive_slowly_keep_their_turns(story):
    """Otherwise their messages arrive together after a round trip, and are refused. A busy machine only adds time."""
    node = Node(story)
    message = node.put(1 << 20)
    connections = [node.connect([message]) for _ in range(96)]

    def has_asked_for_too_many():
        for connection in connections:
            connection.receive()
        return sum(connection.has_larger_window() for connection in connections) > WAITING_MESSAGES_MAX

    began = time.monotonic()
    for connection in connections:
        connection.send()  # only the first window
    wait_until(has_asked_for_too_many, 60, "that the turns end")
    took_s = time.monotonic() - began
    expect(took_s > ROUND_TRIP_S, f"after {took_s:.2f} s, the gate had asked for more messages than can wait")


@test
def a_late_message_does_not_lengthen_the_turns_of_silent_streams(story):
    node = Node(story)
    late, newcomer = node.connect([node.put(100 * loads.KIB)]), node.connect([node.put(1)])
    silent = [node.connect([]) for _ in range(STREAMS)]
    late.send()  # only the first window
    time.sleep(1)  # its turn ends
    for connection in silent:
        connection.send()
    wait_until(lambda: have_responses([late]), 60, "the response to the late message")
    expect_served_soon(newcomer)


@test
def stalled_senders_do_not_hold_up_a_new_client(story):
    node = Node(story)
    message = node.put(1 << 20)
    newcomer = node.connect([node.put(1)])
    for connection in [node.connect([message]) for _ in range(STREAMS)]:
        connection.send()  # only the first window
    time.sleep(0.5)  # they reach the gate
    expect_served_soon(newcomer)


@memory_test
def distant_senders_do_not_hold_up_a_new_client(story):
    node = Node(story)
    message = node.put(100 * loads.KIB)
    newcomer = node.connect([node.put(1)])
    distant = [node.connect([message]) for _ in range(STREAMS)]
    due_at = {}

    def send_after_a_round_trip():
        for connection in distant:
            connection.receive()
            now = time.monotonic()
            if connection.has_larger_window() and due_at.setdefault(connection, now + ROUND_TRIP_S / 2) <= now:
                connection.send()
        return any(connection.received_bytes for connection in distant)

    for connection in distant:
        connection.send()  # only the first window
    wait_until(send_after_a_round_trip, 60, "the first response")
    expect_served_soon(newcomer, meanwhile=send_after_a_round_trip)


if __name__ == "__main__":
    main()

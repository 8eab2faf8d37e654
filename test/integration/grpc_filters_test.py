#!/usr/bin/env python3
"""A node leaves out the filters of gRPC that do nothing for it, and loses no protection. The CLI keeps them."""
import queue
import re
from concurrent.futures import ThreadPoolExecutor

import grpc

from support import expect, main, test
from support.bulk import MIB
from support.shell import Shell
from support.story import patient

LINK_MESSAGE_BYTES_MAX = 11 * MIB
CHEAP_FILTERS_OF_1_51 = {"message_size", "deadline", "message_compress", "message_decompress"}


def serve(story, handler_of, **options):
    """Starts a gRPC server that asks handler_of(method) for each call. Returns its address."""

    class Handlers(grpc.GenericRpcHandler):
        def service(self, details):
            return handler_of(details.method)

    server = grpc.server(ThreadPoolExecutor(4), [Handlers()], **options)
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    story.at_end(lambda: server.stop(None))
    return f"127.0.0.1:{port}"


def filters_of(node, kind):
    stack = node.wait_for_log(rf"(?s)init {kind}.*?filter connected")[0]
    return set(re.findall(r"filter (\S+)", stack))


@test
def calls_and_peer_links_pass_only_the_filters_that_they_need(story):
    """Read what a new filter of a new gRPC does before you add it here, or drop it."""
    node = story.server(PEERS=f"peer={serve(story, lambda _: None)}", GRPC_VERBOSITY="INFO",
                        GRPC_TRACE="channel_stack").launch()
    calls, links = filters_of(node, "SERVER_CHANNEL"), filters_of(node, "subchannel")
    expect(calls - CHEAP_FILTERS_OF_1_51 == {"server", "server-auth", "http-server", "connected"}, calls)
    expect(links - CHEAP_FILTERS_OF_1_51 == {"authority", "client-auth-filter", "http-client", "connected"}, links)


@test
def the_cli_reads_the_compressed_responses_of_a_proxy(story):
    node = story.server().start()
    value = b"compressible " * 1000
    node.put("key", value)
    channel = node.client().channel

    def forward(method):
        return grpc.unary_unary_rpc_method_handler(lambda request, _: channel.unary_unary(method)(request))

    for compression in grpc.Compression.Gzip, grpc.Compression.Deflate:
        proxy = Shell(serve(story, forward, compression=compression))
        expect(proxy.ok("get", "key") == value)
        expect(value in proxy.ok("scan"))


def serve_links(story, message):
    """Starts a peer that sends this message on each link. Returns its address, and a queue of the links' ends."""
    ends = queue.SimpleQueue()

    def exchange(requests, context):
        context.add_callback(lambda: ends.put(None))
        context.send_initial_metadata([("phalanx-exchange", "1")])
        yield message
        list(requests)  # until the node ends the link

    return serve(story, lambda _: grpc.stream_stream_rpc_method_handler(exchange)), ends


@test
def an_oversized_response_ends_a_peer_link_before_the_node_reads_it(story):
    """The node reads a message within the limit, and reports that this one has no valid checksum."""
    for size, is_read in (LINK_MESSAGE_BYTES_MAX + 1, False), (LINK_MESSAGE_BYTES_MAX, True):
        address, ends = serve_links(story, b"\x15" + bytes(size - 1))
        node = story.server(PEERS=f"peer={address}").launch()
        ends.get(timeout=patient(60))
        ends.get(timeout=patient(60))  # the node has dialed again, so it is done with the first link
        expect(("checksum" in node.log()) == is_read, size, node.log())
        node.kill()


if __name__ == "__main__":
    main()

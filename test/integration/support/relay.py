"""A gRPC proxy for unary calls, with which a test interferes in one call."""

from concurrent.futures import ThreadPoolExecutor

import support.proto  # noqa: F401 - configures gRPC before its first import

# isort: split
import grpc


class Relay(grpc.GenericRpcHandler):
    """Forwards calls to a server. `interfere(send, context)` handles the next call of `method`.

    It drops the metadata of a call, except the entry that `forwards` names."""

    def __init__(self, story, address, method, forwards=None):
        self.forwards = forwards
        self.channel, self.method, self.interfere = grpc.insecure_channel(address), method, None
        server = grpc.server(ThreadPoolExecutor(2), handlers=[self])
        self.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        story.at_end(lambda: server.stop(None))

    def service(self, details):
        def forward(request, context):
            def send():
                metadata = [entry for entry in details.invocation_metadata if entry[0] == self.forwards]
                return self.channel.unary_unary(details.method)(request, metadata=metadata)
            try:
                if not (details.method.endswith(f"/{self.method}") and self.interfere):
                    return send()
                interfere, self.interfere = self.interfere, None
                return interfere(send, context)
            except grpc.RpcError as error:
                return context.abort(error.code(), error.details())
        return grpc.unary_unary_rpc_method_handler(forward)

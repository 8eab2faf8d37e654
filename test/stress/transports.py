"""One call over gRPC, Pipeline or HTTP. Everything that comes back goes to the oracle."""

import dataclasses
import json
import socket
import struct
import threading
import time

import grpc
from google.protobuf import json_format
from support.proto import kv


@dataclasses.dataclass
class Call:
    method: object
    transport: str
    node: object
    caller: object
    messages: list  # encoded for the transport
    lifetime_s: float  # then the client cancels
    gap_s: float  # between two messages of a stream
    stall_s: float  # before the client reads
    closes_stream: bool  # after its last message
    requires_leader: bool

    def __str__(self):
        return (f"{self.method.path} over {self.transport} to node {self.node.name} as "
                f"{self.caller.name}: {[message[:100] for message in self.messages[:4]]}")


def encode(message, transport):
    if transport == "http":
        return json.dumps(json_format.MessageToDict(message)).encode()
    return message.SerializeToString()


def _exchange(call, path, messages, oracle):
    """Yields the responses. On the wire, a unary call is a stream of one message."""
    has_ended = threading.Event()

    def requests():
        for index, message in enumerate(messages):
            if index > 0 and has_ended.wait(call.gap_s):
                return
            yield message
        if not call.closes_stream:
            has_ended.wait()

    metadata = call.caller.metadata() + [("hasleader", "true")] * call.requires_leader
    responses = call.node.channel.stream_stream(path)(requests(), metadata=metadata,
                                                      wait_for_ready=True)
    timer = threading.Timer(call.lifetime_s, responses.cancel)
    timer.start()
    try:
        time.sleep(call.stall_s)
        for response in responses:
            oracle.inspect(call, response)
            yield response
    except grpc.RpcError as error:
        oracle.inspect(call, (error.details() or "").encode())
        if error.code() not in (grpc.StatusCode.CANCELLED, grpc.StatusCode.UNAVAILABLE):
            oracle.count(call, is_success=False)
    finally:
        timer.cancel()
        has_ended.set()


def over_grpc(call, oracle):
    if sum(1 for _ in _exchange(call, call.method.path, call.messages, oracle)):
        oracle.count(call, is_success=True)


def over_pipeline(call, oracle):
    batches = [kv.PipelineRequest(requests=[{"id": index + 1, "method": call.method.path,
                                             "message": message}]).SerializeToString()
               for index, message in enumerate(call.messages)]
    for batch in _exchange(call, "/phalanx.v1.KVService/Pipeline", batches, oracle):
        for response in kv.PipelineResponse.FromString(batch).responses:
            oracle.count(call, is_success=response.code == 0)


def _send_http(connection, call):
    headers = [f"POST {call.method.route} HTTP/1.1", "Host: localhost", "Connection: close",
               "Transfer-Encoding: chunked"]
    headers += [f"Authorization: {call.caller.token}"] * bool(call.caller.token)
    headers += ["Grpc-Metadata-Hasleader: true"] * call.requires_leader
    connection.sendall("\r\n".join([*headers, "", ""]).encode())
    for index, message in enumerate(call.messages):
        time.sleep(call.gap_s if index > 0 else 0)
        connection.sendall(b"%x\r\n%s\n\r\n" % (len(message) + 1, message))
    if call.closes_stream:
        connection.sendall(b"0\r\n\r\n")


def over_http(call, oracle):
    end = time.monotonic() + call.lifetime_s
    tail = b""  # a marker may span two reads
    try:
        with socket.create_connection(("127.0.0.1", call.node.port.number), 5) as connection:
            if not call.closes_stream:  # end with a reset
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            _send_http(connection, call)
            time.sleep(call.stall_s)
            while (left := end - time.monotonic()) > 0:
                connection.settimeout(left)
                data = connection.recv(1 << 18)
                if not data:
                    return
                if not tail:
                    oracle.count(call, is_success=data.startswith(b"HTTP/1.1 200"))
                oracle.inspect(call, tail + data)
                tail = data[-64:]
    except OSError:
        pass  # the node restarts, or the call's time is over


TRANSPORTS = {"grpc": over_grpc, "pipeline": over_pipeline, "http": over_http}

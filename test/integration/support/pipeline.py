"""A client of KVService.Pipeline."""

import queue

from support.proto import kv
from support.story import expect, patient

PUT = "/phalanx.v1.KVService/Put"
GET = "/phalanx.v1.KVService/Get"


class Pipeline:
    """A stream in our hands; responses by their ids."""

    def __init__(self, client, **metadata):
        self.sent = queue.SimpleQueue()
        self.stream = client.channel.stream_stream(
            "/phalanx.v1.KVService/Pipeline",
            request_serializer=lambda message: message if isinstance(message, bytes)
            else message.SerializeToString(),
            response_deserializer=kv.PipelineResponse.FromString)(
                iter(self.sent.get, None), metadata=list(metadata.items()), timeout=patient(60))

    def send(self, *requests):
        self.sent.put(kv.PipelineRequest(requests=requests))

    def take(self, count):
        """As many responses; each id once."""
        responses = {}
        while len(responses) < count:
            for response in next(self.stream).responses:
                expect(response.id not in responses, "twice:", response)
                responses[response.id] = response
        expect(len(responses) == count, len(responses))
        return responses

    def end(self):
        """No more requests: what is left comes, and then the end."""
        self.sent.put(None)
        expect(not list(self.stream), "more than was asked for")
        return self.stream.code()


def request(number, method, message, **fields):
    return kv.PipelinedRequest(id=number, method=method, message=message.SerializeToString(),
                                     **fields)


def put(number, key, value, method=PUT, **fields):
    return request(number, method, kv.PutRequest(key=key.encode(), value=value), **fields)


def get(number, key, method=GET):
    return request(number, method, kv.GetRequest(key=key.encode()))

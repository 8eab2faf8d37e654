"""Watchers and lock waiters count against MEMORY_MB. A client with too many is refused, and nobody else is."""

import re

from support import bulk, expect, main, test
from support.story import wait_until
from support.watch import EtcdWatch, Watch


def open_stream(story, server):
    stream = EtcdWatch(server.client())
    story.at_end(stream.end)
    return stream


def create_all(stream, keys):
    for key in keys:
        stream.create(key)
    return [stream.next() for _ in keys]


def metric(server, name):
    return server.metric(f'phalanx_admission_{name}{{class="watchers"}}')


@test
def a_client_with_too_many_watchers_is_refused_alone(story):
    server = story.server(MEMORY_MB=128).start()
    client = server.client()
    earlier = bulk.watch(story, server, "key", "")
    greedy = open_stream(story, server)
    keys = [b"key", *(b"%020000d" % number for number in range(1200)), *(b"%d" % number for number in range(100))]
    responses = create_all(greedy, keys)
    refused = [response for response in responses if response.canceled]
    expect(responses[1200].canceled and responses[-1].canceled and not responses[500].canceled, len(refused))
    for response in refused:
        expect(response.created and response.watch_id == -1, response)
        expect(re.match("too many watchers.*MEMORY_MB", response.cancel_reason), response)
    wait_until(lambda: metric(server, "refused_total") == len(refused), 10, "that the refusals are counted")

    later = open_stream(story, server)
    expect(not any(response.canceled for response in create_all(later, [b"key", *(b"%d" % n for n in range(200))])))
    native = Watch(client, "key")
    next(native)
    client.put("key", "value")
    for stream in (earlier, greedy, later):
        expect(stream.next().events[0].kv.value == b"value")
    expect(next(native).changes[0].item.value == b"value")

    for response in responses[1:11]:
        greedy.cancel(response.watch_id)
        expect(greedy.next().canceled)
    wait_until(lambda: not create_all(greedy, [keys[1]])[0].canceled, 10, "that cancelled watchers free their memory")
    for stream in (earlier, greedy, later):
        stream.end()
    native.cancel()
    wait_until(lambda: metric(server, "used_bytes") == 0, 10, "that closed streams free their memory")


if __name__ == "__main__":
    main()

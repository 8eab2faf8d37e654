"""Fills, deletes and watches very many keys through etcd's API."""

from support.client import CallFailed
from support.proto import etcd_kv, etcd_lease
from support.story import expect
from support.watch import EtcdWatch

TIMEOUT_S = 280
MIB = 1024 * 1024
PREFIX = {"key": b"k/", "range_end": b"k0"}


def key(number):
    return b"k/%08d" % number


def call(client, method, **fields):
    service, messages = ("Lease", etcd_lease) if method.startswith("Lease") else ("KV", etcd_kv)
    name = "Compaction" if method == "Compact" else method
    return client.call(f"etcdserverpb.{service}/{method}",
                       getattr(messages, name + "Request")(**fields),
                       getattr(messages, name + "Response"), timeout=TIMEOUT_S)


def put_all(client, numbers, **fields):
    """One transaction of up to 4,096 puts, nested to stay within the limit of each list."""
    puts = [{"request_put": {"key": key(number), **fields}} for number in numbers]
    return call(client, "Txn", success=[{"request_txn": {"success": puts[at:at + 64]}}
                                        for at in range(0, len(puts), 64)])


def fill(client, keys, value=b"v", lease=0):
    """Returns the last revision. The batches descend, so revision order is not key order."""
    batch = max(1, min(4096, MIB // (len(value) + 32)))
    for first in reversed(range(0, keys, batch)):
        response = put_all(client, range(first, min(first + batch, keys)), value=value, lease=lease)
    return response.header.revision


def expect_too_large(function, *arguments, **fields):
    try:
        function(*arguments, **fields)
    except CallFailed as failed:
        expect(failed.detail == "etcdserver: request is too large", failed)
    else:
        expect(False, "it was served")


def watch(story, node, first="k/", end="k0", **fields):
    stream = EtcdWatch(node.client())
    story.at_end(stream.end)
    stream.create(first, end, **fields)
    expect(stream.next().created)
    return stream


def expect_deletes(stream, keys, revision, previous=b""):
    """The next events delete all keys in order. Returns the number of messages that took."""
    seen = messages = 0
    while seen < keys:
        response = stream.next(TIMEOUT_S)
        messages += 1
        for event in response.events:
            got = (event.type, event.kv.key, event.kv.mod_revision)
            expect(got == (event.DELETE, key(seen), revision), got, "as event", seen)
            expect(event.prev_kv.value == previous, "wrong previous value of", key(seen))
            seen += 1
        expect(response.fragment == (seen < keys), "wrong fragment flag after", seen, "events")
    return messages

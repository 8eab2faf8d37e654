#!/usr/bin/env python3
"""An etcd and Phalanx are sent the same random requests about keys, leases and watches, and must answer
the same in every field."""

import re

from pair import compare, start_etcd  # first: it finds the others
from support import main, test
from support.proto import etcd_kv, etcd_lease, etcd_watch
from support.scene import ask

from google.protobuf import text_format

METHODS = {
    "KV/Range": etcd_kv.RangeRequest, "KV/Put": etcd_kv.PutRequest,
    "KV/DeleteRange": etcd_kv.DeleteRangeRequest, "KV/Txn": etcd_kv.TxnRequest,
    "KV/Compact": etcd_kv.CompactionRequest, "Lease/LeaseGrant": etcd_lease.LeaseGrantRequest,
    "Lease/LeaseRevoke": etcd_lease.LeaseRevokeRequest,
    "Lease/LeaseKeepAlive": etcd_lease.LeaseKeepAliveRequest,
    "Lease/LeaseTimeToLive": etcd_lease.LeaseTimeToLiveRequest,
    "Lease/LeaseLeases": etcd_lease.LeaseLeasesRequest, "Watch/Watch": etcd_watch.WatchRequest,
}
OFTEN = {"KV/Range": 5, "KV/Put": 8, "KV/Txn": 8}  # of all others: 1

# At most twelve keys: with more, etcd leaves open how equal ones are sorted.
KEYS = (b"a", b"a/", b"a/1", b"a/2", b"b", b"c", b"\0", b"\xff")
LEASES = (7, 8, 9, -9)
VALUES = {"key": KEYS * 20 + (b"",), "range_end": (*KEYS, b"\0", b"a0", b"d"), "value": (b"", b"1", b"2"),
          "ID": LEASES, "lease": LEASES, "TTL": (300, 600, 9_000_000_000, 9_000_000_001)}
ALWAYS = {"key", "ID", "TTL", "target", "result"}


class Requests:
    def __init__(self, random):
        self.random = random
        self.newest = 1  # revision of the store

    def value(self, field):
        if field.name in VALUES:
            return self.random.choice(VALUES[field.name])
        if field.enum_type:
            return self.random.choice(field.enum_type.values).number
        if field.type == field.TYPE_BOOL:
            return True
        if "revision" in field.name:
            return self.newest - self.random.randrange(-2, 12)
        return self.random.randrange(-1, 4)

    def member_of(self, union, message, depth):
        """What a compare compares with belongs to its target. Transactions are nested twice at most."""
        if union.name == "target_union":
            return union.fields[message.target]
        if union.name == "request":
            return self.random.choice(union.fields[:4 if depth < 4 else 3])
        return union.fields[0]  # of a watch: to create it

    def is_there(self, field, depth):
        if field.name.startswith("ignore_") and depth > 0:
            return False  # after a delete of the key, etcd would die of it
        return field.name in ALWAYS or self.random.random() < 0.2

    def fill(self, message, depth=0):
        for field in message.DESCRIPTOR.fields:
            if field.is_repeated:
                for _ in range(self.random.choice((0, 0, 1, 2))):
                    if field.message_type:
                        self.fill(getattr(message, field.name).add(), depth + 1)
                    else:
                        getattr(message, field.name).append(self.value(field))
            elif not field.containing_oneof and self.is_there(field, depth):
                setattr(message, field.name, self.value(field))
        for union in message.DESCRIPTOR.oneofs:
            field = self.member_of(union, message, depth)
            if field.message_type:
                getattr(message, field.name).SetInParent()
                self.fill(getattr(message, field.name), depth + 1)
            else:
                setattr(message, field.name, self.value(field))
        return message

    def next(self):
        method, = self.random.choices(list(METHODS), [OFTEN.get(method, 1) for method in METHODS])
        return f"{method} {text_format.MessageToString(self.fill(METHODS[method]()), as_one_line=True)}"


def answer(client, request):
    """Leases and their keys come in any order, and the seconds that one has left are another matter."""
    said = ask(client, request)
    if request.startswith("Lease/"):
        return sorted(re.sub(r" TTL: \d+ grantedTTL", " grantedTTL", said).split())
    return said


def drop_values(request, response):
    """Of the ranges that ask for keys only."""
    if isinstance(request, etcd_kv.RangeRequest) and request.keys_only:
        for item in response.kvs:
            item.ClearField("value")
    elif isinstance(request, etcd_kv.TxnRequest):
        operations = request.success if response.succeeded else request.failure
        for operation, result in zip(operations, response.responses, strict=True):
            drop_values(getattr(operation, operation.WhichOneof("request")),
                        getattr(result, result.WhichOneof("response")))


def right_answer(etcd, request):
    """With keys_only, etcd 3.7 leaves out the leases, which 3.6 and Phalanx return. So etcd is asked for the
    values too, and the leases are still compared."""
    with_values = request.replace("keys_only: true", "")
    said = answer(etcd, with_values)
    if with_values == request or not said.startswith("header"):
        return said
    method, _, fields = request.partition(" ")
    response = text_format.Parse(said, etcd_kv.TxnResponse() if method == "KV/Txn" else etcd_kv.RangeResponse())
    drop_values(text_format.Parse(fields, METHODS[method]()), response)
    return text_format.MessageToString(response, as_one_line=True).strip()


@test
def requests_are_answered_as_by_etcd(story):
    etcd = start_etcd(story)
    phalanx = story.server().start().client()
    requests = Requests(story.random)
    # Nothing but an etcd that was never compacted can be compacted at revision 0.
    first = ['KV/Put key:"a"', "KV/Compact revision:1"]
    refused = 0
    for number in range(story.rounds(10000)):
        request = first[number] if number < len(first) else requests.next()
        right = right_answer(etcd, request)
        compare(number, request, right, answer(phalanx, request))
        newest = re.match(r"header { revision: (\d+)", str(right))
        requests.newest = int(newest[1]) if newest else requests.newest
        refused += "etcdserver:" in str(right)
    story.say(f"{refused} of them were refused")


if __name__ == "__main__":
    main()

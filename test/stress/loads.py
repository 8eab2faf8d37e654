"""Heavy loads for any method, derived from its schema, and a state that makes its responses large."""

import dataclasses
import itertools
import json
from collections.abc import Callable
from functools import partial

from google.protobuf import json_format
from google.protobuf.descriptor import FieldDescriptor
from sockets import varint
from support import bulk, expect
from support.proto import etcd_kv, kv

KIB = 1024
PIPELINE = "/phalanx.v1.KVService/Pipeline"
LEASE = 1
STREAMS = 8

# Just below the size limits of requests: see src/rpc/server/service.h.
SMALL, LARGE, LARGEST = 60 * KIB, 1400 * KIB, 4000 * KIB

_DELIMITED = (FieldDescriptor.CPPTYPE_STRING, FieldDescriptor.CPPTYPE_MESSAGE)
_LEADER = {"name": b"lock", "key": b"lock/1", "rev": 1, "lease": LEASE}
_SAMPLES = {
    "etcdserverpb.RangeRequest": bulk.PREFIX,
    # Each of these puts writes the value again, so the largest value would fill the disk.
    "etcdserverpb.PutRequest": {"key": b"medium", "prev_kv": True, "ignore_value": True},
    "etcdserverpb.DeleteRangeRequest": {"key": b"z"},  # so that the state stays
    "etcdserverpb.TxnRequest": {"success": [{"request_range": bulk.PREFIX}]},
    "etcdserverpb.WatchRequest": {"create_request": {"key": b"a"}},
    "etcdserverpb.LeaseGrantRequest": {"TTL": 3600},
    "etcdserverpb.LeaseKeepAliveRequest": {"ID": LEASE},
    "etcdserverpb.LeaseTimeToLiveRequest": {"ID": LEASE, "keys": True},
    "etcdserverpb.AuthUserGetRequest": {"name": "large"},
    "etcdserverpb.AuthRoleGetRequest": {"role": "large"},
    "phalanx.v1.GetRequest": {"key": b"large"},
    "phalanx.v1.ScanRequest": {"start": b"k/", "end": b"k0"},
    "phalanx.v1.WatchRequest": {"key": b"k/", "prefix": True, "from_revision": 1},
    "phalanx.v1.GetOriginsRequest": {"changes": [{"key": bulk.key(0), "revision": 2}] * 100},
    "phalanx.v1.PipelineRequest": {"requests": [{"method": "/phalanx.v1.KVService/Get", "message": b"\n\1a"}]},
    "v3lockpb.LockRequest": {"name": b"lock"},
    "v3electionpb.CampaignRequest": {"name": b"lock"},
    "v3electionpb.LeaderRequest": {"name": b"lock"},
    "v3electionpb.ProclaimRequest": {"leader": _LEADER},
    "v3electionpb.ResignRequest": {"leader": _LEADER},
    "grpc.reflection.v1.ServerReflectionRequest": {"file_containing_symbol": "etcdserverpb.KV"},
    "grpc.reflection.v1alpha.ServerReflectionRequest": {"file_containing_symbol": "etcdserverpb.KV"},
}


# ---- The state

def _repeat(client, methods, name, requests):
    """Through a Pipeline."""
    method = next(method for method in methods.values() if method.name == name)
    parts = [{"method": method.path, "message": method.request(**fields).SerializeToString()} for fields in requests]
    batches = [kv.PipelineRequest(requests=parts[at:at + 500]).SerializeToString() for at in range(0, len(parts), 500)]
    for batch in client.channel.stream_stream(PIPELINE)(iter(batches)):
        for response in kv.PipelineResponse.FromString(batch).responses:
            expect(response.code == 0, name, response.detail)


def _put_leased(client, keys):
    """Concatenated messages merge, which is quicker than building each."""
    put = etcd_kv.TxnRequest(success=[{"request_put": {"key": bulk.key(0), "lease": LEASE}}])
    before, after = put.SerializeToString().split(bulk.key(0))
    for first in range(0, keys, 4096):
        request = etcd_kv.TxnRequest()
        for at in range(first, min(first + 4096, keys), 64):
            request.success.add().request_txn.MergeFromString(
                b"".join(before + bulk.key(number) + after for number in range(at, min(at + 64, keys))))
        client.call("etcdserverpb.KV/Txn", request, etcd_kv.TxnResponse, timeout=bulk.TIMEOUT_S)


def lease_ids(keys):
    return range(LEASE, LEASE + keys // 4)


def names(keys):
    return [f"{number:0480}" for number in range(keys // 20)]


def fill(client, methods, keys):
    """A lease with so many keys, many leases, users and roles, a held lock, and the largest of each record."""
    many = names(keys)
    _repeat(client, methods, "LeaseGrant", [{"ID": lease, "TTL": 36000} for lease in lease_ids(keys)])
    _put_leased(client, keys)
    client.put("large", bytes(1000 * KIB))
    client.put("medium", bytes(SMALL))
    bulk.call(client, "Put", key=b"lock/1", value=bytes(SMALL))
    _repeat(client, methods, "RoleAdd", [{"name": name} for name in ("large", *many)])
    _repeat(client, methods, "UserAdd", [{"name": name, "options": {"no_password": True}} for name in ("large", *many)])
    _repeat(client, methods, "UserGrantRole", [{"user": "large", "role": name} for name in many[:120]])
    _repeat(client, methods, "RoleGrantPermission", [{"name": "large", "perm": {"key": name.encode()}}
                                                     for name in many[:120]])


# ---- Requests

def _is_address(field):
    """These stay empty, so that the node dials nobody."""
    return "addr" in field.name.lower() or "url" in field.name.lower()


def _paths(descriptor, depth):
    """The way to each field, also of inner messages down to `depth`."""
    for field in descriptor.fields:
        yield (field,)
        if field.message_type and depth > 0:
            yield from ((field, *rest) for rest in _paths(field.message_type, depth - 1))


def _is_text(field):
    return field.cpp_type == field.CPPTYPE_STRING and not field.is_repeated and not _is_address(field)


def sample(method):
    """A request that has a large response in the state above, or else one with a letter in each text."""
    descriptor = method.request.DESCRIPTOR
    texts = {field.name: b"a" if field.type == field.TYPE_BYTES else "a"
             for field in descriptor.fields if _is_text(field)}
    return method.request(**_SAMPLES.get(descriptor.full_name, texts))


def _nest(path, content):
    for field in reversed(path):
        content = varint(field.number << 3 | 2) + varint(len(content)) + content
    return content


def _holder(message, path):
    """The inner message that has the last field of the path."""
    for field in path[:-1]:
        inner = getattr(message, field.name)
        message = (inner[0] if inner else inner.add()) if field.is_repeated else inner
    return message


def _with_long_text(method, path, size, transport, count):
    """So many requests, each with another text."""
    request = sample(method)
    if getattr(request, "ignore_value", False):
        request.ignore_value, request.key = False, b"other"  # the sample's value must keep its size
    text = "lock" + "-" * (size - 4)
    setattr(_holder(request, path), path[-1].name, text.encode() if path[-1].type == path[-1].TYPE_BYTES else text)
    is_base64 = transport == "http" and path[-1].type == path[-1].TYPE_BYTES
    before, after = encode(request, method, transport).split(b"LS0tLS0t" if is_base64 else b"--------", 1)
    return [b"%s%08d%s" % (before, number, after) for number in range(count)]


def _with_long_list(method, path, size, transport):
    """Empty elements take the most memory for their size. The members of a oneof replace each other."""
    field = path[-1]
    is_number = field.cpp_type not in _DELIMITED
    if transport != "http":
        members = field.containing_oneof.fields if field.containing_oneof else [field]
        unit = b"".join(_nest([member], b"") for member in members if member.cpp_type in _DELIMITED)
        content = _nest(path, bytes(size)) if is_number else _nest(path[:-1], unit * (size // len(unit)))
        return [_wrap(content, method, transport)]
    element = b"0" if is_number else b"{}" if field.message_type else b'""'
    text = b",".join([element] * (size // (len(element) + 1)))
    for outer in reversed(path):
        text = b'{"%s":%s}' % (outer.name.encode(), b"[%s]" % text if outer.is_repeated else text)
    return [text]


def _wrap(message, method, transport):
    if transport != "pipeline":
        return message
    return kv.PipelineRequest(requests=[{"method": method.path, "message": message}]).SerializeToString()


def encode(request, method, transport):
    if transport == "http":
        return json.dumps(json_format.MessageToDict(request)).encode()
    return _wrap(request.SerializeToString(), method, transport)


# ---- Loads

@dataclasses.dataclass
class Load:
    """Its messages are made when it runs. They are spread over `streams`, or else each is a call."""

    name: str
    make_messages: Callable
    streams: int = 0
    is_reading: bool = True
    metadata: tuple = ()
    sync_delay_ms: int = 0

    def calls(self):
        messages = self.make_messages()
        count = min(self.streams or len(messages), len(messages))
        return [messages[at::count] for at in range(count)]


def _copies(method, transport, count):
    return [encode(sample(method), method, transport)] * count


def loads(method, transport, count, total_bytes):
    """Each has `count` small calls, or large ones of `total_bytes`, or one that is large when it is parsed."""
    ways = {"": {}, ", unread": {"is_reading": False, "metadata": (("padding", "-" * 7000),)}}
    is_stream = method.has_request_stream
    if is_stream or transport == "pipeline":
        ways |= {", streamed" + name: {**way, "streams": STREAMS} for name, way in ways.items()}
    for suffix, way in ways.items():
        yield Load("many" + suffix, partial(_copies, method, transport, count * way.get("streams", 1) ** 2), **way)
    for path in _paths(method.request.DESCRIPTOR, 2 if transport == "grpc" else int(is_stream)):
        name, field = ".".join(field.name for field in path), path[-1]
        for size, (suffix, way) in itertools.product((SMALL, LARGE) if _is_text(field) else (), ways.items()):
            yield Load(f"{name} of {size // KIB} KiB{suffix}",
                       partial(_with_long_text, method, path, size, transport, total_bytes // size), **way)
        is_repeatable = field.is_repeated or (field.message_type and field.containing_oneof and transport != "http")
        for size in (SMALL, 100 * KIB, 500 * KIB, LARGE, LARGEST) if is_repeatable else ():
            yield Load(f"{name} repeated to {size // KIB} KiB", partial(_with_long_list, method, path, size, transport))

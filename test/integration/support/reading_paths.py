"""Every way in which a client can read values, and the methods that return none."""

import base64
import contextlib
import dataclasses
import time
import urllib.parse
import urllib.request
from collections.abc import Callable

from support import pipeline
from support.client import CallFailed
from support.proto import (
    cluster,
    etcd_auth,
    etcd_cluster,
    etcd_election,
    etcd_kv,
    etcd_lease,
    etcd_lock,
    etcd_maintenance,
    etcd_watch,
    inspect,
    kv,
    raft,
)
from support.story import expect, patient, wait_until
from support.watch import EtcdWatch, Watch
from support.ways_in import Json, tls_context

import grpc

_FILES = (cluster, etcd_auth, etcd_cluster, etcd_election, etcd_kv, etcd_lease, etcd_lock, etcd_maintenance, etcd_watch,
          inspect, kv, raft)
METHODS = {f"{service.full_name}/{method.name}": method for file in _FILES
           for service in file.DESCRIPTOR.services_by_name.values() for method in service.methods}

# By the last part of the service's name. RaftService serves only members.
WITHOUT_VALUES = {
    "KVService": "Put Delete GetOrigins FindRevision",
    "InspectService": "GetUsage",
    "ClusterService": "Status GetReport GetClients GetAccess ListMembers AddMember PromoteMember RemoveMember "
                      "ReplaceMember TransferLeadership SetPlacement GetPlacement SetReadRule GetReadRules "
                      "RaiseRevision RevokeCertificate ListRevocations HideHistory ListHidings SetInvitation "
                      "GetInvitation GetCaller TakeBackup",
    "RaftService": "Exchange InstallSnapshot",
    "KV": "Compact",
    "Lease": "LeaseGrant LeaseRevoke LeaseKeepAlive LeaseTimeToLive LeaseLeases",
    "Lock": "Lock Unlock",
    "Election": "Campaign Proclaim Resign",
    "Cluster": "MemberAdd MemberRemove MemberUpdate MemberList MemberPromote",
    "Maintenance": "Alarm Status Defragment Hash HashKV MoveLeader Downgrade",
    "Auth": "AuthEnable AuthDisable AuthStatus Authenticate UserAdd UserGet UserList UserDelete UserChangePassword "
            "UserGrantRole UserRevokeRole RoleAdd RoleGet RoleList RoleDelete RoleGrantPermission RoleRevokePermission",
}


def has_value_field(message, outer=()):
    return any(field.name in ("value", "previous_value") or
               (field.message_type and field.message_type not in outer and
                has_value_field(field.message_type, (*outer, message))) for field in message.fields)


@dataclasses.dataclass(frozen=True)
class Path:
    """`read` takes a Visitor, and returns what that has got."""

    method: str
    read: Callable
    target: str = "current"  # "current" or "past" for a key of the model, "own" for OWN_KEY, "leader" for ELECTION's
    shows: bool = True  # False: it only compares or sorts by the value
    user: str = "any"  # or "root", or "guest", who has the password "pw"


OWN_KEY, ELECTION = b"scratch/key", b"scratch/election"


class Visitor:
    """One user at one node. The paths read `key`; some do so at `revision`."""

    def __init__(self, team, node, user, client):
        self.team, self.node, self.user, self.client = team, node, user, client
        self.key, self.revision = b"", 0

    def call(self, method, metadata=(), **fields):
        """The response, or the first one of a stream."""
        found = METHODS[method]
        make = self.client.channel.unary_stream if found.server_streaming else self.client.channel.unary_unary
        stub = make("/" + method, lambda request: request.SerializeToString(),
                    found.output_type._concrete_class.FromString)
        try:
            response = stub(found.input_type._concrete_class(**fields), metadata=metadata, timeout=patient(60))
            if not found.server_streaming:
                return response
            with contextlib.ExitStack() as stack:
                stack.callback(response.cancel)
                return list(response) if "Snapshot" in method else next(response)
        except grpc.RpcError as error:
            raise CallFailed(method, error) from None

    def range(self, **fields):
        return {"key": self.key, "revision": self.revision, **fields}

    def txn(self, metadata=(), **fields):
        return self.call("etcdserverpb.KV/Txn", metadata, **fields)

    def compare(self):
        return [{"key": self.key, "target": "VALUE", "result": "GREATER", "value": b"m"}]

    def fail_by_comparing(self):
        """Each branch has another error."""
        try:
            self.txn(compare=self.compare(), success=[{"request_put": {"key": OWN_KEY, "lease": 1}}],
                     failure=[{"request_put": {"key": b"scratch/none", "ignore_value": True}}])
        except CallFailed as failed:
            return failed.detail
        raise AssertionError("the transaction has succeeded")

    def through_pipeline(self):
        stream = pipeline.Pipeline(self.client)
        stream.send(pipeline.get(1, self.key.decode()))
        response = stream.take(1)[1]
        stream.end()
        return response

    def watch(self):
        watch = Watch(self.client, self.key, start=self.last_change())
        response = next(answer for answer in watch if answer.changes)
        watch.cancel()
        return response

    def etcd_watch(self):
        watch = EtcdWatch(self.client)
        watch.create(self.key, start_revision=self.last_change())
        expect(watch.next().created)
        response = watch.next()
        watch.end()
        return response

    def last_change(self):
        return self.call("etcdserverpb.KV/Range", key=self.key, keys_only=True).kvs[0].mod_revision

    def query(self, view):
        query = urllib.parse.urlencode({"prefix": self.key, **({"view": view} if view else {})})
        return f"/debug/{'data' if view else 'keys'}?{query}"

    def page(self, view):
        return self.call("phalanx.v1.ClusterService/GetPage",
                         http_request=f"GET {self.query(view)} HTTP/1.1\r\n\r\n".encode()).http_response

    def debug_port(self):
        login = base64.b64encode(f"{self.user}:pw".encode()).decode()
        request = urllib.request.Request(f"http://127.0.0.1:{self.node.debug_port}{self.query('values')}",
                                         headers={"Authorization": f"Basic {login}"})
        with urllib.request.urlopen(request, timeout=patient(60)) as response:
            return response.read()

    def post(self, path, body):
        token = self.call("etcdserverpb.Auth/Authenticate", name=self.user, password="pw").token
        gateway = Json(self.team.story, self.node, tls_context(*self.team.issue_files(self.user)))
        return gateway.post(path, body, token)[1]

    def gateway(self):
        body = self.post("/v3/kv/range", {"key": base64.b64encode(self.key).decode()})
        return [base64.b64decode(item["value"]) for item in body["kvs"]]


def _call(method, fields, **options):
    return Path(method, lambda visitor: visitor.call(method, **fields(visitor)), **options)


def _page(view, target="own"):
    return Path("phalanx.v1.ClusterService/GetPage", lambda visitor: visitor.page(view), target)


_RANGE, _TXN = "etcdserverpb.KV/Range", "etcdserverpb.KV/Txn"
_IDLE_WRITE = {"request_delete_range": {"key": b"scratch"}}
PATHS = {
    "get": _call("phalanx.v1.KVService/Get", lambda v: {"key": v.key}),
    "stale get": _call("phalanx.v1.KVService/Get", lambda v: {"key": v.key, "consistency": kv.CONSISTENCY_STALE}),
    "scan": _call("phalanx.v1.KVService/Scan", lambda _: {"prefix": b"scratch/"}, target="own"),
    "pipeline": Path("phalanx.v1.KVService/Pipeline", Visitor.through_pipeline),
    "watch": Path("phalanx.v1.KVService/Watch", Visitor.watch, "own"),
    "etcd's watch": Path("etcdserverpb.Watch/Watch", Visitor.etcd_watch, "own"),
    "range": _call(_RANGE, Visitor.range, target="past"),
    "sort by value": _call(_RANGE, lambda v: v.range(keys_only=True, sort_target="VALUE"), target="past", shows=False),
    "range stream": _call("etcdserverpb.KV/RangeStream", Visitor.range, target="past"),
    "nested range": _call(_TXN, lambda v: {"success": [{"request_txn": {"success": [{"request_range": v.range()}]}}]},
                          target="past"),
    "range beside a write": _call(_TXN, lambda v: {"success": [{"request_range": v.range()}, _IDLE_WRITE]},
                                  target="past"),
    "first pages": _call(_TXN, lambda v: {"success": [{"request_range": v.range()}],
                                          "metadata": [("phalanx-page-bytes", "1000")]}, target="past"),
    "compare": _call(_TXN, lambda v: {"compare": v.compare()}, shows=False),
    "compare that fails": Path(_TXN, Visitor.fail_by_comparing, shows=False),
    "put": _call("etcdserverpb.KV/Put", lambda v: {"key": v.key, "prev_kv": True}, target="own"),
    "delete": _call("etcdserverpb.KV/DeleteRange", lambda v: {"key": v.key, "prev_kv": True}, target="own"),
    "leader": _call("v3electionpb.Election/Leader", lambda _: {"name": ELECTION}, target="leader"),
    "observe": _call("v3electionpb.Election/Observe", lambda _: {"name": ELECTION}, target="leader"),
    "locks": _call("phalanx.v1.InspectService/ListLocks", lambda _: {"prefix": b"scratch/"}, target="leader"),
    "changes": _call("phalanx.v1.InspectService/ListChanges", lambda v: {"path": v.key, "with_values": True},
                     target="own"),
    **{f"the dashboard's {view or 'keys'}": _page(view) for view in ("values", "glance", "version", "versions",
                                                                     "changes", "")},
    "debug port": Path("phalanx.v1.ClusterService/GetPage", Visitor.debug_port, "own", user="guest"),
    "gateway": Path(_RANGE, Visitor.gateway, user="guest"),
    "snapshot": _call("phalanx.v1.ClusterService/SaveSnapshot", lambda _: {}, shows=False, user="root"),
    "etcd's snapshot": _call("etcdserverpb.Maintenance/Snapshot", lambda _: {}, shows=False, user="root"),
}

# The most similar requests that show no value.
NAMES_ONLY = {
    "scan": lambda v: v.call("phalanx.v1.KVService/Scan", prefix=b"scratch/", keys_only=True),
    "range": lambda v: v.call(_RANGE, key=v.key, keys_only=True),
    "count": lambda v: v.call(_RANGE, key=v.key, count_only=True),
    "compare": lambda v: v.txn(compare=[{"key": v.key, "target": "MOD", "mod_revision": 1}]),
    "put": lambda v: v.call("etcdserverpb.KV/Put", key=v.key, ignore_value=True),
    "changes": lambda v: v.call("phalanx.v1.InspectService/ListChanges", path=v.key),
    "usage": lambda v: v.call("phalanx.v1.InspectService/GetUsage", prefix=b"scratch/"),
    "leases": lambda v: v.call("etcdserverpb.Lease/LeaseTimeToLive", ID=7, keys=True),
    "tree": lambda v: v.page("tree"),
    "search": lambda v: v.page("search"),
}


class Record:
    """The members' records of reads."""

    def __init__(self, team):
        self.clients = [team.connect("root", node) for node in team.nodes]
        self.since_ms = 0

    def mark(self):
        """Later reads have a later time than all earlier ones."""
        self.since_ms = time.time_ns() // 1_000_000 + 1
        wait_until(lambda: time.time_ns() // 1_000_000 >= self.since_ms, 5, "the next millisecond")

    def new_reads(self, user):
        return [read for client in self.clients
                for read in client.call("phalanx.v1.ClusterService/GetAccess", cluster.GetAccessRequest(),
                                        cluster.GetAccessResponse).reads
                if read.user == user.encode() and read.at_ms >= self.since_ms]

    def expect_read(self, user, keys, *told):
        reads = self.new_reads(user)
        for key in keys:
            expect(any(read.address == "127.0.0.1" and (key.startswith(read.key) if read.prefix else key == read.key)
                       for read in reads), *told, user, "has read", key, "but the record has", reads)

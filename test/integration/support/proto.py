"""Message classes made from proto/ when the tests run: proto.kv.PutRequest, proto.cluster...; those
of etcd's API are proto.etcd_watch.WatchRequest and the like."""

import atexit
import importlib
import os
import shutil
import subprocess
import sys
import tempfile

from support.story import ROOT, skip_script


def _make():
    folder = tempfile.mkdtemp(prefix="phalanx-proto-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    files = sorted(str(path.relative_to(ROOT / "proto")) for folder in ("phalanx/v1", "etcd")
                   for path in (ROOT / "proto" / folder).glob("*.proto"))
    subprocess.run(["protoc", f"--proto_path={ROOT / 'proto'}", f"--python_out={folder}", *files],
                   check=True)
    sys.path.insert(0, folder)


os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"  # its fork handlers can hang

# A channel without a call under way looks this often whether its connection has come about.
os.environ.setdefault("GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS", "50")

try:
    import google.protobuf  # noqa: F401
    import grpc  # noqa: F401
except ImportError as missing:
    skip_script(f"{missing} for {sys.executable}; run `scripts/setup.sh test`, and use build/python/bin/python3")

_make()
kv = importlib.import_module("phalanx.v1.kv_pb2")
cluster = importlib.import_module("phalanx.v1.cluster_pb2")
inspect = importlib.import_module("phalanx.v1.inspect_pb2")
raft = importlib.import_module("phalanx.v1.raft_pb2")
etcd_cluster = importlib.import_module("etcd.cluster_pb2")
etcd_kv = importlib.import_module("etcd.kv_pb2")
etcd_watch = importlib.import_module("etcd.watch_pb2")
etcd_lease = importlib.import_module("etcd.lease_pb2")
etcd_lock = importlib.import_module("etcd.lock_pb2")
etcd_maintenance = importlib.import_module("etcd.maintenance_pb2")
etcd_election = importlib.import_module("etcd.election_pb2")
etcd_auth = importlib.import_module("etcd.auth_pb2")

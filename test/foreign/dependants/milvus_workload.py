"""A standalone Milvus with its metadata in the store. Each step changes that metadata, and inserts and finds a vector.
At the end Milvus is killed and restarted, and so reads all of it again."""

import contextlib
import json
import os
import time
import urllib.request

from milvus import MilvusServer
from pymilvus import Collection, CollectionSchema, DataType, FieldSchema, connections
from workload import ADDRESSES, SLOWNESS, numbers, step

SCHEMA = CollectionSchema([FieldSchema("id", DataType.INT64, is_primary=True),
                           FieldSchema("vector", DataType.FLOAT_VECTOR, dim=2)])
TIMEOUT = 30 * SLOWNESS


def start():
    server.start()
    connections.connect(host="127.0.0.1", port=server.listen_port)


def sessions():
    """The leased keys, from any member that is running."""
    for address in ADDRESSES:
        request = b'{"key": "AA==", "range_end": "AA=="}'
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{address}/v3/kv/range", request) as response:
            return [item for item in json.load(response)["kvs"] if "lease" in item]
    raise AssertionError("no member responds")


def find(number):
    hits = collection.search([[number, 0]], "vector", {"metric_type": "L2"}, limit=1, consistency_level="Strong",
                             timeout=TIMEOUT)
    assert list(hits[0].ids) == [number], hits


server = MilvusServer()
server.set_base_dir(os.getcwd())
server.config.extra_configs.update({
    "etcd.endpoints": ",".join(ADDRESSES), "etcd.use.embed": "false",
    "common.session.ttl": 30 * min(SLOWNESS, 2)})
start()
collection = Collection("vectors", SCHEMA)
collection.create_index("vector", {"index_type": "FLAT", "metric_type": "L2"})
collection.load()
stored = []
for count in numbers():
    assert server.server_proc.poll() is None, "Milvus has exited"
    with step():
        collection.create_partition(f"p{count}", timeout=TIMEOUT)
        collection.insert([[count], [[count, 0]]], timeout=TIMEOUT)
        stored.append(count)
        find(count)
    time.sleep(1)

collection.flush()
connections.remove_connection("default")
server.server_proc.kill()
server.stop()
while sessions():  # the new Milvus would call the old one's components, and fail
    time.sleep(1)
start()
collection = Collection("vectors")
collection.load()
assert {partition.name for partition in collection.partitions} >= {f"p{count}" for count in stored}
for count in stored:
    find(count)

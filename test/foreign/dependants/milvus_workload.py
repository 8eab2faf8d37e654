"""A standalone Milvus with its metadata in the store. Each step changes that metadata, and inserts and finds a vector.
At the end Milvus restarts, and so reads all of it again."""

import os
import time

from milvus import MilvusServer
from pymilvus import Collection, CollectionSchema, DataType, FieldSchema, connections
from workload import ADDRESSES, SLOWNESS, numbers, step

SCHEMA = CollectionSchema([FieldSchema("id", DataType.INT64, is_primary=True),
                           FieldSchema("vector", DataType.FLOAT_VECTOR, dim=2)])
TIMEOUT = 30 * SLOWNESS


def start():
    server.start()
    connections.connect(host="127.0.0.1", port=server.listen_port)


def find(number):
    hits = collection.search([[number, 0]], "vector", {"metric_type": "L2"}, limit=1, consistency_level="Strong",
                             timeout=TIMEOUT)
    assert list(hits[0].ids) == [number], hits


server = MilvusServer()
server.set_base_dir(os.getcwd())
server.config.extra_configs.update({
    "etcd.endpoints": ",".join(ADDRESSES), "etcd.use.embed": "false", "common.gracefulStopTimeout": 5,
    "common.session.ttl": 30 * min(SLOWNESS, 2)})  # the restart waits until the old session has expired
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
collection.release()  # or the shutdown waits for another node to take it
connections.remove_connection("default")
server.server_proc.terminate()
server.server_proc.wait()
server.stop()
start()
collection = Collection("vectors")
collection.load()
assert {partition.name for partition in collection.partitions} >= {f"p{count}" for count in stored}
for count in stored:
    find(count)

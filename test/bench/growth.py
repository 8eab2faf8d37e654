"""How the figures of a cluster grow with its keys, and with their values: three nodes of ours."""

import statistics
import time

import clusters
from cluster_use import restart_ms
from rivals import TIMINGS, Door, follower_of, settle, total
from table import Table

SIZE = 3
PUT_SECONDS = 60  # long enough for some flushes
GET_SECONDS = 10
RESTARTS = 3
LEVEL_SECONDS = 1800
IN_FLIGHT_BYTES = 16 * 2 ** 20
VALUES_BYTES = 10 ** 9  # of all keys together, where the size of the values changes
KEYS_MAX = 100000


class OwnDoor(Door):
    """By phalanx.v1."""

    api = "phalanx"


def door_of(cluster):
    return OwnDoor(cluster, cluster.wait_for_leader())


def has_all(server, keys):
    try:
        return server.status()["kv_size"] == keys
    except OSError:
        return False  # it does not listen yet


def join_seconds(cluster, keys):
    """A new node in a follower's place, until it has all keys."""
    follower = follower_of(cluster).member
    follower.kill()
    follower.wipe()
    begun = time.monotonic()
    follower.start()
    while not has_all(follower.server, keys):
        if time.monotonic() > begun + LEVEL_SECONDS:
            raise RuntimeError(f"{follower.name} does not get all keys")
        time.sleep(0.1)
    return time.monotonic() - begun


def in_flight(count, value_bytes):
    """Fewer large values: no more than the node's memory for requests holds."""
    return max(4, min(count, IN_FLIGHT_BYTES // value_bytes))


def measure_size(programs, keys, value_bytes):
    """Titles and figures."""
    print(f"bench: {SIZE} nodes with {keys} keys of {value_bytes} bytes", flush=True)
    options = {"connections": 4, "keys": keys, "value-bytes": value_bytes}
    with clusters.phalanx(programs, SIZE, TIMINGS) as cluster:
        fill = programs.load(door_of(cluster), "fill", in_flight(1024, value_bytes), **options)
        settle(cluster)
        memory_mb = total(cluster, "memory_mb") / SIZE
        puts = programs.load(door_of(cluster), "put", in_flight(256, value_bytes),
                             seconds=PUT_SECONDS, **options)
        settle(cluster)
        gets = programs.load(door_of(cluster), "get", in_flight(256, value_bytes),
                             seconds=GET_SECONDS, **options)
        restarts = [restart_ms(programs, cluster) for _ in range(RESTARTS)]
        return {
            "puts a second, of ascending keys": fill["ops_per_second"],
            "puts a second, of random keys": puts["ops_per_second"],
            "their 99th percentile, ms": puts["p99_us"] / 1000,
            "processor time a put, all nodes, us": puts["server_cpu_us_per_op"],
            "gets a second": gets["ops_per_second"],
            "memory of a node beyond mapped files, MB": memory_mb,
            "disk of a node, MB": cluster.members[0].disk_mb(),
            "a follower killed and started: first get, ms": statistics.median(restarts),
            "a new node in its place: until it has all keys, s": join_seconds(cluster, keys),
        }


def show(programs, results, points):
    columns = []
    for keys, value_bytes in points:
        columns.append(measure_size(programs, keys, value_bytes))
        results.add("growth", keys=keys, value_bytes=value_bytes, **columns[-1])
    table = Table("", *(f"{keys} of {value_bytes} bytes" for keys, value_bytes in points))
    for title in columns[0]:
        table.add(title, *(f"{column[title]:.0f}" for column in columns))
    table.print()


def measure_keys(programs, results, sizes):
    show(programs, results, [(keys, 100) for keys in sizes])


def measure_values(programs, results, sizes):
    show(programs, results, [(min(KEYS_MAX, VALUES_BYTES // size), size) for size in sizes])

"""Three nodes: the same requests as unary calls and through KVService.Pipeline, by turns."""

import itertools
import pathlib
import random
import sys
import threading
import time
from statistics import median

import clusters
import grpc
from growth import door_of
from rivals import TIMINGS, rest
from table import Table, amount

sys.path.append(str(pathlib.Path(__file__).parents[1] / "integration"))

from support.proto import kv

BATCH = 64
IN_FLIGHT = 256
MESSAGES = 2000  # built in advance, so that Python is not the bottleneck


def messages_of(op, keys):
    chance, ids = random.Random(1), itertools.count(1)

    def request():
        key = b"key-%012d" % chance.randrange(keys)
        message = kv.PutRequest(key=key, value=bytes(256)) if op == "put" else kv.GetRequest(key=key)
        return kv.PipelinedRequest(id=next(ids), method=f"/phalanx.v1.KVService/{op.title()}",
                                   message=message.SerializeToString())

    return [kv.PipelineRequest(requests=[request() for _ in range(BATCH)]).SerializeToString()
            for _ in range(MESSAGES)]


def run_pipeline(door, messages, seconds):
    window = threading.Semaphore(IN_FLIGHT // BATCH)
    began, before_us, count = time.monotonic(), door.cpu_us(), 0

    def send():
        for message in itertools.cycle(messages):
            if not window.acquire(timeout=60) or time.monotonic() > began + seconds:
                return
            yield message

    with grpc.insecure_channel(door.address) as channel:
        call = channel.stream_stream("/phalanx.v1.KVService/Pipeline",
                                     response_deserializer=kv.PipelineResponse.FromString)
        for message in call(send(), timeout=seconds + 60):
            for response in message.responses:
                if response.code:
                    raise RuntimeError(f"a pipelined request failed: {response.detail}")
                count += 1
                if count % BATCH == 0:
                    window.release()
    return {"ops_per_second": count / (time.monotonic() - began),
            "server_cpu_us_per_op": (door.cpu_us() - before_us) / count}


def measure(programs, results, rounds, seconds, keys):
    table = Table("request", "unary (requests/s)", "Pipeline", "unary, CPU time of all nodes (µs)", "Pipeline")
    with clusters.phalanx(programs, 3, TIMINGS) as cluster:
        door = door_of(cluster)
        programs.load(door, "fill", IN_FLIGHT, connections=4, keys=keys)
        for op in ("put", "get"):
            messages, unary, pipelined = messages_of(op, keys), [], []
            for _ in range(rounds):
                rest(cluster)
                unary.append(programs.load(door, op, IN_FLIGHT, connections=4, keys=keys, seconds=seconds))
                rest(cluster)
                pipelined.append(run_pipeline(door, messages, seconds))
            results.add("pipeline", op=op, unary=unary, pipelined=pipelined)
            table.add(op, *(amount(median(line[figure] for line in lines))
                            for figure in ("ops_per_second", "server_cpu_us_per_op") for lines in (unary, pipelined)))
    table.print()

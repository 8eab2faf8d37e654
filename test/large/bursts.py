#!/usr/bin/env python3
"""Ordinary bursts of etcd's Go client and of JSON clients, each on fresh nodes in memory cgroups.

Every request is served, no node is killed, a bystander keeps its lease, and a new client's put does not wait for the
burst. Run it by `make noisy`. NOISY_ONLY is a regular expression that selects cases such as "slow_lists_512"."""
import dataclasses
import functools
import json
import os
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))
os.environ.setdefault("PHALANX_ROUNDS", "1")  # no time limit

from confinement import confine
from support import bulk, expect, main, test
from support.bystander import Bystander
from support.go import etcd_burst
from support.story import allow_files, patient
from support.tls import Authority

MB = 1_000_000
FIRST_PUT_S_MAX = 3
REFUSALS = {"etcdserver: too many requests", "429 Too Many Requests"}

# Megabytes of memory, gRPC threads, and the way in.
SMALL, MEDIUM, LARGE = (128, 1, "direct"), (512, 2, "direct"), (8192, 8, "direct")
SMALL_FOLLOWER, FOLLOWER, TLS = (128, 1, "follower"), (512, 1, "follower"), (512, 1, "tls")
SIZES = (SMALL, MEDIUM, LARGE)


@dataclasses.dataclass(frozen=True)
class Burst:
    name: str
    flags: str
    places: tuple
    stored_mb: int = 0
    fits_from_mb: int = 0  # with less memory, its requests cannot all wait, and some may be refused


BURSTS = (
    Burst("large_puts", f"-requests=200 -bytes={MB}", (*SIZES, TLS, FOLLOWER, (8192, 8, "follower"))),
    Burst("small_puts", "-requests=30000 -connections=16 -bytes=100", (LARGE,)),
    Burst("many_puts", "-requests=2000 -bytes=300000", (*SIZES, TLS), fits_from_mb=1024),
    Burst("spread_puts", "-requests=2000 -connections=100 -bytes=300000", (SMALL, MEDIUM), fits_from_mb=1024),
    Burst("crowd_of_puts", "-requests=400 -connections=400 -bytes=300000 -mbit=20", ((512, 1, "direct"),)),
    Burst("slow_puts", f"-requests=60 -connections=60 -bytes={MB} -mbit=1", (*SIZES, TLS)),
    Burst("slow_puts_after_small", f"-requests=60 -connections=60 -bytes={MB} -mbit=1 -warm", (SMALL, MEDIUM),
          fits_from_mb=512),
    Burst("one_slow_writer", f"-requests=30 -bytes={MB} -mbit=20", (SMALL, (2048, 8, "direct"))),
    Burst("slow_lists", f"-op=list -requests=8 -connections=8 -bytes={50 * MB} -mbit=100", (MEDIUM, TLS, FOLLOWER), 50),
    Burst("deletes", f"-op=delete -requests=200 -bytes={MB}", (*SIZES, SMALL_FOLLOWER), 200),
    Burst("slow_deletes", f"-op=delete -requests=200 -connections=4 -bytes={MB} -mbit=40",
          (SMALL, SMALL_FOLLOWER), 200),
    Burst("swaps", f"-op=swap -requests=200 -bytes={MB}", (SMALL, FOLLOWER), 200, fits_from_mb=512),
    Burst("json_puts", "-json -requests=10000 -clients=2000 -bytes=100", (MEDIUM, LARGE)),
    Burst("json_slow_puts", f"-json -requests=60 -bytes={MB} -mbit=2", (MEDIUM,)),
    Burst("json_slow_lists", f"-json -op=list -requests=8 -bytes={20 * MB} -mbit=50", (MEDIUM,), 20),
    Burst("json_deletes", f"-json -op=delete -requests=200 -bytes={MB}", (SMALL,), 200),
)


def first_put_s(node):
    client, began = node.client(), time.monotonic()
    bulk.call(client, "Put", key=b"newcomer")
    client.close()
    return time.monotonic() - began


def run(story, burst, memory_mb, threads, way):
    allow_files(16384)
    certificate = Authority(story.directory, "ca").issue("node", "IP:127.0.0.1") if way == "tls" else None
    command = [etcd_burst(), f"-ca={certificate.ca if certificate else ''}"]
    place = confine(story, 3 if way == "follower" else 1, memory_mb, certificate=certificate, GRPC_THREADS=threads)
    node = place.node("follower" if way == "follower" else "leader")

    def send(flags):
        return json.loads(subprocess.check_output([*command, f"-endpoint={node.address}", *flags.split()]))

    send(f"-requests={burst.stored_mb} -clients=4 -bytes={MB}")
    bystander = Bystander(node.address, place.ttl_s, place.credentials)
    story.at_end(bystander.end)
    with place.watched(), ThreadPoolExecutor() as pool:
        sending, slowest_s = pool.submit(send, burst.flags), 0
        while wait([sending], timeout=0.5).not_done:
            slowest_s = max(slowest_s, first_put_s(node))
        outcomes = sending.result()["outcomes"]
        story.say(f"{outcomes} in {sending.result()['seconds']:.1f} s, {place.peak_mb:.0f} MB; "
                  f"a new client waited {slowest_s:.1f} s")
    problems = bystander.finish()
    expect(not problems, *problems)
    expect(set(outcomes) - (REFUSALS if memory_mb < burst.fits_from_mb else set()) == {"ok"}, outcomes)
    expect(slowest_s < patient(FIRST_PUT_S_MAX), "a new client waited for the burst")
    if not burst.stored_mb:
        stored = bulk.call(node.client(), "Range", key=b"burst/", range_end=b"burst0", count_only=True).count
        expect(stored == outcomes["ok"], stored, "puts were applied")


def add_cases():
    for burst in BURSTS:
        for memory_mb, threads, way in burst.places:
            case = functools.partial(run, burst=burst, memory_mb=memory_mb, threads=threads, way=way)
            case.__name__ = f"{burst.name}_{memory_mb}_{way}"
            if re.search(os.environ.get("NOISY_ONLY", ""), case.__name__):
                test(case)


if __name__ == "__main__":
    add_cases()
    main()

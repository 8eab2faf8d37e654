#!/usr/bin/env python3
"""Every heavy operation through every way in, at leader and follower, in cgroups of 128 MB to 8 GB.

Run it by `make noisy`. NOISY_ONLY is a regular expression that selects cases such as
"http list follower". It needs the right to create cgroups, and 8 GB of disk space."""
import contextlib
import http.client
import itertools
import json
import os
import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))
os.environ.setdefault("PHALANX_ROUNDS", "1")  # no time limit

from confinement import confine
from support import bulk, expect, main, noise, test
from support.client import CallFailed
from support.story import allow_files

KEYS = 250_000
ROLES = ("leader", "follower")

# An idle Pipeline sends without admission, and 96 messages of 1 MiB cannot all wait in 128 MB.
MAY_BE_REFUSED = {(128, "pipeline", "put"): {"refused etcdserver: too many requests, not applied"}}


def each_way(*roles):
    """The roles alternate, so two calls with opposite orders cover all pairs."""
    pairs = [(way, load) for load, (_, ways) in noise.LOADS.items() for way in ways]
    return [(*pair, role) for pair, role in zip(pairs, itertools.cycle(roles))]


def cross(story, memory_mb, cases, **settings):
    allow_files(4096)
    place = confine(story, 3, memory_mb, **settings)
    cases = [case for case in cases if re.search(os.environ.get("NOISY_ONLY", ""), " ".join(case))]
    expect(cases, "NOISY_ONLY selects nothing")
    if any(load in ("list", "compare") for _, load, _ in cases):
        noise.fill(place.leader.client(), KEYS)
    story.random.shuffle(cases)
    failed = []
    for _, (way, load, role) in itertools.product(range(story.rounds(1)), cases):
        try:
            outcomes = place.expect_undisturbed((way, load), (role, story.random.choice(ROLES)))
            allowed = MAY_BE_REFUSED.get((memory_mb, way, load), set())
            expect(set(outcomes) - allowed == {"ok"}, "neighbors were refused")
        except (AssertionError, CallFailed) as failure:
            failed.append(f"{way} {load} {role}")
            story.say(f"FAILED {failed[-1]}: {failure}")
        expect(all(node.is_running() for node in place.nodes), "a node was killed")
        place.compact()
    expect(not failed, failed)


@test
def an_http_list_of_650_000_keys_fits_128_megabytes(story):
    keys = 650_000
    place = confine(story, 1, 128)
    noise.fill(place.leader.client(), keys)
    with place.watched(), contextlib.closing(http.client.HTTPConnection(place.leader.address)) as connection:
        connection.request("POST", "/v3/kv/range", json.dumps({"key": "ay8=", "range_end": "azA="}))
        response = connection.getresponse()
        text = response.read()
    story.say(f"{len(text) / bulk.MIB:.0f} MiB of JSON, {place.peak_mb:.0f} MB")
    expect(response.status == http.HTTPStatus.OK and text.count(b'"key"') == keys, text[:200])


@test
def in_128_megabytes(story):
    cross(story, 128, each_way("leader", "follower"))


@test
def in_512_megabytes(story):
    cross(story, 512, each_way("follower", "leader"))


@test
def in_8_gigabytes_with_eight_threads(story):
    cases = [("+".join(ways), load, role) for load, (_, ways) in noise.LOADS.items() for role in ROLES]
    cross(story, 8192, cases, GRPC_THREADS=8)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Every heavy operation through every way in, at leader and follower, in 128 and 512 MB cgroups.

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

from cgroup import Cgroup
from support import bulk, expect, main, noise, test
from support.client import CallFailed
from support.neighborhood import Neighborhood
from support.story import allow_files

KEYS = 250_000
ROLES = ("leader", "follower")


def confine(story, size, memory_mb):
    groups = [Cgroup(str(number), memory_mb * bulk.MIB) for number in range(size)]
    for group in groups:
        story.at_end(group.remove)
    return Neighborhood(story, size, memory_mb, groups), groups


def cross(story, memory_mb):
    allow_files(4096)
    place, groups = confine(story, 3, memory_mb)
    cases = [(way, load, role) for load, (_, ways) in noise.LOADS.items()
             for way, role in itertools.product(ways, ROLES)
             if re.search(os.environ.get("NOISY_ONLY", ""), f"{way} {load} {role}")]
    expect(cases, "NOISY_ONLY selects nothing")
    if any(load in ("list", "compare") for _, load, _ in cases):
        noise.fill(place.leader.client(), KEYS)
    story.random.shuffle(cases)
    failed = []
    for _, (way, load, role) in itertools.product(range(story.rounds(1)), cases):
        try:
            outcomes = place.expect_undisturbed((way, load), (role, story.random.choice(ROLES)))
            expect(load != "put" or set(outcomes) == {"ok"}, "bulk writers were refused")
        except (AssertionError, CallFailed) as failure:
            failed.append(f"{way} {load} {role}")
            story.say(f"FAILED {failed[-1]}: {failure}")
        expect(not any(group.oom_kills() for group in groups), "a node was killed")
        place.compact()
    expect(not failed, failed)


@test
def an_http_list_of_650_000_keys_fits_128_megabytes(story):
    keys = 650_000
    place, _ = confine(story, 1, 128)
    noise.fill(place.leader.client(), keys)
    with place.watched(), contextlib.closing(http.client.HTTPConnection(place.leader.address)) as connection:
        connection.request("POST", "/v3/kv/range", json.dumps({"key": "ay8=", "range_end": "azA="}))
        response = connection.getresponse()
        text = response.read()
    story.say(f"{len(text) / bulk.MIB:.0f} MiB of JSON, {place.peak_mb:.0f} MB")
    expect(response.status == http.HTTPStatus.OK and text.count(b'"key"') == keys, text[:200])


@test
def in_128_megabytes(story):
    cross(story, 128)


@test
def in_512_megabytes(story):
    cross(story, 512)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Stress every API method on a cluster whose rights and members keep changing.

Random requests go over gRPC, Pipeline and HTTP, with sizes at each limit, and are cancelled at
random moments. The test fails if a node exits or if a key reaches a caller without the right to it.
PHALANX_SERVER names the server; use a build with ASan and UBSan. The seed fixes the scenario and
each client's random choices, but not the timing between threads."""

import argparse
import pathlib
import signal
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

import support.proto  # noqa: F401 - configures gRPC before its first import
from support import expect
from support.story import patient, run

# isort: split
from nodes import Cluster
from oracle import Oracle
from scenario import Scenario
from traffic import Traffic
from transports import TRANSPORTS

STEP_S = 2


def gaps(traffic, oracle):
    """What a run has to cover before its result means something."""
    return ([f"{method.path} over {transport}" for method, transport in traffic.missing()]
            + [f"a permitted read of a secret over {transport}" for transport in TRANSPORTS
               if not oracle.sightings[transport]])


def play(story, scenario, traffic, seconds):
    """At least one whole round, and on a slow machine until nothing is left uncovered."""
    began = time.monotonic()
    is_first_round = True
    while True:
        for step in scenario.round():
            elapsed = time.monotonic() - began
            if not is_first_round and elapsed > seconds:
                missing = gaps(traffic, scenario.oracle)
                if not missing:
                    return
                expect(elapsed < seconds + patient(60), "not covered:", missing)
            story.say(f"{elapsed:.0f} s: {step.__name__}")
            step()
            scenario.write(STEP_S)
        is_first_round = False


def stress(story, options):
    oracle = Oracle()
    cluster = Cluster(story, oracle)
    cluster.start()
    scenario = Scenario(cluster, oracle, story.random)
    scenario.create_users()
    traffic = Traffic(cluster, oracle, options.seed, options.rate)
    traffic.start()
    try:
        play(story, scenario, traffic, options.seconds)
    finally:
        traffic.stop()
    for node in cluster.voters:
        cluster.stop(node, is_graceful=True)
    story.say(f"{len(cluster.methods)} methods, {oracle.calls.total()} calls; successful:",
              dict(oracle.successes), "permitted reads of secrets:", dict(oracle.sightings))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=60, help="duration (default: 60)")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rate", type=float, default=0,
                        help="calls per second, about, to limit the CPU use (default: no limit)")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))

    def api_stress(story):
        stress(story, options)

    result = run(api_stress, options.seed)
    print(f"{result}\nreplay: {sys.argv[0]} --seconds {options.seconds:g} --seed {options.seed} "
          f"--rate {options.rate:g}")
    sys.exit(0 if result.startswith("ok") else 1)


if __name__ == "__main__":
    main()

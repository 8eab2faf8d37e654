#!/usr/bin/env python3
"""Bootstraps many clusters under CPU load, while the CLI already waits to put a key on each node.

PHALANX_ROUNDS is their number. They alternate between PEERS and gossip, and their nodes start in a
random order, with random pauses."""

import random
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from support import expect, main, test
from support.cluster import Port
from support.server import DIE_WITH_THE_TEST
from support.story import CLI

AT_ONCE = 4
PUT_S_MAX = 30  # several election timeouts, and half of the put's own limit


def free_udp_port():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def make_nodes(story, number, ports):
    names = [f"n{i}" for i in range(len(ports))]
    addresses = [f"127.0.0.1:{port.number}" for port in ports]
    if number % 2 == 0:
        finding = [{"PEERS": ",".join(map("=".join, zip(names, addresses, strict=True)))}] * len(ports)
    else:
        udp = [free_udp_port() for _ in ports]
        finding = [{"BOOTSTRAP_EXPECT": len(ports), "BIND_ADDR": "127.0.0.1", "BIND_PORT": port,
                    "SEEDS": ",".join(f"127.0.0.1:{seed}" for seed in udp)} for port in udp]
    return [story.server(story.directory / f"{number}-{name}", NODE_ID=name, GRPC_ADDR=address,
                         CLUSTER=f"round-{number}", **settings)
            for name, address, settings in zip(names, addresses, finding, strict=True)]


def bootstrap(seed, number, ports, nodes):
    """Returns how long the slowest put took after the last start."""
    chance = random.Random(seed)
    puts = [subprocess.Popen([CLI, "put", "key", "value", "-timeout", "60s", "-addr",
                              node.settings["GRPC_ADDR"]], stdout=subprocess.DEVNULL)
            for node in nodes]
    for node in chance.sample(nodes, len(nodes)):
        time.sleep(chance.choice([0, 0, 0.05, 1]) * chance.random())
        node.launch()
    began = time.monotonic()
    statuses = [put.wait() for put in puts]
    took = time.monotonic() - began
    expect(not any(statuses) and took < PUT_S_MAX, f"round {number}: {statuses} after {took:.1f} s",
           *(node.log() for node in nodes))
    for node, port in zip(nodes, ports, strict=True):
        node.end()
        port.end()
        subprocess.run(["rm", "-rf", node.data_dir], check=True)
    return took


@test
def no_put_is_left_waiting(story):
    burner = subprocess.Popen([*DIE_WITH_THE_TEST, "sh", "-c", "while :; do :; done"])
    story.at_end(burner.kill)
    times = []
    with ThreadPoolExecutor(AT_ONCE) as pool:
        for first in range(0, story.rounds(200), AT_ONCE):
            numbers = range(first, first + AT_ONCE)
            ports = [[Port() for _ in range(3 if number % 4 < 2 else 5)] for number in numbers]
            nodes = [make_nodes(story, *round_) for round_ in zip(numbers, ports, strict=True)]
            times += pool.map(bootstrap, [story.random.random() for _ in numbers], numbers, ports, nodes)
    times.sort()
    story.say(f"{len(times)} bootstraps: median {times[len(times) // 2]:.1f} s, slowest {times[-1]:.1f} s")


if __name__ == "__main__":
    main()

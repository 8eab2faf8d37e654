#!/usr/bin/env python3
"""The arm64 programs, under qemu, as a cluster and on this machine's data. run.sh starts this."""

import os
import pathlib
import subprocess

from support import expect, main, test
from support.contents import call, contents, expect_equal
from support.story import CLI, SERVER, wait_until

ARM64 = pathlib.Path(os.environ["ARM64_PROGRAMS"])
SERVERS = {"native": SERVER, "arm64": str(ARM64 / "phalanx-server")}
CLIS = {"native": CLI, "arm64": str(ARM64 / "phalanx")}
DIRECTIONS = (("native", "arm64"), ("arm64", "native"))


def run(architecture, *arguments):
    done = subprocess.run([CLIS[architecture], *map(str, arguments)], capture_output=True, check=False)
    expect(done.returncode == 0, done)


def start(story, architecture, data_dir=None):
    server = story.server(data_dir)
    server.program = SERVERS[architecture]
    return server.start(seconds=60)


def fill(server, tag):
    """Bytes above 127 sort differently where `char` is unsigned, if anything compares them as such."""
    for number in range(256):
        server.put(bytes([number]) + tag, bytes(range(number)) * 40)
    client = server.client()
    lease = call(client, "Lease/LeaseGrant TTL:3600").ID
    call(client, f'KV/Put key:"leased-{tag.decode()}" value:"v" lease:{lease}')
    call(client, 'KV/DeleteRange key:"a" range_end:"f"')
    call(client, f'Auth/RoleAdd name:"role-{tag.decode()}"')
    revision = call(client, 'KV/Range key:"a"').header.revision
    call(client, f"KV/Compact revision:{revision - 4}")


def survive_a_failover(story, architectures):
    cluster = story.cluster(3, TICK_MS=200)
    for node, architecture in zip(cluster, architectures, strict=True):
        node.program = SERVERS[architecture]
    leader = cluster.start().leader()
    fill(leader, b"first")
    leader.kill()
    survivor = cluster.others(leader)[0]
    survivor.put("after", "the failover")
    leader.start(seconds=60)
    expect(leader.get("after").value == b"the failover")
    wait_until(lambda: len({node.status().state_hash for node in cluster}) == 1, 60, "equal states")


@test
def three_arm64_nodes_survive_a_failover(story):
    survive_a_failover(story, ["arm64"] * 3)


@test
def a_cluster_of_both_architectures_survives_a_failover(story):
    survive_a_failover(story, ["arm64", "native", "arm64"])


@test
def each_opens_the_directory_of_the_other(story):
    for writer, reader in DIRECTIONS:
        server = start(story, writer)
        fill(server, b"flushed")
        expect(server.terminate() == 0, server.log())
        fill(server.start(seconds=60), b"logged")
        wanted = contents(server.client())
        server.kill()
        expect_equal(contents(start(story, reader, server.data_dir).client()), wanted, reader)


@test
def each_restores_the_snapshot_of_the_other(story):
    for writer, reader in DIRECTIONS:
        server = start(story, writer)
        fill(server, b"saved")
        snapshot, restored = story.directory / f"{writer}.snap", story.directory / f"on-{reader}"
        run(writer, "snapshot", "save", snapshot, "-addr", server.address, "-timeout", "60s")
        run(reader, "snapshot", "restore", snapshot, "-data-dir", restored, "-no-bump")
        found = contents(start(story, reader, restored).client())
        expect_equal(found, contents(server.client()), reader)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The CLI puts little load on a cluster, when it is idle and when it reconnects. test/large has a whole fleet."""
import contextlib
import re
import socket
import time

from support import expect, main, test
from support.background import Background
from support.balancer import Balancer
from support.keyed import OLD
from support.shell import Shell
from support.story import wait_until

JOB = "--", "sh", "-c", "echo running; sleep 1000"
REPORT = ".phalanx-mirrors/c/host"


def silent_server(story):
    """The kernel accepts its connections."""
    listener = socket.create_server(("127.0.0.1", 0))
    story.at_end(listener.close)
    return listener, f"127.0.0.1:{listener.getsockname()[1]}"


def calls_besides_renewals(server):
    metrics = server.http("/metrics")[1]
    found = re.findall(r'^grpc_server_started_total\{.*"(?:Range|Watch|Txn)".*\} (\d+)', metrics, re.M)
    return sum(map(int, found))


@test
def silent_addresses_leave_time_for_the_next(story):
    server = story.server().start()
    server.put("k", "before")
    addresses = [silent_server(story)[1] for _ in range(5)]
    put = Background(story, ",".join([*addresses, server.address]), "put", "k", "after")
    expect(put.wait(60) == 0, put.output())


@test
def requests_outlast_a_silent_failover_and_probes_do_not(story):
    server = story.server().start()
    server.put("k", "v")
    server.pause()
    probes = [Background(story, server.address, name) for name in ("health", "status", "ok-to-stop")]
    requests = [Background(story, server.address, *words) for words in (("put", "k", "v"), ("get", "k"))]
    expect(all(probe.wait(60) != 0 for probe in probes))
    time.sleep(1)
    server.resume()
    expect(all(request.wait(60) == 0 for request in requests), [request.output() for request in requests])


@test
def redials_back_off(story):
    listener, address = silent_server(story)
    listener.settimeout(0.1)
    mirror = Background(story, address, "mirror", "c/", "out")
    dialed_at = []
    while not dialed_at or time.monotonic() < dialed_at[0] + 20:
        expect(mirror.poll() is None, mirror.output())
        with contextlib.suppress(TimeoutError):
            listener.accept()[0].close()
            dialed_at.append(time.monotonic())
    expect(1 <= sum(at > dialed_at[0] + 12 for at in dialed_at) <= 9, [at - dialed_at[0] for at in dialed_at])


@test
def a_lost_quorum_causes_few_new_connections(story):
    cluster = story.cluster(3).start()
    survivor = cluster.leader()
    balancer = Balancer(story, survivor.address)
    Background(story, balancer.address, "register", "web", "a", "-ttl", "3s", "-timeout", "1s", *JOB)
    wait_until(lambda: Shell(survivor.address)("get", "web")[1] == b"a", 30, "the registration")
    before = len(balancer.sockets) // 2
    for node in cluster.others(survivor):
        node.kill()
    time.sleep(20)
    expect(len(balancer.sockets) // 2 - before <= 10, len(balancer.sockets) // 2 - before)


@test
def idle_commands_only_renew_and_still_repair(story):
    server = story.server().start()
    sh, out = Shell(server.address), story.directory / "out"
    sh.ok("put", "c/a", "right", "-timeout", "60s")
    Background(story, sh.address, "mirror", "c/", out, "-report", "-hostname", "host")
    Background(story, sh.address, "register", "web", "a", "-check", "test ! -e ill", *JOB)

    def exist(*keys):
        return all(sh("get", key)[0] == 0 for key in keys)

    def is_idle():
        before = calls_besides_renewals(server)
        time.sleep(7)
        return calls_besides_renewals(server) == before > 0

    wait_until(lambda: exist("web", REPORT), 30, "both keys")
    wait_until(is_idle, 10, "7 s without a read or a new watch")
    for key in "web", REPORT:
        sh.ok("delete", key)
    wait_until(lambda: exist("web", REPORT), 5, "that both keys are written again")
    (out / "a").write_text("wrong")
    (story.directory / "ill").touch()
    wait_until(lambda: (out / "a").read_text() == "right" and not exist("web"), 6, "the repair and the failed check")


@test
def only_nodes_ask_to_skip_the_queue_of_handshakes(story):
    def first_bytes(start):
        listener, address = silent_server(story)
        listener.settimeout(60)
        start(address)
        with listener.accept()[0] as connection:
            return connection.recv(16384)

    of_node = first_bytes(lambda address: story.server(CLUSTER_KEY=OLD, NODE_ID="a", PEERS=f"b={address}").launch())
    of_cli = first_bytes(lambda address: Background(story, address, "get", "k", PHALANX_CLUSTER_KEY=OLD))
    expect(b"\2h2\14phalanx-peer" in of_node and b"\2h2" in of_cli and b"phalanx-peer" not in of_cli, of_node, of_cli)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""What probes, systemd and alerts learn about a cluster whose members come and go."""

import contextlib
import re
import socket
import time
from concurrent.futures import ThreadPoolExecutor

from support import bulk, expect, main, test
from support.as_etcd import Node, request
from support.client import CallFailed, insist
from support.preload import preloading
from support.story import patient, wait_until
from support.watch import Follower


@test
def a_restarted_node_is_ready_once_it_can_vote(story):
    cluster = story.cluster(3, TICK_MS=100, ELECTION=20).start()
    node = cluster.others(cluster.leader())[0]

    def restart():
        expect(node.terminate() == 0)
        node.launch().wait_for_log("msg=serving")

    restart()
    wait_until(lambda: node.http("/ready")[0] == 200, 30, "/ready")
    expect(node.status().uptime_ms >= 2000, "ready within the election timeout")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        node.settings["NOTIFY_SOCKET"] = str(story.directory / "notify")
        manager.bind(node.settings["NOTIFY_SOCKET"])
        manager.settimeout(patient(30))
        restart()
        expect(b"READY=1" in manager.recv(4096).split())
    expect(node.status().uptime_ms >= 2000, "READY=1 within the election timeout")


def expect_ready_only_with_the_data(story, leave, come_back):
    """The log is short in entries and long in bytes. The link carries about 5 MB/s."""
    cluster = story.cluster(3, TICK_MS=100, ELECTION=15).start()
    node = cluster.others(cluster.leader())[0]
    leave(cluster, node)
    client = cluster.others(node)[0].client()
    for _ in range(40):
        insist(lambda: client.put("large", b"." * 500_000))
    filled = client.current_status().applied_index
    come_back(cluster, node)

    def applied_when_ready(port, path):
        wait_until(lambda: request(port, path)[0] == 200, 60, path)
        return node.status().applied_index
    with ThreadPoolExecutor() as pool:
        applied = list(pool.map(applied_when_ready, (node.debug_port, node.port.number), ("/ready", "/readyz")))
    expect(min(applied) >= filled, "/ready and /readyz pass at", applied, "of", filled)


@test
def a_restarted_node_is_ready_once_it_has_what_it_missed(story):
    def come_back(cluster, node):
        cluster.slow(200, [node])
        wait_until(node.launch().is_serving, 30, "that it serves")
    expect_ready_only_with_the_data(story, lambda _, node: expect(node.terminate() == 0), come_back)


@test
def a_node_that_was_cut_off_is_ready_once_it_has_what_it_missed(story):
    def leave(cluster, node):
        cluster.isolate(node)
        wait_until(lambda: node.http("/ready")[0] == 503, 30, "that it misses the leader")
        time.sleep(1.6)  # an election timeout: a shorter time without a leader counts as an election

    def come_back(cluster, node):
        cluster.heal()
        cluster.slow(200, [node])
    expect_ready_only_with_the_data(story, leave, come_back)


@test
def a_follower_without_appends_turns_unready_and_ends_its_watches(story):
    cluster = story.cluster(3, TICK_MS=100, ELECTION=15).start()
    leader = cluster.leader()
    node, other = cluster.others(leader)
    expect(story.cli("leader", "off", "-addr", leader.address, "-timeout", "60s").status == 0)
    watch, resuming = bulk.watch(story, node), Follower([node, node, other])
    story.at_end(resuming.end)
    node.wait_for_status(lambda status: status.watchers == 2, 30, "both watchers")
    cluster.links.drop_large_packets([leader.name, other.name], [node.name])
    leader.put("large", "." * 50_000)
    wait_until(lambda: resuming.seen, 30, "that the watch resumes on another node")
    try:
        expect(False, watch.next())
    except CallFailed as failed:
        expect(failed.code.name == "UNAVAILABLE" and "lags" in failed.detail, failed)
    expect(node.http("/ready")[0] == 503 and request(node.port.number, "/readyz")[0] == 503)
    expect(request(node.port.number, "/livez")[0] == 200)
    cluster.heal()
    wait_until(lambda: node.http("/ready")[0] == 200, 60, "that it is ready again")
    expect(bulk.watch(story, node, "large", "", start_revision=1).next().events)


@test
def the_first_node_of_a_cluster_does_not_block_systemctl(story):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(story.directory / "notify"))
        manager.settimeout(patient(30))
        story.cluster(3, NOTIFY_SOCKET=story.directory / "notify")["a"].launch()
        expect(b"READY=1" in manager.recv(4096).split())


@test
def metrics_and_probes_show_lost_members(story):
    cluster = story.cluster(3).start()
    leader = cluster.leader()
    port = leader.port.number

    def samples(name):
        text = leader.http("/metrics")[1]
        return {peer: int(value) for peer, value in
                re.findall(rf'^etcd_network_peer_{name}_total{{\w+="(\w+)"}} (\d+)', text, re.M)}

    leader.put("a", "x" * 100000)
    wait_until(lambda: sum(sent > 100000 for sent in samples("sent_bytes").values()) == 2, 20,
               "that the bytes to both peers are counted")
    expect(re.findall(r"(?m)^etcd_network_active_peers{.*} (\d)", leader.http("/metrics")[1]) == ["1", "1"])
    expect(0 < leader.metric("os_fd_used") < leader.metric("os_fd_limit"))
    expect(all(samples("received_bytes").values()))
    request(port, "/v3/auth/user/add", {"name": "root", "options": {"no_password": True}})
    request(port, "/v3/auth/user/grant", {"user": "root", "role": "root"})
    expect(request(port, "/v3/auth/enable", {})[0] == 200)
    before = samples("sent_failures")
    for node in cluster.others(leader):
        member = re.search(r'server_id="(\w+)"', node.http("/metrics")[1])[1]
        node.kill()
        wait_until(lambda member=member: samples("sent_failures")[member] > before[member], 20,
                   "failures to the member that is down")
    wait_until(lambda: request(port, "/readyz")[0] == 503, 30, "that the lost quorum shows")
    expect(request(port, "/livez")[0] == 200)


@test
def phalanx_etcd_logs_what_tools_wait_for(story):
    node = Node(story)
    node.server.wait_for_log("ready to serve client requests")
    node.put("key", "value")


SLOW_FLUSHES = """
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int fd) {
    char link[32], path[4096] = "";
    sprintf(link, "/proc/self/fd/%d", fd);
    readlink(link, path, sizeof path - 1);
    while (strstr(path, "/state/") && access(getenv("STALL_FILE"), F_OK) == 0) usleep(20000);
    return syscall(SYS_fdatasync, fd);
}
"""


@test
def a_single_node_keeps_its_watches_during_a_slow_flush(story):
    stall = story.directory / "stall"
    node = story.server(TICK_MS=100, ELECTION=10, MEMORY_MB=128, STALL_FILE=stall,
                        **preloading(story, SLOW_FLUSHES)).start()
    watch, client = bulk.watch(story, node), node.client()
    stall.touch()
    with contextlib.suppress(CallFailed):
        for number in range(500):
            client.put(f"large/{number}", b"." * 500_000)  # the last one times out after five election timeouts
    status = node.status()
    expect(status.applied_index < status.commit_index, "the flush has not stalled the node")
    expect(node.http("/ready")[0] == 200, node.http("/ready"))
    stall.unlink()
    node.put("k/1", "1")
    expect(watch.next().events)


if __name__ == "__main__":
    main()

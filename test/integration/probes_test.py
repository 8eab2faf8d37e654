#!/usr/bin/env python3
"""Probes tell the truth while a cluster waits, restarts without a quorum, or fills its quota."""

import json
import re
import time

from support import expect, main, test
from support.as_etcd import request
from support.client import CallFailed
from support.cluster import STEADY
from support.server import with_fault
from support.story import wait_until

STALL_S = 10  # a status older than this fails /health


@test
def a_node_that_waited_for_its_peers_is_healthy(story):
    cluster = story.cluster(3)
    first = cluster["a"].launch()
    first.wait_for_log("msg=serving")
    wait_until(lambda: first.http("/ready-or-new")[0] == 200, 20, "that it is new")
    time.sleep(STALL_S + 2)
    expect(first.http("/health")[0] == 200)
    for node in cluster.others(first):
        node.launch()
    cluster.wait_until_all_follow()
    wait_until(lambda: first.http("/ready")[0] == 200, 20, "that it is ready")
    expect(first.http("/health")[0] == 200, first.http("/health"))
    expect(first.status().uptime_ms > STALL_S * 1000, "the uptime began again")


@test
def a_member_without_a_quorum_is_never_new(story):
    cluster = story.cluster(3).start()
    cluster["a"].put("key", "value")
    for node in cluster:
        node.kill()
    node = cluster["a"]
    port = node.debug_port
    node.settings["DEBUG_ADDR"] = f"127.0.0.1:{port}"
    # Slow syncs stretch the time between the opening of the port and the first status.
    node.launch(under=with_fault("fdatasync,fsync", "delay_exit=100000"))
    codes = []

    def has_served():
        try:
            codes.append(request(port, "/ready-or-new")[0])
        except OSError:
            return False
        return node.is_serving()
    wait_until(has_served, 60, "that it serves")
    expect(set(codes) == {503}, codes)


def alarms(node):
    response = request(node.port.number, "/v3/maintenance/alarm", {"action": "GET"})[1]
    return [alarm["alarm"] for alarm in json.loads(response).get("alarms", [])]


def findings(node):
    return [finding["name"] for finding in json.loads(node.http("/debug/status")[1])["findings"]]


def fill_until(node, is_done):
    client = node.client()
    for number in range(2000):
        try:
            client.put(f"key-{number}", "x" * 100000)
        except CallFailed:
            time.sleep(0.05)
        if is_done():
            return
    expect(False, "the quota was not reached")


@test
def an_exceeded_quota_is_the_alarm_nospace(story):
    cluster = story.cluster(3, STATE_MAX_MB=4, STATE_FLUSH_MS=50, **STEADY).start()
    leader = cluster.leader()
    fill_until(leader, lambda: request(leader.port.number, "/health")[0] == 503)
    for node in cluster:
        port = node.port.number
        wait_until(lambda node=node: "NOSPACE" in alarms(node), 20, "the alarm")
        wait_until(lambda port=port: "ALARM NOSPACE" in request(port, "/health")[1], 20, "/health")
        expect(request(port, "/health?exclude=NOSPACE&serializable=true")[0] == 200)
        expect(request(port, "/livez")[0] == 200 and node.http("/health")[0] == 200)
    leader.wait_for_log("storage quota is exceeded")
    expect(not re.search("disk is nearly full", leader.log()), leader.log())
    expect(story.cli("delete", "-prefix", "key-", "-addr", leader.address).status == 0)
    wait_until(lambda: not any(map(alarms, cluster)), 60, "the end of the alarm")
    leader.put("again", "value")


@test
def one_full_follower_does_not_fail_the_others(story):
    cluster = story.cluster(3, STATE_FLUSH_MS=50, **STEADY)
    small = cluster["c"]
    small.settings["STATE_MAX_MB"] = 2
    cluster.start()
    fill_until(cluster["a"], lambda: request(small.port.number, "/health")[0] == 503)
    wait_until(lambda: "PhalanxDiskFull" in findings(cluster["a"]), 20, "the finding")
    wait_until(lambda: cluster.leader() is not small, 60, "that it follows, even if it won the first election")
    cluster["a"].put("still", "served")
    for node in cluster.others(small):
        wait_until(lambda node=node: request(node.port.number, "/health")[0] == 200 and
                   not alarms(node), 20, "that the others are healthy")


if __name__ == "__main__":
    main()

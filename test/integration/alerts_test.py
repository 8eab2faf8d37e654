#!/usr/bin/env python3
"""promtool evaluates deploy/alerts.yaml: dead nodes raise alerts, and each cluster is judged alone."""

import json
import re
import subprocess

from support import expect, main, test
from support.story import ROOT, require

RULES = ROOT / "deploy/alerts.yaml"
LEADS = {"up": "1x20", "phalanx_raft_has_leader": "1x20", "phalanx_raft_is_leader": "1x20"}
FOLLOWS = {**LEADS, "phalanx_raft_is_leader": "0x20"}
DIES = {"up": "1x5 0x15", "phalanx_raft_has_leader": "1x5 stale"}
VANISHES = {**DIES, "up": "1x5 stale"}


def node(cluster, values, instance="a"):
    """The series of a target. A key of `values` is a metric's name, and may have labels after a comma."""
    for key, samples in values.items():
        name, comma, labels = key.partition(",")
        yield {"series": f'{name}{{{cluster},instance="{instance}"{comma}{labels}}}', "values": samples}


def expect_alerts(story, nodes, cluster, *names):
    """After 15 minutes, these alerts of this cluster are pending or firing, and no others."""
    wanted = [{"labels": f'{{alertname="Phalanx{name}",{cluster}}}', "value": 1} for name in names]
    path = story.directory / "test.json"
    path.write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m", "input_series": [series for one in nodes for series in one],
        "promql_expr_test": [{"expr": "group by (alertname, job, namespace, cluster) (ALERTS)",
                              "eval_time": "15m", "exp_samples": wanted}]}]}))
    done = subprocess.run([require("promtool"), "test", "rules", path], capture_output=True, text=True, check=False)
    expect(done.returncode == 0, done.stdout, done.stderr)


@test
def dead_nodes_and_clusters_raise_alerts(story):
    ours, other, usual = 'job="kv"', 'job="locks"', 'job="phalanx"'
    expect_alerts(story, [node(ours, LEADS), node('job="web"', {"up": "0x20"})], "")
    expect_alerts(story, [node(ours, LEADS), node(ours, DIES, "b")], ours, "NodeDown")
    expect_alerts(story, [node(ours, LEADS), node(ours, VANISHES, "b")], "")
    expect_alerts(story, [node(other, LEADS), node(ours, DIES)], ours, "NodeDown", "ClusterDown")
    expect_alerts(story, [node(other, LEADS), node(ours, VANISHES)], ours, "ClusterDown")
    expect_alerts(story, [node(other, LEADS), node(usual, {"up": "0x20"})], usual, "NodeDown", "ClusterDown")
    expect_alerts(story, [], "", "ClusterDown")


@test
def another_cluster_neither_hides_nor_causes_an_alert(story):
    healthy = {**LEADS, 'phalanx_build_info,version="1"': "1x20", 'phalanx_raft_peer_connected,peer="b"': "1x20"}
    alone = {**FOLLOWS, "phalanx_raft_has_leader": "0x20", 'phalanx_build_info,version="2"': "1x20",
             'phalanx_raft_peer_connected,peer="b"': "0x20", "phalanx_raft_voters": "3x20",
             "phalanx_raft_voters_in_reach": "1x20", "phalanx_raft_failures_left": "0x20"}
    for label in ("job", 'job="kv",namespace', 'job="kv",cluster'):
        ours, other = f'{label}="ours"', f'{label}="other"'
        expect_alerts(story, [node(other, healthy), node(ours, alone)], ours, "NoLeader")
        expect_alerts(story, [node(other, healthy), node(ours, {**alone, **LEADS})], ours, "VoterAway", "NoFailureLeft")


@test
def shortages_raise_alerts_but_normal_use_does_not(story):
    free, reclaimable = "phalanx_disk_free_bytes", "phalanx_disk_reclaimable_bytes"
    for values, *names in (
            ({"phalanx_cpu_throttled_period_seconds_total": "0+50x20"}, "CpuStarved"),
            ({"phalanx_cpu_steal_seconds_total": "0+25x20"}, "CpuStarved"),
            ({"phalanx_cpu_throttled_period_seconds_total": "0+20x20", "phalanx_cpu_steal_seconds_total": "0+9x20"},),
            ({"phalanx_disk_copy_missing_bytes": "9x20"}, "NoRepairSpace"),
            ({"phalanx_snapshot_lacks_space": "1x20"}, "SnapshotNoSpace"),
            ({'phalanx_raft_peer_detour,peer="b"': "1x20"}, "LinkBroken"),
            ({'phalanx_raft_peer_detour,peer="b"': "0x20"},),
            ({free: "900-10x20", reclaimable: "0+10x20"},),
            ({free: "900-10x20", reclaimable: "0+5x20"}, "DiskFills")):
        expect_alerts(story, [node('job="kv"', {**LEADS, **values})], 'job="kv"', *names)


@test
def different_data_raises_an_alert(story):
    for values, *names in (
            ({"phalanx_state_diverged": "1x20", "phalanx_state_disputed": "0x20"}, "MemberDiverged"),
            ({"phalanx_state_diverged": "0x20", "phalanx_state_disputed": "1x20"}, "ClusterDiverged"),
            ({"phalanx_state_diverged": "0x20", "phalanx_state_disputed": "0x20"},)):
        expect_alerts(story, [node('job="kv"', {**LEADS, **values})], 'job="kv"', *names)


@test
def thresholds_follow_lifetimes_and_sizes(story):
    used, quota = "etcd_mvcc_db_total_size_in_use_in_bytes", "etcd_server_quota_backend_bytes"
    full = {used: "95x20", quota: "100x20", "phalanx_ready": "1x20"}
    end, near = (f"phalanx_certificates_{word}_timestamp_seconds" for word in ("end", "near_end"))
    client_end, client_near = (name.replace("phalanx", "phalanx_client") for name in (end, near))
    hour, week, month = (f"{hours * 3600}x20" for hours in (1, 7 * 24, 29 * 24))
    calls, timeouts = (f'phalanx_grpc_server_handled_total,code="{code}"' for code in ("OK", "DEADLINE_EXCEEDED"))
    for values, *names in (
            ({**full, "phalanx_store_expendable_bytes": "90x20"},),
            ({**full, "phalanx_store_expendable_bytes": "10x20"}, "Quota"),
            ({end: hour, near: "0x20", client_end: week, client_near: "0x20"},),
            ({end: hour, near: month, client_end: week, client_near: week}, "Certificates", "ClientCertificates"),
            ({end: hour, near: hour}, "Certificates", "CertificatesEnd"),
            ({calls: "0+3000000x20", timeouts: "0+300x20"},),
            ({calls: "0+3000x20", timeouts: "0+300x20"}, "RefusedRequests")):
        expect_alerts(story, [node('job="kv"', {**LEADS, **values})], 'job="kv"', *names)


@test
def a_member_that_keeps_restarting_raises_an_alert(story):
    flapping = 'phalanx_member_flapping,member="a"'
    for values, *names in (
            ({flapping: "0x5 1x9 stale"}, "MemberFlapping"),  # it is down at the last scrape
            ({flapping: "1x5 0x15"},)):
        expect_alerts(story, [node('job="kv"', {**LEADS, **values})], 'job="kv"', *names)


@test
def every_aggregation_and_join_keeps_the_cluster(_story):
    uses = re.findall(r"\b(?:on|sum|min|max|avg|count|group)(?: by)? ?\([^)]*", RULES.read_text())
    expect(uses and all("(job, namespace, cluster" in use for use in uses), uses)


if __name__ == "__main__":
    main()

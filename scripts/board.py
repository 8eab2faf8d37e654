#!/usr/bin/env python3
"""Prints deploy/grafana.json, a board for Grafana. `make board` writes it.

The limits that its panels show are those of the alerts and of the nodes' own judgement."""
import json
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parent.parent
LIMITS = {name: int(value) for name, value in re.findall(
    r"(?m)^#define LIMIT_(\w+) (\d+)$", (ROOT / "src/findings/limits.h").read_text())}

SOURCE = {"type": "prometheus", "uid": "${source}"}
ONE = '{job=~"$job"}'  # each metric of the nodes that are chosen
WIDTH = 24


def chosen(expression):
    """The expression for the chosen nodes alone."""
    return re.sub(r"\b((?:phalanx|process)_\w+)(\{)?", lambda metric: metric[1] + (
        '{job=~"$job",' if metric[2] else ONE), expression)


def by_region(expression):
    return f"sum by (region) (({expression}) * on(instance, job) group_left(region) phalanx_node_info)"


def quantile(part, name, by=""):
    return f"histogram_quantile({part}, sum by (le, instance{by}) (rate({name}_bucket[$__rate_interval])))"


def mean(name):
    return f"rate({name}_sum[$__rate_interval]) / rate({name}_count[$__rate_interval])"


def rate(name):
    return f"rate({name}[$__rate_interval])"


def steps(limit, is_least):
    """Green, and red from the limit on, or below it."""
    if limit is None:
        return [{"color": "green", "value": None}]
    colors = ("red", "green") if is_least else ("green", "red")
    return [{"color": colors[0], "value": None}, {"color": colors[1], "value": limit}]


def targets(queries):
    return [{"datasource": SOURCE, "refId": chr(ord("A") + i), "expr": chosen(expression),
             "legendFormat": legend} for i, (legend, expression) in enumerate(queries.items())]


def chart(title, unit, queries, about="", limit=None, is_least=False, width=8):
    """Lines over time. With a limit, what is beyond it lies in red."""
    return {
        "type": "timeseries", "title": title, "description": about, "datasource": SOURCE,
        "size": (width, 8), "targets": targets(queries),
        "fieldConfig": {"overrides": [], "defaults": {
            "unit": unit, "min": 0,
            "thresholds": {"mode": "absolute", "steps": steps(limit, is_least)},
            "custom": {"lineWidth": 1, "fillOpacity": 5, "showPoints": "never", "spanNulls": False,
                       "thresholdsStyle": {"mode": "off" if limit is None else "line"}}}},
        "options": {"legend": {"displayMode": "list", "placement": "bottom"},
                    "tooltip": {"mode": "multi", "sort": "desc"}},
    }


def figure(title, unit, expression, about="", limit=None, is_least=False, words=None, width=4):
    """One number, with a colour if it has a limit."""
    mappings = [{"type": "value", "options": {
        value: {"text": text} for value, text in (words or {}).items()}}]
    return {
        "type": "stat", "title": title, "description": about, "datasource": SOURCE,
        "size": (width, 4), "targets": targets({"": expression}),
        "fieldConfig": {"overrides": [], "defaults": {
            "unit": unit, "mappings": mappings if words else [],
            "thresholds": {"mode": "absolute", "steps": steps(limit, is_least)}}},
        "options": {"colorMode": "none" if limit is None else "value", "graphMode": "none",
                    "reduceOptions": {"calcs": ["lastNotNull"], "values": False}},
    }


def states(title, expression, legend, words, about="", width=12):
    """A bar for each node, which changes its colour with the value; `words`: {value: (text, colour)}."""
    return {
        "type": "state-timeline", "title": title, "description": about, "datasource": SOURCE,
        "size": (width, 8), "targets": targets({legend: expression}),
        "fieldConfig": {"overrides": [], "defaults": {
            "custom": {"fillOpacity": 70, "lineWidth": 0},
            "mappings": [{"type": "value", "options": {
                value: {"text": text, "color": color} for value, (text, color) in words.items()}}]}},
        "options": {"showValue": "never", "mergeValues": True,
                    "legend": {"displayMode": "list", "placement": "bottom"}},
    }


LEADS = " and on(instance, job) phalanx_raft_is_leader == 1"
SYNC = "phalanx_log_sync_duration_seconds"
COMMIT = "phalanx_commit_duration_seconds"

ROWS = {
    "Overview": [
        figure("Leader", "none", "max(phalanx_raft_has_leader)", "Without a leader, writes are unavailable.",
               limit=1, is_least=True, words={"0": "none", "1": "known"}),
        figure("Failure tolerance", "none", f"max(phalanx_raft_failures_left{LEADS})",
               "Further voter failures that the quorum tolerates.", limit=1, is_least=True),
        figure("Alerts", "none",
               'count(ALERTS{alertname=~"Phalanx.+", alertstate="firing"}) or vector(0)',
               "Of deploy/alerts.yaml; docs/reference/runbook.md says what each means.", limit=1),
        figure("Writes", "wps", f"sum({rate('phalanx_raft_proposals_committed_total')})"),
        figure("Reads", "rps", f"sum({rate('phalanx_reads_total')})"),
        figure("Keys", "short", "max(phalanx_store_keys)"),
        states("Role", "phalanx_raft_is_leader", "{{instance}}",
               {"0": ("follower", "transparent"), "1": ("leader", "green")}),
        states("Readiness", "phalanx_ready", "{{instance}}",
               {"0": ("not ready", "red"), "1": ("ready", "green")}),
    ],
    "Latency": [
        chart("Commit latency", "s", {
            "p50": quantile(0.5, COMMIT) + " > 0",
            "p99": quantile(0.99, COMMIT) + " > 0",
            "network RTT": f"phalanx_write_distance_seconds{LEADS}",
        }, "From proposal to commit on the leader, beside the network RTT to the members that a "
           "write needs."),
        chart("Commit latency beyond network RTT", "ms", {
            "{{instance}}": f"1000 * ({mean(COMMIT)} - {LIMITS['COMMIT_TRIPS']} * "
                            "phalanx_write_distance_seconds)",
        }, "PhalanxSlowCommits", limit=LIMITS["COMMIT_MS"]),
        chart("Request latency, p99", "s", {
            "{{method}}": "histogram_quantile(0.99, sum by (le, method) "
                          "(rate(phalanx_grpc_server_handling_seconds_bucket[$__rate_interval]))) > 0",
        }, "From the arrival of a call to its response, on all nodes."),
    ],
    "Disks": [
        chart("Log fsync latency, mean", "ms", {"{{instance}}": f"1000 * {mean(SYNC)}"},
              "PhalanxSlowDisk", limit=LIMITS["SYNC_MS"]),
        chart("Log fsync latency, p99", "s", {"{{instance}}": quantile(0.99, SYNC)}),
        chart("State flush latency, p99", "s", {
            "{{instance}}": quantile(0.99, "phalanx_state_flush_duration_seconds")}),
        chart("Free space", "bytes", {"{{instance}}": "phalanx_disk_free_bytes"}, "PhalanxDiskFills"),
        chart("State and log", "bytes", {"{{instance}}, state": "phalanx_store_size_bytes",
                                         "{{instance}}, log": "phalanx_log_size_bytes"}),
        chart("Corrupt records", "none", {"{{instance}}": "phalanx_store_damaged_records"},
              "Accumulated across restarts. PhalanxDamage fires on an increase."),
    ],
    "Members": [
        chart("Replication lag, in entries", "none", {"{{peer}}": f"phalanx_raft_peer_lag_entries{LEADS}"},
              "As the leader sees it. PhalanxFollowerBehind", width=6),
        chart("Peer RTT", "s", {"{{instance}} to {{peer}}": "phalanx_raft_peer_rtt_seconds"},
              width=6),
        chart("Leader changes in half an hour", "none", {
            "{{instance}}": "increase(phalanx_raft_leader_changes_total[30m])",
        }, "PhalanxElections", limit=LIMITS["LEADER_CHANGES"], width=6),
        chart("Clock skew from Prometheus", "s", {
            "{{instance}}": "abs(phalanx_clock_seconds - timestamp(phalanx_clock_seconds))",
        }, "PhalanxClocks", limit=LIMITS["CLOCK_S"], width=6),
        states("Connections", "phalanx_raft_peer_connected + phalanx_raft_peer_detour", "{{instance}} to {{peer}}",
               {"0": ("broken", "red"), "1": ("connected", "green"), "2": ("detour", "orange")},
               "PhalanxVoterAway, PhalanxLinkBroken"),
        chart("Memory", "bytes", {"{{instance}}": "process_resident_memory_bytes"}, width=6),
        chart("CPU", "none", {"{{instance}}": rate("process_cpu_seconds_total")},
              "In cores.", width=6),
        chart("CPU throttling", "percent", {
            "{{instance}}": f"100 * {rate('phalanx_cpu_throttled_period_seconds_total')}",
        }, "Share of the scheduler's periods. PhalanxCpuStarved", limit=LIMITS["THROTTLED_PERCENT"], width=12),
        chart("CPU steal time", "percent", {"{{instance}}": f"100 * {rate('phalanx_cpu_steal_seconds_total')}"},
              "Mean of all CPUs. PhalanxCpuStarved", limit=LIMITS["STEAL_PERCENT"], width=12),
    ],
    "Reads by region": [
        chart("Reads", "rps", {"{{region}}": by_region(rate("phalanx_reads_total"))}),
        chart("Served locally", "rps", {
            "{{region}}": by_region(rate("phalanx_reads_local_total"))}, "Under a read lease."),
        chart("Writes waiting for a read lease holder", "percent", {
            "{{peer}}": f"100 * {rate('phalanx_raft_peer_late_seconds_total')}",
        }, "Share of the time. PhalanxLateReader", limit=LIMITS["LATE_PERCENT"]),
    ],
    "Clients": [
        chart("Calls", "reqps", {
            "{{method}}": f"sum by (method) ({rate('phalanx_grpc_server_handled_total')})"}),
        chart("Calls that failed", "reqps", {
            "{{code}}": 'sum by (code) (rate(phalanx_grpc_server_handled_total{code!="OK"}'
                        "[$__rate_interval])) or vector(0)",
        }, "PhalanxRefusedRequests is about RESOURCE_EXHAUSTED.", limit=LIMITS["REFUSED_PER_S"]),
        chart("Connections refused", "none", {
            "{{instance}}": "increase(phalanx_connections_refused_total[10m])",
        }, "Within ten minutes. PhalanxConnectionsRefused", limit=1),
        chart("Watchers", "none", {"{{instance}}": "phalanx_watchers",
                                   "{{instance}}, behind": "phalanx_watchers_behind"}),
        chart("Events sent to watchers", "cps", {"{{instance}}": rate("phalanx_watch_events_total")}),
        chart("Sessions", "percent", {"of the limit": "max(100 * phalanx_store_sessions / "
                                                               "phalanx_sessions_max)"},
              "PhalanxManySessions", limit=LIMITS["SESSIONS_PERCENT"]),
    ],
    "Store": [
        chart("Keys", "short", {"keys": "max(phalanx_store_keys)",
                                "versions": "max(phalanx_store_versions)"}),
        chart("Bytes of keys and values", "bytes", {"bytes": "max(phalanx_store_key_value_bytes)"}),
        chart("Leases", "short", {"leases": "max(phalanx_store_leases)"}),
    ],
}


def place(rows):
    """Panels from left to right, each row of the board below the one before."""
    panels, y = [], 0
    for title, members in rows.items():
        panels.append({"type": "row", "title": title, "collapsed": False, "panels": [],
                       "gridPos": {"x": 0, "y": y, "w": WIDTH, "h": 1}})
        x, y, height = 0, y + 1, 0
        for panel in members:
            width, tall = panel.pop("size")
            if x + width > WIDTH:
                x, y = 0, y + height
            panel["gridPos"] = {"x": x, "y": y, "w": width, "h": tall}
            x, height = x + width, tall
            panels.append(panel)
        y += height
    return [{"id": number, **panel} for number, panel in enumerate(panels, 1)]


BOARD = {
    "uid": "phalanx", "title": "Phalanx", "tags": ["phalanx"], "schemaVersion": 39, "version": 1,
    "editable": True, "refresh": "10s", "time": {"from": "now-1h", "to": "now"}, "timezone": "",
    "annotations": {"list": [{
        "name": "New leaders", "datasource": SOURCE, "enable": True, "iconColor": "purple",
        "expr": chosen("changes(phalanx_raft_is_leader[1m]) > 0 and phalanx_raft_is_leader == 1"),
        "titleFormat": "{{instance}} leads"}]},
    "templating": {"list": [
        {"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
        {"name": "job", "label": "Cluster", "type": "query", "datasource": SOURCE, "refresh": 2,
         "query": {"query": "label_values(phalanx_build_info, job)", "refId": "job"},
         "includeAll": True, "multi": True, "allValue": ".+", "current": {"text": "All", "value": "$__all"}},
    ]},
    "panels": place(ROWS),
}

if __name__ == "__main__":
    print(json.dumps(BOARD, indent=1, ensure_ascii=False))

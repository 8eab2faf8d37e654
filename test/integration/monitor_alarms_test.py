#!/usr/bin/env python3
"""Real processes confirm rows of the table in monitor_clusters_test.c, and what the operator reads."""

import json
import os
import pty
import subprocess
import time

from support import bulk, expect, keyed, main, network, test
from support.cluster import STEADY
from support.divergence import problems
from support.issuer import Issuer
from support.monitor import Monitor
from support.name_server import NameServer, Outage, resolving_with
from support.overwrites import flushed_status
from support.s3 import Bucket
from support.story import CLI, SANITIZERS, SERVER, wait_until

DAY_S = 24 * 60 * 60
FLAPPING = "PhalanxMemberFlapping"


def findings(node):
    return {one["name"]: one for one in json.loads(node.http("/debug/status")[1])["findings"]}


def dates(lifetime_days, days_left):
    return [time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days * DAY_S))
            for days in (days_left - lifetime_days, days_left)]


@test
def a_new_client_certificate_of_a_week_stops_nothing(story):
    monitor = Monitor(story)
    node = keyed.launch(story.server(CLUSTER_KEY=keyed.OLD, **monitor.settings))
    keyed.wait_until_ready(node)
    files = json.loads(story.cli("cert", "shop", "-ttl", "7d", "-dir", story.directory, "-o", "json",
                                 PHALANX_CLUSTER_KEY=keyed.OLD).out)
    done = story.cli("put", "k", "v", "-addr", node.address, "-tls-ca", files["ca"], "-tls-cert", files["cert"],
                     "-tls-key", files["key"], "-tls-name", "phalanx.internal", "-timeout", "60s")
    expect(done.status == 0, done)
    wait_until(lambda: node.metric("phalanx_client_certificates_end_timestamp_seconds"), 60, "that it is in use")
    expect("PhalanxClientCertificates" not in keyed.ask(story, node, keyed.OLD, "doctor", "-o", "json").out)
    monitor.wait_until_up()
    monitor.wait_until_up()


@test
def each_certificate_of_a_node_is_judged_by_its_own_lifetime(story):
    """The node's own certificate always expires first, but is new."""
    for ca_days_left, wanted in (31, {}), (29, {"PhalanxCertificates": "a certificate of node-1 expires in 29 days"}):
        issuer = Issuer(story.directory, f"ca-{ca_days_left}", dates=dates(3650, ca_days_left + 0.1))
        own = issuer.issue("node", dates=dates(0.5, 0.4))
        node = keyed.launch(story.server(TLS_CERT=own.cert, TLS_KEY=own.key, TLS_CA=issuer.ca))
        wait_until(lambda node=node: node.metric("phalanx_certificates_end_timestamp_seconds"), 60, "a report")
        found = {name: one["text"] for name, one in findings(node).items() if "Certificate" in name}
        expect(found == wanted and ("expires soon" in node.log()) == bool(wanted), found, node.log())


@test
def history_that_fills_the_quota_stops_nothing_but_live_data_does(story):
    monitor = Monitor(story)
    node = story.server(**monitor.settings, STATE_MAX_MB=8, STATE_FLUSH_MS=50).start()
    client = node.client()

    def overwrite_until_compacted():
        for number in range(4):
            bulk.call(client, "Put", key=b"key/%d" % number, value=bytes(100_000))
        status = flushed_status(node)
        return status.compact_revision > 0 and status.state_used_bytes > 0.85 * status.quota_bytes
    wait_until(overwrite_until_compacted, 120, "that history fills the quota")
    node.wait_for_report()
    expect("PhalanxQuota" not in findings(node), findings(node))
    monitor.wait_until_up()
    for number in range(68):
        bulk.call(client, "Put", key=b"key/%d" % number, value=bytes(100_000))
    wait_until(lambda: "PhalanxQuota" in findings(node), 60, "the alert")
    monitor.wait_until_down()


@test
def a_voter_that_keeps_crashing_is_named_and_can_be_ignored(story):
    monitor = Monitor(story)
    cluster = story.cluster(3, **monitor.settings, **STEADY).start()
    leader = cluster.leader()
    crashing = cluster.others(leader)[0]
    for _ in range(5):
        expect(not problems(story, crashing, FLAPPING))
        crashing.kill()
        crashing.start()
    [problem] = wait_until(lambda: problems(story, leader, FLAPPING), 60, "the alert")
    expect(problem["text"] == f"{crashing.name} crashed 5 times within an hour", problem)
    monitor.wait_until_down()
    expect(f'phalanx_member_flapping{{member="{crashing.name}"}} 1' in leader.http("/metrics")[1])
    expect(findings(leader)[FLAPPING]["advice"] == problem["action"])
    expect(f"\n  alert: {FLAPPING}\n" in story.cli("doctor", "-addr", leader.address).out)
    expect(f"[{FLAPPING}]" in story.cli("status", "-addr", leader.address).out)

    for node in cluster:
        expect(node.terminate() == 0)
        node.settings["MONITOR_IGNORE"] = f"PhalanxSlowDisk, {FLAPPING}"
    cluster.start()
    wait_until(lambda: FLAPPING in findings(cluster.leader()), 60, "that the alert outlasts the restart")
    monitor.wait_until_up()
    monitor.wait_until_up()
    out = story.cli("doctor", "-addr", leader.address).out
    expect(f"note: the heartbeat monitor does not alert you of PhalanxSlowDisk,{FLAPPING}\n" in out, out)


@test
def a_single_node_counts_its_crashes_but_tolerates_as_many_restarts(story):
    node = story.server().start()
    for _ in range(6):
        expect(node.terminate() == 0)
        node.start()
    node.wait_for_report()
    expect(FLAPPING not in findings(node))
    (node.data_dir / "restarts").write_text("something else")
    for _ in range(6):
        node.kill()
        node.start()
    found = wait_until(lambda: findings(node).get(FLAPPING), 60, "the alert")
    expect("crashed 5 times" in found["text"], found)


@test
def an_unknown_alert_in_the_ignored_ones_refuses_the_start(story):
    for names in ("PhalanxSlowDisks", "PhalanxQuota,SlowDisk", "PhalanxQuota;PhalanxBackup", "Phalanx"):
        done = subprocess.run([SERVER], env=story.server(MONITOR_IGNORE=names).environment(), capture_output=True,
                              text=True, timeout=60, check=False)
        expect(done.returncode == 2 and "MONITOR_IGNORE" in done.stderr and names in done.stderr, done)


@test
def a_check_that_the_monitor_does_not_know_is_not_reached(story):
    monitor = Monitor(story)
    monitor.refusal = "OK (not found)"
    node = story.server(**monitor.settings).start()
    [problem] = wait_until(lambda: problems(story, node, "monitor"), 60, "the problem")
    expect(problem["severity"] == "warning" and "does not know this check" in problem["text"], problem)
    expect("monitor not reached yet" in story.cli("doctor", "-addr", node.address).out)
    monitor.refusal = None
    wait_until(lambda: not problems(story, node, "monitor"), 60, "a receipt")


@test
def a_shutdown_waits_for_no_name_server(story):
    network.enter()
    dns, bucket = NameServer(story), Bucket(story)
    dns.outage = Outage.SILENT
    for name, settings in (("monitor.test", {"MONITOR_URL": "http://monitor.test/ping", "MONITOR_INTERVAL_S": 1}),
                           ("store.test", bucket.settings | {"AWS_ENDPOINT_URL_S3": "http://store.test",
                                                             "BACKUP_RESTORE": "off"})):
        node = story.server(**settings).start(under=resolving_with(story, dns, options="timeout:30"))
        wait_until(lambda name=name: any(query.endswith(name) for query in dns.queries), 60, f"the lookup of {name}")
        began = time.monotonic()
        expect(node.terminate(seconds=90) == 0)
        expect(time.monotonic() - began < 30, "it has waited for the first timeout of the lookup of", name)


@test
def alternating_network_errors_are_logged_once(story):
    network.enter()
    node = keyed.launch(story.server(NODE_ID="a", PEERS="a,b=10.0.0.2:9000"))
    for change, error in (("add", "no route to host"), ("del", "network unreachable")) * 2:
        subprocess.run(["ip", "route", change, "unreachable", "10.0.0.2"], check=True)
        keyed.wait_for_problem(node, error)
    expect(node.log().count("cannot connect to a peer") == 1, node.log())


def doctor_on_terminal(node, *flags, **environment):
    ours, its = pty.openpty()
    subprocess.run([CLI, "doctor", "-addr", node.address, *flags], stdout=its, timeout=60, check=False,
                   env=SANITIZERS | {"TERM": "xterm"} | environment)
    os.write(its, b"END")
    out = b""
    while not out.endswith(b"END"):
        out += os.read(ours, 65536)
    os.close(ours)
    os.close(its)
    return out.decode()


@test
def doctor_colors_severities_only_on_a_terminal(story):
    node = story.server(**Monitor(story).settings, MONITOR_IGNORE="PhalanxQuota").start()
    node.wait_for_report()
    expect("\x1b[36mnote\x1b[0m: the heartbeat" in doctor_on_terminal(node, NO_COLOR=""))
    for out in (doctor_on_terminal(node, NO_COLOR="1"), doctor_on_terminal(node, TERM="dumb"),
                doctor_on_terminal(node, "-o", "json"), story.cli("doctor", "-addr", node.address, TERM="xterm").out):
        expect("the heartbeat" in out and "\x1b" not in out, out)


if __name__ == "__main__":
    main()

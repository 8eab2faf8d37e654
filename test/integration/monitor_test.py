#!/usr/bin/env python3
"""MONITOR_URL: a heartbeat monitor gets requests while the cluster needs no operator."""

import json
import os
import pathlib
import re
import shlex
import subprocess
import tarfile

from support import bulk, expect, keyed, main, test
from support.cluster import STEADY
from support.monitor import PATH, TOKEN, Monitor
from support.s3 import Bucket
from support.scene import ask
from support.story import ROOT, SERVER, patient, wait_until
from support.tls import Authority

STOPPED = "requests to MONITOR_URL have stopped: "


def printed_check(story, node):
    """Runs the command that the manual prints for scripts."""
    line = re.search(r"(?m)^phalanx (.*# for scripts.*)$", (ROOT / "docs/operate.md").read_text())[1]
    return story.cli(*shlex.split(line, comments=True), PHALANX_ADDR=node.address,
                     PHALANX_CLUSTER_KEY=node.settings.get("CLUSTER_KEY", ""))


def wait_for_problem(story, node, pattern):
    def find():
        done = printed_check(story, node)
        return done.status == 1 and re.search(pattern, done.out)
    wait_until(find, 60, f"that the check fails with {pattern!r}")


def expect_alert(story, monitor, node, cause):
    wait_for_problem(story, node, f"{STOPPED}.*{cause}")
    monitor.wait_until_down()


@test
def it_notices_a_lost_machine_and_a_dead_cluster(story):
    monitor = Monitor(story)
    cluster = story.cluster(3, **monitor.settings, **STEADY).start()
    leader = cluster.leader()
    lost, follower = cluster.others(leader)
    monitor.wait_until_up()
    out = wait_until(lambda: (done := printed_check(story, follower)).status == 0 and "monitor reached" in done.out
                     and done.out, 60, "that the check passes")
    expect(STOPPED not in out, out)
    expect(set(monitor.paths) == {PATH}, monitor.paths)

    lost.kill()
    expect_alert(story, monitor, follower, f"{lost.name} is unreachable")
    expect(STOPPED[:-2] in leader.log())
    lost.start()
    monitor.wait_until_up()

    for node in (lost, leader):
        node.kill()
    expect_alert(story, monitor, follower, "no leader")
    follower.kill()
    expect(printed_check(story, follower).status == 4)


@test
def it_notices_a_follower_without_space(story):
    monitor = Monitor(story)
    cluster = story.cluster(3, **monitor.settings, **STEADY)
    full = cluster["c"]
    full.settings["STATE_MAX_MB"] = 1
    cluster.start()
    monitor.wait_until_up()
    bulk.call(cluster.leader().client(), "Put", key=b"large", value=bytes(1_200_000))
    expect_alert(story, monitor, full, "c exceeds its storage quota")
    cluster.leader(among=cluster.others(full))


@test
def it_notices_a_failing_backup_and_an_alarm(story):
    monitor, bucket = Monitor(story), Bucket(story)
    server = story.server(**monitor.settings, **bucket.settings).start()
    monitor.wait_until_up()
    bucket.refusal = lambda _: (403, "AccessDenied")
    server.put("key", "value")
    expect_alert(story, monitor, server, "the backup fails.*AccessDenied")
    bucket.refusal = lambda _: None
    monitor.wait_until_up()
    ask(server.client(), "Maintenance/Alarm action:ACTIVATE memberID:1 alarm:CORRUPT")
    expect_alert(story, monitor, server, "CORRUPT")


@test
def a_shortened_history_is_only_a_notice(story):
    monitor = Monitor(story)
    server = story.server(**monitor.settings, STATE_MAX_MB=4).start()
    client = server.client()

    def overwrite_until_compacted():
        bulk.call(client, "Put", key=b"key", value=bytes(100_000))
        return client.current_status().compact_revision > 0
    wait_until(overwrite_until_compacted, 60, "an early compaction")
    wait_until(lambda: (done := printed_check(story, server)).status == 0 and "compacted history early" in done.out,
               60, "that the check passes with a note")
    monitor.wait_until_up()
    done = story.cli("doctor", "-addr", server.address)
    expect(done.status == 1 and re.search("warning: .* compacted history early", done.out), done)


@test
def a_rolling_upgrade_and_a_key_rotation_stay_quiet(story):
    """Without PHALANX_PREVIOUS, the first round only adds the setting."""
    monitor = Monitor(story)
    nodes = keyed.Nodes(story, 3, CLUSTER_KEY=keyed.OLD)
    for node in nodes:
        node.program = os.environ.get("PHALANX_PREVIOUS", SERVER)
    for node in nodes.start():
        node.program = SERVER
    nodes.roll(only=nodes[:1], **monitor.settings)
    wait_for_problem(story, nodes[0], "n1 (has no|runs version .* ignores) MONITOR_URL")
    nodes.roll(only=nodes[1:], **monitor.settings)
    monitor.wait_until_up()
    nodes.roll(CLUSTER_KEY=f"{keyed.OLD},{keyed.NEW}")
    wait_until(lambda: all("PhalanxKeyRotation" in node.log() for node in nodes), 60, "the findings")
    monitor.wait_until_up()
    monitor.wait_until_up()
    expect(monitor.longest_silence_s() < patient(30), monitor.pings)

    nodes.roll(only=nodes[:1], MONITOR_URL=monitor.origin + "/other")
    wait_for_problem(story, nodes[0], "has another MONITOR_URL")


@test
def a_failing_monitor_is_reported_without_its_url_and_delays_nothing(story):
    monitor = Monitor(story)
    server = story.server(MONITOR_INTERVAL_S=1, LOG_LEVEL="debug").start("--monitor-url", monitor.url)
    for monitor.status in (302, 404):
        wait_for_problem(story, server, f"to MONITOR_URL failed: the response has HTTP status {monitor.status}")
    bundle = story.directory / "bundle.tar"
    texts = [story.cli("doctor", "-addr", server.address, "-bundle", bundle).out, server.log(),
             pathlib.Path(f"/proc/{server.process.pid}/cmdline").read_text()]
    with tarfile.open(bundle) as tar:
        texts += [tar.extractfile(entry).read().decode() for entry in tar]
    expect("MONITOR_URL=(set)" in "".join(texts) and "a request to MONITOR_URL failed" in server.log())
    expect(not [text for text in texts if TOKEN in text or monitor.origin in text])

    monitor.status = 200
    wait_until(lambda: printed_check(story, server).status == 0, 60, "that the check passes")
    monitor.responds.clear()
    count = len(monitor.paths)
    wait_until(lambda: len(monitor.paths) > count, 60, "a request that hangs")
    server.put("key", "value")
    server.wait_for_report()
    expect(server.terminate(seconds=10) == 0 and "Timeout" not in server.log())


@test
def it_verifies_certificates_and_uses_a_proxy(story):
    certificate = Authority(story.directory, "ca").issue("monitor", "IP:127.0.0.1")
    monitor, proxy = Monitor(story, certificate), Monitor(story)
    story.server(**monitor.settings, SSL_CERT_FILE=certificate.ca).start()
    distrusting = story.server(**monitor.settings).start()
    refused = story.server(**monitor.settings, https_proxy=proxy.origin).start()
    direct = Monitor(story)
    story.server(**direct.settings, http_proxy=proxy.origin).start()
    monitor.wait_until_up()
    proxy.wait_until_up()
    expect(set(proxy.paths) == {direct.url} and not direct.paths, proxy.paths)
    wait_for_problem(story, distrusting, "to MONITOR_URL failed: SSL peer certificate")
    wait_for_problem(story, refused, "the proxy responded with HTTP status 407")


def check_config(story, *arguments, **settings):
    done = subprocess.run([SERVER, "--check-config", *arguments], env=story.server(**settings).environment(),
                          capture_output=True, text=True, check=False)
    expect(TOKEN not in done.stdout + done.stderr, done)
    return done


@test
def the_url_can_be_in_a_file_and_mistakes_do_not_reveal_it(story):
    monitor, file = Monitor(story), story.directory / "url"
    url = monitor.url
    for mistake in (url.removeprefix("http://"), url.replace("http", "ftp"), f"{url} x", f"{url}\n{url}", f"<{url}>",
                    f"{url}\N{NO-BREAK SPACE}", f"http://127.0.0.1:port/{TOKEN}", url + "x" * 1000):
        file.write_text(mistake)
        for name, value in ("MONITOR_URL", mistake), ("MONITOR_URL_FILE", file):
            done = check_config(story, **{name: value})
            expect(done.returncode == 2 and name in done.stderr and "one http:// or https:// URL" in done.stderr, done)
    expect("No such file" in check_config(story, MONITOR_URL_FILE=url).stderr)
    expect("must be a flag" in check_config(story, "--monitor-url=", url).stderr)
    expect("did you mean MONITOR_URL?" in check_config(story, MONITOR_URI=url).stderr)
    expect("no effect without MONITOR_URL" in check_config(story, MONITOR_INTERVAL_S=5).stderr)

    file.write_text(f'\N{BOM}# The check of this cluster\r\n"{url}"\r\n')
    file.chmod(0o644)
    expect("set either" in check_config(story, MONITOR_URL=url, MONITOR_URL_FILE=file).stderr)
    expect("every user can read" in check_config(story, MONITOR_URL_FILE=file).stderr)
    expect("monitor" not in json.loads(story.server().start().http("/debug/status")[1]) and not monitor.paths)
    story.server(MONITOR_URL_FILE=file, MONITOR_INTERVAL_S=1).start()
    monitor.wait_until_up()


if __name__ == "__main__":
    main()

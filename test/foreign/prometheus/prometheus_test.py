#!/usr/bin/env python3
"""A real Prometheus on a running cluster: what the alerts and Grafana's board ask for is there, no alert
comes while all is well, and one does when a node is gone."""

import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import sys
import time
import urllib.error
import urllib.parse
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "integration"))

from support import Skip, expect, main, network, test  # noqa: E402
from support.story import ROOT, wait_until  # noqa: E402

REGIONS = {"a": "jnb", "b": "lhr", "c": "ord"}
ETCD_FOLDER = subprocess.check_output([ROOT / "test/foreign/tools.sh", "etcd"], text=True).strip()


class Prometheus:
    """Looks at the nodes once a second, and judges by deploy/alerts.yaml."""

    url = "http://127.0.0.1:9090"

    def __init__(self, story, nodes):
        if not shutil.which("prometheus"):
            raise Skip("there is no prometheus; scripts/setup.sh test installs it")
        config = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(ROOT / "deploy/alerts.yaml")],
            "scrape_configs": [{"job_name": "phalanx", "static_configs": [
                {"targets": [f"127.0.0.1:{node.debug_port}" for node in nodes]}]}],
        }
        path = story.directory / "prometheus.json"  # JSON is YAML
        path.write_text(json.dumps(config))
        with open(story.directory / "prometheus.log", "wb") as log:
            process = subprocess.Popen(
                ["prometheus", f"--config.file={path}", f"--storage.tsdb.path={story.directory}/series",
                 f"--web.listen-address={self.url.removeprefix('http://')}"], stdout=log, stderr=log)
        story.at_end(process.wait)
        story.at_end(process.kill)

    def ask(self, expression):
        """[(labels, value)]"""
        url = f"{self.url}/api/v1/query?{urllib.parse.urlencode({'query': expression})}"
        try:
            with urllib.request.urlopen(url, timeout=60) as answer:
                found = json.load(answer)["data"]["result"]
        except OSError as error:
            is_refused = isinstance(error, urllib.error.HTTPError) and error.code < 500
            expect(not is_refused, expression, error)
            return []  # it has not started yet
        return [(series["metric"], float(series["value"][1])) for series in found]

    def wait_for(self, expression):
        return wait_until(lambda: self.ask(expression), 60, f"that there is {expression}")

    def alerts(self, state):
        """The names of those that are `pending` or `firing`."""
        return {labels["alertname"] for labels, _ in self.ask(f'ALERTS{{alertstate="{state}"}}')}


def start(story):
    """A cluster with something of everything that is measured, and the Prometheus that looks at it."""
    network.enter()
    cluster = story.cluster(3)
    for node in cluster:
        node.settings["NODE_REGION"] = REGIONS[node.name]
    cluster.start()
    cluster.wait_until_all_follow()
    for node in cluster:
        expect(node.is_serving(), node.name)  # and its ports are known
    return cluster, Prometheus(story, cluster)


def use(clients):
    """Writes and reads through every node."""
    for number, client in enumerate(clients):
        client.put(f"key{number}", b"value")
        client.get(f"key{number}")


def measured(expression):
    """What an alert compares, whether or not it is out of its range. No request is refused here."""
    compared = re.sub(r" (==|!=|<=?|>=?) ", r" \1 bool ", expression)
    return compared.replace("RESOURCE_EXHAUSTED", "OK")


def alert_rules():
    import yaml
    with open(ROOT / "deploy/alerts.yaml", encoding="utf-8") as file:
        return yaml.safe_load(file)["groups"][0]["rules"]


def board_queries():
    """(title, expression), as Grafana asks for them."""
    board = json.loads((ROOT / "deploy/grafana.json").read_text())
    for panel in board["panels"]:
        for target in panel.get("targets", []):
            yield panel["title"], target["expr"].replace("$__rate_interval", "1m").replace("$job", ".+")


@test
def alerts_and_board_ask_for_what_is_there(story):
    cluster, prometheus = start(story)
    clients = [node.client() for node in cluster]
    missing = [(rule["alert"], measured(rule["expr"])) for rule in alert_rules()
               if rule["alert"] != "PhalanxClusterDown"] + list(board_queries())  # it compares nothing

    def all_are_there():
        use(clients)
        time.sleep(1)  # until Prometheus has looked again
        missing[:] = [(title, expression) for title, expression in missing
                      if not prometheus.ask(expression)]
        return not missing
    try:
        wait_until(all_are_there, 60, "that all is there")
    finally:
        for title, expression in missing:
            story.say("nothing for", title, expression)
    expect(not prometheus.alerts("firing"), prometheus.alerts("firing"))


@test
def who_is_gone_raises_an_alert(story):
    cluster, prometheus = start(story)
    prometheus.wait_for("phalanx_ready == 1")
    cluster.others(cluster.leader())[0].kill()
    wait_until(lambda: prometheus.alerts("pending") >= {"PhalanxVoterAway", "PhalanxNoFailureLeft"}, 60,
               "that Prometheus says so")
    expect("PhalanxClusterDown" not in prometheus.alerts("pending"))
    for node in cluster:
        if node.is_up():
            node.kill()
    wait_until(lambda: prometheus.alerts("pending") >= {"PhalanxClusterDown", "PhalanxNodeDown"}, 60,
               "that Prometheus misses all nodes")


def metric_types(text):
    return dict(re.findall(r"(?m)^# TYPE (\w+) (\w+)$", text))


def start_etcd(story):
    """Two members, because some metrics exist only with a peer. Returns their processes."""
    peers = {name: f"http://127.0.0.1:{name}2380" for name in "12"}
    processes = []
    for name, peer_url in peers.items():
        client_url = f"http://127.0.0.1:{name}2379"
        processes.append(subprocess.Popen(
            [f"{ETCD_FOLDER}/etcd", "--name", name, "--metrics", "extensive", "--log-level", "fatal",
             "--listen-client-urls", client_url, "--advertise-client-urls", client_url,
             "--listen-peer-urls", peer_url, "--initial-advertise-peer-urls", peer_url,
             "--initial-cluster", ",".join(map("=".join, peers.items()))], cwd=story.directory))
        story.at_end(processes[-1].wait)
        story.at_end(processes[-1].kill)
    return processes


@test
def metrics_with_etcds_names_have_etcds_types(story):
    network.enter()
    ours = {name: kind for name, kind in metric_types(story.server().start().http("/metrics")[1]).items()
            if not name.startswith("phalanx_")}
    _, peer = start_etcd(story)
    theirs = {}

    def etcd_has(names):
        with contextlib.suppress(OSError), urllib.request.urlopen("http://127.0.0.1:12379/metrics", timeout=5) as page:
            theirs.update(metric_types(page.read().decode()))
        return names <= theirs.keys()

    wait_until(lambda: etcd_has(ours.keys() - {"etcd_network_peer_sent_failures_total"}), 90, "etcd's metrics")
    peer.kill()
    wait_until(lambda: etcd_has(ours.keys()), 60, "a failed message to the peer")
    expect(ours.items() <= theirs.items(), ours.items() - theirs.items())


if __name__ == "__main__":
    main()

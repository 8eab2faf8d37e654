#!/usr/bin/env python3
"""The configurations of etcd's installers start, grow and shrink a cluster, managed with etcdctl.

With ETCD_CONTROL set to the path of etcd, the same tests run on etcd."""
import json
import re
import string
import subprocess
import urllib.request

from support import expect, main, test
from support.etcd_member import Member
from support.story import ROOT, wait_until
from support.tls import Authority


class Installation:
    """What all members share: a template of the configuration, and certificates."""

    def __init__(self, story, path):
        self.story, self.path = story, path
        self.server, peer = (Authority(story.directory, side).issue(side, "IP:127.0.0.1", "DNS:localhost")
                             for side in ("server", "peer"))
        self.values = {"cert": self.server.cert, "key": self.server.key, "ca": self.server.ca,
                       "peer_cert": peer.cert, "peer_key": peer.key, "peer_ca": peer.ca, "jwt_key": peer.key}


class Host(Member):
    def __init__(self, installation, name):
        super().__init__(installation.story, name)
        self.installation = installation
        self.values = {"name": name, "data": self.data_dir}
        for use in "client", "local", "http", "peer", "metrics":
            self.values[use] = self.new_url().removeprefix("http://")
            self.values[f"{use}_port"] = self.values[use].split(":")[1]
        installation.values.setdefault("service_port", self.values["local_port"])
        text = self.render(members="", state="")
        self.client_urls = re.search(r"advertise.client.urls\W+(.*)", text, re.IGNORECASE)[1].split(",")
        self.peer_url = re.search(r"advertise.peer.urls\W+(.*)", text, re.IGNORECASE)[1]

    def render(self, **more):
        template = string.Template(self.installation.path.read_text())
        return template.substitute(**self.installation.values, **self.values, **more)

    def install(self, hosts, state):
        text = self.render(members=",".join(f"{host.name}={host.peer_url}" for host in hosts), state=state)
        if self.installation.path.suffix == ".env":
            self.settings.update(line.split("=", 1) for line in text.splitlines() if line[0] != "#")
            return self.launch()
        path = self.story.directory / f"{self.name}.yaml"
        path.write_text(text)
        return self.launch(f"--config-file={path}")

    def etcdctl(self, *words):
        """Repeats it until it succeeds, as installers do."""
        files, url = self.installation.server, self.client_urls[0]
        tls = ["--cacert", files.ca, "--cert", files.cert, "--key", files.key] if "https" in url else []

        def attempt():
            expect(self.is_running(), self.name, "has ended")
            done = subprocess.run(["etcdctl", "--endpoints", url, "--command-timeout=30s", "-w", "json", *tls,
                                   *words], capture_output=True, check=False)
            return done.returncode == 0 and done.stdout
        return wait_until(attempt, 90, f"etcdctl {words} on {self.name}")

    def voters(self):
        return {one.get("name"): (one["ID"], one["peerURLs"], sorted(one.get("clientURLs", [])))
                for one in json.loads(self.etcdctl("member", "list"))["members"] if not one.get("isLearner")}


def start_grow_and_shrink(story, file, founders, as_learner=False):
    installation = Installation(story, ROOT / "test/foreign/installers" / file)
    hosts = [Host(installation, f"etcd-{number}") for number in range(founders)]
    first, new = hosts[0], Host(installation, "etcd-new")
    for host in hosts:
        host.install(hosts, "new")
    first.etcdctl("put", "before", "1")

    added = first.etcdctl("member", "add", new.name, "--peer-urls", new.peer_url, f"--learner={as_learner}")
    new_id = json.loads(added)["member"]["ID"]
    hosts.append(new)
    new.install(hosts, "existing")
    if as_learner:
        first.etcdctl("member", "promote", f"{new_id:x}")
    wanted = new_id, [new.peer_url], sorted(new.client_urls)
    wait_until(lambda: first.voters().get(new.name) == wanted, 60, "the new voter with its URLs")
    new.etcdctl("put", "grown", "1")

    # Installers rewrite the member list in each configuration.
    first.terminate()
    first.install(hosts, "existing")
    first.etcdctl("put", "restarted", "1")

    new.etcdctl("member", "remove", f"{first.voters()[first.name][0]:x}")
    first.exit_status(60)
    new.etcdctl("put", "shrunk", "1")
    expect(set(new.voters()) == {host.name for host in hosts[1:]}, new.voters())
    expect(json.loads(new.etcdctl("get", "", "--prefix"))["count"] == 4)
    with urllib.request.urlopen(f"http://{new.values['metrics']}/livez", timeout=60) as response:
        expect(response.read() == b"ok\n")


@test
def rke2(story):
    start_grow_and_shrink(story, "rke2.yaml", 1, as_learner=True)


@test
def kubespray(story):
    start_grow_and_shrink(story, "kubespray.env", 3)


@test
def bitnami_chart(story):
    start_grow_and_shrink(story, "bitnami.env", 3)


@test
def etcd_sample(story):
    start_grow_and_shrink(story, "sample.yaml", 1)


if __name__ == "__main__":
    main()

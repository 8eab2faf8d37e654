"""A secure cluster with a backup goes to this version, back, and forward again, as docs/operate.md says.

run.sh builds the previous server, and names it in PHALANX_PREVIOUS."""

import json
import os
import pathlib
import subprocess

from support import expect, main, test
from support.backup import KEY, Archive
from support.keyed import OLD, Nodes, Writer, launch, wait_until_ready
from support.story import SERVER, wait_until

PREVIOUS = pathlib.Path(os.environ["PHALANX_PREVIOUS"])
CURRENT = pathlib.Path(SERVER)


class Installation:
    """Three nodes, and a CLI that changes its version after them."""

    def __init__(self, story):
        self.story, self.program = story, PREVIOUS
        self.settings = {"CLUSTER_KEY": OLD, **Archive(story, BACKUP_KEY=KEY).settings}
        self.nodes = Nodes(story, 3, **self.settings)
        for node in self.nodes:
            node.program = PREVIOUS
        self.nodes.start()
        self.settings["PHALANX_ADDR"] = ",".join(node.address for node in self.nodes)
        for command in ("user add root -no-password", "user grant root root", "auth enable", "role add shop",
                        "user add shop -no-password", "role grant shop read shop/ -prefix", "user grant shop shop"):
            self.ask(command)

    def run(self, command):
        cli = self.program.with_name("phalanx")
        done = subprocess.run([cli, *command.split()], env=self.settings, cwd=self.story.directory,
                              capture_output=True, text=True, timeout=400, check=False)
        expect(done.returncode == 0, done)
        return done.stdout

    def ask(self, command):
        return self.run(f"{command} -timeout 60s")

    def stop(self, node):
        self.run(f"ok-to-stop {node.settings['NODE_ID']} -wait 5m")
        expect(node.terminate() == 0)

    def change_version(self, program):
        self.ask("backup now")
        for node in self.story.random.sample(self.nodes, 3):
            self.stop(node)
            node.program = program
            wait_until_ready(launch(node))
            expect(not list(node.data_dir.glob("aside*")), "a node rejected its data")
        self.program = program
        version = self.run("version").split()[1]
        wait_until(lambda: self.ask("members").count(version) >= 3, 60, f"{version} on all members")

    def names(self):
        return sorted(member["name"] for member in json.loads(self.ask("members -o json"))["members"])

    def mirrored(self):
        self.ask("mirror shop/ mirrored -once -tls-ca ca.pem -tls-cert shop.pem -tls-key shop.key")
        return {file.name: file.read_text() for file in self.story.directory.glob("mirrored/[!.]*")}


def use_new_features(story, cluster):
    (story.directory / "pushed").mkdir()
    for name in "bc":
        (story.directory / "pushed" / name).write_text("new")
    cluster.ask("push pushed shop/ -delete -m release")
    renamed = cluster.nodes[2]
    cluster.stop(renamed)
    renamed.settings["NODE_ID"] = "renamed"
    renamed.launch("--adopt")
    wait_until(lambda: cluster.names() == ["n0", "n1", "renamed"], 60, "the new name")


def expect_restorable(story, cluster):
    url = cluster.settings["BACKUP_URL"]
    expect("all valid" in cluster.run(f"backup verify {url}"))
    for kind, source in (("snapshot", "saved"), ("backup", url)):
        node = story.server(story.directory / kind, CLUSTER_KEY=OLD)
        cluster.run(f"{kind} restore {source} -data-dir {kind} -node-id node-1")
        node.program = cluster.program
        wait_until_ready(launch(node))
        expect(cluster.ask(f"get shop/c -addr {node.address}") == "new")


@test
def all_members_roll_back_after_the_new_version_was_used(story):
    cluster = Installation(story)
    writer = Writer(cluster.nodes, OLD)
    cluster.run("cert shop")
    cluster.ask("put shop/a old")
    expect(cluster.mirrored() == {"a": "old"})

    cluster.change_version(CURRENT)
    use_new_features(story, cluster)
    expect(cluster.mirrored() == {"b": "new", "c": "new"})
    cluster.run("cert shop")
    cluster.ask("snapshot save saved")

    cluster.change_version(PREVIOUS)
    expect(cluster.names() == ["n0", "n1", "renamed"])
    expect_restorable(story, cluster)
    cluster.ask("delete shop/b")
    expect(cluster.mirrored() == {"c": "new"})

    cluster.change_version(CURRENT)
    cluster.ask("put shop/c newer")
    expect(cluster.mirrored() == {"c": "newer"})
    expect("\tshop/c\trelease\n" in cluster.ask("log shop/c"))
    writer.finish(cluster.nodes[0])
    expect(len(json.loads(cluster.run(f"backup verify {cluster.settings['BACKUP_URL']} -o json"))["spans"]) == 1)


if __name__ == "__main__":
    main()

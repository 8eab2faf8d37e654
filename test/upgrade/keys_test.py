#!/usr/bin/env python3
"""A cluster with a key, whose members and certificates are partly of the previous version."""

import os
import pathlib
import subprocess

from support import expect, main, test
from support.keyed import NEW, OLD, Nodes, Writer, ask
from support.story import SERVER, wait_until

PREVIOUS = pathlib.Path(os.environ["PHALANX_PREVIOUS"])


def previous_cli(keys, *words):
    return subprocess.run([PREVIOUS.with_name("phalanx"), *map(str, words)], env={"PHALANX_CLUSTER_KEY": keys},
                          capture_output=True, text=True, check=False)


@test
def a_mixed_cluster_rotates_its_key_and_revokes_once_it_is_upgraded(story):
    nodes, file = Nodes(story, 3), story.directory / "cluster.key"
    file.touch(0o600)
    file.write_text(OLD)
    for node in nodes:
        node.settings["CLUSTER_KEY_FILE"] = file
    old = nodes[2]
    old.program = PREVIOUS
    nodes.start()
    writer = Writer(nodes, OLD)
    for step, keys in enumerate(((OLD, NEW), (NEW, OLD), (NEW,)), 1):
        file.write_text("\n".join(keys))
        for node in nodes[:2]:
            wait_until(lambda node=node, step=step: node.log().count("key files reloaded") == step, 30, "the reload")
        if step == 1:
            wait_until(lambda: "n2 is unreachable or older than 2.4" in ask(story, nodes[0], OLD, "doctor").out, 30,
                       "that doctor does not call the next step safe")
        nodes.roll([old])
        writer.use(f"{NEW},{OLD}")
    nodes.expect_gossip(NEW)

    expect(previous_cli(NEW, "cert", "root", "-dir", story.directory).returncode == 0)
    cert = story.directory / "root.pem"
    flags = ("-tls-ca", story.directory / "ca.pem", "-tls-cert", cert, "-tls-key", story.directory / "root.key")
    for node in nodes:
        done = ask(story, node, NEW, "cert", "revoke", cert, "-timeout", "60s")
        expect(done.status == 1 and "nothing was revoked" in done.err, done)
        expect(ask(story, node, "", "get", "count", *flags).status == 0)
    old.program = SERVER
    nodes.roll([old])
    wait_until(lambda: ask(story, old, NEW, "cert", "revoke", "root", "-all").status == 0, 30, "the revocation")
    for node in nodes:
        wait_until(lambda node=node: ask(story, node, "", "get", "count", "-timeout", "1s", *flags).status == 4, 10,
                   "that the previous version's certificate is refused")
        expect(previous_cli(NEW, "get", "count", "-addr", node.address).returncode == 0)
    writer.finish(nodes[0])


main()

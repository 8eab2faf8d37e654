"""Copies of a running node's data directory."""

import re
import shutil
import time

from support.client import insist
from support.story import expect, patient, wait_until

EXIT_COPY = 11


def copy_of(story, node, stays_paused=False, **settings):
    """A server on a snapshot of a running node's volume, with its settings and other ports."""
    directory = story.directory / f"copy-{len(story.servers)}"
    node.pause()
    shutil.copytree(node.data_dir, directory)
    if not stays_paused:
        node.resume()
    kept = {name: value for name, value in node.settings.items()
            if name not in ("GRPC_ADDR", "ADVERTISE_ADDR")}
    return story.server(directory, **{**kept, **settings})


def restart_unseen(cluster, node, witness, messenger):
    """`node` restarts and takes writes, which `witness` only hears about from `messenger`. Ends with `node` cut off."""
    expect(witness.terminate() == 0)
    expect(node.terminate() == 0)
    node.start()
    for _ in range(3):
        expect_serving([node], b"after the restart")
    node.pause()
    cluster.cut([node], [witness])
    witness.start()
    cluster.cut([node], [messenger])
    node.resume()
    time.sleep(patient(1))  # the witness stores what it has heard within a second, and shows no sign of that


def expect_accepted(cluster, node, witness):
    """Ends the partition of restart_unseen()."""
    cluster.heal()
    wait_until(lambda: re.search(f"peer found.* peer={node.name} ", witness.log()) or not node.is_running(), 20,
               "that the two connect")
    expect(node.is_running(), "a healthy member has exited")


def expect_stopped(copy, reason):
    expect(copy.exit_status(60) == EXIT_COPY, copy.log())
    expect(reason in copy.log(), reason, "is not logged:", copy.log())


def expect_serving(nodes, value):
    """Each node takes a write, and none has been told that it is the copy."""
    for node in nodes:
        expect(node.is_running(), node.log())
        insist(lambda node=node: node.client().put("key", value))
        expect("level=error" not in node.log(), node.log())

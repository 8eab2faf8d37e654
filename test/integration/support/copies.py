"""Copies of a running node's data directory."""

import shutil

from support.client import insist
from support.story import expect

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


def expect_stopped(copy, reason):
    expect(copy.exit_status(60) == EXIT_COPY, copy.log())
    expect(reason in copy.log(), reason, "is not logged:", copy.log())


def expect_serving(nodes, value):
    """Each node takes a write, and none has been told that it is the copy."""
    for node in nodes:
        expect(node.is_running(), node.log())
        insist(lambda node=node: node.client().put("key", value))
        expect("level=error" not in node.log(), node.log())

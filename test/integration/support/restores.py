"""Clusters with BACKUP_RESTORE=auto, their losses, and what to expect afterwards."""

import json
import re
import shutil

from support.backup import Archive, wait_until_archived
from support.client import CallFailed
from support.cluster import STEADY
from support.story import expect, wait_until

JUMP = 10**9
RESTORE_S = 120
BRISK = {"BACKUP_HEARTBEAT_MS": 1000}


def new_archive(story):
    archive = Archive(story)
    archive.path.mkdir()
    return archive


def auto(archive):
    return {"BACKUP_RESTORE": "auto", **BRISK, **STEADY, **archive.settings}


def write(node, value):
    """Returns the cluster's ID, as its folder is named."""
    node.put("key", value)
    return f"{wait_until_archived(node).status().cluster_id:016x}"


def lose(*nodes):
    for node in nodes:
        node.kill()
    for node in nodes:
        shutil.rmtree(node.data_dir)


def waiting_for(node):
    """Empty while its process restarts."""
    try:
        return " ".join(json.loads(node.http("/ready")[1])["waiting_for"]) if node.is_serving() else ""
    except OSError:
        return ""


def wait_for_reason(node, *words):
    wait_until(lambda: all(word in waiting_for(node) for word in words), RESTORE_S, f"that it waits for {words}")


def follow_advice(story, node, command):
    """Runs the command in the node's reason to wait as printed, with the node's environment."""
    wait_for_reason(node, f"`phalanx {command} ")
    words = re.search(f"`phalanx ({command} .*?)`", waiting_for(node))[1].split()
    settings = {name: value for name, value in node.settings.items() if name.startswith(("BACKUP_", "AWS_", "no_"))}
    done = story.cli(*(settings[word[1:]] if word.startswith("$") else word for word in words), **settings)
    expect(done.status == 0, done)


def findings(story, node):
    told = json.loads(story.cli("status", "-all", "-o", "json", "-addr", node.address).out or "{}")
    return {finding["name"]: finding for finding in told.get("findings", [])}


def wait_for_finding(story, node, name, *words):
    wait_until(lambda: all(word in str(findings(story, node).get(name, "")) for word in (name, *words)), RESTORE_S,
               f"the finding {name}")


def expect_restored(nodes, value):
    """Returns the ID of the one cluster in which all of them vote."""
    for node in nodes:
        node.wait_for_log(f"level=info msg=members count={len(nodes)}", RESTORE_S)
        node.wait_until_ready(RESTORE_S).wait_for_status(lambda status: status.voter_count == len(nodes), 60, "voters")
        expect(node.get("key").value == value.encode(), node.get("key").value)
        expect(node.put("later", "1").revision > JUMP)
    ids = {node.status().cluster_id for node in nodes}
    expect(len(ids) == 1, ids)
    return f"{ids.pop():016x}"


def expect_sealed(story, node, value, advice=("--rejoin", "phalanx recover")):
    wait_for_finding(story, node, "PhalanxSealed", *advice)
    for request in (lambda: node.client().put("key", "stray"), lambda: node.client().get("key")):
        try:
            request()
        except CallFailed as failure:
            expect("sealed" in str(failure), failure)
        else:
            expect(False, "a sealed cluster has served a write or a linearizable read")
    expect(node.client().get("key", stale=True).value == value.encode())
    expect(node.http("/ready")[0] == 503 and story.cli("health", "-addr", node.address).status == 1)

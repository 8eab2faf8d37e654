"""Checks the members' comparison of their state hashes, and follows the repair that `doctor` prints."""

import json
import re
import time

from support.story import expect, wait_until

# All three have the same CRC-32, so the checksum of peer messages misses a change from one to another.
VALUE, WRONG_VALUE, OTHER_WRONG_VALUE = "port=5432", "pmji=jbcu", "pewv=8tsi"
MEMBER_ALERT, CLUSTER_ALERT = "PhalanxMemberDiverged", "PhalanxClusterDiverged"


def problems(story, node, check):
    """What `phalanx doctor` reports under this name."""
    result = json.loads(story.cli("doctor", "-addr", node.address, "-o", "json").out)
    return [problem for problem in result["problems"] if problem["check"] == check]


def alerts(node):
    """The two alerts, each with the member that it names, as the node's dashboard gets them."""
    findings = json.loads(node.http("/debug/status")[1])["findings"]
    return {(it["name"], it["about"] or "") for it in findings if it["name"] in (MEMBER_ALERT, CLUSTER_ALERT)}


def expect_reported(story, cluster, odd):
    """Every member names `odd` within a minute. Returns the problem that `doctor` reports."""
    began = time.monotonic()
    wait_until(lambda: all(alerts(node) == {(MEMBER_ALERT, odd.name)} for node in cluster), 60, "the alert")
    took = time.monotonic() - began
    story.say(f"all members named {odd.name} after {took:.1f} s")
    expect(took < 60)
    [problem] = problems(story, odd, MEMBER_ALERT)
    expect((problem["severity"], problem["member"]) == ("critical", odd.name), problem)
    return problem


def expect_compared(nodes):
    """These members have compared all that they have applied so far, and raise no alert."""
    index = max(node.client().current_status().applied_index for node in nodes)
    wait_until(lambda: all(node.metric("phalanx_state_compared_index") >= index and not alerts(node) for node in nodes),
               60, f"that the state hashes match at index {index}")


def run_advised(story, problem, command, node, **values):
    """Runs the advised command that begins with these words. `values` replace its placeholders."""
    [advised] = re.findall(rf"`phalanx ({command}[^`]*)`", problem["action"])
    words = [values.get(word, word) for word in advised.split()]
    return story.cli(*words, PHALANX_ADDR=node.address)


def repair_member(story, cluster, odd, problem):
    """Follows the advice for a member that a majority has named."""
    if cluster.leader() is odd:
        expect((done := run_advised(story, problem, "transfer-leader", odd)).status == 0, done)
    wait_until(lambda: run_advised(story, problem, "ok-to-stop", odd, NAME=odd.name).status == 0, 60, "ok-to-stop")
    expect("start it once with --rejoin" in problem["action"], problem)
    expect(odd.terminate() == 0)
    odd.start("--rejoin", seconds=60)
    wait_until(lambda: odd.http("/ready")[0] == 200 and odd.status().voter_count == len(cluster.nodes), 60,
               "that it votes again")
    expect_compared(cluster)

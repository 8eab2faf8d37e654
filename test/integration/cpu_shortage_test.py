#!/usr/bin/env python3
"""`doctor` names the members that are short of CPU, and not one that lives within its limit."""

import json
import subprocess
import time

from support import expect, main, test
from support.cluster import STEADY
from support.cpu_limit import new_cgroup
from support.story import wait_until


def starved_members(story, node):
    problems = json.loads(story.cli("doctor", "-addr", node.address, "-o", "json").out)["problems"]
    return {one["member"]: one["text"] for one in problems if one["check"] == "PhalanxCpuStarved"}


@test
def doctor_names_throttling_and_steal_time_but_no_idle_node_with_a_limit(story):
    idle, throttled, stolen = cluster = story.cluster(3, **STEADY)
    cgroups = {node: new_cgroup(story, node.name, 10000) for node in (idle, throttled)}
    stat = story.directory / "stat"
    stat.touch()
    for node in cgroups:
        story.at_end(node.launch().end)
    stolen.launch(under=("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /proc/stat && exec "$@"', str(stat)))
    cluster.wait_until_all_follow()
    for node, cgroup in cgroups.items():
        (cgroup / "cgroup.procs").write_text(str(node.wait_until_ready().process.pid))
    sidecar = subprocess.Popen(["sh", "-c", "while kill -0 $PPID; do :; done"])
    story.at_end(sidecar.wait)
    story.at_end(sidecar.kill)
    (cgroups[throttled] / "cgroup.procs").write_text(str(sidecar.pid))
    began_at_s = time.monotonic()

    def both_are_named():
        counters = f"0 0 0 0 0 0 0 {int(90 * (time.monotonic() - began_at_s))}"
        with stat.open("r+") as file:  # never empty for the reader
            file.write(f"cpu  {counters}\ncpu0 {counters}\n")
        time.sleep(1)
        return stolen.http("/debug/status")[1].count("PhalanxCpuStarved") >= 2

    wait_until(both_are_named, 180, "both findings")
    found = starved_members(story, stolen)
    expect(found.keys() == {throttled.name, stolen.name}, found)
    expect("CPU limit of 125 millicores" in found[throttled.name] and "steal time" in found[stolen.name], found)
    expect(throttled.metric("phalanx_cpu_throttled_period_seconds_total") > 20)
    expect(stolen.metric("phalanx_cpu_steal_seconds_total") > 10)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The cost of an idle fleet in five emulated regions, beside that of the previous release."""
import os
import sys
import time
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "large"))

from fleet import SHARED_CPU_CORES, Fleet
from support import main, test
from support.story import CLI, ROOT, SERVER

MIRRORS, SERVICES = 100, 50
SETTLING_S, MEASURED_S = 15, 75  # each client reads its keys again about once in that time
PUSHES = 3
MONTH_S = 30 * 24 * 3600
LEADER = "lhr"

CPU = "the leader's CPU time (% of a shared CPU)"
TRAFFIC = "traffic between regions (GB a month)"
PUSH = "push -wait (s)"
RATIO_MAX = 1.05

costs = {}


def push_s(fleet, content):
    began = time.monotonic()
    fleet.push(content, "-wait", "1m", "-hosts", MIRRORS)
    return time.monotonic() - began


def measure(story, cli, server):
    fleet = Fleet(story, MIRRORS, SERVICES, cli, server)
    fleet.run(LEADER, "leader", "pin", LEADER, "-timeout", "60s").check_returncode()
    fleet.mesh.leader([f"machine-{LEADER}"])
    fleet.cpu_percent(SETTLING_S)
    bytes_before, began = fleet.sent_bytes(), time.monotonic()
    percent = fleet.cpu_percent(MEASURED_S)
    bytes_per_s = (fleet.sent_bytes() - bytes_before) / (time.monotonic() - began)
    story.say("CPU in % of a core:", percent)
    costs[story.name] = {CPU: percent[LEADER] / SHARED_CPU_CORES, TRAFFIC: bytes_per_s * MONTH_S / 1e9,
                         PUSH: median(push_s(fleet, number) for number in range(PUSHES))}


@test
def previous(story):
    server = os.environ["PHALANX_PREVIOUS"]
    measure(story, Path(server).with_name("phalanx"), server)


@test
def current(story):
    measure(story, CLI, SERVER)
    for name, own in costs["current"].items():
        before = costs["previous"][name]
        print(f"bench: fleet: {name}: {own:.1f}, which is {own / before:.2f} of the previous release's {before:.1f} "
              f"(goal: at most {RATIO_MAX})", flush=True)


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("bench: fleet: skipped, because it needs root")
    elif "PHALANX_PREVIOUS" not in os.environ:
        os.execv(ROOT / "test/upgrade/run.sh", ["run.sh", "--", os.path.abspath(__file__)])
    else:
        main()

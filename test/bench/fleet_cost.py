#!/usr/bin/python3
"""The leader's CPU time under an idle fleet in five emulated regions, beside that of the previous release."""
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "large"))

from fleet import SHARED_CPU_CORES, Fleet
from support import main, test
from support.story import CLI, ROOT, SERVER

MIRRORS, SERVICES = 100, 50
SETTLING_S, MEASURED_S = 15, 75  # each client reads its keys again about once in that time
LEADER = "lhr"

leader_percent = {}


def measure(story, cli, server):
    fleet = Fleet(story, MIRRORS, SERVICES, cli, server)
    fleet.run(LEADER, "leader", "pin", LEADER, "-timeout", "60s").check_returncode()
    fleet.mesh.leader([f"machine-{LEADER}"])
    fleet.cpu_percent(SETTLING_S)
    percent = fleet.cpu_percent(MEASURED_S)
    story.say("CPU in % of a core:", percent)
    leader_percent[story.name] = percent[LEADER]


@test
def previous(story):
    server = os.environ["PHALANX_PREVIOUS"]
    measure(story, Path(server).with_name("phalanx"), server)


@test
def current(story):
    measure(story, CLI, SERVER)
    own = leader_percent["current"]
    print(f"bench: fleet: the leader takes {own / leader_percent['previous']:.2f} of the previous release's CPU time, "
          f"and {own / 100 / SHARED_CPU_CORES:.2f} of a shared CPU", flush=True)


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("bench: fleet: skipped, because it needs root")
    elif "PHALANX_PREVIOUS" not in os.environ:
        os.execv(ROOT / "test/upgrade/run.sh", ["run.sh", "--", os.path.abspath(__file__)])
    else:
        main()

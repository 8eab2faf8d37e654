#!/usr/bin/env python3
"""Five regions survive their own clients on Fly.io's shared CPUs, without a burst balance. Run it by `make mesh`."""
import os
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

from fleet import Fleet, ordered
from support import expect, main, test
from support.mesh import SPARE, region_of
from support.story import NotApplicable, wait_until
from support.threads import Threads

OUTAGE_S_MAX = 10
MIRRORS, SERVICES = 100, 50


class Puts(Threads):
    """Runs `phalanx put` with its default timeout in these regions. Every put must succeed."""

    def __init__(self, fleet, regions):
        super().__init__(fleet.story, regions)
        self.fleet = fleet
        fleet.story.at_end(self.stop)

    def work(self, region, chance):
        while not self.is_stopping:
            done = self.fleet.run(region, "put", f"puts/{region}", "x")
            expect(done.returncode == 0, region, done.stderr)
            time.sleep(chance.uniform(1, 3))


def survive(fleet, fault, keeps_leases=True):
    """`fault` returns the nodes whose regions it has cut off, with their clients."""
    before, began_at = fleet.registrations(), time.monotonic()
    lost_nodes = fault(fleet)
    gap_s, lost = fleet.writes.longest_gap_s(began_at), fleet.lost_since(before, lost_nodes)
    fleet.story.say(f"{fault.__name__}: no writes for {gap_s:.1f} s, {len(lost)} leases lost")
    expect(gap_s < OUTAGE_S_MAX and not (lost and keeps_leases), lost)


def rolling_restart(fleet):
    puts = Puts(fleet, fleet.regions).start()
    for node in fleet.mesh:
        fleet.mesh.stop(node)
        fleet.mesh.launch(node)
        wait_until(lambda node=node: fleet.run(region_of(node), "health", "-addr", "localhost:9000").returncode == 0,
                   60, f"that {node.name} is healthy")
        time.sleep(5)  # Fly.io runs its checks every 10 s
    time.sleep(15)
    puts.stop()
    return []


def silent_leader(fleet):
    leader = fleet.mesh.leader()
    fleet.mesh.pause(leader)
    time.sleep(10)
    fleet.mesh.resume(leader)
    time.sleep(31)
    return []


def two_lost_regions(fleet):
    leader = fleet.mesh.leader()
    followers = [node for node in fleet.mesh.others(leader) if region_of(node) != SPARE]
    lost = [leader, fleet.story.random.choice(followers)]
    for node in lost:
        fleet.mesh.cut_off(node)
    time.sleep(OUTAGE_S_MAX)
    puts = Puts(fleet, map(region_of, fleet.mesh.others(*lost))).start()
    time.sleep(15)
    puts.stop()
    fleet.mesh.heal()
    time.sleep(15)
    return lost


def usage(fleet):
    cpu, connections = fleet.cpu_percent(15), fleet.connections()
    fleet.story.say("CPU in %:", cpu, "connections:", connections)
    return sum(cpu.values()), connections


def expect_normal(fleet, normal):
    """Each fault has been over for at least 15 s, so this ends a minute after it."""
    time.sleep(30)
    (cpu, connections), (normal_cpu, normal_connections) = usage(fleet), normal
    expect(cpu < 1.5 * normal_cpu, "the nodes stay busy")
    expect(all(count <= normal_connections[region] + 4 for region, count in connections.items()),
           "clients stay at distant nodes, or keep spare connections")


@test
def the_ordered_machines_carry_a_fleet_through_restarts_and_outages(story):
    fleet = Fleet(story, MIRRORS, SERVICES, has_spare=True)
    fleet.throttle(ordered("VM_SIZE"))
    normal = usage(fleet)
    for fault in rolling_restart, silent_leader, two_lost_regions:
        survive(fleet, fault)
        expect_normal(fleet, normal)
    fleet.push("second", "-wait", "1m", "-hosts", MIRRORS)


@test
def the_smallest_machines_survive_a_silent_leader(story):
    fleet = Fleet(story, mirrors=0, services=40)
    fleet.throttle(1)
    survive(fleet, silent_leader)


@test
def the_previous_cli_cannot_keep_the_cluster_down(story):
    if "PHALANX_PREVIOUS" not in os.environ:
        raise NotApplicable("run this through test/upgrade/run.sh, which builds the previous release")
    fleet = Fleet(story, mirrors=0, services=40, cli=Path(os.environ["PHALANX_PREVIOUS"]).with_name("phalanx"))
    fleet.throttle(1)
    survive(fleet, silent_leader, keeps_leases=False)


if __name__ == "__main__":
    main()

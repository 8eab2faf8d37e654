"""etcd's robustness traffic and validators (clients/main.go) on three members, with one fault for each test.

The validators check that operations are linearizable, and compare watch events and reads of old
revisions with a replay of the log. All of it runs in a network namespace with loopback only."""

import itertools
import os
import subprocess

from support import expect, main, network, proto, test
from support.client import CallFailed
from support.cluster import Port
from support.etcd_member import CONTROL, Member, initial_cluster
from support.links import Links
from support.server import DIE_WITH_THE_TEST
from support.story import ROOT, wait_until

PROGRAMS = ROOT / "build/bin"
TRAFFIC = ["puts", "leases", "kubernetes", "low_kubernetes"]
REVISIONS = 100  # that are written before, during and after a fault
PATIENCE_S = 120

# Frequent flushes, so that faults interrupt them, but a log that is kept whole.
SETTINGS = {"STATE_FLUSH_MS": 300, "LOG_KEEP_ENTRIES": 1000000, "STATE_RESERVE_MB": 8, "LOG_RESERVE_MB": 4}


def status_of(member):
    """None: it does not respond."""
    messages = proto.etcd_maintenance
    try:
        return member.call("Maintenance/Status", messages.StatusRequest(), messages.StatusResponse, timeout=2)
    except CallFailed:
        return None


def leader_among(members):
    def find():
        statuses = [status_of(member) for member in members]
        if None in statuses or len({status.leader for status in statuses}) > 1:
            return None
        return next((member for member, status in zip(members, statuses, strict=True)
                     if status.leader == status.header.member_id), None)
    return wait_until(find, PATIENCE_S, "a leader that all follow")


def wait_for_writes(members):
    """Until each of them has applied further revisions."""
    def revision(member):
        status = status_of(member)
        return status.header.revision if status else 0

    leader_among(members)
    wanted = max(map(revision, members)) + REVISIONS
    wait_until(lambda: min(map(revision, members)) >= wanted, PATIENCE_S, f"revision {wanted}")


class Cluster:
    """Each member has a disk of its own. Only partitions put the proxy between peers: etcd redials a
    dead member so often that the proxy would delay all links."""

    def __init__(self, story, has_proxy, plant):
        network.enter()
        self.story = story
        self.disks = {name: story.disk(megabytes=512) for name in "abc"}
        self.links = Links()
        story.at_end(self.links.end)
        self.members = [self._member(name, has_proxy, plant) for name in self.disks]
        for member in self.members:
            member.run(initial_cluster=initial_cluster(*self.members))
        leader_among(self.members)

    def _member(self, name, has_proxy, plant):
        port = Port()
        self.story.at_end(port.end)
        advertised = self.links.lead_to(name, port.number) if has_proxy else port.number
        member = Member(self.story, name, data_dir=self.disks[name].path / "data",
                        listen_peer_urls=f"http://127.0.0.1:{port.number}",
                        initial_advertise_peer_urls=f"http://127.0.0.1:{advertised}",
                        watch_progress_notify_interval="100ms")
        member.data_dir = member.flags["data_dir"]
        member.settings.update(SETTINGS, NODE_ID=name)  # the proxy tells callers apart by this name
        if plant:
            member.settings.update(PHALANX_SERVER=PROGRAMS / "phalanx-server-planted", PHALANX_PLANT=plant)
        return member

    def split(self, is_leader):
        """The leader or a follower, and the other two."""
        leader = leader_among(self.members)
        one = leader if is_leader else next(member for member in self.members if member is not leader)
        return one, [member for member in self.members if member is not one]

    def crash(self, victims, loses_power):
        disks = [self.disks[member.name] for member in victims if loses_power]
        for disk in disks:
            disk.cut_power(*victims)
        for member in victims:
            member.kill()
        for disk in disks:
            disk.restore_power()
        if others := [member for member in self.members if member not in victims]:
            wait_for_writes(others)
        for member in victims:
            member.run()

    def stop_and_name_logs(self):
        """The words for the clients. Every member has the last write, and nothing after it counts."""
        for member in self.members:
            expect(member.is_running(), member.name, "has ended by itself")
        for member in self.members:
            member.kill()
        if CONTROL:
            return ["etcd", *(str(member.data_dir) for member in self.members)]
        logs = {subprocess.check_output([PROGRAMS / "print_log", member.data_dir]) for member in self.members}
        expect(len(logs) == 1, "the members' logs differ")
        path = self.story.directory / "log.json"
        path.write_bytes(logs.pop())
        return ["phalanx", str(path)]


def verdict(story, traffic, fault, plant=None):
    cluster = Cluster(story, fault in PARTITIONS, plant)
    command = [*DIE_WITH_THE_TEST, PROGRAMS / "robustness", traffic, *(one.address for one in cluster.members)]
    clients = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    story.at_end(clients.communicate)
    story.at_end(clients.kill)

    def ask(*words):
        print(*words, sep="\t", file=clients.stdin, flush=True)
        return clients.stdout.readline().strip()

    expect(clients.stdout.readline() == "running\n", "the traffic did not begin")
    wait_for_writes(cluster.members)
    fault(cluster)
    wait_for_writes(cluster.members)
    expect(ask("finish") == "finished", "the traffic did not end")
    said = ask(*cluster.stop_and_name_logs())
    story.say(said)
    return said


# ---- Faults --------------------------------------------------------------------------------------

def killed_leader(cluster):
    cluster.crash([cluster.split(is_leader=True)[0]], loses_power=False)


def killed_follower(cluster):
    cluster.crash([cluster.split(is_leader=False)[0]], loses_power=False)


def killed_cluster(cluster):
    cluster.crash(cluster.members, loses_power=False)


def power_loss_of_leader(cluster):
    cluster.crash([cluster.split(is_leader=True)[0]], loses_power=True)


def power_loss_of_cluster(cluster):
    cluster.crash(cluster.members, loses_power=True)


def paused_leader(cluster):
    leader, others = cluster.split(is_leader=True)
    leader.pause()
    wait_for_writes(others)
    leader.resume()


def partition(cluster, is_leader, cut):
    """Clients still reach the member that is cut off."""
    one, others = cluster.split(is_leader)
    names = [one.name], [member.name for member in others]
    cut(*names)
    wait_for_writes(others)
    behind, ahead = (member.etcd_status().header.revision for member in (one, others[0]))
    expect(behind < ahead - REVISIONS / 2, "the partition had no effect:", behind, ahead)
    cluster.links.heal(*names)


def isolated_leader(cluster):
    partition(cluster, True, cluster.links.separate)


def isolated_follower(cluster):
    partition(cluster, False, cluster.links.separate)


def leader_that_cannot_receive(cluster):
    partition(cluster, True, lambda one, others: cluster.links.hole(others, one))


PARTITIONS = [isolated_leader, isolated_follower, leader_that_cannot_receive]
FAULTS = [killed_leader, killed_follower, killed_cluster, power_loss_of_leader, power_loss_of_cluster,
          paused_leader, *PARTITIONS]


# ---- Tests ---------------------------------------------------------------------------------------

def add_test(fault, traffic):
    def run(story):
        expect(verdict(story, traffic, fault).startswith("valid:"))
    run.__name__ = f"{traffic}_traffic_survives_{fault.__name__}"
    test(run)


def catches_a_planted_lost_write(story):
    """A search that times out is also reported under "linearization", but has found nothing."""
    expect("linearization: Failure: illegal" in verdict(story, "puts", lambda _: None, plant="lose_write"))


def catches_a_planted_lost_event(story):
    expect("watch: Failure: broke" in verdict(story, "puts", lambda _: None, plant="lose_event"))


if __name__ == "__main__":
    rounds = range(int(os.environ.get("PHALANX_ROUNDS") or 1))
    for shift, (number, each) in itertools.product(rounds, enumerate(FAULTS)):
        add_test(each, TRAFFIC[(number + shift) % len(TRAFFIC)])
    if not CONTROL:
        test(catches_a_planted_lost_write)
        test(catches_a_planted_lost_event)
    main()

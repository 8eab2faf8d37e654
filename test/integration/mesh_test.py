#!/usr/bin/env python3
"""Five continents on one machine, with the timings for them: tick 200 ms, heartbeat 5, election 20."""

import concurrent.futures
import itertools
import json
import pathlib
import random
import re
import statistics
import sys
import threading
import time
import urllib.request

from support import NotApplicable, expect, main, test
from support.client import insist
from support.history import Clients, History
from support.mesh import ADDRESSES, FLY_ADDRESSES, ROUND_TRIPS, Mesh, machine, quorum_trip, region_of
from support.story import CLI, ROOT, is_soon, long_test, slowness, wait_until

# An election timeout is 4 to 8 s, and the first vote may be split. Then votes and the first commit
# go around the world.
ELECTIONS_S = 2 * 8
ROUND_S = 3

TIMING = """
import sys, time
sys.path.insert(0, sys.argv[1])
from support.client import Client
client = Client(sys.argv[2])
client.put("timing", "warm")
for number in range(15):
    began = time.monotonic()
    client.put("timing", str(number))
    print(time.monotonic() - began)
"""


def writes_s(mesh, node):
    """How long writes through a node take a client in its own region, sorted."""
    told = mesh.run("exec", region_of(node), sys.executable, "-c", TIMING,
                    str(ROOT / "test/integration"), node.address)
    return sorted(map(float, told.split()))


def expect_a_write_soon(node, what):
    """Within an election's time; returns how long it took."""
    began = time.monotonic()
    insist(lambda: node.client().put("soon", what, timeout=2 * slowness()), ELECTIONS_S + ROUND_S)
    taken_s = time.monotonic() - began
    expect(is_soon(taken_s, ELECTIONS_S + ROUND_S), what, "took", taken_s)
    return taken_s


@test
def a_cluster_around_the_world(story):
    mesh = Mesh(story)
    mesh.wait_until_all_follow()
    elections = mesh.elections()
    leader = mesh.leader()
    trip_s = quorum_trip(region_of(leader)) / 1000
    taken_s = writes_s(mesh, leader)
    story.say(f"a write in {region_of(leader)}: {statistics.median(taken_s) * 1000:.0f} ms,",
              f"to the second-nearest and back: {trip_s * 1000:.0f} ms")
    # The quickest, as the others also show how busy this machine is. One more trip would double it.
    expect(trip_s <= taken_s[0] < 1.9 * trip_s, taken_s)

    history = History(story)
    clients = Clients(history, mesh, count=4, timeout=5.0, pause_s=0.02).start()
    clients.wait_for(20)
    expect(mesh.elections() == elections, "an election without a cause")

    mesh.kill(leader)
    story.say(f"the leader killed: writes again after "
              f"{expect_a_write_soon(mesh.others(leader)[0], 'without the leader'):.1f} s")
    second = next(node for node in mesh.others(leader) if node is not mesh.leader())
    mesh.cut_off(second)
    left = mesh.others(leader, second)
    expect_a_write_soon(left[0], "with two regions away")
    for number in range(15):  # each at the first try, through any of the three
        left[number % 3].standing_client().put("with two away", str(number), timeout=10 * slowness())
    mesh.heal()
    mesh.launch(leader)
    mesh.wait_until_all_follow()
    clients.stop()
    story.say(history, clients.failures)
    history.expect_all_well(mesh)


@test
def clients_get_through_loss_and_late_packets(story):
    mesh = Mesh(story)
    mesh.wait_until_all_follow()
    mesh.run("hole", "jnb", "lhr")
    shown = mesh.run("show")
    expect("jnb -> lhr: 80.0 ms, jitter 2.0 ms" in shown, shown)
    expect(sum(line.endswith(", cut") for line in shown.splitlines()) == 1, shown)
    mesh.run("link", "all", "all", "10", "5", "5", "2")
    mesh.heal()
    history = History(story)
    clients = Clients(history, mesh, count=4, timeout=5.0).start()
    clients.wait_for(50)  # with one packet in twenty lost, and some late
    clients.stop()
    history.expect_all_well(mesh)


def has_bbr():
    return "bbr" in pathlib.Path("/proc/sys/net/ipv4/tcp_available_congestion_control").read_text()


def lacking_bbr(story, node, **environment):
    """The members of which `phalanx doctor` says so."""
    told = json.loads(story.cli("doctor", "-o", "json", "-addr", node.address, **environment).out)
    return [problem["member"] for problem in told["problems"] if problem["check"] == "bbr"]


@test
def a_slow_large_put_without_bbr_causes_no_election_and_fails_no_read(story):
    mesh = Mesh(story, MESH_TCP="lock cubic")
    leader = mesh.wait_until_all_follow()
    wait_until(lambda: len(lacking_bbr(story, leader)) == 5, 60, "that doctor misses BBR")
    mesh.degrade(0, mbit=1)  # the put takes two election timeouts
    elections = mesh.elections()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        put = pool.submit(leader.client().put, "large", "v" * 1_000_000)
        while not put.done():
            for node in mesh:
                node.standing_client().get("small", timeout=5 * slowness())
    put.result()
    expect(mesh.elections() == elections, "the put caused an election")


@test
def clients_reach_their_nearest_node_and_peers_select_bbr(story):
    key = "5a" * 32
    mesh = Mesh(story, CLUSTER_KEY=key)
    expect(story.cli("cert", "app", "-dir", story.directory, PHALANX_CLUSTER_KEY=key).status == 0)

    def ask(host, *words):
        return mesh.run("exec", "sin", CLI, *words, "-addr", f"{host}.phalanx.internal:9000", "-timeout", "60s",
                        "-tls-ca", story.directory / "ca.pem", "-tls-cert", story.directory / "app.pem",
                        "-tls-key", story.directory / "app.key")

    ask("top1.nearest.of", "put", "key", "value")
    mesh.tell("link", "sin", "jnb", "700", "0", "0", "0")  # to connect takes as long as with a lost packet
    for host, region in (("top1.nearest.of", "sin"), ("machine-ord.vm", "ord"), ("jnb", "jnb")):
        expect(ask(host, "status").startswith(machine(region)), host)
    if has_bbr():
        wait_until(lambda: mesh.run("exec", "sin", "ss", "-ti", "dst", f"[{ADDRESSES['lhr']}]").count(" bbr ") == 2,
                   30, "that both connections to London use BBR")
        expect(not lacking_bbr(story, mesh[machine("sin")], PHALANX_CLUSTER_KEY=key))
    mesh.kill(mesh[machine("sin")])
    expect(ask("top1.nearest.of", "status").startswith(machine("fra")))


@test
def a_snapshot_is_sent_with_bbr(story):
    mesh = Mesh(story, LOG_KEEP_ENTRIES=1, STATE_FLUSH_MS=100)
    leader = mesh.wait_until_all_follow()
    if not has_bbr():
        raise NotApplicable("the kernel has no BBR")
    behind = "jnb" if region_of(leader) == "sin" else "sin"
    others = [region for region in ADDRESSES if region != behind]
    mesh.run("kill", behind)
    for number in range(20):
        value = story.random.randbytes(200_000)
        insist(lambda: leader.standing_client().put(f"key/{number}", value))
    mesh.degrade(0, mbit=1)  # the transfer takes half a minute
    mesh.run("start", behind)

    def senders():
        """Log entries use the connection that the follower dialed, so this finds only snapshots."""
        sockets = "".join(mesh.run("exec", region, "ss", "-tin", "dst", f"[{ADDRESSES[behind]}]:9000")
                          for region in others)
        return re.findall(r"(bbr|cubic) .* bytes_acked:\d{6,}", sockets)

    found = wait_until(senders, 60, "that the snapshot is on its way")
    expect(found == ["bbr"], found)


# Clients of one region, each of whom writes again once it has its answer. Prints who leads just before they
# stop, and the time of each one's quickest write: the others also show how busy this machine is.
WORK = """
import sys, threading, time
sys.path.insert(0, sys.argv[1])
from support.client import Client, insist

def write(number):
    client = Client(sys.argv[2])
    taken = []
    while not is_over.is_set():
        began = time.monotonic()
        insist(lambda: client.put(f"work/{sys.argv[2]}/{number}", "x"))
        taken.append(time.monotonic() - began)
    quickest.append(min(taken))

quickest, is_over = [], threading.Event()
threads = [threading.Thread(target=write, args=(i,), daemon=True) for i in range(int(sys.argv[3]))]
for thread in threads: thread.start()
time.sleep(float(sys.argv[4]))
leader = insist(Client(sys.argv[2]).status).leader_id
is_over.set()
for thread in threads: thread.join()
print(leader or "nobody", *quickest)
"""


def work(mesh, busy, seconds):
    """One client in each region, and so many more in the busy one, for so long. Returns what a write takes, by
    region, in milliseconds, and who led as each region's clients ended. Afterwards, the leader may leave again."""
    taken_ms, leaders = {}, {}

    def run(region):
        told = mesh.run("exec", region, sys.executable, "-c", WORK, str(ROOT / "test/integration"),
                        f"[{ADDRESSES[region]}]:9000", str(CROWD if region == busy else 1), str(seconds))
        leaders[region], *quickest_s = told.split()
        taken_ms[region] = 1000 * statistics.mean(map(float, quickest_s))
    with concurrent.futures.ThreadPoolExecutor(len(ADDRESSES)) as pool:
        list(pool.map(run, ADDRESSES))
    return taken_ms, leaders


def mean_of_all(taken_ms, busy):
    """Over all clients, each of whom counts alike."""
    crowds = {region: CROWD if region == busy else 1 for region in taken_ms}
    return sum(taken_ms[region] * crowds[region] for region in taken_ms) / sum(crowds.values())


CROWD = 60
SHIFTS = ("sin", "jnb")
SHIFT_S = 50


def work_until_followed(mesh, busy):
    """What a write takes in the shift in which the leader has come. What it costs to stay is measured by
    what clients do, which is less on a busy machine: that may need one more."""
    for _ in range(3):
        taken_ms, leaders = work(mesh, busy, SHIFT_S)
        if leaders[busy] == machine(busy):
            return mean_of_all(taken_ms, busy)
    raise AssertionError(f"all work in {busy}, and the leader is elsewhere")


@long_test
def the_leader_follows_the_load(story):
    mesh = Mesh(story, LEADER_MOVE_S=3)
    mesh.wait_until_all_follow()
    elections = mesh.elections()
    work_until_followed(mesh, next(busy for busy in SHIFTS if busy != region_of(mesh.leader())))
    moves = mesh.elections() - elections
    expect(moves < 10, moves, "moves")  # there is time for one every three seconds


@long_test
def a_leader_that_follows_beats_one_that_stays(story):
    mesh = Mesh(story, LEADER_MOVE_S=3)
    mesh.wait_until_all_follow()
    following = {}
    for busy in SHIFTS:
        following[busy] = work_until_followed(mesh, busy)

    staying = {}  # wherever chance puts it
    for node in mesh:
        place = region_of(node)
        mesh.pin(place)
        taken_ms, _ = work(mesh, None, 5)
        staying[place] = statistics.mean(mean_of_all(taken_ms, busy) for busy in SHIFTS)
    follows, stays = statistics.mean(following.values()), statistics.mean(staying.values())
    story.say(f"a write takes {follows:.0f} ms with a leader that follows; with one that "
              f"stays {stays:.0f} ms:", ", ".join(f"{ms:.0f} in {place}" for place, ms in staying.items()))
    expect(follows < stays, follows, stays)


@long_test
def the_leader_leaves_the_edge_of_flys_regions(story):
    """An idle cluster is best led from London. Ashburn and Frankfurt are within 15 % of that."""
    mesh = Mesh(story, addresses=FLY_ADDRESSES, LEADER_MOVE_S=3)
    mesh.wait_until_all_follow()
    for edge in ("sin", "sjc"):
        mesh.pin(edge)
        expect(story.cli("leader", "auto", "-addr", mesh.leader().address).status == 0)
        wait_until(lambda: region_of(mesh.leader()) in ("lhr", "iad", "fra"), 120, f"that the leader leaves {edge}")
    story.say(story.cli("leader", "-addr", mesh.leader().address).out)


# Who asks London for an answer waits for so long at least.
NEAREST_S = min(ROUND_TRIPS.values()) / 1000

# A hundred settings, of which somebody changes two a second while each region reads them.
SETTINGS = 100
READ = """
import random, sys, time
sys.path.insert(0, sys.argv[1])
from support.client import Client
client = Client(sys.argv[2])
end = time.monotonic() + float(sys.argv[3])
while time.monotonic() < end:
    client.get(f"config/{random.randrange(int(sys.argv[4]))}")
    time.sleep(0.01)
"""


def read_settings(mesh, region, seconds):
    mesh.run("exec", region, sys.executable, "-c", READ, str(ROOT / "test/integration"),
             f"[{ADDRESSES[region]}]:9000", str(seconds), str(SETTINGS))


def change_settings(node, is_over):
    client = node.client()
    for number in itertools.count():
        if is_over.wait(0.5):
            return
        insist(lambda: client.put(f"config/{random.randrange(SETTINGS)}", str(number)))


def timed(call):
    began = time.monotonic()
    call()
    return time.monotonic() - began


class Reads:
    """What a region's node says of those that it has answered."""

    def __init__(self, region):
        with urllib.request.urlopen(f"http://[{ADDRESSES[region]}]:8080/metrics") as answer:
            text = answer.read().decode()
        counts = dict(re.findall(r"(?m)^phalanx_reads_(\w+) (\d+)$", text))
        self.local_share = int(counts["local_total"]) / int(counts["total"])
        self._buckets = [(float(limit), int(count)) for limit, count in re.findall(
            r'(?m)^phalanx_grpc_server_handling_seconds_bucket\{le="(.+)",method="\S+/Get"\} (\d+)$', text)]

    def within_s(self, share):
        """How soon after its arrival so many of them were answered."""
        return next(limit for limit, count in self._buckets if count >= share * self._buckets[-1][1])


@test
def what_is_read_everywhere_is_read_at_home(story):
    mesh = Mesh(story, LEADER_MOVE_S=3)
    mesh.wait_until_all_follow()

    def run(*words):
        done = story.cli(*words, "-addr", mesh.others()[0].address, "-timeout", "60s")
        expect(done.status == 0, done)
        return done.out

    mesh.pin("lhr")
    leader = mesh.leader()
    before_s = writes_s(mesh, leader)[0]  # the quickest, as above
    run("reads", "set", "config/", "everywhere")
    wait_until(lambda: re.search("(?m)^config/ .* fra jnb lhr ord sin ", run("reads")), 60, "that all may read")

    is_over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1 + len(ADDRESSES)) as pool:
        changing = pool.submit(change_settings, leader, is_over)
        reading = [pool.submit(read_settings, mesh, region, 15) for region in ADDRESSES]
        meanwhile_s = writes_s(mesh, leader)[0]
        for reader in reading:
            reader.result()
        is_over.set()
        changing.result()
    for region in ADDRESSES:
        reads = Reads(region)
        story.say(f"{region} answers 99 % of reads within {1000 * reads.within_s(0.99):.1f} ms,",
                  "as it leads" if region == "lhr" else f"{reads.local_share:.1%} under a read lease")
        expect(region == "lhr" or reads.local_share > 0.9, region, reads.local_share)
        expect(is_soon(reads.within_s(0.9), NEAREST_S), region, reads.within_s(0.9))
    story.say(f"a write of another key: {1000 * before_s:.0f} ms before, {1000 * meanwhile_s:.0f} ms meanwhile")
    expect(meanwhile_s < 1.7 * before_s, before_s, meanwhile_s)  # Singapore's answer would double it

    # Its lease counts for half an election timeout at most, which is 2 s.
    client = leader.client()
    client.put("config/0", "with all")
    mesh.kill(mesh[machine("sin")])
    waits_s = [timed(lambda: client.put("config/0", "without Singapore")) for _ in range(2)]
    story.say(f"Singapore killed: the next write of a setting takes {waits_s[0]:.1f} s, the one after it",
              f"{waits_s[1]:.1f} s")
    expect(is_soon(waits_s[0], 4) and is_soon(waits_s[1], 1), waits_s)


if __name__ == "__main__":
    main()

"""Breaks machines and links under load, and judges what clients saw. See scripts/chaos.sh."""

import argparse
import concurrent.futures
import pathlib
import random
import signal
import subprocess
import sys
import threading
import time

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / "integration")]

import faults
from drivers import DRIVERS, ENDING_SIGNALS
from hosts import Hosts
from support import expect
from support.client import CallFailed, insist
from support.die_with_parent import DIE_WITH_THE_TEST
from support.history import NOT_APPLIED, OK, PRECONDITION, UNKNOWN, Clients, History
from support.story import run, slowness

# Writes that have to be acknowledged while machines are away, and afterwards.
WRITES_AWAY = 20
WRITES_BACK = 10

# Few enough that clients meet, and so many that members with read leases answer: what is being written
# takes longer.
KEYS = 12

# In which a write has to succeed again, elections over the longest links included.
PATIENCE_S = 60

# After the last harmless fault, every member has to serve within this time.
RECOVERY_S = 15


class Pulse(threading.Thread):
    """Writes through a node that is well, one after the other, and notes how long the slowest took."""

    def __init__(self, node, key):
        super().__init__(daemon=True)
        self.client = node.client()
        self.key = key
        self.longest_s = 0.0
        self.is_stopping = False

    def run(self):
        while not self.is_stopping:
            began = time.monotonic()
            try:
                insist(lambda: self.client.put(self.key, "", timeout=2 * slowness()))
            finally:
                self.longest_s = max(self.longest_s, time.monotonic() - began)
            time.sleep(0.01)

    def stop(self):
        self.is_stopping = True
        self.join()
        insist(lambda: self.client.delete(self.key, timeout=10))
        return self.longest_s


class Chaos:
    def __init__(self, story, driver, clients):
        self.story = story
        self.driver = driver
        self.client_count = clients
        self.group = driver.group
        self.totals = dict.fromkeys((OK, PRECONDITION, NOT_APPLIED, UNKNOWN), 0)
        self.longest_s = 0.0
        self.faults = 0

    # ---- A round: one machine away, then two, then everything is compared

    def round(self, number):
        history = History(self.story, self.driver.large_every)
        clients = Clients(history, self.group, count=self.client_count, keys=KEYS, timeout=5.0,
                          pause_s=0.01)
        clients.epoch = f"chaos-{self.story.random.getrandbits(32):08x}-{number}"
        clients.start()
        clients.wait_for(WRITES_BACK, PATIENCE_S)
        away = [self.restart(clients, count) for count in (1, 2)]
        clients.stop()
        self.read_after_write(clients.epoch)
        self.judge(history)
        self.count(history)
        print(f"round {number}: {', then '.join(away)}: "
              f"{history.count(OK, PRECONDITION)} operations answered, "
              f"{history.count(NOT_APPLIED)} refused, {history.count(UNKNOWN)} unknown; "
              f"reads after writes and history are right", flush=True)

    def restart(self, clients, count):
        """Says who was away, and how long the slowest write took meanwhile."""
        nodes = self.story.random.sample(list(self.group), count)
        leader = self.group.leader()
        term = leader.client().status(timeout=10).term
        well = leader if leader not in nodes else self.group.others(*nodes)[0]
        pulse = Pulse(well, f"{clients.epoch}/pulse")
        pulse.start()
        self.driver.take_down(nodes)
        clients.wait_for(WRITES_AWAY, PATIENCE_S)
        self.driver.bring_back(nodes)
        second = self.group.wait_until_all_follow(seconds=PATIENCE_S)
        clients.wait_for(WRITES_BACK, PATIENCE_S)
        longest_s = pulse.stop()
        has_new_leader = insist(second.client().status).term != term
        told = (f"{' and '.join(map(self.driver.place, nodes))}, a write took up to {longest_s:.1f} s"
                f"{' with a new leader' if has_new_leader else ''}")
        if self.driver.stalls_s:
            expect(longest_s < self.driver.stalls_s[has_new_leader] * slowness(), told)
        self.longest_s = max(self.longest_s, longest_s)
        self.faults += count
        return told

    def read_after_write(self, name):
        """What one node acknowledged, every node shows at once."""
        for writer in self.group:
            key, value = f"{name}/after-{writer.name}", name.encode()
            insist(lambda: writer.client().put(key, value, timeout=10))
            for reader in self.group:
                answer = insist(lambda: reader.client().get(key, timeout=10))
                expect(answer.value == value, f"written through {writer.name}, not read through",
                       reader.name)
            insist(lambda: writer.client().delete(key, timeout=10))

    def judge(self, history):
        """All nodes hold the same, and everything that was seen fits one order."""
        self.group.wait_level(seconds=PATIENCE_S)
        for node in self.group:
            history.read_everything(node.client())
        history.check()
        self.clean(history)

    def clean(self, history):
        """It was somebody's cluster before, and is again."""
        client = next(iter(self.group)).client()
        for key in history.keys:
            try:
                client.delete(key, timeout=10)
            except CallFailed as failed:
                print(f"a key of ours stays, {key}: {failed}", flush=True)

    def count(self, history):
        for outcome in self.totals:
            self.totals[outcome] += history.count(outcome)

    # ---- All of them

    def conclude(self):
        """Makes the checks that follow the last round, and returns the end of the summary."""
        return f"a write took up to {self.longest_s:.1f} s"

    def run(self, rounds):
        self.group.wait_until_all_follow(seconds=PATIENCE_S)
        for number in range(1, rounds + 1):
            self.round(number)
        conclusion = self.conclude()
        answered = self.totals[OK] + self.totals[PRECONDITION]
        attempted = sum(self.totals.values())
        print(f"{rounds} rounds, {self.faults} faults, 0 violations: {answered} of {attempted} "
              f"operations answered ({100 * answered / attempted:.2f} %), "
              f"{self.totals[NOT_APPLIED]} refused, {self.totals[UNKNOWN]} unknown; {conclusion}", flush=True)


class HarmlessFaults(Chaos):
    """Overlaps faults that damage no data. They may cost the quorum, but the cluster must come back by itself."""

    def __init__(self, story, clients, seconds):
        self.chance = random.Random(story.random.random())  # for the faults, whatever the number of clients
        super().__init__(story, Hosts(story), clients)
        self.seconds = seconds

    def round(self, number):
        plan = faults.plan(self.chance, list(self.group.nodes), self.seconds)
        history = History(self.story)
        clients = Clients(history, self.group, count=self.client_count, keys=2, tries=2, timeout=1.0, pause_s=0.5)
        clients.epoch = f"chaos-{number}"
        clients.start().wait_for(1, PATIENCE_S)
        self.inflict(plan, clients, number)
        took_s = self.driver.wait_until_all_serve(PATIENCE_S)
        expect(took_s <= RECOVERY_S, f"the last member served {took_s:.1f} s after the last fault")
        clients.stop()
        self.read_after_write(clients.epoch)
        self.judge(history)
        self.count(history)
        self.driver.expect_same_members()
        self.driver.expect_backup()
        self.longest_s = max(self.longest_s, took_s)
        self.faults += len(plan)
        print(f"round {number}: {len(plan)} faults, {clients.written} writes; all serve after {took_s:.1f} s",
              flush=True)

    def inflict(self, plan, clients, number):
        """The clients move on to new keys every few seconds, so that no later write hides a lost one."""
        began_at, active = time.monotonic(), []
        while (now_s := time.monotonic() - began_at) < self.seconds:
            before, active = active, [fault for fault in plan if fault.is_active_at(now_s)]
            for fault in active:
                if fault not in before:
                    self.story.say(time.strftime("%T", time.gmtime()), fault)
            self.driver.apply(active)
            clients.epoch = f"chaos-{number}-{now_s // 15:.0f}"
            time.sleep(0.1)
        self.story.say(time.strftime("%T", time.gmtime()), "all faults end")

    def conclude(self):
        self.driver.expect_no_alerts()
        return f"a recovery took up to {self.longest_s:.1f} s"


def run_seeds(given):
    """Runs each seed in a process of its own, and shows all output of those that fail. Returns the exit status."""
    def run_seed(seed):
        options = {**vars(given), "seed": seed}
        words = [f"--{name}={options[name]}" for name in ("driver", "rounds", "seconds", "clients", "seed")]
        done = subprocess.run([*DIE_WITH_THE_TEST, sys.executable, __file__, *words], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if done.returncode == 0:
            print(f"seed {seed}:", *(line for line in done.stdout.splitlines() if "0 violations" in line), flush=True)
        else:
            print(f"{done.stdout}replay: scripts/chaos.sh {' '.join(words)}", flush=True)
        return done.returncode

    with concurrent.futures.ThreadPoolExecutor(given.jobs) as pool:
        statuses = list(pool.map(run_seed, range(given.seed, given.seed + given.seeds)))
    print(f"{statuses.count(0)} of {given.seeds} seeds passed")
    return statuses[0] if len(set(statuses)) == 1 else 1


def arguments():
    parser = argparse.ArgumentParser(prog="scripts/chaos.sh")
    parser.add_argument("app", nargs="?", help="the Fly.io app")
    parser.add_argument("address", nargs="?", help="host:port of one of its nodes")
    parser.add_argument("--driver", choices=[*sorted(DRIVERS), "harmless"], default="fly")
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--clients", type=int, default=6)
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(10**9))
    parser.add_argument("--seeds", type=int, default=1, help="how many consecutive seeds to run")
    parser.add_argument("--jobs", type=int, default=4, help="how many seeds run at a time")
    parser.add_argument("--seconds", type=int, default=150, help="the length of a round of harmless faults")
    given = parser.parse_args()
    if given.driver == "fly" and not given.address:
        parser.error("which APP, and the ADDR of one of its nodes?")
    if given.rounds < 1 or given.clients < 1:
        parser.error("at least one round and one client")
    if min(given.seeds, given.jobs, given.seconds) < 1:
        parser.error("--seeds, --jobs and --seconds must be at least 1")
    if given.driver == "fly" and given.seeds > 1:
        parser.error("an app can run only one seed at a time")
    return given


def end(*_):
    """Only once, so that the story's end can start the stopped machines."""
    for number in ENDING_SIGNALS:
        signal.signal(number, signal.SIG_IGN)
    sys.exit(1)


def main():
    given = arguments()
    if given.seeds > 1:
        sys.exit(run_seeds(given))
    problem = given.driver == "fly" and DRIVERS["fly"].problem(given.app, given.address)
    if problem:
        sys.exit(f"chaos: {problem}")
    for number in ENDING_SIGNALS:
        signal.signal(number, end)
    print(f"seed {given.seed}, {given.rounds} rounds, driver {given.driver}", flush=True)

    def chaos(story):
        if given.driver == "harmless":
            HarmlessFaults(story, given.clients, given.seconds).run(given.rounds)
        else:
            Chaos(story, DRIVERS[given.driver](story, given.app, given.address), given.clients).run(given.rounds)
    told = run(chaos, given.seed)
    print(told, flush=True)
    sys.exit(0 if told.startswith("ok") else 77 if told.startswith("skipped") else 1)


if __name__ == "__main__":
    main()

"""A secure cluster with a writer and a watcher in each language, and the checks of what they print."""

import itertools
import json
import time

from support.examples import Watcher, Writer, examples
from support.keyed import OLD
from support.server import Server
from support.story import expect, slowness, wait_until
from support.threads import Threads

COUNTER = "app/counter"
OUTAGE_S = 20
CLIENTS = ["client"]  # their name for the proxy


class Load(Threads):
    """Each writer takes turns to put its own key and to increment the shared counter."""

    def __init__(self, scene):
        super().__init__(scene.story, [0])
        self.scene = scene
        scene.story.at_end(self.stop)

    def work(self, _number, _chance):
        while not self.is_stopping:
            for writer in self.scene.writers:
                if writer.is_idle() and len(writer.commands) % 2:
                    writer.send(f"increment {COUNTER}")
                elif writer.is_idle():
                    put_own_key(writer)
            time.sleep(0.1)


def is_ready(node):
    """After a restore, a node may restart by itself."""
    try:
        return node.is_serving() and Server.http_now(node, "/ready")[0] == 200
    except OSError:
        return False


def put_own_key(writer):
    writer.send(f"put app/{writer.language} {len(writer.commands)}")


def changes_of(writes):
    """What a watcher prints for these (revision, command). Each increment must have added exactly 1."""
    counts = itertools.count(1)
    return [f"{revision} put {COUNTER} {next(counts)}" if command.startswith("increment") else f"{revision} {command}"
            for revision, command in sorted(writes)]


def revision_of(line):
    return int(line.split()[0])


class Scene:
    """All programs begin on the node `first`, which leads. They reach the nodes through the cluster's proxy."""

    def __init__(self, story, **settings):
        built = examples().values()
        self.story = story
        self.cluster = story.cluster(3, CLUSTER_KEY=OLD, **{"TICK_MS": 100, "ELECTION": 20, **settings})
        self.first = self.cluster["a"]
        self.start(*self.cluster)
        self.cli("transfer-leader", self.first.name)
        certs = story.directory / "certs"
        expect(story.cli("cert", "billing", "-dir", certs, PHALANX_CLUSTER_KEY=OLD).status == 0)
        ports = [self.cluster.links.lead_to(node.name, node.port.number, *CLIENTS) for node in self.cluster]
        self.environment = {"PHALANX_ADDR": ",".join(f"127.0.0.1:{port}" for port in ports),
                            "PHALANX_TLS_CA": str(certs / "ca.pem"), "PHALANX_TLS_CERT": str(certs / "billing.pem"),
                            "PHALANX_TLS_KEY": str(certs / "billing.key")}
        self.watchers = [Watcher(story, example, self.environment) for example in built]
        wait_until(lambda: all(watcher.lines() for watcher in self.watchers), 60, "the first listings")
        self.writers = [Writer(story, example, self.environment) for example in built]
        self.other_writes = []  # (revision, command) of programs that are not in `writers`
        self.rolled_back = range(0)  # the revisions that a restore has taken back
        self.listings = 1  # how many each watcher must have printed
        self.resume_load()
        wait_until(lambda: all(len(writer.lines()) > 4 for writer in self.writers), 60, "the first writes")

    def start(self, *nodes):
        for node in nodes:
            node.launch()
        for node in nodes:
            wait_until(lambda node=node: is_ready(node), 60, f"that {node.name} is ready")

    def cli(self, *words, node=None):
        done = self.story.cli(*words, "-o", "json", "-timeout", "60s", "-addr", (node or self.first).address,
                              PHALANX_CLUSTER_KEY=OLD)
        expect(done.status == 0, done)
        return json.loads(done.out)

    def resume_load(self):
        self.load = Load(self).start()

    def pause_load(self):
        self.load.stop()
        self.wait_for_writers()

    def wait_for_writers(self):
        wait_until(lambda: all(writer.is_idle() for writer in self.writers), 60, "the last writes")

    def writes(self):
        acknowledged = self.other_writes + [write for writer in self.writers for write in writer.acknowledged()]
        return [write for write in acknowledged if write[0] not in self.rolled_back]

    def expect_service(self):
        """Each writer finishes a put and an increment that it began after this call, and each watcher prints a
        change that was made after it. The limit stretches only while the machine is overloaded."""
        began, stretch = time.monotonic(), slowness()
        goals = {writer: len(writer.commands) + 2 for writer in self.writers}

        def wait_for(programs, is_served):
            nonlocal stretch
            while late := [program for program in programs if not is_served(program)]:
                stretch = max(stretch, slowness())
                expect(time.monotonic() - began < OUTAGE_S * stretch, "no service in time:", *late)
                time.sleep(0.1)
            return time.monotonic() - began

        writes_s = wait_for(self.writers, lambda writer: len(writer.lines()) >= goals[writer])
        newest = max(self.writes())[0]
        watches_s = wait_for(self.watchers, lambda watcher: self._has_seen(watcher, newest))
        self.story.say(f"writes after {writes_s:.1f} s, watches after {watches_s:.1f} s")

    @staticmethod
    def _has_seen(watcher, revision):
        return any(line != "listing" and revision_of(line) >= revision for line in watcher.lines())

    def expect_exact_history(self):
        """Stops the load. Since its last listing, each watcher has printed the acknowledged writes and no others."""
        self.pause_load()
        history = changes_of(self.writes())
        for watcher in self.watchers:
            wait_until(lambda watcher=watcher: self._has_seen(watcher, revision_of(history[-1])), 60, "the last change")
            lines = watcher.lines()
            expect(lines.count("listing") == self.listings, "listed", lines.count("listing"), "times:", watcher)
            printed = list(itertools.takewhile(lambda line: line != "listing", reversed(lines)))[::-1]
            starts = range(len(history) + 1) if self.listings > 1 else [0]
            expect(any(printed == self._listing_of(history[:start]) + history[start:] for start in starts),
                   watcher, "printed", printed, "for", history)

    @staticmethod
    def _listing_of(changes):
        return [change for _, change in sorted({change.split()[2]: change for change in changes}.items())]

"""Fly.io's machines as processes in network namespaces, which deploy/start.sh starts. They need no image.

A volume is a folder, and DATA_DIR names it."""

import concurrent.futures
import itertools
import os
import secrets
import threading
import types

import fly_machines
from engine import attempt
from support.server import EXIT_REMOVED
from support.story import ROOT, SANITIZERS, SERVER

_numbers = itertools.count(0x10)


class Host:
    def __init__(self, app):
        self.app, self.id, self.ip = app, secrets.token_hex(7), f"fdaa::{next(_numbers):x}"
        self.server = app.spawn(app.network.machine, self.id, self.ip)
        self.plug = self.server.plug

    def execute(self, words, stdin="", **variables):
        path = f"{os.path.dirname(self.app.program)}:{ROOT / 'deploy'}:{os.environ['PATH']}"
        return attempt(*self.server.inside(), *words, stdin=stdin,
                       env={"PATH": path, "HOME": str(self.app.story.directory), **SANITIZERS, **variables})


class Machine(fly_machines.Machine):
    command_delay_s = retry_interval_s = 0.3

    def __init__(self, app, volume, guest):
        super().__init__(app, Host(app), volume, guest)
        self.server = self.host.server
        self.server.program = ROOT / "deploy/start.sh"
        self.log = self.server.log
        self._restarts, self._lock = 0, threading.Lock()
        app.story.at_end(self.end)

    def launch(self, variables):
        self.server.settings = {**variables, "DATA_DIR": str(self.volume.path), "PHALANX_SERVER": self.app.program,
                                "START_USER": "root", "START_STAY": "0"}
        self._restarts = 0
        self._run()

    def _run(self):
        self.app.spawn(self.server.launch)
        self.server.plan_removal()
        threading.Thread(target=self._restart_if_removed, args=(self.server.process,), daemon=True).start()

    def _restart_if_removed(self, process):
        """Fly.io restarts a server after any exit, but the others fail the test."""
        if process.wait() == EXIT_REMOVED:
            with self._lock:
                if not self._stopped.is_set():
                    self._restarts += 1
                    self._run()

    def halt(self, seconds):
        with self._lock:
            if seconds and self.server.is_running():
                self.server.terminate(seconds=seconds)
            self.server.end()

    def execute(self, words):
        return self.host.execute(words, **self.server.settings)

    def restart_count(self):
        return self._restarts


class App(fly_machines.App):
    """`program` is the server that machines run from their next start."""

    def __init__(self, story, name):
        super().__init__(story, name)
        self.program = SERVER
        self._spawner = concurrent.futures.ThreadPoolExecutor(1)
        story.at_end(self._spawner.shutdown)

    def spawn(self, function, *arguments):
        """A process dies with the thread that started it, so one thread starts them all."""
        return self._spawner.submit(function, *arguments).result()

    def new_host(self):
        return Host(self)

    def new_volume(self, name, region, size_gb):
        volume_id = f"vol_{secrets.token_hex(8)}"
        return types.SimpleNamespace(id=volume_id, name=name, region=region, size_gb=size_gb, machine=None,
                                     path=self.story.directory / volume_id)

    def new_machine(self, volume, guest):
        return Machine(self, volume, guest)

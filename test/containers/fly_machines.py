"""What Fly.io gives an app: machines on an IPv6-only network, DNS and health checks.

fly_containers.py runs the machines as containers of the real image, and fly_processes.py as plain processes."""

import http.client
import json
import socket
import threading
import time

from engine import run
from support.network import BRIDGE, Network


def seconds(text):
    return int(text[:-1]) * {"s": 1, "m": 60}[text[-1]]


class Machine:
    """A subclass runs the server: it has launch(variables), halt(seconds), execute(words) and restart_count()."""

    command_delay_s = 2  # from the response of the API to the effect
    retry_interval_s = None  # after a failed check, instead of the interval in fly.toml

    def __init__(self, app, host, volume, guest):
        self.app, self.host, self.id, self.ip = app, host, host.id, host.ip
        self.guest = guest
        self.volume, self.region, volume.machine = volume, volume.region, self
        self.state = "stopped"
        self.host_status = "ok"  # or "unreachable" or "unknown"
        self._change = None  # the thread that is changing its state
        self.checks = {}  # by name: whether it passed last
        self.health_failures = []  # of /health, after it had passed
        self._stopped = threading.Event()

    def begin(self, state, change):
        """Fly.io's API responds before a machine has started or stopped."""
        def run_later():
            time.sleep(self.command_delay_s)
            change()

        self.state = state
        self._change = threading.Thread(target=run_later, daemon=True)
        self._change.start()

    def settle(self):
        if self._change:
            self._change.join()

    def end(self):
        self.settle()
        self._stopped.set()

    def start(self):
        """With the app's current configuration and secrets."""
        config = self.app.config
        variables = {**config["env"], **self.app.secrets, "FLY_APP_NAME": self.app.name, "FLY_MACHINE_ID": self.id,
                     "FLY_REGION": self.region, "FLY_PRIVATE_IP": self.ip}
        self._stopped.set()
        self.host.plug(True)
        self.launch(variables)
        self.state = "started"
        self.app.update_dns()
        self.checks, self._stopped = dict.fromkeys(config["checks"], False), threading.Event()
        for name, check in config["checks"].items():
            threading.Thread(target=self._probe, args=(name, check, self.checks, self._stopped), daemon=True).start()

    def stop(self, is_graceful=True):
        """A stopped machine refuses nothing: its address is silent."""
        self._stopped.set()
        self.halt(self.app.config["kill_timeout"] if is_graceful else 0)
        self.host.plug(False)
        self.state = "stopped"
        self.app.update_dns()

    def kill(self):
        self.stop(is_graceful=False)

    def get(self, path, port=8080, timeout=30):
        connection = http.client.HTTPConnection(self.ip, port, timeout=timeout)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def is_ready_voter(self):
        try:
            return (self.state == "started" and self.get("/ready")[0] == 200 and
                    json.loads(self.get("/health")[1])["state"] != "LEARNER")
        except (OSError, http.client.HTTPException):
            return False

    def _try(self, check):
        """Returns the failure, if any."""
        try:
            if check["type"] == "tcp":
                socket.create_connection((self.ip, check["port"]), seconds(check["timeout"])).close()
                return None
            status, body = self.get(check["path"], check["port"], seconds(check["timeout"]))
            return None if status == 200 else f"{status} {body}"
        except (OSError, http.client.HTTPException) as error:
            return repr(error)

    def _probe(self, name, check, results, stopped):
        while not stopped.is_set():
            failure = self._try(check)
            if failure and results[name] and name == "health" and not stopped.is_set():
                self.health_failures.append(failure)
            results[name] = not failure
            stopped.wait((failure and self.retry_interval_s) or seconds(check["interval"]))

    def wait_for_checks(self):
        self.settle()
        deadline = time.monotonic() + seconds(self.app.config["deploy"]["wait_timeout"])
        while not all(self.checks.values()) and time.monotonic() < deadline:
            time.sleep(0.5)
        return all(self.checks.values())


class App:
    """A subclass has new_host(), new_volume(name, region, size_gb) and new_machine(volume, guest)."""

    def __init__(self, story, name):
        self.story = story
        self.reset(name)
        self.outages = []  # restarts that left fewer than three ready voters
        self._dns_lock = threading.Lock()
        self.network = Network(story)
        run("ip", "link", "set", BRIDGE, "address", "02:00:00:00:00:01")  # or it changes with its ports
        self.network.start_name_server()

    def reset(self, name):
        """It stands for an app of this name that has yet to be created."""
        self.name, self.exists = name, False
        self.config = None  # fly.toml of the last deploy
        self.has_complete_release = False
        self.secrets, self.volumes, self.machines = {}, [], []

    def update_dns(self):
        with self._dns_lock:
            self.network.tell(f"{self.name}.internal",
                               [one for one in self.machines if one.state in ("started", "stopping")])

    def check_quorum_without(self, machine):
        others = [one.id for one in self.machines if one is not machine and one.is_ready_voter()]
        if len(others) < 3 and machine.is_ready_voter():
            self.outages.append(f"{machine.id} was restarted while only {others} could vote")

    def machine_in(self, region):
        return next(machine for machine in self.machines if machine.region == region)

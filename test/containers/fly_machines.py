"""What Fly.io gives an app: ext4 volumes, machines on an IPv6-only network, DNS and health checks.

A machine is a container of the real image. It joins the network namespace of a sleeping container,
so it keeps its address when it restarts."""

import http.client
import itertools
import json
import secrets
import socket
import threading
import time

from engine import attempt, run
from image import IMAGE
from support.network import BRIDGE, NAME_SERVER, Network

_numbers = itertools.count(0x10)
COMMAND_DELAY_S = 2  # from the response of the API to the effect


def seconds(text):
    return int(text[:-1]) * {"s": 1, "m": 60}[text[-1]]


class Volume:
    def __init__(self, story, name, region, size_gb):
        self.id, self.name, self.region = f"vol_{secrets.token_hex(8)}", name, region
        self.machine, self.size_gb = None, size_gb
        self.path = story.directory / self.id
        self.path.mkdir()
        image = self.path.with_suffix(".img")
        run("mkfs.ext4", "-q", image, f"{size_gb}G")
        run("mount", "-o", "loop", image, self.path)
        story.at_end(lambda: attempt("umount", "--lazy", self.path))


class Host:
    """A sleeping container with an address on the private network."""

    def __init__(self, app):
        self.app, self.docker = app, app.docker
        number = next(_numbers)
        self.id, self.ip, self._cable = secrets.token_hex(7), f"fdaa::{number:x}", f"fly{number}"
        self.container = f"phalanx-test-{self.id}-host"
        app.story.at_end(lambda: self.docker.attempt("rm", "--force", "--volumes", self.container))
        self.docker("run", "--detach", f"--name={self.container}", "--network=none", "--no-healthcheck",
                    "--sysctl=net.ipv6.conf.all.disable_ipv6=0", "--sysctl=net.ipv6.conf.default.disable_ipv6=0",
                    f"--volume={app.resolver}:/etc/resolv.conf:ro", IMAGE, "sleep", "infinity")
        pid = self.docker.inspect(self.container)["State"]["Pid"]
        run(*f"ip link add {self._cable} mtu 1420 type veth peer eth0 mtu 1420 netns {pid}".split())
        for step in ("link set eth0 up", f"addr add {self.ip}/64 dev eth0 nodad"):
            run("nsenter", "--target", pid, "--net", "ip", *step.split())
        run("ip", "link", "set", self._cable, "up")
        self.plug(True)

    def plug(self, is_connected):
        run("ip", "link", "set", self._cable, *(("master", BRIDGE) if is_connected else ("nomaster",)))


class Machine(Host):
    def __init__(self, app, volume, guest):
        super().__init__(app)
        self.guest = guest
        self.volume, self.region, volume.machine = volume, volume.region, self
        self.node = self.data_dir = f"phalanx-test-{self.id}"
        self.state = "stopped"
        self.host_status = "ok"  # or "unreachable" or "unknown"
        self._change = None  # the thread that is changing its state
        self.checks = {}  # by name: whether it passed last
        self.health_failures = []  # of /health, after it had passed
        self._stopped = threading.Event()
        app.story.servers.append(self)
        app.story.at_end(self.remove)
        app.story.at_end(self.settle)

    def log(self, everything=True):
        del everything
        return self.docker.logs(self.node)

    def begin(self, state, change):
        """Fly.io's API responds before a machine has started or stopped."""
        def run_later():
            time.sleep(COMMAND_DELAY_S)
            change()

        self.state = state
        self._change = threading.Thread(target=run_later, daemon=True)
        self._change.start()

    def settle(self):
        if self._change:
            self._change.join()

    def start(self):
        """With the app's current configuration and secrets."""
        config = self.app.config
        variables = {**config["env"], **self.app.secrets, "FLY_APP_NAME": self.app.name, "FLY_MACHINE_ID": self.id,
                     "FLY_REGION": self.region, "FLY_PRIVATE_IP": self.ip}
        self.remove()
        self.plug(True)
        self.docker("run", "--detach", f"--name={self.node}", f"--network=container:{self.container}",
                    "--no-healthcheck", f"--restart={config['restart'][0]['policy']}",
                    f"--memory={self.guest['memory_mb']}m", f"--stop-signal={config['kill_signal']}",
                    f"--volume={self.volume.path}:{config['mounts'][0]['destination']}",
                    f"--volume={self.app.resolver}:/etc/resolv.conf:ro",
                    *(f"--env={name}={value}" for name, value in variables.items()), IMAGE)
        self.state = "started"
        self.app.update_dns()
        self.checks, self._stopped = dict.fromkeys(config["checks"], False), threading.Event()
        for name, check in config["checks"].items():
            threading.Thread(target=self._probe, args=(name, check, self.checks, self._stopped), daemon=True).start()

    def stop(self, is_graceful=True):
        """A stopped machine refuses nothing: its address is silent."""
        self._stopped.set()
        self.docker.attempt("stop", f"--time={self.app.config['kill_timeout'] if is_graceful else 0}", self.node)
        self.plug(False)
        self.state = "stopped"
        self.app.update_dns()

    def kill(self):
        self._stopped.set()
        self.docker.attempt("kill", self.node)
        self.stop(is_graceful=False)

    def remove(self):
        self._stopped.set()
        try:
            self.docker.expect_no_crash(self.node)
        finally:
            self.docker.attempt("rm", "--force", self.node)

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
            stopped.wait(seconds(check["interval"]))

    def wait_for_checks(self):
        self.settle()
        deadline = time.monotonic() + seconds(self.app.config["deploy"]["wait_timeout"])
        while not all(self.checks.values()) and time.monotonic() < deadline:
            time.sleep(0.5)
        return all(self.checks.values())


class App:
    def __init__(self, story, docker, name):
        self.story, self.docker = story, docker
        self.reset(name)
        self.outages = []  # restarts that left fewer than three ready voters
        self._dns_lock = threading.Lock()
        self.resolver = story.directory / "resolv.conf"
        self.resolver.write_text(f"nameserver {NAME_SERVER}\n")
        self._network = Network(story)
        run("ip", "link", "set", BRIDGE, "address", "02:00:00:00:00:01")  # or it changes with its ports
        self._network.start_name_server()

    def reset(self, name):
        """It stands for an app of this name that has yet to be created."""
        self.name, self.exists = name, False
        self.config = None  # fly.toml of the last deploy
        self.has_complete_release = False
        self.secrets, self.volumes, self.machines = {}, [], []

    def update_dns(self):
        with self._dns_lock:
            self._network.tell(f"{self.name}.internal",
                               [one for one in self.machines if one.state in ("started", "stopping")])

    def check_quorum_without(self, machine):
        others = [one.id for one in self.machines if one is not machine and one.is_ready_voter()]
        if len(others) < 3 and machine.is_ready_voter():
            self.outages.append(f"{machine.id} was restarted while only {others} could vote")

    def machine_in(self, region):
        return next(machine for machine in self.machines if machine.region == region)

"""The flyctl commands that deploy/fly.sh, scripts/chaos.sh and the manual use, for one app.

Each behaves as flyctl's source of August 2026 does without a terminal. Unknown commands and flags fail.
Like flyctl, `machine start`, `stop` and `kill` and `scale count` return before they take effect."""

import argparse
import collections
import json
import os
import pathlib
import shlex
import socket
import socketserver
import threading
import traceback

import tomllib
from fly_machines import Machine, Volume
from support.network import TEST_ADDRESS
from support.s3 import SECRET, Bucket
from support.story import ROOT

# Command: the flags with a value, and those without.
FLAGS = {
    "launch": ("name region", "copy-config no-deploy ha=false"),
    "deploy": ("app primary-region image image-label only-machines strategy vm-size vm-memory",
               "ha=false build-only push update-only detach"),
    "apps list": ("", "quiet"),
    "apps create": ("org", ""),
    "secrets list": ("app", "json"),
    "secrets set": ("app", "stage"),
    "secrets import": ("app", "stage"),
    "storage create": ("app name", "yes"),
    "volumes list": ("app", "json"),
    "volumes create": ("app region size", "yes"),
    "volumes destroy": ("app", "yes"),
    "scale count": ("app region max-per-region", "yes"),
    "machine list": ("app", "json"),
    "machine start": ("app", ""),
    "machine stop": ("app", ""),
    "machine kill": ("app", ""),
    "machine clone": ("app region", ""),
    "machine destroy": ("app", "force"),
    "ssh console": ("app machine command", "quiet"),
}


class PrivateBucket(Bucket):
    """On the machines' network."""

    address_family = socket.AF_INET6

    def server_bind(self):
        self.socket.bind((TEST_ADDRESS, 0))
        self.server_port = self.socket.getsockname()[1]


class Failure(Exception):
    """flyctl prints this and exits with 1."""


def require(condition, message):
    if not condition:
        raise Failure(message)


def parse(words):
    command = next((name for name in FLAGS if words[:len(name.split())] == name.split()), None)
    require(command, f"unknown command {words}")
    parser = argparse.ArgumentParser(allow_abbrev=False)
    parser.add_argument("arguments", nargs="*")
    for flags, action in zip(FLAGS[command], ("store", "store_true"), strict=True):
        for flag in flags.split():
            parser.add_argument(f"--{flag}", *["-C"] * (flag == "command"), action=action)
    given, unknown = parser.parse_known_args(words[len(command.split()):])
    require(not unknown, f"unknown flag: {unknown}")
    return command, given


def as_json(objects):
    return json.dumps(objects, indent=4) + "\n"


def guest_of(size, memory):
    kind, *_, cpus = (size or "shared-cpu-1x").split("-")
    memory = memory or "256"
    return {"cpu_kind": kind, "cpus": int(cpus.removesuffix("x")),
            "memory_mb": int(memory.rstrip("mgb")) * (1024 if "g" in memory else 1)}


class Flyctl:
    """`before` and `after` get each command's name, and may pause or raise Failure."""

    def __init__(self, app):
        self.app = app
        self.before = self.after = lambda command: None
        self.configured_app = tomllib.loads((ROOT / "fly.toml").read_text())["app"]
        self.has_agreed_to_terms = True
        self.images = set()  # that were pushed
        self.bucket = None
        self.restarts = []  # of running machines, by deploys and secrets
        flyctl = self

        class Handler(socketserver.StreamRequestHandler):
            def handle(self):
                self.wfile.write(json.dumps(flyctl.run(*json.loads(self.rfile.readline()))).encode())

        path = str(app.story.directory / "fly.sock")
        server = socketserver.ThreadingUnixStreamServer(path, Handler)
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        app.story.at_end(server.shutdown)
        self.environment = {**os.environ, "FLY_STAND_IN": path, "XDG_CONFIG_HOME": str(app.story.directory),
                            "PATH": f"{pathlib.Path(__file__).parent}:{os.environ['PATH']}"}

    def run(self, words, stdin, directory, default_app):
        """Returns the exit status, stdout and stderr."""
        try:
            command, given = parse(words)
            given.stdin, given.directory = stdin, pathlib.Path(directory)
            if "app" in given:
                name = given.app or default_app or self.configured_app
                require(self.app.exists and name == self.app.name, f'Could not find App "{name}"')
            self.before(command)
            out = getattr(self, command.replace(" ", "_"))(given)
            self.after(command)
            return 0, out or "", ""
        except Failure as failure:
            return 1, "", f"Error: {failure}\n"
        except Exception:  # noqa: BLE001 - a fault of the stand-in has to reach the test's output
            return 70, "", traceback.format_exc()

    # ---- Apps and secrets

    def apps_list(self, _):
        return "".join(f" {name:30}\t\n" for name in [f"{self.app.name}-other", *[self.app.name] * self.app.exists])

    def apps_create(self, given):
        require(given.arguments == [self.app.name] and not self.app.exists, "Name has already been taken")
        self.app.exists = True

    def launch(self, given):
        given.arguments = [given.name]
        self.apps_create(given)
        self.configured_app = given.name
        if not given.no_deploy:
            _, flags = parse(["deploy", "--primary-region", given.region])
            flags.directory = given.directory
            self.deploy(flags)

    def secrets_list(self, _):
        return as_json([{"name": name, "digest": "0" * 16, "status": "Staged"} for name in self.app.secrets] or None)

    def secrets_set(self, given):
        require(given.arguments, "requires at least one SECRET=VALUE pair")
        self.app.secrets.update(pair.split("=", 1) for pair in given.arguments)
        if not given.stage:
            self._deploy_secrets()

    def _deploy_secrets(self):
        """With the configuration of the last release, not fly.toml. The secrets are stored already."""
        for machine in self.app.machines:
            require(machine.host_status == "ok", f"failed to acquire a lease on {machine.id}")
        self._restart(self.app.machines)

    def secrets_import(self, given):
        given.arguments = [line.partition("#")[0] for line in given.stdin.splitlines()]
        self.secrets_set(given)

    def storage_create(self, given):
        require(given.yes or self.has_agreed_to_terms,
                "To agree, the --yes flag must be specified when not running interactively")
        require("BUCKET_NAME" not in self.app.secrets, "A Tigris bucket already exists for this app")
        require(given.name == "bucket", "the mock serves only a bucket named bucket")
        self.bucket = PrivateBucket(self.app.story)
        port = self.bucket.server_port
        self.app.secrets.update(BUCKET_NAME=given.name, AWS_REGION="auto", AWS_ACCESS_KEY_ID="tid_mock",
                                AWS_SECRET_ACCESS_KEY=SECRET, AWS_ENDPOINT_URL_S3=f"http://[{TEST_ADDRESS}]:{port}")
        self._deploy_secrets()

    # ---- Volumes

    def volumes_list(self, _):
        return as_json([{"id": one.id, "name": one.name, "state": "created", "size_gb": one.size_gb,
                         "region": one.region, "attached_machine_id": one.machine and one.machine.id}
                        for one in self.app.volumes])

    def volumes_create(self, given):
        require(given.yes or self.app.volumes, "yes flag must be specified when not running interactively")
        self.app.volumes.append(Volume(self.app.story, given.arguments[0], given.region, int(given.size)))

    def volumes_destroy(self, given):
        require(given.yes, "yes flag must be specified when not running interactively")
        volume = next((one for one in self.app.volumes if [one.id] == given.arguments), None)
        require(volume and not volume.machine, "failed destroying volume: it is unknown or attached")
        self.app.volumes.remove(volume)

    # ---- Deploying and scaling

    def _create_machine(self, region, guest, needs_volume=False):
        """It takes the region's first unattached volume, whatever that holds."""
        name = self.app.config["mounts"][0]["source"]
        free = [one for one in self.app.volumes if (one.name, one.region, one.machine) == (name, region, None)]
        if not free:
            require(not needs_volume, f"New machine in group 'app' needs an unattached volume in region '{region}'")
            size_gb = self.app.machines[0].volume.size_gb if self.app.machines else 1
            free.append(Volume(self.app.story, name, region, size_gb))
            self.app.volumes.append(free[0])
        machine = Machine(self.app, free[0], guest)
        self.app.machines.append(machine)
        machine.begin("created", machine.start)
        return machine

    def _wait_for_checks(self, machine):
        require(machine.wait_for_checks(), f"timeout waiting for health checks of {machine.id}: {machine.checks}")

    def _restart(self, machines, is_detached=False):
        """Only a rolling deploy that is not detached waits for each machine before it stops the next."""
        for machine in machines:
            machine.settle()
            if machine.state == "started":
                require(self.app.config["deploy"]["max_unavailable"] == 1, "the stand-in updates one at a time")
                self.restarts.append(machine)
                self.app.check_quorum_without(machine)
                machine.stop()
                machine.begin("replacing", machine.start)
                if not is_detached and self.app.config["deploy"]["strategy"] != "immediate":
                    self._wait_for_checks(machine)

    def deploy(self, given):
        """Every image is the one that the stage `image` built. The release stores --strategy, but not --detach."""
        if given.push:
            self.images.add(f"registry.fly.io/{self.app.name}:{given.image_label}")
        if given.build_only:
            return
        require(not given.image or given.image in self.images, f"Could not find image {given.image}")
        self.app.config = tomllib.loads((given.directory / "fly.toml").read_text())
        if given.strategy:
            self.app.config["deploy"]["strategy"] = given.strategy
        chosen = [one for one in self.app.machines
                  if not given.only_machines or one.id in given.only_machines.split(",")]
        for machine in chosen:  # before any update
            require(machine.host_status == "ok", f"machine '{machine.id}' requires manual intervention: its volume is "
                    "on an unreachable host")
        pinned = next((guest_of(vm.get("size"), vm.get("memory")) for vm in self.app.config.get("vm", [])), None)
        if chosen or given.update_only:
            for machine in chosen:
                machine.guest = pinned or machine.guest
            self._restart(chosen, given.detach)
        else:  # with a mount, exactly one machine
            region = given.primary_region or self.app.config["primary_region"]
            is_first = not self.app.has_complete_release
            guest = pinned or guest_of(given.vm_size, given.vm_memory)
            self._wait_for_checks(self._create_machine(region, guest, not is_first or bool(self.app.volumes)))
        self.app.has_complete_release = True

    def scale_count(self, given):
        """It does not wait for the checks. Without --region it uses the regions that have a machine."""
        require(self.app.has_complete_release, "this app has no complete releases")
        require(given.yes, "--yes flag must be specified when not running interactively")
        counts = collections.Counter(machine.region for machine in self.app.machines)
        regions = given.region.split(",") if given.region else list(counts)
        wanted, limit = int(given.arguments[0]), int(given.max_per_region or given.arguments[0])
        require(len(regions) * limit >= wanted, "the number of regions by the maximum per region is too low")
        require(sum(counts[region] for region in regions) <= wanted and all(counts[one] <= limit for one in regions),
                "the stand-in does not scale down, and flyctl would have destroyed a machine")
        for region in regions * wanted:
            if counts[region] < limit and sum(counts[one] for one in regions) < wanted:
                self._create_machine(region, self.app.machines[0].guest if self.app.machines else guest_of(None, None))
                counts[region] += 1

    # ---- Machines

    def _machine(self, name):
        machine = next((one for one in self.app.machines if one.id == name), None)
        require(machine, f"machine {name} was not found")
        require(machine.host_status != "unreachable", f"the host of machine {name} is unreachable")
        return machine

    def machine_list(self, _):
        return as_json([{"id": one.id, "name": "misty-sun", "state": one.state, "region": one.region,
                         "host_status": one.host_status,
                         "private_ip": one.ip,
                         "config": {"guest": one.guest, "mounts": [{"volume": one.volume.id, "name": "nested"}]},
                         "events": [{"id": "nested", "type": "start"}]} for one in self.app.machines])

    def machine_start(self, given):
        machine = self._machine(given.arguments[0])
        require(machine.state in ("started", "stopped"), f"unable to start machine from state '{machine.state}'")
        if machine.state == "stopped":
            machine.begin("starting", machine.start)

    def machine_stop(self, given):
        machine = self._machine(given.arguments[0])
        machine.settle()
        machine.begin("stopping", machine.stop)

    def machine_kill(self, given):
        machine = self._machine(given.arguments[0])
        machine.settle()
        machine.begin(machine.state, machine.kill)

    def machine_clone(self, given):
        """The clone gets a new, empty volume."""
        source = self._machine(given.arguments[0])
        self.app.volumes.insert(0, Volume(self.app.story, source.volume.name, given.region, source.volume.size_gb))
        self._wait_for_checks(self._create_machine(given.region, source.guest))

    def machine_destroy(self, given):
        """The volume stays."""
        machine = self._machine(given.arguments[0])
        require(given.force or machine.state == "stopped", f"machine {machine.id} currently started")
        machine.settle()
        machine.kill()
        self.app.machines.remove(machine)
        machine.volume.machine = None

    def ssh_console(self, given):
        """As root, with the machine's environment and without a shell."""
        machine = self._machine(given.machine) if given.machine else next(
            (one for one in self.app.machines if one.state == "started"), self.app.machines[0])
        require(machine.state == "started", f"machine {machine.id} is not started")
        done = self.app.docker.attempt("exec", machine.node, *shlex.split(given.command))
        require(done.returncode == 0, f"{done.stdout}{done.stderr}ssh shell: exited with status {done.returncode}")
        return done.stdout

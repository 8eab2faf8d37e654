"""deploy/fly.sh against the flyctl stand-in of test/containers, with machines that only answer."""

import contextlib
import itertools
import os
import re
import shutil
import signal
import socketserver
import subprocess
import sys
import threading
import types

from support.story import ROOT, expect

sys.path.append(str(ROOT / "test/containers"))

import flyctl
import manual

DISK_FULL = '{"cluster_id":"0000000000000000","waiting_for":"any words","restoring":"disk_full"}'
OLD_REGIONS = "ord,jnb,lhr,sin,fra"
NEW_REGIONS = "iad,sjc,lhr,sin,fra"
CLUSTER_KEY = "1" * 64
numbers = itertools.count(1000)

# The script calls `fly` hundreds of times. As a shell function, it needs no start of Python for each.
FLY_FUNCTION = r"""
fly() {
    local status text=''
    [ "$2" != import ] || text=$(cat)
    { printf '%s\0' "${text//$'\n'/ }" "$@" $'\n' >&9 && read -r status && IFS= read -rd '' text; } \
        9<>"/dev/tcp/127.0.0.1/$FLY_PORT" <&9
    printf %s "$text" >&$((status == 0 ? 1 : 2))
    return "$status"
}
"""


def recipe(heading):
    """The first block of commands under this heading of the manual, as an operator pastes it."""
    return manual.blocks(heading)[0]


def new_volume(name, region, size_gb):
    return types.SimpleNamespace(id=f"vol_{next(numbers)}", name=name, region=region, size_gb=size_gb, machine=None)


class Machine:
    """A restarted one serves again once somebody waits for it or asks it."""

    def __init__(self, volume, guest, role):
        self.id, self.volume, self.region, self.guest = f"m{next(numbers)}", volume, volume.region, guest
        self.state, self.host_status, self.ip, self.checks = "started", "ok", "::1", {}
        self.is_restarting = self.is_broken = False
        self.role = role  # voter, learner or removed
        volume.machine = self

    def serves(self):
        return not self.is_restarting and not self.is_broken and self.role == "voter"

    def stop(self):
        self.is_restarting, self.is_broken = True, False  # an update repairs it

    def wait_for_checks(self):
        self.is_restarting = False
        return True

    def begin(self, state, _):
        self.state = "stopped" if state == "stopping" else "started"

    def settle(self):
        pass

    start = kill = settle


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        stdin, *words, _ = self.rfile.readline().decode().split("\0")
        self.rfile.read(1)
        fly = self.server.fly
        status, out, err = fly.run(words, stdin.replace(" ", "\n"), self.server.root, fly.app.name)
        with contextlib.suppress(ConnectionError):  # the test has killed the script
            self.wfile.write(f"{status}\n{out}{err}\0".encode())


def serve_shell_function(story, fly, root, sleep):
    """Gives the shells in `fly.environment` the function `fly`, and one that runs this command in place of `sleep`."""
    server = socketserver.TCPServer(("127.0.0.1", 0), Handler)
    server.fly, server.root = fly, root
    threading.Thread(target=server.serve_forever, daemon=True).start()
    story.at_end(server.shutdown)
    functions = story.directory / "functions"
    functions.write_text(f"{FLY_FUNCTION}sleep() {{ {sleep}; }}\n")
    fly.environment |= {"BASH_ENV": str(functions), "FLY_PORT": str(server.server_address[1])}


def kill_script(fly, root, flags, is_due):
    """Runs the script, and kills it once `is_due` accepts the moment, "before" or "after", and a command's words.
    Returns whether that came to pass. Otherwise the script must succeed."""
    run = fly.run

    def run_or_kill(words, *rest):
        result = None if is_due("before", words) else run(words, *rest)
        if result is None or is_due("after", words):
            os.killpg(script.pid, signal.SIGKILL)
        return result or (1, "", "")

    fly.run = run_or_kill
    with subprocess.Popen([root / "deploy/fly.sh", fly.app.name, *flags], env=fly.environment, text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          start_new_session=True) as script:
        said = script.communicate()[0]
    fly.run = run
    expect(script.returncode in (0, -signal.SIGKILL), said)
    return script.returncode != 0


def is_update(_moment, words):
    return words[0] == "deploy"


def move_with_a_kill_at_each_step(fly, root):
    """The script is killed once before and once after each change to each machine, and at last when the moves are
    over and it begins to update the machines. Returns the number of kills during the moves."""
    seen = []

    def is_due(moment, words):
        step = re.search(r"(machine (clone|stop|destroy)|volumes destroy|member replace) \w+|^deploy", " ".join(words))
        is_new = step and (moment, step[0]) not in seen
        if is_new:
            seen.append((moment, step[0]))
        return is_new

    while ("before", "deploy") not in seen:
        expect(kill_script(fly, root, ["--regions", NEW_REGIONS, "--yes"], is_due))
    return len(seen) - 1


def create_by_hand(fly, regions):
    """Much faster than the script. The regions may have closed since."""
    commands = [f"apps create {fly.app.name}", f"secrets set CLUSTER_KEY={CLUSTER_KEY}",
                *(f"volumes create phalanx_data --region {region} --size 3 --yes" for region in regions.split(",")),
                f"deploy --primary-region {regions[:3]}", f"scale count 1 --region {regions} --yes"]
    with before_the_closures(fly):
        for command in commands:
            status, _, error = fly.run(command.split(), "", ROOT, fly.app.name)
            expect(status == 0, command, error)


@contextlib.contextmanager
def before_the_closures(fly):
    fly.regions |= flyctl.CLOSING_REGIONS
    yield
    fly.regions = dict(flyctl.OPEN_REGIONS)


class Fly(flyctl.Flyctl):
    def __init__(self, story):
        super().__init__(types.SimpleNamespace(story=story, check_quorum_without=self.check_quorum_without,
                                               new_volume=new_volume, new_machine=self.new_machine))
        self.root = story.directory / "checkout"
        (self.root / "deploy").mkdir(parents=True)
        for name in ("fly.toml", "deploy/fly.sh"):
            shutil.copy(ROOT / name, self.root / name)
        serve_shell_function(story, self, self.root, sleep=":")
        self.saved_file = story.directory / "phalanx/old.env"
        self.state_gb, self.value, self.reports_full_disk = 0, "", False
        self.outages = []  # machines whose restart left fewer than three
        self.destroyed_roles = []
        self.catches_up = True  # whether a learner can get a vote
        self.lose_app("old")

    def new_machine(self, volume, guest):
        """It fills a gap among the voters at once, where a real one would wait for `member replace`."""
        return Machine(volume, guest, "voter" if len(self.voters()) < 5 else "learner")

    def voters(self):
        return [one for one in self.app.machines if one.role == "voter"]

    def members(self):
        return "".join(f"{one.id} identity {one.role}\n" for one in self.app.machines if one.role != "removed")

    def machine_in(self, region):
        return next(one for one in self.app.machines if one.region == region)

    def expect_regions(self, regions):
        """Five voters, and nothing is left over."""
        placed = sorted((one.region, one.role) for one in self.app.machines)
        expect(placed == sorted((region, "voter") for region in regions.split(",")), placed)
        expect(len(self.app.volumes) == 5 and not self.outages, self.app.volumes, self.outages)

    def check_quorum_without(self, machine):
        if machine.serves() and sum(one.serves() for one in self.app.machines) <= 3:
            self.outages.append(machine.id)

    def shell(self, text):
        return subprocess.run(["bash", "-c", text], env=self.environment, capture_output=True, text=True, check=False,
                              stdin=subprocess.DEVNULL, cwd=self.root, timeout=600)

    def lose_app(self, next_name):
        vars(self.app).update(name=next_name, exists=False, has_complete_release=False, secrets={}, volumes=[],
                              machines=[])

    def script(self, *flags, status=0, stdin="", **variables):
        """Returns all that it printed."""
        self.restarts.clear()
        done = subprocess.run([self.root / "deploy/fly.sh", self.app.name, *flags], env=self.environment | variables,
                              input=stdin, capture_output=True, text=True, check=False, timeout=600)
        expect(done.returncode == status, done)
        return done.stdout + done.stderr

    def expect_sizes(self, guest, size_gb):
        sizes = [(machine.guest, machine.volume.size_gb) for machine in self.app.machines]
        expect(sizes == [(guest, size_gb)] * 5, sizes)

    def _destroy(self, machine):
        self.destroyed_roles.append(machine.role)
        super()._destroy(machine)

    def replace_member(self, old_id, new_id):
        old, new = self._machine(old_id, may_be_lost=True), self._machine(new_id)
        flyctl.require((old.role, new.role) == ("voter", "learner") and self.catches_up, "the change is refused")
        old.last_members = self.members()
        old.role, new.role = "removed", "voter"

    def machine_restart(self, _):
        self.reports_full_disk = False

    def ssh_console(self, given):
        """The last machine is the one that restores."""
        machine = self._console_machine(given)
        machine.wait_for_checks()
        if machine.is_broken:
            flyctl.require(machine.host_status == "ok" and "health.sh" in given.command, "no server responds")
            return "health=1"
        if machine.role == "removed":
            flyctl.require("phalanx health" not in given.command and "ok-to-stop" not in given.command, "no leader")
            return machine.last_members if "phalanx members" in given.command else "health=0"
        if names := re.search(r"member replace (\w+) (\w+)", given.command):
            self.replace_member(*names.groups())
        if "ok-to-stop" in given.command:
            name = given.command.rstrip("'").partition("ok-to-stop ")[2] or machine.id
            left = sum(not one.is_broken for one in self.voters() if one.id != name)
            flyctl.require(left >= 3, f"{left} of 5 voters would remain")
        size_gb = machine.volume.size_gb
        self.reports_full_disk |= self.state_gb > size_gb
        used = 0 if self.reports_full_disk else round(100 * self.state_gb / size_gb)
        flyctl.require(not (self.reports_full_disk and "phalanx health" in given.command), "there is no cluster")
        if "phalanx put" in given.command:
            self.value = given.command.split()[5]
        outputs = {
            "&& env": '{"cluster":"old"}\n' + "".join(f"{name}={value}\n" for name, value in self.app.secrets.items()),
            "phalanx status": DISK_FULL if self.reports_full_disk and machine is self.app.machines[-1] else "",
            "phalanx members": self.members(),
            "phalanx put": "revision 1000000002", "phalanx get": self.value, "health.sh": "health=0",
            "df -Pk": f"Filesystem\n/dev/vdc {size_gb * 1_020_000} 0 0 {used}% /data\n"}
        return next((output for words, output in outputs.items() if words in given.command), "")

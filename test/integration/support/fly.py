"""deploy/fly.sh against the flyctl stand-in of test/containers, with machines that only answer."""

import itertools
import shutil
import socketserver
import subprocess
import sys
import threading
import types

from support.story import ROOT, expect

sys.path.append(str(ROOT / "test/containers"))

import flyctl
import manual

DISK_FULL = "this node cannot use the backup, so no cluster is created: cannot load a base: the disk is full"
numbers = itertools.count(1000)

# The script calls `fly` hundreds of times. As a shell function, it needs no start of Python for each.
FLY_FUNCTION = r"""
fly() {
    local status text=''
    [ "$2" != import ] || text=$(cat)
    { printf '%s\0' "${text//$'\n'/ }" "$@" $'\n' >&9 && read -r status && read -rd '' text; } \
        9<>"/dev/tcp/127.0.0.1/$FLY_PORT" <&9
    printf '%s\n' "$text"
    return "$status"
}
sleep() { :; }
"""


def recipe(heading):
    """The first block of commands under this heading of the manual, as an operator pastes it."""
    return manual.blocks(heading)[0]


def new_volume(_story, name, region, size_gb):
    return types.SimpleNamespace(id=f"vol_{next(numbers)}", name=name, region=region, size_gb=size_gb, machine=None)


class Machine:
    """A restarted one serves again once somebody waits for it or asks it."""

    def __init__(self, _app, volume, guest):
        self.id, self.volume, self.region, self.guest = f"m{next(numbers)}", volume, volume.region, guest
        self.state, self.host_status, self.ip, self.checks = "started", "ok", "::1", {}
        self.is_restarting = self.is_broken = False
        volume.machine = self

    def serves(self):
        return not self.is_restarting and not self.is_broken

    def stop(self):
        self.is_restarting, self.is_broken = True, False  # an update repairs it

    def wait_for_checks(self):
        self.is_restarting = False
        return True

    def begin(self, *_):
        pass

    start = settle = begin


flyctl.Volume, flyctl.Machine = new_volume, Machine
flyctl.FLAGS |= {"volumes extend": ("app size", "yes"), "machine restart": ("app", "")}


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        stdin, *words, _ = self.rfile.readline().decode().split("\0")
        self.rfile.read(1)
        fly = self.server.fly
        status, out, err = fly.run(words, stdin.replace(" ", "\n"), fly.root, fly.app.name)
        self.wfile.write(f"{status}\n{out}{err}\0".encode())


class Fly(flyctl.Flyctl):
    def __init__(self, story):
        super().__init__(types.SimpleNamespace(story=story, check_quorum_without=self.check_quorum_without))
        self.root = story.directory / "checkout"
        (self.root / "deploy").mkdir(parents=True)
        for name in ("fly.toml", "deploy/fly.sh"):
            shutil.copy(ROOT / name, self.root / name)
        server = socketserver.TCPServer(("127.0.0.1", 0), Handler)
        server.fly = self
        threading.Thread(target=server.serve_forever, daemon=True).start()
        story.at_end(server.shutdown)
        (self.root / "functions").write_text(FLY_FUNCTION)
        self.environment |= {"BASH_ENV": str(self.root / "functions"), "FLY_PORT": str(server.server_address[1])}
        self.saved_file = story.directory / "phalanx/old.env"
        self.state_gb, self.value, self.reports_full_disk = 0, "", False
        self.outages = []  # machines whose restart left fewer than three
        self.lose_app("old")

    def check_quorum_without(self, machine):
        if machine.serves() and sum(one.serves() for one in self.app.machines) <= 3:
            self.outages.append(machine.id)

    def shell(self, text):
        return subprocess.run(["bash", "-c", text], env=self.environment, capture_output=True, text=True, check=False,
                              timeout=600)

    def lose_app(self, next_name):
        vars(self.app).update(name=next_name, exists=False, has_complete_release=False, secrets={}, volumes=[],
                              machines=[])

    def script(self, *flags, status=0, **variables):
        """Returns all that it printed."""
        self.restarts.clear()
        done = subprocess.run([self.root / "deploy/fly.sh", self.app.name, *flags], env=self.environment | variables,
                              capture_output=True, text=True, check=False, timeout=600)
        expect(done.returncode == status, done)
        return done.stdout + done.stderr

    def expect_sizes(self, guest, size_gb):
        sizes = [(machine.guest, machine.volume.size_gb) for machine in self.app.machines]
        expect(sizes == [(guest, size_gb)] * 5, sizes)

    def volumes_extend(self, given):
        volume = next(one for one in self.app.volumes if [one.id] == given.arguments)
        flyctl.require(int(given.size) > volume.size_gb, "a volume can only grow")
        volume.size_gb = int(given.size)

    def machine_restart(self, _):
        self.reports_full_disk = False

    def ssh_console(self, given):
        """The last machine is the one that restores."""
        machine = self._machine(given.machine)
        machine.wait_for_checks()
        if machine.is_broken:
            flyctl.require(machine.host_status == "ok" and "health.sh" in given.command, "no server responds")
            return "health=1"
        if "ok-to-stop" in given.command:
            name = given.command.rstrip("'").partition("ok-to-stop ")[2] or machine.id
            left = sum(not one.is_broken for one in self.app.machines if one.id != name)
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
            "phalanx members": "".join(f"{one.id} address voter\n" for one in self.app.machines),
            "phalanx put": "revision 1000000002", "phalanx get": self.value, "health.sh": "health=0",
            "df -Pk": f"Filesystem\n/dev/vdc {size_gb * 1_020_000} 0 0 {used}% /data\n"}
        return next((output for words, output in outputs.items() if words in given.command), "")

#!/usr/bin/env python3
"""deploy/fly.sh keeps the sizes and regions of an app. The flyctl stand-in runs here with machines that only answer."""

import fnmatch
import itertools
import re
import shutil
import socketserver
import subprocess
import sys
import threading
import types

from support import expect, main, test
from support.backup import Archive, start, take_base
from support.story import ROOT, wait_until

sys.path.append(str(ROOT / "test/containers"))

import flyctl

DEFAULT = {"cpu_kind": "shared", "cpus": 2, "memory_mb": 512}
GROWN = {"cpu_kind": "performance", "cpus": 1, "memory_mb": 2048}
BACKUP = {"BACKUP_URL": "s3://bucket/old", "AWS_ACCESS_KEY_ID": "mock", "AWS_SECRET_ACCESS_KEY": "mock"}
DISK_FULL = "BACKUP_RESTORE=auto cannot use the backup, so no cluster is created: cannot load a base: the disk is full"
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


def new_volume(_story, name, region, size_gb):
    return types.SimpleNamespace(id=f"vol_{next(numbers)}", name=name, region=region, size_gb=size_gb, machine=None)


def new_machine(_app, volume, guest):
    volume.machine = types.SimpleNamespace(
        id=f"m{next(numbers)}", volume=volume, region=volume.region, guest=guest, state="started", ip="::1",
        is_host_down=False, checks={}, **dict.fromkeys(("begin", "start", "stop", "settle", "wait_for_checks"),
                                                       lambda *_: True))
    return volume.machine


flyctl.Volume, flyctl.Machine = new_volume, new_machine
flyctl.FLAGS |= {"volumes extend": ("app size", "yes"), "machine restart": ("app", "")}


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        stdin, *words, _ = self.rfile.readline().decode().split("\0")
        self.rfile.read(1)
        status, out, err = self.server.fly.run(words, stdin.replace(" ", "\n"), self.server.fly.root, None)
        self.wfile.write(f"{status}\n{out}{err}\0".encode())


class Fly(flyctl.Flyctl):
    def __init__(self, story):
        super().__init__(types.SimpleNamespace(story=story, check_quorum_without=lambda _: None))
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
        self.lose_app("old")

    def lose_app(self, next_name):
        vars(self.app).update(name=next_name, exists=False, has_complete_release=False, secrets={}, volumes=[],
                              machines=[])

    def script(self, *flags, status=0):
        done = subprocess.run([self.root / "deploy/fly.sh", self.app.name, *flags], env=self.environment,
                              capture_output=True, text=True, check=False, timeout=600)
        expect(done.returncode == status, done)
        return done.stderr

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


@test
def a_grown_app_keeps_its_sizes_and_regions(story):
    fly = Fly(story)
    fly.script()
    fly.app.secrets |= BACKUP
    fly.expect_sizes(DEFAULT, 1)
    for machine in fly.app.machines:
        machine.guest, machine.volume.size_gb = GROWN, 10
    expect(fly.run(["deploy"], "", fly.root, "old")[0] == 0)
    fly.expect_sizes(GROWN, 10)

    story.say("a lost machine is replaced in another region")
    lost = next(machine for machine in fly.app.machines if machine.region == "jnb")
    fly.app.machines.remove(lost)
    fly.app.volumes.remove(lost.volume)
    fly.script("--regions", "ord,ams,lhr,sin,fra")
    fly.expect_sizes(GROWN, 10)

    story.say("the app is restored")
    fly.lose_app("new")
    fly.script("--restore", fly.saved_file)
    fly.expect_sizes(GROWN, 10)
    expect("ams" in [machine.region for machine in fly.app.machines])

    story.say("fly.toml has a smaller size")
    for section in ("memory = '1gb'\ncpu_kind = 'performance'\ncpus = 1", 'size = "shared-cpu-2x"\nmemory = "4GB"'):
        (fly.root / "fly.toml").write_text(f"{(ROOT / 'fly.toml').read_text()}[[vm]]\n{section}\n")
        expect("would shrink" in fly.script(status=1))
    (fly.root / "fly.toml").write_text(f"{(ROOT / 'fly.toml').read_text()}[[vm]]\nsize='performance-1x'\nmemory='4gb'")
    fly.script()
    fly.expect_sizes(GROWN | {"memory_mb": 4096}, 10)


@test
def a_restore_extends_volumes_that_are_too_small(story):
    fly = Fly(story)
    fly.saved_file.parent.mkdir()
    fly.saved_file.write_text("CLUSTER=old\n" + "".join(f"export {name}={value}\n" for name, value in BACKUP.items()))
    fly.lose_app("new")
    fly.state_gb = 3.9
    expect("extending volume" in fly.script("--restore", fly.saved_file))
    fly.expect_sizes(DEFAULT, 8)


@test
def the_script_recognizes_what_a_server_says_about_a_full_disk(story):
    disk = story.disk(megabytes=64)
    archive = Archive(story, CLUSTER="old", BACKUP_RESTORE="auto", BACKUP_HEARTBEAT_MS=1000, LOG_RESERVE_MB=2,
                      STATE_RESERVE_MB=8, STATE_OVERLAY_MB=1)
    archive.path.mkdir()
    server = start(story, archive)
    for number in range(70):
        server.put(f"key-{number}", "x" * 1_000_000)
    take_base(server)
    server.kill()
    pattern = re.search(r'(\*"cannot use.*)\)', (ROOT / "deploy/fly.sh").read_text())[1].replace('"', "")
    blank = story.server(disk.path / "data", **archive.settings).launch()
    wait_until(blank.is_serving, 20, "its address")
    wait_until(lambda: fnmatch.fnmatch(story.cli("status", "-o", "json", "-addr", blank.address).out, pattern), 60,
               pattern)


if __name__ == "__main__":
    main()

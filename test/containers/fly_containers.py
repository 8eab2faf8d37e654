"""Fly.io's machines as containers of the real image, with ext4 volumes.

A machine joins the network namespace of a sleeping container, so it keeps its address when it restarts."""

import itertools
import secrets

import fly_machines
from engine import attempt, run
from image import IMAGE, start_runner
from support.network import BRIDGE, NAME_SERVER

_numbers = itertools.count(0x10)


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

    def execute(self, words, stdin="", **variables):
        flags = [f"--env={name}={value}" for name, value in variables.items()]
        return self.docker.attempt("exec", "--interactive", *flags, self.container, *words, stdin=stdin)

    def plug(self, is_connected):
        run("ip", "link", "set", self._cable, *(("master", BRIDGE) if is_connected else ("nomaster",)))


class Machine(fly_machines.Machine):
    def __init__(self, app, volume, guest):
        super().__init__(app, Host(app), volume, guest)
        self.docker = app.docker
        self.node = self.data_dir = f"phalanx-test-{self.id}"
        app.story.servers.append(self)
        app.story.at_end(self.remove)
        app.story.at_end(self.end)

    def log(self, everything=True):
        del everything
        return self.docker.logs(self.node)

    def launch(self, variables):
        config = self.app.config
        self.remove()
        self.docker("run", "--detach", f"--name={self.node}", f"--network=container:{self.host.container}",
                    "--no-healthcheck", f"--restart={config['restart'][0]['policy']}",
                    f"--memory={self.guest['memory_mb']}m", f"--stop-signal={config['kill_signal']}",
                    f"--volume={self.volume.path}:{config['mounts'][0]['destination']}",
                    f"--volume={self.app.resolver}:/etc/resolv.conf:ro",
                    *(f"--env={name}={value}" for name, value in variables.items()), IMAGE)

    def halt(self, seconds):
        if seconds == 0:
            self.docker.attempt("kill", self.node)
        self.docker.attempt("stop", f"--time={seconds}", self.node)

    def execute(self, words):
        return self.docker.attempt("exec", self.node, *words)

    def restart_count(self):
        return self.docker.inspect(self.node)["RestartCount"]

    def remove(self):
        try:
            self.docker.expect_no_crash(self.node)
        finally:
            self.docker.attempt("rm", "--force", self.node)


class App(fly_machines.App):
    def __init__(self, story, name):
        self.docker = start_runner(story)
        super().__init__(story, name)
        self.resolver = story.directory / "resolv.conf"
        self.resolver.write_text(f"nameserver {NAME_SERVER}\n")

    def new_host(self):
        return Host(self)

    def new_volume(self, name, region, size_gb):
        return Volume(self.story, name, region, size_gb)

    def new_machine(self, volume, guest):
        return Machine(self, volume, guest)

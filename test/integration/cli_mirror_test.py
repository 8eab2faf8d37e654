#!/usr/bin/env python3
"""`phalanx mirror`, alone and with `register` in front of a real HAProxy."""
import csv
import itertools
import json
import os
import shutil
import signal
import socket
import subprocess
import urllib.request

from support import expect, main, test
from support.background import Background
from support.cluster import reserve_port
from support.keyed import OLD, Nodes, ask
from support.mirrors import FILLER, files_in, write
from support.pages import DIE_WITH_US, PYTHON
from support.shell import ERROR, OK, UNAVAILABLE, Shell
from support.story import CLI, require, wait_until

FEW, MANY = 110, 1010  # files that are synced one by one, and together


@test
def writes_only_inside_the_directory_and_deletes_only_its_own_files(story):
    sh, out, outside = Shell(story.server().start().address), story.directory / "out", story.directory / "outside"
    (out / "theirs").mkdir(parents=True)
    outside.mkdir()
    (out / "link").symlink_to(outside)
    (out / "foreign").write_text("foreign")
    (out / "secret").touch(0o600)
    good = ["a/b", "secret", "edited", "theirs/x", "deep/er/x"]
    bad = ["", "../outside/x", "/x", "x/", "x//y", "./x", r"x\x00y", "n" * 256, ".phalanx-mirror-0/x", "a", "link",
           "link/x", "foreign/x", "theirs"]
    write(sh, "put other/o o", *(f'put "c/{name}" v' for name in good + bad))
    status, _, err = sh("mirror", "c/", str(out), "-once")
    expect(status == OK and err.count(b"skipped") == len(bad), status, err)
    expect(files_in(out) == dict.fromkeys(good, "v") | {"foreign": "foreign"} and not list(outside.iterdir()))
    expect((out / "secret").stat().st_mode & 0o777 == 0o600)

    sh.ok("mirror", "other", str(out), "-once")
    (out / "edited").write_text("by hand")
    sh.ok("delete", "-prefix", "c/")
    write(sh, "put c/a file", "put c/secret/x nested")
    expect(b"another program has changed" in sh("mirror", "c/", str(out), "-once")[2])
    wanted = {"a": "file", "secret/x": "nested", "foreign": "foreign", "edited": "by hand", "o": "o"}
    expect(files_in(out) == wanted and (out / "theirs").is_dir(), files_in(out))

    once = ("mirror", "c/", str(out), "-once")
    sh.fails(ERROR, *once, "-exec", "exit 7", says=["exit status 7"])
    expect([sh.ok(*once, "-exec", "echo reload") for _ in range(2)] == [b"reload\n", b""])
    Shell(story.server().start().address).fails(UNAVAILABLE, *once, says=["new and empty"])
    for manifest in out.glob("*/.manifest"):
        manifest.write_bytes(b"0000000000000000 ../outside\0")
    sh.fails(ERROR, *once, says=["manifest"])
    expect(files_in(out) == wanted and outside.exists())


@test
def a_full_disk_leaves_the_last_revision(story):
    sh, disk = Shell(story.server().start().address), story.disk(8)
    out = disk.path / "out"
    write(sh, "put c/a 1", "put c/b 1")
    mirror = Background(story, sh.address, "mirror", "c/", out, "-exec", "echo reload").wait_for("reload")
    disk.fill()
    write(sh, "delete c/a", "put c/b " + "2" * 100_000)
    mirror.wait_for("No space left")
    expect(files_in(out) == {"a": "1", "b": "1"})
    (disk.path / "foreign").unlink()
    mirror.wait_for("device\nreload")
    expect(files_in(out) == {"b": "2" * 100_000})


@test
def catches_up_after_kills_a_compaction_and_a_restore(story):
    address = f"127.0.0.1:{reserve_port(story)}"
    server, sh, out = story.server(GRPC_ADDR=address).start(), Shell(address), story.directory / "new/out"
    snapshot = str(story.directory / "snapshot")

    def start():
        return Background(story, address, "mirror", "c/", out, "-timeout", "1s", "-exec",
                          f"seen=$(grep -h . {out}/*) && "
                          "[ $(ps -o comm= -p $(ps -o ppid= -p $PPID)) = phalanx ] && echo $seen >>seen")

    def change(number):
        return write(sh, f"put c/a {number}", f"put c/only-{number} {number}", f"delete c/only-{number - 1}")

    def wait_for(number):
        wait_until(lambda: files_in(out) == {"a": str(number), f"only-{number}": str(number)}, 30, f"state {number}")

    change(0)
    sh.ok("snapshot", "save", snapshot, "-timeout", "60s")
    mirror = start()
    wait_for(0)
    sh.fails(ERROR, "mirror", "c/", str(out), "-once", says=["already mirrors"])
    for number in range(1, 20):
        revision = change(number)
        if number % 5 == 0:
            mirror.kill()
            mirror.wait()
            mirror = start()
        sh.ok("compact", str(revision), "-timeout", "60s")
    wait_for(19)
    server.kill()
    mirror.wait_for("UNAVAILABLE")
    wait_for(19)
    restored = story.server(GRPC_ADDR=address)
    expect(sh("snapshot", "restore", snapshot, "-data-dir", str(restored.data_dir))[0] == OK)
    restored.start()
    wait_for(0)
    seen = story.directory / "seen"
    wait_until(lambda: seen.read_text().endswith("\n0 0\n"), 30, "the reload")
    expect(all(first == second for first, second in map(str.split, seen.read_text().splitlines())), seen.read_text())
    shutil.rmtree(out.rename(out.with_name("old")), ignore_errors=True)
    change(1)
    wait_for(1)


HAPROXY = """global
  stats socket {stats}
defaults
  mode http
  timeout connect 30s
  timeout client 30s
  timeout server 30s
listen web
  bind 127.0.0.1:{port}
  balance roundrobin
"""

# HAProxy's master ignores signals while it reloads. So this fails, and is repeated, unless the worker is replaced.
RELOAD = """{ cat head.cfg; grep -r '' backends --exclude='.*' | sed 's|backends/|  server |; s|:| |'; } >new.cfg
mv new.cfg haproxy.cfg
worker=$(pgrep -n -P $MASTER) && kill -USR2 $MASTER && sleep 1 && [ "$(pgrep -n -P $MASTER)" != "$worker" ]"""


class Haproxy:
    def __init__(self, story):
        self.port, self.stats = reserve_port(story), str(story.directory / "stats")
        for name in "head.cfg", "haproxy.cfg":
            (story.directory / name).write_text(HAPROXY.format(stats=self.stats, port=self.port))
        self.master = subprocess.Popen([*DIE_WITH_US, require("haproxy"), "-W", "-q", "-n", "100", "-f", "haproxy.cfg"],
                                       cwd=story.directory)
        story.at_end(lambda: wait_until(lambda: self.master.terminate() or self.master.poll() is not None, 30, "exit"))
        self.wait_for(set())

    def serves(self, names):
        """HAProxy has no health checks here, so only the mirror can remove a backend."""
        try:
            with socket.socket(socket.AF_UNIX) as stats:
                stats.connect(self.stats)
                stats.sendall(b"show stat\n")
                rows = {row["svname"] for row in csv.DictReader(stats.makefile())}
            return rows == names | {"FRONTEND", "BACKEND"} and names == {
                urllib.request.urlopen(f"http://127.0.0.1:{self.port}", timeout=60).read().decode() for _ in names}
        except OSError:  # it is reloading
            return False

    def wait_for(self, names):
        wait_until(lambda: self.serves(names), 60, f"the backends {names}")


@test
def haproxy_follows_its_backends_through_a_killed_leader_and_a_killed_backend(story):
    proxy, nodes = Haproxy(story), Nodes(story, 3, CLUSTER_KEY=OLD).start()
    for user, right in ("web", "readwrite"), ("proxy", "read"):
        expect(story.cli("cert", user, "-dir", story.directory, PHALANX_CLUSTER_KEY=OLD).status == OK)
        for step in (f"user add {user} -no-password", f"role add {user}", f"role grant {user} {right} web/ -prefix",
                     f"user grant {user} {user}"):
            expect(ask(story, nodes[0], OLD, *step.split(), "-timeout", "60s").status == OK, step)
    for step in "user add root -no-password", "user grant root root", "auth enable":
        expect(ask(story, nodes[0], OLD, *step.split(), "-timeout", "60s").status == OK, step)
    statuses = ask(story, nodes[0], OLD, "endpoint", "status", "--cluster", "-w", "json", "-timeout", "60s").out
    roles = {status["address"]: status["role"] for status in map(json.loads, statuses.splitlines())}
    nodes.sort(key=lambda node: roles[node.address] != "leader")  # so all clients are connected to it

    def start(user, *words):
        return Background(story, ",".join(node.address for node in nodes), *words, MASTER=str(proxy.master.pid),
                          PHALANX_TLS_CA="ca.pem", PHALANX_TLS_CERT=f"{user}.pem", PHALANX_TLS_KEY=f"{user}.key")

    def backend(name):
        port, folder = reserve_port(story), story.directory / name
        folder.mkdir()
        (folder / "index.html").write_text(name)
        return start("web", "register", f"web/{name}", f"127.0.0.1:{port}", "-ttl", "4s", "-check",
                     f"curl -fs 127.0.0.1:{port}", "--", "sh", "-c",
                     f"echo $$ >{name}.pid; exec {PYTHON} -m http.server -b 127.0.0.1 -d {name} {port}")

    start("proxy", "mirror", "web/", "backends", "-exec", RELOAD)
    first, second = backend("a"), backend("b")
    proxy.wait_for({"a", "b"})
    nodes[0].kill()
    backend("c")
    proxy.wait_for({"a", "b", "c"})
    os.kill(int((story.directory / "a.pid").read_text()), signal.SIGKILL)
    proxy.wait_for({"b", "c"})
    expect(first.wait(60) == 137)
    second.kill()
    proxy.wait_for({"c"})


@test
def logs_each_update_with_the_last_change_under_its_prefix(story):
    sh, out = Shell(story.server().start().address), story.directory / "out"
    for change in "put c/a 1", "put c/b 1", "delete c/b", "put other 1":
        write(sh, change)
    mirror = Background(story, sh.address, "mirror", "c/", "out").wait_for("has revision")
    for change in "put c/b 2", "delete c/a":
        mirror.send_signal(signal.SIGSTOP)
        revision = write(sh, change)
        newest = write(sh, "put other 2")
        mirror.send_signal(signal.SIGCONT)
        mirror.wait_for(f"has revision {revision}")
    mirror.wait_for("deleted: 1)\n").terminate()
    mirror.wait(60)
    line = "phalanx: mirror: out has revision {} (files written: {}, deleted: {})\n".format
    expect(mirror.output() == line(4, 1, 0) + line(6, 1, 0) + line(8, 0, 1), mirror.output())
    expect(b"c/a" in sh.ok("undo", "c/", "-revisions", "8", "-dry-run"))
    sh.ok("compact", str(newest))
    expect(sh.ok("mirror", "c/", str(out), "-once", "-exec", "echo $PHALANX_MIRROR_REVISION") == b"8\n")


@test
def a_name_means_the_folder_unless_the_flag_asks_for_a_prefix(story):
    sh, out = Shell(story.server().start().address), story.directory / "out"
    write(sh, "put c/app 1", "put c/app/a 1", "put c/app-secrets/password 1")
    write(sh, *(f"put c/app/{name} x" for name in FILLER))
    mirror = Background(story, sh.address, "mirror", "c/app", out).wait_for("has revision")
    revision = write(sh, "put c/app2/a 2", "put c/app/b 2")
    mirror.wait_for(f"has revision {revision}")
    expect(files_in(out) == FILLER | {"a": "1", "b": "2"}, files_in(out))
    sh.ok("mirror", "c/app-", str(story.directory / "other"), "-prefix", "-once")
    expect(files_in(story.directory / "other") == {"secrets/password": "1"})


def put_files(sh, count):
    files = {f"filler/{number}": "x" for number in range(count)}
    for names in itertools.zip_longest(*[iter(files)] * 100):
        write(sh, *(f"put c/{name} x" for name in names if name))
    return files


@test
def many_new_files_are_whole_after_a_power_cut(story):
    sh, disk = Shell(story.server().start().address), story.disk(32)
    for count in FEW, MANY:
        files, out = put_files(sh, count), disk.path / str(count)
        sh.ok("mirror", "c/", str(out), "-once", "-timeout", "60s")
        with open(disk.path / "foreign", "w") as other:  # its sync commits the renames, but no other file's data
            os.fsync(other.fileno())
        disk.cut_power()
        disk.restore_power()
        expect(files_in(out).items() <= files.items(), files_in(out))


@test
def many_deleted_files_stay_away_after_a_power_cut(story):
    sh, disk = Shell(story.server().start().address), story.disk(32)
    mirror = "mirror", "c/", str(disk.path / "out"), "-once", "-timeout", "60s"
    write(sh, "put c/kept x")
    for count in FEW, MANY:
        deleted = put_files(sh, count)
        sh.ok(*mirror)
        sh.ok("delete", "c/filler/", "-prefix")
        expect(sh(*mirror, "-check", "false")[0] == ERROR)
        for files, flags in (deleted | {"kept": "x"}, ("-check", "true")), ({"kept": "x"}, ()):
            disk.cut_power()
            disk.restore_power()
            expect(files_in(disk.path / "out") == files, files_in(disk.path / "out"))
            sh.ok(*mirror, *flags)


@test
def only_a_large_update_syncs_the_whole_file_system(story):
    sh, trace = Shell(story.server().start().address), story.directory / "trace"
    for count in FEW, MANY:
        put_files(sh, count)
        subprocess.run([require("strace"), "-f", "--seccomp-bpf", "-e", "syncfs", "-o", trace, CLI, "mirror", "c/",
                        story.directory / str(count), "-once", "-timeout", "60s", "-addr", sh.address],
                       check=True, capture_output=True, env={**os.environ, "ASAN_OPTIONS": "detect_leaks=0"})
        expect(("syncfs(" in trace.read_text()) == (count == MANY), count, trace.read_text())


if __name__ == "__main__":
    main()

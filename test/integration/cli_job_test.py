#!/usr/bin/env python3
"""The jobs of `lock`, `elect` and `register`: a command with all the processes that it starts."""
import os
import pathlib
import pty
import re
import select
import shlex
import signal
import subprocess

from support import expect, main, test
from support.background import Background
from support.cluster import reserve_port
from support.shell import ERROR, OK, USAGE, Shell
from support.story import CLI, slowness, wait_until

# Every process inherits a file lock, so the file is free exactly when the whole job has ended. One worker leaves the
# session and its parent, and another needs time to clean up.
JOB = """exec 9>"$0"; flock 9
(setsid sleep 100 &)
sh -c 'trap "sleep 0.3; echo cleaned; exit" TERM; sleep 100 & echo "supervisor $0 ready"; wait' $PPID &
while [ -e "$0" ] && [ ! -e "$0.end" ]; do sleep 0.1; done; exit 7"""
STUBBORN = 'trap "" TERM; ' + JOB


def short_ttl():
    return f"{2 + slowness():.0f}s"


def queue(sh, name):
    return sh.ok("scan", "-prefix", f"{name}/", "-keys-only", "-timeout", "60s").decode().split()


def is_free(path):
    return subprocess.run(["flock", "-n", path, "true"], check=False).returncode == 0


@test
def the_whole_job_ends_before_the_next_holder_starts(story):
    sh = Shell(story.server().start().address)
    endings = {
        "term": (JOB, lambda cli: cli.terminate()),
        "hangup": (JOB, lambda cli: cli.send_signal(signal.SIGHUP)),
        "exit": (JOB, lambda _: (story.directory / "exit.end").touch()),
        "kill": (STUBBORN, lambda cli: cli.kill()),
        "pause": (STUBBORN, lambda cli: cli.send_signal(signal.SIGSTOP)),
        "supervisor": (STUBBORN, lambda cli: os.kill(int(re.search(r"(\d+) ready", cli.output())[1]), signal.SIGKILL)),
    }
    holders, successors = {}, {}
    for name, (job, end) in endings.items():
        words = ("elect", name, "me") if name == "hangup" else ("lock", name)
        holders[name] = Background(story, sh.address, *words, "-ttl", short_ttl(), "--", "sh", "-c", job, name)
        holders[name].wait_for("ready")
        successors[name] = Background(story, sh.address, "lock", name, "--", "flock", "-n", name, "true")
        wait_until(lambda name=name: len(queue(sh, name)) == 2, 30, "two in the queue")
        end(holders[name])
    overlaps = [name for name, successor in successors.items() if successor.wait(120) != OK]
    expect(not overlaps, "two jobs ran at once after", overlaps)
    for name, status in ("term", 143), ("hangup", 129), ("exit", 7):
        expect(holders[name].wait(60) == status and holders[name].output().count("cleaned") == 1, name)
    expect("left running" in holders["exit"].output())


@test
def a_successful_command_keeps_its_background_work_and_its_daemons(story):
    sh = Shell(story.server().start().address)
    job = """exec 9>$0; flock 9; setsid sh -c "while [ -e $0 ]; do sleep 0.1; done" &
             (until [ -e $0.end ]; do sleep 0.1; done; echo finished) 9>&- &"""
    done, stopped = (Background(story, sh.address, "lock", name, "--", "sh", "-c", job, name) for name in "ab")
    story.at_end((story.directory / "a").unlink)
    done.wait_for("left running")
    expect(len(queue(sh, "a")) == 1, done.output())
    (story.directory / "a.end").touch()
    expect(done.wait(60) == OK and "finished" in done.output() and not is_free(story.directory / "a"), done.output())
    stopped.wait_for("left running").terminate()
    expect(stopped.wait(60) == 143 and is_free(story.directory / "b"), stopped.output())


@test
def a_job_is_killed_when_its_key_or_its_cluster_is_gone(story):
    server = story.server().start()
    sh = Shell(server.address)
    for name, end in ("key", lambda: sh.ok("delete", "-prefix", "key/")), ("cluster", server.kill):
        holder = Background(story, sh.address, "lock", name, "-ttl", short_ttl(), "--", "sh", "-c", STUBBORN, name)
        holder.wait_for("ready")
        end()
        expect(holder.wait(60) == 137 and is_free(story.directory / name), name, holder.output())


@test
def a_job_keeps_the_terminal_and_its_own_token(story):
    sh = Shell(story.server().start().address)
    inner = sh.ok("lock", "outer", "--", CLI, "lock", "inner", "--", "sh", "-c", "echo $PHALANX_LOCK_KEY")
    expect(inner.startswith(b"inner/"), inner)
    terminal, device = pty.openpty()
    shell = subprocess.Popen(["setsid", "--ctty", "bash", "--norc", "+o", "history", "-i"], stdin=device,
                             stdout=device, stderr=device, env={**os.environ, "PHALANX_ADDR": sh.address, "PS1": "%%"})
    story.at_end(lambda: (os.close(terminal), os.close(device), shell.kill(), shell.wait()))

    def enter(keys, wanted):
        os.write(terminal, keys.encode())
        shown = b""
        while wanted.encode() not in shown:
            expect(select.select([terminal], [], [], 60)[0], wanted, "is not in", shown)
            shown += os.read(terminal, 4096)
        return shown

    job = "echo pid $$ $((6*7))!; while read a </dev/tty; do echo got-$a; done"
    pid = int(re.search(rb"pid (\d+)", enter(f"{shlex.quote(CLI)} lock tty -ttl 5m -- sh -c '{job}'\n", "42!"))[1])
    enter("one\n", "got-one")
    enter("\x1a", "Stopped")
    # The shell waits only for its own child. Until the job has stopped too, its pending read can take a letter.
    wait_until(lambda: "T (stopped)" in pathlib.Path(f"/proc/{pid}/status").read_text(), 30, "that the job stops")
    enter("fg\n", "lock tty")
    enter("two\n", "got-two")
    enter("\x03", "%%")
    enter("echo status $?\n", "status 130")
    expect(queue(sh, "tty") == [])
    enter(f"{shlex.quote(CLI)} put k v -ttl 1h\n", "\nlease ")


def wait_for_value(sh, value):
    wait_until(lambda: sh("get", "web")[:2] == (OK if value else 3, value), 30, f"the value {value}")


@test
def a_registration_follows_its_check_and_outlasts_its_lease(story):
    sh = Shell(story.server().start().address)
    check = story.directory / "check"
    check.write_text("false")
    service = Background(story, sh.address, "register", "web", "a", "-ttl", short_ttl(), "-check", ". ./check", "--",
                         "sh", "-c", JOB, "service").wait_for("the check fails")
    for text, value in ("false", b""), ("true", b"a"), ("sleep 100", b""), ("true", b"a"):
        check.with_suffix(".new").write_text(text)
        check.with_suffix(".new").rename(check)
        wait_for_value(sh, value)
    leases = sh.json("lease", "list")
    check.with_suffix(".new").write_text("echo true >check; return 1")  # fails only once
    check.with_suffix(".new").rename(check)
    wait_until(lambda: sh.json("lease", "list") != leases, 10, "that one failed check revokes the lease")
    wait_for_value(sh, b"a")
    for words in ("lease", "revoke", *sh.json("lease", "list")), ("delete", "web"):
        sh.ok(*words)
        wait_for_value(sh, b"a")
    service.send_signal(signal.SIGSTOP)
    wait_for_value(sh, b"")
    service.send_signal(signal.SIGCONT)
    wait_for_value(sh, b"a")
    expect("cleaned" not in service.output(), "the service was stopped")
    service.terminate()
    expect(service.wait(60) == 143 and is_free(story.directory / "service") and sh.ok("scan") == b"")


@test
def a_service_is_unregistered_before_it_drains(story):
    sh = Shell(story.server().start().address)
    script = """trap '"$0" get web -timeout 60s; echo " signalled"' HUP TERM QUIT; echo ready
                 while [ ! -e end ]; do sleep 0.1; done"""
    service = Background(story, sh.address, "register", "web", "a", "-ttl", short_ttl(), "--",
                         "env", "--default-signal", "sh", "-c", script, CLI).wait_for("ready")
    for count, number in enumerate((signal.SIGHUP, signal.SIGQUIT, signal.SIGTERM)):
        wait_for_value(sh, b"a")
        service.send_signal(number)
        wait_until(lambda count=count: service.output().count("signalled") > count, 30, "the handler")
        expect(service.output().count("no such key") == count, service.output())
    worker = """trap '' TERM; (while "$0" get other; do sleep 0.1; done; echo drained) &"""
    done = sh("register", "other", "b", "--", "sh", "-c", f'until "$0" get other; do sleep 0.1; done; {worker}', CLI)
    expect(b"drained" in done[1] and sh.ok("scan") == b"", done)
    (story.directory / "end").touch()
    expect(service.wait(60) == OK)


@test
def an_old_instance_leaves_the_key_to_its_successor(story):
    sh = Shell(story.server(BCRYPT_COST=4).start().address)
    old = Background(story, sh.address, "register", "web", "old", "--", "sleep", "100")
    wait_for_value(sh, b"old")
    (lease,) = sh.json("lease", "list")
    sh.fails(127, "register", "web", "typo", "--", "./missing")
    sh.fails(USAGE, "register", "web", "--", "sleep", "1", says=["KEY and VALUE"])
    Background(story, sh.address, "register", "web", "new", "--", "sleep", "100")
    old.wait_for("another client")
    sh.ok("lease", "revoke", lease)
    wait_until(lambda: len(sh.json("lease", "list")) == 2, 30, "a new lease of the old instance")
    old.terminate()
    old.wait(60)
    expect(sh.ok("history", "web") == b"2\tput\tweb\told\n3\tput\tweb\tnew\n")

    expect(sh.ok("put", "a", "", "-ttl", "1h") == b"revision 4\n")
    expect(len(sh.json("lease", "show", sh.json("put", "b", "", "-ttl", "1h")["lease"])["keys"]) == 1)
    for step in ("user add root:r", "user grant root root", "user add ann:a", "role add r", "role grant r read web",
                 "user grant ann r", "auth enable"):
        sh.ok(*step.split(), "-timeout", "60s")
    ann = ("-user", "ann:a", "-timeout", "60s")
    expect(sh.fails(ERROR, "register", "web", "x", *ann, "--", "echo", "ran", says=["permission denied"]) == b"")


@test
def a_successor_takes_over_after_the_revision_went_back(story):
    sh = Shell(f"127.0.0.1:{reserve_port(story)}")
    server = story.server(GRPC_ADDR=sh.address).start()
    for _ in range(5):
        sh.ok("put", "k", "v", "-timeout", "60s")
    old = Background(story, sh.address, "register", "web", "old", "--", "sleep", "100")
    wait_for_value(sh, b"old")
    server.kill()
    story.server(GRPC_ADDR=sh.address).start()
    wait_for_value(sh, b"old")
    new = Background(story, sh.address, "register", "web", "new", "--", "sleep", "100")
    wait_until(lambda: "another client" in old.output() + new.output(), 30, "that one instance yields")
    expect(sh.ok("get", "web") == b"new")


@test
def a_service_in_the_background_of_a_script_outlasts_ctrl_c(story):
    sh = Shell(story.server().start().address)
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    service = Background(story, sh.address, "register", "web", "a", "-ttl", short_ttl(), "--", "sleep", "1000")
    signal.signal(signal.SIGINT, before)
    wait_for_value(sh, b"a")
    service.send_signal(signal.SIGINT)
    wait_until(lambda: sh.ok("history", "web").count(b"put") > 1, 30, "the second registration")


@test
def a_hangup_under_nohup_ends_neither_a_holder_nor_a_waiter(story):
    sh = Shell(story.server().start().address)
    before = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    holder = Background(story, sh.address, "lock", "job", "--", "sh", "-c",
                        "until [ -e end ]; do sleep 0.1; done &").wait_for("left running")
    waiters = [Background(story, sh.address, *words, "-wait", "5m", "--", "true").wait_for("waiting")
               for words in (("lock", "job"), ("elect", "job", "me"))]
    signal.signal(signal.SIGHUP, before)
    for command in holder, *waiters:
        command.send_signal(signal.SIGHUP)
    (story.directory / "end").touch()
    statuses = [command.wait(60) for command in (holder, *waiters)]
    expect(statuses == [0, 0, 0], statuses)


if __name__ == "__main__":
    main()

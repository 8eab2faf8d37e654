"""The CPU time of `phalanx mirror` for one changed key, with a small and a large prefix, the duration of a first
mirror beside rsync, and the time until many mirrors confirm a push."""

import contextlib
import json
import pathlib
import shutil
import statistics
import subprocess
import tempfile
import time

from du_growth import cli

SIZES = 2000, 20000
ROUNDS = 15
GOAL_MS = 10
RATIO_MAX = 2

FIRST_FILES = 5000
FIRST_ROUNDS = 5
RSYNC_RATIO_MAX = 2

HOSTS = 200
PUSHES = 5
CONFIRM_GOAL_S = 2
IDLE_S = 16  # longer than the TTL of a report


def cpu_ms(process):
    tasks = pathlib.Path(f"/proc/{process.pid}/task").glob("*/schedstat")
    return sum(int(task.read_text().split()[0]) for task in tasks) / 1e6


def change_ms(programs, server, keys):
    """The mean of creating, changing and deleting a key, with the start of the hook that reports each update."""
    cli(programs, server, "import", "-", "-timeout", "60s",
        text="".join(f"{keys}/{i // 100}/{i}\t{i:0100}\n" for i in range(keys)))
    key = f"{keys}/0/new"
    changes = ROUNDS * [("put", key, "1"), ("put", key, "2"), ("delete", key)]
    command = [programs.bin / "phalanx", "mirror", "-addr", server.address, "-exec", "echo", f"{keys}/"]
    with tempfile.TemporaryDirectory() as out, subprocess.Popen([*command, out], stdout=subprocess.PIPE) as mirror:
        try:
            mirror.stdout.readline()
            before_ms = cpu_ms(mirror)
            for words in changes:
                cli(programs, server, *words)
                if not mirror.stdout.readline():
                    raise RuntimeError("the mirror has exited")
            return (cpu_ms(mirror) - before_ms) / len(changes)
        finally:
            mirror.terminate()


def duration_s(*commands):
    started_at = time.monotonic()
    for command in commands:
        subprocess.run(command, check=True)
    return time.monotonic() - started_at


def measure_first(programs, server, results):
    """Both write to /var/tmp, because /tmp may be in memory, where a sync costs nothing."""
    if not shutil.which("rsync"):
        print("bench: mirror: the first mirror is not measured, because rsync is not installed", flush=True)
        return
    cli(programs, server, "import", "-", "-timeout", "60s",
        text="".join(f"first/{i // 100}/{i}\t{i:01000}\n" for i in range(FIRST_FILES)))
    mirror = [programs.bin / "phalanx", "mirror", "-addr", server.address, "-timeout", "60s", "-once", "first/"]
    rounds = []
    for _ in range(FIRST_ROUNDS):
        with tempfile.TemporaryDirectory(dir="/var/tmp") as out:
            rsync, sync = ["rsync", "-a", "--exclude=.*", f"{out}/mirror/", f"{out}/copy"], ["sync", "-f", out]
            duration_s(sync)  # the previous round's deletes count for neither
            rounds.append((duration_s([*mirror, f"{out}/mirror"], sync), duration_s(rsync, sync)))
    mirror_s, rsync_s = map(statistics.median, zip(*rounds, strict=True))
    results.add("first_mirror", files=FIRST_FILES, mirror_s=mirror_s, rsync_s=rsync_s)
    print(f"bench: mirror: the first {FIRST_FILES} files take {mirror_s:.2f} s: {mirror_s / rsync_s:.1f} times as long "
          f"as rsync with one sync (goal: at most {RSYNC_RATIO_MAX})", flush=True)


def confirmations(programs, server, folder):
    """Returns the duration of each `push -wait`, and the number of revisions that the idle mirrors then write."""
    phalanx = [programs.bin / "phalanx", "-addr", server.address, "-timeout", "60s"]
    (folder / "git").mkdir()

    def push(content):
        (folder / "git/app.conf").write_text(str(content))
        started_at = time.monotonic()
        done = subprocess.run([*phalanx, "push", folder / "git", "fleet/", "-wait", "2m", "-hosts", str(HOSTS), "-o",
                               "json"], stdout=subprocess.PIPE, check=True)
        return time.monotonic() - started_at, json.loads(done.stdout.splitlines()[0])["revision"]

    with contextlib.ExitStack() as stack:
        for name in map(str, range(HOSTS)):
            mirror = subprocess.Popen([*phalanx, "mirror", "fleet/", folder / name, "-report", "-hostname", name],
                                      stderr=subprocess.DEVNULL)
            stack.callback(stack.enter_context(mirror).kill)
        durations_s = [push(number)[0] for number in range(PUSHES + 1)][1:]  # the first waits for the mirrors to start
        before = push(PUSHES)[1]
        time.sleep(IDLE_S)
        return durations_s, push(PUSHES)[1] - before


def measure_fleet(programs, results):
    """The mirrors write to memory, because real hosts do not share one disk with each other and the server."""
    with programs.phalanx("fleet") as server, tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        server.wait_until_open()
        durations_s, idle_writes = confirmations(programs, server, pathlib.Path(folder))
    median_s, max_s = statistics.median(durations_s), max(durations_s)
    results.add("push_wait", hosts=HOSTS, median_s=median_s, max_s=max_s, idle_writes=idle_writes)
    print(f"bench: mirror: {HOSTS} mirrors confirm a push in {median_s:.2f} s, at most {max_s:.2f} s: "
          f"{max_s / CONFIRM_GOAL_S:.2f} of the goal of {CONFIRM_GOAL_S} s. Idle, they write {idle_writes} times "
          "(goal: 0)", flush=True)


def measure(programs, results):
    measure_fleet(programs, results)
    with programs.phalanx("mirror") as server:
        server.wait_until_open()
        small_ms, large_ms = (change_ms(programs, server, keys) for keys in SIZES)
        measure_first(programs, server, results)
    results.add("mirror", keys=SIZES[1], cpu_ms=large_ms, tenth_cpu_ms=small_ms)
    print(f"bench: mirror: {small_ms:.1f} ms of CPU per change at {SIZES[0]} keys, {large_ms:.1f} ms at {SIZES[1]}: "
          f"{large_ms / small_ms:.1f} times as long (goal: at most {RATIO_MAX}, and under {GOAL_MS} ms)", flush=True)

"""An error that passes by itself is no evidence against the settings or the data. So it must not end in an exit
status that supervisors treat as final, or in a repair."""

import collections
import os
import re
import shutil
import time

from support import expect, main, test
from support.server import require_strace
from support.story import wait_until

EXIT_TRANSIENT = 1
EXIT_SETTINGS = 2
EXIT_MOVED = 16
IO_CALLS = "%file,%desc"
EXAMINING_CALLS = r"(read|newfstatat|fstat)\(\d+<.*(data.mdb|key)>"


def start_traced(node, *options):
    """Traces the main thread, which opens the data. Returns what the node serves with, or None if it has exited."""
    node.launch(under=["strace", "-D", "-qq", *options])
    wait_until(lambda: node.is_serving() or not node.is_running(), 20, "that it serves or exits")
    if not node.is_serving():
        return None
    node.kill()
    return re.search(r"msg=serving .* (identity=\w+) .* (term=.* applied_index=\d+)", node.log()).groups()


def calls_on(folder, trace):
    """Yields each traced system call on a file in `folder`: its name, its number among those of that name, and
    its text. Immediate repetitions are left out."""
    counts, previous = collections.Counter(), None
    for line in trace.partition("msg=serving")[0].splitlines():
        name = line.partition("(")[0]
        counts[name] += 1
        call = line.partition('", ')[0] if "AT_FDCWD" in line else line.partition(",")[0]
        is_in_folder = (str(folder) in call or "/proc/self/fd/" in call) and ".log>" not in call
        if is_in_folder and name != "close" and call != previous:
            yield name, counts[name], call
        previous = call


@test
def a_failed_system_call_at_the_start_blames_neither_data_nor_settings(story):
    """Fails the calls that examine the key file and the LMDB files. With PHALANX_ROUNDS=1, it fails all others too."""
    require_strace()
    key_file, trace, image = (story.directory / name for name in ("key", "trace", "image"))
    key_file.write_text("5a" * 32)
    cluster = story.cluster(3, GOSSIP_KEY_FILE=key_file, STATE_FLUSH_MS=50, LOG_RESERVE_MB=1, STATE_RESERVE_MB=1)
    node = cluster.start()["a"]
    for number in range(20):
        node.put(f"key-{number}", b"value")
    for member in cluster:
        member.kill()
    shutil.copytree(node.data_dir, image)

    def start_from_image(*options):
        node.wipe()
        shutil.copytree(image, node.data_dir)
        return start_traced(node, *options)

    intact = start_from_image("-y", "-s", "80", "-o", trace, "-e", f"trace={IO_CALLS}")
    calls = list(calls_on(story.directory, trace.read_text()))
    expect(intact and len(calls) > 50, intact, calls)
    problems = []
    for name, number, call in calls:
        if "PHALANX_ROUNDS" not in os.environ and not re.match(EXAMINING_CALLS, call):
            continue
        served = start_from_image("-o", "/dev/null", f"--trace={name}", f"--inject={name}:error=EIO:when={number}")
        log = node.log()
        if not served and node.exit_status() == EXIT_TRANSIENT:
            served = start_traced(node, "-e", "trace=none")
        if served != intact or "corrupt" in log + node.log():
            problems.append(f"\n{call}: status {node.process.returncode}, {served}\n{log[-300:]}")
    expect(not problems, intact, *problems)


def with_unreadable(path):
    return "-o", "/dev/null", "-P", path, "-e", "trace=read", "-e", "inject=read:error=EIO"


@test
def an_unreadable_state_is_repaired_but_an_unreadable_log_is_kept(story):
    cluster = story.cluster(3).start()
    node = cluster["a"]
    node.put("key", b"value")
    identity = node.status().identity
    node.kill()
    expect(not start_traced(node, *with_unreadable(node.data_dir / "log/data.mdb")), "it has given up its log")
    expect(node.exit_status() == EXIT_TRANSIENT and "--rejoin" in node.log())
    start_traced(node, *with_unreadable(node.data_dir / "state/data.mdb"))
    expect("rebuilding it from the log" in node.log())
    expect(node.start().get("key").value == b"value" and node.status().identity == identity)


@test
def a_missing_key_file_is_final_only_at_the_first_start(story):
    for name in ("CLUSTER_KEY_FILE", "GOSSIP_KEY_FILE"):
        key_file = story.directory / name
        server = story.server(**{name: key_file})
        expect(server.launch().exit_status() == EXIT_SETTINGS)
        key_file.write_text("5a" * 32)
        server.launch().wait_for_log("became leader")
        server.kill()
        key_file.unlink()
        expect(server.launch().exit_status() == EXIT_TRANSIENT and name in server.log())
        key_file.touch()
        expect(server.launch().exit_status() == EXIT_TRANSIENT and name in server.log())
        expect(server.launch("--check-config").exit_status() == EXIT_SETTINGS)
        for content in ("no key", "5a" * 5000):
            key_file.write_text(content)
            expect(server.launch().exit_status() == EXIT_SETTINGS)


@test
def a_node_that_was_killed_while_it_left_an_abandoned_bootstrap_starts_again(story):
    cluster = story.cluster(3)
    node = cluster["a"]
    node.launch().wait_for_log("msg=serving")
    node.kill()
    (node.data_dir / "aside-1.part").mkdir()  # as a kill leaves it after the first of the moves
    (node.data_dir / "log").rename(node.data_dir / "aside-1.part/log")
    cluster.launch()
    node.wait_until_ready(60)
    expect((node.data_dir / "aside-1/state").exists())


@test
def a_path_that_cannot_be_followed_is_no_moved_directory(story):
    path, volume, draft = (story.directory / name for name in ("link", "volume", "draft"))
    volume.mkdir()
    path.symlink_to(volume)
    server = story.server(path).start()
    draft.symlink_to(path)
    draft.rename(path)  # a loop
    time.sleep(2.5)  # the server checks the path once a second
    server.client().put("key", b"value")
    path.unlink()
    expect(server.exit_status() == EXIT_MOVED)


if __name__ == "__main__":
    main()

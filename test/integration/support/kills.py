"""Kills programs at chosen system calls."""

import collections
import contextlib
import itertools
import subprocess

from support.client import CallFailed
from support.exits import is_crash
from support.server import require_strace
from support.shell import Shell
from support.story import expect, patient, wait_until

Kill = collections.namedtuple("Kill", "server count")  # with the number of its acknowledged puts


def _strace(system_call, number, fault):
    require_strace()
    return ["strace", "-f", "-qq", "-o", "/dev/null", "-e", f"trace={system_call}",
            "-e", f"inject={system_call}:{fault}:when={number}"]


def killed_at(system_call, number, command, fault="signal=KILL"):
    """strace ends it at the number-th such call; returns whether it came so far."""
    done = subprocess.run([*_strace(system_call, number, fault), *command], capture_output=True,
                          timeout=patient(60), check=False)
    expect(not is_crash(done.returncode), "it crashed:", done)
    return done.returncode != 0


def _write_until_flushed(server):
    """Returns the number of acknowledged puts."""
    count = 0
    while count < 24 and server.is_running():
        with contextlib.suppress(CallFailed):
            server.standing_client().put(f"key-{count}", "v" * 150_000)
            count += 1
    server.process.terminate()
    return count


def killed_during_a_flush(story, **settings):
    """Nodes that die at each transaction of a large flush in turn. The last one survives the flush."""
    for number in itertools.count(1):
        server = story.server(STATE_DIRTY_MB=1, **settings)
        state = server.data_dir / "state/data.mdb"
        server.launch(under=[*_strace("fdatasync", number, "signal=KILL"), "-D", "-P", state])
        wait_until(lambda s=server: s.is_serving() or not s.is_running(), 20, "its start")
        count = _write_until_flushed(server)
        status = server.exit_status()
        yield Kill(server, count)
        if status == 0:
            expect(number > 3, "the flush had too few transactions")
            return


def expect_every_write(directory, count):
    """The put that was in flight may be there too."""
    found = Shell("").json("snapshot", "inspect", str(directory))
    expect(found["key_count"] in (count, count + 1), directory, count, found)

"""Work on a data directory that is cut short shows at the next start: it is finished, or refused with
the way out, and never tidied away into an empty node."""

import pathlib

from support import expect, main, test
from support.kills import killed_at
from support.server import with_fault
from support.story import CLI, wait_until

CUT_SHORT = 14  # exit.h
KEYS = 300


def backup(story):
    server = story.server().start()
    for number in range(KEYS):
        server.client().put(f"key-{number}", f"value-{number}")
    path = str(story.directory / "backup.snap")
    saved = story.cli("snapshot", "save", path, "-addr", server.address)
    expect(saved.status == 0, saved)
    server.kill()
    return path


def expect_all(server):
    for number in range(0, KEYS, 7):
        answer = server.client().get(f"key-{number}")
        expect(answer.value == f"value-{number}".encode(), number, answer)


@test
def a_restore_that_was_killed_is_refused_until_it_is_repeated(story):
    path = backup(story)
    refused = 0
    for system_call in ("fsync", "rename", "mkdir", "rmdir"):
        for number in range(1, 100):
            server = story.server()
            command = [CLI, "snapshot", "restore", path, "-data-dir", str(server.data_dir),
                       "-node-id", "node-1"]
            if not killed_at(system_call, number, command):
                break
            if not server.data_dir.exists():
                continue
            server.launch()
            wait_until(lambda: server.is_serving() or not server.is_running(), 20, "start or end")
            if not server.is_running():
                expect(server.exit_status() == CUT_SHORT, server.log())
                expect("snapshot restore again" in server.log(), server.log())
                refused += 1
                again = story.cli(*command[1:])
                expect(again.status == 0, again)
                server.launch()
            server.wait_until_ready()
            expect_all(server)
            server.kill()
    expect(refused > 5, refused)


@test
def a_restore_that_failed_is_refused_until_it_is_repeated(story):
    path = backup(story)
    damaged = story.directory / "damaged"
    damaged.write_bytes(pathlib.Path(path).read_bytes()[:-10])
    server = story.server()
    options = ["-data-dir", str(server.data_dir), "-node-id", "node-1"]
    expect(story.cli("snapshot", "restore", damaged, *options).status == 1)
    expect(server.launch().exit_status() == CUT_SHORT, server.log())
    again = story.cli("snapshot", "restore", path, *options)
    expect(again.status == 0, again)
    server.start()
    expect_all(server)


@test
def a_setting_aside_that_was_killed_is_refused_until_it_is_repeated(story):
    refused = 0
    for system_call in ("rename", "mkdir"):
        for number in range(1, 100):
            server = story.server(NODE_ID="a").start()
            server.client().put("key", "value")
            server.kill()
            server.settings.update(PEERS="other=127.0.0.1:1")
            server.launch("--rejoin", under=with_fault(system_call, f"signal=KILL:when={number}"))
            wait_until(lambda: server.is_serving() or not server.is_running(), 20, "start or end")
            if server.is_running():
                server.kill()
                break
            server.exit_status()
            server.launch()
            wait_until(lambda: server.is_serving() or not server.is_running(), 20, "start or end")
            if server.is_running():
                is_aside = any(server.data_dir.glob("aside-*[0-9]"))
                expect(is_aside or server.wait_until_ready().get("key").found, system_call, number)
                server.kill()
                continue
            expect(server.exit_status() == CUT_SHORT, server.log())
            expect("start with --rejoin again" in server.log(), server.log())
            refused += 1
            server.launch("--rejoin").wait_for_log("msg=serving")
            expect(any(server.data_dir.glob("aside-*[0-9]/log/data.mdb")), "it is not kept")
            server.kill()
    expect(refused > 1, refused)


if __name__ == "__main__":
    main()

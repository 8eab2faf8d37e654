#!/usr/bin/env python3
"""What the CLI adds for a person at a terminal, and `phalanx backup`."""

import json
import re

from support import backup, expect, folders, main, test
from support.cluster import reserve_port
from support.shell import ERROR, NOT_FOUND, OK, UNAVAILABLE, USAGE, Shell, run
from support.story import CLI, wait_until
from support.terminal import Terminal


def on_terminal(story, *words):
    return Terminal(story, CLI, *words).finish()


def run_as_printed(story, shown, label, typed=""):
    (command,) = re.findall(f"(?m)^{label}: (phalanx .*)$", shown)
    terminal = Terminal(story, "sh", "-c", command)
    terminal.type(typed)
    status, shown = terminal.finish()
    expect(status == OK, command, shown)
    return shown


@test
def a_delete_prints_the_command_that_reverts_it(story):
    sh = Shell(story.server().start().address)
    keys = [b"app", b"app/a", b"app/b", b"it's $(touch x)", b"line\nbreak", b"\xff", b"back\\", b"-k"]
    folders.fill(sh, [*keys, b"app/gone"])
    expect(re.fullmatch(rb"revision \d+\n", sh.ok("delete", "app/gone")), "a script gets no hint")
    before = sh.ok("scan")
    for words in *(["--", key] for key in keys), ["-prefix", "app/"], ["-prefix", "", "-all"]:
        _, shown = on_terminal(story, "delete", "-addr", sh.address, *words)
        expect(shown.startswith("revision ") and sh.ok("scan") != before, shown)
        run_as_printed(story, shown, "to undo", "y\n")
        expect(sh.ok("scan") == before, words)
    for words in ["missing"], ["app", "-dry-run"], ["app", "-o", "json"]:
        expect("undo" not in on_terminal(story, "delete", "-addr", sh.address, *words)[1], words)


@test
def get_of_a_folder_suggests_ls(story):
    sh = Shell(story.server().start().address)
    folders.fill(sh, [b"my app/a", b"both", b"both/a", b"teams/shop/a"])
    for key in "my app", "my app/":
        sh.fails(NOT_FOUND, "get", key)
        status, shown = on_terminal(story, "get", key, "-addr", sh.address)
        expect(status == NOT_FOUND and run_as_printed(story, shown, "this is a folder; to list it") == "my app/a\n")
    expect(on_terminal(story, "get", "my", "-addr", sh.address) == (NOT_FOUND, "phalanx: get: no such key\n"))
    expect(on_terminal(story, "get", "both", "-addr", sh.address) == (OK, "value\n"))
    folders.enable_users(sh)
    status, shown = on_terminal(story, "get", "teams/shop", "-addr", sh.address, "-user", "shop:s")
    expect(status == ERROR and shown.endswith(f"phalanx ls teams/shop/ -addr {sh.address} -user shop\n"), shown)
    status, shown = on_terminal(story, "get", "my app", "-addr", sh.address, "-user", "shop:s")
    expect(status == ERROR and shown.count("\n") == 1, shown)


@test
def a_command_says_that_it_waits_for_a_server(story):
    address = f"127.0.0.1:{reserve_port(story)}"
    Shell(address).fails(UNAVAILABLE, "get", "k", "-timeout", "2s")
    expect("waiting" not in on_terminal(story, "get", "k", "-addr", address, "-timeout", "500ms")[1])
    terminal = Terminal(story, CLI, "put", "k", "v", "-addr", address, "-timeout", "2m")
    terminal.wait_for(f"waiting for a server at {address}")
    story.server(GRPC_ADDR=address).start()
    status, shown = terminal.finish()
    expect(status == OK and shown.splitlines()[1:] == ["revision 2"], shown)


@test
def backup_says_how_to_turn_it_on(story):
    sh = Shell(story.server().start().address)
    expect(b"BACKUP_URL=" in sh.ok("backup") and sh.ok("backup") == sh.ok("backup", "status"))
    expect(sh.json("backup") == {"enabled": False})
    status, _, err = sh("backup", "list")
    expect(status == ERROR and b"has no backup" in err, err)
    sh.fails(USAGE, "restore", says=["`phalanx backup restore`"])
    sh.fails(USAGE, "backup", "restor", says=["`phalanx backup restore`"])
    sh.fails(USAGE, "backup", "history", "s3://bucket/prefix", says=["too few arguments"])
    expect(b"backup restore" in sh.ok("help", "backup") and sh.ok("backup", "-help") == sh.ok("help", "backup"))


@test
def backup_commands_find_the_url(story):
    archive = backup.Archive(story)
    server = backup.put(backup.start(story, archive), "1", "2")
    sh, url = Shell(backup.wait_until_archived(server).address), archive.settings["BACKUP_URL"]
    state = sh.json("backup")
    expect(state["enabled"] and state["url"] == url and state["problem"] == "", state)
    times = re.search(r"restorable +(\S+) to (\S+)", sh.ok("backup").decode()).groups()
    expect(sh("backup", "export", "-time", times[0])[0] == OK)
    expect(sh("backup", "export", "-time", times[1])[:2] == (OK, b"key\t2\n"))
    expect(sh.ok("backup", "list").startswith(url.encode()) and b"all valid" in sh.ok("backup", "verify"))
    expect(sh.ok("backup", "history", "key") == sh.ok("backup", "history", url, "key") != b"")
    expect(url.encode() in sh.ok("backup", "restore", "-data-dir", str(story.directory / "restored")))

    archive.path.rename(story.directory / "moved")
    archive.path.touch()
    server.put("key", "3")
    wait_until(lambda: sh("backup")[0] == ERROR and b"failing" in sh("backup")[1], 60, "that the failure shows")
    expect(json.loads(sh("backup", "-o", "json")[1])["problem"])

    server.kill()
    status, _, err = sh("backup", "list", "-timeout", "1s")
    expect(status == UNAVAILABLE and b"give its URL" in err, err)
    moved = (story.directory / "moved").as_uri()
    expect(run("backup", "list", BACKUP_URL=moved, PHALANX_CONTEXT="missing")[0] == OK, "no server is needed")
    expect(run("backup", "list", moved, BACKUP_URL=url, PHALANX_USER="asks")[0] == OK)


@test
def backup_is_not_called_healthy_without_a_leader(story):
    survivor, other = story.cluster(2, **backup.Archive(story).settings).start().nodes.values()
    sh = Shell(survivor.address)
    wait_until(lambda: sh("backup")[0] == OK, 60, "the backup")
    other.kill()
    wait_until(lambda: sh("backup")[0] == UNAVAILABLE, 60, "that the leader is missed")
    expect(b"file://" in sh.fails(UNAVAILABLE, "backup", says=["knows no leader"]))


@test
def the_help_has_the_maintenance_commands_and_status_75(story):
    text = Shell("127.0.0.1:1").ok("help", "all").decode()
    section = text.split("Maintenance:\n")[1].split("\n\n")[0]
    expect([line.split()[0] for line in section.splitlines()] == ["compact", "defrag", "ok-to-stop"] and " 75 " in text)


@test
def a_server_that_cannot_open_its_directory_names_the_setting(story):
    (story.directory / "file").touch()
    server = story.server(story.directory / "file/data")
    server.launch()
    expect(server.exit_status() != 0 and "set DATA_DIR" in server.log(), server.log())


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""-m gives a write its reason, and a current value keeps its author, time and message."""

import os
import shlex
import subprocess

from support import expect, main, test
from support.backup import Archive, wait_until_archived
from support.cluster import STEADY, reserve_port
from support.compaction import compact_all, fill_history
from support.contents import call
from support.pages import blocks
from support.proto import kv
from support.shell import ERROR, OK, PRECONDITION, USAGE, Shell, run
from support.story import CLI, ROOT, wait_until

import grpc


def messages(sh, *arguments):
    """The message of each revision, the oldest first."""
    changes = sh.json("log", *arguments)["changes"]
    return list({one["revision"]: one["origin"].get("message") for one in reversed(changes)}.values())


def origins(sh, folder):
    return {entry["key"]: entry["origin"] for entry in sh.json("ls", folder, "-l", "-timeout", "60s")["items"]}


@test
def every_writing_command_stores_its_message_also_through_a_follower(story):
    cluster = story.cluster(3, **STEADY)
    leader = cluster.launch().wait_until_all_follow().wait_until_ready()
    sh = Shell(cluster.others(leader)[0].address)
    folder = story.directory / "files"
    folder.mkdir()
    for name in "abc":
        (folder / name).write_bytes(name.encode() * 700_000)  # forwarded as calls of their own
    commands = ["put a/k 1", "put a/leased 1 -ttl 1h", "cp a b", "mv b c", "delete c/k", "undo c/ -revisions 6 -yes",
                "delete -prefix c/", "txn 'mod(a/k) > 0' then 'put a/k 2'", "edit a/k", f"push {folder} d/ -split"]
    for command in commands:
        done = run(*shlex.split(command), "-m", command[:8], PHALANX_ADDR=sh.address, VISUAL="sed -i s/2/3/")
        expect(done[0] == OK, command, done)
    sh.ok("put", "a/k", "4")
    wanted = [command[:8] for command in commands]
    expect(messages(sh) == [*wanted, wanted[-1], None], messages(sh))
    expect(messages(Shell(leader.address)) == messages(sh))


@test
def a_message_stays_text_and_has_at_most_200_bytes(story):
    server = story.server().start()
    sh = Shell(server.address)
    text = "é\t<b>\x1b[2J\n$(x) '\""
    sh.ok("put", "a/k", "1", "-m", text)
    escaped = "é\\t<b>\\x1b[2J\\n$(x) '\""
    for command in (("log",), ("ls", "a", "-l")):
        expect(sh.ok(*command).decode().endswith(f"a/k\t{escaped}\n"), sh.ok(*command))
    expect(messages(sh) == [text] and origins(sh, "a")["a/k"]["message"] == text)
    expect(sh.json("history", "a/k", "-origin")["origin"]["message"] == text)

    sh.ok("put", "a/k", "2", "-m", "é" * 100)
    for refused in ("é" * 100 + "x", ""):
        sh.fails(USAGE, "put", "a/k", "3", "-m", refused, says=["1 to 200 bytes"])
    put = server.client().channel.unary_unary("/phalanx.v1.KVService/PutWithMessage")
    try:
        put(kv.PutRequest(key=b"a/k").SerializeToString(), timeout=60, metadata=[("phalanx-message-bin", b"x" * 201)])
        expect(False, "a message of 201 bytes was accepted")
    except grpc.RpcError as error:
        expect((error.code(), error.details()) == (grpc.StatusCode.INVALID_ARGUMENT, "message: at most 200 bytes"))
    expect(messages(sh) == [text, "é" * 100])


@test
def the_command_that_undo_advises_has_the_message(story):
    sh = Shell(story.server().start().address)
    sh.ok("put", "a/k", "1")
    sh.ok("delete", "a/k")
    listing = sh("undo", "a/", "-m", "it's needed")[1].decode()
    expect(sh(*shlex.split(listing[listing.index("phalanx undo"):].splitlines()[0])[1:], "-yes")[0] == OK, listing)
    expect(messages(sh) == [None, None, "it's needed"])


@test
def a_current_value_keeps_its_origin_through_compactions_snapshots_and_restores(story):
    archive = Archive(story)
    server = wait_until_archived(story.server(**archive.settings).start())
    sh = Shell(server.address)
    sh.ok("put", "shop/explained", "1", "-m", "ticket 7")
    sh.ok("put", "shop/plain", "1")
    written = origins(sh, "shop")
    expect(written["shop/explained"]["message"] == "ticket 7" and written["shop/plain"]["time"], written)
    fill_history(server.client())
    sh.ok("snapshot", "save", str(story.directory / "uncompacted"))
    compact_all(server.client())
    expect(origins(sh, "shop") == written, origins(sh, "shop"))
    sh.ok("snapshot", "save", str(story.directory / "compacted"))
    wait_until_archived(server).kill()

    restored = [story.server() for _ in range(3)]
    for node, name in zip(restored, ("uncompacted", "compacted"), strict=False):
        Shell("").json("snapshot", "restore", str(story.directory / name), "-data-dir", str(node.data_dir))
    archive.json("restore", "-data-dir", restored[2].data_dir)
    for node in (server, *restored):
        compact_all(node.start().client())
        expect(origins(Shell(node.address), "shop") == written, node.data_dir)
        node.kill()


@test
def members_that_are_down_or_have_not_started_cost_no_write_its_origin(story):
    cluster = story.cluster(3)
    leader = cluster.launch().wait_until_all_follow().wait_until_ready()
    call(leader.client(), f'Cluster/MemberAdd peerURLs:"http://127.0.0.1:{reserve_port(story)}" isLearner:true')
    for node in cluster:
        expect(node.terminate() == 0)
    running = [node.launch() for node in cluster.others(leader)]  # so neither has met the third in this run
    for node in running:
        wait_until(node.is_serving, 30, "that it listens")
    sh = Shell(running[0].address)
    sh.ok("put", "shop/k", "1", "-m", "ticket 7", "-timeout", "60s")
    fill_history(running[0].client())
    compact_all(running[0].client())
    expect(origins(sh, "shop")["shop/k"]["message"] == "ticket 7")


@test
def log_selects_by_client_and_by_revision(story):
    server = story.server().start()
    sh = Shell(server.address)
    for user in ("root", "ann"):
        sh.ok("user", "add", f"{user}:secret")
        sh.ok("user", "grant", user, "root")
    sh.ok("auth", "enable")
    for user in ("ann", "root", "ann", "root", "ann"):
        sh.ok("put", "k", "v", "-user", f"{user}:secret")

    def revisions(*flags):
        return [int(line.split()[0]) for line in sh.ok("log", *flags, "-user", "root:secret").splitlines()]

    expect(revisions("-by", "ann") == revisions("k", "-by", "ann@127.0.0.1", "-since", "2001-01-01") == [6, 4, 2])
    expect(revisions("-by", "ann", "-limit", "2") == [6, 4] and revisions("k", "-by", "an") == [])
    expect(revisions("-after", "4") == [6, 5] and revisions("-after", "3", "-by", "root") == [5])
    expect(revisions("k", "-after", "6") == [])
    limited = sh.json("log", "-by", "ann", "-limit", "2", "-user", "root:secret")
    expect(limited["more"] and not limited["complete"], limited)


@test
def a_history_that_is_too_short_is_reported_with_its_remedies(story):
    sh = Shell(story.server().start().address)
    for value in "123":
        sh.ok("put", "a/k", value)
    first_at = sh.json("log")["changes"][-1]["origin"]["time"]
    sh.ok("compact", "3")
    remedies = ["phalanx du", "HISTORY_MINUTES"]
    expect(sh.ok("log", "-after", "3").startswith(b"4\t"))
    expect(sh.fails(PRECONDITION, "log", "-after", "2", says=["revisions 3 to 3", *remedies]).startswith(b"4\t"))
    sh.fails(PRECONDITION, "log", "-after", "2", "-o", "json")
    sh.fails(PRECONDITION, "log", "-after", "5", says=["only at revision 4"])
    sh.fails(OK, "log", says=remedies)
    sh.fails(ERROR, "cp", "a", "a", "-before", first_at, says=remedies)


@test
def the_manuals_archive_has_every_change_once_and_notices_a_gap(story):
    server = story.server().start()
    sh = Shell(server.address)
    recipe, = (block[-1] for block in blocks(ROOT / "docs/use.md") if "log -after" in block[-1])

    def archive():
        environment = {"PATH": f"{os.path.dirname(CLI)}:{os.defpath}", "PHALANX_ADDR": sh.address}
        status = subprocess.run(["sh", "-c", recipe], cwd=story.directory, env=environment, check=False).returncode
        return status, [int(line.split()[0]) for line in (story.directory / "changes.log").read_text().splitlines()]

    expect(archive() == (OK, []))
    sh.ok("put", "a", "secret", "-m", "two\nlines")
    sh.ok("put", "b", "secret")
    expect(archive() == archive() == (OK, [2, 3]))
    sh.ok("compact", "3")
    sh.ok("put", "a", "secret")
    expect(archive() == (OK, [2, 3, 4]), "what was compacted is archived already")
    sh.ok("put", "a", "secret")
    sh.ok("put", "a", "secret")
    sh.ok("compact", "5")
    expect(archive() == (PRECONDITION, [2, 3, 4, 6]) and archive() == (OK, [2, 3, 4, 6]))
    expect("secret" not in (story.directory / "changes.log").read_text())


if __name__ == "__main__":
    main()

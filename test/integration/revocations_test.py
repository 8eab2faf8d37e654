#!/usr/bin/env python3
"""A certificate can always be revoked, and stays revoked when an older state replaces the data."""

import json
import re
import shlex
import shutil
import time

from support import expect, keyed, main, test
from support.backup import Archive
from support.revocations import fill, guest_of, is_accepted, revoke, wait_until_refused
from support.shell import OK
from support.team import Team


def listed(team):
    return [json.loads(line) for line in team.root.ok("revocations", "-o", "json", "-timeout", "60s").splitlines()]


def stop(node):
    node.settings["GRPC_ADDR"] = node.address
    node.kill()


def start(node):
    keyed.wait_until_ready(keyed.launch(node))


def run_offline(team, *words):
    status, out, err = team.root(*map(str, words))
    expect(status == OK, words, err)
    return out.decode(), err.decode()


@test
def a_full_list_refuses_no_revocation_and_loses_none(story):
    team = Team(story)
    root, node = team.root, team.nodes[0]
    early, deleted, by_file, kept = (guest_of(team, name) for name in ("early", "deleted", "file", "kept"))
    root.ok("cert", "revoke", "early", "-all")
    root.ok("snapshot", "save", str(story.directory / "saved"))
    client = team.connect("root", node)
    fill(client)

    late = guest_of(team, "late")
    root.ok("cert", "revoke", "late", "-all")
    root.ok("user", "delete", "deleted")
    (story.directory / "leaked.pem").write_text(by_file.variables["PHALANX_TLS_CERT"])
    root.ok("cert", "revoke", str(story.directory / "leaked.pem"))
    node.wait_for_log("action=RevokeCertificate result=ok by=root .*via=raft .*user=file serial=")
    renewed = guest_of(team, "late")
    before = listed(team)
    expect(len(before) == 4 + 1135 + 2, len(before))

    def expect_verdicts():
        for guest in early, deleted, by_file, late:
            wait_until_refused(guest, node)
        expect(is_accepted(kept, node))

    expect_verdicts()
    stop(node)
    start(node)
    expect_verdicts()
    expect(is_accepted(renewed, node) and listed(team) == before)
    stop(node)
    run_offline(team, "recover", story.directory / "saved", "-data-dir", node.data_dir, "-replace")
    start(node)
    expect_verdicts()
    expect(sorted(map(str, listed(team))) == sorted(map(str, before)))

    story.say("entries of expired certificates give way to later ones")
    client = team.connect("root", node)
    for number in range(300):
        revoke(client, user=b"expired", serial=f"{number:04X}", expires_at_ms=int(1000 * time.time()) - 2 * 86400_000)
    expect(len(before) < len(listed(team)) <= len(before) + 256)


@test
def every_restore_keeps_the_revocations_of_the_data_that_it_replaces(story):
    archive = Archive(story)
    team = Team(story, **archive.settings)
    root, node = team.root, team.nodes[0]
    saved, copy, pristine = (story.directory / name for name in ("saved", "copy", "pristine"))
    leaked, kept = guest_of(team, "ci"), guest_of(team, "ann")
    root.ok("snapshot", "save", str(saved))
    root.ok("backup", "now", "-timeout", "60s")
    stop(node)
    shutil.copytree(node.data_dir, copy)
    for name in archive.settings:  # the backup must not learn of the revocation
        del node.settings[name]
    start(node)
    root.ok("user", "delete", "ci")
    expect(kept("cert", "revoke", "ann", "-all")[0] != OK, "only root may revoke")
    stop(node)
    shutil.copytree(node.data_dir, pristine)
    root.variables.update(archive.settings)
    for words in (("recover", saved, "-backup", "none"), ("recover", copy, "-backup", "none"),
                  ("snapshot", "restore", saved), ("snapshot", "restore", saved, "-no-bump"),
                  ("backup", "restore", archive.path.as_uri())):
        shutil.rmtree(node.data_dir)
        shutil.copytree(pristine, node.data_dir)
        _, warnings = run_offline(team, *words, "-data-dir", node.data_dir, "-replace")
        expect("kept the later revocations of the old data (1)" in warnings, words, warnings)
        start(node)
        wait_until_refused(leaked, node)
        expect(is_accepted(kept, node), words)
        stop(node)

    story.say("the printed command that undoes a restore keeps them too")
    printed, _ = run_offline(team, "recover", saved, "-backup", "none", "-data-dir", node.data_dir, "-replace")
    start(node)
    root.ok("cert", "revoke", "ann", "-all")
    stop(node)
    root.variables = {name: value for name, value in root.variables.items() if name not in archive.settings}
    run_offline(team, *shlex.split(re.search("to undo +phalanx (.*)", printed)[1]))
    start(node)
    wait_until_refused(kept, node)
    stop(node)

    story.say("the revocations are only in a folder aside-N")
    for name in "log", "state":
        shutil.rmtree(node.data_dir / name)
    run_offline(team, "recover", saved, "-data-dir", node.data_dir, "-replace")
    start(node)
    for guest in leaked, kept:
        wait_until_refused(guest, node)


@test
def a_restore_is_silent_without_later_revocations_and_warns_if_it_cannot_tell(story):
    team = Team(story)
    node, saved = team.nodes[0], story.directory / "saved"
    guest_of(team, "ci")
    team.root.ok("user", "delete", "ci")
    team.root.ok("snapshot", "save", str(saved))
    team.root.ok("put", "key", "marker-value")
    expect(node.terminate() == 0)
    corrupt = story.directory / "corrupt"
    shutil.copytree(node.data_dir, corrupt)
    expect(run_offline(team, "recover", saved, "-data-dir", node.data_dir, "-replace")[1] == "")
    for path in corrupt / "state/data.mdb", corrupt / "log/00000001.seg":
        path.write_bytes(path.read_bytes().replace(b"revocations", b"REVOCATIONS"))
    warnings = run_offline(team, "recover", saved, "-data-dir", corrupt, "-replace")[1]
    expect("cannot read all revocations" in warnings, warnings)


def restore_members_with_different_old_data(story, *words):
    """Only one member's old data has the revocation."""
    team = Team(story, size=3)
    saved, (informed, *others) = story.directory / "saved", team.nodes
    leaked, kept = guest_of(team, "ci"), guest_of(team, "ann")
    team.root.ok("snapshot", "save", str(saved), "-timeout", "60s")
    team.root.ok("cert", "revoke", "ci", "-all", "-timeout", "60s")
    wait_until_refused(leaked, informed)
    for node in team.nodes:
        stop(node)
    for node in others:
        shutil.rmtree(node.data_dir)
    for node in team.nodes:
        run_offline(team, *words, saved, "-data-dir", node.data_dir, "-replace")
    for node in team.nodes:
        keyed.launch(node)
    for node in team.nodes:  # the others restart by themselves, and then fetch that state
        team.root.ok("auth", "status", "-addr", node.address, "-timeout", "120s")
        wait_until_refused(leaked, node)
        expect(is_accepted(kept, node))


@test
def recovered_members_agree_on_the_state_with_the_revocations(story):
    restore_members_with_different_old_data(story, "recover")


@test
def members_that_are_restored_without_a_bump_agree_on_it_too(story):
    restore_members_with_different_old_data(story, "snapshot", "restore", "-no-bump")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Two of three hosts are lost, and the survivor had lagged: no advised recovery loses the writes in the backup."""

import re
import shlex
import shutil
import subprocess

from support import expect, main, test
from support.backup import KEY, Archive, wait_until_stored
from support.cluster import STEADY
from support.divergence import problems
from support.s3 import Bucket
from support.shell import Shell
from support.story import CLI, SANITIZERS, require, wait_until

KEYS = {"early": "1", "late": "2"}


def lose_the_majority(story, **settings):
    """Returns the stopped survivor, and the words of the command that `doctor` has advised for it."""
    cluster = story.cluster(3, **STEADY, **settings).start()
    leader = cluster.leader()
    survivor = cluster.others(leader)[0]
    leader.put("early", "1")
    cluster.wait_level()
    if settings:
        wait_until(lambda: (survivor.data_dir / "backup-origin").exists(), 60, "that it knows of the backup")
    survivor.terminate()
    leader.put("late", "2")
    if settings:
        wait_until_stored(leader)
    for node in cluster.others(survivor):
        node.kill()
    survivor.launch()
    [problem] = wait_until(lambda: problems(story, survivor, "quorum"), 60, "the lost quorum")
    expect(problem["alert"] == "PhalanxNoLeader" and survivor.terminate() == 0, problem)
    [command] = re.findall(r"`phalanx (recover[^`]*)`", problem["action"])
    return survivor, [survivor.data_dir if word == "DIR" else word for word in shlex.split(command)]


def keys_in(story, data_dir):
    server = story.server(data_dir, NODE_ID="new").start()
    return {item["key"]: item["value"] for item in Shell(server.address).json("export")["items"]}


def on_host(story, settings, *words):
    """Runs the CLI where the service has these settings."""
    file = story.directory / "etc/phalanx/phalanx.env"
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    mounted = [require("unshare"), "--mount", "sh", "-c", 'mount --bind "$0" /etc && exec "$@"', file.parents[1]]
    return subprocess.run([*mounted, CLI, *words], env=SANITIZERS, capture_output=True, text=True, timeout=120,
                          check=False)


@test
def the_advised_command_applies_the_backup(story):
    survivor, words = lose_the_majority(story, **Archive(story).settings)
    before = sorted(survivor.data_dir.iterdir())
    for mistake in ([], ["-backup", words[-1] + "-typo"]):
        done = story.cli(*words[:-2], *mistake)
        expect(done.status == 1 and "BACKUP_URL" in done.err and "-accept-loss" in done.err, done)
        expect(sorted(survivor.data_dir.iterdir()) == before, "it has replaced the data")
    without = story.directory / "without"
    expect(story.cli("recover", survivor.data_dir, "-data-dir", without, "-backup", "none").status == 0)
    expect(keys_in(story, without) == {"early": "1"})
    expect((done := story.cli(*words)).status == 0, done)
    expect(keys_in(story, survivor.data_dir) == KEYS)


@test
def without_a_backup_the_advised_command_needs_none(story):
    survivor, words = lose_the_majority(story)
    expect("-backup" not in words and story.cli(*words).status == 0, words)
    expect(keys_in(story, survivor.data_dir) == {"early": "1"})


@test
def recover_finds_the_backup_and_its_key_in_the_settings_of_the_host(story):
    settings = Archive(story, BACKUP_KEY=KEY).settings
    survivor, advised = lose_the_majority(story, **settings)
    copy = shutil.copytree(survivor.data_dir, story.directory / "copy")
    for data_dir, words in (survivor.data_dir, advised), (copy, ["recover", copy, "-data-dir", copy]):
        done = on_host(story, settings, *words)
        expect(done.returncode == 0 and keys_in(story, data_dir) == KEYS, done)
    expect("reading the backup" in done.stderr, done)


@test
def only_a_minority_fails_without_the_backup_of_the_host(story):
    bucket, archive = Bucket(story), Archive(story)
    bucket.refusal = lambda _: (403, "AccessDenied")
    cluster = story.cluster(3, **STEADY, **archive.settings).start()
    single = story.server(**archive.settings, BACKUP_RESTORE="off").start()
    snapshot, target = story.directory / "saved.snap", story.directory / "target"
    expect(story.cli("snapshot", "save", snapshot, "-addr", single.address, "-timeout", "60s").status == 0)
    for node in [*cluster, single]:
        wait_until((node.data_dir / "backup-origin").exists, 60, "that it knows of the backup")
    for node in [*cluster, single]:
        node.kill()
    first, second, replaced = (node.data_dir for node in cluster)
    (second / "backup-origin").unlink()  # as if it had stopped before the first upload
    expect(story.cli("recover", snapshot, "-data-dir", replaced, "-replace").status == 0)
    shutil.rmtree(archive.path)
    archive.path.mkdir()  # as a mount point
    for settings in archive.settings, archive.settings | {"BACKUP_KEY_FILE": story.directory / "gone"}, bucket.settings:
        for minority in first, second:
            done = on_host(story, settings, "recover", minority, "-data-dir", minority)
            expect(done.returncode == 1 and "-accept-loss" in done.stderr, done)
        for sources in [first, second], [single.data_dir], [snapshot], [replaced / "aside-1"]:
            expect((done := on_host(story, settings, "recover", *sources, "-data-dir", target)).returncode == 0, done)
            shutil.rmtree(target)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Without a flag or a setting that asks for it, no start, snapshot or recovery loses data or repeats a revision."""

import re
import shutil

from support import expect, main, test
from support.backup import KEY, Archive, wait_until_stored
from support.cluster import STEADY
from support.keyed import OLD, Nodes, ask, launch
from support.restores import BRISK, JUMP, RESTORE_S, expect_restored, follow_advice, lose, wait_for_reason, write
from support.s3 import Bucket
from support.shell import ERROR, USAGE, Shell
from support.story import wait_until

offline = Shell("")


@test
def blank_nodes_wait_beside_their_backup_until_it_is_restored_as_advised(story):
    archive = Archive(story)
    cluster = story.cluster(3, **archive.settings, **BRISK, **STEADY)
    old = write(cluster.start().leader(), "saved")
    lose(*cluster)
    for node in cluster.launch():
        wait_for_reason(node, f"phalanx backup failover $BACKUP_URL -cluster {old}", "BACKUP_RESTORE=off")
        expect(node.status().cluster_id == 0 and node.http("/ready")[0] == 503)
        status = Shell(node.address).json("status")
        expect((status["restoring"], status["restoring_cluster_id"]) == ("awaits_failover", old), "fly.sh needs it")
    expect(story.cli("status", "-all", "-o", "json", "-addr", cluster["a"].address).status == 0, "fly.sh needs it")
    follow_advice(story, cluster["c"], "backup failover")
    expect(expect_restored(list(cluster), "saved") != old)
    expect(all(Shell(node.address).json("status")["restoring"] == "none" for node in cluster))


@test
def a_secure_cluster_returns_with_all_voters_after_that_one_command(story):
    nodes = Nodes(story, 3, CLUSTER_KEY=OLD, BACKUP_KEY=KEY, INITIAL_ROOT_PASSWORD="secret", BCRYPT_COST=4,
                  **Bucket(story).settings, **BRISK).start()

    def run(node, line):
        done = ask(story, node, OLD, *line.split(), "-timeout", "60s")
        expect(done.status == 0, line, done)
        return done.out
    run(nodes[0], "put key saved")
    run(nodes[0], "backup now")
    lose(*nodes)
    for node in nodes:
        launch(node)
    follow_advice(story, nodes[0], "backup failover")
    wait_until(lambda: all("msg=members count=3" in node.log() for node in nodes), RESTORE_S, "three members")
    wait_until(lambda: "learner" not in run(nodes[0], "members"), 60, "three voters")
    expect(all(run(node, "get key") == "saved" for node in nodes))


@test
def a_backup_that_disappears_is_not_taken_for_an_empty_one(story):
    archive = Archive(story)
    node = story.server(**archive.settings, **BRISK).start()
    old = write(node, "saved")
    lose(node)
    wait_for_reason(node.launch(), old)
    archive.path.rename(story.directory / "unmounted")
    wait_for_reason(node, "does not exist")
    archive.path.mkdir()
    expect(node.wait_until_ready(60).put("key", "new").revision == 2)


@test
def a_first_start_waits_for_an_unreadable_store(story):
    bucket = Bucket(story)
    bucket.refusal = lambda _: (403, "AccessDenied")
    node = story.server(**bucket.settings, **BRISK).launch()
    wait_for_reason(node, "AccessDenied", "BACKUP_RESTORE=off")
    story.server(**bucket.settings, BACKUP_RESTORE="off").start().kill()
    bucket.refusal = lambda _: None
    expect(node.wait_until_ready(60).put("key", "new").revision == 2)


@test
def revisions_rise_with_each_restore_of_one_snapshot(story):
    node, path = story.server().start(), str(story.directory / "saved.snap")
    node.put("key", "saved")
    Shell(node.address).ok("snapshot", "save", path)
    seen = node.put("key", "later").revision
    for _ in range(2):
        lose(node)
        offline.ok("snapshot", "restore", path, "--data-dir", str(node.data_dir))
        expect(node.start().get("key").value == b"saved")
        expect(seen < (seen := node.put("key", "later").revision) and seen > JUMP, seen)
    lose(node)
    restore = ("snapshot", "restore", path, "-data-dir", str(node.data_dir), "-no-bump")
    offline.fails(USAGE, *restore, "-bump-revision", "5", "-mark-compacted", says=["excludes"])
    offline.ok(*restore)
    expect(node.start().put("key", "later").revision == 3)


@test
def a_complete_directory_keeps_its_revision_but_does_not_lower_one(story):
    node = story.server(LOG_RESERVE_MB=1, STATE_OVERLAY_MB=1).start()
    node.terminate()
    copy = str(shutil.copytree(node.data_dir, story.directory / "copy"))
    node.start().put("key", "newer")
    node.terminate()
    restored = offline.json("snapshot", "restore", copy, "-data-dir", str(story.directory / "new"))
    expect("bumped_revision" not in restored, restored)
    restore = ("snapshot", "restore", copy, "-data-dir", str(node.data_dir), "-replace")
    offline.fails(ERROR, *restore, says=["would fall", "-no-bump"])
    expect(node.start().get("key").value == b"newer")
    node.terminate()
    expect(offline(*restore, "-no-bump")[0] == 0)


@test
def a_member_that_never_saw_the_backup_does_not_recover_from_a_wrong_url(story):
    archive = Archive(story)
    cluster = story.cluster(3, **STEADY, **archive.settings)
    survivor = cluster["c"]
    del survivor.settings["BACKUP_URL"]
    cluster.start().leader().put("early", "1")
    survivor.wait_for_status(lambda status: status.key_count == 1)
    survivor.terminate()
    cluster.leader().put("late", "2")
    wait_until_stored(cluster.leader())
    url, target = archive.settings["BACKUP_URL"], story.directory / "target"
    recover = ("recover", str(survivor.data_dir), "-data-dir")
    done = story.cli(*recover, survivor.data_dir, "-backup", url + "-typo")
    expect(done.status == ERROR and "-backup none" in done.err, done)
    expect(not list(survivor.data_dir.glob("aside-*")))
    for backup, key_count in (url, 2), ("none", 1):
        done = story.cli(*recover, target, "-backup", backup)
        expect(done.status == 0 and re.search(f"keys +{key_count} ", done.out), done)
        shutil.rmtree(target)


@test
def the_status_names_a_span_directly_after_a_base(story):
    cluster = story.cluster(2, **Archive(story).settings, **STEADY).start()
    cluster.leader().put("key", "1")
    Shell(cluster.leader().address).ok("backup", "now", "-timeout", "60s")
    for node in cluster:
        state = Shell(node.address).json("backup", "-timeout", "60s")
        expect(state["from_time"] and state["from_time"] <= state["until_time"], state)


@test
def an_unusable_temporary_directory_is_an_error(story):
    archive = Archive(story)
    write(story.server(**archive.settings).start(), "saved")
    absent = story.directory / "absent"
    archive.fails("export", says=[f"{absent}: No such file or directory", "set TMPDIR"], TMPDIR=absent)
    expect(archive.keys(TMPDIR=story.directory) == {"key": "saved"})


if __name__ == "__main__":
    main()

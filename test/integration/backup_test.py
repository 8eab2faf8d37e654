#!/usr/bin/env python3
"""Continuous backup into a directory, and into a bucket that fails."""

import datetime
import itertools
import shlex
import shutil
import signal
import time

from support import backup, expect, main, test
from support.backup import (KEY, OTHER_KEY, Archive, lead, now, progress, put, start, wait_for_health, wait_for_warning,
                            wait_until_archived, wait_until_stored)
from support.browser import Browser, find_browser
from support.cluster import STEADY
from support.s3 import SECRET, Bucket
from support.shell import Shell
from support.story import ROOT, wait_until


@test
def losing_every_node_loses_nothing_that_was_reported_as_archived(story):
    backup.lose_every_node(story, Archive(story, BACKUP_KEY=KEY))


@test
def revisions_restore_to_the_hash_of_their_time(story):
    backup.restore_random_revisions(story, Archive(story), 20)


@test
def a_follower_uploads_when_no_leader_can_be_elected(story):
    archive = Archive(story)
    cluster = story.cluster(2, **archive.settings).start()
    leader = cluster.leader()
    [follower] = cluster.others(leader)
    put(wait_until_archived(follower), "1")  # after a segment the leader pauses
    revision = follower.put("last", "1").revision
    wait_until(lambda: follower.standing_client().status().revision >= revision, 30, "that the follower applies it")
    leader.kill()
    wait_until(lambda: "last" in archive.keys(), 30, "the last write")


@test
def the_archived_index_does_not_fall_when_leadership_moves(story):
    bucket = Bucket(story)
    cluster = story.cluster(3, **bucket.settings, **STEADY)
    for node in cluster:
        node.settings["AWS_ACCESS_KEY_ID"] = node.name
    old = cluster.start().leader()
    new = wait_until_archived(cluster.others(old)[0])
    # The new leader learns nothing newer than its last report.
    bucket.delay_s = lambda request: 0 if f"Credential={old.name}/" in request.headers["Authorization"] else 600
    revision = old.put("key", "1").revision
    name, *_ = wait_until(lambda: [name for name in list(bucket.objects) if f"-{revision}-" in name], 60, "the upload")
    bucket.delay_s = lambda request: 600  # or the old leader uploads in its place, and has no lag
    lead(cluster, new)
    wait_until(lambda: progress(old)["lag_ms"] > 2000, 60, "reports of the new leader")
    expect(progress(old)["archived_index"] >= int(name.split("-")[2]), name, progress(old))


@test
def an_archive_of_2_2_restores(story):
    """Three puts, and between the last two a change of the key, which took a second base."""
    archive = Archive(story, BACKUP_KEY=f"{OTHER_KEY},{KEY}")
    shutil.unpack_archive(ROOT / "test/integration/stored/backup-2.2.0.tar.xz", archive.path)
    [span] = archive.json("verify")["spans"]
    expect(span["label"] == "" and archive.keys("-time", span["until_time"]) == {"key": "c"}, span)
    for revision, value in enumerate("abc", 2):
        expect(archive.keys("-revision", revision) == {"key": value})


@test
def a_node_that_stops_right_after_its_start_uploads_its_writes(story):
    bucket = Bucket(story, 1000)
    archive = Archive(story, **bucket.settings)
    server = start(story, archive)
    server.terminate()
    bucket.responds.clear()
    server.start().put("key", "1")
    server.send_signal(signal.SIGTERM)
    wait_until(lambda: "msg=stop" in server.log(), 20, "the shutdown")
    bucket.responds.set()
    expect(server.exit_status() == 0 and archive.keys() == {"key": "1"})


@test
def an_export_undoes_a_delete(story):
    archive = Archive(story)
    server = start(story, archive)
    sh = Shell(server.address)
    server.put("app/a", b"\xff\n")
    server.put("other", "old")
    moment = datetime.datetime.now(datetime.timezone(datetime.timedelta(hours=-5))).isoformat()
    wait_for_health(server, 0, "-strict")
    sh.ok("delete", "app/a")
    server.put("other", "new")
    wait_until_stored(server)
    sh.ok("import", stdin=sh.ok("backup", "export", archive.path.as_uri(), "-prefix", "app/", "-time", moment))
    expect((server.get("app/a").value, server.get("other").value) == (b"\xff\n", b"new"))
    archive.fails("export", "-time", "1h ago", says=["no base", "restorable"])
    archive.fails("export", "-revision", 99, says=["no revision 99"])
    archive.fails("export", "-revision", 2, "-time", "now", says=["either"])


@test
def a_time_is_exact_or_gives_a_warning(story):
    archive = Archive(story)
    server = put(start(story, archive), "first")
    server.terminate()
    while_stopped = now()
    wait_until_stored(server.start())
    while_idle = now()
    put(server, "second").terminate()
    del server.settings["BACKUP_URL"]
    server.start().put("key", "third")
    before_upload = now()
    server.kill()

    def export(moment, value, warning=""):
        status, out, err = archive.run("export", "-time", moment)
        expect(status == 0 and value in out and warning in err and bool(err) == bool(warning), moment, out, err)
    export(before_upload, "second", "the archive ends at")
    server.settings.update(archive.settings)
    put(server.start(), "fourth")
    export(before_upload, "third")  # a command has its time, also if no backup was configured
    export(while_stopped, "first")
    export(while_idle, "first")


@test
def a_time_is_exact_after_an_outage_and_a_restart(story):
    bucket = Bucket(story)
    archive = Archive(story, **bucket.settings)
    server = start(story, archive)
    bucket.errors = itertools.repeat((403, "AccessDenied"))
    moments = {}
    for value in "abc":
        server.put("key", value)
        moments[value] = now()
    server.kill()
    bucket.errors = iter(())
    put(server.start(), "later")
    for value, moment in moments.items():
        expect(archive.keys("-time", moment) == {"key": value}, value)
        expect(archive.run("export", "-time", moment)[2] == "")


@test
def unencrypted_objects_need_consent_when_a_key_is_set(story):
    archive = Archive(story)
    server = put(start(story, archive), "plain")
    server.terminate()
    archive.settings["BACKUP_KEY"] = server.settings["BACKUP_KEY"] = KEY
    for command in (["verify"], ["export"], ["restore", "-data-dir", story.directory / "restored"]):
        archive.fails(*command, says=["is not encrypted", "-allow-plaintext"])
        archive.json(*command, "-allow-plaintext")
    expect(archive.check_config()[0] == 0)
    server.start().wait_for_log("backup base uploaded")
    put(server, "encrypted")
    expect(archive.keys() == {"key": "encrypted"})


@test
def revisions_rise_with_each_restore(story):
    archive = Archive(story)
    old = put(start(story, archive), "1")
    cluster_id, highest = f"{old.status().cluster_id:016x}", 3
    old.put("key", "uploaded at the shutdown")
    old.terminate()
    expect(archive.keys() == {"key": "uploaded at the shutdown"})
    archive.fails("restore", "-data-dir", old.data_dir, says=["already holds data"])
    for _ in range(2):
        server = story.server(**archive.settings)
        archive.json("restore", "-data-dir", server.data_dir, "-revision", 2, "-cluster", cluster_id)
        expect(server.start().get("key").value == b"1")
        status = put(server, "new").status()
        expect(status.compact_revision >= highest + 10**9, status)
        highest = status.revision
    archive.fails("export", says=["-cluster", cluster_id])
    expect(len(archive.json("verify")["spans"]) == 3)


@test
def a_faulty_object_is_named_with_the_points_that_remain(story):
    archive = Archive(story, BACKUP_KEY=KEY)
    put(start(story, archive), "a", "b", "c").kill()
    *_, segment, last = archive.files("log")
    [part], [base] = archive.files("part"), archive.files("base")
    for path, remaining in ((segment, "revisions 1 to 2,"), (part, "nothing"), (base, "nothing")):
        intact = path.read_bytes()
        for data, problem in ((intact[:-1], "is truncated"), (last.read_bytes(), "was swapped"),
                              (intact[:-4] + b"flip", "is corrupt")):
            path.write_bytes(data)
            for command in ("verify", "export"):
                archive.fails(command, says=[f"{path.name} {problem}", remaining])
        path.unlink()
        archive.fails("verify", says=["is missing", remaining])
        archive.fails("restore", "-data-dir", story.directory / "restored", says=[remaining])
        expect(archive.run("list")[0] == (remaining == "nothing"))
        if path == segment:
            expect(archive.keys("-revision", 2) == {"key": "a"})
        path.write_bytes(intact)
    for key, problem in ((OTHER_KEY, "wrong key"), ("", "is encrypted")):
        archive.fails("export", says=[problem], BACKUP_KEY=key)
        status, text = archive.check_config(BACKUP_KEY=key)
        expect(status == 2 and problem in text, text)


@test
def a_new_key_takes_a_base_and_the_old_base_stands_in_for_it(story):
    archive = Archive(story, BACKUP_KEY=KEY)
    server = start(story, archive)
    for number in range(5):
        server.put(f"large/{number}", story.random.randbytes(900_000))
    put(server, "old").terminate()
    keys = story.directory / "keys"
    keys.write_text(f"# newest first\r\n{OTHER_KEY}\r\n{KEY}", encoding="utf-16")
    both = {"BACKUP_KEY": "", "BACKUP_KEY_FILE": keys}
    server.settings.update(both)
    server.start().wait_for_log("backup base uploaded")
    put(server, "new").kill()
    expect(archive.keys("-prefix", "key", BACKUP_KEY=OTHER_KEY) == {"key": "new"})
    archive.files("part")[-1].unlink()
    expect(archive.keys("-prefix", "key", **both) == {"key": "new"})
    archive.fails("verify", says=["is missing"], **both)


@test
def a_lost_key_is_replaced_but_never_dropped(story):
    archive = Archive(story, BACKUP_KEY=KEY)
    server = put(start(story, archive, STATE_FLUSH_MS=600_000), "unflushed")
    server.kill()
    files = archive.files("*")
    server.settings["BACKUP_KEY"] = ""
    wait_for_warning(server.start(), "this member has no key")
    server.kill()
    expect(archive.files("*") == files)
    server.settings["BACKUP_KEY"] = OTHER_KEY
    server.start().wait_for_log("backup base uploaded")
    expect("need the old key" in put(server, "new").log())
    expect(archive.keys(BACKUP_KEY=OTHER_KEY) == {"key": "new"})


@test
def a_gap_is_reported_and_a_new_base_follows(story):
    archive = Archive(story)
    server = put(start(story, archive, LOG_KEEP_ENTRIES=0, STATE_FLUSH_MS=50), "before")
    server.terminate()
    del server.settings["BACKUP_URL"]
    server.start().put("key", "in the gap")
    server.put("key", "after")
    server.wait_for_status(lambda status: status.revision == 4 and status.first_index > status.last_index)
    server.terminate()
    server.settings.update(archive.settings)
    server.start().wait_for_log("backup has a gap")
    server.wait_for_log("backup base uploaded")
    server.put("key", "last")
    expect(wait_until_archived(server).metric("phalanx_backup_gaps_total") == 1)
    expect([span["ends_at_gap"] for span in archive.json("list")["spans"]] == [True, False])
    expect(archive.keys() == {"key": "last"} and archive.keys("-revision", 4) == {"key": "after"})
    archive.fails("export", "-revision", 3, says=["gap after revision 2"])


@test
def a_deleted_directory_gets_a_new_base(story):
    archive = Archive(story)
    server = put(start(story, archive), "before")
    archive.path.rename(story.directory / "deleted")
    put(server, "after")
    expect("has disappeared" in server.log() and archive.keys() == {"key": "after"})


@test
def a_rolled_back_disk_does_not_mix_histories(story):
    archive = Archive(story)
    server = start(story, archive, LOG_RESERVE_MB=1, STATE_OVERLAY_MB=1)
    server.terminate()
    copy = story.server(shutil.copytree(server.data_dir, story.directory / "copy"), **archive.settings)
    put(server.start(), "original").kill()
    copy.start().wait_for_log("entries that this cluster lacks")
    for _ in range(3):
        copy.put("key", "copy")
    copy.terminate()
    copy.start().wait_for_log("entries that this cluster lacks")
    expect(archive.keys() == {"key": "original"})


@test
def writes_go_on_while_the_store_fails_and_none_is_lost(story):
    bucket = Bucket(story)
    archive = Archive(story, **bucket.settings)
    server = start(story, archive, LOG_KEEP_ENTRIES=0, STATE_FLUSH_MS=50)
    bucket.errors = iter([(503, "SlowDown"), (500, "InternalError"), (400, "RequestTimeout"), (429, "")])
    expect(put(server, "throttled").metric("phalanx_backup_failures_total") == 0)
    for status, code in ((403, "InvalidAccessKeyId"), (507, "StorageFull")):
        bucket.errors = itertools.repeat((status, code))
        server.put(code, "1")
        wait_for_warning(server, code)
        expect(code in server.log() and server.metric("phalanx_backup_failing") == 1)
        expect(SECRET not in server.log() + server.http("/debug/status")[1])
    count = len(bucket.objects)
    bucket.loses_responses, bucket.errors = True, iter(())
    wait_until(lambda: len(bucket.objects) > count, 60, "an upload whose response is lost")
    bucket.loses_responses = False
    wait_until_archived(server)
    expect(len(archive.json("verify")["spans"]) == 1 and len(archive.keys()) == 3)

    def stays_idle():
        count, uptime_ms = len(bucket.requests), server.client().current_status().uptime_ms
        server.wait_for_status(lambda status: status.uptime_ms > uptime_ms + 1500)
        return len(bucket.requests) == count
    wait_until(stays_idle, 30, "that an idle cluster sends no requests")
    bucket.responds.clear()
    server.put("key", "not uploaded")
    wait_for_warning(server, "the store is slow")
    expect(server.metric("phalanx_backup_lag_seconds") >= 2)
    server.terminate()
    expect(server.exit_status() == 0 and "may not be in the backup" in server.log())


@test
def check_config_finds_mistakes_and_shows_no_secret(story):
    bucket = Bucket(story)
    credentials = story.directory / "credentials"
    archive = Archive(story, BACKUP_KEY=KEY, AWS_SHARED_CREDENTIALS_FILE=credentials, **bucket.settings)
    for name, value in (("BACKUP_URL", "/no/scheme"), ("BACKUP_URL", "file://relative"), ("BACKUP_URL", "s3://"),
                        ("BACKUP_URL", f"s3://id:{SECRET}@bucket"), ("BACKUP_URL", "file:///dev/null/x"),
                        ("BACKUP_KEY", SECRET), ("BACKUP_RETENTION", "7"), ("AWS_ACCESS_KEY_ID", "")):
        status, text = archive.check_config(**{name: value})
        expect(status == 2 and name in text and SECRET not in text, name, value, text)
    for error, problem in (((404, "NoSuchBucket"), "NoSuchBucket"), ((301, ""), "AWS_REGION"), ((200, ""), "listing")):
        bucket.errors = iter([error])
        status, text = archive.check_config()
        expect(status == 2 and problem in text, text)
    credentials.write_text(f"[ours]\naws_access_key_id = filed  # new\naws_secret_access_key={SECRET}\n"
                           "aws_session_token = t==\n[default]\naws_access_key_id = other\n")
    status, text = archive.check_config(AWS_ACCESS_KEY_ID="", AWS_PROFILE="ours")
    expect(status == 0 and KEY not in text and SECRET not in text, text)
    headers = bucket.requests[-1]
    expect("Credential=filed/" in headers["Authorization"] and headers["x-amz-security-token"] == "t==")


@test
def the_dashboard_gives_the_command_for_the_selected_moment(story):
    find_browser()
    server = put(start(story, Archive(story)), "then")
    second = int(time.time()) + 1
    wait_until(lambda: time.time() > second + 0.01, 10, "the next second")
    wait_until_archived(put(server, "now"))
    browser = Browser(story)
    browser.open(f"http://127.0.0.1:{server.debug_port}/")
    browser.wait("document.querySelector('#backup-bar')?.getBBox().width > 0", "the restorable span")
    expect(browser.text("#backup-lag") == "Lag: 0 s.")

    def select(at_ms, text):
        browser.evaluate(f"slider.value = {at_ms}; slider.dispatchEvent(new Event('change'))")
        browser.wait(f"document.querySelector('#backup-command').textContent.includes('{text}')", text)
        return shlex.split(browser.text("#backup-command"))[1:]
    select(progress(server)["from_ms"] - 2000, "backup list")
    restored = story.server()
    Shell("").ok(*select(second * 1000, "-time"), "-data-dir", str(restored.data_dir))
    expect(restored.start().get("key").value == b"then")
    expect(browser.complaints == [], browser.complaints)


if __name__ == "__main__":
    main()

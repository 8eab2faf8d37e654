#!/usr/bin/env python3
"""A standby, a drill or a stray machine has production's backup settings, and must cost production nothing."""

import re
import shutil

from support import expect, main, test
from support.backup import Archive, progress
from support.cluster import STEADY
from support.keyed import launch
from support.restores import (
    BRISK,
    RESTORE_S,
    auto,
    expect_restored,
    expect_sealed,
    follow_advice,
    new_archive,
    wait_for_finding,
    wait_for_reason,
    waiting_for,
    write,
)
from support.s3 import Bucket
from support.side_by_side import side_by_side
from support.story import wait_until


def has_seal(bucket):
    return any("/seal-" in name for name in list(bucket.objects))


def refuse(bucket, key_id, is_refusing=lambda: True):
    def refusal(request):
        is_refused = f"Credential={key_id}/" in request.headers["Authorization"] and is_refusing()
        return (403, "AccessDenied") if is_refused else None
    bucket.refusal = refusal


def second_installation(story, bucket):
    return story.server(**auto(bucket) | {"AWS_ACCESS_KEY_ID": "second"}).launch()


def a_standby_waits_for_the_operator(story):
    bucket = Bucket(story, page_size=1000)
    production = story.server(**auto(bucket)).start()
    production_id = write(production, "before")
    standby = second_installation(story, bucket)
    yield
    wait_for_reason(standby, "still writes to the backup")
    expect(Archive(story, **bucket.settings).run("failover", "-cluster", production_id).status == 0)
    write(production, "voids that command")
    refuse(bucket, "mock")
    production.put("key", "in the outage")
    standby.kill()
    standby.launch()
    yield
    wait_for_reason(standby, "phalanx backup failover")
    expect(not has_seal(bucket))
    refuse(bucket, "nobody")
    write(production, "after")
    production.kill()
    follow_advice(story, standby, "backup failover")
    yield
    expect_restored([standby], "after")


def a_cluster_that_kept_serving_objects_after_a_restart(story):
    bucket = Bucket(story, page_size=1000)
    production = story.server(**auto(bucket)).start()
    production_id = write(production, "before")
    refuse(bucket, "mock")
    wait_until(lambda: production.put("key", "in the outage") and progress(production)["problem"], 60, "the outage")
    drill = second_installation(story, bucket)
    yield
    expect_restored([drill], "before")
    drill_id = write(drill, "drill")
    production.kill()
    production.settings["AWS_ACCESS_KEY_ID"] = "renewed"
    expect(production.start().get("key").value == b"in the outage")
    write(production, "after")
    yield
    wait_for_finding(story, production, "PhalanxArchiveShared", drill_id, "critical")
    wait_for_finding(story, drill, "PhalanxArchiveShared", production_id, "critical")
    expect("is sealed" not in production.log(), production.log())


def an_idle_cluster_without_auto_is_seen_running(story):
    archive = new_archive(story)
    production = story.server(**archive.settings, **BRISK, **STEADY).start()
    write(production, "idle")
    drill = story.server(**auto(archive)).launch()
    yield
    wait_for_reason(drill, "still writes to the backup")
    expect(not archive.files("seal"))
    production.kill()
    archive.path.rename(story.directory / "not mounted")
    launch(production)
    yield
    wait_for_finding(story, production, "PhalanxRestoreAtRisk", "could not check")
    expect(production.get("key").value == b"idle")


def the_seal_of_a_killed_drill_is_lifted_as_advised(story):
    bucket = Bucket(story, page_size=1000)
    archive = Archive(story, **bucket.settings)
    production = story.server(**auto(bucket)).start()
    write(production, "kept")
    production.kill()
    refuse(bucket, "second", lambda: has_seal(bucket))
    drill = second_installation(story, bucket)
    yield
    wait_until(lambda: has_seal(bucket), RESTORE_S, "the seal")
    drill.kill()
    expect_sealed(story, launch(production), "kept", advice=["phalanx backup unseal"])
    expect("--rejoin" not in waiting_for(production))
    archive.fails("unseal", "0" * 15 + "1", says=["no such seal"])
    follow_advice(story, production, "backup unseal")
    wait_until(lambda: production.http("/ready")[0] == 200, RESTORE_S, "that it serves again")
    expect(production.get("key").value == b"kept")
    write(production, "after")


def a_machine_from_a_drill_on_a_copy_seals_nothing(story):
    archive = new_archive(story)
    production, drill = story.cluster(2, **auto(archive))
    both = drill.settings["PEERS"]
    production.settings["PEERS"] = production.name
    write(production.start(), "before")
    production.pause()
    copy = Archive(story, BACKUP_URL=shutil.copytree(archive.path, story.directory / "copy").as_uri())
    production.resume()
    launch(drill, PEERS=drill.name, **copy.settings)
    yield
    expect_restored([drill], "before")
    drill_id = write(drill, "drill")
    copy.fails("unseal", re.search(r"with seal (\w+)", copy.run("list").out)[1], says=[drill_id, "newer writes"])
    drill.kill()
    launch(drill, PEERS=both)
    production.wait_for_log("refus.*cluster", RESTORE_S)
    write(production, "after")
    expect("is sealed" not in production.log(), production.log())


@test
def a_second_installation_never_stops_production(story):
    side_by_side(story, a_standby_waits_for_the_operator, a_cluster_that_kept_serving_objects_after_a_restart,
                 an_idle_cluster_without_auto_is_seen_running, the_seal_of_a_killed_drill_is_lifted_as_advised,
                 a_machine_from_a_drill_on_a_copy_seals_nothing)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""An archive holds several clusters. Which of them an automatic restore continues, and which may write."""

import shutil
import threading
import time

from support import expect, main, test
from support.backup import KEY, OTHER_KEY, Archive, progress, wait_until_archived
from support.cluster import TIMINGS
from support.keyed import launch
from support.restores import (
    auto,
    expect_restored,
    expect_sealed,
    findings,
    lose,
    new_archive,
    wait_for_finding,
    wait_for_reason,
    write,
)
from support.s3 import Bucket
from support.side_by_side import side_by_side
from support.story import ROOT, wait_until


def restored_by_hand(story, archive, cluster_id):
    node = story.server(**auto(archive))
    archive.json("restore", "-data-dir", node.data_dir, "-cluster", cluster_id)
    return node.start()


def a_drill_changes_nothing(story):
    archive = new_archive(story)
    production = story.server(**auto(archive)).start()
    production_id = write(production, "before")
    drill = restored_by_hand(story, archive, production_id)
    drill_id = write(drill, "drill")
    began_at = int(time.time())
    write(production, "after")
    wait_for_finding(story, production, "PhalanxArchiveShared", drill_id, "critical")
    wait_for_finding(story, drill, "PhalanxArchiveShared", production_id, "critical")
    lose(drill, production)
    production.launch()
    yield
    expect_restored([production], "after")
    wait_until_archived(production)
    expect(f"restored automatically from revision 3 of cluster {production_id}" in archive.run("list").out)
    production.kill()
    wait_for_finding(story, production.start(), "PhalanxRestored", "(revision 3)")
    point_at = production.metric("phalanx_restore_point_timestamp_seconds")
    expect(began_at <= point_at < production.metric("phalanx_restore_timestamp_seconds"), point_at)
    doctor = story.cli("doctor", "-addr", production.address)
    expect(time.strftime("%FT%TZ", time.gmtime(point_at)) in doctor.out, doctor)
    production.wait_for_log("alert.*PhalanxRestored")


def a_rollback_stays_rolled_back(story):
    """Without a bump, the abandoned cluster has the higher revision."""
    archive = new_archive(story)
    node = story.server(**auto(archive)).start()
    write(node, "good")
    snapshot = story.directory / "snapshot"
    expect(story.cli("snapshot", "save", snapshot, "-addr", node.address).status == 0)
    for _ in range(3):
        write(node, "bad")
    lose(node)
    expect(story.cli("snapshot", "restore", snapshot, "-data-dir", node.data_dir, "-no-bump").status == 0)
    write(node.start(), "repaired")
    lose(node)
    node.launch()
    yield
    expect_restored([node], "repaired")


def two_candidates_are_named_until_one_is_moved_away(story):
    archive = new_archive(story)
    node = story.server(**auto(archive)).start()
    source = write(node, "source")
    lose(node)
    ids = []
    for value in ("first", "second"):
        restored = restored_by_hand(story, archive, source)
        ids.append(write(restored, value))
        lose(restored)
    wait_for_reason(node.launch(), *ids, "phalanx backup list")
    shutil.rmtree(archive.path / ids[0])
    yield
    expect_restored([node], "second")


def a_corrupt_manifest_does_not_bring_the_older_cluster_back(story):
    archive = new_archive(story)
    node = story.server(**auto(archive)).start()
    source = write(node, "source")
    lose(node)
    restored = restored_by_hand(story, archive, source)
    newest = write(restored, "newest")
    lose(restored)
    for manifest in (archive.path / newest).glob("base-*"):
        manifest.write_bytes(b"corrupt")
    node.launch()
    yield
    wait_for_reason(node, "cannot use the backup", newest)
    expect(not archive.files("seal"))


def old_volumes_that_return_are_sealed(story):
    archive = new_archive(story)
    node = story.server(**auto(archive)).start()
    write(node, "old")
    node.kill()
    volume = node.data_dir.rename(story.directory / "volume")
    node.launch()
    yield
    expect_restored([node], "old")
    write(node, "new")
    newest_revision = node.status().revision
    lose(node)
    volume.rename(node.data_dir)
    expect_sealed(story, launch(node), "old")
    node.kill()
    hidden = archive.path.rename(story.directory / "hidden")
    expect_sealed(story, launch(node), "old", advice=["Keep its data"])
    node.kill()
    hidden.rename(archive.path)
    expect(story.cli("recover", node.data_dir, "-data-dir", node.data_dir, **archive.settings).status == 0)
    expect(node.start().put("key", "kept").revision > newest_revision)


def suspended_machines_are_sealed_and_rejoin(story):
    archive = new_archive(story)
    cluster = story.cluster(2, **auto(archive))
    new, old = cluster
    both = old.settings["PEERS"]
    for node in cluster:
        node.settings["PEERS"] = node.name
    write(old.start(), "old")
    old.pause()
    new.launch()
    yield
    expect_restored([new], "old")
    old.resume()
    expect_sealed(story, old, "old")
    expect("PhalanxArchiveShared" not in findings(story, new))
    old.kill()
    write(new, "new")
    old.settings["PEERS"] = both
    wait_for_reason(old.launch("--rejoin"), f"phalanx member add {old.name}")
    expect(story.cli("member", "add", old.name, "-addr", new.address).status == 0)
    expect(old.wait_until_ready(60).get("key").value == b"new")


def archives_of_older_releases_restore(story):
    nodes = []
    for release in ("2.2.0", "2.3.0", "2.4.0"):
        folder = story.directory / release
        shutil.unpack_archive(ROOT / f"test/integration/stored/backup-{release}.tar.xz", folder)
        archive = Archive(story, BACKUP_URL=folder.as_uri(), BACKUP_KEY=f"{OTHER_KEY},{KEY}")
        nodes.append(story.server(**auto(archive)).launch())
    yield
    for node in nodes:
        expect_restored([node], "c")


@test
def the_lineage_chooses_the_source_and_a_restore_seals_it(story):
    side_by_side(story, archives_of_older_releases_restore, a_corrupt_manifest_does_not_bring_the_older_cluster_back,
                 old_volumes_that_return_are_sealed, suspended_machines_are_sealed_and_rejoin,
                 a_rollback_stays_rolled_back, two_candidates_are_named_until_one_is_moved_away,
                 a_drill_changes_nothing)


def old_volumes_after_a_restore(story, archive):
    """Returns their cluster, which is stopped."""
    cluster = story.cluster(3, **auto(archive) | TIMINGS).start()
    write(cluster.leader(), "old")
    for node in cluster:
        node.kill()
    volumes = [node.data_dir.rename(story.directory / f"volume-{node.port.number}") for node in cluster]
    cluster.launch()
    yield
    expect_restored(list(cluster), "old")
    write(cluster.leader(), "new")
    lose(*cluster)
    for node, volume in zip(cluster, volumes, strict=True):
        volume.rename(node.data_dir)
    return cluster


def one_old_member_cannot_see_the_seal(story, is_store_slow):
    bucket = Bucket(story, page_size=1000)
    cluster = yield from old_volumes_after_a_restore(story, bucket)
    blind, *others = cluster
    seals = {name for name in list(bucket.objects) if "/seal-" in name}
    responds = threading.Event()

    def refusal(request):
        if "Credential=blind/" in request.headers["Authorization"]:
            return 403, "AccessDenied"
        responds.wait(60 if is_store_slow else 0)
        return None

    bucket.refusal = refusal
    blind.settings["AWS_ACCESS_KEY_ID"] = "blind"
    for node in others:
        node.settings["ELECTION"] = 50  # so that the blind member leads
    cluster.launch()
    if is_store_slow:
        blind.wait_until_ready(60).put("unchecked", "nobody has read the seal yet")
        time.sleep(2)  # the members exchange their views once a second
        responds.set()
    wait_for_reason(blind, "other members have read a seal")
    expect(story.cli("put", "key", "stray", "-addr", blind.address, "-timeout", "3s").status != 0)
    bucket.refusal = lambda _request: None
    for node in cluster:
        expect_sealed(story, node, "old")
        expect(node.status().is_sealed)
    expect({name for name in list(bucket.objects) if "/seal-" in name} == seals)


def the_others_read_the_seal_at_once(story):
    yield from one_old_member_cannot_see_the_seal(story, is_store_slow=False)


def the_others_read_the_seal_after_a_put(story):
    yield from one_old_member_cannot_see_the_seal(story, is_store_slow=True)


def one_has_a_wrong_url_and_one_is_down(story):
    blind, sealed, _down = yield from old_volumes_after_a_restore(story, new_archive(story))
    blind.settings["BACKUP_URL"] = (story.directory / "elsewhere").as_uri()
    sealed.settings["ELECTION"] = 50  # so that the blind member leads
    sealed.launch()
    wait_for_reason(sealed, "sealed")
    blind.launch()
    wait_for_reason(blind, "other members have read a seal")
    expect(story.cli("put", "key", "stray", "-addr", blind.address, "-timeout", "5s").status != 0)


@test
def one_member_lifts_no_seal(story):
    side_by_side(story, the_others_read_the_seal_at_once, the_others_read_the_seal_after_a_put,
                 one_has_a_wrong_url_and_one_is_down)


@test
def a_bucket_that_lags_raises_no_alert(story):
    bucket = Bucket(story, page_size=1000)
    bucket.lag_s = 3
    cluster = story.cluster(3, **bucket.settings).start()
    leader = cluster.leader()
    wait_until(lambda: leader.put("key", "1") and progress(leader).get("verified_at_ms"), 60, "a verification")
    for node in cluster:
        wait_until_archived(node)
        expect("backup failed" not in node.log() and "disappeared" not in node.log(), node.log())
    expect(leader.metric("phalanx_backup_gaps_total") == 0)


if __name__ == "__main__":
    main()

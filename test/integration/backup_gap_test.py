#!/usr/bin/env python3
"""A member catches up by a snapshot while the bucket is down, and becomes the leader."""

from support import expect, main, test
from support.backup import Archive, lead, put, wait_until_archived
from support.cluster import STEADY
from support.s3 import Bucket

OUTAGE = 503, "SlowDown"


def lead_without_the_unarchived_entries(story, bucket):
    cluster = story.cluster(3, LOG_KEEP_ENTRIES=0, STATE_FLUSH_MS=50, **bucket.settings, **STEADY)
    for node in cluster:
        node.settings["AWS_ACCESS_KEY_ID"] = node.name
    leader = wait_until_archived(cluster.start().leader())
    late, other = cluster.others(leader)
    late.kill()
    index = put(leader, "1", "2").client().current_status().applied_index
    wait_until_archived(other)
    leader.wait_for_status(lambda status: status.first_index >= index, 60, "that the log is truncated")
    bucket.refusal = lambda _request: OUTAGE
    leader.put("key", "3")
    leader.put("key", "4")
    index = leader.client().current_status().applied_index
    leader.wait_for_status(lambda status: status.flushed_index >= index, 60, "a flush")
    late.start(seconds=60).wait_for_log("snapshot installed", 60)
    lead(cluster, late)
    late.put("key", "5")
    return late


@test
def followers_upload_the_entries_that_the_leader_lacks(story):
    bucket = Bucket(story)
    leader = lead_without_the_unarchived_entries(story, bucket)
    bucket.refusal = lambda _request: None
    expect(wait_until_archived(leader).metric("phalanx_backup_gaps_total") == 0)
    archive = Archive(story, **bucket.settings)
    archive.json("verify")
    expect(archive.keys("-revision", 4) == {"key": "3"} and archive.keys() == {"key": "5"})


@test
def the_leader_accepts_a_gap_if_they_cannot(story):
    bucket = Bucket(story)
    leader = lead_without_the_unarchived_entries(story, bucket)
    bucket.refusal = lambda request: None if f"={leader.name}/" in request.headers["Authorization"] else OUTAGE
    leader.wait_for_log("backup has a gap", 60)
    leader.wait_for_log("backup base uploaded", 60)
    wait_until_archived(leader)
    bucket.refusal = lambda _request: None
    expect(Archive(story, **bucket.settings).keys() == {"key": "5"})


if __name__ == "__main__":
    main()

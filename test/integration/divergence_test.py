#!/usr/bin/env python3
"""Members notice when their data differs, `doctor` prints a repair that works, and equal data raises no alarm.

Every test of the suite fails on a state hash mismatch that it has not planned (support/story.py)."""

import concurrent.futures
import urllib.error
import urllib.request

from support import bulk, exits, expect, main, test
from support.backup import Archive, wait_until_stored
from support.client import CallFailed, insist
from support.cluster import STEADY
from support.divergence import (
    CLUSTER_ALERT,
    OTHER_WRONG_VALUE,
    VALUE,
    WRONG_VALUE,
    alerts,
    expect_compared,
    expect_reported,
    problems,
    repair_member,
    run_advised,
)
from support.proto import etcd_kv
from support.story import wait_until

SHORT_LOG = {"LOG_KEEP_ENTRIES": 10, "STATE_FLUSH_MS": 50}


def garble_put(story, cluster, wrong_values):
    """Puts a key whose value changes on its way to these followers."""
    story.plans_divergence = True
    for node, value in wrong_values.items():
        cluster.links.garble([cluster.leader().name], [node.name], VALUE, value)
    leader = cluster.leader()
    leader.put("config", VALUE)
    revision = leader.client().current_status().revision
    for node in wrong_values:
        node.wait_for_status(lambda status: status.revision >= revision, 60, "the put")
        cluster.links.garble([leader.name], [node.name], VALUE, VALUE)


def expect_value(cluster):
    expect([node.client().get("config", stale=True).value for node in cluster] == [VALUE.encode()] * len(cluster.nodes))


def probe(node, path):
    """The HTTP status of one of etcd's probes."""
    try:
        with urllib.request.urlopen(f"http://{node.address}{path}", timeout=60) as response:
            return response.status
    except urllib.error.HTTPError as error:
        return error.code


def expect_harmless_bit_flip(cluster, source, target, call):
    """`call` makes `source` send VALUE to `target`. The link is repaired once `target` has refused that."""
    cluster.links.garble([source.name], [target.name], VALUE, "port=5433")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        result = pool.submit(insist, call)
        target.wait_for_log("checksum mismatch", 60)
        cluster.links.garble([source.name], [target.name], VALUE, VALUE)
        result.result()
    expect_compared(cluster)


@test
def a_bit_flip_in_an_entry_or_a_forwarded_put_changes_no_data(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    follower = cluster.others(leader)[0]
    expect_harmless_bit_flip(cluster, leader, follower, lambda: leader.client().put("config", VALUE))
    expect_value(cluster)
    expect("checksum mismatch" not in leader.log())
    expect_harmless_bit_flip(cluster, follower, leader, lambda: follower.client().put("config", VALUE))
    expect_value(cluster)


@test
def a_bit_flip_in_a_large_forwarded_put_changes_no_data(story):
    """Such a request travels as a call of its own."""
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    client, value = cluster.others(leader)[0].client(), VALUE.encode() * 140_000
    bulk.call(client, "Put", key=b"large", value=value)
    expect("checksum mismatch" not in leader.log())
    expect_harmless_bit_flip(cluster, cluster.others(leader)[0], leader,
                             lambda: bulk.call(client, "Put", key=b"large", value=value))
    expect(bulk.call(client, "Range", key=b"large").kvs[0].value == value)


def expect_right_reads(story, node):
    client, value = node.client(), VALUE.encode()
    for is_stale in (False, True):
        expect(client.get("config", stale=is_stale).value == value)
        expect([item.value for item in client.scan(prefix=b"config", stale=is_stale).items] == [value])
        read = {"key": b"config", "serializable": is_stale}
        expect(bulk.call(client, "Range", **read).kvs[0].value == value)
        [response] = bulk.call(client, "Txn", success=[{"request_range": read}]).responses
        expect(response.response_range.kvs[0].value == value)
        stream = client.channel.unary_stream("/etcdserverpb.KV/RangeStream")
        expect(value in b"".join(stream(etcd_kv.RangeRequest(**read).SerializeToString())))
    expect((done := story.cli("du", "-addr", node.address)).status == 0, done)


def expect_refusal(call):
    try:
        call()
    except CallFailed as failed:
        expect("differs from that of a majority" in failed.detail, failed)
    else:
        expect(False, "it was served")


@test
def a_diverged_follower_serves_none_of_its_data_and_keeps_its_vote(story):
    cluster = story.cluster(3, **STEADY, DEBUG_KEYS="on").start()
    leader = cluster.leader()
    odd, other = cluster.others(leader)
    watch = bulk.watch(story, odd)
    garble_put(story, cluster, {odd: WRONG_VALUE})
    expect_reported(story, cluster, odd)
    expect_right_reads(story, odd)
    expect_refusal(watch.next)
    expect(VALUE in (done := story.cli("history", "config", "-addr", odd.address)).out, done)
    for path in ("/debug/keys", "/debug/data?view=values", "/debug/data?view=versions&prefix=config"):
        expect(odd.http(path)[0] == 503 and other.http(path)[0] == 200, path)
    expect("use another member" in odd.http("/debug/data?view=tree")[1])
    path = story.directory / "saved.snap"
    expect((done := story.cli("snapshot", "save", path, "-addr", odd.address)).status == 0, done)
    expect(VALUE.encode() in path.read_bytes())

    other.terminate()
    odd.put("later", "1")
    expect_right_reads(story, odd)
    leader.kill()
    odd.wait_for_status(lambda status: not status.leader_id, 60, "that the leader is lost")
    odd.wait_for_report()
    done = story.cli("get", "config", "-consistency", "stale", "-addr", odd.address, "-timeout", "1s")
    expect(done.status == 4 and WRONG_VALUE not in done.out, done)


@test
def a_diverged_member_remembers_that_until_it_is_repaired(story):
    cluster = story.cluster(3, **STEADY).start()
    odd = cluster.others(cluster.leader())[0]
    garble_put(story, cluster, {odd: WRONG_VALUE})
    expect_reported(story, cluster, odd)
    odd.kill()
    cluster.isolate(odd)
    wait_until(odd.launch().is_serving, 60, "that it listens")
    wait_until(lambda: odd.metric("phalanx_state_diverged") == 1, 60, "the verdict, without any peer")
    cluster.heal()
    odd.terminate()
    wait_until(odd.launch().is_serving, 60, "that it listens")
    expect(insist(lambda: odd.client().get("config")).value == VALUE.encode())

    odd.terminate()
    odd.start("--rejoin", seconds=60)
    expect_compared(cluster)
    expect('msg="state hash mismatch' not in odd.log() and not (odd.data_dir / "diverged").exists(), odd.log())


@test
def a_diverged_member_remembers_that_after_a_power_cut(story):
    disk, cluster = story.disk(megabytes=2048), story.cluster(3, **STEADY)
    for node in cluster:
        node.data_dir = disk.path / node.name
    odd, other = cluster.start().others(cluster.leader())
    garble_put(story, cluster, {odd: WRONG_VALUE})
    wait_until(lambda: odd.metric("phalanx_state_diverged") == 1, 60, "the verdict")
    disk.cut_power(*cluster)
    for node in cluster:
        node.kill()
    disk.restore_power()
    wait_until(odd.launch().is_serving, 60, "that it listens")
    wait_until(lambda: odd.metric("phalanx_state_diverged") == 1, 60, "the verdict, without any peer")
    expect(not (other.data_dir / "diverged").exists())


@test
def an_idle_follower_is_named_everywhere_and_repaired(story):
    cluster = story.cluster(3, **STEADY).start()
    odd = cluster.others(cluster.leader())[0]
    garble_put(story, cluster, {odd: WRONG_VALUE})
    expect_reported(story, cluster, odd)
    for node in cluster:
        is_odd = node is odd
        expect(node.metric("phalanx_state_diverged") == is_odd and node.metric("phalanx_state_disputed") == 0)
        expect(probe(node, "/readyz/data_corruption") == (503 if is_odd else 200))
        expect(story.cli("health", "-addr", node.address).status == (1 if is_odd else 0))
        liveness = probe(node, "/livez"), probe(node, "/health?serializable=true"), node.http("/health")[0]
        expect(liveness == (200, 200, 200), "a supervisor would restart", node.name)
        expect(exits.STATE_MISMATCH.search(node.log().encode()), "the harness would miss a false alarm")
    odd.terminate()
    odd.start()
    repair_member(story, cluster, odd, expect_reported(story, cluster, odd))
    expect_value(cluster)
    expect(probe(odd, "/readyz/data_corruption") == 200)


def make_leader_diverge(story, cluster):
    """Both followers receive the same other value, so the leader is in the minority."""
    odd = cluster.leader()
    garble_put(story, cluster, dict.fromkeys(cluster.others(odd), WRONG_VALUE))
    return odd, cluster.others(odd)[0]


@test
def a_leader_is_named_under_load_after_the_key_is_overwritten(story):
    cluster = story.cluster(3, **STEADY, **SHORT_LOG).start()
    odd, other = make_leader_diverge(story, cluster)
    other.put("config", VALUE)
    ledger = story.ledger()
    load = story.load(other, ledger, writers=1)
    load.wait_for(50)
    problem = expect_reported(story, cluster, odd)
    load.stop()
    repair_member(story, cluster, odd, problem)
    cluster.wait_level()


@test
def a_diverged_leader_hands_over_and_is_not_chosen_again(story):
    cluster = story.cluster(3, **STEADY).start()
    odd, other = make_leader_diverge(story, cluster)
    expect_reported(story, cluster, odd)
    cluster.leader(among=cluster.others(odd))
    count = odd.log().count("became leader")
    for _ in range(4):
        wait_until(lambda: story.cli("transfer-leader", "-addr", other.address).status == 0, 60, "a handover")
        cluster.leader().wait_for_report()
    expect(odd.log().count("became leader") == count, odd.log())


@test
def a_diverged_member_that_is_elected_while_another_is_down_hands_over(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    odd, other = cluster.others(leader)
    garble_put(story, cluster, {odd: WRONG_VALUE})
    expect_reported(story, cluster, odd)
    other.kill()
    leader.put("later", "1")  # so only the diverged member can win the next election
    leader.kill()
    other.launch()
    wait_until(lambda: "became leader" in odd.log(), 60, "that it is elected")
    cluster.leader(among=[other])
    for node in (odd, other):
        expect_right_reads(story, node)


@test
def the_backup_restores_after_a_diverged_leader_is_repaired(story):
    archive = Archive(story)
    cluster = story.cluster(3, **STEADY, **archive.settings).start()
    for node in cluster:  # a successor that lacks the archived index would refuse the garbled entry as another history
        wait_until_stored(node)
    odd, other = make_leader_diverge(story, cluster)
    other.put("later", "1")
    problem = expect_reported(story, cluster, odd)
    expect(len(archive.files("base")) == 1)
    repair_member(story, cluster, odd, problem)
    wait_until(lambda: len(archive.files("base")) > 1, 60, "a new base")
    other.put("later", "2")
    wait_until_stored(cluster.leader())
    expect(archive.keys() == {"config": WRONG_VALUE, "later": "2"})
    expect(len(archive.files("base")) <= 3, "each of the two other members takes at most one")


def repair_dispute(story, cluster, trusted):
    wait_until(lambda: all(alerts(node) == {(CLUSTER_ALERT, "")} for node in cluster), 60, "the alert")
    for node in cluster:
        expect(node.metric("phalanx_state_disputed") == 1 and probe(node, "/readyz/data_corruption") == 200)
    [problem] = problems(story, trusted, CLUSTER_ALERT)
    expect(problem["severity"] == "critical", problem)
    scans = {node: run_advised(story, problem, "scan", node, ADDRESS=node.address).out for node in cluster}
    expect([node for node in cluster if VALUE in scans[node]] == [trusted], scans)
    path = story.directory / "trusted.snap"
    done = run_advised(story, problem, "snapshot save", trusted, FILE=path, ADDRESS=trusted.address)
    expect(done.status == 0, done)
    for node in cluster:
        expect(node.terminate() == 0)
    for node in cluster:
        expect((done := run_advised(story, problem, "recover", node, FILE=path, DIR=node.data_dir)).status == 0, done)
    cluster.start()
    expect_compared(cluster)
    expect_value(cluster)


@test
def three_different_states_are_repaired_from_a_follower(story):
    cluster = story.cluster(3, **STEADY).start()
    trusted = cluster.leader()
    first, second = cluster.others(trusted)
    garble_put(story, cluster, {first: WRONG_VALUE, second: OTHER_WRONG_VALUE})
    expect(story.cli("transfer-leader", first.name, "-addr", first.address).status == 0)
    repair_dispute(story, cluster, trusted)


@test
def two_voters_that_differ_are_repaired(story):
    cluster = story.cluster(2, **STEADY).start()
    trusted = cluster.leader()
    garble_put(story, cluster, {cluster.others(trusted)[0]: WRONG_VALUE})
    repair_dispute(story, cluster, trusted)


@test
def a_returning_voter_decides_a_dispute(story):
    cluster = story.cluster(3, **STEADY).start()
    odd, absent = cluster.others(cluster.leader())
    absent.terminate()
    garble_put(story, cluster, {odd: WRONG_VALUE})
    [problem] = wait_until(lambda: problems(story, odd, CLUSTER_ALERT), 60, "the alert")
    expect(problem["action"].startswith("start or reconnect any missing voter"), problem)
    absent.start()
    expect_reported(story, cluster, odd)


@test
def large_entries_compactions_defragmentations_and_snapshots_raise_no_alarm(story):
    cluster = story.cluster(3, **STEADY, **SHORT_LOG).start()
    leader = cluster.leader()
    absent, other = cluster.others(leader)
    client = leader.client()
    absent.kill()
    missed = leader.status().last_index + 1
    load = story.load(leader, story.ledger(), writers=1, value_bytes=(0, 100))
    bulk.fill(client, 40000)
    revision = bulk.call(client, "DeleteRange", **bulk.PREFIX).header.revision
    leader.wait_for_status(lambda status: status.first_index > missed, 60, "that the log is cut")
    absent.start(seconds=60).wait_for_log('msg="snapshot installed"', 60)
    expect_compared(cluster)
    bulk.call(client, "Compact", revision=revision)
    for command in (["defrag"], ["snapshot", "save", story.directory / "saved.snap"]):
        expect((done := story.cli(*command, "-addr", other.address, "-timeout", "120s")).status == 0, done)
        expect_compared(cluster)
    load.stop()
    expect_compared(cluster)


@test
def a_restore_on_each_host_raises_no_alarm(story):
    source, path = story.server().start(), story.directory / "saved.snap"
    source.put("config", VALUE)
    expect(story.cli("snapshot", "save", path, "-addr", source.address).status == 0)
    source.terminate()
    cluster = story.cluster(3)
    for node in cluster:
        expect(story.cli("snapshot", "restore", path, "-data-dir", node.data_dir).status == 0)
    cluster.slow(300)  # prolongs the time in which members have only the restored state
    cluster.start()
    expect_compared(cluster)
    expect_value(cluster)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""etcd's API: every field of the answers, and every error, as its clients know them."""
import hashlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from support import expect, main, test
from support.client import insist
from support.cluster import STEADY
from support.scene import ask, is_same, read, stream
from support.story import wait_until

SCENES = Path(__file__).parent / "scenes"


def play(client, name):
    for request, right in read(SCENES / f"{name}.txt"):
        said = ask(client, request)
        expect(is_same(said, right), f"{name}.txt: {request}\n  right: {right}\n  said:  {said}")


@test
def reads_writes_and_deletes_keys(story):
    play(story.server().start().client(), "kv")


@test
def carries_out_transactions(story):
    play(story.server().start().client(), "txn")


@test
def keeps_history_until_it_is_compacted(story):
    play(story.server().start().client(), "compact")


@test
def ends_keys_with_their_leases(story):
    play(story.server().start().client(), "lease")


@test
def says_what_operators_ask(story):
    play(story.server().start().client(), "maintenance")


@test
def a_status_tells_of_alarms(story):
    """Operators see them with `etcdctl endpoint status`."""
    client = story.server().start().client()
    for kind in ("NOSPACE", "CORRUPT"):
        ask(client, f"Maintenance/Alarm action:ACTIVATE alarm:{kind}")
        wait_until(lambda text=f'errors: "alarm:{kind}"': text in ask(client, "Maintenance/Status"), 20, kind)


@test
def holds_locks_and_elections(story):
    play(story.server().start().client(), "lock")


def follower(cluster):
    """A client of a node that does not lead."""
    cluster.wait_until_all_follow()
    return cluster.others(cluster.leader())[0].client()


@test
def a_follower_answers_as_the_leader_does(story):
    play(follower(story.cluster(3, **STEADY).start()), "kv")


@test
def a_write_through_a_follower_is_there_at_once(story):
    client = follower(story.cluster(3, **STEADY).start())
    for number in range(2, 52):
        said = ask(client, f'KV/Put key:"a" value:"{number}"')
        expect(said.startswith("header"), said)
        said = ask(client, 'KV/Range key:"a" serializable:true')
        expect(f'value: "{number}"' in said, said)


@test
def a_snapshot_for_etcdctl_is_a_file_of_etcd(story):
    client = story.server().start().client()
    for number in range(300):
        client.put(f"key/{number:04}", "v" * 40 * number)
    for number in range(0, 300, 3):
        client.delete(f"key/{number:04}")
    ask(client, "Lease/LeaseGrant ID:7 TTL:5000")
    ask(client, 'KV/Put key:"leased" value:"x" lease:7')
    data = b"".join(answer.blob for answer in stream(client, "Maintenance/Snapshot"))
    expect(len(data) % 4096 == 32, "whole pages and a digest:", len(data))
    expect(hashlib.sha256(data[:-32]).digest() == data[-32:])
    path = story.directory / "snapshot.db"
    path.write_bytes(data)
    other = story.server().start()
    done = story.cli("import", path, "-addr", other.address)
    expect(done.status == 0, done)
    theirs = [(item.key, item.value) for item in other.client().scan_all()]
    expect(theirs == [(item.key, item.value) for item in client.scan_all()])
    expect("keys: \"leased\"" in ask(other.client(), "Lease/LeaseTimeToLive ID:7 keys:true"))


@test
def members_have_the_same_hash_at_the_same_revision(story):
    cluster = story.cluster(3, **STEADY).start()
    client = cluster.leader().client()
    for number in range(20):
        client.put(f"key/{number % 7}", str(number))
    client.delete("key/3")
    cluster.wait_level()
    for revision in (10, 0):
        said = {ask(node.client(), f"Maintenance/HashKV revision:{revision}") for node in cluster}
        expect(len(said) == 1 and "hash_revision" in str(said), said)


@test
def large_answers_cost_nobody_the_connection(story):
    """They take much memory at once, as an attack does."""
    server = story.server().start()
    client, other = server.client(), server.client()
    value = "v" * 10_000
    for first in range(0, 6000, 100):
        puts = "".join(f'success:{{request_put:{{key:"k{number}" value:"{value}"}}}}'
                       for number in range(first, first + 100))
        expect("succeeded: true" in ask(client, f"KV/Txn {puts}"))
    def read_all():
        return next(stream(client, 'KV/Range key:"k" range_end:"l"'))

    with ThreadPoolExecutor(1) as pool:
        reads = [pool.submit(lambda: insist(read_all)) for _ in range(4)]
        while not all(done.done() for done in reads):
            insist(lambda: other.put("a", "1"))
    expect(all(len(done.result().kvs) == 6000 for done in reads))
    expect("used too much memory" not in server.log(), server.log())


if __name__ == "__main__":
    main()

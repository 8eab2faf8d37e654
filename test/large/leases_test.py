#!/usr/bin/env python3
"""Leases beside clients that keep the state machine busy. Run it by `make large-entries`."""
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

from support import bulk, expect, main, test
from support.proto import etcd_lease
from support.scene import enable, login
from support.story import wait_until


def renew(client, leases, **metadata):
    """The TTLs that one stream is given for all of them."""
    call = client.channel.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive",
                                        etcd_lease.LeaseKeepAliveRequest.SerializeToString,
                                        etcd_lease.LeaseKeepAliveResponse.FromString)
    requests = (etcd_lease.LeaseKeepAliveRequest(ID=lease) for lease in leases)
    return [response.TTL for response in call(requests, metadata=list(metadata.items()))]


def hold(client, lease, ttl_s):
    """Grants a lease with a key that is named after it."""
    bulk.call(client, "LeaseGrant", ID=lease, TTL=ttl_s)
    bulk.call(client, "Put", key=b"lock/%d" % lease, lease=lease)


def is_held(client, lease):
    return bulk.call(client, "Range", key=b"lock/%d" % lease, serializable=True).count == 1


def repeat_compares(story, client, clients):
    """Returns the seconds that one such transaction takes alone."""
    compare = [{**bulk.PREFIX, "target": "VERSION", "result": "GREATER", "version": 0}]
    is_over = threading.Event()

    def compare_all():
        bulk.call(client, "Txn", compare=compare, success=[{"request_put": {"key": b"x"}}])

    def repeat():
        while not is_over.is_set():
            compare_all()

    began = time.monotonic()
    compare_all()
    alone_s = time.monotonic() - began
    for _ in range(clients):
        thread = threading.Thread(target=repeat)
        thread.start()
        story.at_end(thread.join)
    story.at_end(is_over.set)
    return alone_s


@test
def only_the_abandoned_lease_expires_beside_a_queue_of_large_transactions(story):
    client = story.server().start().client()
    bulk.fill(client, 250_000)
    hold(client, 1, 3)
    hold(client, 2, 2)
    granted_at = time.monotonic()
    alone_s = repeat_compares(story, client, 100)
    while is_held(client, 1):
        expect(time.monotonic() < granted_at + 3 + 1 + 10 * alone_s, "the lease has not expired")
        expect(renew(client, [2]) == [2])
        time.sleep(0.1)
    story.say(f"a lease of 3 s expired after {time.monotonic() - granted_at:.1f} s")
    expect(is_held(client, 2))


@test
def a_lease_with_a_checkpoint_is_renewed_during_a_large_delete(story):
    client = story.server().start().client()
    bulk.fill(client, 1_200_000)
    hold(client, 1, 60)
    index = client.current_status().applied_index
    wait_until(lambda: client.status().applied_index > index, 20, "the checkpoint")
    with ThreadPoolExecutor() as pool:
        index = client.current_status().commit_index
        delete = pool.submit(bulk.call, client, "DeleteRange", **bulk.PREFIX)
        wait_until(lambda: client.status().commit_index > index, 20, "the delete")
        expect(renew(client, [1]) == [60])
        expect(is_held(client, 1) and not delete.done(), "the renewal waited for the delete")
        expect(delete.result().deleted == 1_200_000)


@test
def a_user_renews_many_large_leases_at_once(story):
    leases, keys = range(1, 241), 4000
    client = story.server().start().client()
    for lease in leases:
        bulk.call(client, "LeaseGrant", ID=lease, TTL=600)
        bulk.put_all(client, range(lease * keys, (lease + 1) * keys), lease=lease)
    enable(client, 'Auth/RoleAdd name:"k"',
           'Auth/RoleGrantPermission name:"k" perm:{permType:WRITE key:"k/" range_end:"k0"}',
           'Auth/UserAdd name:"ann" password:"a"', 'Auth/UserGrantRole user:"ann" role:"k"')
    token = login(client, "ann", "a")
    with ThreadPoolExecutor(8) as pool:
        streams = pool.map(lambda first: renew(client, leases[first::8], token=token), range(8))
        expect([ttl for ttls in streams for ttl in ttls] == [600] * len(leases))


if __name__ == "__main__":
    main()

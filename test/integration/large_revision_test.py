#!/usr/bin/env python3
"""Revisions that change more keys or bytes than a node handles in one step."""
from support import bulk, expect, main, test
from support.proto import etcd_watch
from support.scene import ask, enable
from support.watch import Watch


@test
def watchers_get_a_large_revision_whole_or_in_fragments(story):
    keys = 20000
    server = story.server().start()
    client = server.client()
    revision = bulk.fill(client, keys) + 1
    whole = bulk.watch(story, server, prev_kv=True)
    fragmented = bulk.watch(story, server, fragment=True)
    single = bulk.watch(story, server, bulk.key(0), "")
    puts_only = bulk.watch(story, server, filters=["NODELETE"])
    expect(bulk.call(client, "DeleteRange", **bulk.PREFIX).deleted == keys)
    client.put(bulk.key(0), "again")
    late = bulk.watch(story, server, start_revision=revision)
    expect(bulk.expect_deletes(whole, keys, revision, b"v") == 1)
    expect(bulk.expect_deletes(fragmented, keys, revision) > 1)
    expect(bulk.expect_deletes(single, 1, revision) == 1)
    expect(bulk.expect_deletes(late, keys, revision) == 1)
    for stream in (whole, fragmented, single, puts_only, late):
        expect([event.kv.value for event in stream.next().events] == [b"again"])
    native = Watch(client, "k/", prefix=True, start=revision)
    next(native)
    response = next(native)
    expect((len(response.changes), response.revision) == (keys, revision))


@test
def watchers_of_one_stream_each_get_a_revision_whole(story):
    server = story.server().start()
    client = server.client()
    stream = bulk.watch(story, server)
    for first in ("k/", "k/", "k"):
        stream.create(first, "k0")
        expect(stream.next().created)
    for keys in (16000, 17000):
        puts = 0
        revision = bulk.fill(client, keys) + 1
        while puts < 4 * keys:
            puts += len(stream.next().events)
        bulk.call(client, "DeleteRange", **bulk.PREFIX)
        responses = [stream.next() for _ in range(4)]
        expect(sorted(response.watch_id for response in responses) == [0, 1, 2, 3])
        expect({(len(response.events), response.header.revision, response.fragment)
                for response in responses} == {(keys, revision, False)})


@test
def a_revision_too_large_for_memory_arrives_in_fragments(story):
    value = b"v" * bulk.MIB
    server = story.server(MEMORY_MB=128).start()
    client = server.client()
    revision = bulk.fill(client, 40, value) + 1
    bulk.expect_too_large(bulk.put_all, client, range(40), ignore_value=True)
    stream = bulk.watch(story, server, prev_kv=True)
    bulk.call(client, "DeleteRange", **bulk.PREFIX)
    expect(bulk.expect_deletes(stream, 40, revision, value) > 1)


@test
def nothing_comes_between_fragments_until_compaction_ends_them(story):
    client = story.server().start().client()
    bulk.fill(client, 48, b"v" * bulk.MIB)
    wishes = [{**bulk.PREFIX, "prev_kv": True, "fragment": True}, {"key": b"other"}]
    stream = client.channel.stream_stream(
        "/etcdserverpb.Watch/Watch", etcd_watch.WatchRequest.SerializeToString,
        etcd_watch.WatchResponse.FromString,
    )((etcd_watch.WatchRequest(create_request=wish) for wish in wishes), timeout=bulk.TIMEOUT_S)
    expect(next(stream).created and next(stream).created)
    bulk.call(client, "DeleteRange", **bulk.PREFIX)
    expect(next(stream).fragment)
    revision = client.put("other", "").revision
    bulk.call(client, "Compact", revision=revision)
    end = next(response for response in stream if not response.fragment)
    expect((end.watch_id, end.canceled, end.compact_revision) == (0, True, revision))
    expect(next(stream).events[0].kv.key == b"other")


@test
def a_user_renews_a_lease_whose_keys_take_several_steps_to_check(story):
    client = story.server().start().client()
    bulk.call(client, "LeaseGrant", ID=1, TTL=600)
    bulk.fill(client, 20000, lease=1)
    enable(client, 'Auth/RoleAdd name:"k"',
           'Auth/RoleGrantPermission name:"k" perm:{permType:WRITE key:"k/" range_end:"k0"}',
           'Auth/UserAdd name:"ann" password:"a"', 'Auth/UserGrantRole user:"ann" role:"k"')
    response = ask(client, "ann:a@Lease/LeaseKeepAlive ID:1")
    expect("TTL: 600" in response, response)
    ask(client, 'root:r@KV/Put key:"secret" lease:1')
    response = ask(client, "ann:a@Lease/LeaseKeepAlive ID:1")
    expect("permission denied" in response, response)


if __name__ == "__main__":
    main()

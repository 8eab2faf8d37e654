#!/usr/bin/env python3
"""Leases in `import -source`, on real servers. test/import searches the orders of events."""
import contextlib
import signal
import threading

import grpc

from support import bulk, expect, main, test
from support.background import Background
from support.cluster import reserve_port
from support.etcd_member import Member, bootstrap
from support.links import Links
from support.metered_link import MeteredLink
from support.proto import etcd_lease
from support.relay import Relay
from support.shell import ERROR, NOT_FOUND, OK, UNAVAILABLE, Shell
from support.story import wait_until


class Migration:
    """A source with one key on a lease, and an empty target."""

    def __init__(self, story):
        self.story = story
        self.server = story.server(GRPC_ADDR=f"127.0.0.1:{reserve_port(story)}").start()
        self.source, self.target = Shell(story.server().start().address), Shell(self.server.address)
        self.lease = self.source.json("lease", "grant", "10m")["lease"]
        self.source.ok("put", "leased", "v", "-lease", self.lease)

    def start(self, address, *flags):
        return Background(self.story, address, "import", "-source", self.source.address, *flags)

    def follow(self, *flags):
        return self.start(self.target.address, "-follow", *flags).wait_for("at revision")

    def lose_lease(self):
        """Stands for an expiry during an outage."""
        self.target.ok("lease", "revoke", self.lease)


def interrupt(importing, status):
    importing.send_signal(signal.SIGINT)
    expect(importing.wait(120) == status, importing.returncode, importing.output())
    expect(("level with" in importing.output()) == (status == OK), importing.output())
    return importing.output()


@test
def a_put_on_a_lost_lease_brings_back_all_its_keys(story):
    migration = Migration(story)
    importing = migration.follow()
    migration.lose_lease()
    migration.source.ok("put", "second", "v", "-lease", migration.lease)
    interrupt(importing, OK)
    expect(len(migration.target.json("lease", "show", migration.lease)["keys"]) == 2)


@test
def the_comparison_finds_a_lost_lease_without_keys(story):
    migration = Migration(story)
    migration.source.ok("delete", "leased")
    importing = migration.follow()
    migration.lose_lease()
    expect(f"the lease {migration.lease.lstrip('0')} " in interrupt(importing, ERROR))
    interrupt(migration.follow("-replace"), OK)  # as advised


@test
def a_copy_without_follow_fails_at_the_third_loss(story):
    migration = Migration(story)
    relay = Relay(story, migration.target.address, "Txn")

    def lose_before_put(send, _):
        relay.interfere = lose_before_put
        migration.lose_lease()
        return send()

    relay.interfere = lose_before_put
    importing = migration.start(relay.address, "-timeout", "5m")
    expect(importing.wait(120) == NOT_FOUND and importing.output().count("lease not found") == 3, importing.output())


@test
def one_interrupt_ends_it_while_the_target_is_down(story):
    migration = Migration(story)
    importing = migration.follow("-timeout", "5s")
    migration.server.kill()
    migration.source.ok("lease", "grant", "10m")
    interrupt(importing.wait_for("UNAVAILABLE"), UNAVAILABLE)


@test
def a_key_that_has_outlived_its_lease_is_copied_without_it(story):
    """The relay stands for an old etcd that has lost the lease, but not its key."""
    migration = Migration(story)
    relay = Relay(story, migration.source.address, "LeaseTimeToLive")

    def deny_lease(*_):
        relay.interfere = deny_lease
        return etcd_lease.LeaseTimeToLiveResponse(TTL=-1).SerializeToString()

    relay.interfere = deny_lease
    expect(b"1 keys have no lease any more" in migration.target.ok("import", "-source", relay.address))
    expect(migration.target.json("get", "leased")["value"] == "v")


@test
def the_source_gets_few_lease_reads_at_once(story):
    source, target = story.server().start(), Shell(story.server().start().address)
    client = source.client()
    for _ in range(200):
        bulk.call(client, "LeaseGrant", TTL=3600)
    link = MeteredLink(source.address, round_trip_ms=20)
    story.at_end(link.end)
    expect(b"200 leases" in target.ok("import", "-source", link.address))
    expect(1 < link.open_calls_max <= 32, link.open_calls_max)


class EtcdProxy(Relay):
    """Like etcd's gRPC proxy, it cancels a stream as soon as the client closes its side."""

    def service(self, details):
        if not details.method.endswith(("/Watch", "/LeaseKeepAlive")):
            return super().service(details)

        def forward(requests, context):
            first, is_closed = next(requests), threading.Event()
            threading.Thread(target=lambda: (drain(requests), is_closed.set()), daemon=True).start()
            if is_closed.wait(0.5):
                return
            responses = self.channel.stream_stream(details.method)(iter([first]))
            context.add_callback(responses.cancel)
            if details.method.endswith("/Watch"):
                yield from responses
                return
            yield next(responses)
            is_closed.wait()
            context.abort(grpc.StatusCode.CANCELLED, "context canceled")
        return grpc.stream_stream_rpc_method_handler(forward)


def drain(requests):
    with contextlib.suppress(grpc.RpcError):
        list(requests)


@test
def follows_and_renews_through_etcds_proxy(story):
    migration = Migration(story)
    source, target = (EtcdProxy(story, side.address, None).address for side in (migration.source, migration.target))
    importing = Background(story, target, "import", "-source", source, "-follow", "-timeout", "60s")
    importing.wait_for("at revision")
    migration.source.ok("put", "later", "v")
    wait_until(lambda: migration.target("get", "later")[0] == OK, 60, "the change")
    expect(interrupt(importing, OK).endswith("2 keys and 1 leases\n"), importing.output())


def keep_alive(story, client):
    """Returns a list, whose leases it renews every two seconds on one stream."""
    leases = []
    is_over = threading.Event()

    def requests():
        while True:
            yield from (etcd_lease.LeaseKeepAliveRequest(ID=lease).SerializeToString() for lease in list(leases))
            if is_over.wait(2):
                return

    responses = client.channel.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive")(requests())
    thread = threading.Thread(target=lambda: sum(1 for _ in responses))
    thread.start()
    story.at_end(lambda: (is_over.set(), thread.join()))
    return leases


@test
def a_thousand_short_leases_reach_a_distant_target(story):
    (source,), target = bootstrap(Member(story, "source")), story.server().start()
    client = source.client()
    # Python sends a stream's messages one by one, which a busy machine delays beyond the TTL.
    streams = [keep_alive(story, client) for _ in range(10)]
    for number in range(1000):
        leases = streams[number % len(streams)]
        leases.append(bulk.call(client, "LeaseGrant", TTL=10).ID)
        bulk.call(client, "Put", key=bulk.key(number), lease=leases[-1])
    links = Links()
    story.at_end(links.end)
    port = links.lead_to("target", target.address.rpartition(":")[2], source="import")
    links.slow(["import"], ["target"], 200)
    importing = Background(story, f"127.0.0.1:{port}", "import", "-source", source.address, "-follow")
    importing.wait_for("1001 keys and 1000 leases")  # with the key of bootstrap()
    Shell(source.address).ok("put", "last", "v")
    wait_until(lambda: Shell(target.address)("get", "last")[0] == OK, 60, "the last change")
    expect(interrupt(importing, OK).endswith("1002 keys and 1000 leases\n"), importing.output())


if __name__ == "__main__":
    main()

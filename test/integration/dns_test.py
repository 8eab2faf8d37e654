#!/usr/bin/env python3
"""Members and the CLI use DNS names, and the name servers have faults."""

import socket
import subprocess
import time

from support import expect, main, test
from support.backup import wait_until_archived
from support.name_server import NameServer, Outage, resolving_with
from support.s3 import Bucket
from support.story import CLI, is_soon, wait_until
from support.tls import Authority

LOOPBACK = ["127.0.0.1"]


def named_cluster(story, dns, size, **settings):
    cluster = story.cluster(size, **settings)
    peers = ",".join(f"{node.name}={address_of(node)}" for node in cluster)
    for node in cluster:
        dns.names[f"{node.name}.test"] = LOOPBACK
        node.settings.update(PEERS=peers, ADVERTISE_ADDR=address_of(node))
    return cluster


def address_of(node):
    return f"{node.name}.test:{node.port.number}"


def start(cluster, nodes, under):
    for node in nodes:
        node.launch(under=under)
    cluster.wait_until_all_follow(seconds=10, nodes=list(nodes))


def cli(under, *words):
    return subprocess.run([*under, CLI, *map(str, words)], capture_output=True, text=True, timeout=120, check=False)


@test
def the_first_name_server_may_be_silent(story):
    silent, dns = NameServer(story), NameServer(story)
    silent.outage = Outage.SILENT
    cluster, under = named_cluster(story, dns, 3), resolving_with(story, silent, dns)
    start(cluster, cluster, under)
    follower = cluster.others(cluster.leader())[0]
    for command in (["put", "key", "1"], ["transfer-leader", follower.name]):
        done = cli(under, *command, "-addr", address_of(follower), "-timeout", "30s")
        expect(done.returncode == 0, done)
    wait_until(lambda: cli(under, "get", "key", "-addr", address_of(follower)).stdout == "1", 5,
               "a read within the default timeout")


@test
def an_unknown_name_fails_with_the_reason(story):
    done = cli(resolving_with(story, NameServer(story)), "put", "key", "1", "-addr", "a.test:1", "-timeout", "2s")
    expect(done.returncode != 0 and "Domain name not found" in done.stderr and "nothing was applied" in done.stderr,
           done)


@test
def a_name_that_only_nss_knows_is_found(story):
    """Only getaddrinfo() understands 127.1, so it stands in for a name from mDNS."""
    dns, node = NameServer(story), story.cluster(1).start()["a"]
    put = ["put", "key", "1", "-addr", f"127.1:{node.port.number}", "-timeout", "10s"]
    done = cli(resolving_with(story, dns), *put)
    expect(done.returncode == 0, done)
    dns.outage = Outage.SILENT
    done = cli([*resolving_with(story, dns), "env", "GRPC_DNS_RESOLVER=native"], *put)
    expect(done.returncode == 0, done)


@test
def a_slow_name_server_may_be_asked_for_many_search_domains(story):
    dns, node = NameServer(story), story.cluster(1).start()["a"]
    dns.names["a.test"], dns.delay_s = LOOPBACK, lambda _name: 0.6
    under = resolving_with(story, dns, search=[*(f"s{number}.test" for number in range(15)), "test"])
    done = cli(under, "put", "key", "1", "-addr", f"a:{node.port.number}", "-timeout", "40s")
    expect(done.returncode == 0, done)


@test
def a_response_counts_although_its_query_was_already_repeated(story):
    """The fast responses for search domains, as in Kubernetes, make c-ares repeat a query sooner."""
    dns, node = NameServer(story), story.cluster(1).start()["a"]
    dns.names["a.test"] = LOOPBACK
    for search, delay_s in (([], 4.5), (["one.test", "two.test", "three.test"], 2.5)):
        dns.delay_s = lambda name, delay_s=delay_s: delay_s if name == "a.test" else 0
        under = resolving_with(story, dns, search=search, options="ndots:5")
        done = cli(under, "put", "key", "1", "-addr", address_of(node), "-timeout", "30s")
        expect(done.returncode == 0, done)


@test
def lookups_keep_their_pace_during_an_outage(story):
    """With gRPC's backoff, twelve lookups took five minutes. A failed lookup sends four queries."""
    dns = NameServer(story)
    dns.outage = Outage.NXDOMAIN
    cluster, began = named_cluster(story, dns, 2), time.monotonic()
    for node in cluster:
        node.launch(under=resolving_with(story, dns))
    cluster["a"].wait_for_log("cannot connect to a peer.*DNS look-up failed")
    wait_until(lambda: dns.queries.count("b.test") >= 4 * 12, 15, "twelve lookups")
    expect(time.monotonic() - began > 10, "more than one lookup per second")
    dns.outage = None
    cluster.wait_until_all_follow(seconds=5)


@test
def a_hanging_lookup_delays_no_other_peer_and_no_stop(story):
    dns = NameServer(story)
    cluster, under = named_cluster(story, dns, 3), resolving_with(story, dns, options="timeout:30 attempts:5")
    start(cluster, cluster, under)
    for node in cluster:
        node.kill()
    dns.names["c.test"] = Outage.SILENT
    start(cluster, cluster.others(cluster["c"]), under)
    began = time.monotonic()
    expect(cluster["a"].terminate() == 0 and is_soon(time.monotonic() - began, 2))


@test
def a_member_keeps_an_address_during_an_outage_and_follows_a_change(story):
    """b cannot resolve a, so only a's lookups connect them."""
    dns = NameServer(story)
    cluster, under = named_cluster(story, dns, 2), resolving_with(story, dns)
    a, b = cluster
    start(cluster, cluster, under)
    del dns.names["a.test"]
    for response, ip in ((Outage.SERVFAIL, "127.0.0.1"), (["127.0.0.2"], "127.0.0.2")):
        dns.names["b.test"] = response
        dns.queries.clear()
        b.kill()
        wait_until(lambda: "b.test" in dns.queries, 10, "a new lookup")
        b.settings["GRPC_ADDR"] = f"{ip}:{b.port.number}"
        b.launch(under=under)
        a.put("key", ip)


@test
def a_member_leaves_an_old_address_that_is_silent(story):
    dns = NameServer(story)
    cluster, under = named_cluster(story, dns, 2), resolving_with(story, dns)
    dns.names = {"b.test": ["127.0.0.2"]}
    with socket.create_server(("127.0.0.2", cluster["b"].port.number), backlog=0):
        cluster["a"].launch(under=under)
        wait_until(lambda: dns.queries.count("b.test") >= 6, 10, "three lookups")
        dns.names["b.test"] = LOOPBACK
        cluster["b"].launch(under=under)
        cluster.wait_until_all_follow(seconds=5)


@test
def a_member_leaves_an_old_address_that_another_server_has_taken(story):
    dns = NameServer(story)
    cluster, under = named_cluster(story, dns, 2), resolving_with(story, dns)
    dns.names = {"b.test": ["127.0.0.2"]}
    story.server(GRPC_ADDR=f"127.0.0.2:{cluster['b'].port.number}").launch().wait_for_log("msg=serving")
    cluster["a"].launch(under=under).wait_for_log('msg="connection refused')
    dns.names["b.test"] = LOOPBACK
    cluster["b"].launch(under=under)
    cluster.wait_until_all_follow(seconds=5)


@test
def a_member_tries_every_address_and_verifies_the_name(story):
    dns, authority = NameServer(story), Authority(story.directory, "ca")
    certificate = authority.issue("node", "DNS:a.test", "DNS:b.test")
    cluster, under = named_cluster(story, dns, 2, **certificate.settings()), resolving_with(story, dns)
    dns.names = {"a.test": ["::1", "127.0.0.2", *LOOPBACK], "b.test": ["::1", *LOOPBACK], "other.test": LOOPBACK}
    for node in cluster:
        node.launch(under=under)
    put = ["put", "key", "1", *certificate.flags(), "-addr"]
    done = cli(under, *put, address_of(cluster["a"]), "-timeout", "60s")
    expect(done.returncode == 0, done)
    done = cli(under, *put, f"other.test:{cluster['a'].port.number}", "-timeout", "3s")
    expect("is not valid for the host name" in done.stderr, done)


@test
def the_backup_does_not_remember_a_failed_lookup(story):
    dns, bucket = NameServer(story), Bucket(story, 1000)
    server = story.server(**bucket.settings | {"AWS_ENDPOINT_URL_S3": f"http://s3.test:{bucket.server_port}"},
                          BACKUP_RESTORE="off")
    server.start(under=resolving_with(story, dns)).wait_for_log("resolve host")
    dns.names["s3.test"] = LOOPBACK
    began = time.monotonic()
    wait_until(lambda: bucket.objects, 30, "an upload")
    expect(time.monotonic() - began < 20, "libcurl caches the failure for 30 s")
    wait_until_archived(server)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""--check-conversion judges the peers of a stored member of etcd. `make migration` has the cases with running peers."""

import re
import shutil
import socket
import subprocess

from support import expect, main, test
from support.cluster import reserve_port
from support.story import ROOT, SERVER
from support.tls import Authority
from support.tls_peer import Listener, Peer

# As the stored database has them. The first one is the member `ahead`.
IDS = 13528114800394361535, 13290138378935807964, 18114270882763733610


def silent_url(story, scheme="http", host="127.0.0.1"):
    return f"{scheme}://{host}:{reserve_port(story)}"


def listening_url(story):
    listener = socket.create_server(("127.0.0.1", 0))
    story.at_end(listener.close)
    return f"http://127.0.0.1:{listener.getsockname()[1]}"


def store_members(story, *urls):
    """Stores the members a, b and, with a third URL, c. Each record keeps its length."""
    shutil.unpack_archive(ROOT / "test/integration/stored/etcd-3.7-cluster.tar.xz", story.directory)
    path = story.directory / "ahead/member/snap/db"
    database = path.read_bytes()
    for member_id, name, url in zip(IDS, "abc", urls, strict=False):
        old = re.search(rb'{"id":%d,[^}]*"clientURLs"[^}]*}' % member_id, database)[0]
        new = f'{{"id":{member_id},"peerURLs":["{url}"],"name":"{name}"}}'
        database = database.replace(old, new.encode().ljust(len(old)))
    for member_id in IDS[len(urls):]:  # a member counts only if the log and the database agree on its ID
        database = database.replace(b"%x" % member_id, b"%x" % (member_id + 1))
    path.write_bytes(database)


def expect_check(story, urls, status, text, *flags):
    """`urls` are those of the flags. If they name only this member, the stored ones apply."""
    cluster = ",".join(f"{name}={url}" for name, url in zip("abc", urls, strict=False))
    done = subprocess.run([SERVER, "--etcd", "--check-conversion", "--name=a", f"--data-dir={story.directory}/ahead",
                           f"--listen-peer-urls={urls[0]}", f"--initial-advertise-peer-urls={urls[0]}",
                           f"--initial-cluster={cluster}", *flags],
                          capture_output=True, text=True, timeout=120, check=False)
    expect(done.returncode == status and text in done.stdout, done)


def with_certificate(own):
    return f"--peer-cert-file={own.cert}", f"--peer-key-file={own.key}"


@test
def outdated_urls_fail_the_check_only_if_they_cost_the_majority(story):
    a, b, c = (listening_url(story) for _ in range(3))
    old_a, old_b, old_c = (silent_url(story) for _ in range(3))
    store_members(story, a, b, c)
    expect_check(story, [old_a, old_b, c], 0, "warning: b is at")
    expect_check(story, [old_a, old_b, old_c], 2, "would not reach a majority")
    store_members(story, a, b)
    expect_check(story, [old_a, old_b], 2, "would not reach a majority")
    expect_check(story, [old_a, listening_url(story)], 0, "can be converted")  # b has a second address
    store_members(story, a, silent_url(story))
    expect_check(story, [old_a, old_b], 0, "can be converted")  # b is stopped, so either URL may be right


@test
def a_peer_with_https_needs_tls_and_a_trusted_certificate(story):
    authority = Authority(story.directory, "ca")
    own, other = (authority.issue(name, "IP:127.0.0.1") for name in "ab")
    peer_url = "https://" + Listener(story, Peer((other.cert, other.key))).address
    urls = silent_url(story), peer_url
    store_members(story, *urls)
    expect_check(story, urls[:1], 2, "would connect without TLS")
    urls = silent_url(story, "https"), peer_url
    store_members(story, *urls)
    expect_check(story, urls[:1], 2, "would refuse b", *with_certificate(own))
    expect_check(story, urls[:1], 0, "can be converted", *with_certificate(own), f"--peer-trusted-ca-file={own.ca}")
    expect_check(story, urls[:1], 0, "can be converted", *with_certificate(other))


@test
def a_stopped_peer_can_share_only_a_certificate_that_is_valid_for_its_host(story):
    authority = Authority(story.directory, "ca")
    own, shared = authority.issue("a", "IP:127.0.0.1"), authority.issue("all", "IP:127.0.0.1", "DNS:localhost")
    urls = silent_url(story, "https"), silent_url(story, "https", "localhost")
    store_members(story, *urls)
    expect_check(story, urls[:1], 2, "no certificate but its own", *with_certificate(own))
    expect_check(story, urls[:1], 0, "unless b has the same peer certificate", *with_certificate(shared))


if __name__ == "__main__":
    main()

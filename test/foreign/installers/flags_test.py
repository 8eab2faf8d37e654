#!/usr/bin/env python3
"""etcd's flags have their effect on a running member, as seen by etcdctl, curl and a TLS client."""
import base64
import contextlib
import json
import re
import socket
import ssl
import struct
import subprocess
import urllib.request

from support import expect, main, test
from support.etcd_member import PROGRAM, Member, bootstrap, initial_cluster, skip_on_etcd
from support.shell import ERROR, Shell
from support.story import wait_until
from support.tls import Authority

H2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"
H2_MAX_CONCURRENT_STREAMS = 3


def output(*words):
    return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout


def etcdctl(member, *words):
    return output("etcdctl", "--endpoints", member.client_url, "--command-timeout=60s", *words)


def http_status(url, *words):
    return int(output("curl", "-s", "-m", "60", "-o", "/dev/null", "-w", "%{http_code}", url, *words))


def post(member, path, body):
    return urllib.request.urlopen(f"{member.client_url}/v3/{path}", json.dumps(body).encode(), timeout=60)


def connect(url):
    return socket.create_connection(("127.0.0.1", int(url.rsplit(":", 1)[1])), timeout=30)


def admits(url, ca, files, version=ssl.TLSVersion.TLSv1_3, ciphers="DEFAULT"):
    """Whether the listener has a certificate of `ca`, and responds to a client with `files`."""
    context = ssl.create_default_context(cafile=ca)
    context.minimum_version = context.maximum_version = version
    context.set_ciphers(ciphers)
    context.set_alpn_protocols(["h2"])
    if files:
        context.load_cert_chain(files.cert, files.key)
    with contextlib.suppress(OSError), context.wrap_socket(connect(url), server_hostname="127.0.0.1") as tls:
        tls.sendall(H2_PREFACE)
        return tls.recv(9) != b""
    return False


def start_with_tls(story, server, peer, **flags):
    """Returns its https URLs for clients and for peers."""
    member = Member(story, "a", cert_file=server.cert, key_file=server.key, trusted_ca_file=server.ca,
                    peer_cert_file=peer.cert, peer_key_file=peer.key, peer_trusted_ca_file=peer.ca, **flags)
    client_url, peer_url = (member.new_url().replace("http", "https") for _ in range(2))
    member.flags.update(listen_client_urls=f"{client_url},{member.client_url}", listen_peer_urls=peer_url,
                        initial_advertise_peer_urls=peer_url)
    bootstrap(member)
    return client_url, peer_url


@test
def every_flag_of_etcd_is_listed(story):
    skip_on_etcd("it is the reference")
    theirs, ours = (set(re.findall(r"^ +--([a-z0-9-]+)", text, re.MULTILINE)) for text in (
        output("etcd", "--help"), output("env", f"PHALANX_SERVER={story.server().program}", PROGRAM, "--help")))
    expect(len(theirs) > 100 and theirs <= ours, theirs - ours)


@test
def each_listener_has_its_own_ca_and_allow_list(story):
    clients, peers = Authority(story.directory, "clients"), Authority(story.directory, "peers")
    server, peer = clients.issue("server", "IP:127.0.0.1", "DNS:app"), peers.issue("peer", "IP:127.0.0.1")
    client_url, peer_url = start_with_tls(story, server, peer, peer_cert_allowed_cn="peer",
                                          client_cert_allowed_hostname="app", tls_min_version="TLS1.3")
    for url, authority, own, foreign in (client_url, clients, server, peer), (peer_url, peers, peer, server):
        expect(admits(url, own.ca, own), url)
        expect(not admits(url, own.ca, own, ssl.TLSVersion.TLSv1_2), url)
        expect(not admits(url, own.ca, None), url)
        expect(not admits(url, own.ca, foreign), url)
        expect(not admits(url, own.ca, authority.issue("unlisted", "IP:127.0.0.1")), url)


@test
def ciphers_and_the_highest_version_are_enforced(story):
    files = Authority(story.directory, "ca").issue("server", "IP:127.0.0.1")
    for url in start_with_tls(story, files, files, tls_max_version="TLS1.2",
                              cipher_suites="TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"):
        expect(admits(url, files.ca, files, ssl.TLSVersion.TLSv1_2, "ECDHE-ECDSA-AES128-GCM-SHA256"), url)
        expect(not admits(url, files.ca, files, ssl.TLSVersion.TLSv1_2, "ECDHE-ECDSA-AES256-GCM-SHA384"), url)
        expect(not admits(url, files.ca, files), url)


@test
def http_is_served_only_where_it_is_asked_for(story):
    member = Member(story, "a", host_whitelist="127.0.0.1")
    http, metrics = member.new_url(), member.new_url()
    member.flags.update(listen_client_http_urls=http, listen_metrics_urls=metrics)
    bootstrap(member)
    body = "-d", '{"key":"YQ=="}'
    expect(http_status(f"{http}/v3/kv/range", *body) == http_status(f"{metrics}/readyz") == 200)
    expect(http_status(f"{http}/v3/kv/range", *body, "-H", "Host: other") == 421)
    for url in member.client_url, member.peer_url, metrics:
        expect(http_status(f"{url}/v3/kv/range", *body) != 200, url)
    member.terminate()
    member.run(enable_grpc_gateway="false").wait_for_writes()
    expect((http_status(f"{http}/v3/kv/range", *body), http_status(f"{http}/health")) == (404, 200))


@test
def limits_and_intervals_apply(story):
    member, = bootstrap(Member(story, "a", watch_progress_notify_interval="200ms", max_concurrent_streams=77,
                               max_learners=2, max_request_bytes=10 << 20))
    with post(member, "watch", {"create_request": {"key": "YQ==", "progress_notify": True}}) as stream:
        expect(json.loads(stream.readline())["result"]["created"])
        expect(set(json.loads(stream.readline())["result"]) == {"header"})
    with connect(member.client_url) as connection:
        connection.sendall(H2_PREFACE)
        expect(struct.pack(">HI", H2_MAX_CONCURRENT_STREAMS, 77) in connection.recv(4096))
    value = "v" * ((10 << 20) - 100)
    post(member, "kv/put", {"key": "YQ==", "value": base64.b64encode(value.encode()).decode()}).close()
    expect(etcdctl(member, "get", "a") == f"a\n{value}\n")
    etcdctl(member, "snapshot", "save", story.directory / "db")
    expect('"totalKey":2' in output("etcdutl", "snapshot", "status", "-w", "json", story.directory / "db"))
    refusals = [member.refusal("Add", peerURLs=[member.new_url()], isLearner=True) for _ in range(3)]
    expect(refusals == [None, None, "too many learner members in cluster"], refusals)


@test
def a_survivor_is_forced_into_a_new_cluster(story):
    survivor, other = bootstrap(Member(story, "a"), Member(story, "b"))
    expect(etcdctl(survivor, "put", "k", "v") == "OK\n")
    survivor.terminate()
    other.kill()
    survivor.run(force_new_cluster="true").wait_for_writes()
    expect(set(survivor.members()) == {"a"} and etcdctl(survivor, "get", "k") == "k\nv\n")


@test
def members_with_different_tokens_form_no_cluster(story):
    members = [Member(story, name, initial_cluster_token=f"token {name}") for name in "ab"]
    for member in members:
        member.run(initial_cluster=initial_cluster(*members))
    expect("OK" not in etcdctl(members[0], "put", "k", "v", "--command-timeout=8s"))
    expect(all(member.is_running() for member in members))


@test
def health_reports_an_alarm(story):
    skip_on_etcd("it is a command of Phalanx")
    member, = bootstrap(Member(story, "a"))
    post(member, "maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": "1"}).close()
    wait_until(lambda: Shell(member.address)("health")[0] == ERROR, 30, "the alarm")


if __name__ == "__main__":
    main()

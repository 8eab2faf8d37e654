#!/usr/bin/env python3
"""CLUSTER_KEY: one secret gives mutual TLS, encrypted gossip and the admission of nodes.

`make tls` has the rollouts, and other projects' clients."""

import base64
import hashlib
import json
import re
import socket
import ssl
import subprocess

import grpc
from support import expect, keyed, main, test
from support.client import Client
from support.etcd_member import Member
from support.keyed import NEW, OLD, Nodes, ask
from support.preload import preloading
from support.story import SERVER, patient, wait_until

SHIFTED_CLOCK = """
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
time_t time(time_t *out) {
    struct timespec now;
    syscall(SYS_clock_gettime, CLOCK_REALTIME, &now);
    now.tv_sec += OFFSET_S;
    return out ? *out = now.tv_sec : now.tv_sec;
}
"""


def single(story, key=OLD, **settings):
    node = keyed.launch(story.server(CLUSTER_KEY=key, **settings))
    keyed.wait_until_ready(node)
    return node


def issue(story, key, name, *flags):
    """The paths of the CA, the key and the certificate."""
    done = story.cli("cert", name, "-dir", story.directory / key[:8], "-o", "json", *flags, PHALANX_CLUSTER_KEY=key)
    expect(done.status == 0, done)
    return [story.directory / json.loads(done.out)[part] for part in ("ca", "key", "cert")]


def with_files(story, node, files, *words):
    ca, key, cert = files
    return story.cli(*words, "-addr", node.address, "-tls-ca", ca, "-tls-key", key, "-tls-cert", cert)


def check_config(story, **settings):
    done = subprocess.run([SERVER, "--check-config"], env=story.server(**settings).environment(),
                          capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


def subkey(key, number, size):
    """libsodium's crypto_kdf_derive_from_key()."""
    return hashlib.blake2b(key=bytes.fromhex(key), digest_size=size, person=b"phalanx1",
                           salt=number.to_bytes(8, "little")).digest()


@test
def only_the_key_makes_a_node_and_a_certificate_makes_a_client(story):
    nodes = Nodes(story, 2, CLUSTER_KEY=OLD).start()
    ca, key, cert = ann = issue(story, OLD, "ann")
    for node in nodes:  # one forwards
        expect(ask(story, node, OLD, "put", "k", "v").status == 0)
        expect(with_files(story, node, ann, "get", "k").out == "v")
    first = nodes[0]
    for wrong in ("", NEW):
        expect(ask(story, first, wrong, "get", "k", "-timeout", "1s").status == 4)
    first.wait_for_log("TLS handshake failed.*does not use TLS")
    expect(with_files(story, first, [ca, *issue(story, NEW, "root")[1:]], "get", "k", "-timeout", "1s").status == 4)
    first.wait_for_log(r"TLS handshake failed.* remote=127.0.0.1:\d+ .*not trusted \(issuer .*CLUSTER_KEY")

    strangers = [keyed.launch(nodes.another(name, **settings)) for name, settings in (
        ("keyless", {"CLUSTER_KEY": ""}), ("wrong", {"CLUSTER_KEY": NEW}))]
    first.wait_for_log("gossip refused: the keys differ")
    keyed.wait_for_problem(first, "CLUSTER_KEY")
    for stranger in strangers:
        keyed.wait_for_problem(stranger, "CLUSTER_KEY")
        expect("peer found" not in stranger.log())
    pretender = keyed.launch(story.server(
        NODE_ID="ann", PEERS=f"n0={first.address},ann=127.0.0.1:1", CLUSTER=nodes.settings["CLUSTER"],
        TLS_CERT=cert, TLS_KEY=key, TLS_CA=ca))
    keyed.wait_for_problem(pretender, "does not name a node")
    client = Client(first.address, grpc.ssl_channel_credentials(*(path.read_bytes() for path in ann)), "localhost")
    story.at_end(client.close)
    upload = client.channel.stream_stream("/phalanx.v1.RaftService/InstallSnapshot")(iter(()), timeout=60)
    expect(upload.code() == grpc.StatusCode.PERMISSION_DENIED, upload.code())
    expect(len(json.loads(ask(story, first, OLD, "members", "-o", "json").out)["members"]) == 2)


@test
def a_pod_is_valid_for_every_form_of_its_names(story):
    """The pod advertises what the Helm chart gives it, with the longest names too."""
    ca, key, cert = issue(story, OLD, "shop")
    context = ssl.create_default_context(cafile=ca)
    context.load_cert_chain(cert, key)
    for name, namespace in (("kv", "svc"), ("k" * 52, "n" * 63)):
        domains = (f".{namespace}.svc.cluster.local", f".{namespace}.svc", f".{namespace}", "")
        pod = f"{name}-0.{name}-headless"
        hosts = [pod + domains[0], *(name + domain for domain in domains[:3])]
        member = Member(story, "a", advertise_client_urls=",".join(f"https://{host}:2379" for host in hosts))
        member.flags = {flag: str(value).replace("http://", "https://") for flag, value in member.flags.items()}
        member.settings["CLUSTER_KEY"] = OLD
        member.run().wait_for_log("msg=serving", 60)
        for host in (f"{name}-0", *(one + domain for one in (name, pod, f"{name}-headless") for domain in domains)):
            with socket.create_connection(member.address.split(":"), patient(20)) as plain:
                with context.wrap_socket(plain, server_hostname=host) as secured:
                    expect(("DNS", namespace) not in secured.getpeercert()["subjectAltName"])


@test
def a_certificate_names_a_user_and_the_key_is_root(story):
    node = single(story)
    for step in ("user add root -no-password", "user grant root root", "user add ann -no-password",
                 "role add reader", "role grant reader read k", "user grant ann reader", "auth enable", "put k v"):
        expect(ask(story, node, OLD, *step.split()).status == 0, step)
    ann = issue(story, OLD, "ann")
    expect(with_files(story, node, ann, "get", "k").out == "v")
    expect("PERMISSION_DENIED" in with_files(story, node, ann, "put", "k", "x").err)
    expect(ann[1].stat().st_mode & 0o777 == 0o600)
    brief = issue(story, OLD, "root", "-ttl", "1s")
    wait_until(lambda: with_files(story, node, brief, "get", "k", "-timeout", "1s").status != 0, 20, "its expiry")


def expect_no_blame_for_frozen_peers(story, count, **settings):
    nodes = Nodes(story, count, **settings)
    for node in nodes:
        node.settings["NODE_ID"] += ".my-release-etcd-headless.production.svc.cluster.local"
    survivor, *others = nodes.start()
    for node in others:
        node.pause()
    survivor.kill()  # a restart dials the peers sooner than a keepalive timeout does
    keyed.launch(survivor)

    def headline_with_peer():
        done = keyed.ask(story, survivor, settings.get("CLUSTER_KEY", ""), "status", "-o", "json")
        findings = json.loads(done.out or "{}").get("findings", [])
        return next((one["text"] for one in findings if re.match("no quorum.*; 127.0.0.1", one["text"])), None)
    headline = wait_until(headline_with_peer, 60, "a finding that names a peer")
    expect(headline.endswith("the peer may be frozen or overloaded"), headline)
    expect("TLS" not in keyed.peer_problem(survivor), keyed.peer_problem(survivor))


@test
def frozen_peers_are_not_said_to_require_tls(story):
    expect_no_blame_for_frozen_peers(story, 3)


@test
def frozen_peers_are_not_said_to_refuse_the_key(story):
    expect_no_blame_for_frozen_peers(story, 5, CLUSTER_KEY=OLD)


def expect_a_hint_only_while_frozen(story, **settings):
    node = Nodes(story, 1, **settings).start()[0]

    def health():
        return keyed.ask(story, node, settings.get("CLUSTER_KEY", ""), "health").err
    node.pause()
    wait_until(lambda: "the server may be frozen or overloaded" in health(), 60, "the hint")
    node.kill()
    error = health()
    expect("refused" in error and "frozen" not in error, error)


@test
def the_cli_explains_a_frozen_server(story):
    expect_a_hint_only_while_frozen(story)


@test
def the_cli_explains_a_frozen_server_with_tls(story):
    expect_a_hint_only_while_frozen(story, CLUSTER_KEY=OLD)


@test
def the_cli_names_the_http_port_with_and_without_tls(story):
    address = f"127.0.0.1:{Nodes(story, 1, CLUSTER_KEY=OLD).start()[0].debug_port}"
    for key in (OLD, ""):
        for command in (["health"], ["status"], ["doctor"], ["get", "k"]):
            done = story.cli(*command, "-addr", address, PHALANX_CLUSTER_KEY=key)
            said = done.out + done.err
            expect("HTTP port" in said and not re.search("frozen|client certificate", said), done)


@test
def a_skipped_step_is_named_by_the_log_and_the_probe(story):
    nodes = Nodes(story, 2).start()
    for before, after, reason, other_reason in (
            ("", OLD, "does not use TLS|use no TLS", "may require TLS"),
            (OLD, NEW, "not trusted .issuer /O=Phalanx/CN=CLUSTER_KEY", "not trusted"),
            (OLD, f"{NEW},{OLD}", "may refuse this node's TLS certificate", "not trusted")):
        for node, keys in zip(nodes, (after, before), strict=True):
            node.terminate()
            node.settings["CLUSTER_KEY"] = keys
        for node in nodes:
            keyed.launch(node)
        for node, words in zip(nodes, (reason, other_reason), strict=True):
            node.wait_for_log(f"cannot connect to a peer.*({words})", 30)
            wait_until(lambda n=node, w=words: re.search(w, keyed.peer_problem(n)), 30, words)
            expect(node.http("/ready")[0] == 503)


@test
def starts_with_a_wrong_clock_a_new_address_and_after_a_restore_with_another_key(story):
    node = single(story)
    expect(ask(story, node, OLD, "put", "k", "v").status == 0)
    for years, host in ((-10, "127.0.0.2"), (10, "127.0.0.3")):
        node.terminate()
        clock = preloading(story, SHIFTED_CLOCK.replace("OFFSET_S", str(years * 365 * 86400)))
        keyed.wait_until_ready(keyed.launch(node, GRPC_ADDR=f"{host}:0", **clock))
        expect(ask(story, node, OLD, "get", "k").out == "v")
        expect(with_files(story, node, issue(story, OLD, "ann", "-ttl", "100000h"), "get", "k").out == "v")
        expect(node.metric("phalanx_certificates_invalid") == 0)
    snapshot, restored = story.directory / "snapshot", story.directory / "restored"
    expect(ask(story, node, OLD, "snapshot", "save", snapshot).status == 0)
    expect(story.cli("snapshot", "restore", snapshot, "-data-dir", restored, "-node-id", "node-1").status == 0)
    expect(ask(story, single(story, NEW, data_dir=restored), NEW, "get", "k").out == "v")


@test
def a_certificate_and_its_ca_are_valid_for_ten_years_by_default(story):
    def is_valid_in(days, path):
        command = ["openssl", "x509", "-in", path, "-noout", "-checkend", str(days * 86400)]
        return subprocess.run(command, capture_output=True, check=False).returncode == 0
    ca, _, cert = issue(story, OLD, "ann")
    expect(is_valid_in(3649, cert) and not is_valid_in(3651, cert) and is_valid_in(3651, ca))
    _, _, cert = issue(story, OLD, "ann", "-ttl", "30d")
    expect(is_valid_in(29, cert) and not is_valid_in(31, cert))


@test
def neither_the_key_nor_what_is_derived_from_it_is_shown_or_stored(story):
    key = story.cli("keygen").out.strip()
    expect(re.fullmatch("[0-9a-f]{64}", key) and key != story.cli("keygen").out.strip())
    settings = {"DEBUG_PAGES": "on", "BACKUP_URL": (story.directory / "backup").as_uri(), "LOG_LEVEL": "debug"}
    node = single(story, key, **settings)
    expect(ask(story, node, key, "put", "k", "v").status == 0)
    wait_until(lambda: list(story.directory.glob("backup/*/base-*")), 30, "a backup")
    texts = [node.http(path)[1] for path in ("/", "/metrics", "/debug/status", "/debug/mesh", "/debug/log", "/ready")]
    texts += [check_config(story, CLUSTER_KEY=given, **settings)[1] for given in (key, key + "0", f"{key},nothing")]
    texts += [story.cli("cert", "ann", PHALANX_CLUSTER_KEY=key + "0").err, ask(story, node, key, "status").out]
    node.terminate()
    found = [text.encode() for text in texts] + [path.read_bytes() for path in story.directory.rglob("*")
                                                 if path.is_file() and path.stat().st_size < 2**26]
    for secret in (bytes.fromhex(key), subkey(key, 1, 32), subkey(key, 2, 48)):
        for form in (secret, secret.hex().encode(), base64.b64encode(secret)[:40], b"PRIVATE KEY"):
            expect(not any(form in data for data in found), form)


@test
def the_derivation_never_changes(story):
    """Nodes of all versions must agree on it."""
    authority = ssl.create_default_context(cafile=issue(story, OLD, "ann")[0]).get_ca_certs()
    expect(authority[0]["subject"][1] == (("commonName", "CLUSTER_KEY 515a6c4f0ebe"),), authority)
    nodes = Nodes(story, 2, CLUSTER_KEY=OLD)
    nodes[1].settings["GOSSIP_KEY"] = subkey(OLD, 1, 32).hex()
    nodes.start()


@test
def mistakes_are_refused(story):
    file = story.directory / "key"
    file.write_text(f"# the new one first\n{NEW}\n{OLD}\n")
    expect(check_config(story, CLUSTER_KEY_FILE=file, TLS_NAME="kv.example")[0] == 0)
    for wrong in ({"CLUSTER_KEY": "none"}, {"CLUSTER_KEY": f"none,{OLD},none"}, {"CLUSTER_KEY_FILE": file},
                  {"TLS_CERT": "a", "TLS_KEY": "b", "TLS_CA": "c"}, {"PEER_TLS_CNS": "node"},
                  {"LISTEN_PEER": "http://127.0.0.1:2380"}, {"LISTEN_CLIENT": "http://127.0.0.1:2379"},
                  {"LISTEN_CLIENT": "http://127.0.0.1:2379", "LISTEN_PEER": "https://127.0.0.1:2380", "GRPC_ADDR": ""},
                  {"BACKUP_URL": "file:///backup", "BACKUP_KEY": f"none,{OLD}"}):
        status, text = check_config(story, **{"CLUSTER_KEY": OLD, **wrong})
        expect(status == 2 and any(name in text for name in wrong), wrong, text)
    for name in ("phalanx.internal", "Phalanx.Internal.", "*.internal", "ca", "a/b", "", "x" * 65):
        done = story.cli("cert", name, "-dir", story.directory / "none", PHALANX_CLUSTER_KEY=OLD)
        expect(done.status == 2 and not (story.directory / "none").exists(), name, done)
    for name in ("cluster.key", "cluster.pem", "ca.pem"):
        precious = story.directory / name
        precious.write_text(OLD)
        done = story.cli("cert", "cluster", "-dir", story.directory, PHALANX_CLUSTER_KEY=OLD)
        expect(done.status == 1 and precious.read_text() == OLD, name, done)
        precious.unlink()


main()

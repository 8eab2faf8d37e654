#!/usr/bin/env python3
"""Without a certificate or a login, a node serves only trusted networks.

Each host has a private address, and two documentation addresses that stand for public ones. The namespaces have no
route out. The test is host 1, so it calls from a public address whenever it calls one."""

import http.client
import json
import socket
import subprocess

from support import expect, main, test
from support.client import CallFailed, Client, insist
from support.keyed import OLD
from support.network import BRIDGE, NAME_SERVER, Network
from support.proto import kv
from support.story import CLI, SERVER, patient, wait_until
from support.tls import Authority

import grpc

WAYS_IN = ("CLUSTER_KEY", "auth enable", "TRUSTED_NETWORKS")
REFUSED = "refused an untrusted address"
FAST = {"TICK_MS": 50, "ELECTION": 20, "HEARTBEAT": 2, "LOG_RESERVE_MB": 1, "STATE_RESERVE_MB": 1, "BCRYPT_COST": 4}
WEBSOCKET = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
             "Sec-WebSocket-Key": "A" * 22 + "=="}
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"


def v4(number):
    return f"198.51.100.{number}"


def v6(number):
    return f"[2001:db8::{number}]"


def private(number):
    return f"[fdaa::{number}]"


class Internet(Network):
    def __init__(self, story):
        super().__init__(story)
        self._add_public_addresses(1, BRIDGE)

    @staticmethod
    def _add_public_addresses(number, device, under=()):
        for address in ([f"{v4(number)}/24"], [f"2001:db8::{number}/64", "nodad"]):
            subprocess.run([*under, "ip", "addr", "add", *address, "dev", device], check=True)

    def host(self, number, **settings):
        machine = self.machine(f"n{number}", f"fdaa::{number}", **{"NODE_ID": f"n{number}", **FAST, **settings})
        self._add_public_addresses(number, "eth0", machine.inside())
        return machine


def fetch(address, path, body=None, **headers):
    connection = http.client.HTTPConnection(address, timeout=patient(20))
    try:
        connection.request("POST" if body else "GET", path, body, headers)
        response = connection.getresponse()
        return response.status, "" if response.status == 101 else response.read().decode(errors="replace")
    finally:
        connection.close()


def launch_until_ready(*nodes, arguments=()):
    for node in nodes:
        node.launch(*arguments)
    for node in nodes:
        wait_until(node.is_serving, 30, "that it listens")
    for node in nodes:
        wait_until(lambda node=node: fetch(f"[{node.ip}]:8080", "/ready")[0] == 200, 60, f"that {node.name} is ready")
    return nodes[0]


def refusal(address, authority=None):
    """Why a put is refused, or None."""
    client = Client(address)
    if authority:
        client.close()
        client.channel = grpc.insecure_channel(address, [("grpc.default_authority", authority),
                                                         ("grpc.enable_http_proxy", 0)])
    try:
        insist(lambda: client.put("probe", address))
    except CallFailed as failed:
        expect(failed.code == grpc.StatusCode.PERMISSION_DENIED, failed)
        return failed.detail
    finally:
        client.close()
    return None


def names_the_ways_in(text):
    return all(way in (text or "") for way in WAYS_IN)


def first_bytes(host, port):
    """What a server sends to an HTTP/2 client before it closes the connection."""
    with socket.create_connection((host.strip("[]"), port), timeout=patient(20)) as connection:
        connection.sendall(PREFACE)
        try:
            return connection.recv(4096)
        except ConnectionResetError:
            return b""


def wait_for_refusal(node, port):
    wait_until(lambda: any(REFUSED in line and f"port={port}" in line for line in node.log().splitlines()), 60,
               f"a refusal on the {port} port")


# ---- Clients ------------------------------------------------------------------------------------


@test
def a_bare_node_refuses_public_addresses_and_says_why(story):
    node = launch_until_ready(Internet(story).host(11))
    for host in (v4(11), v6(11)):
        expect(names_the_ways_in(refusal(f"{host}:9000")), host)
        for path, body, headers in (("/v3/kv/put", '{"key":"YQ=="}', {}), ("/v3/watch", None, WEBSOCKET),
                                    ("/metrics", None, {}), ("/health", None, {"Host": "localhost"})):
            status, text = fetch(f"{host}:9000", path, body, **headers)
            expect(status == 403 and names_the_ways_in(text), host, path, status, text)
        for path in ("/", "/metrics", "/debug/status", "/debug/log", "/debug/events"):
            status, text = fetch(f"{host}:8080", path, Host="localhost")
            expect(status == 403 and "TRUSTED_NETWORKS" in text, host, path, status)
        expect(all(fetch(f"{host}:8080", path)[0] == 200 for path in ("/health", "/ready", "/ready-or-new")))
    for words in (["get", "a"], ["health"], ["ls"], ["ls", "a"], ["snapshot", "save", story.directory / "copy"]):
        done = story.cli(*words, "-addr", f"{v4(11)}:9000")
        expect(done.status == 1 and names_the_ways_in(done.err), done)
    expect(story.cli("scan", "-addr", node.address).out == "", "a stranger has written")
    expect(1 <= node.log().count(REFUSED) <= 3, node.log())

    expect(refusal(node.address) is None and fetch(f"{private(11)}:8080", "/debug/log")[0] == 200)
    expect(fetch(node.address, "/v3/watch", **WEBSOCKET)[0] == 101)
    for host in (v4(11), v6(11), "127.0.0.1"):
        done = subprocess.run([*node.inside(), CLI, "put", "own", "v", "-addr", f"{host}:9000"], capture_output=True,
                              check=False)
        expect(done.returncode == 0, "from its own host:", done)


@test
def a_stranger_cannot_keep_a_connection(story):
    launch_until_ready(Internet(story).host(11))
    with socket.create_connection((v4(11), 9000), timeout=patient(30)) as connection:
        connection.sendall(PREFACE)
        while connection.recv(4096):
            pass


@test
def a_listener_for_ipv4_alone_is_closed_too(story):
    node = launch_until_ready(Internet(story).host(11, GRPC_ADDR="0.0.0.0:9000"))
    expect(names_the_ways_in(refusal(f"{v4(11)}:9000")))
    expect(subprocess.run([*node.inside(), CLI, "put", "k", "v"], capture_output=True, check=False).returncode == 0)


@test
def trusted_networks_replaces_the_private_ranges(story):
    node = launch_until_ready(Internet(story).host(11, TRUSTED_NETWORKS=f" {v4(0)}/30, 192.0.2.1"))
    expect(refusal(f"{v4(11)}:9000") is None and fetch(f"{v4(11)}:8080", "/debug/status")[0] == 200)
    expect(refusal(f"{v4(11)}:9000", "203.0.113.5:9000") is None, "a trusted caller may come through NAT")
    expect(refusal(f"{v6(11)}:9000") and refusal(node.address))
    node.terminate()
    node.settings["TRUSTED_NETWORKS"] = "all"
    launch_until_ready(node)
    expect(refusal(f"{v6(11)}:9000") is None and refusal(node.address, "203.0.113.5:9000") is None)


@test
def a_malformed_list_refuses_the_start(story):
    for arguments in ([], ["--etcd"], ["--etcd", "gateway", "start"]):
        done = subprocess.run([SERVER, *arguments], capture_output=True, text=True, timeout=patient(20), check=False,
                              cwd=story.directory, env=story.server(TRUSTED_NETWORKS="10.0.0.0/33").environment())
        expect(done.returncode == 2 and "TRUSTED_NETWORKS" in done.stderr and "ADDRESS/BITS" in done.stderr, done)


@test
def a_port_forwarder_does_not_make_a_stranger_private(story):
    """Docker's proxy connects from a private address, and passes on the host that its client has named."""
    node = launch_until_ready(Internet(story).host(11, ADVERTISE_ADDR=f"{v6(99)}:9000"))
    for host in (v6(99), "203.0.113.5"):
        expect(names_the_ways_in(refusal(node.address, f"{host}:9000")), host)
        expect(fetch(node.address, "/v3/kv/range", '{"key":"YQ=="}', Host=f"{host}:9000")[0] == 403)
        expect(fetch(f"{private(11)}:8080", "/debug/log", Host=host)[0] == 403)
        expect(fetch(f"{private(11)}:8080", "/ready", Host=host)[0] == 200)
    for host in ("localhost", "node.example", "0.0.0.0", "192.168.1.5", v4(11)):
        expect(refusal(node.address, f"{host}:9000") is None, host)


@test
def authentication_admits_public_clients_only_while_it_is_enabled(story):
    node = launch_until_ready(Internet(story).host(11))
    public = ("-addr", f"{v4(11)}:9000", "-user", "root:secret")
    expect(story.cli("get", "k", *public).status == 1)
    for step in ("user add root:secret", "user grant root root", "auth enable"):
        expect(story.cli(*step.split(), "-addr", node.address).status == 0, step)
    expect(story.cli("put", "k", "v", *public).status == 0)
    wait_until(lambda: fetch(f"{v4(11)}:8080", "/metrics")[0] == 200, 20, "public metrics")
    expect(fetch(f"{v4(11)}:8080", "/debug/log")[0] == 403, "the debug port has no login")
    node.kill()
    node.launch()
    done = story.cli("get", "k", *public, "-timeout", f"{patient(30):.0f}s")
    expect(done.out == "v", done)

    channel = Client(f"{v4(11)}:9000").channel
    as_node = channel.stream_stream("/phalanx.v1.RaftService/Exchange")(iter([]), timeout=patient(20))
    expect(as_node.code() == grpc.StatusCode.PERMISSION_DENIED and "TRUSTED_NETWORKS" in as_node.details(), as_node)
    token = story.cli("login", "root", *public[:2], stdin=b"secret\n").out.strip()
    watch = channel.unary_stream("/phalanx.v1.KVService/Watch")(
        kv.WatchRequest(key=b"k").SerializeToString(), metadata=[("token", token)], timeout=patient(60))
    next(watch)
    done = story.cli("auth", "disable", *public)
    expect(done.status == 0, done)
    expect(names_the_ways_in(refusal(f"{v4(11)}:9000")))
    expect(watch.code() == grpc.StatusCode.UNAVAILABLE, watch)
    expect(refusal(node.address) is None)


@test
def a_certificate_admits_public_clients_and_tls_alone_does_not(story):
    internet = Internet(story)
    certificate = Authority(story.directory, "ca").issue("node", f"IP:{v4(11)}", f"IP:{v4(12)}")
    launch_until_ready(internet.host(11, **certificate.settings()),
                       internet.host(12, **certificate.settings(TLS_CLIENT_AUTH="off")),
                       internet.host(13, CLUSTER_KEY=OLD), internet.host(14, CLUSTER_KEY=f"{OLD},none"))
    expect(story.cli("put", "k", "v", "-addr", f"{v4(11)}:9000", *certificate.flags()).status == 0)
    done = story.cli("put", "k", "v", "-addr", f"{v4(12)}:9000", "-tls-ca", certificate.ca)
    expect(done.status == 1 and names_the_ways_in(done.err), done)
    for number in (13, 14):
        expect(story.cli("put", "k", "v", "-addr", f"{v6(number)}:9000", PHALANX_CLUSTER_KEY=OLD).status == 0)
    expect(refusal(f"{v4(14)}:9000"), "plaintext beside the key")
    expect([fetch(f"{v4(number)}:8080", "/metrics")[0] for number in (11, 12, 13, 14)] == [200, 403, 200, 403])


@test
def separate_listeners_are_closed_too(story):
    node = launch_until_ready(Internet(story).host(
        11, LISTEN_CLIENT="http://[::]:9000", LISTEN_PEER="http://[::]:2380", LISTEN_HTTP="http://[::]:2382",
        LISTEN_METRICS="http://[::]:2381"))
    expect(first_bytes(v4(11), 2380) == b"" and first_bytes(private(11), 2380) != b"")
    wait_for_refusal(node, "peer")
    expect(refusal(f"{v4(11)}:9000"))
    for port in (2381, 2382):
        expect([fetch(f"{host}:{port}", "/metrics")[0] for host in (v6(11), private(11))] == [403, 200], port)
    for step in ("user add root:secret", "user grant root root", "auth enable"):
        expect(story.cli(*step.split(), "-addr", node.address).status == 0, step)
    expect(story.cli("put", "k", "v", "-addr", f"{v4(11)}:9000", "-user", "root:secret").status == 0)
    expect(fetch(f"{v4(11)}:2382", "/v3/auth/authenticate", '{"name":"root","password":"secret"}')[0] == 200)
    expect(first_bytes(v4(11), 2380) == b"", "nodes do not log in")


@test
def phalanx_etcd_follows_its_flags_unless_trusted_networks_is_set(story):
    node = Internet(story).host(11, DEBUG_ADDR="[::]:8080")
    flags = ("--etcd", f"--data-dir={node.data_dir}", "--listen-client-urls=http://[::]:9000",
             "--listen-metrics-urls=http://[::]:2381")
    launch_until_ready(node, arguments=flags)
    expect(refusal(f"{v4(11)}:9000") is None and fetch(f"{v4(11)}:2381", "/metrics")[0] == 200)
    expect(fetch(f"{v4(11)}:8080", "/debug/log")[0] == 403)
    node.terminate()
    node.settings["TRUSTED_NETWORKS"] = "private"
    launch_until_ready(node, arguments=flags)
    expect(refusal(f"{v4(11)}:9000") and fetch(f"{v4(11)}:2381", "/metrics")[0] == 403)


@test
def the_tcp_proxy_honors_trusted_networks(story):
    internet = Internet(story)
    node = launch_until_ready(internet.host(11))
    for number, settings in ((12, {"TRUSTED_NETWORKS": "private"}), (13, {})):
        proxy = internet.host(number, **settings)
        proxy.launch("--etcd", "gateway", "start", f"--endpoints={node.address}", "--listen-addr=[::]:9000")
        wait_until(lambda proxy=proxy: "ready to proxy" in proxy.log(), 30, "the proxy")
        expect(refusal(f"{private(number)}:9000") is None)
    expect(first_bytes(v4(12), 9000) == b"")
    expect(refusal(f"{v4(13)}:9000"), "the node sees the public address that was called")


# ---- Nodes --------------------------------------------------------------------------------------


def members(story, node):
    return len(json.loads(story.cli("member", "list", "-addr", node.address, "-o", "json").out)["members"])


@test
def nodes_in_peers_are_served_at_public_addresses(story):
    internet = Internet(story)
    (story.directory / "names").write_text(f"{v4(13)} n13.example\n")
    internet.start_name_server()
    for hosts in ({11: v4(11), 12: v4(12), 13: "n13.example"}, {21: v6(21), 22: v6(22)}):
        peers = ",".join(f"n{number}={host}:9000" for number, host in hosts.items())
        nodes = [internet.host(number, PEERS=peers, ADVERTISE_ADDR=f"{host}:9000") for number, host in hosts.items()]
        launch_until_ready(*nodes)
        expect(all(refusal(node.address) is None for node in nodes))
        expect(refusal(f"{hosts[min(hosts)]}:9000"))


@test
def every_member_follows_authentication(story):
    internet = Internet(story)
    peers = ",".join(f"n{number}={v4(number)}:9000" for number in (11, 12, 13))
    nodes = [internet.host(number, PEERS=peers, INITIAL_ROOT_PASSWORD="secret") for number in (11, 12, 13)]
    launch_until_ready(*nodes)
    for number in (11, 12, 13):
        done = story.cli("put", "k", "v", "-addr", f"{v4(number)}:9000", "-user", "root:secret")
        expect(done.status == 0, done)
    expect(story.cli("auth", "disable", "-addr", nodes[0].address, "-user", "root:secret").status == 0)
    for number in (11, 12, 13):
        wait_until(lambda number=number: fetch(f"{v4(number)}:9000", "/health")[0] == 403, 30, "a refusal")
        expect(names_the_ways_in(refusal(f"{v4(number)}:9000")) and refusal(f"{private(number)}:9000") is None)


@test
def only_seeds_and_members_gossip_from_public_addresses(story):
    internet = Internet(story)
    (story.directory / "names").write_text("".join(f"{v4(number)} kv.example\n" for number in (11, 12)))
    internet.start_name_server()
    gossip = {"BOOTSTRAP_EXPECT": 2, "CLUSTER": "kv", "DISCOVERY_SERVER": NAME_SERVER}
    nodes = [internet.host(number, DISCOVERY_DNS="kv.example", **gossip) for number in (11, 12)]
    first = launch_until_ready(*nodes)
    for node in nodes:  # members need not be seeds
        node.terminate()
        node.settings.update(DISCOVERY_DNS="", SEEDS=v4(11))
    launch_until_ready(*nodes)
    first.wait_for_log("gossip discovered a node")
    stranger = internet.host(13, SEEDS=v4(11), **gossip).launch()
    wait_until(stranger.is_serving, 30, "that it listens")
    wait_until(lambda: "TRUSTED_NETWORKS" in fetch(f"{private(13)}:8080", "/ready")[1], 30, "a hint in /ready")
    wait_for_refusal(first, "gossip")
    expect(members(story, first) == 2 and "n13" not in first.log())
    stranger.terminate()
    stranger.settings["SEEDS"] = "fdaa::11"
    stranger.launch()
    wait_until(lambda: members(story, first) == 3, 60, "that it joins over the private network")


@test
def a_key_admits_nodes_from_public_addresses(story):
    internet = Internet(story)
    for number, key in ((11, {"CLUSTER_KEY": OLD}), (21, {"GOSSIP_KEY": OLD})):
        launch_until_ready(*(internet.host(number + i, SEEDS=v4(number), BOOTSTRAP_EXPECT=2, **key) for i in range(2)))


@test
def a_node_on_loopback_gossips_only_within_its_host(story):
    internet = Internet(story)
    local = internet.host(11, PEERS="n12", GRPC_ADDR="127.0.0.1:9000").launch()
    internet.host(12, PEERS="n11", SEEDS="fdaa::11").launch()
    wait_for_refusal(local, "gossip")
    expect("loopback" in local.log() and "gossip discovered a node" not in local.log(), local.log())


if __name__ == "__main__":
    main()

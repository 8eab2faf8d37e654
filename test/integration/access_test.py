#!/usr/bin/env python3
"""No protection is dropped silently, no secret is printed, and changes of access are logged."""
import base64
import contextlib
import json
import os
import re
import shlex
import socket
import subprocess
import urllib.error
import urllib.request

from support import Skip, expect, main, test
from support.pipeline import Pipeline
from support.proto import kv
from support.server import DIE_WITH_THE_TEST
from support.shell import ERROR, OK, PRECONDITION, UNAVAILABLE, USAGE, Shell, run
from support.story import CLI, SANITIZERS, SERVER, patient, wait_until
from support.tls import Authority
from support.users import web_token

HEX_KEY = "5f" * 16 + "c3a9" * 8
BASE64_KEY = "q3Zr8/vT1mXa0LwYb7Kc+N2dHs9EuGf4RjPo6iVn5Ak="


def openssl(story, *words):
    subprocess.run(["openssl", *words], cwd=story.directory, check=True, capture_output=True)


def check_config(story, *flags, **settings):
    """(status, all that it printed)."""
    done = subprocess.run([SERVER, *flags, "--check-config"], capture_output=True, text=True, check=False,
                          env={**SANITIZERS, "NODE_ID": "a", "DATA_DIR": story.directory / "d", **settings})
    return done.returncode, done.stdout + done.stderr


def get(url, **headers):
    try:
        with urllib.request.urlopen(urllib.request.Request(url, headers=headers), timeout=60) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def enable_authentication(sh):
    sh.ok("user", "add", "root:hunter2", "-timeout", "60s")
    sh.ok("user", "grant", "root", "root")
    sh.ok("auth", "enable")


# ---- Secrets and settings -----------------------------------------------------------------------

@test
def no_error_prints_a_secret(story):
    pem = Authority(story.directory, "ca").issue("node").key.read_text()
    secrets = {pem: pem.splitlines()[2], base64.b64encode(pem.encode()).decode(): "JVkFURSBLRVktLS0t",
               "".join(pem.splitlines()[1:-1]): pem.splitlines()[2], HEX_KEY: HEX_KEY[:20],
               BASE64_KEY: BASE64_KEY[6:20], "s3://id:hunter2@bucket/x": "hunter2"}
    names = ("JWT_KEY", "TLS_KEY", "GOSSIP_KEY_FILE", "CLUSTER_KEY_FILE", "BACKUP_URL", "SEEDS", "TICK_MS")
    for secret, piece in secrets.items():
        said = [check_config(story, **{name: secret})[1] for name in names]
        said.append(check_config(story, BACKUP_KEY_FILE=secret)[1])
        said.append(check_config(story, BACKUP_URL=f"file://{story.directory}/b", BACKUP_KEY_FILE=secret)[1])
        said.append(check_config(story, secret)[1])
        said.append(check_config(story, "--etcd", f"--key-file={secret}", f"--auth-token=jwt,{secret}", "--")[1])
        said.append(run("status", "-tls-ca", secret, "-tls-cert", secret, "-tls-key", secret)[2].decode())
        said.append(run("status", PHALANX_CLUSTER_KEY_FILE=secret)[2].decode())
        said.append(run(secret)[2].decode())
        said.append(run("backup", "list", "file:///none", BACKUP_KEY_FILE=secret)[2].decode())
        for text in said:
            expect(text and piece not in text, text[:3000])
    expect("hunter2" not in check_config(story, JWT_KEY="hunter2")[1])
    for words in (["-addr", "https://root:hunter2@localhost:1"], ["-usr=root:hunter2"], ["-user=:hunter2"]):
        status, _, err = run("status", *words)
        expect(status == USAGE and b"hunter2" not in err, err)
    expect("/etc/phalanx/secrets/of-the-cluster/jwt.pem" in
           check_config(story, JWT_KEY="/etc/phalanx/secrets/of-the-cluster/jwt.pem")[1])


@test
def warns_of_near_misses_and_of_settings_without_effect(story):
    for name, meant in {"TLS_CERT_FILE": "TLS_CERT", "tls_ca": "TLS_CA", "PHALANX_CLUSTER_KEY": "CLUSTER_KEY",
                        "JWT_SECRET": "JWT_KEY", "ETCD_CERT_FILE": "TLS_CERT", "TLS_ENABLED": "TLS_CERT"}.items():
        status, said = check_config(story, **{name: "hunter2"})
        expect(status == 0 and f"{name} is not a setting and is ignored; did you mean {meant}?" in said, name, said)
        expect("hunter2" not in said, said)
    for name, value in {"BACKUP_KEY": HEX_KEY, "BACKUP_RETENTION": "1d", "TLS_MIN_VERSION": "1.3",
                        "TLS_CLIENT_AUTH": "off"}.items():
        expect(f"warning: {name} has no effect without" in check_config(story, **{name: value})[1], name)
    usual = dict.fromkeys(("PATH", "HOME", "PHALANX_ADDR", "PHALANX_PORT", "BACKUP_SERVICE_HOST", "CLUSTER_NAME",
                           "SSL_CERT_FILE", "NODE_NAME", "NODE_IP", "FLY_REGION"), "x")
    said = check_config(story, CLUSTER_KEY=HEX_KEY, PHALANX_CLUSTER_KEY=HEX_KEY, **usual)[1]
    expect("warning" not in said, said)
    printed = dict(line.split("=", 1) for line in check_config(story)[1].splitlines())
    expect("warning" not in check_config(story, **printed)[1], "its own output is read back")


@test
def takes_a_jwt_key_as_text_and_as_a_certificate(story):
    key = story.directory / "jwt.key"
    openssl(story, "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=issuer", "-keyout", key,
            "-out", "jwt.pem")
    expect(check_config(story, JWT_KEY=key.read_text())[0] == 0)
    expect(check_config(story, JWT_KEY=story.directory / "jwt.pem")[0] == 0)
    server = story.server(JWT_KEY=(story.directory / "jwt.pem").read_text(), BCRYPT_COST=4, TICK_MS=10).start()
    enable_authentication(Shell(server.address))
    token = web_token(key, {"username": "root"})
    expect(run("put", "k", "v", "-addr", server.address, PHALANX_TOKEN=token)[0] == OK)
    expect(run("put", "k", "v", "-addr", server.address, PHALANX_TOKEN=token[:-8] + "A" * 8)[0] == ERROR)


@test
def https_is_never_plaintext(story):
    server = story.server(TICK_MS=10).start()
    for words in (["put", "k", "v", "-addr", f"https://{server.address}"],
                  ["put", "k", "v", "-addr", f"127.0.0.1:1,HTTPS://{server.address}"],
                  ["import", "-addr", server.address, "-source", f"https://{server.address}"]):
        status, _, err = run(*words, "-user", "root:hunter2", "-timeout", "300ms")
        expect(status == UNAVAILABLE, words, status, err)
    authority = Authority(story.directory, "ca")
    secure = story.server(**authority.issue("node", "IP:127.0.0.1").settings(TLS_CLIENT_AUTH="off")).launch()
    wait_until(secure.is_serving, 20, "its start")
    words = ("status", "-addr", f"https://{secure.address}", "-timeout")
    expect(run(*words, "1s")[0] == UNAVAILABLE, "the system does not trust this CA")
    expect(run(*words, "60s", SSL_CERT_FILE=str(authority.ca))[0] == OK)


# ---- The audit log ------------------------------------------------------------------------------

def audit_lines(server):
    lines = [dict(word.split("=", 1) for word in shlex.split(line))
             for line in server.log().splitlines() if " msg=audit " in line]
    expect(all(line["from"] == "127.0.0.1" for line in lines), lines)
    return lines


def expect_audit(server, **fields):
    expect(any(fields.items() <= line.items() for line in audit_lines(server)), fields, audit_lines(server))


@test
def logs_who_changed_access_and_who_failed_to_log_in(story):
    cluster = story.cluster(3, BCRYPT_COST=4, DEBUG_KEYS="on").start()
    node, other = cluster.others(cluster.leader())
    sh, root = Shell(node.address), ("-user", "root:hunter2", "-timeout", "60s")
    enable_authentication(sh)
    expect_audit(node, action="AuthEnable", result="ok", by="", via="grpc")
    sh.ok("user", "add", "ann:turpen:tine", *root)
    expect(sh.ok("user", "list", *root) == b"ann\nroot\n")
    sh.ok("role", "add", "painter", *root)
    sh.ok("role", "grant", "painter", "read", "paint/", "-prefix", *root)
    expect_audit(node, action="UserAdd", result="ok", by="root", user="ann")
    expect_audit(node, action="RoleGrantPermission", role="painter", permission="read", key="paint/")
    sh.fails(ERROR, "user", "grant", "ann", "root", "-user", "ann:turpen:tine")
    expect_audit(node, action="UserGrantRole", result="refused", by="ann", user="ann", role="root")

    sh.fails(PRECONDITION, "user", "delete", "ann:hunter3", *root)
    expect_audit(node, action="UserDelete", result="refused", user="ann:")

    sh.fails(ERROR, "get", "k", "-user", "bob:hunter3")
    expect_audit(node, action="Authenticate", result="refused", via="grpc", user="bob")
    with contextlib.suppress(urllib.error.HTTPError):
        urllib.request.urlopen(f"http://{node.address}/v3/auth/authenticate", b'{"name":"eve","password":"hunter3"}')
    expect_audit(node, action="Authenticate", result="refused", via="http", user="eve")
    basic = "Basic " + base64.b64encode(b"joe:hunter3").decode()
    expect(get(f"http://127.0.0.1:{node.debug_port}/debug/keys", Authorization=basic)[0] == 401)
    expect_audit(node, action="Authenticate", result="refused", via="dashboard", user="joe")
    expect(get(f"http://{node.address}/health")[0] == 200)
    expect(not any(line["action"] == "Get" for line in audit_lines(node)), "a probe was audited")
    run("get", "k", "-addr", node.address, PHALANX_TOKEN="hunter3")
    expect_audit(node, action="Get", result="refused")

    sh.ok("member", "remove", other.name, *root)
    expect(other.exit_status() == 10, other.log())
    expect_audit(node, action="RemoveMember", result="ok", by="root", member=other.name)
    sh.ok("auth", "disable", *root)
    expect_audit(node, action="AuthDisable", result="ok", by="root")
    for each in cluster:
        expect(not re.search("hunter|turpen", each.log()), each.log())
    expect("painter" not in node.http("/debug/log")[1], "that page needs no login")


@test
def logs_a_pipelined_change_whose_client_has_hung_up(story):
    server = story.server(BCRYPT_COST=12, TICK_MS=10).start()
    pipeline = Pipeline(server.client())
    pipeline.send(kv.PipelinedRequest(id=1, method="/etcdserverpb.Auth/UserAdd", message=b"\n\3ann\x12\1a"),
                  kv.PipelinedRequest(id=2, method="/etcdserverpb.Auth/AuthStatus"))
    next(pipeline.stream)  # the password is still being hashed
    pipeline.stream.cancel()
    server.wait_for_log("action=UserAdd")
    expect_audit(server, action="UserAdd", user="ann")


# ---- The dashboard ------------------------------------------------------------------------------

def open_dashboard(story, *words, **environment):
    process = subprocess.Popen([*DIE_WITH_THE_TEST, CLI, "dashboard", *words], stdout=subprocess.PIPE, text=True,
                               env={"PATH": os.environ["PATH"], **SANITIZERS, **environment})
    story.at_end(lambda: (process.kill(), process.communicate()))
    return process, process.stdout.readline().strip()


@test
def the_dashboard_needs_the_credentials_of_the_cli(story):
    server = story.server(CLUSTER_KEY=HEX_KEY, DEBUG_KEYS="on", BCRYPT_COST=4, TICK_MS=10).launch()
    wait_until(server.is_serving, 20, "its start")
    keyed = {"PHALANX_CLUSTER_KEY": HEX_KEY, "PHALANX_ADDR": server.address}
    for words in ("put open 1 -timeout 60s", "put closed 2", "user add root -no-password", "user grant root root",
                  "user add ann:a", "role add r", "role grant r read open -prefix", "user grant ann r", "auth enable"):
        expect(run(*words.split(), **keyed)[0] == OK, words)
    for path in ("/", "/debug/status", "/debug/events", "/debug/history", "/debug/log", "/debug/keys"):
        expect(server.http(path)[0] == 403, path)
    expect([server.http(path)[0] for path in ("/health", "/ready-or-new", "/metrics")] == [200] * 3)
    for wrong in ({}, {"PHALANX_CLUSTER_KEY": BASE64_KEY}):
        expect(run("dashboard", "-addr", server.address, "-timeout", "300ms", **wrong)[:2] == (UNAVAILABLE, b""))
    expect(run("dashboard", "0.0.0.0:0", **keyed)[0] == USAGE)

    process, url = open_dashboard(story, "-user", "ann:a", **keyed)
    protections = json.loads(get(url + "debug/status")[1])["protections"]
    expect(protections["dashboard"] and all(protections.values()), protections)
    expect(json.loads(run("status", "-o", "json", **keyed)[1])["protections"] == protections)
    expect("event: status\n" in get(url + "debug/events")[1])
    expect('"key":"open"' in get(url + "debug/keys?prefix=open")[1])
    expect(get(url + "debug/keys?prefix=closed")[0] == 401)
    base = url[:url.index("/", len("http://"))]
    expect([get(other + "/debug/status")[0] for other in (base, base + "/" + "0" * 32, url[:-2])] == [403] * 3)
    expect(get(url, Host="rebound.example")[0] == 421 and get(url, Origin="http://other.example")[0] == 403)
    process.terminate()
    expect(process.wait(60) == OK)


@test
def works_without_a_debug_port(story):
    cluster = story.cluster(3, DEBUG_ADDR="off").launch()
    cluster.wait_until_all_follow()
    node = cluster.leader()
    expect(node.is_serving() and node.debug_port == 0)
    status = json.loads(get(open_dashboard(story, "-addr", node.address)[1] + "debug/status")[1])
    expect(len(status["mesh"]) == 3 and not any(status["protections"].values()), status)
    expect("phalanx_" in get(f"http://{node.address}/metrics")[1])


# ---- One name, several nodes --------------------------------------------------------------------

@test
def fails_over_among_the_addresses_of_one_name(story):
    """The first address accepts and stays silent, the second refuses, and the third has no cluster."""
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode != 0:
        raise Skip("no mount namespace for another /etc/hosts")
    silent = socket.create_server(("127.0.0.2", 0))
    story.at_end(silent.close)
    port = silent.getsockname()[1]
    certificate = Authority(story.directory, "ca").issue("node", "DNS:nodes.test")
    servers = [story.server(GRPC_ADDR=f"127.0.0.{last}:{port}", TICK_MS=10, **certificate.settings(**more)).launch()
               for last, more in ((4, {"PEERS": "node-1,b=127.0.0.1:1"}), (5, {}))]
    wait_until(lambda: all(server.is_serving() for server in servers), 20, "their start")
    hosts = story.directory / "hosts"
    hosts.write_text("".join(f"127.0.0.{last} nodes.test\n" for last in range(2, 6)))
    configuration = story.directory / "host.conf"
    configuration.write_text("multi on\n")
    snapshot = story.directory / "a.snap"
    for words in (["put", "k", "v"], ["get", "k"], ["snapshot", "save", snapshot]):
        done = subprocess.run(
            ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts, CLI, *words,
             "-addr", f"nodes.test:{port}", "-timeout", f"{patient(2):.0f}s", *certificate.flags()],
            env={**os.environ, "RESOLV_HOST_CONF": configuration}, capture_output=True, check=False)
        expect((done.returncode, done.stderr) == (OK, b""), words, done)
    expect(json.loads(run("snapshot", "inspect", snapshot, "-o", "json")[1])["key_count"] == 1)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""phalanx-etcd: a server that is started the way etcd is."""
import os
import re
import subprocess
import time

from support import expect, main, test
from support.etcd_member import Member
from support.pages import Tens
from support.shell import Shell, run
from support.story import ROOT, SANITIZERS, SERVER
from support.tls import Authority

SCRIPT = str(ROOT / "cmd/phalanx-etcd")


def call(story, *flags, **variables):
    return subprocess.run([SCRIPT, *map(str, flags)], capture_output=True, text=True, timeout=120,
                          cwd=story.directory, check=False, env={
                              "PATH": os.environ["PATH"], "PHALANX_SERVER": os.path.abspath(SERVER),
                              **SANITIZERS, **variables})


def check(story, *flags, **variables):
    """(the settings that the server gets and accepts, what has no equal)"""
    done = call(story, *flags, "--", "--check-config", **variables)
    expect(done.returncode == 0, done.stderr)
    settings = dict(line.split("=", 1) for line in done.stdout.splitlines() if "=" in line)
    return settings, re.findall(r"^phalanx-etcd: (\S+) .*$", done.stderr, re.MULTILINE)


def refused(story, *flags, says):
    done = call(story, *flags)
    expect(done.returncode == 2 and done.stderr.count("\n") == 1, done)
    expect(says in done.stderr, says, "is not in", done.stderr)


def agree(settings, **wanted):
    for name, value in wanted.items():
        expect(settings[name] == str(value), name, "is", settings[name], "instead of", value)


@test
def without_flags_it_listens_where_etcd_does(story):
    settings, unequal = check(story)
    agree(settings, NODE_ID="default", DATA_DIR="default.etcd", GRPC_ADDR="localhost:2379,localhost:2380",
          PEERS="", TICK_MS=100, HEARTBEAT=1, ELECTION=10, HISTORY_MINUTES="", GRPC_KEEPALIVE_TIMEOUT_MS=20_000)
    expect(unequal == [], unequal)


@test
def native_variables_override_etcds_defaults_and_yield_to_its_flags(story):
    native = {"TICK_MS": "200", "HEARTBEAT": "2", "ELECTION": "30", "LOG_LEVEL": "debug"}
    settings, ignored = check(story, **native)
    agree(settings, **native)
    expect(not ignored, ignored)
    agree(check(story, GRPC_KEEPALIVE_TIMEOUT_MS="5000")[0], GRPC_KEEPALIVE_TIMEOUT_MS=5000)
    agree(check(story, TICK_MS="1000")[0], TICK_MS=1000, HEARTBEAT=1, ELECTION=10)
    agree(check(story, "--election-timeout=5000", TICK_MS="200")[0], TICK_MS=200, ELECTION=25)

    settings, ignored = check(story, "--heartbeat-interval=50", "--election-timeout=600", "--log-level=warn",
                              DATA_DIR="other", **native)
    agree(settings, TICK_MS=50, HEARTBEAT=1, ELECTION=12, LOG_LEVEL="warn", DATA_DIR="default.etcd")
    expect(set(ignored) == {"DATA_DIR", *native}, ignored)


@test
def a_variable_of_another_program_stops_the_start_only_if_it_may_protect(story):
    harmless = {"LOG_LEVEL": "WARNING", "LOG_FORMAT": "%(message)s", "HEARTBEAT": "30s", "BIND_ADDR": "0.0.0.0:80",
                "NODE_REGION": "US East", "DEBUG_HOSTS": "*"}
    settings, ignored = check(story, **harmless)
    expect(settings == check(story)[0] and set(ignored) == set(harmless), settings, ignored)
    agree(check(story, LOG_LEVEL=' "Debug"\r')[0], LOG_LEVEL="debug")
    for variables in ({"TLS_MIN_VERSION": "new"}, {"CLUSTER_KEY": "short"}, {"DEBUG_ADDR": "false"},
                      {"BIND_ADDR": "0.0.0.0:80", "SEEDS": "127.0.0.1"}):
        done = call(story, "--", "--check-config", **variables)
        expect(done.returncode == 2 and "meant for another program" in done.stderr, done)
    refused(story, "--log-level=loud", says="--log-level")


@test
def grpc_proxy_says_what_to_run_instead(story):
    refused(story, "grpc-proxy", "start", says="image with the tag etcd")


@test
def says_how_it_is_used_and_which_version_it_starts(story):
    done = call(story, "--help")
    expect(done.returncode == 0 and done.stdout.startswith("Starts phalanx-server"), done)
    expect("\n  phalanx-etcd --name a " in done.stdout and "set -eu" not in done.stdout, done.stdout)
    expect(done.stdout.count("members compare their data; a mismatch stops nothing") == 4, done.stdout)
    done = call(story, "--version")
    expect(done.returncode == 0 and done.stdout.startswith("phalanx-server "), done)


@test
def takes_the_flags_that_kubeadm_gives(story):
    node = Authority(story.directory, "etcd").issue("server", "IP:127.0.0.1")
    settings, unequal = check(
        story, "--advertise-client-urls=https://10.0.0.1:2379", f"--cert-file={node.cert}",
        "--client-cert-auth=true", "--data-dir=/tmp/none", "--experimental-initial-corrupt-check=true",
        "--experimental-watch-progress-notify-interval=5s",
        "--initial-advertise-peer-urls=https://10.0.0.1:2380", "--initial-cluster=cp=https://10.0.0.1:2380",
        f"--key-file={node.key}", "--listen-client-urls=https://127.0.0.1:2379,https://10.0.0.1:2379",
        "--listen-metrics-urls=http://127.0.0.1:2381", "--listen-peer-urls=https://10.0.0.1:2380", "--name=cp",
        f"--peer-cert-file={node.cert}", "--peer-client-cert-auth=true", f"--peer-key-file={node.key}",
        f"--peer-trusted-ca-file={node.ca}", "--snapshot-count=10000", f"--trusted-ca-file={node.ca}")
    agree(settings, NODE_ID="cp", DATA_DIR="/tmp/none", PEERS="cp=10.0.0.1:2380",
          GRPC_ADDR="127.0.0.1:2379,10.0.0.1:2379,10.0.0.1:2380", LISTEN_METRICS="http://127.0.0.1:2381",
          PEER_TLS_CERT=node.cert, ADVERTISE_PEER="https://10.0.0.1:2380", WATCH_PROGRESS_MS=5000,
          ADVERTISE_ADDR="10.0.0.1:2379", TLS_CERT=node.cert, TLS_KEY=node.key, TLS_CA=node.ca)
    expect(unequal == ["--snapshot-count"], unequal)


@test
def without_an_authority_for_clients_they_need_no_certificate(story):
    node = Authority(story.directory, "etcd").issue("server", "IP:127.0.0.1")
    files = f"--cert-file={node.cert}", f"--key-file={node.key}"
    alone, unequal = check(story, *files)
    agree(alone, TLS_CERT=node.cert, TLS_CA=node.cert, TLS_CLIENT_AUTH="off")
    expect(unequal == [], unequal)
    members = "--initial-cluster=default=https://a:2380,b=https://b:2380"
    agree(check(story, *files, members, f"--peer-trusted-ca-file={node.ca}")[0], TLS_CA=node.ca,
          TLS_CLIENT_AUTH="off")
    agree(check(story, *files, f"--trusted-ca-file={node.ca}")[0], TLS_CA=node.ca, TLS_CLIENT_AUTH="on")
    refused(story, *files, members, says="--peer-trusted-ca-file")
    for flag in "--client-cert-auth", "--client-cert-auth=1", "--client-cert-auth=True":
        refused(story, *files, flag, says="--client-cert-auth")
    agree(check(story, *files, f"--trusted-ca-file={node.ca}", TLS_CLIENT_AUTH="off")[0],
          TLS_CLIENT_AUTH="on")


@test
def a_file_of_settings_replaces_flags_and_variables(story):
    node = Authority(story.directory, "etcd").issue("server", "IP:127.0.0.1")
    (story.directory / "etcd.yaml").write_text(f"""\
# This is the configuration file for the etcd server.
name: 'a' # this member
data-dir: "/tmp/none"
wal-dir:
heartbeat-interval: 200
initial-cluster: a=https://x:1,b=https://y:1
client-transport-security:
  cert-file: {node.cert}
  key-file: {node.key}
  client-cert-auth: false

peer-transport-security:
  trusted-ca-file: {node.ca}
log-level: warn
log-outputs: [stderr]
""")
    settings, unequal = check(story, "--config-file=etcd.yaml", "--name=b", ETCD_QUOTA_BACKEND_BYTES="1")
    agree(settings, NODE_ID="a", DATA_DIR="/tmp/none", PEERS="a=x:1,b=y:1", TICK_MS=200, LOG_LEVEL="warn",
          TLS_CERT=node.cert, TLS_CA=node.ca, TLS_CLIENT_AUTH="off", STATE_MAX_MB=65536)
    expect(unequal == ["--log-outputs"], unequal)


@test
def flags_win_over_variables_and_settings_of_etcd_over_ours(story):
    settings, unequal = check(
        story, "-name", "b", "--auto-compaction-retention", "1h30m", ETCD_NAME="a", NODE_ID="c",
        ETCD_INITIAL_CLUSTER="a=http://x:1,b=http://y:1,b=http://y:2", ETCD_INITIAL_CLUSTER_TOKEN="mine",
        ETCD_ADVERTISE_CLIENT_URLS="http://localhost:3", ETCD_INITIAL_ADVERTISE_PEER_URLS="http://y:1/",
        ETCD_HEARTBEAT_INTERVAL="200", ETCD_ELECTION_TIMEOUT="3000", ETCD_ENABLE_PPROF="false",
        NODE_REGION="here")
    agree(settings, NODE_ID="b", PEERS="a=x:1,b=y:1", CLUSTER="mine", ADVERTISE_ADDR="y:1", TICK_MS=200,
          HEARTBEAT=1, ELECTION=15, HISTORY_MINUTES=90, NODE_REGION="here")
    expect(unequal == ["NODE_ID"], unequal)
    for retention, minutes in (("0", 0), ("72", 4320), ("10s", 1), ("45m", 45)):
        agree(check(story, ETCD_AUTO_COMPACTION_RETENTION=retention)[0], HISTORY_MINUTES=minutes)


@test
def limits_are_those_of_etcd(story):
    settings, unequal = check(story, "--quota-backend-bytes=8589934592", "--max-txn-ops", "1024",
                              "--max-request-bytes=1572864")
    agree(settings, STATE_MAX_MB=8192, TXN_OPS_MAX=1024)
    expect(unequal == [], unequal)
    expect(check(story, ETCD_MAX_REQUEST_BYTES="33554432")[1] == ["--max-request-bytes"])


@test
def thresholds_apply_unless_they_are_malformed(story):
    defrag, slow = "--bootstrap-defrag-threshold-megabytes", "--warning-unary-request-duration"
    agree(check(story, f"{defrag}=100", f"{slow}=1.5ms")[0], STATE_DEFRAG_MB=100, SLOW_REQUEST_US=1500)
    agree(check(story, f"{defrag}=0", f"{slow}=0")[0], STATE_DEFRAG_MB=0, SLOW_REQUEST_US=300000)
    refused(story, f"{defrag}=much", says="must be a whole number")
    for flag in (slow, "--grpc-keepalive-interval", "--grpc-keepalive-timeout"):
        for value in ("soon", "500"):
            refused(story, f"{flag}={value}", says="must be a duration")


@test
def notices_and_errors_have_the_words_of_etcd(story):
    done = call(story, "--max-snapshots=1", "--v2-deprecation=gone", "--", "--check-config")
    expect(done.returncode == 0 and len(re.findall(r"--\S+ is deprecated", done.stderr)) == 2, done)
    refused(story, "--listen-metrics-urls=https://localhost:1", says="must be provided for metrics secure url")


@test
def web_tokens_keep_their_key(story):
    key = story.directory / "jwt.pem"
    subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", key], check=True)
    for options in (f"jwt,pub-key=none,priv-key={key},sign-method=EdDSA", f"jwt,pub-key={key}"):
        settings, unequal = check(story, f"--auth-token={options}")
        agree(settings, JWT_KEY=key)
        expect(unequal == [], unequal)
    agree(check(story, "--auth-token=simple")[0], JWT_KEY="")
    refused(story, "--auth-token=jwt,priv-key=x,sign-method=HS256", says="HS256")


@test
def does_not_start_where_ignoring_a_flag_could_do_harm(story):
    refused(story, "--config-file", "etcd.yaml", says="--config-file")
    (story.directory / "etcd.yaml").write_text("peer-transport-security:\n  allowed-cn: x\n")
    refused(story, "--config-file", "etcd.yaml", says="--peer-cert-allowed-cn")
    refused(story, "--peer-cert-file=x", says="--peer-cert-file")
    refused(story, "--client-crl-file=x", says="--client-crl-file")
    refused(story, "--name=x", "--initial-cluster=a=http://a:1", says="--name=x")
    refused(story, "--listen-client-urls=unix://" + "x" * 108, says="107 bytes")
    refused(story, "--auto-compaction-retention=1d", says="1d")
    refused(story, "server", says="server")
    for flag in ("--listen-client-urls=https://localhost:1", "--listen-peer-urls=https://localhost:1",
                 "--listen-metrics-urls=https://localhost:1", "--client-cert-auth", "--peer-client-cert-auth",
                 "--client-cert-aut", "--client-cert-auth=ture", "--auto-tls=ture", "--auth-token=jwt", "--proxy=on",
                 "--initial-cluster-state=exists", "--tls-min-version=TLS1.4", "--data-dir",
                 "--heartbeat-interval=0", "--discovery-token=x", "--watch-progress-notify-interval=5"):
        refused(story, flag, "--", "--check-config", says=flag.split("=")[0])


@test
def a_certificate_is_never_dropped(story):
    node = Authority(story.directory, "etcd").issue("server", "IP:127.0.0.1")
    files = {"TLS_CERT": str(node.cert), "TLS_KEY": str(node.key), "TLS_CA": str(node.ca)}
    agree(check(story, **files)[0], **files, TLS_CLIENT_AUTH="on", LISTEN_CLIENT="https://localhost:2379",
          LISTEN_PEER="https://localhost:2380")
    both = "https://127.0.0.1:1,http://127.0.0.1:2"
    agree(check(story, f"--listen-client-urls={both}", **files)[0], LISTEN_CLIENT=both,
          LISTEN_PEER="http://localhost:2380")


@test
def reads_the_file_however_it_was_saved(story):
    plain = 'name: a\ndata-dir: "my data"\nlisten-client-urls: http://[::1]:1\nquota-backend-bytes: 8589934592\n'
    texts = [plain.replace("\n", "\r\n"), "\ufeff" + plain, f"%YAML 1.1\n---\n{plain}...\n", plain + "---\n",
             plain + "log-outputs:\n- stderr\ncert-file: null\ndiscovery: ~\ndiscovery-fallback: proxy\nproxy: off",
             plain.replace("name: a", "common: &c {name: a, data-dir: x}\n<<: *c"),
             plain.replace(" http", " >\n  http"), plain.replace(" http", "\n- http"),
             '{\n\t"name":"a","data-dir":"my data","listen-client-urls":"http:\\/\\/[::1]:1",'
             '"quota-backend-bytes":8.589934592e+09}']
    for data in (plain.encode("utf-16"), *map(str.encode, texts)):
        (story.directory / "etcd.yaml").write_bytes(data)
        agree(check(story, "--config-file=etcd.yaml")[0], NODE_ID="a", DATA_DIR="my data", STATE_MAX_MB=8192,
              GRPC_ADDR="[::1]:1,localhost:2380")


@test
def reads_variables_as_environment_files_leave_them(story):
    variables = {"\ufeffETCD_NAME": "a\r", "export ETCD_MAX_TXN_OPS": '"200"', "DEBUG_KEYS ": " yes"}
    done = subprocess.run([os.path.abspath(SERVER), "--etcd", "--", "--check-config"], capture_output=True,
                          text=True, cwd=story.directory, env={**SANITIZERS, **variables}, check=True)
    expect({"NODE_ID=a", "TXN_OPS_MAX=200", "DEBUG_KEYS=on"} <= set(done.stdout.split()), done)


@test
def a_login_expires_after_the_token_ttl(story):
    sh = Shell(Member(story, "a", auth_token_ttl=1, bcrypt_cost=5).run().wait_for_writes().address)
    sh.ok("user", "add", "root", stdin=b"secret\n")
    expect(b"$2b$05$" in sh.ok("snapshot", "save", "-"))
    sh.ok("user", "grant", "root", "root")
    sh.ok("auth", "enable")
    token = sh.ok("login", "root", stdin=b"secret\n").decode().strip()
    time.sleep(1.1)  # polling would renew it
    expect(b"UNAUTHENTICATED" in run("get", "probe", PHALANX_ADDR=sh.address, PHALANX_TOKEN=token)[2])


@test
def names_the_line_of_a_mistake_in_the_file(story):
    for text in ("\tdata-dir: x", "data_dir: x", "data-dir: [x, y]", "--- {name: b}", "etcd: {name: b}",
                 "election-timeout: soon", "listen-client-urls: localhost", "client-transport-security: true",
                 "client-transport-security: {certfile: x}", "<<: &loop {<<: *loop}", "# \xe9 \n"):
        (story.directory / "etcd.yaml").write_text(f"name: a\n{text}\n", encoding="latin-1")
        refused(story, "--config-file=etcd.yaml", "--", "--check-config", says="line 2")


@test
def refuses_a_file_beyond_its_limit(story):
    file = story.directory / "etcd.yaml"
    file.write_text("name: a\n".ljust(1 << 20, "\n"))
    agree(check(story, "--config-file=etcd.yaml")[0], NODE_ID="a")
    file.write_text(file.read_text() + "\n")
    for path in (file, "/dev/zero"):
        refused(story, f"--config-file={path}", "--", "--check-config", says="limit of 1 MiB")
    refused(story, "--config-file=.", "--", "--check-config", says="Is a directory")


@test
def an_unknown_key_that_only_turns_a_protection_off_is_ignored(story):
    """etcd's former sample file had this key, which etcd never read."""
    file = story.directory / "etcd.yaml"
    for indent in ("peer-transport-security:\n  ", "\n"):
        file.write_text(f"name: a\n{indent}peer-client-cert-auth: false\n")
        done = call(story, "--config-file=etcd.yaml", "--", "--check-config")
        expect(done.returncode == 0 and "peer-peer" not in done.stderr, done)
    for line in ("peer-client-cert-auth: true", "peer-client-cert-auth: flase", "skip-tls-check: false"):
        file.write_text(f"name: a\npeer-transport-security:\n  {line}\n")
        refused(story, "--config-file=etcd.yaml", "--", "--check-config", says=f"line 3: {line.split(':')[0]} is not")


@test
def does_not_start_empty_beside_a_directory_that_was_misread(story):
    for written, misread in (("my data", "mydata"), ("null", "null")):
        (story.directory / misread / "log").mkdir(parents=True)
        (story.directory / "etcd.yaml").write_text(f"data-dir: {written}\n")
        refused(story, "--config-file=etcd.yaml", "--", "--check-config", says=f'data in "{misread}"')


@test
def a_disabled_gateway_is_not_dropped_silently(story):
    refused(story, "--enable-gateway=false", "--", "--check-config", says="--enable-gateway")
    (story.directory / "etcd.yaml").write_text("name: a\n")
    _, warned = check(story, "--config-file=etcd.yaml", "--enable-grpc-gateway=false")
    expect(warned == ["--enable-grpc-gateway"], warned)


@test
def three_nodes_form_a_cluster(story):
    tens = Tens()
    story.at_end(tens.end)
    names = ("a", "b", "c")
    urls = {name: [f"http://127.0.0.1:{tens.digits}{2 * i + kind}" for kind in (0, 1)]
            for i, name in enumerate(names)}
    nodes = []
    for name, (client, peer) in urls.items():
        node = story.server(PHALANX_SERVER=os.path.abspath(SERVER))
        node.program = SCRIPT
        nodes.append(node.launch(
            "--name", name, "--data-dir", story.directory / name, "--listen-client-urls", client,
            "--advertise-client-urls", client, "--listen-peer-urls", peer,
            "--initial-advertise-peer-urls", peer, "--initial-cluster-state", "new",
            "--initial-cluster", ",".join(f"{other}={urls[other][1]}" for other in names)))
    for node in nodes:
        node.wait_until_ready(60)
    first, last = (Shell(urls[name][0].removeprefix("http://")) for name in ("a", "c"))
    first.ok("put", "key", "value", "-timeout", "60s")
    expect(last.ok("get", "key") == b"value")
    nodes[0].kill()
    last.ok("put", "key", "other", "-timeout", "60s")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""A restart does not drop a protection in silence."""

import re
import subprocess

from support import expect, keyed, main, test
from support.keyed import NEW, OLD, ask
from support.story import CLI, ROOT, SERVER, patient, wait_until
from support.tls import Authority

DROPPED = "a protection of an earlier start is now off"


def restart(node, **settings):
    """With these settings, and none of the earlier protective ones."""
    if node.is_running():
        expect(node.terminate() == 0)
    node.settings = {name: node.settings[name] for name in ("NODE_ID", "GRPC_ADDR", "DEBUG_ADDR")}
    keyed.wait_until_ready(keyed.launch(node, TICK_MS=10, **settings))
    return node


def run_server(node, *flags, **settings):
    environment = {name: value for name, value in node.environment().items() if "KEY" not in name}
    return subprocess.run([SERVER, *flags], env=environment | {name: str(value) for name, value in settings.items()},
                          capture_output=True, text=True, timeout=patient(5), check=False)


def expect_refusal(node, *flags, **settings):
    done = run_server(node, *flags, **settings)
    expect(done.returncode == 2 and "had a cluster key" in done.stderr and "none,KEY" in done.stderr, flags, done)


def dropped(node):
    return {line.split(" protection=")[1].split()[0] for line in node.log().splitlines()
            if "level=error" in line and DROPPED in line}


@test
def a_node_that_had_a_cluster_key_starts_without_one_only_through_none(story):
    node = restart(story.server(), CLUSTER_KEY=OLD)
    expect(ask(story, node, OLD, "put", "k", "v").status == 0)
    node.kill()
    for flags in ([], ["--check-config"], ["--rejoin"], ["--force-new-cluster"]):
        expect_refusal(node, *flags)
    for empty in ("", " ", '""'):
        expect_refusal(node, CLUSTER_KEY=empty, CLUSTER_KEY_FILE=empty)
    expect_refusal(node, "--cluster-key=", CLUSTER_KEY=OLD)
    expect_refusal(node, GOSSIP_KEY=OLD)
    certificate = Authority(story.directory, "ca").issue("node", "IP:127.0.0.1")
    expect_refusal(node, **certificate.settings(TLS_CLIENT_AUTH="off"))
    expect(run_server(node, "--check-config", **certificate.settings()).returncode == 0, "mutual TLS replaces the key")
    for keys in (f"{NEW},none", f"none,{NEW}", ""):  # the old key is lost
        expect(not dropped(restart(node, CLUSTER_KEY=keys)), keys)
    expect(node.get("k").value == b"v")


@test
def the_key_is_remembered_after_a_recovery_and_after_the_data_is_set_aside(story):
    node = restart(story.server(), CLUSTER_KEY=OLD)
    node.terminate()
    recovered = story.server()
    for target in (recovered, node):
        done = story.cli("recover", node.data_dir, "-data-dir", target.data_dir)
        expect(done.status == 0, done)
        expect_refusal(target)
    node.launch("--rejoin", "--peers=other=127.0.0.1:1").wait_for_log("set aside the contents")
    node.kill()
    expect_refusal(node)


@test
def another_dropped_protection_is_an_error_and_a_finding_until_it_is_confirmed(story):
    certificate = Authority(story.directory, "ca").issue("node", "IP:127.0.0.1", "DNS:nodes.test")
    backup = {"BACKUP_URL": (story.directory / "backup").as_uri()}
    full = {**backup, "BACKUP_KEY": OLD, "DEBUG_PAGES": "off",
            **certificate.settings(TLS_NAME="nodes.test", TLS_CLIENT_HOSTS="nodes.test", TLS_MIN_VERSION="1.3")}
    node = restart(story.server(), **full)
    expect(not dropped(node))
    expect(dropped(restart(node, **backup, **certificate.settings(TLS_CLIENT_AUTH="off"))) == {
        "backup_encryption", "dashboard", "node_admission", "client_names", "client_certificates",
        "tls_1_3_only"}, node.log())
    expect(not dropped(restart(node, **full)))
    for _ in range(2):
        expect({"client_tls", "peer_tls"} <= dropped(restart(node)), node.log())
        wait_until(lambda: node.metric("phalanx_protection_dropped") == 1, 20, "the alert's metric")
    done = story.cli("doctor", "-addr", node.address)
    expect(done.status == 1 and "without protections that it had before a restart: client_tls" in done.out, done)
    expect(story.cli("health", "-strict", "-addr", node.address).status == 1)
    for file in node.data_dir.glob("protection.*"):
        file.unlink()
    expect(not dropped(restart(node)) and node.metric("phalanx_protection_dropped") == 0)


@test
def an_empty_secret_refuses_the_start(story):
    node = story.server()
    with_files = ("CLUSTER_KEY", "GOSSIP_KEY", "BACKUP_KEY", "MONITOR_URL")
    files = [f"{name}_FILE" for name in with_files]
    for name in (*with_files, *files, "INITIAL_ROOT_PASSWORD", "JWT_KEY", "TLS_KEY", "PEER_TLS_KEY", "PEER_DIAL_KEY",
                 "BACKUP_URL"):
        done = run_server(node, **{name: ""})
        expect(done.returncode == 2 and f"{name} is empty" in done.stderr and "unset it" in done.stderr, done)
    for flags, value in (([], " \r"), ([], '""'), (["--check-config"], ""), (["--etcd"], ""),
                         (["--initial-root-password="], "x"), (["--etcd", "--", "--initial-root-password="], "x")):
        done = run_server(node, *flags, INITIAL_ROOT_PASSWORD=value)
        expect(done.returncode == 2 and "INITIAL_ROOT_PASSWORD is empty" in done.stderr, done)
    (story.directory / "blank").write_text(" \n")
    for name in files:
        done = run_server(node, BACKUP_URL=(story.directory / "backup").as_uri(), **{name: story.directory / "blank"})
        expect(done.returncode == 2 and name in done.stderr, done)
    expect(not node.data_dir.exists() or not list(node.data_dir.iterdir()), "a refused start has left files")
    expect(run_server(node, "--check-config", CLUSTER_KEY=OLD, CLUSTER_KEY_FILE="").returncode == 0)
    expect(run_server(node, "--etcd", "--key-file=", "--", "--check-config", ETCD_ROOT_PASSWORD="").returncode == 0)


@test
def a_misspelled_protection_refuses_the_start(story):
    node, url = story.server(), (story.directory / "backup").as_uri()
    for name, meant in {"BACKUP_KEYS": "BACKUP_KEY", "CLUSTERKEY": "CLUSTER_KEY", "cluster_key": "CLUSTER_KEY",
                        "GOSIP_KEY": "GOSSIP_KEY", "BACKUP_ULR": "BACKUP_URL", "PHALANX_BACKUP_KEY": "BACKUP_KEY",
                        "CLUSTER_KEY_FIEL": "CLUSTER_KEY_FILE",
                        "INITIAL_ROOT_PASWORD": "INITIAL_ROOT_PASSWORD"}.items():
        for flags in [], ["--check-config"], ["--etcd"]:
            done = run_server(node, *flags, **{name: "hunter2"})
            expect(done.returncode == 2 and f"{name} is not a setting; did you mean {meant}?" in done.stderr, done)
            expect("hunter2" not in done.stderr, done)
    done = run_server(node, TLS_CERT_FILE="node.pem", TLS_KEY_FILE="node.key")
    expect(done.returncode == 2 and "TLS_CERT_FILE is not a setting; did you mean TLS_CERT?" in done.stderr, done)
    expect(not node.data_dir.exists() or not list(node.data_dir.iterdir()), "a refused start has left files")
    for innocent in ({"BACKUP_KEYS": "x", "BACKUP_KEY": OLD, "BACKUP_URL": url}, {"CLUSTERKEY": ""},
                     {"PHALANX_CLUSTER_KEY": OLD}, {"JWT_SECRET": "x"}, {"CERT_FILE": "x", "KEY_FILE": "x"},
                     {"TLS_CERT_FILE": "x", "TLS_KEY_FILE": "x", "CLUSTER_KEY": OLD}):
        expect(run_server(node, "--check-config", **innocent).returncode == 0, innocent)


@test
def another_name_for_a_protection_refuses_the_start(story):
    node = story.server()
    for meant, names in {
        "INITIAL_ROOT_PASSWORD": "INITIAL_ROOT_PASS ROOT_PASSWORD ROOT_PASSWD ROOT_PASSWORD_FILE PHALANX_ROOT_PASSWORD "
                                 "INITIAL_PASSWORD INITIAL_ADMIN_PASSWORD",
        "BACKUP_URL": "BACKUP_DIR BACKUP_PATH BACKUP_BUCKET BACKUP_S3_BUCKET BACKUP_DESTINATION",
        "BACKUP_KEY": "BACKUP_PASSWORD BACKUP_PASSPHRASE BACKUP_SECRET BACKUP_ENCRYPTION_KEY BACKUP_PASSWORD_FILE",
        "CLUSTER_KEY": "CLUSTER_SECRET CLUSTER_PASSWORD", "GOSSIP_KEY": "GOSSIP_ENCRYPTION_KEY GOSSIP_PASSWORD",
    }.items():
        for name in names.split():
            done = run_server(node, "--check-config", **{name: "hunter2"})
            expect(done.returncode == 2 and f"{name} is not a setting; did you mean {meant}?" in done.stderr, done)
    expect(run_server(node, "--etcd", ROOT_PASSWORD="x").returncode == 2)
    others = ("MYSQL_ROOT_PASSWORD MINIO_ROOT_PASSWORD MONGO_INITDB_ROOT_PASSWORD ADMIN_PASSWORD PASSWORD ROOT_PATH "
              "ROOT_URL BACKUP_PORT BACKUP_SERVICE_HOST BACKUP_PORT_80_TCP BACKUP_DIR_PORT DB_BACKUP_DIR")
    done = run_server(node, "--check-config", **dict.fromkeys(others.split(), "x"))
    expect((done.returncode, done.stderr) == (0, ""), done)
    for of_the_chart in {"INITIAL_ROOT_PASSWORD": "x"}, {"STATEFUL_SET": "etcd"}:
        expect(run_server(node, "--etcd", "--", "--check-config", ROOT_PASSWORD="x", **of_the_chart).returncode == 0)


@test
def a_comment_that_is_left_in_a_variable_refuses_the_start(story):
    node, backup = story.server(), (story.directory / "backup").as_uri()
    for name, value in (("BACKUP_URL", f"{backup} # hunter2"), ("BACKUP_URL", f"{backup}# hunter2"),
                        ("DATA_DIR", f"{node.data_dir} #hunter2"), ("INITIAL_ROOT_PASSWORD", "hunter2 # rotated")):
        done = run_server(node, "--check-config", **{name: value})
        expect(done.returncode == 2 and f"{name} seems to end with a # comment" in done.stderr, done)
        expect("hunter2" not in done.stderr, done)
    (story.directory / "disk #2").mkdir()
    for innocent in ({"INITIAL_ROOT_PASSWORD": "tulip#42 #1"}, {"DATA_DIR": story.directory / "disk#1"},
                     {"DATA_DIR": story.directory / "disk #2"}):
        expect(run_server(node, "--check-config", **innocent).returncode == 0, innocent)
    expect(run_server(node, "--check-config", "--initial-root-password", "a # b").returncode == 0)


def check_as_the_unit(story, content, key="ExecStartPre"):
    """Runs the unit's command that reads the settings. None: there is no such file."""
    file, settings = story.directory / "phalanx.env", "/etc/phalanx/phalanx.env"
    file.unlink(missing_ok=True)
    if content is not None:
        file.write_bytes(content)
    commands = re.findall(rf"(?m)^{key}=\+/usr/local/bin/phalanx-server (\S+) {settings}$",
                          (ROOT / "deploy/phalanx.service").read_text())
    expect(len(commands) == 1, commands)
    return subprocess.run([SERVER, commands[0], file], capture_output=True, text=True, check=False)


@test
def the_service_does_not_start_with_a_line_that_systemd_misreads(story):
    for line, cause in (
        (b"export BACKUP_KEY=hunter2", "export"), (b" export\tBACKUP_KEY='hunter2'", "export"),
        (b"declare -x BACKUP_KEY=hunter2", "ignores this line"), (b"BACKUP-KEY=hunter2", "ignores this line"),
        (b"BACKUP_KEY: hunter2", "equals sign"), (b"\xef\xbb\xbfBACKUP_KEY=hunter2", "byte order mark"),
        (b"INITIAL_ROOT_PASSWORD=hunter2 #old", "comment"), (b'BACKUP_URL="s3://hunter2" # nightly', "comment"),
        (b"AWS_SECRET_ACCESS_KEY= # hunter2", "comment"), (b"INITIAL_ROOT_PASSWORD=hunter2\xe9", "UTF-8"),
        (b'NODE_REGION="eu\nBACKUP_KEY=hunter2', "quote"), (b'NODE_REGION="eu\nBACKUP_KEY="hunter2"', "quote"),
        (b"NODE_REGION=eu\\\nBACKUP_KEY=hunter2", "backslash"), (b"# C:\\\nBACKUP_KEY=hunter2", "backslash"),
        (b"INITIAL_ROOT_PASSWORD=a\\hunter2", "removes the backslash"),
        *((b"INITIAL_ROOT_PASSWORD=" + value, "expands no") for value in (
            b"${hunter2}", b'"${hunter2:-x}"', b"$hunter2", b'"$hunter2"', b"hunter2$SUFFIX", b"$(cat hunter2)",
            b"`cat hunter2`", b"$'hunter2'", b"{{hunter2}}", b"~/hunter2", b"/srv/$hunter2/data")),
        *((b"INITIAL_ROOT_PASSWORD=" + value, "after the closing quote") for value in (
            b'""hunter2""', b'"hunter2""', b"'it''s hunter2'", b'"hunter2";', b'"hunter2" TICK_MS=100')),
        (b". /etc/hunter2.env", "reads no other file"), (b"source hunter2", "reads no other file"),
        (b"set -a; . hunter2", "reads no other file"), (b"hunter2", "equals sign"), (b"[Service]", "equals sign"),
        (b"NODE_REGION=eu BACKUP_KEY=hunter2", "own line"), (b"http_proxy=a https_proxy=hunter2", "own line"),
        (b"NODE_REGION= BACKUP_KEY=hunter2", "own line"), (b"NODE_REGION=eu, BACKUP_KEY=hunter2", "own line"),
        (b'Environment="BACKUP_KEY=hunter2"', "own line"), (b'NODE_REGION="eu BACKUP_KEY=hunter2"', "own line"),
        (b"NODE_ID=node_$hunter2", "expands no"),
        (b"NODE_REGION=euBACKUP_KEY=hunter2", "own line"), (b"A=1&&AWS_SECRET_ACCESS_KEY=hunter2", "own line"),
        (b"A=hunter2; export A", "semicolon"), (b"A=hunter2;", "semicolon"), (b"A=hunter2 // old", "comment"),
        (b"A=hunter2 && true", "rest of the line"), (b"A==hunter2", "second equals sign"),
        ("A=\u201chunter2\u201d".encode(), "typographic"), ("A=hunter2\u00a0".encode(), "invisible"),
        (b"A=hunter2\x1b[201~", "invisible"), (b'A="eu\nBACKUP_KEY=hunter2"', "quote"), (b"2A=hunter2", "ignores"),
        (b"A=a,\\\n BACKUP_KEY=hunter2", "backslash"), (b"# C:\\\nhttps_proxy=hunter2", "backslash"),
        (b"SEEDS=hunter2,\\\r", "CR LF"), (b"SEEDS=a,\\\nHTTPS_PROXY=hunter2", "backslash"),
    ):
        done = check_as_the_unit(story, b"TLS_CA='a\nb'\n" + line + b"\nTICK_MS=100\n")
        expect(done.returncode == 2 and done.stderr.count("\n") == 1 and "hunter2" not in done.stderr, line, done)
        expect("line 3: " in done.stderr and cause in done.stderr, line, done)
    expect("UTF-8" in check_as_the_unit(story, "BACKUP_KEY=hunter2\n".encode("utf-16")).stderr)
    expect(check_as_the_unit(story, b"export A=1\nexport B=2\n", "ExecReload").stderr.count("\n") == 2)

    example = (ROOT / "deploy/phalanx.env").read_bytes()
    for content in (None, b"", example, b"\xef\xbb\xbf" + example.replace(b"\n", b"\r\n"),
                    re.sub(rb"#(?=[A-Z])", b"", example), b"# export A=1 # caf\xe9\n; old\nset -a\n A = 1",
                    b"A=tulip#42\nB='a # b'\nC=\"a \\\" # b\"\nEXPORT=export a\n", b"SEEDS=a,\\\n  b\n",
                    b"A='a\\b'\nB=a\\ b\n",
                    b"A=pa$word#1\nB=\"pa$$word\"\nC=$2a$10$x\nD='${A} `b`'\nE=\\$HOME\nF=\"\\${A}\"\nG=a;b`c$\n",
                    b"PEERS=A=a:1, B=b:1,\\\n  C=c:1\nSTART_FLAGS=--rejoin --log-level=debug\n",
                    b"A = $3 and a half\nB = QUJD=\n",
                    "A=Ann's caf\u00e9\nB=[\"a\",\"b\"]\nC=-Xmx1g -Dx=\"y z\"\nD=https://a/b?c=d&e=f\n".encode(),
                    b"A=0 3 * * *\n", b"A=\"x=1 Y=2\"\nB='BACKUP_KEY=x'\n",
                    b"#!/bin/sh\nset -o allexport\nA=\nB=''\nC= \nset +a\n",
                    b'TLS_KEY="-----BEGIN KEY-----\nAA/A+==\n-----END KEY-----\n"\n'):
        done = check_as_the_unit(story, content)
        expect((done.returncode, done.stderr) == (0, ""), content, done)


@test
def a_program_gets_only_the_environment_of_the_caller(story):
    server = story.server().start()
    server.put("app/PORT", "80")
    for words in ["env", "app"], ["lock", "job"]:
        lines = subprocess.check_output([CLI, *words, "-addr", server.address, "--", "/usr/bin/env"], env={}, text=True)
        expect(all(line.startswith(("PORT=", "PHALANX_")) for line in lines.splitlines()), lines)


@test
def an_empty_backup_key_file_does_not_stop_a_node_that_has_data(story):
    node = story.server().start()
    node.terminate()
    backup, file = story.directory / "backup", story.directory / "key"
    file.touch()
    node.settings.update(BACKUP_URL=backup.as_uri(), BACKUP_KEY_FILE=file)
    node.start().put("key", "value")
    node.wait_for_log("must hold")
    expect(not [path for path in backup.rglob("*") if path.is_file()], "it has uploaded without a key")


@test
def warns_of_an_empty_protection_and_of_a_key_file_that_everybody_can_read(story):
    node = story.server()
    for name in ("TLS_CERT", "TLS_CRL"):
        done = run_server(node, "--check-config", **{name: ""})
        expect(done.returncode == 0 and f"warning: {name} is empty" in done.stderr, done)
    file = story.directory / "key"
    file.write_text(OLD)
    certificate = Authority(story.directory, "ca").issue("node", "IP:127.0.0.1")
    backup = {"BACKUP_URL": story.directory.as_uri()}
    for name, path, others in (("CLUSTER_KEY_FILE", file, {"CLUSTER_KEY": ""}), ("GOSSIP_KEY_FILE", file, {}),
                               ("BACKUP_KEY_FILE", file, backup), ("JWT_KEY", certificate.key, {}),
                               ("TLS_KEY", certificate.key, certificate.settings())):
        for mode in (0o644, 0o640):
            path.chmod(mode)
            said = run_server(node, "--check-config", **{**others, name: path}).stderr
            expect(f"{name} names a file that every user can read" in said if mode == 0o644 else not said, name, said)
    expect(not run_server(node, "--check-config", JWT_KEY=certificate.cert).stderr, "a public key is no secret")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""What deploys the server agrees with the server, and with itself."""

import configparser
import os
import re
import shutil
import signal
import subprocess
import tomllib

from support import Skip, expect, main, test
from support.story import ROOT, SERVER, require_module, wait_until

START = str(ROOT / "deploy/start.sh")
FLY = {"FLY_APP_NAME": "phalanx", "FLY_MACHINE_ID": "d8917e1c", "FLY_REGION": "jnb",
       "FLY_PRIVATE_IP": "fdaa:0:1::7"}


def text(name):
    return (ROOT / name).read_text()


def defaults():
    """As the server prints them when nothing is set: those are the manual's."""
    told = subprocess.run([SERVER, "--check-config"], env={"PATH": os.environ["PATH"]},
                          capture_output=True, text=True, check=True, timeout=120).stdout
    return dict(line.split("=", 1) for line in told.splitlines() if "=" in line)


def port_of(address):
    return int(address.rpartition(":")[2])


# ---- Fly.io

@test
def fly_toml_says_what_matters(story):
    fly = tomllib.loads(text("fly.toml"))
    known = {"app", "primary_region", "kill_signal", "kill_timeout", "build", "deploy", "env",
             "mounts", "restart", "checks", "metrics"}
    expect(set(fly) == known, set(fly) ^ known)
    expect((fly["app"], fly["primary_region"]) == ("phalanx", "iad"))
    expect((fly["kill_signal"], fly["kill_timeout"]) == ("SIGTERM", 30), "fly's own are too short")
    deploy = fly["deploy"]
    expect((deploy["strategy"], deploy["max_unavailable"]) == ("rolling", 1),
           "two of five at once would be one failure from losing the quorum")
    expect("services" not in fly and "http_service" not in fly, "nothing is public")
    expect(fly["restart"] == [{"policy": "always"}])


@test
def fly_waits_for_a_restarted_member_but_not_for_the_first_machine(story):
    path = tomllib.loads(text("fly.toml"))["checks"]["ready"]["path"]
    first, second = story.cluster(2)
    first.launch().wait_for_log("msg=serving")
    wait_until(lambda: first.http(path)[0] == 200, 20, "the check of a node without a cluster")
    second.start().put("key", "value")
    first.kill()
    second.kill()
    first.launch().wait_for_log("msg=serving")
    wait_until(lambda: first.http("/health")[0] == 200, 20, "that it is alive")
    expect(first.http(path)[0] == 503)
    second.launch()
    wait_until(lambda: first.http(path)[0] == 200, 20, "the check of a member")


@test
def fly_toml_agrees_with_the_server_and_the_image(story):
    fly = tomllib.loads(text("fly.toml"))
    usual = defaults()
    for name, value in fly["env"].items():
        expect(name in usual or name == "BOOTSTRAP_EXPECT", name, "is no setting of the server")
        expect(name == "BOOTSTRAP_EXPECT" or usual[name] == value, name, "is not its default:",
               usual.get(name))
    expect(fly["env"]["BOOTSTRAP_EXPECT"] == "5")
    mount = fly["mounts"][0]
    expect((mount["source"], mount["destination"]) == ("phalanx_data", usual["DATA_DIR"]))
    http, grpc = port_of(usual["DEBUG_ADDR"]), port_of(usual["GRPC_ADDR"])
    health = fly["checks"]["health"]
    expect((health["type"], health["port"], health["path"]) == ("http", http, "/health"))
    expect((fly["checks"]["grpc"]["type"], fly["checks"]["grpc"]["port"]) == ("tcp", grpc))
    expect(fly["metrics"] == [{"port": http, "path": "/metrics"}])
    expect(fly["build"]["dockerfile"] == "Dockerfile" and (ROOT / "Dockerfile").is_file())


@test
def fly_sh_rejects_bad_arguments_before_it_calls_fly(story):
    (story.directory / "fly").write_text("#!/bin/sh\necho called >&2; exit 1\n")
    (story.directory / "fly").chmod(0o755)
    for words, status, cause in (("", 2, "--backup BUCKET"), ("My_App", 2, "lowercase"), ("a b", 2, "two app names"),
                                 ("a --backup", 2, "needs a value"), ("a --org --backup b", 2, "needs a value"),
                                 ("a --backup=", 2, "needs a value"), ("a --backup=s3://b", 2, "not a URL"),
                                 ("a --yes=no", 2, "takes no value"),
                                 ("a --bakup b", 2, "unknown option"), ("a --regions ord,ord,fra,lhr,sin", 2, "different"),
                                 ("--regions=ams,ord,fra,lhr,sin a", 1, "run the same command again")):
        done = subprocess.run([ROOT / "deploy/fly.sh", *words.split()], capture_output=True, text=True, timeout=120,
                              env={"PATH": f"{story.directory}:{os.environ['PATH']}", "HOME": str(story.directory)})
        expect(done.returncode == status and cause in done.stderr, words, done)
        expect(done.stderr.count("called") == (status == 1), words, done)


# ---- The image

def instructions():
    """Of the Dockerfile: (word, rest), lines joined."""
    joined = re.sub(r"\\\n\s*", " ", re.sub(r"(?m)^#.*\n", "", text("Dockerfile")))
    return [tuple(line.split(None, 1)) for line in joined.splitlines() if line.strip()]


@test
def the_image_agrees_with_the_server(story):
    usual = defaults()
    said = instructions()
    stages = [rest.split()[-1] for word, rest in said if word == "FROM"]
    expect(stages == ["micromamba", "build", "archive", "programs", "installed", "runtime", "etcd-tools", "etcd",
                      "symbols", "test", "runtime"], stages)
    bases = [rest for word, rest in said if word == "ARG" and rest.startswith(("BASE=", "MICROMAMBA="))]
    expect(len(bases) == 2 and all(re.search("@sha256:[0-9a-f]{64}$", base) for base in bases), bases)
    last = dict(said[:said.index(("FROM", "${BASE} AS etcd-tools"))])  # the last of each
    ports = f"{port_of(usual['DEBUG_ADDR'])} {port_of(usual['GRPC_ADDR'])} {usual['BIND_PORT']}/udp"
    expect(last["EXPOSE"] == ports, last["EXPOSE"])
    expect(last["VOLUME"] == usual["DATA_DIR"], last["VOLUME"])
    expect(last["STOPSIGNAL"] == "SIGTERM")
    expect('"/usr/bin/tini"' in last["ENTRYPOINT"] and "start.sh" in last["ENTRYPOINT"])
    expect("health.sh" in last["HEALTHCHECK"])
    copied = " ".join(rest for word, rest in said if word == "COPY" or word == "RUN")
    for program in ("make archive", "build/dist/root/ /", "programs / /usr/local/", "phalanx-etcd --version"):
        expect(program in copied, program, "is not in the image")
    expect("version" not in last["LABEL"], "CMakeLists.txt has it; `phalanx version` tells it")


@test
def whatever_the_image_copies_is_there(story):
    for word, rest in instructions():
        if word != "COPY" or rest.startswith("--from"):
            continue
        for name in rest.split()[:-1]:
            expect((ROOT / name).exists(), name)
            ignored = [line for line in text(".dockerignore").splitlines() if line == name]
            expect(not ignored, name, "is not in the context")


@test
def health_follows_the_server(story):
    server = story.server().start()
    debug = {**os.environ, "DEBUG_ADDR": f"127.0.0.1:{server.debug_port}"}
    health = str(ROOT / "deploy/health.sh")
    expect(subprocess.run([health], env=debug, timeout=120).returncode == 0)
    server.kill()
    expect(subprocess.run([health], env=debug, timeout=120, capture_output=True).returncode != 0)


CONTAINER = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]


def require_namespaces():
    if subprocess.run([*CONTAINER, "true"], capture_output=True).returncode != 0:
        raise Skip("namespaces are not permitted")


@test
def a_link_named_etcd_serves_without_a_hosts_file(story):
    require_namespaces()
    programs = os.path.dirname(os.path.abspath(SERVER))
    (story.directory / "etcd").symlink_to(f"{programs}/phalanx-etcd")
    script = f"""ip link set lo up && mount --bind /dev/null /etc/hosts || exit
        ./etcd &
        until {programs}/phalanx put key value -addr 127.0.0.1:2379; do kill -0 $! || exit; sleep 0.1; done"""
    done = subprocess.run([*CONTAINER, "bash", "-c", script], capture_output=True, text=True, timeout=120,
                          cwd=story.directory)
    expect(done.returncode == 0 and done.stdout.startswith("revision"), done)


@test
def health_follows_a_server_with_etcds_flags(story):
    require_namespaces()
    health = ROOT / "deploy/health.sh"
    script = f"""ip link set lo up
        {os.path.dirname(SERVER)}/phalanx-etcd --data-dir {story.directory}/data &
        until {health}; do kill -0 $! || exit; sleep 0.1; done
        echo healthy
        kill $!; wait
        {health}; echo $?"""
    done = subprocess.run([*CONTAINER, "bash", "-c", script], capture_output=True, text=True, timeout=120,
                          env={"PATH": os.environ["PATH"]})
    expect(done.stdout == "healthy\n1\n", done)


@test
def alerts_ask_for_what_is_measured_and_are_explained(story):
    alerts = text("deploy/alerts.yaml")
    names = set(re.findall(r"(?m)^ +- alert: (\w+)$", alerts))
    expect(len(names) >= 5, names)
    guide = text("docs/reference/runbook.md")
    explained = set(re.findall(r"(?m)^## (Phalanx\w+)$", guide))
    expect(explained == names, explained ^ names)
    metrics = story.server().start().http("/metrics")[1]
    measured = set(re.findall(r"(?m)^(?:# TYPE )?(phalanx_\w+)", metrics))
    asked = set(re.findall(r"phalanx_[a-z_]+", alerts))
    expect(asked <= measured, asked - measured)


@test
def alerts_are_what_the_nodes_judge_by_the_same_limits(story):
    alerts = text("deploy/alerts.yaml")
    rules = re.findall(r'(?m)^    {"(Phalanx\w+)", +(\w+),', text("src/findings/rules.c"))
    rules = [("PhalanxClusterDown", "CRITICAL"), ("PhalanxNodeDown", "WARNING"), *rules]  # no node can see these
    expect(re.findall(r"(?s)alert: (\w+)\n.*?severity: (\w+)", alerts) ==
           [(name, severity.lower()) for name, severity in rules], rules)
    limits = dict(re.findall(r"(?m)^#define (LIMIT_\w+) (\d+)$", text("src/findings/limits.h")))
    named = re.findall(r"(?m)^(.*)  # (LIMIT_.*)$", alerts)
    expect(set(", ".join(names for _, names in named).split(", ")) == set(limits), named)
    for line, names in named:
        wanted = [limits[name] for name in names.split(", ")]
        numbers = re.findall(r"\b\d+(?=[smh]?\b)", line)
        expect(numbers[-len(wanted):] == wanted, names, line)


@test
def grafanas_board_is_what_its_script_prints(story):
    printed = subprocess.run([ROOT / "scripts/board.py"], capture_output=True, text=True, timeout=120)
    expect(printed.returncode == 0, printed.stderr)
    expect(printed.stdout == text("deploy/grafana.json"), "`make board` writes it anew")
    asked = set(re.findall(r"\b(?:phalanx|process)_\w+", printed.stdout))
    metrics = story.server().start().http("/metrics")[1]
    measured = set(re.findall(r"(?m)^(?:# TYPE )?((?:phalanx|process)_\w+)", metrics))
    asked = {re.sub("_(bucket|sum|count)$", "", name) for name in asked}
    expect(asked <= measured, asked - measured)
    told = set(re.findall(r"Phalanx[A-Z]\w+", printed.stdout))
    expect(told <= set(re.findall(r"alert: (\w+)", text("deploy/alerts.yaml"))), told)


@test
def the_guide_has_the_servers_timings_and_settings(story):
    usual = defaults()
    pages = ("reference/settings", "reference/cluster", "reference/monitoring", "reference/sizing",
             "operate", "recovery")
    guide = "".join(text(f"docs/{page}.md") for page in pages)
    tick = int(usual["TICK_MS"])
    for name in ("HEARTBEAT", "ELECTION"):
        row = re.search(rf"(?m)^\| `{name}` \| (\d+) \| (\d+)", guide)
        expect(row[1] == usual[name], name, row[0])
        expect(int(row[2]) * 1000 == tick * int(usual[name]), name, row[0])
    of_other_programs = ("PHALANX_ADDR", "ETCD_DATA_DIR", "ETCD_CONFIG_FILE", "ETCD_ROOT_PASSWORD",
                         "ETCD_ROOT_PASSWORD_FILE", "GRPC_DNS_RESOLVER", "SSL_CERT_FILE")
    for name in set(re.findall(r"`([A-Z]+_[A-Z0-9_]+)`?=?", guide)):
        known = name in usual or name.startswith(("FLY_", "START_")) or name in of_other_programs
        expect(known, name, "is no setting")


# ---- start.sh, before a stand-in that shows what it was given

def start(story, *arguments, **environment):
    """(environment, arguments, what it said)"""
    stand_in = story.directory / "stand-in"
    stand_in.write_text('#!/bin/sh\nenv\necho "arguments: $*"\n')
    stand_in.chmod(0o755)
    done = subprocess.run([START, *arguments], capture_output=True, text=True, timeout=120, env={
        "PATH": os.environ["PATH"], "PHALANX_SERVER": str(stand_in),
        "PHALANX_USER": "nobody-of-this-name", "DATA_DIR": str(story.directory), **environment})
    expect(done.returncode == 0, done.stderr)
    given = dict(line.split("=", 1) for line in done.stdout.splitlines() if "=" in line)
    words = re.search("(?m)^arguments: (.*)$", done.stdout).group(1).split()
    return given, words, done.stderr


@test
def on_fly_a_machine_knows_who_and_where_it_is(story):
    given, words, said = start(story, **FLY)
    expect(given["NODE_ID"] == "d8917e1c" and given["NODE_REGION"] == "jnb", given)
    expect(given["DISCOVERY_DNS"] == "phalanx.internal", given)
    expect(given["BOOTSTRAP_EXPECT"] == "5", given)
    expect(given["ADVERTISE_ADDR"] == "[fdaa:0:1::7]:9000", given)
    expect(words == [], words)
    for piece in ("d8917e1c", "jnb", "phalanx.internal", "every 1000 ms", "4000 to 8000 ms"):
        expect(piece in said, piece, "is not in", said)


@test
def what_is_set_stays(story):
    given, words, said = start(
        story, "--rejoin", **FLY, NODE_ID="mine", NODE_REGION="here", DISCOVERY_DNS="other.name",
        BOOTSTRAP_EXPECT="3", GRPC_ADDR="[::]:7000,[::]:2379", TICK_MS="50", HEARTBEAT="2", ELECTION="10",
        START_FLAGS="--adopt --log-level debug")
    expect((given["NODE_ID"], given["NODE_REGION"]) == ("mine", "here"), given)
    expect((given["DISCOVERY_DNS"], given["BOOTSTRAP_EXPECT"]) == ("other.name", "3"), given)
    expect(given["ADVERTISE_ADDR"] == "[fdaa:0:1::7]:7000", given)
    expect(words == ["--adopt", "--log-level", "debug", "--rejoin"], words)
    expect("every 100 ms" in said and "500 to 1000 ms" in said, said)
    given, _, _ = start(story, **FLY, PEERS="a=a:1,b=b:1")
    expect("DISCOVERY_DNS" not in given and "BOOTSTRAP_EXPECT" not in given, given)


@test
def elsewhere_nothing_is_assumed(story):
    given, _, said = start(story)
    for name in ("NODE_ID", "PEERS", "DISCOVERY_DNS", "BOOTSTRAP_EXPECT", "ADVERTISE_ADDR"):
        expect(name not in given, name, given)
    expect("a cluster of one" in said, said)
    _, _, said = start(story, HEARTBEAT="3", ELECTION="8")
    expect("below three heartbeats" in said, said)


@test
def a_command_runs_in_place_of_the_server(story):
    done = subprocess.run([START, "sh", "-c", "echo $0; exit 7", "two words"], capture_output=True, text=True,
                          timeout=120, env={"PATH": os.environ["PATH"]})
    expect((done.returncode, done.stdout, done.stderr) == (7, "two words\n", ""), done)
    given, words, _ = start(story, "phalanx-server", "--rejoin", **FLY)
    expect((given["NODE_ID"], words) == ("d8917e1c", ["--rejoin"]), given, words)


@test
def a_container_with_etcds_variables_alone_runs_etcd(story):
    etcd = story.directory / "etcd"
    etcd.write_text("#!/bin/sh\necho etcd\n")
    etcd.chmod(0o755)
    for variable in ("ETCD_DATA_DIR", "ETCD_CONFIG_FILE"):
        done = subprocess.run([START], capture_output=True, text=True, timeout=120,
                              env={"PATH": f"{story.directory}:{os.environ['PATH']}", variable: "/etcd"})
        expect((done.returncode, done.stdout) == (0, "etcd\n"), done)
    given, _, said = start(story, ETCD_DATA_DIR="/etcd", NODE_ID="n1", ETCD_ROOT_PASSWORD="secret", ETCD_PORT="1")
    expect("ignores ETCD_DATA_DIR ETCD_ROOT_PASSWORD. " in said and "secret" not in said, said)
    expect(given["NODE_ID"] == "n1", given)


@test
def the_server_judges_timings_that_are_no_plain_numbers(story):
    for name, value in (("TICK_MS", "100ms"), ("HEARTBEAT", "08"), ("ELECTION", "1.5"), ("TICK_MS", "9" * 30)):
        given, _, said = start(story, **{name: value})
        expect(given[name] == value and "a heartbeat every" not in said, name, said)


def require_other_users(story):
    """That files can be given to them, and processes: root may, unless a container forbids it."""
    probe = story.directory / "probe"
    probe.touch()
    for command in (["chown", "nobody", probe],
                    ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "true"]):
        tried = subprocess.run(command, capture_output=True, text=True)
        if tried.returncode != 0:
            raise Skip("becoming another user is not permitted: " + tried.stderr.strip())


@test
def the_volume_is_taken_over(story):
    require_other_users(story)
    volume = story.directory / "volume"
    (volume / "lost+found").mkdir(parents=True)
    (volume / "log").mkdir()
    story.directory.chmod(0o755)  # the other user has to reach it
    _, _, said = start(story, PHALANX_USER="nobody", DATA_DIR=str(volume))
    owners = {path.name: path.owner() for path in [volume, *volume.iterdir()]}
    expect(owners == {"volume": "nobody", "lost+found": "root", "log": "nobody"}, owners, said)


@test
def the_servers_own_rights_are_the_users(story):
    require_other_users(story)
    stand_in = story.directory / "who"
    stand_in.write_text("#!/bin/sh\nid -un\ngrep NoNewPrivs /proc/self/status\n")
    stand_in.chmod(0o755)
    story.directory.chmod(0o755)
    done = subprocess.run([START], capture_output=True, text=True, timeout=120, env={
        "PATH": os.environ["PATH"], "PHALANX_SERVER": str(stand_in), "PHALANX_USER": "nobody",
        "DATA_DIR": str(story.directory / "new")})
    expect(done.stdout.split() == ["nobody", "NoNewPrivs:", "1"], done.stdout, done.stderr)


@test
def a_login_of_the_cli_does_not_make_the_server_root(story):
    require_other_users(story)
    require_namespaces()
    users = story.directory / "passwd"
    users.write_text("root:x:0:0::/:/bin/sh\nphalanx:x:990:990::/:/bin/sh\n")
    story.directory.chmod(0o755)
    script = f"mount --bind {users} /etc/passwd && exec {START} -un"
    for variables, wanted in (({"PHALANX_USER": "root:secret"}, "phalanx\n"), ({"PHALANX_USER": "ann"}, "phalanx\n"),
                              ({"PHALANX_USER": "root"}, "root\n"),
                              ({"START_USER": "root"}, "root\n"), ({"START_USER": "typo"}, "")):
        done = subprocess.run(["unshare", "--mount", "sh", "-c", script], capture_output=True, text=True, timeout=120,
                              env={"PATH": os.environ["PATH"], "PHALANX_SERVER": "id",
                                   "DATA_DIR": str(story.directory / "new"), **variables})
        expect((done.stdout, done.returncode) == (wanted, 0 if wanted else 2), variables, done)
        expect("secret" not in done.stderr, done.stderr)
        expect(("warning" in done.stderr) == (variables == {"PHALANX_USER": "root"}), done.stderr)


@test
def root_without_capabilities_starts_and_names_what_it_lacks(story):
    require_other_users(story)
    volume = story.directory / "volume"
    volume.mkdir(mode=0o750)
    shutil.chown(volume, "nobody")
    story.directory.chmod(0o755)
    for dropped, variable, wanted, cause in (("-all", "PHALANX_USER", "root\n", f"cannot write {volume}"),
                                             ("-all", "START_USER", "", "SETUID and SETGID"),
                                             ("-kill", "START_USER", "nobody\n", "capability KILL")):
        done = subprocess.run(["setpriv", f"--bounding-set={dropped}", "sh", "-s", "--", "-un"], timeout=120,
                              input=text("deploy/start.sh"), capture_output=True, text=True,
                              env={"PATH": os.environ["PATH"], "PHALANX_SERVER": "id", "DATA_DIR": str(volume),
                                   variable: "nobody"})
        expect(done.stdout == wanted and cause in done.stderr, dropped, done)


def stay(story, script, **environment):
    """start.sh where a restart would follow any end; returns its process."""
    stand_in = story.directory / "server"
    stand_in.write_text("#!/bin/sh\n" + script)
    stand_in.chmod(0o755)
    process = subprocess.Popen([START], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                               env={"PATH": os.environ["PATH"], "PHALANX_SERVER": str(stand_in),
                                    "PHALANX_USER": "nobody-of-this-name", "START_STAY": "1",
                                    "DATA_DIR": str(story.directory), **environment})
    story.at_end(process.kill)
    return process


@test
def a_final_end_is_waited_out_where_every_end_is_restarted(story):
    told = dict(re.findall(r"SERVER_EXIT_(\w+) = (\d+)", text("src/os/exit_status.h")))
    for name, status in told.items():
        process = stay(story, f"exit {status}\n")
        if name in ("STOPPED", "PASSING", "REMOVED"):
            expect(process.wait(timeout=120) == int(status), name)
            continue
        said = next((line for line in process.stderr if "no restart mends" in line), "")
        expect(f"status {status}," in said, name, said)
        expect(process.poll() is None, name)
        process.terminate()
        expect(process.wait(timeout=120) == -signal.SIGTERM, name)


@test
def a_stop_reaches_the_server_and_its_end_is_waited_for(story):
    process = stay(story, "trap 'sleep 0.3; echo stopped in order; exit 0' TERM\necho runs\n"
                          "while :; do sleep 0.05; done\n")
    expect(process.stdout.readline() == "runs\n")
    process.terminate()
    expect(process.wait(timeout=120) == 0)
    expect(process.stdout.read() == "stopped in order\n")


# ---- Others

@test
def the_unit_runs_the_server_as_nobody_else(story):
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.optionxform = str
    unit.read_string(text("deploy/phalanx.service"))
    service = unit["Service"]
    expect(service["ExecStart"] == "/usr/local/bin/phalanx-server $START_FLAGS")
    expect((service["KillSignal"], service["TimeoutStopSec"]) == ("SIGTERM", "30"))
    expect(service["DynamicUser"] == "yes")
    expect(service["Environment"] == "DATA_DIR=/var/lib/" + service["StateDirectory"])


@test
def the_unit_restarts_what_may_pass_and_nothing_else(story):
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.optionxform = str
    unit.read_string(text("deploy/phalanx.service"))
    expect(unit["Unit"]["StartLimitIntervalSec"] == "0", "it never gives up on a passing cause")
    expect(unit["Service"]["Restart"] == "always")
    prevented = set(unit["Service"]["RestartPreventExitStatus"].split())
    told = dict(re.findall(r"SERVER_EXIT_(\w+) = (\d+)", text("src/os/exit_status.h")))
    expect(prevented == set(told.values()) - {told["STOPPED"], told["PASSING"]}, prevented, told)
    documented = re.findall(r"(?m)^\| (\d+) \|", text("docs/troubleshooting.md").partition("\n## Exit statuses")[2])
    expect(sorted(documented) == sorted(told.values()), documented)


@test
def the_compose_file_has_five_nodes_of_one_cluster(story):
    require_module("yaml")
    import yaml

    compose = yaml.safe_load(text("deploy/compose.yaml"))
    services = compose["services"]
    expect(sorted(services) == [f"node-{i}" for i in range(5)], sorted(services))
    volumes = [service["volumes"][0].split(":")[0] for service in services.values()]
    expect(sorted(volumes) == sorted(compose["volumes"]), "each has a volume of its own:", volumes)
    for name, service in services.items():
        environment = service["environment"]
        expect(environment["NODE_ID"] == name)
        checked = subprocess.run([SERVER, "--check-config"], capture_output=True, text=True,
                                 timeout=120, env={"PATH": os.environ["PATH"], **environment})
        expect(checked.returncode == 0, name, checked.stderr)
        peers = dict(peer.split("=") for peer in environment["PEERS"].split(","))
        expect(sorted(peers) == sorted(services) and
               peers[name] == environment["ADVERTISE_ADDR"], peers)


if __name__ == "__main__":
    main()

"""The image under `docker run` and Compose."""

import re
import shlex
import time

import engine
import manual
from engine import run
from image import IMAGE, SYMBOLS, start_runner
from support import expect
from support.story import CLI, ROOT, wait_until

NAME = "phalanx-test-node"
VOLUME = "phalanx-test-data"


def put_and_get(writer, *readers):
    run(CLI, "put", "hello", "world", f"-addr=127.0.0.1:{writer}", "-timeout=120s")
    for port in readers:
        expect(run(CLI, "get", "hello", f"-addr=127.0.0.1:{port}", "-timeout=120s") == "world")


def wait_until_healthy(docker, name):
    def is_healthy():
        state = docker.inspect(name)["State"]
        expect(state["Running"], docker.logs(name))
        return state["Health"]["Status"] == "healthy" or time.sleep(0.5)

    wait_until(is_healthy, 60, f"that {name} is healthy")


def start(docker, flags="", command=""):
    docker("run", "--detach", f"--name={NAME}", "--health-interval=1s", *flags.split(), IMAGE, *command.split())
    wait_until_healthy(docker, NAME)


def stop(docker):
    """Returns the log."""
    docker("stop", "--time=60", NAME)
    log = docker.logs(NAME)
    expect(docker.inspect(NAME)["State"]["ExitCode"] == 0, log)
    docker.expect_no_crash(NAME)
    docker("rm", "--volumes", NAME)
    return log


def run_as_documented(docker):
    line = manual.commands("Docker", phalanx_data=VOLUME)[1]
    for is_restart in (False, True):
        docker("run", "--detach", f"--name={NAME}", *shlex.split(line)[2:-1], IMAGE)
        if is_restart:
            expect(run(CLI, "get", "hello", "-timeout=120s") == "world")
        put_and_get(9000, 9000)
        wait_until_healthy(docker, NAME)
        expect(docker("exec", NAME, "stat", "-c", "%U", "/data") == "phalanx\n")
        stop(docker)


def run_commands(docker):
    for command, wanted in (("phalanx version", "phalanx "), ("phalanx-etcd --version", "phalanx"),
                            ("sh -c id", "uid="), ("--node-id=n7 --check-config", "NODE_ID=n7"),
                            ("phalanx-server --check-config", "TICK_MS")):
        expect(wanted in docker("run", "--rm", IMAGE, *command.split()), command)
    for flags, command in (("", "phalanx-etcd --data-dir /data/etcd"), ("", "etcd --data-dir /data/etcd"),
                           ("--env=ETCD_DATA_DIR=/data/etcd", "")):
        start(docker, flags, command)
        docker("exec", NAME, "phalanx", "put", "key", "value", "-addr=127.0.0.1:2379", "-timeout=60s")
        stop(docker)
    start(docker, "--tmpfs=/var/lib/etcd", "etcd --name a")
    docker("exec", NAME, "phalanx", "put", "key", "value", "-addr=127.0.0.1:2379", "-timeout=60s")
    docker("exec", NAME, "test", "-d", "/var/lib/etcd/a.etcd/log")
    stop(docker)


def run_restricted(docker):
    for flags in ("--cap-drop=ALL", "--user=1000", "--pids-limit=100", "--env=DEBUG_ADDR=off",
                  "--user=phalanx --cap-drop=ALL --read-only --security-opt=no-new-privileges"):
        start(docker, flags)
        docker("exec", NAME, "phalanx", "put", "key", "value", "-timeout=60s")
        stop(docker)
    for flags, cause in ((f"--cap-drop=ALL --volume={VOLUME}:/data", "Run the container with --user"),
                         (f"--user=1000 --volume={VOLUME}:/data", "Run the container with --user"),
                         ("--cap-drop=ALL --env=START_USER=phalanx", "SETUID and SETGID"),
                         ("--env=TICK_MS=100ms", r"phalanx-server: .*TICK_MS.*100ms")):
        done = docker.attempt("run", "--rm", *flags.split(), IMAGE, timeout=120)
        expect(done.returncode != 0 and re.search(cause, done.stderr), flags, done)


def resolve_stack_trace(story, docker):
    story.plans_crash = True
    start(docker)
    docker("exec", NAME, "sh", "-c", "kill -SEGV $(dirname $(grep -lx phalanx-server /proc/*/comm) | cut -d/ -f3)")
    docker("wait", NAME)
    log = docker.logs(NAME)
    (story.directory / "crash.log").write_text(log)
    (story.directory / "symbols").symlink_to(SYMBOLS)
    build_id = re.search(r"Build ID: (\w+)", run("readelf", "-n", SYMBOLS / "phalanx-server.debug"))[1]
    expect(build_id in log, build_id, log)
    frames = run("sh", "-ec", "\n".join(manual.commands("Stack traces")), cwd=story.directory)
    expect(re.search(r"main at \S*cmd/server/main\.c:\d+", frames), frames, log)
    docker("rm", "--volumes", NAME)


def docker_run(story):
    docker = start_runner(story)
    story.at_end(lambda: docker.attempt("volume", "rm", VOLUME))
    story.at_end(lambda: docker.attempt("rm", "--force", "--volumes", NAME))
    run_as_documented(docker)
    run_commands(docker)
    run_restricted(docker)
    resolve_stack_trace(story, docker)


def compose(story):
    program = engine.compose_program()
    docker = start_runner(story)
    nodes = [f"node-{i}" for i in range(5)]
    override = story.directory / "image.yaml"
    override.write_text("services:\n" + "".join(f"  {node}: {{image: {IMAGE}}}\n" for node in nodes))
    command = [*program, *docker.client[1:], "--project-name=phalanx-test", "-f", ROOT / "deploy/compose.yaml",
               "-f", override]
    story.at_end(lambda: run(*command, "down", "--volumes"))
    run(*command, "up", "--no-build", "--wait")
    put_and_get(*range(9000, 9005))
    for container in run(*command, "ps", "--all", "--quiet").split():
        docker.expect_no_crash(container)
    run(*command, "down")
    run(*command, "up", "--no-build", "--wait")
    expect(run(CLI, "get", "hello", "-addr=127.0.0.1:9004", "-timeout=120s") == "world")

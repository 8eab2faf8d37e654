#!/usr/bin/env python3
"""`make run` and `make cluster` show what README.md shows. scripts/run.sh and scripts/cluster.sh are
all of it that comes after the build."""
import os
import pty
import re
import select
import socket
import subprocess
import time

from support import Skip, expect, main, test
from support.pages import PAGES, Session, blocks, matches

LIMIT_S = 120


def told_of_run():
    (text,) = [text for language, word, text in blocks(PAGES[0]) if (language, word) == ("text", "run")]
    return text


def run_environment(session):
    return {**session.environment, "GRPC_ADDR": session.here("127.0.0.1:9000"),
            "DEBUG_ADDR": session.here("127.0.0.1:8080")}


def run(session, script, environment):
    """Without a terminal."""
    return subprocess.run([script], cwd=session.directory, stdin=subprocess.DEVNULL, env=environment,
                          capture_output=True, text=True, timeout=LIMIT_S, check=False)


@test
def run_without_a_terminal_shows_a_write_and_a_read_and_ends(story):
    session = Session(story)
    for revision in (2, 3):
        done = run(session, "scripts/run.sh", run_environment(session))
        expect(done.returncode == 0, done)
        wanted = told_of_run().replace("revision 2\n", f"revision {revision}\n")
        wanted = wanted[:wanted.index("run: the node keeps")] + "run: stopped\n"
        expect(matches(wanted, session.as_printed(done.stdout)), wanted, "is not", done.stdout)
        expect(" msg=stopped" in done.stderr, done.stderr)


@test
def run_on_a_terminal_goes_on_until_it_is_interrupted(story):
    session = Session(story)
    try:
        ours, theirs = pty.openpty()
    except OSError as none:
        raise Skip(f"no terminal can be had: {none}") from none
    with open(session.directory / "node.log", "wb") as log:  # else its lines come between the others
        process = subprocess.Popen(["setsid", "--ctty", "--wait", "scripts/run.sh"],
                                   cwd=session.directory, env=run_environment(session),
                                   stdin=theirs, stdout=theirs, stderr=log)
    story.at_end(lambda: process.poll() is None and process.kill())
    os.close(theirs)
    shown = read_until(ours, "Ctrl-C stops it")
    expect(matches(told_of_run(), session.as_printed(shown)), shown)
    time.sleep(0.3)
    expect(process.poll() is None, "it goes on")
    os.write(ours, b"\x03")
    read_until(ours, "run: stopped")
    expect(process.wait(timeout=LIMIT_S) == 0, process.returncode)
    os.close(ours)


def read_until(descriptor, mark):
    """With the whole line that the mark is in."""
    output = b""
    end = time.monotonic() + LIMIT_S
    while not re.search(re.escape(mark.encode()) + b".*\n", output):
        expect(time.monotonic() < end, f"no {mark!r} in", output)
        if select.select([descriptor], [], [], 0.1)[0]:
            output += os.read(descriptor, 65536)
    return output.decode().replace("\r\n", "\n")


@test
def run_takes_the_next_ports_when_these_are_taken(story):
    session = Session(story)
    try:
        listener = socket.create_server(("127.0.0.1", 9000))
        story.at_end(listener.close)
    except OSError:
        pass  # somebody else has taken it
    for number in range(3):  # another program may take the port after this one has looked
        done = run(session, "scripts/run.sh", {**session.environment, "DATA_DIR": f"./data-{number}"})
        if "run: the node ended" not in done.stderr:
            break
    expect(done.returncode == 0, done)
    expect("gRPC on 127.0.0.1:90" in done.stdout and "gRPC on 127.0.0.1:9000" not in done.stdout,
           done.stdout)


@test
def run_says_that_the_node_ended(story):
    session = Session(story)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        done = run(session, "scripts/run.sh", {**run_environment(session), "GRPC_ADDR": address})
    expect(done.returncode == 1 and "run: the node ended" in done.stderr,
           "an address that was asked for is not replaced:", done)


@test
def cluster_shows_a_write_and_a_read_through_different_nodes(story):
    session = Session(story)
    grpc, debug = (session.here(f"127.0.0.1:{port}").rpartition(":")[2] for port in (9000, 8080))
    done = run(session, "scripts/cluster.sh",
               {**session.environment, "GRPC_PORT": grpc, "DEBUG_PORT": debug})
    logs = [log.read_text()[-2000:] for log in (session.directory / "data-cluster").glob("*.log")]
    expect(done.returncode == 0, done, *logs)
    put, get = re.findall(r"^\$ \S*phalanx (?:put|get) greeting.* -addr (\S+)$", done.stdout, re.MULTILINE)
    expect(put != get and "\nrevision 2\n" in done.stdout and "\nhello\n" in done.stdout, done.stdout)
    expect(done.stdout.endswith("cluster: stopped\n"), done.stdout)


if __name__ == "__main__":
    main()

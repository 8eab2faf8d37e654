#!/usr/bin/env python3
"""What the record of reads costs, and how long `phalanx access` takes for many users at a distance.

Valgrind counts the server's instructions for single calls over TLS with a login, and in plaintext without one. They are
relative to the server in the folder BENCH_BEFORE, or else to the previous release. Both must be built with the same
options. gRPC's share varies with the timing, so the record's own instructions are counted too."""
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

from support import expect, keyed, main, pipeline, test
from support.crowd import ROOT_LOGIN, add_users
from support.metered_link import MeteredLink
from support.proto import etcd_kv
from support.shell import Shell
from support.story import ROOT, SERVER
from support.team import Team
from support.watch import EtcdWatch

REQUESTS, KEYS, WATCHERS = int(os.getenv("BENCH_REQUESTS", "2000")), 20, 10
USERS, ROUND_TRIP_MS = 1000, 200
GET_RATIOS_MAX = {True: 1.02, False: 1.005}
HOOKS = r"(?m)^\s*([\d,]+) .*:(?:rpc__access_note_answer|rpc__access_note_stream)(?: \[.*)?$"


def get(client):
    for number in range(REQUESTS):
        client.get(f"app/{number % KEYS}")


def put(client):
    for number in range(REQUESTS):
        request = etcd_kv.PutRequest(key=f"app/{number % KEYS}".encode(), value=bytes(256))
        client.call("etcdserverpb.KV/Put", request, etcd_kv.PutResponse)


def watch(client):
    """Each put makes an event for every watcher, and its cost is included."""
    watches = [EtcdWatch(client) for _ in range(WATCHERS)]
    for one in watches:
        one.create("app/", "app0")
        expect(one.next(60).created)
    writer = pipeline.Pipeline(client)
    for number in range(REQUESTS // WATCHERS):
        writer.send(pipeline.put(number, f"app/{number % KEYS}", bytes(256)))
        writer.take(1)
        expect(all(one.next(60).events for one in watches))
    writer.end()
    for one in watches:
        one.end()


WORK = {"a put": put, "a get": get, "a watch event": watch}


def start_counted(story, program, has_login, counts):
    """Returns the server and a client. Callgrind counts nothing yet."""
    wrapper = counts.with_suffix(".sh")
    wrapper.write_text('#!/bin/sh\nexec valgrind -q --tool=callgrind --instr-atstart=no --trace-children=yes '
                       f'--callgrind-out-file="{counts}" "{program}" "$@"\n')
    wrapper.chmod(0o755)
    if not has_login:
        server = story.server(BUSY_POLL="off")  # polling would count as instructions
        server.program = wrapper
        return server.start(seconds=120), server.client()
    team = Team(story, BUSY_POLL="off")
    team.invite("ann", "-write", "app")
    server = team.nodes[0]
    expect(server.terminate() == 0)
    server.program = wrapper
    keyed.wait_until_ready(keyed.launch(server))
    return server, team.connect("ann", server)


def instructions(story, program, has_login):
    """For each kind of work: those of the whole server, and those of the record."""
    counts = story.directory / f"counts-{len(story.servers)}"
    server, client = start_counted(story, program, has_login, counts)

    def control(option):
        subprocess.run(["callgrind_control", option, str(server.process.pid)], check=True, capture_output=True)

    control("--instr=on")
    for number in range(KEYS):  # the first read of a key writes an audit line
        client.get(f"app/{number}")
    found = {}
    for number, (name, work) in enumerate(WORK.items(), 1):
        control("--zero")
        work(client)
        control("--dump")
        dump = Path(f"{counts}.{number}")
        listing = subprocess.check_output(["callgrind_annotate", "--inclusive=yes", "--threshold=100", "--auto=no",
                                           dump], text=True, cwd=story.directory)
        own = max((int(count.replace(",", "")) for count in re.findall(HOOKS, listing)), default=0)
        found[name] = int(re.search(r"(?m)^(?:summary|totals): (\d+)", dump.read_text())[1]) / REQUESTS, own / REQUESTS
    expect(server.terminate(seconds=120) == 0)
    return found


@test
def requests(story):
    folder = os.environ.get("BENCH_BEFORE")
    programs = SERVER, Path(folder, "phalanx-server") if folder else os.environ["PHALANX_PREVIOUS"]
    for has_login in True, False:
        after, before = (instructions(story, program, has_login) for program in programs)
        for name, (total, own) in after.items():
            goal = f" (goal: at most {GET_RATIOS_MAX[has_login]})" * (WORK[name] is get)
            print(f"bench: access: {name} {'with' if has_login else 'without'} a login: {total:.0f} instructions, of "
                  f"which {own:.0f} record it; {total / before[name][0]:.3f} of the {before[name][0]:.0f} before{goal}",
                  flush=True)


@test
def command(story):
    server = story.server().start()
    add_users(server, USERS)
    link = MeteredLink(server.address, round_trip_ms=ROUND_TRIP_MS)
    story.at_end(link.end)
    seconds = []
    for address in server.address, link.address:
        began = time.monotonic()
        status, out, err = Shell(address)("access", *ROOT_LOGIN)
        seconds.append(time.monotonic() - began)
        expect(status == 0 and out.count(b"\n") == USERS + 1, status, err)
    print(f"bench: access: the command with {USERS} users takes {seconds[0]:.1f} s locally, and {seconds[1]:.1f} s at "
          f"a round trip of {ROUND_TRIP_MS} ms, for {link.calls} calls", flush=True)


if __name__ == "__main__":
    if not shutil.which("valgrind"):
        print("bench: access: skipped, because it needs valgrind")
    elif not {"BENCH_BEFORE", "PHALANX_PREVIOUS"} & set(os.environ):
        os.execv(ROOT / "test/upgrade/run.sh", ["run.sh", "--", os.path.abspath(__file__)])
    else:
        main()

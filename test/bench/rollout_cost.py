"""The server's CPU time and requests for one change that reaches 20 and 200 hosts of `phalanx run`."""

import contextlib
import re
import statistics
import subprocess
import tempfile
import time
import urllib.request

from du_growth import cli

SIZES = 20, 200
ROLLOUTS = 3
RATIO_MAX = 1.5  # of the cost for each host; quadratic work would give 10
START_PAUSE_S = 0.1  # all hosts share this machine with the server
IDLE_S = 9  # three renewals of each report


def request_count(server):
    metrics = urllib.request.urlopen(f"http://127.0.0.1:{server.debug_port}/metrics").read().decode()
    return sum(map(float, re.findall(r"^phalanx_grpc_server_handled_total\S* (\S+)$", metrics, re.MULTILINE)))


def cost_of(server, work):
    """Seconds, the server's CPU time in milliseconds, and requests."""
    def now():
        return time.monotonic(), server.cpu_us() / 1000, request_count(server)
    before = now()
    work()
    return [after - earlier for after, earlier in zip(now(), before, strict=True)]


def rollout_cost(programs, hosts):
    """The medians of cost_of(), without what the idle hosts would have cost meanwhile."""
    def roll_out(number):
        cli(programs, server, "put", "staging/NUMBER", str(number), "-timeout", "60s")
        cli(programs, server, "cp", "staging", "prod", "-wait", "5m", "-hosts", str(hosts), "-timeout", "60s")

    # Releases before 3.2 have no -soak, and watch a program for this time.
    usage = subprocess.check_output([programs.bin / "phalanx", "help", "run"], text=True)
    soak = ("-soak", "3s") if "-soak" in usage else ()
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(programs.phalanx(f"rollout-{hosts}"))
        state = stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm"))  # real hosts share no disk
        server.wait_until_open()
        cli(programs, server, "put", "prod/NUMBER", "0", "-timeout", "60s")
        for number in range(hosts):
            flags = "-addr", server.address, "-timeout", "60s", "-dir", state, "-hostname", f"web-{number}"
            host = subprocess.Popen([programs.bin / "phalanx", "run", "prod", *flags, *soak, "--", "sleep", "1d"],
                                    stderr=subprocess.DEVNULL)
            stack.callback(stack.enter_context(host).kill)
            time.sleep(START_PAUSE_S)
        roll_out(0)  # waits for the hosts to start
        idle_s, *idle = cost_of(server, lambda: time.sleep(IDLE_S))
        costs = [cost_of(server, lambda number=number: roll_out(number)) for number in range(1, ROLLOUTS + 1)]
    rows = [(seconds, cpu_ms - idle[0] * seconds / idle_s, requests - idle[1] * seconds / idle_s)
            for seconds, cpu_ms, requests in costs]
    return [statistics.median(column) for column in zip(*rows, strict=True)]


def measure(programs, results):
    per_host = []
    for hosts in SIZES:
        seconds, cpu_ms, requests = rollout_cost(programs, hosts)
        results.add("rollout", hosts=hosts, seconds=seconds, cpu_ms=cpu_ms, requests=requests)
        print(f"bench: rollout: {hosts} hosts take {seconds:.0f} s; each costs the server {requests / hosts:.0f} "
              f"requests and {cpu_ms / hosts:.1f} ms of CPU", flush=True)
        per_host.append((requests / hosts, cpu_ms / hosts))
    requests, cpu = (many / few for few, many in zip(*per_host, strict=True))
    print(f"bench: rollout: among {SIZES[1]}, a host costs {requests:.2f} times the requests and {cpu:.2f} times the "
          f"CPU time that it does among {SIZES[0]} (goal: at most {RATIO_MAX})", flush=True)

"""Compares two clusters of three in paired rounds, and gives each ratio with its confidence interval.

The two runs of a round follow each other, in alternating order, so a drift in the machine's speed
cancels out. Both clusters start with etcd's flags, and get the same client through etcd's API.
BENCH_ROWS is a regular expression that selects rows."""

import contextlib
import dataclasses
import math
import os
import pathlib
import re
import shutil
import signal
import statistics
import subprocess
import sys
import urllib.request

import h2load
from clusters import Cluster, Member
from rivals import follower_of, leader_of, rest
from servers import free_port, is_open
from table import Table, amount

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from support.tls import Authority

SPINNERS_PER_CORE = 2
CONTENDED_ROUNDS_FACTOR = 4  # beside busy processes, one run can be twice as fast as the next
QUIET_SHARE_MAX = 0.15  # of the machine for other processes; this includes the kernel's disk threads
# Student's t for a two-sided 95 % interval, by degrees of freedom. Beyond the last, it errs on the wide side.
T_95 = (math.inf, 12.71, 4.30, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23, 2.20, 2.18, 2.16, 2.14, 2.13)


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    op: str
    inflight: int
    connections: int
    value_bytes: int = 256
    is_contended: bool = False
    is_secure: bool = False
    uses_follower: bool = False
    uses_h2load: bool = False
    rate: int = 0  # requests/s at random moments; 0: as many as possible
    goal: float | None = None  # the least ratio to etcd


# Gets come first, because etcd's are slow right after puts.
ROWS = (
    Row("gets, one client", "get", 1, 1, goal=2.5),
    Row("gets, 16 clients", "get", 16, 16, goal=2.5),
    Row("gets, 256 in flight", "get", 256, 4, goal=2),
    Row("gets from h2load, 256 in flight", "get", 256, 4, uses_h2load=True, goal=2),
    Row("gets at a follower, one client", "get", 1, 1, uses_follower=True, goal=2.3),
    Row("gets at a follower, 16 clients", "get", 16, 16, uses_follower=True, goal=2.8),
    Row("gets at a follower, 256 in flight", "get", 256, 4, uses_follower=True, goal=2.4),
    Row("gets, 500 connections", "get", 500, 500, goal=1.5),
    Row("puts, one client", "put", 1, 1, goal=1.5),
    Row(f"puts, one client beside {SPINNERS_PER_CORE} busy processes per core", "put", 1, 1, is_contended=True,
        goal=1),
    Row("puts, 16 clients", "put", 16, 16, goal=2.5),
    Row("puts, 256 in flight", "put", 256, 4, goal=2.5),
    Row("puts from h2load, 256 in flight", "put", 256, 4, uses_h2load=True, goal=3),
    Row("puts through a follower, 256 in flight", "put", 256, 4, uses_follower=True),
    Row("puts of 100 kB, 16 in flight", "put", 16, 4, value_bytes=100_000),
    Row("gets with mutual TLS and a login, 256 in flight", "get", 256, 4, is_secure=True),
    Row("puts with mutual TLS and a login, 256 in flight", "put", 256, 4, is_secure=True),
)
LIGHT_ROWS = (Row("500 gets/s", "get", 16, 1, rate=500), Row("500 puts/s", "put", 16, 1, rate=500))


# ---- Clusters ------------------------------------------------------------------------------------

def tls_flags(certificate):
    flags = (f"cert-file={certificate.cert}", f"key-file={certificate.key}", f"trusted-ca-file={certificate.ca}",
             "client-cert-auth")
    return [f"--{prefix}{flag}" for prefix in ("", "peer-") for flag in flags]


def cluster_of(programs, kind, command, certificate):
    scheme = "https" if certificate else "http"
    names = [f"node-{number}" for number in (1, 2, 3)]
    peers = {name: f"{scheme}://127.0.0.1:{free_port()}" for name in names}
    metrics = {name: f"http://127.0.0.1:{free_port()}" for name in names}

    def member_of(name):
        port = free_port()
        url, folder = f"{scheme}://127.0.0.1:{port}", programs.folder / f"paired-{port}"
        flags = [f"--name={name}", f"--data-dir={folder}", f"--listen-client-urls={url}",
                 f"--advertise-client-urls={url}", f"--listen-peer-urls={peers[name]}",
                 f"--initial-advertise-peer-urls={peers[name]}", f"--listen-metrics-urls={metrics[name]}",
                 "--initial-cluster=" + ",".join(map("=".join, peers.items())), "--heartbeat-interval=200",
                 f"--quota-backend-bytes={8 << 30}", "--log-level=error", "--bcrypt-cost=4",
                 *(tls_flags(certificate) if certificate else ())]
        return Member(name, port, folder,
                      lambda: programs.running(name, [*command, *flags], port, stderr=subprocess.DEVNULL))

    def is_leader(name):
        with contextlib.suppress(OSError), urllib.request.urlopen(metrics[name] + "/metrics", timeout=5) as page:
            return b"\netcd_server_is_leader 1\n" in page.read()

    return Cluster(kind, list(map(member_of, names)), lambda _: next(filter(is_leader, names), None))


def echo_server(programs):
    """One process that responds at once, in the shape of a cluster."""
    port = free_port()
    member = Member("echo", port, None, lambda: programs.echo(port))
    return Cluster("echo server", [member], lambda _: "echo" if is_open(port) else None)


def enable_auth(programs, cluster, certificate):
    """Returns the options with which phalanx-load logs in as an ordinary user."""
    for words in ("user add root:root", "user grant-role root root", "role add app",
                  "role grant-permission app readwrite ! ~", "user add app:app", "user grant-role app app",
                  "auth enable"):
        subprocess.run([programs.bin / "phalanx", *words.split(), "-addr", leader_of(cluster).address,
                        *certificate.flags()], check=True, stdout=subprocess.DEVNULL)
    return {"tls-cert": certificate.cert, "tls-key": certificate.key, "tls-ca": certificate.ca, "user": "app:app"}


# ---- One run -------------------------------------------------------------------------------------

@contextlib.contextmanager
def busy_processes(count):
    """They also end if this process is killed."""
    command = ["setpriv", "--pdeathsig", "KILL", "sh", "-c", "while :; do :; done"]
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            stack.callback(stack.enter_context(subprocess.Popen(command)).kill)
        yield


def context_switches(cluster):
    count = 0
    for member in cluster.members:
        for status in pathlib.Path(f"/proc/{member.server.process.pid}/task").glob("*/status"):
            with contextlib.suppress(OSError):  # the thread has ended
                count += sum(map(int, re.findall(r"ctxt_switches:\s+(\d+)", status.read_text())))
    return count


def send_load(programs, target, row, options):
    if row.uses_h2load:
        return h2load.load(programs, target, row, options["seconds"])
    return programs.load(target, row.op, row.inflight, connections=row.connections, warmup=0.3,
                         **{"value-bytes": row.value_bytes}, **({"rate": row.rate} if row.rate else {}), **options)


def run_once(programs, cluster, row, options):
    target = (follower_of if row.uses_follower else leader_of)(cluster)
    before = context_switches(cluster)
    with busy_processes(row.is_contended * SPINNERS_PER_CORE * len(os.sched_getaffinity(0))):
        line = send_load(programs, target, row, options)
    line["switches_per_op"] = (context_switches(cluster) - before) / line["calls"]
    if line["errors"]:
        raise RuntimeError(f"{row.name}: requests to {cluster.kind} failed: {line['errors']}")
    if row.op == "put" and row.inflight > 1:
        cluster.wait_for_leader().server.wait_until_idle()  # or its flushes would slow the other cluster
    return line


def system_calls_per_op(programs, cluster, row, options):
    """Counting slows the servers, so it has a run of its own. None without perf or the kernel's tracepoints."""
    command = ["perf", "stat", "-x,", "-e", "raw_syscalls:sys_enter"]
    if not shutil.which("perf") or subprocess.run([*command, "true"], capture_output=True, check=False).returncode:
        return None
    pids = ",".join(str(member.server.process.pid) for member in cluster.members)
    with subprocess.Popen([*command, "-p", pids], stderr=subprocess.PIPE, text=True) as perf:
        try:
            calls = run_once(programs, cluster, row, options)["calls"]
        finally:
            perf.send_signal(signal.SIGINT)
        return int(re.search(r"(?m)^\d+", perf.stderr.read())[0]) / calls


# ---- Statistics ----------------------------------------------------------------------------------

def ratio_with_interval(ratios):
    """The geometric mean, and its 95 % confidence interval."""
    logs = [math.log(ratio) for ratio in ratios]
    mean = statistics.fmean(logs)
    if len(logs) < 2:
        return f"{math.exp(mean):.2f}"
    margin = T_95[min(len(logs), len(T_95)) - 1] * statistics.stdev(logs) / math.sqrt(len(logs))
    return f"{math.exp(mean):.2f} [{math.exp(mean - margin):.2f}-{math.exp(mean + margin):.2f}]"


def measure_row(programs, results, both, row, rounds, options):
    runs = ([], [])
    for number in range(rounds * (CONTENDED_ROUNDS_FACTOR if row.is_contended else 1)):
        for side in (0, 1) if number % 2 == 0 else (1, 0):
            runs[side].append(run_once(programs, both[side], row, options))
            results.add("paired", row=row.name, side=both[side].kind, **runs[side][-1])

    def medians(field, scale=1):
        return " / ".join(amount(scale * statistics.median(run[field] for run in side)) for side in runs)

    ratio = ratio_with_interval(one["ops_per_second"] / other["ops_per_second"]
                                for one, other in zip(*runs, strict=True))
    if not row.is_contended and statistics.median(run["others_share"] for run in runs[0] + runs[1]) > QUIET_SHARE_MAX:
        ratio += ", on a busy machine"
    calls = [system_calls_per_op(programs, cluster, row, options) for cluster in both]
    goal = f" (goal: {row.goal})" if row.goal and [cluster.kind for cluster in both] == ["Phalanx", "etcd"] else ""
    print(f"bench: {row.name}: {ratio}{goal}", flush=True)
    return (row.name, medians("ops_per_second"), ratio, medians("p99_us", 1e-3), medians("server_cpu_us_per_op"),
            medians("switches_per_op"), "not counted" if None in calls else " / ".join(map(amount, calls)))


def compare(programs, results, rounds, seconds, keys, commands, rows=ROWS):
    """`commands` has the two programs by name; None is the echo server. The ratio is the first over the second."""
    selected = [row for row in rows if re.search(os.getenv("BENCH_ROWS", ""), row.name)]
    table = Table(" / ".join(commands), "requests/s", "ratio [95 % interval]", "p99 (ms)", "CPU time (µs)",
                  "context switches", "system calls")
    certificate = Authority(programs.folder, f"ca-{free_port()}").issue("bench", "IP:127.0.0.1")
    for is_secure in (False, True):
        rows = [row for row in selected if row.is_secure == is_secure]
        if not rows:
            continue
        with contextlib.ExitStack() as stack:
            both = [stack.enter_context(cluster_of(programs, kind, command, certificate if is_secure else None)
                                        if command else echo_server(programs))
                    for kind, command in commands.items()]
            for cluster in both:
                options = {"keys": keys, **(enable_auth(programs, cluster, certificate) if is_secure else {})}
                programs.load(leader_of(cluster), "fill", 256, connections=4, **options)
                rest(cluster)
            for row in rows:
                table.add(*measure_row(programs, results, both, row, rounds, options | {"seconds": seconds}))
    return table


def measure(part, programs, results, **options):
    ours = [programs.bin / "phalanx-server", "--etcd"]
    if part == "builds":
        before = [pathlib.Path(os.environ["BENCH_BEFORE"]) / "phalanx-server", "--etcd"]
        compare(programs, results, commands={"after": ours, "before": before}, **options).print()
    elif part == "polling":
        print("bench: goal: at 500 requests/s, polling adds at most 5 % to the CPU time")
        commands = {"polling": ours, "BUSY_POLL=off": ["env", "BUSY_POLL=off", *ours]}
        compare(programs, results, commands=commands, rows=LIGHT_ROWS, **options).print()
    elif part in ("ratios", "echo") and not programs.has_etcd():
        print(f"bench: the part {part} needs etcd in PATH")
    elif part == "ratios":
        compare(programs, results, commands={"Phalanx": ours, "etcd": ["etcd"]}, **options).publish()
    elif part == "echo":
        rows = [row for row in ROWS if row.inflight > 1 and not (row.is_secure or row.uses_follower or row.uses_h2load)]
        compare(programs, results, commands={"echo server": None, "etcd": ["etcd"]}, rows=rows, **options).print()
    elif b"gRPC 1.51" in subprocess.check_output([ours[0], "--version"]):
        print("bench: this gRPC has one I/O path; `make bench-dist` compares the two of the release build")
    else:
        print("bench: goal: gRPC's default I/O code keeps 0.80 of the throughput with 256 in flight")
        commands = {"default I/O code": ["env", "GRPC_EXPERIMENTS=", *ours], "older I/O code": ours}
        compare(programs, results, commands=commands, **options).print()

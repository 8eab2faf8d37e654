"""The application of rollout_test.py. It runs on Debian's Python, which has gunicorn and psycopg2.

    gunicorn -c shop.py shop:application    each request uses the database, and /job-N queues a job
    python3 shop.py                         the worker, which loses the job in hand if it is killed

Each process keeps its connection, as a pool does. FAULT names what happens five seconds after the start."""

import functools
import os
import pathlib
import signal
import threading
import time

import psycopg2

FAULT_S = 5
SLOW_JOB_S = 12  # that the job "slow" still needs after SIGTERM


@functools.cache
def connection():
    connected = psycopg2.connect(os.environ["DATABASE_URL"])
    connected.autocommit = True
    return connected


def query(text, *values):
    with connection().cursor() as cursor:
        cursor.execute(text, values)
        return cursor.fetchone() if cursor.description else None


def kill_unit():
    """As the kernel does for lack of memory, with OOMPolicy=kill or in a container."""
    group = pathlib.Path("/proc/self/cgroup").read_text().partition("0::")[2].strip()
    members = map(int, pathlib.Path(f"/sys/fs/cgroup{group}/cgroup.procs").read_text().split())
    for process in [*sorted(set(members) - {os.getpid()}), os.getpid()]:
        os.kill(process, signal.SIGKILL)


def plan_fault():
    fault = os.environ["FAULT"]
    print("starts with the fault", fault, flush=True)
    if fault != "none":
        threading.Timer(FAULT_S, {"kill": kill_unit, "crash": lambda: os._exit(1)}[fault]).start()


def when_ready(_master):
    plan_fault()


def post_worker_init(_worker):
    """Without the database, gunicorn exits."""
    connection()


def application(request, respond):
    if (job := request["PATH_INFO"][1:]).startswith("job-"):
        query("INSERT INTO jobs VALUES (%s, 'queued') ON CONFLICT DO NOTHING", job)
    (user,) = query("SELECT session_user")
    page = f"{os.uname().nodename} {os.environ['COLOR']} {user}".encode()
    respond("200 OK", [("Content-Length", str(len(page)))])
    return [page]


def work():
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    plan_fault()
    while not stopping.is_set():
        job = query("UPDATE jobs SET state = 'taken' "
                    "WHERE name = (SELECT min(name) FROM jobs WHERE state = 'queued') RETURNING name")
        while job == ("slow",) and not stopping.is_set():
            time.sleep(0.1)
        time.sleep(SLOW_JOB_S if job == ("slow",) else 0.02 if job else 0.2)
        if job:
            query("UPDATE jobs SET state = 'done' WHERE name = %s", *job)


if __name__ == "__main__":
    work()

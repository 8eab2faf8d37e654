"""One phalanx-server and its directory, through any number of starts."""

import contextlib
import ctypes
import functools
import json
import os
import pathlib
import re
import secrets
import signal
import subprocess
import time
import urllib.error
import urllib.request

from support.client import CallFailed, Client, insist
from support.die_with_parent import DIE_WITH_THE_TEST
from support.story import SANITIZERS, SERVER, Skip, expect, observing_since, patient, require, wait_until

PR_SET_CHILD_SUBREAPER = 36
EXIT_REMOVED = 10

# These pages show the report that a node makes once a second.
REPORT_PAGES = ("/metrics", "/debug/status")
STATUS_INTERVAL_S = 0.02  # a report copies the status, which can be this old
STALLED_S = 3  # a node whose status is this old makes no reports

# What detaches itself from a server, such as its tracer, becomes our child.
ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)


@functools.cache
def require_strace():
    """It makes system calls fail, where processes may be traced."""
    require("strace")
    tried = subprocess.run(["strace", "-D", "-f", "-qq", "-o", "/dev/null", "true"],
                           capture_output=True, text=True)
    if tried.returncode != 0:
        raise Skip("processes cannot be traced here: " + tried.stderr.strip())


def with_fault(system_calls, fault):
    """What to launch a server `under`. The fault is in strace's syntax: "error=EIO:when=4"."""
    return ["strace", "-D", "-f", "-qq", "-o", "/dev/null", "-e", f"trace={system_calls}",
            "-e", f"inject={system_calls}:{fault}"]


def group_is_gone(leader):
    """Whether all processes of a group that we started have ended; takes in those that have."""
    try:
        while os.waitpid(-leader, os.WNOHANG) != (0, 0):
            pass
        return False
    except ChildProcessError:
        return True


class Server:
    def __init__(self, story, data_dir, settings):
        self.story = story
        self.data_dir = pathlib.Path(data_dir)
        self.settings = {"NODE_ID": "node-1", "GRPC_ADDR": "127.0.0.1:0",
                         "DEBUG_ADDR": "127.0.0.1:0", **settings}
        self.program = SERVER
        self.process = None
        self.address = None  # where clients call, of the newest start
        self.debug_port = None
        self._log_path = story.directory / f"server-{len(story.servers) + 1}.log"
        self._log_start = 0  # of the newest start
        self._clients = []
        self._report_is_after = 0  # the node has published a report that it made after this time

    # ---- Starting

    def environment(self):
        """Only the settings of this test, and the caller's GRPC_THREADS and GRPC_EXPERIMENTS. A key that the test
        sets to "" is left out, because the server refuses an empty one."""
        kept = {key: os.environ[key] for key in ("PATH", "HOME", "GRPC_THREADS", "GRPC_EXPERIMENTS")
                if key in os.environ}
        return {**kept, **SANITIZERS, "DATA_DIR": str(self.data_dir),
                **{name: str(value) for name, value in self.settings.items()
                   if value != "" or not name.endswith(("_KEY", "_KEY_FILE")) or name.startswith("AWS_")}}

    def launch(self, *arguments, under=()):
        """Runs it without waiting. `under`: a command to put before it, such as strace -D."""
        expect(not self.is_running(), "it runs already")
        if under and "strace" in under[0]:
            require_strace()
        with open(self._log_path, "ab") as log:
            self._log_start = log.tell()
            self.process = self.story.launch(
                f"the server of {self.data_dir}", [*DIE_WITH_THE_TEST, *under, self.program, *arguments],
                env=self.environment(), stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        return self

    def start(self, *arguments, under=(), seconds=20):
        self.launch(*arguments, under=under)
        return self.wait_until_ready(seconds)

    def wait_until_ready(self, seconds=20):
        """Until it answers a linearizable read."""
        wait_until(lambda: self.is_serving() or not self.is_running(), seconds, "that it serves")
        expect(self.is_serving(), "it ended at its start:", self.log())
        insist(lambda: self.client().get("is it ready", timeout=patient(seconds), wait=True))
        return self

    def is_serving(self):
        """Whether it said where it can be reached, which this notes; it may have started again by
        itself."""
        lines = re.findall(r" msg=serving .* address=(\S+) debug_port=(\d+) ", self.log())
        if not lines:
            return False
        self.address, self.debug_port = lines[-1][0], int(lines[-1][1])
        return True

    # ---- Ending

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def exit_status(self, seconds=20):
        """Waits for an exit that the test has provoked; negative: minus the signal that killed it."""
        self.process.planned_exit(patient(seconds))
        return self._wait_until_gone(seconds)

    def plan_removal(self):
        """The test removes this member, which exits if it learns of that."""
        self.process.plan_exit(EXIT_REMOVED)

    def _wait_until_gone(self, seconds=20):
        status = self.process.wait(timeout=patient(seconds))
        wait_until(lambda: group_is_gone(self.process.pid), seconds, "the end of what traces it")
        self._close_clients()
        return status

    def send_signal(self, number):
        self.process.send_signal(number)

    def pause(self):
        """Returns when it stands still: a signal only asks for that."""
        self.send_signal(signal.SIGSTOP)
        wait_until(self._stands_still, 20, "that it stands still")

    def _stands_still(self):
        stats = pathlib.Path(f"/proc/{self.process.pid}/task").glob("*/stat")
        try:
            return all(stat.read_text().rpartition(")")[2].split()[0] in "TtZX" for stat in stats)
        except (FileNotFoundError, ProcessLookupError):
            return False  # a thread has just ended

    def resume(self):
        self.send_signal(signal.SIGCONT)

    def kill(self):
        """kill -9, and wait until it is gone."""
        if self.is_running():
            self.send_signal(signal.SIGKILL)
        return self._wait_until_gone()

    def terminate(self, number=signal.SIGTERM, seconds=20):
        """Asks it to stop; returns the exit status."""
        self.send_signal(number)
        return self._wait_until_gone(seconds)

    def end(self):
        self._close_clients()
        if self.process is None:
            return
        if self.is_running() or not group_is_gone(self.process.pid):  # else it may be another's by now
            self.process.kill()
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)  # with whatever traces it
        self.process.wait()
        wait_until(lambda: group_is_gone(self.process.pid), 20, "the end of what traces it")

    # ---- Talking

    def client(self):
        """A new connection; closed when the server ends."""
        client = Client(self.address)
        self._clients.append(client)
        return client

    def standing_client(self):
        """One connection for many small questions, to where it serves now."""
        those = [client for client in self._clients if client.address == self.address]
        return those[0] if those else self.client()

    def put(self, key, value):
        """A write that happens once, whoever leads meanwhile: it has a name, and is asked for again
        until it is answered."""
        name = (secrets.randbits(63) + 1, 1)
        return insist(lambda: self.standing_client().put(key, value, request_id=name,
                                                         timeout=patient(10)))

    def get(self, key):
        """A linearizable read, whoever leads meanwhile."""
        return insist(lambda: self.standing_client().get(key, timeout=patient(10)))

    def _close_clients(self):
        while self._clients:
            self._clients.pop().close()

    def status(self):
        """At most 20 ms old."""
        return self.client().status()

    def cli_status(self):
        """What `phalanx status -o json` prints."""
        result = self.story.cli("status", "-o", "json", "-addr", self.address)
        expect(result.status == 0, result)
        return json.loads(result.out)

    def http(self, path, timeout=60):
        """GET on the debug port: (status, text). A page reflects all that happened before this call, or
        before the wait_until that polls it."""
        if path in REPORT_PAGES:
            self.wait_for_report()
        return self.http_now(path, timeout)

    def wait_for_report(self):
        if self._report_is_after >= observing_since():
            return
        asked_at = time.monotonic()
        time.sleep(STATUS_INTERVAL_S)
        if before := self._report_time_ms():
            wait_until(lambda: self._report_time_ms() != before, 20, "a new report")
        self._report_is_after = asked_at

    def _report_time_ms(self):
        """By the node's clock. None if the node is stalled or serves no metrics."""
        text = self.http_now("/metrics")[1]
        values = dict(re.findall(r"\nphalanx_(clock|status_age)_seconds (\S+)", text))
        if len(values) < 2 or float(values["status_age"]) > STALLED_S:
            return None
        return round((float(values["clock"]) - float(values["status_age"])) * 1000)

    def http_now(self, path, timeout=60):
        """The same as http(), without waiting for a new report."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.debug_port}{path}",
                                        timeout=timeout) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def events(self):
        """Its timeline so far."""
        told = []
        url = f"http://127.0.0.1:{self.debug_port}/debug/events"
        with urllib.request.urlopen(url, timeout=120) as lines:
            for line in lines:
                if line.startswith(b"event: status"):
                    return told
                if line.startswith(b"data: "):
                    told.append(json.loads(line[6:]))
        return told

    def metric(self, name):
        """Its value on /metrics."""
        lines = self.http("/metrics")[1].splitlines()
        return next(float(line.split()[-1]) for line in lines if line.startswith(name + " "))

    def log(self, everything=False):
        """What it logged since its newest start."""
        if not self._log_path.exists():
            return ""
        data = self._log_path.read_bytes()
        return data[0 if everything else self._log_start:].decode(errors="replace")

    def wait_for_log(self, pattern, seconds=20):
        return wait_until(lambda: re.search(pattern, self.log()), seconds, f"a log line {pattern!r}")

    def wait_for_status(self, condition, seconds=20, what="the status"):
        """Until condition(status) is true; returns that status. One that was published before this call
        may lack what was answered since, and does not count."""
        client = self.client()
        end = time.monotonic() + patient(seconds)
        before = None
        while True:
            try:
                status = client.status()
                before = before or status.uptime_ms
                if status.uptime_ms != before and condition(status):
                    return status
            except CallFailed as failed:
                status = failed
            expect(time.monotonic() < end, f"not within {seconds} s: {what}:", status)
            time.sleep(0.02)

"""Finds crashes, and exits that a test did not plan. Raft hides a dead follower from the test's clients."""

import re
import signal
import subprocess

CRASH_SIGNALS = (signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGFPE, signal.SIGTRAP,
                 signal.SIGSYS)
STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGQUIT, signal.SIGPWR)

FATAL_SIGNAL = re.compile(rb"fatal signal; this process exits.*|CHECK failed: .*|ERROR: \w+Sanitizer.*")
# A server that crashes inside LMDB restarts in the same process, so only its log shows the crash.
RESTART_AFTER_CRASH = re.compile(rb"found a corrupt page; this node restarts.*")
# Members have different data, or their comparison has raised a false alarm.
STATE_MISMATCH = re.compile(rb"state hash mismatch: .*")


def is_crash(status):
    return -status in CRASH_SIGNALS


def crash_in(log, patterns=(FATAL_SIGNAL, RESTART_AFTER_CRASH)):
    """The first report of a crash in the bytes of a log, or None."""
    for pattern in patterns:
        if found := pattern.search(log):
            return found[0].decode(errors="replace")
    return None


class ServerProcess(subprocess.Popen):
    """A process that must run until the test stops it, kills it or waits for its exit status."""

    def __init__(self, command, **options):
        super().__init__(command, **options)
        self._planned_statuses = set()

    def send_signal(self, sig):
        if self.poll() is None:
            if sig == signal.SIGKILL:
                self._planned_statuses.add(-sig)
            elif sig in STOP_SIGNALS:
                self._planned_statuses.update((0, -sig))
        super().send_signal(sig)

    def plan_exit(self, status):
        self._planned_statuses.add(status)

    def planned_exit(self, timeout=None):
        """Waits for an exit that the test has provoked, and returns its status for the test to check."""
        status = self.wait(timeout)
        if not is_crash(status):
            self.plan_exit(status)
        return status

    def has_failed(self):
        return self.poll() is not None and self.returncode not in self._planned_statuses

    def describe_exit(self):
        status = self.returncode
        return f"died of {signal.Signals(-status).name}" if status < 0 else f"exited with status {status}"

"""A server whose heap is compared with its ledger after every allocation (heap_probe.c)."""

import ctypes
import mmap
import os
import pathlib
import re
import subprocess
import time

from support import NotApplicable, expect
from support.preload import preloading
from support.story import IS_INSTRUMENTED, SERVER, wait_until

MIB = 1 << 20


class _Shared(ctypes.Structure):
    _fields_ = [(name, ctypes.c_int64) for name in (
        "new_offset", "new_size", "total_offset", "heap_bytes", "ledger_bytes", "peak_bytes", "uncharged_bytes",
        "sync_delay_ms", "delayed_threads")]


def _symbol(table, name):
    """Its offset and size."""
    found = re.search(rf"^(\w+) (\w+) [Tt] {name}$", table, re.MULTILINE)
    expect(found, "the server has no function", name)
    return int(found[1], 16), int(found[2], 16)


def _read(path):
    """A short file of /proc. The test polls these, and open() would take more CPU time than the load."""
    file = os.open(path, os.O_RDONLY)
    try:
        return os.read(file, 4096).decode()
    finally:
        os.close(file)


class ProbedServer:
    """All results are in MiB, and leave out the heap that the empty server had."""

    def __init__(self, story, **settings):
        table = subprocess.run(["nm", "-S", SERVER], capture_output=True, text=True, check=False).stdout
        if IS_INSTRUMENTED or not table:
            raise NotApplicable("the server has a sanitizer's allocator, or no symbols")
        path = story.directory / f"heap-{len(story.servers)}"
        path.write_bytes(bytes(ctypes.sizeof(_Shared)))
        with path.open("r+b") as file:
            self._shared = _Shared.from_buffer(mmap.mmap(file.fileno(), 0))
        self._shared.new_offset, self._shared.new_size = _symbol(table, "admission_new")
        self._shared.total_offset, _ = _symbol(table, "admission_used_total")
        probe = preloading(story, pathlib.Path(__file__).with_name("heap_probe.c").read_text())
        self.server = story.server(HEAP_PROBE=path, **probe, **settings).launch()
        wait_until(self.server.is_serving, 20, "that it serves")
        self.server.http("/health")
        self._idle_bytes = self._resting_bytes() - self._shared.ledger_bytes

    def _resting_bytes(self):
        """The heap between requests: a request's buffers are freed only after its response is sent."""
        def unchanged():
            before = self._shared.heap_bytes
            time.sleep(0.01)
            return not self.is_working() and self._shared.heap_bytes == before and before
        return wait_until(unchanged, 20, "that the node is idle")

    def agrees_with_metrics(self):
        """While a client is connected."""
        return 0 < self.charged() * MIB == self._shared.ledger_bytes

    def delay_syncs(self, milliseconds):
        self._shared.sync_delay_ms = milliseconds

    def reset(self):
        self._shared.peak_bytes = self._shared.uncharged_bytes = 0

    def peak(self):
        return (self._shared.peak_bytes - self._idle_bytes) / MIB

    def uncharged(self):
        """The most by which the heap has exceeded the ledger."""
        return (self._shared.uncharged_bytes - self._idle_bytes) / MIB

    def ledger(self):
        """As of the last allocation. The metrics lag by up to a second."""
        return self._shared.ledger_bytes / MIB

    def heap(self):
        """As soon as the node is idle."""
        return (self._resting_bytes() - self._idle_bytes) / MIB

    def charged(self, but=None, only=None):
        """At present, by the metrics: without the class `but`, or of the class `only`."""
        text = self.server.http("/metrics")[1]
        used = re.findall(r'^phalanx_admission_used_bytes{class="(\w+)"} (\S+)$', text, re.MULTILINE)
        return sum(float(value) for name, value in used if name != but and only in (None, name)) / MIB

    def cpu_s(self):
        fields = _read(f"/proc/{self.server.process.pid}/stat").rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def is_working(self, threads=""):
        """Whether a thread whose name begins so runs, or waits for a CPU or the disk."""
        if not threads and self._shared.delayed_threads:
            return self.server.is_running()
        tasks = f"/proc/{self.server.process.pid}/task"
        working = re.compile(rf"\d+ \({threads}.*\) [RD] ")
        try:
            return any(working.match(_read(f"{tasks}/{task}/stat")) for task in os.listdir(tasks))
        except OSError:
            return self.server.is_running()  # a thread has just ended, or the server

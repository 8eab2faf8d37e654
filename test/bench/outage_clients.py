"""The clients whose service outages.py measures."""

import contextlib
import itertools
import math
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from threading import Event, Thread
from typing import Any

import grpc
from support.client import insist
from support.proto import etcd_kv, etcd_lease
from wan_clusters import LEADER, TIMEOUT_S, Regions


class Repeaters:
    """Until stop(), each action runs again and again on a thread of its own, with a pause before each run."""

    def __init__(self, actions: Iterable[Callable[[], None]], pause_s: float, stagger_s: float = 0) -> None:
        def repeat(action: Callable[[], None], delay_s: float) -> None:
            self._done.wait(delay_s)
            while not self._done.wait(pause_s):
                action()

        self._done = Event()
        self._threads = [Thread(target=repeat, args=(action, number * stagger_s), daemon=True)
                         for number, action in enumerate(actions)]
        for thread in self._threads:
            thread.start()

    def stop(self) -> None:
        self._done.set()
        for thread in self._threads:
            thread.join()


class Probes(Repeaters):
    """Puts at each city's own node, under the read rule's prefix. With `waits`, a city has one put at a time."""

    def __init__(self, regions: Regions, cities: list[str], value_bytes: int, pause_s: float, waits: bool) -> None:
        self._value = b"v" * value_bytes
        self._waits = waits
        self.acknowledged: dict[str, list[float]] = {city: [] for city in cities}
        self.failed_at: list[float] = []
        self._puts = {city: regions.clients[city].channel.unary_unary("/etcdserverpb.KV/Put") for city in cities}
        super().__init__((partial(self._put, city) for city in cities), pause_s)

    def _put(self, city: str) -> None:
        def note(call: Any) -> None:
            (self.failed_at if call.exception() else self.acknowledged[city]).append(time.monotonic())

        request = etcd_kv.PutRequest(key=f"config/{city}".encode(), value=self._value)
        call = self._puts[city].future(request.SerializeToString(), timeout=TIMEOUT_S)
        if self._waits:
            note(call)
        else:
            call.add_done_callback(note)

    def all_write(self) -> bool:
        return all(times and time.monotonic() < times[-1] + 1 for times in self.acknowledged.values())

    def longest_gap_s(self, since: float, counts_from: float = 0) -> float:
        """Of the gaps that end after `since`, less their part before `counts_from`. Infinite if a city still
        does not write."""
        if not self.all_write():
            return math.inf
        return max(late - max(early, counts_from) for times in self.acknowledged.values()
                   for early, late in itertools.pairwise(times) if late > since)


class Leases(Repeaters):
    """Ten leases of 5 s, renewed at one city's node after a third of that. Each waits for its response."""

    COUNT = 10
    TTL_S = 5

    def __init__(self, regions: Regions, city: str) -> None:
        self._london = regions.clients[LEADER]
        self._keep_alive = regions.clients[city].channel.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive")
        with ThreadPoolExecutor(self.COUNT) as pool:  # or the first would be old before its first renewal
            self._ids = list(pool.map(lambda _: self._call("Grant", TTL=self.TTL_S).ID, range(self.COUNT)))
        pause_s = self.TTL_S / 3
        super().__init__((partial(self._renew, lease) for lease in self._ids), pause_s, pause_s / self.COUNT)

    def _call(self, name: str, **fields: object) -> Any:
        request = getattr(etcd_lease, f"Lease{name}Request")(**fields)
        return insist(lambda: self._london.call(f"etcdserverpb.Lease/Lease{name}", request,
                                                getattr(etcd_lease, f"Lease{name}Response"), timeout=TIMEOUT_S))

    def _renew(self, lease: int) -> None:
        request = etcd_lease.LeaseKeepAliveRequest(ID=lease).SerializeToString()
        with contextlib.suppress(grpc.RpcError):  # count_ended() tells what came of it
            list(self._keep_alive(iter([request]), timeout=self.TTL_S))

    def count_ended(self) -> int:
        return sum(self._call("TimeToLive", ID=lease).TTL < 0 for lease in self._ids)

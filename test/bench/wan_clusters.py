"""Phalanx or etcd in the five emulated regions, led from London and called through etcd's API."""

import shutil
import time
from collections.abc import Callable
from typing import Any

import grpc
from support.client import CallFailed, Client, insist
from support.mesh import ADDRESSES, Mesh, machine
from support.proto import etcd_cluster, etcd_kv, etcd_maintenance
from support.story import Story, expect, require, wait_until

KEY = "5a" * 32
LEADER = "lhr"
SMALL_BYTES = 256
TIMEOUT_S = 5


def peer_url(region: str) -> str:
    return f"https://[{ADDRESSES[region]}]:2380"


def etcd_settings(story: Story, region: str) -> dict[str, object]:
    """The election timeout is Phalanx's, with etcd's usual ten heartbeats in it."""
    client_url = f"http://[{ADDRESSES[region]}]:9000"
    return {"PHALANX_SERVER": shutil.which("etcd"), "ETCD_NAME": region,
            "ETCD_DATA_DIR": story.directory / "mesh" / region, "ETCD_PEER_AUTO_TLS": "true",
            "ETCD_LISTEN_CLIENT_URLS": client_url, "ETCD_ADVERTISE_CLIENT_URLS": client_url,
            "ETCD_LISTEN_PEER_URLS": peer_url(region), "ETCD_INITIAL_ADVERTISE_PEER_URLS": peer_url(region),
            "ETCD_INITIAL_CLUSTER": ",".join(f"{name}={peer_url(name)}" for name in ADDRESSES),
            "ETCD_HEARTBEAT_INTERVAL": 400, "ETCD_ELECTION_TIMEOUT": 4000}


def seconds_of(call: Callable[[], object]) -> float:
    """A call that fails takes infinitely long."""
    began = time.monotonic()
    try:
        call()
    except CallFailed:
        return float("inf")
    return time.monotonic() - began


class Regions:
    """`tcp` is the emulator's MESH_TCP. With a short log, a new member needs a snapshot. `regional` has
    further settings by region."""

    def __init__(self, story: Story, is_etcd: bool, tcp: str = "cubic", has_short_log: bool = False,
                 regional: dict[str, dict[str, object]] | None = None) -> None:
        self.story = story
        self.is_etcd = is_etcd
        self.key = "" if is_etcd else KEY
        if is_etcd:
            require("etcd")
            short = {"ETCD_SNAPSHOT_COUNT": 20, "ETCD_SNAPSHOT_CATCHUP_ENTRIES": 20}
            settings = {region: etcd_settings(story, region) for region in ADDRESSES}
        else:
            short = {"LOG_KEEP_MB": 16}
            settings = {region: {"CLUSTER_KEY": KEY, "MEMORY_MB": 512} for region in ADDRESSES}
        for region, own in settings.items():
            own.update(short if has_short_log else {}, **(regional or {}).get(region, {}))
        self.mesh = Mesh(story, settings, MESH_TCP=tcp)
        self.tls = () if is_etcd else (self._credentials(), "localhost")
        self.clients = {region: Client(self.mesh[machine(region)].address, *self.tls) for region in ADDRESSES}
        wait_until(self.all_serve, 120, "that all regions serve")
        self.lead_from_london()

    def _credentials(self) -> Any:
        folder = self.story.directory
        done = self.story.cli("cert", "root", "-dir", folder, PHALANX_CLUSTER_KEY=KEY)
        expect(done.status == 0, done)
        return grpc.ssl_channel_credentials(*((folder / name).read_bytes()
                                              for name in ("ca.pem", "root.key", "root.pem")))

    def _call(self, region: str, module: Any, method: str, timeout: float = TIMEOUT_S, **fields: object) -> Any:
        name = method.split("/")[1]
        return self.clients[region].call(f"etcdserverpb.{method}", getattr(module, f"{name}Request")(**fields),
                                         getattr(module, f"{name}Response"), timeout=timeout)

    def cli(self, *words: object) -> Any:
        return self.story.cli(*words, "-addr", self.clients[LEADER].address, "-timeout", "60s",
                              PHALANX_CLUSTER_KEY=self.key)

    def put_s(self, region: str, size: int = SMALL_BYTES, key: str = "") -> float:
        return seconds_of(lambda: self._call(region, etcd_kv, "KV/Put", TIMEOUT_S if size == SMALL_BYTES else 60,
                                             key=(key or f"{region}/{size}").encode(), value=b"v" * size))

    def get_s(self, region: str) -> float:
        return seconds_of(lambda: self._call(region, etcd_kv, "KV/Range", key=f"{region}/{SMALL_BYTES}".encode()))

    def all_serve(self) -> bool:
        return all(self.put_s(region) < TIMEOUT_S for region in ADDRESSES)

    def status(self, region: str) -> Any:
        return insist(lambda: self._call(region, etcd_maintenance, "Maintenance/Status"))

    def term(self) -> int:
        return int(max(self.status(region).raftTerm for region in ADDRESSES))

    def has_applied(self, region: str, index: int) -> bool:
        try:
            return bool(self._call(region, etcd_maintenance, "Maintenance/Status").raftAppliedIndex >= index)
        except CallFailed:
            return False

    def wait_until_in_sync(self) -> None:
        index = self.status(LEADER).raftIndex
        wait_until(lambda: all(self.has_applied(region, index) for region in ADDRESSES), 300, "that all catch up")

    def lead_from_london(self) -> None:
        def leads() -> bool:
            ids = {self.status(region).header.member_id: region for region in ADDRESSES}
            status = self.status(LEADER)
            leader = ids.get(status.leader)
            if leader and leader != LEADER:
                seconds_of(lambda: self._call(leader, etcd_maintenance, "Maintenance/MoveLeader",
                                              targetID=status.header.member_id))
            return leader == LEADER
        wait_until(lambda: leads() and self.all_serve(), 120, "that London leads")

    def remove(self, region: str) -> None:
        """Removes the member and its data. The region's next start is that of a new member."""
        member = self.status(region).header.member_id
        self.mesh.run("wipe", region)
        insist(lambda: self._call(LEADER, etcd_cluster, "Cluster/MemberRemove", 30, ID=member))
        if self.is_etcd:
            insist(lambda: self._call(LEADER, etcd_cluster, "Cluster/MemberAdd", 30, peerURLs=[peer_url(region)]))
            self.mesh.configure(region, ETCD_INITIAL_CLUSTER_STATE="existing")

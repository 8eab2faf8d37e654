"""Members that are started with etcd's flags and managed through etcd's API.

With ETCD_CONTROL set to the path of etcd, the same tests run on etcd."""

import os

import grpc

from support.client import CallFailed, Client
from support.cluster import reserve_port
from support.scene import ask
from support.server import Server
from support.story import ROOT, SERVER, NotApplicable, expect, tick_ms, wait_until

from support import proto

CONTROL = os.environ.get("ETCD_CONTROL")
PROGRAM = CONTROL or str(ROOT / "cmd/phalanx-etcd")

# etcd refuses changes until its members have been connected for five seconds.
TRANSIENT = ("unhealthy cluster", "no leader", "leader changed")


def skip_on_etcd(why):
    if CONTROL:
        raise NotApplicable(why)


class Member(Server):
    def __init__(self, story, name, **flags):
        super().__init__(story, story.directory / f"{name[:63]}-{len(story.servers)}", {})
        story.servers.append(self)
        story.at_end(self.end)
        self.name = name
        self.credentials = None
        self.program = PROGRAM
        self.settings = {"PHALANX_SERVER": os.path.abspath(SERVER)}
        self.client_url, self.peer_url = self.new_url(), self.new_url()
        self.address = self.client_url.removeprefix("http://")
        self.flags = {
            "name": name, "data_dir": self.data_dir,
            "heartbeat_interval": 100, "election_timeout": 10 * tick_ms(100),
            "listen_client_urls": self.client_url, "advertise_client_urls": self.client_url,
            "listen_peer_urls": self.peer_url, "initial_advertise_peer_urls": self.peer_url, **flags}

    def new_url(self):
        return f"http://127.0.0.1:{reserve_port(self.story)}"

    def use_tls(self, client_authority, peer_authority):
        """Mutual TLS on both listeners."""
        for prefix, authority in (("peer_", peer_authority), ("", client_authority)):
            own = authority.issue(prefix + self.name, "IP:127.0.0.1", "DNS:localhost")
            self.flags.update({f"{prefix}cert_file": own.cert, f"{prefix}key_file": own.key,
                               f"{prefix}trusted_ca_file": own.ca, f"{prefix}client_cert_auth": "true"})
        self.credentials = grpc.ssl_channel_credentials(*(path.read_bytes() for path in (own.ca, own.key, own.cert)))
        self.flags = {name: str(value).replace("http://", "https://") for name, value in self.flags.items()}
        self.client_url, self.peer_url = self.flags["listen_client_urls"], self.flags["listen_peer_urls"]
        return self

    def client(self):
        self._clients.append(Client(self.address, self.credentials, "localhost"))
        return self._clients[-1]

    def peer_urls(self):
        return self.flags["initial_advertise_peer_urls"].split(",")

    def run(self, under=(), **flags):
        """Starts it without waiting. The flags stay for later starts; None removes one."""
        self.flags.update(flags)
        return self.launch(*(f"--{name.replace('_', '-')}={value}"
                             for name, value in self.flags.items() if value is not None), under=under)

    def join(self, *members, under=()):
        return self.run(under, initial_cluster=initial_cluster(*members, self), initial_cluster_state="existing")

    def call(self, method, request, response, timeout=30):
        client = Client(self.address, self.credentials, "localhost")
        try:
            return client.call(f"etcdserverpb.{method}", request, response, timeout=timeout)
        finally:
            client.close()

    def member(self, verb, **fields):
        """Calls MemberAdd, MemberList and so on."""
        request = getattr(proto.etcd_cluster, f"Member{verb}Request")(**fields)
        response = getattr(proto.etcd_cluster, f"Member{verb}Response")

        def attempt():
            try:
                return self.call(f"Cluster/Member{verb}", request, response)
            except CallFailed as failed:
                if not failed.detail.endswith(TRANSIENT):
                    raise
                return None
        return wait_until(attempt, 60, f"a response to Member{verb}")

    def refusal(self, verb, **fields):
        """None: the call succeeded."""
        try:
            self.member(verb, **fields)
        except CallFailed as failed:
            return failed.detail.removeprefix("etcdserver: ")
        return None

    def promote(self, member_id):
        wait_until(lambda: self.refusal("Promote", ID=member_id) is None, 60, "the promotion")

    def members(self):
        """The started ones, by name."""
        return {one.name: one for one in self.member("List", linearizable=True).members if one.name}

    def etcd_status(self):
        """Its first successful response."""
        def attempt():
            expect(self.is_running(), self.name, "has ended")
            try:
                return self.call("Maintenance/Status", proto.etcd_maintenance.StatusRequest(),
                                 proto.etcd_maintenance.StatusResponse)
            except CallFailed:
                return None
        return wait_until(attempt, 60, f"the status of {self.name}")

    def wait_for_writes(self):
        self.etcd_status()
        client = self.client()
        wait_until(lambda: ask(client, 'KV/Put key:"probe"').startswith("header"), 60,
                   f"a write through {self.name}")
        return self


def initial_cluster(*members):
    return ",".join(f"{member.name}={url}" for member in members for url in member.peer_urls())


def bootstrap(*members):
    for member in members:
        member.run(initial_cluster=initial_cluster(*members))
    return [member.wait_for_writes() for member in members]


def grow(members, new):
    """Adds a voter, and returns its ID."""
    added = members[0].member("Add", peerURLs=new.peer_urls())
    new.join(*members).wait_for_writes()
    wait_until(lambda: new.name in members[0].members(), 60, f"that {new.name} has started")
    return added.member.ID

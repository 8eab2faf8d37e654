"""Members with etcd's flags whose clients and peers have separate CAs."""

import grpc

from support.client import CallFailed, Client
from support.etcd_member import Member
from support.scene import ask
from support.story import expect, patient, wait_until
from support.tls import Authority

HOST = "IP:127.0.0.1"
EXCHANGE = "/phalanx.v1.RaftService/Exchange"


def https(url):
    return url.replace("http:", "https:")


def address_of(url):
    return url.partition("://")[2]


class Certificates:
    def __init__(self, story):
        self.story = story
        self.client_ca = Authority(story.directory, "clients")
        self.peer_ca = Authority(story.directory, "peers")
        self.server = self.client_ca.issue("server", HOST)
        self.user = self.client_ca.issue("user")
        self.peer = self.peer_ca.issue("peer", HOST)

    def member(self, name, has_peer_tls=True, **flags):
        member = Member(self.story, name)
        client, peer = https(member.client_url), https(member.peer_url)
        member.flags.update(listen_client_urls=client, advertise_client_urls=client,
                            cert_file=self.server.cert, key_file=self.server.key,
                            trusted_ca_file=self.server.ca)
        if has_peer_tls:
            member.flags.update(listen_peer_urls=peer, initial_advertise_peer_urls=peer,
                                peer_cert_file=self.peer.cert, peer_key_file=self.peer.key,
                                peer_trusted_ca_file=self.peer.ca)
        member.flags.update(flags)
        return member

    def connect(self, url, certificate):
        """A client that trusts both CAs, so that only the server can refuse."""
        roots = self.server.ca.read_bytes() + self.peer.ca.read_bytes()
        credentials = grpc.ssl_channel_credentials(roots, certificate.key.read_bytes(),
                                                   certificate.cert.read_bytes())
        client = Client(address_of(url), credentials, "127.0.0.1")
        self.story.at_end(client.close)
        return client

    def wait_for(self, member, step='KV/Put key:"probe"'):
        """The first successful response."""
        client = self.connect(member.client_url, self.user)

        def attempt():
            expect(member.is_running(), member.name, "has ended")
            said = ask(client, step)
            return said if said.startswith("header") else None
        return wait_until(attempt, 60, f"{step} through {member.name}")


def act_as_peer(client, metadata=()):
    """Returns "accepted" if the node opens a link, otherwise the status code."""
    call = client.channel.stream_stream(EXCHANGE)(iter([]), metadata=metadata, timeout=patient(30))
    try:
        list(call)
    except grpc.RpcError as error:
        if not call.initial_metadata():
            return CallFailed(EXCHANGE, error).code.name
    return "accepted"

"""A DNS server that can have outages. It needs root, for port 53 and for mount namespaces.

    dns = NameServer(story)
    dns.names["a.test"] = ["127.0.0.1"]
    server.start(under=resolving_with(story, dns))
    dns.outage = Outage.SILENT   # None ends the outage

Tests without outages use dnsmasq (network.py). A paused dnsmasq would be no outage, because it responds to the
queued queries when it resumes."""

import enum
import ipaddress
import itertools
import os
import sched
import select
import socket
import struct
import threading

from support.story import Skip, require

POLL_S = 0.2
HEADER_BYTES = 12
RECORD_TYPES = {4: 1, 6: 28}  # A and AAAA, by IP version
RESPONSE_FLAGS = 0x8580  # authoritative, with recursion

_numbers = itertools.count(1)


class Outage(enum.Enum):
    """The values are DNS response codes."""
    SILENT = None
    SERVFAIL = 2
    NXDOMAIN = 3
    REFUSED = 5


def _question_of(query):
    """Returns the name, the record type, and the offset at which the question ends."""
    labels, at = [], HEADER_BYTES
    while length := query[at]:
        labels.append(query[at + 1:at + 1 + length].decode())
        at += 1 + length
    return ".".join(labels).lower(), struct.unpack_from("!H", query, at + 1)[0], at + 5


class NameServer:
    """Listens on UDP port 53 of `ip`. The default is a loopback address that no other test uses."""

    def __init__(self, story, ip=None):
        self.ip = ip or f"127.{100 + next(_numbers) % 100}.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 1}"
        self.names = {}  # a list of IP addresses for each name, or an Outage of that name alone
        self.outage = None
        self.delay_s = lambda _name: 0  # before the response; other queries do not wait
        self.queries = []  # the name in each query so far
        self._socket = socket.socket(socket.AF_INET6 if ":" in self.ip else socket.AF_INET, socket.SOCK_DGRAM)
        story.at_end(self._socket.close)
        try:
            self._socket.bind((self.ip, 53))
        except PermissionError as error:
            raise Skip("port 53 is not permitted") from error
        self._is_stopping = False
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()
        story.at_end(self._stop)

    def _stop(self):
        self._is_stopping = True
        self._thread.join()

    def _serve(self):
        responses = sched.scheduler()
        while not self._is_stopping:
            wait_s = responses.run(blocking=False) or POLL_S
            if select.select([self._socket], [], [], min(wait_s, POLL_S))[0]:
                query, sender = self._socket.recvfrom(4096)
                if response := self._respond(query):
                    responses.enter(self.delay_s(_question_of(query)[0]), 0, self._socket.sendto, (response, sender))

    def _respond(self, query):
        name, record_type, end = _question_of(query)
        self.queries.append(name)
        found = self.outage or self.names.get(name, Outage.NXDOMAIN)
        if found is Outage.SILENT:
            return None
        code, ips = (found.value, []) if isinstance(found, Outage) else (0, found)
        records = [struct.pack("!HHHIH", 0xC000 | HEADER_BYTES, record_type, 1, 0, len(ip.packed)) + ip.packed
                   for ip in map(ipaddress.ip_address, ips) if RECORD_TYPES[ip.version] == record_type]
        header = query[:2] + struct.pack("!5H", RESPONSE_FLAGS | code, 1, len(records), 0, 0)
        return header + query[HEADER_BYTES:end] + b"".join(records)


def resolving_with(story, *name_servers, options="", search=()):
    """A command's prefix, which gives it a mount namespace whose resolv.conf lists only these servers. The command
    keeps the process ID. `options` are those of resolv.conf, such as "timeout:1"."""
    require("unshare")
    path = story.directory / f"resolv-{next(_numbers)}.conf"
    lines = [*(f"nameserver {server.ip}" for server in name_servers), f"options ndots:1 {options}"]
    if search:
        lines.append(f"search {' '.join(search)}")
    path.write_text("\n".join(lines) + "\n")
    return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"', str(path)]

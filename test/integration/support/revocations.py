"""Fills the first list of revocations, and tries certificates."""

import contextlib
import time

from support.client import CallFailed, Client
from support.proto import cluster
from support.server import Server
from support.shell import OK
from support.story import wait_until
from support.team import Person, Team


def revoke(client: Client, **fields: object) -> None:
    client.call("phalanx.v1.ClusterService/RevokeCertificate", cluster.RevokeCertificateRequest(**fields),
                cluster.RevokeCertificateResponse, timeout=60)


def fill(client: Client) -> None:
    """Long names take the space of 11,000 usual ones, and short ones take what is left."""
    for name in *(f"{number:0480}" for number in range(1075)), *(str(number) for number in range(60)):
        with contextlib.suppress(CallFailed):  # 3.1 refuses the last ones
            revoke(client, user=name.encode(), issued_until_ms=int(1000 * time.time()))


def guest_of(team: Team, name: str) -> Person:
    return Person(team.story.directory / name, **team.root.json("invite", name, "-read", "a", "-timeout", "60s"))


def wait_until_refused(guest: Person, node: Server) -> None:
    wait_until(lambda: b"revoked" in guest("whoami", "-addr", node.address, "-timeout", "1s")[2], 30,
               "that the certificate is refused")


def is_accepted(guest: Person, node: Server) -> bool:
    return guest("whoami", "-addr", node.address, "-timeout", "60s")[0] == OK

#!/usr/bin/env python3
"""`phalanx cert` gives the holder of an invitation its own certificate as files."""

import datetime
import json
import re

from support import expect, keyed, main, test
from support.client import Client
from support.pages import blocks, matches
from support.proto import kv
from support.shell import ERROR, OK, USAGE
from support.story import ROOT, wait_until
from support.team import Person, Team
from support.tls import Authority

import grpc

VARIABLES = "PHALANX_TLS_CA", "PHALANX_TLS_CERT", "PHALANX_TLS_KEY"


def paths(folder, name="ann"):
    return [folder / file for file in ("ca.pem", f"{name}.pem", f"{name}.key")]


def texts(folder):
    return [path.read_text() for path in paths(folder)]


def invitation(team, *flags):
    return team.root.json("invite", "ann", "-write", "shop/", *flags, "-timeout", "60s")


def texts_of(variables):
    return [variables[name] for name in VARIABLES]


def holder(story, sources, **more):
    """Somebody who has these three files or texts in the environment."""
    return Person(story.directory / "holder", **dict(zip(VARIABLES, map(str, sources), strict=True)), **more)


def issued(story, *flags):
    """The texts of a new certificate for ann, without a server."""
    folder = story.directory / "issued"
    Person(story.directory, PHALANX_CLUSTER_KEY=keyed.OLD).ok("cert", "ann", "-dir", str(folder), *flags)
    return texts(folder)


@test
def a_guest_gets_files_that_a_grpc_library_takes(story):
    team, folder = Team(story), story.directory / "certs"
    ann = team.invite("ann", "-write", "shop/", "-ttl", "1d")
    told = ann.json("cert", "ann", "-dir", str(folder))
    expect([told[field] for field in ("ca", "cert", "key")] == list(map(str, paths(folder))), told)
    ends = {datetime.datetime.fromisoformat(one["expires_at"]) for one in (told, ann.json("whoami"))}
    expect(len(ends) == 1, "the lifetime is that of the invitation", ends)
    expect([path.stat().st_mode & 0o777 for path in paths(folder)] == [0o644, 0o644, 0o600])
    ca, cert, key = (path.read_bytes() for path in paths(folder))
    client = Client(team.nodes[0].address, grpc.ssl_channel_credentials(ca, key, cert), told["server_name"])
    story.at_end(client.close)
    put = client.channel.unary_unary("/phalanx.v1.KVService/Put")
    put(kv.PutRequest(key=b"shop/a").SerializeToString(), timeout=60, metadata=[("phalanx-message-bin", b"why")])
    origin = team.root.json("history", "shop/a", "-origin")["origin"]
    expect((origin["user"], origin["message"]) == ("ann", "why"), origin)


@test
def a_second_run_and_a_renewal_replace_the_files(story):
    team, folder = Team(story), story.directory / "certs"
    first, renewed = invitation(team, "-ttl", "1h"), invitation(team, "-ttl", "1d")
    for variables in first, first, renewed:
        expect(b"not a new one" in Person(story.directory, **variables).ok("cert", "ann", "-dir", str(folder)))
        expect(texts(folder) == texts_of(variables) and len(list(folder.iterdir())) == 3)


@test
def the_manual_gives_the_format_of_an_invitation(story):
    team = Team(story)
    printed = team.root.ok("invite", "ann", "-write", "shop/", "-timeout", "60s").decode()
    [shown] = [text for language, _, text in blocks(ROOT / "docs/reference/api.md") if language == "text"]
    expect(matches(re.sub("ADDR=.*", f"ADDR={team.nodes[0].address}", shown), printed), printed)
    raw = dict(line.split("=", 1) for line in printed.splitlines())
    parsed = {name: value.strip('"').replace("\\n", "\n") for name, value in raw.items()}
    expect(parsed.keys() == invitation(team).keys())
    in_docker = Person(story.directory, **raw)  # --env-file leaves the quotes
    in_docker.ok("cert", "ann", "-dir", str(story.directory))
    expect(texts(story.directory) == texts_of(parsed))


@test
def the_cluster_key_issues_unless_the_flag_names_a_guests_context(story):
    folder, own = story.directory / "certs", issued(story)
    both = holder(story, own, PHALANX_CLUSTER_KEY=keyed.OLD)
    both.ok("context", "save", "work", "-addr", "127.0.0.1:1")
    both.ok("context", "use", "work")
    for name in "ann", "bob":
        expect(b"copy" not in both.ok("cert", name, "-dir", str(folder), "-ttl", "1d"))
    expect(texts(folder)[1] != own[1])
    both.ok("cert", "ann", "-dir", str(folder), "-context", "work")
    expect(texts(folder) == own)
    both.fails(USAGE, "cert", "bob", "-dir", str(folder), "-context", "work", says=["that of ann"])
    both.fails(USAGE, "cert", "ann", "-dir", str(folder), "-context", "typo", says=["no such context"])

    admin = Person(story.directory / "holder", PHALANX_CLUSTER_KEY=keyed.NEW)
    admin.ok("context", "save", "admin", "-addr", "127.0.0.1:1")
    both.ok("cert", "bob", "-dir", str(folder), "-context", "admin")
    expect(b"copy" not in both.ok("cert", "ann", "-dir", str(folder), "-context", "admin") and texts(folder) != own)


@test
def a_guest_gets_no_other_name_and_no_other_lifetime(story):
    folder, own, other = story.directory / "certs", issued(story), issued(story)
    ann = holder(story, own)
    for name in "bob", "Ann", "root":
        ann.fails(USAGE, "cert", name, "-dir", str(folder), says=["that of ann", "PHALANX_CLUSTER_KEY"])
    ann.fails(USAGE, "cert", "ann", "-dir", str(folder), "-ttl", "9999d", says=["-ttl"])
    Person(story.directory).fails(USAGE, "cert", "ann", "-dir", str(folder), says=["PHALANX_CLUSTER_KEY", "invitation"])
    for sources, words in (([own[0], own[1], other[2]], "key"), ([own[0], own[1], ""], "PHALANX_TLS_KEY is not set"),
                           ([own[0], own[1], folder], "PHALANX_TLS_KEY: No such file"),
                           ([own[0], own[1] + own[2], own[2]], "also holds a private key")):
        holder(story, sources).fails(USAGE, "cert", "ann", "-dir", str(folder), says=[words])
    expect(not folder.exists())


@test
def an_expired_invitation_leaves_the_files_alone(story):
    folder, own = story.directory / "certs", issued(story)
    holder(story, own).ok("cert", "ann", "-dir", str(folder))
    expired = holder(story, issued(story, "-ttl", "1s"))
    wait_until(lambda: expired("cert", "ann", "-dir", str(story.directory / "early"))[0] != OK, 60, "the expiry")
    expired.fails(USAGE, "cert", "ann", "-dir", str(folder), says=["has expired", "new invitation"])
    expect(texts(folder) == own)


@test
def a_copy_replaces_neither_its_source_nor_the_files_of_others(story):
    own, folder = Authority(story.directory, "company").issue("ann"), story.directory / "certs"
    ann = holder(story, (own.ca, own.cert, own.key))
    for _ in range(2):
        expect("server_name" not in json.loads(ann.ok("cert", "ann", "-dir", str(folder), "-o", "json")))
        expect(texts(folder) == texts(own.ca.parent))
    ann.fails(USAGE, "cert", "ann", "-dir", str(own.ca.parent), says=["to renew it"])
    holder(story, issued(story)).fails(ERROR, "cert", "ann", "-dir", str(folder), says=["choose another -dir"])
    expect(texts(folder) == texts(own.ca.parent))


if __name__ == "__main__":
    main()

"""The cluster of docs/tls.md, for the examples of docs/clients.md."""

import re

from support.keyed import OLD, Nodes, wait_until_ready
from support.pages import Session, blocks
from support.story import ROOT, expect


def without_first_node(story):
    """The environment of its clients. No node's certificate has the IP address of another."""
    nodes = Nodes(story, 3, CLUSTER_KEY=OLD, TICK_MS=100, ELECTION=30)
    for number, node in enumerate(nodes):
        node.settings["GRPC_ADDR"] = node.settings["GRPC_ADDR"].replace("127.0.0.1", f"127.0.0.{number + 2}")
    nodes.start()
    certs = story.directory / "certs"
    expect(story.cli("cert", "billing", "-dir", certs, PHALANX_CLUSTER_KEY=OLD).status == 0)
    expect(nodes[0].terminate() == 0)
    for node in nodes[1:]:
        wait_until_ready(node)
    return {"PHALANX_ADDR": ",".join(node.address for node in nodes), "PHALANX_TLS_CA": str(certs / "ca.pem"),
            "PHALANX_TLS_CERT": str(certs / "billing.pem"), "PHALANX_TLS_KEY": str(certs / "billing.key")}


def run_examples(story, programs, environment):
    """All blocks of the page but its server. grpcurl gets the flags that the page gives for TLS."""
    page = ROOT / "docs/clients.md"
    cluster = without_first_node(story)
    session = Session(story, programs, {**environment, **cluster}.items())
    (session.directory / "certs").symlink_to(story.directory / "certs")
    flags = re.search(r"`(-cacert [^`]*)`", page.read_text())[1]
    for language, word, text in blocks(page):
        if language == "console" and session.is_at_hand(word):
            last = cluster["PHALANX_ADDR"].split(",")[-1]
            session.run_console(text.replace("-plaintext", flags).replace("127.0.0.1:9000", last))
        elif "." in word:
            (session.directory / word).write_text(text)

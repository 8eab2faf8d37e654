#!/usr/bin/env python3
"""Other projects' clients connect to every node with the files of `phalanx cert`.

Each node and the CLI sign a CA certificate of their own, so the clients' is never the server's."""

import base64
import os
import pathlib
import shutil
import ssl
import subprocess
import urllib.request

import grpc
from support import Skip, expect, main, test
from support.client import Client
from support.keyed import NEW, OLD, Nodes, ask
from support.story import ROOT

HERE = pathlib.Path(__file__).parent
TOOLS = ROOT / "build/tls-clients"
RANGE = f'{{"key": "{base64.b64encode(b"k").decode()}"}}'
VALUE = base64.b64encode(b"value").decode()

NODE = """
const { Etcd3 } = require('etcd3');
const [address, ...paths] = process.argv.slice(1);
const [rootCertificate, certChain, privateKey] = paths.map((path) => require('fs').readFileSync(path));
const credentials = { rootCertificate, certChain, privateKey };
// Node.js refuses an IP address as the name of a TLS server.
const grpcOptions = address.startsWith('localhost') ? {} : { 'grpc.ssl_target_name_override': 'phalanx.internal' };
const client = new Etcd3({ hosts: `https://${address}`, credentials, grpcOptions });
client.get('k').string().then((value) => { console.log(value); client.close(); });
"""


def run(*words, **environment):
    if not shutil.which(words[0]):
        raise Skip(f"{words[0]} is not installed")
    done = subprocess.run(words, env={**os.environ, **environment}, capture_output=True, text=True, timeout=800,
                          check=False)
    expect(done.returncode == 0, done)
    return done.stdout


def each_node(story):
    """Its address and the three files. The nodes are in a rotation, and sign with different keys."""
    nodes = Nodes(story, 2, CLUSTER_KEY=f"{OLD},{NEW}")
    nodes[1].settings["CLUSTER_KEY"] = f"{NEW},{OLD}"
    expect(ask(story, nodes.start()[0], OLD, "put", "k", "value").status == 0)
    expect(story.cli("cert", "ann", "-dir", story.directory, PHALANX_CLUSTER_KEY=f"{NEW},{OLD}").status == 0)
    files = [str(story.directory / name) for name in ("ca.pem", "ann.pem", "ann.key")]
    return [(nodes[0].address, *files), (nodes[1].address.replace("127.0.0.1", "localhost"), *files)]


@test
def etcdctl_and_so_the_go_client(story):
    for address, ca, cert, key in each_node(story):
        got = run("etcdctl", "--endpoints", f"https://{address}", "--cacert", ca,
                  "--cert", cert, "--key", key, "get", "k")
        expect(got == "k\nvalue\n", got)


@test
def grpcurl(story):
    run("go", "install", "github.com/fullstorydev/grpcurl/cmd/grpcurl@v1.9.4", GOBIN=str(TOOLS))
    for address, ca, cert, key in each_node(story):
        expect(VALUE in run(TOOLS / "grpcurl", "-cacert", ca, "-cert", cert, "-key", key, "-d", RANGE, address,
                            "etcdserverpb.KV/Range"))


@test
def curl(story):
    for address, ca, cert, key in each_node(story):
        for version in ("1.2", "1.3"):
            expect(VALUE in run("curl", "-sS", "--noproxy", "*", "--tls-max", version, "--cacert", ca, "--cert", cert,
                                "--key", key, "-d", RANGE, f"https://{address}/v3/kv/range"))


@test
def python(story):
    for address, ca, cert, key in each_node(story):
        client = Client(address, grpc.ssl_channel_credentials(*(pathlib.Path(path).read_bytes()
                                                                for path in (ca, key, cert))), "phalanx.internal")
        story.at_end(client.close)
        expect(client.get("k").value == b"value")
        context = ssl.create_default_context(cafile=ca)
        context.load_cert_chain(cert, key)
        with urllib.request.urlopen(f"https://{address}/v3/kv/range", RANGE.encode(), context=context) as response:
            expect(VALUE.encode() in response.read())


@test
def node(story):
    modules = run(HERE.parent / "tools.sh", "npm").strip()
    for arguments in each_node(story):
        expect(run("node", "-e", NODE, *arguments, NODE_PATH=modules) == "value\n")


@test
def java(story):
    run("mvn", "--quiet", "--file", HERE / "pom.xml", "dependency:copy-dependencies", f"-DoutputDirectory={TOOLS}/jars")
    for arguments in each_node(story):
        expect(run("java", "-cp", f"{TOOLS}/jars/*", HERE / "Get.java", *arguments) == "value\n")


main()

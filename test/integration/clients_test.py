#!/usr/bin/env python3
"""Clients that others wrote: grpcurl by reflection, grpc-js and grpcio by the proto files, and etcd's
client for Node. grpcurl comes from conda-forge and the others from npm, where micromamba and npm are
installed."""
import base64
import json
import os
import re
import shutil
import subprocess

from support import Skip, expect, main, test
from support.cluster import STEADY
from support.go import go_environment
from support.keyed import OLD, launch, wait_until_ready
from support.pages import Session, blocks
from support.server import DIE_WITH_THE_TEST
from support.story import ROOT, require, require_module
from support.team import Team

FETCH_SECONDS = 600
GRPCURL = "1.9.3"
BINARY = bytes(range(256))


# ---- Getting them -------------------------------------------------------------------------------

def fetched(story, name, command, **options):
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=FETCH_SECONDS,
                              check=False, **options)
    except subprocess.TimeoutExpired:
        raise Skip(f"{name} did not arrive within {FETCH_SECONDS} s") from None
    if done.returncode != 0:
        story.say(done.stderr[-1000:])
        raise Skip(f"{name} cannot be fetched")


def grpcurl(story):
    """Its path."""
    if shutil.which("grpcurl"):
        return shutil.which("grpcurl")
    if not shutil.which("micromamba"):
        fetched(story, "grpcurl", ["go", "install", f"github.com/fullstorydev/grpcurl/cmd/grpcurl@v{GRPCURL}"],
                env={**go_environment(), "GOBIN": str(story.directory)})
        return str(story.directory / "grpcurl")
    install = [ROOT / "test/foreign/tools.sh", "conda", f"grpcurl={GRPCURL}"]
    fetched(story, "grpcurl", install)
    return subprocess.check_output(install, text=True).strip() + "/grpcurl"


def from_npm(story):
    """The folder that holds the clients for Node.js, for NODE_PATH."""
    require("node")
    require("npm")
    install = [ROOT / "test/foreign/tools.sh", "npm"]
    fetched(story, "the clients for Node.js", install)
    return subprocess.check_output(install, text=True).strip()


def text64(data):
    return base64.b64encode(data if isinstance(data, bytes) else data.encode()).decode()


# ---- grpcurl ------------------------------------------------------------------------------------

@test
def grpcurl_works_by_reflection(story):
    program = grpcurl(story)
    server = story.server().start()

    def call(method, **request):
        done = subprocess.run([program, "-plaintext", "-emit-defaults", "-max-time", "60", "-d",
                               json.dumps(request), server.address, "phalanx.v1." + method],
                              capture_output=True, text=True, timeout=120, check=False)
        expect(done.returncode == 0, done.stderr)
        return json.loads(done.stdout)

    revision = call("KVService/Put", key=text64("go"), value=text64(BINARY))["revision"]
    got = call("KVService/Get", key=text64("go"))
    expect((got["found"], got["value"], got["modRevision"]) == (True, text64(BINARY), revision), got)
    (item,) = call("KVService/Scan", start=text64("g"), end=text64("h"))["items"]
    expect((item["key"], item["value"]) == (text64("go"), text64(BINARY)), item)
    expect(call("KVService/Scan", start=text64("z"))["revision"] == revision)
    expect(json.loads(story.cli("scan", "-o", "json", "-addr", server.address).out)["revision"] == int(revision))
    expect(call("KVService/Delete", key=text64("go"), prev_revision=int(revision))["deleted"])
    expect(not call("KVService/Get", key=text64("go"))["found"])
    expect(call("ClusterService/Status")["role"] == "ROLE_LEADER")

    def run(*arguments):
        return subprocess.run([program, "-plaintext", "-max-time", "60", *arguments],
                              capture_output=True, text=True, timeout=120, check=False)

    services = run(server.address, "list").stdout.split()
    expect({"phalanx.v1.KVService", "phalanx.v1.ClusterService", "grpc.health.v1.Health"}
           <= set(services), services)
    for service in services:
        described = run(server.address, "describe", service)
        expect(described.returncode == 0 and "rpc " in described.stdout, described)
    described = run(server.address, "describe", ".phalanx.v1.PutRequest").stdout
    expect("optional int64 prev_revision = 4" in described, described)
    health = run(server.address, "grpc.health.v1.Health/Check")
    expect("SERVING" in health.stdout, health)
    files = ["-import-path", str(ROOT / "proto"), "-proto", "phalanx/v1/kv.proto"]
    by_files = run(*files, "-d", json.dumps({"key": text64("x")}), server.address,
                   "phalanx.v1.KVService/Get")
    expect(by_files.returncode == 0, by_files.stderr)
    refused = run("-v", "-d", "{}", server.address, "phalanx.v1.KVService/Put")
    expect("InvalidArgument" in refused.stderr and "key: must not be empty" in refused.stderr,
           refused.stderr)
    expect("phalanx-outcome: not-applied" in refused.stdout + refused.stderr, refused)
    for page in ("api", "tls"):
        Session(story, {"grpcurl": program}).run(ROOT / f"docs/reference/{page}.md")


@test
def grpcurl_works_with_the_tls_flags_of_the_manual(story):
    page = ROOT / "docs/reference/api.md"
    server = launch(story.server(CLUSTER_KEY=OLD))
    wait_until_ready(server)
    session = Session(story, {"grpcurl": grpcurl(story)})
    for words in (("cert", "billing", "-dir", session.directory / "certs"), ("put", "hello", "world", "-addr", server.address)):
        expect(story.cli(*words, PHALANX_CLUSTER_KEY=OLD).status == 0, words)
    flags = re.search(r"`(-cacert [^`]*)`", page.read_text())[1]
    [commands] = [text for _, word, text in blocks(page) if word == "grpcurl"]
    session.run_console(commands.replace("-plaintext", flags).replace("127.0.0.1:9000", server.address))


@test
def grpcurl_works_with_an_invitation_as_the_manual_says(story):
    session = Session(story, {"grpcurl": grpcurl(story)})
    root = Team(story).root
    root.variables["PHALANX_ADDR"] += "," + root.variables["PHALANX_ADDR"].replace("127.0.0.1", "localhost")
    (session.directory / "ann.env").write_bytes(root.ok("invite", "ann", "-write", "shop/", "-timeout", "60s"))
    [commands] = [text for _, word, text in blocks(ROOT / "docs/reference/api.md") if word == "invitation"]
    session.run_console(commands)


# ---- grpc-js ------------------------------------------------------------------------------------

NODE_SCRIPT = """
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');
const assert = require('assert');

const [address, proto] = process.argv.slice(2);
const options = { keepCase: true, includeDirs: [proto], longs: String, defaults: true };
const { KVService } = grpc.loadPackageDefinition(
  loader.loadSync('phalanx/v1/kv.proto', options)).phalanx.v1;
const kv = new KVService(address, grpc.credentials.createInsecure());

const call = (method, request) => new Promise((resolve, reject) => {
  const deadline = new Date(Date.now() + 60000);
  kv[method](request, { deadline }, (error, answer) => error ? reject(error) : resolve(answer));
});

(async () => {
  const bytes = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
  const key = Buffer.from('node\\0key');
  const { revision } = await call('put', { key, value: bytes });
  const got = await call('get', { key });
  assert(got.found && got.value.equals(bytes) && got.mod_revision === revision);
  await Promise.all(Array.from({ length: 500 }, (_, i) =>
    call('put', { key: Buffer.from('many/' + i), value: bytes })));
  const page = await call('scan', { start: Buffer.from('many/'), end: Buffer.from('many0') });
  assert.strictEqual(page.items.length, 500);
  await assert.rejects(call('put', { key, value: bytes, prev_revision: '0' }), (error) =>
    error.code === grpc.status.FAILED_PRECONDITION &&
    error.metadata.get('phalanx-outcome')[0] === 'not-applied');
  await assert.rejects(call('get', {}), { code: grpc.status.INVALID_ARGUMENT });
  const name = { client_id: '18446744073709551615', sequence: '1' };
  const first = await call('put', { key, value: bytes, request_id: name });
  const again = await call('put', { key, value: bytes, request_id: name });
  assert.strictEqual(first.revision, again.revision);
  assert((await call('delete', { key })).deleted);
  assert(!(await call('get', { key })).found);
  kv.close();
  console.log('all is well');
})().catch((error) => { console.error(error); process.exit(1); });
"""


@test
def grpc_js_works_by_the_proto_files(story):
    modules = from_npm(story)
    server = story.server().start()
    script = story.directory / "client.js"
    script.write_text(NODE_SCRIPT)
    done = subprocess.run(["node", str(script), server.address, str(ROOT / "proto")], text=True,
                          env={**os.environ, "NODE_PATH": modules}, capture_output=True,
                          timeout=300, check=False)
    expect(done.returncode == 0 and done.stdout == "all is well\n", done.stderr)


# ---- etcd3 for Node ----------------------------------------------------------------------------

@test
def etcd3_for_node_works_while_nodes_die(story):
    modules = from_npm(story)
    environment = {"NODE_PATH": modules, "PHALANX_ADDR": ""}  # the page must set the address itself
    session = Session(story, {"etcd3": require("node")}, environment)
    shutil.copy(ROOT / "docs/examples/jobs.js", session.directory)
    session.run(ROOT / "docs/use.md")
    cluster = story.cluster(3, **STEADY).start()
    client = subprocess.Popen(
        [*DIE_WITH_THE_TEST, "node", str(ROOT / "test/integration/support/etcd3.js"),
         ",".join(node.address for node in cluster)], env={**os.environ, "NODE_PATH": modules},
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    story.at_end(client.kill)
    expect(client.stdout.readline() == "watching\n", "it ended early")
    for node in cluster:
        node.kill()
        cluster.leader(cluster.others(node))
        node.start()
        cluster.wait_until_all_follow()
    expect(client.communicate("go on\n", timeout=300)[0] == "all is well\n")


# ---- grpcio -------------------------------------------------------------------------------------

@test
def grpcio_works_by_the_proto_files(story):
    require_module("grpc")
    from support.client import Client

    server = story.server().start()
    client = Client(server.address)
    story.at_end(client.close)
    revision = client.put("python", BINARY).revision
    got = client.get("python")
    expect((got.found, got.value, got.mod_revision) == (True, BINARY, revision), got)
    expect([item.key for item in client.scan("p", "q").items] == [b"python"])
    expect(client.delete("python", prev_revision=revision).deleted)
    expect(not client.get("python").found)


if __name__ == "__main__":
    main()

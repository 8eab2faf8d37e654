#!/usr/bin/env python3
"""The clients of docs/examples against large responses, and against a scripted server for the errors and races that
a real cluster produces too rarely."""

import concurrent.futures

import grpc
from support import bulk, expect, main, test
from support.examples import Program, Watcher, Writer, examples
from support.keyed import launch
from support.proto import kv
from support.story import wait_until
from support.team import Team
from support.tls import Authority

CODE = grpc.StatusCode

WORKER_AFTER_A_CALL = """
import multiprocessing, os, sys
from unittest import mock
from client import Client

client = Client([os.environ["PHALANX_ADDR"]])

def work(method):
    client.put(method.encode(), b"1")

if __name__ == "__main__":
    method = sys.argv[1]
    if method == "fork":  # with a real channel, gRPC 1.51 can deadlock in the parent's fork handler
        mock.patch("grpc.insecure_channel").start()
    work("before")
    with multiprocessing.get_context(method).Pool(1) as pool:
        try:
            pool.apply(work, [method])
        except RuntimeError as error:
            print(error)
    work("after")
"""


class ScriptedServer:
    """Each method takes the next step of its script. A step is a response, a (code, message), or for Watch a list of
    these. `requests` has what each method has received."""

    def __init__(self, story, **scripts):
        self.scripts = scripts
        self.requests = {method: [] for method in scripts}
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(4))
        server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(
            "phalanx.v1.KVService", {method: self._handler(method) for method in scripts})])
        self.environment = {"PHALANX_ADDR": f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"}
        server.start()
        story.at_end(lambda: server.stop(None).wait())

    def _handler(self, method):
        def play(step, context):
            return context.abort(*step) if isinstance(step, tuple) else step

        def respond(request, context):
            self.requests[method].append(request)
            return play(self.scripts[method].pop(0), context)

        def stream(request, context):
            return (play(step, context) for step in respond(request, context))

        codec = getattr(kv, method + "Request").FromString, getattr(kv, method + "Response").SerializeToString
        if method == "Watch":
            return grpc.unary_stream_rpc_method_handler(stream, *codec)
        return grpc.unary_unary_rpc_method_handler(respond, *codec)


def item(key, revision):
    return kv.KeyValue(key=b"app/" + key, value=b"v", mod_revision=revision)


def changes(revision, *items):
    return kv.WatchResponse(revision=revision, changes=[kv.Change(item=one) for one in items])


@test
def a_watch_repeats_nothing_after_a_racing_scan_or_a_broken_revision(story):
    for example in examples().values():
        server = ScriptedServer(
            story,
            Scan=[kv.ScanResponse(revision=10, items=[item(b"a", 5)], more=True),
                  kv.ScanResponse(revision=11, items=[item(b"b", 11)])],
            Watch=[[changes(10), changes(11, item(b"b", 11)), changes(11, item(b"c", 12)), (CODE.UNAVAILABLE, "gone")],
                   [changes(11), changes(11, item(b"c", 12)), changes(12, item(b"d", 12)),
                    (CODE.PERMISSION_DENIED, "revoked")]])
        watcher = Watcher(story, example, server.environment)
        printed = watcher.lines_before_failure("revoked")
        expect(printed == ["listing", "5 put app/a v", "11 put app/b v", "12 put app/c v", "12 put app/d v"], watcher,
               printed)
        ranges = [(request.start, request.end) for request in server.requests["Scan"]]
        expect(ranges == [(b"app/", b"app0"), (b"app/a\0", b"app0")], watcher, ranges)
        expect([request.from_revision for request in server.requests["Watch"]] == [11, 12], watcher)


@test
def a_write_is_retried_after_a_lost_leader_but_not_after_a_lost_session(story):
    for example in examples().values():
        server = ScriptedServer(story, Put=[(CODE.ABORTED, "leader lost"), kv.PutResponse(revision=2),
                                            (CODE.ABORTED, "request_id: this client's session was evicted")])
        writer = Writer(story, example, server.environment)
        writer.send("put a 1")
        writer.send("put b 2")
        expect(writer.lines_before_failure("evicted") == ["revision 2"], writer)
        first, retry, second = server.requests["Put"]
        expect(retry == first and second.request_id.client_id == first.request_id.client_id, writer, server.requests)
        expect((first.request_id.sequence, second.request_id.sequence) == (1, 2), writer, server.requests)


@test
def a_watch_takes_a_listing_and_a_delete_of_over_4_mib(story):
    server = story.server().start()
    client = server.client()
    keys = [f"app/{number:0470}" for number in range(10000)]
    for first in range(0, len(keys), 100):
        bulk.call(client, "Txn", success=[{"request_put": {"key": key.encode()}} for key in keys[first:first + 100]])
    watchers = [Watcher(story, example, {"PHALANX_ADDR": server.address}) for example in examples().values()]
    wait_until(lambda: all(watcher.lines() for watcher in watchers), 60, "the listings")
    bulk.call(client, "DeleteRange", key=b"app/", range_end=b"app0")
    for watcher in watchers:
        wait_until(lambda watcher=watcher: len(watcher.lines()) > 2 * len(keys), 60, "the deletes")
        printed = [line.split()[1:] for line in watcher.lines()[1:]]
        expect(printed == [[verb, key] for verb in ("put", "delete") for key in keys], watcher)


@test
def the_commands_in_the_headers_work_without_tls(story):
    server = story.server().start()
    for count, example in enumerate(examples().values(), 1):
        printed = example.run(example.write_command, PHALANX_ADDR=server.address.replace("127.0.0.1", "localhost"))
        expect(printed == f"revision {2 * count}\nrevision {2 * count + 1}\n", example.language, printed)
        expect(server.get("app/visits").value == b"%d" % count and server.get("app/color").value == b"blue")


@test
def the_tls_name_of_another_ca_comes_from_the_environment(story):
    authority = Authority(story.directory, "company")
    server = launch(story.server(**authority.issue("node", "DNS:kv.example.com").settings()))
    client = authority.issue("app")
    environment = {"PHALANX_ADDR": server.address, "PHALANX_TLS_NAME": "kv.example.com", "PHALANX_TLS_CA": client.ca,
                   "PHALANX_TLS_CERT": client.cert, "PHALANX_TLS_KEY": client.key}
    for count, example in enumerate(examples().values(), 1):
        printed = example.run(example.write_command, **environment)
        expect(printed == f"revision {2 * count}\nrevision {2 * count + 1}\n", example.language, printed)


@test
def an_invitation_works_from_a_shell_and_with_its_quotes(story):
    file = story.directory / "app.env"
    file.write_bytes(Team(story).root.ok("invite", "app", "-write", "app/"))
    as_docker_reads_it = dict(line.split("=", 1) for line in file.read_text().splitlines())
    for example in examples().values():
        expect(example.run(f"set -a; . {file}; {example.write_command}").count("revision") == 2, example.language)
        expect(example.run(example.write_command, **as_docker_reads_it).count("revision") == 2, example.language)


@test
def an_unknown_argument_is_an_error(story):
    for example in examples().values():
        for arguments in ("127.0.0.1:1", "watch"):
            command = example.watch_command.replace("watch app/", arguments)
            program = Program(story, example, command, {})
            program.process.stdin.close()
            expect(program.lines_before_failure("PHALANX_ADDR lists the nodes") == [], program)


@test
def after_a_python_call_a_forked_worker_gets_an_error_and_a_spawned_one_writes(story):
    server = story.server().start()
    example = examples()["python"]
    (example.folder / "workers.py").write_text(WORKER_AFTER_A_CALL)
    for method, error_count in ("fork", 1), ("spawn", 0):
        printed = example.run(f"python3 workers.py {method}", PHALANX_ADDR=server.address)
        expect(printed.count("forked after a gRPC call") == error_count, method, printed)
    expect([item.key for item in server.client().scan("", "").items] == [b"after", b"before", b"spawn"])


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Long-running commands outlast a dead connection, a slow link, a failover and a rotation of the cluster key."""
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import grpc

from support import expect, main, test
from support.background import Background
from support.balancer import Balancer
from support.keyed import NEW, OLD, Nodes, ask
from support.mirrors import Site, wait_for_files
from support.shell import Shell
from support.story import wait_until
from support.undo import Operator

JOB = "--", "sh", "-c", "echo running; sleep 1000"


@test
def a_lock_outlasts_dials_that_reach_the_dead_member_again(story):
    server = story.server().start()
    server.put("k", "v")
    balancer = Balancer(story, server.address)
    lock = Background(story, balancer.address, "lock", "job", "-ttl", "30s", *JOB).wait_for("running")
    time.sleep(1)  # between two renewals
    balancer.unplug(hanging_count=7)
    time.sleep(30)
    expect(lock.poll() is None, lock.output())


class StallingProxy(grpc.GenericRpcHandler):
    """An HTTP/2 proxy that passes on only the first response of a watch, and still responds to pings."""

    def __init__(self, story, target):
        self.channel, self.watch_count = grpc.insecure_channel(target), 0
        server = grpc.server(ThreadPoolExecutor(16), [self], options=[("grpc.http2.max_ping_strikes", 0)])
        self.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        story.at_end(lambda: (server.stop(0), self.channel.close()))

    def service(self, details):
        def relay(requests, _):
            for number, response in enumerate(self.channel.stream_stream(details.method)(requests)):
                is_watch = details.method.endswith("/Watch")
                self.watch_count += is_watch and number == 0
                if not is_watch or number == 0:
                    yield response
        return grpc.stream_stream_rpc_method_handler(relay)


@test
def a_waiter_gets_the_lock_although_a_proxy_stalls_its_watch(story):
    server = story.server().start()
    server.put("k", "v")
    proxy = StallingProxy(story, server.address)
    holder = Background(story, server.address, "lock", "job", *JOB).wait_for("running")
    waiter = Background(story, proxy.address, "lock", "job", *JOB)
    wait_until(lambda: proxy.watch_count, 60, "its watch")
    holder.terminate()
    released_at = time.monotonic()
    waiter.wait_for("running")
    expect(time.monotonic() - released_at < 40, "it has waited for the reread of a mirror")


@test
def a_slow_link_is_not_taken_for_a_dead_one(story):
    sh = Shell(story.server().start().address)
    sh.ok("put", "k", "-", "-timeout", "60s", stdin=b"x" * 700_000 + b"end")
    address = Balancer(story, sh.address, pause_s=0.16).address
    for reader in [Background(story, address, *words, "-timeout", "5m")
                   for words in (["export"], ["watch", "k", "-from", 1])]:
        reader.wait_for("xend")


@test
def a_transfer_before_a_watch_keeps_its_slow_connection(story):
    sh, target = (Shell(story.server().start().address) for _ in range(2))
    (story.directory / "site").mkdir()
    (story.directory / "site/k").write_text("x" * 700_000)
    sh.ok("push", str(story.directory / "site"), "c/", "-timeout", "60s")
    push_link, import_link = (Balancer(story, sh.address, pause_s=0.16) for _ in range(2))
    import_link.targets *= 2  # an import asks for the revision on a second connection
    with socket.create_server(("127.0.0.1", 0)) as silent:
        for link in push_link, import_link:  # no further connection reaches the server
            link.targets += 100 * [f"127.0.0.1:{silent.getsockname()[1]}"]
        push = Background(story, push_link.address, "push", "site", "c/", "-wait", "5m", "-timeout", "5m")
        Background(story, target.address, "import", "-source", import_link.address, "-follow", "-timeout", "5m")
        wait_until(lambda: target.ok("scan", "c/", "-keys-only"), 30, "that the import copies the key")
        push.wait_for("no changes")


@test
def the_defaults_outlast_the_longest_failover(story):
    server = story.server().start()
    lock = Background(story, server.address, "lock", "job", *JOB).wait_for("running")
    lease = Shell(server.address).json("lease", "grant", "12s", "-timeout", "60s")["lease"]
    keep_alive = Background(story, server.address, "lease", "keep-alive", lease, "-timeout", "3s").wait_for("renewed")
    time.sleep(1.2)  # shortly before a renewal
    server.process.send_signal(signal.SIGSTOP)
    time.sleep(7)
    server.process.send_signal(signal.SIGCONT)
    wait_until(lambda: keep_alive.output().count("renewed") > 2 or keep_alive.poll(), 30, "two renewals")
    expect(lock.poll() is None and keep_alive.poll() is None, lock.output(), keep_alive.output())


@test
def commands_follow_their_key_file_and_doctor_waits_for_them(story):
    ours, theirs = story.directory / "cli.key", story.directory / "node.key"
    for file in ours, theirs:
        file.touch(0o600)
        file.write_text(OLD)
    (node,) = Nodes(story, 1, CLUSTER_KEY_FILE=theirs).start()
    ask(story, node, OLD, "put", "c/a", "before", "-timeout", "60s")
    lock, watch, mirror = (Background(story, node.address, *words, PHALANX_CLUSTER_KEY_FILE=str(ours)) for words in (
        ("lock", "job", *JOB), ("watch", "c/a", "-from", 1), ("mirror", "c/", "out", "-exec", "cat out/a")))
    for command, text in (lock, "running"), (watch, "before"), (mirror, "before"):
        command.wait_for(text)
    for file, keys, verdict in ((theirs, f"{OLD},{NEW}", "step 2 is not safe"),
                                (ours, f"{OLD},{NEW}", "step 2 is safe"),
                                (theirs, f"{NEW},{OLD}", "step 3 is not safe"),
                                (ours, f"{NEW},{OLD}", "step 3 is safe"),
                                (theirs, NEW, "no problems")):
        file.write_text(keys)
        wait_until(lambda keys=keys, verdict=verdict: verdict in ask(story, node, keys, "doctor").out, 30, verdict)
    ask(story, node, NEW, "put", "c/a", "after", "-timeout", "60s")
    wait_for_files(story.directory / "out", {"a": "after"})
    expect(watch.wait_for("after").output().count("\n") == 2 and lock.poll() is None, watch.output(), lock.output())


@test
def an_atomic_undo_gets_the_time_that_its_size_needs(story):
    sh = Operator(story, story.server().start())
    keys = {f"k/{number}": "x" * 100_000 for number in range(14)}
    sh.fill(keys)
    sh.ok("delete", "-prefix", "k/")
    revision = sh.json("txn", "then", "get any")["revision"]
    address = Balancer(story, sh.address, pause_s=0.08).address  # 7 s for all values
    sh.ok("undo", "k/", "-all-changes", "-revisions", str(revision), "-yes", "-addr", address, "-timeout", "5s")
    expect(sh.keys() == keys and sh.json("txn", "then", "get any")["revision"] == revision + 1)


@test
def a_service_that_stops_during_an_outage_is_unregistered_after_it(story):
    sh = Site(story)
    script = "trap 'echo draining' TERM; echo running; until [ -e end ]; do sleep 0.1; done"
    service = Background(story, sh.address, "register", "web", "a", "-ttl", "1h", "-timeout", "2s", "--",
                         "sh", "-c", script).wait_for("running")
    wait_until(lambda: sh("get", "web")[1] == b"a", 30, "the registration")
    sh.server.kill()
    service.terminate()
    service.wait_for("draining")
    sh.server.start()
    wait_until(lambda: sh.ok("scan", "-timeout", "60s") == b"", 30, "that the key is deleted")
    (story.directory / "end").touch()
    expect(service.wait(60) == 0)


if __name__ == "__main__":
    main()

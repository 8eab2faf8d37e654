#!/usr/bin/env python3
"""A running command stays in its cluster when it fails over, and when it returns to its first address."""
import re
import signal
import time

from support import expect, main, membership, test
from support.background import Background, connections_of, servers_of
from support.balancer import Balancer
from support.cluster import STEADY, reserve_port
from support.etcd_member import Member, bootstrap
from support.keyed import launch, wait_until_ready
from support.mirrors import wait_for_files
from support.shell import Shell
from support.story import wait_until

JOB = "--", "sh", "-c", "echo running; sleep 1000"
RETURN_S = 30  # a command tries its first address within 20 s, and moves at its next renewal
ROOT = "-user", "root:secret"


def start_without_first(story):
    """Returns a shell for the leader, the stopped member, and an address list that begins with that member."""
    cluster = story.cluster(3, BCRYPT_COST=4, **STEADY).start()
    leader = cluster.leader()
    first, sh = cluster.others(leader)[0], Shell(leader.address)
    sh.ok("put", "c/a", "before", "-timeout", "60s")
    first.terminate()
    return sh, first, f"{first.address},{leader.address}"


def start_commands(story, addresses, **environment):
    mirror = Background(story, addresses, "mirror", "c/", "out", **environment)
    service = Background(story, addresses, "register", "web", "a", "-ttl", "15s", *JOB, **environment)
    watch = Background(story, addresses, "watch", "c/a", "-from", "1", **environment)
    wait_for_files(story.directory / "out", {"a": "before"})
    return mirror, service.wait_for("running"), watch.wait_for("before")


@test
def commands_return_with_their_login_and_a_watch_survives_a_compaction(story):
    sh, first, addresses = start_without_first(story)
    for step in ("user add root:secret", "user grant root root", "user add app:secret", "role add app",
                 "role grant app readwrite c/ -prefix", "role grant app readwrite web", "user grant app app",
                 "auth enable"):
        sh.ok(*step.split())
    mirror, service, watch = start_commands(story, addresses, PHALANX_USER="app:secret")
    revisions = [sh.json("put", "other", "x", *ROOT)["revision"] for _ in range(3)]
    sh.ok("compact", str(revisions[-1]), *ROOT)
    first.launch()
    time.sleep(RETURN_S)
    wait_until(lambda: servers_of(mirror) + servers_of(service) == 3 * [first.address], 60, "that both return")
    expect(servers_of(watch) == [sh.address], watch.output())
    sh.ok("put", "c/a", "after", *ROOT)
    watch.wait_for("after")


@test
def commands_ignore_another_cluster_at_their_first_address(story):
    sh, first, addresses = start_without_first(story)
    _, service, watch = start_commands(story, addresses)
    holder = Background(story, addresses, "lock", "job", "-ttl", "15s", *JOB).wait_for("running")
    other = Shell(story.server(GRPC_ADDR=first.address).start().address)
    time.sleep(RETURN_S)
    expect(holder.poll() is None, holder.output())
    expect(sh.ok("get", "web") == b"a" and other.ok("scan", "") == b"", service.output())
    sh.ok("put", "c/a", "after")
    wait_for_files(story.directory / "out", {"a": "after"})
    watch.wait_for("after")


@test
def a_command_returns_to_a_learner_only_if_that_serves_it(story):
    cluster = story.cluster(1, **STEADY).start()
    voter, spare = cluster.leader(), launch(cluster.newcomer("spare", **STEADY))
    membership.add(spare, lambda: voter)
    wait_until_ready(spare)
    spare.terminate()
    returning = Background(story, f"{spare.address},{voter.address}", "register", "web", "a", "-ttl", "15s", *JOB)
    (etcd_voter,), refusing = bootstrap(Member(story, "voter")), Member(story, "learner")
    etcd_voter.member("Add", peerURLs=refusing.peer_urls(), isLearner=True)
    refusing.join(etcd_voter).etcd_status()
    staying = Background(story, f"{refusing.address},{etcd_voter.address}", "mirror", "c/", "out")
    staying.wait_for("has revision")
    returning.wait_for("running")
    (to_voter,) = (each for each in connections_of(staying) if each[1].endswith(etcd_voter.address.split(":")[1]))
    spare.launch()
    time.sleep(RETURN_S)
    wait_until(lambda: servers_of(returning) == 2 * [spare.address], 60, "the return to the spare")
    expect(to_voter in connections_of(staying), "the mirror has left its voter:", staying.output())


@test
def a_failover_continues_with_the_next_address(story):
    cluster = story.cluster(5, **STEADY).start()
    leader = cluster.leader()
    (first, second, *_), sh = cluster.others(leader), Shell(leader.address)
    sh.ok("put", "c/a", "before", "-timeout", "60s")
    first.terminate()
    addresses = f"{first.address},{second.address},{leader.address}"
    _, service, watch = start_commands(story, addresses)
    holder = Background(story, addresses, "lock", "job", "-ttl", "15s", *JOB).wait_for("running")
    other = Shell(story.server(GRPC_ADDR=first.address).start().address)
    wait_until(lambda: first.address in servers_of(holder), 60, "a connection whose cluster is not checked yet")
    second.kill()
    wait_until(lambda: holder.poll() is not None or leader.address in servers_of(holder), 60, "the failover")
    expect(holder.poll() is None, holder.output())
    sh.ok("put", "c/a", "after")
    wait_for_files(story.directory / "out", {"a": "after"})
    watch.wait_for("after")
    expect(sh.ok("get", "web") == b"a" and other.ok("scan", "") == b"", service.output())


def keys_of(server):
    return Shell(server.address).ok("scan", "", "-keys-only").split()


def has_received(server, method):
    return re.search(rf'grpc_server_started_total.*"{method}".* [1-9]', server.http("/metrics")[1])


def start_import(story, server, addresses, *flags):
    (story.directory / "keys").write_text("".join(f"k{number}\t{100_000 * 'v'}\n" for number in range(100)))
    importing = Background(story, addresses, "import", "keys", *flags)
    wait_until(lambda: len(keys_of(server)) > 5, 60, "that some batches are acknowledged")
    return importing


def start_slow_import(story, server, stranger, *flags):
    """Returns the import, and the link that it uses. Its next addresses are the stranger and the server."""
    slow_link = Balancer(story, server.address, pause_s=0.05)
    stranger.pause()  # a new command takes whichever server connects first
    direct_link = Balancer(story, server.address)
    direct_link.hanging_count = 100
    importing = start_import(story, server, f"{slow_link.address},{stranger.address},{direct_link.address}", *flags)
    direct_link.hanging_count = 0
    stranger.resume()
    expect(keys_of(stranger) == [])
    return importing, slow_link


@test
def an_import_fails_over_past_another_cluster(story):
    server, stranger = story.server().start(), story.server().start()
    importing, slow_link = start_slow_import(story, server, stranger)
    slow_link.unplug(hanging_count=100)
    expect(importing.wait(120) == 0, importing.output())
    expect(len(keys_of(server)) == 100 and keys_of(stranger) == [])


@test
def an_import_fails_if_only_another_cluster_is_left(story):
    server, stranger = story.server().start(), story.server().start()
    importing, _ = start_slow_import(story, server, stranger, "-timeout", "15s")
    server.kill()
    expect(importing.wait(120) != 0 and "belongs to another cluster" in importing.output(), importing.output())
    expect(keys_of(stranger) == [])


@test
def an_import_fails_if_a_load_balancer_moves_it_to_another_cluster(story):
    server, stranger = story.server().start(), story.server().start()
    balancer = Balancer(story, server.address, pause_s=0.05)
    importing = start_import(story, server, balancer.address)
    balancer.targets, balancer.pause_s = [stranger.address], 0.01
    server.kill()
    expect(importing.wait(120) == 1 and "the target has changed" in importing.output(), importing.output())


@test
def a_running_import_outlasts_a_restart_of_its_target_but_deletes_nothing_in_another_cluster(story):
    source = Shell(story.server().start().address)
    Background(story, source.address, "register", "web", "a", *JOB)  # the loss of its lease causes a new copy
    wait_until(lambda: keys_of(source), 60, "a key with a lease")
    target = story.server(GRPC_ADDR=f"127.0.0.1:{reserve_port(story)}").start()
    addresses = f"{target.address},unix://{story.directory}/absent"
    importing = Background(story, addresses, "import", "-source", source.address, "-follow").wait_for("revision")
    target.kill()
    target.start()
    source.ok("put", "after", "the restart")
    wait_until(lambda: b"after" in keys_of(target), 60, "that the import continues")
    stranger = story.server().start()
    Shell(stranger.address).ok("put", "unrelated", "v")
    for server in target, stranger:
        server.terminate()
    stranger.settings["GRPC_ADDR"] = target.address
    stranger.start()
    expect(importing.wait(120) == 1 and "the target has changed" in importing.output(), importing.output())
    expect(b"unrelated" in keys_of(stranger))
    expect(not has_received(stranger, "LeaseGrant"))


def lose_a_lease_while_the_source_is_down(story, is_target_replaced):
    """Returns a running import that has noticed the loss, and the server at its target's address."""
    source, target = (story.server(GRPC_ADDR=f"127.0.0.1:{reserve_port(story)}").start() for _ in range(2))
    Background(story, source.address, "register", "web", "a", *JOB)
    wait_until(lambda: keys_of(source), 60, "a key with a lease")
    importing = Background(story, target.address, "import", "-source", source.address, "-follow").wait_for("revision")
    source.kill()
    importing.send_signal(signal.SIGSTOP)
    wait_until(lambda: not keys_of(target), 60, "that the lease expires")
    target.kill()
    target = (story.server(GRPC_ADDR=target.address) if is_target_replaced else target).start()
    importing.send_signal(signal.SIGCONT)
    wait_until(lambda: has_received(target, "LeaseKeepAlive"), 60, "the import's next renewal")
    source.start()
    return importing, target


@test
def a_running_import_grants_a_lost_lease_again(story):
    importing, target = lose_a_lease_while_the_source_is_down(story, is_target_replaced=False)
    wait_until(lambda: keys_of(target) == [b"web"], 60, "that the key is copied again")
    expect(has_received(target, "LeaseGrant") and importing.poll() is None, importing.output())


@test
def a_running_import_grants_no_lost_lease_in_another_cluster(story):
    importing, stranger = lose_a_lease_while_the_source_is_down(story, is_target_replaced=True)
    expect(importing.wait(120) == 1 and "the target has changed" in importing.output(), importing.output())
    expect(not has_received(stranger, "LeaseGrant"))


def register_across_a_replacement(story, other_address):
    old = story.server(GRPC_ADDR=f"127.0.0.1:{reserve_port(story)}").start()
    sh = Shell(old.address)
    Background(story, f"{old.address},{other_address}", "register", "web", "a", *JOB)
    wait_until(lambda: sh.ok("scan", "web"), 60, "the registration")
    old.kill()
    story.server(GRPC_ADDR=old.address).start()
    wait_until(lambda: sh.ok("scan", "web"), 60, "the registration in the new cluster")


@test
def a_failover_accepts_another_cluster_if_the_other_server_is_down(story):
    register_across_a_replacement(story, f"unix://{story.directory}/absent")


@test
def a_failover_accepts_another_cluster_if_the_other_server_hangs(story):
    hanging = story.server().start()
    hanging.pause()
    register_across_a_replacement(story, hanging.address)
    hanging.resume()


if __name__ == "__main__":
    main()

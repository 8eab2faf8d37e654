#!/usr/bin/env python3
"""Every command that keeps running (support/unattended.py) meets every event, with authentication enabled.

An event starts a cluster and the commands, lets something happen, and returns the commands that must still work."""
import os
import re
import shutil
import signal
import time

from support import expect, main, test
from support.background import servers_of
from support.balancer import Balancer
from support.cluster import STEADY, reserve_port
from support.etcd_member import Member, bootstrap
from support.issuer import PAST, Issuer
from support.keyed import launch
from support.story import long_test, wait_until
from support.unattended import RIGHTS, Admin, Unattended

# These have no job and no files to look after, so a refused user ends them.
ENDED_BY_A_REFUSAL = "waiter", "observer", "watch", "keep-alive", "push", "import"


def event(happen, mark=test):
    def run(story):
        happen(story).expect_all_work()
    run.__name__ = f"commands_outlast_{happen.__name__}"
    return mark(run)


def long_event(happen):
    return event(happen, long_test)


def root_of(story, *servers):
    return Admin(story, addresses_of(*servers)).enable_authentication("app")


def addresses_of(*servers):
    return ",".join(server.address for server in servers)


def start_server(story, **settings):
    return story.server(GRPC_ADDR=f"127.0.0.1:{reserve_port(story)}", BCRYPT_COST=4, **settings).start()


def expect_no_gap(commands):
    expect("delete" not in commands.root("history", "web"), commands["register"].output())


# ---- One server cannot serve


@event
def a_restart_after_their_tokens_have_expired(story):
    server = start_server(story, AUTH_TOKEN_S=3)
    commands = Unattended(story, root_of(story, server), server.address)
    time.sleep(5)
    server.terminate()
    server.launch()
    return commands


@event
def a_learner_that_refuses_etcds_api(story):
    (voter,), learner = bootstrap(Member(story, "voter", bcrypt_cost=4)), Member(story, "learner")
    voter.member("Add", peerURLs=learner.peer_urls(), isLearner=True)
    learner.join(voter).etcd_status()
    commands = Unattended(story, root_of(story, voter), addresses_of(learner, voter))
    voter.terminate()
    voter.run()
    return commands


@event
def a_partitioned_member_and_return_when_it_serves(story):
    cluster = story.cluster(3, BCRYPT_COST=4).start()
    nearest = cluster.others(cluster.leader())[0]
    others = cluster.others(nearest)
    commands = Unattended(story, root_of(story, *others), addresses_of(nearest, *others))

    def servers(*names):
        return [address for name in names for address in servers_of(commands[name])]

    def are_settled():
        return servers("mirror", "register") == 4 * [nearest.address]

    wait_until(are_settled, 60, "that they use their first address")
    cluster.isolate(nearest)
    wait_until(lambda: all(set(servers(name)) - {nearest.address} for name in ("watch", "observer", "mirror")), 13,
               "that the watches move before their next read")
    wait_until(lambda: nearest.address not in servers("mirror", "register", "watch"), 30, "that they stay away")
    commands.root("put", "unseen", "by the first address")
    wait_until(lambda: commands.target.has("unseen"), 60, "that the import has moved too")
    cluster.heal()
    wait_until(are_settled, 60, "that they return, and close their other connections")
    expect_no_gap(commands)
    return commands


@long_event
def a_partitioned_leader_behind_a_load_balancer(story):
    cluster = story.cluster(3, BCRYPT_COST=4).start()
    leader = cluster.leader()
    balancer = Balancer(story, leader.address)
    commands = Unattended(story, root_of(story, *cluster.others(leader)), balancer.address)
    balancer.targets = [node.address for node in cluster]
    cluster.isolate(leader)
    time.sleep(30)  # the TTL of the locks
    expect_no_gap(commands)
    return commands


@event
def a_dead_connection_of_a_load_balancer(story):
    server = start_server(story)
    balancer = Balancer(story, server.address)
    commands = Unattended(story, root_of(story, server), balancer.address, lock_ttl="15s")
    balancer.unplug()
    commands.root("put", "unseen", "on the dead connections")
    wait_until(lambda: commands.target.has("unseen"), 45, "a new watch, before gRPC's default ping timeout")
    expect_no_gap(commands)
    return commands


def fail_over_past(story, stranger):
    """The tokens of idle commands have expired by then, so the own cluster refuses them too."""
    cluster = story.cluster(3, BCRYPT_COST=4, AUTH_TOKEN_S=3, **STEADY).start()
    leader = cluster.leader()
    first = cluster.others(leader)[0]
    stranger.pause()  # a new command takes whichever server connects first
    commands = Unattended(story, root_of(story, leader), addresses_of(first, stranger, leader))
    stranger.resume()
    time.sleep(4)
    first.kill()
    wait_until(lambda: all(leader.address in servers_of(each) or each.poll() for each in commands.values()), 60,
               "the failover")
    expect_no_gap(commands)
    return commands


@event
def a_reinstalled_host_at_the_next_address(story):
    return fail_over_past(story, start_server(story))


@event
def a_reinstalled_host_that_lacks_their_user(story):
    stranger = start_server(story)
    Admin(story, stranger.address).enable_authentication()
    return fail_over_past(story, stranger)


# ---- The cluster refuses them


def calls_of(server, method):
    found = re.findall(rf'^grpc_server_started_total\{{.*"{method}".*\}} (\d+)', server.http("/metrics")[1], re.M)
    return sum(map(int, found))


def expect_backoff(count_attempts, caller_count, idle_count):
    """From 12 s after a refusal on, two attempts of a caller are more than 12 s apart. Idle callers, such as the
    renewals of a long TTL, meet the refusal later, and make up to four attempts in their first 12 s."""
    time.sleep(15)
    before = count_attempts()
    time.sleep(12)
    expect(count_attempts() - before <= caller_count + 3 * idle_count, count_attempts() - before)


def expect_logged_once(commands, words):
    """Renewals have a connection of their own, which logs for itself."""
    for name in "register", "mirror":
        lines = [line for line in commands[name].output().splitlines() if "warning" not in line]
        expect(1 <= sum(words in line for line in lines) <= 2 and len(lines) <= 5, lines)


def expect_prompt_recovery(commands):
    commands.root("put", "c/a", "recovered")
    file = commands.story.directory / "out/a"
    wait_until(lambda: file.read_text() == "recovered", 8, "that the mirror uses the new credentials")


@event
def a_changed_password_until_their_context_has_it(story):
    server = start_server(story)
    commands = Unattended(story, root_of(story, server), server.address, lock_ttl="10m")
    commands.root("user", "passwd", "app", stdin=b"changed\n")
    commands.expect_exits(*ENDED_BY_A_REFUSAL)
    expect_backoff(lambda: calls_of(server, "Authenticate"), caller_count=6, idle_count=1)
    expect_logged_once(commands, "authentication failed")
    commands.save_password("changed")
    expect_prompt_recovery(commands)
    return commands


@event
def a_revoked_permission_until_it_is_granted_again(story):
    server = start_server(story)
    commands = Unattended(story, root_of(story, server), server.address, lock_ttl="10m")
    del commands["keep-alive"]  # its lease has no keys, so it needs no permission
    commands.root("role", "revoke", "app", "", "-prefix")
    commands.expect_exits(*(name for name in ENDED_BY_A_REFUSAL if name in commands))
    time.sleep(8)
    expect_logged_once(commands, "PERMISSION_DENIED")
    commands.root("role", "grant", *RIGHTS)
    return commands


@event
def an_expired_certificate_until_it_is_renewed(story):
    issuer = Issuer(story.directory, "ca")
    node, admin, valid = (issuer.issue(name) for name in ("node", "root", "app"))
    files = {"PHALANX_TLS_CA": str(issuer.ca), "PHALANX_TLS_CERT": "app.pem", "PHALANX_TLS_KEY": "app.key"}

    def install(issued):
        for source, name in zip(issued, ("app.pem", "app.key"), strict=True):
            os.replace(shutil.copy(source, story.directory / "new"), story.directory / name)

    def start_with_tls():
        server = launch(story.server(TLS_CERT=node.cert, TLS_KEY=node.key, TLS_CA=issuer.ca, BCRYPT_COST=4))
        return Admin(story, server.address, **{**files, "PHALANX_TLS_CERT": admin.cert, "PHALANX_TLS_KEY": admin.key})

    install(valid)
    root = start_with_tls().enable_authentication("app")
    balancer = Balancer(story, root.address)
    commands = Unattended(story, root, balancer.address, lock_ttl="10m", tls=files, target=start_with_tls())
    for name in "keep-alive", "push":  # they end with their lease or their -wait
        commands.pop(name).kill()
    expires_at = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + 12))  # an expired file would not be loaded
    install(issuer.issue("app", dates=(PAST[0], expires_at)))
    commands["mirror"].wait_for("after the TLS handshake")
    expect_backoff(lambda: len(balancer.sockets) // 2, caller_count=12, idle_count=3)
    expect_logged_once(commands, "after the TLS handshake")
    install(valid)
    expect_prompt_recovery(commands)
    return commands


@test
def an_import_from_a_partitioned_member_does_not_claim_to_be_level(story):
    cluster = story.cluster(3, BCRYPT_COST=4, TICK_MS=100, ELECTION=20).start()
    member = cluster.others(cluster.leader())[0]
    commands = Unattended(story, root_of(story, *cluster.others(member)), member.address)
    cluster.isolate(member)
    commands.root("put", "unseen", "by that member")
    follower = commands["import"]
    follower.send_signal(signal.SIGINT)
    expect(follower.wait(90) == 1 and "level with" not in follower.output(), follower.output())


if __name__ == "__main__":
    os.environ.setdefault("PHALANX_JOBS", "3")  # the events mostly wait
    main()

"""The leader dies, again and again, while clients write and read through all nodes."""

import concurrent.futures
import time

from support import expect, main, test
from support.cluster import STEADY
from support.history import OK, Clients, History
from support.scene import ask
from support.server import with_fault
from support.story import is_soon, wait_until
from support.watch import EtcdWatch


@test
def nothing_acknowledged_is_lost_when_the_leader_is_killed(story):
    cluster = story.cluster(3, STATE_FLUSH_MS=100, LOG_KEEP_ENTRIES=200).start()
    history = History(story)
    clients = Clients(history, cluster).start()
    for number in range(story.rounds(5)):
        clients.wait_for(written=50)
        leader = cluster.leader()
        leader.kill()
        cluster.leader(among=cluster.others(leader))
        clients.wait_for(written=30)
        leader.launch()
        cluster.wait_until_all_follow()
        clients.epoch += 1  # other keys: short histories are judged quickly
    clients.stop()
    story.say(history, clients.failures)
    history.expect_all_well(cluster)


def failover_s(cluster):
    """Kills the leader. Voters that have promised silence wait half an election timeout from the last heartbeat."""
    leader = cluster.leader()
    for node in cluster:
        node.get("key")  # the leader confirms it by a heartbeat round
    began = time.monotonic()
    leader.kill()
    cluster.leader(among=cluster.others(leader))
    return time.monotonic() - began


@test
def a_killed_leader_is_replaced_long_before_the_election_timeout(story):
    taken_s = failover_s(story.cluster(3, TICK_MS=100, ELECTION=300).start())
    expect(is_soon(taken_s, 2), taken_s)


@test
def clients_that_require_a_leader_wait_for_the_successor_of_a_killed_one(story):
    """The killed leader's clients reconnect during the election. After a refusal, Kubernetes lists everything again."""
    cluster = story.cluster(3, TICK_MS=100, ELECTION=300).start()
    leader = cluster.wait_until_all_follow()
    node, paused = cluster.others(leader)
    paused.pause()
    leader.kill()
    node.wait_for_status(lambda status: not status.leader_id, 60, "that the leader is given up")
    client = node.client()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        put = pool.submit(ask, client, 'KV/Put key:"a"', hasleader="true")
        members = pool.submit(ask, client, "Cluster/MemberList linearizable:true")
        watch = EtcdWatch(client, hasleader="true")
        story.at_end(watch.end)
        watch.create("a", start_revision=1)
        began = time.monotonic()
        hasty = ask(client, 'KV/Range key:"a" serializable:true', timeout=1, hasleader="true")
        waited_s = time.monotonic() - began
        paused.resume()
    expect("header" in put.result(), put.result())
    expect("peerURLs" in members.result(), members.result())
    expect(watch.next().created and watch.next().events[0].kv.key == b"a")
    expect(hasty.startswith(("UNAVAILABLE etcdserver: no leader", "DEADLINE_EXCEEDED")), hasty)
    expect(waited_s > 0.7, "it was refused after", waited_s, "s")


@test
def with_a_read_rule_the_voters_wait_for_the_leases_of_a_killed_leader(story):
    cluster = story.cluster(3, TICK_MS=100, ELECTION=80).start()
    leader = cluster.leader()
    expect((done := story.cli("reads", "set", "everywhere", "-addr", leader.address)).status == 0, done)
    for node in cluster.others(leader):
        wait_until(lambda: node.get("key") is not None and node.metric("phalanx_reads_local_total") > 0,  # noqa: B023
                   60, "a read under a lease")
    taken_s = failover_s(cluster)
    expect(taken_s > 2, taken_s)


@test
def a_reset_of_one_followers_connections_deposes_nobody(story):
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.leader()
    term = leader.status().term
    for node in cluster.others(leader) * 2:
        losses = node.log().count('msg="peer lost"')
        cluster.links.cut([leader.name], [node.name])
        wait_until(lambda: node.log().count('msg="peer lost"') > losses, 60, "the reset")  # noqa: B023
        cluster.heal()
        wait_until(lambda: node.log().count('msg="peer found"') >= losses + 3, 60, "a connection")  # noqa: B023
        node.put("key", "value")
    expect(cluster.leader() is leader and leader.status().term == term, leader.log())


@test
def nothing_acknowledged_is_lost_when_all_are_killed_at_once(story):
    cluster = story.cluster(3, STATE_FLUSH_MS=200).start()
    history = History(story)
    for _ in range(story.rounds(3)):
        clients = Clients(history, cluster, timeout=0.5).start()
        clients.wait_for(written=80)
        for node in cluster:
            node.kill()
        clients.stop()
        cluster.start()
    story.say(history)
    expect(history.count(OK) > 200, history)
    history.expect_all_well(cluster)


# The 40th sync of any one thread fails, as a dying disk would make it.
FAILING_DISK = with_fault("fdatasync", "error=EIO:when=40")


@test
def a_sync_that_fails_ends_the_node_and_costs_nothing(story):
    cluster = story.cluster(3).start()
    history = History(story)
    clients = Clients(history, cluster).start()
    node = cluster.leader()
    node.kill()
    node.launch(under=FAILING_DISK)
    clients.wait_for(written=60)
    wait_until(lambda: not node.is_running(), 60, "the node's end")
    expect(node.exit_status() > 0 and "level=error" in node.log(), node.log())
    clients.wait_for(written=30)
    node.launch()
    cluster.wait_until_all_follow()
    clients.stop()
    history.expect_all_well(cluster)


if __name__ == "__main__":
    main()

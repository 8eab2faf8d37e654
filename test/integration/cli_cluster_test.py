#!/usr/bin/env python3
"""The command line and a cluster: who belongs to it, changes of that, and requests that get through
whoever dies."""
import re
import threading

from support import expect, main, test
from support.cluster import STEADY
from support.proto import cluster as cluster_proto
from support.relay import Relay
from support.shell import NOT_FOUND, OK, PRECONDITION, UNAVAILABLE, UNKNOWN, Shell
from support.story import wait_until

# Longer than any election here, on the slowest machine.
PATIENCE = ("-timeout", "60s")


def shell_of(cluster):
    return Shell(",".join(node.address for node in cluster))


def members(sh):
    """By name."""
    return {member["name"]: member for member in sh.json("members", *PATIENCE)["members"]}


def wait_for_members(sh, names):
    """While nobody leads, a node tells what it knows itself."""
    wait_until(lambda: "".join(sorted(members(sh))) == names, 20, f"the members {names}")


def newcomer(cluster, name):
    node = cluster.newcomer(name, **STEADY).launch()
    wait_until(node.is_serving, 20, "that it serves")
    return node


def order(sh, *words):
    """An order that is refused only because the node was not heard yet, given until it is done."""
    def is_done():
        status, _, err = sh(*words, *PATIENCE)
        expect(status == OK or (status in (NOT_FOUND, PRECONDITION) and
                                (b"reachable" in err or b"no connected" in err or b"behind" in err)),
               words, status, err)
        return status == OK
    wait_until(is_done, 60, words)


# ---- Members ------------------------------------------------------------------------------------

@test
def lists_the_members(story):
    cluster = story.cluster(3, NODE_REGION="eu", **STEADY).start()
    sh = shell_of(cluster)
    sh.ok("put", "k", "v", *PATIENCE)

    def with_all_heard():
        listed = sh.json("members", *PATIENCE)
        return listed if all("silent_ms" in member for member in listed["members"]) else None
    listed = wait_until(with_all_heard, 20, "that the leader has heard all")
    expect([member["name"] for member in listed["members"]] == ["a", "b", "c"], listed)
    expect(not listed["is_joint"] and listed["configuration_index"] == 1, listed)
    for member, node in zip(listed["members"], cluster):
        expect(member["identity"] == f"{node.status().identity:016x}", member)
        expect(member["address"] == f"127.0.0.1:{node.front}" and member["is_voter"], member)
        expect({"match_index", "lag"} <= set(member), "through any node:", member)
        expect(member["version"] == node.status().version and member["region"] == "eu", member)
        expect("gossip" not in member, "it does not run:", member)
    expect(sorted(member["role"] for member in listed["members"]) == ["leader", "voter", "voter"])
    lines = sh.ok("members", *PATIENCE).decode().splitlines()
    expect(lines[0].split() == 
           ["NAME", "IDENTITY", "ROLE", "ADDRESS", "GOSSIP", "REGION", "VERSION", "MATCH", "LAG",
            "SILENT"])
    expect([line.split()[:4] for line in lines[1:]]
           == [[member["name"], member["identity"], member["role"], member["address"]]
               for member in members(sh).values()], lines)
    told = [line for line in sh.ok("status").decode().splitlines() if "members" in line]
    expect(told == ["  members   3 voters"] * 3, told)


@test
def tells_what_a_node_waits_for(story):
    cluster = story.cluster(3)
    alone = cluster["a"].launch()
    wait_until(alone.is_serving, 20, "that it serves")
    sh = Shell(alone.address)
    waiting = "waiting for 2 of 3: b, c have not been seen"
    wait_until(lambda: sh.json("status")["waiting_for"] == waiting, 20, waiting)
    text = sh.ok("status").decode()
    expect(text.startswith(f"a at {alone.address}: in no cluster yet\n  {waiting}\n"), text)

    def is_told():  # by each attempt, but the last one may run out of time
        status, _, err = sh("members", "-timeout", "1s")
        expect(status == UNAVAILABLE, status, err)
        return b"belongs to no cluster yet" in err
    wait_until(is_told, 20, "that it has no members")
    cluster["b"].launch()
    cluster["c"].launch()
    cluster.wait_until_all_follow()
    expect(sh.json("status")["waiting_for"] == "", "once it belongs to one, for nothing")


@test
def takes_in_promotes_replaces_and_removes(story):
    cluster = story.cluster(3, **STEADY).start()
    sh = shell_of(cluster)
    sh.fails(NOT_FOUND, "member", "add", "d", *PATIENCE, says=["no connected node"])
    d = newcomer(cluster, "d")
    identity = f"id:{d.status().identity:016x}"
    wait_until(lambda: b"waits to be taken in" in Shell(d.address)("status")[1], 20, "what d says")
    order(sh, "member", "add", "d")
    expect(members(sh)["d"]["role"] == "learner")
    sh.fails(PRECONDITION, "member", "add", identity, *PATIENCE, says=["already a member"])
    sh.fails(PRECONDITION, "transfer-leader", "d", *PATIENCE)
    order(sh, "member", "promote", identity)
    expect(members(sh)["d"]["role"] == "voter")
    sh.fails(PRECONDITION, "member", "promote", "d", *PATIENCE, says=["already a voter"])
    e = newcomer(cluster, "e")
    order(sh, "member", "add", "e")
    staying = Shell(",".join(cluster[name].address for name in "bc"))
    order(staying, "member", "replace", "a", "e")
    expect(cluster["a"].exit_status(60) == 10, "who was replaced stops by itself")
    wait_for_members(sh, "bcde")
    expect(members(sh)["e"]["is_voter"])
    expect(sh.ok("member", "remove", "e", *PATIENCE) == b"e is no longer a member\n")
    expect(e.exit_status(60) == 10, "who was removed stops by itself")
    sh.fails(NOT_FOUND, "member", "remove", "e", *PATIENCE)
    sh.fails(NOT_FOUND, "member", "remove", "id:7", *PATIENCE, says=["not a member"])
    wait_for_members(sh, "bcd")  # a, b and c are asked; a is gone
    sh.ok("put", "after", "all", *PATIENCE)


@test
def takes_in_a_node_that_lost_its_directory_under_its_old_name(story):
    """By hand, before the autopilot does: that waits for two election timeouts."""
    cluster = story.cluster(3, TICK_MS=100, ELECTION=300).start()
    sh = shell_of(cluster)
    lost = cluster.others(cluster.leader())[0]
    before = members(sh)[lost.name]["identity"]
    lost.kill()
    lost.wipe()
    lost.launch()
    order(sh, "member", "add", lost.name)

    def roles():
        return sorted(member["role"] for member in sh.json("members", *PATIENCE)["members"]
                      if member["name"] == lost.name)
    wait_until(lambda: roles() == ["learner", "voter"], 30, "both under one name")
    sh.fails(NOT_FOUND, "member", "remove", lost.name, *PATIENCE, says=["more than one"])
    order(sh, "member", "promote", lost.name)
    now = members(sh)
    expect(len(now) == 3 and now[lost.name]["identity"] != before and now[lost.name]["is_voter"],
           "its former self leaves with that change:", now)


@test
def removes_the_leader(story):
    cluster = story.cluster(3, **STEADY).start()
    sh = shell_of(cluster)
    leader = cluster.leader()
    expect(sh.json("member", "remove", leader.name, *PATIENCE) == {"done": "member remove"})
    expect(leader.exit_status(60) == 10)
    wait_for_members(sh, "abc".replace(leader.name, ""))
    sh.ok("put", "k", "v", *PATIENCE)


@test
def refuses_what_would_break_the_quorum(story):
    cluster = story.cluster(3, **STEADY).start()
    sh = shell_of(cluster)
    leader = cluster.leader()
    dead, living = cluster.others(leader)
    dead.kill()

    def is_refused():
        status, _, err = sh("member", "remove", living.name, *PATIENCE)
        expect(status == PRECONDITION and b"nothing was changed" in err, status, err)
        return b"no quorum" in err
    # Only once the leader has noticed; before, the change would wait for the dead one.
    wait_until(lambda: members(sh)[dead.name].get("silent_ms", 9999) > 2000, 60,
               "that it is missed")
    wait_until(is_refused, 60, "a refusal")
    expect(len(members(sh)) == 3)
    sh.ok("member", "remove", dead.name, *PATIENCE)
    expect(set(members(sh)) == {leader.name, living.name})


@test
def hands_leadership_over(story):
    cluster = story.cluster(3, **STEADY).start()
    sh = shell_of(cluster)
    for _ in range(2):
        heir = cluster.others(cluster.leader())[0]
        expect(sh.ok("transfer-leader", heir.name, *PATIENCE) == f"{heir.name} leads\n".encode())
        expect(cluster.wait_until_all_follow() is heir)
    before = cluster.leader()
    told = sh.ok("transfer-leader", *PATIENCE).decode()
    after = cluster.wait_until_all_follow()
    expect(after is not before and told == f"{after.name} leads\n", told, after.name)
    expect(sh.ok("transfer-leader", after.name, *PATIENCE) == told.encode(), "it leads already")


def without_leader(send, _context):
    """The list of a member that has voted, but has not yet heard from the winner."""
    response = cluster_proto.ListMembersResponse.FromString(send())
    response.ClearField("leader")
    for member in response.members:
        member.is_leader = False
    return response.SerializeToString()


@test
def a_transfer_names_the_leader_that_the_asked_member_learns_of_late(story):
    cluster = story.cluster(3, **STEADY).start()
    first = cluster.wait_until_all_follow()
    relay = Relay(story, first.address, "ListMembers")
    for target in (), (f"id:{first.status().identity:x}",), (first.name,):
        relay.interfere = without_leader
        result = Shell(relay.address).json("transfer-leader", *target, *PATIENCE)
        expect(result.get("leader") == cluster.wait_until_all_follow().name and relay.interfere is None, result)


def placement(sh):
    """As the node that is asked sees it, and who leads by that."""
    told = sh.json("leader", *PATIENCE)
    return told, [member["name"] for member in told["members"] if member["is_leader"]]


def leads(node):
    return lambda: node.is_serving() and node.status().leader_id == node.name


@test
def tells_an_unknown_region_from_one_that_is_not_reported_yet(story):
    cluster = story.cluster(3, NODE_REGION="eu", **STEADY).start()
    *others, absent = cluster
    for node in cluster:
        node.kill()
    for node in others:
        node.launch()
    cluster.wait_until_all_follow(others)

    def refusal():
        done = story.cli("leader", "pin", "lhr", "-addr", others[0].address, *PATIENCE)
        expect(done.status == 3, done)
        return done.err
    wait_until(lambda: f"{absent.name} has not reported a region" in refusal(), 10, "the absent member")
    absent.launch()
    wait_until(lambda: refusal().endswith("name or region lhr\n"), 60, "that all regions are known")


@test
def keeps_the_leader_where_it_is_pinned(story):
    cluster = story.cluster(3, NODE_REGION="eu", LEADER_MOVE_S=1, **STEADY).start()
    sh = shell_of(cluster)
    last, next_to_last = cluster.others(cluster.leader())
    expect(b"no member has the name or region lhr" in sh(*"leader pin lhr".split(), *PATIENCE)[2])
    places = f"{last.name},{next_to_last.name}"
    expect(sh.ok("leader", "pin", places, *PATIENCE) == f"the leader is pinned to {places}\n".encode())
    wait_until(leads(last), 60, f"that {last.name} leads")

    last.kill()
    wait_until(leads(next_to_last), 60, "that the second choice leads")
    for node in cluster.others(last):
        node.kill()
    for node in cluster:
        node.launch()
    wait_until(leads(last), 60, f"that {last.name} leads again, after all were away")

    def is_told():
        told, leaders = placement(sh)
        return ((told["mode"], told.get("pinned"), leaders) == ("pinned", places, [last.name]) and
                all(member["region"] == "eu" for member in told["members"]))
    wait_until(is_told, 20, "that it says so")
    lines = sh.ok("leader", *PATIENCE).decode().splitlines()
    expect(lines[0] == f"pinned to {places}" and lines[1].startswith("PLACE "), lines)

    heir = cluster.others(last, next_to_last)[0]
    sh.ok("transfer-leader", heir.name, *PATIENCE)

    def is_held():
        told, leaders = placement(sh)
        return (told.get("held"), leaders) == (heir.name, [heir.name])
    wait_until(is_held, 20, "that a transfer by hand counts for a while")
    sh.ok("leader", "auto", *PATIENCE)
    wait_until(lambda: (told := sh.json("leader", *PATIENCE))["mode"] == "auto" and "held" not in told,
               20, "that a wish ends what was done by hand")


@test
def says_who_answers_reads(story):
    cluster = story.cluster(3, NODE_REGION="eu", **STEADY).start()
    sh = shell_of(cluster)
    names = [node.name for node in cluster]

    def rules():
        return {rule["prefix"]: rule for rule in sh.json("reads", *PATIENCE)["rules"]}

    def has(modes):
        return lambda: {prefix: rule["mode"] for prefix, rule in rules().items()} == modes

    def lease(*words):
        status, out, said = sh("reads", "set", *words, *PATIENCE)
        expect(status == 0 and b"assume that no member's clock stands still" in said, status, said)
        return out

    wait_until(has({"": "quorum"}), 20, "the default")
    expect(rules()[""]["readers"] == [])
    expect(lease("config/", "everywhere") == b"config/: everywhere\n")
    wait_until(has({"": "quorum", "config/": "everywhere"}), 20, "that a rule covers only its own keys")
    lease("near")
    wait_until(lambda: len(rules()[""]["readers"]) == 1, 20, "that in one data centre nobody is near")
    # Right after each other, and none undoes another.
    expect(lease("leader") == b"all other keys: leader\n")
    lease("flags/", names[0])
    expect(b"no member has the name or region lhr" in sh("reads", "set", "lhr", *PATIENCE)[2])
    wait_until(has({"": "leader", "config/": "everywhere", "flags/": names[0]}), 20, "that all rules are known")
    wait_until(lambda: len(rules()["config/"]["readers"]) == 3, 20, "that all may read")
    shown = (r"PREFIX +MODE +READ LOCALLY IN +A WRITE WAITS FOR\n"
             r".*\nconfig/ +everywhere +eu +\d+ ms\n")
    wait_until(lambda: re.match(shown, sh.ok("reads", *PATIENCE).decode()), 20, "what a write waits for")

    follower = cluster.others(cluster.leader())[0]

    def answers_alone():
        follower.client().get("config/a")
        return re.search(r"(?m)^phalanx_reads_local_total [1-9]", follower.http("/metrics")[1])

    wait_until(answers_alone, 20, "that a follower answers without asking the leader")
    sh.ok("reads", "remove", "config/", *PATIENCE)
    status, _, said = sh("reads", "remove", "config/", *PATIENCE)
    expect(status == 6 and b"there is no rule for this prefix" in said, status, said)
    wait_until(has({"": "leader", "flags/": names[0]}), 20, "that the rule is gone")
    sh.ok("reads", "remove", "", *PATIENCE)
    sh.ok("reads", "set", "flags/", "quorum", *PATIENCE)
    wait_until(has({"": "quorum", "flags/": "quorum"}), 20, "that no key is under a lease")


# ---- Requests -----------------------------------------------------------------------------------

class Writer:
    """One put after another in the background, each of a new key; every second one has no name."""

    def __init__(self, story, sh):
        self.story = story
        self.sh = sh
        self.ended = []  # (key, exit status)
        self._is_stopping = threading.Event()
        self._thread = threading.Thread(target=self._write)
        story.at_end(self.stop)
        self._thread.start()

    def _write(self):
        while not self._is_stopping.is_set():
            key = f"key-{len(self.ended)}"
            name = ("-request-id", "none") if len(self.ended) % 2 else ()
            status, _, _ = self.sh("put", key, key, *name, *PATIENCE)
            self.ended.append((key, status))

    def wait_for(self, count):
        """That many more."""
        goal = len(self.ended) + count
        wait_until(lambda: len(self.ended) >= goal, 120, "more puts")

    def check(self, cluster):
        """None is missing, none was done twice, and none failed but for want of a name."""
        for number, (key, status) in enumerate(self.ended):
            item = cluster["a"].get(key)
            is_named = number % 2 == 0
            expect(status == OK or (not is_named and status == UNKNOWN), key, "ended with", status)
            expect(item.version == 1 or (status == UNKNOWN and not item.found), key, status, item)
        opened = sum(status == UNKNOWN for _, status in self.ended)
        self.story.say(len(self.ended), "puts,", opened, "of them nameless and of unknown outcome")

    def stop(self):
        self._is_stopping.set()
        self._thread.join()


@test
def no_put_fails_or_is_doubled_while_leaders_die(story):
    cluster = story.cluster(3).start()
    sh = shell_of(cluster)
    writer = Writer(story, sh)
    for _ in range(story.rounds(4)):
        writer.wait_for(6)
        leader = cluster.leader()
        leader.kill()
        expect(sh.ok("put", "between", "commands", *PATIENCE).startswith(b"revision "))
        writer.wait_for(4)
        leader.start(seconds=60)
        cluster.wait_until_all_follow()
    writer.stop()
    writer.check(cluster)


@test
def no_put_fails_while_all_are_restarted_one_after_another(story):
    cluster = story.cluster(3).start()
    writer = Writer(story, shell_of(cluster))
    for node in cluster:
        writer.wait_for(4)
        expect(node.terminate(seconds=60) == 0, "the exit status")
        writer.wait_for(4)
        node.start(seconds=60)
        wait_until(lambda node=node: node.http("/ready")[0] == 200, 60, "that it is ready")
    writer.stop()
    writer.check(cluster)


@test
def a_put_waits_for_a_leader(story):
    cluster = story.cluster(3).start()
    leader = cluster.leader()
    one, other = cluster.others(leader)
    other.pause()  # before the two can elect one of them
    leader.kill()
    sh = Shell(one.address)
    ended = []
    put = threading.Thread(target=lambda: ended.append(sh("put", "k", "v", *PATIENCE)))
    put.start()
    cluster.wait(lambda statuses: statuses[one.name] and not statuses[one.name].leader_id,
                 "that nobody leads")
    expect(not ended, ended)
    other.resume()
    put.join()
    expect(ended[0][0] == OK, ended)
    expect(one.get("k").version == 1)


if __name__ == "__main__":
    main()

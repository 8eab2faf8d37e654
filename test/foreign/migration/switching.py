"""Members that switch between etcd and Phalanx with unchanged flags, and a writer that spans the switch."""

import itertools
import threading
import time

from member import ETCD, PHALANX
from support import etcd_member, expect
from support.as_etcd import request
from support.client import CallFailed
from support.contents import ALL, call
from support.proto import etcd_kv
from support.scene import ask
from support.story import wait_until

WAITS = "a majority of etcd's voters"


class Member(etcd_member.Member):
    def __init__(self, story, name, **flags):
        super().__init__(story, name, **flags)
        metrics = self.flags["listen_metrics_urls"] = self.new_url()
        self.program = ETCD
        self.metrics_port = int(metrics.rpartition(":")[2])

    def switch(self, under=(), **flags):
        self.kill()
        self.program = PHALANX
        return self.run(under, **flags)

    def go_back(self, is_committed=False):
        """Before the commit point, only the program changes."""
        self.kill()
        if is_committed:
            (self.data_dir / "proxy").unlink()
        self.program = ETCD
        return self.run()

    def probe(self, path):
        """None: the port is closed."""
        try:
            return request(self.metrics_port, path)[0]
        except OSError:
            return None

    def expect_waiting(self, connected, needed):
        """It stays so for longer than a majority would need to start."""
        self.wait_for_log(f"{WAITS}: {connected} of the {needed} ", 60)
        time.sleep(2)
        expect((self.probe("/livez"), self.probe("/readyz")) == (200, 503), self.log())
        expect("bootstrapped" not in self.log(), self.log())

    def has_set_aside(self):
        return (self.data_dir / "aside-1").exists()


def etcd_cluster(story, names="abc", **flags):
    return etcd_member.bootstrap(*(Member(story, name, **flags) for name in names))


def add(story, members, name, is_learner=False, **flags):
    """As kubeadm does: --initial-cluster names the members so far, and is never updated."""
    new = Member(story, name, **flags)
    new.etcd_id = members[0].member("Add", peerURLs=new.peer_urls(), isLearner=is_learner).member.ID
    new.join(*members)
    new.wait_for_log("ready to serve client requests", 60)
    return new


def leader_first(members):
    def order():
        statuses = [member.etcd_status() for member in members]
        leaders = [member for member, it in zip(members, statuses, strict=True) if it.leader == it.header.member_id]
        return leaders[:1] and leaders[:1] + [member for member in members if member is not leaders[0]]
    return wait_until(order, 60, "a leader")


def kill_all(members):
    for member in members:
        member.process.kill()
    for member in members:
        member.kill()


def write_uncommitted(leader, others):
    """Leaves all of them stopped, and one entry in the leader's log alone."""
    kill_all(others)
    try:
        leader.call("KV/Put", etcd_kv.PutRequest(key=b"uncommitted"), etcd_kv.PutResponse, timeout=0.5)
    except CallFailed:
        leader.kill()
    expect(not leader.is_running(), "a write succeeded without a quorum")


def expect_members(members, learners=()):
    wanted = {member.name: member in learners for member in (*members, *learners)}
    members[0].wait_for_writes()
    wait_until(lambda: {name: it.isLearner for name, it in members[0].members().items()} == wanted, 60, wanted)
    for member in members:
        member.wait_for_writes()


def put(member, *keys):
    """Their revisions."""
    client = member.wait_for_writes().client()
    return {key.encode(): call(client, f'KV/Put key:"{key}"').header.revision for key in keys}


def expect_keys(member, acknowledged):
    found = {it.key: it.mod_revision for it in call(member.wait_for_writes().client(), f"KV/Range {ALL}").kvs}
    expect(acknowledged.items() <= found.items(), "lost:", sorted(acknowledged.items() - found.items())[:5])
    expect(max(found.values()) < 10**9, "the revision was bumped")


class Writers:
    """One for each member. Each key is written once."""

    def __init__(self, story, members):
        self.acknowledged = {}
        self._ended = threading.Event()
        self._threads = [threading.Thread(target=self._write, args=(member,), daemon=True) for member in members]
        story.at_end(self._ended.set)
        for thread in self._threads:
            thread.start()

    def _write(self, member):
        client = etcd_member.Client(member.address, member.credentials, "localhost")
        for number in itertools.takewhile(lambda _: not self._ended.is_set(), itertools.count()):
            said = ask(client, f'KV/Put key:"{member.name}-{number}"')
            if said.startswith("header"):
                self.acknowledged[f"{member.name}-{number}".encode()] = int(said.split()[3])
            else:
                time.sleep(0.05)
        client.close()

    def wait_for_more(self, count=100):
        wanted = len(self.acknowledged) + count
        wait_until(lambda: len(self.acknowledged) >= wanted, 60, "writes")

    def end(self):
        self._ended.set()
        for thread in self._threads:
            thread.join()
        expect(len(set(self.acknowledged.values())) == len(self.acknowledged), "two writes share a revision")
        return self.acknowledged

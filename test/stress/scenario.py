"""What the administrator does during the traffic: changes of rights, restarts and joins."""

import contextlib
import functools
import shutil
import signal
import time

import grpc
from generator import LEASES
from nodes import PASSWORD
from oracle import Secret
from support import expect
from support.server import EXIT_REMOVED

AUTH = "/etcdserverpb.Auth/"
CLUSTER = "/phalanx.v1.ClusterService/"
USERS = ("root", "worker", "reader", "roleless")


class Scenario:
    def __init__(self, cluster, oracle, random):
        self.cluster = cluster
        self.oracle = oracle
        self.random = random

    def create_users(self):
        add = functools.partial(self.cluster.insist, is_done_if="already exists")
        for name in USERS:
            add(AUTH + "UserAdd", name=name, password=PASSWORD)
        for name in ("root", "worker", "reader"):
            add(AUTH + "RoleAdd", name=name)
            add(AUTH + "UserGrantRole", user=name, role=name)
        add(AUTH + "RoleGrantPermission", name="worker",
            perm={"permType": "READWRITE", "key": b"open/", "range_end": b"open0"})
        add(AUTH + "RoleGrantPermission", name="reader", perm={"key": b"\0", "range_end": b"\0"})

    def round(self):
        """The steps of one round, which begins and ends with authentication off."""
        faults = [self.restart_one, self.restart_all, self.rejoin_empty, self.join_and_leave,
                  self.move_leader, self.raise_alarm]
        protected = [*faults, self.revoke_role, self.end_logins]
        self.random.shuffle(protected)
        return [self.enable_auth, *protected, self.disable_auth, self.random.choice(faults)]

    def write(self, seconds):
        """Keeps secrets and leases in the store, as the traffic deletes them."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.cluster.check()
            text = self.oracle.secret.text if self.oracle.secret else b"public"
            lease = LEASES[self.cluster.revision % len(LEASES)]
            with contextlib.suppress(grpc.RpcError):
                self.cluster.call("/etcdserverpb.Lease/LeaseGrant", ID=lease, TTL=10)
            with contextlib.suppress(grpc.RpcError):
                put = functools.partial(self.cluster.call, "/etcdserverpb.KV/Put", value=text)
                self.cluster.revision = put(key=b"secret/1").header.revision
                put(key=b"secret/" + text, lease=lease)
            time.sleep(0.1)

    # ---- Rights

    def _log_in(self):
        for name in USERS:
            self.cluster.until(functools.partial(self.cluster.log_in, name), "a login")

    def _protect(self, may_read):
        self.oracle.secret = Secret(self.random, may_read)

    def enable_auth(self):
        self.cluster.insist(AUTH + "UserGrantRole", user="reader", role="reader")
        self.cluster.insist(AUTH + "AuthEnable")
        self._log_in()
        self._protect(lambda caller: caller.name in ("root", "reader"))

    def revoke_role(self):
        self.cluster.insist(AUTH + "UserRevokeRole", "not granted", name="reader", role="reader")
        self._protect(lambda caller: caller.name == "root")

    def end_logins(self):
        ended = set(self.cluster.callers.values())
        could_read = self.oracle.secret.may_read
        self.cluster.callers["ended"] = self.cluster.callers["reader"]
        self.cluster.insist(AUTH + "AuthEnable")
        self._log_in()
        self._protect(lambda caller: could_read(caller) and caller not in ended)

    def disable_auth(self):
        self.oracle.secret = None
        self.cluster.insist(AUTH + "AuthDisable")

    # ---- Nodes

    def _wait_until_serving(self, node):
        self.cluster.insist("/phalanx.v1.KVService/Get", node=node, key=b"open/1")

    def restart_one(self):
        node = self.random.choice(self.cluster.voters)
        self.cluster.stop(node, is_graceful=True)
        self.cluster.launch(node)
        self._wait_until_serving(node)

    def restart_all(self):
        """The first node to return has no leader for a while."""
        first, *others = self.random.sample(self.cluster.voters, 3)
        for node in (first, *others):
            self.cluster.stop(node, is_graceful=False)
        self.cluster.launch(first)
        self.cluster.until(first.is_serving, "a start")
        time.sleep(1.5)
        for node in others:
            self.cluster.launch(node)
        for node in self.cluster.voters:
            self._wait_until_serving(node)

    def _members(self):
        return self.cluster.call(CLUSTER + "ListMembers").members

    def _remove_others(self, names):
        """True once no other member is left. The traffic adds learners that never start."""
        others = [member for member in self._members() if member.name not in names]
        for member in others:
            self.cluster.call(CLUSTER + "RemoveMember", member={"id": member.id})
        return not others

    def _admit(self, node, is_voter):
        self.cluster.launch(node)
        self.cluster.until(node.is_serving, "a start")
        identity = int(node.wait_for_log(r"\bidentity=([0-9a-f]+)")[1], 16)
        name = {"id": identity, "name": node.name}

        def is_admitted():
            self._remove_others([known.name for known in self.cluster.nodes])
            members = {member.id: member for member in self._members() if member.name == node.name}
            if identity not in members:
                self.cluster.call(CLUSTER + "AddMember", member=name)
            elif is_voter and not members[identity].is_voter:
                self.cluster.call(CLUSTER + "PromoteMember", member=name)
            else:
                return len(members) == 1
            return False
        self.cluster.until(is_admitted, f"{node.name} joins")
        self._wait_until_serving(node)

    def rejoin_empty(self):
        node = self.random.choice(self.cluster.voters)
        self.cluster.stop(node, is_graceful=False)
        shutil.rmtree(node.data_dir)
        self._admit(node, is_voter=True)

    def join_and_leave(self):
        node = self.cluster.spare
        self._admit(node, is_voter=False)
        self.write(1)
        node.must_run = False
        node.plan_removal()
        self.cluster.newest = self.cluster.voters[0]
        names = [voter.name for voter in self.cluster.voters]
        self.cluster.until(lambda: self._remove_others(names), f"{node.name} leaves")
        status = node.kill()
        expect(status in (EXIT_REMOVED, -signal.SIGKILL), node.name, "exited with", status)
        shutil.rmtree(node.data_dir)

    def move_leader(self):
        name = self.random.choice(self.cluster.voters).name
        self.cluster.insist(CLUSTER + "TransferLeadership", member={"name": name})

    def raise_alarm(self):
        alarm = functools.partial(self.cluster.insist, "/etcdserverpb.Maintenance/Alarm",
                                  memberID=1, alarm="NOSPACE")
        alarm(action="ACTIVATE")
        self.write(0.5)
        alarm(action="DEACTIVATE")

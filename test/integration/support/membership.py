"""What an operator does about the members of a cluster."""

import time

import grpc

from support.client import CallFailed
from support.proto import cluster as messages
from support.story import expect, patient

# What may pass: nobody leads, it is not heard yet, it is behind, its former self was just heard,
# another change is under way, or has just done the same.
_PASSING = (grpc.StatusCode.FAILED_PRECONDITION, grpc.StatusCode.UNAVAILABLE,
            grpc.StatusCode.ABORTED, grpc.StatusCode.DEADLINE_EXCEEDED,
            grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.NOT_FOUND)


def ask(node, method, request, response_class, timeout=5):
    return node.standing_client().call("phalanx.v1.ClusterService/" + method, request, response_class,
                                       timeout=timeout)


def members(node):
    """As this node knows them; the leader knows most."""
    return ask(node, "ListMembers", messages.ListMembersRequest(),
               messages.ListMembersResponse).members


def _until_done(attempt, what, seconds):
    """`attempt()` is true once it is done, and may fail for a while."""
    end = time.monotonic() + patient(seconds)
    failed = None
    while True:
        try:
            if attempt():
                return
        except CallFailed as failure:
            failed = failure
            expect(failed.code in _PASSING, what, failed)
        expect(time.monotonic() < end, f"not within {seconds} s: {what}:", failed)
        time.sleep(0.1)


def _of(node, ask_whom):
    """What is known of it as a member: a list of one, or none."""
    identity = node.client().status().identity
    return [known for known in members(ask_whom()) if known.id == identity]


def _name_of(node):
    """Also where its former self has the same name."""
    return messages.MemberName(id=node.client().status().identity, name=node.name)


def _order(method, member, ask_whom):
    ask(ask_whom(), method, getattr(messages, f"{method}Request")(member=member),
        getattr(messages, f"{method}Response"))


def add(node, ask_whom, seconds=60):
    """A blank node comes in as a learner. `ask_whom` gives the node to ask; it may have been taken in
    already."""
    def is_added():
        if not _of(node, ask_whom):
            _order("AddMember", _name_of(node), ask_whom)
        return bool(_of(node, ask_whom))
    _until_done(is_added, f"that {node.name} is a learner", seconds)


def admit(node, ask_whom, seconds=60):
    """It comes in as a learner, and then as a voter."""
    def votes():
        return any(member.is_voter for member in _of(node, ask_whom))

    def is_promoted():
        if not votes():
            _order("PromoteMember", _name_of(node), ask_whom)
        return votes()
    add(node, ask_whom, seconds)
    _until_done(is_promoted, f"that {node.name} is a voter", seconds)


def remove(node, ask_whom, seconds=60):
    """It is no member any more. If it hears of that, it ends by itself."""
    def is_removed():
        if node.name not in [member.name for member in members(ask_whom())]:
            return True
        _order("RemoveMember", messages.MemberName(name=node.name), ask_whom)
        return False
    node.plan_removal()
    _until_done(is_removed, f"that {node.name} has left", seconds)


def readmit(cluster, node, former, seconds=60):
    """A node whose directory was lost comes in, in its own place: its former identity leaves."""
    admit(node, cluster.leader, seconds)
    _until_done(lambda: former not in [member.id for member in members(cluster.leader())],
                "that its former self has left", seconds)

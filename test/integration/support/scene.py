"""Requests of etcd's API in text, with the right answers written below them:

    KV/Put key:"a" value:"1"
        header { revision: 2 }
    KV/Range key:"a" revision:9
        OUT_OF_RANGE etcdserver: mvcc: required revision is a future revision

Every field is compared but for who answers and in which term. %T stands for a number that the scene
cannot know, such as seconds left, or a token.

    ann:secret@KV/Range key:"a"

is asked by a user who has logged in, once in a scene; without a colon it is the token itself."""

import re

from support import expect
from support.client import CallFailed  # support.proto has made the messages known

import grpc
from google.protobuf import descriptor_pool, message_factory, text_format

_NODES_OWN = ("cluster_id", "member_id", "raft_term")

_PACKAGES = {"Lock": "v3lockpb", "Election": "v3electionpb"}  # of all others: etcdserverpb


def read(path):
    """Pairs of a request and its answer, both as text."""
    steps = []
    for line in path.read_text().splitlines():
        if line[:1].isspace():
            steps[-1][1] = line.strip()
        elif line and not line.startswith("#"):
            steps.append([line, ""])
    return steps


def _answer_text(answer):
    """One line, without what differs from node to node."""
    if answer.HasField("header"):
        for field in _NODES_OWN:
            answer.header.ClearField(field)
    return text_format.MessageToString(answer, as_one_line=True).strip()


def stream(client, step, timeout=60, **metadata):
    """What comes back to a request, message by message."""
    method, _, fields = step.partition(" ")
    method = _PACKAGES.get(method.partition("/")[0], "etcdserverpb") + "." + method
    known = descriptor_pool.Default().FindMethodByName(method.replace("/", "."))
    request = text_format.Parse(fields, message_factory.GetMessageClass(known.input_type)())
    call = client.channel.stream_stream(
        "/" + method, request_serializer=lambda message: message.SerializeToString(),
        response_deserializer=message_factory.GetMessageClass(known.output_type).FromString)
    for wait in (False, True):
        try:
            yield from call(iter([request]), metadata=list(metadata.items()), timeout=timeout, wait_for_ready=wait)
            return
        except grpc.RpcError as error:
            failed = CallFailed(method, error)
            if wait or not failed.is_spurious:
                raise failed from None


def login(client, name, password):
    """A token."""
    request = f'Auth/Authenticate name:"{name}" password:"{password}"'
    return next(stream(client, request)).token


def _token(client, user):
    if user not in client.tokens:
        name, colon, password = user.partition(":")
        client.tokens[user] = login(client, name, password) if colon else user
    return client.tokens[user]


def ask(client, step, **metadata):
    """What the server says to a request, as text."""
    user, has_user, rest = step.partition("@")
    try:
        if has_user and " " not in user:
            step, metadata = rest, {**metadata, "token": _token(client, user)}
        return _answer_text(next(stream(client, step, **metadata)))
    except CallFailed as failed:
        return f"{failed.code.name} {failed.detail}"


def enable(client, *steps):
    """Authentication, with a root who may do everything, and what else `steps` ask for."""
    for step in ('Auth/UserAdd name:"root" password:"r"', 'Auth/RoleAdd name:"root"',
                 'Auth/UserGrantRole user:"root" role:"root"', *steps, "Auth/AuthEnable"):
        said = ask(client, step)
        expect(said.startswith("header"), step, said)


def is_same(said, right):
    """`right` may have %T where any number will do."""
    return re.fullmatch(re.escape(right).replace("%T", r"[\w.-]+"), said) is not None

"""Everything that a store shows through etcd's API, and everything in a directory, for comparing."""

import hashlib
import itertools

from support.client import CallFailed
from support.scene import ask, stream
from support.story import expect

ALL = r'key:"\0" range_end:"\0"'


def call(client, step, **metadata):
    return next(stream(client, step, **metadata))


def revision_of(client, **metadata):
    return call(client, 'KV/Range key:"a"', **metadata).header.revision


def watch(client, revision, **metadata):
    """The responses to a watch of all keys from a revision on."""
    request = f"Watch/Watch create_request {{ {ALL} start_revision:{revision} prev_kv:true }}"
    return (response for response in stream(client, request, **metadata) if not response.created)


def _history(client, metadata):
    newest = revision_of(client, **metadata)
    oldest = newest
    for revision in range(newest, 0, -1):
        try:
            yield f"at {revision}: {call(client, f'KV/Range {ALL} revision:{revision}', **metadata).kvs}"
            oldest = revision
        except CallFailed as failed:
            expect("compacted" in failed.detail, failed)
            break
    if oldest < newest:
        for response in watch(client, oldest + 1, **metadata):
            yield from map(str, response.events)
            if response.events[-1].kv.mod_revision == newest:
                return


def contents(client, **metadata):
    """Lines: the keys at each retained revision, the events, leases, users and roles."""
    lines = list(_history(client, metadata))
    for lease in sorted(lease.ID for lease in call(client, "Lease/LeaseLeases", **metadata).leases):
        found = call(client, f"Lease/LeaseTimeToLive ID:{lease} keys:true", **metadata)
        lines.append(f"lease {lease} of {found.grantedTTL} s: {sorted(found.keys)}")
    for user in call(client, "Auth/UserList", **metadata).users:
        lines.append(user + ask(client, f'Auth/UserGet name:"{user}"', **metadata))
    for role in call(client, "Auth/RoleList", **metadata).roles:
        permissions = call(client, f'Auth/RoleGet role:"{role}"', **metadata).perm
        lines.append(role if role == "root" else f"{role}: {sorted(map(str, permissions))}")
    return lines


def expect_equal(found, wanted, what):
    for one, other in itertools.zip_longest(found, wanted):
        expect(one == other, what, "has", str(one)[:2000], "instead of", str(other)[:2000])


def files_of(directory):
    """The time and a digest of each file."""
    return {path: (path.stat().st_mtime_ns, hashlib.sha1(path.read_bytes()).digest())
            for path in directory.rglob("*") if path.is_file()}

"""Version 2.2 cannot read a name of more than 63 characters, so a mixed cluster refuses one."""

import os
import pathlib

from support import expect, main, test
from support.etcd_member import Member, bootstrap
from support.shell import Shell
from support.story import wait_until

LONG = "n" * 64
RULE = "names of more than 63 characters need version 2.3"
PREVIOUS = pathlib.Path(os.environ["PHALANX_PREVIOUS"])


def previous(story, name):
    member = Member(story, name)
    member.settings["PHALANX_SERVER"] = PREVIOUS
    return member


@test
def a_long_name_joins_once_all_members_are_upgraded(story):
    new, old, late = Member(story, "a"), previous(story, "b"), Member(story, LONG)
    members = bootstrap(new, old)
    expect(Shell(new.address)("transfer-leader", "a", "-timeout", "60s")[0] == 0)
    new.member("Add", peerURLs=[late.peer_url])
    late.join(*members).wait_for_log(RULE, 60)
    new.wait_for_log("cannot add a node.*" + RULE, 60)
    status, _, error = Shell(new.address)("member", "add", LONG)
    expect(status != 0 and RULE.encode() in error, error)
    expect(set(old.wait_for_writes().members()) == {"a", "b"})
    expect(old.terminate() == 0)
    old.settings = new.settings
    old.run()
    wait_until(lambda: LONG in late.wait_for_writes().members(), 60, "that it has joined")


@test
def an_old_node_cannot_join_a_cluster_with_a_long_name(story):
    members = bootstrap(Member(story, "a"), Member(story, LONG))
    old = previous(story, "c")
    members[0].member("Add", peerURLs=[old.peer_url])
    old.join(members[0]).wait_for_log(RULE, 60)
    members[0].wait_for_log(RULE, 60)
    expect(old.is_running() and set(members[0].wait_for_writes().members()) == {"a", LONG})


if __name__ == "__main__":
    main()

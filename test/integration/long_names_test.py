#!/usr/bin/env python3
"""Members whose names and host names are as long as Helm's, and as long as DNS allows."""

import subprocess

from support import expect, main, network, test
from support.etcd_member import Member, bootstrap, grow
from support.story import Skip, wait_until

WITH_HOSTS = ["unshare", "--mount", "--uts", "sh", "-c",
              'mount --bind "$0" /etc/hosts && hostname "$1" && shift && exec "$@"']
LONGEST = ".".join(["n" * 63] * 3 + ["n" * 61])


class NamedMember(Member):
    """It advertises `host`, which its own /etc/hosts resolves, and etcd's usual ports."""

    def __init__(self, story, host, ip, hosts_file):
        super().__init__(story, host.split(".")[0])
        self.under = [*WITH_HOSTS, str(hosts_file), self.name]
        self.address = f"{ip}:2379"
        self.flags.update(
            listen_client_urls=f"http://{ip}:2379", advertise_client_urls=f"http://{host}:2379",
            listen_peer_urls=f"http://{ip}:2380", initial_advertise_peer_urls=f"http://{host}:2380")

    def launch(self, *arguments, under=()):
        return super().launch(*arguments, under=[*self.under, *under])


def members_named(story, pattern, count):
    network.enter()
    hosts = {pattern.format(number): f"127.0.1.{number + 1}" for number in range(count)}
    hosts_file = story.directory / "hosts"
    hosts_file.write_text("".join(f"{ip} {host}\n" for host, ip in {"localhost": "127.0.0.1", **hosts}.items()))
    if subprocess.run([*WITH_HOSTS, hosts_file, "test", "true"], check=False).returncode != 0:
        raise Skip("no mount namespace for a private /etc/hosts")
    return [NamedMember(story, host, ip, hosts_file) for host, ip in hosts.items()]


def expect_listed(members):
    for member in members:
        wait_until(lambda member=member: len(member.members()) == len(members), 60, "all members")
        listed = {name: list(entry.peerURLs) for name, entry in member.members().items()}
        expect(listed == {one.name: one.peer_urls() for one in members}, listed)


@test
def a_member_with_helms_name_joins(story):
    members = members_named(
        story, "my-release-etcd-{}.my-release-etcd-headless.default.svc.cluster.local", 4)
    grow(bootstrap(*members[:3]), members[3])
    expect_listed(members)


@test
def learners_whose_names_differ_only_at_the_start_join(story):
    members = members_named(story, "{}" + ".".join(["n" * 62, "a" * 63, "b" * 63, "c" * 61]), 3)
    first, *learners = members
    for member in members:
        member.flags["max_learners"] = 2
    bootstrap(first)
    ids = [first.member("Add", peerURLs=one.peer_urls(), isLearner=True).member.ID for one in learners]
    for learner, member_id in zip(learners, ids, strict=True):
        learner.join(*(one for one in members if one is not learner))
        first.promote(member_id)
        expect(first.members()[learner.name].ID == member_id)
    expect_listed(members)


@test
def members_have_names_of_253_characters_that_differ_only_at_the_end(story):
    members = [Member(story, LONGEST[:-1] + letter) for letter in "xyz"]
    grow(bootstrap(*members[:2]), members[2])
    members[0].terminate()
    members[0].run().wait_for_writes()
    expect_listed(members)


if __name__ == "__main__":
    main()

"""etcd's restore runbook, in which only etcdutl is told all the members."""

import subprocess

from support import expect, main, test
from support.etcd_member import Member, bootstrap, initial_cluster, skip_on_etcd
from support.scene import ask
from support.story import wait_until


def restored_members(story):
    [source] = bootstrap(Member(story, "source"))
    path = story.directory / "backup.db"
    ask(source.client(), 'KV/Put key:"key" value:"saved"')
    subprocess.run(["etcdctl", "--endpoints", source.address, "snapshot", "save", path],
                   check=True, capture_output=True)
    source.kill()
    members = [Member(story, name) for name in "abc"]
    for member in members:
        subprocess.run(["etcdutl", "snapshot", "restore", path, "--name", member.name, "--data-dir", member.data_dir,
                        "--initial-cluster", initial_cluster(*members),
                        "--initial-advertise-peer-urls", member.peer_url], check=True, capture_output=True)
    return members


@test
def members_come_from_the_restored_directory(story):
    a, b, c = members = restored_members(story)
    a.run(initial_advertise_peer_urls=None)
    b.run(initial_cluster=initial_cluster(b, c), initial_cluster_state="existing")
    c.run()
    for member in members:
        expect('value: "saved"' in ask(member.wait_for_writes().client(), 'KV/Range key:"key"'))
    wanted = {member.name: [member.peer_url] for member in members}
    wait_until(lambda: {name: one.peerURLs for name, one in c.members().items() if not one.isLearner} == wanted,
               20, "three voters")
    for member in members:
        member.kill()
    b.run()
    c.run().wait_for_writes()


@test
def a_node_of_another_name_does_not_serve_alone(story):
    skip_on_etcd("etcd finds itself by its ID")
    a, b, _ = restored_members(story)
    expect(a.run(name=None).exit_status() == 2 and "has 3 voters" in a.log(), a.log())
    b.run()
    a.run(name="a").wait_for_writes().kill()
    a.run(name="renamed").wait_for_writes()
    wait_until(lambda: "renamed" in b.members(), 20, "the new name")


if __name__ == "__main__":
    main()

"""A control plane of three nodes moves from etcd to Phalanx. Only the image in the manifests changes."""

import re

from host import Host, make_bridge
from steps import eventually, expect_voters, init, join, scale, wait_until_ready
from support import expect, main, test
from support.story import ROOT


def change_image(host):
    """The manual's command. The kubelet then restarts the pod."""
    command = re.search(r"^sed .*", (ROOT / "docs/from-etcd.md").read_text(), re.MULTILINE)[0]
    expect(host.attempt("sh", "-c", command).returncode == 0, command)
    host.stop("etcd", is_graceful=True)
    host.start("etcd")


def revision(host):
    return host.etcdctl("endpoint status")[0]["Status"]["header"]["revision"]


@test
def a_control_plane_moves_by_its_image(story):
    make_bridge()
    first, second, third = hosts = [Host(story, number, is_patched=False) for number in (1, 2, 3)]
    init(first)
    for host in (second, third):
        join(host, first)
    first.kubectl("create deployment web --image web")
    scale(third, 3)
    api_servers = [host.pid("kube-apiserver") for host in hosts]
    story.say("three nodes on etcd")

    change_image(first)
    eventually(lambda: "a majority of etcd's voters" in first.log(), "that the first member waits")
    expect(first.passes("etcd", "livenessProbe") and not first.passes("etcd", "readinessProbe"))
    second.kubectl("create configmap last-on-etcd")
    before = revision(second)
    story.say("one member waits, and etcd serves")

    for host, replicas in ((second, 4), (third, 5)):
        change_image(host)
        scale(host, replicas)
    wait_until_ready(first)
    eventually(lambda: sum("isLearner" not in it for it in first.etcdctl("member list")["members"]) == 3, "the voters")
    expect_voters(hosts)
    first.kubectl("get configmap last-on-etcd")
    expect(before < revision(first) < before + 10**6, "the revision does not continue")
    expect([host.pid("kube-apiserver") for host in hosts] == api_servers, "an API server has restarted")
    story.say("three nodes on Phalanx")

    for host in hosts:
        host.stop("etcd")
    for host in (first, third):
        host.start("etcd")
    scale(first, 6)
    story.say("restart with the flags of etcd")


if __name__ == "__main__":
    main()

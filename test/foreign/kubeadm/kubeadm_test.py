"""kubeadm installs, grows, renews and shrinks a control plane, with its own certificates and manifests."""

from host import ETCD_PKI, PODS, Host, make_bridge
from steps import eventually, expect_voters, init, init_phases, join, scale, wait_until_ready
from support import expect, main, test
from support.etcd_member import CONTROL


def split_at_leader(hosts, ids):
    leader_id = hosts[0].etcdctl("endpoint status")[0]["Status"]["leader"]
    return sorted(hosts, key=lambda host: ids[host.name] != leader_id)


def serves_certificate(host, port, name):
    shown = host.attempt("openssl", "s_client", "-connect", f"{host.ip}:{port}", "-alpn", "h2",
                         "-cert", f"{ETCD_PKI}/peer.crt", "-key", f"{ETCD_PKI}/peer.key").stdout
    return host.run(f"cat {ETCD_PKI}/{name}.crt") in shown


def renew(host):
    """New connections get the new certificates at once. The restart is kubeadm's advice."""
    before = host.run(f"cat {ETCD_PKI}/server.crt")
    host.run("kubeadm certs renew all --config /etc/init.yaml")
    expect(host.run(f"cat {ETCD_PKI}/server.crt") != before)
    eventually(lambda: serves_certificate(host, 2379, "server"), "the new server certificate")
    eventually(lambda: serves_certificate(host, 2380, "peer"), "the new peer certificate")
    host.stop("etcd", is_graceful=True)
    init_phases(host, "etcd local")  # as in an upgrade: --initial-cluster names only this member
    host.start("etcd")
    wait_until_ready(host)


def reset(host, survivor):
    host.run("kubeadm reset phase remove-etcd-member")
    eventually(lambda: host.has_exited("etcd"), "that the removed member exits")
    for pod in PODS:
        host.stop(pod)
    wait_until_ready(survivor)


@test
def kubeadm_manages_the_store(story):
    make_bridge()
    hosts = [Host(story, number, is_patched=not CONTROL) for number in (1, 2, 3)]
    init(hosts[0])
    story.say("init")
    for count in (2, 3):
        join(hosts[count - 1], hosts[0])
        ids = expect_voters(hosts[:count])
        story.say(f"join: {count} voters")
    hosts[0].kubectl("create deployment web --image web")
    scale(hosts[2], 3)
    story.say("deployment")

    leader, other, _ = split_at_leader(hosts, ids)
    leader.stop("etcd")
    scale(other, 5)
    leader.start("etcd")
    wait_until_ready(leader)
    story.say("killed leader")

    for host in hosts:
        renew(host)
    expect(expect_voters(hosts) == ids)
    scale(hosts[0], 6)
    story.say("certificate renewal")

    leader, *rest = split_at_leader(hosts, ids)
    reset(leader, rest[0])
    expect(expect_voters(rest).items() < ids.items())
    scale(rest[1], 8)
    story.say("reset of the leader")

    rest[1].stop("etcd")
    eventually(lambda: not rest[0].passes("etcd", "readinessProbe"), "that it is not ready without a quorum")
    expect(rest[0].passes("etcd", "livenessProbe"), "a restart would not help")


if __name__ == "__main__":
    main()

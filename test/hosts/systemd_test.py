"""The variations of docs/install.md, and the rarer recipes, as printed. life_test.py has the usual ones."""

import re

import manual
from support import expect, main, test
from support.story import ROOT, wait_until
from systemd_page import (
    INSTALL,
    SETTINGS,
    configured_hosts,
    expect_healthy,
    expect_voters,
    installed_hosts,
    on_all,
    printed,
    start,
    start_bucket,
    stopped,
    use_peers,
    wait_for_advice,
    write_settings,
)

BUCKET_URL = "s3://bucket/phalanx"
CHANGE_PEERS = "Change hosts with PEERS"
APPLICATION = "Give an application access"
MOUNT_BACKUP = "mount --bind /srv/backup /srv/backup"
KEYS_IN_FILES = "Keep the keys in files"
ROTATE = "Rotate a key"
HAPROXY = """listen phalanx
  bind :9000
  timeout connect 5s
  timeout client 1m
  timeout server 1m
  option httpchk GET /readyz
  default-server check port 2381 on-marked-down shutdown-sessions
  server node-1 10.0.0.1:9000
  server node-2 10.0.0.2:9000
  server node-3 10.0.0.3:9000
frontend statistics
  mode http
  bind 127.0.0.1:8000
  timeout client 1m
  stats uri /
"""


def install(hosts):
    start(hosts)
    hosts[0].run("phalanx put color blue -timeout 60s")


def restore(hosts, url=BUCKET_URL):
    expect("all valid" in hosts[1].run(printed("Check the backup").replace(BUCKET_URL, url)))
    with stopped(hosts):
        output = hosts[0].run(printed("Restore", 1).replace(BUCKET_URL, url).replace(' -time "10m ago"', ""))
        on_all(hosts[1:], output.splitlines()[-1])


def expect_data(hosts):
    expect_healthy(hosts)
    expect(all(host.run("phalanx get color -timeout 60s") == "blue" for host in hosts))


def keep_the_keys_from_others(host):
    expect("KEY=" not in host.run("phalanx lock job -- env").replace("LOCK_KEY=", ""))
    host.run("phalanx get color -addr 10.0.0.2:9000")
    host.run(f"AWS_PAGER=less phalanx backup list {BUCKET_URL}")
    expect("no S3 credentials" in host.run(f"! AWS_ACCESS_KEY_ID=other phalanx backup list {BUCKET_URL} 2>&1"))
    host.run("! phalanx get color -context none -timeout 1s")
    host.run("! runuser -u nobody -- phalanx get color -timeout 1s")
    host.run("DATA_DIR=other GRPC_ADDR=127.0.0.1:9001 DEBUG_ADDR=off phalanx-server 2>/dev/null & "
             "phalanx put in plaintext -addr 127.0.0.1:9001 -timeout 30s; kill $!")


def recover_without_the_bucket(host, bucket):
    """The settings file supplies the URL and the credentials, and only the operator may skip the backup."""
    bucket.refusal = lambda _: (403, "AccessDenied")
    recipe = printed("Quorum loss")
    expect("AccessDenied" in host.run(f"! ({recipe}) 2>&1"))
    host.run(recipe.replace("phalanx recover", "phalanx recover -backup none"))


@test
def the_installation_takes_at_most_ten_lines(_story):
    expect(sum(printed(INSTALL, index).count("\n") * hosts for index, hosts in enumerate((3, 1, 3, 1))) <= 10)


@test
def the_cli_uses_the_keys_of_the_service_also_from_files(story):
    hosts = installed_hosts(story)
    bucket = start_bucket(story, hosts[0])
    write_settings(hosts, bucket)
    install(hosts)
    hosts[0].run(printed("Check the backup"))
    keep_the_keys_from_others(hosts[0])
    on_all(hosts, printed(KEYS_IN_FILES) * 2 + printed("Rolling restart"))
    expect(not re.search("(?m)^(CLUSTER|BACKUP)_KEY=", hosts[0].run(f"cat {SETTINGS}")))
    restore(hosts)
    expect_data(hosts)
    recover_without_the_bucket(hosts[0], bucket)


@test
def a_cluster_without_a_bucket_restores_from_a_directory_and_starts_over(story):
    hosts = configured_hosts(story)
    install(hosts)
    on_all(hosts, f"mkdir -p /srv/backup; {MOUNT_BACKUP}\n" + printed("Back up to a directory"))
    story.say("a host waits for the mount")
    hosts[2].run("systemctl stop phalanx; umount /srv/backup; ! systemctl start phalanx")
    hosts[2].run("journalctl -u phalanx | grep '/srv/backup is not a mountpoint'")
    hosts[2].run(f"{MOUNT_BACKUP}; until systemctl is-active phalanx; do sleep 1; done")
    restore(hosts, "file:///srv/backup")
    expect_data(hosts)
    on_all(hosts, printed("Start over") + f"sed -i '/^BACKUP_URL=/s|$|/new|' {SETTINGS}")
    start(hosts)
    expect_voters(hosts)
    hosts[0].run("! phalanx get color")


@test
def a_cluster_with_peers_is_restored_after_a_host_was_replaced(story):
    first, second, dead, new = machines = installed_hosts(story, count=4)
    write_settings(machines, start_bucket(story, first))
    use_peers(machines)
    install([first, second, dead])
    dead.run("systemctl stop phalanx")
    first.run(printed("Replace a host"))
    hosts = [first, second, new]
    on_all(hosts, printed(CHANGE_PEERS))
    start([new])
    for _ in range(2):  # an operator may repeat the step
        first.run(printed(CHANGE_PEERS, 1))
    on_all(hosts, printed("Rolling restart"))
    restore(hosts)
    expect_data(hosts)

    story.say("old lists are named, and can be corrected after the restore")
    first.run(printed("Save a snapshot"))
    with stopped(hosts):
        use_peers([first, new])
        on_all(hosts, printed("From a snapshot"))
    wait_for_advice(first, "PEERS")
    on_all(hosts, printed(CHANGE_PEERS))
    start(hosts)
    expect_data(hosts)


@test
def a_single_node_grows_to_three(story):
    hosts = configured_hosts(story)
    hosts[0].run(f"sed -i /^BOOTSTRAP_EXPECT=/s/3/1/ {SETTINGS}")
    install(hosts[:1])
    hosts[0].run(printed("Add hosts").replace("=5", "=3").replace(",10.0.0.4,10.0.0.5", ""))
    start(hosts)
    expect_data(hosts)


@test
def a_cluster_without_a_key_resets_its_root_password(story):
    hosts = configured_hosts(story)
    on_all(hosts, f"sed -i 's/^CLUSTER_KEY=/#&/' {SETTINGS}")
    start(hosts)
    expect("UNAUTHENTICATED" in hosts[0].run("! phalanx get color -timeout 60s 2>&1"))
    on_all(hosts, f"sed -i 's/^#CLUSTER_KEY=/CLUSTER_KEY=none,/' {SETTINGS}; systemctl restart phalanx")
    with_key = f". {SETTINGS}; PHALANX_CLUSTER_KEY=${{CLUSTER_KEY#none,}} "
    hosts[0].run(with_key + printed("Reset a lost password"), "new\n")
    hosts[0].run("phalanx put color blue -user root:new -timeout 60s")


@test
def a_partitioned_node_that_is_listed_first_rolls_back(story):
    """The service's user cannot reach the other hosts, but root can. life_test.py installs an older package."""
    first, *_ = hosts = configured_hosts(story)
    install(hosts)
    expect_voters(hosts)
    partition = "to 10.0.0.2/31 uidrange 1-65535 blackhole"
    first.run(f"ip rule add {partition}; systemctl restart phalanx; ! phalanx ok-to-stop")
    expect("node-1 can stop" in first.run("cd current; " + printed("Roll back")))
    first.run(f"ip rule delete {partition}")
    expect_data(hosts)


# ---- Keys


def hosts_with_a_backup(story):
    hosts = installed_hosts(story)
    write_settings(hosts, start_bucket(story, hosts[0]))
    install(hosts)
    hosts[0].run(printed("Check the backup"))
    return hosts


def copy(source, path, hosts):
    content = source.run(f"cat {path}")
    for host in hosts:
        host.run(f"umask 077; cat >{path}", content)


def key_of(host, name):
    return host.run(f"grep -Po '^{name}=\\K.*' {SETTINGS}").strip()


class Rotation:
    """The keys of one setting at each step of the manual's table."""

    def __init__(self, host, name, old=None):
        self.name, self.old, self.new = name, old or key_of(host, name), host.run("phalanx keygen").strip()

    def keys(self, step):
        listed = re.search(rf"(?m)^\| {step}\. .* \| `([A-Z,]+)` \|$", (ROOT / "docs/secure.md").read_text())[1]
        return listed.replace("OLD", self.old).replace("NEW", self.new)

    def edit(self, step):
        return f"sed -i '/^{self.name}=/c {self.name}={self.keys(step)}' {SETTINGS}; "

    def take_step(self, hosts, step):
        on_all(hosts, self.edit(step))
        on_all(hosts, printed("Rolling restart"))
        expect_voters(hosts)

    def pasted_into(self, command):
        keys = re.search(r"Paste ([A-Z,]+)", command)[1].replace("OLD", self.old).replace("NEW", self.new)
        return f"echo {keys} | {{ {command.strip()}; }}"


def outlast_the_retention(hosts, verify):
    """Seven days are shortened to seconds."""
    expect("wrong key" in hosts[0].run(f"! ({verify}) 2>&1"))
    on_all(hosts, f"echo BACKUP_RETENTION=2s >>{SETTINGS}; " + printed("Rolling restart"))
    attempt = f"phalanx put color blue -timeout 60s; phalanx backup now -timeout 60s; ({verify}) || true"
    wait_until(lambda: "all valid" in hosts[0].run(attempt), 120, "that the objects of the old key are pruned")
    on_all(hosts, f"sed -i /^BACKUP_RETENTION=/d {SETTINGS}")


@test
def the_installed_cluster_rotates_its_cluster_key(story):
    first, *_ = hosts = configured_hosts(story)
    install(hosts)
    rotation, put_as_shop = Rotation(first, "CLUSTER_KEY"), printed(APPLICATION, 2)
    first.run(printed(APPLICATION) + put_as_shop)
    rotation.take_step(hosts, 1)
    first.run(rotation.pasted_into(printed(ROTATE)))
    for step in 2, 3:
        first.run(put_as_shop)
        wait_for_advice(first, f"step {step} is safe")
        rotation.take_step(hosts, step)
    first.run(put_as_shop)
    expect_data(hosts)
    on_all(hosts, f"! PHALANX_CLUSTER_KEY={rotation.old} phalanx get color -timeout 1s")


@test
def the_installed_cluster_gets_new_addresses_and_replaces_a_lost_key(story):
    first, *_ = hosts = configured_hosts(story)
    install(hosts)
    for host in hosts:
        old, host.address = host.address, host.address.replace("10.0.0.", "10.0.1.")
        host.run(f"ip address delete {old}/24 dev eth0; ip address add {host.address}/24 dev eth0")
    on_all(hosts, printed("Change all addresses"))
    on_all(hosts, "phalanx put color blue -timeout 60s")
    on_all(hosts, Rotation(first, "CLUSTER_KEY").edit(3) + "systemctl restart --no-block phalanx")
    on_all(hosts, "phalanx put color blue -timeout 60s")
    expect_data(hosts)


def wait_for_backends(balancer, hosts):
    def passing():
        return re.findall(r"(?m)^phalanx,(node-\d),.*,UP,.*,L7OK,", balancer.run("curl -s '127.0.0.1:8000/;csv'"))
    names = [host.name for host in hosts]
    wait_until(lambda: passing() == names, 60, f"that the load balancer uses {names}")


@test
def a_load_balancer_serves_an_application_and_leaves_a_partitioned_node(story):
    *hosts, balancer = configured_hosts(story, count=4)
    install(hosts)
    for host in hosts:
        host.run(f"cat >>{SETTINGS}", printed("Use a load balancer", language="ini"))
        host.run(printed("Rolling restart"))
    hosts[0].run(printed(APPLICATION) + "cp -r /etc/shop /srv")
    balancer.run(f"cp -r /srv/shop /etc; echo {balancer.address} db.example.com >>/etc/hosts")
    balancer.run("cat >/etc/haproxy/haproxy.cfg; systemctl start haproxy", HAPROXY)
    put_as_shop = re.sub(r"PHALANX_ADDR=.*", "PHALANX_ADDR=db.example.com:9000", printed(APPLICATION, 2))
    wait_for_backends(balancer, hosts)
    balancer.run(put_as_shop)
    balancer.run("cd /etc/shop; curl -f --cacert ca.pem --cert shop.pem --key shop.key "
                 "https://db.example.com:9000/livez")

    *majority, partitioned = hosts
    partitioned.run("; ".join(f"ip route add blackhole {host.address}" for host in majority))
    wait_for_backends(balancer, majority)
    for _ in hosts:  # each connection goes to the next backend
        balancer.run(put_as_shop)
    partitioned.run("ip route flush type blackhole")
    wait_for_backends(balancer, hosts)


@test
def the_installed_cluster_rotates_its_backup_key(story):
    hosts = hosts_with_a_backup(story)
    rotation = Rotation(hosts[0], "BACKUP_KEY")
    rotation.take_step(hosts, 1)
    rotation.take_step(hosts, 2)
    outlast_the_retention(hosts, rotation.pasted_into(printed(ROTATE, 1)))
    rotation.take_step(hosts, 3)
    expect(all(rotation.old not in key_of(host, "BACKUP_KEY") for host in hosts))
    restore(hosts)
    expect_data(hosts)


@test
def the_installed_cluster_replaces_the_keys_of_a_compromised_host(story):
    first, second, lost = hosts_with_a_backup(story)
    kept = [first, second]
    on_all(kept, Rotation(first, "CLUSTER_KEY").edit(3) + "systemctl restart phalanx")
    first.run("phalanx put color blue -timeout 60s; " + manual.blocks("After a compromise")[1])
    on_all(kept, Rotation(first, "BACKUP_KEY").edit(2) + "systemctl restart phalanx")
    expect("all valid" in first.run("phalanx put secret later -timeout 60s; " + printed("Check the backup")))
    lost.run(f"! phalanx get secret -addr {first.address}:9000 -timeout 1s")
    expect("wrong key" in lost.run(f"! phalanx backup verify {BUCKET_URL} 2>&1"))


@test
def keys_in_files_go_to_new_hosts_and_rotate(story):
    first, *others = hosts = installed_hosts(story)
    write_settings([first], start_bucket(story, first))
    first.run(printed(KEYS_IN_FILES))
    for name in "phalanx.env", "CLUSTER_KEY", "BACKUP_KEY":
        copy(first, f"/etc/phalanx/{name}", others)
    on_all(others, printed(KEYS_IN_FILES))
    install(hosts)
    first.run(printed("Check the backup"))

    def take_step(rotation, step, message):
        for host in hosts:
            count = host.log(everything=True).count(message)
            host.run(f"cat >keys; cp keys /etc/phalanx/{rotation.name}", rotation.keys(step).replace(",", "\n") + "\n")
            wait_until(lambda host=host, count=count: host.log(everything=True).count(message) > count, 60, message)

    cluster_key, backup_key = (Rotation(first, name, first.run(f"cat /etc/phalanx/{name}").strip())
                               for name in ("CLUSTER_KEY", "BACKUP_KEY"))
    for step in 1, 2, 3:
        take_step(cluster_key, step, "key files reloaded")
    for step in 1, 2:
        take_step(backup_key, step, "loaded BACKUP_KEY_FILE")
    outlast_the_retention(hosts, backup_key.pasted_into(printed(ROTATE, 1)))
    take_step(backup_key, 3, "loaded BACKUP_KEY_FILE")
    expect_data(hosts)


if __name__ == "__main__":
    main()

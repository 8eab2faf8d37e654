"""Three hosts follow the manual with one mistake each time, and do what the product then prints."""

import re

from support import expect, main, test
from support.story import wait_until
from systemd_page import (
    SETTINGS,
    command_in,
    configured_hosts,
    expect_healthy,
    expect_voters,
    installed_hosts,
    on_all,
    printed,
    problems,
    start,
    start_bucket,
    use_peers,
    wait_for_advice,
    write_settings,
)

STOP = "systemctl stop phalanx"
VOLUME = "/var/lib/private/phalanx"


def put(host, key):
    host.run(f"phalanx put {key} yes -timeout 60s")


def expect_whole(hosts, *keys):
    expect_voters(hosts)
    put(hosts[0], "last")
    for host in hosts:
        expect(all(host.run(f"phalanx get {key} -timeout 60s") == "yes" for key in (*keys, "last")))
    expect_healthy(hosts)
    on_all(hosts, "phalanx health -strict")


def wait_for_journal(host, pattern):
    return wait_until(lambda: re.search(pattern, host.log()), 60, f"{pattern!r} on {host.name}")[0]


def wait_for_cluster_id(host, words):
    """The ID that follows these words in a problem that doctor reports."""
    return wait_until(lambda: re.search(rf"{words} (\w+)", str(problems(host))), 90, f"{words!r} on {host.name}")[1]


def rejoin(host, advice):
    expect("once with --rejoin" in advice, advice)
    host.run(printed("Rejoin a node"))


def start_too_early(story, count):
    hosts = installed_hosts(story)
    on_all(hosts[:count], "systemctl start phalanx; phalanx health -strict")
    put(hosts[0], "early")
    hosts[0].run(f"printf 'SEEDS=10.0.0.2\nBOOTSTRAP_EXPECT=3\n' >>{SETTINGS}")
    expect("systemctl restart" in wait_for_advice(hosts[0], "runs without the SEEDS"))
    write_settings(hosts)
    expect("systemctl restart" in wait_for_advice(hosts[0], "runs without the cluster key"))
    return hosts


@test
def one_service_started_before_its_file_was_edited(story):
    hosts = start_too_early(story, 1)
    start(reversed(hosts))
    expect_whole(hosts, "early")


@test
def all_services_started_before_their_files_were_edited(story):
    hosts = start_too_early(story, 3)
    start(hosts)
    for host, count in zip(hosts, (1, 0, 0), strict=True):
        advice = wait_for_advice(host, f"1 of the 3 voters in its settings, and {count} keys")
        host.run("! phalanx health -strict")
    on_all(hosts[1:], STOP)
    for host in hosts[1:]:
        rejoin(host, advice)
    expect_whole(hosts, "early")


@test
def one_service_with_peers_started_before_its_file_was_edited(story):
    hosts = start_too_early(story, 1)
    use_peers(hosts)
    start(hosts)
    advice = wait_for_advice(hosts[0], "created a cluster of its own")
    on_all(hosts[1:], STOP)
    for host in hosts[1:]:
        rejoin(host, advice)
        for verb in ("add", "promote"):
            command = command_in(advice, f"phalanx member {verb}").replace("NAME", host.name)
            hosts[0].run(f"until {command}; do sleep 1; done")
    expect_whole(hosts, "early")


def mount_volume(host):
    """A folder of another file system takes the place of a disk."""
    recipe = printed("Use a separate volume").replace("LABEL=phalanx", f"/srv/{host.name}")
    host.run(f"{STOP}; mkdir -p {host.name}; " + recipe.replace("ext4 ", "none bind,"))


def forget_volume(host):
    host.run(f"{STOP}; umount {VOLUME}; rm /etc/fstab; systemctl daemon-reload")


@test
def a_volume_lacks_its_label(story):
    [host] = installed_hosts(story, count=1)
    expect("is not a mountpoint" in host.run(f"! ({printed('Use a separate volume')}) 2>&1"))


@test
def members_start_without_their_volumes(story):
    hosts = configured_hosts(story)
    for host in hosts:
        host.run("umount /var/lib/private")
        mount_volume(host)
    start(hosts)
    expect_whole(hosts)

    story.say("a volume in fstab is required")
    hosts[2].run(f"{STOP}; umount {VOLUME}; sed -i.good 's/none bind,/ext4 /' /etc/fstab; systemctl daemon-reload")
    expect("dependency" in hosts[2].run("! systemctl start phalanx 2>&1"))
    story.say("a replaced volume raises nothing")
    hosts[2].run("rm -r node-3/*; mv /etc/fstab.good /etc/fstab; systemctl daemon-reload; systemctl start phalanx")
    expect_whole(hosts)

    story.say("nor does a removed member that returns on its system disk")
    forget_volume(hosts[2])
    hosts[0].run(printed("Replace a host"))
    start(hosts[2:])
    expect_whole(hosts)
    hosts[2].run(f"{STOP}; rm -r node-3/* {VOLUME}/*")
    mount_volume(hosts[2])
    start(hosts[2:])
    expect_whole(hosts)

    story.say("one member after another starts on its system disk")
    for host in hosts:
        forget_volume(host)
        start([host])
        advice = wait_for_advice(host, f"{host.name} started with an empty DATA_DIR")
        host.run("! phalanx health -strict")
        expect_voters(hosts)
        put(host, host.name)

    story.say("all volumes return at once")
    for host in hosts:
        mount_volume(host)
    on_all(hosts, "systemctl start --no-block phalanx")
    wait_for_advice(hosts[2], "their logs say what to do")
    wait_for_journal(hosts[0], "If not, stop all members, unmount their volumes, and start them")
    for host in hosts:
        forget_volume(host)
    start(hosts)
    for host in hosts:
        expect_voters(hosts)
        mount_volume(host)
        rejoin(host, advice)
    expect_whole(hosts, *(host.name for host in hosts))


@test
def a_lost_cluster_is_installed_under_another_label(story):
    hosts = installed_hosts(story)
    bucket = start_bucket(story, hosts[0])
    write_settings(hosts, bucket)
    on_all(hosts, f"printf 'BACKUP_RESTORE=auto\nCLUSTER=phalanx.shop\n' >>{SETTINGS}")
    start(hosts)
    put(hosts[0], "saved")
    hosts[0].run(printed("Check the backup"))
    on_all(hosts, printed("Start over") + f"sed -i s/phalanx.shop/phalanx.store/ {SETTINGS}")
    start(hosts)
    command = command_in(wait_for_advice(hosts[0], "under another label"), "phalanx backup restore")
    old = wait_for_cluster_id(hosts[0], "stopped cluster")
    on_all(hosts, STOP)
    on_all(hosts, command.replace("URL", "s3://bucket/phalanx").replace("ID", old).replace("DIR", "/var/lib/phalanx"))
    start(hosts)
    expect("Move the folder" in wait_for_advice(hosts[0], "would not choose this cluster"))
    empty = wait_for_cluster_id(hosts[0], "also holds cluster")
    expect(empty != old)
    for name in list(bucket.objects):
        if f"/{empty}/" in name:
            del bucket.objects[name]
    expect_whole(hosts, "saved")


@test
def a_name_in_peers_is_misspelled(story):
    hosts = configured_hosts(story)
    use_peers(hosts)
    on_all(hosts, f"sed -i s/,node-3=/,node3=/ {SETTINGS}")
    start(hosts)
    wait_for_advice(hosts[0], "node-3: its NODE_ID is missing or misspelled in this node's PEERS")
    expect(not any("CLUSTER" in str(problems(host)) for host in hosts))
    on_all(hosts, f"sed -i s/,node3=/,node-3=/ {SETTINGS}")
    start(hosts)
    expect_whole(hosts)


@test
def the_shared_file_has_a_node_id(story):
    hosts = configured_hosts(story)
    on_all(hosts, f"echo NODE_ID=node-1 >>{SETTINGS}")
    start(hosts)
    wait_for_advice(hosts[0], "several running nodes have the NODE_ID node-1")
    expect(len(problems(hosts[0])) == 1, problems(hosts[0]))
    on_all(hosts, f"sed -i /^NODE_ID=/d {SETTINGS}")
    start(hosts)
    expect_whole(hosts)


@test
def a_firewall_drops_packets(story):
    hosts = configured_hosts(story)
    hosts[2].run("iptables -A INPUT -i eth0 -p udp -j DROP; iptables -A INPUT -i eth0 -p tcp -j DROP")
    start(hosts)
    for cause in ("UDP is blocked", "a firewall drops the packets"):
        wait_for_advice(hosts[2], cause)
        expect(not any("TLS" in str(problems(host)) for host in hosts))
        hosts[2].run("iptables -D INPUT 1")
    expect_whole(hosts)


@test
def a_setting_works_only_for_root_or_on_another_host(story):
    hosts = configured_hosts(story)
    start(hosts)
    host = hosts[0]
    host.run(f"grep -v ^BACKUP_KEY= {SETTINGS} >good.env; umask 077; phalanx keygen >/etc/phalanx/key")
    for line in ("GOSSIP_KEY_FILE=/etc/phalanx/key", "DATA_DIR=/srv/data", "GRPC_ADDR=10.0.0.2:9000"):
        name = line.partition("=")[0]
        host.run(f"cp good.env {SETTINGS}; echo {line} >>{SETTINGS}")
        expect(f"warning: {name}" in host.run(f"set -a; . {SETTINGS}; phalanx-server --check-config 2>&1"))
        host.run(f"! ({printed('Rolling restart')})")
        wait_for_journal(host, f"phalanx-server: {name}")
        host.run("systemctl is-active phalanx")
    host.run(f"cp good.env {SETTINGS}")
    expect(host.run(f"set -a; . {SETTINGS}; phalanx-server --check-config 2>&1 >/dev/null") == "")
    host.run(printed("Rolling restart"))
    expect_whole(hosts)


@test
def a_line_that_systemd_drops_fails_the_unit_but_other_failures_are_retried(story):
    [host] = installed_hosts(story, count=1)
    show_pid = "systemctl show --value -p MainPID phalanx"
    host.run(f"mv {SETTINGS} good.env; systemctl start phalanx; systemctl reload phalanx")
    host.run(f"cp good.env {SETTINGS}; systemctl restart phalanx; systemctl reload phalanx")
    host.run(f'echo "export BACKUP_KEY=$(phalanx keygen)" >>{SETTINGS}; ! systemctl reload phalanx')
    wait_for_journal(host, r"line \d+: systemd ignores this line")
    host.run("systemctl is-active phalanx")
    expect("control process exited" in host.run("! systemctl restart phalanx 2>&1"))
    wait_until(lambda: host.run("systemctl is-active phalanx || true") == "failed\n", 60, "the end of the restarts")
    host.run(f"sed -i '$s/^export //' {SETTINGS}; systemctl start phalanx")
    for _ in range(2):
        killed = host.run(show_pid)
        host.run("systemctl kill -s KILL phalanx")
        wait_until(lambda killed=killed: host.run(show_pid) not in (killed, "0\n"), 60, "a restart")


@test
def an_upgrade_stops_no_node_whose_settings_the_new_version_refuses(story):
    [host] = installed_hosts(story, "previous", count=1)
    show_pid = "systemctl show --value -p MainPID phalanx"
    upgrade = "apt install -y --reinstall ./current/phalanx_*.deb"
    bucket = start_bucket(story, host)
    host.run(f"cat >>{SETTINGS}", "".join(f"{name}={value}\n" for name, value in bucket.settings.items()))
    host.run(f"cp {SETTINGS} good.env; systemctl start phalanx")
    put(host, "early")
    for line, cause in ("ROOT_PASSWORD=of-a-cron-job", "ROOT_PASSWORD"), ("NODE_REGION=$REGION", "expands no"):
        old = host.run(show_pid)
        said = host.run(f"echo '{line}' >>{SETTINGS}; ! {upgrade} 2>&1")
        expect(cause in said and "The old version keeps running" in said, said)
        expect(host.run(show_pid) == old)
        put(host, "refused")
        host.run(f"cp good.env {SETTINGS}; " + re.search("then run: (.*)", said)[1].strip())
        expect(host.run(show_pid) not in (old, "0\n"))

    story.say("an outage of the bucket holds no upgrade back, and a stopped service stays stopped")
    bucket.refusal, old = lambda _: (503, "ServiceUnavailable"), host.run(show_pid)
    host.run(upgrade)
    expect(host.run(show_pid) not in (old, "0\n") and host.run("phalanx get early -timeout 60s") == "yes")
    host.run(f"{STOP}; echo export TICK_MS=100 >>{SETTINGS}; {upgrade}; ! systemctl is-active phalanx")


@test
def a_majority_is_rolled_back(story):
    hosts = configured_hosts(story)
    start(hosts)
    expect_voters(hosts)
    on_all(hosts[1:], f"{STOP}; cp -a {VOLUME} {VOLUME}.old; systemctl start phalanx")
    put(hosts[0], "later")
    expect_whole(hosts, "later")
    on_all(hosts[1:], f"{STOP}; rm -r {VOLUME}; mv {VOLUME}.old {VOLUME}")
    on_all(hosts[1:], "systemctl start --no-block phalanx")
    advice = wait_for_journal(hosts[1], "if_a_majority_was_rolled_back=.*")
    on_all(hosts, STOP)
    on_all(hosts, command_in(advice, "phalanx recover").replace("DIR", "/var/lib/phalanx"))
    start(hosts)
    expect_whole(hosts, "later")


if __name__ == "__main__":
    main()

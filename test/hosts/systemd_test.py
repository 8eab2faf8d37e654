"""The variations of docs/systemd.md, as printed. life_test.py has the standard installation."""

import re

from support import expect, main, test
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
    """The settings file supplies the credentials, but only the operator decides to read the backup."""
    bucket.refusal = lambda _: (403, "AccessDenied")
    recipe = printed("Quorum loss")
    expect("AccessDenied" in host.run(f"! ({recipe}) 2>&1"))
    expect("set BACKUP_URL" in host.run(recipe.replace(f"BACKUP_URL={BUCKET_URL} ", "")))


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
    on_all(hosts, printed("Keep the keys in files") * 2 + printed("Rolling restart"))
    expect(not re.search("(?m)^(CLUSTER|BACKUP)_KEY=", hosts[0].run(f"cat {SETTINGS}")))
    restore(hosts)
    expect_data(hosts)
    recover_without_the_bucket(hosts[0], bucket)


@test
def a_cluster_without_a_bucket_restores_from_a_directory_and_starts_over(story):
    hosts = configured_hosts(story)
    install(hosts)
    on_all(hosts, printed("Back up to a directory"))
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


if __name__ == "__main__":
    main()

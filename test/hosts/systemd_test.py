"""Three hosts follow docs/systemd.md as printed, each block in a new shell. The bucket is a mock."""

import re

from support import expect, main, test
from support.story import wait_until
from systemd_page import (
    INSTALL,
    RECOVER,
    SETTINGS,
    expect_three_voters,
    installed_hosts,
    on_all,
    printed,
    start,
    start_bucket,
    write_settings,
)

# The CLI of 2.6 does not read the settings file.
AS_ADMIN = f"if phalanx version | grep -q ' 2\\.6\\.'; then set -a; . {SETTINGS}; set +a; fi; "
APPLICATION = "Give an application access"
BUCKET_URL = "s3://bucket/phalanx"


def expect_serving(hosts, color, then):
    for host in hosts:
        expect((found := host.run(AS_ADMIN + "phalanx get color -timeout 90s")) == color, host.name, found)
        expect(host.run("systemctl show -P NRestarts phalanx") == "0\n", host.name, "was restarted")
    for host in hosts:
        host.run(AS_ADMIN + f"phalanx ok-to-stop {host.name} -wait 2m")
    hosts[0].run(AS_ADMIN + f"phalanx put color {then} -timeout 60s")
    said = hosts[0].run("runuser -u shop -- bash -e", printed(APPLICATION, 2) + "! phalanx put color any 2>&1")
    expect(said.startswith("revision ") and "PERMISSION_DENIED" in said, said)


def expect_one_owner(host):
    """Before the start, at which the unit would correct it."""
    owners = set(host.run(r"find /var/lib/phalanx/ -printf '%U\n'").split())
    expect(len(owners) == 1 and owners != {"0"}, owners)


def install(hosts, bucket=None):
    write_settings(hosts, bucket)
    start(hosts)
    expect("no problems found" in hosts[0].run(AS_ADMIN + printed(INSTALL, 3)))
    security = re.search(r"security .*", hosts[0].run(AS_ADMIN + "phalanx status"))[0]
    expect("authentication" in security and "off" not in security, security)
    hosts[0].run(AS_ADMIN + printed(APPLICATION) + "useradd shop; " + printed(APPLICATION, 1))


def check_backup(hosts, url=BUCKET_URL):
    expect("all valid" in hosts[1].run(AS_ADMIN + printed("Check the backup").replace(BUCKET_URL, url)))


def change_version(hosts, folder, command):
    version = hosts[0].run(f"dpkg-deb --field {folder}/*.deb Version").strip()
    expect(version not in hosts[0].run(AS_ADMIN + "phalanx members"))
    for host in hosts:
        settings = host.run(f"cat {SETTINGS}")
        host.run(f"cd {folder}; {AS_ADMIN}{command}")
        expect(host.run(f"cat {SETTINGS}") == settings)
    wait_until(lambda: hosts[0].run(AS_ADMIN + "phalanx members").count(version) >= 3, 30, f"{version} on all members")


def upgrade(hosts):
    hosts[2].run("chown -R root: /var/lib/phalanx/log")  # as a recovery by 2.5 left it
    change_version(hosts, "current", printed("Upgrade"))
    expect_serving(hosts, "blue", then="green")


def roll_back(hosts, before=""):
    change_version(hosts, "previous", before + printed("Upgrade", 1))
    expect_serving(hosts, "green", then="blue")


def roll_back_stopped_nodes(hosts):
    roll_back(hosts, before="phalanx ok-to-stop -wait 2m; systemctl stop phalanx; ")


def recover(hosts):
    on_all(hosts[1:], printed("Start over"))
    hosts[0].run(printed(RECOVER))
    expect_one_owner(hosts[0])
    on_all(hosts, printed(RECOVER, 1))
    expect_serving(hosts, "green", then="red")


def recover_without_the_bucket(hosts, bucket):
    """The settings file supplies the credentials, but only the operator decides to read the backup."""
    bucket.refusal = lambda _: (403, "AccessDenied")
    expect("AccessDenied" in hosts[0].run(f"! ({printed(RECOVER)}) 2>&1"))
    expect("set BACKUP_URL" in hosts[0].run(printed(RECOVER).replace(f"BACKUP_URL={BUCKET_URL} ", "")))


def restore_snapshot(hosts):
    hosts[0].run(AS_ADMIN + "umask 077; phalanx snapshot save backup.snap; phalanx put color lost")
    on_all(hosts, printed("Restore"))
    on_all(hosts, printed("Restore", 2))
    expect_one_owner(hosts[0])
    on_all(hosts, printed(RECOVER, 1))
    expect_serving(hosts, "red", then="white")


def rejoin(hosts):
    for _ in range(2):
        before = hosts[2].run("ls /var/lib/phalanx/").count("aside-")
        hosts[2].run(printed("One-time flags"))
        expect(hosts[2].run("ls /var/lib/phalanx/").count("aside-") == before + 1)
    expect_serving(hosts, "white", then="black")


def fail_to_restore(hosts, bucket):
    bucket.refusal = lambda _: (403, "AccessDenied")
    hosts[0].run("phalanx put unsaved yes")
    hosts[0].run("systemctl reload phalanx")
    on_all(hosts, printed("Restore"))
    on_all(hosts, "! " + printed("Restore", 1))
    bucket.refusal = lambda _: None
    on_all(hosts, printed(RECOVER, 1))
    expect(hosts[0].run("phalanx get unsaved -timeout 60s") == "yes")


def restore_backup(hosts, url=BUCKET_URL):
    check_backup(hosts, url)
    on_all(hosts, printed("Restore"))
    on_all(hosts, printed("Restore", 1).replace(BUCKET_URL, url))
    expect_one_owner(hosts[0])
    on_all(hosts, printed(RECOVER, 1))
    expect_serving(hosts, "blue", then="green")


def renew_certificate(hosts):
    read_key = "runuser -u shop cat /etc/shop/shop.key"
    old = hosts[0].run(read_key)
    hosts[0].run(printed("Renew a certificate"))
    expect(hosts[0].run(read_key) != old)


def move_keys_to_files(hosts):
    on_all(hosts, printed("Keep the keys in files") * 2 + printed("Change a setting"))
    expect(not re.search("(?m)^(CLUSTER|BACKUP)_KEY=", hosts[0].run(f"cat {SETTINGS}")))


def open_dashboard(hosts):
    page = hosts[0].run(f"coproc {printed('Open the dashboard')}"
                        'read -r url <&"${COPROC[0]}"; curl -fsS --compressed "$url"; kill $!')
    expect("<html" in page, page)


def keep_the_keys_from_others(hosts):
    host = hosts[0]
    expect("KEY=" not in host.run("phalanx lock job -- env").replace("LOCK_KEY=", ""))
    host.run("phalanx get color -addr 10.0.0.2:9000")
    host.run(f"AWS_PAGER=less phalanx backup list {BUCKET_URL}")
    expect("no S3 credentials" in host.run(f"! AWS_ACCESS_KEY_ID=other phalanx backup list {BUCKET_URL} 2>&1"))
    host.run("! phalanx get color -context none -timeout 1s")
    host.run("! runuser -u shop -- phalanx get color -timeout 1s")
    host.run("DATA_DIR=other GRPC_ADDR=127.0.0.1:9001 DEBUG_ADDR=off phalanx-server 2>/dev/null & "
             "phalanx put in plaintext -addr 127.0.0.1:9001 -timeout 30s; kill $!")


def start_over(hosts):
    on_all(hosts, printed("Start over") + f"sed -i '/^BACKUP_URL=/s|$|/new|' {SETTINGS}")
    start(hosts)
    expect_three_voters(hosts)
    hosts[0].run("! phalanx get color")


def follow(story, hosts, *steps):
    for step in steps:
        story.say(step.__name__)
        step(hosts)


@test
def the_installation_takes_at_most_ten_lines(_story):
    expect(sum(printed(INSTALL, index).count("\n") * hosts for index, hosts in enumerate((3, 1, 3, 1))) <= 10)


@test
def a_new_cluster_is_secure_and_restores_from_its_bucket(story):
    hosts = installed_hosts(story, needs_previous=True)
    bucket = start_bucket(story, hosts[0])
    install(hosts, bucket)
    fail_to_restore(hosts, bucket)
    follow(story, hosts, open_dashboard, keep_the_keys_from_others, move_keys_to_files, renew_certificate,
           restore_backup, roll_back_stopped_nodes)


@test
def a_cluster_without_a_bucket_restores_from_a_directory(story):
    hosts = installed_hosts(story)
    install(hosts)
    on_all(hosts, printed("Back up to a directory"))
    restore_backup(hosts, "file:///srv/backup")
    start_over(hosts)


@test
def the_runbooks_work_after_a_package_upgrade(story):
    hosts = installed_hosts(story, "previous", needs_previous=True)
    bucket = start_bucket(story, hosts[0])
    install(hosts, bucket)
    follow(story, hosts, check_backup, upgrade, roll_back, upgrade, check_backup, recover, restore_snapshot, rejoin)
    recover_without_the_bucket(hosts, bucket)


if __name__ == "__main__":
    main()

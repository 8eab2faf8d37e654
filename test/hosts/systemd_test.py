"""Three hosts follow docs/systemd.md as printed, each block in a new shell. The bucket is a mock.

PHALANX_PREVIOUS is the previous server in its source tree; see test/upgrade/run.sh. PHALANX_PACKAGE and
PHALANX_PREVIOUS_PACKAGE name finished packages instead."""

import os
import pathlib
import re
import shutil

import manual
from engine import run
from support import expect, main, test
from support.s3 import Bucket
from support.story import SERVER, wait_until
from systemd_host import start_hosts

SETTINGS = "/etc/phalanx/phalanx.env"
AS_ADMIN = f"set -a; . {SETTINGS}; set +a; "
INSTALL = "Install a cluster"
APPLICATION = "Give an application access"
RECOVER = "Recover from quorum loss"


def printed(heading, index=0):
    return manual.blocks(heading, "systemd")[index]


def make_package(folder, finished, server):
    folder.mkdir(parents=True)
    if finished:
        shutil.copy(finished, folder)
        return
    build = pathlib.Path(server).parents[1]
    run("cmake", "--build", build, "--target", "manual")
    run(build.parent / "scripts/package.sh",
        env={**os.environ, "PACKAGE_DIR": str(folder), "DPKG_DEB_COMPRESSOR_TYPE": "none"})


def on_all(hosts, script):
    for host in hosts:
        host.run(script)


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


def install(hosts, folder, bucket=None):
    on_all(hosts, f"cd {folder}; " + printed(INSTALL))
    values = dict(line.split("=") for line in hosts[0].run(printed(INSTALL, 1)).split())
    example = manual.blocks(INSTALL, "systemd", "ini")[0]
    if bucket:
        example += "AWS_ENDPOINT_URL_S3=...\n"
        values |= bucket.settings
    else:
        example = re.sub(r"(BACKUP_URL|AWS_).*\n", "", example)
    example = re.sub(r"(\w+)=\.\.\.", lambda line: f"{line[1]}={values[line[1]]}", example)
    for host in hosts:
        host.run(f"cat >{SETTINGS}", example.replace("node-1", host.name, 1).replace("10.0.0.1", host.address, 1))
        host.run(printed(INSTALL, 2))
        expect(host.run(f"stat -c %a {SETTINGS}") == "600\n")
    security = re.search(r"security .*", hosts[0].run(printed(INSTALL, 3)))[0]
    expect("authentication" in security and "off" not in security, security)
    hosts[0].run(printed(APPLICATION) + "useradd shop; " + printed(APPLICATION, 1))


def start_bucket(story, host):
    return host.in_network(lambda: Bucket(story, page_size=1000, host=host.address))


def check_backup(hosts):
    expect("all valid" in hosts[1].run(printed("Check the backup")))


def change_version(hosts, folder, command):
    version = hosts[0].run(f"dpkg-deb --field {folder}/*.deb Version").strip()
    expect(version not in hosts[0].run(AS_ADMIN + "phalanx members"))
    for host in hosts:
        settings = host.run(f"cat {SETTINGS}")
        host.run(f"cd {folder}; {command}")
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
    roll_back(hosts, before=AS_ADMIN + 'phalanx ok-to-stop "$NODE_ID" -wait 2m; systemctl stop phalanx; ')


def recover(hosts):
    on_all(hosts[1:], printed("Restore"))
    hosts[0].run(printed(RECOVER))
    expect_one_owner(hosts[0])
    on_all(hosts, printed(RECOVER, 1))
    expect_serving(hosts, "green", then="red")


def restore_snapshot(hosts):
    hosts[0].run(AS_ADMIN + "umask 077; phalanx snapshot save backup.snap; phalanx put color lost")
    on_all(hosts, printed("Restore"))
    on_all(hosts, printed("Restore", 1))
    expect_one_owner(hosts[0])
    on_all(hosts, printed(RECOVER, 1))
    expect_serving(hosts, "red", then="white")


def rejoin(hosts):
    hosts[2].run(printed("One-time flags"))
    expect("aside-1" in hosts[2].run("ls /var/lib/phalanx/"))
    expect_serving(hosts, "white", then="black")


def restore_backup(hosts):
    check_backup(hosts)
    on_all(hosts, printed("Restore"))
    hosts[0].run(printed("Restore", 2))
    expect_one_owner(hosts[0])
    on_all(hosts, printed(RECOVER, 1))
    expect_serving(hosts, "blue", then="green")


def renew_certificate(hosts):
    read_key = "runuser -u shop cat /etc/shop/shop.key"
    old = hosts[0].run(read_key)
    hosts[0].run(printed("Renew a certificate"))
    expect(hosts[0].run(read_key) != old)


def hosts_with_packages(story):
    shared, given = story.directory / "shared", os.environ.get
    make_package(shared / "previous", given("PHALANX_PREVIOUS_PACKAGE"), given("PHALANX_PREVIOUS"))
    make_package(shared / "current", given("PHALANX_PACKAGE"), SERVER)
    return start_hosts(story, 3, shared)


def follow(story, hosts, *steps):
    for step in steps:
        story.say(step.__name__)
        step(hosts)


@test
def a_new_cluster_is_secure_and_restores_from_its_bucket(story):
    hosts = hosts_with_packages(story)
    install(hosts, "current", start_bucket(story, hosts[0]))
    follow(story, hosts, renew_certificate, restore_backup, roll_back_stopped_nodes)


@test
def a_cluster_without_a_bucket_restores_from_a_directory(story):
    hosts = hosts_with_packages(story)
    install(hosts, "current")
    on_all(hosts, printed("Back up to a directory"))
    restore_backup(hosts)


@test
def the_runbooks_work_after_a_package_upgrade(story):
    hosts = hosts_with_packages(story)
    install(hosts, "previous", start_bucket(story, hosts[0]))
    follow(story, hosts, check_backup, upgrade, roll_back, upgrade, check_backup, recover, restore_snapshot, rejoin)


if __name__ == "__main__":
    main()

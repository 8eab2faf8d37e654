"""The steps of the manual that several tests share. Each block runs as printed, in a new shell.

PHALANX_PREVIOUS is the previous server in its source tree; see test/upgrade/run.sh. PHALANX_PACKAGE and
PHALANX_PREVIOUS_PACKAGE name finished packages instead."""

import contextlib
import json
import os
import pathlib
import re
import shutil

import manual
from engine import run
from support import expect
from support.s3 import Bucket
from support.story import SERVER, wait_until
from systemd_host import start_hosts

SETTINGS = "/etc/phalanx/phalanx.env"
INSTALL = "Install a cluster"
# A busy machine and the tests' own restarts cause these.
OF_LOAD = {"PhalanxElections", "PhalanxSlowDisk", "PhalanxSlowCommits", "PhalanxCpuStarved"}


def printed(heading, index=0, language="sh"):
    return manual.blocks(heading, language)[index]


def printed_rollback(host, hosts):
    others = ",".join(f"{other.address}:9000" for other in hosts if other is not host)
    return printed("Roll back").replace("10.0.0.2:9000,10.0.0.3:9000", others)


def make_package(folder, finished, server):
    folder.mkdir(parents=True)
    if finished:
        shutil.copy(finished, folder)
        return
    build = pathlib.Path(server).parents[1]
    alone = ("flock", build)  # other tests may use this build at the same time
    run(*alone, "cmake", "--build", build, "--target", "manual")
    staged = folder / "staged"  # the hosts have this machine's libraries
    run(*alone, "cmake", "--install", build, "--prefix=/usr/local", "--strip", env=os.environ | {"DESTDIR": staged})
    run(build.parent / "scripts/package.sh", env=os.environ | {
        "PACKAGE_TREE": staged / "usr/local", "PACKAGE_DIR": folder, "DPKG_DEB_COMPRESSOR_TYPE": "none"})
    shutil.rmtree(staged)


def on_all(hosts, script):
    for host in hosts:
        host.run(script)


def installed_hosts(story, folder="current", count=3, installed=None):
    """The first `installed` hosts get the package of that folder; by default, all do."""
    shared, given = story.directory / "shared", os.environ.get
    if folder == "previous":
        make_package(shared / "previous", given("PHALANX_PREVIOUS_PACKAGE"), given("PHALANX_PREVIOUS"))
    make_package(shared / "current", given("PHALANX_PACKAGE"), SERVER)
    hosts = start_hosts(story, count, shared)
    on_all(hosts[:installed], f"cd {folder}; " + printed(INSTALL))
    return hosts


def start_bucket(story, host):
    return host.in_network(lambda: Bucket(story, page_size=1000, host=host.address))


def write_settings(hosts, bucket=None):
    """All hosts get the same file."""
    values = dict(line.split("=", 1) for line in hosts[0].run(printed(INSTALL, 1)).split())
    example = printed(INSTALL, language="ini")
    if bucket:
        example += "AWS_ENDPOINT_URL_S3=...\n"
        values |= bucket.settings
    else:
        example = re.sub(r"(BACKUP_URL|AWS_).*\n", "", example)
    example = re.sub(r"(\w+)=\.\.\.", lambda line: f"{line[1]}={values[line[1]]}", example)
    for host in hosts:
        host.run(f"cat >{SETTINGS}", example)
        expect(host.run(f"stat -c %a {SETTINGS}") == "600\n")


def use_peers(hosts):
    lines = printed("Run without UDP", language="ini")
    for host in hosts:
        host.run(f"sed -i '/^SEEDS=/d; /^BOOTSTRAP_EXPECT=/d' {SETTINGS}; cat >>{SETTINGS}",
                 lines.replace("node-1", host.name, 1).replace("10.0.0.1", host.address, 1))


def configured_hosts(story, count=3):
    hosts = installed_hosts(story, count=count)
    write_settings(hosts)
    return hosts


def start(hosts):
    on_all(hosts, printed(INSTALL, 2))


def expect_one_owner(host):
    """Before the start, at which the unit would correct it."""
    owners = set(host.run(r"find /var/lib/phalanx/ -printf '%U\n'").split())
    expect(len(owners) == 1 and owners != {"0"}, owners)


@contextlib.contextmanager
def stopped(hosts):
    """The first and the last step of a restore."""
    on_all(hosts, printed("Restore"))
    yield
    expect_one_owner(hosts[0])
    on_all(hosts, printed("Restore", 2))


def expect_voters(hosts):
    def count(host):
        return len(re.findall(r"(?m)^\S+ +\S+ +(voter|leader) ", host.run("phalanx members || true")))
    for host in hosts:
        wait_until(lambda host=host: count(host) == len(hosts), 90, f"{len(hosts)} voters on {host.name}")
        host.run("phalanx ok-to-stop -wait 2m")


def problems(host):
    return json.loads(host.run("phalanx doctor -o json || true"))["problems"]


def is_caused_by_the_test(problem):
    """A cluster's whole life takes minutes here, so its planned restarts exceed the limit for an hour."""
    is_planned = problem["check"] == "PhalanxMemberFlapping" and "crashed" not in problem["text"]
    return is_planned or problem["check"] in OF_LOAD


def expect_healthy(hosts):
    """doctor asks every member, and compares their protections."""
    expect_voters(hosts)
    wait_until(lambda: all(map(is_caused_by_the_test, problems(hosts[-1]))), 90, "no problems")
    expect("off" not in re.search(r"security .*", hosts[-1].run("phalanx status"))[0])


def wait_for_advice(host, cause):
    """Returns the action of the problem in which doctor names this cause."""
    def find():
        return next((one["action"] for one in problems(host) if cause in one["text"] + one["action"]), None)
    return wait_until(find, 90, f"that doctor says {cause!r} on {host.name}")


def command_in(advice, start_of_it):
    return re.search(f"`({start_of_it}.*?)`", advice)[1]

"""One cluster lives through the operator's pages of the manual, beside a steady writer.

Each block runs as printed, in a new shell. The bucket is a mock, and "10m ago" is shortened to seconds."""

import itertools
import json
import re
import signal
import time

from support import expect, main, test
from support.story import TIME_LIMIT_S, wait_until
from systemd_page import (
    INSTALL,
    SETTINGS,
    command_in,
    expect_healthy,
    expect_one_owner,
    installed_hosts,
    on_all,
    printed,
    printed_rollback,
    start,
    start_bucket,
    stopped,
    wait_for_advice,
    write_settings,
)

APPLICATION = "Give an application access"
# The cluster begins on the previous release, which lacks `invite`. systemd_test.py runs today's recipe.
ACCESS_IN_THE_PREVIOUS_RELEASE = """phalanx user add shop -no-password
phalanx role add shop
phalanx role grant shop readwrite shop/ -prefix
phalanx user grant shop shop
phalanx cert shop -dir /etc/shop
"""
WRITE_FOREVER = """for ((number = 1; ; number++)); do
    echo "shop/log/$number $(phalanx put shop/log/$number '' -timeout 2m 2>&1 | tail -1)"
    sleep 0.2
done
"""


class Writer:
    """The application. It puts one new key after another, with its own certificate."""

    def __init__(self, host):
        self.host = host
        host.run("cat >writer.sh", printed(APPLICATION, 2).replace("phalanx put", "# ") + WRITE_FOREVER)
        host.run("systemd-run -u writer --uid shop -p StandardOutput=append:/srv/writer.log bash /srv/writer.sh")

    def results(self):
        return dict(line.split(" ", 1) for line in self.host.run("cat writer.log || true").splitlines())

    def acknowledged(self):
        """The revision of each key."""
        return {key: int(said.split()[1]) for key, said in self.results().items() if said.startswith("revision ")}

    def wait_for_more(self):
        count = len(self.acknowledged())
        wait_until(lambda: len(self.acknowledged()) >= count + 5, 120, "more writes")


class Life:
    def __init__(self, story):
        self.machines = installed_hosts(story, "previous", count=6, installed=3)
        self.hosts = self.machines[:3]
        self.first = self.hosts[0]
        self.bucket = start_bucket(story, self.first)
        self.writer = None
        self.discarded = set()  # the acknowledged keys that a restore has dropped on purpose
        self.retried = set()  # the put that spanned a restore may be in the logs of both clusters
        self.undo_commands = []

    def check(self):
        expect_healthy(self.hosts)
        self.writer.wait_for_more()
        written = self.writer.acknowledged()
        for earlier, later in itertools.pairwise(written.values()):
            expect(earlier < later, "the revision fell from", earlier, "to", later)
        for host in self.hosts:
            missing = written.keys() - set(host.run("phalanx scan -prefix shop/log/ -timeout 60s").split())
            expect(missing <= self.discarded, host.name, "has lost", missing - self.discarded)
            expect(self.discarded - missing <= self.retried, host.name, "still has", self.discarded - missing)
            expect(host.run("systemctl show -P NRestarts phalanx") == "0\n", host.name, "has crashed")

    def written_after(self, revision):
        return {key for key, written in self.writer.acknowledged().items() if written > revision}

    def join(self, host):
        host.run("cd current; " + printed(INSTALL))
        host.run(f"cat >{SETTINGS}", self.first.run(f"cat {SETTINGS}"))
        start([host])
        self.hosts.append(host)

    def change_version(self, folder, command_for):
        version = self.first.run(f"dpkg-deb --field {folder}/*.deb Version").strip()
        expect(version not in self.hosts[1].run("phalanx members"))
        for host in self.hosts:
            settings = host.run(f"cat {SETTINGS}")
            host.run(f"cd {folder}; {command_for(host)}")
            expect(host.run(f"cat {SETTINGS}") == settings)
        wait_until(lambda: self.first.run("phalanx members").count(version) >= 3, 30, f"{version} on all members")


# ---- Steps during which no write may fail


def install(life):
    write_settings(life.hosts, life.bucket)
    start(life.hosts)
    expect("no problems found" in life.first.run(printed(INSTALL, 3)))
    life.first.run(ACCESS_IN_THE_PREVIOUS_RELEASE + "useradd shop; " + printed(APPLICATION, 1))
    said = life.first.run("runuser -u shop -- bash -e", printed(APPLICATION, 2) + "! phalanx put color any 2>&1")
    expect(said.startswith("revision ") and "PERMISSION_DENIED" in said, said)
    life.writer = Writer(life.first)


def restart(life):
    on_all(life.hosts, f"sed -i /^DEBUG_ADDR=/s/127.0.0.1/0.0.0.0/ {SETTINGS}; " + printed("Rolling restart"))
    expect("phalanx_" in life.first.run("curl -fsS 10.0.0.2:8080/metrics"))


def upgrade(life):
    expect("all valid" in life.first.run(printed("Check the backup")))
    life.change_version("current", lambda _host: printed("Upgrade"))


def roll_back_with_a_node_down(life):
    life.first.run("systemctl stop phalanx; chown -R root: /var/lib/phalanx/log")  # as a copy by root leaves it
    life.change_version("previous", lambda host: printed_rollback(host, life.hosts))


def use(life):
    run = life.first.run
    expect(re.search(r"root.*delete\tshop/owner", run(printed("Read and write keys"))))
    expect("color = blue" in run(printed("Distribute configuration")))
    expect(re.search(r"token \d+", run(printed("Run a job on one machine at a time"))))
    expect("shop" in run(printed("Monitor")))
    page = run(f"coproc {printed('Open the dashboard')}"
               'read -r url <&"${COPROC[0]}"; curl -fsS --compressed "$url"; kill $!')
    expect("<html" in page, page)


def undo_a_delete(life):
    life.first.run("phalanx delete shop/color")
    listed = life.first.run(printed("Undo a delete or an overwrite"))
    life.first.run(re.search(r"deleted by root.*\n(.*)", listed)[1] + " -yes")
    expect(life.first.run("phalanx get shop/color") == "blue")


def grow(life):
    on_all(life.hosts, printed("Add hosts") + printed("Rolling restart"))
    for host in life.machines[3:5]:
        life.join(host)


def replace_a_dead_host(life):
    life.hosts.pop(2).run("ip link set eth0 down; systemctl stop phalanx")
    advised = command_in(wait_for_advice(life.first, "If it is lost for good"), "phalanx member")
    expect(printed("Replace a host").startswith(advised), advised)
    life.first.run(printed("Replace a host"))
    life.join(life.machines[5])
    on_all(life.hosts, printed("Replace a host", 1))


def free_space(life):
    def sizes():
        return [int(host.run("cat /var/lib/phalanx/state*/data.mdb | tr -cd Z | wc -c")) for host in life.hosts]
    life.first.run("for n in {1..10}; do head -c 1M /dev/zero | tr '\\0' Z | phalanx put logs/$n - -timeout 60s; done")
    wait_until(lambda: min(sizes()) > 9 << 20, 120, "the values in every state file")
    expect("logs/" in life.first.run(printed("Free space")))
    life.first.run(printed("Free space", 1))
    expect(max(sizes()) < 1 << 20, sizes())


def reset_the_password(life):
    life.first.run(printed("Reset a lost password"), "correct-horse\n")
    life.first.run("phalanx login root", "correct-horse\n")
    life.first.run(f". {SETTINGS}; ! phalanx login root <<<$INITIAL_ROOT_PASSWORD")


# ---- Steps that interrupt the service


def fail_to_restore(life):
    life.bucket.refusal = lambda _: (403, "AccessDenied")
    life.writer.wait_for_more()
    life.first.run("systemctl reload phalanx")
    with stopped(life.hosts):
        expect("AccessDenied" in life.first.run(f"! ({printed('Restore', 1)}) 2>&1"))
        life.bucket.refusal = lambda _: None


def restore_to_a_time(life):
    moment = time.time()
    for _ in range(5):
        life.writer.wait_for_more()
    with stopped(life.hosts):
        outputs = [life.first.run(printed("Restore", 1).replace("10m", f"{time.time() - moment:.0f}s"))]
        outputs += [host.run(outputs[0].splitlines()[-1]) for host in life.hosts[1:]]
        life.discarded = life.written_after(int(re.search(r"restored +revision (\d+)", outputs[0])[1]))
    expect(life.discarded, "the restore did not go back")
    life.undo_commands = [re.search(r"to undo +(.*\n)", output)[1] for output in outputs]


def undo_the_restore(life):
    expect(life.undo_commands[0] == printed("Undo a restore"), life.undo_commands)
    with stopped(life.hosts):
        for host, command in zip(life.hosts, life.undo_commands, strict=True):
            host.run(command)
        life.discarded = life.written_after(max(map(life.writer.acknowledged().get, life.discarded)))
    life.retried = {min(life.discarded, key=life.writer.acknowledged().get)}


def shrink(life):
    for host in life.hosts[3:]:
        life.first.run(printed("Replace a host").replace("node-3", host.name))
        host.run("systemctl disable --now phalanx")
    del life.hosts[3:]
    on_all(life.hosts, f"sed -i /^BOOTSTRAP_EXPECT=/s/5/3/ {SETTINGS}; " + printed("Rolling restart"))


def restore_a_snapshot(life):
    life.first.run("umask 077; " + printed("Save a snapshot"))
    saved = json.loads(life.first.run("phalanx snapshot inspect backup.snap -o json"))["revision"]
    life.writer.wait_for_more()
    with stopped(life.hosts):
        on_all(life.hosts, printed("From a snapshot"))
        life.discarded |= life.written_after(saved)


def lose_the_quorum(life):
    on_all(life.hosts[1:], printed("Start over"))
    life.first.run(printed("Quorum loss"))
    expect_one_owner(life.first)
    on_all(life.hosts, printed("Quorum loss", 1))


def rejoin(life):
    host = life.hosts[2]
    before = host.run("ls /var/lib/phalanx/").count("aside-")
    host.run(printed("Rejoin a node"))
    expect(host.run("ls /var/lib/phalanx/").count("aside-") == before + 1)


def replace_a_leaked_certificate(life):
    life.first.run(printed("Revoke a certificate"))
    as_shop = "runuser -u shop -- bash || echo refused"
    wait_until(lambda: life.first.run(as_shop, printed(APPLICATION, 2)) == "refused\n", 60, "the revocation")
    life.first.run(printed("Renew a certificate"))


@test
def a_cluster_lives_by_the_manual(story):
    life = Life(story)

    def follow(*steps):
        for step in steps:
            story.say(step.__name__)
            signal.alarm(TIME_LIMIT_S)  # for each step, not for the whole life
            step(life)
            life.check()

    follow(install, restart, upgrade, roll_back_with_a_node_down, upgrade, use, undo_a_delete, grow,
           replace_a_dead_host, free_space, reset_the_password)
    failures = [said for said in life.writer.results().values() if not said.startswith("revision ")]
    expect(not failures, failures)
    follow(fail_to_restore, restore_to_a_time, undo_the_restore, shrink, restore_a_snapshot, lose_the_quorum,
           rejoin, rejoin, replace_a_leaked_certificate)


if __name__ == "__main__":
    main()

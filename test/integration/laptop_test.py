#!/usr/bin/env python3
"""deploy/fly.sh with the awk of macOS and with BusyBox, against a flyctl that only keeps notes.

`make containers` runs it against real servers. PHALANX_BASH is the path of another bash, such as 3.2."""

import json
import os
import subprocess

from support import expect, main, test
from support.fly import NEW_REGIONS, OLD_REGIONS, Fly, create_by_hand, is_update, kill_script
from support.story import ROOT, require

KEY = "5a" * 32

# Its state is in files in $HOME. Those named `refusal`, `unhealthy`, `waiting` and `lost_hosts` change its answers.
# The images `exits`, `crashes` and `isolates` break a machine.
FLY = r"""#!/bin/sh
cd "$HOME"; touch secrets machines volumes; echo "$*" >>calls
json() {
    [ -s "$2" ] || { echo []; return; }
    echo [
    while read -r id region name; do
        printf '    {\n        "name": "%s",\n' "$name"
        printf '        "%s": "%s",\n        "region": "%s",\n' "$1" "${id%%=*}" "$region"
        printf '        "host_status": "%s",\n' "$(grep -qsxF "$id" lost_hosts && echo unreachable || echo ok)"
        printf '        "state": "started"\n    },\n'
    done <"$2"
    echo ]
}
[ "$1" != ssh ] || ! grep -qsx "$6" lost_hosts || exit 1
[ "$1" != ssh ] || case "$(cat "image-$6" 2>/dev/null) $*" in
    exits*health.sh*) echo health=1; exit ;;
    isolates*health.sh*) ;;
    exits* | crashes* | isolates*) exit 1 ;;
esac
case $* in
    deploy*--only-machines*)
        ! grep -qsx "${11}" lost_hosts && echo "$8" >"image-${11}" &&
            case $8 in exits | crashes | isolates) [ "${12}" = --detach ] ;; esac ;;
    "platform regions"*) printf '%s\n' fra iad lhr nrt sin sjc >regions; json code regions ;;
    "secrets list"*) json name secrets ;;
    "secrets import"*) cat >>secrets ;;
    "storage create"*) printf 'AWS_ACCESS_KEY_ID=tid\nAWS_SECRET_ACCESS_KEY=a+b$c\n' >>secrets ;;
    "volumes list"*) json id volumes ;;
    "volumes create"*) echo "vol-$7 $7 $3" >>volumes ;;
    "machine list"*) json id machines ;;
    "scale count"*) echo "m$(($(wc -l <machines) + 1)) $7" >>machines ;;
    *"phalanx status -all -o json"*) echo "{\"cluster\":\"$4.internal\",\"quorum\":3}"; cat secrets ;;
    *"phalanx status -o json"*) cat waiting ;;
    *"phalanx members"*) sed 's/ .*/ 00ff voter/' machines ;;
    *"phalanx put"*) echo "$*" | cut -d' ' -f14 >value; echo "revision $(cat revision)" ;;
    *"phalanx get"*) cat value ;;
    *"phalanx health"*) ! grep -qsx "$6" unhealthy ;;
    *health.sh*) echo health=0 ;;
    *ok-to-stop*) cat refusal 2>/dev/null && exit 1 || exit 0 ;;
esac
"""


class Laptop:
    def __init__(self, story, tools=None):
        self.home = story.directory / f"home-{story.random.getrandbits(32)}"
        (self.home / "bin").mkdir(parents=True)
        for name, program in {"bash": os.environ.get("PHALANX_BASH") or require("bash"), **(tools or {})}.items():
            (self.home / "bin" / name).symlink_to(program)
        (self.home / "bin/fly").write_text(FLY)
        (self.home / "bin/fly").chmod(0o755)
        self.path = f"{self.home}/bin:{os.environ['PATH']}"
        self.write(revision="2")

    def write(self, **files):
        for name, text in files.items():
            (self.home / name).write_text(text)

    def read(self, name):
        return (self.home / name).read_text()

    def run(self, *words):
        self.write(calls="")
        return subprocess.run([ROOT / "deploy/fly.sh", *words], capture_output=True, text=True, timeout=300,
                              check=False, env={"PATH": self.path, "HOME": str(self.home), "PHALANX_WAIT_S": "0"})

    def succeed(self, *words):
        done = self.run(*words)
        expect(done.returncode == 0, done.stderr)
        return done.stderr

    def secrets(self):
        return dict(line.split("=", 1) for line in self.read("secrets").splitlines())

    def lose_app(self):
        self.write(secrets="", machines="", volumes="")


def deploy_update_and_restore(laptop):
    expect("Multi-region" in laptop.succeed("app", "--backup", "bucket", "--monitor", "https://a.example:443/b?c=d&e"))
    saved = laptop.home / ".config/phalanx/app.env"
    expect(saved.stat().st_mode & 0o077 == 0)

    laptop.write(secrets=laptop.read("secrets").replace("BACKUP_KEY=", f"BACKUP_KEY={KEY},"))  # a rotation
    laptop.succeed("app")
    expect(laptop.read("calls").count("--only-machines") == 5 and laptop.read("calls").count("--build-only") == 1)

    secrets = laptop.secrets()
    laptop.lose_app()
    expect("--restore" in laptop.run("app", "--backup", "bucket").stderr and not laptop.secrets())
    expect("started empty" in laptop.run("new", "--restore", saved).stderr)
    expect(laptop.secrets() == {**secrets, "CLUSTER": "app.internal"}, laptop.secrets())
    laptop.write(revision="1000000002")
    laptop.succeed("new", "--restore", saved)


def move(story, laptop):
    """Against the full stand-in, which knows the members' roles."""
    fly = Fly(story)
    fly.environment["PATH"] = laptop.path
    create_by_hand(fly, OLD_REGIONS)
    expect(kill_script(fly, fly.root, ["--regions", NEW_REGIONS, "--yes"], is_update))
    fly.expect_regions(NEW_REGIONS)


@test
def runs_with_the_awk_of_macos(story):
    laptop = Laptop(story, {"awk": require("original-awk")})
    deploy_update_and_restore(laptop)
    move(story, laptop)


@test
def runs_with_busybox(story):
    busybox = require("busybox")
    applets = subprocess.run([busybox, "--list"], capture_output=True, text=True, check=True).stdout.split()
    laptop = Laptop(story, dict.fromkeys(set(applets) - {"bash"}, busybox))
    deploy_update_and_restore(laptop)
    move(story, laptop)


@test
def restarts_nothing_that_the_cluster_cannot_spare(story):
    laptop = Laptop(story)
    laptop.succeed("app")
    laptop.write(refusal="m1 cannot stop")
    for words in ((), ("--backup", "bucket")):
        done = laptop.run("app", *words)
        expect(done.returncode == 1 and "m1 cannot stop" in done.stderr, done.stderr)
        expect("--only-machines" not in laptop.read("calls") and "storage create" not in laptop.read("calls"))


@test
def restores_blank_machines_only_when_told_to(story):
    laptop = Laptop(story)
    laptop.succeed("app", "--backup", "bucket")
    expect("BACKUP_RESTORE" not in laptop.secrets())
    laptop.write(machines="", volumes="", unhealthy="m1\n", revision="1000000002",
                 waiting='{"restoring":"awaits_failover","restoring_cluster_id":"00000000000000ab"}')
    saved = laptop.home / ".config/phalanx/app.env"
    done = laptop.run("app", "--backup", "bucket")
    expect(done.returncode == 1 and f"fly.sh app --restore {saved}" in done.stderr, done.stderr)
    expect("gave up" not in done.stderr and "backup failover" not in laptop.read("calls"))
    laptop.write(machines="", volumes="")
    laptop.run("app", "--restore", saved)
    expect("-cluster 00000000000000ab" in laptop.read("calls") and "BACKUP_RESTORE" not in laptop.secrets())


@test
def updates_machines_that_are_in_no_cluster_unless_they_replay_the_backup(story):
    laptop = Laptop(story)
    laptop.succeed("app", "--backup", "bucket")
    message = 'restoring cluster, "restoring":"replaying", phalanx backup failover URL -cluster 00000000000000ab'
    laptop.write(unhealthy="m1\nm2\nm3\nm4\nm5\n", refusal="no quorum")
    for fields, updates in (({"cluster_id": "0" * 16}, 5), ({"cluster_id": "0" * 16, "restoring": "none"}, 5),
                            ({"cluster_id": "0" * 16, "restoring": "replaying"}, 0), ({"cluster_id": "01"}, 0),
                            ({}, 0)):
        laptop.write(waiting=json.dumps({"waiting_for": message, **fields}))
        done = laptop.run("app")
        expect(laptop.read("calls").count("--only-machines") == updates, fields, done)
        expect("--restore" not in done.stderr, done)


@test
def a_restore_does_not_bring_back_a_monitor_that_was_unset(story):
    laptop = Laptop(story)
    laptop.succeed("app", "--backup", "bucket")
    secrets = laptop.read("secrets")
    laptop.write(secrets=secrets + "MONITOR_URL=https://a.example/b\nMONITOR_IGNORE=PhalanxQuota\n")
    laptop.succeed("app")
    laptop.write(secrets=secrets, revision="1000000002")
    laptop.succeed("app")
    laptop.lose_app()
    laptop.succeed("new", "--restore", laptop.home / ".config/phalanx/app.env")
    expect("MONITOR" not in laptop.read("secrets") and "BACKUP_KEY" in laptop.secrets(), laptop.secrets())


@test
def breaks_only_one_machine_however_often_it_deploys_a_bad_image(story):
    laptop = Laptop(story)
    laptop.succeed("app")

    def machines_with(image):
        return [path.name for path in laptop.home.glob("image-*") if path.read_text().strip() == image]

    for image in ("exits", "crashes", "isolates"):
        for _ in range(2):
            done = laptop.run("app", "--image", image)
            expect(done.returncode == 1 and machines_with(image) == ["image-m1"], machines_with(image), done.stderr)
        laptop.succeed("app", "--image", "good")
        expect(len(machines_with("good")) == 5)

    laptop.write(lost_hosts="m3\n")
    expect("could not be updated: m3" in laptop.run("app", "--image", "next").stderr)
    expect(len(machines_with("next")) == 4)


@test
def reads_a_saved_file_that_was_edited_and_refuses_one_that_is_unclear(story):
    laptop = Laptop(story)
    good = ("\ufeffexport BACKUP_URL=s3://b/app\r\n# export CLUSTER=old\r\n\r\n  CLUSTER=\"a.internal\" # label\r\n"
            "alias p=phalanx\r\nAWS_ACCESS_KEY_ID=tid\r\nexport AWS_SECRET_ACCESS_KEY='a$b'")
    for text, cause in ((f"export BACKUP_KEY={KEY}\n", "lacks CLUSTER"),
                        (good + "\nCLUSTER=b", "CLUSTER must appear once"),
                        (good + "\nBACKUP_KEY=$OTHER", "BACKUP_KEY must"),
                        (good + "\nBACKUP_KEY = 00", "BACKUP_KEY must")):
        laptop.write(file=text)
        done = laptop.run("new", "--restore", laptop.home / "file")
        expect(done.returncode == 1 and cause in done.stderr and not laptop.secrets(), text, done.stderr)
    laptop.write(file=good, revision="1000000002")
    laptop.succeed("new", "--restore", laptop.home / "file")
    wanted = {"BACKUP_URL": "s3://b/app", "CLUSTER": "a.internal", "AWS_SECRET_ACCESS_KEY": "a$b"}
    expect(wanted.items() <= laptop.secrets().items(), laptop.secrets())


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""`phalanx doctor`, and its bundle."""

import json
import tarfile

from support import bulk, expect, main, test
from support.backup import Archive, Clock
from support.cluster import STEADY
from support.s3 import SECRET, Bucket
from support.scene import ask
from support.story import wait_until

CLUSTER_KEY, BACKUP_KEY = "5a" * 32, "c3" * 32


def doctor(story, address, *flags, **environment):
    status, out, err = story.cli("doctor", "-addr", address, "-o", "json", *flags, **environment)
    result = json.loads(out)
    expect(err == "" and result["healthy"] == (status == 0), status, out, err)
    expect(all(problem["action"] for problem in result["problems"]), out)
    return status, result


def wait_for_problems(story, address, wanted, *flags):
    """Each is (check, member). A busy machine may add others, such as an election."""
    def find():
        status, result = doctor(story, address, *flags)
        found = {(problem["check"], problem["member"]): problem for problem in result["problems"]}
        return status == 1 and wanted <= found.keys() and found
    return wait_until(find, 60, wanted)


@test
def it_names_the_member_that_differs_and_works_without_a_quorum(story):
    cluster, clock = story.cluster(3, **STEADY), Clock(story)
    a, b, c = cluster
    b.settings.update(clock.settings, LOG_LEVEL="debug")
    cluster.start()
    result = wait_until(lambda: (done := doctor(story, a.address))[0] == 0 and done[1], 60, "no problems")
    expect([(member["name"], member["reachable"]) for member in result["members"]] == [(n, True) for n in "abc"])
    expect([(one["severity"], one["member"], one["setting"]) for one in result["problems"]] ==
           [("note", "b", "LOG_LEVEL")], result)

    clock.shift(-3600)
    c.terminate()
    c.settings.update(ELECTION=10, HISTORY_MINUTES=60, BACKUP_URL=Archive(story).settings["BACKUP_URL"])
    c.start()
    found = wait_for_problems(story, c.address, {("clock", "b"), ("setting", "c")})
    expect("behind" in found["clock", "b"]["text"] and ("clock", "a") not in found, found)
    status, out, _ = story.cli("doctor", "-addr", f"{a.address},{b.address},{c.address}", "-timeout", "60s")
    expect(status == 1 and "warning: c has ELECTION=10, but a, b have ELECTION=50\n  action: set the same" in out, out)
    expect("warning: c has BACKUP_URL=file:" in out, out)
    expect("warning: c has HISTORY_MINUTES=60, but a, b have HISTORY_MINUTES=(unset)" in out, out)

    b.kill()
    c.kill()
    found = wait_for_problems(story, a.address, {("quorum", ""), ("unreachable", "b"), ("unreachable", "c")})
    expect(all(found["unreachable", name]["text"].startswith(f"{name} is unreachable at 127.") for name in "bc"), found)
    expect("Keep its data directory" in found["unreachable", "b"]["action"], found)
    a.kill()
    expect(doctor(story, a.address)[0] == 4)


@test
def it_notes_settings_that_no_longer_describe_the_voters(story):
    a, b, c = story.cluster(3).start()

    def notes():
        for node in (a, b):
            node.wait_for_report()
        return {one["member"]: one["text"] for one in doctor(story, a.address)[1]["problems"]
                if one["check"] == "membership"}

    def restart_a(**settings):
        a.terminate()
        a.settings.update(settings)
        a.start()

    without_c = a.settings["PEERS"].partition(",c=")[0]
    expect(notes() == {})
    restart_a(PEERS=without_c)
    wait_until(lambda: "lacks the voter c" in notes().get("a", ""), 60, "the missing voter")
    c.plan_removal()
    wait_until(lambda: story.cli("member", "remove", "c", "-addr", b.address).status == 0, 60, "the removal")
    found = wait_until(lambda: (found := notes()).keys() == {"b"} and found, 60, "the former member")
    expect("lists c, which is not a member" in found["b"], found)
    restart_a(PEERS="", BOOTSTRAP_EXPECT=1)
    wait_until(lambda: "all 2 voters" in notes().get("a", ""), 60, "the low BOOTSTRAP_EXPECT")


@test
def it_reports_a_failing_backup_and_two_clusters(story):
    bucket = Bucket(story)
    bucket.refusal = lambda _: (403, "AccessDenied")
    first = story.server(**bucket.settings, BACKUP_RESTORE="off").start()
    second = story.server(NODE_ID="other").start()
    found = wait_for_problems(story, f"{first.address},{second.address}",
                              {("PhalanxBackup", "node-1"), ("cluster", "other")})
    expect("AccessDenied" in found["PhalanxBackup", "node-1"]["text"], found)
    status, _, err = story.cli("doctor", "-addr", second.address, "-bundle", "/dev/full")
    expect(status == 1 and "cannot write /dev/full: No space" in err, status, err)


@test
def a_bundle_has_no_secret_key_or_value(story):
    bucket = Bucket(story)
    server = story.server(CLUSTER_KEY=CLUSTER_KEY, BACKUP_KEY_FILE=BACKUP_KEY, DEBUG_KEYS="on", DEBUG_PAGES="on",
                          LOG_LEVEL="debug", BCRYPT_COST=4, BACKUP_RESTORE="off", **bucket.settings).launch()
    wait_until(server.is_serving, 30, "that it listens")
    keyed = {"PHALANX_CLUSTER_KEY": CLUSTER_KEY, "PHALANX_ADDR": server.address}

    def ok(*words, stdin=b""):
        status, _, err = story.cli(*words, "-timeout", "60s", stdin=stdin, **keyed)
        expect(status == 0, words, err)

    def collect(name):
        path = story.directory / name
        doctor(story, server.address, "-timeout", "60s", "-bundle", path, **keyed)
        with tarfile.open(path, "r:gz" if name.endswith(".gz") else "r:") as tar:
            files = {entry.name.rpartition("/")[2]: tar.extractfile(entry).read().decode() for entry in tar}
        expect(path.stat().st_mode & 0o077 == 0)
        expect(files.keys() == {"doctor.json", "status.json", "settings.txt", "metrics.txt", "log.json",
                                "history.json"})
        expect("serving" in files["log.json"] and "phalanx_ready" in files["metrics.txt"])
        expect("CLUSTER_KEY=(set)" in files["settings.txt"] and json.loads(files["status.json"])["node_id"] == "node-1")
        for secret in ("canary", SECRET, CLUSTER_KEY, BACKUP_KEY, b"canary".hex(), "Y2FuYXJ5"):  # base64
            expect(not any(secret in text for text in files.values()), secret)

    def shows_prefix():
        ok("put", "canary-folder/canary-key", "canary-value")
        return "canary-folder" in server.http("/debug/status")[1]
    ok("reads", "set", "canary-rule/", "everywhere")
    wait_until(shows_prefix, 60, "a key's prefix in the status")
    collect("open.tar")
    ok("user", "add", "root", stdin=b"canary-password\n")
    ok("user", "add", "ann", stdin=b"canary-password\n")
    ok("role", "add", "readers")
    ok("role", "grant", "readers", "read", "canary-granted")
    ok("user", "grant", "root", "root")
    ok("auth", "enable")
    for user in ("ann:canary-password", "ann:canary-wrong"):
        expect(story.cli("put", "canary-denied", "canary-value", "-user", user, **keyed).status != 0)
    wait_until(lambda: "PERMISSION_DENIED" in server.http("/debug/status")[1], 60, "the refusal in the status")
    collect("authenticated.tar.gz")
    expect(server.http("/debug/settings")[0] == 404)


@test
def it_reports_each_alarm(story):
    node = story.cluster(1).start()["a"]
    for alarm in "NOSPACE", "CORRUPT":
        expect(alarm in ask(node.client(), f"Maintenance/Alarm action:ACTIVATE memberID:1 alarm:{alarm}"))
        text = f"the alarm {alarm} is raised"
        wait_until(lambda text=text: text in story.cli("doctor", "-addr", node.address).out, 60, text)


@test
def a_full_quota_is_no_alarm_to_disarm(story):
    cluster = story.cluster(3, STATE_MAX_MB=1, **STEADY).start()
    bulk.call(cluster.leader().client(), "Put", key=b"large", value=bytes(1_200_000))
    for node in cluster:
        node.wait_for_status(lambda status: status.has_space_alarm, 60, "that it knows of the full cluster")
    found = wait_for_problems(story, cluster["a"].address, {("PhalanxDiskFull", node.name) for node in cluster})
    expect("disarm" not in str(found), found)


if __name__ == "__main__":
    main()

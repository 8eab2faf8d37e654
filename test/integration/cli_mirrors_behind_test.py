#!/usr/bin/env python3
"""A mirror that has stopped following its folder is behind, although its report says `loaded`."""

import json
import signal

from support import expect, main, test
from support.background import Background
from support.mirrors import write
from support.reports import Reports
from support.scene import enable
from support.shell import ERROR, OK, Shell
from support.story import wait_until
from support.team import Team

# The report outlives a stopped process.
REPORT = ("-report", "-ttl", "10m")


def states_of(sh, *flags):
    return {one["host"]: one["state"] for one in sh.json("mirrors", *flags)["mirrors"]}


def wait_for_states(sh, **states):
    wait_until(lambda: states_of(sh) == states, 30, f"the states {states}")


@test
def a_stopped_mirror_is_behind_and_fails_after_the_grace_period(story):
    server = story.server().start()
    sh = Shell(server.address)
    for key in ("put/a", "delete/a", "delete/b", "calm/a"):
        sh.ok("put", key, "1")
    mirrors = [Background(story, server.address, "mirror", f"{name}/", name, *REPORT, "-hostname", name)
               for name in ("put", "delete", "calm")]
    wait_for_states(sh, put="loaded", delete="loaded", calm="loaded")
    for mirror in mirrors:
        mirror.send_signal(signal.SIGSTOP)
    sh.ok("put", "put/a", "2")
    sh.ok("del", "delete/a")
    expect(states_of(sh) == {"put": "behind", "delete": "behind", "calm": "loaded"}, states_of(sh))
    expect(b"the folder has changed since revision" in sh("mirrors", "put/")[1])
    expect(sh("mirrors", "-hosts", "3")[0] == OK, "the grace period has not passed")

    def fails_although_the_folder_keeps_changing():
        sh.ok("put", "put/a", "3")
        return b"2 of 3 hosts have failed" in sh("mirrors", "-hosts", "3")[2]
    wait_until(fails_although_the_folder_keeps_changing, 60, "the end of the grace period")
    expect(sh("mirrors", "-hosts", "3")[0] == 1 and sh("mirrors", "calm/", "-hosts", "calm")[0] == OK)
    for mirror in mirrors:
        mirror.send_signal(signal.SIGCONT)
    wait_for_states(sh, put="loaded", delete="loaded", calm="loaded")
    expect(sh("mirrors", "-hosts", "3")[0] == OK)


def role(name, *folders):
    return (f'Auth/RoleAdd name:"{name}"', f'Auth/UserAdd name:"{name}" password:"p"',
            f'Auth/UserGrantRole user:"{name}" role:"{name}"',
            *(f'Auth/RoleGrantPermission name:"{name}" '
              f'perm:{{permType:READWRITE key:"{folder}/" range_end:"{folder}0"}}' for folder in folders))


@test
def a_mirror_without_its_permission_is_behind(story):
    server = story.server(BCRYPT_COST=4).start()
    sh, root = Shell(server.address), ("-user", "root:r")
    sh.ok("put", "c/a", "1")
    enable(server.client(), *role("web", "c", ".phalanx-mirrors"), *role("monitor", ".phalanx-mirrors"))
    Background(story, server.address, "mirror", "c/", "etc", *REPORT, "-hostname", "web", "-user", "web:p")
    wait_until(lambda: states_of(sh, *root) == {"web": "loaded"}, 30, "the report")
    for flags, expected in ((), OK), (("-hosts", "web"), ERROR):
        status, _, errors = sh("mirrors", *flags, "-user", "monitor:p")
        expect(status == expected and b"cannot tell whether the mirrors of c/ are behind" in errors, status, errors)
    sh.ok("mirrors", "-hosts", "web", "-user", "web:p")
    sh.ok("role", "revoke-permission", "web", ".phalanx-mirrors/", "-prefix", *root)
    sh.ok("put", "c/a", "2", *root)
    expect(states_of(sh, *root) == {"web": "behind"}, states_of(sh, *root))


@test
def a_stuck_rollout_fails_and_a_slow_one_does_not(story):
    sh = Shell(story.server().start().address)
    write(sh, "put c/A 1", "put d/A 1")
    reports = Reports(sh, "c/", group="1")
    Reports(sh, "d/", group="1").set("elsewhere", "loaded")
    reports.set("a", "loaded", age_s=3000)
    reports.set("b", "pending", age_s=3600, output="waiting for its turn")
    for state, age_s in ("pending", 150), ("loaded", 5):
        reports.set("c", state, age_s=age_s)
        expect(b"stuck" not in sh.ok("mirrors", "-hosts", "4"))
    reports.set("c", "pending", output="waiting for its turn")
    sh.fails(ERROR, "mirrors", "-hosts", "4", says=["of c/ is stuck: b has been waiting to load revision 2"])
    reports.set("c", "pending", age_s=660)
    out = sh.fails(ERROR, "mirrors", "c", "-hosts", "3", "-o", "json", says=["c has been loading revision 2 for 1"])
    expect([one["host"] for one in json.loads(out)["mirrors"] if one.get("stuck")] == ["b", "c"], out)
    expect(b"the rollout is stuck" in sh.ok("mirrors"))
    sh.ok("mirrors", "d", "-hosts", "1")


@test
def without_an_argument_it_lists_what_the_user_may_see(story):
    team = Team(story)
    write(team.root, "put a/k 1", "put b/k 1", "put c/k 1")
    ann = team.invite("ann", "-write", "a", "-write", "c")
    expect(b"that this user may see" in ann.ok("mirrors"))
    for folder in "abc":
        Reports(team.root, f"{folder}/").set(f"{folder}-1", "loaded")
    Reports(team.root, "c/").set("c-2", "loaded")
    write(team.root, *(f"put .phalanx-mirrors/a/.phalanx-mirror-turns/run-{number} x" for number in range(100)))
    expect(states_of(ann) == {"a-1": "loaded", "c-1": "loaded", "c-2": "loaded"}, states_of(ann))
    ann.ok("mirrors", "-hosts", "3")
    ann.fails(ERROR, "mirrors", "-hosts", "b-1", says=["are missing: b-1"])
    ann.fails(ERROR, "mirrors", "b", says=["permission"])
    expect(states_of(team.invite("web", "-read", "c", "-write", ".phalanx-mirrors/c/c-2")) == {"c-2": "loaded"})
    team.invite("bob", "-read", "a").fails(ERROR, "mirrors", says=["permission", ".phalanx-mirrors/"])


if __name__ == "__main__":
    main()

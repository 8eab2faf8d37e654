#!/usr/bin/env python3
"""`phalanx run` on one host: its values, its state directory, its signals and its exit status."""

import signal
import stat

from support import expect, main, test
from support.hosts import PATIENT, Hosts
from support.mirrors import write
from support.shell import ERROR, NOT_FOUND, OK, USAGE, run
from support.story import CLI, wait_until
from support.team import Team


def once(hosts, *words):
    return run("run", *words, PHALANX_ADDR=hosts.sh.address, XDG_STATE_HOME=str(hosts.story.directory / "xdg"))


@test
def exits_as_its_program_and_starts_nothing_where_env_would_not(story):
    hosts = Hosts(story)
    write(hosts.sh, "put shop/base/COLOR white", "put shop/base/PORT 80", "put shop/odd/PATH /tmp")
    done = once(hosts, "shop/base", "shop/prod", "--", "sh", "-c", 'echo "$COLOR $PORT"; exit 7')
    expect(done == (7, b"blue 80\n", b""), done)
    expect(once(hosts, "shop/prod", "--", "./missing")[0] == 127)
    expect(once(hosts, "shop/none", "--", "true")[0] == NOT_FOUND)
    done = once(hosts, "shop/odd", "--", "true")
    expect(done[0] == ERROR and b"nothing was started" in done[2], done)
    expect(once(hosts, "shop/prod", "-dir", "/dev/null/x", "--", "true")[0] == ERROR)
    for words in (["shop/prod", "true"], ["", "--", "true"], ["shop/prod", "shop/prod/", "--", "true"],
                  ["shop/prod", "-hostname", "a/b", "--", "true"]):
        expect(once(hosts, *words)[0] == USAGE, words)
    expect(hosts.reports() == {})


@test
def only_other_values_restart_it_and_quick_changes_restart_it_once(story):
    hosts = Hosts(story)
    hosts.run("a")
    hosts.wait_for("loaded")
    write(hosts.sh, "put shop/prod/COLOR blue", "put shop/prod/sub/KEY 1", "put shop/prod-eu/COLOR red")
    expect(hosts.deliver("blue")[0] == OK)
    client = hosts.server.client()
    for color in "red", "yellow", "green":
        client.put("shop/prod/COLOR", color.encode())
    hosts.wait_for_start("green")
    expect(hosts.journal() == [["start", "a", "blue"], ["stop", "a"], ["start", "a", "green"]], hosts.journal())

    story.say("a delete is a change, and a key that env refuses needs no restart to be rejected")
    hosts.wait_for("loaded")
    write(hosts.sh, "put shop/prod/LD_PRELOAD x")
    hosts.wait_for("rejected")
    expect("LD_PRELOAD" in hosts.reports()["a"]["output"] and len(hosts.journal()) == 3, hosts.reports())
    deleted = write(hosts.sh, "delete shop/prod/LD_PRELOAD")
    hosts.wait_for("loaded")
    expect(hosts.reports()["a"]["revision"] == deleted and len(hosts.journal()) == 3, hosts.reports())


@test
def wait_follows_a_host_that_runs_a_single_key(story):
    hosts = Hosts(story)
    hosts.run("a", folders=("shop/prod/COLOR",))
    hosts.wait_for("loaded")
    expect(hosts.deliver("red")[0] == ERROR)
    hosts.put("green", "shop/staging")
    hosts.sh.ok("cp", "shop/staging/COLOR", "shop/prod/COLOR", "-wait", "3m")
    expect(hosts.starts("green") == ["a"])


@test
def a_deleted_key_is_noticed_when_it_returns(story):
    hosts = Hosts(story)
    hosts.run("a", folders=("shop/prod/COLOR",))
    hosts.wait_for("loaded")
    hosts.sh.ok("delete", "shop/prod/COLOR")
    hosts.wait_for("rejected")
    hosts.put("green")
    wait_until(lambda: hosts.starts("green"), 30, "a start before the periodic reread")


@test
def a_check_that_never_passes_rejects_the_change_and_shows_its_error(story):
    hosts = Hosts(story)
    hosts.run("a", "-check", '[ $COLOR != gray ] || { echo "no $COLOR" >&2; false; }', "-exec-timeout", "5s")
    hosts.wait_for("loaded")
    status, said = hosts.deliver("gray")
    expect(status == ERROR and "  | no gray" in said and "did not pass the check within 5 s" in said[-1], said)
    expect(hosts.journal()[-1] == ["start", "a", "blue"])

    story.say("the rejection outlasts a restart, until somebody puts a key again")
    hosts["a"].terminate()
    hosts["a"].wait(60)
    hosts.run("a")
    hosts.wait_for_start("blue", count=3)
    hosts.wait_for("rejected")
    hosts.put("gray")
    hosts.wait_for_start("gray", count=2)


@test
def starts_in_an_outage_from_a_private_file_but_not_after_a_refusal(story):
    team = Team(story)
    web = team.invite("web", "-run", "shop/prod")
    hosts = Hosts(story, team.root, web.variables)
    hosts.launch("a", "run", "shop/prod", "--", "sh", "shop", STATE_DIRECTORY=f"{story.directory}/state:/other")
    (saved,) = wait_until(lambda: list(story.directory.glob("state/run-" + 16 * "?")), 60, "the saved values")
    expect([stat.S_IMODE(path.stat().st_mode) for path in (saved, saved.parent)] == [0o600, 0o700])
    hosts["a"].terminate()
    hosts["a"].wait(60)

    def start(name, *flags):
        return hosts.launch(name, "run", "shop/prod/", "-dir", "state", *flags, "--", "sh", "shop")

    team.root.ok("user", "revoke", "web", "web", *PATIENT)
    expect(start("denied").wait(60) == ERROR and "invite NAME -run" in hosts["denied"].output())
    team.root.ok("user", "grant", "web", "web", *PATIENT)
    team.root("cert", "revoke", "web", "-all", *PATIENT)
    expect(start("revoked").wait(60) == ERROR, hosts["revoked"].output())

    team.nodes[0].kill()
    start("b", "-timeout", "1s")
    expect(hosts.wait_for_start("blue", count=2) == ["a", "b"])
    hosts["b"].kill()
    saved.write_bytes(saved.read_bytes().replace(b"blue", b"glue"))
    start("c", "-timeout", "1s").wait_for("the file is corrupt").wait_for("UNAVAILABLE")
    expect(hosts["c"].poll() is None and not hosts.starts("glue"))
    hosts["c"].terminate()
    expect(hosts["c"].wait(60) == 128 + signal.SIGTERM)


@test
def signals_reach_the_program_and_a_stop_during_a_trial_is_no_verdict(story):
    hosts = Hosts(story)
    program = ("trap 'echo hup >>journal' HUP; trap 'exit 9' TERM\n"
               "echo start a $COLOR >>journal; while sleep 0.1; do :; done")
    hosts.run("a", "-check", "[ $COLOR = blue ]", command=("sh", "-c", program))
    hosts.wait_for("loaded")
    hosts["a"].send_signal(signal.SIGHUP)
    wait_until(lambda: ["hup"] in hosts.journal(), 60, "the signal")
    hosts.put("green")
    hosts.wait_for_start("green")
    hosts["a"].terminate()
    expect(hosts["a"].wait(60) == 9 and hosts.starts("blue") == ["a"], hosts.journal())
    wait_until(lambda: not hosts.sh.ok("scan", "-prefix", ".phalanx-mirrors/"), 60, "that no key is left")


@test
def with_register_inside_a_host_leaves_before_it_restarts(story):
    hosts = Hosts(story)
    program = (f"trap 'echo stop $({CLI} get services/a 2>/dev/null || echo unlisted) >>journal; exit' TERM\n"
               "sleep 1000 & wait")
    hosts.run("a", command=(CLI, "register", "services/a", "listed", "--", "sh", "-c", program))
    hosts.wait_for("loaded")
    for _ in "before", "after":
        wait_until(lambda: hosts.sh("get", "services/a")[0] == OK, 60, "the registration")
        expect(hosts.deliver("green")[0] == OK)
    expect(hosts.journal() == [["stop", "unlisted"]], hosts.journal())


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""deploy/fly.sh and the manual's recipes on an app with broken machines and lost hosts, and the option --monitor."""

import re

from support import expect, main, test
from support.fly import Fly, flyctl, recipe

URL = "https://monitor.example/api/push/s3cret?status=up&msg=OK"


def deployed(story, *flags):
    fly = Fly(story)
    fly.script(*flags)
    return fly


def lose_host(machine, host_status):
    machine.is_broken, machine.host_status = True, host_status


def expect_rolling_secrets(fly):
    """After the last release, whichever command made it."""
    for machine in fly.app.machines:
        machine.is_broken, machine.host_status, machine.is_restarting = False, "ok", False
    fly.outages.clear()
    expect(fly.shell("fly secrets set LOG_LEVEL=info").returncode == 0)
    expect(not fly.outages, "`fly secrets set` has stopped the machines at once")


@test
def a_repair_leaves_later_restarts_rolling(story):
    fly = deployed(story)
    broken = fly.app.machines[2]
    broken.is_broken = True
    fly.before = lambda command: flyctl.require(command != "deploy" or not fly.restarts, "the laptop is offline")
    fly.script(status=1)
    expect(fly.restarts == [broken] and not fly.outages, fly.restarts)
    expect_rolling_secrets(fly)


@test
def the_advice_for_two_lost_hosts_updates_the_other_machines(story):
    fly = deployed(story)
    fly.images.add("repaired")
    lost, others = fly.app.machines[:2], fly.app.machines[2:]
    lose_host(lost[0], "unreachable")
    lose_host(lost[1], "unknown")
    said = fly.script("--image", "repaired", status=1, PHALANX_WAIT_S="0")
    expect(not fly.restarts and "2 of 5 voters would remain" in said, said)
    advice = re.search(r"(?m)^  (.*fly deploy .*)|'(fly deploy .*)'", said)
    done = fly.shell(advice[1] or advice[2])
    expect(done.returncode == 0 and fly.restarts == others and "--image repaired" in advice[0], done, advice[0])
    expect(all(machine.id in said for machine in lost), said)
    expect_rolling_secrets(fly)


@test
def one_lost_host_blocks_no_other_update(story):
    """The machine on a host in the state `unknown` may still serve."""
    fly = deployed(story)
    first, *others = fly.app.machines
    for first.host_status, first.is_broken in (("unreachable", True), ("unknown", True), ("unknown", False)):
        said = fly.script(status=1, PHALANX_WAIT_S="0")
        expect(fly.restarts == others and not fly.outages and f"could not be updated: {first.id}" in said, said)


@test
def pasted_key_steps_stop_at_the_first_that_fails(story):
    fly = deployed(story)
    steps = "phalanx() { echo new; }\n" + recipe("Turn on the cluster key")
    lose_host(fly.app.machines[-1], "unreachable")
    expect(fly.shell(steps).returncode != 0 and fly.app.secrets["CLUSTER_KEY"] == "none,new", fly.app.secrets)
    fly.app.machines[-1].is_broken, fly.app.machines[-1].host_status = False, "ok"
    expect(fly.shell(steps).returncode == 0 and fly.app.secrets["CLUSTER_KEY"] == "new" and not fly.outages)


@test
def the_monitors_url_is_a_secret_that_updates_and_restores_keep(story):
    fly = Fly(story)
    commands = []
    run = fly.run
    fly.run = lambda words, *rest: commands.append(words) or run(words, *rest)
    expect("--monitor URL" in fly.script(), "nothing says that no alert reaches anybody")
    fly.app.secrets |= {"BACKUP_URL": "s3://bucket/old", "AWS_ACCESS_KEY_ID": "mock", "AWS_SECRET_ACCESS_KEY": "mock"}
    said = ""
    for flags, wanted in ((("--monitor", URL + "old"), URL + "old"), ((f"--monitor={URL}",), URL), ((), URL)):
        said += fly.script(*flags)
        expect(fly.app.secrets["MONITOR_URL"] == wanted and len(fly.restarts) == 5 and not fly.outages, flags)
    expect(fly.shell(f". {fly.saved_file} && ! env | grep MONITOR").returncode == 0, "a local server would report")
    fly.lose_app("new")
    said += fly.script("--restore", fly.saved_file)
    expect(fly.app.secrets["MONITOR_URL"] == URL)
    expect("s3cret" not in said + str(commands) and "--monitor URL" not in said, said)


@test
def a_mistake_with_the_monitors_url_changes_nothing_and_does_not_print_it(story):
    fly = Fly(story)
    malformed = ("monitor.example/s3cret", "ftp://a/s3cret", "https:///s3cret", "https://a:port/s3cret",
                 "https://a:99999/s3cret", URL + "#a", URL + " ", URL + "\nA=b", URL + "'", f'"{URL}"', URL + "é",
                 URL + "a" * 2000)
    for flags in (*(("--monitor", url) for url in malformed), (URL,), ("--monitor", URL, URL), (f"--monitr={URL}",),
                  ("--backup", URL), ("--restore", URL), ("--regions", URL), (f"-monitor={URL}",), ("--monitor",)):
        said = fly.script(*flags, status=2)
        expect(said and "s3cret" not in said and not fly.app.exists, flags, said)


if __name__ == "__main__":
    main()

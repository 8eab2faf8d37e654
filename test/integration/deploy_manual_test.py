#!/usr/bin/env python3
"""The manual's `fly` commands, as printed, against the stand-in for flyctl."""

import re
import shlex

from support import expect, main, test
from support.fly import NEW_REGIONS, Fly, create_by_hand, flyctl, manual
from support.story import ROOT


def paste(fly, heading, index=0, lines=slice(None), **placeholders):
    """Only the `fly` commands: deploy_regions_test.py runs the script."""
    commands = manual.commands(heading, index, APP=fly.app.name, **placeholders)[lines]
    done = fly.shell("set -e\n" + "\n".join(line for line in commands if not line.startswith("deploy/fly.sh")))
    expect(done.returncode == 0, heading, done)


def deployed(story):
    fly = Fly(story)
    create_by_hand(fly, NEW_REGIONS)
    return fly


@test
def flyctl_knows_every_command_and_flag_in_the_manual_and_in_advice(story):
    files = [*ROOT.glob("docs/**/*.md"), ROOT / "README.md", ROOT / "deploy/alerts.yaml"]
    text = "\n".join(file.read_text() for file in files)
    commands = set(re.findall(r"(?m)(?:^ *|`|; |do )fly ([a-z]+[^`;&#\n]*)", text))
    expect(len(commands) > 30, commands)
    for command in commands:
        flyctl.parse(shlex.split(command))
    for regions in re.findall(r"fly.* --regions? ([a-z,]+)\b|for region in ([a-z ]+);", text):
        expect(set(re.findall("[a-z]+", " ".join(regions))) <= set(flyctl.OPEN_REGIONS), regions)


@test
def the_commands_without_the_script_create_five_machines(story):
    fly = Fly(story)
    fly.lose_app("phalanx")
    paste(fly, "Without the script")
    fly.expect_regions(NEW_REGIONS)
    for machine in fly.app.machines:
        paste(fly, "Grow the machines", VOLUME=machine.volume.id)
    fly.expect_sizes({"cpu_kind": "shared", "cpus": 4, "memory_mb": 2048}, 10)


@test
def a_machine_is_replaced_and_moved_by_hand(story):
    fly = deployed(story)
    old = fly.machine_in("sjc")
    paste(fly, "Replace a machine", lines=slice(-1), OLD=old.id, VOLUME=old.volume.id, REGION="sjc")
    fly.expect_regions(NEW_REGIONS)
    expect(old not in fly.app.machines)

    old = fly.machine_in("fra")
    paste(fly, "Move a machine by hand", lines=slice(1), OLD=old.id)
    new = fly.machine_in("nrt")
    paste(fly, "Move a machine by hand", lines=slice(1, None), OLD=old.id, VOLUME=old.volume.id, NEW=new.id)
    fly.expect_regions("iad,sjc,lhr,sin,nrt")


@test
def the_machines_return_to_their_volumes_after_a_restore_by_hand(story):
    fly, heading, sizes = deployed(story), "Restore an earlier point on Fly.io", {"SIZE": "shared-cpu-4x", "MB": 1024}
    volumes = list(fly.app.volumes)
    paste(fly, heading)
    for volume in volumes:
        paste(fly, heading, 1, slice(-1), REGION=volume.region, VOLUME_ID=volume.id, **sizes)
        paste(fly, heading, 1, slice(-1, None), MACHINE_ID=volume.machine.id)
    paste(fly, heading, 2, slice(1), REGION=volumes[-1].region, **sizes)
    for volume in volumes[:-1]:
        paste(fly, heading, 2, slice(1, None), REGION=volume.region)
    fly.expect_sizes({"cpu_kind": "shared", "cpus": 4, "memory_mb": 1024}, 3)
    expect(fly.app.volumes == volumes)


if __name__ == "__main__":
    main()

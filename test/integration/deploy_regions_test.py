#!/usr/bin/env python3
"""deploy/fly.sh uses the regions that Fly.io offers, and moves a cluster there."""

import itertools
import re

from support import expect, main, test
from support.fly import (
    NEW_REGIONS,
    OLD_REGIONS,
    Fly,
    before_the_closures,
    create_by_hand,
    flyctl,
    is_update,
    kill_script,
    move_with_a_kill_at_each_step,
)
from support.story import long_test
from support.terminal import Terminal

MOVE = ("--regions", NEW_REGIONS, "--yes")
FILE_OF_3_1 = f"""export PHALANX_CLUSTER_KEY={"1" * 64}
VOLUME_GB=3
VM_MEMORY_MB=512
VM_SIZE=shared-cpu-2x
REGIONS={OLD_REGIONS}
export BACKUP_KEY={"2" * 64}
CLUSTER=old.internal
export BACKUP_URL=s3://bucket/old
export AWS_REGION=auto
export AWS_ACCESS_KEY_ID=tid_mock
export AWS_SECRET_ACCESS_KEY=mock
"""


def in_the_old_regions(story):
    fly = Fly(story)
    create_by_hand(fly, OLD_REGIONS)
    return fly


def advised_move(said):
    """The flags of the command that the script has printed."""
    return re.search(r"(?m)^  deploy/fly.sh old (.*)", said)[1].split()


def expect_moved(fly, moves=2, regions=NEW_REGIONS):
    fly.expect_regions(regions)
    expect(fly.destroyed_roles == ["removed"] * moves, fly.destroyed_roles)
    expect(not list(fly.saved_file.parent.glob("*.move")))


def run_until_update(fly, flags=MOVE):
    """The update would take most of the time."""
    expect(kill_script(fly, fly.root, flags, is_update))


def move_like_fly_io(fly, old, new):
    machine = fly.machine_in(old)
    machine.region = machine.volume.region = new


def kill_after(fly, command):
    expect(kill_script(fly, fly.root, MOVE, lambda moment, words: moment == "after" and command in " ".join(words)))


# ---- Choosing regions

@test
def a_new_cluster_gets_open_regions(story):
    fly = Fly(story)
    said = fly.script("--regions", OLD_REGIONS, status=2)
    expect("ord,jnb" in said and "fra iad lhr nrt sin sjc" in said and "again" not in said, said)
    expect(not fly.app.exists and not fly.saved_file.exists())
    expect("warning" not in fly.script())
    fly.expect_regions(NEW_REGIONS)
    expect(fly.app.machines[0].region == "iad")

    story.say("a default region closes")
    fly.lose_app("new")
    del fly.regions["sjc"]
    fly.script()
    fly.expect_regions("iad,nrt,lhr,sin,fra")
    fly.lose_app("third")
    del fly.regions["nrt"]
    expect("only these are open: fra iad lhr sin" in fly.script(status=1) and not fly.app.exists)


@test
def a_restore_replaces_closed_regions(story):
    fly = Fly(story)
    fly.saved_file.parent.mkdir()
    fly.saved_file.write_text(FILE_OF_3_1)
    fly.lose_app("new")
    flags = ("--restore", fly.saved_file)
    expect(kill_script(fly, fly.root, flags, lambda *_: len(fly.app.machines) == 2))
    expect(f"no new machines in ord,jnb, so the script chooses {NEW_REGIONS}" in fly.script(*flags))
    fly.expect_regions(NEW_REGIONS)
    expect(fly.app.machines[0].region == "iad" and fly.saved_file.read_text() == FILE_OF_3_1)


@test
def a_list_that_cannot_be_read_is_not_empty(story):
    fly = in_the_old_regions(story)
    machines, volumes, secrets = list(fly.app.machines), list(fly.app.volumes), dict(fly.app.secrets)

    def fail(_):
        raise flyctl.Failure("rate limited")

    corruptions = (fail, lambda _: "", lambda text: text[:-3], lambda text: text.replace("\n", ""),
                   lambda text: text.replace("    ", "  "), lambda text: re.sub('"(id|code|name)"', '"other"', text))
    for name in ("platform_regions", "machine_list", "volumes_list", "secrets_list"):
        method = getattr(fly, name)
        for corrupt in corruptions:
            setattr(fly, name, lambda given, method=method, corrupt=corrupt: corrupt(method(given)))
            said = fly.script(*MOVE, status=1)
            expect("cannot read" in said and "no new machines" not in said and not fly.restarts, name, said)
            expect((fly.app.machines, fly.app.volumes, fly.app.secrets) == (machines, volumes, secrets), name, said)
        setattr(fly, name, method)
    fly.regions.clear()
    expect("cannot read the open regions" in fly.script(status=1))


@test
def a_lost_machine_of_a_closed_region_is_replaced_in_an_open_one(story):
    """The two machines in Frankfurt both stay."""
    fly = in_the_old_regions(story)
    move_like_fly_io(fly, "jnb", "fra")
    lost = fly.machine_in("ord")
    fly.app.machines.remove(lost)
    fly.app.volumes.remove(lost.volume)
    run_until_update(fly, flags=())
    fly.expect_regions("iad,fra,lhr,sin,fra")


@test
def a_sixth_machine_does_not_change_the_saved_regions(story):
    """flyctl lists the machines in no particular order."""
    fly = Fly(story)
    create_by_hand(fly, NEW_REGIONS)
    fly.shell(f"fly machine clone {fly.app.machines[0].id} --region nrt")
    fly.app.machines.reverse()
    run_until_update(fly, flags=())
    expect(f"\nREGIONS={NEW_REGIONS}\n" in fly.saved_file.read_text(), fly.saved_file.read_text())


# ---- Moves

@test
def an_update_in_closed_regions_prints_the_move(story):
    fly = in_the_old_regions(story)
    fly.images.add("pinned")
    run_until_update(fly, ["--regions", OLD_REGIONS])
    said = fly.script("--image", "pinned")
    expect(len(fly.restarts) == 5 and advised_move(said) == ["--regions", NEW_REGIONS, "--image", "pinned"], said)
    fly.expect_regions(OLD_REGIONS)
    expect("warning" not in fly.script(*advised_move(said), "--yes"))
    expect_moved(fly)
    expect(f"\nREGIONS={NEW_REGIONS}\n" in fly.saved_file.read_text())
    run_until_update(fly, ["--regions", NEW_REGIONS])
    expect_moved(fly)


@test
def one_of_two_machines_in_a_region_moves(story):
    """Fly.io has moved the machines of both closed regions."""
    fly = in_the_old_regions(story)
    move_like_fly_io(fly, "jnb", "fra")
    move_like_fly_io(fly, "ord", "iad")
    run_until_update(fly, [*advised_move(fly.script()), "--yes"])
    expect_moved(fly, moves=1)


@test
def each_move_needs_consent(story):
    fly = in_the_old_regions(story)
    for answer in ("", "\n", "yesterday\n"):
        said = fly.script("--regions", NEW_REGIONS, status=1, stdin=answer)
        expect("pass --yes" in said and not fly.restarts, said)
        fly.expect_regions(OLD_REGIONS)
    variables = {name: fly.environment[name] for name in ("BASH_ENV", "FLY_PORT", "XDG_CONFIG_HOME")}
    terminal = Terminal(story, fly.root / "deploy/fly.sh", "old", "--regions", NEW_REGIONS, **variables)
    for region, answer in (("iad", "y\n"), ("sjc", "n\n")):
        terminal.wait_for(f"to {region}, and then destroy")
        terminal.type(answer)
    expect(terminal.finish()[0] == 1)
    expect_moved(fly, moves=1, regions="iad,ord,lhr,sin,fra")


@test
def a_machine_stays_until_its_replacement_votes(story):
    fly = in_the_old_regions(story)
    voters, fly.catches_up = fly.voters(), False
    expect("is not a voter yet" in fly.script(*MOVE, status=1, PHALANX_WAIT_S="0"))
    expect(fly.voters() == voters and len(fly.app.machines) == 6 and not fly.destroyed_roles)
    fly.catches_up = True
    run_until_update(fly)
    expect_moved(fly)


@test
def a_move_continues_after_a_kill_at_each_step(story):
    fly = in_the_old_regions(story)
    expect(move_with_a_kill_at_each_step(fly, fly.root) == 20)
    expect_moved(fly)


@long_test
def a_move_continues_after_a_kill_at_any_command(story):
    fly = Fly(story)
    for number in itertools.count():
        fly.lose_app(f"app{number}")
        fly.destroyed_roles.clear()
        create_by_hand(fly, OLD_REGIONS)
        moments = itertools.count()
        kill_script(fly, fly.root, MOVE, lambda *_, moments=moments, number=number: next(moments) == number)
        is_done = len(fly.destroyed_roles) == 2 and len(fly.app.volumes) == 5
        run_until_update(fly)
        expect_moved(fly)
        if is_done:
            return


@test
def an_update_goes_through_in_the_middle_of_a_move(story):
    fly = in_the_old_regions(story)
    for command, restarts in (("machine clone", 6), ("member replace", 5)):
        kill_after(fly, command)
        said = fly.script(PHALANX_WAIT_S="0")
        expect(len(fly.restarts) == restarts and not fly.destroyed_roles and "unfinished" in said, said)
    run_until_update(fly, [*advised_move(said), "--yes"])
    expect_moved(fly)


@test
def a_move_destroys_only_what_it_has_replaced(story):
    """A learner, an old volume in a new region, and a machine that a run on another computer has replaced all stay."""
    fly = in_the_old_regions(story)
    fly.shell(f"fly machine clone {fly.app.machines[0].id} --region nrt")
    fly.shell("fly volumes create phalanx_data --region sjc --size 3")
    learner, unused = fly.machine_in("nrt"), fly.app.volumes[-1]
    kill_after(fly, "member replace")
    fly.saved_file.with_suffix(".move").unlink()
    [replaced] = [one for one in fly.app.machines if one.role == "removed"]
    said = fly.script(*MOVE)
    expect(sorted(one.region for one in fly.voters()) == sorted(NEW_REGIONS.split(",")))
    expect(learner in fly.app.machines and replaced in fly.app.machines)
    expect(f"skipping machine {replaced.id}" in said, said)
    expect(unused in fly.app.volumes and not unused.machine and f"fly volumes destroy {unused.id}" in said, said)


@test
def a_move_leaves_a_volume_that_another_machine_has_attached_since(story):
    fly = in_the_old_regions(story)
    kill_after(fly, "machine destroy")
    [volume] = [one for one in fly.app.volumes if not one.machine]
    with before_the_closures(fly):
        fly.shell(f"fly scale count 1 --region {volume.region} --yes")
    expect(volume.machine, "a new machine takes the unattached volume of its region")
    fly.environment["PHALANX_WAIT_S"] = "0"  # Fly.io refuses to destroy it, and the script would wait for that
    run_until_update(fly)
    expect(volume in fly.app.volumes and sorted(one.region for one in fly.voters()) == sorted(NEW_REGIONS.split(",")))


@test
def a_move_keeps_the_size_of_extended_volumes(story):
    fly = in_the_old_regions(story)
    for volume in fly.app.volumes:
        fly.shell(f"fly volumes extend {volume.id} --size 10")
    kill_after(fly, "machine clone")
    run_until_update(fly)
    expect_moved(fly)
    expect([one.size_gb for one in fly.app.volumes] == [10] * 5, fly.app.volumes)


@test
def the_clone_of_an_abandoned_move_is_reported(story):
    fly = in_the_old_regions(story)
    kill_after(fly, "machine clone")
    clone = fly.machine_in("iad")
    said = fly.script("--regions", "nrt,sjc,lhr,sin,fra", "--yes")
    expect(f"machine {clone.id} is a learner" in said and clone in fly.app.machines, said)
    [advice] = re.findall(r"(?m)^  (fly .*member remove.*)", said)
    done = fly.shell(advice)
    expect(done.returncode == 0, done)
    fly.expect_regions("nrt,sjc,lhr,sin,fra")


@test
def a_machine_on_a_lost_host_moves_first(story):
    fly = in_the_old_regions(story)
    lost = fly.machine_in("ord")
    lost.is_broken, lost.host_status = True, "unreachable"
    kill_after(fly, "member replace")
    expect(lost.role == "removed")
    run_until_update(fly)
    expect_moved(fly)


if __name__ == "__main__":
    main()

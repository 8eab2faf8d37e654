#!/usr/bin/env python3
"""deploy/fly.sh keeps the sizes and regions of an app."""

from support import expect, main, test
from support.backup import Archive, start, take_base
from support.fly import Fly
from support.story import ROOT, wait_until

DEFAULT = {"cpu_kind": "shared", "cpus": 2, "memory_mb": 512}
GROWN = {"cpu_kind": "performance", "cpus": 1, "memory_mb": 2048}
BACKUP = {"BACKUP_URL": "s3://bucket/old", "AWS_ACCESS_KEY_ID": "mock", "AWS_SECRET_ACCESS_KEY": "mock"}


@test
def a_grown_app_keeps_its_sizes_and_regions(story):
    fly = Fly(story)
    fly.script()
    fly.app.secrets |= BACKUP
    fly.expect_sizes(DEFAULT, 3)
    for machine in fly.app.machines:
        machine.guest, machine.volume.size_gb = GROWN, 10
    expect(fly.run(["deploy"], "", fly.root, "old")[0] == 0)
    fly.expect_sizes(GROWN, 10)

    story.say("a lost machine is replaced in another region")
    lost = next(machine for machine in fly.app.machines if machine.region == "sjc")
    fly.app.machines.remove(lost)
    fly.app.volumes.remove(lost.volume)
    fly.script("--regions", "iad,nrt,lhr,sin,fra")
    fly.expect_sizes(GROWN, 10)

    story.say("the app is restored")
    fly.lose_app("new")
    fly.script("--restore", fly.saved_file)
    fly.expect_sizes(GROWN, 10)
    expect("nrt" in [machine.region for machine in fly.app.machines])

    story.say("fly.toml has a smaller size")
    for section in ("memory = '1gb'\ncpu_kind = 'performance'\ncpus = 1", 'size = "shared-cpu-2x"\nmemory = "4GB"'):
        (fly.root / "fly.toml").write_text(f"{(ROOT / 'fly.toml').read_text()}[[vm]]\n{section}\n")
        expect("would shrink" in fly.script(status=1))
    (fly.root / "fly.toml").write_text(f"{(ROOT / 'fly.toml').read_text()}[[vm]]\nsize='performance-1x'\nmemory='4gb'")
    fly.script()
    fly.expect_sizes(GROWN | {"memory_mb": 4096}, 10)


@test
def an_app_with_smaller_volumes_than_the_default_keeps_them(story):
    fly = Fly(story)
    fly.script()
    fly.saved_file.unlink()
    for volume in fly.app.volumes:
        volume.size_gb = 1
    fly.app.volumes.remove(fly.app.machines.pop().volume)
    fly.script()
    fly.expect_sizes(DEFAULT, 1)


def with_lost_app(story):
    fly = Fly(story)
    fly.saved_file.parent.mkdir()
    fly.saved_file.write_text("CLUSTER=old\n" + "".join(f"export {name}={value}\n" for name, value in BACKUP.items()))
    fly.lose_app("new")
    return fly


@test
def a_restore_extends_volumes_that_are_too_small(story):
    fly = with_lost_app(story)
    fly.state_gb = 5.9
    expect("extending volume" in fly.script("--restore", fly.saved_file))
    fly.expect_sizes(DEFAULT, 12)


@test
def a_restore_leaves_space_for_a_second_copy(story):
    fly = with_lost_app(story)
    fly.state_gb = 2
    fly.script("--restore", fly.saved_file)
    fly.expect_sizes(DEFAULT, 6)


@test
def a_server_reports_a_full_disk_in_the_field_that_the_script_reads(story):
    disk = story.disk(megabytes=64)
    archive = Archive(story, CLUSTER="old", BACKUP_RESTORE="auto", BACKUP_HEARTBEAT_MS=1000, LOG_RESERVE_MB=2,
                      STATE_RESERVE_MB=8, STATE_OVERLAY_MB=1)
    archive.path.mkdir()
    server = start(story, archive)
    for number in range(70):
        server.put(f"key-{number}", "x" * 1_000_000)
    take_base(server)
    server.kill()
    blank = story.server(disk.path / "data", **archive.settings).launch()
    wait_until(blank.is_serving, 20, "its address")
    wait_until(lambda: '"restoring":"disk_full"' in story.cli("status", "-o", "json", "-addr", blank.address).out, 60,
               "the field that deploy/fly.sh acts on")


if __name__ == "__main__":
    main()

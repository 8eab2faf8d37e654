#!/usr/bin/env python3
"""deploy/fly.sh on real nodes, as processes behind the stand-in for flyctl. `make fly` runs the long cases."""

import os
import re
import shutil

from support import expect, main, test
from support.fly import (
    CLUSTER_KEY,
    NEW_REGIONS,
    OLD_REGIONS,
    before_the_closures,
    create_by_hand,
    is_update,
    kill_script,
    move_with_a_kill_at_each_step,
    serve_shell_function,
)
from support.story import ROOT, SERVER, long_test, wait_until

# isort: split
import fly_processes
from fly_losses import expect_only, write_and_archive
from fly_stages import Operator, Writer, replace_machine


def new_operator(story):
    operator = Operator(story, "planet", fly_processes.App)
    serve_shell_function(story, operator.flyctl, ROOT, sleep="command sleep 0.5")
    return operator


def in_the_old_regions(operator, flags=""):
    """The nodes run the previous release, if PHALANX_PREVIOUS names its server."""
    operator.app.program = os.environ.get("PHALANX_PREVIOUS") or SERVER
    with before_the_closures(operator.flyctl):
        operator.run(f"deploy/fly.sh planet --regions {OLD_REGIONS} {flags}")


def upgrade_at_the_next_deploy(operator):
    def upgrade(command):
        if command == "deploy":
            operator.app.program = SERVER
    operator.flyctl.before = upgrade


@test
def the_leader_moves_and_no_write_fails(story):
    """After its removal, it still lists the old members."""
    operator = new_operator(story)
    create_by_hand(operator.flyctl, "ord,sjc,lhr,sin,fra")
    moved = operator.app.machine_in("ord")
    operator.eventually(f"fly ssh console -C 'phalanx transfer-leader {moved.id}'", "a cluster")
    with Writer(operator.app, CLUSTER_KEY) as writer:
        expect(kill_script(operator.flyctl, ROOT, ["--regions", NEW_REGIONS, "--yes"], is_update))
        wait_until(lambda: writer.count > 10, 60, "more writes")
    operator.expect_healthy()


@long_test
def a_move_that_is_killed_at_each_step_fails_no_write(story):
    """The leader is among the machines that move."""
    operator = new_operator(story)
    in_the_old_regions(operator)
    leader = operator.app.machine_in("jnb")
    operator.eventually(f"fly ssh console -C 'phalanx transfer-leader {leader.id}'", "the transfer")
    with Writer(operator.app, operator.key()):
        expect(move_with_a_kill_at_each_step(operator.flyctl, ROOT) == 20)
    operator.expect_healthy()


@long_test
def an_update_and_the_move_that_it_advises_fail_no_write(story):
    operator = new_operator(story)
    in_the_old_regions(operator)
    upgrade_at_the_next_deploy(operator)
    with Writer(operator.app, operator.key()):
        said = operator.run("deploy/fly.sh planet")
        operator.run(re.search(r"(?m)^  (deploy/fly.sh .*)", said)[1] + " --yes")
    operator.expect_healthy()


@long_test
def a_new_cluster_replaces_a_machine_and_moves_from_a_lost_host(story):
    operator = new_operator(story)
    operator.run("deploy/fly.sh planet")
    replace_machine(operator)
    operator.expect_healthy()
    lost = operator.app.machine_in("sin")
    lost.kill()
    lost.host_status = "unreachable"
    operator.run("deploy/fly.sh planet --regions iad,sjc,lhr,nrt,fra --yes")
    operator.expect_healthy(["iad", "sjc", "lhr", "nrt", "fra"])


@long_test
def a_backup_from_the_old_regions_is_restored_in_open_ones(story):
    operator, written = new_operator(story), {}
    in_the_old_regions(operator, "--backup bucket")
    write_and_archive(operator, written, "old")
    saved_file = operator.key_file
    operator.destroy(*operator.app.machines)
    operator.app.reset("moon")
    upgrade_at_the_next_deploy(operator)
    expect("no new machines in ord,jnb" in operator.run(f"deploy/fly.sh moon --restore {saved_file}"))
    for machine in operator.app.machines:
        machine.health_failures.clear()  # the node that restores the backup restarts itself
    expect_only(operator, written)


@long_test
def machines_that_wait_blank_are_updated_and_restored(story):
    """They have lost their volumes, and still run the previous release."""
    operator, written = new_operator(story), {}
    operator.app.program = os.environ.get("PHALANX_PREVIOUS") or SERVER
    operator.run("deploy/fly.sh planet --backup bucket")
    write_and_archive(operator, written, "old")
    for machine in operator.app.machines:
        machine.kill()
        shutil.rmtree(machine.volume.path)
    for machine in operator.app.machines:
        machine.start()
    wait_until(lambda: "backup failover" in operator.app.machines[0].log(), 120, "that they ask for an operator")
    upgrade_at_the_next_deploy(operator)
    operator.run(f"deploy/fly.sh planet --restore {operator.key_file}")
    for machine in operator.app.machines:
        machine.health_failures.clear()
    expect_only(operator, written)


if __name__ == "__main__":
    main()

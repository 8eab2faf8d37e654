"""deploy/fly.sh on an app that has lost machines: updates keep the quorum, and restores keep the data."""

import json
import re
import threading
import time

import manual
from fly_stages import Operator, Writer
from support import expect
from support.story import wait_until


def update(operator, restarts):
    """The script has to report the missing machines, whatever it could update. Returns its messages."""
    operator.flyctl.restarts.clear()
    done = operator.attempt("deploy/fly.sh planet", PHALANX_WAIT_S="40")
    expect(done.returncode == 1 and not operator.app.outages, done.stderr, operator.app.outages)
    expect(len(set(operator.flyctl.restarts)) == len(operator.flyctl.restarts) == restarts, done.stderr)
    return done.stderr


def lose_host(machine):
    machine.kill()
    machine.host_status = "unreachable"


def fly_member_down(story):
    operator = Operator(story, "planet")
    app = operator.app
    operator.run("deploy/fly.sh planet")
    first, second = app.machine_in("iad"), app.machine_in("sin")

    story.say("one host is down")
    lose_host(first)
    with Writer(app, operator.key()):
        expect(f"could not be updated: {first.id}" in update(operator, restarts=4))

    story.say("two hosts are down")
    lose_host(second)
    expect("2 of 5 voters would remain" in update(operator, restarts=0))

    story.say("two regions are lost")
    first.host_status = second.host_status = "ok"
    operator.destroy(first, second)
    commands = re.findall(r"fly ssh console .* member replace .*", update(operator, restarts=0))
    expect(len(commands) == 2, commands)
    for command in commands:
        operator.eventually(command, command)
    with Writer(app, operator.key()):
        operator.run("deploy/fly.sh planet")
    operator.expect_healthy()


def cluster_id(operator):
    return json.loads(operator.cli(operator.app.machines[0], "status -o json"))["cluster_id"]


def write_and_archive(operator, written, prefix):
    """Adds keys to `written`, and waits until the archive has them."""
    machine = operator.app.machines[0]
    for number in range(5):
        written[f"kept/{prefix}-{number}"] = str(operator.story.random.random())
        reply = operator.cli(machine, f"put kept/{prefix}-{number} {written[f'kept/{prefix}-{number}']}")
    export = f"backup export {operator.app.secrets['BACKUP_URL']} -cluster {cluster_id(operator)} -{reply.strip()}"
    operator.eventually(f"fly ssh console -C 'phalanx {export}'", "the upload")


def expect_only(operator, written):
    lines = operator.cli(operator.app.machines[0], "export -prefix kept/").splitlines()
    expect(dict(line.split("\t") for line in lines) == written, lines)
    operator.expect_healthy()


def drill(operator):
    """With nothing but the saved file, and so with production's label and URL. Its revision is the highest."""
    host = operator.app.new_host()

    def attempt(line):
        script = f"set -a\n{operator.key_file.read_text()}\nCLUSTER_KEY=$PHALANX_CLUSTER_KEY\n{line}"
        return host.execute(["bash", "-e"], stdin=script)

    done = attempt(f"""
        phalanx backup restore $BACKUP_URL -cluster {cluster_id(operator)} -data-dir /tmp/drill -node-id drill
        NODE_ID=drill DATA_DIR=/tmp/drill BACKUP_RESTORE=auto phalanx-server >/tmp/drill.log 2>&1 &
        phalanx put kept/drill value -timeout 120s""")
    expect(done.returncode == 0, done)
    wait_until(lambda: attempt("phalanx backup now").returncode == 0 or time.sleep(2), 60, "the drill's base")
    host.docker("kill", host.container)


def keep_beating(operator, old_id, seen):
    """Writes the heartbeats of an old app that runs until the new machines have seen it."""
    objects = operator.flyctl.bucket.objects
    [heartbeat] = [name for name in objects if name.endswith(f"{old_id}/heartbeat")]
    while not any(one.state == "started" and "second installation" in one.log() for one in operator.app.machines):
        objects[heartbeat] += b"."
        time.sleep(3)
    seen.set()


def fly_restore(story):
    """All five machines are lost twice, the second time with their app."""
    operator = Operator(story, "planet")
    app, written = operator.app, {}
    expect("Multi-region" in operator.run("deploy/fly.sh planet --backup bucket"))
    write_and_archive(operator, written, "first")

    story.say("all machines and volumes are lost")
    secrets = dict(app.secrets)
    operator.destroy(*app.machines)
    done = operator.attempt("deploy/fly.sh planet --backup bucket")
    expect(done.returncode == 1 and "the machines are blank" in done.stderr, done)
    operator.run(re.search("restore it with: (.*)", done.stderr)[1])
    expect(app.secrets == secrets)
    expect_only(operator, written)
    write_and_archive(operator, written, "second")

    story.say("a drill")
    drill(operator)
    write_and_archive(operator, written, "third")

    story.say("the app is lost, after its replacement has seen it run")
    old_id, seen = cluster_id(operator), threading.Event()
    operator.destroy(*app.machines)
    app.reset("planet")
    done = operator.attempt("deploy/fly.sh planet --backup bucket")
    expect(done.returncode == 1 and "--restore" in done.stderr and not app.machines, done)
    app.reset("moon")
    [restore] = manual.commands("Restore into a new app", NEW="moon", APP="planet")
    threading.Thread(target=keep_beating, args=(operator, old_id, seen), daemon=True).start()
    operator.run(restore.replace("~/.config", str(story.directory)))
    expect(seen.is_set())
    expect(app.secrets["CLUSTER_KEY"] == secrets["CLUSTER_KEY"] == operator.key())
    expect_only(operator, written)

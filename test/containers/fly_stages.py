"""Five IPv6-only machines of the real image, managed through the stand-in for flyctl."""

import json
import os
import re
import threading
import time

import fly_containers
import manual
from engine import attempt
from flyctl import Failure, Flyctl
from support import expect
from support.story import ROOT, slowness, wait_until

PAUSE_S = int(os.environ.get("PHALANX_PAUSE_S", "60"))
REGIONS = ["fra", "iad", "lhr", "sin", "sjc"]
STEPS = ("apps create", "secrets import", "storage create", "volumes create", "deploy", "scale count")


class Operator:
    def __init__(self, story, name, new_app=fly_containers.App):
        self.story = story
        self.app = new_app(story, name)
        self.flyctl = Flyctl(self.app)

    @property
    def key_file(self):
        return self.story.directory / f"phalanx/{self.app.name}.env"

    def attempt(self, line, **variables):
        environment = {**self.flyctl.environment, "FLY_APP": self.app.name, **variables}
        return attempt("bash", "-ec", line, env=environment, cwd=ROOT, timeout=3600)

    def run(self, line, **variables):
        done = self.attempt(line, **variables)
        expect(done.returncode == 0, line, f"exited with {done.returncode}:", done.stdout, done.stderr)
        return done.stdout + done.stderr

    def cli(self, machine, words):
        return self.run(f"fly ssh console --machine {machine.id} -C 'phalanx {words} -timeout 60s'")

    def eventually(self, line, what):
        wait_until(lambda: self.attempt(line).returncode == 0 or time.sleep(2), 60, what)

    def key(self):
        return re.search(r"PHALANX_CLUSTER_KEY=(\w+)", self.key_file.read_text())[1]

    def destroy(self, *machines):
        for machine in machines:
            self.run(f"fly machine destroy {machine.id} --force; fly volumes destroy {machine.volume.id} --yes")

    def pause_between_steps(self):
        """The five volumes are one step."""
        last = None

        def pause(command):
            nonlocal last
            if last in STEPS and command != last:
                self.story.say(f"fly {last}, and {PAUSE_S} s")
                time.sleep(PAUSE_S)
            last = command

        self.flyctl.before = pause

    def expect_healthy(self, regions=REGIONS):
        """Five voters that passed every liveness check, with a put in one region and a get in each other."""
        machines = self.app.machines
        expect(not self.app.outages, self.app.outages)
        expect(sorted(one.region for one in machines) == sorted(regions) and len(self.app.volumes) == len(regions))
        for machine in machines:
            expect(machine.wait_for_checks() and not machine.health_failures, machine.checks, machine.health_failures)
            expect(machine.restart_count() == 0, machine.id, "was restarted")
        members = json.loads(self.cli(machines[0], "members -o json"))["members"]
        expect(sorted(one["name"] for one in members if one["is_voter"]) == sorted(one.id for one in machines), members)
        value = str(self.story.random.random())
        self.cli(machines[0], f"put hello {value}")
        for machine in machines[1:]:
            expect(self.cli(machine, "get hello") == value)
        self.story.say(f"a put in {machines[0].region}, and a get in {', '.join(one.region for one in machines[1:])}")


class Writer(threading.Thread):
    """Another machine of the organization puts through the app's DNS name. On a busy machine its timeout outlasts
    a restart, so it also checks that every restart left a quorum."""

    def __init__(self, app, key=None):
        super().__init__(daemon=True)
        self.host, self.key = app.new_host(), key
        self.count, self.failures = 0, []
        self._stopped = threading.Event()

    def cli(self, *words):
        variables = {"PHALANX_CLUSTER_KEY": self.key} if self.key else {}
        return self.host.execute(["phalanx", *words, f"-addr={self.host.app.name}.internal:9000"], **variables)

    def run(self):
        while not self._stopped.wait(0.3):
            done = self.cli("put", f"written/{self.count}", "value", f"-timeout={5 * slowness():.0f}s")
            self.count += 1
            if done.returncode != 0:
                self.failures.append((time.strftime("%T"), done.stderr))

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, error, *_):
        self._stopped.set()
        self.join()
        if not error:
            expect(not self.host.app.outages, self.host.app.outages)
            expect(self.count > 10 and not self.failures, f"of {self.count} puts, these failed:", self.failures)
            stored = self.cli("export", "-prefix=written/", "-timeout=60s").stdout
            expect(len(stored.splitlines()) == self.count, stored)
            self.host.app.story.say(f"{self.count} puts, none failed")


def replace_machine(operator):
    app = operator.app
    old = app.machine_in("sjc")
    *steps, replace = manual.commands("Replace a machine", OLD=old.id, VOLUME=old.volume.id, REGION="sjc")
    for step in steps:
        operator.eventually(step, step)
    operator.eventually(replace.replace("NEW", app.machine_in("sjc").id), "that the new machine is in sync")


def move_machine(operator):
    app = operator.app
    old = app.machine_in("fra")
    clone, *steps = manual.commands("Move a machine by hand", OLD=old.id, VOLUME=old.volume.id)
    operator.run(clone)
    for step in steps:
        operator.eventually(step.replace("NEW", app.machine_in("nrt").id), step)


def fly(story):
    operator = Operator(story, "planet")
    app = operator.app
    operator.flyctl.has_agreed_to_terms = False
    done = operator.attempt("deploy/fly.sh planet --backup bucket")
    expect(done.returncode == 1 and "Tigris's terms" in done.stderr and "BUCKET_NAME" not in app.secrets, done)
    operator.flyctl.has_agreed_to_terms = True
    operator.pause_between_steps()
    operator.run("deploy/fly.sh planet --backup bucket")
    operator.flyctl.before = lambda command: None
    expect(app.secrets["CLUSTER_KEY"] == operator.key() and "BACKUP_RESTORE" not in app.secrets, list(app.secrets))
    expect(Writer(app).cli("get", "hello").returncode not in (0, 3), "a client without the key was served")
    operator.expect_healthy()

    story.say("rolling deploy")
    with Writer(app, operator.key()):
        operator.run("fly deploy")
    story.say("replacement")
    replace_machine(operator)
    operator.expect_healthy()

    chaos = f"scripts/chaos.sh planet '[{app.machines[0].ip}]:9000' --rounds 2 --seed 1"
    story.say(operator.run(f". {operator.key_file}; {chaos}").splitlines()[-2])
    operator.expect_healthy()


def fail_each_step_twice(operator):
    """Once before it takes effect, and once after, as when the response is lost."""
    pending = {(moment, command) for command in STEPS for moment in ("before", "after")}

    def fail_once(moment, command):
        if (moment, command) in pending:
            pending.remove((moment, command))
            raise Failure(f"injected {moment} {command}")

    operator.flyctl.before = lambda command: fail_once("before", command)
    operator.flyctl.after = lambda command: fail_once("after", command)
    while (done := operator.attempt("deploy/fly.sh planet --backup bucket")).returncode != 0:
        expect("injected" in done.stderr and "run the same command again" in done.stderr, done.stderr)
    expect(not pending, pending)


def fly_again(story):
    """deploy/fly.sh after failures: of its own steps, and of a careless replacement."""
    operator = Operator(story, "planet")
    app = operator.app
    fail_each_step_twice(operator)
    secrets = dict(app.secrets)
    expect(all(secrets[name] in operator.key_file.read_text() for name in ("CLUSTER_KEY", "BACKUP_KEY")))
    expect(operator.key_file.stat().st_mode & 0o077 == 0)
    operator.expect_healthy()

    story.say("a new machine on an old volume")
    operator.run(f"fly machine destroy {app.machine_in('sin').id} --force")
    done = operator.attempt("deploy/fly.sh planet", PHALANX_WAIT_S="20")
    expect(done.returncode == 1 and "Replace a machine" in done.stderr, done)


def fly_by_hand(story):
    """A deployment without a key stays as it is, and then turns the key on under writes."""
    operator = Operator(story, "phalanx")
    app = operator.app
    operator.run("\n".join(manual.commands("Without the script")))
    expect("stays without one" in operator.run("deploy/fly.sh phalanx") and not app.secrets, app.secrets)

    key = operator.run("fly ssh console -C 'phalanx keygen'").strip()
    _, *restarts = manual.commands("Turn on the cluster key")
    with Writer(app) as writer:
        for step in restarts:
            story.say(step)
            operator.run(step, KEY=key)
            writer.key = key
    expect(app.secrets["CLUSTER_KEY"] == key)
    expect(Writer(app).cli("get", "hello").returncode not in (0, 3), "a client without the key was served")
    story.say("move")
    move_machine(operator)
    operator.expect_healthy(["nrt", *REGIONS[1:]])


def fly_one_region(story):
    """A bare `fly scale count 5` works, but the cluster and the script report what it risks, and the advice helps."""
    operator = Operator(story, "phalanx")
    operator.run("fly launch --copy-config --name phalanx --region iad; fly deploy; fly scale count 5 --yes")
    operator.eventually("fly ssh console -C 'phalanx health'", "a cluster")
    operator.expect_healthy(["iad"] * 5)
    operator.eventually("fly ssh console -C 'phalanx status -all' 2>&1 | grep -i 'region.*quorum\\|quorum.*region'",
                        "the finding")
    done = operator.attempt("deploy/fly.sh phalanx")
    expect(done.returncode == 1 and "losing the region iad" in done.stderr, done)
    with Writer(operator.app):
        operator.run(re.search(r"(?m)^  (deploy/fly.sh .*)", done.stderr)[1] + " --yes")
    operator.expect_healthy()

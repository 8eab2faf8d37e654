#!/usr/bin/env python3
"""Every checking target of the Makefile runs somewhere, and no check counts as passed without evidence."""

import os
import re
import shutil
import subprocess

from support import expect, main, test
from support.story import ROOT, require

# Every other target needs a row in scripts/verify.sh, unless a workflow or .ci/run calls it.
NOT_CHECKS = {"run", "run-native", "cluster", "help", "help-all", "setup", "configure", "programs", "build", "planted",
              "install", "package", "archive", "dist", "clean", "format", "board", "alerts", "metrics-page",
              "release-programs", "heap-sweep", "flakes"}
PARTS_OF_TIERS = {"test-native", "test-all-native", "integration", "verify-all"}

REAL_TOOLS = ["awk", "bash", "cat", "cp", "cut", "dirname", "echo", "git", "grep", "mkdir", "sed", "sh", "sha256sum",
              "sort", "stat", "touch", "xargs"]
READY_MACHINE = {"id": "echo 0", "unshare": "", "micromamba": "", "dockerd": "", "docker": "exit 1",
                 "df": f"echo; echo disk 0 0 {20 << 20}"}


def verify(*words, root=ROOT, **environment):
    return subprocess.run([root / "scripts/verify.sh", *words], env=os.environ | environment, capture_output=True,
                          text=True, check=False)


def rows(*selections):
    """The schedule and the make target of each row, by its name."""
    lines = [line.split() for line in verify("list", *selections).stdout.splitlines()]
    found = {name: (schedule, target) for name, schedule, _, target, *_ in lines}
    expect(found and len(found) == len(lines), "the rows need different names:", lines)
    return found


def goals_of_workflows():
    files = [ROOT / ".ci/run", *ROOT.glob(".github/workflows/*.yml")]
    text = re.sub(r"#.*", "", "\n".join(file.read_text() for file in files))
    return set(re.findall(r"[\w-]+", " ".join(re.findall(r"(?:\bmake|goal:) (.*)", text))))


@test
def every_checking_target_runs_somewhere(_):
    targets = set(re.findall(r"^([a-z0-9-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE))
    schedules, in_rows = map(set, zip(*rows().values(), strict=True))
    expect(schedules == {"release", "weekly"}, schedules)
    listed = in_rows | NOT_CHECKS | PARTS_OF_TIERS
    expect(listed <= targets, "the Makefile has no target", *listed - targets)
    missing = targets - listed - goals_of_workflows()
    expect(not missing, "add a row to scripts/verify.sh for:", *missing)


def commands_of(target):
    environment = {"PATH": os.environ["PATH"]}
    return subprocess.check_output(["make", "--dry-run", target], cwd=ROOT, env=environment, text=True).splitlines()


@test
def the_rows_that_depend_on_grpc_test_the_shipped_build(_):
    scaffolding = ("test/upgrade/run.sh -- true # builds the previous version", "printf '%s\\n' \\",
                   "| xargs -t -L1 -P2 env")
    for target in ("upgrade", "mesh", "memory", "noisy", "harmless-faults", "etcd-e2e", "etcd-tests", "robustness"):
        commands = commands_of(target)
        tests = [line for line in commands[commands.index("scripts/dist/for_tests.sh") + 1:]
                 if not re.search(r"setup\.sh|heap_test", line) and line.strip() not in scaffolding]
        expect(tests and all("dist/tested/bin/phalanx-server" in line for line in tests), target, tests)


@test
def the_memory_cases_also_run_on_the_distribution_build(_):
    """Its gRPC has no overload protection, so only there do the floods need the memory guard."""
    expect("threads" in {target for _, target in rows().values()})
    expect("GRPC_THREADS=4 test/schedule/memory.sh" in commands_of("threads"))


def copy_into(folder, *paths):
    for path in paths:
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / path, folder / path)


def write_script(path, body):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)


class Checkout:
    """A repository with the real script, and a `make` that records its target and then runs ACTION."""

    def __init__(self, story):
        self.root = story.directory
        copy_into(self.root, "scripts/verify.sh", "scripts/verify_preflight.sh", "docs/internals/benchmarks.md",
                  ".gitignore")
        write_script(self.root / "scripts/setup.sh", 'echo "$1" >>build/installed')
        self.mock(**READY_MACHINE)
        for name in REAL_TOOLS:
            (self.root / "build" / name).symlink_to(require(name))
        write_script(self.root / "build/make", 'cat; echo "$1" >>build/made; eval "$ACTION"; [ "$1" != "$FAILING" ]')
        self.git("init", "--quiet")
        self.first = self.commit("CMakeLists.txt", "project(phalanx VERSION 2.7.0 LANGUAGES C)")

    def mock(self, **bodies):
        """None uninstalls a program."""
        for name, body in bodies.items():
            if body is None:
                (self.root / "build" / name).unlink()
            else:
                write_script(self.root / "build" / name, body)

    def git(self, *words):
        command = [require("git"), "-c", "user.name=test", "-c", "user.email=test@example.com", *words]
        return subprocess.check_output(command, cwd=self.root, env={"PATH": os.environ["PATH"]}, text=True).strip()

    def commit(self, path, text):
        (self.root / path).write_text(text)
        self.git("add", ".")
        self.git("commit", "--message", path)
        return self.git("rev-parse", "--short", "HEAD")

    def verify(self, *selections, **environment):
        """The exit status, and the targets that ran. Sets `shown` to each row's last line, without its name."""
        (self.root / "build/made").write_text("")
        done = verify(*selections, root=self.root, PATH=f"{self.root}/build", **environment)
        self.errors = done.stderr
        self.shown = {name: " ".join(rest) for name, *rest in map(str.split, done.stdout.splitlines())}
        return done.returncode, (self.root / "build/made").read_text().split()


@test
def verify_selects_rows_and_resumes(story):
    checkout, table = Checkout(story), rows().values()
    release, weekly = ([target for schedule, target in table if schedule == it] for it in ("release", "weekly"))
    expect(checkout.verify("sim", "unknown") == (2, []))
    expect(checkout.verify("summary") == (1, []))
    expect(checkout.verify(FAILING="fuzz") == (1, release))
    expect(checkout.verify("weekly", "model", FAILING="model") == (1, weekly))
    expect(checkout.verify("all") == (0, ["fuzz", "model"]))
    expect(checkout.verify("tls", "sim") == (0, []))


@test
def verify_names_all_that_the_machine_lacks_before_its_first_row(story):
    checkout = Checkout(story)
    checkout.mock(id="echo 1000", micromamba=None, df=f"echo; echo disk 0 0 {19 << 20}")
    (checkout.root / ".git/shallow").write_text(checkout.git("rev-parse", "HEAD") + "\n")
    expect(checkout.verify() == (1, []) and not (checkout.root / "build/installed").exists())
    for problem in ("need root", "micromamba", "19 GiB", "git fetch --unshallow"):
        expect(problem in checkout.errors, problem, checkout.errors)
    expect(checkout.verify("sim") == (0, ["sim"]), "this row needs none of that:", checkout.errors)
    expect(checkout.verify("summary") == (1, []) and not checkout.errors, checkout.errors)

    checkout.mock(**READY_MACHINE | {"unshare": "exit 1"})
    expect(checkout.verify("noisy") == (1, []) and "--privileged" in checkout.errors, checkout.errors)
    shutil.rmtree(checkout.root / ".git")
    expect(checkout.verify("fuzz") == (1, []) and "a clone" in checkout.errors, checkout.errors)


@test
def verify_installs_docker_first_and_only_for_the_rows_that_need_it(story):
    checkout = Checkout(story)
    installed = checkout.root / "build/installed"
    checkout.mock(dockerd=None)
    expect(checkout.verify("noisy") == (0, ["noisy"]) and "containers" not in installed.read_text())
    expect(checkout.verify("sim", "release-gate") == (1, []) and "start Docker" in checkout.errors, checkout.errors)
    expect("containers" in installed.read_text())
    checkout.mock(docker="")
    expect(checkout.verify("sim", "release-gate") == (0, ["sim", "release-gate"]))


@test
def verify_refuses_a_docker_that_cannot_start_the_privileged_container(story):
    checkout = Checkout(story)
    old, new = (f"echo Docker version {version}+dfsg1, build 0" for version in ("20.10.24", "26.1.5"))
    full, limited = (f'[ "$1" = --dump ] && echo Capability bounding set: {held} || printf "chown\\nsys_resource\\n"'
                     for held in ("chown,sys_resource", "chown"))

    def runs(row, dockerd, setpriv, options=""):
        checkout.mock(dockerd=dockerd, setpriv=setpriv)
        return checkout.verify(row, FAILING=row, DOCKER_OPTIONS=options)[1] == [row]

    expect(not runs("release-gate", old, limited) and "sys_resource" in checkout.errors, checkout.errors)
    expect(runs("release-gate", old, full) and runs("release-gate", new, limited), checkout.errors)
    expect(runs("release-gate", old, limited, "--cap-add=SYS_ADMIN") and runs("containers", old, limited))
    checkout.mock(docker="")
    expect(runs("release-gate", old, limited), "a running engine has its own capabilities:", checkout.errors)


@test
def a_late_fix_keeps_the_other_results_and_marks_them(story):
    checkout = Checkout(story)
    checkout.verify(FAILING="noisy")
    fix = checkout.commit("source.c", "fixed")
    expect(checkout.verify("mesh") == (0, ["mesh"]))
    expect(checkout.verify("summary") == (1, []) and checkout.shown["noisy"].startswith("FAILED"))
    expect(checkout.verify("remaining") == (0, ["noisy"]))
    expect(checkout.verify("summary") == (0, []))
    expect(re.fullmatch(rf"passed \d+\.\d min {fix}", checkout.shown["mesh"]), checkout.shown)
    expect(checkout.shown["sim"].endswith(f"min {checkout.first} on older code"), checkout.shown)


@test
def a_row_runs_again_after_any_file_changed(story):
    checkout = Checkout(story)
    checkout.commit("docs/install.md", "systemctl start phalanx")
    page = checkout.root / "docs/install.md"
    checkout.verify("systemd")
    for change in (lambda: page.write_text(""), lambda: page.chmod(0o755), page.unlink,
                   (checkout.root / "README.md").touch):
        change()
        expect(checkout.verify("systemd") == (0, ["systemd"]) and checkout.shown["systemd"].endswith("-dirty"))
    checkout.verify("sim", ACTION="touch edited")
    (checkout.root / "edited").unlink()
    expect(checkout.verify("sim", "systemd") == (0, ["sim"]))


@test
def a_failed_skipped_or_unfinished_run_replaces_an_older_pass(story):
    checkout = Checkout(story)
    for number, action in enumerate(("exit 1", "echo 'skipped a_case: it needs root'")):
        expect(checkout.verify("sim") == (0, ["sim"]))
        checkout.commit("source.c", str(number))
        expect(checkout.verify("sim", ACTION=action) == (1, ["sim"]))
        expect(checkout.verify("summary", "sim") == (1, []))
    checkout.verify("sim")
    checkout.commit("source.c", "again")
    expect(checkout.verify("sim", ACTION="scripts/verify.sh summary sim | grep '^sim *unfinished' || exit")[0] == 0)


@test
def only_the_version_changes_what_a_row_runs(story):
    checkout, action = Checkout(story), 'echo "$2 $PHALANX_SEED $TESTS $ETCD_CONTROL" >>build/made'
    first = checkout.verify("sim", ACTION=action)
    checkout.commit("source.c", "fixed")
    expect(checkout.verify("sim", ACTION=action, TESTS="few", ETCD_CONTROL="etcd", PHALANX_SEED="5") == first)
    checkout.commit("CMakeLists.txt", "project(phalanx VERSION 2.7.1 LANGUAGES C)")
    _, words = checkout.verify("remaining", "sim", ACTION=action)
    expect(set(words) & set(first[1]) == {"sim"}, words, first)


@test
def only_a_failed_test_catches_a_planted_bug(story):
    root = story.directory
    copy_into(root, "test/planted/plants.sh")
    (root / "test/planted/catchers.txt").write_text("unit/some listed unlisted\n")
    for simulator in ("phalanx", "bootstrap", "gossip"):
        write_script(root / f"bin/{simulator}-sim-planted", "echo listed; exit 2")

    def is_caught(action):
        write_script(root / "test/planted/some_test", f'[ -z "$PHALANX_PLANT" ] || {action}')
        return subprocess.run([root / "test/planted/plants.sh", root], capture_output=True, check=False).returncode == 0

    expect(is_caught("kill -ABRT $$") and is_caught("exit 1"))
    for action in ("true", "timeout 0.01 sleep 60", "kill -KILL $$", '[ "$PHALANX_PLANT" = unlisted ]'):
        expect(not is_caught(action), action)
    (root / "bin/gossip-sim-planted").unlink()
    expect(not is_caught("exit 1"))


if __name__ == "__main__":
    main()

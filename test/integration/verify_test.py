#!/usr/bin/env python3
"""Every checking target of the Makefile runs somewhere, and no check counts as passed without evidence."""

import os
import re
import shutil
import subprocess

from support import expect, main, test
from support.story import ROOT, require

# Every other target needs a row in scripts/verify_rows.txt, unless a workflow or .ci/run calls it.
NOT_CHECKS = {"run", "run-native", "cluster", "help", "help-all", "setup", "configure", "generator", "programs",
              "build", "planted", "test-all", "install", "archive", "dist", "clean", "format", "board", "alerts",
              "metrics-page", "commands-page", "release-programs", "heap-sweep", "flakes", "bench", "bench-dist",
              "bench-page", "bench-wan", "bench-convert", "accidents"}
PARTS_OF_OTHERS = {"test-native", "test-rest-native", "integration", "soak-steady", "containers"}
ALWAYS = ["ci", "sim", "upgrade", "release-gate"]

REAL_TOOLS = ["awk", "bash", "cat", "cp", "cut", "dirname", "echo", "git", "grep", "mkdir", "sed", "sh",
              "sort", "touch", "xargs"]
READY_MACHINE = {"id": "echo 0", "unshare": "", "micromamba": "", "dockerd": "", "docker": "exit 1",
                 "df": f"echo; echo disk 0 0 {20 << 20}"}


def verify(*words, root=ROOT, **environment):
    return subprocess.run([root / "scripts/verify.sh", *words], env=os.environ | environment, capture_output=True,
                          text=True, check=False)


def rows():
    """The command of each row, by its name."""
    lines = [line.split(maxsplit=1) for line in verify("list").stdout.splitlines()]
    expect(lines and len(dict(lines)) == len(lines), "the rows need different names:", lines)
    return dict(lines)


def targets_of(command):
    """The make targets of a row's short and long form."""
    return {subprocess.check_output(["bash", "-c", f"make() {{ printf %s $1; }}; short={short}; {command}"], text=True)
            for short in ("1", "") if command.startswith("make ")}


def goals_of_workflows():
    files = [ROOT / ".ci/run", *ROOT.glob(".github/workflows/*.yml")]
    text = re.sub(r"#.*", "", "\n".join(file.read_text() for file in files))
    return set(re.findall(r"[\w-]+", " ".join(re.findall(r"(?:\bmake|goal:) (.*)", text))))


@test
def every_checking_target_runs_somewhere(_):
    targets = set(re.findall(r"^([a-z0-9-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE))
    listed = NOT_CHECKS.union(PARTS_OF_OTHERS, *map(targets_of, rows().values()))
    expect(listed <= targets, "the Makefile has no target", *listed - targets)
    missing = targets - listed - goals_of_workflows()
    expect(not missing, "add a row to scripts/verify_rows.txt for:", *missing)


@test
def every_path_of_a_row_exists(_):
    lines = (ROOT / "scripts/verify_rows.txt").read_text().splitlines()
    paths = {path for line in lines if line.startswith(" ") for path in line.split()} - {"code", "."}
    missing = [path for path in paths if not any(ROOT.glob(path))]
    expect(paths and not missing, "scripts/verify_rows.txt names missing paths:", *missing)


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
    expect("threads" in rows())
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
        copy_into(self.root, "scripts/verify.sh", "scripts/verify_preflight.sh", "scripts/verify_rows.txt",
                  ".gitignore")
        write_script(self.root / ".ci/run", "make ci")
        write_script(self.root / "scripts/setup.sh", 'echo "$1" >>build/installed')
        self.mock(**READY_MACHINE)
        for name in REAL_TOOLS:
            (self.root / "build" / name).symlink_to(require(name))
        write_script(self.root / "build/make", 'cat; echo "$1" >>build/made; eval "$ACTION"; [ "$1" != "$FAILING" ]')
        self.git("init", "--quiet")
        self.first = self.commit("CMakeLists.txt", "project(phalanx VERSION 2.7.0 LANGUAGES C)")
        self.results = self.root / "scripts/verify_results.txt"
        self.commit(self.results, "".join(f"{name} passed {self.first} 12\n" for name in rows()))

    def mock(self, **bodies):
        """None uninstalls a program."""
        for name, body in bodies.items():
            if body is None:
                (self.root / "build" / name).unlink()
            else:
                write_script(self.root / "build" / name, body)

    def git(self, *words, **environment):
        command = [require("git"), "-c", "user.name=test", "-c", "user.email=test@example.com", *words]
        environment["PATH"] = os.environ["PATH"]
        return subprocess.check_output(command, cwd=self.root, env=environment, text=True).strip()

    def commit(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)
        self.git("add", ".")
        self.git("commit", "--message", path)
        return self.git("rev-parse", "--short=8", "HEAD")

    def verify(self, *selections, **environment):
        """The exit status, and the targets that ran. Sets `shown` to each row's last line, without its name."""
        (self.root / "build/made").write_text("")
        done = verify(*selections, root=self.root, PATH=f"{self.root}/build", **environment)
        self.errors = done.stderr
        self.shown = {name: " ".join(rest) for name, *rest in map(str.split, done.stdout.splitlines())}
        return done.returncode, (self.root / "build/made").read_text().split()


@test
def a_release_runs_the_rows_whose_paths_have_changed_and_resumes(story):
    checkout = Checkout(story)
    expect(checkout.verify("sim", "unknown") == (2, []))
    expect(checkout.verify() == (0, []) and checkout.verify("summary") == (0, []), checkout.errors)
    changed = checkout.commit("test/foreign/s3/deep/file", "new")
    expect(checkout.verify("summary") == (1, []) and checkout.shown["backup-s3"].endswith("due"), checkout.shown)
    expect(checkout.verify(FAILING="sim") == (1, [*ALWAYS, "backup-s3"]))
    expect(checkout.verify() == (0, ["sim"]))
    expect(re.search(rf"(?m)^backup-s3 +passed +{changed} +\d+$", checkout.results.read_text()))
    checkout.commit(checkout.results, checkout.results.read_text())
    expect(checkout.verify("summary") == (0, []), "the results themselves make no row due:", checkout.shown)
    expect(checkout.verify("sim", "tls", "sim") == (0, ["sim", "tls"]))


@test
def the_shortest_rows_run_first(story):
    checkout = Checkout(story)
    checkout.commit("test/foreign/s3/file", "new")
    minutes = {"backup-s3": 3, "ci": 100}
    checkout.results.write_text("".join(f"{name} passed {checkout.first} {minutes.get(name, 12)}\n" for name in rows()))
    expect(checkout.verify() == (0, ["backup-s3", *ALWAYS[1:], "ci"]))


@test
def a_change_to_the_manual_repeats_only_the_rows_that_execute_it(story):
    checkout = Checkout(story)
    checkout.commit("docs/internals/raft.md", "words")
    expect(checkout.verify() == (0, ["ci"]))
    checkout.commit("docs/secure.md", "```sh\nsystemctl start phalanx\n```\n")
    expect(checkout.verify() == (0, ["ci", "systemd", "etcd-examples"]))


@test
def a_guide_makes_a_row_due_only_if_a_code_block_has_changed(story):
    checkout = Checkout(story)
    guide = "## Start\n\nWords.\n\n1. A step\n   ```sh\n   # as root\n   systemctl start phalanx\n   ```\n"
    checkout.commit("scripts/verify_rows.txt", "sim: make sim\n    docs/*.md docs/reference/sizing.md\n")

    def is_due_after(page, text):
        checkout.commit(f"docs/{page}.md", text)
        return checkout.verify() == (0, ["sim"])

    expect(is_due_after("reference/sizing", "| a table |") and is_due_after("use", guide))
    guide = guide.replace("Words", "Other words") + "\n## More\n\nWords.\n"
    expect(not is_due_after("use", guide) and not is_due_after("new", "Words.") and not checkout.errors)
    for old, new in (("start phalanx", "stop phalanx"), ("as root", "as me"), ("```sh", "```ini"), ("Start", "Stop")):
        guide = guide.replace(old, new)
        expect(is_due_after("use", guide), new)
    checkout.git("rm", "docs/use.md")
    expect(checkout.verify() == (0, ["sim"]) and not checkout.errors, checkout.errors)
    checkout.results.write_text("sim passed 0123abcd 1\n")
    expect(checkout.verify() == (0, ["sim"]), "a commit that the clone lacks counts as a change")


@test
def etcd_runs_as_the_control_only_when_its_version_changes(story):
    checkout = Checkout(story)
    checkout.commit("src/pki/file.c", "new")
    checkout.verify("list", "release")
    expect("tls" in checkout.shown and "etcd-control" not in checkout.shown, checkout.shown)
    checkout.commit("test/foreign/etcd_version.txt", "3.8.0")
    checkout.verify("list", "release")
    expect("etcd-control" in checkout.shown, checkout.shown)


@test
def the_oldest_rows_take_turns_for_half_an_hour(story):
    checkout = Checkout(story)
    checkout.results.write_text(re.sub(r"(?m)^(tls|proxies) passed", r"\1 unknown", checkout.results.read_text()))
    expect(checkout.verify("summary") == (0, []), "an unknown outcome alone makes no row due:", checkout.shown)
    checkout.commit("source.c", "later")
    checkout.git("commit", "--amend", "--no-edit", GIT_COMMITTER_DATE="2040-01-01T00:00:00Z")
    expect(checkout.verify("oldest") == (0, ["proxies", "tls", "ci"]))
    expect(checkout.verify("oldest") == (0, ["sim", "upgrade", "release-gate"]))


@test
def full_selects_the_long_form_of_a_row(story):
    checkout, action = Checkout(story), 'echo "$2" >>build/made'
    expect(checkout.verify("asan", "harmless-faults", ACTION=action)
           == (0, ["asan-unit", "harmless-faults", "PERCENT=10"]))
    expect(checkout.verify("asan", "harmless-faults", ACTION=action, FULL="1") == (0, ["asan", "harmless-faults"]))


@test
def verify_names_all_that_the_machine_lacks_before_its_first_row(story):
    checkout = Checkout(story)
    checkout.mock(id="echo 1000", micromamba=None, df=f"echo; echo disk 0 0 {19 << 20}")
    (checkout.root / ".git/shallow").write_text(checkout.git("rev-parse", "HEAD") + "\n")
    expect(checkout.verify("all") == (1, []) and not (checkout.root / "build/installed").exists())
    for problem in ("need root", "micromamba", "19 GiB", "git fetch --unshallow"):
        expect(problem in checkout.errors, problem, checkout.errors)
    expect(checkout.verify("sim") == (0, ["sim"]), "this row needs none of that:", checkout.errors)
    expect(checkout.verify("summary") == (0, []) and not checkout.errors, checkout.errors)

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
    expect(runs("release-gate", old, limited, "--cap-add=SYS_ADMIN") and runs("kubelet", old, limited))
    checkout.mock(docker="")
    expect(runs("release-gate", old, limited), "a running engine has its own capabilities:", checkout.errors)


@test
def a_pass_on_uncommitted_files_leaves_its_row_due(story):
    checkout = Checkout(story)
    checkout.commit(".github/check.yml", "on: push")
    file = checkout.root / ".github/check.yml"
    for change in (lambda: file.write_text(""), lambda: file.chmod(0o755), file.unlink, file.with_name("new").touch):
        change()
        expect(checkout.verify("workflows") == (0, ["workflows"]) and "-dirty" in checkout.shown["workflows"])
        checkout.git("checkout", "--quiet", ".github")
        checkout.git("clean", "--force", ".github")
        expect(checkout.verify("summary")[0] == 1 and checkout.shown["workflows"].endswith("due"), checkout.shown)
    checkout.verify("workflows", ACTION="touch .github/edited")
    expect("-dirty" in checkout.shown["workflows"], checkout.shown)
    checkout.git("clean", "--force", ".github")
    checkout.verify("workflows", ACTION="touch elsewhere")
    expect("-dirty" not in checkout.shown["workflows"], checkout.shown)


@test
def a_failed_skipped_or_unfinished_run_replaces_an_older_pass(story):
    checkout = Checkout(story)
    for action in "exit 1", "echo 'skipped a_case: it needs root'":
        expect(checkout.verify("sim", ACTION=action) == (1, ["sim"]))
        expect(checkout.verify("summary") == (1, []))
        expect(checkout.verify() == (0, ["sim"]))
    expect(checkout.verify("sim", ACTION="scripts/verify.sh summary | grep '^sim *unfinished' || exit")[0] == 0)


@test
def only_the_version_changes_what_a_row_runs(story):
    checkout, action = Checkout(story), 'echo "$2 $PHALANX_SEED $TESTS $ETCD_CONTROL" >>build/made'
    first = checkout.verify("sim", ACTION=action)
    checkout.commit("source.c", "fixed")
    expect(checkout.verify("sim", ACTION=action, TESTS="few", ETCD_CONTROL="etcd", PHALANX_SEED="5") == first)
    checkout.commit("CMakeLists.txt", "project(phalanx VERSION 2.7.1 LANGUAGES C)")
    _, words = checkout.verify("sim", ACTION=action)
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

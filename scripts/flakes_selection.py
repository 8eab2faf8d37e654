"""Decides which tests and cases scripts/flakes.py repeats."""

import ast
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]


@dataclass(frozen=True)
class Test:
    """One test of ctest: a C program, a simulation, or a script with cases."""

    number: int
    name: str
    command: tuple[str, ...]
    labels: tuple[str, ...]

    @property
    def script(self) -> Path | None:
        """The Python script, if this test runs all of its cases."""
        return Path(self.command[-1]) if self.command[-1].endswith(".py") else None


# The names of the selected cases of each test. An empty list stands for the whole test.
Selection = dict[Test, list[str]]


def output_of(*command: str) -> str:
    done = subprocess.run(command, stdout=subprocess.PIPE, errors="replace", check=False)
    if done.returncode != 0:
        sys.exit(f"flakes: {' '.join(command)} failed")
    return done.stdout


def all_tests() -> list[Test]:
    tests = []
    listing = json.loads(output_of("ctest", "--test-dir", "build", "--show-only=json-v1"))
    for number, test in enumerate(listing["tests"], 1):
        properties = {each["name"]: each["value"] for each in test["properties"]}
        command = tuple(test.get("command", [""]))  # ctest omits it if its program is not built yet
        tests.append(Test(number, test["name"], command, tuple(properties.get("LABELS", []))))
    return tests


def first_line(function: ast.FunctionDef) -> int:
    return function.decorator_list[0].lineno if function.decorator_list else function.lineno


def cases_of(script: Path) -> dict[str, list[int]]:
    """Returns each case's name, and the first lines of the functions that define it. Memory cases are left out."""
    suites = [node for node in ast.parse(script.read_text()).body
              if isinstance(node, ast.ClassDef) and "unittest.TestCase" in map(ast.unparse, node.bases)]
    if suites:
        return {f"{suite.name}.{case.name}": [first_line(case)] for suite in suites
                for case in suite.body if isinstance(case, ast.FunctionDef) and case.name.startswith("test")}
    done = subprocess.run([sys.executable, "-B", script], env=os.environ | {"PHALANX_LIST": "1"},
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}{done.stderr}flakes: cannot list the cases of {script}")
    cases: dict[str, list[int]] = json.loads(done.stdout.splitlines()[-1])
    return cases


# ---- By change ----------------------------------------------------------------------------------

def fork_point(revision: str) -> str | None:
    done = subprocess.run(["git", "merge-base", "--", revision, "HEAD"], capture_output=True, text=True, check=False)
    return done.stdout.strip() if done.returncode == 0 else None


def base_commit(since: str | None) -> str:
    """Only this branch's changes count, so the base is the commit where it left the other one."""
    candidates = [since] if since else ["@{upstream}", "origin/HEAD", "main", "HEAD"]
    for revision in candidates:
        if commit := fork_point(revision):
            if revision != candidates[0]:
                print(f"flakes: this branch has no upstream, so {revision} is used; SINCE=COMMIT overrides that")
            print(f"flakes: selecting the cases that differ from {revision} ({commit[:8]})")
            return commit
    sys.exit(f"flakes: Git finds no commit {candidates[-1]} that shares history with this checkout; "
             "a shallow clone needs `git fetch --unshallow`, and TESTS= needs no history")


def functions_in(text: str) -> dict[int, str]:
    """Returns the source of each function without its decorators, by its first line."""
    lines = text.splitlines()
    return {first_line(node): "\n".join(lines[node.lineno - 1:node.end_lineno])
            for node in ast.walk(ast.parse(text)) if isinstance(node, ast.FunctionDef)}


def git_paths(*words: str) -> list[str]:
    return output_of("git", *words, "-z", "--", "test").split("\0")[:-1]


def select_changed(tests: list[Test], since: str | None) -> Selection:
    """A case or a C program is changed if its source was in no file before, so a move selects nothing."""
    base = base_commit(since)
    old_files = {path: output_of("git", "show", f"{base}:./{path}")
                 for path in git_paths("diff", "--name-only", "--no-renames", "--diff-filter=a", base)
                 if path.endswith((".py", "_test.c"))}
    old_functions = {source for path, text in old_files.items() if path.endswith(".py")
                     for source in functions_in(text).values()}
    selection: Selection = {}
    for path in map(Path, git_paths("diff", "--name-only", "--no-renames", "--diff-filter=d", base) +
                    git_paths("ls-files", "--others", "--exclude-standard")):
        if path.name.endswith("_test.c") and path.read_text() not in old_files.values():
            names = (f"{path.parts[1]}/{path.stem}", f"mounts/{path.stem}")
            selection |= {test: [] for test in tests if test.name in names}
        for test in tests:
            if test.script and test.script.resolve() == ROOT / path:
                cases, functions = cases_of(path), functions_in(path.read_text())
                if changed := [name for name, lines in cases.items()
                               if any(functions[line] not in old_functions for line in lines)]:
                    selection[test] = changed
    return selection


# ---- By name ------------------------------------------------------------------------------------

def matcher(pattern: str) -> Callable[[str], object]:
    try:
        return re.compile(pattern).search
    except re.error as error:
        sys.exit(f"flakes: {pattern} is not a regular expression: {error}")


def select_by_word(tests: list[Test], word: str) -> Selection:
    """The word is make-test, a pattern for tests, TEST:CASE, or the name of a case."""
    if word == "make-test":
        later_tiers = {"integration", "stress", "planted", "model", "mounts"}  # as in scripts/test.sh
        return {test: [] for test in tests if later_tiers.isdisjoint(test.labels)}
    pattern, _, case = word.partition(":")
    matches = matcher(pattern)
    found = [test for test in tests if matches(test.name)]
    if found and not case:
        return {test: [] for test in found}
    if not case:
        case = word
        found = [test for test in tests if test.script and f"def {case}(" in test.script.read_text()]
    named = {test: [name for name in cases_of(test.script) if case in (name, name.rpartition(".")[2])]
             for test in found if test.script}
    return {test: cases for test, cases in named.items() if cases}


def select_named(tests: list[Test], words: list[str]) -> Selection:
    selection: Selection = {}
    for word in words:
        if not (found := select_by_word(tests, word)):
            sys.exit(f"flakes: no test or case matches {word}. `ctest --test-dir build -N` lists the tests, "
                     "and memory cases run only in `make memory`")
        for test, cases in found.items():
            is_whole = not cases or selection.get(test) == []
            selection[test] = [] if is_whole else sorted({*selection.get(test, []), *cases})
    return selection

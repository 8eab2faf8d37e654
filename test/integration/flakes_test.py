#!/usr/bin/env python3
"""`make flakes` repeats the changed cases and no others. It runs here in a small repository with the real scripts."""

import collections
import os
import shutil
import subprocess
import sys

from support import expect, main, test
from support.story import ROOT, require

REAL_FILES = ("Makefile", ".gitignore", "scripts/flakes.py", "scripts/flakes_selection.py", "scripts/test.sh",
              "CMakePresets.json", "test/schedule/timed.sh", "test/schedule/slots.json",
              *(f"test/integration/support/{name}.py" for name in ("__init__", "story", "exits", "ssl_errors", "jobs")))

# Each target records its name in build/built, and each case in build/ran.
PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(small NONE)
enable_testing()
foreach(target phalanx-server phalanx phalanx-history phalanx-load phalanx-mesh planted)
  add_custom_target(${target} ALL COMMAND echo ${target} >>built)
endforeach()
file(GLOB_RECURSE files RELATIVE ${CMAKE_SOURCE_DIR}/test test/*_test.py test/*_test.c)
foreach(file IN LISTS files)
  cmake_path(REMOVE_EXTENSION file OUTPUT_VARIABLE name)
  if(file MATCHES "py$")
    set(command python3 -B ${CMAKE_SOURCE_DIR}/test/${file})
  else()
    cmake_path(GET file STEM stem)
    set(name unit/${stem})
    set(command sh ${CMAKE_BINARY_DIR}/${stem})
    add_custom_command(OUTPUT ${stem} COMMAND echo ${stem} >>built COMMAND cp ${CMAKE_SOURCE_DIR}/test/${file} ${stem})
    add_custom_target(unit_${stem} ALL DEPENDS ${stem})
  endif()
  add_test(NAME ${name} COMMAND ${CMAKE_SOURCE_DIR}/test/schedule/timed.sh ${name} ${command})
endforeach()
"""

HEAD = """
import os
from support import main, memory_test, test

def record(name):
    with open("ran", "a") as file:
        print(name, file=file)

def event(happen):
    def run(story):
        happen(story)
    run.__name__ = f"outlasts_{happen.__name__}"
    return test(run)
"""

UNITTEST = """
import unittest

class Old(unittest.TestCase):
    def test_one(self):
        open("ran", "a").write("test_one\\n")  # one

    def test_two(self):
        open("ran", "a").write("test_two\\n")  # two

if __name__ == "__main__":
    unittest.main(verbosity=2)
"""


def case(name, marker="@test"):
    return f'\n{marker}\ndef {name}(story):\n    record("{name}")  # {name}\n    pass\n'


def script(*cases):
    return HEAD + "".join(cases) + "\nmain()\n"


class Checkout:
    def __init__(self, story):
        self.root = story.directory / "a checkout"
        self.environment = {"PATH": os.environ["PATH"], "TMPDIR": story.directory,
                            "PYTHONPYCACHEPREFIX": sys.pycache_prefix or "",
                            "PHALANX_SERVER": require("true"), "PHALANX_CLI": require("true")}
        for path in REAL_FILES:
            self.write(path, "")
            shutil.copy(ROOT / path, self.root / path)
        for path in ("scripts/setup.sh", "third_party/fetch.sh"):
            self.write(path, "#!/bin/sh\n").chmod(0o755)
        self.write("CMakeLists.txt", PROJECT)
        self.write("test/integration/a_test.py", script(case("first"), case("second"), case("flood", "@memory_test"),
                                                        case("crash", "@event"), case("restart", "@event")))
        self.write("test/integration/b_test.py", script(case("third"), case("fourth")))
        self.write("test/integration/old_test.py", UNITTEST)
        for name in ("x", "y"):
            self.write(f"test/unit/kv/{name}_test.c", f"echo {name} >>ran  # {name}\n")
        self.git("init", "--quiet", "--initial-branch=main")
        self.commit()

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)
        return self.root / path

    def replace(self, path, old, new):
        text = (self.root / "test" / path).read_text()
        expect(old in text, path, old)
        self.write(f"test/{path}", text.replace(old, new))

    def edit(self, path, *names):
        for name in names:
            self.replace(path, f"# {name}\n", f"# {name}, edited\n")

    def git(self, *words):
        subprocess.run([require("git"), "-c", "user.name=test", "-c", "user.email=test@example.com", *words],
                       cwd=self.root, env=self.environment, capture_output=True, check=True)

    def commit(self):
        self.git("add", ".")
        self.git("commit", "--message", "change")

    def flakes(self, *variables, passes=True):
        """Returns how often each case ran. Sets `output`, and `built` to the targets that were built."""
        records = [self.write(f"build/{name}", "") for name in ("ran", "built")]
        done = subprocess.run(["make", "flakes", "RUNS=1", *variables], cwd=self.root, env=self.environment,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.output = done.stdout
        expect((done.returncode == 0) == passes, self.output)
        ran, self.built = (record.read_text().split() for record in records)
        return collections.Counter(ran)

    def expect_to_run(self, names, *variables):
        ran = self.flakes(*variables)
        expect(ran == dict.fromkeys(names.split(), 1), ran, self.output)


@test
def a_change_to_one_case_repeats_only_that_case(story):
    checkout = Checkout(story)
    checkout.edit("integration/a_test.py", "second")
    expect(checkout.flakes("RUNS=3") == {"second": 3}, checkout.output)
    expect("a_test:second: failed 0 of 3 runs" in checkout.output, checkout.output)
    expect("phalanx-server" in checkout.built and not {"planted", "x_test"} & set(checkout.built), checkout.built)


@test
def new_shortened_generated_and_unittest_cases_are_selected(story):
    checkout = Checkout(story)
    checkout.write("test/integration/new_test.py", script(case("fifth")))
    checkout.replace("integration/b_test.py", "# third\n    pass\n", "# third\n")
    checkout.edit("integration/a_test.py", "crash")
    checkout.edit("integration/old_test.py", "two")
    checkout.expect_to_run("fifth third crash test_two")


@test
def a_c_program_is_one_unit_and_needs_no_other_target(story):
    checkout = Checkout(story)
    checkout.edit("unit/kv/x_test.c", "x")
    checkout.expect_to_run("x")
    expect(checkout.built == ["x_test"], checkout.built)


@test
def moves_helpers_and_memory_cases_select_and_build_nothing(story):
    checkout = Checkout(story)
    checkout.replace("integration/a_test.py", case("first"), "")
    checkout.replace("integration/a_test.py", "def record(name):", "def record(name):  # edited")
    checkout.edit("integration/a_test.py", "flood")
    checkout.write("test/integration/moved_test.py", script(case("first"), case("burst", "@memory_test")))
    checkout.git("mv", "test/integration/b_test.py", "test/integration/renamed_test.py")
    checkout.git("mv", "test/unit/kv", "test/unit/store")
    checkout.expect_to_run("")
    expect("no case of `make test-all` has changed" in checkout.output, checkout.output)
    expect("`make memory`" in checkout.output and not checkout.built, checkout.output, checkout.built)


@test
def the_base_is_the_upstream_branch_or_else_main(story):
    checkout = Checkout(story)
    checkout.git("switch", "--create", "topic")
    checkout.edit("integration/a_test.py", "first")
    checkout.commit()
    checkout.git("branch", "published")
    checkout.edit("integration/a_test.py", "second")
    checkout.commit()
    checkout.expect_to_run("first second")
    expect("no upstream, so main is used; SINCE=" in checkout.output, checkout.output)

    checkout.git("switch", "published")
    checkout.edit("integration/b_test.py", "third")  # somebody else's change
    checkout.commit()
    checkout.git("switch", "topic")
    checkout.git("branch", "--set-upstream-to", "published")
    checkout.expect_to_run("second")
    expect("no upstream" not in checkout.output, checkout.output)
    checkout.expect_to_run("first second", "SINCE=main")
    expect(not checkout.flakes("SINCE=typo", passes=False) and "no commit typo" in checkout.output, checkout.output)


@test
def tests_and_cases_can_be_named(story):
    checkout = Checkout(story)
    checkout.expect_to_run("first third fourth test_one y", "TESTS=first b_test:third b_test test_one unit/y")
    for wrong in ("TESTS=typo", "TESTS=flood", "TESTS=a_test:third"):
        expect(not checkout.flakes(wrong, passes=False))
        expect("no test or case matches" in checkout.output, checkout.output)
    expect(not checkout.flakes("TESTS=first", "SINCE=main", passes=False) and "either" in checkout.output)


@test
def only_the_failing_case_is_blamed_and_the_advice_repeats_it(story):
    checkout = Checkout(story)
    checkout.edit("integration/b_test.py", "fourth")
    checkout.replace("integration/b_test.py", "# third\n    pass", "# third\n    os.stat('absent')")
    checkout.edit("integration/old_test.py", "one")
    checkout.replace("integration/old_test.py", "# two", "; self.fail()")
    checkout.flakes(passes=False)
    for name, count in (("third", 1), ("fourth", 0), ("Old.test_two", 1), ("Old.test_one", 0)):
        expect(f":{name}: failed {count} of 1 runs" in checkout.output, name, checkout.output)
    advice = checkout.output.partition("reproduce: make flakes ")[2].split()[0]
    expect(checkout.flakes(advice, passes=False) == {"third": 1}, checkout.output)


@test
def memory_cases_run_only_in_their_own_row(story):
    checkout = Checkout(story)
    measuring = case("both", "@test\n@memory_test").replace("pass", "record(story.measures_memory)")
    checkout.write("test/integration/b_test.py", script(case("third"), measuring))
    checkout.write("test/integration/only_test.py", script(case("burst", "@memory_test")))
    checkout.expect_to_run("third both False", "TESTS=b_test only_test")

    checkout.write("test/stress/c_test.py", "")
    shutil.copy(ROOT / "test/schedule/memory.sh", checkout.root / "test/schedule")
    subprocess.run([checkout.root / "test/schedule/memory.sh"], env=checkout.environment,
                   capture_output=True, check=True)
    expect((checkout.root / "ran").read_text().split() == ["flood", "both", "True", "burst"])


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""clang-tidy reads what has changed since the recorded run, with the files that include it, and nothing else."""
import contextlib
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts"))

from lint_selection import RESULTS, SETTINGS, due_files  # noqa: E402

FILES = {
    "src/base/low.h": "",
    "src/kv/kv.h": '#include "base/low.h"\n#include <stdio.h>\n',
    "src/kv/kv.c": '#include "kv/kv.h"\n',
    "src/rpc/codec.c": '#include "phalanx/v1/kv.upb.h"\n',
    "test/sim/world.h": "",
    "test/sim/main.c": '#include "world.h"\n',
    "test/sim/CMakeLists.txt": "add_executable(sim main.c)\n",
    "test/planted/variants.cmake": "target_compile_definitions(kv_plants PRIVATE PHALANX_PLANTS)\n",
    "proto/phalanx/v1/kv.proto": "",
    "docs/use.md": "",
} | dict.fromkeys(SETTINGS, "")
C_FILES = {file for file in FILES if file.endswith((".c", ".h"))}


def git(*arguments):
    return subprocess.check_output(["git", "-c", "user.name=test", "-c", "user.email=test@example.com",
                                    "-c", "commit.gpgsign=false", *arguments], text=True).strip()


def append(file, text="\n"):
    Path(file).parent.mkdir(parents=True, exist_ok=True)
    with open(file, "a") as opened:
        opened.write(text)


def due(*others):
    return due_files([*C_FILES, *others])


class Selection(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        for file, text in FILES.items():
            append(file, text)
        git("init", "--quiet")
        git("add", ".")
        git("commit", "--quiet", "--message", "checked")
        self.commit = git("rev-parse", "--short=8", "HEAD")
        RESULTS.write_text(f"asan   FAILED  {self.commit}  6\nci     passed  {self.commit}  30\n")

    def test_a_change_selects_the_file_and_those_that_include_it(self):
        for changed, expected in (("docs/use.md", set()),
                                  ("src/kv/kv.c", {"src/kv/kv.c"}),
                                  ("src/base/low.h", {"src/base/low.h", "src/kv/kv.h", "src/kv/kv.c"}),
                                  ("test/sim/world.h", {"test/sim/world.h", "test/sim/main.c"}),
                                  ("proto/phalanx/v1/kv.proto", {"src/rpc/codec.c"}),
                                  ("test/sim/CMakeLists.txt", set()),
                                  ("test/planted/variants.cmake", C_FILES),
                                  (".clang-tidy", C_FILES)):
            with self.subTest(changed):
                append(changed)
                self.assertEqual(set(due()), expected)
                git("commit", "--quiet", "--all", "--message", "changed")
                self.assertEqual(set(due()), expected)
                git("reset", "--quiet", "--hard", self.commit)

    def test_a_new_file_is_selected(self):
        append("src/kv/new.c")
        self.assertEqual(set(due("src/kv/new.c")), {"src/kv/new.c"})

    def test_only_a_clean_pass_vouches(self):
        for record in f"FAILED {self.commit}", f"passed {self.commit}-dirty", "passed 0123abcd":
            RESULTS.write_text(f"ci {record} 30\n")
            self.assertEqual(set(due()), C_FILES, record)

    def test_a_source_archive_is_checked_whole(self):
        shutil.rmtree(".git")
        self.assertEqual(set(due()), C_FILES)

    def test_a_fingerprint_follows_only_the_inputs(self):
        append(".clang-tidy")
        before = due()
        append("src/kv/kv.h")
        self.assertEqual({file for file, mark in due().items() if mark != before[file]}, {"src/kv/kv.h", "src/kv/kv.c"})


if __name__ == "__main__":
    unittest.main()

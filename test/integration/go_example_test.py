#!/usr/bin/env python3
"""docs/examples/go, as its first lines say to build it; skipped without Go or its modules."""

import re
import shutil
import subprocess
import time

from support import expect, main, test
from support.go import go_environment
from support.secure_cluster import without_first_node
from support.story import ROOT, Skip, require

EXAMPLE = ROOT / "docs/examples/go"
END = time.monotonic() + 800  # a first build compiles gRPC


def attempt(story, folder, *words, **variables):
    """One command of the recipe."""
    bin_dir = story.directory / "bin"
    environment = {**go_environment(), "GOBIN": str(bin_dir), **variables,
                   "PATH": f"{bin_dir}:{go_environment()['PATH']}"}
    try:
        done = subprocess.run(words, cwd=folder, env=environment, capture_output=True, text=True,
                              timeout=max(1, END - time.monotonic()))
    except subprocess.TimeoutExpired:
        raise AssertionError(f"{words[:2]} timed out") from None
    return done


def recipe():
    """The commands in the head of main.go."""
    text = (EXAMPLE / "main.go").read_text(encoding="utf-8")
    return [line.split() for line in re.findall(r"^//\t((?:go install|protoc) .*)$", text, re.M)]


@test
def the_go_example_builds_and_talks_to_a_server(story):
    require("protoc")
    folder = story.directory / "docs/examples/go"
    shutil.copytree(EXAMPLE, folder)
    (story.directory / "proto").symlink_to(ROOT / "proto")
    for words in (["go", "mod", "download"], *recipe()):
        done = attempt(story, folder, *words)
        if done.returncode != 0 and words[0] == "go":
            raise Skip(f"modules of Go cannot be had: {done.stderr[-300:]}")
        expect(done.returncode == 0, words, done.stderr)
    server = story.server().start()
    done = attempt(story, folder, "go", "run", ".", f"127.0.0.1:1,{server.address}")
    expect(done.returncode == 0 and done.stdout == "revision 2\nhello from Go\n", done)
    done = attempt(story, folder, "go", "run", ".", **without_first_node(story))
    expect(done.returncode == 0 and done.stdout == "revision 2\nhello from Go\n", done)


if __name__ == "__main__":
    main()

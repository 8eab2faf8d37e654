#!/usr/bin/env python3
"""What `make run` chooses on systems other than this one. Their package tools are mocks."""

import shutil
import subprocess

from support import expect, main, test
from support.story import ROOT

REAL = ["awk", "bash", "cksum", "comm", "cut", "dirname", "env", "grep", "sed", "sort", "tr", "xargs"]


def run_on(story, *command, **mocks):
    """Runs a script where only these mocks are installed. Returns its result and the calls of the mocks."""
    folder = story.directory / str(story.random.random())
    folder.mkdir()
    calls = folder / "calls"
    calls.touch()
    for name in REAL:
        (folder / name).symlink_to(shutil.which(name))
    for name, body in {"id": "echo 0", "make": "", **mocks}.items():
        mock = folder / name.replace("_", "-")
        mock.write_text(f'#!/bin/sh\necho {mock.name} "$@" >>$CALLS\n{body}\n')
        mock.chmod(0o755)
    done = subprocess.run(command, cwd=ROOT, env={"PATH": str(folder), "CALLS": str(calls)}, capture_output=True,
                          text=True, check=False)
    return done, calls.read_text()


def make_run(story, **mocks):
    return run_on(story, "scripts/native_or_container.sh", "run", **mocks)


def apt(version="1.51.1-4", lacks="nothing"):
    policy = f'for name; do [ $name = {lacks} ] || printf "%s:\\n  Candidate: {version}\\n" $name; done'
    return {"dpkg_query": "", "apt_get": "", "apt_cache": policy}


@test
def installs_the_package_that_apt_offers(story):
    for lacks, offers in (("libllhttp-dev", "node-llhttp"), ("node-llhttp", "libllhttp-dev")):
        done, calls = make_run(story, **apt(lacks=lacks))
        (install,) = [line.split() for line in calls.splitlines() if " install " in line]
        expect(done.returncode == 0 and offers in install and lacks not in install, done, install)
        expect(calls.endswith(" run-native\n") and "docker" not in calls, calls)


@test
def uses_a_container_where_a_native_build_cannot_work(story):
    for system in ({}, apt(version="1.30.2-3"), apt(lacks="libwslay-dev")):
        done, calls = make_run(story, **system, docker="exit 1", podman="")
        expect(done.returncode == 0 and "\npodman run " in calls and " install " not in calls, done, calls)
        expect(calls.count("--publish ") == calls.count("--publish 127.0.0.1:") == 2, calls)


@test
def without_a_network_it_does_not_blame_the_system(story):
    done, calls = make_run(story, **apt() | {"apt_get": "exit 100", "apt_cache": ""}, docker="")
    expect(done.returncode == 1 and "check the network" in done.stderr and "docker" not in calls, done, calls)


@test
def without_an_engine_it_says_what_to_do(story):
    for mocks, advice in (({}, "Install Docker or Podman"), ({"docker": "exit 1"}, "Start it")):
        done, calls = make_run(story, **mocks)
        expect(done.returncode == 1 and advice in done.stderr and "make" not in calls, done, calls)


@test
def disables_only_the_services_that_it_has_installed(story):
    dpkg = """if [ "$1" = -L ]; then shift; printf '/lib/systemd/system/%s.service\\n' "$@"; exit; fi
        echo installed haproxy; ! grep -q ' install ' $CALLS || echo installed prometheus"""
    done, calls = run_on(story, "scripts/setup.sh", "suite", **apt() | {"dpkg_query": dpkg}, systemctl="echo enabled")
    expect(done.returncode == 0 and "disable prometheus.service" in calls and "haproxy.service" not in calls,
           done, calls)


if __name__ == "__main__":
    main()

"""Builds the image with both of Docker's builders, and hands it to the other stages as a file."""

import os
import re
import shutil
import subprocess

import base_images
import engine
from engine import run
from support import expect
from support.story import ROOT

IMAGE = "phalanx-test"
OUTPUT = ROOT / "build/containers"
ARCHIVE = OUTPUT / "image.tar"
ETCD_IMAGE = f"{IMAGE}:etcd"
ETCD_ARCHIVE = OUTPUT / "etcd-image.tar"
SYMBOLS = OUTPUT / "symbols"
COMPRESSED_BYTES_MAX = 55_000_000


def start_builder(story):
    docker = engine.builder(story)
    if not engine.has_own_engine():
        base_images.provide(story, docker)
    OUTPUT.mkdir(parents=True, exist_ok=True)
    return docker


def build(story, docker, name, *flags, is_classic=False):
    """Returns the builder's output."""
    log = OUTPUT / f"{name}.log"
    story.say(f"docker build {' '.join(flags)}; see {log.relative_to(ROOT)}")
    local = [] if engine.has_own_engine() else ["--network=host", *base_images.BUILD_FLAGS]
    with open(log, "wb") as output:
        done = subprocess.run([*docker.client, "build", *local, *flags, ROOT], stdout=output, stderr=output,
                              env={**os.environ, "DOCKER_BUILDKIT": str(int(not is_classic))}, check=False)
    expect(done.returncode == 0, log.read_text()[-6000:])
    return log.read_text()


def image(story):
    docker = start_builder(story)
    build(story, docker, "buildkit", f"--tag={IMAGE}")
    shutil.rmtree(SYMBOLS, ignore_errors=True)
    build(story, docker, "symbols", "--target=symbols", f"--output={SYMBOLS}")
    docker("save", f"--output={ARCHIVE}", f"{IMAGE}:latest")
    size = int(run("sh", "-c", 'gzip <"$0" | wc -c', ARCHIVE))
    story.say(f"{size / 1e6:.1f} MB compressed")
    expect(size <= COMPRESSED_BYTES_MAX)


def etcd_image(story):
    docker = start_builder(story)
    build(story, docker, "etcd", "--target=etcd", f"--tag={ETCD_IMAGE}")
    docker("save", f"--output={ETCD_ARCHIVE}", ETCD_IMAGE)


def classic(story):
    """A plain build with the classic builder also runs the test stage."""
    docker = start_builder(story)
    output = build(story, docker, "classic", f"--tag={IMAGE}-classic", is_classic=True)
    expect(re.search(r"RUN .*ctest.*\n( ---> Using cache|(?s:.*)100% tests passed)", output), "the tests did not run")
    expect(docker("run", "--rm", "--network=none", f"{IMAGE}-classic", "phalanx", "version").startswith("phalanx "))


def start_runner(story):
    """An engine that has the image."""
    docker = engine.runner(story)
    docker("load", f"--input={ARCHIVE}")
    return docker

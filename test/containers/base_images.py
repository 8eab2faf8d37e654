"""The two images that the Dockerfile starts from, made locally for an engine without a registry.

They hold this machine's apt settings and CA certificates. Never publish an image built on them."""

import pathlib
import re
import shutil

from engine import run
from support.story import ROOT

DOCKERFILE = (ROOT / "Dockerfile").read_text()
# Without their digests, which a local image cannot have.
DEBIAN = re.search(r"ARG BASE=([^@]+)", DOCKERFILE)[1]
MICROMAMBA = re.search(r"ARG MICROMAMBA=([^@]+)", DOCKERFILE)[1]
BUILD_FLAGS = [f"--build-arg=BASE={DEBIAN}", f"--build-arg=MICROMAMBA={MICROMAMBA}"]
SUITE = re.search(r":([a-z]+)", DEBIAN)[1]

# What Debian's slim images leave out.
UNUSED = ("usr/share/doc", "usr/share/info", "usr/share/locale", "usr/share/man", "var/cache/apt",
          "var/cache/debconf", "var/lib/apt/lists", "var/log")


def mirror():
    """The one that this machine uses."""
    sources = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian", "Label: Debian").split()
    return sources[:1]


def make_debian(root):
    run("debootstrap", "--variant=minbase", SUITE, root, *mirror(), timeout=3600)
    for folder in UNUSED:
        run("find", root / folder, "-type", "f", "!", "-name", "copyright", "-delete")
    for setting in pathlib.Path("/etc/apt/apt.conf.d").iterdir():
        if lines := re.findall(r"(?m)^Acquire::.*;\n", setting.read_text()):
            (root / f"etc/apt/apt.conf.d/{setting.name}-of-host").write_text("".join(lines))
    (root / "usr/sbin/policy-rc.d").write_text("#!/bin/sh\nexit 101\n")
    (root / "usr/sbin/policy-rc.d").chmod(0o755)
    certificates = "usr/local/share/ca-certificates"
    shutil.copytree(f"/{certificates}", root / certificates, dirs_exist_ok=True)


def make_micromamba(root):
    (root / "bin").mkdir()
    shutil.copy(shutil.which("micromamba"), root / "bin")


def import_folder(docker, root, name, *flags):
    archive = root.with_suffix(".tar")
    run("tar", "--create", "--file", archive, "-C", root, ".")
    docker("import", *flags, archive, name)
    archive.unlink()


def provide(story, docker):
    for name, make in ((DEBIAN, make_debian), (MICROMAMBA, make_micromamba)):
        if docker.attempt("image", "inspect", name).returncode != 0:
            story.say(f"making {name}")
            root = story.directory / make.__name__
            root.mkdir(mode=0o755)
            make(root)
            import_folder(docker, root, name)

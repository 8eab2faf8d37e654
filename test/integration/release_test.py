#!/usr/bin/env python3
"""scripts/release.sh in a copy of the sources. Stand-ins for docker, helm and gh record their calls."""

import os
import shutil
import subprocess

from support import expect, main, test
from support.story import ROOT

CHANGELOG = "# Changelog\n\n## 9.8.7\n\n- [new](docs/a.md#b)\n\n## 9.8.6\n\n- old\n"
STAND_IN = """#!/bin/sh
echo "${0##*/} $*" >>calls
case "${0##*/} $1" in
    "helm package") tar -czf build/release/phalanx-9.8.7.tgz -C build chart ;;
    "gh release") if [ "$2" = list ]; then cat released; else cat >notes; fi ;;
    "docker buildx") [ "$3" != inspect ] || echo "\\"digest-of-${6##*:}\\"" ;;
esac
"""
IMAGE = "registry.invalid/some-owner/fork"


class Checkout:
    def __init__(self, story):
        self.root = story.directory
        for folder in ("scripts", "tools", "build/release"):
            (self.root / folder).mkdir(parents=True)
        shutil.copy(ROOT / "scripts/release.sh", self.root / "scripts")
        shutil.copytree(ROOT / "deploy/helm", self.root / "deploy/helm")
        (self.root / "CMakeLists.txt").write_text("project(phalanx VERSION 9.8.7 LANGUAGES C)\n")
        (self.root / "CHANGELOG.md").write_text(CHANGELOG)
        (self.root / "calls").touch()
        (self.root / "released").write_text("v9.8.6\n")
        for tool in ("docker", "helm", "gh"):
            (self.root / "tools" / tool).write_text(STAND_IN)
            (self.root / "tools" / tool).chmod(0o755)

    def add_files(self, architecture):
        for name in ("-9.8.7-linux-{}.tar.gz", "-9.8.7-symbols-{}.tar.gz", "_9.8.7_{}.deb", "-9.8.7-{}.cdx.json"):
            (self.root / f"build/release/phalanx{name.format(architecture)}").write_text(name)
        archive = self.root / f"build/release/phalanx-9.8.7-linux-{architecture}"
        shutil.make_archive(archive, "gztar", self.root, "tools")

    def release(self, step, tag="v9.8.7"):
        environment = {"PATH": f"{self.root}/tools:{os.environ['PATH']}", "RELEASE_REGISTRY": "registry.invalid",
                       "GITHUB_REPOSITORY": "Some-Owner/Fork", "GITHUB_REF_NAME": tag, "GITHUB_SHA": "a" * 40,
                       "GITHUB_SERVER_URL": "https://forge.invalid", "GITHUB_ACTOR": "actor", "GH_TOKEN": "secret",
                       "GITHUB_OUTPUT": "outputs"}
        return subprocess.run([self.root / "scripts/release.sh", step], env=environment, capture_output=True,
                              text=True, check=False)

    def read(self, name):
        return (self.root / name).read_text()


@test
def a_tag_is_published_under_the_name_of_the_repository(story):
    checkout = Checkout(story)
    for architecture in ("amd64", "arm64"):
        checkout.add_files(architecture)
    for step in ("tag", "image", "stage", "publish"):
        done = checkout.release(step)
        expect(done.returncode == 0, done)
    calls = checkout.read("calls")
    for call in (f"docker push {IMAGE}:9.8.7-", f"{IMAGE}:9.8.7-amd64 {IMAGE}:9.8.7-arm64",
                 f"{IMAGE}:9.8.7-etcd-amd64 {IMAGE}:9.8.7-etcd-arm64", f"--tag {IMAGE}:latest {IMAGE}:9.8.7\n",
                 f"--tag {IMAGE}:etcd {IMAGE}:9.8.7-etcd\n", "PROGRAMS=phalanx-programs", "--latest=true",
                 f"phalanx-9.8.7.tgz oci://{IMAGE}/charts", "gh release create v9.8.7", "build/release/SHA256SUMS"):
        expect(call in calls, call, "is not in", calls)
    expect(checkout.read("build/programs/helm") == STAND_IN, "the images are not made from the archive")
    expect(checkout.read("outputs") == f"image={IMAGE}\ndigest=digest-of-9.8.7\netcd-digest=digest-of-9.8.7-etcd\n")
    expect("secret" not in calls, "the token is in a command line")
    expect(f"\n  repository: {IMAGE}\n" in checkout.read("build/chart/values.yaml"))
    notes = checkout.read("notes").strip()
    expect(notes == "- [new](https://forge.invalid/Some-Owner/Fork/blob/v9.8.7/docs/a.md#b)", notes)
    checked = subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=checkout.root / "build/release")
    expect(checked.count(b": OK") == 9, checked)


@test
def a_patch_of_an_old_version_moves_no_tag_and_needs_no_arm64(story):
    checkout = Checkout(story)
    checkout.add_files("amd64")
    (checkout.root / "released").write_text("v9.8.6\nv9.10.0\n")
    for step in ("stage", "publish"):
        done = checkout.release(step)
        expect(done.returncode == 0, done)
    calls = checkout.read("calls")
    expect("--latest=false" in calls and not any(word in calls for word in (":latest", ":etcd", "arm64")), calls)
    expect("no files or images for arm64" in checkout.read("notes"))


@test
def an_incomplete_release_publishes_nothing(story):
    checkout = Checkout(story)
    checkout.add_files("arm64")

    def expect_refusal(done, reason):
        expect(done.returncode == 1 and reason in done.stderr, done)
        expect(all(call.startswith("docker login ") for call in checkout.read("calls").splitlines()))
    expect_refusal(checkout.release("image", tag="v9.8.8"), "CMakeLists.txt has version 9.8.7")
    expect_refusal(checkout.release("stage"), "linux-amd64.tar.gz is missing")
    expect_refusal(checkout.release("publish"), "the chart is missing")
    (checkout.root / "CHANGELOG.md").write_text(CHANGELOG.replace("9.8.7", "9.8.7, not yet released"))
    for step in ("tag", "image"):
        expect_refusal(checkout.release(step), "CHANGELOG.md needs the heading")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""scripts/release.sh in a copy of the sources. Stand-ins for docker, helm and gh record their calls.
skopeo is real, but pushes to a folder."""

import hashlib
import json
import os
import re
import shutil
import subprocess

import yaml
from support import expect, main, test
from support.story import ROOT, require

CHANGELOG = "# Changelog\n\n## 9.8.7\n\n- [new](docs/a.md#b)\n\n## 9.8.6\n\n- old\n"
STAND_IN = """#!/bin/sh
echo "${0##*/} $*" >>calls
case "${0##*/} $*" in
    "$FAILING"*) exit 1 ;;
    "helm package"*) tar -czf build/release/phalanx-9.8.7.tgz -C build chart ;;
    "gh release list"*false*) cat released ;;
    "gh release list"*) cat drafts ;;
    "gh release create"*--draft*) cat >notes; echo "$3" >>drafts ;;
    "gh release delete"*) : >drafts ;;
    "gh release edit"*--draft=false*) cat drafts >>released; : >drafts ;;
    skopeo*) exec "$SKOPEO" $(echo "$*" | sed 's,docker://[^:]*:,dir:registry/,') ;;
esac
"""
IMAGE = "registry.invalid/some-owner/fork"
HEALTHCHECK = {"Test": ["CMD", "health.sh"]}


class Checkout:
    def __init__(self, story):
        self.root = story.directory
        for folder in ("scripts", "tools", "registry", "build/release", "build/images"):
            (self.root / folder).mkdir(parents=True)
        shutil.copy(ROOT / "scripts/release.sh", self.root / "scripts")
        shutil.copytree(ROOT / "deploy/helm", self.root / "deploy/helm")
        (self.root / "CMakeLists.txt").write_text("project(phalanx VERSION 9.8.7 LANGUAGES C)\n")
        (self.root / "CHANGELOG.md").write_text(CHANGELOG)
        (self.root / "calls").touch()
        (self.root / "drafts").touch()
        (self.root / "released").write_text("v9.8.6\n")
        for tool in ("docker", "helm", "gh", "skopeo"):
            (self.root / "tools" / tool).write_text(STAND_IN)
            (self.root / "tools" / tool).chmod(0o755)

    def add_files(self, architecture):
        for name in ("-9.8.7-linux-{}.tar.gz", "-9.8.7-symbols-{}.tar.gz", "_9.8.7_{}.deb", "-9.8.7-{}.cdx.json"):
            (self.root / f"build/release/phalanx{name.format(architecture)}").write_text(name)
        archive = self.root / f"build/release/phalanx-9.8.7-linux-{architecture}"
        shutil.make_archive(archive, "gztar", self.root, "tools")
        for stage in ("runtime", "etcd"):
            self.save_image(stage, architecture)

    def save_image(self, stage, architecture):
        """Writes what `docker save` would."""
        folder = self.root / f"saved/{stage}-{architecture}"
        shutil.make_archive(folder / "layer", "tar", self.root, "tools")
        layer = hashlib.sha256((folder / "layer.tar").read_bytes()).hexdigest()
        config = {"os": "linux", "architecture": architecture, "config": {"Cmd": [stage], "Healthcheck": HEALTHCHECK},
                  "rootfs": {"type": "layers", "diff_ids": [f"sha256:{layer}"]}}
        (folder / "config.json").write_text(json.dumps(config))
        (folder / "manifest.json").write_text(json.dumps([{"Config": "config.json", "Layers": ["layer.tar"]}]))
        shutil.make_archive(self.root / "build/images" / folder.name, "tar", folder)

    def release(self, step, tag="v9.8.7", failing="nothing"):
        environment = {"PATH": f"{self.root}/tools:{os.environ['PATH']}", "RELEASE_REGISTRY": "registry.invalid",
                       "GITHUB_REPOSITORY": "Some-Owner/Fork", "GITHUB_REF_NAME": tag, "GITHUB_SHA": "a" * 40,
                       "GITHUB_SERVER_URL": "https://forge.invalid", "GITHUB_ACTOR": "actor", "GH_TOKEN": "secret",
                       "GITHUB_OUTPUT": "outputs", "SKOPEO": require("skopeo"), "FAILING": failing}
        return subprocess.run([self.root / "scripts/release.sh", step], env=environment, capture_output=True,
                              text=True, check=False)

    def read(self, name):
        return (self.root / name).read_text()

    def succeed(self, *steps):
        for step in steps:
            done = self.release(step)
            expect(done.returncode == 0, done)

    def inspect(self, tag, *flags):
        return subprocess.check_output(["skopeo", "inspect", "--raw", *flags, f"dir:{self.root}/registry/{tag}"])

    def pushed(self, tag):
        """The image's digest and architectures."""
        index = self.inspect(tag)
        return (f"sha256:{hashlib.sha256(index).hexdigest()}",
                [manifest["platform"]["architecture"] for manifest in json.loads(index)["manifests"]])


@test
def a_tag_is_published_under_the_name_of_the_repository(story):
    checkout = Checkout(story)
    for architecture in ("amd64", "arm64"):
        checkout.add_files(architecture)
    checkout.succeed("tag", "image", "stage")
    calls = checkout.read("calls")
    expect(not any(word in calls for word in ("registry.invalid", " push ", "gh release")), "an early upload:", calls)
    outputs = dict(line.split("=") for line in checkout.read("outputs").split())
    expect(outputs["image"] == IMAGE and outputs["digest"] != outputs["etcd-digest"], outputs)
    checkout.succeed("publish")
    for tag in ("9.8.7", "latest", "9.8.7-etcd", "etcd"):
        expect(checkout.pushed(tag) == (outputs["etcd-digest" if "etcd" in tag else "digest"], ["amd64", "arm64"]), tag)
    for architecture in ("amd64", "arm64"):
        config = json.loads(checkout.inspect("latest", "--config", f"--override-arch={architecture}"))
        expect(config["architecture"] == architecture and config["config"].get("Healthcheck") == HEALTHCHECK, config)
    calls = checkout.read("calls")
    for call in (f"docker://{IMAGE}:9.8.7\n", "--output build/images/etcd-", "PROGRAMS=phalanx-programs",
                 "--draft=false --latest=true",
                 f"phalanx-9.8.7.tgz oci://{IMAGE}/charts", "gh release create v9.8.7", "build/release/SHA256SUMS"):
        expect(call in calls, call, "is not in", calls)
    expect(checkout.read("build/programs/helm") == STAND_IN, "the images are not made from the archive")
    expect("secret" not in calls, "the token is in a command line")
    expect(f"\n  repository: {IMAGE}\n" in checkout.read("build/chart/values.yaml"))
    expect(re.search(r"\n  runbookUrl: https://\S+/blob/v[\d.]+/docs/reference/runbook.md ",
                     checkout.read("build/chart/values.yaml")))
    notes = checkout.read("notes").strip()
    expect(notes == "- [new](https://forge.invalid/Some-Owner/Fork/blob/v9.8.7/docs/a.md#b)", notes)
    checked = subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=checkout.root / "build/release")
    expect(checked.count(b": OK") == 9, checked)


@test
def a_patch_of_an_old_version_moves_no_tag_and_needs_no_arm64(story):
    checkout = Checkout(story)
    checkout.add_files("amd64")
    (checkout.root / "released").write_text("v9.8.6\nv9.10.0\n")
    checkout.succeed("stage", "publish")
    calls = checkout.read("calls")
    expect("--latest=false" in calls and not any(word in calls for word in (":latest", ":etcd", "arm64")), calls)
    expect("no files or images for arm64" in checkout.read("notes"))


@test
def an_incomplete_release_publishes_nothing(story):
    checkout = Checkout(story)
    checkout.add_files("arm64")

    def expect_refusal(done, reason):
        expect(done.returncode == 1 and reason in done.stderr, done)
        expect(not checkout.read("calls"))
    expect_refusal(checkout.release("publish", tag="v9.8.8"), "CMakeLists.txt has version 9.8.7")
    expect_refusal(checkout.release("stage"), "linux-amd64.tar.gz is missing")
    expect_refusal(checkout.release("publish"), "the chart is missing")
    (checkout.root / "CHANGELOG.md").write_text(CHANGELOG.replace("9.8.7", "9.8.7, not yet released"))
    for step in ("tag", "publish"):
        expect_refusal(checkout.release(step), "CHANGELOG.md needs the heading")


@test
def a_failed_publication_can_be_repeated_but_a_finished_one_cannot(story):
    checkout = Checkout(story)
    checkout.add_files("amd64")
    checkout.succeed("stage")
    for failing in ("docker login", "gh release list", "gh release create"):
        expect(checkout.release("publish", failing=failing).returncode == 1)
        expect(not os.listdir(checkout.root / "registry"), "images were pushed before", failing)
    expect(checkout.release("publish", failing="helm push").returncode == 1)
    expect(":latest" not in checkout.read("calls") and checkout.read("released") == "v9.8.6\n")
    checkout.succeed("publish")
    expect(checkout.read("released") == "v9.8.6\nv9.8.7\n")
    expect("already released" in checkout.release("publish").stderr)


@test
def only_the_last_step_of_the_workflow_can_publish(_):
    jobs = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]
    *earlier, last = (step for job in jobs.values() for step in job["steps"])
    expect(last["run"] == "make release" and "'push'" in last["if"], last)
    for step in earlier:
        expect("github.token" not in str(step) and "push-to-registry" not in str(step), step)
        expect("attest" not in step.get("uses", "") or "ATTEST" in step["if"], step)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""`push` of a Secret or ConfigMap that Kubernetes has mounted."""

import shutil
import subprocess

from support import expect, main, test
from support.shell import ERROR, NOT_FOUND
from support.undo import Operator

FIRST, SECOND = "..2027_01_04_10_00_00.123", "..2027_01_04_11_00_00.456"


def start(story):
    return Operator(story, story.server().start()), story.directory / "secret"


def write(folder, files, mode=0o644):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).chmod(mode)


def mount(volume, version, files, mode=0o644):
    """The steps of the kubelet, before it removes the previous version."""
    write(volume / version, files, mode)
    volume.chmod(0o1777)
    (volume / "..data_tmp").symlink_to(version)
    (volume / "..data_tmp").rename(volume / "..data")
    for name in {name.split("/")[0] for name in files}:
        if not (volume / name).is_symlink():
            (volume / name).symlink_to(f"..data/{name}")


def stored(sh, folder):
    return {item["key"].removeprefix(f"{folder}/"): item["value"] for item in sh.json("export", folder)["items"]}


@test
def each_file_is_one_key_and_an_update_leaves_no_old_value(story):
    sh, volume = start(story)
    for version, password in (FIRST, "old"), (SECOND, "new"):
        files = {"password": password, ".hidden": "1", "tls/eu/key": password, "tls/..notes": "1"}
        mount(volume, version, files)
        sh.ok("push", str(volume), "shop")
        expect(stored(sh, "shop") == files, stored(sh, "shop"))
    shutil.rmtree(volume / FIRST)
    sh.ok("push", str(volume), "shop", "-check", "-delete")
    sh.ok("push", str(volume / "tls"), "shop/tls/", "-check", "-delete")

    sh.ok("put", f"shop/{FIRST}/password", "old")
    sh.ok("push", str(volume), "shop", "-delete")
    expect(stored(sh, "shop") == files, stored(sh, "shop"))


@test
def a_volume_may_lie_below_the_folder_or_be_a_copy(story):
    sh, volume = start(story)
    mount(volume, FIRST, {"password": "1"})
    conf = story.directory / "conf"
    shutil.copytree(volume, conf / "links", symlinks=True)
    shutil.copytree(volume, conf / "followed")
    write(conf, {".gitignore": "..*\n"})
    for _ in "without a repository", "with one":
        sh.ok("push", str(conf), "shop")
        expect(stored(sh, "shop").keys() == {".gitignore", "links/password", "followed/password"}, stored(sh, "shop"))
        subprocess.run(["git", "init", "-q", conf], check=True)
    write(conf, {"..notes": "secret"})
    sh.fails(ERROR, "push", str(conf), "shop", says=[f"{conf}, ..notes is ignored by git."])


@test
def an_ordinary_folder_keeps_its_names_with_two_dots(story):
    sh, folder = start(story)
    files = {"..notes": "1", "..data/a": "1", f"dated/{FIRST}/a": "1", "linked/..notes": "1", "linked/v1/a": "1"}
    write(folder, files)
    (folder / "linked/..data").symlink_to("v1")
    sh.ok("push", str(folder), "shop")
    expect(stored(sh, "shop") == files | {"linked/..data/a": "1"}, stored(sh, "shop"))


@test
def a_private_file_of_a_volume_needs_the_flag(story):
    sh, volume = start(story)
    files = {"password": "1", "tls/key": "1"}
    mount(volume, FIRST, files, mode=0o400)
    sh.fails(ERROR, "push", str(volume), "shop", says=[f"{volume}, password is private, tls/key is private."])
    sh.ok("push", str(volume), "shop", "-include-private")
    expect(stored(sh, "shop") == files, stored(sh, "shop"))


@test
def an_update_during_the_push_stores_no_mixture(story):
    """`push` runs git after it has listed the folder, so a stand-in for git makes the update."""
    sh, volume = start(story)
    for version in SECOND, FIRST:
        mount(volume, version, {"user": version, "password": version})
    (volume / ".git").mkdir()
    write(story.directory, {"bin/git": f"#!/bin/sh\n/bin/ln -sfn {SECOND} '{volume}/..data'\nexit 1\n"}, 0o755)
    updated = Operator(story, sh, PATH=str(story.directory / "bin"))
    updated.fails(ERROR, "push", str(volume), "shop", says=["has just updated", "push again"])
    sh.fails(NOT_FOUND, "export", "shop")
    updated.ok("push", str(volume), "shop")
    expect(stored(sh, "shop") == {"user": SECOND, "password": SECOND}, stored(sh, "shop"))


if __name__ == "__main__":
    main()

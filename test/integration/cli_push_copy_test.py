#!/usr/bin/env python3
"""`push` honors .gitignore in a checkout that was copied without its repository."""

import os
import subprocess

from support import expect, main, test
from support.shell import ERROR, NOT_FOUND, OK
from support.undo import Operator


def start(story):
    """The CLI finds no git, as in most containers."""
    return Operator(story, story.server().start(), PATH=str(story.directory)), story.directory / "copy"


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def git(folder, *words):
    author = "-c", "user.name=ci", "-c", "user.email=ci@example.com"
    return subprocess.check_output(["git", "-C", folder, *author, *words])


@test
def refuses_a_file_that_the_rules_of_a_copy_ignore(story):
    sh, copy = start(story)
    write(copy, {".gitignore": "*.env\n", "conf/.gitignore": "*.log\n", "conf/a": "1", "conf/prod.env": "secret"})
    for folder in copy, copy / "conf":
        sh.fails(ERROR, "push", str(folder), "app", says=["prod.env is ignored by git"])
    sh.fails(NOT_FOUND, "export", "app")
    sh.ok("push", str(copy), "all", "-include-private")
    (copy / "conf/prod.env").unlink()
    sh.ok("push", str(copy), "app")
    write(copy, {"conf/a.log": "secret"})
    (copy / ".gitignore").unlink()
    sh.fails(ERROR, "push", str(copy), "app", says=["conf/a.log is ignored by git"])


@test
def accepts_a_folder_that_is_ignored_as_a_whole(story):
    sh, copy = start(story)
    write(copy, {".gitignore": "build/\ndist/*\n!.gitkeep\n*.key\n", "build/deep/a.key": "1", "dist/.gitkeep": "",
                 "dist/a": "1", "star/.gitignore": "*\n", "star/a": "1", "lone/a.key": "secret",
                 "listed/.gitignore": "*\n!*.conf\n", "listed/a.conf": "1", "listed/token": "secret"})
    for name in "build", "build/deep", "dist", "star":
        sh.ok("push", str(copy / name), name.replace("/", "-"))
    for name, secret in ("lone", "a.key"), ("listed", "token"):
        sh.fails(ERROR, "push", str(copy / name), "app", says=[f"{secret} is ignored by git"])


@test
def accepts_an_archive_even_with_a_committed_file_that_a_rule_matches(story):
    sh, copy = start(story)
    checkout = story.directory / "checkout"
    write(checkout, {".gitignore": "*.env\n", "conf/a": "1", "conf/example.env": "1"})
    for words in ["init", "-q"], ["add", "-f", "."], ["commit", "-qm", "Add"]:
        git(checkout, *words)
    copy.mkdir()
    subprocess.run(["tar", "-x", "-C", copy], input=git(checkout, "archive", "HEAD"), check=True)
    for folder in copy, copy / "conf":
        sh.ok("push", str(folder), folder.name)

    write(copy, {"conf/prod.env": "secret"})
    sh.fails(ERROR, "push", str(copy), "app", says=["prod.env is ignored by git"])
    for path in copy.rglob("*"):  # as in a reproducible image
        os.utime(path, (1, 1))
    sh.fails(ERROR, "push", str(copy), "app", says=["prod.env is ignored by git"])


@test
def an_image_does_not_pass_for_an_archive(story):
    """Its layers have whole seconds, and a pipeline may write the secret in the second of the checkout."""
    sh, image = start(story)
    write(image, {"app/.gitignore": "*.env\n", "app/conf/a": "1", "app/conf/prod.env": "secret"})
    for path in image.rglob("*"):
        os.utime(path, (1_700_000_000, 1_700_000_000))
    os.utime(image, (1_700_000_005, 1_700_000_005))
    for folder in "app", "app/conf":
        sh.fails(ERROR, "push", str(image / folder), "app", says=["prod.env is ignored by git"])
    os.utime(image, (1_700_000_005.5, 1_700_000_005.5))  # as if tar had made `app` here
    sh.ok("push", str(image / "app"), "app")


@test
def reads_the_rules_as_git_does(story):
    sh, copy = start(story)
    write(copy, dict.fromkeys(["kept", "a", "b/a", "b/c/a", "b/c/d.key", "e f", "#g"], "1"))
    repository = story.directory / "repository"
    git(story.directory, "init", "-q", repository)
    for rules in ("a", "/a", "a/", "c/", "b/a", "b/*", "*/a", "**/a", "b/**", "b/**/a", "**/c/**", "a/**", "b**",
                  "*.key  ", "*.KEY", "[a-c]", "?", "e f", "e\\ f", " a", "#g", "\\#g", "a\n!/a", "!a\na", "b\n!b/a",
                  "b/*\n!b/c", "\ufeffa\r\n*.key\r\n", "/", "!", "**/**/c/a", "b/**a"):
        write(copy, {".gitignore": rules})
        ignored = git(copy, f"--git-dir={repository}/.git", "ls-files", "-oi", "--exclude-per-directory=.gitignore")
        status, _, err = sh("push", str(copy), "app", "-dry-run")
        named = err.decode().partition(f"{copy}, ")[2].split(" is ignored by git")[:-1]
        expect({name.removeprefix(", ") for name in named} == set(ignored.decode().splitlines()), rules, ignored, err)
        expect(status == (ERROR if ignored else OK), rules, err)


if __name__ == "__main__":
    main()

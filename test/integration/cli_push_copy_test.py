#!/usr/bin/env python3
"""`push` honors .gitignore in a checkout that was copied without its repository."""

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


def commit(checkout, files):
    write(checkout, files)
    for words in ["init", "-q"], ["add", "-f", "."], ["commit", "-qm", "Add"]:
        git(checkout, *words)


def extract(archive, folder):
    folder.mkdir(exist_ok=True)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)


@test
def refuses_a_secret_that_tar_has_copied_with_the_time_of_the_other_files(story):
    """A job writes the secret in the second of its clone, and tar keeps whole seconds."""
    sh, copy = start(story)
    checkout = story.directory / "checkout"
    commit(checkout, {".gitignore": "*.env\n", "conf/a": "1"})
    write(checkout, {"conf/prod.env": "secret"})
    extract(subprocess.check_output(["tar", "-c", "--mtime=@1700000000", ".gitignore", "conf"], cwd=checkout), copy)
    sh.fails(ERROR, "push", str(copy / "conf"), "app", says=["prod.env is ignored by git"])
    sh.fails(NOT_FOUND, "export", "app")


@test
def an_archive_needs_the_flag_only_for_a_committed_file_that_a_rule_matches(story):
    sh, copy = start(story)
    checkout = story.directory / "checkout"
    commit(checkout, {".gitignore": "*.env\n", "conf/a": "1", "examples/shop.env": "1"})
    extract(git(checkout, "archive", "HEAD"), copy)
    sh.ok("push", str(copy / "conf"), "conf")
    sh.fails(ERROR, "push", str(copy / "examples"), "examples", says=["shop.env is ignored by git", "-include-private"])
    sh.ok("push", str(copy / "examples"), "examples", "-include-private")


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

#!/usr/bin/env python3
"""`phalanx push` writes a folder in one revision, or not at all."""
import os
import subprocess

import support.proto  # noqa: F401 - configures gRPC before its first import
from support import expect, main, test
from support.keyed import OLD, Nodes, ask
from support.preload import preloading
from support.relay import Relay
from support.shell import ERROR, OK, PRECONDITION, USAGE, run
from support.team import Team
from support.undo import Operator

# isort: split
import grpc


def write(folder, files):
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    return str(folder)


def start(story, **settings):
    server = story.server(**settings).start()
    return Operator(story, server), story.directory / "files"


def changes(result):
    return [f"{change['action']} {change['key']}" for change in result["changes"]]


def revision(sh):
    return sh.json("txn", "then", "get any")["revision"]


@test
def writes_what_differs_and_a_mirror_reads_it_back(story):
    sh, folder = start(story)
    files = {"a.b": b"\xef\xbb\xbfone\r\n", "a/b": bytes(range(256)), "a0": b"", ".hidden": b"x", "two words\n": b"y"}
    path = write(folder, files | {".git/config": b"secret", "a/.git": b"gitdir"})
    expect(len(changes(sh.json("push", path, "app", "-dry-run"))) == 5 and revision(sh) == 1)
    expect(sh.ok("push", path, "app").endswith(b"create\tapp/two words\\n\nrevision 2\n"))
    copy = story.directory / "copy"
    sh.ok("mirror", "app/", str(copy), "-once")
    expect({name: (copy / name).read_bytes() for name in files} == files)
    expect(sh.ok("push", str(copy), "app/", "-delete") == b"no changes\n" and revision(sh) == 2)
    expect(changes(sh.json("push", write(folder, {"a0": b"new"}), "app/")) == ["update app/a0"])


@test
def deletes_only_keys_whose_files_are_known_to_be_gone(story):
    sh, folder = start(story)
    kept = dict.fromkeys(["app", "app2/a", "app.a", "app/link", "app/linked/a", "app/pipe"], "1")
    sh.fill(kept | {"app/old": "1", "app/linked2": "1"})
    sh.ok("put", "app/registered", "1", "-ttl", "1h")
    before = sh.ok("scan")
    sh.fails(ERROR, "push", str(folder), "app", "-delete", says=["No such file"])
    path = write(folder, {".git/HEAD": b""})
    sh.fails(ERROR, "push", path, "app", "-delete", says=["has no files"])
    write(folder, {"a": b"1", "private/b": b"1"})
    sh.fails(USAGE, "push", path, "", "-delete", says=["PREFIX"])
    unreadable = preloading(story, """#include <errno.h>
        #include <sys/syscall.h>
        #include <unistd.h>
        int openat(int parent, const char *name, int flags) {
            if (name[0] != 'a') return syscall(SYS_openat, parent, name, flags, 0);
            errno = EACCES;
            return -1;
        }""")
    status, _, err = run("push", path, "app", "-delete", PHALANX_ADDR=sh.address, **unreadable)
    expect(status == ERROR and b"files/a: Permission denied" in err and sh.ok("scan") == before, err)
    expect(changes(sh.json("push", path, "app")) == ["create app/a", "create app/private/b"])

    outside = write(story.directory / "outside", {"a": b"secret"})
    (folder / "link").symlink_to(f"{outside}/a")
    (folder / "linked").symlink_to(outside)
    os.mkfifo(folder / "pipe")
    status, _, err = sh("push", path, "app", "-delete")
    expect(status == ERROR and b"3 of the kept keys" in err, status, err)
    expect(all(f"skipped {path}/{name}:".encode() in err for name in ("link", "linked", "pipe")), err)
    left = dict(line.split("\t") for line in sh.ok("scan").decode().splitlines())
    expect(left == kept | dict.fromkeys(["app/a", "app/private/b", "app/registered"], "1"), left)
    for name in "link", "linked/a", "pipe":
        sh.ok("delete", f"app/{name}")
    expect(sh("push", path, "app", "-delete")[0] == OK)


@test
def an_old_key_that_blocks_a_files_path_fails_the_push(story):
    sh, folder = start(story)
    path = write(folder, dict.fromkeys(["dir.a", "dir/a", "dir0", "file"], b"1"))
    sh.fill(dict.fromkeys(["app/", "app/di", "app/dir/", "app/dir/b", "app/file2/a"], "1"))
    sh.ok("push", path, "app")
    for key in "app/dir", "app/file/a":
        sh.ok("put", key, "old")
        status, _, err = sh("push", path, "app")
        expect(status == ERROR and f"kept the key {key}:".encode() in err, status, err)
        sh.ok("push", path, "app", "-delete")


@test
def the_largest_push_and_its_undo_take_one_revision_each(story):
    sh, folder = start(story)
    sh.ok("push", write(folder, {f"{n % 10}/{n}": b"old" * 70 for n in range(4000)}), "app/")
    before = sh.keys()
    path = write(folder, {f"{n % 10}/{n}": b"new" * 70 for n in range(4001)})
    sh.fails(ERROR, "push", path, "app/", says=["4001 keys differ", "is 4000"])
    write(folder, {"0/0": b"old" * 70})
    (folder / "1/1").unlink()
    expect(sh.json("push", path, "app/", "-delete")["revision"] == 3)
    sh.undo(sh.deletes("app/", "-all-changes")[0])
    expect(revision(sh) == 4 and sh.keys() == before)


@test
def the_servers_limit_refuses_a_push_and_splits_an_undo(story):
    sh, folder = start(story, REQUEST_BYTES_MAX=2_000_000)
    for size in 2_000_001, 5_000_000, 12_000_000:
        sh.fails(ERROR, "push", write(folder, {"a": b"1", "b": bytes(size)}), "app/",
                 says=["REQUEST_BYTES_MAX", f"app/b has {size}"])
    expect(revision(sh) == 1)
    for name in "ba":
        sh.ok("push", write(folder, {name: b"x" * 1_900_000}), "app/")
    before = sh.keys()
    sh.ok("push", write(folder, {"a": b"", "b": b""}), "app/")
    expect(b"took 2 revisions" in sh.ok("undo", "app/", "-all-changes", "-revisions", "4", "-yes"))
    expect(sh.keys() == before)


@test
def a_change_after_the_read_stops_the_whole_push(story):
    sh, folder = start(story)
    relay = Relay(story, sh.address, "Txn")
    names = [f"{n:03}" for n in range(200)]
    sh.ok("push", write(folder, dict.fromkeys([*names, "same"], b"old")), "app/")
    push = ("push", write(folder, dict.fromkeys([*names, "new"], b"pushed")), "app/", "-addr", relay.address)

    def meanwhile(*words):
        relay.interfere = lambda send, _: sh.ok(*words) and send()

    # From the second change on, the prefix has a key without a file.
    for words in (("put", "app/same", "x"), ("put", "app/foreign", "x"), ("put", "app/150", "x"),
                  ("delete", "app/199"), ("put", "app/new", "x")):
        meanwhile(*words)
        sh.fails(PRECONDITION, *push, says=["nothing was changed", "another client"])
        expect("pushed" not in sh.keys().values(), words)
    meanwhile("put", "app/foreign", "y")
    sh.ok(*push)

    before = revision(sh)
    relay.interfere = lambda send, context: send() and context.abort(grpc.StatusCode.UNAVAILABLE, "lost")
    status, _, err = sh(*push, "-delete")
    expect(status == OK and b"response was lost" in err and revision(sh) == before + 1, status, err)


@test
def a_submodule_that_is_not_checked_out_keeps_its_keys(story):
    sh, folder = start(story)
    path = write(folder, {".phalanx-mirror.md": b"ours", "module/a": b"1"})
    expect(len(changes(sh.json("push", path, "app"))) == 2)
    (folder / "module/a").unlink()
    expect(changes(sh.json("push", path, "app", "-delete", "-dry-run")) == ["delete app/module/a"])
    (folder.parent / ".gitmodules").write_text('[submodule "module"]\n\tpath = files/module\n')
    status, _, err = sh("push", path, "app", "-delete")
    expect(status == OK and b"submodule" in err and revision(sh) == 2, err)
    (folder / "module").rmdir()
    expect(changes(sh.json("push", path, "app", "-delete")) == ["delete app/module/a"])


@test
def a_certificates_user_learns_which_right_it_lacks(story):
    (node,) = Nodes(story, 1, CLUSTER_KEY=OLD).start()
    certs, path = story.directory / "certs", write(story.directory / "files", {"a": b"1"})

    def as_root(*lines):
        for line in lines:
            expect(ask(story, node, OLD, *line.split(), "-timeout", "60s").status == OK, line)

    def push(*flags):
        return story.cli("push", path, "app", *flags, "-addr", node.address, "-timeout", "60s",
                         "-tls-ca", certs / "ca.pem", "-tls-cert", certs / "ci.pem", "-tls-key", certs / "ci.key")

    expect(story.cli("cert", "ci", "-dir", certs, PHALANX_CLUSTER_KEY=OLD).status == OK)
    as_root("user add root -no-password", "user grant root root", "auth enable",
            "user add ci -no-password", "role add ci", "user grant ci ci")
    for flags, needed, right in ((["-dry-run"], 'read permission for the prefix "app/"', "read"),
                                 (["-delete"], 'write permission for the key "app/a"', "readwrite")):
        denied = push(*flags)
        expect(denied.status == ERROR and f'(user "ci"); the request needs {needed}' in denied.err, denied)
        as_root(f"role grant ci {right} app/ -prefix")
        expect(push(*flags).status == OK, right)


@test
def follows_links_inside_the_folder_but_never_into_git(story):
    sh, folder = start(story)
    path = write(folder, {"available/shop": b"new", "enabled/shop": b"old", ".git/config": b"secret"})
    write(story.directory / "files2", {"a": b"secret"})
    sh.ok("push", path, "app")
    (folder / "enabled/shop").unlink()
    for name, target in {"enabled/shop": "../available/shop", "all": "enabled", "full": f"{path}/all/shop"}.items():
        (folder / name).symlink_to(target)
    sh.ok("push", path, "app", "-delete")
    wanted = dict.fromkeys(["app/available/shop", "app/enabled/shop", "app/all/shop", "app/full"], "new")
    expect(sh.keys() == wanted, sh.keys())
    bad = {"git": ".git", "token": "git/config", "neighbor": "../files2/a", "self": "self", "dangling": "none",
           "available/up": "..", "available/here": "."}
    for name, target in bad.items():
        (folder / name).symlink_to(target)
    status, _, err = sh("push", path, "app")
    expect(status == OK and err.count(b"skipped") == len(bad) and sh.keys() == wanted, err)
    status, _, err = sh("push", write(folder, {"more": b"1"}), "app", "-wait", "1m")
    expect(status == ERROR and b"nothing was changed" in err and sh.keys() == wanted, err)


@test
def names_the_executable_files(story):
    sh, folder = start(story)
    path = write(folder, dict.fromkeys(["run.sh", "plain"], b"1"))
    (folder / "run.sh").chmod(0o755)
    (folder / "plain").chmod(0o444)
    status, _, err = sh("push", path, "app")
    expect(status == OK and b"run.sh is executable" in err and b"chmod +x" in err and b"/plain" not in err, err)


@test
def refuses_files_that_are_more_private_than_their_folder(story):
    sh, folder = start(story)
    path = write(folder, dict.fromkeys([".env", "keys/a", "plain"], b"1"))
    for name, mode in {".": 0o755, ".env": 0o600, "keys": 0o750, "keys/a": 0o644, "plain": 0o644}.items():
        (folder / name).chmod(mode)
    for flags in [], ["-dry-run", "-diff"]:
        sh.fails(ERROR, "push", path, "app", *flags, says=[".env is private, keys/a is private.", "-include-private"])
    folder.chmod(0o750)
    sh.fails(ERROR, "push", path, "app", says=[".env is private."])
    expect(revision(sh) == 1)
    sh.ok("push", path, "app", "-include-private")
    folder.chmod(0o700)
    sh.ok("push", path, "other")


@test
def refuses_files_that_git_ignores_unless_it_ignores_their_folder(story):
    sh, folder = start(story)
    write(folder, {".gitignore": b"*.key\r\nbuild/\n.phalanx*", "conf/tracked.key": b"1", "conf/new": b"1",
                   "build/a.key": b"1", "conf/.phalanx-mirror-state/old": b"1",
                   "conf/module/.gitignore": b"token", "conf/module/b.key": b"1"})
    for words in ["init", "-q"], ["add", "-f", "conf/tracked.key"], ["init", "-q", "conf/module"]:
        subprocess.run(["git", "-C", folder, *words], check=True)
    conf = str(folder / "conf")
    sh.ok("push", conf, "app")
    sh.ok("push", str(folder / "build"), "built")
    sh.fails(ERROR, "push", str(folder), "all", says=["build/a.key is ignored by git"])
    Operator(story, sh, PATH=conf).fails(ERROR, "push", conf, "app", says=["cannot run git", "-include-private"])
    write(folder, {"conf/deep/a b.key": b"secret", "conf/module/token": b"secret"})
    sh.fails(ERROR, "push", conf, "app", says=["deep/a b.key is ignored by git, module/token is ignored by git."])
    in_hook = Operator(story, sh, GIT_DIR=".")
    in_hook.fails(ERROR, "push", conf, "app", says=["deep/a b.key is ignored by git"])
    expect(revision(sh) == 3 and len(changes(sh.json("push", conf, "app", "-include-private"))) == 2)


@test
def refuses_a_worktree_or_submodule_without_its_repository(story):
    sh, folder = start(story)
    write(folder, {"conf/a": b"1", "conf/prod.env": b"secret"})
    conf = str(folder / "conf")

    def is_refused():
        for path in conf, str(folder):
            sh.fails(ERROR, "push", path, "app", says=["cannot tell which files", "not a git repository"])

    for place in folder, folder / "conf":  # the missing repository may have the rules, in info/exclude
        (place / ".git").write_text("gitdir: /not/mounted\n")
        is_refused()
        (place / ".git").unlink()
    (folder / ".git").symlink_to("/not/mounted")
    is_refused()
    (folder / ".git").unlink()
    (folder / ".git").mkdir()  # an empty volume hides the repository
    write(folder, {".gitignore": b"*.env\n"})
    is_refused()
    expect(revision(sh) == 1)
    sh.ok("push", conf, "app", "-include-private")
    (folder / ".git").rmdir()
    sh.fails(ERROR, "push", conf, "app", says=["prod.env is ignored by git"])

    subprocess.run(["git", "init", "-q", "--separate-git-dir", story.directory / "repository", folder], check=True)
    below_ceiling = Operator(story, sh, GIT_CEILING_DIRECTORIES=str(folder))
    below_ceiling.fails(ERROR, "push", conf, "app", says=["prod.env is ignored by git"])
    (folder / "conf/prod.env").unlink()
    below_ceiling.ok("push", conf, "mounted")


@test
def names_each_other_user_whose_change_it_replaces(story):
    team, folder = Team(story), story.directory / "files"
    ci, bob = (team.invite(name, "-write", "app") for name in ("ci", "bob"))
    path = write(folder, dict.fromkeys(["KILL", "a", "b"], b"off"))
    ci.ok("push", path, "app/prod")
    bob.ok("put", "app/prod/KILL", "on")
    bob.ok("put", "app/prod/b", "off")
    team.root.ok("put", "app/prod/extra", "1")
    write(folder, {"a": b"unrelated"})
    status, out, _ = ci("push", path, "app/prod", "-check")
    expect(status == PRECONDITION and b"\nwould replace what the user bob has changed: app/prod/KILL\n" in out, out)
    expect(bob.json("push", path, "app/prod", "-dry-run")["replaced"] == [{"user": "ci", "key": "app/prod/a"}])
    expect(ci.ok("push", path, "app/prod", "-delete", "-overwrite").decode().splitlines()[3:-1] == [
        "replaced what the user bob has changed: app/prod/KILL",
        "replaced what the user root has changed: app/prod/extra"])
    expect(b"user" not in ci.ok("push", write(folder, {"a": b"own"}), "app/prod"))
    bob.ok("delete", "app/prod/b")
    ci.ok("delete", "app/prod/a")
    expect(ci.json("push", path, "app/prod", "-overwrite")["replaced"] == [{"user": "bob", "key": "app/prod/b"}])
    bob.ok("put", "app/staging/a", "new")
    team.root.ok("compact", str(team.root.json("put", "other", "1")["revision"]))
    expect(b"the user ci has changed: app/prod/a\n" in bob.ok("cp", "app/staging", "app/prod"))


@test
def the_holder_of_the_cluster_key_is_no_stranger_to_itself(story):
    root = Team(story, has_auth=False).root
    for value in b"1", b"2":
        expect(root.json("push", write(story.directory / "files", {"a": value}), "app")["replaced"] == [])


@test
def accepts_a_folder_whose_whole_content_git_ignores(story):
    sh, folder = start(story)
    write(folder, {".gitignore": b"dist/*\nkept/*\n!.gitkeep\n.env\n", "tracked": b"1",
                   "dist/a": b"1", "dist/deep/b": b"1", "kept/.gitkeep": b"", "kept/a": b"1",
                   "star/.gitignore": b"*\n", "star/a": b"1", "own/.gitignore": b"*\n!.gitignore\n", "own/a": b"1",
                   "listed/.gitignore": b"*\n!*.conf\n", "listed/a.conf": b"1", "listed/token": b"secret",
                   "lone/.env": b"secret"})
    for words in ["init", "-q"], ["add", "."]:
        subprocess.run(["git", "-C", folder, *words], check=True)
    for name in "dist", "kept", "star", "own":
        sh.ok("push", str(folder / name), name)
        expect(sh.ok("get", f"{name}/a").strip() == b"1")
    for name, secret in ("listed", "token"), ("lone", ".env"), (".", "dist/a"):
        sh.fails(ERROR, "push", str(folder / name), "app", says=[f"{secret} is ignored by git"])


@test
def only_diff_shows_the_values(story):
    sh, folder = start(story)
    sh.fill({"app/a": "old", "app/gone": "1"})
    words = "push", write(folder, {"a": b"secret"}), "app", "-delete", "-dry-run"
    expect(b"secret" not in sh.ok(*words) + sh.ok(*words, "-o", "json"))
    expect(sh.ok(*words, "-diff") == b"update\tapp/a\n--- app/a\n+++ app/a\n@@ -1 +1 @@\n-old\n+secret\n"
           b"delete\tapp/gone\n--- app/gone\n+++ /dev/null\n@@ -1 +0,0 @@\n-1\nwould change 2 keys\n")


@test
def split_loads_what_one_revision_cannot_hold(story):
    for settings in {}, {"REQUEST_BYTES_MAX": 200_000, "TXN_OPS_MAX": 16}:
        sh, folder = start(story, **settings)
        path = write(folder, {str(n): b"x" * 7000 for n in range(300)})
        sh.fails(ERROR, "push", path, "app", says=["nothing was changed", "-split"])
        sh.ok("push", path, "app", "-split", "-dry-run")
        sh.fails(ERROR, "push", write(folder, {"z": bytes(2_000_000)}), "app", "-split", says=["app/z has 2000000"])
        (folder / "z").unlink()
        result = sh.json("push", path, "app", "-split")
        expect(result["first_revision"] == 2 and sh.ok("push", path, "app") == b"no changes\n", result)
        small = sh.json("push", write(folder, {"1": b"", "2": b""}), "app", "-split")
        expect(small["revision"] == result["revision"] + 1)


@test
def a_split_push_deletes_a_renamed_file_only_after_it_has_written_the_new_one(story):
    sh, folder = start(story, REQUEST_BYTES_MAX=200_000)
    sh.ok("push", write(folder, {f"m/{n}": b"x" * 150_000 for n in range(3)}), "app", "-split")
    for old, new in ("m", "z"), ("z", "a"):  # the order of the keys must not matter
        (folder / old).rename(folder / new)
        result = sh.json("push", str(folder), "app", "-split", "-delete")
        expect(result["first_revision"] < result["revision"], result)
        for at in range(result["first_revision"], result["revision"] + 1):
            keys = sh.ok("scan", "app/", "-keys-only", "-rev", str(at)).decode().split()
            expect({key[-1] for key in keys} == set("012"), "revision", at, "has only", keys)
        expect(keys == [f"app/{new}/{n}" for n in range(3)], keys)


@test
def a_split_push_that_stops_midway_says_so(story):
    sh, folder = start(story)
    relay = Relay(story, sh.address, "Txn")
    relay.interfere = lambda send, _: (send(), sh.ok("put", "app/0", "theirs"))[0]
    push = "push", write(folder, {str(n): b"1" for n in range(4001)}), "app", "-split", "-addr", relay.address
    status, _, err = sh(*push)
    expect(status == ERROR and b"a part of the changes is stored" in err and b"nothing" not in err, err)
    expect(len(changes(sh.json(*push))) == 2)


@test
def a_target_too_large_for_one_guard_is_written_and_then_checked(story):
    sh, file = start(story)[0], story.directory / ".env"
    file.write_text("".join(f"V{n}=1\n" for n in range(270_000)))  # more than one transaction may visit
    sh.ok("push", str(file), "app", "-split", "-timeout", "60s")
    sh.ok("put", "app/V0", "theirs")
    relay = Relay(story, sh.address, "Txn")
    relay.interfere = lambda send, _: (sh.ok("put", "app/V1", "theirs"), send())[1]
    push = "push", str(file), "app", "-timeout", "60s"
    sh.fails(ERROR, *push, "-addr", relay.address, says=["another client has changed app/", "is stored"])
    expect(changes(sh.json(*push)) == ["update app/V1"])


if __name__ == "__main__":
    main()

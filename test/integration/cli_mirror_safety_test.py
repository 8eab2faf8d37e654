#!/usr/bin/env python3
"""A mirror leaves its host working after a bad file, a lost cluster and a hung command."""
import errno
import os
import shutil
import signal
import struct
import subprocess

from support import expect, main, test
from support.background import Background
from support.mirrors import FILLER, Site, files_in, wait_for_files, write
from support.preload import preloading
from support.shell import ERROR, OK, UNAVAILABLE
from support.story import NotApplicable, wait_until


def once(out):
    return "mirror", "c/", str(out), "-once", "-timeout", "60s"


@test
def a_failed_or_interrupted_check_leaves_the_last_good_files(story):
    sh, out = Site(story), story.directory / "out"
    write(sh, "put c/a 1", "put c/b/x 1", "put c/c 1")
    hooks = "-check", f"! grep -q typo {out}/a", "-exec", "echo reload"
    expect(sh.ok(*once(out), *hooks) == b"reload\n")
    (out / "foreign").write_text("theirs")
    good = files_in(out)
    write(sh, "put c/a typo", "delete c/b/x", "put c/b 2", "delete c/c", "put c/c/y 2", "put c/foreign 2")
    status, printed, err = sh(*once(out), *hooks)
    expect((status, printed, files_in(out)) == (ERROR, b"", good) and b"rejected revision 3" in err, err)
    for number in signal.SIGTERM, signal.SIGPIPE, signal.SIGKILL:
        mirror = Background(story, sh.address, *once(out), "-check", "echo checking; sleep 100").wait_for("checking")
        mirror.send_signal(number)
        expect(mirror.wait(60) == -number)
        if number == signal.SIGKILL:  # the next start needs no cluster to roll back
            sh.fails(UNAVAILABLE, *once(out)[:4], "-timeout", "100ms", "-addr", f"unix://{story.directory}/none")
        expect(files_in(out) == good, number, files_in(out))
    mirror = Background(story, sh.address, "mirror", "c/", out, *hooks).wait_for("rejected")
    write(sh, "put c/a 2")
    mirror.wait_for("reload")
    expect(files_in(out) == dict.fromkeys(["a", "b", "c/y", "foreign"], "2"))


@test
def a_new_cluster_deletes_nothing_but_a_restored_one_does(story):
    sh, out, unrecorded = Site(story), story.directory / "ann's", story.directory / "unrecorded"
    write(sh, "put c/a 1")
    sh.save("snapshot")
    write(sh, "put c/b 1")
    for folder in out, unrecorded:
        sh.ok(*once(folder))
    for record in unrecorded.glob("*/.source"):  # as after a crash before the first record
        record.unlink()
    sh.replace()
    for change in "put c/a 1", "put other 1", "delete c/a", "put other 2":
        revision = write(sh, change)
        if change == "put other 2":
            sh.ok("compact", str(revision), "-timeout", "60s")
        for folder in out, unrecorded:
            sh.fails(UNAVAILABLE, *once(folder), says=["all files stay"])
            expect(files_in(folder) == {"a": "1", "b": "1"})
    mirror = Background(story, sh.address, "mirror", "c/", out.name).wait_for("all files stay")
    sh.replace("snapshot")
    wait_for_files(out, {"a": "1"})
    sh.ok(*once(unrecorded))
    expect(files_in(unrecorded) == {"a": "1"})

    said = len(mirror.output())
    sh.replace()
    write(sh, "put c/z 1")
    wait_until(lambda: "'\n" in mirror.output()[said:], 30, "the advice")
    subprocess.run(mirror.output()[said:].split("run: ")[1].splitlines()[0], shell=True, check=True)
    write(sh, "put c/z 2")
    wait_for_files(out, {"z": "2"})


@test
def the_consent_to_follow_another_cluster_counts_once(story):
    ours, theirs, out = Site(story), Site(story), story.directory / "out"
    write(ours, "put c/ours 1")
    write(theirs, "put c/theirs 1")
    ours.ok(*once(out))
    for sh, name in (theirs, "theirs"), (ours, "ours"), (theirs, "theirs"):
        status, _, err = sh(*once(out))
        expect(status == UNAVAILABLE and name not in files_in(out), status, err)
        subprocess.run(err.split(b"run: ")[1], shell=True, check=True)
        sh.ok(*once(out))
        expect(files_in(out) == {name: "1"})


def attributes_of(path):
    info = path.stat()
    return info.st_mode, info.st_uid, info.st_gid, {name: os.getxattr(path, name) for name in os.listxattr(path)}


@test
def files_and_folders_keep_their_attributes_also_when_they_return(story):
    sh, out = Site(story), story.directory / "out"
    write(sh, "put c/d/secret 1", "put c/d/plain 1", "put c/e/plain 1")
    sh.ok(*once(out))
    # The owner may do everything, the user 1234 may read, and the group may not.
    acl = struct.pack("<I" + 5 * "HHi", 2, 1, 7, -1, 2, 4, 1234, 4, 0, -1, 16, 4, -1, 32, 0, -1)
    try:
        os.setxattr(out / "d/secret", "system.posix_acl_access", acl)
        os.setxattr(out / "d", "system.posix_acl_default", acl)
    except OSError as error:
        expect(error.errno == errno.ENOTSUP, error)
        raise NotApplicable("the file system has no ACLs") from error
    for folder in out, out / "d":
        folder.chmod(0o750)
    before = {path: attributes_of(path) for path in (out, out / "d", out / "d/secret")}
    for changes in ["put c/d/secret 2"], ["delete c/ --prefix", "put c/d/secret 3", "put c/d/new 3"]:
        for change in changes:
            write(sh, change)
            expect(sh(*once(out), "-check", "false")[0] != OK)
            sh.ok(*once(out))
        expect({path: attributes_of(path) for path in before} == before, changes)
    (out / "d/theirs").touch()
    expect(attributes_of(out / "d/new") == attributes_of(out / "d/theirs"))
    expect(len(list(out.glob(".*/.phalanx-mirror-*"))) == 2, "only the two old files of d are unusual")
    Background(story, sh.address, "mirror", "c/", out, "-exec", "echo ready").wait_for("ready")
    shutil.rmtree(out.rename(out.with_name("old")), ignore_errors=True)
    write(sh, "delete c/d/new")
    wait_for_files(out, {"d/secret": "3"})
    expect(attributes_of(out) == before[out])


@test
def a_hook_is_limited_and_ends_with_its_command_but_may_leave_a_daemon(story):
    sh, out = Site(story), story.directory / "out"
    write(sh, "put c/a 1")

    def is_free():
        return subprocess.run(["flock", "-n", story.directory / "busy", "true"], check=False).returncode == 0

    hang = "exec 9>busy; flock 9; sleep 100 & echo hanging; wait"
    for words in ("mirror", "c/", out), ("watch", "c/a", "-from", 1):
        for number in signal.SIGTERM, signal.SIGKILL:
            cli = Background(story, sh.address, *words, "-exec", hang).wait_for("hanging")
            cli.send_signal(number)
            expect(cli.wait(60) == -number and (number == signal.SIGKILL or is_free()), words)
            wait_until(is_free, 20, "the end of the hook")
    mirror = Background(story, sh.address, "mirror", "c/", out, "-exec", hang, "-exec-timeout", "300ms")
    mirror.wait_for("timed out")
    write(sh, "put c/a 2")
    wait_for_files(out, {"a": "2"})
    mirror.terminate()
    mirror.wait(60)
    story.at_end((story.directory / "busy").unlink)
    daemon = "exec 9>busy; flock 9; while [ -e busy ]; do sleep 0.1; done & exit 255"
    expect(Background(story, sh.address, *once(out), "-exec", daemon).wait(60) == ERROR and not is_free())


@test
def a_corrected_command_runs_without_a_change(story):
    sh = Site(story)
    write(sh, "put c/a 1")
    printed = [sh.ok(*once(story.directory / "out"), "-exec", f"echo {word}") for word in "abb"]
    expect(printed == [b"a\n", b"b\n", b""], printed)


@test
def a_large_prefix_settles_conflicts_and_survives_a_torn_manifest(story):
    sh, out = Site(story), story.directory / "out"
    write(sh, *(f"put c-/{name} x" for name in FILLER))
    mirror = Background(story, sh.address, "mirror", "c-", out, "-prefix", "-exec", "echo at $PHALANX_MIRROR_REVISION")
    mirror.wait_for("at 2")
    for changes, files in ((["put c-/a 1"], {"a": "1"}), (["put c-/a/b 2", "put c-/z 1"], {"a": "1", "z": "1"}),
                           (["delete c-/a"], {"a/b": "2", "z": "1"}), (["put c-z 1", "delete c-/a/b"], {"z": "1"}),
                           (["delete c-z", "put c-/d/e/f 1"], {"z": "1", "d/e/f": "1"}),
                           (["delete c-/d/e/f", "put c-/z 2", "put c-/y 1"], {"y": "1", "z": "2"})):
        mirror.wait_for(f"at {write(sh, *changes)}")
        expect(files_in(out) == FILLER | files, changes)
    mirror.kill()
    mirror.wait()
    with next(out.glob("*/.manifest")).open("ab") as manifest:
        manifest.write(b"0123")
    write(sh, "delete c-/ --prefix")
    sh.ok("mirror", "c-", str(out), "-prefix", "-once", "-timeout", "60s")
    expect(files_in(out) == {})


@test
def only_another_command_reloads_unchanged_files(story):
    sh, out = Site(story), story.directory / "out"
    write(sh, "put c/a 1")
    printed = [sh.ok(*once(out), "-exec", f"echo {word}") for word in "aab"]
    expect(printed == [b"a\n", b"", b"b\n"], printed)


@test
def a_signal_between_two_files_leaves_a_whole_revision(story):
    sh, out = Site(story), story.directory / "out"
    write(sh, "put c/a 1", "put c/b 1")
    sh.ok(*once(out))
    write(sh, "put c/a 2", "put c/b 2")
    interrupting = preloading(story, """#include <signal.h>
        int renameat2(int, const char *, int, const char *, unsigned);
        int renameat(int from, const char *old, int to, const char *name) {
            if (name[0] == 'a') raise(SIGTERM);
            return renameat2(from, old, to, name, 0);
        }""")
    for flags, value in (("-check", "false"), "1"), ((), "2"):
        expect(Background(story, sh.address, *once(out), *flags, **interrupting).wait(60) == -signal.SIGTERM)
        expect(files_in(out) == dict.fromkeys("ab", value), flags, files_in(out))


@test
def a_failed_write_of_any_file_leaves_the_last_revision(story):
    sh, out = Site(story), story.directory / "out"
    failing = preloading(story, """#include <errno.h>
        #include <string.h>
        #include <sys/uio.h>
        ssize_t write(int fd, void *data, size_t len) {
            if (len != 3 || memcmp(data, "bad", 3) != 0) return writev(fd, &(struct iovec){data, len}, 1);
            errno = EIO;
            return -1;
        }""")
    write(sh, *(f"put c/{name} x" for name in FILLER))  # a partial update fails first, and then a full one
    mirror = Background(story, sh.address, "mirror", "c/", out, "-report", "-hostname", "host", **failing)

    def update(files, state):
        wanted = write(sh, *(f"put c/{name} {text}" for name, text in files.items())), state
        wait_until(lambda: [(it["target_revision"], it["state"]) for it in sh.json("mirrors")["mirrors"]] == [wanted],
                   60, f"the report {wanted}")

    good = dict.fromkeys("az", "good")
    for name in good:
        update(good, "loaded")
        update(dict.fromkeys(good, "new") | {name: "bad"}, "failed")
        expect(files_in(out) == FILLER | good, name, mirror.output())


@test
def only_the_check_has_a_time_limit_by_default(story):
    sh = Site(story)
    write(sh, "put c/a 1")
    slow = "echo started; until [ -e end ]; do sleep 1; done; echo completed $((6 * 7))"
    reloading = Background(story, sh.address, "mirror", "c/", "a", "-exec", slow).wait_for("started")
    checking = Background(story, sh.address, "mirror", "c/", "b", "-check", slow)
    wait_until(lambda: "rejected" in checking.output(), 120, "the check's timeout")
    (story.directory / "end").touch()
    printed = reloading.wait_for("completed 42").output()
    expect("still running" in printed and "timed out" not in printed, printed)


@test
def a_folder_that_a_container_mounts_outlasts_its_keys(story):
    sh, out = Site(story), story.directory / "out"
    write(sh, "put c/d/volume/a 1", *(f"put c/{name} x" for name in FILLER))
    sh.ok(*once(out))
    volume = os.open(out / "d/volume", os.O_RDONLY)  # like a bind mount, it refers to the inode
    write(sh, "delete c/d/volume/a")
    expect(sh(*once(out), "-check", "false")[0] == ERROR and os.listdir(volume) == ["a"])
    Background(story, sh.address, "mirror", "c/", out)
    for name in "bc":  # the first deletion is a full update, and the second a partial one
        wait_for_files(out, FILLER)
        write(sh, f"put c/d/volume/{name} 1")
        wait_until(lambda name=name: os.listdir(volume) == [name], 30, "the file in the volume")
        write(sh, f"delete c/d/volume/{name}")
    wait_for_files(out, FILLER)
    write(sh, "put c/d file")
    wait_for_files(out, FILLER | {"d": "file"})


@test
def an_unrelated_older_cluster_deletes_nothing_even_after_a_recovery(story):
    older, out = Site(story), story.directory / "out"
    write(older, "put c/a theirs")  # the same key in the same revision
    older.save("theirs")
    sh = Site(story)
    write(sh, "put c/a 1")
    write(sh, "put c/b 1")
    sh.save("ours")
    sh.ok(*once(out))
    bump = "-bump-revision", "1000000000", "-mark-compacted"
    for step in lambda: None, lambda: write(older, "put c/a again"), lambda: older.replace("theirs", *bump):
        step()
        older.fails(UNAVAILABLE, *once(out), says=["all files stay"])
        expect(files_in(out) == {"a": "1", "b": "1"})
    sh.replace("ours", *bump)
    write(sh, "delete c/a")  # the oldest key goes before the mirror connects
    sh.ok(*once(out))
    expect(files_in(out) == {"b": "1"})


@test
def rejected_files_return_only_when_the_operator_asks(story):
    sh, out, checks = Site(story), story.directory / "ann's", story.directory / "checks"
    write(sh, "put c/a 1")
    sh.ok(*once(out))
    write(sh, "put c/a 2")
    check = "-check", f"echo >>{checks}; cat {story.directory}/certificate"
    for _ in range(2):
        status, _, err = sh(*once(out), *check)
        expect(status == ERROR and b"No such file" in err and checks.read_text() == "\n", err)
    (story.directory / "certificate").touch()
    mirror = Background(story, sh.address, "mirror", "c/", out.name, *check).wait_for(".rejected'\n")
    expect(files_in(out) == {"a": "1"} and checks.read_text() == "\n")
    subprocess.run(mirror.output().split("run: ")[1], shell=True, check=True)
    mirror.wait_for("has revision 3")
    expect(files_in(out) == {"a": "2"})


@test
def a_check_that_did_not_finish_runs_again(story):
    sh, out, script = Site(story), story.directory / "out", story.directory / "check"
    check = "-check", f". {script}"
    for fault, *flags in ["/not/installed"], ["kill -KILL $$"], ["sleep 100", "-exec-timeout", "200ms"]:
        sh.ok("put", "c/a", fault, "-timeout", "60s")
        script.write_text(fault)
        expect(sh(*once(out), *check, *flags)[0] == ERROR and files_in(out) != {"a": fault})
        script.write_text("true")
        sh.ok(*once(out), *check)
    write(sh, "put c/a 2")
    script.write_text("/not/installed")
    mirror = Background(story, sh.address, "mirror", "c/", out, *check, "-exec", "echo reloaded").wait_for("rejected")
    script.write_text("true")
    mirror.wait_for("reloaded")
    expect(files_in(out) == {"a": "2"})


if __name__ == "__main__":
    main()

"""What a command replaces keeps its owner and access rights, also if root runs it for a service."""

import os
import pathlib
import shutil
import subprocess

from support import Skip, expect, main, test
from support.backup import Archive
from support.scene import ask
from support.server import require_strace, with_fault
from support.story import CLI, require

USER, GROUP, READER = 61234, 61235, 61236
SMALL = {"LOG_RESERVE_MB": 2, "STATE_RESERVE_MB": 8, "STATE_OVERLAY_MB": 1}


def succeed(story, *arguments, **environment):
    status, out, err = story.cli(*arguments, **environment)
    expect(status == 0, arguments, out, err)
    return out


def give_to_service(path):
    if os.geteuid() != 0:
        raise Skip("changing owners needs root")
    subprocess.run(["chown", "-Rh", f"{USER}:{GROUP}", path], check=True)


def set_acl(*arguments):
    subprocess.run([require("setfacl"), *arguments], check=True)


def rights(path):
    info = path.lstat()
    return info.st_uid, info.st_gid, oct(info.st_mode), {name: os.getxattr(path, name) for name in os.listxattr(path)}


def expect_of_service(folder):
    foreign = [path for path in folder.rglob("*") if (path.lstat().st_uid, path.lstat().st_gid) != (USER, GROUP)]
    expect(not foreign, "the service does not own", foreign)


def stopped_service(story, **settings):
    """Its user cannot reach the directory by its path, as under systemd's DynamicUser."""
    server = story.server(**SMALL, **settings).start()
    server.put("key", "value")
    succeed(story, "snapshot", "save", story.directory / "saved", "-addr", server.address)
    if "BACKUP_URL" in settings:
        succeed(story, "backup", "now", "-addr", server.address)
    expect(server.terminate() == 0)
    give_to_service(server.data_dir)
    return server.data_dir


def check_replacements(story, change_rights):
    server, out = story.server(**SMALL).start(), story.directory / "out"
    key = succeed(story, "keygen").strip()

    def write_all():
        succeed(story, "cert", "shop", "-dir", out, PHALANX_CLUSTER_KEY=key)
        succeed(story, "snapshot", "save", out / "saved", "-addr", server.address)
        succeed(story, "context", "save", "one", "-addr", server.address, XDG_CONFIG_HOME=out)
        ask(server.client(), "Maintenance/Defragment")

    write_all()
    files = [path for path in out.rglob("*") if path.is_file()] + [server.data_dir / "state/data.mdb"]
    expect(len(files) == 6, files)
    for path in files:
        change_rights(path)
    before = {path: (path.stat().st_ino, rights(path)) for path in files}
    write_all()
    for path, (inode, kept) in before.items():
        expect(path.stat().st_ino != inode and rights(path) == kept, path, kept, rights(path))


@test
def replaced_files_keep_their_mode(story):
    check_replacements(story, lambda path: path.chmod(0o660))


@test
def replaced_files_keep_their_owner_and_attributes(story):
    def change_rights(path):
        give_to_service(path)
        os.setxattr(path, "user.note", b"kept")
        set_acl("-m", f"d:u:{READER + 1}:rw", path.parent)  # which a replacement must not inherit
        if path.suffix != ".pem":
            set_acl("-m", f"u:{READER}:r,g::-", path)

    check_replacements(story, change_rights)


@test
def a_certificate_is_not_replaced_by_one_that_its_owner_cannot_read(story):
    out, key = story.directory / "out", succeed(story, "keygen").strip()

    def issue_without_chown():
        return subprocess.run([require("setpriv"), "--bounding-set=-chown", CLI, "cert", "shop", "-dir", out],
                              env={**os.environ, "PHALANX_CLUSTER_KEY": key}, capture_output=True, text=True,
                              check=False)

    succeed(story, "cert", "shop", "-dir", out, PHALANX_CLUSTER_KEY=key)
    give_to_service(out)
    before = {path: path.read_bytes() for path in out.iterdir()}
    done = issue_without_chown()
    expect(done.returncode == 1 and "shop.key would lose its owner" in done.stderr, done)
    expect({path: path.read_bytes() for path in out.iterdir()} == before)
    os.chown(out / "shop.key", 0, GROUP)  # that group cannot read the file anyway
    expect(issue_without_chown().returncode == 0)


@test
def a_recovery_keeps_the_rights_of_the_stores(story):
    data = stopped_service(story)
    set_acl("-R", "-m", f"u:{READER}:rX,g::-", data)
    paths = [data / name for name in (".", "log", "state", "log/data.mdb", "state/data.mdb")]
    for top in ((USER, 0o750), (0, 0o2770)):  # the second is a volume that is shared through a group
        os.chown(data, top[0], GROUP)
        data.chmod(top[1])
        before = [rights(path) for path in paths]
        succeed(story, "recover", data, "-data-dir", data)
        expect_of_service(data)
        expect([rights(path) for path in paths] == before, before, [rights(path) for path in paths])
        set_acl("-b", data)


@test
def a_recovery_of_read_only_files_leaves_writable_ones(story):
    server = story.server(**SMALL).start()
    server.put("key", "value")
    server.terminate()
    for path in server.data_dir.glob("*/data.mdb"):
        path.chmod(0o440)
    succeed(story, "recover", server.data_dir, "-data-dir", server.data_dir)
    files = [*server.data_dir.glob("log/*.seg"), *server.data_dir.glob("*/data.mdb")]
    expect({path.stat().st_mode & 0o777 for path in files} == {0o640}, [rights(path) for path in files])


@test
def root_is_told_if_the_owner_cannot_write(story):
    data = stopped_service(story)
    subprocess.run(["chmod", "-R", "a-w", data], check=True)
    done = story.cli("recover", data, "-data-dir", data)
    expect(done.status != 0 and "chmod -R u+w" in done.err and "Permission denied" in done.err, done)
    subprocess.run(["chmod", "-R", "u+w", data], check=True)
    succeed(story, "recover", data, "-data-dir", data)


@test
def notes_belong_to_the_owner_of_the_archive(story):
    archive = Archive(story)
    stopped_service(story, **archive.settings)
    give_to_service(archive.path)
    done = archive.run("failover", "-cluster", next(archive.path.iterdir()).name)
    expect(done.status == 0 and archive.files("failover"), done)
    expect_of_service(archive.path)


@test
def restores_belong_to_the_owner_of_the_target(story):
    archive = Archive(story)
    data, home = stopped_service(story, **archive.settings), story.directory / "home"
    (data / "protection.client_tls").touch()
    for command in (("snapshot", "restore", story.directory / "saved"), ("recover", data),
                    ("backup", "restore", archive.settings["BACKUP_URL"])):
        for target in (home, home / "missing/data"):
            home.mkdir()
            give_to_service(home)
            succeed(story, *command, "-data-dir", target)
            expect((target / "log/data.mdb").exists())
            expect_of_service(home)
            shutil.rmtree(home)


@test
def a_killed_recovery_leaves_nothing_of_root(story):
    require_strace()
    data = stopped_service(story)
    for number in range(1, 6):
        copy = shutil.copytree(data, story.directory / f"copy-{number}")
        give_to_service(copy)
        done = subprocess.run([*with_fault("/^rename", f"signal=KILL:when={number}"), CLI, "recover", copy,
                               "-data-dir", copy], capture_output=True, check=False)
        expect(done.returncode < 0, done)
        expect_of_service(copy)
        succeed(story, "recover", copy, "-data-dir", copy)
        expect_of_service(copy)


@test
def a_recovery_returns_only_the_files_of_the_node(story):
    data, outside = stopped_service(story), story.directory / "outside"
    subprocess.run(["chown", "-R", "0:0", data / "log", data / "state", data / "lock"], check=True)
    for name in "access", "access.new", "notes":
        (data / name).touch()
    outside.touch()
    os.link(outside, data / "other.journal")
    succeed(story, "recover", data, "-data-dir", data)
    for path in (data / "notes", data / "other.journal"):
        expect(path.stat().st_uid == 0, path)
        path.unlink()
    expect_of_service(data)


@test
def root_follows_no_link_of_the_owner(story):
    data, outside, home = stopped_service(story), story.directory / "outside", story.directory / "home"
    (data / "protection.client_tls").touch()
    outside.mkdir()
    victim = outside / "data.mdb"
    victim.write_text("of root")
    before = rights(outside), rights(victim)
    recover = ("recover", data, "-data-dir", home)
    doctor = ("doctor", "-bundle", home / "bundle", "-addr", story.server(**SMALL).start().address)
    for name, target, command in (("lock", "new", recover), ("protection.client_tls", "new", recover),
                                  ("restore", ".", recover), ("restore/state", ".", recover),
                                  (".data.restore", ".", (*recover[:3], home / "data")),
                                  ("bundle", "data.mdb", doctor)):
        (home / name).parent.mkdir(parents=True)
        (home / name).symlink_to(outside / target)
        give_to_service(home)
        expect(story.cli(*command).status != 0, name)
        expect(list(outside.iterdir()) == [victim] and victim.read_bytes() == b"of root", name)
        expect((rights(outside), rights(victim)) == before, name)
        shutil.rmtree(home)


@test
def a_file_that_anybody_could_plant_passes_on_nothing(story):
    planted = pathlib.Path(story.directory, "tmp/saved")
    planted.parent.mkdir()
    planted.parent.chmod(0o1777)
    planted.touch()
    give_to_service(planted)
    succeed(story, "snapshot", "save", planted, "-addr", story.server(**SMALL).start().address)
    expect(planted.stat().st_uid == 0)


if __name__ == "__main__":
    main()

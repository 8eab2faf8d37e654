#!/usr/bin/env python3
"""A name is its key and its folder in every command, and two folders are never confused."""
import json
import re
import shlex

from support import expect, main, test
from support.backup import Archive, now, start as start_with_backup, wait_until_stored
from support.metered_link import MeteredLink
from support.mirrors import Site, files_in, write
from support.relay import Relay
from support.shell import ERROR, NOT_FOUND, OK, PRECONDITION, USAGE, Shell, run
from support.story import wait_until
from support.team import Team
from support.undo import Operator

BACKUP_KEY = "0123456789abcdef" * 4
OWN = {"dns/shop": "1", "dns/shop/www": "2"}
NEIGHBORS = {"dns/shop-eu/www": "3", "dns/shopping": "4"}


def start(story, keys):
    sh = Operator(story, story.server().start())
    sh.fill(keys)
    return sh


def revision(sh):
    return str(sh.json("txn", "then", "get any")["revision"])


def spoil(sh, keys):
    return str(write(sh, *(f"put {key} bad" for key in keys)))


def differences(sh, *words):
    status, out, err = sh("diff", *words, "-check")
    expect((status, err) == (PRECONDITION, b""), status, err)
    return out


def column(out, number):
    return sorted(line.split("\t")[number] for line in out.decode().splitlines())


@test
def every_reader_takes_the_key_and_the_folder_but_no_neighbor(story):
    sh = start(story, OWN | NEIGHBORS)
    for name, flags, keys in (("dns/shop", (), OWN), ("dns/shop/", (), ["dns/shop/www"]),
                              ("dns/shop", ("-prefix",), OWN | NEIGHBORS)):
        expect(column(sh.ok("ls", "-R", name, *flags), 0) == sorted(keys), "ls", name)
        expect(column(sh.ok("export", *flags, name), 0) == sorted(keys), "export", name)
        expect(column(sh.ok("log", name, *flags), 4) == sorted(keys), "log", name)
        usage = sh.json("du", name, *flags)
        expect((usage["keys"], sorted(key["key"] for key in usage["largest_keys"])) == (len(keys), sorted(keys)), usage)
    expect(sh.json("du", "dns/shopping")["keys"] == 1)
    page = sh.json("log", "dns/shop-", "-prefix", "-limit", "1"), sh.json("log", "dns/shop", "-prefix", "-limit", "3")
    expect([(len(each["changes"]), each["more"]) for each in page] == [(1, False), (3, True)], page)
    expect(sh.ok("env", "-timeout", "60s", "dns/shop", "--", "printenv", "shop", "www") == b"1\n2\n")


@test
def undo_reverts_only_what_log_showed(story):
    sh = start(story, OWN | NEIGHBORS)
    bad = spoil(sh, OWN | NEIGHBORS)
    sh.ok("undo", "dns/shop", "-all-changes", "-revisions", bad, "-yes")
    expect(sh.keys() == OWN | dict.fromkeys(NEIGHBORS, "bad"), sh.keys())
    sh.ok("delete", "-prefix", "dns/shop")
    expect(sh.deletes("dns/shop")[0]["count"] == 2)
    expect(sh.undo(sh.deletes("dns/shop", "-prefix")[0])["restored"] == 4, "the listed command keeps -prefix")


@test
def a_colleague_undoes_the_key_and_the_folder_in_their_order(story):
    team = Team(story)
    ann = team.invite("ann", "-write", "dns/shop")
    write(team.root, *(f"put {key} {value}" for key, value in (OWN | NEIGHBORS).items()))
    bad = [spoil(team.root, keys) for keys in (["dns/shop"], ["dns/shop/www"], OWN | NEIGHBORS)]
    listed = ann.json("undo", "dns/shop", "-all-changes")["deletes"]
    expect([(group["last_revision"], group["count"]) for group in listed]
           == [(int(bad[2]), 2), (int(bad[1]), 2), (int(bad[0]) - 1, 2)], listed)
    ann.ok("undo", "dns/shop", "-all-changes", "-revisions", f"{bad[0]}-{bad[2]}", "-yes")
    expect(ann.ok("export", "dns/shop") == b"dns/shop\t1\ndns/shop/www\t2\n")
    expect(ann.json("du", "dns/shop")["keys"] == 2)
    ann.fails(ERROR, "undo", "dns/shop", "-prefix", says=["permission"])


def grant(team, name, *permissions):
    """Returns a user who has only these permissions, where an invitation would cover both parts of a name."""
    user = team.invite(name, "-read", "unrelated/")
    for permission in permissions:
        team.root.ok("role", "grant", name, "readwrite", *permission.split())
    return user


@test
def a_user_of_only_the_folder_is_refused_nothing(story):
    team = Team(story)
    ann = grant(team, "ann", "app/ -prefix", "new/ -prefix")
    write(team.root, "put app secret", "put app/A 1", "put app-eu/A 2")
    expect(ann.ok("env", "-timeout", "60s", "app", "--", "printenv", "A") == b"1\n")
    expect((ann.ok("ls", "app"), ann.ok("export", "app")) == (b"app/A\n", b"app/A\t1\n"))
    ann.ok("cp", "app", "new")
    ann.ok("diff", "app", "new", "-check")
    expect("result=refused" not in team.nodes[0].log())
    ann.fails(ERROR, "export", "app-eu", says=["permission denied"])
    wait_until(lambda: "result=refused" in team.nodes[0].log(), 20, "the audit line of a real refusal")

    team.root.ok("role", "grant", "ann", "readwrite", "new")
    ann.ok("put", "new", "mine")
    ann.ok("cp", "app", "new", "-delete")
    expect(ann.ok("get", "new") == b"mine", "a denied key is not taken for a missing one")


@test
def a_user_of_only_the_key_learns_that_it_is_missing(story):
    team = Team(story)
    ann = grant(team, "ann", "app/TOKEN")
    write(team.root, "put app/OTHER 1")
    env = "env", "-timeout", "60s", "app/TOKEN", "--", "printenv", "TOKEN"
    for words in env, ("ls", "app/TOKEN"), ("export", "app/TOKEN"), ("export", "app/TOKEN", "-o", "env"):
        ann.fails(NOT_FOUND, *words)
    ann.ok("put", "app/TOKEN", "1")
    expect(ann.ok(*env) == b"1\n")


@test
def many_neighbors_hide_no_part_of_a_name(story):
    sh = start(story, OWN | {f"dns/shop-{number}": "x" for number in range(120)})
    expect(column(sh.ok("export", "dns/shop"), 0) == column(sh.ok("ls", "dns/shop"), 0) == sorted(OWN))


def expect_requests(story, server, counts, logins=0, **variables):
    link = MeteredLink(server.address)
    story.at_end(link.end)
    for line, count in counts.items():
        command, *words = line.split()
        link.reset()
        status, _, err = run(command, "-addr", link.address, "-timeout", "60s", *words, **variables)
        expect((status, link.calls - logins) == (OK, count), line, link.calls, err)


def variables_in(folder, value, count=30):
    return {f"{folder}/A{number:04}": value for number in range(count)}


@test
def a_key_and_its_folder_cost_one_request(story):
    server = story.server().start()
    sh = Operator(story, server)
    sh.fill(variables_in("staging", "1") | variables_in("prod", "2") | {"prod/sub/B": "3", "TOKEN": "5"})
    then, files = revision(sh), story.directory / "files"
    files.mkdir()
    (files / "A0000").write_text("pushed")
    expect_requests(story, server, {
        "ls prod": 1, "ls prod/": 1, "ls -R prod": 1, "ls TOKEN": 1,
        "env prod -- true": 1, "env prod/ -- true": 1, "env staging prod TOKEN -- true": 1,
        "diff staging prod": 1, f"diff prod -rev {then}": 1,
        "cp staging prod": 3, f"cp prod prod -rev {then} -delete": 3, "cp TOKEN prod": 3, "mv staging new": 2,
        f"push {files} prod": 3})


@test
def a_user_of_only_one_part_needs_no_further_request(story):
    server = story.server(BCRYPT_COST=4).start()
    sh = Operator(story, server)
    sh.fill(variables_in("app", "1") | {"app": "secret", "TOKEN": "1", "TOKEN/other": "secret"})
    for name in "root", "ann":
        sh.ok("user", "add", name, stdin=b"pw\n")
        sh.ok("role", "add", name)
        sh.ok("user", "grant", name, name)
    for permission in ("app/", "-prefix"), ("new/", "-prefix"), ("TOKEN",):
        sh.ok("role", "grant", "ann", "readwrite", *permission)
    sh.ok("auth", "enable")
    ann = Operator(story, server, PHALANX_USER="ann:pw")
    ann.ok("put", "new/A0000", "own")
    expect_requests(story, server, {"ls app": 1, "env app TOKEN -- true": 1, "diff app new": 1, "cp app new": 3},
                    logins=1, PHALANX_USER="ann:pw")
    expect(b"secret" not in ann.ok("env", "-timeout", "60s", "app", "TOKEN", "--", "env"))
    expect("result=refused" not in server.log())

    story.say("the relay drops the request's metadata, so the server refuses the transaction as etcd does")
    etcd = Shell(Relay(story, server.address, None, forwards="token").address)
    for words in (("env", "app", "TOKEN", "--", "printenv", "A0029", "TOKEN"), ("ls", "app"), ("ls", "TOKEN"),
                  ("diff", "app", "new", "-check"), ("cp", "TOKEN", "new", "-dry-run")):
        words = (words[0], "-timeout", "60s", "-user", "ann:pw", *words[1:])
        expect(etcd.ok(*words) == ann.ok(*words), words)


@test
def the_keys_after_the_first_page_follow_it(story):
    server = story.server().start()
    sh = Operator(story, server)
    flat, deep = variables_in("flat", "x" * 200, 2500), variables_in("tree/deep", "", 2500)
    sh.fill(flat | deep | {"flat": "key", "tree": "key", "tree/a": "", "tree/z/last": "", "flat-eu/A": ""})
    for shell in sh, Shell(Relay(story, server.address, None).address):  # the relay leaves only etcd's limits
        expect(shell.ok("ls", "flat").decode().split() == ["flat", *flat])
        expect(shell.ok("ls", "tree").decode().split() == ["tree", "tree/a", "tree/deep/", "tree/z/"])
        expect(shell.ok("ls", "-R", "tree").decode().split() == ["tree", "tree/a", *deep, "tree/z/last"])
        shell.ok("cp", "flat", "copy")
        shell.ok("diff", "copy", "flat", "-check")
        printed = shell.ok("env", "-timeout", "60s", "copy", "--", "printenv", "copy", "A2499")
        expect(printed.split() == [b"key", b"x" * 200])
        expect(shell.ok("cp", "flat/A2499", "copy/") == b"no changes\n", "a key of the target beyond its first page")
        sh.ok("delete", "-prefix", "copy")


@test
def a_key_that_is_also_a_folder_is_compared_rolled_back_and_moved(story):
    sh = start(story, OWN | NEIGHBORS)
    good = revision(sh)
    spoil(sh, ["dns/shop"])
    expect(differences(sh, "dns/shop", "-rev", good) == b"update\tdns/shop\n")
    expect(sh.ok("cp", "dns/shop/", "dns/shop/", "-rev", good, "-delete") == b"no changes\n")
    sh.ok("cp", "dns/shop", "dns/shop", "-rev", good, "-delete")
    expect(sh.keys() == OWN | NEIGHBORS)

    sh.fails(USAGE, "cp", "dns/shop", "new/", says=["a key and a folder", "dns/shop/"])
    sh.fails(USAGE, "cp", "dns/shopping", "dns/shop", says=["a key and a folder", "dns/shop/"])
    sh.ok("mv", "dns/shop", "dns/new")
    expect(sh.keys() == {"dns/new": "1", "dns/new/www": "2"} | NEIGHBORS)
    for part in "dns/new", "dns/new/www":  # each part in turn is newer than the revision
        sh.ok("delete", part)
        without, keys = revision(sh), sh.keys()
        sh.ok("put", part, "late")
        sh.ok("cp", "dns/new", "dns/new", "-rev", without, "-delete")
        expect(sh.keys() == keys, part)
        sh.ok("put", part, "1")
    sh.ok("cp", "dns/shop", "dns/mall", "-prefix")
    expect(column(sh.ok("ls", "-R", "dns/mall", "-prefix"), 0) == ["dns/mall-eu/www", "dns/mallping"])


@test
def a_target_that_unix_would_take_as_the_parent_is_refused(story):
    keys = {"staging/web/PORT": "1", "staging/api/PORT": "2", "prod/web/PORT": "3", "prod/db/URL": "4", "flat/KEY": "5"}
    sh = start(story, keys)
    files = story.directory / "web"
    files.mkdir()
    (files / "PORT").write_text("1")
    for words in (("cp", "staging/web", "prod/", "-delete"), ("cp", "staging/web", "prod"),
                  ("cp", "staging/api", "prod", "-delete"), ("cp", "staging/web", "flat/", "-delete"),
                  ("mv", "staging/web", "prod/"), ("push", str(files), "prod/")):
        sh.fails(USAGE, *words, says=["nothing was changed", f"{words[1]}/ {words[2]}\n"])
    sh.fails(USAGE, "push", str(files.rename(story.directory / "api")), "prod", "-delete", says=["prod/api"])
    expect(sh.keys() == keys)

    advice = sh("cp", "staging/web", "prod/", "-delete")[2].decode()
    subfolder, itself = (shlex.split(words) for words in re.findall("write:([^;]*)", advice))
    sh.ok("cp", *subfolder, "-delete")
    expect(sh.keys() == keys | {"prod/web/PORT": "1"})
    expect(sh.ok("cp", *itself, "-dry-run").startswith(b"create\tprod/PORT\n"))


@test
def the_first_push_of_a_service_does_not_replace_the_other_services(story):
    keys = {"prod/db/URL": "1", "mixed/db/URL": "2", "mixed/REGION": "eu"}
    sh = start(story, keys)
    for file in "api/conf/a", "web/PORT":
        (story.directory / file).parent.mkdir(parents=True)
        (story.directory / file).write_text("1")
    for name, target in ("api", "prod/"), ("api", "mixed/"), ("web", "mixed/"), ("web", "mixed"):
        sh.fails(USAGE, "push", str(story.directory / name), target, "-delete", says=[f"{target.rstrip('/')}/{name}"])
    expect(sh.keys() == keys)

    story.say("a pipeline that renames its only subfolder, and one that deletes nothing")
    sh.ok("push", str(story.directory / "api"), "prod", "-delete")
    sh.ok("push", str(story.directory / "web"), "mixed/")
    expect(set(sh.keys()) == {"prod/conf/a", "mixed/db/URL", "mixed/REGION", "mixed/PORT"})


@test
def only_a_write_is_refused_and_keys_that_it_spares_do_not_count(story):
    sh = start(story, {"staging/web/PORT": "1", "prod/web/PORT": "2", "flat/KEY": "3"})
    files = story.directory / "web"
    files.mkdir()
    (files / "PORT").write_text("1")
    expect(differences(sh, "staging/web", "prod/") == b"delete\tstaging/web/PORT\ncreate\tprod/web/PORT\n")
    expect(sh("push", str(files), "prod/", "-check")[0] == PRECONDITION)
    sh.fails(USAGE, "push", str(files), "prod/", "-dry-run", says=["prod/web"])
    sh.ok("cp", "staging/web", "flat/")
    for target, words in ("pushed", ("push", str(files))), ("copied", ("cp", "staging/web")):
        for name in "hosts/host-1", "web/host-1":
            sh.ok("put", f"{target}/{name}", "up", "-ttl", "1h")
        sh.ok("put", f"{target}/db/URL", "another service")
        expect(sh(*words, f"{target}/", "-delete")[0] == USAGE, words)
        sh.ok("delete", f"{target}/db/URL")
        expect(sh(*words, f"{target}/", "-delete")[0] == OK, words)
        expect(column(sh.ok("ls", "-R", target), 0)
               == [f"{target}/{name}" for name in ("PORT", "hosts/host-1", "web/host-1")])


@test
def promotions_and_rollbacks_are_not_mistaken_for_that(story):
    sh = start(story, {"staging/web/PORT": "1", "staging/staging/A": "2", "prod/web/PORT": "3", "prod/db/URL": "4"})
    then = revision(sh)
    for pair in ("staging/web", "prod/web/"), ("staging", "prod/"), ("staging", "prod"), ("staging/web", "new/"):
        sh.ok("cp", *pair, "-delete")
    sh.ok("cp", "prod", "prod/", "-rev", then, "-delete")
    files = story.directory / "files"
    files.mkdir()
    (files / "renamed").write_text("1")
    sh.ok("push", str(files), "new/", "-delete")


@test
def mirror_needs_the_flag_for_a_raw_prefix(story):
    sh = start(story, {"app-1": "a", "app-/2": "b", "conf/web/PORT": "1"})
    out = story.directory / "out"
    sh.fails(USAGE, "mirror", "app-", str(out), "-once", says=["-prefix", "app-/"])
    sh.ok("mirror", "app-/", str(out), "-once")
    expect(files_in(out) == {"2": "b"})
    sh.ok("delete", "app-/2")
    sh.ok("mirror", "app", str(story.directory / "raw"), "-once", "-prefix")
    expect(files_in(story.directory / "raw") == {"-1": "a"})

    etc = story.directory / "etc"
    (etc / "web").mkdir(parents=True)
    sh.fails(USAGE, "mirror", "conf/web", str(etc), "-once", says=[f"conf/web {etc}/web", f"conf/web/ {etc}"])
    expect(list(etc.iterdir()) == [etc / "web"])
    for name in "conf/web/", "conf/web":  # a directory that is a mirror's already is never in doubt
        sh.ok("mirror", name, str(etc), "-once")


@test
def diff_check_prints_values_only_with_diff(story):
    sh = start(story, {"a/PASSWORD": "tulip42", "a/OLD": "tulip", "b/PASSWORD": "tulip43", "b/NEW": "tulip"})
    expect(differences(sh, "a", "b") == b"create\tb/NEW\ndelete\ta/OLD\nupdate\tb/PASSWORD\n")
    expect(b"tulip" not in differences(sh, "a", "b", "-o", "json"))
    expect(differences(sh, "a", "b", "-diff") == sh.ok("diff", "a", "b"))
    expect(b"-tulip42\n+tulip43\n" in sh.ok("diff", "a", "b"))


@test
def an_equal_value_keeps_its_lease(story):
    sh = start(story, {"a/service": "up", "b/service": "up"})
    then = revision(sh)
    lease = sh.json("put", "b/service", "up", "-ttl", "1h")["lease"]
    (story.directory / "files").mkdir()
    (story.directory / "files/service").write_text("up")
    sh.ok("diff", "a", "b", "-check")
    for words in ("cp", "a", "b"), ("cp", "a", "b", "-rev", then), ("push", str(story.directory / "files"), "b"):
        expect(sh.ok(*words, "-delete") == b"no changes\n", words)
    expect(sh.json("lease", "show", lease)["keys"] == [{"key": "b/service"}])


@test
def a_rollback_makes_a_key_permanent_again_but_no_registration(story):
    sh = start(story, {"app/PORT": "80", "app/host": "up"})
    then = revision(sh)
    time = now()
    sh.ok("delete", "app/host")
    lease = sh.json("put", "app/host", "up", "-ttl", "1h")["lease"]
    for name, *past in ("app", "-rev", then), ("app/PORT", "-rev", then), ("app/", "-time", time, "-delete"), ("",):
        mistake = sh.json("put", "app/PORT", "80", "-ttl", "1h")
        if name:
            expect(sh.ok("cp", name, name, *past).startswith(b"update\tapp/PORT\n"), name)
        else:
            sh.ok("undo", "app", "-all-changes", "-revisions", str(mistake["revision"]), "-yes")
        sh.ok("lease", "revoke", mistake["lease"])
        expect(sh.keys() == {"app/PORT": "80", "app/host": "up"}, name)
    result = sh.json("cp", "app", "app", "-rev", then)
    expect((result["changes"], result["still_differing"]) == ([], [{"key": "app/host"}]), result)
    expect(sh.json("lease", "show", lease)["keys"] == [{"key": "app/host"}])


@test
def a_rollback_names_each_key_that_a_lease_keeps_different(story):
    sh = start(story, {"app/plain": "1"})
    for name in "changed", "gone", "same":
        sh.ok("put", f"app/{name}", "good", "-ttl", "1h")
    rollback = ("cp", "app", "app", "-rev", revision(sh), "-delete")
    expect(sh(*rollback)[1] == b"no changes\n")
    write(sh, "put app/changed bad", "delete app/gone")
    sh.ok("put", "app/new", "bad", "-ttl", "1h")
    differing = ["app/changed", "app/gone", "app/new"]
    *lines, last = sh(*rollback)[1].decode().splitlines()
    expect([line.split("\t")[:2] for line in lines] == [["differs", key] for key in differing], lines)
    expect(last == "nothing was written, and 3 keys still differ", last)
    sh.ok("put", "app/plain", "bad")
    expect(json.loads(sh(*rollback, "-o", "json")[1])["still_differing"] == [{"key": key} for key in differing])


@test
def a_time_reaches_the_state_after_a_restore(story):
    site = Site(story)
    site.ok("put", "app/A", "good")
    site.save("saved")
    before_restore = now()
    site.replace("saved", "-bump-revision", "1000", "-mark-compacted")
    restored, time = revision(site), now()
    expect(site.ok("get", "app/A", "-time", time) == b"good")
    site.ok("put", "app/A", "bad")
    for earlier in before_restore, "1h":
        site.fails(ERROR, "cp", "app", "app", "-time", earlier, says=[f"-rev {restored} "])
    site.ok("cp", "app", "app", "-time", time)
    expect(site.ok("get", "app/A") == b"good")

    site.ok("compact", "now")
    site.fails(ERROR, "get", "app/A", "-time", time, says=["compacted", "the next known time"])


@test
def the_backup_is_mentioned_only_to_those_who_need_it(story):
    server = start_with_backup(story, Archive(story, BACKUP_KEY=BACKUP_KEY))
    colleague = Operator(story, server)
    for value in "old", "new":
        colleague.ok("put", "app/k", value)
    colleague.compact()
    colleague.ok("delete", "app/k")
    wait_until_stored(server)
    for words in ("history", "app/k"), ("history", "app"), ("undo", "app"):
        _, out, err = colleague(*words)
        expect(b"app" in out + err and b"BACKUP_KEY" not in out + err and b"could not" not in out + err, out, err)
    expect(b"is compacted" in colleague("history", "app/k")[2], "the list is still known to be incomplete")
    status, _, err = Operator(story, server, BACKUP_KEY="f" * 64)("history", "app/k")
    expect(status == OK and b"BACKUP_KEY" in err, err)


@test
def an_invited_user_who_finds_nothing_is_not_asked_for_the_backups_key(story):
    team = Team(story, **Archive(story, BACKUP_KEY=BACKUP_KEY).settings)
    ann = team.invite("ann", "-write", "app", "-with-history")
    ann.ok("put", "app/k", "1")
    ann.ok("delete", "app/k")
    team.root.ok("put", "other", "1")
    team.root.ok("backup", "now")
    team.root.ok("compact", "now")
    for words in ("history", "app/k"), ("undo", "app"):
        _, out, err = ann(*words)
        expect(b"BACKUP_KEY" not in out + err and b"is compacted, and no backup was read" in out + err, out, err)
        status, _, err = team.root(*words)
        expect(status == ERROR and b"BACKUP_KEY" in err, status, err)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""`phalanx undo`, and the older way to undo a delete: `export -before | import`."""
import json
import shlex

from support import expect, main, test
from support.backup import KEY, Archive, now, take_base, wait_until_stored
from support.metered_link import MeteredLink
from support.shell import ERROR, NOT_FOUND, OK, PRECONDITION, USAGE
from support.story import wait_until
from support.undo import Operator, words_of


def large_keys(count):
    return {f"app/{number:04}": f"{number:010}" * 1000 for number in range(count)}


def hold_lock_and_register(sh):
    """Returns the lease of both keys."""
    lease = sh.ok("lease", "grant", "1h").split()[1].rstrip(b",").decode()
    sh.ok("put", f"app/lock/{int(lease, 16):x}", "holder", "-lease", lease)
    sh.ok("put", "app/service", "10.0.0.1", "-lease", lease)
    return lease


@test
def lists_asks_and_skips_what_must_not_return(story):
    sh = Operator(story, story.server().start())
    sh.fill({"app/a": "1", "app/newer": "old", "app/twice": "old", "apple": "other"})
    lease = hold_lock_and_register(sh)
    ended = sh.ok("lease", "grant", "1h").split()[1].rstrip(b",").decode()
    sh.ok("put", "app/ended", "x", "-lease", ended)
    sh.ok("put", "/locks/python", "id", "-lease", lease)
    sh.ok("delete", "/locks/python")
    revision = sh.json("delete", "-prefix", "app/")["revision"]
    sh.ok("lease", "revoke", ended)
    sh.fill({"app/newer": "new", "app/twice": "new"})
    sh.ok("delete", "app/twice")
    before = sh.json("scan")

    single, bulk = sh.deletes("app/")
    expect((single["count"], bulk["count"], bulk["client"]) == (1, 6, "127.0.0.1"), single, bulk)
    expect(bulk["command"] == f"phalanx undo app/ -revisions {revision}", bulk)
    expect(f"{bulk['time']}  6 keys deleted by 127.0.0.1\n  {bulk['command']}\n" in sh.ok("undo", "app/").decode())
    for reply in b"", b"n\n":
        status, out, err = sh(*words_of(bulk), stdin=reply)
        expect(status == ERROR and b"Restore 2 keys?" in err and b"restore\tapp/a\n" in out, status, out, err)
    expect(b"skip\tapp/newer\tthe key exists again" in sh.ok(*words_of(bulk), "-dry-run", "-yes"))
    expect(sh.json("scan") == before)

    expect(sh(*words_of(bulk), stdin=b"y\n")[0] == OK)
    expect(sh.keys() == {"app/a": "1", "app/newer": "new", "app/service": "10.0.0.1", "apple": "other"})
    again = sh.fails(PRECONDITION, *words_of(bulk), "-yes", "-o", "json", says=["nothing was restored"])
    expect({item["key"]: item["reason"] for item in json.loads(again)["skipped"]} == {
        "app/a": "present", "app/newer": "present", "app/service": "present", "app/twice": "deleted_again",
        "app/ended": "lease_ended", f"app/lock/{int(lease, 16):x}": "lock"})
    expect(b"looks like a lock" in sh.fails(PRECONDITION, *words_of(sh.deletes("/locks/")[0])))
    sh.ok("lease", "revoke", lease)
    expect("app/service" not in sh.keys())
    expect(list(sh.saved.iterdir()) == [])

    sh.fails(NOT_FOUND, "undo", "app/", "-revisions", "2", says=["deleted no such key"])
    sh.fails(NOT_FOUND, "undo", "app/", "-revisions", "2-999", says=["newest revision"])
    for flags in ["-yes"], ["-revisions", "5-4"], ["-revisions", "0"], ["-revisions", "4-"]:
        sh.fails(USAGE, "undo", "app/", *flags)
    for odd in b"it's a key", b"-dash", b"\xff\x00":
        sh.ok("put", "-hex", odd.hex(), "76")
        sh.ok("delete", "-hex", odd.hex())
        expect(sh.undo(sh.deletes(odd.hex(), "-hex")[0])["restored"] == 1, odd)


@test
def all_changes_reverts_only_keys_that_are_unchanged_since(story):
    sh = Operator(story, story.server().start())
    good = dict.fromkeys(["app/a", "app/b", "app/gone", "app/colleague"], "good")
    sh.fill(good)
    lease = sh.json("put", "app/service", "good", "-ttl", "1h")["lease"]
    sh.ok("put", "app/service", "bad")
    sh.ok("txn", "then", "put app/a bad", "put app/colleague bad", "put app/new bad", "delete app/gone")
    for value in "bad", "worse":
        sh.ok("put", "app/b", value)
    sh.ok("put", f"app/lock/{int(lease, 16):x}", "", "-lease", lease)
    sh.ok("put", "app/colleague", "later", "-lease", lease)
    listed = sh.deletes("app/", "-all-changes")
    expect([each["kind"] for each in listed] == ["overwritten", "created", "overwritten", "overwritten", "changed",
                                                 "overwritten", "created", "created"], listed)
    expect(len(sh.deletes("app/")) == 1 and b"drops the lease of 1 keys" in sh("export", "-rev", "3")[2])

    words, before = ("undo", "app/", "-all-changes", "-revisions", "4-8"), sh.json("scan")
    status, out, err = sh(*words)
    expect(status == ERROR and b"delete\tapp/new\n" in out and b"Restore 4 keys and delete 1?" in err, out, err)
    expect(sh.json("scan") == before)
    done = sh.json(*words, "-yes", "-limit", "1")
    expect((done["restored"], done["over_limit"], done["lock"], done["changed"]) == (1, 4, 1, 1), done)
    sh.ok(*words, "-yes")
    expect(sh.keys() == good | {"app/colleague": "later", "app/service": "good", f"app/lock/{int(lease, 16):x}": ""})
    expect({"key": "app/service"} in sh.json("lease", "show", lease)["keys"] and not list(sh.saved.iterdir()))


@test
def the_listed_commands_work_from_the_top_and_a_later_one_names_its_range(story):
    sh = Operator(story, story.server().start())
    for value in "good", "bad", "worse":
        sh.ok("put", "app/k", value)
    newest, older, _ = sh.deletes("app/", "-all-changes")
    for listed, value in (newest, "bad"), (older, "good"):
        expect(sh.undo(listed)["restored"] == 1 and sh.keys() == {"app/k": value})
    sh.fails(PRECONDITION, *words_of(older), "-yes", says=["nothing was restored: every key was skipped"])

    for value in "third", "fourth":
        sh.ok("put", "app/k", value)
    status, _, err = sh(*words_of(sh.deletes("app/", "-all-changes")[1]), "-yes")
    expect(status == PRECONDITION and sh.keys() == {"app/k": "fourth"} and not list(sh.saved.iterdir()), status, err)
    sh.ok(*shlex.split(err.decode().split("too: phalanx ")[1]), "-yes")
    expect(sh.keys() == {"app/k": "good"})


@test
def a_listing_names_the_keys_and_only_diff_shows_values(story):
    sh = Operator(story, story.server().start())
    sh.fill({f"app/{number}": "secret" for number in range(7)})
    sh.ok("put", "app/0", "wrong")
    sh.ok("put", "app/1", "wrong")
    listing = sh.ok("undo", "-prefix", "app/", "-all-changes").decode()
    expect("-all-changes\n    app/0\n    app/1\n2" in listing and "    app/4\n    and 2 more\n" in listing, listing)
    listed = sh.deletes("app/", "-all-changes")[0]
    expect(listed["keys"] == [{"key": "app/0"}, {"key": "app/1"}], listed)
    expect(b"secret" not in sh.ok(*words_of(listed), "-dry-run") + listing.encode())
    expect(sh.json(*words_of(listed), "-dry-run", "-diff")["changes"][0] ==
           {"key": "app/0", "old_value": "wrong", "value": "secret"})
    for flag in "-dry-run", "-yes":
        expect(sh.ok(*words_of(listed), flag, "-diff").count(b"@@\n-wrong\n+secret\n") == 2, flag)
    sh.fails(USAGE, "undo", "app/", "-diff", says=["-revisions"])


@test
def keys_with_their_own_leases_return_in_one_revision(story):
    sh = Operator(story, story.server().start())
    leases = [sh.json("put", f"app/{number:02}", "1", "-ttl", "1h")["lease"] for number in range(20)]
    revision = sh.json("delete", "-prefix", "app/")["revision"]
    sh.ok("lease", "revoke", leases[7])
    link = MeteredLink(sh.address, round_trip_ms=200)
    story.at_end(link.end)
    done = sh.json("undo", "app/", "-revisions", str(revision), "-yes", "-addr", link.address)
    expect(link.round_trips <= 8, link.round_trips)
    expect((done["restored"], done["skipped"]) == (19, [{"key": "app/07", "reason": "lease_ended"}]), done)
    expect(sh.json("get", "app/19")["mod_revision"] == revision + 1)
    expect(sh.json("lease", "show", leases[19])["keys"] == [{"key": "app/19"}])


@test
def registrations_and_timestamps_are_not_called_locks(story):
    sh = Operator(story, story.server().start())
    lease = int(sh.json("lease", "grant", "1h")["lease"], 16)
    keys = {"app/10.0.0.1:80": "", f"app/{lease}": "10.0.0.2", f"app/{lease:x}": "10.0.0.3"}
    for key, value in keys.items():
        sh.ok("put", key, value, "-lease", f"{lease:x}")
    expect([lock["guessed"] for lock in sh.json("locks")["locks"]] == [True, True])
    sh.ok("delete", "-prefix", "app/")
    words = words_of(sh.deletes("app/")[0])
    expect(b"add -include-locks" in sh.ok(*words, "-yes") and len(sh.keys()) == 2)
    sh.ok(*words, "-yes", "-include-locks")
    expect(sh.keys() == keys)
    sh.fill({"migrations/20260501120000": "done", "builds/4ae52c4e2e725332": "done"})
    expect(sh.json("locks", "migrations")["locks"] == [] and b"may be ordinary data" in sh.ok("locks", "builds"))


@test
def the_past_is_read_across_restores_and_says_how_far(story):
    archive = Archive(story, BACKUP_KEY=KEY)
    server = wait_until_stored(story.server(**archive.settings).start())
    for name in "first", "second":
        sh = Operator(story, server, BACKUP_KEY=KEY)
        sh.fill({"app/k": name, f"app/{name}": name})
        take_base(server)
        revision = sh.json("delete", f"app/{name}")["revision"]
        sh.ok("delete", "app/k")  # the restore discards this
        cluster_id = f"{server.client().current_status().cluster_id:016x}"
        wait_until_stored(server).kill()
        server = story.server(**archive.settings)
        archive.json("restore", "-data-dir", server.data_dir, "-revision", revision, "-cluster", cluster_id)
        wait_until_stored(server.start())
    sh, keyless = Operator(story, server, BACKUP_KEY=KEY), Operator(story, server)
    _, out, err = sh("history", "app/k")
    expect(out.split()[3::4] == [b"first", b"second"] and f"of cluster {cluster_id}".encode() in err, out, err)
    expect(sh("history", "app/first")[1] == b"2\tput\tapp/first\tfirst\n3\tdelete\tapp/first\n")
    sh.fails(NOT_FOUND, "history", "app/first", "-backup", "none", says=["is compacted", "no backup was read"])
    for command in "history", "undo":
        status, out, err = keyless(command, "app/first")
        expect(status == ERROR and b"BACKUP_KEY" in err and b"could not be read" in out + err, status, out, err)
    for listed in sh.deletes("app/"):
        sh.undo(listed)
    sh.undo(sh.deletes("app/k", "-all-changes")[0])
    expect(sh.keys() == {"app/k": "first", "app/first": "first", "app/second": "second"}, sh.keys())


@test
def a_listing_reads_no_more_of_a_large_backup_than_it_needs(story):
    server = wait_until_stored(story.server(**Archive(story).settings).start())
    sh = Operator(story, server)
    for value in "old", "new":
        sh.fill({f"bulk/{number}": story.random.randbytes(500_000).hex() for number in range(40 * (value == "old"))}
                | {"bulk/small": "", "app/k": value})
        sh.ok("delete", "-prefix", "bulk/")
        sh.ok("delete", "app/k")
        sh.compact()
        take_base(wait_until_stored(server))
    listing = json.loads(sh("undo", "app/", "-limit", "1", "-o", "json")[1])
    expect(len(listing["deletes"]) == 1 and listing["more"] and listing["searched"][0]["first_revision"] > 2, listing)
    _, out, err = sh("history", "app/k")
    expect(b"new" in out and b"old" not in out, out)
    expect(b"old" in sh("history", "app/k", *err.split()[-2:])[1], err)


@test
def a_user_undoes_what_that_user_may_read_and_write(story):
    server = story.server(BCRYPT_COST=4).start()
    sh = Operator(story, server)
    sh.fill({f"app/{number}": "v" for number in range(6)} | {"secret": "s"})
    grants = {"root": None, "ann": ("readwrite", "app/", "-prefix"), "bob": ("read", "app/", "-prefix"),
              "eve": ("readwrite", "app/1")}
    for name, grant in grants.items():
        sh.ok("user", "add", name, stdin=b"pw\n")
        sh.ok("role", "add", name)
        sh.ok("user", "grant", name, name)
        if grant:
            sh.ok("role", "grant", name, *grant)
    sh.ok("auth", "enable")
    root, ann, bob, eve = (Operator(story, server, PHALANX_USER=f"{name}:pw") for name in grants)
    for number in range(6):
        (root if number % 2 else ann).ok("delete", f"app/{number}")
    root.ok("delete", "secret")

    by_root, by_ann = bob.deletes("app/")
    expect([(each["client"], each["count"]) for each in (by_root, by_ann)] ==
           [("root@127.0.0.1", 3), ("ann@127.0.0.1", 3)], by_root, by_ann)
    expect([each["client"] for each in bob.deletes("app/", "-by", "ann")] == ["ann@127.0.0.1"])
    expect(bob.deletes("app/", "-by", "an") == [])
    both = f"2-{root.json('put', 'other', '1')['revision']}"
    root.ok("delete", "other")
    expect(ann.json("undo", "app/", "-revisions", both, "-by", "ann", "-dry-run")["restored"] == 3)
    expect("pw" not in sh.deletes("app/", "-user", "ann:pw")[0]["command"])
    ann.fails(ERROR, "undo", "", says=["permission denied"])
    ann.fails(ERROR, "undo", "secret", says=["permission denied"])
    status, _, err = bob(*words_of(by_ann), "-yes")
    expect(status == ERROR and b"permission denied" in err and root.keys() == {}, status, err)
    ann.undo(by_ann)
    eve.undo(eve.deletes("app/1")[0])
    expect(sorted(root.keys()) == ["app/0", "app/1", "app/2", "app/4"])


@test
def large_values_return_through_a_follower_after_a_failover(story):
    cluster = story.cluster(3).start()
    leader = cluster.leader()
    sh = Operator(story, cluster.others(leader)[0])
    keys = {f"app/{number}": str(number) * 1_500_000 for number in range(8)} | {"app/" + "k" * 2000: ""}
    sh.fill(keys)
    sh.ok("delete", "-prefix", "app/")
    leader.kill()
    sh.undo(sh.deletes("app/")[0])
    expect(sh.keys() == keys)


@test
def compacted_deletes_come_from_the_backup(story):
    archive = Archive(story, BACKUP_KEY=KEY)
    server = wait_until_stored(story.server(**archive.settings).start())
    sh, keyless = Operator(story, server, BACKUP_KEY=KEY), Operator(story, server)
    keys = {f"app/{folder}/{number}": f"{folder}{number}" for folder in "abc" for number in range(4)}
    sh.fill(keys)
    sh.ok("delete", "-prefix", "app/a/")
    sh.compact()
    take_base(server)
    sh.ok("delete", "-prefix", "app/b/")
    client = server.client()
    revisions = [client.delete(f"app/c/{number}").revision for number in range(4)]
    sh.ok("compact", str(revisions[1]))

    listed = sh.deletes("app/")
    expect([each["count"] for each in listed] == [4, 4, 4], listed)
    expect([each["count"] for each in keyless.deletes("app/")] == [2])
    for operator, flags, says in (keyless, (), "BACKUP_KEY"), (sh, ("-backup", "none"), "there is no backup"):
        status, _, err = operator(*words_of(listed[0]), "-yes", *flags)
        expect(status == ERROR and says.encode() in err and sh.keys() == {}, status, err)
    for each in listed:
        sh.undo(each)
    expect(sh.keys() == keys)

    sh.ok("delete", "-prefix", "app/")
    cluster_id = f"{client.current_status().cluster_id:016x}"
    wait_until_stored(server).kill()
    restored = story.server(**archive.settings)
    archive.json("restore", "-data-dir", restored.data_dir)
    sh = Operator(story, wait_until_stored(restored.start()), BACKUP_KEY=KEY)
    expect(b"-cluster" in sh.ok("undo", "app/"))
    sh.ok("put", "app/a/0", "newer")
    sh.ok("delete", "app/a/0")
    sh.compact()
    sh.undo(sh.deletes("app/", "-cluster", cluster_id)[0])
    expect(sh.keys() == {key: value for key, value in keys.items() if key != "app/a/0"})


@test
def the_recipe_returns_everything_although_the_history_gives_way(story):
    server = story.server(STATE_MAX_MB=64).start()
    sh, keys = Operator(story, server), large_keys(4000)
    sh.fill(keys)
    now()
    sh.ok("delete", "-prefix", "app/")
    status, err = sh.recipe(sh.deleted_at("app/0000"), "-timeout 60s")
    expect(status == OK and sh.keys() == keys, status, err)
    expect(list(sh.saved.iterdir()) == [])
    server.wait_for_log("oldest history is compacted")
    wait_until(lambda: b"compacted history early" in sh("status", "-all")[1], 60, "the finding")


@test
def on_a_full_volume_the_backup_has_what_the_history_gives_up(story):
    disk = story.disk(64)
    server = story.server(disk.path / "data", STATE_RESERVE_MB=8, LOG_RESERVE_MB=2, STATE_OVERLAY_MB=1,
                          LOG_KEEP_ENTRIES=0, **Archive(story).settings).start()
    sh, keys = Operator(story, wait_until_stored(server)), large_keys(1000)
    sh.fill(keys)
    disk.fill()
    sh.ok("delete", "-prefix", "app/")
    wait_until(lambda: disk.fill() and "oldest history is compacted" in server.log(), 60, "an early compaction")
    (disk.path / "foreign").unlink()
    sh.undo(sh.deletes("app/")[0])
    expect(sh.keys() == keys)


@test
def what_does_not_fit_stays_saved(story):
    server = story.server(STATE_MAX_MB=16, STATE_OVERLAY_MB=1, HISTORY_MINUTES=60).start()
    sh, keys = Operator(story, server), large_keys(1000)
    sh.fill(keys)
    now()
    sh.ok("delete", "-prefix", "app/")
    time, (listed,) = sh.deleted_at("app/0000"), sh.deletes("app/")
    dump = sh.ok("export", "-before", time)
    sh.fails(ERROR, "import", stdin=dump[:dump.index(b"app/0500")], says=["truncated"])
    status, err = sh.recipe(time, "-timeout 3s")
    (saved,) = sh.saved.iterdir()
    expect(status != OK and str(saved) in err and saved.read_bytes() == dump, status, err)
    status, _, err = sh(*words_of(listed), "-yes", "-timeout", "3s")
    expect(status != OK and b"repeat the command" in err, status, err)

    sh.ok("delete", "app/0000")
    sh.ok("compact", str(server.client().current_status().revision))
    status, err = sh.recipe(time)
    expect(status != OK and "the export has failed" in err, status, err)
    status, _, err = sh(*words_of(listed), "-yes")
    expect(status == OK and b"even if they deleted it again" in err, status, err)
    expect(sh.keys() == keys and list(sh.saved.iterdir()) == [saved])


@test
def the_recipe_spares_locks_leases_and_newer_values(story):
    sh = Operator(story, story.server(STATE_MAX_MB=4).start())
    sh.fill({"app/a": "old", "app/b": "old", "app/earlier": "old"})
    lease = hold_lock_and_register(sh)
    sh.ok("delete", "app/earlier")
    now()
    revision = sh.json("delete", "-prefix", "app/")["revision"]
    sh.ok("put", "app/b", "new")
    status, err = sh.recipe(sh.deleted_at("app/a"), "-timeout 60s")
    expect(status == OK and sh.keys() == {"app/a": "old", "app/b": "new"}, status, err)
    for warning in "2 locks or keys with a lease", "1 keys were written after", "more keys were deleted":
        expect(warning in err, err)
    status, out, err = sh("export", "-rev", str(revision - 1))
    expect(out.startswith(b"app/a\told\napp/b\told\napp/service\t10.0.0.1\tlease=") and out.count(b"\n") == 3, out)
    expect(b"1 locks" in err, err)
    sh.ok("put", "app/a", "old", "-lease", lease)
    expect(sh("export", "-before", sh.deleted_at("app/service"))[1] == b"")

    sh.ok("put", "app/large", "-", stdin=bytes(1_000_000))
    sh.ok("put", "filler", "-", stdin=bytes(1_000_000))
    sh.ok("put", "filler-2", "-", stdin=bytes(500_000))
    now()
    sh.ok("delete", "-prefix", "app/")
    status, err = sh.recipe(sh.deleted_at("app/a"), "-timeout 60s")
    expect(status != OK and "nearly full store" in err and "app/large" not in sh.keys(), status, err)


if __name__ == "__main__":
    main()

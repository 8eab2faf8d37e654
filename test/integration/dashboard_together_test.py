#!/usr/bin/env python3
"""The Data tab saves all drafts in one revision or none of them, and one Undo reverts them."""

import os

from support import expect, main, test
from support.browser import find_browser
from support.data_tab import DataTab, start_dashboard, visible
from support.editing import COLLEAGUE, LOSE_A_RESPONSE, SecureCluster, open_alone
from support.hosts import Hosts
from support.shell import Shell
from support.story import wait_until


def type_draft(tab, key, text):
    tab.select(key)
    tab.click("Edit")
    tab.fill("#editor-text", text)


def values(client, *keys):
    return [got.value.decode() if got.found else None for got in map(client.get, keys)]


def reviewed_keys(tab):
    return tab.evaluate(f"{visible('#review-changes a')}.map((link) => link.textContent)")


@test
def new_changed_and_deleted_keys_are_saved_and_undone_together_on_the_secure_cluster(story):
    cluster = SecureCluster(story)
    for key in "host", "port", "old":
        cluster.ok("put", f"shop/db/{key}", f"first {key}")
    before = cluster.ok("export", "shop/")
    tab = cluster.open_tab(shows_values=False)
    type_draft(tab, "shop/db/host", "db9")
    tab.select("shop/db/old")
    tab.click("Delete…")
    tab.select_folder("shop/db/")
    for key in "user", "pool":
        tab.add(f"shop/db/{key}", f"new {key}")
    type_draft(tab, "shop/db/port", "5433")
    tab.see("#drafts", "5 unsaved drafts")
    tab.click("Review changes")
    tab.see("#review-summary", "5 keys in one revision: 2 to update, 2 to create, 1 to delete.")
    tab.expect_to_fit()

    story.say("a conflict in a draft that is out of sight saves none, and keeps all")
    cluster.as_colleague("put", "shop/db/host", "db4")
    theirs = cluster.ok("export", "shop/")
    tab.fill("#review-message", "move the database")
    tab.click("Save 4 keys and delete 1")
    tab.see("#review-changes", f"This key has changed. It was written by {COLLEAGUE}")
    expect(cluster.ok("export", "shop/") == theirs and len(reviewed_keys(tab)) == 5, reviewed_keys(tab))
    tab.click("Show the conflict")
    tab.see("#conflict ins", "db4")
    tab.click("Overwrite it with my draft…")
    tab.click("Save 4 keys and delete 1")
    revision = tab.saved_revision()
    logged = [line.split("\t") for line in cluster.ok("log", "shop/").splitlines()]
    saved = [line for line in logged if line[0] == str(revision)]
    expect(len(saved) == 5 and all("move the database" in line for line in saved), logged)
    expect([cluster.ok("get", f"shop/db/{key}") for key in ("host", "port", "user", "pool")] ==
           ["db9", "5433", "new user", "new pool"] and not tab.is_shown("#drafts, #editor"))

    tab.click("Undo")
    expect(tab.saved_revision("Undid") == revision + 1 and cluster.ok("export", "shop/") == theirs != before)
    tab.expect_quiet(409)


@test
def an_undo_reverts_all_keys_or_none_and_outlasts_a_discarded_draft(story):
    server, tab = open_alone(story)
    client = server.client()
    for key in "a/x", "b/y", "z":
        client.put(key, "old")
        type_draft(tab, key, "new")
    tab.click("Review changes")
    tab.click("Discard", "#review .change:last-child button")
    expect(reviewed_keys(tab) == ["a/x", "b/y"], reviewed_keys(tab))
    tab.click("Save 2 keys")
    tab.see("#outcome", "Saved a/x, b/y in revision")
    type_draft(tab, "z", "another")
    tab.click("Discard draft")
    tab.see("#discarded", "Discarded the draft of z.")
    client.put("b/y", "theirs")
    tab.click("Undo")
    tab.see("#outcome", "Not undone: b/y has changed again.")
    expect(values(client, "a/x", "b/y", "z") == ["new", "theirs", "old"])

    story.say("two drafts of one key, and a draft with a mistake, are not saved")
    type_draft(tab, "z", "edited")
    tab.select_folder("")
    tab.add("z", "twin")
    tab.click("Review changes")
    tab.see("#editor-problem", "Another draft changes the key of this name.")
    tab.fill("#editor-name", "")
    tab.select("z")
    tab.click("Review changes")
    tab.see("#editor-problem", "Enter a name")
    tab.expect_quiet(409)


@test
def a_forgotten_delete_is_named_as_one(story):
    server, tab = open_alone(story)
    for key in "a/x", "a/y":
        server.client().put(key, "old")
    tab.select("a/x")
    tab.click("Delete…")
    type_draft(tab, "a/y", "new")
    tab.see("#drafts", "a/x (to delete)")
    expect("a/y (" not in tab.text("#drafts"))
    tab.click("Review changes")
    tab.click("Save 1 key and delete 1")
    tab.see("#outcome", "Saved a/y and deleted a/x in revision")


@test
def an_untouched_form_does_not_hide_the_result(story):
    server, tab = open_alone(story)
    for key in "x", "y":
        server.client().put(key, "old")
    type_draft(tab, "x", "new")
    tab.select("y")
    tab.click("Edit")
    tab.click("Review changes")
    tab.click("Save")
    tab.see("#outcome", "Saved x in revision")
    expect(tab.is_shown("#outcome-undo") and not tab.is_shown("#editor"))


@test
def each_host_restarts_once_with_the_whole_change(story):
    find_browser()
    hosts = Hosts(story)
    hosts.sh.ok("put", "shop/prod/SECRET", "old")
    hosts.sh.ok("put", "other/KEY", "old")
    for name in "web-1", "web-2":
        hosts.run(name, soak=("-soak", "1s"))
    tab = DataTab(story, start_dashboard(story, hosts.server.address, "-edit").url, shows_values=False)
    hosts.wait_for("loaded")
    for key, text in ("other/KEY", "new"), ("shop/prod/COLOR", "green"), ("shop/prod/SECRET", "new"):
        type_draft(tab, key, text)
    tab.click("Review changes")
    tab.click("Save 3 keys")
    tab.see("#outcome[data-hosts=loaded]", "2 of 2 hosts loaded the change.")
    starts = [words[2:] for words in hosts.journal() if words[0] == "start"]
    expect(starts == [["blue", "old"]] * 2 + [["green", "new"]] * 2, starts)


@test
def a_lost_response_is_settled_for_all_keys(story):
    server, tab = open_alone(story, shows_values=False)
    client = server.client()
    for key in "a", "b":
        client.put(key, "old")
        type_draft(tab, key, "new")
    tab.select_folder("")
    tab.click("Review drafts")
    tab.evaluate(LOSE_A_RESPONSE)
    tab.click("Save 2 keys")
    tab.see("#review-problem", "may or may not have been applied")
    tab.click("Save 2 keys")
    tab.see("#outcome", "The change is applied to a, b.")
    tab.click("Undo")
    tab.see("#outcome", "Undid")
    expect(values(client, "a", "b") == ["old", "old"])


@test
def a_lost_response_is_settled_for_a_value_that_is_not_shown(story):
    server, tab = open_alone(story, shows_values=False)
    client = server.client()
    for value in "tulip_1", "tulip_2":
        client.put("pw", value)
    tab.select("pw")
    tab.click("Restore…")
    tab.evaluate(LOSE_A_RESPONSE)
    tab.click("Restore")
    tab.see("#outcome", "The change is applied to pw.")

    def lose_the_undo_of_a_delete():
        tab.see("#value-facts", f"revision {client.put('pw', 'tulip_3').revision}")
        tab.click("Delete…")
        tab.click("Delete")
        tab.see("#outcome", "Deleted pw")
        tab.evaluate(LOSE_A_RESPONSE)
        tab.click("Undo")
        tab.see("#outcome", "may or may not")
    lose_the_undo_of_a_delete()
    tab.click("Undo")
    tab.see("#outcome", "The change of pw is undone.")
    expect(values(client, "pw") == ["tulip_3"] and "tulip" not in tab.text("body"))

    story.say("another value of the same size is not taken for it")
    lose_the_undo_of_a_delete()
    client.put("pw", "tulip_4")
    tab.click("Undo")
    tab.see("#outcome", "pw has changed again")
    expect("tulip" not in tab.text("body"))


@test
def a_save_through_a_follower_outlasts_a_failover_and_an_outage(story):
    find_browser()
    cluster = story.cluster(3, TICK_MS=100, ELECTION=20).start()
    leader = cluster.wait_until_all_follow()
    follower, other = cluster.others(leader)
    keys = ("db/host", "db/port", "db/user")
    for key in keys:
        leader.put(key, "old")
    tab = DataTab(story, start_dashboard(story, follower.address, "-edit", "-timeout", "8s").url, shows_values=False)

    def review(text):
        for key in keys:
            type_draft(tab, key, text)
        tab.click("Review changes")

    def expect_one_revision(text):
        def is_saved():
            tab.evaluate("document.querySelector('#review:not([hidden]) #review-next')?.click()")
            return tab.is_shown("#outcome")
        wait_until(is_saved, 90, "the save")
        logged = Shell(follower.address).ok("log", "db/", "-timeout", "60s").decode().splitlines()
        revisions = [line.split("\t")[0] for line in logged]
        expect(revisions.count(revisions[0]) == 3 and values(follower.client(), *keys) == [text] * 3, logged)
        return len(logged)
    review("new")
    leader.pause()  # so that the follower still forwards to it
    tab.click("Save 3 keys")
    expect(expect_one_revision("new") == 6)

    story.say("an outage is told in plain words")
    review("newer")
    leader.kill()
    other.kill()
    tab.click("Save 3 keys")
    tab.see("#review-problem", "the cluster is unreachable or has no leader")
    expect("127.0.0.1" not in tab.text("#review-problem"), tab.text("#review-problem"))
    other.launch()
    expect(expect_one_revision("newer") == 9)


@test
def typing_never_becomes_a_shortcut(story):
    server, tab = open_alone(story)
    client = server.client()
    client.put("app/key", "old")
    tab.edit("app/key", "old", "mine")
    tab.fill("#review-message", "a n")
    client.put("app/key", "theirs")
    tab.see("#conflict", "theirs")
    tab.type("ew")
    tab.key("n", "e", "/")
    expect(tab.focused() == "review-message" and tab.evaluate("location.hash") == "#data?key=app/key", tab.focused())
    tab.click("Overwrite it with my draft…")
    tab.click("Save")
    tab.see("#value-facts q", "a new")

    story.say("a field that has gone still takes the letters")
    tab.edit("app/key", "mine", "second")
    tab.block("*/debug/events")
    tab.see("body.is-stale")
    tab.evaluate(LOSE_A_RESPONSE)
    tab.click("Save")
    tab.see("#review-problem", "may or may not")
    tab.fill("#review-message", "typing")
    tab.block()
    tab.see("#outcome", "The change is applied")
    tab.key("n", "e", "/")
    expect(not tab.is_shown("#editor") and tab.focused() != "search-text", tab.focused())
    tab.key("Escape", "e")
    tab.see("#editor-text")


@test
def letters_are_no_shortcuts_while_the_value_to_edit_loads(story):
    server, tab = open_alone(story, shows_values=False)
    server.client().put("app/key", "old")
    tab.select("app/key")
    tab.evaluate("""((real) => {
        const { promise, resolve } = Promise.withResolvers();
        window.respond = resolve;
        window.fetch = (url, options) => promise.then(() => real(url, options));
    })(fetch)""")
    tab.key("e", "n", "/", "Enter")
    expect(not tab.is_shown("#editor") and tab.focused() != "search-text", tab.focused())
    tab.evaluate("respond()")
    tab.see("#editor-title", "Edit")
    expect(tab.draft() == "old" and tab.focused() == "editor-text", tab.focused())


@test
def the_review_shows_a_final_newline(story):
    server, tab = open_alone(story)
    for old, new, changes, note in (("db3", "db9\n", ["-db3", "+db9↵"], "↵ The new value ends with a newline."),
                                    ("db3\n", "db9", ["-db3↵", "+db9"], "no longer ends with a newline"),
                                    ("", "db9\n", ["+db9"], "↵ The new value ends with a newline."),
                                    ("db3\n", "db9\n", ["-db3", "+db9"], None)):
        revision = server.client().put("host", old).revision
        tab.select("host")
        tab.see("#value-facts", f"revision {revision}")
        type_draft(tab, "host", new)
        tab.click("Review changes")
        text = tab.text("#review-changes")
        expect(tab.changes("#review") == changes and (note in text if note else "newline" not in text), old, new, text)
        tab.click("Discard draft")


@test
def a_page_and_a_cli_of_different_releases_write_nothing(story):
    """Without PHALANX_PREVIOUS, the page only gets the headers of the previous release's CLI."""
    server, tab = open_alone(story)
    server.client().put("key", "old")
    if previous := os.environ.get("PHALANX_PREVIOUS"):
        cli = os.path.join(os.path.dirname(previous), "phalanx")
        tab.open(start_dashboard(story, server.address, "-edit", program=cli).url + "#data")
    else:
        tab.evaluate("""((real) => { window.fetch = async (url, options) => {
            const response = await real(url, options);
            const headers = new Headers(response.headers);
            headers.delete('Phalanx-Edit-Protocol');
            return new Response(response.body, { status: response.status, headers });
        }; })(fetch)""")
    tab.select("key")
    tab.see("#edit-other-release", "different releases")
    tab.see("#value-text", "old")
    expect(not tab.is_shown(".for-editing, #edit-off"))
    if not previous:
        return
    old = story.server()
    old.program = previous
    old.start().client().put("key", "old")
    tab.open(start_dashboard(story, old.address, "-edit").url + "#data")
    tab.edit("key", "old", "new")
    tab.click("Save")
    tab.see("#editor-problem", "Nothing was written: the node that served this page runs another release")
    expect(values(old.client(), "key") == ["old"])


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The Data tab rolls any change back, spares the work of colleagues, and says what it has really done."""

from support import expect, main, test
from support.data_tab import visible
from support.editing import COLLEAGUE, LOSE_A_RESPONSE, SecureCluster, open_alone
from support.queue import grant
from support.scene import ask
from support.shell import Shell


def values(client, *names):
    return [(got.value.decode() if got.found else None) for got in (client.get(f"app/{name}") for name in names)]


def roll_back(tab, revision):
    tab.select_folder("app/")
    tab.review_rollback(revision)
    tab.click("Roll back")
    tab.see("#outcome", f"back to revision {revision - 1}")


def review_undo(tab, summary):
    tab.click("Undo")
    tab.see("#review-summary", summary)


@test
def the_first_change_after_a_compaction_is_rolled_back(story):
    server, tab = open_alone(story)
    client = server.client()
    client.put("app/key", "good")
    Shell(server.address).ok("compact", "now")
    bad = client.put("app/key", "bad").revision
    client.put("app/later", "1")
    roll_back(tab, bad)
    expect(values(client, "key", "later") == ["good", None])
    tab.expect_quiet()


@test
def the_review_names_all_keys_that_stay_different_and_the_outcome_a_few(story):
    server, tab = open_alone(story)
    client = server.client()
    client.put("app/key", "good")
    bad, lease = client.put("app/key", "bad").revision, grant(client)
    for number in range(8):
        ask(client, f'KV/Put key:"app/web-{number}" lease:{lease}')
    tab.select_folder("app/")
    tab.review_rollback(bad)
    tab.see("#review-summary", "app/web-6, app/web-7.")
    tab.click("Roll back")
    tab.see("#outcome", "app/web-4, and 3 more.")


@test
def a_refused_rollback_begins_with_the_change_of_the_colleague(story):
    cluster, folder = SecureCluster(story), story.directory / "files"
    folder.mkdir()
    for text in ("good", "bad"):
        for number in range(25):
            (folder / f"{number:02}.conf").write_text(text)
        cluster.ok("push", str(folder), "shop/app/")
    tab = cluster.open_tab()
    tab.select_folder("shop/app/")
    tab.click("Roll back to before this…")
    tab.see("#review-summary", "25 keys")
    expect(not tab.is_shown("#review-since"))
    cluster.as_colleague("put", "shop/app/24.conf", "urgent")
    tab.click("Roll back")
    tab.see("#review-since", f"written by {COLLEAGUE}")
    expect(tab.changes("#review-since") == ["-bad", "+urgent"], tab.changes("#review-since"))
    expect("shop/app/24.conf" in tab.text("#review-since") and not tab.is_shown(".evil"))
    expect(tab.evaluate("document.getElementById('review-since').getBoundingClientRect().bottom < innerHeight"))
    tab.expect_to_fit()
    expect(cluster.ok("get", "shop/app/24.conf") == "urgent")

    tab.click("Cancel", "#review button")
    for words in ("role add sub", "role grant sub read shop/ -prefix", "role grant sub readwrite shop/app/ -prefix",
                  "user grant deploy sub", "user revoke deploy shop"):
        cluster.ok(*words.split())
    tab.open(cluster.start_dashboard().url + "#data")
    for prefix, is_offered in ("shop/app/", True), ("shop/", False):
        tab.select_folder(prefix)
        tab.see("#revisions li", "24.conf")
        expect(tab.is_shown("#revisions li > p button") == is_offered, prefix)


@test
def undo_reverts_only_the_rollback(story):
    server, tab = open_alone(story)
    client = server.client()
    for name in ("a", "b", "gone"):
        client.put(f"app/{name}", "good")
    bad = client.put("app/a", "bad").revision
    client.put("app/b", "bad")
    client.put("app/new", "bad")
    client.delete("app/gone")
    roll_back(tab, bad)
    client.put("app/added", "theirs")
    client.put("app/b", "theirs")
    review_undo(tab, "keep their newer values: app/b.")
    names = tab.evaluate(f"{visible('#review-changes .change a')}.map((link) => link.textContent)")
    expect(names == ["app/a", "app/gone", "app/new"], names)
    client.put("app/added", "during the review")
    tab.click("Roll back")
    tab.see("#outcome", "Partly undid")
    expect(values(client, "a", "b", "gone", "new", "added") == ["bad", "theirs", None, "bad", "during the review"])
    tab.expect_quiet()


@test
def each_key_that_a_lease_keeps_different_is_named(story):
    server, tab = open_alone(story)
    client = server.client()
    lease = grant(client)

    def put_leased(name, value):
        ask(client, f'KV/Put key:"app/{name}" value:"{value}" lease:{lease}')
    for name in ("had", "has", "same"):
        put_leased(name, "good")
    client.put("app/plain", "good")
    bad = client.put("app/had", "bad").revision
    put_leased("has", "bad")
    put_leased("new", "bad")
    tab.select_folder("app/")
    tab.review_rollback(bad)
    named = "still differ: app/had, app/has, app/new."
    expect(named in tab.text("#review-summary") and "already" not in tab.text("#review-summary"))
    tab.key("Escape")
    client.put("app/plain", "bad")
    roll_back(tab, bad)
    expect(named in tab.text("#outcome") and "Partly rolled" in tab.text("#outcome"), tab.text("#outcome"))
    expect(values(client, "plain", "had") == ["good", "bad"])


@test
def a_mistaken_ttl_is_rolled_back(story):
    server, tab = open_alone(story)
    sh = Shell(server.address)
    sh.ok("put", "app/port", "80")
    mistake = sh.json("put", "app/port", "80", "-ttl", "1h")
    roll_back(tab, mistake["revision"])
    sh.ok("lease", "revoke", mistake["lease"])
    expect(values(server.client(), "port") == ["80"])
    tab.expect_quiet()


@test
def a_deleted_folder_comes_back_and_undo_deletes_it_again(story):
    server, tab = open_alone(story)
    client = server.client()
    Shell(server.address).ok("import", "-timeout", "60s", stdin=b"".join(b"app/%d\t1\n" % n for n in range(2498)))
    client.put("app/a", "1")
    last = client.put("app/b", "2").revision
    ask(client, 'KV/DeleteRange key:"app/" range_end:"app0"')
    tab.select_folder("app/")
    tab.review_rollback(last + 1)
    for width, rest in (360, "2,400"), (1440, "2,300"):
        tab.resize(width)
        expect(all(map(tab.is_in_sight, ("#review-message", "#review-next", "#review-cancel"))), width)
        tab.click(f"Show 100 of {rest} more", "#review button")
    expect(tab.evaluate("document.querySelectorAll('#review .change').length") == 300)
    tab.click("Roll back")
    tab.see("#outcome", f"back to revision {last}")
    expect(values(client, "a", "b") == ["1", "2"])
    review_undo(tab, "2,500 to delete")
    expect(not tab.is_shown("#review-command"), "cp would refuse it")
    tab.click("Roll back")
    tab.see("#outcome", "Undid revision")
    expect(values(client, "a", "b") == [None, None])
    tab.expect_quiet()


@test
def a_second_press_after_a_lost_response_tells_the_truth(story):
    server, tab = open_alone(story)
    client = server.client()
    client.put("app/key", "good")
    bad = client.put("app/key", "bad").revision

    def press_twice(button, place, meanwhile=lambda: None):
        tab.evaluate(LOSE_A_RESPONSE)
        tab.click(button)
        tab.see(place, "may or may not have been applied")
        meanwhile()
        tab.click(button)
    tab.select_folder("app/")
    tab.review_rollback(bad)
    press_twice("Roll back", "#review-problem", lambda: client.put("app/other", "theirs"))
    tab.see("#outcome", f"Rolled app/ back to revision {bad - 1}. It was written")
    expect(values(client, "key", "other") == ["good", "theirs"])

    roll_back(tab, bad + 1)
    review_undo(tab, "2 keys")
    press_twice("Roll back", "#review-problem")
    tab.see("#outcome", "Undid revision")
    expect(values(client, "key", "other") == ["good", "theirs"])

    for meanwhile, text in ((lambda: None, "The change of app/key is undone"),
                            (lambda: client.put("app/key", "theirs"), "The earlier attempt may have been applied")):
        tab.select("app/key")
        tab.see("#value-text", "good")
        tab.edit("app/key", "good", "edited")
        tab.click("Save")
        tab.see("#outcome", "Saved")
        press_twice("Undo", "#outcome", meanwhile)
        tab.see("#outcome", text)
    tab.expect_quiet(409)


@test
def a_refusal_after_a_lost_response_does_not_deny_the_write(story):
    server, tab = open_alone(story)
    client = server.client()
    client.put("app/key", "old")
    tab.edit("app/key", "old", "new")
    tab.block("*/debug/*")
    tab.see("body.is-stale")
    tab.evaluate(LOSE_A_RESPONSE)
    tab.click("Save")
    tab.see("#review-problem", "may or may not have been applied")
    expect(values(client, "key") == ["new"])
    tab.fill("#review-message", "long" * 60)
    tab.click("Save")
    tab.see("#review-problem", "may or may not have been applied: a message has at most 200 bytes")
    tab.fill("#review-message", "short")
    tab.click("Save")
    tab.see("#review-problem", "The earlier attempt may have been applied, but the key has changed")
    client.put("app/key", "theirs")
    tab.block()
    tab.see("#conflict-text", "Your earlier attempt may have been applied")

    story.say("the doubt ends with the conflict")
    tab.click("Overwrite it with my draft…")
    tab.fill("#review-message", "long" * 60)
    tab.click("Save")
    tab.see("#review-problem", "Nothing was written: a message")


@test
def a_rollback_stops_at_hidden_values_and_works_after_them(story):
    cluster = SecureCluster(story)
    for words in "put shop/password leaked", "put shop/password new", "put shop/color red", "hide shop/password":
        cluster.ok(*words.split())
    color, password, _ = (int(line.split("\t")[0]) for line in cluster.ok("log", "shop/").splitlines())
    tab = cluster.open_tab()
    tab.select_folder("shop/")
    tab.review_rollback(password)
    expect('"shop/password", which is hidden from this user; root' in tab.text("#review-problem"))
    expect("leaked" not in tab.text("body") and not tab.is_shown("#review-command"))
    tab.key("Escape")
    tab.review_rollback(color)
    tab.fill("#review-message", "too red")
    expect(tab.is_shown("#review-command"))
    tab.key("Enter")
    tab.see("#outcome", "Rolled")
    for words in "put shop/other 1", "hide shop/password":
        cluster.ok(*words.split())
    review_undo(tab, "1 to create")
    tab.click("Roll back")
    tab.see("#outcome", "Undid revision")
    messages = [line.split("\t")[5:] for line in cluster.ok("log", "shop/color").splitlines()]
    expect(messages == [[], ["too red"], []] and cluster.ok("get", "shop/color") == "red", messages)

    story.say("Refresh finds a hiding, also on the older pages and in a review")

    def expect_refresh_to_hide():
        expect("tulip" in tab.evaluate("document.body.textContent"))
        cluster.ok("hide", "shop/token")
        tab.click("Refresh")
        tab.wait("!document.getElementById('data').innerText.includes('tulip')", "that the values are hidden")

    def leak(count=1):
        for value in [f"tulip{number}" for number in range(count)] + ["safe"]:
            cluster.ok("put", "shop/token", value)
    leak(20)
    tab.select("shop/token")
    tab.click("Older versions")
    tab.see("#versions li:nth-child(21)", "tulip0")
    tab.click("Restore…", "#versions li:nth-child(21) button")
    tab.see("#review-changes", "tulip0")
    expect_refresh_to_hide()
    tab.see("#versions li:nth-child(21)", "hidden from this user")
    expect(not tab.is_shown("#editor, #review, #versions li button"))
    leak(10)
    tab.select_folder("shop/")
    tab.click("Older changes")
    tab.see("#revisions li:nth-child(11)", "tulip0")
    expect_refresh_to_hide()
    tab.see("#revisions li:nth-child(11)", "hidden from this user")
    leak()
    tab.review_rollback(cluster.ok("log", "shop/token").split("\t")[0])
    tab.see("#review-changes", "tulip0")
    expect_refresh_to_hide()
    tab.see("#review-problem", "hidden from this user")
    tab.expect_quiet(422)


if __name__ == "__main__":
    main()

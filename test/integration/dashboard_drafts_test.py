#!/usr/bin/env python3
"""The dashboard's editor loses no work, and says what a change does."""

import json

from support import expect, main, test
from support.editing import SecureCluster, open_alone
from support.queue import grant, start_lock
from support.scene import ask


def box(tab, selector):
    return tab.evaluate(f"document.querySelector('{selector}').getBoundingClientRect().toJSON()")


def compact(client):
    ask(client, f"KV/Compact revision:{client.put('other', '1').revision}")


@test
def a_conflict_comes_into_view_and_a_discarded_draft_comes_back(story):
    server, tab = open_alone(story)
    client = server.client()
    lines = "".join(f"{n}=0\n" for n in range(200))
    for width in 1440, 390:
        client.put(f"key{width}", lines)
        tab.resize(width, 500)
        tab.select(f"key{width}")
        tab.click("Edit")
        tab.fill("#editor-text", "199=mine", "199=0")
        tab.evaluate("document.getElementById('editor-next').scrollIntoView()")
        before = [box(tab, button)["left"] for button in ("#editor-next", "#editor-cancel")]
        client.put(f"key{width}", "theirs\n" + lines)
        tab.see("#conflict")
        expect(40 <= box(tab, "#conflict-text")["top"] < 400, box(tab, "#conflict-text"))
        expect([box(tab, button)["left"] for button in ("#editor-next", "#editor-cancel")] == before, "a button moved")
        expect(tab.focused() == "editor-text", tab.focused())

        tab.click("Discard draft")
        tab.see("#value-text", "theirs")
        tab.select_folder("")
        tab.click("Bring it back")
        tab.see("#conflict")
        expect(tab.draft() == lines.replace("199=0", "199=mine"))
        tab.click("Merge both changes…")
        tab.click("Save")
        tab.see("#outcome", "Saved")
        expect(client.get(f"key{width}").value.decode() == "theirs\n" + lines.replace("199=0", "199=mine"))
    tab.expect_quiet()


@test
def long_values_are_compared_whole_or_not_at_all(story):
    server, tab = open_alone(story)
    client = server.client()
    lines = "".join(f"line {n:04} = value\n" for n in range(1500))
    early = lines.replace("0007 = value", "0007 = a longer value")
    for value in lines, early, early.replace("1499 = value", "1499 = other"):
        client.put("app/long", value)
    changes = ["-line 1499 = value", "+line 1499 = other", "-line 0007 = value", "+line 0007 = a longer value"]
    tab.select("app/long")
    tab.see("#versions li:nth-child(2) .diff")
    expect(tab.changes("#versions") == changes, tab.changes("#versions"))
    tab.click("Value", "#versions li:last-child summary")
    tab.see("#versions li:last-child pre", "line 1499")
    tab.select_folder("app/")
    tab.see("#revisions li:nth-child(3) .diff", "line 1499")
    expect(tab.changes("#revisions li:not(:last-child)") == changes)

    for value in lines * 11, "first\n" + lines * 11:
        client.put("huge", value)
    tab.select("huge")
    tab.see("#versions", "does not compare values over 256 KiB")
    expect(tab.changes("#versions") == [])
    printed = story.cli(*tab.text("#versions code").split()[1:], "-addr", server.address)
    expect(printed.status == 0 and "+first" in str(printed), printed.status)
    tab.expect_quiet()


@test
def a_merge_is_offered_only_if_it_keeps_both_changes_apart(story):
    server, tab = open_alone(story)
    client = server.client()
    base = '{"a":1,"b":{"c":2,"d":3},"e":4,"f":5}'
    cases = (
        (base, '"a": 1,', '"timeout": 1, "a": 1,', base.replace('"f"', '"timeout":2,"f"'), 'the name "timeout"'),
        (base, '"a": 1,', '"timeout": 1, "a": 1,', base.replace('"f"', r'"\u0074imeout":2,"f"'), 'the name "timeout"'),
        (base, '"a": 1,', '"timeout": 1 "a": 1,', base.replace('"f"', '"timeout":2,"f"'), 'the name "timeout"'),
        (base, '"a": 1,', '"timeout": 1, "a": 1,', base.replace('"d"', '"timeout":2,"d"'), None),
        ('{"a":1,"a":2,"b":3,"c":4}', '"a": 1', '"a": 0', '{"a":1,"a":2,"b":3,"c":5}', None),
        ("a\nb\n", "a\n", "a\nmine\n", "a\ntheirs\nb\n", "the same lines"),
        ("a\nb\nc\n", "a\n", "a\nmine\n", "a\nb\ntheirs\nc\n", None),
    )
    for number, (value, old, new, theirs, obstacle) in enumerate(cases):
        key = f"key{number}"
        client.put(key, value)
        tab.select(key)
        tab.click("Edit")
        tab.fill("#editor-text", new, old)
        client.put(key, theirs)
        tab.see("#conflict")
        expect(tab.is_shown("#conflict-merge") == (obstacle is None), number)
        if obstacle:
            tab.see("#conflict-obstacle", obstacle)
            tab.click("Discard draft")
        else:
            tab.click("Merge both changes…")
            tab.click("Save")
            tab.see("#outcome", f"Saved {key}")
    expect(json.loads(client.get("key3").value) == {**json.loads(cases[3][3]), "timeout": 1})
    expect(client.get("key6").value == b"a\nmine\nb\ntheirs\nc\n")

    tab.edit("key3", '"e"', '"a"')
    tab.see("#review-problem", 'the name "a" twice')
    tab.see("button", "Save anyway")
    tab.expect_quiet()


@test
def deleting_a_lock_needs_a_second_look(story):
    server, tab = open_alone(story)
    client = server.client()
    lease = grant(client)
    ask(client, f'KV/Put key:"job/worker" value:"up" lease:{lease}')
    tab.select(start_lock(client, "lock", lease).result().key)
    tab.click("Delete…")
    tab.see("#review-problem", "the next waiter gets the lock while the holder may still be working")
    tab.see("button", "Delete anyway")
    tab.click("Cancel", "#review button")
    tab.select("job/worker")
    tab.click("Delete…")
    tab.see("#review-changes", "has a lease")
    expect(tab.text("#review-problem") == "" and tab.text("#review-next") == "Delete")


@test
def undo_and_restore_work_after_a_compaction(story):
    server, tab = open_alone(story)
    client = server.client()
    lease = grant(client)
    old = "\ufeffold é\r\n"
    client.put("key", old)
    tab.edit("key", "old", "new")
    tab.click("Save")
    tab.see("#versions li:nth-child(2)")
    compact(client)
    tab.click("Undo")
    tab.see("#outcome", "Undid")
    expect(client.get("key").value.decode() == old)

    tab.see("#versions li:first-child ins", "old")
    tab.click("Restore…")
    tab.see("#review-changes ins", "new")
    compact(client)
    tab.click("Restore")
    tab.see("#value-text", "new")

    ask(client, f'KV/Put key:"job" value:"up" lease:{lease}')
    tab.select("job")
    tab.click("Delete…")
    tab.click("Delete")
    tab.see("#outcome", "Deleted")
    compact(client)
    tab.click("Undo")
    tab.see("#outcome", "Undid")
    expect(str(lease) in ask(client, 'KV/Range key:"job"') and client.get("job").value == b"up")
    tab.expect_quiet()


@test
def the_browsers_own_undo_changes_only_a_draft_that_is_being_typed(story):
    server, tab = open_alone(story)
    server.client().put("key", "old")

    def undo_typing():
        tab.key("z", control=True)
        tab.evaluate("document.execCommand('undo')")

    tab.select("key")
    tab.click("Edit")
    tab.fill("#editor-text", "typo")
    undo_typing()
    expect(tab.draft() == "old", tab.draft())
    tab.fill("#editor-text", "new")
    tab.click("Review changes")
    undo_typing()
    tab.click("Save")
    tab.see("#value-text", "new")
    undo_typing()
    tab.click("Delete…")
    undo_typing()
    tab.click("Delete")
    tab.see("#outcome", "Deleted")
    expect(not server.client().get("key").found)
    tab.expect_quiet()


@test
def undo_is_two_tabs_away_and_a_second_enter_does_not_press_it(story):
    server, tab = open_alone(story)
    for n in range(20):
        server.client().put("key", f"old {n}")
    tab.edit("key", "old", "new")
    tab.key("Enter")
    tab.see("#versions li:first-child ins", "new")
    tab.key("Enter", "Tab", "Tab")
    expect(tab.focused() == "outcome-undo" and server.client().get("key").value == b"new 19", tab.focused())
    tab.key("Enter")
    tab.see("#value-text", "old 19")
    expect(tab.focused() == "outcome", tab.focused())


@test
def a_user_learns_of_a_missing_permission_before_typing(story):
    cluster = SecureCluster(story)
    cluster.ok("put", "shared/motd", "hello again")
    cluster.ok("put", "shop/color", "blue")
    tab = cluster.open_tab()
    tab.select("shared/motd")
    tab.see("#edit-denied", "no write permission for this key")
    tab.see("#versions li:nth-child(2)")
    tab.key("e")
    expect(not tab.is_shown("button.for-editing") and not tab.is_shown("#editor"))
    tab.select_folder("shared/")
    tab.see("#revisions li:nth-child(2)")
    expect(not tab.is_shown("button.for-editing") and "this folder" in tab.text("#edit-denied"))

    tab.select("shop/color")
    tab.see("#value-edit")
    expect(not tab.is_shown("#edit-denied"))
    tab.click("New key")
    tab.fill("#editor-name", "sho")
    expect(tab.text("#editor-problem") == "")
    tab.fill("#editor-name", "shared/")
    tab.see("#editor-problem", "may not write")

    cluster.ok("role", "grant", "shop", "write", "shared/motd")
    tab.select("shared/motd")
    tab.see("#value-edit")
    tab.expect_quiet()


@test
def older_versions_appear_in_place_beside_a_draft(story):
    server, tab = open_alone(story)
    client = server.client()
    revisions = [client.put("key", f"v{n}").revision for n in range(45)]

    def see_versions(count):
        heads = ",".join(f"revision {revision}" for revision in revisions[::-1][:count])
        tab.wait(f"[...document.querySelectorAll('#versions li b')].map((b) => b.textContent).join() === '{heads}'",
                 f"the newest {count} versions")
    tab.select("key")
    tab.click("Edit")
    see_versions(19)
    top = tab.scroll_to("document.getElementById('versions-older')")
    tab.click("Older versions")
    see_versions(39)
    expect(tab.evaluate("scrollY") >= top > 0, top)
    tab.click("Cancel", "#editor button")
    revisions.append(client.put("key", "newer").revision)
    see_versions(40)
    tab.click("Older versions")
    see_versions(46)
    expect(not tab.is_shown("#versions-older") and len(tab.changes("#versions")) == 2 * 45)

    story.say("a list that the newest page no longer reaches stays, until the user asks")
    tab.block("*/debug/data*")
    revisions += [client.put("key", f"w{n}").revision for n in range(25)]
    tab.block()
    tab.click("Show newer versions")
    see_versions(19)


if __name__ == "__main__":
    main()

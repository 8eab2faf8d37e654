#!/usr/bin/env python3
"""The Data tab's folder tree, its search, and the value of a key."""

import json
import signal

from support import expect, main, test
from support.browser import find_browser
from support.data_tab import DataTab, start_dashboard
from support.scene import ask, enable
from support.shell import Shell
from support.users import READER

MARKUP = '<img src="x" class="evil">'
FOCUSED = "document.activeElement.children[1].textContent"


def start(story, keys, **settings):
    find_browser()
    server = story.server(DEBUG_KEYS="on", **settings).start()
    client = server.client()
    for key in keys:
        client.put(key, b"value of " + (key if isinstance(key, bytes) else key.encode()))
    return server


def open_tab(story, server, **options):
    return DataTab(story, f"http://127.0.0.1:{server.debug_port}/", **options)


@test
def the_tree_leads_to_awkward_keys_and_follows_changes(story):
    server = start(story, ["/lead", MARKUP, "a", "a/", "a//b", "a/c d", 'a/"q"', "a/new\nline", b"a/\xff/x"])
    tab = open_tab(story, server)
    top = ["/", MARKUP, "a", "a/"]
    tab.see_rows(top)
    for folder in "a/", r"\xff/":
        tab.click(folder, "#tree .name")
    tab.click("/", "#tree [aria-level='2'] .name")
    below = [" (key a/)", ' "q"', " /", "  b", " c d", r" new\x0aline", r" \xff/", "  x"]
    tab.see_rows(top + below)
    for name, value in ((MARKUP, MARKUP), ("a", "a"), ("(key a/)", "a/"), ("b", "a//b"),
                        (r"new\x0aline", "a/new\nline"), ("x", r"a/\xff/x")):
        tab.click(name, "#tree .name")
        tab.wait(f"document.getElementById('value-text').textContent === {json.dumps('value of ' + value)}", value)
        expect(tab.text("#tree [aria-selected] .name") == name and not tab.is_shown(".evil"))
    server.client().delete("a//b")
    server.client().put("b", "1")
    tab.see_rows(top + [row for row in below if row not in (" /", "  b")] + ["b"])
    tab.expect_to_fit()
    tab.expect_quiet()


@test
def the_tree_says_that_it_omits_long_keys(story):
    server = start(story, ["a/z", "b/" + "k" * 478])
    long_keys = b"".join(b"a/%04d%s\tv\n" % (i, b"k" * 480) for i in range(501))  # more than a page
    Shell(server.address).ok("import", stdin=long_keys)
    tab = open_tab(story, server)
    tab.see_rows(["a/", "b/"])
    tab.click("b/", "#tree .name")
    tab.see("#tree", "k" * 478)
    expect("480 bytes" not in tab.text("#tree"))
    tab.click("a/", "#tree .name")
    tab.see("#tree", "Keys over 480 bytes are not shown")
    tab.click("Show more", "#tree .name")
    tab.wait("[...document.querySelectorAll('#tree .name')].some((name) => name.textContent === 'z')", "the next page")
    tab.expect_quiet()


@test
def it_works_with_the_keyboard_and_on_a_phone(story):
    tab = open_tab(story, start(story, ["app/db/host", "app/db/port", "app/name", "web/x"]))
    tab.see_rows(["app/", "web/"])
    tab.key("/", "ArrowDown", "ArrowRight")
    tab.see_rows(["app/", " db/", " name", "web/"])
    tab.key("ArrowRight", "ArrowDown", "Enter")
    tab.see("#value-text", "value of app/name")
    expect(tab.evaluate(FOCUSED) == "name")
    tab.key("ArrowLeft", "ArrowLeft")
    tab.see_rows(["app/", "web/"])
    tab.key("/")
    tab.type("PORT")
    tab.see_rows(["app/db/port"], "#matches")
    tab.key("ArrowDown", "Enter")
    tab.see("#value-text", "value of app/db/port")
    tab.key("/", "Escape")
    tab.see_rows(["app/", " db/", "  host", "  port", " name", "web/"])
    tab.resize(360)
    expect(not tab.is_shown("#tree"), "the tree pushes the value off the screen")
    tab.click("db/", "#crumbs a")
    tab.click("host", "#tree .name")
    tab.see("#value-text", "value of app/db/host")
    tab.expect_to_fit()
    tab.expect_quiet()


@test
def a_folder_that_is_closed_while_its_key_loads_stays_closed(story):
    server = start(story, ["app/name", "web/x"])
    tab = open_tab(story, server)
    tab.see_rows(["app/", "web/"])
    tab.key("/", "ArrowDown", "ArrowRight")
    tab.see_rows(["app/", " name", "web/"])
    server.process.send_signal(signal.SIGSTOP)
    tab.key("ArrowRight", "Enter")
    tab.see("#crumbs", "name")
    tab.key("ArrowLeft", "ArrowLeft")
    tab.see_rows(["app/", "web/"])
    server.process.send_signal(signal.SIGCONT)
    tab.see("#value-text", "value of app/name")
    server.client().put("zone", "new")
    tab.see_rows(["app/", "web/", "zone"])


@test
def json_is_indented_without_changing_a_token(story):
    server = start(story, [])
    value = '{"9":12345678901234567890,"1":[],"1":[1.0,"a, {b}: \\"\\u00e9"]}'
    server.client().put("key", value)
    tab = open_tab(story, server)
    tab.select("key")
    tab.see("#value-text",
            '{\n  "9": 12345678901234567890,\n  "1": [],\n  "1": [\n    1.0,\n    "a, {b}: \\"\\u00e9"\n  ]\n}')
    tab.click("Raw")
    tab.see("#value-text", value)
    server.client().put("key", "[" * 5000 + "]" * 5000)
    tab.see("#value-text", "[" * 5000)
    tab.expect_quiet()


@test
def a_large_folder_comes_in_pages_and_a_search_says_when_it_stopped(story):
    server = start(story, [])
    Shell(server.address).ok("import", "-timeout", "120s", stdin=b"".join(b"big/%05d\t1\n" % n for n in range(50_000)))
    tab = open_tab(story, server)
    first = ["big/", *(f" {n:05}" for n in range(1000))]
    tab.see_rows([*first[:501], " Show more"])
    tab.click("Show more", "#tree .name")
    tab.see_rows([*first, " Show more"])
    tab.select("big/49999")
    tab.see_rows([*first, " Show more", " 49999"])
    tab.fill("#search-text", "99")
    tab.see("#search-note", "200 matches so far. The search stopped early")
    tab.click("Search further")
    matches = [f"big/{n:05}" for n in range(50_000) if "99" in f"{n:05}"]
    tab.see_rows(matches[:400], "#matches")
    server.client().put("a99", "1")
    tab.click("Refresh")
    tab.see_rows(["a99", *matches[:399]], "#matches")
    server.client().delete("a99")
    tab.expect_quiet()

    found, start_at, scanned = [], "", 0
    while start_at is not None:
        page = json.loads(server.http(f"/debug/data?view=search&text=9999&start={start_at}")[1])
        found += [entry["key"] for entry in page["entries"]]
        scanned += page["scanned"]
        start_at = bytes.fromhex(page["next_hex"]).decode() if page["more"] else None
    expect((found, scanned) == ([f"big/{n}9999" for n in range(5)], 50_000), found, scanned)


@test
def a_search_finds_deleted_keys_by_a_part_of_their_name(story):
    server = start(story, ["app/old_db", "app/db", "app/db_pool", "app/DB_user", "web/x"])
    client = server.client()
    client.delete("app/old_db")
    ask(client, f"KV/Compact revision:{client.put('other', '1').revision}")
    for key in "app/db", "app/DB_user", "web/x":
        client.delete(key)
    tab = open_tab(story, server)
    tab.fill("#search-text", "db")
    tab.see_rows(["app/db_pool"], "#matches")
    tab.click("Look for a deleted key")
    tab.see_rows(["app/DB_user", "app/db"], "#matches")
    tab.see("#search-note", "2 matches in 3 deleted keys. Keys that were deleted before the last compaction")
    tab.click("app/db", "#matches .name")
    tab.see("#value-note", "deleted in revision 9")
    tab.click("Look for an existing key")
    tab.see_rows(["app/db_pool"], "#matches")
    tab.expect_quiet()


@test
def a_search_for_deleted_keys_continues_where_it_stopped(story):
    server = start(story, [])
    Shell(server.address).ok("import", "-timeout", "120s", stdin=b"".join(b"big/%04d\t1\n" % n for n in range(2500)))
    ask(server.client(), 'KV/DeleteRange key:"big/" range_end:"big0"')
    found, start_at = [], ""
    while start_at is not None:
        page = json.loads(server.http(f"/debug/data?view=deleted&text=9&start={start_at}")[1])
        found += [entry["key"] for entry in page["entries"]]
        start_at = bytes.fromhex(page["next_hex"]).decode() if page["more"] else None
    expect(found == [f"big/{n:04}" for n in range(2500) if "9" in str(n)], len(found))


@test
def a_search_ignores_the_spaces_around_pasted_text(story):
    tab = open_tab(story, start(story, ["app/db", "app/a b", "app/ab"]))
    for text, rows in (" app/db\u00a0", ["app/db"]), ("a b ", ["app/a b"]), ("\tab", ["app/ab"]), (" ", ["app/a b"]):
        tab.fill("#search-text", text)
        tab.see_rows(rows, "#matches")


@test
def a_key_that_is_opened_while_the_node_is_down_loads_and_then_fails(story):
    find_browser()
    node = story.cluster(1).start()["a"]
    node.client().put("key", "value")
    tab = DataTab(story, start_dashboard(story, node.address, "-timeout", "2s").url)
    tab.see_rows(["key"])
    node.kill()
    tab.click("key", "#tree .name")
    tab.see("#value-note", "Loading…")
    tab.see("#value-note", "Failed to load")
    node.launch()
    tab.see("#value-text", "value")


@test
def the_focus_stays_when_the_page_updates(story):
    server = start(story, ["p/a/1", "p/b/1", "p/key"], BCRYPT_COST=4)
    client = server.client()
    enable(client, *READER, 'Auth/RoleGrantPermission name:"reader" perm:{permType:READWRITE key:"p/" range_end:"p0"}')
    shell = Shell(server.address)
    tab = DataTab(story, start_dashboard(story, server.address, "-user", "ann:a").url)

    def put(key, value):
        shell.ok("put", key, value, "-user", "ann:a")

    def expect_to_stay(selector, key, value, sign):
        tab.see(selector)
        tab.evaluate(f"(window.kept = document.querySelector('{selector}')).focus()")
        text = tab.evaluate("kept.textContent")
        put(key, value)
        tab.see(*sign)
        expect(tab.evaluate("document.activeElement === kept && kept.textContent") == text, selector, tab.focused())

    tab.select_folder("p/")
    expect_to_stay("#readable a", "p/key", "first", ("#values", "first"))
    expect_to_stay("#revisions a[href*=key]", "p/a/1", "second", ("#revisions", "second"))
    expect_to_stay("#folders a", "p/c/1", "x" * 5000, ("#folders", "p/c/"))
    expect_to_stay("#folders a", "p/b/1", "x" * 9000, ("#folders tbody tr:first-child", "p/b/"))
    tab.select("p/key")
    expect_to_stay("#versions summary", "p/key", "third", ("#versions", "third"))
    tab.evaluate("document.getElementById('value-text').focus()")
    shell.ok("del", "p/key", "-user", "ann:a")
    tab.see("#value-note", "deleted")
    expect(tab.focused() == "value", tab.focused())
    tab.expect_quiet()


@test
def a_user_sees_and_finds_only_readable_keys(story):
    server = start(story, ["p/1", "p/sub/key", "q/key", "single-key", "p/gone-key", "q/gone-key"], BCRYPT_COST=4)
    for key in "p/gone-key", "q/gone-key":
        server.client().delete(key)
    enable(server.client(), *READER, 'Auth/RoleGrantPermission name:"reader" perm:{key:"single-key"}')
    tab = DataTab(story, start_dashboard(story, server.address, "-user", "ann:a").url)
    tab.see_rows(["p/", "single-key"])
    tab.fill("#search-text", "key")
    tab.see_rows(["p/sub/key", "single-key"], "#matches")
    tab.see("#search-note", "2 matches in 3 keys.")
    tab.click("Look for a deleted key")
    tab.see_rows(["p/gone-key"], "#matches")
    tab.see("#revisions", "p/gone-key")
    expect("q/" not in tab.text("#revisions"))
    tab.click("p/", "#readable a")
    tab.see("#folders", "p/sub/")
    tab.click("single-key", "#readable a")
    tab.see("#value-text", "value of single-key")
    tab.expect_quiet()
    tab.select("q/key")
    tab.see("#value-note", "permission denied")
    for view in "tree", "search", "deleted", "version", "changes", "glance":
        expect(server.http(f"/debug/data?view={view}&prefix=p/1")[0] == 401, view)


if __name__ == "__main__":
    main()

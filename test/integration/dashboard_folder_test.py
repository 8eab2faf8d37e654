#!/usr/bin/env python3
"""A folder in the Data tab: its values, its locks, its recent changes, and the rollback to one of them."""

import json

from support import expect, main, test
from support.browser import find_browser
from support.data_tab import DataTab, start_dashboard, visible
from support.editing import COLLEAGUE, MARKUP, SecureCluster, open_alone
from support.queue import grant, start_lock, unlock
from support.scene import ask
from support.shell import Shell


def texts(tab, selector):
    return tab.evaluate(f"{visible(selector)}.map((node) => node.textContent)")




@test
def a_folder_is_rolled_back_and_forward_again_on_the_secure_cluster(story):
    cluster = SecureCluster(story)
    for key, value in ("a", "a=1\nb=1\n"), ("gone", MARKUP), ("same", "1"):
        cluster.ok("put", f"shop/app/{key}", value)
    good = cluster.ok("export", "shop/app/")
    for words in ("put", "shop/app/a", "a=2\nb=1\n"), ("del", "shop/app/gone"), ("put", "shop/app/new", "n"):
        cluster.as_colleague(*words)
    cluster.ok("put", "shop/app2/outside", "stays")
    bad = cluster.ok("export", "shop/app/")
    logged = [line.split("\t") for line in cluster.ok("log", "shop/app/").splitlines()]
    tab = cluster.open_tab()
    tab.select_folder("shop/app/")
    tab.see("#revisions", COLLEAGUE)
    expect(texts(tab, "#revisions b") == [f"revision {line[0]}" for line in logged], logged)
    expect(texts(tab, "#revisions .change a") == [line[-1] for line in logged])
    expect(tab.changes("#revisions")[:4] == ["+n", f"-{MARKUP}", "-a=1", "+a=2"], tab.changes("#revisions"))
    expect(texts(tab, "#values tbody a") == ["a", "a=2 ↵ b=1 ↵ ", "new", "n", "same", "1"], texts(tab, "#values a"))
    expect(len(texts(tab, "#revisions button")) == len(logged))
    tab.expect_to_fit()

    tab.review_rollback(logged[2][0])
    expect(tab.changes("#review") == ["-a=2", "+a=1", f"+{MARKUP}", "-n"], tab.changes("#review"))
    expect(cluster.ok("export", "shop/app/") == bad and not tab.is_shown(".evil"))
    command = tab.text("#review-command").split()[1:]
    tab.expect_to_fit()
    tab.fill("#review-message", "a bad release")
    tab.click("Roll back")
    tab.see("#values", "gone")
    tab.see("#revisions q", "a bad release")
    expect(cluster.ok("export", "shop/app/") == good and cluster.ok("get", "shop/app2/outside") == "stays")
    newest = [line.split("\t") for line in cluster.ok("log", "shop/app/").splitlines()[:3]]
    expect(len({line[0] for line in newest}) == 1 and all("deploy" in line[2] for line in newest), newest)

    tab.click("Undo")
    tab.see("#review-summary", "3 keys")
    tab.click("Roll back")
    tab.see("#values", "new")
    expect(cluster.ok("export", "shop/app/") == bad)
    cluster.ok(*command)
    expect(cluster.ok("export", "shop/app/") == good)
    tab.expect_quiet()


@test
def a_rollback_writes_only_what_was_reviewed(story):
    server, tab = open_alone(story)
    client = server.client()
    client.put("app/same", "1")
    client.put("app/binary", b"\xff\0")
    revision = client.put("app/binary", "text").revision
    lease = grant(client)
    tab.select_folder("app/")
    for change, line in ((lambda: client.put("app/binary", "newer"), "-newer"),
                         (lambda: client.delete("app/same"), "+1"),
                         (lambda: client.put("app/added", "late"), "-late")):
        ask(client, f'KV/Put key:"app/worker" value:"up" lease:{lease}')
        tab.review_rollback(revision)
        tab.see("#review-summary", "these still differ: app/worker.")
        change()
        tab.click("Roll back")
        tab.see("#review-problem", "Nothing was written")
        tab.see("#review-changes .row", line[1:])
        expect(line in tab.changes("#review") and client.get("app/binary").value == b"newer", line)
        tab.click("Cancel", "#review button")

    tab.review_rollback(revision)
    client.put("elsewhere", "1")
    ask(client, f'KV/Put key:"app/worker" value:"busy" lease:{lease}')
    tab.click("Roll back")
    tab.see("#outcome", f"Partly rolled app/ back to revision {revision - 1}")
    expect([client.get(f"app/{key}").value for key in ("binary", "same", "worker")] == [b"\xff\0", b"1", b"busy"])
    expect(not client.get("app/added").found)
    tab.expect_quiet(409)


@test
def a_rollback_that_is_impossible_says_why(story):
    server, tab = open_alone(story)
    client = server.client()
    first = client.put("app/key", "1").revision
    client.delete("app/key")
    client.put("app/key", "2")
    tab.select_folder("app/")
    tab.review_rollback(first + 1)
    tab.key("Escape")
    tab.see("#revisions")
    tab.review_rollback(first + 1)
    ask(client, f"KV/Compact revision:{first + 2}")
    tab.click("Roll back")
    tab.see("#review-problem", "Nothing was written: that version is no longer in the history")
    tab.click("Cancel", "#review button")
    tab.see("#revisions-note", f"up to revision {first + 2} are compacted")
    expect(client.get("app/key").value == b"2")
    tab.expect_quiet(422)


@test
def more_changes_appear_in_place_and_only_a_small_folder_shows_its_values(story):
    server, tab = open_alone(story)
    client = server.client()
    keys = [f"app/{n:02}" for n in range(31)]
    for key in keys[:30]:
        client.put(key, "1")
    tab.select_folder("app/")
    tab.see("#values", "29")
    client.put(keys[30], "1")
    tab.wait("document.getElementById('values').hidden", "that the values of a large folder are hidden")
    ask(client, 'KV/DeleteRange key:"app/" range_end:"app0"')

    def click_and_see(text, expected):
        tab.see("#revisions button", text)
        top = tab.scroll_to(f"{visible('#revisions button')}.find((one) => one.textContent === {text!r})")
        tab.click(text)
        tab.wait(f"JSON.stringify({visible('#revisions .change a')}.map((link) => link.textContent)) ==="
                 f" JSON.stringify({json.dumps(expected)})", f"the changes after {text}")
        return top, tab.evaluate("scrollY")
    tab.see("#revisions li:first-child > p", "31 keys")
    before, after = click_and_see("Older changes", keys[:10] + keys[:-11:-1])
    expect(after >= before > 0, before, after)
    click_and_see("Show 21 more", keys + keys[:-11:-1])
    for count in (20, 30, 31):
        click_and_see("Older changes", keys + keys[::-1][:count])
    client.put("app/new", "1")
    tab.see("#revisions li:first-child", "app/new")
    expect(len(texts(tab, "#revisions .change")) == 63, "an update keeps what the user has loaded")
    expect(not tab.is_shown("#revisions-older"))
    tab.expect_quiet()

    Shell(server.address).ok("import", stdin="".join(f"{key}\t2\n" for key in keys).encode())
    click_and_see("Show newer changes", keys[:10])
    tab.open(start_dashboard(story, server.address).url + "#data?prefix=app/")
    tab.see("#revisions li")
    expect(not tab.is_shown("#revisions li > p button"))


@test
def a_folder_that_failed_to_load_returns_with_its_node(story):
    find_browser()
    node = story.cluster(1).start()["a"]
    node.client().put("app/key", "value")
    tab = DataTab(story, start_dashboard(story, node.address, "-timeout", "2s").url)
    tab.see("#locks")
    node.kill()
    tab.select_folder("app/")
    tab.see("#revisions-note", "Loading…")
    tab.wait("document.getElementById('revisions-note').textContent.includes('Failed to load')", "the error", 90)
    node.launch()
    tab.see("#revisions li")


@test
def locks_follow_in_a_large_store_or_are_marked_as_old(story):
    find_browser()
    server = story.server().start()
    client = server.client()
    Shell(server.address).ok("import", "-timeout", "120s", stdin=b"".join(b"big/%05d\t1\n" % n for n in range(12_000)))
    first = start_lock(client, "job", grant(client)).result().key
    waiter = start_lock(client, "job", grant(client))
    tab = DataTab(story, start_dashboard(story, server.address).url)
    tab.select_folder("job/")
    tab.see("#locks-table", "1 of 1")
    tab.expect_whole_words("#locks-table :is([data-name=client], [data-name=since]) a")
    unlock(client, first)
    second = waiter.result().key
    holder = "#locks-table tbody tr:only-child"
    tab.see(holder, second.decode())
    ttl = tab.text(f"{holder} [data-name=ttl]")
    tab.wait(f"document.querySelector('{holder} [data-name=ttl]').innerText !== '{ttl}'", "that the TTL runs", 60)

    tab.evaluate("""((real) => {
        const pause = () => new Promise((done) => { setTimeout(done, 2000); });
        window.fetch = async (url, options) => (url.includes('view=locks') && await pause(), real(url, options));
        window.hurry = () => { window.fetch = real; };
    })(fetch)""")
    tab.click("Refresh")
    tab.see("#locks.is-old .head", "Out of date: as of revision")
    unlock(client, second)
    tab.evaluate("hurry()")
    tab.click("Refresh")
    tab.see("#locks:not(.is-old) #locks-note", "None.")
    tab.expect_quiet()


@test
def a_push_of_many_keys_is_rolled_back_from_the_first_page(story):
    server, tab = open_alone(story)
    sh, folder, exports = Shell(server.address), story.directory / "files", []
    folder.mkdir()
    for text in ("good", "bad"):
        for number in range(40):
            (folder / f"{number}.conf").write_text(text)
        sh.ok("push", str(folder), "app/")
        exports.append(sh.ok("export", "app/"))
    tab.select_folder("app/")
    tab.see("#revisions li > p", "40 keys")
    tab.click("Roll back to before this…")
    tab.see("#review-summary", "40 keys")
    tab.expect_to_fit()
    tab.click("Roll back")
    tab.see("#revisions li:first-child ins", "good")
    expect(sh.ok("export", "app/") == exports[0] != exports[1])


# Each request for a folder of the tree takes half a second. hold() stops the requests for values.
BUSY_MACHINE = """((real) => {
    let gate = null;
    const pause = () => new Promise((done) => { setTimeout(done, 500); });
    window.asked = [];
    window.hold = () => { gate = new Promise((done) => { window.release = done; }); };
    window.fetch = async (url, options) => {
        asked.push(url);
        if (url.includes('view=tree')) await pause();
        if (url.includes('view=glance')) await gate;
        return real(url, options);
    };
})(fetch)"""


@test
def what_is_in_sight_is_refreshed_first_and_tells_its_age(story):
    server, tab = open_alone(story)
    client, folders = server.client(), [f"f{n:02}/" for n in range(20)]
    Shell(server.address).ok("import", stdin="".join(f"{f}{n:02}\t1\n" for f in folders for n in range(25)).encode())
    tab.see_rows(folders)
    tab.evaluate("document.querySelectorAll('#tree .twisty').forEach((twisty) => twisty.click())")
    tab.wait("document.querySelectorAll('#tree [data-kind=key]').length === 20 * 25", "20 open folders")
    tab.select("f19/00")
    tab.select_folder("f19/")
    tab.see("#revisions .change", "f19/")
    tab.evaluate(BUSY_MACHINE)
    client.put("f19/00a", "new")
    tab.see("#values", "00a")
    tab.see("#tree", "00a")
    trees = [url for url in tab.evaluate("asked") if "view=tree" in url]
    position = next(i for i, url in enumerate(trees) if "f19/" in url)
    expect(position < 4, trees)

    tab.evaluate("hold()")
    client.put("f00/00b", "out of sight")
    tab.see("#stream", "s old")
    tab.evaluate("release()")
    tab.see("#stream", "live")
    tab.wait("document.getElementById('tree').textContent.includes('00b')", "the folders out of sight", 90)
    tab.expect_quiet()


if __name__ == "__main__":
    main()

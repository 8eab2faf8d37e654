#!/usr/bin/env python3
"""The Data tab neither shows nor requests a value until the user asks, and keeps the user's place."""

import json

from support import expect, main, test
from support.browser import find_browser
from support.data_tab import DataTab, start_dashboard, visible
from support.editing import open_alone
from support.keyed import OLD, Nodes
from support.queue import grant
from support.scene import ask
from support.shell import OK
from support.team import Person, Team

# Keeps the body of each response, from the page's first request on.
RECORD_RESPONSES = """((real) => {
    window.received = '';
    window.fetch = async (url, options) => {
        const response = await real(url, options);
        const text = url.includes('debug/events') ? '' : await response.clone().text();
        received += text;  // after the wait, in which it may have changed
        return response;
    };
})(fetch)"""

# The elements whose text reaches beyond the window or their panel, and cannot be scrolled into sight.
TOO_WIDE = """[...document.querySelectorAll('body *')].filter((node) => {
    if (!node.checkVisibility() || node.closest('.scroll, .sections, .ticks, svg, thead, .uplot')) return false;
    const edge = Math.min(innerWidth, node.closest('.panel, .answer')?.getBoundingClientRect().right ?? Infinity);
    const range = new Range();
    range.selectNodeContents(node);
    const clip = [node, node.parentNode].find((one) => getComputedStyle(one).textOverflow === 'ellipsis');
    return node.children.length === 0 && (clip ?? range).getBoundingClientRect().right > edge + 1;
}).map((node) => `${node.closest('[id]')?.id} ${node.localName}.${node.className}`)"""


def secrets_in(tab, expression):
    """The values of these cases begin with tulip."""
    return sorted(set(tab.evaluate(f"{expression}.match(/tulip\\w+/g) ?? []")))


def expect_secrets(tab, *wanted):
    shown, received = secrets_in(tab, "document.body.innerText"), secrets_in(tab, "received")
    expect(shown == received == sorted(wanted), shown, received)
    tab.evaluate("received = ''")


def flip_switch(tab):
    tab.evaluate("document.getElementById('show-values').click()")


@test
def browsing_reads_no_value_and_each_show_reads_only_its_own(story):
    find_browser()
    team = Team(story)
    team.invite("ann", "-write", "shop")

    def root(*words):
        status, out, err = team.root(*words)
        expect(status == OK, words, err)
        return out

    def reads():
        lines = json.loads(root("access", "shop", "-o", "json"))["access"]
        return sorted(line["key"] for line in lines if line["user"] == "ann" and "has" in line)
    for key, value in ("pw", "tulip_old"), ("pw", "tulip_new"), ("token", "tulip_token"), ("gone", "tulip_gone"):
        root("put", f"shop/{key}", value)
    root("del", "shop/gone")
    root("put", "shop/lock/694d7f3c1a2b4e5f", "tulip_holder")
    ca, cert, key = map(str, team.issue_files("ann"))
    url = start_dashboard(story, team.nodes[0].address, "-edit", "-tls-ca", ca, "-tls-cert", cert, "-tls-key", key).url
    tab = DataTab(story, url, shows_values=False)
    tab.evaluate(RECORD_RESPONSES)
    tab.select_folder("shop/")
    tab.see("#values", "11 B")
    tab.see("#values", "root from 127.0.0.1")
    tab.see("#revisions", "9 B → 9 B, not shown")
    tab.see("#locks-table", "holder")
    listed = tab.evaluate(f"{visible('#readable a')}.map((link) => link.textContent)")
    expect("shop/" in listed and "shop" not in listed, listed)
    tab.fill("#search-text", "pw")
    tab.see_rows(["shop/pw"], "#matches")
    tab.see("#matches .detail", "root, 9 B")
    for name in "gone", "token", "pw":
        tab.select(f"shop/{name}")
        tab.see("#versions li", "created")
    tab.click("Delete…")
    tab.see("#review-changes", "9 B, not shown")
    tab.click("Cancel", "#review button")
    tab.click("Refresh")
    tab.see("#value-note", "not shown")
    expect_secrets(tab)
    expect(reads() == [], reads())

    tab.select("shop/token")
    tab.click("Show")
    tab.see("#value-text", "tulip_token")
    tab.see("#versions summary")
    expect_secrets(tab, "tulip_token")
    expect(reads() == ["shop/token"], reads())
    tab.select_folder("shop/")
    tab.select("shop/token")
    tab.see("#value-note", "not shown")
    expect_secrets(tab)


@test
def editing_and_reviews_show_only_what_was_asked_for(story):
    server, tab = open_alone(story, shows_values=False)
    client = server.client()
    first = [client.put("app/pw", value).revision for value in ("tulip_old", "tulip_new")][-1]
    client.put("app/other", "tulip_other")
    tab.evaluate(RECORD_RESPONSES)
    tab.select("app/pw")
    tab.click("Edit")
    tab.see("#editor-text")
    tab.see("#versions li")
    expect(tab.draft() == "tulip_new" and secrets_in(tab, "received") == ["tulip_new"])
    tab.click("Cancel", "#editor button")
    tab.select_folder("app/")
    tab.evaluate("received = ''")

    story.say("a new key's name does not show the value that has it")
    tab.add("app/other", "mine")
    tab.click("Review changes")
    tab.click("Create")
    tab.see("#conflict", "already exists")
    tab.click("Overwrite it with my draft…")
    expect_secrets(tab)
    tab.click("Show", "#review button")
    tab.see("#review-changes", "tulip_other")
    expect_secrets(tab, "tulip_other")
    tab.click("Discard draft")

    story.say("a restore, a delete, their undo and a rollback need no value")
    tab.select("app/pw")
    tab.click("Restore…")
    tab.click("Restore")
    tab.see("#outcome", "Saved")
    expect(client.get("app/pw").value == b"tulip_old")
    tab.click("Delete…")
    tab.click("Delete")
    tab.see("#outcome", "Deleted")
    tab.click("Undo")
    tab.see("#outcome", "Undid")
    expect(client.get("app/pw").value == b"tulip_old")
    tab.select_folder("app/")
    tab.review_rollback(first + 1)
    tab.see("#review-summary", "2 keys")
    expect_secrets(tab)
    tab.click("Show", "#review button")
    tab.see("#review-changes", "tulip_other")
    expect_secrets(tab, "tulip_new", "tulip_old", "tulip_other")
    tab.click("Roll back")
    tab.see("#outcome", "Rolled")
    tab.see("#revisions li:first-child", "2 keys")
    expect_secrets(tab)

    story.say("only an attempt to edit finds that a value is binary")
    client.put("binary", b"\0")
    tab.select("binary")
    tab.click("Edit")
    tab.see("#value-note", "is binary")
    expect(not tab.is_shown("#editor"))
    tab.expect_quiet(409)


@test
def the_switch_lasts_for_its_tab_and_hides_everything_again(story):
    server, tab = open_alone(story, shows_values=False)
    client = server.client()
    revision = [client.put("app/pw", value).revision for value in ("tulip_old", "tulip_new")][-1]
    ask(client, f'KV/Put key:"app/job" value:"up" lease:{grant(client)}')
    tab.select_folder("app/")
    tab.see("#values", "9 B")
    flip_switch(tab)
    tab.see("#values", "tulip_new")
    tab.evaluate("window.isOld = true, location.reload()")
    tab.wait("!window.isOld && document.body?.innerText.includes('tulip_old')", "the values after a reload")
    for go in (lambda: None, lambda: tab.review_rollback(revision), lambda: tab.select("app/pw")):
        go()
        tab.see("#data .diff", "tulip_old")
        flip_switch(tab)
        expect(secrets_in(tab, "document.body.innerText") == [])
        tab.see("#data", "not shown")
        expect(secrets_in(tab, "document.body.innerText") == [])
        flip_switch(tab)

    story.say("a node that lacks the views without values sends none in their place")
    tab.evaluate("((real) => { window.fetch = (url, more) => real(url.replace('=bare-', '=new-'), more); })(fetch)")
    flip_switch(tab)
    tab.see("#value-note", "the node runs another release than this page")
    tab.expect_quiet(400)


@test
def the_tab_keeps_its_place_and_a_search_follows_a_restore(story):
    server, tab = open_alone(story, shows_values=False)
    server.client().put("app/gone", "1")
    server.client().delete("app/gone")
    tab.fill("#search-text", "gone")
    tab.click("Look for a deleted key")
    tab.click("app/gone", "#matches .name")
    tab.click("Restore…")
    tab.click("Restore")
    tab.see("#search-deleted", "Look for a deleted key")
    tab.see_rows(["app/gone"], "#matches")
    tab.click("Overview", ".tabs a")
    tab.see("#health-word", "Healthy")
    tab.click("Data", ".tabs a")
    tab.see("#versions li", "deleted")
    tab.resize(390)
    expect(tab.is_shown("#data-refresh") and tab.is_shown("#show-values"))


@test
def long_names_fit_a_phone(story):
    find_browser()
    name = "n" * 57
    nodes = Nodes(story, 3, CLUSTER=name, CLUSTER_KEY=OLD)
    for number, node in enumerate(nodes):
        node.settings["NODE_ID"] = f"{name[1:]}{number}"
    nodes.start()
    sh = Person(story.directory, PHALANX_ADDR=nodes[0].address, PHALANX_CLUSTER_KEY=OLD)
    for key in name, f"{name}/{name}", f"{name}/lock{name}/694d7f3c1a2b4e5f":
        sh.ok("put", key, name, "-m", name, "-timeout", "60s")
    tab = DataTab(story, start_dashboard(story, nodes[0].address, "-edit", PHALANX_CLUSTER_KEY=OLD).url, width=360)

    def expect_to_fit(selector, text=""):
        tab.see(selector, text)
        expect(tab.evaluate(TOO_WIDE) == [], selector, tab.evaluate(TOO_WIDE))
        tab.wait("document.documentElement.scrollWidth <= innerWidth", f"that {selector} fits")
    tab.select_folder(f"{name}/")
    expect_to_fit("#locks-table", name)
    tab.select(f"{name}/{name}")
    tab.click("Delete…")
    tab.select(name)
    expect_to_fit("#drafts", name)
    tab.click("Review drafts")
    expect_to_fit("#review", name)
    tab.click("Delete")
    expect_to_fit("#outcome", name)
    tab.click("Overview", ".tabs a")
    expect_to_fit("#peers", name[1:])
    expect(tab.evaluate("document.querySelector('#lanes svg').getBoundingClientRect().width") > 150)
    nodes[2].kill()
    expect_to_fit("#health-text", "unreachable")
    expect_to_fit("#incidents-gaps", "unreachable")


if __name__ == "__main__":
    main()

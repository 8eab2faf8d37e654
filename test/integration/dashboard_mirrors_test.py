#!/usr/bin/env python3
"""The dashboard's list of mirrors stays short, and never shows old reports as current."""

import json
import signal
import time

from support import expect, main, test
from support.background import Background
from support.browser import Browser, find_browser
from support.cluster import STEADY
from support.queue import grant
from support.scene import ask
from support.shell import Shell

ROWS = "document.querySelectorAll('#mirrors-table tbody tr').length"
IS_GREEN = "Boolean(document.querySelector('#mirrors [data-tone=good]'))"
IS_STALE = "document.getElementById('data-stale').checkVisibility()"


def put_reports(node, names, state, **fields):
    """About an empty folder, or one with so many `keys`."""
    cluster_id = json.loads(node.http("/debug/status")[1])["cluster"]["id"]
    report = json.dumps({"state": state, "revision": 7, "target_revision": 7, "keys": 0, "cluster_id": cluster_id,
                         "output": "", **fields})
    client = node.client()
    lease = grant(client)
    for name in names:
        ask(client, f"KV/Put key:'.phalanx-mirrors/c/{name}' value:'{report}' lease:{lease}")


def open_data_tab(story, node):
    browser = Browser(story)
    browser.resize(1440)
    browser.open(f"http://127.0.0.1:{node.debug_port}/#data?prefix=c/")
    return browser


def wait_for_text(browser, text):
    browser.wait(f"document.getElementById('mirrors')?.innerText.includes({text!r})", f"that the mirrors say {text}")


@test
def many_hosts_fold_into_one_line_with_their_age(story):
    find_browser()
    node = story.server(DEBUG_KEYS="on").start()
    node.client().put("c/site.conf", "1")
    at_ms = int(time.time() - 3 * 3600) * 1000
    put_reports(node, [f"web-{n}" for n in range(62)], "loaded", verdict_at_ms=at_ms, keys=1)
    browser = open_data_tab(story, node)
    wait_for_text(browser, "62 hosts, 0 failed, 62 loaded revision 7 (3 h ")
    expect(browser.evaluate(ROWS) == 0)
    put_reports(node, [f"tls/web-{n}" for n in range(5)], "rejected", verdict_at_ms=at_ms, output="exit status 1")
    wait_for_text(browser, "62 hosts, 5 failed, 57 loaded")
    expect(browser.evaluate(ROWS) == 3 and browser.text("#mirrors td[data-name=age]").startswith("3 h "))
    expect(browser.evaluate("document.querySelector('#folders-table td').getBoundingClientRect().bottom < innerHeight"))
    browser.evaluate("document.getElementById('mirrors-toggle').click()")
    expect(browser.evaluate(ROWS) == 67)


@test
def the_host_that_rejected_a_change_comes_before_those_that_did_not_try(story):
    find_browser()
    node = story.server(DEBUG_KEYS="on").start()
    put_reports(node, [f"web-{n}" for n in range(5)], "rejected", rejected_by="web-5")
    put_reports(node, ["web-5"], "rejected", output="exit status 1")
    browser = open_data_tab(story, node)
    wait_for_text(browser, "not tried, because web-5 has rejected it")
    expect("exit status 1" in browser.text("#mirrors tbody tr"), browser.text("#mirrors"))
    browser.evaluate("document.getElementById('tab-overview').click()")
    browser.wait("document.getElementById('mirrors-link').innerText.includes('web-5: rejected')", "the alert")


@test
def a_host_that_vanished_has_rejected_nothing(story):
    find_browser()
    node = story.server(DEBUG_KEYS="on").start()
    put_reports(node, ["new"], "rejected", rejected_by="dead", cause="vanished")
    put_reports(node, ["old"], "rejected", rejected_by="dead/vanished")
    put_reports(node, ["dead"], "rejected", cause="vanished")
    browser = open_data_tab(story, node)
    wait_for_text(browser, "vanished in its turn with revision 7")
    text = browser.text("#mirrors")
    expect(text.count("not tried, because dead has vanished in its turn") == 2 and "rejected" not in text, text)


@test
def reports_are_stale_only_without_a_quorum(story):
    find_browser()
    cluster = story.cluster(3, DEBUG_KEYS="on", **STEADY).start()
    node = cluster.leader()
    first, second = (other for other in cluster if other is not node)
    first.kill()
    put_reports(node, ["web-1"], "loaded")
    browser = open_data_tab(story, node)
    browser.wait(f"{IS_GREEN} && !{IS_STALE}", "a current report")
    second.kill()
    wait_for_text(browser, "stale: loaded revision 7")
    expect(browser.evaluate(f"!{IS_GREEN} && {IS_STALE}") and browser.text("#mirrors-note").startswith("Stale: "))
    second.start()
    browser.wait(f"{IS_GREEN} && !{IS_STALE}", "that the report is current again", 60)


@test
def reports_are_followed_in_a_store_that_is_too_large_to_follow(story):
    find_browser()
    node = story.server(DEBUG_KEYS="on").start()
    Shell(node.address).ok("import", "-timeout", "60s", stdin=b"".join(b"k/%d\t1\n" % n for n in range(10_001)))
    put_reports(node, ["web-1"], "loaded")
    browser = open_data_tab(story, node)
    wait_for_text(browser, "loaded revision 7")
    put_reports(node, ["web-1"], "rejected")
    wait_for_text(browser, "rejected revision 7")
    put_reports(node, ["web-1"], "pending", cluster_id="1", verdict_at_ms=1)
    wait_for_text(browser, "behind: loading revision 7")
    expect(b"behind" in Shell(node.address).ok("mirrors"))


@test
def a_stopped_mirror_is_behind_once_its_folder_changes(story):
    find_browser()
    node = story.server(DEBUG_KEYS="on").start()
    Shell(node.address).ok("import", "-timeout", "60s", stdin=b"".join(b"c/%d\t1\n" % n for n in range(3000)))
    mirror = Background(story, node.address, "mirror", "c/", "etc", "-report", "-hostname", "web", "-ttl", "10m")
    browser = open_data_tab(story, node)
    browser.wait(IS_GREEN, "a current report", 60)
    mirror.send_signal(signal.SIGSTOP)
    node.client().delete("c/1")
    wait_for_text(browser, "1 host, 0 failed, 1 behind.")
    expect(not browser.evaluate(IS_GREEN) and "behind: loaded revision" in browser.text("#mirrors"))
    browser.evaluate("document.getElementById('tab-overview').click()")
    browser.wait("document.getElementById('mirrors-alert').innerText.includes('1 of 1 mirror behind. web')",
                 "the alert", 60)
    expect(Shell(node.address)("mirrors", "c/", "-hosts", "1")[0] == 1, "the page has a shorter grace period")
    mirror.send_signal(signal.SIGCONT)
    browser.wait("document.getElementById('mirrors-alert').hidden", "the end of the alert")


if __name__ == "__main__":
    main()

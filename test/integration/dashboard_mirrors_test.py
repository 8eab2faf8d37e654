#!/usr/bin/env python3
"""The dashboard's list of mirrors stays short, and never shows old reports as current. A save follows the hosts."""

import json
import os
import signal
import time

from support import expect, main, test
from support.background import Background
from support.browser import Browser, find_browser
from support.cluster import STEADY
from support.data_tab import DataTab, show_values, start_dashboard
from support.editing import MARKUP, open_alone
from support.hosts import Hosts
from support.queue import grant
from support.scene import ask, enable
from support.shell import Shell
from support.story import wait_until
from support.users import READER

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
    wait_for_text(browser, "6 hosts, 1 failed, 5 did not try the change.")
    show_values(browser)
    wait_for_text(browser, "exit status 1")
    expect("exit status 1" in browser.text("#mirrors tbody tr"), browser.text("#mirrors"))
    browser.evaluate("document.getElementById('tab-overview').click()")
    browser.wait("document.getElementById('mirrors-link').innerText.includes('1 of 6 mirrors failed. web-5: rej')",
                 "the alert")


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


def save(tab, key, old, new):
    """Returns the revision."""
    tab.edit(key, old, new)
    tab.click("Save")
    return tab.saved_revision(f"Saved {key}")


@test
def a_save_an_undo_a_delete_and_a_rollback_follow_the_hosts_of_run(story):
    find_browser()
    hosts = Hosts(story)
    hosts.sh.ok("put", "shop/prod/db/pool", "1")
    hosts.sh.ok("put", "shop/prod/UNUSED", "1")
    for name in "web-1", "web-2":
        hosts.run(name)
    tab = DataTab(story, start_dashboard(story, hosts.server.address, "-edit").url)
    hosts.wait_for("loaded")
    save(tab, "shop/prod/COLOR", "blue", "red")
    tab.see("#outcome[data-hosts=failed]", ": rejected revision")
    tab.see("#mirrors", "has rejected it")
    expect("0 of 2 hosts loaded" in tab.text("#outcome") and "status 1" in tab.text("#outcome samp"),
           tab.text("#outcome"))
    tab.expect_whole_words("#mirrors :is([data-name=host], [data-name=prefix]) a")
    tab.expect_to_fit()
    tab.click("Undo")
    tab.see("#outcome[data-hosts=loaded]", "2 of 2 hosts loaded the change.")

    save(tab, "shop/prod/db/pool", "1", "2")
    tab.see("#outcome[data-hosts=open]", "The programs of shop/prod/ do not get this change")
    tab.select_folder("shop/prod/db/")
    tab.see("#mirrors-note", "leave out subfolders")

    hosts.put("green")
    tab.select("shop/prod/COLOR")
    tab.see("#value-text", "green")
    tab.click("Delete…")
    tab.click("Delete")
    tab.see("#outcome[data-hosts=loaded]", "Deleted")
    expect(sorted(hosts.wait_for_start(count=2)) == ["web-1", "web-2"])
    tab.select_folder("shop/prod/")
    tab.review_rollback(int(tab.text("#outcome-text").split()[-1].rstrip(".")))
    tab.click("Roll back")
    tab.see("#outcome[data-hosts=loaded]", "Rolled")
    expect([words[2:] for words in hosts.journal() if words[0] == "start"][-2:] == [["green"]] * 2, hosts.journal())
    tab.expect_quiet()


@test
def the_bar_follows_hosts_that_freeze_resume_and_crash(story):
    find_browser()
    hosts = Hosts(story)
    for name in "web-1", "web-2":
        hosts.run(name, "-ttl", "5s", soak=("-soak", "1s"),
                  command=("sh", "-c", "echo $$ >pid-$HOST; exec sh shop"))
    tab = DataTab(story, start_dashboard(story, hosts.server.address, "-edit").url)
    hosts.wait_for("loaded")
    tab.edit("shop/prod/COLOR", "blue", "green")
    hosts["web-2"].send_signal(signal.SIGSTOP)
    tab.click("Save")
    tab.see("#outcome", "web-2")
    wait_until(lambda: "web-2" not in hosts.reports(), 60, "the end of the frozen host's report")
    hosts["web-2"].send_signal(signal.SIGCONT)
    tab.see("#outcome[data-hosts=loaded]", "2 of 2 hosts loaded the change.")
    for name in hosts:
        (story.directory / f"broken-{name}").touch()
        os.kill(int((story.directory / f"pid-{name}").read_text()), signal.SIGKILL)
    tab.see("#outcome[data-hosts=failed]", "0 of 2 hosts loaded the change.")
    expect(tab.is_shown("#outcome-undo"))


def save_for_hosts(story, **options):
    """Returns the server, the tab, the revision, and a function that reports as the host a or b of `run`."""
    server, tab = open_alone(story, **options)
    first = server.client().put("c/SIZE", "1").revision

    def report(names, state, in_place, target, **fields):
        put_reports(server, names, state, revision=in_place, target_revision=target, keys=1, group="1", **fields)
    report("ab", "loaded", first, first)
    return server, tab, save(tab, "c/SIZE", "1", "2"), report


@test
def a_later_bad_change_is_no_rejection_of_the_save(story):
    server, tab, saved, report = save_for_hosts(story)
    report("a", "loaded", saved, saved)
    tab.see("#outcome[data-hosts=open]", "1 of 2 hosts loaded")
    later = server.client().put("c/COLOR", "red").revision
    report("a", "pending", later, later)
    report("b", "rejected", saved, later)  # its yes was not seen
    tab.see("#outcome[data-hosts=loaded]", "2 of 2 hosts loaded")
    report("a", "rejected", saved - 1, later, cause="crashed")
    tab.see("#outcome[data-hosts=failed]", f"a: crashed with revision {later}. 1 of 2 hosts loaded")

    story.say("a host that fails with the save in place has not loaded it")
    saved = save(tab, "c/SIZE", "2", "3")
    report("a", "reload_failed", saved, saved)
    tab.see("#outcome[data-hosts=failed]", f"a: failed to reload revision {saved}")
    later = server.client().put("c/COLOR", "pink").revision
    report("ab", "pending", saved, later)
    tab.see("#outcome[data-hosts=open]", "Trying it: a, b.")
    report("ab", "rejected", saved, later)
    tab.see("#outcome[data-hosts=failed]", f"a: rejected revision {later}. 1 of 2 hosts loaded")


@test
def a_host_that_leaves_after_its_yes_is_no_failure_while_another_remains(story):
    server, tab, saved, report = save_for_hosts(story)
    client = server.client()
    report("ab", "loaded", saved, saved)
    tab.see("#outcome[data-hosts=loaded]")
    client.delete(".phalanx-mirrors/c/b")
    tab.see("#outcome[data-hosts=open]", "2 of 2 hosts loaded the change. Gone since: b.")
    client.delete(".phalanx-mirrors/c/a")
    tab.see("#outcome[data-hosts=failed]", "a: vanished. 0 of 2 hosts loaded")
    report("a", "loaded", saved, saved)
    tab.see("#outcome[data-hosts=open]", "Gone since: b.")

    story.say("a program that dies in its turn has failed")
    report("b", "pending", saved, saved)
    tab.see("#outcome[data-hosts=open]", "Trying it: b.")
    client.delete(".phalanx-mirrors/c/b")
    tab.see("#outcome[data-hosts=failed]", "b: vanished. 1 of 2 hosts loaded")


@test
def the_output_of_a_check_is_shown_only_on_request(story):
    _, tab, saved, report = save_for_hosts(story, shows_values=False)
    report("a", "rejected", saved - 1, saved, output="login failed with tulip")
    report("b", "pending", saved - 1, saved, output="waiting for its turn")

    def expect_no_output():
        for selector, text in ("#outcome", "a: rejected"), ("#mirrors", "rejected"), ("#mirrors", "waiting for its"):
            tab.see(selector, text)
        expect("tulip" not in tab.text("body"), tab.text("body"))
    expect_no_output()
    tab.click("Show output", "#mirrors button")
    tab.see("#mirrors", "tulip")
    for folder in "c/", "":
        tab.select_folder(folder)
        expect_no_output()
    tab.click("Show output", "#outcome button")
    tab.see("#outcome samp", "tulip")
    show_values(tab)
    tab.see("#mirrors", "tulip")
    tab.evaluate("document.getElementById('show-values').click()")
    expect_no_output()


@test
def a_writer_sees_the_hosts_and_silence_is_no_yes(story):
    find_browser()
    node = story.server(BCRYPT_COST=4).start()
    client, sh = node.client(), Shell(node.address)
    cluster_id = json.loads(node.http("/debug/status")[1])["cluster"]["id"]
    client.put("svc/quiet", "0")
    revision = client.put("svc/prod/site", "0").revision
    grants = [f'Auth/RoleGrantPermission name:"reader" perm:{{permType:READWRITE key:"{name}/" range_end:"{name}0"}}'
              for name in ("svc", ".phalanx-mirrors/svc/prod")]
    enable(client, *READER, *grants)

    def report(name, state, target, output=""):
        fields = {"state": state, "revision": target, "target_revision": target, "keys": 1, "cluster_id": cluster_id,
                  "output": output}
        sh.ok("put", f".phalanx-mirrors/svc/prod/{name}", json.dumps(fields), "-ttl", "1h", "-user", "ann:a")
    for name in "a", "b":
        report(name, "loaded", revision)
    tab = DataTab(story, start_dashboard(story, node.address, "-edit", "-user", "ann:a").url)
    for folder in "", "svc/", "svc/prod/sub/":
        tab.select_folder(folder)
        tab.see("#mirrors-note", "2 hosts, 0 failed, 2 loaded")

    revision = save(tab, "svc/prod/site", "0", "1")
    tab.see("#outcome[data-hosts=open]", "0 of 2 hosts loaded the change. No verdict yet: a, b.")
    report("a", "pending", revision)
    tab.see("#outcome[data-hosts=open]", "Trying it: a. No verdict yet: b.")
    report("a", "loaded", revision)
    tab.see("#outcome[data-hosts=open]", "1 of 2 hosts loaded the change. No verdict yet: b.")
    tab.block("*/edit/hosts*")
    report("b", "rejected", revision, MARKUP)
    tab.see("#outcome[data-hosts=open]", "reports could not be read")
    tab.block()
    tab.see("#outcome[data-hosts=failed] samp", MARKUP)
    expect(tab.is_shown("#outcome-undo") and not tab.is_shown(".evil"))

    story.say("the bar follows a host that recovers, and then one that crashes after its yes")
    report("b", "loaded", revision)
    tab.see("#outcome[data-hosts=loaded]", "2 of 2 hosts loaded the change.")
    report("a", "rejected", revision, "it crashed")
    tab.see("#outcome[data-hosts=failed]", "1 of 2 hosts loaded the change.")

    story.say("a host that the change brings down is missed")
    revision = save(tab, "svc/prod/site", "1", "2")
    sh.ok("del", ".phalanx-mirrors/svc/prod/b", "-user", "ann:a")
    report("a", "loaded", revision)
    tab.see("#outcome[data-hosts=failed]", "b: vanished. 1 of 2 hosts loaded")

    story.say("a yes for a colleague's later value does not count")
    save(tab, "svc/prod/site", "2", "3")
    report("a", "loaded", sh.json("put", "svc/prod/site", "4", "-user", "ann:a")["revision"])
    tab.see("#outcome[data-hosts=failed]", "Another client has changed it since")

    revision = save(tab, "svc/quiet", "0", "1")
    tab.see_revision(revision)
    expect(tab.text("#outcome-hosts") == "" and not tab.is_shown("#mirrors, #outcome[data-hosts]"))
    expect("result=refused" not in node.log(), "a save leaves a refusal in the audit log:", node.log())
    tab.expect_quiet()


if __name__ == "__main__":
    main()

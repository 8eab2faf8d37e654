#!/usr/bin/env python3
"""The dashboard in a real browser, beside a real cluster: it shows what is, and says when it cannot."""

import json
import re
import time

from support import expect, main, test
from support.background import Background
from support.browser import Browser, find_browser
from support.cluster import STEADY, Port
from support.keyed import NEW, OLD, Nodes
from support.pages import Session
from support.data_tab import show_values
from support.queue import grant, start_lock
from support.scene import enable
from support.story import ROOT, is_soon, wait_until
from support.users import READER

REGIONS = ("jnb", "lhr", "ord", "sin", "fra")

# A page that is not reloaded keeps what a test has put there.
MARK = "window.isTheSamePage = true"
IS_MARKED = "window.isTheSamePage === true"

# Without a body while it is loaded again.
IS_LIVE = "document.body?.classList.contains('is-stale') === false"


def start(story, size):
    """A cluster in the regions of the manual, the debug ports kept over restarts."""
    find_browser()  # before the effort
    cluster = story.cluster(size, **STEADY)  # beside a browser, the machine is busy
    for node, region in zip(cluster, REGIONS):
        port = Port()
        story.at_end(port.end)
        node.settings.update(NODE_REGION=region, DEBUG_ADDR=f"127.0.0.1:{port.number}")
    return cluster.start()


def look_at(story, node):
    expect(node.is_serving(), node.name, "does not serve")
    return open_page(story, f"127.0.0.1:{node.debug_port}")


def open_page(story, address):
    browser = Browser(story)
    browser.resize(1440)
    browser.open(f"http://{address}/")
    browser.wait(IS_LIVE, "that the page is live")
    browser.evaluate(MARK)
    return browser


IS_PAST = "document.body.classList.contains('is-past')"


def link_of(name):
    return f"document.querySelector('#peers tr[data-node={name}]')?.dataset.link"


def wait_for_link(browser, name, link):
    browser.wait(f"{link_of(name)} === '{link}'", f"that the row of {name} says {link}")


def wait_for_text(browser, selector, text):
    browser.wait(f"document.querySelector({selector!r})?.textContent === {text!r}",
                 f"that {selector} says {text}")


def shown_leader(browser, cluster):
    """Once the page names it. On a busy machine another one may come meanwhile."""
    def agreed():
        leader = cluster.leader()
        return browser.text("#leader") == leader.name and leader
    return wait_until(agreed, 60, "that the page names the leader")


def count(browser, selector):
    return browser.evaluate(f"document.querySelectorAll({selector!r}).length")


def wait_for_count(browser, selector, number):
    browser.wait(f"document.querySelectorAll({selector!r}).length === {number}", f"{number} of {selector}")


def expect_quiet(browser):
    browser.evaluate("1")  # takes in what the browser has told until now
    expect(browser.complaints == [], browser.complaints)


PAINTED = """(() => {
    const canvas = document.querySelector('#charts canvas');
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    return data.some((value) => value !== 0);
})()"""


@test
def every_panel_is_filled(story):
    cluster = start(story, 5)
    leader = cluster.wait_until_all_follow()
    viewed = cluster.others(leader)[0]
    for i in range(50):
        leader.put(f"key-{i}", b"value")
    browser = look_at(story, viewed)
    shown_leader(browser, cluster)
    wait_for_text(browser, "#health-word", "Healthy")
    wait_for_text(browser, "#failures", "2")
    wait_for_text(browser, "#figure-keys", "50")
    wait_for_text(browser, "#store-revision", "51")
    wait_for_text(browser, "#store-versions", "50")
    wait_for_text(browser, "#store-watchers", "0")
    expect(browser.text("#viewer") == f"{viewed.name} ({viewed.settings['NODE_REGION']})")
    browser.wait("document.querySelector('#quorum').innerText.includes('5 of 5 voters')", "that all are reached")
    for node in cluster:
        wait_for_link(browser, node.name, "self" if node is viewed else "ok")
    wait_for_count(browser, "#topology .edge.is-ok", 10)
    browser.wait("[...document.querySelectorAll('#matrix tbody td')].filter((cell) =>"
                 " Number(cell.textContent) >= 0).length === 20", "twenty round trips")
    for selector, number in (("#topology .node", 5), ("#topology .node.is-leader", 1),
                             ("#topology .land[visibility=visible]", 1), ("#logs .log rect.applied", 5)):
        wait_for_count(browser, selector, number)
    expect(count(browser, "#charts .chart:not([hidden])") >= 7)
    browser.wait(PAINTED, "that the charts are drawn")
    browser.wait("document.querySelectorAll('#timeline li').length > 0", "that the timeline has begun")
    expect_quiet(browser)


@test
def a_leader_shows_how_far_the_others_are(story):
    leader = start(story, 3).wait_until_all_follow()
    for i in range(10):
        leader.put(f"key-{i}", b"value")
    browser = look_at(story, leader)
    browser.wait("[...document.querySelectorAll('#peers td[data-name=match]')]"
                 ".filter((cell) => Number(cell.innerText) >= 10).length === 2", "both have ten entries")
    browser.wait("[...document.querySelectorAll('#peers td[data-name=lag]')]"
                 ".every((cell) => cell.innerText === '0')", "nobody lags")
    expect(not browser.evaluate("document.getElementById('peers-note').checkVisibility()"))
    expect_quiet(browser)


@test
def it_fits_a_small_screen(story):
    browser = look_at(story, start(story, 3).leader())
    for width in (360, 768, 1440):
        browser.resize(width)
        browser.wait(f"document.documentElement.scrollWidth <= {width} && innerWidth === {width}",
                     f"that it fits {width} pixels")
    expect_quiet(browser)


def example():
    with open(ROOT / "test/debug/status_example.json", encoding="utf-8") as file:
        return json.load(file)


def changed(**changes):
    """The example with fields changed: cluster__voters=1 is that of its object."""
    status = example()
    for name, value in changes.items():
        *folders, field = name.split("__")
        place = status
        for folder in folders:
            place = place[folder]
        expect(field in place, name)
        place[field] = value
    return status


def all_are_well():
    status = changed(cluster__voters_in_reach=3, cluster__failures_left=1)
    for peer in status["raft"]["peers"]:
        peer["connected"] = True
    status["mesh"][2] = {**status["mesh"][1], "id": "node-2", "identity": "00000000000000a2"}
    return {**status, "findings": []}


def finding(name, severity="warning", about="", figure="", section="peers"):
    return {"name": name, "severity": severity, "for_ms": 65000, "about": about, "figure": figure,
            "section": section, "text": f"this is {name}"}


def judged(*findings):
    return {**all_are_well(), "findings": list(findings)}


def refusing(status, reason):
    return {**status, "verdicts": {**status["verdicts"], "accepts_writes": {"ok": False, "reason": reason}}}


VERDICTS = [
    ("Healthy", all_are_well()),
    ("No redundancy", example()),
    ("Degraded", changed(cluster__failures_left=1)),
    ("Degraded", judged(finding("SlowDisk"))),
    ("At risk", judged(finding("Damage", "critical"), finding("SlowDisk"))),
    ("Puts refused", refusing({**all_are_well(), "store": {**example()["store"], "alarm": "NOSPACE"}}, "NOSPACE")),
    ("Puts refused", {**judged(finding("PhalanxDiskFull", "critical")), "verdicts": None,  # a past moment
                      "mesh": [{**member, "disk_full": True} for member in all_are_well()["mesh"]]}),
    ("At risk", judged(finding("PhalanxDiskFull", "critical"))),
    ("No quorum", refusing(changed(cluster__voters_in_reach=1, leader_id=""), "the member knows no leader")),
    ("No redundancy", changed(cluster__voters_in_reach=1)),  # a follower that reaches only its leader
    ("No leader", changed(leader_id="")),
    ("Waiting", changed(cluster__voters=0, cluster__quorum=0, leader_id="")),
    ("Stalled", changed(node__sound=False)),
    ("Puts refused", refusing(all_are_well(), "sealed")),
    ("Catching up", {**all_are_well(), "node": {**example()["node"], "ready": False}}),
]


def better(moves_in_ms):
    return {"id": "node-1", "for_ms": 1, "moves_in_ms": moves_in_ms}


ADVICE = [
    ("lhr would save 145 ms per request. Leadership moves in 2\u00a0min\u00a00\u00a0s.", example()),
    ("lhr would save 145 ms per request. The transfer is blocked.",
     changed(placement__better=better(None))),
    ("", changed(placement__better=None)),
    ("", changed(leader_id="")),
    ("Pinned to lhr, fra.", changed(placement__better=None, placement__mode="pinned",
                                    placement__pinned="lhr,fra")),
    ("node-2 is preferred. Leadership is moving.",
     changed(placement__mode="pinned", placement__better={**better(0), "id": "node-2"})),
    ("Transferred manually: placement is paused for an hour.",
     changed(placement__better=None, placement__held="node-0")),
    ("Automatic placement is off.", changed(placement__better=None, placement__mode="off")),
]


@test
def it_judges_health_and_the_leaders_place_in_words(story):
    browser = look_at(story, story.cluster(1).start()["a"])
    for word, status in VERDICTS:
        judged = browser.evaluate("import('/dashboard.js').then(({ modelOf }) =>"
                                  f" modelOf({json.dumps(status)}).health.word)")
        expect(judged == word, judged, "instead of", word)
    for advice, status in ADVICE:
        said = browser.evaluate("import('/dashboard.js').then(({ adviceOf }) =>"
                                f" adviceOf({json.dumps(status)}))")
        expect(said == advice, said, "instead of", advice)
    expect_quiet(browser)


SHOW_READS = """import('/dashboard.js').then(({ modelOf, createReads }) => {
    createReads()(modelOf(STATUS));
    return [document.getElementById('reads').hidden, document.getElementById('readers-key').hidden,
        ...[...document.querySelectorAll('#reads-table tbody:last-child tr')].map((row) => row.innerText)];
})"""


@test
def it_says_where_reads_are_answered(story):
    browser = look_at(story, story.cluster(1).start()["a"])
    expect(browser.evaluate("document.getElementById('reads').hidden"), "only the leader answers")
    shown = browser.evaluate(SHOW_READS.replace("STATUS", json.dumps(example())))
    expect(shown[:2] == [False, False], shown)
    expect([line.split() for line in shown[2:]] == [["all", "others", "leader", "jnb", "160", "ms"],
                                                    ["config/\u2026", "everywhere", "jnb,", "lhr", "\u2013"]], shown)
    expect_quiet(browser)


# What the panels show of a status, until the next one comes.
SHOW_ALL = """import('/dashboard.js').then((page) => {
    const model = page.modelOf(STATUS);
    page.showGlance(model);
    for (const panel of ['Topology', 'Matrix', 'Peers', 'Reads', 'Logs']) page[`create${panel}`]()(model);
    page.createTimeline(() => {}).add(ENTRY);
    return (CHECK)();
})"""
ENTRY = {"id": "1-1", "at_ms": 0, "level": "warn", "kind": "peer_lost", "text": "node-2 is disconnected"}


def show_all(browser, status, entry, check, **words):
    """What the function `check` of JavaScript says while this is shown."""
    script = SHOW_ALL.replace("STATUS", json.dumps(status)).replace("ENTRY", json.dumps(entry))
    for word, text in words.items():
        script = script.replace(word, text)
    return browser.evaluate(script.replace("CHECK", check))


@test
def what_operators_name_is_only_text(story):
    evil = '<img src="x" onerror="document.title=1"><b class="evil">'
    status = json.loads(json.dumps(example()).replace("node-0", "EVIL").replace("jnb", "EVIL"))
    entry = {**ENTRY, "level": "EVIL", "kind": "EVIL", "text": "EVIL"}
    browser = look_at(story, story.cluster(1).start()["a"])
    shown = show_all(browser, status, entry, "() => document.body.textContent.split('onerror').length - 1",
                     EVIL=json.dumps(evil)[1:-1])
    expect(shown > 10, "it is not shown at all")
    expect(count(browser, ".evil, img[src=x]") == 0, "a name became a part of the page")
    expect_quiet(browser)


# When the page first named another leader, by the clock of the timeline.
WATCH = """(() => {
    const node = document.getElementById('leader');
    window.leaders = [];
    new MutationObserver(() => window.leaders.push([node.textContent, Date.now()]))
        .observe(node, { childList: true, characterData: true, subtree: true });
})()"""


def seconds_to_show(browser, cluster, old):
    """Kills the leader; how long after the next election the page shows a new one, be it that one or
    its successor."""
    old.kill()
    killed = 1000 * time.time()
    cluster.leader(among=cluster.others(old))
    elected = time.time()
    shown = browser.wait(f"window.leaders.find(([name, at]) => at > {killed} && !['none', '{old.name}']"
                         ".includes(name))?.[1]", "that the page names a new leader")
    return shown / 1000 - elected


@test
def a_new_leader_shows_within_two_seconds(story):
    cluster = start(story, 5)
    leader = cluster.wait_until_all_follow()
    viewed = cluster.others(leader)[0]
    browser = look_at(story, viewed)
    leader = shown_leader(browser, cluster)
    while leader is viewed:  # after an election on a busy machine
        story.cli("transfer-leader", cluster.others(viewed)[0].name, "-addr", viewed.address)
        leader = shown_leader(browser, cluster)
    browser.evaluate(WATCH)
    delays = []
    while len(delays) < 3 and leader is not viewed:  # a busy machine gets another chance
        delays.append(seconds_to_show(browser, cluster, leader))
        wait_for_link(browser, leader.name, "lost")
        if is_soon(delays[-1], 2):
            break
        leader.launch()
        leader = cluster.wait_until_all_follow()
    story.say("shown", delays, "s after the election")
    expect(is_soon(min(delays), 2), delays)
    expect(browser.evaluate(IS_MARKED), "it was loaded again")
    expect_quiet(browser)


@test
def the_row_of_a_node_cut_off_says_so(story):
    cluster = start(story, 5)
    leader = cluster.wait_until_all_follow()
    viewed, lost = cluster.others(leader)[:2]
    browser = look_at(story, viewed)
    wait_for_link(browser, lost.name, "ok")
    cluster.cut([lost], cluster.others(lost))
    wait_for_link(browser, lost.name, "lost")
    row = f"document.querySelector('#peers tr[data-node={lost.name}]')"
    browser.wait(f"{row}.innerText.includes('unreachable')", "that it says so in words")
    wait_for_text(browser, "#health-word", "Degraded")
    wait_for_text(browser, "#failures", "1")
    browser.wait("document.querySelectorAll('#topology .edge.is-lost').length >= 4", "four lost edges")
    cluster.heal()
    wait_for_link(browser, lost.name, "ok")
    wait_for_text(browser, "#health-word", "Healthy")
    expect(browser.evaluate(IS_MARKED), "it was loaded again")
    expect_quiet(browser)


@test
def the_map_shows_a_detour_and_calls_nobody_unreachable(story):
    cluster = start(story, 3)
    leader = cluster.wait_until_all_follow()
    expect(story.cli("leader", "off", "-addr", leader.address, "-timeout", "60s").status == 0)
    away, relay = cluster.others(leader)
    browser = look_at(story, away)
    cluster.cut([leader], [away])
    browser.wait("document.querySelector('#topology .edge.is-detour title')"
                 f"?.textContent.includes('detour through {relay.name}')", "the detour")
    wait_for_link(browser, leader.name, "ok")
    browser.wait("!document.querySelector('#topology .edge.is-lost')", "no lost edge")
    expect_quiet(browser)


@test
def it_goes_grey_without_its_node_and_recovers(story):
    cluster = start(story, 3)
    leader = cluster.wait_until_all_follow()
    viewed = cluster.others(leader)[0]
    browser = look_at(story, viewed)
    viewed.pause()
    browser.wait(f"!({IS_LIVE})", "that a silent node makes it grey")
    expect("no data since" in browser.text("#stream"), browser.text("#stream"))
    viewed.resume()
    browser.wait(IS_LIVE, "that it is live again")
    viewed.kill()
    browser.wait(f"!({IS_LIVE})", "that a dead node makes it grey")
    wait_for_text(browser, "#health-word", "Unknown")
    viewed.launch()
    browser.wait(IS_LIVE, "that it is live again")
    wait_for_text(browser, "#health-word", "Healthy")
    expect(browser.evaluate(IS_MARKED), "it was loaded again")


@test
def it_asks_again_for_files_that_were_lost(story):
    node = story.cluster(1).start()["a"]
    expect(node.is_serving(), "it does not serve")
    browser = Browser(story)
    for lost in ("charts.js", "uplot.js", "dashboard.css"):
        browser.block(f"*/{lost}")
        browser.open(f"http://127.0.0.1:{node.debug_port}/")
        expect(not browser.evaluate(IS_LIVE), "it is live without", lost)
        browser.block()
        browser.wait(IS_LIVE, f"that it is live after it had lost {lost}")


@test
def it_can_be_used_from_the_keyboard(story):
    browser = look_at(story, story.cluster(1).start()["a"])
    focused = "document.activeElement"
    browser.press("Tab", "Tab", 9)
    expect(browser.evaluate(f"{focused}.className") == "skip")
    browser.evaluate("document.getElementById('slider').focus()")
    browser.press("ArrowLeft", "ArrowLeft", 37)
    browser.wait(IS_PAST, "that the arrow leads to the past")
    browser.evaluate("document.getElementById('to-now').focus()")
    browser.press(" ", "Space", 32)
    browser.wait(f"!({IS_PAST})", "that the space bar presses the button")
    browser.evaluate("document.getElementById('timeline-level').value = 'error';"
                     "document.getElementById('timeline-level').dispatchEvent(new Event('change'))")
    expect(count(browser, "#timeline li:not([hidden]):not([data-level=error])") == 0)
    expect(count(browser, "[aria-live]") == 1, "one thing is read out, not each tick")
    expect_quiet(browser)


def wait_for_cells(browser, table, rows):
    cells = (f"JSON.stringify([...document.querySelectorAll('{table} tbody tr')].filter((row) => row.checkVisibility())"
             f".map((row) => [...row.children].slice(0, {len(rows[0])}).map((cell) => cell.lastChild.textContent)))")
    browser.wait(f"{cells} === JSON.stringify({json.dumps(rows)})", f"that {table} shows {rows}")


def follow(browser, selector, text):
    browser.wait(f"(() => {{ const link = [...document.querySelectorAll('{selector} a')].find((a) => a.checkVisibility()"
                 f" && a.textContent === {json.dumps(text)}); link?.click(); return Boolean(link); }})()", f"a link {text}")


def expect_to_fit(browser):
    for width in (390, 1440):
        browser.resize(width)
        browser.wait(f"document.documentElement.scrollWidth <= {width} && innerWidth === {width}",
                     f"that it fits {width} pixels")


EVIL = '<img src="x" class="evil">#?&%41'


@test
def the_data_tab_leads_from_folders_to_a_diff(story):
    node = story.cluster(1, DEBUG_KEYS="on").start()["a"]
    client = node.client()
    browser = look_at(story, node)
    follow(browser, ".tabs", "Data")
    show_values(browser)
    wait_for_cells(browser, "#folders-table", [["total", "0"]])
    key = b"app/\xff/" + EVIL.encode()
    for value in (f"size=1 {EVIL} color=red", f"size=2 {EVIL} color=red " + "x" * 300):
        client.put(key, value)
    client.delete(key)
    lock = start_lock(client, "job", grant(client)).result().key.decode()
    wait_for_cells(browser, "#folders-table", [["app/", "0"], ["job/", "1"], ["total", "1"]])  # by itself
    wait_for_cells(browser, "#locks-table", [["job", "holder", lock]])
    wait_for_cells(browser, "#leases-table", [[lock.split("/")[1], lock]])
    expect_to_fit(browser)
    follow(browser, "#folders", "app/")
    follow(browser, "#folders", r"app/\xff/")
    follow(browser, "#largest", rf"app/\xff/{EVIL} (deleted)")
    wait_for_count(browser, "#versions li", 3)
    heads = browser.evaluate("[...document.querySelectorAll('#versions li > p')].map((head) => head.textContent)")
    for head, start_of in zip(heads, ("revision 4deleted", "revision 3updated", "revision 2created")):
        expect(re.match(start_of + r"\d{4}-\d\d-\d\dT.*Z127\.0\.0\.1", head), head)
    changes = browser.evaluate("[...document.querySelectorAll('#versions :is(del, ins)')].map((part) => part.localName + part.textContent)")
    expect(changes == ["del1", "ins2", "ins " + "x" * 300], changes)
    expect(re.search(r"phalanx undo -hex 6170702fff2f[0-9a-f]+ -revisions 4", browser.text("#versions")))
    expect(EVIL in browser.text("#versions") and count(browser, ".evil") == 0, "data became a part of the page")
    expect_to_fit(browser)
    browser.evaluate("history.back()")
    wait_for_cells(browser, "#folders-table", [["in no folder", "0"], ["total", "0"]])
    follow(browser, ".tabs", "Overview")
    browser.wait("/^[\\d.]+ kB$/.test(document.getElementById('figure-size').innerText)", "the store's size")
    expect(browser.evaluate(IS_MARKED), "it was loaded again")
    expect_quiet(browser)


@test
def the_data_tab_lists_mirrors_for_those_who_may_read_their_reports(story):
    server = story.server(BCRYPT_COST=4, DEBUG_KEYS="on").start()
    client = server.client()
    client.put("p/1", "x" * 300 + EVIL)
    client.put(".phalanx-mirrors/q/hidden", "{}")
    enable(client, *READER, 'Auth/RoleGrantPermission name:"reader" '
           'perm:{permType:READWRITE key:".phalanx-mirrors/p/" range_end:".phalanx-mirrors/p0"}')
    for name, check in ("a", "true"), ("b", "! cat b/1"):
        mirror = Background(story, server.address, "mirror", "p/", name, "-report", "-hostname", name, "-check", check,
                            "-user", "ann:a")
    url = Background(story, server.address, "dashboard", "-user", "ann:a").wait_for("\n").output().split()[0]
    browser = Browser(story)
    browser.open(url)
    follow(browser, "#mirrors-alert", "1 of 2 mirrors failed. b: rejected revision 2")
    browser.wait("document.getElementById('mirrors').checkVisibility()", "the table")
    follow(browser, "#readable", "p/")
    wait_for_cells(browser, "#mirrors-table", [["b", "p/", "\u2013", "rejected revision 2"], ["a", "p/", "2", "loaded revision 2"]])
    expect(count(browser, "#mirrors [data-tone=bad]") == 1)
    show_values(browser)
    browser.wait("document.getElementById('mirrors').innerText.includes('xxx')", "the output")
    expect(EVIL in browser.text("#mirrors") and count(browser, ".evil") == 0, "output became a part of the page")
    expect_to_fit(browser)
    expect_quiet(browser)
    reports = "debug/data?view=values&prefix=.phalanx-mirrors/"
    expect(browser.evaluate(f"fetch('{reports}').then((response) => response.status)") == 403)
    expect(server.http(f"/{reports}p/")[0] == 401)
    mirror.terminate()
    follow(browser, ".tabs", "Overview")
    browser.wait("document.getElementById('mirrors-alert').hidden", "the end of the alert")


@test
def the_overview_reads_no_reports_where_that_needs_a_password(story):
    server = story.server(BCRYPT_COST=4, DEBUG_KEYS="on").start()
    enable(server.client(), *READER)
    browser = Browser(story)
    browser.open(f"http://127.0.0.1:{server.debug_port}/")
    wait_for_text(browser, "#health-word", "Healthy")
    expect(server.http("/debug/data?view=readable")[0] == 401)
    wait_until(lambda: "action=Browse" in server.log(), 30, "the refusal of that request")
    expect(server.log().count("action=Browse") == 1, "the page was refused too")
    expect_quiet(browser)


@test
def the_data_tab_shows_plain_revisions_and_utc_and_keeps_the_focus(story):
    source, server = story.server().start(), story.server(DEBUG_KEYS="on")
    saved = story.directory / "saved"
    for words in (("save", saved, "-addr", source.address),
                  ("restore", saved, "-data-dir", server.data_dir, "-bump-revision", 10**11, "-mark-compacted")):
        done = story.cli("snapshot", *words)
        expect(done.status == 0, done)
    revision = str(server.start().put("key", "value").revision)
    browser = Browser(story)
    browser.set_time_zone("Asia/Singapore")
    browser.open(f"http://127.0.0.1:{server.debug_port}/")
    wait_for_text(browser, "#store-revision", revision)
    follow(browser, ".tabs", "Data")
    browser.wait("(({ innerText, dateTime }) => dateTime && innerText.endsWith(`${dateTime.slice(11, 19)} UTC`))"
                 "(document.getElementById('data-as-of'))", "the time in UTC")
    expect_to_fit(browser)
    follow(browser, "#largest", "key")
    wait_for_text(browser, "#versions b", f"revision {revision}")
    expect(browser.evaluate("document.activeElement.id") == "crumbs")
    expect_quiet(browser)


@test
def keys_are_not_shown_unless_asked_for(story):
    browser = look_at(story, story.cluster(1).start()["a"])
    follow(browser, ".tabs", "Data")
    browser.wait("document.getElementById('data-off').checkVisibility()", "that it says how to get the data view")
    expect(not browser.evaluate("document.getElementById('tree').checkVisibility()"))
    expect_quiet(browser)


# The texts whose contrast to what is behind them is too low, each with its ratio: 4.5 is what the Web
# Content Accessibility Guidelines ask for. Bars behind figures count as they are at their right end.
FAINT_TEXTS = """() => {
    const canvas = document.createElement('canvas').getContext('2d', { willReadFrequently: true });
    const pixel = (colors) => {
        colors.forEach((color) => { canvas.fillStyle = color; canvas.fillRect(0, 0, 1, 1); });
        return [...canvas.getImageData(0, 0, 1, 1).data];
    };
    const groundsOf = (node) => {
        const style = getComputedStyle(node);
        const bar = style.backgroundImage.match(/rgba?\([^)]*\)/) ?? [];
        return [...(node.parentElement ? groundsOf(node.parentElement) : []), style.backgroundColor, ...bar];
    };
    const light = (color) => color.slice(0, 3).map((value) => value / 255)
        .map((value) => (value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4))
        .reduce((sum, value, i) => sum + value * [0.2126, 0.7152, 0.0722][i], 0);
    const ratio = (node) => {
        const grounds = groundsOf(node);
        const { fill, color } = getComputedStyle(node);
        const lights = [pixel(grounds), pixel([...grounds, node.closest('svg') ? fill : color])].map(light);
        return (Math.max(...lights) + 0.05) / (Math.min(...lights) + 0.05);
    };
    const hasText = (node) => [...node.childNodes].some((child) => child.nodeType === 3 && child.data.trim());
    const texts = [...document.body.querySelectorAll('*')].filter((node) => node.checkVisibility() && hasText(node)
        && !node.closest('title, option, .skip'));
    const faint = texts.map((node) => [node.textContent, node.className, ratio(node)]).filter(([, , value]) => value < 4.5);
    return { count: texts.length, faint };
}"""


WHAT_IS_WRONG = """() => {
    const link = document.getElementById('health-text');
    const others = [...document.querySelectorAll('#findings a')];
    const marked = [...document.querySelectorAll('#peers td[data-tone=warn]')];
    return [
        [link.innerText, link.getAttribute('href')],
        others.map((other) => [other.innerText, other.getAttribute('href')]),
        marked.map((cell) => [cell.closest('tr').dataset.node, cell.dataset.name, cell.innerText[0], cell.title]),
    ];
}"""


ROW_OF_NODE_2 = """() => ['role', 'state', 'match', 'lag'].map((name) => document.querySelector(
    `#peers tbody:last-child [data-node=node-2] [data-name=${name}] a`).textContent)"""


@test
def it_says_what_is_wrong_and_where(story):
    browser = look_at(story, story.cluster(1).start()["a"])
    status = judged(finding("Elections", "critical", section="timeline"),
                    finding("SlowDisk", about="node-1", figure="sync_p99_ms"))
    worst, others, marked = show_all(browser, status, ENTRY, WHAT_IS_WRONG)
    expect(worst == ["this is Elections", "#timeline"], worst)
    expect(others == [["this is SlowDisk", "#peers"]], others)
    expect(marked == [["node-1", "sync", "!", "this is SlowDisk"]], marked)
    lost = show_all(browser, example(), ENTRY, ROW_OF_NODE_2)  # as a killed leader, it has acknowledged nothing
    expect(lost == ["voter", "unreachable", "\u2013", "\u2013"], lost)
    browser.open(browser.origin)
    _, others, marked = show_all(browser, judged(), ENTRY, WHAT_IS_WRONG)
    expect((others, marked) == ([], []), others, marked)
    edge = finding("PhalanxNoFailureLeft", "critical")
    for status, is_said in ((example(), True), (all_are_well(), False),
                            (changed(cluster__voters_in_reach=1, leader_id=""), False)):
        worst, others, _ = show_all(browser, {**status, "findings": [edge]}, ENTRY, WHAT_IS_WRONG)
        expect((edge["text"] in str([worst, others])) == is_said, status["cluster"], worst, others)
    expect_quiet(browser)


def was(name, minutes, text, also_on=()):
    """Of the past, from and until so many minutes."""
    return {**finding(name), "text": text, "also_on": also_on, "from_ms": minutes[0] * 60000,
            "until_ms": minutes[1] * 60000}


SHOW_INCIDENTS = """import('/dashboard.js').then(({ createIncidents }) => {
    const ways = [];
    createIncidents((atMs) => ways.push(atMs))({ cluster: CLUSTER, atMs: 3000000, nowMs: 6000000, range: '1h' });
    const items = [...document.querySelectorAll('#incidents li')];
    const said = items.map(({ children: [, ...parts] }) => parts.map((part) => part.innerText));
    items[0].querySelector('a').click();
    return [said, ways, location.hash];
})"""


@test
def it_says_what_was_wrong_before_and_leads_there(story):
    browser = look_at(story, story.cluster(1).start()["a"])
    incidents = [[was("DiskFull", (30, 34), "the disk was full"), was("Away", (31, 33), "b was away")],
                 [was("Later", (49, 51), "it ended after the moment that is shown")],
                 [was("Rotation", (10, 12), "a had two keys", ["b", "c"])]]
    cluster = {"incidents": [{"facts": facts} for facts in incidents], "incident_count": 3, "members": []}
    said, ways, part = browser.evaluate(SHOW_INCIDENTS.replace("CLUSTER", json.dumps(cluster)))
    expect(said == [["the disk was full", "for 4 min 0 s, 00:30:00 UTC to 00:34:00 UTC, 1 h 6 min ago [DiskFull]",
                     "at the same time: b was away (2 min 0 s from 00:31:00 UTC)"],
                    ["a had two keys", "for 2 min 0 s, 00:10:00 UTC to 00:12:00 UTC, 1 h 28 min ago [Rotation]",
                     "also on b, c"]], said)
    expect((ways, part) == ([32 * 60000], "#peers"), ways, part)
    expect_quiet(browser)


@test
def it_names_each_alert_with_its_advice(story):
    browser = look_at(story, story.cluster(1).start()["a"])
    status = judged({**finding("PhalanxDamage", "critical"), "advice": "run `phalanx <b>` now"},
                    *({**finding("PhalanxSlowDisk", about=name), "advice": "look"} for name in ("node-1", "node-2")))
    rows = show_all(browser, status, ENTRY, """() => [...document.querySelectorAll('#advice li')].map(
        (row) => [...row.children].map((part) => part.innerText))""")
    expect(rows == [["PhalanxDamage", "run phalanx <b> now"], ["PhalanxSlowDisk", "look"]], rows)
    expect_quiet(browser)


@test
def one_key_rotation_is_one_past_incident(story):
    find_browser()
    file = story.directory / "gossip.key"
    file.touch(0o600)
    file.write_text(OLD)
    node = Nodes(story, 3, GOSSIP_KEY_FILE=file, **STEADY).start()[0]

    def rotating():
        return [one["name"] for one in json.loads(node.http("/debug/status")[1])["findings"]].count("PhalanxKeyRotation")
    for keys, count in ((f"{OLD},{NEW}", 3), (NEW, 0)):
        file.write_text(keys)
        wait_until(lambda count=count: rotating() == count, 60, f"that {count} members list two keys")
    browser = open_page(story, f"127.0.0.1:{node.debug_port}")
    rows = "[...document.querySelectorAll('#incidents li')].map((li) => li.innerText).filter((t) => /2 keys/.test(t))"
    browser.wait(f"['n0', 'n1', 'n2'].every((name) => {rows}.join().includes(name))", "that all members are named")
    expect(len(browser.evaluate(rows)) == 1, browser.evaluate(rows))


SHOW_LOAD = """import('/dashboard.js').then(({ modelOf, createClients }) => {
    createClients()(modelOf(STATUS));
    return document.getElementById('load').innerText;
})"""


# The lines that each client's address takes.
ADDRESS_LINES = """import('/dashboard.js').then(({ modelOf, createClients }) => {
    document.getElementById('load-clients').replaceChildren();
    createClients()(modelOf(STATUS, { members: [], clients: CLIENTS }));
    return [...document.querySelectorAll('#load-clients tbody th a')].map((link) => {
        const range = new Range();
        range.selectNodeContents(link);
        return range.getClientRects().length;
    });
})"""


@test
def it_says_what_clients_do(story):
    node = story.cluster(1, DEBUG_KEYS="on").start()["a"]
    browser = look_at(story, node)
    load = example()["load"]
    (error,), (client,), (busiest,) = load["errors"], load["clients"], load["writes"]
    shown = browser.evaluate(SHOW_LOAD.replace("STATUS", json.dumps(example())))
    for text in (error["reason"], str(error["recent"]), "KVService/Put", client["address"], busiest["prefix"]):
        expect(text in shown, text, "is not in", shown)
    members = [{"id": f"phalanx-node-{number}", "per_s": 1234} for number in range(5)]
    clients = json.dumps([{**client, "address": "127.0.0.2", "user": "", "mean_per_s": 1234, "members": members}])
    for width in (1280, 1680):
        browser.resize(width)
        lines = browser.evaluate(ADDRESS_LINES.replace("STATUS", json.dumps(example())).replace("CLIENTS", clients))
        expect(lines == [1], width, lines)
    expect_quiet(browser)


@test
def it_shows_the_log_by_level_and_finds_levels_and_elections(story):
    browser = look_at(story, story.cluster(1).start()["a"])
    expect(count(browser, "#log li") == 0, "it was read before anybody saw it")
    browser.evaluate("document.getElementById('log').scrollIntoView()")
    browser.wait("document.querySelectorAll('#log li').length > 0", "the log")
    expect("serving" in browser.text("#log"), browser.text("#log"))
    for word, text in ("election", "became leader"), ("INFO", "serving"), ("", "serving"):
        browser.evaluate(f"document.getElementById('log-search').value = '{word}';"
                         "document.getElementById('log-search').dispatchEvent(new Event('input'))")
        expect(text in browser.text("#log"), word, browser.text("#log"))
    browser.evaluate("document.getElementById('log-level').value = 'error';"
                     "document.getElementById('log-level').dispatchEvent(new Event('change'))")
    expect(count(browser, "#log li:not([hidden]):not([data-level=error])") == 0)
    expect_quiet(browser)


@test
def its_texts_can_be_read_in_both_themes(story):
    browser = look_at(story, story.cluster(1).start()["a"])
    grounds = set()
    for theme in ("dark", "light"):
        browser.prefer("prefers-color-scheme", theme)
        told = show_all(browser, example(), ENTRY, FAINT_TEXTS)
        expect(told["count"] > 100, told["count"], "texts are too few")
        expect(told["faint"] == [], theme, told["faint"])
        grounds.add(browser.evaluate("getComputedStyle(document.body).backgroundColor"))
    expect(len(grounds) == 2, "both themes look the same")


@test
def a_node_alone_says_how_to_make_it_three(story):
    find_browser()
    session = Session(story)
    session.start_server("NODE_ID=node-1 DATA_DIR=./data GRPC_ADDR=127.0.0.1:9000 "
                         "DEBUG_ADDR=127.0.0.1:8080 phalanx-server")
    browser = open_page(story, session.here("127.0.0.1:8080"))
    browser.wait("document.getElementById('start-put').textContent", "that it says what to type")
    for selector in ("#start-put", "#start-nodes"):
        session.run_block(browser.evaluate(f"document.querySelector('{selector}').textContent + '\\n'"))
    wait_for_text(browser, "#figure-keys", "1")
    browser.wait("document.querySelectorAll('#shields .is-up').length === 3", "three voters")
    wait_for_text(browser, "#failures", "1")
    expect(not browser.evaluate("document.getElementById('start').checkVisibility()"))
    expect_quiet(browser)


def history_of(node):
    return json.loads(node.http("/debug/history?points=1000")[1])


def moment_without(node, lost):
    """In the middle of the time in which `node` had no connection to `lost`: None while that is short."""
    history = history_of(node)
    columns = [member["connected"] or [] for member in history["mesh"] if member["id"] == lost.name]
    times = [at for column in columns for at, connected in zip(history["at_ms"], column) if connected is False]
    return times[len(times) // 2] if len(times) >= 5 else None


def search(browser):
    return browser.evaluate("location.search")


@test
def it_leads_back_to_what_was(story):
    cluster = start(story, 3)
    leader = cluster.wait_until_all_follow()
    viewed, lost = cluster.others(leader)
    lost.kill()
    at_ms = wait_until(lambda: moment_without(viewed, lost), 60, "a past without a node")
    lost.launch()
    cluster.wait_until_all_follow()
    browser = look_at(story, viewed)
    wait_for_link(browser, lost.name, "ok")
    browser.wait(f"{lane_of(lost)}?.querySelector('.away').getAttribute('d')",
                 "that what was before the page was opened is on it")
    browser.evaluate("window.slider = document.getElementById('slider');"
                     f"slider.value = {at_ms};"
                     "for (const type of ['input', 'change']) slider.dispatchEvent(new Event(type))")
    wait_for_link(browser, lost.name, "lost")
    expect(browser.evaluate(IS_PAST))
    there = search(browser)
    expect(there.startswith("?at="), there)
    browser.evaluate("history.back()")
    wait_for_link(browser, lost.name, "ok")
    expect((search(browser), browser.evaluate(IS_PAST)) == ("", False))
    browser.evaluate("history.forward()")
    wait_for_link(browser, lost.name, "lost")
    browser.evaluate("document.getElementById('to-now').click()")
    wait_for_link(browser, lost.name, "ok")
    expect(browser.evaluate(IS_MARKED), "it was loaded again")
    browser.open(browser.origin + there)
    wait_for_link(browser, lost.name, "lost")
    expect(browser.evaluate(IS_PAST))
    expect_quiet(browser)


def lane_of(node):
    return f"[...document.querySelectorAll('#lanes .lane')].find((lane) => lane.innerText.trim() === '{node.name}')"


@test
def it_stands_still_for_those_who_prefer_that(story):
    browser = look_at(story, story.cluster(1).start()["a"])
    expect(browser.text("#pulses") == "Pulses: on", browser.text("#pulses"))
    browser.prefer("prefers-reduced-motion", "reduce")
    browser.open(browser.origin)
    browser.wait(IS_LIVE, "that it is live")
    expect(browser.text("#pulses") == "Pulses: off", browser.text("#pulses"))


if __name__ == "__main__":
    main()

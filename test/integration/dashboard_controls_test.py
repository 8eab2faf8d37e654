#!/usr/bin/env python3
"""The overview with a mouse, a finger and a keyboard, and its first screen on a phone."""

import json

from support import expect, main, test
from support.browser import Browser, find_browser
from support.cluster import STEADY

IS_PAST = "document.body.classList.contains('is-past')"
PHONE = (390, 700)


def look_at(story, node, size=(1440, 900)):
    expect(node.is_serving(), "it does not serve")
    browser = Browser(story)
    browser.resize(*size)
    browser.open(f"http://127.0.0.1:{node.debug_port}/")
    browser.wait("document.getElementById('slider').max", "the first status")
    return browser


def look_at_one(story, size=(1440, 900), **settings):
    find_browser()
    return look_at(story, story.cluster(1, **settings).start()["a"], size)


def on_the_line(browser, share):
    return browser.evaluate("(() => { const slider = document.getElementById('slider');"
                            "slider.scrollIntoView({ block: 'center' }); const box = slider.getBoundingClientRect();"
                            f"return [box.left + {share} * (box.width - 1), box.top + box.height / 2]; }})()")


def wait_for_text(browser, selector, text):
    browser.wait(f"document.querySelector({selector!r}).innerText === {text!r}", f"that {selector} says {text}")


@test
def the_right_end_is_now_and_the_past_shows_the_present_verdict(story):
    find_browser()
    cluster = story.cluster(3, **STEADY).start()
    viewed, *others = cluster
    cluster.wait_until_all_follow()
    browser = look_at(story, viewed)
    browser.drag(on_the_line(browser, 0.9), on_the_line(browser, 0.5))
    wait_for_text(browser, "#past-health", "Now: Healthy")
    browser.drag(on_the_line(browser, 0.5), on_the_line(browser, 1))
    expect(not browser.evaluate(IS_PAST) and browser.evaluate("location.search") == "")
    browser.press("ArrowLeft", "ArrowLeft", 37)
    browser.wait(IS_PAST, "the past")
    for node in others:
        node.kill()
    wait_for_text(browser, "#past-health", "Now: No quorum")
    viewed.kill()
    wait_for_text(browser, "#past-health", "Now: Unknown")
    expect(browser.complaints == [], browser.complaints)


@test
def a_finger_scrolls_the_page_upward_and_moves_the_line_sideways(story):
    browser = look_at_one(story, PHONE)
    x, y = on_the_line(browser, 0.3)
    top = browser.evaluate("scrollY")
    browser.swipe((x, y), (x + 6, y - 200))
    browser.wait(f"scrollY > {top}", "that the page scrolls")
    expect(not browser.evaluate(IS_PAST))
    browser.open(browser.origin)
    browser.wait("document.getElementById('slider').max", "the first status")
    browser.swipe(on_the_line(browser, 0.3), on_the_line(browser, 0.8))
    browser.wait("location.search.startsWith('?at=')", "the past")


@test
def the_arrow_keys_make_one_entry_in_the_history(story):
    browser = look_at_one(story)
    browser.evaluate("document.getElementById('slider').focus()")
    before = browser.evaluate("history.length")
    for _ in range(5):
        browser.press("ArrowLeft", "ArrowLeft", 37)
    expect(browser.evaluate(IS_PAST) and browser.evaluate("history.length") == before + 1)
    browser.evaluate("history.back()")
    browser.wait(f"!{IS_PAST}", "that one step back is now")


@test
def the_focus_stays_in_its_panel_when_the_page_updates(story):
    find_browser()
    cluster = story.cluster(3, **STEADY).start()
    leader = cluster.wait_until_all_follow()
    lost = cluster.others(leader)[0]
    browser = look_at(story, leader)
    lost.kill()
    # Before a member's first report, the finding is that it does not report.
    browser.wait("document.querySelector('#findings a')?.textContent.includes('unreachable')", "a second finding")
    focused = browser.evaluate("document.querySelector('#findings a').focus(), document.activeElement.textContent")
    expect("unreachable" in focused, focused)
    lost.launch()
    wait_for_text(browser, "#health-word", "Healthy")
    expect(browser.evaluate("document.activeElement.className") == "answers")
    browser.evaluate("document.getElementById('slider').focus()")
    browser.press("ArrowLeft", "ArrowLeft", 37)
    browser.evaluate("document.getElementById('to-now').focus()")
    browser.press("Enter", "Enter", 13)
    expect(browser.evaluate("document.activeElement.id") == "slider")


# Shows the incidents, and returns what is then below the first screen.
BELOW_THE_FOLD = """import('/dashboard.js').then(({ createIncidents }) => {
    createIncidents(() => {})({ cluster: CLUSTER, atMs: null, nowMs: 6000000, range: '1h' });
    return ['health-word', 'leader', 'failures', 'figure-backup', 'incidents-more']
        .filter((id) => document.getElementById(id).getBoundingClientRect().bottom > innerHeight);
})"""


# The number of rows before and after a click on the button below them.
ALL_INCIDENTS = """import('/dashboard.js').then(({ createIncidents }) => {
    createIncidents(() => {})({ cluster: CLUSTER, atMs: null, nowMs: 6000000, range: '1h' });
    const folded = document.querySelectorAll('#incidents li').length;
    document.getElementById('incidents-more').click();
    return [folded, document.querySelectorAll('#incidents li').length];
})"""


@test
def the_first_screen_of_a_phone_has_the_leader_and_the_backup(story):
    browser = look_at_one(story, PHONE)
    wait_for_text(browser, "#figure-backup", "off")
    expect("BACKUP_URL" in browser.text("#backup"))
    fact = {"name": "PhalanxNoLeader", "severity": "critical", "about": "", "section": "topology", "also_on": [],
            "text": "no quorum, so writes were unavailable: 2 of 3 voters were not running"}
    incidents = [{"facts": [{**fact, "from_ms": at_ms, "until_ms": at_ms + 9000}] * 2}
                 for at_ms in range(0, 100000, 20000)]
    cluster = {"incidents": incidents, "incident_count": len(incidents), "members": []}
    below = browser.evaluate(BELOW_THE_FOLD.replace("CLUSTER", json.dumps(cluster)))
    expect(below == ["incidents-more"], below)
    rows = browser.evaluate(ALL_INCIDENTS.replace("CLUSTER", json.dumps(cluster)))
    expect(rows == [4, 5], rows)


@test
def the_newest_incident_is_in_sight_behind_worse_ones(story):
    browser = look_at_one(story, PHONE)
    fact = {"name": "Failover", "severity": "critical", "about": "", "section": "timeline", "also_on": []}
    incidents = [{"facts": [{**fact, "text": f"at {at_s}", "from_ms": 1000 * at_s, "until_ms": 1000 * at_s + 900}]}
                 for at_s in (40, 30, 20, 10, 50, 5)]
    cluster = json.dumps({"incidents": incidents, "incident_count": len(incidents), "members": []})
    shown = browser.evaluate(f"""import('/dashboard.js').then(({{ createIncidents }}) => {{
        createIncidents(() => {{}})({{ cluster: {cluster}, atMs: null, nowMs: 6000000, range: '1h' }});
        return [...document.querySelectorAll('#incidents a')].map((link) => link.textContent);
    }})""")
    expect(shown == ["at 50", "at 40", "at 30", "at 20"], shown)


@test
def a_node_that_has_just_started_claims_no_outage(story):
    find_browser()
    cluster = story.cluster(3, **STEADY).start()
    node = cluster.others(cluster.wait_until_all_follow())[0]
    browser = look_at(story, node)
    words = browser.evaluate("""(async () => {
        const { modelOf } = await import('/dashboard.js');
        const status = await (await fetch('/debug/status')).json();
        Object.assign(status, { leader_id: '', findings: [] });
        Object.assign(status.cluster, { voters_in_reach: 1 });
        Object.assign(status.verdicts.accepts_writes, { ok: false });
        return [900, 6000].map((ms) => modelOf({ ...status, node: { ...status.node, uptime_ms: ms } }).health.word);
    })()""")
    expect(words == ["Starting", "No quorum"], words)


@test
def the_first_screen_shows_a_running_backup(story):
    (story.directory / "backup").mkdir()
    browser = look_at_one(story, BACKUP_URL=f"file://{story.directory}/backup")
    wait_for_text(browser, "#figure-backup", "on")
    expect("BACKUP_URL" not in browser.text("#backup") and "The backup restores" in browser.text("#backup"))


@test
def the_log_is_searched_for_pasted_words(story):
    browser = look_at_one(story)
    shown = "[...document.querySelectorAll('#log li:not([hidden]) .text')].map((line) => line.textContent)"
    browser.evaluate("document.getElementById('log-search').focus()")
    lines = browser.wait(f"{shown}.length > 1 && {shown}", "the log")
    line = max(lines, key=len)
    browser.type(f" {line.upper()}  ")
    expect(browser.evaluate(shown) == [line] and browser.text("#log-note").startswith("1 of the last "), line)
    browser.type("no-such-word")
    expect(browser.evaluate(shown) == [] and browser.text("#log-note").startswith("0 of the last "))


@test
def the_log_is_searched_for_warnings(story):
    browser = look_at_one(story, BACKUP_URL=f"file://{story.directory}/missing")
    levels = "[...document.querySelectorAll('#log li:not([hidden])')].map((line) => line.dataset.level)"
    browser.evaluate("document.getElementById('log-search').focus()")
    browser.wait(f"{levels}.includes('warn') && {levels}.includes('info')", "a warning among other lines")
    for typed in "warn", "ing":
        browser.type(typed)
        expect(set(browser.evaluate(levels)) == {"warn"}, browser.text("#log"))


if __name__ == "__main__":
    main()

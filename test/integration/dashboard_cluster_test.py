#!/usr/bin/env python3
"""Every node's dashboard tells the same story of the cluster, and says whose part is missing."""

import json
import os
import re
import threading
import time

from support import expect, main, test
from support.background import Background
from support.browser import Browser, find_browser
from support.scene import enable
from support.story import SERVER, patient, wait_until
from support.users import READER

# Each incident as its text, its time without "ago", and its note.
INCIDENTS = """[...document.querySelectorAll('#incidents li')].map(({ children: [, link, time, note] }) =>
    [link.textContent, time.textContent.replace(/, [^,]* ago/, ''), note.textContent])"""

# A member records its state every two seconds, and a killed one loses the last record.
SLACK_MS = 6000


def start(story, **settings):
    find_browser()
    cluster = story.cluster(3, TICK_MS=100, ELECTION=20, **settings).start()
    leader = cluster.wait_until_all_follow()
    return cluster, leader, *cluster.others(leader)


def wait_until_recorded(cluster):
    for node in cluster:
        wait_for_report(lambda node=node: len(fetch(node, "history")["at_ms"]) >= 3, "that it has saved its state")


def fetch(node, page="cluster"):
    wait_until(node.is_serving, 30, f"that {node.name} serves")
    status, body = node.http(f"/debug/{page}")[:2]
    expect(status == 200, status, body)
    return json.loads(body)


def now_ms():
    return 1000 * time.time()


def show(browser, node):
    expect(node.is_serving(), node.name, "does not serve")
    browser.open(f"http://127.0.0.1:{node.debug_port}/")
    return browser


def wait_for_text(browser, selector, text):
    browser.wait(f"document.querySelector({selector!r})?.innerText.includes({text!r})", f"that {selector} says {text}")
    return browser.text(selector)


def wait_for_report(condition, what):
    """Reports change once a second, so asking more often than this only takes CPU time."""
    return wait_until(lambda: condition() or time.sleep(0.6), 60, what)


def wait_for_finding(node, name, seconds, about=""):
    def find():
        return next((one for one in fetch(node, "status")["findings"]
                     if (one["name"], one["about"]) == (name, about) and one["for_ms"] >= 1000 * seconds), None)
    return wait_for_report(find, f"{name} for {seconds} s")


def settled_incidents(cluster):
    """Once nothing is wrong any more, and all members agree."""
    def agreed():
        stories = [fetch(node) for node in cluster]
        is_over = all(alert["until_ms"] for one in stories for alert in one["alerts"])
        is_whole = not any("problem" in member for one in stories for member in one["members"])
        is_same = all(one["incidents"] == stories[0]["incidents"] for one in stories)
        return is_over and is_whole and is_same and stories[0]
    return wait_for_report(agreed, "that all members tell the same")["incidents"]


def rows_of_all_pages(browser, cluster, count):
    def agreed():
        pages = [show(browser, node).wait(f"{INCIDENTS}.length === {count} && {INCIDENTS}", f"{count} incidents")
                 for node in cluster]
        return all(rows == pages[0] for rows in pages) and pages[0]
    return wait_until(agreed, 60, "that all pages list the same")


def expect_span(fact, from_ms, until_ms):
    slack_ms = patient(SLACK_MS)
    expect(abs(fact["from_ms"] - from_ms) < slack_ms and abs(fact["until_ms"] - until_ms) < slack_ms,
           fact, from_ms, until_ms)


def absence_of(incident, node):
    return next(fact for fact in incident["facts"] if fact["text"] == f"{node.name} was not running")


@test
def every_page_tells_one_outage_although_its_survivor_restarted(story):
    cluster, leader, follower, survivor = start(story)
    browser = Browser(story)
    wait_until_recorded(cluster)
    follower.kill()
    follower_lost_ms = now_ms()
    wait_for_finding(survivor, "PhalanxVoterAway", 15, follower.name)
    leader.kill()
    leader_lost_ms = now_ms()
    of_leader = wait_for_finding(survivor, "PhalanxVoterAway", 10, leader.name)
    of_follower = wait_for_finding(survivor, "PhalanxVoterAway", 10, follower.name)
    expect(of_follower["for_ms"] > of_leader["for_ms"] + 10000, of_follower, of_leader)
    survivor.kill()
    survivor.launch()
    wait_for_finding(survivor, "PhalanxNoLeader", 5)
    show(browser, survivor)
    gaps = wait_for_text(browser, "#incidents-gaps", f"{leader.name} is unreachable, so its records are missing")
    expect(f"{follower.name} is unreachable" in gaps and "clients are missing" in browser.text("#load-node"), gaps)
    from_ms = fetch(survivor)["outage_from_ms"]
    expect(abs(from_ms - leader_lost_ms) < patient(SLACK_MS), from_ms, leader_lost_ms)
    wait_for_text(browser, "#health-since", time.strftime("since %H:%M:%S UTC, for ", time.gmtime(from_ms // 1000)))
    leader.launch()
    follower.launch()
    started_ms = now_ms()
    cluster.leader()
    elected_ms = now_ms()
    (incident,) = settled_incidents(cluster)
    expect_span(incident["facts"][0], leader_lost_ms, elected_ms)
    expect_span(absence_of(incident, follower), follower_lost_ms, started_ms)
    expect_span(absence_of(incident, leader), leader_lost_ms, started_ms)
    ((text, _, note),) = rows_of_all_pages(browser, cluster, 1)
    expect("writes were unavailable" in text and f"{follower.name} was not running (" in note, text, note)
    wait_for_text(show(browser, leader), "#lanes-gap", f"This node, {leader.name}, was not running from")
    expect(browser.text("#incidents-gaps") == "", browser.text("#incidents-gaps"))
    browser.evaluate("document.querySelector('#incidents a').click()")
    wait_for_text(browser, "#past-ago", f"{leader.name} was not running")
    expect(browser.text("#health-word") == "No data", browser.text("#health-word"))
    outage_end = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(incident["facts"][0]["until_ms"] // 1000 - 1))
    browser.open(f"http://127.0.0.1:{survivor.debug_port}/?at={outage_end}")
    browser.wait("performance.getEntriesByType('resource').filter(({ name }) => name.includes('/cluster')).length > 3",
                 "several updates")
    alerts = browser.evaluate("[...document.querySelectorAll('#findings li')].map((row) => row.dataset.key)")
    expect(len(alerts) == len(set(alerts)), alerts)


@test
def every_page_tells_two_failures_apart(story):
    cluster, leader, first, second = start(story)
    wait_until_recorded(cluster)
    pause_until_ms = 0
    for node in (first, second):
        wait_until(lambda until_ms=pause_until_ms: now_ms() > until_ms, 30, "a pause between the failures")
        node.kill()
        wait_for_finding(leader, "PhalanxNoFailureLeft", 13)
        node.launch()
        cluster.wait_until_all_follow()
        (*_, end_ms) = sorted(fact["until_ms"] for incident in settled_incidents(cluster) for fact in incident["facts"])
        pause_until_ms = end_ms + 5000 + SLACK_MS
    browser = Browser(story)
    rows = rows_of_all_pages(browser, cluster, 2)
    for (text, _, note), node, other in zip(rows, (second, first), (first, second), strict=True):
        expect(f": {node.name} was unreachable" in text and f" {node.name} was not running" in note, rows)
        expect(f" {other.name} was" not in text + note, rows)
    starts = set(re.findall(r"(?:from|s,) (\d\d:\d\d:\d\d)", " ".join(rows[0])))
    expect(len(starts) == 1, "one absence has one start:", rows[0])
    (began,) = starts
    show(browser, leader).wait("document.querySelector('#incidents a')?.click() ?? location.search", "the incident")
    wait_for_text(browser, "#health-since", f"since {began} UTC")
    wait_for_text(show(browser, second), "#lanes-gap", f"{began} UTC to")
    browser.wait("document.querySelector('#incidents a')?.click() ?? location.search", "the incident")
    links = "[...document.querySelectorAll('#past-witnesses a')].map((link) => link.href)"
    pages = {f"http://127.0.0.1:{node.debug_port}/{browser.evaluate('location.search')}" for node in (leader, first)}
    expect(set(browser.wait(f"{links}.length > 0 && {links}", "links to the others")) == pages, pages)


@test
def a_broken_backup_and_a_later_failure_are_separate_incidents(story):
    archive, away = story.directory / "backup", story.directory / "away"
    archive.mkdir()
    cluster, leader, follower, _ = start(story, BACKUP_URL=f"file://{archive}")
    wait_until_recorded(cluster)
    wait_until(lambda: fetch(leader, "status")["backup"]["from_ms"], 60, "a backup")
    put_steadily(story, leader, 2)

    def break_backup():
        archive.rename(away)
        archive.touch()
        wait_for_finding(leader, "PhalanxBackup", 3, leader.name)
        archive.unlink()
        away.rename(archive)

    def stop_follower():
        follower.kill()
        wait_for_finding(leader, "PhalanxNoFailureLeft", 13)
        follower.launch()
    spans = []
    for fail in (break_backup, stop_follower, break_backup):
        wait_until(lambda: not spans or now_ms() > spans[-1][1] + 5000 + SLACK_MS, 30, "a pause between the failures")
        from_ms = now_ms()
        fail()
        wait_until(lambda: len(settled_incidents(cluster)) > len(spans), 60, "one more incident")
        spans.append((from_ms, now_ms()))
    leads = sorted((incident["facts"][0] for incident in settled_incidents(cluster)), key=lambda fact: fact["from_ms"])
    expect([fact["name"] for fact in leads] == ["PhalanxBackup", "PhalanxNoFailureLeft", "PhalanxBackup"], leads)
    for fact, (from_ms, until_ms) in zip(leads, spans, strict=True):
        expect(from_ms - SLACK_MS < fact["from_ms"] and fact["until_ms"] < until_ms + SLACK_MS, fact, spans)
    rows = rows_of_all_pages(Browser(story), cluster, 3)
    expect("backup" not in rows[0][2] and not any("at the same time" in note for _, _, note in rows[1:]), rows)


def failovers_of(node):
    facts = [fact for incident in fetch(node)["incidents"] for fact in incident["facts"] if fact["name"] == "Failover"]
    return {int(re.search(r"in term (\d+)", fact["text"])[1]): fact for fact in facts}


def term_of(node):
    return fetch(node, "status")["term"]


def fail_over(cluster, fail, recover):
    """Returns the fact, once it is checked against the pause that a client has seen."""
    old = cluster.wait_until_all_follow()
    term = term_of(old)
    old.put("before", "x")
    failed_ms = now_ms()
    fail(old)
    silent_ms = now_ms()
    new = cluster.leader(among=cluster.others(old))
    new.put("after", "x")
    resumed_ms = now_ms()
    recover(old)
    cluster.wait_until_all_follow()
    fact = wait_until(lambda: next((one for at, one in failovers_of(old).items() if at > term), None), 30, "a failover")
    told = re.fullmatch(rf"the leader {old.name} was lost, and {new.name} took over in term \d+: "
                        r"writes paused for ([\d.]+) (m?s)", fact["text"])
    expect(told, fact)
    told_ms = round(float(told[1]) * {"s": 1000, "ms": 1}[told[2]])
    expect(0 <= fact["until_ms"] - fact["from_ms"] - told_ms < 100, fact)
    expect(failed_ms - patient(500) < fact["from_ms"] < silent_ms + patient(200), fact, failed_ms)
    expect(failed_ms < fact["until_ms"] < resumed_ms + patient(100), fact, resumed_ms)
    return fact


# The text of the element that has the focus, if that begins on the screen and below the banner.
FOCUS_IN_SIGHT = """(({ top }, { bottom }) =>
    (top >= bottom && top < innerHeight ? document.activeElement.innerText : ''))(
    document.activeElement.getBoundingClientRect(), document.getElementById('past').getBoundingClientRect())"""


@test
def every_failover_and_no_handover_is_an_incident(story):
    cluster, leader, follower, _ = start(story)
    planned = {term_of(leader)}
    expect(story.cli("transfer-leader", follower.name, "-addr", leader.address).status == 0)
    planned.add(term_of(follower))
    follower.terminate()
    planned.add(term_of(cluster.leader(among=cluster.others(follower))))
    follower.launch()
    killed = fail_over(cluster, lambda node: (node.kill(), node.launch()), lambda _: None)
    frozen = fail_over(cluster, lambda node: node.pause(), lambda node: node.resume())
    isolated = fail_over(cluster, cluster.isolate, lambda _: cluster.heal())
    expect(frozen["until_ms"] - frozen["from_ms"] >= 2000, "less than the election timeout:", frozen)
    browser = Browser(story)
    browser.resize(390, 700)
    for node in cluster:
        told = failovers_of(node)
        expect(all(fact in told.values() for fact in (killed, frozen, isolated)) and not planned & set(told), told)
        show(browser, node)
        for fact in (killed, frozen, isolated):
            wait_for_text(browser, "#incidents", fact["text"])
            expect(wait_for_text(browser, "#timeline", fact["text"]).count(fact["text"]) == 1, fact)
    wait_for_text(show(browser, cluster.leader()), "#incidents", isolated["text"])
    browser.evaluate("document.querySelector('#incidents a[href$=timeline]').focus()")
    text = browser.text(":focus")
    browser.press("Enter", "Enter", 13)
    wait_for_text(browser, "#past-when", "UTC")
    browser.wait(f"{FOCUS_IN_SIGHT}.includes({text!r})", "the focus on the timeline, in sight")
    browser.evaluate("document.getElementById('past-when').after('a long note '.repeat(10))")
    browser.wait(f"{FOCUS_IN_SIGHT}.includes({text!r})", "the focus in sight below a banner that has grown")
    expect(browser.complaints == [], browser.complaints)


@test
def the_previous_release_shows_a_failover_and_opens_its_history(story):
    """Without PHALANX_PREVIOUS, all members run this release."""
    cluster = story.cluster(3, TICK_MS=100, ELECTION=20)
    previous = cluster["a"].program = os.environ.get("PHALANX_PREVIOUS", SERVER)
    cluster.start()
    cluster.isolate(cluster["a"])  # so that it falls behind, and cannot win
    cluster.leader(among=cluster.others(cluster["a"])).put("key", "x")
    old = cluster.leader(among=cluster.others(cluster["a"]))
    (new,) = cluster.others(old, cluster["a"])
    wait_until(lambda: fetch(new, "status")["store"]["keys"] == 1, 30, "the key")
    term = term_of(old)
    old.kill()
    cluster.heal()
    fact = wait_until(lambda: next((one for at, one in failovers_of(cluster["a"]).items() if at > term), None), 60,
                      "the failover on the previous release")
    for program in (previous, SERVER):
        new.terminate()
        new.program = program
        new.launch()
        wait_until(lambda: fact["text"] in [one["text"] for one in failovers_of(new).values()], 30, "the stored one")


def wait_for_start(browser, lead, at_ms):
    times = [time.strftime(f"{lead}%H:%M:%S", time.gmtime(at_ms / 1000 + off_s)) for off_s in range(-6, 7)]
    return browser.wait(f"{times}.find((text) => document.getElementById('health-since').innerText.startsWith(text))",
                        f"one of {times}").removeprefix(lead)


# Notes each time that the page tolerates a failure and also says that it would lose the quorum.
WATCH_THE_QUORUM = """window.contradictions = []; new MutationObserver(() => {
    const text = ['health-text', 'findings'].map((id) => document.getElementById(id).textContent).join();
    const isTolerated = document.getElementById('failures').textContent !== '0';
    if (isTolerated && text.includes('loses the quorum')) contradictions.push(text);
}).observe(document.querySelector('.answers'), { subtree: true, childList: true })"""


@test
def an_absence_is_not_dated_from_the_restart_of_another_node(story):
    cluster, leader, lost, restarted = start(story)
    browser = Browser(story)
    browser.resize(360, 740)
    wait_until_recorded(cluster)
    lost.kill()
    lost_ms = now_ms()
    wait_for_finding(leader, "PhalanxNoFailureLeft", 20)
    restarted.kill()
    wait_for_finding(leader, "PhalanxNoLeader", 5)
    restarted.launch()
    wait_for_finding(restarted, "PhalanxNoFailureLeft", 10)
    for node, lead in (leader, "since "), (restarted, "at least since "):
        wait_for_text(show(browser, node), "#health-text", f"{lost.name} is unreachable")
        wait_for_start(browser, lead, lost_ms)
        expect(browser.evaluate("document.title").startswith("! No redundancy"), browser.evaluate("document.title"))
    expect(browser.evaluate("['advice', 'protections'].map((id) => document.getElementById(id).offsetTop)"
                            ".reduce((advice, protections) => advice < protections)"))
    for node in (leader, restarted):  # now no process is left that has heard the lost one
        node.kill()
    for node in (restarted, leader):
        node.launch()
    wait_for_finding(restarted, "PhalanxNoFailureLeft", 10)
    wait_for_text(show(browser, restarted), "#health-text", f"{lost.name} is unreachable")
    wait_for_start(browser, "at least since ", lost_ms)
    browser.evaluate(WATCH_THE_QUORUM)
    lost.launch()
    wait_for_text(browser, "#failures", "1")
    expect(browser.evaluate("contradictions") == [], browser.evaluate("contradictions"))


@test
def the_restorable_range_is_unknown_without_a_quorum(story):
    (story.directory / "backup").mkdir()
    cluster, leader, *_ = start(story, BACKUP_URL=f"file://{story.directory}/backup")
    wait_until(lambda: fetch(leader, "status")["backup"]["from_ms"], 60, "a backup")
    for node in cluster:
        node.kill()
    leader.launch()
    fetch(leader, "status")
    browser = show(Browser(story), leader)
    wait_for_text(browser, ".figures", "unknown without a quorum")
    expect("phalanx backup list" in browser.text("#backup") and "outside" not in browser.text("#backup"))


@test
def a_time_before_the_cluster_or_in_the_future_has_no_data(story):
    find_browser()
    cluster = story.cluster(1).start()
    wait_until_recorded(cluster)
    browser = Browser(story)
    requests = "performance.getEntriesByType('resource').filter(({ name }) => name.includes('debug/%s')).length"
    for at_s in (time.time() - 600, time.time() + 600, time.time() - 30 * 86400, -86400):
        at = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(at_s))
        browser.open(f"http://127.0.0.1:{cluster['a'].debug_port}/?at={at}")
        wait_for_text(browser, "#past-ago", "no data")
        expect(f" {at[:4]} " in browser.text("#past-when"), at, browser.text("#past-when"))
        browser.wait(f"{requests % 'cluster'} > 1", "a second update")
        expect((browser.text("#health-word"), browser.text("#leader")) == ("No data", ""), at, browser.text(".answers"))
        expect(browser.evaluate(requests % "history") <= 2, at, browser.evaluate(requests % "history"))
    expect(browser.complaints == [], browser.complaints)


@test
def a_partitioned_member_makes_no_outage_of_the_cluster(story):
    cluster, _, isolated, _ = start(story)
    wait_until_recorded(cluster)
    cluster.isolate(isolated)
    wait_for_finding(isolated, "PhalanxNoLeader", 13)
    cluster.heal()
    cluster.wait_until_all_follow()
    (incident,) = settled_incidents(cluster)
    absent = [fact["about"] for fact in incident["facts"] if fact["name"] in ("PhalanxVoterAway", "PhalanxNoLeader")]
    expect(absent == [isolated.name], incident)


def put_steadily(story, node, per_s):
    """Returns the times of the puts, to which it keeps adding."""
    client, times, stop = node.client(), [], threading.Event()

    def run():
        while not stop.wait(1 / per_s):
            client.put("busy/key", "x")
            times.append(time.monotonic())
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    story.at_end(lambda: (stop.set(), thread.join()))
    return times


@test
def every_page_shows_the_current_rate_of_a_busy_client(story):
    cluster, leader, busy, _ = start(story, DEBUG_KEYS="on")
    browser = Browser(story)
    times = put_steadily(story, busy, 49)
    put_steadily(story, leader, 5)
    wait_until(lambda: times and times[-1] - times[0] > 7, 60, "seven seconds of load")
    for node in cluster:
        def agrees():
            cell = browser.text("#load-clients td[data-name=member]") or ""
            shown = re.match(rf"{busy.name}\s([\d.]+)/s, {leader.name}\s[\d.]+/s", cell)
            sent = sum(at > time.monotonic() - 5 for at in times) / 5
            return shown and 0.85 < float(shown[1]) / sent < 1.15
        show(browser, node)
        wait_until(agrees, 20, f"that {node.name} shows the rate of the client")
        expect(re.search(rf"busy/\u2026\s+{busy.name}", browser.text("#load-prefixes")), browser.text("#load-prefixes"))
    busy.pause()
    wait_for_text(show(browser, leader), "#load-node", "so its clients are missing")
    busy.resume()
    expect(browser.complaints == [], browser.complaints)


@test
def only_root_sees_the_clients_and_nobody_the_key_names_of_other_members(story):
    cluster, leader, follower, _ = start(story, BCRYPT_COST=4, DEBUG_KEYS="on")
    follower.put("secret/key", "x")
    wait_until(lambda: "secret/" in json.dumps(fetch(leader)), 30, "the prefix")
    enable(leader.client(), *READER)
    browser = Browser(story)
    for user, sees_clients in (("root:r", True), ("ann:a", False)):
        browser.open(Background(story, leader.address, "dashboard", "-user", user).wait_for("\n").output().split()[0])
        seen = browser.wait("fetch('debug/cluster').then((response) => response.json())"
                            ".then((seen) => seen.members.every(({ load }) => load) && seen)", "all members")
        text = json.dumps(seen)
        expect(len(seen["members"]) == len(list(cluster)), text)
        expect(("127.0.0.1" in text) == sees_clients and "secret" not in text, text)
    browser.open(Background(story, leader.address, "dashboard", "-user", "root:r").wait_for("\n").output().split()[0])
    for user in ("root", "ann"):
        wait_for_text(browser, "#load-clients", f"{user} from 127.0.0.1")
    for page in ("cluster", "status"):
        seen = fetch(leader, page)
        clients = seen.get("load", seen)["clients"]
        expect(len(clients) == 1 and '"ann"' not in json.dumps(seen), "the debug port has no login:", clients)


@test
def the_debug_port_hides_the_clients_of_members_whose_pages_are_off(story):
    find_browser()
    cluster = story.cluster(4)
    shown, also_shown, pages_off, port_off = cluster
    pages_off.settings["DEBUG_PAGES"] = "off"
    port_off.settings["DEBUG_ADDR"] = "off"
    cluster.launch().wait_until_all_follow()
    browser = Browser(story)

    def wait_for_clients_of(nodes):
        names = sorted(node.name for node in nodes)
        browser.wait("fetch('debug/cluster').then((response) => response.json()).then(({ clients, members }) => "
                     "members.every(({ load }) => load) && "
                     f"clients[0]?.members.map(({{ id }}) => id).sort().join() === {','.join(names)!r})",
                     f"the clients of {names}")
    browser.open(Background(story, shown.address, "dashboard").wait_for("\n").output().split()[0])
    wait_for_clients_of(cluster)
    show(browser, shown)
    wait_for_clients_of([shown, also_shown])
    for node in (pages_off, port_off):
        wait_for_text(browser, "#load-node", f"{node.name} has its pages turned off")
        (member,) = (one for one in fetch(shown)["members"] if one["id"] == node.name)
        expect("127.0.0.1" not in json.dumps(member), member)


if __name__ == "__main__":
    main()

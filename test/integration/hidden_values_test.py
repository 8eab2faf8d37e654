#!/usr/bin/env python3
"""Old values stay hidden on every reading path: before an invitation, and after `phalanx hide`. The same model
checks that each read is recorded."""

import base64
import json
import re
import signal
import urllib.parse

from support import expect, keyed, main, test
from support.background import Background
from support.browser import find_browser
from support.client import CallFailed
from support.data_tab import DataTab, start_dashboard
from support.proto import cluster, etcd_kv, inspect
from support.reading_paths import (
    ELECTION,
    METHODS,
    NAMES_ONLY,
    OWN_KEY,
    PATHS,
    WITHOUT_VALUES,
    Record,
    Visitor,
    has_value_field,
)
from support.shell import ERROR, NOT_FOUND, OK, PRECONDITION, USAGE
from support.story import ROOT, wait_until
from support.team import Person, Team
from support.watch import EtcdWatch, Watch
from support.ways_in import Json, tls_context

import grpc

COMPACTED = "etcdserver: mvcc: required revision has been compacted"


def put(team, key, value):
    return team.root.json("put", key, value)["revision"]


def says_hidden(person, *words, status=ERROR):
    got, out, err = person(*words)
    expect(got == status and b"hidden" in out + err and b"compacted" not in err, words, got, out, err)
    return out


# ---- The commands


@test
def an_invitation_opens_no_value_that_was_moved_away_before_it(story):
    team = Team(story)
    put(team, "shop/prod/PORT", "8000")
    leaked = put(team, "shop/prod/PASSWORD", "tulip42")
    team.root.ok("mv", "shop/prod/PASSWORD", "vault/PASSWORD")
    intern = team.invite("intern", "-write", "shop/prod")
    for words, status in ((("log", "shop/prod", "-diff"), OK), (("log", "-diff", "-o", "json"), OK),
                          (("history", "shop/prod/PASSWORD"), OK),
                          (("get", "shop/prod/PASSWORD", "-rev", str(leaked)), ERROR),
                          (("diff", "shop/prod", "shop/prod", "-rev", str(leaked)), ERROR),
                          (("cp", "shop/prod", "shop/prod", "-rev", str(leaked)), ERROR),
                          (("watch", "shop/prod/", "-prefix", "-rev", str(leaked)), ERROR),
                          (("undo", "shop/prod"), OK),
                          (("undo", "shop/prod", "-revisions", str(leaked + 1), "-yes"), ERROR)):
        expect(b"tulip42" not in says_hidden(intern, *words, status=status), words)
    expect(intern.ok("log", "shop/prod") == team.root.ok("log", "shop/prod"), "the log still tells who changed what")
    expect(intern.ok("env", "shop/prod", "--", "printenv", "PORT") == b"8000\n")
    expect(intern("mirror", "shop/prod/", story.directory / "etc", "-once")[0] == OK)
    expect((story.directory / "etc/PORT").read_text() == "8000")

    put(team, "shop/prod/PORT", "9000")
    team.invite("intern", "-write", "shop/prod")  # a renewal hides no more
    expect(b"-8000" in intern.ok("log", "shop/prod/PORT", "-diff"), "a value that was current then stays readable")
    intern.ok("cp", "shop/prod", "shop/prod", "-rev", str(leaked + 1))
    expect(intern.ok("get", "shop/prod/PORT") == b"8000")
    for person in team.invite("auditor", "-read", "shop/prod", "-with-history"), team.root:
        expect(person.ok("get", "shop/prod/PASSWORD", "-rev", str(leaked)) == b"tulip42")


@test
def a_wider_invitation_hides_only_the_past_of_the_new_keys(story):
    team = Team(story)
    ann = team.invite("ann", "-read", "a")
    old = str([put(team, key, value) for value in "12" for key in ("a/k", "a/sub/k", "b/k")][2])
    team.invite("ann", "-write", "a", "-write", "a/sub", "-read", "b")
    expect(ann.ok("get", "a/k", "-rev", old) == ann.ok("get", "a/sub/k", "-rev", old) == b"1")
    says_hidden(ann, "get", "b/k", "-rev", old)
    words = "ann", "-write", "a", "-write", "a/sub", "-read", "b", "-with-history"
    team.root.fails(PRECONDITION, "invite", *words, "-ttl", "1h", says=["ann-oncall", "-with-history"])
    says_hidden(ann, "get", "b/k", "-rev", old)
    team.invite(*words)
    expect(ann.ok("get", "b/k", "-rev", old) == b"1")


@test
def a_guest_whose_passes_have_all_expired_is_invited_like_a_new_one(story):
    team = Team(story)
    put(team, "a/PORT", "8000")
    returning = {"ann": ["-ttl", "1h"], "bob": [], "auditor": ["-ttl", "1h"], "auditor2": []}
    staying = {"lasting": [[], ["-ttl", "8s"]], "long": [["-ttl", "1h"], ["-ttl", "8s"]],
               "historian": [["-ttl", "1h", "-with-history"]]}
    for name, invitations in staying.items():
        for flags in invitations:
            team.root.ok("invite", name, "-read", "a", *flags)
    for name in returning:
        team.root.ok("invite", name, "-read", "a", "-ttl", "8s", *["-with-history"] * name.startswith("auditor"))
    last = team.invite("last", "-read", "a", "-ttl", "8s")
    wait_until(lambda: b"expired" in last("whoami")[2], 60, "that the passes have expired")
    leaked = str(put(team, "a/PASSWORD", "tulip42"))
    team.root.ok("mv", "a/PASSWORD", "vault/PASSWORD")
    for name in staying:
        guest = team.invite(name, "-read", "a", "-ttl", "2h")
        expect(guest.ok("get", "a/PASSWORD", "-rev", leaked) == b"tulip42", name)
    for name, flags in returning.items():
        says_hidden(team.invite(name, "-read", "a", *flags), "get", "a/PASSWORD", "-rev", leaked)
    old = str(put(team, "a/PORT", "9000") - 1)
    for name, flags in returning.items():
        expect(team.invite(name, "-read", "a", *flags).ok("get", "a/PORT", "-rev", old) == b"8000", name)


def pass_secret_through(team, key):
    """Returns the words that read it."""
    revision = put(team, key, "tulip42")
    team.root.ok("delete", key)
    return "get", key, "-rev", str(revision)


def revoke_file(team, name, invitation):
    path = team.story.directory / f"{name}.pem"
    path.write_text(invitation["PHALANX_TLS_CERT"])
    team.root.ok("cert", "revoke", str(path))


@test
def a_guest_whose_certificates_were_revoked_is_invited_like_a_new_one(story):
    team = Team(story)
    root = team.root
    ended = {"all": [], "pass": ["-ttl", "1h"], "historian": [], "file": [], "application": []}
    first = {name: root.json("invite", name, "-read", "a", *flags, *["-with-history"] * (name == "historian"))
             for name, flags in {**ended, "rotated": [], "all2": []}.items()}
    for name in "all", "pass", "historian":
        root.ok("cert", "revoke", name, "-all")
    revoke_file(team, "file", first["file"])
    root.ok("cert", "revoke", str(team.issue_files("application")[1]))
    root.ok("invite", "rotated", "-read", "a")
    revoke_file(team, "rotated", first["rotated"])

    read = pass_secret_through(team, "a/PASSWORD")
    for name, flags in ended.items():
        says_hidden(team.invite(name, "-read", "a", *flags), *read)
    for name in "rotated", "all2":
        expect(team.invite(name, "-read", "a").ok(*read) == b"tulip42", name, "has had access all along")
    read = pass_secret_through(team, "a/LATER")
    for name, flags in ended.items():
        expect(team.invite(name, "-read", "a", *flags).ok(*read) == b"tulip42", name, "is only renewed")


@test
def a_replaced_cluster_key_ends_an_access_but_a_rotation_does_not(story):
    team = Team(story)
    node = team.nodes[0]
    for name in "ann", "bob":
        team.invite(name, "-read", "a")

    def use_keys(keys):
        node.settings["GRPC_ADDR"] = node.address
        expect(node.terminate() == 0)
        keyed.wait_until_ready(keyed.launch(node, CLUSTER_KEY=keys))
        team.root.variables["PHALANX_CLUSTER_KEY"] = keys

    def invite_again(name):
        return Person(story.directory / name, **team.root.json("invite", name, "-read", "a"))

    use_keys(f"{keyed.NEW},{keyed.OLD}")
    read = pass_secret_through(team, "a/PASSWORD")
    expect(invite_again("ann").ok(*read) == b"tulip42")
    use_keys(keyed.NEW)
    read = pass_secret_through(team, "a/LATER")
    expect(invite_again("ann").ok(*read) == b"tulip42")
    says_hidden(invite_again("bob"), *read)


@test
def hide_does_not_report_success_for_a_value_that_is_still_current(story):
    team = Team(story)
    root = team.root
    ann = team.invite("ann", "-read", "shop")
    for _ in range(2):  # the second put leaves only a copy of the current value behind
        put(team, "shop/PASSWORD", "tulip42")
        expect(root.fails(PRECONDITION, "hide", "shop/PASSWORD", says=["shop/PASSWORD stays readable"]) == b"")
    expect(b"all users" not in root.ok("hide"))
    root.ok("delete", "shop/PASSWORD")
    expect(b"current" not in root.ok("hide", "shop/PASSWORD"))
    expect(b"tulip42" not in ann.ok("log", "shop", "-diff"))

    story.say("the old values are hidden already, and the new secret is current")
    put(team, "shop/PASSWORD", "rose7")
    put(team, "shop/new/TOKEN", "lily9")
    for name, current in ("shop/PASSWORD", "shop/PASSWORD"), ("shop/new", "shop/new/TOKEN"):
        for _ in range(2):
            root.fails(PRECONDITION, "hide", name, says=[f"{current} stays readable"])
    put(team, "shop/PASSWORD", "replaced")
    expect(b"shop/PASSWORD\tthe current value stays readable\n" in root.ok("hide", "shop/PASSWORD"))
    expect(b"rose7" not in ann.ok("log", "shop", "-diff"))

    root.ok("import", stdin=b"".join(b"shop/%d\t1\n" % number for number in range(30)))
    put(team, "shop/newest", "1")
    result = root.json("hide", "shop")
    expect((result["current"][0], len(result["current"]), result["current_count"]) == ("shop/newest", 20, 33), result)
    expect(b"more current values that stay readable: 13\n" in root.ok("hide", "shop"))


@test
def hide_covers_the_reports_that_can_quote_the_value(story):
    team = Team(story)
    root = team.root
    ann = team.invite("ann", "-write", "shop", "-write", "shop-eu")
    for key in "shop/prod/app.conf", "shop/test/app.conf", "shop-eu/app.conf":
        put(team, key, "good")

    def start_host(number, folder):
        return Background(story, team.nodes[0].address, "mirror", folder, f"host-{number}", "-report", "-hostname",
                          "web", "-check", f"! grep -R ^bad host-{number}/* >&2", PHALANX_CLUSTER_KEY=keyed.OLD)

    def wait_for_report(folder, words):
        wait_until(lambda: words in root("get", f".phalanx-mirrors/{folder}web")[1], 60, f"{words} from {folder}")

    def quotes(folder):
        return b"tulip42" in ann.ok("log", f".phalanx-mirrors/{folder}", "-diff", "-limit", "1000")

    def leak_and_replace(key, *folders):
        for value, words in ("bad tulip42", b"tulip42"), ("good", b'"loaded"'):
            put(team, key, value)
            for folder in folders:
                wait_for_report(folder, words)

    hosts = [start_host(number, folder) for number, folder in enumerate(("shop/prod/", "shop/test/", "shop-eu/"))]
    for folder in "shop/prod/", "shop/test/", "shop-eu/":
        leak_and_replace(f"{folder}app.conf", folder)
    expect(root.json("hide", "shop/prod")["reports"] == ".phalanx-mirrors/shop/prod/")
    expect(not quotes("shop/prod") and quotes("shop/test") and quotes("shop-eu"))
    root.ok("hide", "shop/prod/app.conf")
    root.ok("unhide", "shop/prod")
    expect(not quotes("shop/prod"), "the hiding of the key still needs it")
    root.ok("unhide", "shop/prod/app.conf")
    expect(quotes("shop/prod") and b"all users" not in root.ok("hide"))

    story.say("a host of the parent folder quotes the key too")
    start_host(3, "shop/")
    leak_and_replace("shop/prod/app.conf", "shop/prod/", "shop/")
    root.ok("hide", "shop/prod/app.conf")
    expect(not quotes("shop") and quotes("shop-eu"))

    story.say("a host has not reported since the secret was replaced")
    put(team, "shop-eu/app.conf", "bad tulip42")
    wait_for_report("shop-eu/", b"tulip42")
    report = root.ok("get", ".phalanx-mirrors/shop-eu/web")
    hosts[2].terminate()
    hosts[2].wait()
    root.ok("put", ".phalanx-mirrors/shop-eu/web", report)
    put(team, "shop-eu/app.conf", "good")
    root.fails(PRECONDITION, "hide", "shop-eu", says=[".phalanx-mirrors/shop-eu/web", "may quote"])
    root.ok("delete", ".phalanx-mirrors/shop-eu/web")
    root.ok("hide", "shop-eu")
    expect(not quotes("shop-eu"))


@test
def a_watch_that_has_missed_nothing_outlasts_a_hiding(story):
    team = Team(story)
    node = team.nodes[0]
    ann = team.invite("ann", "-read", "shop")
    first = put(team, "shop/pw", "tulip42")
    watch = Background(story, "", "watch", "shop/", "-prefix", "-rev", first, **ann.variables)
    put(team, "shop/pw", "replaced")
    watch.wait_for("replaced")
    node.settings["GRPC_ADDR"] = node.address
    watch.send_signal(signal.SIGSTOP)  # so that it learns of no later revision
    expect(node.terminate() == 0)
    keyed.wait_until_ready(keyed.launch(node))
    for value in "123":
        put(team, "other", value)
    team.root.ok("hide", "shop")
    watch.send_signal(signal.SIGCONT)
    put(team, "shop/pw", "later")
    wait_until(lambda: "later" in watch.output() or watch.poll() is not None, 60, "the next change")
    expect(watch.poll() is None, watch.output())
    expect(b"tulip42" not in says_hidden(ann, "watch", "shop/", "-prefix", "-rev", str(first)))


@test
def a_range_is_hidden_wherever_it_overlaps_the_key_or_its_folder(story):
    team = Team(story)
    team.invite("ann", "-read", "a")
    for step in "role add wide", "role grant wide read a z", "user grant ann wide":
        team.root.ok(*step.split())
    old = [put(team, "b/pw", value) for value in ("tulip42", "replaced")][0]
    team.root.ok("hide", "b")
    ann = team.connect("ann", team.nodes[0])
    hidden = ("a", "b-"), ("b-", "b/q"), ("b.", "z"), ("b/", "b0"), ("b/p", "b/q")
    for key, end in *hidden, ("a", "b"), ("b-", "b/"), ("b0", "z"):
        request = etcd_kv.RangeRequest(key=key.encode(), range_end=end.encode(), revision=old)
        try:
            got = list(ann.call("etcdserverpb.KV/Range", request, etcd_kv.RangeResponse).kvs)
        except CallFailed as failed:
            got = failed.detail
        expect(got == (COMPACTED if (key, end) in hidden else []), key, end, got)


@test
def a_restored_snapshot_keeps_its_hidings_and_its_authors(story):
    team = Team(story)
    old = str(put(team, "a/pw", "tulip42"))
    team.root.ok("put", "a/pw", "new", "-m", "rotated")
    ann = team.invite("ann", "-read", "a")
    saved, restored = str(story.directory / "saved"), story.directory / "restored"
    team.root.ok("snapshot", "save", saved)
    expect(team.nodes[0].terminate() == 0)
    expect(team.root("snapshot", "restore", saved, "-data-dir", restored, "-node-id", "node-1", "-no-bump")[0] == OK)
    node = keyed.launch(story.server(restored, CLUSTER_KEY=keyed.OLD, GRPC_ADDR=team.nodes[0].address))
    keyed.wait_until_ready(node)
    says_hidden(ann, "get", "a/pw", "-rev", old)
    expect(team.root.ok("get", "a/pw", "-rev", old) == b"tulip42")
    expect(re.search(rb"root@.*a/pw\trotated", ann.ok("ls", "-l", "a")))


@test
def hide_is_audited_listed_and_lifted_and_outlasts_a_restart(story):
    team = Team(story)
    root, node = team.root, team.nodes[0]
    ann = team.invite("ann", "-read", "shop", "-with-history")
    old = str([put(team, key, value) for value in ("old", "new") for key in ("shop/pw", "shop/pw2")][1])
    expect(root.ok("hide") == b"no old values are hidden\n")
    root.fails(NOT_FOUND, "hide", "shop/p", says=["nothing was hidden"])
    root.fails(USAGE, "hide", "")
    for words in ("hide", "shop/pw"), ("hide",):
        ann.fails(ERROR, *words, says=["role root"])
    for _ in range(2):
        hiding = {"key": "shop/pw", "user": "", "revision": 5}
        expect(root.json("hide", "shop/pw") == {**hiding, "current": ["shop/pw"], "current_count": 1})
        expect(root.json("hide") == hiding)
    node.wait_for_log("action=HideHistory result=ok by=root")
    expect(re.search(r"action=HideHistory result=ok by=root .* via=raft .* key=shop/pw revision=5", node.log()))

    node.settings["GRPC_ADDR"] = node.address
    expect(node.terminate() == 0)
    keyed.wait_until_ready(keyed.launch(node))
    says_hidden(ann, "get", "shop/pw", "-rev", old)
    says_hidden(team.invite("bob", "-read", "shop", "-with-history"), "get", "shop/pw", "-rev", old)
    expect(ann.ok("get", "shop/pw2", "-rev", old) == root.ok("get", "shop/pw", "-rev", old) == b"old")
    root.fails(NOT_FOUND, "unhide", "shop", says=["phalanx hide"])
    root.ok("unhide", "shop/pw")
    expect(ann.ok("get", "shop/pw", "-rev", old) == b"old" and root.ok("hide", "-o", "json") == b"")

    root.ok("hide", "shop")
    root.ok("compact", "now")
    ann.fails(ERROR, "get", "shop/pw", "-rev", old, says=["compacted"])


@test
def hide_is_refused_without_authentication(story):
    team = Team(story, has_auth=False)
    put(team, "pw", "1")
    team.root.fails(PRECONDITION, "hide", "pw", says=["authentication is not enabled"])
    expect(team.root.ok("hide", "-o", "json") == b"")


@test
def a_member_that_is_down_does_not_block_hiding_even_after_a_restart(story):
    team = Team(story, size=3)
    old = str([put(team, "pw", value) for value in "12"][0])
    *running, down = team.nodes
    for node in team.nodes:
        expect(node.terminate() == 0)
    for node in running:
        keyed.launch(node)
    team.root.ok("hide", "pw", "-timeout", "60s")
    ann = team.invite("ann", "-read", "pw", "-with-history")
    keyed.wait_until_ready(keyed.launch(down))
    for node in team.nodes:
        says_hidden(ann, "get", "pw", "-rev", old, "-addr", node.address, "-context", "work")


@test
def a_large_revision_is_streamed_without_its_hidden_values(story):
    team = Team(story)
    team.invite("ann", "-read", "big")
    root, ann = (team.connect(name, team.nodes[0]) for name in ("root", "ann"))
    for number in range(12):
        root.put(f"big/{number}", b"x" * 1000000)
    team.root.ok("delete", "big/", "-prefix")
    revision = team.root.json("hide", "big")["revision"]
    watches = [(EtcdWatch(client), has_previous) for client, has_previous in ((root, True), (ann, False)) * 2]
    for watch, _ in watches:
        watch.create("big/", "big0", start_revision=revision, prev_kv=True)
    for watch, has_previous in watches:
        expect(watch.next().created)
        expect([event.HasField("prev_kv") for event in watch.next(60).events] == [has_previous] * 12)
        watch.end()

    put(team, "other", "1")
    team.root.ok("hide", "big")
    watch = EtcdWatch(ann)
    watch.create("big/", "big0", start_revision=revision, prev_kv=True)
    expect(watch.next().created)
    answer = watch.next(60)
    expect(answer.compact_revision == revision + 1 and not answer.events, "it has missed that revision")
    watch.end()


@test
def the_dashboard_says_hidden(story):
    find_browser()
    team = Team(story)
    for value in "tulip42", "replaced":
        put(team, "shop/pw", value)
    team.invite("ann", "-write", "shop")
    ca, cert, key = map(str, team.issue_files("ann"))
    command = start_dashboard(story, team.nodes[0].address, "-tls-ca", ca, "-tls-cert", cert, "-tls-key", key)
    tab = DataTab(story, command.url)
    tab.see("#revisions", "The values are hidden from this user.")
    tab.select("shop/pw")
    tab.see("#versions", "The value is hidden from this user.")
    tab.see("#value-text", "replaced")
    expect("tulip42" not in tab.evaluate("document.body.textContent"))
    tab.expect_quiet()


# ---- A model of who may see which version

GUESTS = "ann", "bob"
KEYS = "a", "a/x", "a/y", "a-eu/x", "b/x", "b/c/y"
NAMES = "a", "a/", "a/x", "a-eu", "b", "b/c"
SPANS = [(key, "") for key in KEYS] + [(folder + "/", folder + "0") for folder in ("a", "b", "b/c")]


def selects(name, key):
    return key == name or key.startswith(name.rstrip("/") + "/")


def keys_of(span):
    return [key for key in KEYS if key == span[0] or span[0] <= key < span[1]]


class Model:
    """A version is hidden from a user if a hiding of its key was made after it was replaced or deleted."""

    def __init__(self):
        self.states = {1: {}}  # by revision: key -> value. Each value is used once
        self.grants = {}  # user -> names
        self.hidings = {}  # (user, name) -> revision. The user "" is everybody but root

    @property
    def revision(self):
        return max(self.states)

    def may_read(self, user, span):
        return user == "root" or any(selects(name, span[0]) for name in self.grants[user])

    def hidden_until(self, user, span):
        return max((revision for (whom, name), revision in self.hidings.items()
                    if user != "root" and whom in ("", user) and any(selects(name, key) for key in keys_of(span))),
                   default=1)

    def visible(self, user, key):
        first = self.hidden_until(user, (key, ""))
        return {state[key] for revision, state in self.states.items() if revision >= first and key in state}

    def status_of_hide(self, name):
        """It refuses if the changes since the last hiding have only created keys."""
        changes = [change for key in KEYS if selects(name, key) for change in self.changes((key, ""))]
        until = max((revision for (whom, hidden), revision in self.hidings.items()
                     if not whom and selects(hidden, name)), default=0)
        previous_values = [previous for revision, _, _, previous in changes if revision > until]
        if not changes:
            return NOT_FOUND
        return OK if any(previous_values or [previous for *_, previous in changes]) else PRECONDITION

    def changes(self, span):
        """(revision, key, value, previous value), in order; an absent value is empty."""
        return [(revision, key, *values) for revision in range(2, self.revision + 1) for key in sorted(keys_of(span))
                for values in [[self.states[at].get(key, "") for at in (revision, revision - 1)]]
                if values[0] != values[1]]


class Reader:
    """One user at one node. Each check compares a reading path with the model."""

    def __init__(self, team, model, user, person):
        node = team.story.random.choice(team.nodes)
        self.team, self.node, self.model, self.user, self.person = team, node, model, user, person
        self.client = team.connect(user, node)
        self.spans = [span for span in SPANS if model.may_read(user, span)]
        self.keys = [key for key, end in self.spans if not end]

    def call(self, method, request, response_class):
        return self.client.call(method, request, response_class)

    def read_in_txn(self, *operations):
        request = etcd_kv.TxnRequest(success=[{"request_txn": {"success": operations}}])
        response = self.call("etcdserverpb.KV/Txn", request, etcd_kv.TxnResponse)
        return response.responses[0].response_txn.responses[0].response_range

    def check_ranges(self, span, revision):
        request = etcd_kv.RangeRequest(key=span[0].encode(), range_end=span[1].encode(), revision=revision)
        idle_write = {"request_delete_range": {"key": b"scratch"}}
        state = self.model.states[revision]
        expected = {key: state[key] for key in keys_of(span) if key in state}
        for read in (lambda: self.call("etcdserverpb.KV/Range", request, etcd_kv.RangeResponse),
                     lambda: self.read_in_txn({"request_range": request}),
                     lambda: self.read_in_txn({"request_range": request}, idle_write)):
            try:
                got = {item.key.decode(): item.value.decode() for item in read().kvs}
            except CallFailed as failed:
                got = failed.detail
            is_hidden = revision < self.model.hidden_until(self.user, span)
            expect(got == (COMPACTED if is_hidden else expected), self.user, span, revision, got)

    def check_watches(self, span, first):
        until = self.model.hidden_until(self.user, span)
        expected = [(revision, key, value, previous if revision > until else "")
                    for revision, key, value, previous in self.model.changes(span) if revision >= first]
        watch, got = EtcdWatch(self.client), []
        watch.create(*span, start_revision=first, prev_kv=True)
        expect(watch.next().created)
        native = Watch(self.client, span[0], prefix=bool(span[1]), start=first)
        if first < until and expected and expected[0][0] <= until:
            answer = watch.next()
            expect(answer.canceled and answer.compact_revision == until and not answer.events, answer)
            try:
                expect(not any(answer.changes for answer in native))
            except CallFailed as failed:
                expect(failed.code == grpc.StatusCode.OUT_OF_RANGE and "hidden" in failed.detail, failed)
        else:
            while len(got) < len(expected):
                got += [(event.kv.mod_revision, event.kv.key.decode(), event.kv.value.decode(),
                         event.prev_kv.value.decode()) for event in watch.next().events]
            expect(sorted(got) == expected, self.user, span, first, got, expected)
        watch.end()
        native.cancel()

    def page(self, view, key):
        query = urllib.parse.urlencode({"view": view, "prefix": key})
        request = cluster.GetPageRequest(http_request=f"GET /debug/data?{query} HTTP/1.1\r\n\r\n".encode())
        response = self.call("phalanx.v1.ClusterService/GetPage", request, cluster.GetPageResponse)
        return json.loads(response.http_response.partition(b"\r\n\r\n")[2])

    def check_lists(self):
        request = inspect.ListChangesRequest(limit=1000, with_values=True)
        listed = self.call("phalanx.v1.InspectService/ListChanges", request, inspect.ListChangesResponse).changes
        on_page = str(self.page("changes", ""))
        for key in self.keys:
            until = self.model.hidden_until(self.user, (key, ""))
            got = [(one.revision, key, one.value.decode(), one.previous_value.decode(), one.hidden)
                   for one in reversed(listed) if one.key == key.encode()]
            expect(got == [(*change, False) if change[0] > until else (*change[:2], "", "", True)
                           for change in self.model.changes((key, ""))], self.user, key, got)
            versions = self.page("versions", key)
            shown = {one["value"] for one in versions["versions"] if not one["deleted"] and not one["hidden"]}
            expect(shown == self.model.visible(self.user, key) or versions["more"], self.user, key, versions)
            on_page += str(versions)
        self.expect_only_visible(on_page)

    def check_gateway(self, key, revision):
        token = self.team.root.ok("login", self.user, stdin=b"pw\n").decode().strip()
        gateway = Json(self.team.story, self.node, tls_context(*self.team.issue_files(self.user)))
        _, body = gateway.post("/v3/kv/range", {"key": base64.b64encode(key.encode()).decode(), "revision": revision},
                               token)
        expect((body.get("message") == COMPACTED) == (revision < self.model.hidden_until(self.user, (key, ""))), body)
        self.expect_only_visible(str([base64.b64decode(item["value"]) for item in body.get("kvs", [])]))

    def check_commands(self, key, revision):
        expect(set(re.findall(r"<.*?>", self.person("history", key)[1].decode())) == self.model.visible(self.user, key),
               self.user, key)
        for words in ("log", "-diff"), ("get", key, "-rev", str(revision)), ("export", key, "-rev", str(revision)):
            self.expect_only_visible(str(self.person(*words)))

    def expect_only_visible(self, text):
        visible = set().union(*(self.model.visible(self.user, key) for key in self.keys))
        expect(set(re.findall(r"<\d+ .*?>", text)) <= visible, self.user, "sees hidden values in", text)

    def aim(self, visitor, target, chance):
        """Chooses the key and the revision to read. Returns the value there, and whether that is hidden."""
        if target == "own":
            visitor.key, visitor.revision = OWN_KEY, self.client.put(OWN_KEY, "own-value").revision
            visitor.call("etcdserverpb.KV/Range", key=OWN_KEY, count_only=True)  # its node has applied the put
            return "own-value", False
        if target == "leader":
            visitor.key = ELECTION + b"/7"
            return "leader-value", False
        revisions = self.model.states if target == "past" else [self.model.revision]
        found = [(key, revision) for revision in revisions for key in self.keys if key in self.model.states[revision]]
        if not found:
            return self.aim(visitor, "own", chance)
        key, visitor.revision = chance.choice(found)
        visitor.key = key.encode()
        return (self.model.states[visitor.revision][key],
                visitor.revision < self.model.hidden_until(self.user, (key, "")))

    def check_record(self, record, chance):
        visitor = Visitor(self.team, self.node, self.user, self.client)
        visitor.call("etcdserverpb.Lease/LeaseGrant", ID=7, TTL=3600)
        visitor.call("v3electionpb.Election/Campaign", name=ELECTION, lease=7, value=b"leader-value")
        for name, path in PATHS.items():
            if path.user not in ("any", "root" if self.user == "root" else "guest"):
                continue
            value, is_hidden = self.aim(visitor, path.target, chance)
            record.mark()
            try:
                got = str(path.read(visitor))
            except CallFailed as failed:
                expect(is_hidden and failed.detail == COMPACTED, name, failed)
                continue
            expect(not is_hidden and (value in got or not path.shows), name, value, got[:1000])
            if path.shows:
                self.expect_only_visible(got)
            record.expect_read(self.user, [visitor.key, *map(str.encode, re.findall(r"<\d+ (\S+?)>", got))], name)
        self.aim(visitor, "own", chance)
        for name, read in NAMES_ONLY.items():
            record.mark()
            expect("own-value" not in str(read(visitor)) and not record.new_reads(self.user), name, "shows no value")
        revision = visitor.call("etcdserverpb.Lease/LeaseRevoke", ID=7).header.revision
        for later in range(self.model.revision + 1, revision + 1):  # those writes have changed none of KEYS
            self.model.states[later] = self.model.states[later - 1]

    def check_all(self, chance):
        for span in self.spans:
            until = self.model.hidden_until(self.user, span)
            for revision in {max(until - 1, 1), until, chance.randint(1, self.model.revision)}:
                self.check_ranges(span, revision)
                self.check_watches(span, revision)
        self.check_lists()
        self.check_commands(chance.choice(self.keys), chance.randint(1, self.model.revision))
        if self.user in GUESTS:
            self.check_gateway(chance.choice(self.keys), chance.randint(1, self.model.revision))


class Operator:
    """Takes random steps as root, in the cluster and in the model."""

    def __init__(self, team):
        self.team, self.chance, self.model = team, team.story.random, Model()
        self.client = team.connect("root", team.nodes[0])
        self.people = {"root": team.root}
        for user in GUESTS:  # the gateway needs a password
            team.root.ok("user", "add", f"{user}:pw")

    def write(self):
        revision, state, operations = self.model.revision + 1, dict(self.model.states[self.model.revision]), []
        for key in self.chance.sample(KEYS, self.chance.randint(1, 3)):
            if key in state and self.chance.random() < 0.3:
                del state[key]
                operations.append({"request_delete_range": {"key": key.encode()}})
            else:
                state[key] = f"<{revision} {key}>"
                operations.append({"request_put": {"key": key.encode(), "value": state[key].encode()}})
        response = self.client.call("etcdserverpb.KV/Txn", etcd_kv.TxnRequest(success=operations), etcd_kv.TxnResponse)
        expect(response.header.revision == revision)
        self.model.states[revision] = state

    def invite(self):
        model, user, name = self.model, self.chance.choice(GUESTS), self.chance.choice(NAMES)
        names, with_history = model.grants.get(user, set()), self.chance.random() < 0.2
        if with_history:
            model.hidings = {hiding: until for hiding, until in model.hidings.items() if hiding[0] != user}
        elif not any(selects(held, name) for held in names):
            model.hidings[user, name] = model.revision
        model.grants[user] = names | {name}
        flags = [word for one in sorted(model.grants[user]) for word in ("-read", one)]
        self.people[user] = self.team.invite(user, *flags, "-write", "scratch", *["-with-history"] * with_history)

    def hide(self):
        name = self.chance.choice(NAMES)
        status = self.team.root("hide", name)[0]
        expect(status == self.model.status_of_hide(name), name, status)
        if status == OK:
            self.model.hidings["", name] = self.model.revision

    def unhide(self):
        hiding = self.chance.choice([*sorted(self.model.hidings), ("", "b")])
        status = self.team.root("unhide", *filter(None, reversed(hiding)))[0]
        expect(status == (OK if self.model.hidings.pop(hiding, None) else NOT_FOUND), hiding, status)

    def wait_for_all_members(self):
        """Watches and the dashboard ask only their own member."""
        for node in self.team.nodes:
            self.team.root.ok("auth", "status", "-addr", node.address)


@test
def every_reading_path_agrees_with_a_model(story):
    team = Team(story, size=3, DEBUG_PAGES="on", DEBUG_KEYS="on")
    operator, record = Operator(team), Record(team)
    for _ in range(story.rounds(4)):
        for step in operator.invite, *story.random.choices((operator.invite, operator.hide, operator.unhide), k=2):
            for _ in range(story.random.randint(1, 3)):
                operator.write()
            step()
        operator.wait_for_all_members()
        for user, person in operator.people.items():
            reader = Reader(team, operator.model, user, person)
            reader.check_all(story.random)
            reader.check_record(record, story.random)
            operator.wait_for_all_members()


@test
def every_method_is_a_reading_path_or_returns_no_values(_story):
    """A new method fails here until it is in PATHS, or in WITHOUT_VALUES if its response has no field for one."""
    reading = {path.method for path in PATHS.values()}
    for name, method in METHODS.items():
        is_without = method.name in WITHOUT_VALUES.get(method.containing_service.name, "").split()
        expect((name in reading) != is_without, name, "must be in exactly one list of support/reading_paths.py")
        expect(not is_without or not has_value_field(method.output_type), name, "returns values")
    files = [path.read_text() for folder in ("phalanx", "etcd") for path in (ROOT / "proto" / folder).rglob("*.proto")]
    expect(len(re.findall(r"(?m)^\s*rpc ", "".join(files))) == len(METHODS), "METHODS lacks a proto file")


if __name__ == "__main__":
    main()

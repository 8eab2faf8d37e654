#!/usr/bin/env python3
"""`phalanx dashboard -edit` changes exactly what the user saw and typed, with that user's permissions."""

import http.client
import json
import urllib.parse

from support import expect, main, test
from support.browser import find_browser
from support.data_tab import DataTab, start_dashboard
from support.editing import COLLEAGUE, MARKUP, SecureCluster, open_alone
from support.queue import grant
from support.scene import ask
from support.shell import NOT_FOUND
from support.story import wait_until


@test
def a_user_creates_edits_deletes_restores_and_undoes_on_the_secure_cluster(story):
    cluster = SecureCluster(story)
    tab = cluster.open_tab()
    tab.click("New key")
    tab.fill("#editor-name", "shop/color")
    tab.fill("#editor-text", f"blue {MARKUP}")
    tab.click("Review changes")
    expect(tab.changes("#review") == [f"+blue {MARKUP}"] and cluster.run("get", "shop/color")[0] == NOT_FOUND)
    tab.click("Create")
    tab.see("#value-text", f"blue {MARKUP}")
    tab.see_rows(["shared/", " motd", "shop/", " color"])

    tab.edit("shop/color", "blue", "green")
    expect(tab.changes("#review") == [f"-blue {MARKUP}", f"+green {MARKUP}"], tab.changes("#review"))
    tab.expect_to_fit()
    tab.fill("#review-message", "é" * 101)
    tab.click("Save")
    tab.see("#review-problem", "at most 200 bytes")
    tab.fill("#review-message", f"a+b & {MARKUP}")
    tab.key("Enter")
    tab.see("#value-facts", "by deploy")
    for place in ("#value-facts", "#versions li"):
        tab.see(f"{place} q", f"a+b & {MARKUP}")
    expect(cluster.ok("get", "shop/color") == f"green {MARKUP}")
    expect(cluster.ok("history", "shop/color", "-origin").count("\tdeploy\t") == 2)
    tab.click("Undo")
    tab.see("#value-text", "blue")
    expect(cluster.ok("get", "shop/color") == f"blue {MARKUP}")

    tab.click("Delete…")
    tab.click("Delete")
    tab.see("#value-note", "deleted")
    tab.see_rows(["shared/", " motd"])
    expect(cluster.run("get", "shop/color")[0] == NOT_FOUND)
    tab.click("Undo")
    tab.see("#value-text", "blue")

    tab.wait("document.querySelectorAll('#versions li').length === 5", "the whole history")
    tab.click("Restore…", "#versions li:nth-child(4) button")
    tab.see("#review-changes ins", "green")
    tab.click("Restore")
    tab.see("#value-text", "green")
    expect(cluster.ok("get", "shop/color") == f"green {MARKUP}" and not tab.is_shown(".evil"))
    expect(cluster.ok("log", "shop/color").count("a+b &") == 1)
    tab.expect_quiet(400)


@test
def conflicts_and_refusals_keep_the_draft_on_the_secure_cluster(story):
    cluster = SecureCluster(story)
    cluster.ok("put", "shop/app", "a=1\nb=1\nc=1\n")
    tab = cluster.open_tab()

    tab.edit("shop/app", "a=1", "a=2")
    tab.block("*/debug/events")  # so that only the compare-and-swap can notice
    tab.see("body.is-stale")
    cluster.as_colleague("put", "shop/app", "a=1\nb=1\nc=3\n", "-m", f"more {MARKUP}")
    tab.click("Save")
    tab.see("#conflict-text", f"by {COLLEAGUE}")
    tab.see("#conflict-text", f"with the message “more {MARKUP}”")
    tab.block()
    expect(tab.changes("#conflict") == ["-c=1", "+c=3"] and tab.draft() == "a=2\nb=1\nc=1\n")
    expect(cluster.ok("get", "shop/app") == "a=1\nb=1\nc=3\n")
    tab.expect_to_fit()
    tab.click("Merge both changes…")
    expect(tab.changes("#review") == ["-a=1", "+a=2"])
    tab.click("Save")
    tab.see("#outcome", "Saved")
    expect(cluster.ok("get", "shop/app") == "a=2\nb=1\nc=3\n")

    cluster.as_colleague("put", "shop/app", "b=4")
    tab.click("Undo")
    tab.see("#outcome", f"has changed again. It was written by {COLLEAGUE}")
    expect(cluster.ok("get", "shop/app") == "b=4")

    tab.see("#value-text", "b=4")
    tab.edit("shop/app", "4", "5")
    cluster.as_colleague("put", "shop/app", "b=6")
    tab.see("#conflict ins", "6")  # without a save
    expect(tab.draft() == "b=5" and not tab.is_shown("#conflict-merge"))
    tab.click("Overwrite it with my draft…")
    expect(tab.changes("#review") == ["-b=6", "+b=5"])
    tab.click("Save")
    tab.see("#value-text", "b=5")

    tab.click("New key")
    tab.fill("#editor-name", "shop/app")
    tab.fill("#editor-text", "new")
    tab.click("Review changes")
    tab.click("Create")
    tab.see("#conflict-text", "already exists")
    expect(tab.draft() == "new" and cluster.ok("get", "shop/app") == "b=5")
    tab.click("Discard draft")

    cluster.ok("role", "grant", "shop", "readwrite", "shared/motd")
    tab.edit("shared/motd", "hello", "bye")
    cluster.ok("role", "revoke", "shop", "shared/motd")
    tab.click("Save")
    tab.see("#review-problem", "Nothing was written: this user lacks the permission for this change. Your draft")
    expect(not tab.is_shown("#outcome"), "an earlier save is reported beside the refusal")
    tab.click("Back")
    expect(tab.draft() == "bye" and cluster.ok("get", "shared/motd") == "hello")
    tab.click("Bring it back")
    tab.see("#editor-title", "New key")
    expect(tab.draft() == "new" and not tab.is_shown(".evil"))
    tab.expect_quiet(403, 409)


@test
def a_save_changes_only_the_bytes_that_the_user_changed(story):
    server, tab = open_alone(story)
    client = server.client()
    values = {
        "crlf": b"a=1\r\nb=old\r\n",
        "bom": b"\xef\xbb\xbfold\n",
        "spaces": b"\n\n\told \\xff \xe2\x80\xae\xf0\x9f\x99\x82  ",
        "compact": b'{"9":12345678901234567890,"1":1.0,"1":"\\u00e9 , :","e":[],"v":"old"}',
        "spaced": b'\xef\xbb\xbf{"n": [1e3, {}], "v": "old"}\r\n',
        "indented": b'{\n\t"v" : "old"\n}',
        "long": b"x" * 200_000 + b"old",
        b'a "b"\n\xff+&%41//': b"old",
    }
    for key, value in values.items():
        client.put(key, value)
        tab.edit(key, "old", "new")
        tab.click("Save")
        tab.see("#value-text", "new")
        expect(client.get(key).value == value.replace(b"old", b"new"), key, client.get(key).value[-200:])

    tab.edit("compact", '"new"', '"new')
    tab.see("#editor-problem", "not a JSON object")
    tab.click("Discard draft")
    tab.edit("indented", '"new"', '"new')
    tab.see("#review-problem", "no longer is")
    tab.see("button", "Save anyway")
    tab.click("Discard draft")
    tab.edit("crlf", "new", "new")
    tab.see("#editor-problem", "Nothing has changed")
    tab.fill("#editor-text", "a\0b")
    tab.click("Review changes")
    tab.see("#editor-problem", "control characters")
    tab.click("Discard draft")

    for key, value, reason in (("nul", b"a\0b", "is binary"), ("latin", b"caf\xe9", "is binary"),
                               ("mixed", b"a\r\nb\n", "mixed line endings"), ("cut", b"x" * 300_000, "only in part")):
        client.put(key, value)
        tab.select(key)
        tab.see("#value-note", reason)
        expect(not tab.is_shown("#value-edit"), key)
        tab.click("Delete…")
        tab.click("Delete")
        tab.see("#outcome", f"Deleted {key}")
        tab.click("Undo")
        tab.see("#outcome", "Undid")
        expect(client.get(key).value == value, key)
    tab.expect_quiet()


@test
def distant_changes_of_a_long_value_are_shown_and_merged_line_by_line(story):
    server, tab = open_alone(story)
    lines = "".join(f"{n}=0\n" for n in range(3000))
    server.client().put("key", lines)
    tab.edit("key", "\n1500=0", "\n1500=1")
    theirs = "first\n" + lines.replace("\n2999=0", "")
    server.client().put("key", theirs)
    tab.see("#conflict")
    expect(tab.changes("#conflict") == ["+first", "-2999=0"], tab.changes("#conflict")[:5])
    tab.click("Merge both changes…")
    tab.click("Save")
    tab.see("#outcome", "Saved")
    expect(server.client().get("key").value.decode() == theirs.replace("\n1500=0", "\n1500=1"))


@test
def a_key_keeps_its_lease_also_through_a_compaction(story):
    server, tab = open_alone(story)
    client = server.client()
    lease = grant(client)
    ask(client, f'KV/Put key:"job" value:"old" lease:{lease}')
    ask(client, f"KV/Compact revision:{client.put('other', '1').revision}")

    def expect_leased(value):
        tab.see("#value-text", value)
        said = ask(client, 'KV/Range key:"job"')
        expect(str(lease) in said and value in said, said)

    tab.edit("job", "old", "new")
    tab.click("Save")
    expect_leased("new")
    tab.see("#versions li + li button", "Restore…")
    expect(tab.text("#versions-note") == "")
    tab.click("Undo")
    expect_leased("old")
    for is_revoked in False, True:
        tab.click("Delete…")
        tab.click("Delete")
        tab.see("#value-note", "deleted")
        tab.see("#versions li:first-child", "deleted")
        expect(tab.is_shown("#versions li button"))
        if is_revoked:
            ask(client, f"Lease/LeaseRevoke ID:{lease}")
        tab.click("Undo")
        if not is_revoked:
            expect_leased("old")
    tab.see("#outcome", "the lease of that version has ended")
    expect(not client.get("job").found)
    tab.see("#versions", "its lease has ended")
    expect(not tab.is_shown("#versions li button") and "phalanx undo job -revisions" not in tab.text("#versions"))
    client.put("job", "permanent")
    tab.see("#versions li + li button", "Restore…")
    ask(client, f"KV/Compact revision:{client.put('job', 'newest').revision}")
    tab.see("#versions-note", "Older versions were compacted.")
    tab.expect_quiet(422)


@test
def a_draft_survives_refreshes_and_a_lost_server(story):
    find_browser()
    node = story.cluster(1).start()["a"]
    node.client().put("key", "old")
    tab = DataTab(story, start_dashboard(story, node.address, "-edit", "-timeout", "2s").url, width=390)
    tab.select("key")
    tab.see("#value-edit")
    tab.key("e")
    tab.type("typed ")
    tab.see_revision(node.client().put("other", "1").revision)
    tab.type("twice ")
    tab.key("Escape")
    draft = tab.draft()
    expect("typed twice " in draft and "old" in draft, draft)
    node.kill()
    tab.see("body.is-stale")
    tab.key("Enter", "Enter", control=True)
    tab.see("#review-problem", "Your draft is kept")
    node.launch()
    tab.see("body:not(.is-stale)")
    wait_until(lambda: tab.key("Enter", control=True) or tab.is_shown("#outcome"), 60, "the save")
    tab.see("#value-text", draft)
    expect(node.client().get("key").value == draft.encode())


@test
def a_saved_value_is_shown_while_the_node_lags(story):
    """The page's node responds with a copy from before the save."""
    server, tab = open_alone(story)
    server.client().put("key", "old")
    tab.edit("key", "old", "new")
    tab.evaluate("""(async () => {
        const real = fetch;
        const old = await real('debug/data?view=version&prefix=key');
        window.catchUp = () => { window.fetch = real; };
        window.fetch = (url, options) => (url.includes('view=version&') ? old.clone() : real(url, options));
    })()""")
    tab.click("Save")
    tab.see("#value-note", "has not applied revision 3")
    expect(tab.text("#value-text") == "new")
    tab.edit("key", "new", "newer")
    tab.click("Save")
    tab.see("#outcome", "revision 4")
    tab.evaluate("catchUp()")
    tab.see("#value-facts", "by 127.0.0.1")
    expect(tab.text("#value-text") == "newer" == server.client().get("key").value.decode())
    tab.expect_quiet()


@test
def a_lost_response_is_not_taken_for_a_failure_or_a_conflict(story):
    server, tab = open_alone(story)
    server.client().put("key", "old")
    tab.edit("key", "old", "new")
    tab.block("*/debug/events")
    tab.see("body.is-stale")
    tab.evaluate("""((real) => {
        window.fetch = (url, options) => real(url, options).then((sent) => (options.body ? Promise.reject() : sent));
    })(fetch)""")
    tab.click("Save")
    tab.see("#review-problem", "may or may not have been applied")
    tab.block()
    tab.see("#outcome", "The change is applied")
    tab.see("#value-text", "new")


@test
def a_delete_is_reviewed_again_after_a_conflict(story):
    server, tab = open_alone(story)
    server.client().put("key", "old")
    tab.select("key")
    tab.click("Delete…")
    server.client().put("key", "new")
    tab.see("#conflict-text", "Nothing was written")
    tab.key("Enter", control=True)
    tab.click("Review again")
    expect(tab.changes("#review") == ["-new"] and server.client().get("key").found)
    tab.click("Delete")
    tab.see("#value-note", "deleted in revision 4")
    server.client().put("key", "again")
    tab.click("Undo")
    tab.see("#outcome", "Not undone")
    expect(server.client().get("key").value == b"again")


def request(url, method="POST", body=b"new", **headers):
    parts = urllib.parse.urlsplit(url)
    headers = {"Origin": f"http://{parts.netloc}", **{name.replace("_", "-"): value for name, value in headers.items()}}
    connection = http.client.HTTPConnection(parts.netloc, timeout=60)
    try:
        connection.request(method, f"{parts.path}?{parts.query}", body if method != "GET" else None,
                           {name: value for name, value in headers.items() if value is not None})
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


@test
def a_write_needs_the_flag_the_token_a_post_and_the_same_origin(story):
    server = story.server(DEBUG_KEYS="on").start()
    client = server.client()
    revision = client.put("key", "old").revision
    url, read_only = (start_dashboard(story, server.address, *words).url for words in (["-edit"], []))
    base, port = url[:-len("0" * 32 + "/")], urllib.parse.urlsplit(url).port
    for action in "commit?", "preview?", "rollback?", "hosts?":
        path = f"edit/{action}key=key&revision={revision}"
        for status, other_url, options in (
                (405, read_only, {}), (405, f"http://127.0.0.1:{server.debug_port}/", {}),
                (403, base, {}), (403, base + read_only[-33:], {}),
                (404, url, {"method": "GET"}), (405, url, {"method": "PUT"}),
                (403, url, {"Origin": None}), (403, url, {"Origin": "null"}),
                (403, url, {"Origin": f"http://127.0.0.1:{server.debug_port}"}),
                (403, url, {"Sec_Fetch_Site": "same-site"}),
                (421, url, {"Host": f"other.example:{port}", "Origin": f"http://other.example:{port}"})):
            expect(request(other_url + path, **options)[0] == status, path, other_url, options)
    expect("phalanx dashboard -edit" in request(read_only + path)[1])

    def commit(*writes, **headers):
        return request(f"{url}edit/commit", body=json.dumps(writes).encode(), **headers)
    new = {"key_hex": b"new".hex(), "revision": 0, "value": "new"}
    for fields in ({"key_hex": ""}, {"key_hex": "6"}, {"key_hex": "zz"}, {"key_hex": "6b" * 481}, {"revision": -1},
                   {"revision": None}, {"revision": "1"}, {"value": "\0"}, {"value": None}, {"value": 1},
                   {"lease": "x"}, {"at": 1}, {"follow": -1}):
        expect(commit({**new, "key_hex": "61"}, {**new, **fields})[0] == 400, fields)
    for body in (b"", b"[]", b"{}", b"[1]", b'[{"key_hex":"61"}]', b'[{"key_hex":"61","revision":0,"at":0}]',
                 b'[{"key_hex":"61","revision":0,"value":"\xff"}]', json.dumps([new]).encode()[:-1]):
        expect(request(f"{url}edit/commit", body=body)[0] == 400, body)
    many = [{**new, "key_hex": f"{number:04x}"} for number in range(101)]
    expect(commit(*many)[0] == 400 and commit(new, new)[0] == 422)
    status, body = commit(*({**write, "value": "x" * 250_000} for write in many[:8]))
    expect(status == 422 and "REQUEST_BYTES_MAX" in body, status, body)
    for key, seen in ("key", 0), ("gone", 1), ("key", 10**18):
        status, body = commit(*many[:99], {**new, "key_hex": key.encode().hex(), "revision": seen})
        expect((status, json.loads(body)) == (409, {"revision": revision}), key, status, body)
    status, body = request(f"{url}edit/put?key=key&revision={revision}")  # as the previous release's page does
    expect(status == 405 and "another release" in body, status, body)
    status, body = commit({**new, "key_hex": b"key".hex(), "revision": revision}, Sec_Fetch_Site="same-origin")
    expect((status, json.loads(body)) == (200, {"revision": revision + 1}), "something else was written", body)
    expect(client.get("key").value == b"new")


@test
def without_the_flag_the_page_names_the_command(story):
    find_browser()
    server = story.server(DEBUG_KEYS="on").start()
    for value in "1", "2":
        server.client().put("key", value)
    tab = DataTab(story, f"http://127.0.0.1:{server.debug_port}/")
    for words in None, [], ["-edit"]:
        if words is not None:
            tab.open(start_dashboard(story, server.address, *words).url)
        tab.select("key")
        tab.see("#versions li")
        can_edit = words == ["-edit"]
        expect(tab.is_shown(".for-editing") == can_edit and tab.is_shown("#edit-off") != can_edit, words)
        expect(can_edit or tab.text("#edit-off") == "Read-only. To edit keys, run phalanx dashboard -edit.")
    tab.open(f"http://127.0.0.1:{story.server().start().debug_port}/#data")
    tab.see("#data-off", "phalanx dashboard -edit")
    tab.expect_quiet()


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""`phalanx du` and `phalanx locks`: what fills the store, who holds a lock, and who may ask."""

import json
import subprocess
import urllib.error
import urllib.request

from support import expect, main, test
from support.cluster import STEADY
from support.queue import grant, queue, start_campaign, start_lock, unlock
from support.scene import enable
from support.server import DIE_WITH_THE_TEST
from support.shell import ERROR, USAGE, Shell
from support.story import CLI, wait_until
from support.users import READER

PATIENCE = ("-timeout", "60s")


def sums(row):
    return row["keys"], row["live_bytes"], row["history_bytes"]


@test
def du_sums_live_keys_and_history_by_folder(story):
    server = story.server(STATE_MAX_MB=100).start()
    client, sh = server.client(), Shell(server.address)
    for _ in range(3):
        client.put("app/big", b"x" * 100000)
    client.put("gone/a", b"y" * 1000)
    client.delete("gone/a")
    client.put("/r/pods/1", b"pod")
    client.put(b"\xff\n/k", b"")
    revision = client.put("plain", b"v").revision
    usage = sh.json("du", *PATIENCE)
    expect([(row.get("folder") or row["folder_base64"], *sums(row)) for row in usage["folders"]] ==
           [("app/", 1, 100007, 200014), ("gone/", 0, 0, 1012), ("/r/", 1, 12, 0), ("/wov", 1, 4, 0)], usage)
    expect(sums(usage["no_folder"]) == (1, 6, 0) and sums(usage) == (4, 100029, 201026), usage)
    expect([row["key"] for row in usage["largest_keys"][:2]] == ["app/big", "gone/a"], usage)
    lines = [line.split() for line in sh.ok("du", "-limit", "2", *PATIENCE).decode().splitlines()]
    expect(lines[1] == ["1", "100", "kB", "200", "kB", "app/"] and lines[3][-3:] == ["(2", "more", "folders)"], lines)
    expect(lines[-1][-2:] == ["gone/a", "(deleted)"], lines)
    expect(sh.json("du", "/r")["folders"][0]["folder"] == "/r/pods/")
    expect(b" \\xff\\n/\n" in sh.ok("du", *PATIENCE))
    expect(sh.json("du", "-hex", "ff", "-prefix", *PATIENCE)["largest_keys"][0]["key_hex"] == "ff0a2f6b")
    sh.fails(USAGE, "du", "k" * 481, says=["480"])

    client.current_status()
    status = sh.json("status", *PATIENCE)
    expect(status["quota_bytes"] == 100 << 20, status)
    expect(status["state_used_bytes"] + status["unflushed_bytes"] > 300000, status)
    expect(b" of 104.8 MB used (0 %)" in sh.ok("status", *PATIENCE))
    sh.ok("compact", str(revision), *PATIENCE)
    expect(sums(sh.json("du", *PATIENCE)) == (4, 100029, 0))


@test
def locks_shows_holders_and_queues_on_every_member(story):
    cluster = story.cluster(3, **STEADY).start()
    client = cluster.wait_until_all_follow().client()
    calls, leases = [], [grant(client) for _ in range(3)]
    for lease in leases:
        calls.append(start_lock(client, "jobs/nightly", lease))
        wait_until(lambda: len(queue(client, "jobs/nightly")) == len(calls), 60, "a place in the queue")
    start_campaign(client, "scheduler", leases[0], "host-1").result()
    for node in cluster:
        nightly, scheduler = Shell(node.address).json("locks", *PATIENCE)["locks"]
        expect([int(one["lease"], 16) for one in (nightly["holder"], *nightly["queue"])] == leases, nightly)
        expect(0 < nightly["holder"]["ttl"] <= nightly["holder"]["granted_ttl"] == 600, nightly)
        expect((scheduler["name"], scheduler["holder"]["value"], scheduler["waiting"]) == ("scheduler", "host-1", 0))
    expect(nightly["held_since"] == nightly["holder"]["queued_at"], nightly)
    expect(nightly["holder"]["address"] == "127.0.0.1", nightly)

    sh = Shell(node.address)
    unlock(client, calls[0].result().key)
    (after,) = sh.json("locks", "jobs/", *PATIENCE)["locks"]
    expect(after["held_since"] > nightly["queue"][0]["queued_at"] == after["holder"]["queued_at"], nightly, after)
    text = sh.ok("locks", "jobs/", *PATIENCE).decode()
    expect(text.startswith(f"jobs/nightly: 1 waiting\n  holder  jobs/nightly/{leases[1]:x}, from 127.0.0.1, "
                           f"since {after['held_since']}"), text)
    sh.ok("compact", str(client.put("later", "").revision), *PATIENCE)
    expect(f"queued at {after['holder']['queued_at']}".encode() in sh.ok("locks", "jobs/", *PATIENCE))
    (compacted,) = sh.json("locks", "sched", *PATIENCE)["locks"]
    expect((compacted["held_since"], compacted["held_longer"], compacted["holder"]["address"]) ==
           (scheduler["held_since"], False, "127.0.0.1"), compacted)
    expect(sh.ok("locks", "none", *PATIENCE) == b"no locks are held under this prefix\n")


@test
def locks_of_other_clients_keep_their_holder_after_a_compaction_and_a_restart(story):
    server = story.server(BCRYPT_COST=4).start()
    client, root = server.client(), ("-user", "root:r", *PATIENCE)
    lease = grant(client)
    enable(client)
    sh = Shell(server.address)
    leased = {"/locks/python": "uuid", "node-lock": "", f"election/node/{lease}": "host", "service/a": "10.0.0.1"}
    for key, value in leased.items():
        sh.ok("put", key, value, "-lease", f"{lease:x}", *root)
    imported = ["/locks/revived", "revived/4ae52c4e2e725332", "ids/4ae52c4e2e725332", "ids/fae52c4e2e725332"]
    sh.ok("import", *root, stdin="".join(f"{key}\t\n" for key in imported).encode())

    def holders():
        locks = Shell(server.address).json("locks", *root)["locks"]
        return {lock["name"]: (lock["holder"]["user"], lock["held_since"]) for lock in locks}

    before = holders()
    expect(list(before) == ["/locks/python", "/locks/revived", "election/node", "node-lock", "revived"], before)
    sh.ok("put", f"election/node/{lease}", "proclaimed", "-lease", f"{lease:x}", *root)
    sh.ok("compact", str(sh.json("put", "later", "", *root)["revision"]), *root)
    expect(server.terminate() == 0)
    server.launch()
    wait_until(server.is_serving, 60, "that it serves")
    after = holders()
    for name in "/locks/python", "election/node", "node-lock":
        expect(after[name] == before[name] and after[name][0] == "root", name, before, after)
    Shell(server.address).ok("lease", "revoke", f"{lease:x}", *root)
    expect(list(holders()) == ["/locks/revived", "revived"])


def get(url):
    try:
        with urllib.request.urlopen(url, timeout=60) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


@test
def users_inspect_only_what_they_may_read(story):
    server = story.server(BCRYPT_COST=4).start()
    client, sh = server.client(), Shell(server.address)
    client.put("p/open", b"1")
    client.put("q/secret", b"2")
    enable(client, *READER)
    ann = ("-user", "ann:a", *PATIENCE)
    for command in ("du", "-prefix"), ("locks",):
        sh.ok(*command, "p/", *ann)
        for words in (ann, ("p", *ann), ("p/", *PATIENCE)):
            expect(sh.fails(ERROR, *command, *words) == b"", *command, words)
    sh.ok("put", "p/open", "2", "-user", "root:r", *PATIENCE)

    process = subprocess.Popen([*DIE_WITH_THE_TEST, CLI, "dashboard", "-addr", server.address, *ann],
                               stdout=subprocess.PIPE, text=True)
    story.at_end(lambda: (process.kill(), process.communicate()))
    url = process.stdout.readline().strip() + "debug/"
    expect(b'"key_browser":true' in get(url + "events")[1], "its credentials replace DEBUG_KEYS")
    expect(server.http("/debug/data?view=usage&prefix=p/")[0] == 404)
    for query in ("usage", "locks", "leases&prefix=p/", "versions&prefix=q/secret"):
        expect(get(url + "data?view=" + query)[0] == 403, query)
    versions = json.loads(get(url + "data?view=versions&prefix=p/open")[1])["versions"]
    expect([(one["value"], one["user"]) for one in versions] == [("2", "root"), ("1", "")], versions)


if __name__ == "__main__":
    main()

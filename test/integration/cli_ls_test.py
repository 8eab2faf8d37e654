#!/usr/bin/env python3
"""`phalanx ls`."""

import base64
import json

from support import expect, folders, main, test
from support.keyed import OLD, launch
from support.metered_link import MeteredLink
from support.relay import Relay
from support.shell import ERROR, NOT_FOUND, OK, Shell
from support.story import CLI
from support.terminal import Terminal

AWKWARD = [b"app", b"app/", b"app//twice", b"app/a b", b"app/db", b"app/db/host", b"app/db/pool/size", b"app/db0",
           b"app/it's \"so\"", b"app/line\nbreak", b"app/nul\0/x", b"app/\xff\xfe/x", b"app.conf", b"app0/x",
           b"/registry/pods/a", b"//x", b"\xff/\xff", b"\xff\xff", b"long/" + b"x" * 475]


@test
def lists_awkward_keys(story):
    sh = Shell(story.server().start().address)
    expect(sh.ok("ls") == sh.ok("ls", "app/") == b"", "an empty store is no error")
    folders.fill(sh, AWKWARD)
    folders.expect_every_folder(sh, AWKWARD)
    lines = sh.ok("ls", "app/").splitlines()
    expect(lines == [b"app/", b"app//", b"app/a b", b"app/db", b"app/db/", b"app/db0", b"app/it's \"so\"",
                     rb"app/line\nbreak", rb"app/nul\x00/", rb"app/\xff\xfe/"], lines)
    expect(sh.ok("ls", "app").splitlines() == [b"app", *lines])
    expect(sh.ok("ls", "-R", "app/") == sh.ok("scan", "-prefix", "app/", "-keys-only"))
    expect(sh.ok("ls", "app.conf") == sh.ok("ls", "-R", "app.conf") == b"app.conf\n")
    expect(sh.ok("ls", AWKWARD[-1]) == AWKWARD[-1] + b"\n")
    for missing in "ap", "app.conf/", "registry", "app///":
        expect(sh.fails(NOT_FOUND, "ls", missing, says=["no such key or folder"]) == b"")
    expect(json.loads(sh.fails(NOT_FOUND, "ls", "ap", "-o", "json")) == {"items": [], "more": False})
    items = sh.json("ls", "app/")["items"]
    expect(items[-1] == {"key_base64": base64.b64encode(b"app/\xff\xfe/").decode(), "folder": True}, items)
    expect((items[0]["key"], items[0]["folder"], items[0]["size"]) == ("app/", False, 5), items)


@test
def lists_what_a_user_may_read(story):
    sh = Shell(story.server().start().address)
    shop = [b"teams/shop/color", b"teams/shop/db/host"]
    more = [b"teams/bank/open", b"logs/2/a", b"logs/3"]
    folders.fill(sh, [*shop, *more, b"teams/bank/open2", b"teams/shop", b"teams/shopping/x",
                      b"logs/1", b"logs/4", b"vault/x"])
    folders.enable_users(sh)
    status, token, _ = sh("login", "mixed", stdin=b"m\n")
    expect(status == OK)
    folders.expect_every_folder(folders.User(sh.address, PHALANX_TOKEN=token.decode().strip()), shop + more)
    user = folders.User(sh.address, PHALANX_USER="shop:s")
    folders.expect_every_folder(user, shop)
    expect(user.ok("ls", "teams/shop") == b"teams/shop/color\nteams/shop/db/\n")
    expect([line.split()[-1] for line in user.ok("ls", "-lR").splitlines()] == shop)
    user.fails(NOT_FOUND, "ls", "teams/shop/nothing", says=["among those that you may read"])
    user.fails(ERROR, "ls", "vault", says=['you have no read permission for any key under "vault/"'])
    mixed = folders.User(sh.address, PHALANX_USER="mixed:m")
    expect(mixed.ok("ls", "teams/bank/open") == b"teams/bank/open\n")
    mixed.fails(NOT_FOUND, "ls", "empty")
    folders.User(sh.address, PHALANX_USER="none:n").fails(ERROR, "ls", says=["no read permission"])
    root = folders.User(sh.address, PHALANX_USER="root:r")
    root.ok("delete", "teams/shop/", "-prefix")
    user.fails(NOT_FOUND, "ls", "teams/shop", says=["among those that you may read"])
    root.fails(NOT_FOUND, "ls", "nothing", says=["no such key or folder\n"])


@test
def shows_details(story):
    sh = Shell(story.server().start().address)
    sh.ok("put", "d/plain", "12345")
    sh.ok("put", "d/sub/x", "1")
    lease = sh.json("put", "d/leased", "123", "-ttl", "1h")["lease"]
    sh.ok("put", "d/empty", "", "-lease", lease)
    rows = [line.split() for line in sh.ok("ls", "-l", "d").decode().splitlines()]
    expect([(row[0], row[1], row[4], row[5]) for row in rows]
           == [("0", "5", "127.0.0.1", "d/empty"), ("3", "4", "127.0.0.1", "d/leased"),
               ("5", "2", "127.0.0.1", "d/plain"), ("-", "-", "-", "d/sub/")], rows)
    expect(all(3000 < int(row[2].removesuffix("s")) <= 3600 for row in rows[:2]) and rows[2][2] == "-", rows)
    expect(rows[2][3] == sh.json("history", "d/plain", "-origin")["origin"]["time"][:19] + "Z", rows)
    (item,) = sh.json("ls", "-l", "d/leased")["items"]
    expect(item["lease"] == lease and item["ttl"] > 3000 and item["origin"]["address"] == "127.0.0.1", item)
    _, shown = Terminal(story, CLI, "ls", "-l", "d", "-addr", sh.address).finish()
    expect(shown.split()[:6] == ["SIZE", "REVISION", "TTL", "CHANGED", "BY", "KEY"], shown)
    sh.ok("compact", "5")
    expect(sh.ok("ls", "-l", "d/plain").split() == [word.encode() for word in rows[2]], "the origin was compacted")


@test
def lists_many_pages_and_leases(story):
    server = story.server().start()
    sh = Shell(server.address)
    keys = [b"many/%05d%s" % (number, b"/x" * (number % 3)) for number in range(5000)]
    folders.fill(sh, keys)
    expect(folders.listed(sh, b"many") == folders.entries_of(keys, b"many/"))
    expect(folders.listed(sh, b"many", "-R") == keys)
    ttls = {f"many/{number:05}": 1000 * (number + 1) for number in (0, 3, 999, 4998)}
    for key, ttl in ttls.items():
        sh.ok("put", key, "leased", "-ttl", str(ttl))
    items = sh.json("ls", "-l", "many")["items"]
    expect({item["key"]: round(item["ttl"], -3) for item in items if "ttl" in item} == ttls)
    expect(all(item["folder"] or item["origin"] for item in items))


@test
def lists_keys_that_are_too_long_for_a_native_put(story):
    server = story.server(DEBUG_KEYS="on").start()
    sh = Shell(server.address)
    keys = [b"d/%04d" % number + b"k" * 1100 for number in range(1100)] + [b"d/" + b"z" * 500 + b"/x", b"e"]
    folders.fill(sh, keys)
    expect(folders.listed(sh, b"d") == keys[:-1] and folders.listed(sh, b"", "-R") == keys)
    expect(folders.listed(sh, keys[0]) == keys[:1] and sh.ok("ls", "-l", "d").split()[5::6] == keys[:-1])
    for flags in (), ("-keys-only",), ("-time", "0s ago"), ("-consistency", "stale"):
        expect([line.split(b"\t")[0] for line in sh.ok("scan", *flags).splitlines()] == keys, flags)
    expect([item.key for item in server.client().scan_all()] == keys)
    for page in "keys?prefix=", "data?view=tree&prefix=d/", "data?view=search&text=k", "data?view=values&prefix=":
        status, body = server.http(f"/debug/{page}")[:2]
        expect(status == 200 and "kkk" not in str(body), page, status)


@test
def a_scan_of_only_keys_reads_no_values_and_hides_no_keys(story):
    server = story.server().start()
    keys = [b"teams/shop/%02d" % number for number in range(20)]
    folders.fill(Shell(server.address), keys, b"v" * 50_000)
    link = MeteredLink(server.address)
    story.at_end(link.end)
    sh = Shell(link.address)
    expect(sh.ok("scan", "-keys-only").split() == keys and link.bytes < 10_000, link.bytes)
    for limit in 1, 4, 5, 19, 20, 21:
        for flags in (), ("-keys-only",):
            page = sh.json("scan", "-limit", str(limit), *flags)
            expect((len(page["items"]), page["more"]) == (min(limit, 20), limit < 20), limit, flags)
    folders.enable_users(sh)
    sh.fails(ERROR, "scan", "-keys-only", "-user", "shop:s", says=["read permission for all keys"])


@test
def one_request_lists_a_folder(story):
    server = story.server().start()
    folders.fill(Shell(server.address), [b"f/%03d/%d" % (number // 20, number) for number in range(2000)])
    relay, pages = Relay(story, server.address, "Scan"), []

    def count(send, _context):
        relay.interfere = count
        pages.append(send())
        return pages[-1]
    relay.interfere = count
    expect(len(Shell(relay.address).ok("ls", "f/").split()) == 100 and len(pages) == 1, len(pages))
    expect(len(Shell(relay.address).ok("ls", "f").split()) == 100 and len(pages) == 2, "after the first keys")


@test
def a_certificate_lists_its_own_prefix(story):
    server = launch(story.server(CLUSTER_KEY=OLD))
    root = folders.User(server.address, PHALANX_CLUSTER_KEY=OLD)
    folders.fill(root, [b"teams/shop/color", b"teams/bank/open"])
    folders.enable_users(root)
    root.ok("cert", "shop", "-dir", str(story.directory))
    shop = folders.User(server.address, PHALANX_TLS_CA=story.directory / "ca.pem",
                        PHALANX_TLS_CERT=story.directory / "shop.pem", PHALANX_TLS_KEY=story.directory / "shop.key")
    folders.expect_every_folder(shop, [b"teams/shop/color"])
    shop.ok("put", "teams/shop/color", "red")
    expect(shop.ok("ls", "-l", "teams/shop").split()[4] == b"shop@127.0.0.1")


if __name__ == "__main__":
    main()

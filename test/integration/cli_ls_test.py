#!/usr/bin/env python3
"""`phalanx ls`. test/upgrade/ls_test.py repeats the cases with a server that knows no folders."""

from support import expect, folders, main, test
from support.keyed import OLD, launch
from support.metered_link import MeteredLink
from support.relay import Relay
from support.shell import ERROR, Shell
from support.story import CLI
from support.terminal import Terminal


@test
def lists_awkward_keys(story):
    folders.lists_awkward_keys(Shell(story.server().start().address))


@test
def lists_what_a_user_may_read(story):
    folders.lists_what_a_user_may_read(Shell(story.server().start().address))


@test
def shows_details(story):
    sh = Shell(story.server().start().address)
    folders.shows_details(sh)
    _, shown = Terminal(story, CLI, "ls", "-l", "d", "-addr", sh.address).finish()
    expect(shown.split()[:6] == ["SIZE", "REVISION", "TTL", "CHANGED", "BY", "KEY"], shown)
    sh.ok("compact", "5")
    expect(sh.ok("ls", "-l", "d/plain").split() == b"5 2 - - - d/plain".split(), "the origin is compacted")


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
    expect(len(Shell(relay.address).ok("ls", "f").split()) == 100 and len(pages) == 1, len(pages))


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

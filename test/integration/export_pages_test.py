#!/usr/bin/env python3
"""Commands that read many keys finish when large values follow small ones."""

from support import expect, main, test
from support.bulk import MIB
from support.metered_link import MeteredLink
from support.relay import Relay
from support.shell import OK, Shell


def mixed_lines(large_count):
    small = (b"m/a/%04d\t%s\n" % (i, b"s" * 100) for i in range(1100))
    large = (b"m/b/%04d\t%s\n" % (i, b"L" * 200_000) for i in range(large_count))
    return b"".join((*small, *large))


def link_to(story, address, **speed):
    link = MeteredLink(address, **speed)
    story.at_end(link.end)
    return link


@test
def pages_are_bounded_by_bytes_at_every_member(story):
    cluster = story.cluster(3).start()
    lines = mixed_lines(40)
    Shell(cluster.leader().address).ok("import", stdin=lines)
    for node in cluster.nodes.values():
        link = link_to(story, node.address)
        expect(Shell(link.address).ok("export") == lines)
        expect(len(lines) // (MIB + 200_000) < link.calls < 12, link.calls, "calls")
        link.reset()
        Shell(link.address).ok("export", "-prefix", "m/a/0")
        expect(link.calls <= 2, link.calls, "calls for 1,000 small keys")


@test
def a_page_that_times_out_shrinks_at_a_server_that_counts_keys(story):
    """The relay drops metadata, so the server behaves like etcd. The large values take 4 s on this link."""
    server = story.server().start()
    lines = mixed_lines(20)
    Shell(server.address).ok("import", stdin=lines)
    link = link_to(story, Relay(story, server.address, None).address, mbit=8)
    expect(Shell(link.address).ok("export", "-timeout", "3s") == lines)


@test
def a_page_that_is_refused_shrinks_at_a_server_that_counts_keys(story):
    """The relay also refuses responses of over 4 MiB."""
    server = story.server().start()
    lines = mixed_lines(40)
    Shell(server.address).ok("import", stdin=lines)
    expect(Shell(Relay(story, server.address, None).address)("export") == (0, lines, b""))


@test
def a_server_that_counts_keys_is_asked_for_few_after_small_values(story):
    server = story.server().start()
    Shell(server.address).ok("import", stdin=b"".join(b"k%05d\tv\n" % number for number in range(5000)))
    link = link_to(story, Relay(story, server.address, None).address)
    Shell(link.address).ok("export")
    expect(13 < link.calls < 20, link.calls)
    link.reset()
    Shell(link.address).ok("scan", "-keys-only")
    expect(link.calls <= 11, link.calls, "calls, although no value is sent")


@test
def a_folder_of_large_values_is_read_in_pages_at_a_server_that_counts_keys(story):
    """The relay refuses responses of over 4 MiB."""
    server = story.server().start()
    Shell(server.address).ok("import", stdin=mixed_lines(30))
    sh = Shell(Relay(story, server.address, None).address)
    expect(len(sh.json("diff", "m/b", "none")["changes"]) == len(sh.json("diff", "none", "m/b")["changes"]) == 30)


@test
def long_lists_take_few_round_trips(story):
    server = story.server().start()
    keys = [b"k/%05d" % number for number in range(20_000)]
    Shell(server.address).ok("import", stdin=b"".join(key + b"\tv\n" for key in keys))
    link = link_to(story, server.address)
    for words, calls_max in ((("ls", "k/", "-R"), 3), (("ls", "k/", "-l"), 6), (("log", "k"), 3),
                             (("ls", "k", "-R"), 4)):  # one call looks for the key k
        link.reset()
        expect(sorted(line.split()[-1] for line in Shell(link.address).ok(*words).splitlines()) == keys, words)
        expect(link.calls <= calls_max, words, link.calls)


@test
def the_mixed_store_is_copied_over_a_slow_link(story):
    """The large values take 3.2 s on this link, so no command can move them in one request."""
    source, lines = story.server().start(), mixed_lines(40)
    folder = story.directory / "mirrored"

    def distant(address, *words, stdin=b""):
        link = link_to(story, address, round_trip_ms=20, mbit=20)
        status, out, err = Shell(link.address)(*words, "-timeout", "3s", stdin=stdin)
        expect(status == OK, words, err)
        return out

    distant(source.address, "import", stdin=lines)
    expect(distant(source.address, "export") == lines)
    distant(source.address, "mirror", "m", str(folder), "-once")
    expect((folder / "b/0039").read_bytes() == b"L" * 200_000)
    (folder / "b/0039").write_bytes(b"changed")
    target = story.server().start()
    distant(target.address, "import", "-source", source.address)
    expect(Shell(target.address).ok("export") == lines)
    distant(target.address, "push", str(folder), "m")
    expect(Shell(target.address).ok("export") == mixed_lines(39) + b"m/b/0039\tchanged\n")


@test
def undo_lists_without_the_values_and_restores_in_large_batches(story):
    sh, lines = Shell(story.server().start().address), mixed_lines(40)
    sh.ok("import", stdin=lines)
    revision = sh.json("delete", "-prefix", "m/")["revision"]
    link = link_to(story, sh.address)
    expect(Shell(link.address).json("undo", "m/")["deletes"][0]["count"] == 1140)
    expect(link.bytes < 100_000, link.bytes)
    sh.ok("undo", "m/", "-revisions", str(revision), "-yes")
    expect(sh.ok("export") == lines)
    expect(sh.json("export", "m/a/0000")["revision"] < revision + 30, "each large value has taken a revision")


if __name__ == "__main__":
    main()

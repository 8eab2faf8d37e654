#!/usr/bin/env python3
"""`phalanx ls` and completion with a server of the previous version. Before 2.10, that knows no folders."""

import os
import pathlib

from support import expect, folders, main, test
from support.relay import Relay
from support.shell import Shell

PREVIOUS = pathlib.Path(os.environ["PHALANX_PREVIOUS"])


def start_previous(story):
    server = story.server()
    server.program = PREVIOUS
    return Shell(server.start().address)


def observe(story, addresses):
    """A shell whose scans go to the servers in turn, and the list of their responses."""
    relay, pages = Relay(story, addresses[0], "Scan"), []
    channels = [Relay(story, address, "").channel for address in addresses]

    def record(send, _context):
        relay.interfere, relay.channel = record, channels[len(pages) % len(channels)]
        pages.append(send())
        return pages[-1]
    relay.interfere = record
    return Shell(relay.address), pages


@test
def lists_awkward_keys(story):
    sh = start_previous(story)
    folders.lists_awkward_keys(sh)
    expect(sh.ok("__complete", "fish", "phalanx", "get", "app/d") == b"folders\0app/db\t\0app/db/\t\0app/db0\t\0")


@test
def lists_what_a_user_may_read(story):
    folders.lists_what_a_user_may_read(start_previous(story))


@test
def shows_details(story):
    folders.shows_details(start_previous(story))


@test
def skips_large_subfolders(story):
    sh = start_previous(story)
    keys = [b"f/%d/%04d" % (folder, number) for folder in range(10) for number in range(3000)]
    keys += [b"f/5-%04d" % number for number in range(3000)]
    folders.fill(sh, keys, b"v" * 100)
    observed, pages = observe(story, [sh.address])
    expect(folders.listed(observed, b"f") == folders.entries_of(keys, b"f/"))
    expect(len(pages) < 30 and sum(map(len, pages)) < 8000 * 130, [len(page) for page in pages])


@test
def the_server_may_change_between_pages(story):
    shells = [start_previous(story), Shell(story.server().start().address)]
    keys = [b"f/%05d%s" % (number, tail) for number in range(4000) for tail in (b"", b"/a", b"/b", b"0")]
    for sh in shells:
        folders.fill(sh, keys)
    for order in shells, shells[::-1]:
        observed, pages = observe(story, [sh.address for sh in order])
        expect(folders.listed(observed, b"f") == folders.entries_of(keys, b"f/") and len(pages) > 2, len(pages))
        expect(folders.listed(observed, b"f", "-R") == keys)


main()

#!/usr/bin/env python3
"""What `top` keeps on a terminal while it waits for a server."""
import os
import pty
import select
import socket
import subprocess

from support import expect, main, test
from support.pages import DIE_WITH_US
from support.story import CLI, wait_until

ERASE = b"\033[H\033[J"
LAST_LINE = "q ends it"


class Top(subprocess.Popen):
    def __init__(self, story, *flags):
        self.terminal, device = pty.openpty()
        self.output = b""
        super().__init__([*DIE_WITH_US, CLI, "top", *flags], stdin=device, stdout=device, stderr=device)
        story.at_end(lambda: (self.kill(), self.wait(), os.close(device), os.close(self.terminal)))

    def screen(self):
        while select.select([self.terminal], [], [], 0)[0]:
            self.output += os.read(self.terminal, 65536)
        return self.output.rpartition(ERASE)[2].decode(errors="replace")

    def wait_for(self, text):
        return wait_until(lambda: text in (screen := self.screen()) and LAST_LINE in screen and screen, 60,
                          f"{text!r} on the screen")


@test
def the_table_stays_while_a_member_is_silent(story):
    server = story.server().start()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        top = Top(story, "-addr", f"{server.address},127.0.0.1:{silent.getsockname()[1]}")
        top.wait_for("leads term")
        frames = top.output.count(ERASE)
        blank_samples = []
        # Erasing and drawing are two writes, so a sample can fall between them.
        wait_until(lambda: blank_samples.append(LAST_LINE not in top.screen()) or
                   top.output.count(ERASE) >= frames + 3, 60, "three more tables")
        expect(sum(blank_samples) < len(blank_samples) / 4, sum(blank_samples), "of", len(blank_samples), "are blank")


@test
def an_error_replaces_the_table_until_the_server_is_back(story):
    server = story.server().start()
    top = Top(story, "-addr", server.address, "-timeout", "1s")
    top.wait_for("leads term")
    server.pause()
    for _ in range(2):
        expect("leads term" not in top.wait_for("phalanx: top:"), "the outdated table is still shown")
        top.output = b""
    server.resume()
    expect("phalanx: top:" not in top.wait_for("leads term"))


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The home directory is the same with and without HOME, which cloud-init and some systemd units do not set."""

import os
import subprocess

from support import expect, main, test
from support.shell import OK
from support.story import CLI, SANITIZERS, Skip


class Account:
    """Runs the CLI in a mount namespace, whose passwd file gives this user a home among the test's files."""

    def __init__(self, story):
        if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode != 0:
            raise Skip("it needs a mount namespace")
        self.home, self._passwd = story.directory / "home", story.directory / "passwd"
        self.home.mkdir()
        self._passwd.write_text(f"shop:x:{os.geteuid()}:{os.getegid()}::{self.home}:/bin/sh\n")

    def ok(self, *words, **variables):
        done = subprocess.run(["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/passwd && exec "$@"',
                               self._passwd, CLI, *words], stdin=subprocess.DEVNULL, capture_output=True,
                              env={"PATH": os.environ["PATH"], **SANITIZERS, **variables}, check=False)
        expect(done.returncode == OK, done)
        return done.stdout


@test
def a_context_is_found_whether_or_not_home_is_set(story):
    account, server = Account(story), story.server().start()
    server.client().put("shop/A", "1")
    account.ok("context", "save", "first", "-addr", server.address, HOME=account.home)
    expect(account.ok("context", "list") == account.ok("context", "list", HOME="") == b"  first\n")
    account.ok("context", "save", "second", "-addr", server.address)
    account.ok("context", "use", "second")
    expect(account.ok("get", "shop/A", HOME=account.home) == b"1")
    expect(account.ok("run", "shop", "--", "printenv", "A") == b"1\n")
    expect((account.home / ".local/state/phalanx").is_dir())


@test
def the_variables_win_over_the_passwd_entry(story):
    account = Account(story)
    for name, folder in ("HOME", ".config/phalanx"), ("XDG_CONFIG_HOME", "phalanx"):
        account.ok("context", "save", "shop", "-addr", "127.0.0.1:1", **{name: story.directory / name})
        expect((story.directory / name / folder / "contexts/shop").exists())
    expect(not any(account.home.iterdir()))


if __name__ == "__main__":
    main()

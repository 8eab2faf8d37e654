"""The dashboard's page comes from a server and its writes from the CLI, and either may be of version 2.9."""

import os
import pathlib
import subprocess

from support import expect, main, test
from support.browser import find_browser
from support.cluster import STEADY
from support.data_tab import DataTab, start_dashboard
from support.server import DIE_WITH_THE_TEST
from support.shell import ERROR, Shell

PREVIOUS = pathlib.Path(os.environ["PHALANX_PREVIOUS"])


@test
def editing_needs_one_upgraded_node(story):
    find_browser()
    cluster = story.cluster(3, **STEADY)
    new, old, other = cluster
    for node in old, other:
        node.program = PREVIOUS
    cluster.start().wait_until_all_follow()
    expect(Shell(new.address)("transfer-leader", old.name, "-timeout", "60s")[0] == 0)
    old.client().put("key", "old")
    Shell(old.address).fails(ERROR, "dashboard", "-edit", says=["2.10", "-addr"])

    tab = DataTab(story, start_dashboard(story, old.address).url)
    tab.see("#keys-table", "key")
    tab.open(start_dashboard(story, f"{new.address},{old.address}", "-edit").url)
    tab.edit("key", "old", "new")
    tab.click("Save")
    tab.see("#value-facts", "revision 3")
    expect(old.client().get("key").value == b"new")
    tab.edit("key", "new", "newer")
    new.kill()
    tab.see("#viewer", old.name)
    tab.click("Refresh")
    tab.see("#tree-note", "older than 2.10")
    tab.click("Save")
    tab.see("#value-text", "newer")
    expect(old.client().get("key").value == b"newer")


@test
def an_old_cli_shows_the_new_page_read_only(story):
    find_browser()
    server = story.server().start()
    server.client().put("key", "value")
    old_cli = PREVIOUS.with_name("phalanx")
    command = subprocess.Popen([*DIE_WITH_THE_TEST, old_cli, "dashboard", "-addr", server.address],
                               stdout=subprocess.PIPE, text=True)
    story.at_end(lambda: (command.kill(), command.communicate()))
    tab = DataTab(story, command.stdout.readline().strip())
    tab.click("key", "#tree .name")
    tab.see("#value-text", "value")
    tab.see("#edit-old-cli", "2.10")
    expect(not tab.is_shown(".for-editing"))
    tab.expect_quiet()


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""A token expires when no member sees it in use."""

import time

from support import expect, main, test
from support.scene import ask
from support.shell import OK, Shell, run
from support.story import patient, wait_until


@test
def a_token_in_use_at_one_member_is_valid_at_all_and_expires_at_all(story):
    lifetime_s = round(patient(1))
    cluster = story.cluster(3, BCRYPT_COST=4, AUTH_TOKEN_S=lifetime_s).start()
    busy, idle, restarted = cluster.leader(), *cluster.others(cluster.leader())
    sh = Shell(busy.address)
    for step in ("user add root:a -timeout 60s", "user grant root root", "auth enable"):
        sh.ok(*step.split())
    wait_until(lambda: all("user name is empty" in ask(node.standing_client(), "Maintenance/Status")
                           for node in cluster), 20, "that all members have enabled authentication")
    token = sh.ok("login", "root", stdin=b"a\n").decode().strip()

    def is_valid(node):
        return run("user", "list", "-addr", node.address, "-timeout", "60s", PHALANX_TOKEN=token)[0] == OK

    expect(is_valid(idle))
    restarted.terminate()
    until = time.monotonic() + 2 * lifetime_s + 1
    while time.monotonic() < until:
        expect(is_valid(busy))
        time.sleep(0.2)
    expect(is_valid(idle))
    restarted.launch()
    wait_until(lambda: is_valid(busy) and restarted.is_serving() and is_valid(restarted), 20, "the restarted member")
    time.sleep(lifetime_s + patient(1))
    expect(not any(is_valid(node) for node in cluster))


if __name__ == "__main__":
    main()

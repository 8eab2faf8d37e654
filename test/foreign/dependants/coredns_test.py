#!/usr/bin/env python3
"""The manual's recipe for CoreDNS, on a secure node: see run.sh."""

import re
import shlex
import subprocess

from support import expect, main, test
from support.cluster import reserve_port
from support.pages import PAGES
from support.server import DIE_WITH_THE_TEST
from support.story import CLI, wait_until
from support.team import Team
from support.terminal import environment_of

MANUAL = "".join(page.read_text() for page in PAGES)


def start(story, *command, **variables):
    process = subprocess.Popen([*DIE_WITH_THE_TEST, *command], env=environment_of(story, **variables),
                               stdout=subprocess.DEVNULL)
    story.at_end(process.wait)
    story.at_end(process.kill)
    return process


@test
def a_registered_service_has_a_name_until_it_stops(story):
    team, port = Team(story), reserve_port(story)
    team.invite("dns", "-read", "/skydns")
    team.root.ok("cert", "dns", "-dir", str(story.directory))
    corefile = re.search(r"```text Corefile\n(.*?)```", MANUAL, re.DOTALL)[1]
    corefile = re.sub(r"endpoint .*", f"endpoint https://{team.nodes[0].address}", corefile)
    corefile = corefile.replace(":53 {", f":{port} {{\n    bind 127.0.0.1")
    (story.directory / "Corefile").write_text(corefile.replace("/etc/coredns", str(story.directory)))
    start(story, "coredns", "-conf", story.directory / "Corefile")

    def look_up(kind):
        return subprocess.run(["busybox", "nslookup", f"-type={kind}", "web.shop.internal.", f"127.0.0.1:{port}"],
                              capture_output=True, text=True, check=False).stdout

    words = shlex.split(re.search(r"(?m)^phalanx (register /skydns/.*) -- ", MANUAL)[1])
    service = start(story, CLI, *words, "--", "sleep", "600", **team.root.variables)
    wait_until(lambda: "10.0.0.7" in look_up("A"), 60, "the address")
    expect(" 8180 " in look_up("SRV"), look_up("SRV"))
    service.terminate()
    wait_until(lambda: "NXDOMAIN" in look_up("A"), 60, "that the name is gone")


if __name__ == "__main__":
    main()

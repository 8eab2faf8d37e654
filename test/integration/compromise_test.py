#!/usr/bin/env python3
"""The steps of "After a compromise", as docs/secure.md prints them, lock an intruder out."""

import os
import re
import shutil
import subprocess

from support import expect, keyed, main, test
from support.keyed import NEW, OLD, Nodes, ask
from support.pages import FENCE
from support.story import CLI, ROOT, wait_until


def printed_steps(heading):
    section = (ROOT / "docs/secure.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [text for _, _, text in FENCE.findall(section)]


def run_on_host(etc, step, **variables):
    """The folder `etc` stands for /etc. The CLI would read phalanx.env by itself."""
    script = "groupadd() { :; }; systemctl() { :; }; set -a; . /etc/phalanx/phalanx.env; set +a\n" + step
    script = script.replace("/etc/", f"{etc}/").replace("phalanx-keys", str(os.getgid()))
    environment = {"PATH": f"{os.path.dirname(CLI)}:{os.environ['PATH']}", "HOME": str(etc), **variables}
    done = subprocess.run(["bash", "-ec", script], cwd=etc, env=environment, input="new\n", capture_output=True,
                          text=True, check=False)
    expect(done.returncode == 0, step, done)
    return done.stdout


def make_jwt_key(folder):
    subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", folder / "jwt.pem"], check=True)


@test
def the_printed_steps_lock_out_a_member_and_its_secrets(story):
    etc, stolen = story.directory / "etc", story.directory / "stolen"
    home = etc / "phalanx"
    home.mkdir(parents=True)
    (home / "phalanx.env").write_text(f"CLUSTER_KEY={OLD}\nBACKUP_KEY={NEW}\n")
    run_on_host(etc, *printed_steps("Keep the keys in files"))
    make_jwt_key(home)
    shutil.copytree(home, stolen)
    url = (story.directory / "backup").as_uri()

    def files_in(folder):
        settings = (line.split("=") for line in (home / "phalanx.env").read_text().splitlines())
        return {name: folder / os.path.basename(path) for name, path in settings} | {"JWT_KEY": folder / "jwt.pem"}
    nodes = Nodes(story, 3, BACKUP_URL=url, BCRYPT_COST=4, AUTOPILOT_JOIN="on", **files_in(home))
    nodes[2].settings.update(NODE_ID="node-3", **files_in(stolen))
    *kept, lost = nodes.start()
    for step in ("user add root -no-password", "user grant root root", "user add ann:old", "user grant ann root",
                 "auth enable", "backup now"):
        done = ask(story, kept[0], OLD, *step.split(), "-timeout", "120s")
        expect(done.status == 0, step, done)
    token = story.cli("login", "ann", "-addr", kept[0].address, stdin=b"old\n", PHALANX_CLUSTER_KEY=OLD).out.strip()

    addresses = ",".join(node.address for node in kept)
    replace_key, remove_member, replace_secrets, change_logins = printed_steps("After a compromise")

    def run(step):
        return run_on_host(etc, step, PHALANX_ADDR=addresses)

    def losses(node):
        return len(re.findall("peer lost.* peer=node-3", node.log()))

    before = {node: losses(node) for node in kept}
    run(replace_key)
    key = (home / "CLUSTER_KEY").read_text().strip()
    for node in kept:
        node.wait_for_log("key files reloaded")
    wait_until(lambda: all(losses(node) > before[node] for node in kept), 30, "that node-3 is cut off")
    expect(ask(story, kept[0], key, "put", "k", "v", "-timeout", "60s").status == 0)
    expect("node-3" not in run(remove_member).splitlines()[-1])
    joiner = keyed.launch(nodes.another("joiner", **files_in(stolen)))
    run(replace_secrets)
    make_jwt_key(home)
    nodes.roll(kept)
    run(change_logins)

    def as_root(*words, **more):
        return story.cli(*words, "-addr", addresses, "-timeout", "60s",
                         PHALANX_CLUSTER_KEY=key, **more)
    expect(as_root("put", "secret", "later").status == 0 and as_root("backup", "now").status == 0)
    members = as_root("members").out
    expect("node-3" not in members and "joiner" not in members, members)
    for node in (*kept, lost, joiner):
        expect(ask(story, node, OLD, "get", "secret", "-consistency", "stale", "-timeout", "500ms").status != 0)
    expect(as_root("get", "secret", PHALANX_TOKEN=token).status == 1)
    expect(as_root("get", "secret", "-user", "ann:old").status == 1)
    expect(as_root("get", "secret", "-user", "ann:new").out == "later")
    wait_until(lambda: story.cli("backup", "verify", url, BACKUP_KEY_FILE=home / "BACKUP_KEY").status == 0, 30,
               "a backup that the operator can read")
    expect("wrong key" in story.cli("backup", "verify", url, BACKUP_KEY_FILE=stolen / "BACKUP_KEY").err)


main()

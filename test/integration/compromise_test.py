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


def printed_steps():
    section = (ROOT / "docs/secure.md").read_text().split("\n## After a compromise\n")[1].split("\n## ")[0]
    return [text for _, _, text in FENCE.findall(section)]


@test
def the_printed_steps_lock_out_a_member_and_its_secrets(story):
    home, stolen = story.directory / "operator", story.directory / "stolen"
    home.mkdir()
    for name, key in (("cluster.key", OLD), ("backup.key", NEW)):
        (home / name).touch(0o600)
        (home / name).write_text(key + "\n")
    subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", home / "jwt.pem"], check=True)
    shutil.copytree(home, stolen)
    url = (story.directory / "backup").as_uri()

    def files_in(folder):
        return {"CLUSTER_KEY_FILE": folder / "cluster.key", "BACKUP_KEY_FILE": folder / "backup.key",
                "JWT_KEY": folder / "jwt.pem"}
    nodes = Nodes(story, 3, BACKUP_URL=url, BCRYPT_COST=4, AUTOPILOT_JOIN="on", **files_in(home))
    nodes[2].settings.update(NODE_ID="node-3", **files_in(stolen))
    *kept, lost = nodes.start()
    for step in ("user add root -no-password", "user grant root root", "user add ann:old", "user grant ann root",
                 "auth enable", "backup now"):
        done = ask(story, kept[0], OLD, *step.split(), "-timeout", "120s")
        expect(done.status == 0, step, done)
    token = story.cli("login", "ann", "-addr", kept[0].address, stdin=b"old\n", PHALANX_CLUSTER_KEY=OLD).out.strip()

    environment = {"PATH": f"{os.path.dirname(CLI)}:{os.environ['PATH']}", "HOME": str(home),
                   "PHALANX_ADDR": ",".join(node.address for node in kept)}
    replace_key, remove_member, replace_secrets, change_logins = printed_steps()

    def run(step):
        exports = replace_key[replace_key.index("export "):]
        done = subprocess.run(["bash", "-ec", step if step is replace_key else exports + step], cwd=home,
                              env=environment, input="new\n", capture_output=True, text=True, check=False)
        expect(done.returncode == 0, step, done)
        return done.stdout

    def losses(node):
        return len(re.findall("peer lost.* peer=node-3", node.log()))

    before = {node: losses(node) for node in kept}
    run(replace_key)
    key = (home / "cluster.key").read_text().strip()
    for node in kept:
        node.wait_for_log("key files reloaded")
    wait_until(lambda: all(losses(node) > before[node] for node in kept), 30, "that node-3 is cut off")
    expect(ask(story, kept[0], key, "put", "k", "v", "-timeout", "60s").status == 0)
    expect("node-3" not in run(remove_member).splitlines()[-1])
    joiner = keyed.launch(nodes.another("joiner", **files_in(stolen)))
    run(replace_secrets)
    nodes.roll(kept)
    run(change_logins)

    def as_root(*words, **more):
        return story.cli(*words, "-addr", environment["PHALANX_ADDR"], "-timeout", "60s",
                         PHALANX_CLUSTER_KEY=key, **more)
    expect(as_root("put", "secret", "later").status == 0 and as_root("backup", "now").status == 0)
    members = as_root("members").out
    expect("node-3" not in members and "joiner" not in members, members)
    for node in (*kept, lost, joiner):
        expect(ask(story, node, OLD, "get", "secret", "-consistency", "stale", "-timeout", "500ms").status != 0)
    expect(as_root("get", "secret", PHALANX_TOKEN=token).status == 1)
    expect(as_root("get", "secret", "-user", "ann:old").status == 1)
    expect(as_root("get", "secret", "-user", "ann:new").out == "later")
    wait_until(lambda: story.cli("backup", "verify", url, BACKUP_KEY_FILE=home / "backup.key").status == 0, 30,
               "a backup that the operator can read")
    expect("wrong key" in story.cli("backup", "verify", url, BACKUP_KEY_FILE=stolen / "backup.key").err)


main()

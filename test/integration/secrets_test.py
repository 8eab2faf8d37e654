#!/usr/bin/env python3
"""A secret reaches only those to whom the operator gave it."""

import json
import pathlib
import re
import shlex
import subprocess
import urllib.error
import urllib.request

from support import expect, keyed, main, test
from support.keyed import OLD, ask
from support.server import DIE_WITH_THE_TEST
from support.story import CLI, wait_until


def secure_node(story, *steps):
    """With a cluster key, authentication, and the user ann, who may use the keys below a/."""
    node = keyed.launch(story.server(CLUSTER_KEY=OLD, DEBUG_PAGES="on", BCRYPT_COST=4, TICK_MS=10))
    keyed.wait_until_ready(node)
    for step in ("user add root -no-password", "user grant root root", "user add ann:hunter2", "role add a",
                 "role grant a readwrite a/ -prefix", "user grant ann a", "auth enable", *steps):
        expect(ask(story, node, OLD, *step.split()).status == 0, step)
    return node


def certificate_flags(story, user):
    expect(story.cli("cert", user, "-dir", story.directory, PHALANX_CLUSTER_KEY=OLD).status == 0)
    return ("-tls-ca", story.directory / "ca.pem", "-tls-cert", story.directory / f"{user}.pem",
            "-tls-key", story.directory / f"{user}.key")


@test
def keygen_makes_a_private_file_and_refuses_a_public_one(story):
    file = story.directory / "cluster.key"

    def shell(command):
        return subprocess.run(["sh", "-c", f"umask 022; {command}", CLI, file], capture_output=True, text=True,
                              check=True).stderr

    expect(not shell('"$0" keygen > "$1"') and file.stat().st_mode & 0o777 == 0o600)
    file.chmod(0o640)
    expect(not shell('"$0" keygen >> "$1"') and file.stat().st_mode & 0o777 == 0o640, "its group may be the server's")
    file.chmod(0o644)
    expect("every user can read" in shell('! "$0" keygen >> "$1"') and len(file.read_text().split()) == 2)
    expect(not shell('"$0" keygen | cat >> "$1"') and len(file.read_text().split()) == 3)
    file.write_text(OLD)
    done = story.cli("cert", "ann", "-dir", story.directory, PHALANX_CLUSTER_KEY_FILE=file)
    expect(done.status == 0 and done.err.count("every user can read") == 1, done)


@test
def the_context_of_an_application_has_no_cluster_key(story):
    file = story.directory / "cluster.key"
    file.write_text(OLD)
    saved = story.directory / "phalanx/contexts/app"
    for name, value in (("CLUSTER_KEY", OLD), ("PHALANX_CLUSTER_KEY", OLD), ("PHALANX_CLUSTER_KEY_FILE", file)):
        for flags, has_key in ((certificate_flags(story, "ann"), False), (("-user", "ann:a"), False), ((), True)):
            done = story.cli("context", "save", "app", "-addr", "127.0.0.1:1", *flags,
                             XDG_CONFIG_HOME=story.directory, **{name: value})
            expect(done.status == 0 and ("CLUSTER_KEY" in saved.read_text()) == has_key, name, flags, done)


@test
def a_child_process_gets_the_name_of_the_context_and_none_of_its_secrets(story):
    node = secure_node(story)
    home = {"XDG_CONFIG_HOME": story.directory}
    folder = story.directory / "phalanx/contexts"
    folder.mkdir(parents=True)
    (folder / "admin").write_text(f"PHALANX_ADDR={node.address}\nPHALANX_USER=ann:hunter2\nPHALANX_CLUSTER_KEY={OLD}\n")
    expect(story.cli("context", "use", "admin", **home).status == 0)
    script = f"env; {shlex.quote(CLI)} put a/child yes"
    for words in (["lock", "a/lock", "--", "sh", "-c", script], ["elect", "a/vote", "me", "--", "sh", "-c", script]):
        done = story.cli(*words, **home)
        expect(done.status == 0 and "revision" in done.out and not re.search(f"hunter2|{OLD}", done.out), done)
    done = story.cli("watch", "a/child", "-rev", 1, "-exec", "env; kill $PPID", **home)
    expect("PHALANX_WATCH_KEY" in done.out and not re.search(f"hunter2|{OLD}", done.out), done)


def open_dashboard(story, node, flags):
    """Returns a function that fetches a page."""
    process = subprocess.Popen([*DIE_WITH_THE_TEST, CLI, "dashboard", "-addr", node.address, *flags],
                               stdout=subprocess.PIPE, text=True)
    story.at_end(lambda: (process.kill(), process.communicate()))
    url = process.stdout.readline().strip()

    def fetch(path):
        try:
            with urllib.request.urlopen(url + path, timeout=60) as response:
                return response.read().decode()
        except urllib.error.HTTPError as error:
            return str(error.code)
    return fetch


@test
def a_user_sees_neither_the_read_rules_nor_the_clients_of_others(story):
    node = secure_node(story, "reads set a/own/ everywhere", "reads set payroll/ everywhere")
    ann, root = certificate_flags(story, "ann"), certificate_flags(story, "root")
    as_ann, as_root = open_dashboard(story, node, ann), open_dashboard(story, node, root)
    wait_until(lambda: "payroll/" in (page := as_root("debug/status")) and json.loads(page)["load"]["clients"], 20,
               "that root sees the rules and the clients")
    status = json.loads(as_ann("debug/status"))
    expect([rule["prefix"] for rule in status["reads"]] == ["", "a/own/"] and not status["load"]["clients"], status)
    expect("payroll" not in as_ann("debug/events"))
    listed = story.cli("reads", "-addr", node.address, *ann).out
    expect("a/own/" in listed and "payroll" not in listed, listed)
    expect("payroll" not in node.http("/debug/status")[1], "this port has no login")
    expect(as_ann("debug/keys?prefix=payroll/") == "401")
    node.wait_for_log("action=Browse result=refused by=ann from=127.0.0.1 via=dashboard key=payroll/")


@test
def the_server_leaves_no_memory_in_a_core_dump(story):
    node = story.server(TICK_MS=10).start()
    process = pathlib.Path(f"/proc/{node.process.pid}")
    expect(re.search(r"Max core file size +0 +0 ", (process / "limits").read_text()))
    expect(int((process / "coredump_filter").read_text(), 16) == 0)


@test
def the_process_list_shows_no_password(story):
    node = story.server(INITIAL_ROOT_PASSWORD="hunter2", BCRYPT_COST=4, TICK_MS=10).launch()
    wait_until(node.is_serving, 30, "that it listens")
    keyed.wait_until_ready(node)
    show = ("sh", "-c", 'cat /proc/$PPID/cmdline; echo "$0"', "kept:word")
    for number, login in enumerate((["-user", "root:hunter2"], ["--user=root:hunter2"])):
        done = story.cli("lock", f"job{number}", "-addr", node.address, *login, "--", *show)
        expect(done.status == 0 and "root:xxxxxxx" in done.out and done.out.count("kept:word") == 2, done)
    node.pause()
    for words in (["user", "add", "ann:hunter2"], ["import", "-source-user", "ann:hunter2", "-"],
                  ["put", "k", "https://ann:hunter2@db.example"]):
        cli = subprocess.Popen([*DIE_WITH_THE_TEST, CLI, *words, "-addr", node.address, "-timeout", "10m"],
                               stdin=subprocess.PIPE)
        story.at_end(lambda cli=cli: (cli.kill(), cli.wait()))
        shown = pathlib.Path(f"/proc/{cli.pid}/cmdline")
        wait_until(lambda shown=shown: b"ann:xxxxxxx" in shown.read_bytes(), 30, f"that {words} hides its password")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""`phalanx run` on one host: its values, its state directory, its signals and its exit status."""

import os
import pathlib
import shutil
import signal
import socket
import stat
import subprocess
import sys
import time

from support import expect, keyed, main, test
from support.cluster import reserve_port
from support.hosts import PATIENT, Hosts
from support.mirrors import write
from support.pages import DIE_WITH_US
from support.shell import ERROR, NOT_FOUND, OK, USAGE, run
from support.story import CLI, wait_until
from support.team import Person, Team


def once(hosts, *words):
    return run("run", *words, PHALANX_ADDR=hosts.sh.address, XDG_STATE_HOME=str(hosts.story.directory / "xdg"))


def wait_for_saved(story):
    return wait_until(lambda: list(story.directory.glob("state-a/run-" + 16 * "?")), 60, "the saved values")[0]


@test
def exits_as_its_program_and_starts_nothing_where_env_would_not(story):
    hosts = Hosts(story)
    write(hosts.sh, "put shop/base/COLOR white", "put shop/base/PORT 80", "put shop/odd/PATH /tmp")
    done = once(hosts, "shop/base", "shop/prod", "--", "sh", "-c", 'echo "$COLOR $PORT"; exit 7')
    expect(done == (7, b"blue 80\n", b""), done)
    expect(once(hosts, "shop/prod", "--", "./missing")[0] == 127)
    expect(once(hosts, "shop/none", "--", "true")[0] == NOT_FOUND)
    done = once(hosts, "shop/odd", "--", "true")
    expect(done[0] == ERROR and b"nothing was started" in done[2], done)
    expect(once(hosts, "shop/prod", "-dir", "/dev/null/x", "--", "true")[0] == ERROR)
    for words in (["shop/prod", "true"], ["", "--", "true"], ["shop/prod", "shop/prod/", "--", "true"],
                  ["shop/prod", "-hostname", "a/b", "--", "true"]):
        expect(once(hosts, *words)[0] == USAGE, words)
    expect(hosts.reports() == {})


@test
def only_other_values_restart_it_and_quick_changes_restart_it_once(story):
    hosts = Hosts(story)
    hosts.run("a")
    hosts.wait_for("loaded")
    write(hosts.sh, "put shop/prod/COLOR blue", "put shop/prod/sub/KEY 1", "put shop/prod-eu/COLOR red")
    expect(hosts.deliver("blue")[0] == OK)
    client = hosts.server.client()
    for color in "red", "yellow", "green":
        client.put("shop/prod/COLOR", color.encode())
    hosts.wait_for_start("green")
    expect(hosts.journal() == [["start", "a", "blue"], ["stop", "a"], ["start", "a", "green"]], hosts.journal())

    story.say("a delete is a change, and a key that env refuses needs no restart to be rejected")
    hosts.wait_for("loaded")
    write(hosts.sh, "put shop/prod/LD_PRELOAD x")
    hosts.wait_for("rejected")
    expect("LD_PRELOAD" in hosts.reports()["a"]["output"] and len(hosts.journal()) == 3, hosts.reports())
    deleted = write(hosts.sh, "delete shop/prod/LD_PRELOAD")
    hosts.wait_for("loaded")
    expect(hosts.reports()["a"]["revision"] == deleted and len(hosts.journal()) == 3, hosts.reports())


@test
def wait_follows_a_host_that_runs_a_single_key(story):
    hosts = Hosts(story)
    hosts.run("a", folders=("shop/prod/COLOR",))
    hosts.wait_for("loaded")
    expect(hosts.deliver("red")[0] == ERROR)
    hosts.put("green", "shop/staging")
    hosts.sh.ok("cp", "shop/staging/COLOR", "shop/prod/COLOR", "-wait", "3m")
    expect(hosts.starts("green") == ["a"])


@test
def a_deleted_key_is_noticed_when_it_returns(story):
    hosts = Hosts(story)
    hosts.run("a", folders=("shop/prod/COLOR",))
    hosts.wait_for("loaded")
    hosts.sh.ok("delete", "shop/prod/COLOR")
    hosts.wait_for("rejected")
    hosts.put("green")
    wait_until(lambda: hosts.starts("green"), 30, "a start before the periodic reread")


@test
def a_check_that_never_passes_rejects_the_change_and_shows_its_error(story):
    hosts = Hosts(story)
    hosts.run("a", "-check", '[ $COLOR != gray ] || { echo "no $COLOR" >&2; false; }', "-exec-timeout", "5s")
    hosts.wait_for("loaded")
    hosts.leave_rejected("gray")
    said = hosts.reports()["a"]["output"].splitlines()
    expect(said[0] == "no gray" and "did not pass the check within 5 s" in said[-1], said)
    expect(hosts.journal()[-1] == ["start", "a", "blue"] and hosts.reports()["a"]["cause"] == "timed_out")

    story.say("the rejection outlasts a restart, until somebody puts a key again")
    hosts["a"].terminate()
    hosts["a"].wait(60)
    hosts.run("a")
    hosts.wait_for_start("blue", count=3)
    hosts.wait_for("rejected")
    hosts.put("gray")
    hosts.wait_for_start("gray", count=2)


@test
def starts_in_an_outage_from_a_private_file_but_not_after_a_refusal(story):
    team = Team(story)
    web = team.invite("web", "-run", "shop/prod")
    hosts = Hosts(story, team.root, web.variables)
    hosts.launch("a", "run", "shop/prod", "--", "sh", "shop", STATE_DIRECTORY=f"{story.directory}/state:/other")
    (saved,) = wait_until(lambda: list(story.directory.glob("state/run-" + 16 * "?")), 60, "the saved values")
    expect([stat.S_IMODE(path.stat().st_mode) for path in (saved, saved.parent)] == [0o600, 0o700])
    hosts["a"].terminate()
    hosts["a"].wait(60)

    def start(name, *flags):
        return hosts.launch(name, "run", "shop/prod/", "-dir", "state", *flags, "--", "sh", "shop")

    team.root.ok("user", "revoke", "web", "web", *PATIENT)
    expect(start("denied").wait(60) == ERROR and "invite NAME -run" in hosts["denied"].output())
    team.root.ok("user", "grant", "web", "web", *PATIENT)
    team.root("cert", "revoke", "web", "-all", *PATIENT)
    expect(start("revoked").wait(60) == ERROR, hosts["revoked"].output())

    team.nodes[0].kill()
    start("b", "-timeout", "1s")
    expect(hosts.wait_for_start("blue", count=2) == ["a", "b"])
    hosts["b"].kill()
    saved.write_bytes(saved.read_bytes().replace(b"blue", b"glue"))
    start("c", "-timeout", "1s").wait_for("the file is corrupt").wait_for("UNAVAILABLE")
    expect(hosts["c"].poll() is None and not hosts.starts("glue"))
    hosts["c"].terminate()
    expect(hosts["c"].wait(60) == 128 + signal.SIGTERM)


@test
def signals_reach_the_program_and_a_stop_during_a_trial_is_no_verdict(story):
    hosts = Hosts(story)
    program = ("trap 'echo hup >>journal' HUP; trap 'exit 9' TERM\n"
               "echo start a $COLOR >>journal; while sleep 0.1; do :; done")
    hosts.run("a", "-check", "[ $COLOR = blue ]", command=("sh", "-c", program))
    hosts.wait_for("loaded")
    hosts["a"].send_signal(signal.SIGHUP)
    wait_until(lambda: ["hup"] in hosts.journal(), 60, "the signal")
    hosts.put("green")
    hosts.wait_for_start("green")
    hosts["a"].terminate()
    expect(hosts["a"].wait(60) == 9 and hosts.starts("blue") == ["a"], hosts.journal())
    wait_until(lambda: not hosts.sh.ok("scan", "-prefix", ".phalanx-mirrors/"), 60, "that no key is left")


@test
def with_register_inside_a_host_leaves_before_it_restarts(story):
    hosts = Hosts(story)
    program = (f"trap 'echo stop $({CLI} get services/a 2>/dev/null || echo unlisted) >>journal; exit' TERM\n"
               "sleep 1000 & wait")
    hosts.run("a", command=(CLI, "register", "services/a", "listed", "--", "sh", "-c", program))
    hosts.wait_for("loaded")
    for _ in "before", "after":
        wait_until(lambda: hosts.sh("get", "services/a")[0] == OK, 60, "the registration")
        expect(hosts.deliver("green")[0] == OK)
    expect(hosts.journal() == [["stop", "unlisted"]], hosts.journal())


@test
def by_default_it_soaks_for_ten_seconds_and_a_rollback_ends_the_soak(story):
    hosts = Hosts(story)
    hosts.run("a", "-check", "true", soak=())
    hosts.wait_for("loaded")
    began = time.monotonic()
    expect(hosts.deliver("green")[0] == OK and time.monotonic() - began >= 10)
    hosts["a"].terminate()
    hosts["a"].wait(60)

    hosts.run("a", "-check", "true", soak=("-soak", "1h"))
    hosts.wait_for("loaded")
    hosts.put("yellow")
    hosts.wait_for_start("yellow")
    expect(hosts.deliver("green")[0] == OK and hosts.journal()[-1] == ["start", "a", "green"], hosts.journal())


@test
def an_exit_in_the_soak_rejects_and_two_crashes_take_a_yes_back(story):
    hosts = Hosts(story)
    program = """echo start a $COLOR >>journal
    until [ $COLOR = gray ] || rm crash 2>/dev/null; do sleep 0.1; done; [ $COLOR = gray ]"""
    hosts.run("a", command=("sh", "-c", program))
    hosts.wait_for("loaded")
    status, said = hosts.deliver("gray")
    expect(status == ERROR and "exited with status 0" in str(said), said)
    expect(hosts.deliver("green")[0] == OK)
    (story.directory / "crash").touch()
    hosts.wait_for_start("green", count=2)
    expect(hosts.reports()["a"]["state"] == "loaded")
    (story.directory / "crash").touch()
    hosts.wait_for("rejected")
    expect(hosts.reports()["a"]["cause"] == "crashed" and hosts.journal()[-1] == ["start", "a", "blue"])

    story.say("the previous values are on no probation")
    (story.directory / "crash").touch()
    expect(hosts["a"].wait(60) == 1)


@test
def a_start_falls_back_only_with_a_check_and_never_to_rejected_values(story):
    hosts = Hosts(story)
    hosts.run("a")
    wait_for_saved(story)
    hosts["a"].terminate()
    hosts["a"].wait(60)
    hosts.put("red")
    expect(hosts.run("a", soak=()).wait(60) == 1 and hosts.starts("blue") == ["a"], hosts.journal())
    hosts.run("a", "-check", "[ $COLOR != red ]")
    hosts.wait_for("rejected")
    expect(hosts.journal()[-1] == ["start", "a", "blue"], hosts.journal())

    story.say("its own values fail, as after a power cut with a late database")
    hosts.stop("a")
    tried = hosts.starts("red")
    (story.directory / "broken-a").touch()
    expect(hosts.run("a", "-check", "[ ! -e broken-a ]").wait(60) == 1)
    expect(hosts.starts("red") == tried, hosts.journal())

    story.say("a new version of the program needs the values that the old one has rejected")
    hosts.put("red")
    hosts.run("a", "-check", "[ $COLOR = red ]", command=("sh", "-c", "[ $COLOR = red ] && exec sleep 1000"))
    hosts.wait_for("loaded")


@test
def a_restart_that_only_fails_its_check_takes_no_yes_back(story):
    hosts = Hosts(story)
    program = "echo start a $COLOR >>journal; until rm crash 2>/dev/null; do sleep 0.1; done; exit 1"
    hosts.run("a", "-check", "[ ! -e outage ]", "-exec-timeout", "3s", command=("sh", "-c", program))
    hosts.wait_for("loaded")
    expect(hosts.deliver("green")[0] == OK)
    for name in "outage", "crash":
        (story.directory / name).touch()
    hosts.wait_for("reload_failed")
    (story.directory / "outage").unlink()
    hosts.wait_for("loaded")
    expect([words[2] for words in hosts.journal()] == ["blue", "green", "green"], hosts.journal())


@test
def a_program_may_finish_its_work_until_the_stop_timeout(story):
    hosts = Hosts(story)
    (story.directory / "worker").write_text("""
    trap 'until [ -e done ]; do sleep 0.1; done; echo finished >>journal; exit' TERM
    echo start a $COLOR >>journal; sleep 1000 & wait""")
    hosts.run("a", command=("sh", "-c", "sh worker; exit"))
    hosts.wait_for_start("blue")
    hosts.put("green")
    hosts["a"].wait_for("restarting")
    time.sleep(11)  # longer than the grace for what a crash leaves behind
    (story.directory / "done").touch()
    hosts.wait_for("loaded")
    expect(hosts.journal()[1] == ["finished"] and "killed" not in hosts.reports()["a"], hosts.journal())
    hosts["a"].terminate()
    hosts["a"].wait(60)

    (story.directory / "done").unlink()
    hosts.run("a", "-stop-timeout", "1s", command=("sh", "worker"))
    hosts.wait_for_start("green", count=2)
    expect(hosts.deliver("yellow")[0] == OK and hosts.reports()["a"]["killed"], hosts.reports())
    hosts["a"].wait_for("killed sh, which did not stop within 1 s")
    (story.directory / "done").touch()


@test
def saved_values_belong_to_one_cluster_wherever_it_moves(story):
    production = Team(story)
    web = production.invite("web", "-run", "shop/prod")
    hosts = Hosts(story, production.root, web.variables)
    hosts.run("a")
    wait_for_saved(story)
    hosts["a"].terminate()
    hosts["a"].wait(60)
    production.nodes[0].kill()

    def save_context(key, address):
        """As an invitation of the cluster with that key would."""
        root, folder = Person(story.directory / "root", PHALANX_CLUSTER_KEY=key), f"{story.directory}/{key[:8]}"
        files = "-tls-ca", f"{folder}/ca.pem", "-tls-cert", f"{folder}/web.pem", "-tls-key", f"{folder}/web.key"
        for done in (root("cert", "web", "-dir", folder), web("context", "delete", "work"),
                     web("context", "save", "work", "-addr", address, *files), web("context", "use", "work")):
            expect(done[0] == OK, done)

    save_context(keyed.NEW, production.nodes[0].address)
    hosts.run("a", "-timeout", "1s").wait_for("those of another cluster").wait_for("UNAVAILABLE").kill()
    expect(hosts.starts("blue") == ["a"], hosts.journal())
    save_context(keyed.OLD, f"127.0.0.1:{reserve_port(story)}")
    hosts.run("a", "-timeout", "1s")
    hosts.wait_for_start("blue", count=2)


@test
def without_a_cluster_key_saved_values_belong_to_their_addresses(story):
    hosts = Hosts(story)
    hosts.run("a")
    wait_for_saved(story)
    hosts["a"].terminate()
    hosts["a"].wait(60)
    hosts.server.kill()
    other = f"127.0.0.1:{reserve_port(story)}"
    hosts.run("a", "-timeout", "1s", "-addr", other).wait_for("those of another cluster").wait_for("UNAVAILABLE").kill()
    expect(hosts.starts("blue") == ["a"], hosts.journal())
    hosts.run("a", "-timeout", "1s", "-addr", f"{other},{hosts.sh.address}")
    hosts.wait_for_start("blue", count=2)


@test
def the_saved_values_of_3_1_start_a_program_in_an_outage(story):
    (story.directory / "state").mkdir()
    for stored in (pathlib.Path(__file__).parent / "stored" / "run-3.1.0").iterdir():
        shutil.copyfile(stored, story.directory / "state" / stored.name).chmod(0o600)
    done = run("run", "shop/prod", "-hostname", "a", "-dir", str(story.directory / "state"), "-timeout", "1s", "--",
               "sh", "-c", "echo $COLOR", PHALANX_ADDR=f"127.0.0.1:{reserve_port(story)}")
    expect(done[:2] == (OK, b"blue\n"), done)


@test
def values_that_could_not_be_saved_are_saved_later(story):
    hosts = Hosts(story)
    hosts.run("a")
    saved = wait_for_saved(story)
    saved.parent.rename(story.directory / "away")
    expect(hosts.deliver("green")[0] == OK)
    saved.parent.mkdir()
    write(hosts.sh, "put shop/prod/sub/KEY 1")
    hosts["a"].wait_for("has the last good values again")
    expect(b"COLOR=green" in saved.read_bytes() and hosts["a"].output().count("cannot keep") == 1, hosts["a"].output())


@test
def without_a_terminal_the_program_has_its_own_group_and_gets_the_sockets_of_systemd(story):
    hosts = Hosts(story)
    (story.directory / "server").write_text("""import os, socket
assert os.environ["LISTEN_PID"] == str(os.getpid()) and os.environ["LISTEN_FDS"] == "1"
assert "LISTEN_PIDFDID" not in os.environ
listener = socket.socket(fileno=3)
while True:
    listener.accept()[0].sendall(os.environ["COLOR"].encode())""")
    listener = socket.create_server(("127.0.0.1", 0))
    story.at_end(listener.close)

    def start(name, *command):
        activation = 'export LISTEN_PID=$$ LISTEN_PIDFDID=1 LISTEN_FDS=1; exec "$@" 3<&0 </dev/null'
        words = CLI, "run", "shop/prod", "-hostname", name, "-dir", "state", "-soak", "1s", "--", *command
        hosts[name] = subprocess.Popen([*DIE_WITH_US, "sh", "-c", activation, "sh", *words], stdin=listener,
                                       cwd=story.directory, stderr=subprocess.DEVNULL, start_new_session=True,
                                       env={**os.environ, "PHALANX_ADDR": hosts.sh.address})
        story.at_end(lambda: (hosts[name].kill(), hosts[name].wait()))

    def color():
        with socket.create_connection(listener.getsockname(), 60) as connection:
            return connection.recv(100)

    start("server", CLI, "register", "services/a", "listed", "--", sys.executable, "server")
    start("wrapper", "sh", "-c", "trap 'trap - TERM; kill 0' TERM; sleep 1000 & wait")
    hosts.wait_for("loaded")
    expect(color() == b"blue" and hosts.deliver("green")[0] == OK and color() == b"green")
    expect(hosts["wrapper"].poll() is None)
    hosts["server"].terminate()  # `register` needs the cluster to leave
    hosts["server"].wait(60)


if __name__ == "__main__":
    main()

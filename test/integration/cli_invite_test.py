#!/usr/bin/env python3
"""`phalanx invite` hands out access in one file, and `phalanx whoami` shows it."""

import datetime
import shlex
import subprocess

from support import expect, keyed, main, test
from support.cluster import TIMINGS
from support.crowd import ROOT_LOGIN, add_users
from support.metered_link import MeteredLink
from support.network import Network, enter
from support.proto import cluster, etcd_auth
from support.shell import ERROR, NOT_FOUND, OK, PRECONDITION, USAGE, Shell
from support.story import CLI, wait_until
from support.team import Person, Team
from support.terminal import environment_of

CLIENT_EXPIRY = "phalanx_client_certificates_end_timestamp_seconds"


def hours_left(person):
    expires = datetime.datetime.fromisoformat(person.json("whoami")["expires_at"])
    return (expires - datetime.datetime.now(datetime.UTC)).total_seconds() / 3600


@test
def the_guest_gets_the_named_keys_and_folders_and_nothing_else(story):
    team = Team(story)
    for key in "shop/prod/a", "shop/prod-eu/a", "shop/motd", "shop/motd2":
        team.root.ok("put", key, "1")
    ann = team.invite("ann", "-read", "shop/prod", "-read", "shop/motd", "-write", "shop/test", "-write", "b/",
                      "-ttl", "1d")
    expect(ann.ok("get", "shop/prod/a") == ann.ok("get", "shop/motd") == b"1")
    for key in "shop/test/a", "b/c":
        expect(ann.ok("put", key, "2") and ann.ok("get", key) == b"2")
    for words in (("put", "shop/prod/a", "2"), ("get", "shop/prod-eu/a"), ("get", "shop/motd2"), ("put", "b", "2"),
                  ("put", "shop/tests", "2"), ("user", "list")):
        ann.fails(ERROR, *words, says=["permission"])
    text = ann.ok("whoami").decode()
    for line in (f"address    {team.nodes[0].address}\n", "user       ann\n",
                 "read       keys that begin with shop/prod/\n", "readwrite  keys that begin with shop/test/\n"):
        expect(line in text, line, text)
    expect(23 < hours_left(ann) <= 24 and not ann.json("whoami")["all_permissions"])
    expect(hours_left(team.invite("app", "-read", "shop")) > 24 * 3000)


@test
def the_file_is_private_and_serves_a_context_and_a_shell(story):
    team, file = Team(story), story.directory / "ann.env"

    def shell(script, **variables):
        done = subprocess.run(["sh", "-ec", f"umask 022; {script}", CLI, file], capture_output=True, text=True,
                              env=environment_of(story, **variables), stdin=subprocess.DEVNULL, check=False)
        expect(done.returncode == 0, script, done)
        return done.stdout

    file.write_text("public\n")
    file.chmod(0o644)
    shell('! "$0" invite ann -write a >> "$1"', **team.root.variables)
    expect(file.read_text() == "public\n" and b"ann" not in team.root.ok("user", "list"))
    shell('"$0" invite ann -write a > "$1"', **team.root.variables)
    expect(file.stat().st_mode & 0o777 == 0o600 and keyed.OLD not in file.read_text())
    expect(" ann\n" in shell('set -a; . "$1"; "$0" whoami'))
    for save in '"$1"', '- < "$1"', '< "$1"':
        script = f'"$0" context save guest {save}; "$0" whoami -context guest; "$0" context delete guest'
        expect(" ann\n" in shell(script) and " ann\n" in shell(script, **team.root.variables), save)
    file.write_bytes(b"\xef\xbb\xbf" + file.read_bytes().replace(b"\n", b"\r\n").rstrip())
    expect(" ann\n" in shell('"$0" context save mailed "$1"; "$0" whoami -context mailed'))
    expect(" root\n" in shell('echo text | "$0" context save own; "$0" whoami -context own', **team.root.variables),
           "a script's own stdin is left alone")

    file.write_text("")
    guest = Person(story.directory / "guest")
    guest.fails(ERROR, "context", "save", "empty", str(file), says=["no PHALANX_ADDR"])
    guest.fails(ERROR, "context", "save", "endless", "/dev/zero", says=["line 1"])
    guest.fails(ERROR, "context", "save", "other", "-", stdin=b"PHALANX_ADDR=a:1\nLD_PRELOAD=x\n", says=["line 2"])
    expect(guest.ok("context", "list") == b"")


@test
def a_second_run_renews_but_hands_out_no_more_than_it_names(story):
    team = Team(story)
    root = team.root
    team.invite("ann", "-read", "a")
    team.invite("ann", "-read", "a")
    team.invite("ann", "-write", "a", "-read", "b").ok("put", "a/k", "v")
    before = root.ok("role", "show", "ann")
    expect(root.fails(PRECONDITION, "invite", "ann", "-read", "a", "-read", "b", says=["more permissions"]) == b"")

    for step in ("user add bob -no-password", "user grant bob ann", "user add eve -no-password", "user grant eve root",
                 "role add ops", "role grant ops readwrite ops/ -prefix"):
        root.ok(*step.split())
    team.invite("ann", "-write", "a", "-read", "b")
    root.fails(PRECONDITION, "invite", "ann", "-write", "a", "-write", "b", says=["bob", "would gain"])
    root.fails(PRECONDITION, "invite", "eve", "-read", "a", says=["more permissions"])
    root.fails(PRECONDITION, "invite", "ops", "-read", "a", says=["the role ops exists"])
    expect(root.ok("role", "show", "ann") == before and b"ops" not in root.ok("user", "list"))


@test
def reading_and_writing_the_same_folder_are_different_permissions(story):
    """The users have no folder of reports, which would tell the two apart by itself."""
    team = Team(story)
    for name, kind in ("reader", "read"), ("writer", "readwrite"):
        for step in (f"user add {name}:secret", f"role add {name}", f"role grant {name} {kind} a/ -prefix",
                     f"user grant {name} {name}"):
            team.root.ok(*step.split())
    team.root.fails(PRECONDITION, "invite", "writer", "-read", "a/")
    team.invite("reader", "-read", "a/").fails(ERROR, "put", "a/k", "1", says=["permission"])


@test
def a_name_that_is_given_twice_gets_the_wider_of_its_permissions(story):
    team = Team(story)
    team.invite("ann", "-read", "a", "-read", "a").fails(ERROR, "put", "a/k", "v", says=["permission"])
    team.invite("bob", "-read", "a", "-write", "a").ok("put", "a/k", "v")
    team.invite("eve", "-write", "a", "-read", "a").ok("put", "a/k", "v")
    team.invite("ann", "-read", "a", "-read", "a/").fails(ERROR, "put", "a/k", "v", says=["permission"])
    team.root.fails(PRECONDITION, "invite", "bob", "-read", "a", says=["more permissions"])


def advised_pass(team, *words):
    """Runs the command that the refusal of a pass prints."""
    status, out, err = team.root("invite", *words, "-ttl", "90m")
    expect((status, out) == (PRECONDITION, b""), words, status, err)
    advised = shlex.split(err.decode().rpartition(": phalanx invite ")[2])
    expect(advised[1:] == [*words[1:], "-ttl", "90m"], err)
    return advised[0], team.invite(*advised)


@test
def a_pass_widens_no_earlier_file(story):
    team = Team(story)
    root = team.root
    ann = team.invite("ann", "-read", "shop/prod")
    name, oncall = advised_pass(team, "ann", "-write", "shop/prod")
    expect(name == "ann-oncall" and oncall.ok("put", "shop/prod/a", "1") and hours_left(oncall) <= 1.5)
    expect(advised_pass(team, "ann", "-read", "shop/prod", "-read", "my vault")[0] == "ann-oncall-2")
    advised_pass(team, "ann-oncall", "-write", "shop/prod", "-write", "b")
    ann.fails(ERROR, "put", "shop/prod/a", "2", says=["permission"])
    ann.fails(ERROR, "get", "my vault", says=["permission"])
    team.invite("ann-oncall", "-write", "shop/prod", "-ttl", "1h").ok("put", "shop/prod/a", "2")
    expect(hours_left(team.invite("ann", "-read", "shop/prod", "-ttl", "1h")) <= 1, "a renewal widens nothing")

    for step in ("user add bob:secret", "role add team", "role grant team read a/ -prefix", "user grant bob team",
                 "role add bob", "role grant bob read a/ -prefix", "role grant bob read b/ -prefix"):
        root.ok(*step.split())
    advised_pass(team, "bob", "-read", "a/", "-read", "b/")  # the role of that name is not granted
    root.ok("role", "delete", "bob")
    team.invite("bob", "-read", "a/", "-ttl", "1h")
    expect(root.ok("user", "show", "bob") == b"team\n", "no copy of a permission outlasts the role that it came from")


def is_locked_out(person):
    return person("whoami", "-timeout", "2s")[0] != OK


@test
def the_files_of_a_deleted_user_never_work_again(story):
    team = Team(story)
    root = team.root
    bystander, leaked = (team.invite(name, "-read", "a") for name in ("ci2", "ci"))
    root.ok("user", "delete", "ci")
    root.fails(PRECONDITION, "user", "delete", "nobody")
    expect(b"nobody" not in root.ok("revocations") and b" ci\n" not in root.ok("hide"))
    root.ok("user", "add", "ci", "-no-password")
    expect(is_locked_out(leaked))
    renewed = team.invite("ci", "-read", "a")
    renewed.fails(NOT_FOUND, "get", "a")
    bystander.fails(NOT_FOUND, "get", "a")


@test
def a_deleted_guest_takes_its_role_along_unless_others_need_it(story):
    team = Team(story)
    root = team.root
    for flags in [], ["-with-history"]:
        team.invite("ci", "-write", "a", "-write", "b", *flags)
        root.ok("user", "delete", "ci")
        team.invite("ci", "-read", "a").fails(ERROR, "put", "a/k", "1", says=["permission"])
        root.ok("user", "delete", "ci")
    for name in "shared", "roleless":
        team.invite(name, "-read", "a")
    for step in ("user add bob -no-password", "user grant bob shared", "user delete shared",
                 "role delete roleless", "user delete roleless",
                 "role add ci", "user add ci -no-password", "user grant ci ci", "user delete ci"):
        root.ok(*step.split())
    expect(root.ok("role", "list") == b"ci\nshared\n", "a role that was made by hand stays too")


@test
def the_reads_of_many_users_or_roles_share_their_round_trips(story):
    """The link cannot count calls over TLS, so the invitations are recorded without `invite`."""
    server = story.server(BCRYPT_COST=4).start()
    add_users(server, 60)
    sh = Shell(server.address)
    sh.ok("auth", "disable", *ROOT_LOGIN)
    sh.ok("user", "add", "zoe:pw")
    for role in range(1, 60):
        server.client().call("etcdserverpb.Auth/UserGrantRole",
                             etcd_auth.AuthUserGrantRoleRequest(user="zoe", role=str(role)),
                             etcd_auth.AuthUserGrantRoleResponse)
    for name in b"0", b"1":
        server.client().call("phalanx.v1.ClusterService/SetInvitation",
                             cluster.SetInvitationRequest(user=name, serial="01", expires_at_s=2**32),
                             cluster.SetInvitationResponse)
    sh.ok("auth", "enable")

    link = MeteredLink(server.address, round_trip_ms=100)
    story.at_end(link.end)
    for command, login in ("user delete 0", "root:pw"), ("user delete 1", "root:pw"), ("whoami", "zoe:pw"):
        link.reset()
        out = Shell(link.address).ok(*command.split(), "-user", login, "-timeout", "60s")
        expect(link.open_calls_max >= 10, command, link.open_calls_max)
    expect(out.count(b"keys that begin with app/") == 59, out)
    expect({b"0", b"1"} & set(sh.ok("role", "list", *ROOT_LOGIN).split()) == {b"1"}, "zoe has the role 1")


@test
def etcds_api_revokes_nothing_but_the_next_invitation_does(story):
    team = Team(story)
    leaked = Person(story.directory / "thief")
    leaked.ok("context", "save", "work", stdin=team.root.ok("invite", "ci", "-read", "a"))
    leaked.ok("context", "use", "work")
    client = team.connect("root", team.nodes[0])

    def delete_user():
        client.call("etcdserverpb.Auth/UserDelete", etcd_auth.AuthUserDeleteRequest(name="ci"),
                    etcd_auth.AuthUserDeleteResponse)
    delete_user()
    team.root.ok("user", "add", "ci", "-no-password")
    leaked.ok("whoami")
    delete_user()
    team.invite("ci", "-read", "a", "-ttl", "1h").ok("whoami")
    expect(is_locked_out(leaked))


@test
def an_invitation_from_a_members_host_works_on_another_host(story):
    network = Network(story)
    network.start_name_server()
    machines = network.machines(3, CLUSTER_KEY=keyed.OLD, INITIAL_ROOT_PASSWORD="secret", BCRYPT_COST=4,
                                DISCOVERY_DNS="shop.internal", BOOTSTRAP_EXPECT=3, **TIMINGS)
    network.tell("shop.internal", machines)
    for machine in machines:
        keyed.launch(machine, NODE_ID=machine.name)

    def run_on(machine, *words, stdin="", **variables):
        return subprocess.run([*machine.inside(), CLI, *words], input=stdin, capture_output=True, text=True,
                              env=environment_of(story, **variables), check=False)

    def as_root(*words):
        return run_on(machines[0], *words, "-addr", "127.0.0.1:9000", "-timeout", "60s", PHALANX_CLUSTER_KEY=keyed.OLD)
    wait_until(lambda: as_root("members").stdout.count("[fdaa:") == 3, 120, "three members")
    invitation = as_root("invite", "ann", "-read", "a")
    addresses = invitation.stdout.partition("PHALANX_ADDR=")[2].split()[0].split(",")
    expect(sorted(addresses) == [*(machine.address for machine in machines), "shop.internal:9000"], invitation.stderr,
           addresses)
    laptop = network.machine("laptop", "fdaa::99")
    expect(run_on(laptop, "context", "save", "work", "-", stdin=invitation.stdout).returncode == OK)
    expect(run_on(laptop, "status", "-context", "work").returncode == OK)
    doctor = run_on(laptop, "doctor", "-context", "work")
    expect("critical" not in doctor.stdout.lower() and not doctor.stderr, doctor)


@test
def an_invitation_through_a_port_mapping_keeps_the_mapped_address(story):
    enter()  # where no route leads to the container's address
    team = Team(story)
    node, mapped = team.nodes[0], team.nodes[0].address
    expect(node.terminate() == 0)
    keyed.launch(node, GRPC_ADDR=mapped, ADVERTISE_ADDR="[fdbb::11]:9000")
    addresses = team.root.json("invite", "ann", "-read", "a", "-timeout", "60s")["PHALANX_ADDR"]
    expect(addresses == f"{mapped},[fdbb::11]:9000", addresses)
    team.invite("ann", "-read", "a").fails(NOT_FOUND, "get", "a")


@test
def refuses_what_would_open_every_key(story):
    team = Team(story, has_auth=False)
    expect(team.root.fails(PRECONDITION, "invite", "ann", "-read", "a", says=["not enabled"]) == b"")
    team.root.fails(USAGE, "invite", "ann", "-read", "", says=["-read"])
    team.root.fails(USAGE, "invite", "ann", says=["-read X"])
    team.root.fails(USAGE, "invite", "root", "-read", "a", says=["neither root"])
    Shell(team.nodes[0].address).fails(USAGE, "invite", "ann", "-read", "a", says=["PHALANX_CLUSTER_KEY"])
    expect(team.root.ok("user", "list") == team.root.ok("role", "list") == b"")


@test
def a_pass_raises_no_alert_but_a_lasting_certificate_is_watched(story):
    team = Team(story, DEBUG_PAGES="on")
    node = team.nodes[0]
    team.invite("visitor", "-read", "a", "-ttl", "1h").ok("whoami")
    app = team.invite("app", "-read", "a")
    expires = datetime.datetime.fromisoformat(app.json("whoami")["expires_at"]).timestamp()
    wait_until(lambda: node.metric(CLIENT_EXPIRY), 60, "that a certificate is watched")
    expect(abs(node.metric(CLIENT_EXPIRY) - expires) < 3600, "the pass, which expires first, does not count")


@test
def whoami_knows_every_kind_of_login(story):
    open_node = Shell(story.server().start().address)
    told = open_node.json("whoami")
    expect((told["auth_enabled"], told["user"], told["expires_at"], told["all_permissions"]) == (False, "", None, True))
    expect(b"authentication is not enabled" in open_node.ok("whoami"))
    for step in "user add root:secret", "user grant root root", "user add ann:hunter2", "auth enable":
        expect(open_node(*step.split())[0] == OK, step)
    expect(b"user       ann\n" in open_node.ok("whoami", "-user", "ann:hunter2"))
    expect(b"no keys" in open_node.ok("whoami", "-user", "ann:hunter2"))
    token = open_node.ok("login", "root", stdin=b"secret\n").decode().strip()
    told = Person(story.directory, PHALANX_ADDR=open_node.address, PHALANX_TOKEN=token).json("whoami")
    expect((told["user"], told["roles"], told["all_permissions"]) == ("root", ["root"], True), told)
    expect(open_node("whoami")[0] != OK, "a caller without a login is no user")
    expect(Team(story).root.json("whoami")["user"] == "root")


if __name__ == "__main__":
    main()

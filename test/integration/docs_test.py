#!/usr/bin/env python3
"""README.md and docs/ do what they say: their commands print what stands beside them, their tables
are those of the programs, and their links and file names lead somewhere."""
import re
import shutil
import subprocess
import urllib.request

from support import expect, main, test
from support.backup import Clock
from support.hosts import Hosts
from support.pages import INDEX, PAGES, PYTHON, Session, blocks, has_commands, matches
from support.readme import Shop, example
from support.story import CLI, ROOT, SERVER

GUIDES = [*PAGES, *(ROOT / name for name in ("CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md",
                                             "src/README.md", "src/backup/README.md", "test/README.md",
                                             "test/guards.md", "test/tools.md", "third_party/README.md",
                                             "third_party/ADVISORIES.md"))]


def clients():
    """Those at hand; clients_test fetches the others."""
    found = subprocess.run([PYTHON, "-c", "import grpc, google.protobuf"], capture_output=True,
                           check=False)
    has_grpcio = found.returncode == 0 and shutil.which("protoc")
    etcdctl = shutil.which("etcdctl")
    return {"grpcurl": shutil.which("grpcurl"), "etcdctl": etcdctl,
            "etcd": shutil.which("etcd") if etcdctl else None,
            "python": PYTHON if has_grpcio else None}


def add_test(page):
    def run(story):
        Session(story, clients()).run(page)
    run.__name__ = page.stem.lower().replace("-", "_") + "_does_what_it_says"
    test(run)


for each in filter(has_commands, PAGES):
    add_test(each)


@test
def the_guides_invite_their_users_in_the_order_of_the_index_on_one_cluster(story):
    """Use starts the cluster. Most commands of the other guides need hosts, and test/hosts runs those."""
    session = Session(story, clients())
    session.run(ROOT / "docs/use.md")
    names = re.findall(r"(?m)^\| \[.*?\]\(([\w-]+\.md)\)", INDEX.read_text())
    pages = [*map(INDEX.with_name, names), ROOT / "README.md"]
    invitations = [line for page in pages for _, _, text in blocks(page)
                   for line in re.findall(r"(?m)^(?:\$ )?(phalanx invite (?:.*\\\n)*.*\n)", text)]
    expect(len(invitations) >= 7, names, invitations)
    for line in invitations:  # for the second time, where use.md has run it
        session.run_block(line)


@test
def the_script_that_chooses_the_code_by_a_key_works(story):
    [script] = [text for _, _, text in blocks(ROOT / "docs/use.md") if "$RELEASE" in text]
    hosts = Hosts(story)
    (story.directory / "start").write_text(script.replace("/opt/shop", str(story.directory)))
    for release in "v2", "v3":
        program = story.directory / release / "shop"
        program.parent.mkdir()
        program.write_text(f"#!/bin/sh\necho start a {release} >>journal; exec sleep 1000\n")
        program.chmod(0o755)
    hosts.sh.ok("put", "shop/prod/RELEASE", "v2")
    hosts.run("a", command=("sh", "start"), soak=("-soak", "1s"))
    hosts.wait_for("loaded")
    for release, status in ("v3", 0), ("missing", 1):
        expect(hosts.sh("put", "shop/prod/RELEASE", release, "-wait", "5m")[0] == status)
    expect([words[2] for words in hosts.journal()] == ["v2", "v3", "v3"], hosts.journal())


@test
def the_readmes_jobs_run_on_the_first_node(story):
    session = Session(story)
    session.run(INDEX)
    session.run_block("phalanx put greeting hello\n")  # as `make run` does
    *jobs, service = example("jobs").splitlines(keepends=True)
    status, output = session.command("(set -e\n" + "".join(jobs) + ")\n")
    expect(status == 0 and "color = blue\n" in output and "working alone\n" in output, output)

    port = session.here(":8180")[1:]
    session.run_block(service.replace(" 8180\n", f" {port} >web.log 2>&1 &\n"))
    session.run_block("until curl -fs $(phalanx get services/web/a)/app.conf; do sleep 0.2; done; kill $!; wait\n")

    session.run_block("export VISUAL='sed -i s/blue/green/'\n")
    session.run_console(example("browse"))


@test
def the_readmes_rollback_keeps_a_new_password(story):
    clock = Clock(story)
    clock.shift(-2 * 3600)  # the example goes back by one hour
    shop = Shop(story, **clock.settings)
    clock.shift(0)
    invite, log, *rollback = Shop.steps("rollback")
    shop.run(invite)
    shop.start_host("web-1", "phalanx run shop/prod/settings shop/prod/secrets -check true -- ./shop")
    shop.session.run_block("phalanx context save kim kim.env\n")
    shop.session.run_block("phalanx put shop/prod/settings/TIMEOUT 0 -context kim -wait 1m\n")
    shop.run(log)
    shop.session.run_block("phalanx put shop/prod/secrets/DB_PASSWORD rotated\n")
    shop.session.run_block("export TIMEOUT=of-the-caller\n")
    shop.run(*rollback)
    expect(shop.variables() == "30 rotated", shop.variables())


@test
def the_readmes_promotion_stops_at_one_host_and_copies_no_password(story):
    shop = Shop(story)
    (run, _), (promotion, verdicts) = Shop.steps("rollout")
    for host in "web-1", "web-2":
        shop.start_host(host, run)
    shop.session.run_block("phalanx put shop/staging/settings/TIMEOUT typo\n")
    status, output = shop.session.command(promotion)
    expect(status == 1, status, output)
    for verdict in verdicts.splitlines():  # -wait prints them as they arrive, and either host may report first
        expect(matches(f"...\n{verdict}\n...", output), verdict, output)
    shop.session.run_step("phalanx get shop/prod/secrets/DB_PASSWORD\n", "of-production\n")


@test
def examples_promote_and_roll_back_only_settings(story):
    """A whole environment includes its secrets."""
    texts = {page: page.read_text() for page in PAGES} | {name: story.cli("help", name).out for name in ("cp", "mv")}
    for source, text in texts.items():
        for folders in re.findall(r"phalanx (?:cp|mv) (shop\S*) (shop[\w/]*)", text):
            expect(all(folder.endswith("/settings") for folder in folders), source, folders)


def rows(page, heading):
    """The cells of the first table below a heading, without backquotes."""
    text = (ROOT / page).read_text().split(f"\n## {heading}\n", 1)[1]
    table = re.search(r"^\|.*\n\|[-|]+\n((?:\|.*\n)+)", text, re.MULTILINE).group(1)
    return [[cell.strip().replace("`", "") for cell in line.strip("|").split("|")]
            for line in table.splitlines()]


@test
def settings_are_those_of_the_server(story):
    helped = subprocess.run([SERVER, "--help"], capture_output=True, text=True, check=True).stdout
    table = helped[helped.index("  VARIABLE"):].splitlines()
    starts = [table[0].index(word) for word in ("VARIABLE", "FLAG", "DEFAULT", "MEANING")]
    told = [[line[start:end].strip() for start, end in zip(starts, [*starts[1:], None])]
            for line in table[1:] if line.strip()]
    table_names = [line.split()[:2] for line in table[1:] if line.strip()]
    for index in reversed(range(1, len(told))):
        if told[index][:2] == ["", ""]:  # below a long name and its flag
            told[index - 1:index + 1] = [[*table_names[index - 1], *told[index][2:]]]
    written = rows("docs/reference/settings.md", "Settings")
    for row in told:
        expect(row in written, "docs/reference/settings.md lacks", row)
    for row in written:
        expect(row in told, "the server's --help lacks", row)


@test
def http_paths_are_those_of_the_server(story):
    server = story.server().start()
    listed = [line for line in server.http("/")[1].splitlines() if line.startswith("/")]
    written = [row[0] for row in rows("docs/reference/http.md", "Paths")]
    expect(written == ["/", *listed], listed)
    expect(server.http("/ok-to-stop")[0] in (409, 503), "a single node was spared")
    for path in set(written) - {"/ok-to-stop"}:
        with urllib.request.urlopen(f"http://127.0.0.1:{server.debug_port}{path}", timeout=60) as answer:
            expect(answer.status == 200, path)  # not read: one of them has no end


@test
def metrics_reference_matches_the_server(story):
    served = set(re.findall(r"(?m)^# TYPE (\w+) (\w+)$", story.server().start().http("/metrics")[1]))
    written = set(re.findall(r"(?m)^\| `(\w+)` \| (\w+) \|", (ROOT / "docs/reference/metrics.md").read_text()))
    expect(served, "/metrics is empty")
    expect(served <= written, "docs/reference/metrics.md lacks", served - written)
    expect(written <= served, "/metrics lacks", written - served)


def expect_check_notices_edits(story, command, edits):
    """In a copy of its files, a generator's --check passes, and fails after each edit alone."""
    script, *arguments = command
    for name in (script, *(name for name, _, _ in edits)):
        (story.directory / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, story.directory / name)

    def check():
        return subprocess.run([PYTHON, story.directory / script, "--check", *arguments], capture_output=True,
                              text=True, check=False)
    done = check()
    expect(done.returncode == 0, done.stderr)
    for name, old, new in edits:
        (story.directory / name).write_text((ROOT / name).read_text().replace(old, new, 1))
        done = check()
        expect(done.returncode == 1 and name in done.stderr, name, old, done)
        shutil.copy(ROOT / name, story.directory / name)


@test
def metric_descriptions_are_the_help_texts(story):
    expect_check_notices_edits(story, ["scripts/metrics_page.py", SERVER],
                               [("docs/reference/metrics.md", "| gauge | ", "| gauge | Edited. ")])


@test
def the_reference_lists_every_command(story):
    expect_check_notices_edits(story, ["scripts/commands_page.py", CLI],
                               [("docs/reference/cli.md", "|  | `get KEY` | print a key's value |\n", "")])


@test
def alerts_and_doctor_have_the_runbooks_advice(story):
    expect_check_notices_edits(story, ["scripts/alerts.py"], [
        ("docs/reference/runbook.md", "**Action:** ", "**Action:** first "),
        ("docs/reference/runbook.md", "**Action:** ", ""),
        ("docs/reference/runbook.md", "## PhalanxNoLeader", "## PhalanxRenamed"),
        ("deploy/helm/phalanx/alerts.yaml", "#phalanxnoleader", "#alerts"),
        ("src/findings/advice.c", "quorum", "majority")])


@test
def every_alert_links_to_its_section_of_the_runbook(_story):
    rules = (ROOT / "deploy/alerts.yaml").read_text()
    links = re.findall(r"runbook_url: file:///usr/share/doc/phalanx/(\S+)#(\S+)", rules)
    expect([anchor for _, anchor in links] == re.findall(r"- alert: (\w+)", rules.lower()), links)
    for page, anchor in links:
        expect(anchor in anchors(ROOT / page), page, "lacks", anchor)


@test
def secrets_get_a_cluster_key_on_a_machine_without_the_cli(story):
    """kubectl would store the empty output of a missing command, and a server takes that for no key."""
    for page in "platforms", "chart":
        value = re.search(r"kubectl create secret .*CLUSTER_KEY=(.*)", (ROOT / f"docs/reference/{page}.md").read_text())[1]
        key = subprocess.check_output(["sh", "-c", f"phalanx() {{ return 127; }}; printf %s {value}"], text=True)
        issued = story.cli("cert", "shop", "-dir", story.directory / page, PHALANX_CLUSTER_KEY=key)
        expect(issued.status == 0, page, issued)


@test
def recipes_accept_a_folder_that_another_page_has_made(_story):
    for page in PAGES:
        expect(not re.search(r"(?m)^(\$ )?mkdir (?!-p )", page.read_text()), page, "has mkdir without -p")


@test
def make_targets_exist(story):
    helped = subprocess.run(["make", "-s", "-C", str(ROOT), "help-all"], capture_output=True, text=True,
                            check=True).stdout
    for page in GUIDES:
        for target in re.findall(r"(?:`|^)make ([a-z0-9-]+)", page.read_text(), re.MULTILINE):
            expect(re.search(rf"^  make {target} ", helped, re.MULTILINE), page, "no target", target)


def anchors(page):
    """What a heading is called in a link."""
    headings = re.findall(r"^#+ (.*)$", page.read_text(), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


@test
def links_lead_somewhere(story):
    for page in GUIDES:
        for link in re.findall(r"(?:\]\(|src=\")([^)\"]+)", page.read_text()):
            if "://" in link:
                continue
            name, _, anchor = link.partition("#")
            target = (page.parent / name).resolve() if name else page
            expect(target.exists(), page, "leads to", link)
            expect(not anchor or anchor in anchors(target), page, "leads to", link)


@test
def files_that_are_named_exist(story):
    for page in GUIDES:
        for name in re.findall(r"`((?:src|cmd|test|deploy|scripts|docs|proto)/[\w./-]+)`", page.read_text()):
            expect((ROOT / name).exists(), page, "names", name)


@test
def index_lists_every_page(story):
    indexes = {ROOT / "docs/README.md", ROOT / "docs/internals/README.md"}
    listed = {(index.parent / name).resolve() for index in indexes
              for name in re.findall(r"\]\(([^)#]+)", index.read_text())}
    missing = {page.resolve() for page in PAGES if page not in indexes} - listed
    expect(not missing, "the indexes lack", missing)


@test
def addresses_in_messages_and_alerts_lead_somewhere(_story):
    """A message names a section as PAGE#anchor, or as 'Heading' in PAGE."""
    address = r"""(?:['"]([A-Z][\w ]+)\\?['"] in )?(docs/[\w/-]+\.md)(?:#([\w-]+))?"""
    files = [file for top in ("cmd", "deploy", "src") for file in (ROOT / top).rglob("*") if file.is_file()]
    found = [(file, *parts) for file in files for parts in re.findall(address, file.read_text(errors="replace"))]
    expect(found)
    for file, heading, page, anchor in found:
        expect((ROOT / page).exists(), file, "names", page)
        section = anchor or heading.lower().replace(" ", "-")
        expect(not section or section in anchors(ROOT / page), file, "names", section, "in", page)


@test
def the_guides_can_be_read_in_two_hours(_story):
    words = sum(len(page.read_text().split()) for page in ROOT.glob("docs/*.md"))
    expect(words <= 15_000, words, "words: move the details to docs/reference")


if __name__ == "__main__":
    main()

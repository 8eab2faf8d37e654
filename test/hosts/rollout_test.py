"""The manual's units of `run`, as printed, with Debian's gunicorn, PHP-FPM, HAProxy, nginx and PostgreSQL.

shop.py and shop.php are the programs. node-1 also runs Phalanx, the database, the load balancer and the visitors."""

import concurrent.futures
import contextlib
import http.client
import json
import pathlib
import re
import shutil
import time

import manual
from support import expect, main, test
from support.pages import blocks
from support.story import ROOT, require, wait_until
from support.threads import Threads
from use_page import AS_ROOT, GUIDE, hosts_with_a_cluster

SETTINGS, SECRETS = "shop/prod/settings", "shop/prod/secrets"
PRINTED_HOSTS = "web-1,web-2,web-3,worker-1"
WEB = "gunicorn --chdir /srv -c /srv/shop.py shop:application"
TAKEN_BACK = "has taken the change back"
WORKER = "/usr/bin/python3 /srv/shop.py"

FIND_DATABASE = "programs=$(printf '%s\\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)\n"
CREATE_DATABASE = FIND_DATABASE + """runuser -u postgres -- $programs/initdb --no-sync /tmp/database
echo host all all 10.0.0.0/24 scram-sha-256 >>/tmp/database/pg_hba.conf"""
START_DATABASE = FIND_DATABASE + """systemd-run -u database -p User=postgres -p KillSignal=INT -p KillMode=mixed \\
  $programs/postgres -D /tmp/database -h 10.0.0.1 -k /tmp -F
until $programs/pg_isready -h /tmp; do sleep 0.2; done"""
SCHEMA = """CREATE TABLE jobs (name text PRIMARY KEY, state text); GRANT ALL ON jobs TO PUBLIC;
CREATE USER first PASSWORD 'one'"""

# It retries no error page, so those reach the visitors.
HAPROXY = """defaults
  mode http
  timeout connect 10s
  timeout client 60s
  timeout server 60s
  retry-on conn-failure empty-response
  option redispatch 1
listen shop
  bind 127.0.0.1:80
  balance roundrobin
"""


def printed_unit(name):
    return next(text for _, path, text in GUIDE if path == f"/etc/systemd/system/{name}")


def url(user, password):
    return f"postgresql://{user}:{password}@10.0.0.1/postgres"


class Visitors(Threads):
    """Ten requests a second, each of which queues a job. None is repeated. `pages` has the last one of each host."""

    def __init__(self, story, host, port):
        super().__init__(story, [0])
        self.port, self.pages, self.failures, self.count = port, {}, [], 0
        story.at_end(self.stop)
        host.in_network(self.start)

    def work(self, _number, _chance):
        while not self.is_stopping:
            self.count += 1
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
            try:
                connection.request("GET", f"/job-{self.count}")
                response = connection.getresponse()
                host, _, page = response.read().decode().partition(" ")
                expect(response.status == 200, response.status)
                self.pages[host] = page
            except (AssertionError, OSError, http.client.HTTPException) as error:
                self.failures.append(error)
            connection.close()
            time.sleep(0.1)

    def expect_page(self, page, hosts):
        self.pages.clear()
        wanted = {host.name: page for host in hosts}
        wait_until(lambda: self.failures or self.pages == wanted, 60, f"{page!r} from every host")
        expect(not self.failures, len(self.failures), "requests have failed:", self.failures[:5])


class Shop:
    """Its hosts have an invitation, and the folders have values."""

    def __init__(self, story, count):
        require("gunicorn")
        require("psql")
        self.story, shared = story, story.directory / "shared"
        self.hosts = hosts_with_a_cluster(story, count, shared)
        self.first, self.unit = self.hosts[0], "shop"
        shutil.copy(pathlib.Path(__file__).with_name("shop.py"), shared)
        self.first.run(CREATE_DATABASE)
        self.first.run(START_DATABASE)
        self.sql(SCHEMA)
        self.first.run(AS_ROOT + f"""phalanx put {SETTINGS}/PORT 8000; phalanx put {SETTINGS}/COLOR blue
            phalanx put {SETTINGS}/FAULT none; phalanx put {SECRETS}/DATABASE_URL {url('first', 'one')}
            {manual.blocks('Restart programs one host at a time')[0]}""")

    @property
    def names(self):
        return ",".join(host.name for host in self.hosts)

    def sql(self, text):
        return self.first.run("psql -h /tmp -U postgres -v ON_ERROR_STOP=1 -qAt", text).strip()

    def install(self, host, command, units):
        host.run("install /dev/stdin /usr/local/bin/shop", f"#!/bin/sh\nexec {command}\n")
        host.run("useradd -m shop; su shop -c 'phalanx context save shop' <invitation.env")
        for name, text in units.items():
            host.run(f"cat >/etc/systemd/system/{name}", text)
        host.run(f"systemctl enable --now {' '.join(units)}")

    def reports(self):
        return json.loads(self.first.run(AS_ROOT + f"phalanx mirrors {SETTINGS} -o json -timeout 60s"))["mirrors"]

    def wait_until(self, state):
        wait_until(lambda: [report["state"] for report in self.reports()] == [state] * len(self.hosts), 120,
                   f"that all hosts report {state}")

    def wait_until_loaded(self):
        self.wait_until("loaded")

    def operate(self, command, is_good, stdin=""):
        began = time.monotonic()
        said = self.first.run(AS_ROOT + f"set +e; exec 2>&1; {command.strip()}; echo exit $?", stdin)
        self.story.say(f"{command.strip()} took {time.monotonic() - began:.0f} s:\n{said}")
        expect(said.endswith("exit 0\n" if is_good else "exit 1\n"), said, *map(self.journal, self.hosts))
        return said

    def write(self, command, is_good=True):
        return self.operate(f"phalanx {command} -wait 5m -hosts {self.names}", is_good)

    def rotate(self, user, password, is_good=True):
        command = manual.blocks("Rotate a password")[0].replace(PRINTED_HOSTS, self.names)
        return self.operate(command, is_good, url(user, password) + "\n")

    def roll_back(self, folder, before):
        """To the revision before the write that has printed `before`."""
        revision = int(re.search(r"(?m)^revision (\d+)", before)[1]) - 1
        self.write(f"cp {folder} {folder} -rev {revision} -delete")

    def expect_stop_at_first(self, said):
        expect(said.count(": not tried") == len(self.hosts) - 1, said)

    def journal(self, host):
        return host.run(f"journalctl -u {self.unit} -o cat")

    def count_hosts_that_logged(self, text):
        return sum(text in self.journal(host) for host in self.hosts)

    def count_jobs(self, state):
        return int(self.sql(f"SELECT count(*) FROM jobs WHERE state = '{state}'"))

    def expect_clean_stop(self, host):
        expect(host.run(f"systemctl stop {self.unit}; systemctl is-active {self.unit} || true") == "inactive\n",
               self.journal(host))

    @contextlib.contextmanager
    def without_the_worker(self):
        """It has no check to run, so it would usually go first, and spare the web hosts."""
        worker = self.hosts.pop()
        self.expect_clean_stop(worker)
        yield
        worker.run("systemctl start shop")
        self.hosts.append(worker)
        self.wait_until_loaded()


def start_web_hosts_and_a_worker(shop):
    require("haproxy")
    *web, worker = shop.hosts
    unit = printed_unit("shop.service")
    for host in web:
        shop.install(host, WEB, {"shop.service": unit})
    shop.install(worker, WORKER, {"shop.service": re.sub(r"-check '.*' ", "", unit)})
    shop.wait_until_loaded()
    servers = "".join(f"  server {host.name} {host.address}:8000\n" for host in web)
    shop.first.run("cat >/etc/haproxy/haproxy.cfg; systemctl start haproxy", HAPROXY + servers)
    return web


def change_a_setting(shop, visitors, web):
    shop.sql("INSERT INTO jobs VALUES ('slow', 'queued')")
    wait_until(lambda: shop.sql("SELECT state FROM jobs WHERE name = 'slow'") == "taken", 60, "the slow job")
    change = shop.write(f"put {SETTINGS}/COLOR green")
    visitors.expect_page("green first", web)
    shop.roll_back(SETTINGS, change)
    visitors.expect_page("blue first", web)


def rotate_the_password(shop, visitors, web):
    shop.sql("CREATE USER second PASSWORD 'two'")
    first_attempt = shop.rotate("secnod", "two", is_good=False)
    shop.expect_stop_at_first(first_attempt)
    expect(TAKEN_BACK in first_attempt, first_attempt)
    visitors.expect_page("blue first", web)
    shop.rotate("second", "two")
    expect(shop.sql("SELECT count(*) FROM pg_stat_activity WHERE usename = 'first'") == "0")
    shop.sql("ALTER USER first NOLOGIN")
    visitors.expect_page("blue second", web)
    return first_attempt


def mistype_after_the_old_password_has_ended(shop):
    shop.sql("ALTER USER second PASSWORD 'three'")
    shop.expect_stop_at_first(shop.rotate("second", "trhee", is_good=False))
    wait_until(lambda: shop.count_hosts_that_logged("Scheduled restart job"), 60, "that the old password fails too")
    expect(shop.count_hosts_that_logged('password authentication failed for user "second"') == 1)


def expect_one_victim(shop, fault, verdict):
    said = shop.write(f"put {SETTINGS}/FAULT {fault}", is_good=False)
    shop.expect_stop_at_first(said)
    expect(verdict in said, said)
    shop.roll_back(SETTINGS, said)
    expect(shop.count_hosts_that_logged(f"starts with the fault {fault}") == 1)


@test
def no_request_fails_and_no_job_is_lost_and_a_bad_value_reaches_one_host(story):
    shop = Shop(story, 4)
    web = start_web_hosts_and_a_worker(shop)
    visitors = Visitors(story, shop.first, 80)
    visitors.expect_page("blue first", web)
    change_a_setting(shop, visitors, web)
    rotation = rotate_the_password(shop, visitors, web)
    with shop.without_the_worker():
        mistype_after_the_old_password_has_ended(shop)
        shop.sql("ALTER USER first LOGIN")
        shop.roll_back(SECRETS, rotation)
    visitors.expect_page("blue first", web)
    visitors.stop()
    expect(not visitors.failures, visitors.failures)
    wait_until(lambda: shop.count_jobs("done") == visitors.count + 1, 60, "all jobs, with the slow one")
    story.say(visitors.count, "requests and jobs")

    with shop.without_the_worker():
        expect_one_victim(shop, "kill", "vanished")
        expect_one_victim(shop, "crash", "exited with status 1")
    for host in shop.hosts:
        shop.expect_clean_stop(host)


@test
def with_a_socket_a_single_host_fails_no_request_and_it_starts_without_a_cluster(story):
    shop = Shop(story, 1)
    [host] = shop.hosts
    shop.install(host, WEB, {name: printed_unit(name) for name in ("shop.socket", "shop.service")})
    shop.wait_until_loaded()
    visitors = Visitors(story, host, 8000)
    visitors.expect_page("blue first", [host])
    shop.write(f"put {SETTINGS}/COLOR green")
    visitors.expect_page("green first", [host])
    shop.rotate("first", "noe", is_good=False)
    visitors.expect_page("green first", [host])
    host.run("systemctl stop phalanx; systemctl restart shop")
    visitors.expect_page("green first", [host])


@test
def the_unit_has_not_failed_after_a_stop_of_a_program_that_dies_of_sigterm(story):
    shop = Shop(story, 1)
    shop.first.run("touch health")
    shop.install(shop.first, "/usr/bin/python3 -m http.server -d /srv $PORT",
                 {"shop.service": printed_unit("shop.service")})
    shop.wait_until_loaded()
    shop.expect_clean_stop(shop.first)


def count_serving(shop):
    return sum("blue" in host.run("curl -s localhost:8000 || true") for host in shop.hosts)


def cut_the_power_beside_a_rejected_value(shop):
    shop.operate(f"phalanx put {SETTINGS}/FAULT crash", is_good=True)
    shop.wait_until("rejected")
    shop.first.run("systemctl stop database")
    for host in shop.hosts:
        host.run("systemctl kill -s KILL shop")
    wait_until(lambda: all(shop.journal(host).count("Scheduled restart job") >= 2 for host in shop.hosts), 120,
               "that each host has failed without the database")
    shop.first.run(START_DATABASE)
    wait_until(lambda: count_serving(shop) == len(shop.hosts), 120, "that all hosts serve")
    expect(sum(shop.journal(host).count("starts with the fault crash") for host in shop.hosts) == 1)
    shop.write(f"put {SETTINGS}/FAULT none")


def retry_a_typo_beside_a_dead_password(shop):
    shop.sql("ALTER USER first PASSWORD 'two'")
    shop.first.run("cat >secrets.env", f"DATABASE_URL={url('frist', 'two')}\n")
    job = f"push secrets.env {SECRETS}"

    def count_restarts():
        return sum(shop.journal(host).count("Scheduled restart job") for host in shop.hosts)

    for _ in range(3):
        before = count_restarts()
        expect(TAKEN_BACK not in shop.write(job, is_good=False))
        wait_until(lambda before=before: count_restarts() > before, 120, "the next start of the failed host")
    expect(shop.count_hosts_that_logged('user "frist"') == 1 and count_serving(shop) == len(shop.hosts) - 1)
    shop.first.run("cat >secrets.env", f"DATABASE_URL={url('first', 'two')}\n")
    shop.write(job)


@test
def no_host_tries_a_rejected_value_after_a_power_cut_and_a_retried_typo_costs_one_host(story):
    shop = Shop(story, 3)
    for host in shop.hosts:
        shop.install(host, WEB, {"shop.service": printed_unit("shop.service")})
    shop.wait_until_loaded()
    cut_the_power_beside_a_rejected_value(shop)
    retry_a_typo_beside_a_dead_password(shop)


# ---- PHP-FPM

PHP_POOL = "listen = 9100\npm = static\npm.max_children = ${WORKERS}\n"
NGINX = """upstream shop {{ {servers} }}
server {{
  listen 81;
  location / {{ include fastcgi_params; fastcgi_param SCRIPT_FILENAME /srv/shop.php; fastcgi_pass shop; }}
}}
"""


def start_php_hosts(shop):
    """The hosts have no nginx of their own, so the pool listens on a port."""
    require("cgi-fcgi")
    [version] = [folder.parent.name for folder in pathlib.Path("/etc/php").glob("*/fpm")]
    shop.unit = f"php{version}-fpm"
    shop.first.run("tee shop.php >health.php", pathlib.Path(__file__).with_name("shop.php").read_text())
    shop.first.run(AS_ROOT + f"phalanx put {SETTINGS}/WORKERS 4")
    files = {path: text for _, path, text in blocks(ROOT / "docs/reference/cli.md") if "fpm" in path}
    for host in shop.hosts:
        host.run("mkdir -p /run/php; phalanx context save shop <invitation.env")
        for path, text in files.items():
            text = text.replace("/run/php/php8.2-fpm.sock", "127.0.0.1:9100") + (PHP_POOL if "pool.d" in path else "")
            host.run(f"install -D -m 644 /dev/stdin {path.replace('8.2', version)}", text.replace("8.2", version))
        host.run(f"systemctl daemon-reload; systemctl start {shop.unit}")
    shop.wait_until_loaded()


def balance_with_nginx(shop):
    require("nginx")
    servers = " ".join(f"server {host.address}:9100;" for host in shop.hosts)
    shop.first.run("cat >/etc/nginx/conf.d/shop.conf; systemctl reload-or-restart nginx", NGINX.format(servers=servers))


def scale_in_during_a_rollout(shop):
    job = f"phalanx put {SETTINGS}/COLOR green -wait 5m"
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        said = thread.submit(shop.operate, job, is_good=True)
        wait_until(lambda: shop.count_hosts_that_logged("restarting with"), 60, "the first turn")
        leaving = next(host for host in reversed(shop.hosts) if "restarting with" not in shop.journal(host))
        shop.hosts.remove(leaving)
        balance_with_nginx(shop)
        shop.expect_clean_stop(leaving)
        expect("2 of 2 hosts loaded" in said.result(), said.result())


@test
def php_fpm_in_its_own_unit_fails_no_request_behind_nginx(story):
    shop = Shop(story, 3)
    start_php_hosts(shop)
    balance_with_nginx(shop)
    visitors = Visitors(story, shop.first, 81)
    visitors.expect_page("blue first", shop.hosts)
    scale_in_during_a_rollout(shop)
    visitors.expect_page("green first", shop.hosts)

    change = shop.write(f"put {SETTINGS}/COLOR yellow")
    visitors.expect_page("yellow first", shop.hosts)
    said = shop.write(f"put {SETTINGS}/WORKERS fuor", is_good=False)
    shop.expect_stop_at_first(said)
    expect(TAKEN_BACK in said and shop.first.run(AS_ROOT + f"phalanx get {SETTINGS}/WORKERS").strip() == "4", said)
    shop.roll_back(SETTINGS, change)
    visitors.expect_page("green first", shop.hosts)
    story.say(visitors.count, "requests")
    expect(shop.count_hosts_that_logged("Scheduled restart job") == 0, *map(shop.journal, shop.hosts))


if __name__ == "__main__":
    main()

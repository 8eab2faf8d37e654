"""The units and the pipeline of docs/use.md, as printed, with Debian's nginx and HAProxy and the least rights.

Each case judges by what the hosts serve. node-1 also runs Phalanx and the pipeline. A boot stops the services, and then
starts multi-user.target, so systemd orders them in one transaction."""

import manual
from support import expect, main, test
from support.story import ROOT, require, wait_until
from use_page import AS_ROOT, GUIDE, hosts_with_a_cluster

CREATE_REPOSITORY = "git init -q repo; git -C repo config user.name ci; git -C repo config user.email ci@example.com"
SCRIPT = ROOT / "docs/examples/confirm-reload"
TAKEN_PORT = 81
TAKE_PORT = f"""systemd-run -u squatter socat TCP-LISTEN:{TAKEN_PORT},fork /dev/null
until ss -Htln sport = {TAKEN_PORT} | grep -q .; do sleep 0.1; done"""

SITE_NAME = "shop.example.com"
# The hosts boot without the units that create these.
FINISH_BOOT = "mkdir -p /run/haproxy; [ -e /dev/log ] || touch /dev/log"
# Unlike Debian's unit, Red Hat's has no master socket, and also loads conf.d.
LIKE_RED_HAT = r"""mkdir /etc/haproxy/conf.d
sed -i -e 's/ $EXTRAOPTS//; s|-f $CONFIG|& -f $CFGDIR|; /^ExecReload/s/ -Ws//; /^Restart=/d' \
  -e '/^ExecStart=/i Environment="CFGDIR=/etc/haproxy/conf.d"' /lib/systemd/system/haproxy.service"""

# Each site is its own backend, on port 8000.
SITES = {
    "nginx": ("site.conf", """limit_req_zone {key} zone={zone}:1m rate=1000r/s;
server {{
  listen 80; listen {port}; server_name {name};
  location / {{ {rule} proxy_pass http://{backend}; }}
}}
server {{ listen 8000; return 200 {color}; }}
"""),
    "haproxy": ("haproxy.cfg", """defaults
  mode http
  timeout connect 1s
  timeout client 5s
  timeout server 5s
listen site
  bind :80,:{port}
  server one {backend}
frontend application
  bind :8000
  http-request return status 200 content-type text/plain string {color}
"""),
}
HTTPS_SITE = """server {
  listen 443 ssl; ssl_certificate /srv/site.pem; ssl_certificate_key /srv/site.key;
  location / { proxy_pass http://127.0.0.1:8000; }
}
"""


class Fleet:
    """Three hosts that serve "blue", and spare hosts on which nothing is installed."""

    def __init__(self, story, service="nginx", spare_count=0, distribution=""):
        for program in service, "socat":
            require(program)
        self.service, self.shared = service, story.directory / "shared"
        hosts = hosts_with_a_cluster(story, 3 + spare_count, self.shared)
        self.hosts, self.spares, self.first = hosts[:3], hosts[3:], hosts[0]
        for host in hosts:
            host.run(f"{FINISH_BOOT}; {distribution}")
            host.run("install -D /dev/stdin /usr/share/phalanx/confirm-reload", SCRIPT.read_text())
        self.first.run(CREATE_REPOSITORY)
        users = next(text for _, _, text in GUIDE if "phalanx invite ci" in text)
        self.first.run(AS_ROOT + self.adapted(users))
        self.first.run(self.printed("The pipeline"))
        self.pipeline = self.adapted(next(text for _, name, text in GUIDE if name == "deploy.sh"))
        for host in self.hosts:
            self.install(host)
        self.commit("blue")
        self.deploy("blue")

    def adapted(self, text):
        if self.service == "haproxy":
            text = text.replace("/etc/nginx/conf.d", "/etc/haproxy").replace("nginx", "haproxy")
        return text.replace("web-", "node-")

    def printed(self, heading):
        return self.adapted(manual.blocks(heading)[0])

    def install(self, host):
        for _, path, text in GUIDE:
            if path.startswith("/"):
                host.run(f"install -D -m 644 /dev/stdin {self.adapted(path)}", self.adapted(text))
        host.run(self.printed("systemd units"))

    def commit(self, color, **changes):
        name, site = SITES[self.service]
        values = {"port": 82, "backend": "127.0.0.1:8000", "key": "$binary_remote_addr", "zone": "one",
                  "name": SITE_NAME, "rule": ""} | changes
        self.first.run(f"install -D -m 644 /dev/stdin repo/{self.service}/{name}", site.format(color=color, **values))
        self.first.run(f"cd repo; git add .; git commit -qm {color}")

    def start_pipeline(self):
        (self.shared / "deploy.sh").write_text(self.pipeline)
        self.first.run("rm -f status; : >deploy.log; cd repo; set +e\n"
                       "(bash ../deploy.sh & echo $! >../pid; wait $!; echo $? >../status) >../deploy.log 2>&1 &")

    def output(self):
        return (self.shared / "deploy.log").read_text()

    def expect_verdict(self, *errors):
        """The pipeline fails with these errors, or else succeeds."""
        path = self.shared / "status"
        status = wait_until(lambda: path.exists() and path.read_text(), 360, "the end of the pipeline")
        said = self.output()
        expect((int(status) != 0) == bool(errors) and all(error in said for error in errors), status, errors, said)

    def deploy(self, color, *errors, hosts=None):
        """At the end of the pipeline, these hosts or all serve this color."""
        self.start_pipeline()
        self.expect_verdict(*errors)
        served = [self.served(host) for host in hosts or self.hosts]
        expect(set(served) == {color}, served, self.output())

    def stop_at_first_host(self, color, *errors):
        self.deploy(color, *errors)
        expect([self.output().count(verdict) for verdict in (": rejected", ": not tried")] == [1, 2], self.output())

    def revert(self, color):
        self.first.run("cd repo; git revert --no-edit HEAD")
        self.deploy(color)

    def served(self, host):
        return host.run(f"curl -s -m 10 -H 'Host: {SITE_NAME}' 127.0.0.1 || true")

    def wait_for_color(self, host, color):
        wait_until(lambda: self.served(host) == color, 60, f"that {host.name} serves {color}")

    def monitor(self):
        return self.first.run(f"set +e; exec 2>&1; {self.printed('Monitor the hosts')}echo exit $?")

    def wait_for_alert(self, text):
        wait_until(lambda: text in (said := self.monitor()) and said.endswith("exit 1\n"), 60, f"the alert {text!r}")

    def shut_down(self, host):
        host.run(f"systemctl stop multi-user.target mirror {self.service}; systemctl reset-failed")

    def boot(self, host):
        host.run("systemctl start multi-user.target")

    def reboot_all(self, color):
        for host in self.hosts:
            self.shut_down(host)
            self.boot(host)
            expect(self.served(host) == color, host.name, "after its boot")
        wait_until(lambda: self.monitor().count("loaded") == len(self.hosts), 60, "that all mirrors have loaded")
        expect(self.monitor().endswith("exit 0\n") and {self.served(host) for host in self.hosts} == {color})

    def hold_reloads(self, host):
        """Until the returned file is deleted."""
        host.run(f"cat >/etc/systemd/system/{self.service}.service.d/hold.conf; touch hold; systemctl daemon-reload",
                 "[Service]\nExecReload=sh -c 'touch /srv/held; while [ -e /srv/hold ]; do sleep 0.1; done'\n")
        return self.shared / "hold"

    def wait_until_held(self):
        wait_until((self.shared / "held").exists, 60, "the reload")


def faulty_commits_are_stopped(fleet, unresolved):
    last = fleet.hosts[2]
    last.run(TAKE_PORT)
    fleet.commit("red", port=TAKEN_PORT)
    fleet.deploy("blue", "node-3: rejected", "Address already in use", hosts=[last])
    fleet.revert("blue")
    fleet.reboot_all("blue")

    fleet.commit("red", backend="127.0.0.1:8001")
    fleet.stop_at_first_host("blue", "returned error: 50")
    fleet.revert("blue")

    fleet.commit("red", backend="shop:8000")
    fleet.stop_at_first_host("blue", unresolved)
    for host in fleet.hosts:
        host.run("echo 127.0.0.1 shop >>/etc/hosts")
    fleet.commit("green", backend="shop:8000")
    fleet.deploy("green")
    fleet.reboot_all("green")


@test
def nginx_survives_a_taken_port_a_wrong_backend_and_an_unknown_name(story):
    faulty_commits_are_stopped(Fleet(story), "host not found")


@test
def haproxy_survives_a_taken_port_a_wrong_backend_and_an_unknown_name(story):
    faulty_commits_are_stopped(Fleet(story, "haproxy"), "could not resolve")


@test
def neither_the_default_site_nor_a_redirect_passes_for_the_backend(story):
    fleet = Fleet(story)
    expect("Welcome to nginx" in fleet.first.run("curl -sS 127.0.0.1"), "Debian's default site is disabled")
    fleet.commit("red", backend="127.0.0.1:8001")
    fleet.stop_at_first_host("blue", "returned error: 502")
    fleet.commit("red", name="shpo.example.com")
    fleet.stop_at_first_host("blue", "returned error: 404")
    fleet.commit("red", backend="127.0.0.1:8001", rule="if ($server_port = 80) { return 301 http://$host:82$uri; }")
    fleet.stop_at_first_host("blue", "returned error: 502")


@test
def a_redirect_to_https_passes_once_curl_trusts_the_certificate(story):
    require("openssl")
    fleet = Fleet(story)
    fleet.first.run(f"openssl req -x509 -nodes -subj /CN={SITE_NAME} -keyout site.key -out site.pem")
    fleet.first.run("cat >repo/nginx/https.conf", HTTPS_SITE)
    fleet.commit("green", rule="if ($uri = /health) { return 301 https://$host$uri; }")
    fleet.stop_at_first_host("blue", "curl: (60)")
    for host in fleet.hosts:
        host.run("sed -i 's|curl |&--cacert /srv/site.pem |' /etc/systemd/system/mirror.service\n"
                 "systemctl daemon-reload; systemctl restart mirror")
    fleet.commit("yellow", rule="if ($uri = /health) { return 301 https://$host$uri; }")
    fleet.deploy("yellow")


@test
def haproxy_works_without_a_master_socket_and_with_a_second_folder(story):
    fleet = Fleet(story, "haproxy", distribution=LIKE_RED_HAT)
    fleet.first.run("[ ! -e /run/haproxy-master.sock ]; " + TAKE_PORT)
    fleet.commit("red", port=TAKEN_PORT)
    fleet.deploy("blue", "node-1: rejected", "Address already in use", hosts=[fleet.first])

    fleet.first.run("mkdir repo/haproxy/conf.d; echo backend other >repo/haproxy/conf.d/other.cfg")
    fleet.commit("green", backend="127.0.0.1:8000\n  use_backend other if FALSE")
    fleet.deploy("green")

    story.say("a new worker that exits at once confirms nothing")
    fleet.commit("red", backend="127.0.0.1:8000\nglobal\n  chroot /missing")
    fleet.stop_at_first_host("green", "chroot")


@test
def haproxy_fragments_are_checked_only_if_the_unit_loads_them(story):
    fleet = Fleet(story, "haproxy")
    for host in fleet.hosts:
        host.run("""echo '#EXTRAOPTS="-f /etc/haproxy/conf.d"' >>/etc/default/haproxy""")
    fleet.first.run("cd repo/haproxy; mkdir conf.d; cp haproxy.cfg conf.d/site.cfg")
    fleet.commit("green")
    fleet.deploy("green")

    fleet.first.run("echo backend other >repo/haproxy/conf.d/site.cfg")
    fleet.commit("green")
    fleet.deploy("green")
    for host in fleet.hosts:
        host.run("sed -i '$s/#//' /etc/default/haproxy; systemctl restart haproxy")
    fleet.commit("yellow", backend="127.0.0.1:8000\n  use_backend other if FALSE")
    fleet.deploy("yellow")


@test
def a_host_without_pgrep_says_so(story):
    fleet = Fleet(story)
    said = fleet.first.run("rm /usr/bin/pgrep; timeout 120 bash /usr/local/bin/confirm-reload nginx 2>&1 || echo $?")
    expect(said.endswith("pgrep: command not found\nfound no worker process of nginx\n126\n"), said)


@test
def a_changed_zone_is_rejected_and_a_new_host_gets_the_last_good_files(story):
    fleet = Fleet(story, spare_count=1)
    fleet.commit("red", key="$server_name")
    fleet.stop_at_first_host("blue", "previously it used")
    (new,) = fleet.spares
    fleet.install(new)
    fleet.wait_for_color(new, "blue")
    fleet.hosts.append(new)
    fleet.commit("green", key="$server_name", zone="two")
    fleet.deploy("green")
    fleet.reboot_all("green")


@test
def a_dead_mirror_is_named_although_its_host_mirrors_another_folder(story):
    fleet = Fleet(story)
    last = fleet.hosts[2]
    last.run("systemctl stop mirror")
    fleet.wait_for_alert("are missing: node-3;")
    for host in fleet.hosts[1:]:
        host.run("systemd-run -p User=root phalanx mirror nginx/pages/ /var/www/pages -report -context web")
    fleet.commit("green")
    fleet.deploy("green", "node-3", hosts=fleet.hosts[:2])
    expect("check each mirrored folder by itself" in fleet.monitor())
    last.run("systemctl start mirror")
    fleet.wait_for_color(last, "green")


@test
def a_stopped_service_fails_the_job_but_holds_nobody_back(story):
    fleet = Fleet(story)
    last = fleet.hosts[2]
    last.run("systemctl stop nginx")
    fleet.commit("green")
    fleet.deploy("green", "nginx is stopped", hosts=fleet.hosts[:2])
    last.run("[ $(systemctl is-active nginx) = inactive ]; systemctl start nginx")
    fleet.wait_for_color(last, "green")
    wait_until(lambda: fleet.monitor().count("loaded") == len(fleet.hosts), 60, "that all mirrors have loaded")
    fleet.first.run("systemctl stop phalanx")
    fleet.shut_down(last)
    fleet.boot(last)
    expect(fleet.served(last) == "green", "after a boot without a cluster")


def a_boot_ends_with_the_last_good_files(fleet):
    """The host first loses power during a check, which stops the rollout. Its boot meets the same fault again."""
    last = fleet.hosts.pop()
    last.run(TAKE_PORT)
    hold = fleet.hold_reloads(last)
    fleet.commit("green", port=TAKEN_PORT)
    fleet.start_pipeline()
    fleet.wait_until_held()
    last.run("systemctl kill -s STOP mirror; systemctl kill -s KILL mirror; systemctl stop mirror")
    hold.unlink()
    fleet.shut_down(last)
    fleet.expect_verdict("node-3: vanished")
    fleet.pipeline = fleet.pipeline.replace(",node-3", "")
    fleet.commit("yellow", port=TAKEN_PORT)
    fleet.deploy("yellow")
    last.run(f"grep -rq 'green' /etc/{fleet.service}")
    fleet.boot(last)
    fleet.wait_for_alert("Address already in use")
    fleet.wait_for_color(last, "blue")

    fleet.shut_down(last)
    fleet.boot(last)
    fleet.wait_for_alert("has rejected it before")
    expect(fleet.served(last) == "blue")


@test
def nginx_boots_with_the_last_good_files(story):
    a_boot_ends_with_the_last_good_files(Fleet(story))


@test
def haproxy_boots_with_the_last_good_files(story):
    a_boot_ends_with_the_last_good_files(Fleet(story, "haproxy"))


if __name__ == "__main__":
    main()

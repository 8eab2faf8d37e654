"""The units of docs/coordination.md, as printed, beside Debian's nginx with 20 TLS sites.

A boot stops the services, and then starts multi-user.target, so systemd orders them in one transaction."""

import shutil

import manual
from support import expect, main, test
from support.pages import blocks
from support.story import CLI, ROOT, SERVER, require, wait_until
from systemd_host import start_hosts

SITE = """server {{ listen 127.0.0.1:443 ssl; server_name site{number}; ssl_certificate /srv/site.pem;
  ssl_certificate_key /srv/site.key; {directive}; }}
"""
SETUP = """install phalanx phalanx-server /usr/bin
systemd-run -u phalanx -E NODE_ID=a -E DATA_DIR=/srv/data -E GRPC_ADDR=127.0.0.1:9000 phalanx-server
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=site -keyout site.key -out site.pem
phalanx context save web -addr 127.0.0.1:9000
rm -f /etc/nginx/sites-enabled/*
systemctl enable --now nginx
"""
SHUT_DOWN = "systemctl stop multi-user.target mirror mirror-boot nginx; systemctl reset-failed"
PUSH = "phalanx push config config/ -delete -timeout 60s"


@test
def nginx_starts_at_every_boot_while_a_push_is_rejected(story):
    require("nginx")
    shared = story.directory / "shared"
    (shared / "config").mkdir(parents=True)
    for program in CLI, SERVER:
        shutil.copy(program, shared)
    (host,) = start_hosts(story, 1, shared)

    def edit(directive):
        for number in range(20):
            (shared / f"config/{number}.conf").write_text(SITE.format(number=number, directive=directive))

    def boot(color):
        host.run("systemctl start multi-user.target; systemctl is-active nginx; systemctl is-active mirror")
        expect(host.run("curl -sk https://127.0.0.1") == color)

    host.run(SETUP)
    for language, name, text in blocks(ROOT / "docs/coordination.md"):
        if language == "ini":
            host.run(f"cat >/etc/systemd/system/{name}", text)
    host.run(manual.blocks("systemd units", "coordination")[0])
    edit("return 200 blue")
    host.run(PUSH + " -wait 1m")
    for number in range(story.rounds(10)):
        host.run(SHUT_DOWN)
        edit(f"retrun 200 {number // 2}")  # every second boot meets a push that it has not checked yet
        host.run(PUSH)
        boot("blue")
        said = host.run(f"! {PUSH} -wait 1m")
        expect("node-1: rejected" in said and 'unknown directive "retrun"' in said, said)
    edit("return 200 green")
    host.run(PUSH + " -wait 1m")
    wait_until(lambda: host.run("curl -sk https://127.0.0.1") == "green", 30, "the reload")
    host.run(SHUT_DOWN + "; systemctl stop phalanx")
    boot("green")


if __name__ == "__main__":
    main()

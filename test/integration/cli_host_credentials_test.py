#!/usr/bin/env python3
"""On a host with the service, root's CLI uses the service's credentials only for the service's own backup."""

import subprocess

from support import expect, main, network, test
from support.backup import KEY, wait_until_archived
from support.s3 import Bucket
from support.story import CLI, SANITIZERS, require

OTHER_URLS = ["s3://other/a/prefix/", "s3://bucket/a/", "s3://bucket/a/prefix2/", "s3://bucket/a/prefix/below/"]


class Host:
    """A stopped service with an encrypted backup. The CLI gets an /etc that has only the service's settings."""

    def __init__(self, story):
        network.enter()  # without the service's endpoint, the CLI's default is AWS
        self.bucket = Bucket(story)
        self.url, self.etc = self.bucket.settings["BACKUP_URL"], story.directory / "etc"
        settings = self.bucket.settings | {"BACKUP_KEY": KEY}
        self.server = story.server(**settings).start()
        self.server.put("key", "secret")
        expect(wait_until_archived(self.server).terminate() == 0)
        (self.etc / "phalanx").mkdir(parents=True)
        (self.etc / "phalanx/phalanx.env").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))

    def cli(self, *words, **environment):
        self.bucket.requests.clear()
        under = [require("unshare"), "--mount", "sh", "-c", 'mount --bind "$0" /etc && exec "$@"', self.etc]
        return subprocess.run([*under, CLI, *words], env=SANITIZERS | environment, capture_output=True, text=True,
                              timeout=120, check=False)

    def expect_no_request(self, *words, **environment):
        done = self.cli(*words, **environment)
        expect(done.returncode != 0 and "AWS_" in done.stderr and not self.bucket.requests, done, self.bucket.requests)


@test
def the_credentials_and_the_key_of_the_service_open_only_its_own_backup(story):
    host = Host(story)
    for arguments in [host.url], [host.url.rstrip("/")], []:
        done = host.cli("backup", "export", *arguments)
        expect(done.returncode == 0 and "secret" in done.stdout, done)

    for url in OTHER_URLS:
        host.expect_no_request("backup", "export", url)
        host.expect_no_request("backup", "export", url, BACKUP_URL=host.url)
        host.expect_no_request("recover", host.server.data_dir, "-data-dir", story.directory / "recovered",
                               "-node-id", "a", BACKUP_URL=url)

    # An endpoint that the user names may belong to anybody.
    host.expect_no_request("backup", "export", host.url,
                           AWS_ENDPOINT_URL_S3=host.bucket.settings["AWS_ENDPOINT_URL_S3"])

    host.bucket.objects |= {f"copy/{name}": content for name, content in host.bucket.objects.items()}
    export_copy = ["backup", "export", "s3://bucket/copy/a/prefix/"]
    done = host.cli(*export_copy, **host.bucket.settings)
    expect(done.returncode != 0 and "BACKUP_KEY" in done.stderr, done)
    expect("secret" in host.cli(*export_copy, **host.bucket.settings, BACKUP_KEY=KEY).stdout)


if __name__ == "__main__":
    main()

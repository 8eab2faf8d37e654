#!/usr/bin/env python3
"""What S3 and its credential services demand. It runs in a network namespace that has only loopback."""

import datetime
import http.server
import json
import os
import re
import subprocess
import sys
import threading
import time
import urllib.parse

from support import expect, main, test
from support.backup import SEEDS, Archive, Writers, long_test, put, start, wait_for_warning, wait_until_archived
from support.s3 import SECRET, Bucket, Handler
from support.story import skip_script, slowness, wait_until

KMS_KEY = "arn:aws:kms:us-east-1:111122223333:key/1234"


class IssuerHandler(Handler):
    def issue(self, token):
        issuer = self.server
        issuer.ends_at.append(time.time() + issuer.lifetime_s)
        issuer.tokens.append(token)
        return {"AccessKeyId": f"issued-{len(issuer.ends_at) - 1}", "SecretAccessKey": SECRET,
                "Expiration": datetime.datetime.fromtimestamp(issuer.ends_at[-1], datetime.UTC).isoformat()}

    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        if (form["Action"], form["RoleArn"]) != ("AssumeRoleWithWebIdentity", "arn:aws:iam::1:role/a+b"):
            self.refuse(403, "AccessDenied")
            return
        fields = self.issue(form["WebIdentityToken"]) | {"SessionToken": "session"}
        text = "".join(f"<{name}>{value}</{name}>" for name, value in fields.items())
        self.respond(200, f"<Response><Credentials>{text}</Credentials></Response>".encode())

    def do_GET(self):
        self.respond(200, json.dumps(self.issue(self.headers["Authorization"]) | {"Token": "session"}).encode())


class Issuer(http.server.ThreadingHTTPServer):
    """STS, and a container's endpoint. The bucket accepts only its credentials, until they expire."""

    def __init__(self, story, bucket):
        super().__init__(("127.0.0.1", 0), IssuerHandler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.lifetime_s = 2 * slowness()
        self.ends_at = []
        self.tokens = []
        bucket.refusal = self.refusal
        bucket.settings.update(AWS_ACCESS_KEY_ID="", AWS_SECRET_ACCESS_KEY="", AWS_ENDPOINT_URL_STS=self.url,
                               AWS_SHARED_CREDENTIALS_FILE=story.directory / "absent")
        threading.Thread(target=self.serve_forever, daemon=True).start()
        story.at_end(self.shutdown)

    def refusal(self, request):
        number = int(re.search(r"Credential=issued-(\d+)", request.headers["Authorization"])[1])
        is_valid = time.time() < self.ends_at[number] and request.headers["x-amz-security-token"] == "session"
        return None if is_valid else (400, "ExpiredToken")


def expect_refresh(story, archive, issuer, token):
    server = story.server(**archive.settings, BACKUP_RESTORE="off").start()
    wait_for_warning(server, "TOKEN_FILE")
    token.write_text("first+token\n")
    wait_until_archived(server)
    token.write_text("second+token")
    wait_until(lambda: put(server, "1") and "second+token" in issuer.tokens, 30, "new credentials")
    server.kill()
    issuer.lifetime_s = 3600
    expect(issuer.tokens[0] == "first+token" and archive.keys() == {"key": "1"})
    expect(not re.search(f"{SECRET}|\\+token", server.log()))


@test
def a_web_identity_is_exchanged_and_refreshed(story):
    bucket, token = Bucket(story), story.directory / "token"
    issuer = Issuer(story, bucket)
    archive = Archive(story, AWS_WEB_IDENTITY_TOKEN_FILE=token, AWS_ROLE_ARN="arn:aws:iam::1:role/a+b",
                      **bucket.settings)
    expect_refresh(story, archive, issuer, token)
    archive.fails("list", says=["STS", "AccessDenied"], AWS_ROLE_ARN="other")
    archive.fails("list", says=["AWS_ROLE_ARN"], AWS_ROLE_ARN="")
    count = len(issuer.tokens)
    archive.fails("list", says=["no S3 credentials"], AWS_WEB_IDENTITY_TOKEN_FILE="")
    expect("issued" in bucket.requests[-1]["Authorization"] and len(issuer.tokens) <= count + 1)


@long_test
def container_credentials_are_fetched_and_refreshed(story):
    bucket, token = Bucket(story), story.directory / "token"
    issuer = Issuer(story, bucket)
    archive = Archive(story, AWS_CONTAINER_CREDENTIALS_FULL_URI=f"{issuer.url}/v1/credentials",
                      AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=token, **bucket.settings)
    expect_refresh(story, archive, issuer, token)
    archive.json("list", AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE="", AWS_CONTAINER_AUTHORIZATION_TOKEN="given")
    expect("given" in issuer.tokens)
    for url in (issuer.url.replace("http:", "ftp:"), issuer.url.replace("//", "//localhost:1@")):
        archive.fails("list", says=["must use HTTPS"], AWS_CONTAINER_CREDENTIALS_FULL_URI=url)


@long_test
def a_credentials_file_may_come_late(story):
    bucket, path = Bucket(story), story.directory / "credentials"
    archive = Archive(story, **bucket.settings | {"AWS_ACCESS_KEY_ID": "", "AWS_SHARED_CREDENTIALS_FILE": path})
    server = story.server(**archive.settings, BACKUP_RESTORE="off").start()
    server.put("key", "1")
    wait_for_warning(server, "no S3 credentials")
    path.write_text(f"[default]\naws_access_key_id=late\naws_secret_access_key={SECRET}\n")
    expect(wait_until_archived(server) and archive.keys() == {"key": "1"})


@test
def a_bucket_may_demand_checksums_and_a_kms_key(story):
    bucket = Bucket(story)
    archive = Archive(story, BACKUP_S3_KMS_KEY_ID=KMS_KEY, **bucket.settings)
    bucket.has_object_lock = True

    def refusal(request):
        given = [request.headers[f"x-amz-server-side-encryption{name}"] for name in ("", "-aws-kms-key-id")]
        return given != (["aws:kms", KMS_KEY] if request.command == "PUT" else [None, None]) and (403, "AccessDenied")
    bucket.refusal = refusal
    expect(archive.check_config()[0] == 0 and not bucket.objects)
    for changed, problem in (({"BACKUP_S3_KMS_KEY_ID": ""}, "PUT"), ({"BACKUP_S3_SSE": "kms"}, "BACKUP_S3_SSE")):
        status, text = archive.check_config(**changed)
        expect(status == 2 and problem in text, text)
    expect(put(start(story, archive), "1").kill() and archive.keys() == {"key": "1"})
    bucket.refusal = lambda request: request.command == "DELETE" and (403, "AccessDenied")
    expect(archive.check_config()[0] == 2 and archive.check_config(BACKUP_RETENTION="0")[0] == 0)


@test
def a_stalled_upload_is_overtaken(story):
    """Within 2 s on a quiet machine, and on any before the request times out."""
    bucket = Bucket(story)
    archive = Archive(story, **bucket.settings)
    server = put(start(story, archive), "1")
    bucket.stall_once("PUT")
    count = len(bucket.objects)
    server.put("key", "2")
    began_at = time.monotonic()
    wait_until(lambda: len(bucket.objects) > count, 30, "the upload")
    expect(time.monotonic() - began_at < (2 if SEEDS else 50) and archive.keys() == {"key": "2"})


@long_test
def a_store_that_hangs_shows_the_lag_and_catches_up(story):
    bucket = Bucket(story)
    archive = Archive(story, **bucket.settings)
    server = start(story, archive)
    bucket.responds.clear()
    server.put("key", "1")
    wait_for_warning(server, "s behind")
    expect(server.metric("phalanx_backup_lag_seconds") > 10)
    bucket.responds.set()
    expect(wait_until_archived(server) and archive.keys() == {"key": "1"})


@long_test
def a_restore_outlasts_slow_listings_and_errors(story):
    bucket = Bucket(story, 1000)
    archive = Archive(story, **bucket.settings)
    bucket.delay_s = lambda request: 8 if "list-type" in request.path else 0
    put(start(story, archive, BACKUP_RESTORE="off"), "1").kill()
    expect(archive.keys() == {"key": "1"})
    ends_at = time.monotonic() + 5
    bucket.delay_s = lambda _: 0
    bucket.refusal = lambda _: time.monotonic() < ends_at and (503, "SlowDown")
    expect(archive.keys() == {"key": "1"})


@long_test
def a_new_leader_uploads_before_it_has_listed_the_archive(story):
    bucket = Bucket(story, 1000)
    archive = Archive(story, **bucket.settings)
    cluster = story.cluster(3, **archive.settings).start()
    for node in cluster:
        put(node, "old")
    bucket.delay_s = lambda request: 600 if "list-type" in request.path else 0
    cluster.leader().kill()
    Writers(story, [cluster.leader()]).start().write(100)
    wait_until(lambda: any(int(name.split("-")[3]) > 100 for name in list(bucket.objects) if "/log-" in name), 20,
               "the new leader's segments")


def isolate():
    command = ["unshare", "--net", *(["--map-root-user"] if os.geteuid() != 0 else []),
               "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    if subprocess.run([*command, "true"], check=False).returncode != 0:
        skip_script("cannot create a network namespace")
    os.execvpe(command[0], [*command, sys.executable, *sys.argv], os.environ | {"BACKUP_TEST_IS_ISOLATED": "1"})


if __name__ == "__main__":
    if "BACKUP_TEST_IS_ISOLATED" not in os.environ:
        isolate()
    main()

#!/usr/bin/env python3
"""Converts a single member of etcd 3.4 that was restored from a cluster of three, and has 5,001 keys.
`make migration` has the cases that need a running etcd."""

import re
import shutil
import subprocess

from support import expect, main, test
from support.contents import files_of
from support.etcd_member import Member
from support.story import ROOT, SERVER, Story
from support.tls import Authority


def stored_member(story: Story) -> Member:
    member = Member(story, "a")
    shutil.unpack_archive(ROOT / "test/integration/stored/etcd-3.4-restored.tar.xz", member.data_dir)
    return member


def expect_report(member: Member, status: int, text: str, *flags: str) -> None:
    before = files_of(member.data_dir)
    done = subprocess.run([SERVER, "--etcd", "--name=a", f"--data-dir={member.data_dir}", *flags, "--check-conversion"],
                          capture_output=True, text=True, timeout=120, check=False)
    expect(done.returncode == status and text in done.stdout, done)
    expect(files_of(member.data_dir) == before, "the check has changed the directory")


@test
def members_from_before_a_restore_are_no_voters(story: Story) -> None:
    member = stored_member(story)
    expect(list(member.run().wait_for_writes().members()) == ["a"])


@test
def the_check_reports_what_a_conversion_would_do(story: Story) -> None:
    member = stored_member(story)
    expect_report(member, 0, "voters:  1,")
    expect_report(member, 0, "5001 keys", "--")
    expect_report(member, 2, "set --quota-backend-bytes=", f"--quota-backend-bytes={1 << 20}")
    expect_report(member, 2, "has no readable member/snap/db", f"--data-dir={story.directory}/missing")
    (member.data_dir / "member/snap/db").write_bytes(b"x" * 8192)
    expect_report(member, 2, "corrupt")


@test
def the_check_fails_if_plaintext_clients_would_get_tls(story: Story) -> None:
    member = stored_member(story)
    own = Authority(story.directory, "ca").issue("a", "IP:127.0.0.1")
    tls, urls = (f"--cert-file={own.cert}", f"--key-file={own.key}"), f"--listen-client-urls={member.client_url}"
    expect_report(member, 2, "add an https URL", *tls, urls)
    expect_report(member, 0, "can be converted", *tls, f"{urls},{member.new_url().replace('http:', 'https:')}")
    expect_report(member, 0, "can be converted", "--auto-tls", urls)


@test
def the_check_fails_if_the_v2_api_is_enabled_and_has_keys(story: Story) -> None:
    member = stored_member(story)
    expect_report(member, 0, "can be converted", "--enable-v2")
    (member.data_dir / f"member/snap/{99:016x}-{99:016x}.snap").write_text('{"Path":"/1/service"}')
    expect_report(member, 2, "remove --enable-v2", "--enable-v2")
    expect_report(member, 0, "v2 API are not carried over", "--enable-v2=false")


@test
def a_conversion_above_the_quota_is_refused_until_the_quota_is_raised(story: Story) -> None:
    member = stored_member(story)
    expect(member.run(quota_backend_bytes=1 << 20).exit_status() == 2)
    expect(not (member.data_dir / "proxy").exists(), "etcd could not start again")
    member.run(quota_backend_bytes=re.findall(r"--quota-backend-bytes=(\d+)", member.log())[-1]).wait_for_writes()


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""--check-conversion fails if clients or peers could not connect afterward, and its advice works."""

import subprocess
import urllib.request

from member import ETCD, PHALANX
from support import NotApplicable, expect, main, test
from support.etcd_member import Member, bootstrap, initial_cluster
from support.story import wait_until
from support.tls import Authority

NO_TLS = {"peer_cert_file": None, "peer_key_file": None, "peer_trusted_ca_file": None}


def etcd_members(story, names="ab", **flags):
    members = [Member(story, name, **flags) for name in names]
    for member in members:
        member.program = ETCD
    return members


def expect_check(member, status, text="", **flags):
    words = (f"--{name.replace('_', '-')}={value}" for name, value in (member.flags | flags).items() if value)
    done = subprocess.run([PHALANX, "--check-conversion", *words], env={"PATH": "/usr/bin:/bin", **member.settings},
                          capture_output=True, text=True, check=False)
    expect(done.returncode == status and text in done.stdout, done)


def expect_conversion(members, **flags):
    for member in members:
        expect_check(member, 0, **flags)
    for member in members:
        member.kill()
    for member in members:
        member.program = PHALANX
        member.run(**flags)
    for member in members:
        member.wait_for_writes()


def start(members):
    """etcd needs --initial-cluster only once. The restart makes it store the members' names."""
    bootstrap(*members)
    for member in members:
        member.terminate()
        member.run(initial_cluster=None).wait_for_writes()
    return members


def start_with_system_ca(story, *certificates, last_host="127.0.0.1"):
    members = etcd_members(story, "abc"[:len(certificates)])
    for member, own in zip(members, certificates, strict=True):
        url = member.peer_url.replace("http:", "https:")
        member.settings["SSL_CERT_FILE"] = str(own.ca)
        member.flags.update(listen_peer_urls=url, initial_advertise_peer_urls=url, peer_cert_file=own.cert,
                            peer_key_file=own.key)
    members[-1].flags["initial_advertise_peer_urls"] = url.replace("127.0.0.1", last_host)
    return start(members)


def issue(story, names, host="IP:127.0.0.1"):
    authority = Authority(story.directory, "ca-" + names)
    return [authority.issue(name, host) for name in names]


@test
def own_certificates_of_a_system_ca_need_a_ca_file(story):
    certificates = issue(story, "ab")
    members = start_with_system_ca(story, *certificates)
    expect_check(members[0], 2, "--peer-trusted-ca-file")
    [other] = issue(story, "c")
    expect_check(members[0], 2, "would refuse b", cert_file=other.cert, key_file=other.key, trusted_ca_file=other.ca,
                 listen_client_urls=members[0].client_url.replace("http:", "https:"))
    expect_conversion(members, peer_trusted_ca_file=certificates[0].ca)


@test
def allowed_names_replace_the_ca_file(story):
    members = start_with_system_ca(story, *issue(story, "ab"))
    expect_check(members[0], 2, "allowed common names", peer_cert_allowed_cn="a")
    expect_conversion(members, peer_cert_allowed_cn="a,b")


@test
def a_shared_certificate_needs_no_ca_file(story):
    expect_conversion(start_with_system_ca(story, *issue(story, "a") * 2))


@test
def stopped_members_may_share_a_certificate_that_is_valid_for_all_their_hosts(story):
    authority = Authority(story.directory, "ca")
    shared, own = authority.issue("all", "IP:127.0.0.1", "DNS:localhost"), authority.issue("a", "IP:127.0.0.1")
    members = start_with_system_ca(story, shared, shared, shared, last_host="localhost")
    for member in members:
        member.kill()
    expect_check(members[0], 2, "no certificate but its own", peer_cert_file=own.cert, peer_key_file=own.key)
    expect_check(members[0], 0, "unless c has the same peer certificate")
    expect_conversion(members)


@test
def a_shared_certificate_that_etcd_never_used_needs_no_ca_file(story):
    [shared] = issue(story, "a")
    expect_conversion(start(etcd_members(story, peer_cert_file=shared.cert, peer_key_file=shared.key)))


@test
def certificates_that_include_their_ca_need_no_ca_file(story):
    certificates = issue(story, "ab")
    for own in certificates:
        own.cert.write_text(own.cert.read_text() + own.ca.read_text())
    expect_conversion(start_with_system_ca(story, *certificates))


@test
def a_peer_certificate_that_etcd_never_used_must_be_valid(story):
    [wrong], [right] = issue(story, "w", "IP:127.0.0.2"), issue(story, "r")
    members = start(etcd_members(story, peer_cert_file=wrong.cert, peer_key_file=wrong.key,
                                 peer_trusted_ca_file=wrong.ca))
    expect_check(members[0], 2, "is not valid for the host name")
    expect_check(members[0], 0, **NO_TLS)
    expect_conversion(members, peer_cert_file=right.cert, peer_key_file=right.key, peer_trusted_ca_file=right.ca)


@test
def peers_cannot_mix_http_and_https(story):
    [own] = issue(story, "b")
    plain, secure = members = etcd_members(story)
    url = secure.peer_url.replace("http:", "https:")
    plain.settings["SSL_CERT_FILE"] = str(own.ca)
    secure.flags.update(listen_peer_urls=url, initial_advertise_peer_urls=url, peer_cert_file=own.cert,
                        peer_key_file=own.key)
    start(members)
    expect_check(plain, 2, "would connect without TLS")


@test
def outdated_initial_flags_must_not_replace_the_stored_urls(story):
    members = start(etcd_members(story))
    old = [member.new_url() for member in members]
    outdated = f"a={old[0]},b={old[1]}"
    expect_check(members[0], 2, "Update --initial-cluster", initial_cluster=outdated,
                 initial_advertise_peer_urls=old[0])
    expect_conversion(members, initial_cluster=outdated)


@test
def outdated_flags_are_a_warning_if_the_member_reaches_a_majority(story):
    certificates = issue(story, "abc")
    a, b, _ = members = start_with_system_ca(story, *certificates)
    for member in members:
        member.flags["peer_trusted_ca_file"] = certificates[0].ca
    a.flags["initial_advertise_peer_urls"] = a.peer_urls()[0].replace("127.0.0.1", "127.0.0.2")
    old_url = b.new_url().replace("http:", "https:")
    a.flags["initial_cluster"] = initial_cluster(*members).replace(b.peer_urls()[0], old_url)
    expect_check(a, 0, "warning: b is at")
    expect_check(a, 0, "not valid for the host name 127.0.0.2")
    expect_conversion(members)


@test
def learners_do_not_count_toward_that_majority(story):
    a, b = start(etcd_members(story))
    old = [a.new_url(), b.new_url()]
    a.member("Add", peerURLs=[a.new_url()], isLearner=True)
    expect_check(a, 2, "would not reach a majority", initial_cluster=f"a={old[0]},b={old[1]}",
                 initial_advertise_peer_urls=old[0])


@test
def an_outdated_url_of_a_learner_is_a_warning(story):
    a, b = etcd_members(story)
    start([a])
    a.member("Add", peerURLs=b.peer_urls(), isLearner=True)
    b.run(initial_cluster=initial_cluster(a, b), initial_cluster_state="existing")
    wait_until(lambda: "b" in a.members(), 60, "that b has joined")
    a.terminate()
    a.run(initial_cluster=None).wait_for_writes()
    old = [a.new_url(), b.new_url()]
    expect_check(a, 0, "warning: b is at", initial_cluster=f"a={old[0]},b={old[1]}", initial_advertise_peer_urls=old[0])


@test
def the_v2_api_is_an_obstacle_only_once_it_is_used(story):
    if "--enable-v2" not in subprocess.getoutput(f"{ETCD} --help"):
        raise NotApplicable("this etcd has no v2 API")
    for flags in {}, {"experimental_enable_v2v3": "/v2"}:
        [member] = start(etcd_members(story, "a", enable_v2="true", **flags))
        expect_check(member, 0)
        put = urllib.request.Request(member.client_url + "/v2/keys/leader", b"value=a", method="PUT")
        urllib.request.urlopen(put, timeout=30).close()
        expect_check(member, 2, "remove --enable-v2")
        expect_check(member, 0, enable_v2="false")
        expect_conversion([member], enable_v2=None)


if __name__ == "__main__":
    main()

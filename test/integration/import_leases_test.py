#!/usr/bin/env python3
"""Leases in `import -source`. A revocation on the target stands for an expiry during an outage."""
import os
import signal
import time

from support import expect, main, test
from support.background import Background
from support.cluster import reserve_port
from support.proto import etcd_lease
from support.relay import Relay
from support.shell import ERROR, NOT_FOUND, OK, UNAVAILABLE, Shell
from support.story import wait_until

SHORT_TTL_S = 15
COPIES_AGAIN = "comparing all keys again"


class Migration:
    """A source with one key on a lease that stays alive, and an empty target."""

    def __init__(self, story, ttl_s):
        self.story = story
        self.server = story.server(GRPC_ADDR=f"127.0.0.1:{reserve_port(story)}").start()
        self.source, self.target = Shell(story.server().start().address), Shell(self.server.address)
        self.lease = self.source.json("lease", "grant", f"{ttl_s}s")["lease"]
        Background(story, self.source.address, "lease", "keep-alive", self.lease)
        self.source.ok("put", "leased", "v", "-lease", self.lease)

    def start(self, address, *flags):
        return Background(self.story, address, "import", "-source", self.source.address, *flags)

    def follow(self):
        return self.start(self.target.address, "-follow").wait_for("at revision")

    def lose_lease(self):
        self.target.ok("lease", "revoke", self.lease)

    def switch(self, importing):
        self.source.ok("put", "last", "v")
        wait_until(lambda: self.target("get", "last")[0] == OK or importing.poll(), 60, "the last change")
        importing.send_signal(signal.SIGINT)
        self.expect_success(importing)

    def expect_success(self, importing):
        expect(importing.wait(120) == OK, importing.returncode, importing.output())
        expect(self.target.ok("export") == self.source.ok("export"), "keys differ", importing.output())

    def copy(self, *steps):
        """Imports without -follow. Each step is called with a function that forwards the next transaction."""
        relay, steps = Relay(self.story, self.target.address, "Txn"), list(steps)

        def interfere(send, _):
            step = steps.pop(0)
            relay.interfere = interfere if steps else None
            return step(send)

        relay.interfere = interfere
        return self.start(relay.address, "-timeout", "5m")

    def delay_until_renewal(self, send):
        response = send()
        time.sleep(SHORT_TTL_S / 3)
        return response

    def lose_after_put(self, send):
        response = send()
        self.lose_lease()
        return response

    def lose_before_put(self, send):
        self.lose_lease()
        return send()


@test
def a_lease_may_end_on_both_sides(story):
    migration = Migration(story, 600)
    importing = migration.follow()
    migration.lose_lease()
    migration.source.ok("lease", "revoke", migration.lease)
    migration.switch(importing)
    expect("phalanx: " not in importing.output() and importing.output().endswith(" 0 leases\n"), importing.output())


@test
def a_put_on_a_lost_lease_brings_back_all_its_keys(story):
    migration = Migration(story, 600)
    importing = migration.follow()
    migration.lose_lease()
    migration.source.ok("put", "second", "v", "-lease", migration.lease)
    migration.switch(importing)
    expect(len(migration.target.json("lease", "show", migration.lease)["keys"]) == 2)
    expect(importing.output().count(COPIES_AGAIN) == 1, importing.output())


def fail_to_switch(migration, importing):
    migration.lose_lease()
    importing.send_signal(signal.SIGINT)
    expect(importing.wait(120) == ERROR, importing.returncode, importing.output())
    expect("run the import again" in importing.output() and "level with" not in importing.output(), importing.output())


@test
def the_switch_finds_a_lost_lease_before_its_renewal_is_due(story):
    migration = Migration(story, 600)
    importing = migration.follow()
    fail_to_switch(migration, importing)
    migration.switch(migration.follow())  # as advised


@test
def a_failed_switch_keeps_what_was_written_to_the_target(story):
    migration = Migration(story, 600)
    importing = migration.follow()
    migration.target.ok("put", "early", "v")
    fail_to_switch(migration, importing)
    expect(migration.target.ok("get", "early"))


@test
def a_switch_that_keeps_its_leases_does_not_copy_again(story):
    migration = Migration(story, 600)
    importing = migration.follow()
    migration.switch(importing)
    expect(COPIES_AGAIN not in importing.output(), importing.output())


@test
def a_failed_renewal_is_repeated_before_the_switch(story):
    migration = Migration(story, 30)
    importing = migration.follow()
    migration.server.kill()
    importing.wait_for("UNAVAILABLE").send_signal(signal.SIGSTOP)
    migration.server.start()
    migration.lose_lease()
    importing.send_signal(signal.SIGCONT)
    migration.switch(importing)


def interrupt_during_an_outage(migration, *change):
    importing = migration.follow()
    migration.server.kill()
    if change:
        migration.source.ok(*change)
    importing.wait_for("UNAVAILABLE").send_signal(signal.SIGINT)
    expect(importing.wait(60) == UNAVAILABLE and "level with" not in importing.output(), importing.output())


@test
def one_interrupt_ends_it_while_renewals_fail(story):
    interrupt_during_an_outage(Migration(story, SHORT_TTL_S))


@test
def one_interrupt_ends_it_while_grants_fail(story):
    interrupt_during_an_outage(Migration(story, 600), "lease", "grant", "10m")


@test
def the_response_to_a_grant_may_be_lost(story):
    migration = Migration(story, 600)
    relay = Relay(story, migration.target.address, "LeaseGrant")
    importing = migration.start(relay.address, "-follow").wait_for("at revision")

    def withhold_response(send, _):
        response = send()
        migration.server.pause()
        importing.wait_for("may have been applied")
        return response

    relay.interfere = withhold_response
    lease = migration.source.json("lease", "grant", "10m")["lease"]
    importing.wait_for("may have been applied")
    migration.server.resume()
    migration.source.ok("put", "second", "v", "-lease", lease)
    migration.switch(importing)
    expect(migration.target.json("lease", "show", lease)["keys"] == [{"key": "second"}])


@test
def a_copy_is_repeated_if_a_lease_takes_copied_keys_with_it(story):
    migration = Migration(story, 600)
    migration.expect_success(migration.copy(migration.lose_after_put))


@test
def a_slow_copy_that_loses_a_lease_is_repeated(story):
    migration = Migration(story, SHORT_TTL_S)
    importing = migration.copy(lambda send: migration.lose_after_put(lambda: migration.delay_until_renewal(send)))
    migration.expect_success(importing)


@test
def a_slow_copy_that_keeps_its_leases_is_not_repeated(story):
    migration = Migration(story, SHORT_TTL_S)
    importing = migration.copy(migration.delay_until_renewal)
    migration.expect_success(importing)
    expect(COPIES_AGAIN not in importing.output(), importing.output())


@test
def a_copy_outlasts_two_losses(story):
    migration = Migration(story, 600)
    migration.expect_success(migration.copy(*2 * [migration.lose_before_put]))


@test
def a_copy_fails_at_the_third_loss(story):
    migration = Migration(story, 600)
    importing = migration.copy(*3 * [migration.lose_before_put])
    expect(importing.wait(120) == NOT_FOUND and importing.output().count("lease not found") == 3, importing.output())


@test
def a_lease_in_its_last_second_is_copied(story):
    migration = Migration(story, 600)
    relay = Relay(story, migration.source.address, "LeaseTimeToLive")

    def round_down(send, _):
        relay.interfere = round_down
        response = etcd_lease.LeaseTimeToLiveResponse.FromString(send())
        response.TTL = 0
        return response.SerializeToString()

    relay.interfere = round_down
    expect(migration.target.json("import", "-source", relay.address)["leases"] == 1)
    expect(migration.target.json("lease", "show", migration.lease)["keys"] == [{"key": "leased"}])


@test
def a_lease_that_ends_before_the_copy_is_left_out(story):
    migration = Migration(story, 600)
    relay = Relay(story, migration.source.address, "LeaseTimeToLive")

    def revoke(send, _):
        migration.source.ok("lease", "revoke", migration.lease)
        return send()

    relay.interfere = revoke
    result = migration.target.json("import", "-source", relay.address)
    expect((result["imported"], result["leases"]) == (0, 0), result)


if __name__ == "__main__":
    os.environ.setdefault("PHALANX_JOBS", "3")  # the cases mostly wait
    main()

#!/usr/bin/env python3
"""A repeated copy of `import -source` corrects its own writes, but not those of the target's other clients."""
import shutil
import signal

from support import expect, main, test
from support.background import Background
from support.cluster import reserve_port
from support.relay import Relay
from support.shell import ERROR, OK, PRECONDITION, Shell
from support.story import wait_until

# isort: split
import grpc

KEPT = "keys that other clients wrote to the target were kept"


class Migration:
    """A source with two keys, and an empty target behind a relay."""

    def __init__(self, story):
        self.story = story
        self.server = story.server(GRPC_ADDR=f"127.0.0.1:{reserve_port(story)}").start()
        self.source, self.target = Shell(self.server.address), Shell(story.server().start().address)
        self.relay = Relay(story, self.target.address, "Txn")
        self.importing = None
        self.source.ok("txn", "then", "put a 1", "put b 1")

    def start(self, *flags):
        self.importing = Background(self.story, self.relay.address, "import", "-source", self.source.address,
                                    "-timeout", "5m", *flags)
        return self

    def follow(self, *flags):
        self.start("-follow", *flags).importing.wait_for("at revision")
        self.await_marker("following")
        return self

    def await_marker(self, value="caught up"):
        self.source.ok("put", "marker", value)
        wait_until(lambda: value.encode() in self.target.ok("export"), 60, "the marker on the target")

    def switch_after_missing(self, *changes):
        """The source compacts these changes before the import sees them, and Ctrl-C arrives meanwhile."""
        self.importing.send_signal(signal.SIGSTOP)
        self.server.kill()
        self.server.start()
        self.source.ok("txn", "then", *changes)
        self.source.ok("compact", str(self.source.json("put", "marker", "2")["revision"]))
        self.importing.send_signal(signal.SIGINT)
        self.importing.send_signal(signal.SIGCONT)

    def output(self, status):
        expect(self.importing.wait(120) == status, self.importing.returncode, self.importing.output())
        expect("comparing all keys again" in self.importing.output(), self.importing.output())
        return self.importing.output()

    def expect_equal(self):
        expect(KEPT not in self.output(OK), self.importing.output())
        expect(self.target.ok("export") == self.source.ok("export"), "keys differ")

    def lose_lease_in_first_copy(self, meanwhile):
        lease = self.source.json("lease", "grant", "10m")["lease"]
        self.source.ok("put", "leased", "1", "-lease", lease)

        def revoke(send, _):
            response = send()
            self.target.ok("lease", "revoke", lease)
            meanwhile()
            return response

        self.relay.interfere = revoke


@test
def another_clients_key_is_kept(story):
    migration = Migration(story).follow()
    migration.target.ok("put", "early", "1")
    migration.await_marker()
    migration.switch_after_missing("delete a")
    expect(f'1 {KEPT}, such as "early"' in migration.output(OK))
    expect(migration.target.ok("export") == b"b\t1\nearly\t1\nmarker\t2\n")


@test
def another_clients_value_stops_the_import(story):
    migration = Migration(story).follow()
    migration.target.ok("put", "b", "newer")
    migration.switch_after_missing("put c 1")
    output = migration.output(PRECONDITION)
    expect('the key "b"' in output and "-replace" in output and "level with" not in output, output)
    expect(migration.target.json("get", "b")["value"] == "newer")
    migration.target.ok("import", "-source", migration.source.address, "-replace")  # as advised
    expect(migration.target.ok("export") == migration.source.ok("export"))


@test
def another_client_may_write_the_same_value(story):
    migration = Migration(story).follow()
    migration.target.ok("put", "b", "1")
    migration.switch_after_missing("put c 1")
    migration.expect_equal()


@test
def replace_discards_the_writes_of_other_clients(story):
    migration = Migration(story).follow("-replace")
    migration.target.ok("txn", "then", "put b newer", "put early 1")
    migration.switch_after_missing("put c 1")
    migration.expect_equal()


@test
def copied_and_mirrored_keys_are_corrected(story):
    migration = Migration(story).follow()
    migration.source.ok("txn", "then", "put c 1", "put d 1")
    migration.await_marker()
    migration.switch_after_missing("delete a", "put b 2", "delete c", "put d 2")
    migration.expect_equal()


@test
def keys_of_an_earlier_import_are_corrected(story):
    migration = Migration(story)
    migration.target.ok("import", "-source", migration.source.address)
    migration.follow().switch_after_missing("delete a", "put b 2")
    migration.expect_equal()


@test
def a_delete_without_effect_does_not_claim_another_clients_revision(story):
    migration = Migration(story).follow()
    migration.target.ok("txn", "then", "delete a", "put early 1")
    migration.relay.interfere = lambda send, _: send()
    migration.source.ok("delete", "a")
    wait_until(lambda: not migration.relay.interfere, 60, "the delete without effect")
    migration.switch_after_missing("put c 1")
    expect(f"1 {KEPT}" in migration.output(OK))
    expect(migration.target.json("get", "early")["value"] == "1")


@test
def an_attempt_that_arrives_after_its_retry_is_corrected(story):
    migration, delayed = Migration(story), []

    def delay(send, context):
        delayed.append(send)
        context.abort(grpc.StatusCode.UNAVAILABLE, "connection lost")

    migration.relay.interfere = delay
    migration.follow()
    delayed[0]()
    migration.switch_after_missing("delete a", "put b 2")
    migration.expect_equal()


@test
def a_batch_that_was_applied_but_failed_is_corrected(story):
    migration = Migration(story)

    def fail(send, context):
        send()
        migration.source.ok("txn", "then", "delete a", "put b 2")
        context.abort(grpc.StatusCode.NOT_FOUND, "etcdserver: requested lease not found")

    migration.relay.interfere = fail
    migration.start().expect_equal()


@test
def a_plain_import_keeps_another_clients_key(story):
    migration = Migration(story)
    migration.lose_lease_in_first_copy(lambda: migration.target.ok("put", "early", "1"))
    expect('"kept":1' in migration.start("-o", "json").output(OK))
    expect(migration.target.ok("export") == b"a\t1\nb\t1\nearly\t1\nleased\t1\n")


@test
def a_merge_deletes_only_what_it_has_copied(story):
    migration = Migration(story)
    migration.target.ok("txn", "then", "put b old", "put other 1")
    migration.lose_lease_in_first_copy(lambda: migration.source.ok("delete", "a"))
    expect(KEPT not in migration.start("-merge").output(OK))
    expect(migration.target.ok("export") == b"b\t1\nleased\t1\nother\t1\n")


def restart_the_target(story, is_rolled_back, writes_again):
    """Returns an import that was interrupted after the restart. A copied directory keeps its cluster ID."""
    source = Shell(story.server().start().address)
    server = story.server(GRPC_ADDR=f"127.0.0.1:{reserve_port(story)}").start()
    importing = Background(story, server.address, "import", "-source", source.address, "-follow", "-timeout", "5m")
    importing.wait_for("at revision")
    server.terminate()
    older = shutil.copytree(server.data_dir, f"{story.directory}/older")
    server.start()
    source.ok("put", "a", "1")
    wait_until(lambda: Shell(server.address)("get", "a")[0] == OK, 60, "the change")
    source.ok("lease", "grant", "10m")  # it is copied only once the put is acknowledged, and takes no revision
    wait_until(lambda: Shell(server.address).json("lease", "list"), 60, "the lease")
    server.terminate()
    if is_rolled_back:
        server.data_dir = older
    server.start()
    if writes_again:
        source.ok("put", "b", "1")
    importing.send_signal(signal.SIGINT)
    return importing


@test
def a_target_that_has_lost_the_imports_writes_ends_it(story):
    importing = restart_the_target(story, is_rolled_back=True, writes_again=False)
    expect(importing.wait(120) == ERROR and "has gone back" in importing.output(), importing.output())


@test
def a_target_that_uses_a_revision_again_ends_it(story):
    importing = restart_the_target(story, is_rolled_back=True, writes_again=True)
    expect(importing.wait(120) == ERROR and "has gone back" in importing.output(), importing.output())


@test
def a_target_that_only_restarts_does_not_end_it(story):
    importing = restart_the_target(story, is_rolled_back=False, writes_again=True)
    expect(importing.wait(120) == OK and "level with" in importing.output(), importing.output())


@test
def a_lagging_revision_under_a_read_rule_does_not_end_it(story):
    """The relay replays an early read of one key, as a member with a read lease for that key may."""
    migration, responses = Migration(story), []

    def record(send, _):
        responses.append(send())
        return responses[0]

    migration.relay.method, migration.relay.interfere = "Range", record
    importing = migration.follow().importing
    migration.relay.interfere = lambda *_: responses.pop()
    importing.send_signal(signal.SIGINT)
    expect(importing.wait(120) == OK and "level with" in importing.output(), importing.output())
    expect(not responses, "the import did not read the revision")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""`import` reports success only if the target equals the source: one case for each kind of fault, on real servers.
test/import searches the orders of events. With ETCD_CONTROL, the source is etcd."""
import shutil
import signal

from support import bulk, expect, main, test
from support.background import Background
from support.etcd_member import Member, initial_cluster
from support.proto import etcd_kv
from support.relay import Relay
from support.shell import ERROR, OK, PRECONDITION, Shell
from support.story import wait_until

# isort: split
import grpc


class Migration:
    """An import that follows a source with the keys a and b. Its target is behind a relay."""

    def __init__(self, story, delays_first_batch=False):
        self.delayed = []
        self.member = Member(story, "source")
        self.start_source()
        self.target = Shell(story.server().start().address)
        self.relay = Relay(story, self.target.address, "Txn")
        self.relay.interfere = self.delay if delays_first_batch else None
        self.put(a="1", b="1")
        self.importing = Background(story, self.relay.address, "import", "-source", self.member.address, "-follow",
                                    "-timeout", "5m").wait_for("at revision")

    def delay(self, send, context):
        self.delayed.append(send)
        context.abort(grpc.StatusCode.UNAVAILABLE, "connection lost")

    def start_source(self):
        self.member.run(initial_cluster=initial_cluster(self.member))
        wait_until(lambda: Shell(self.member.address)("export")[0] == OK, 60, "the source")

    def put(self, **values):
        for key, value in values.items():
            bulk.call(self.member.client(), "Put", key=key.encode(), value=value.encode())

    def mirror(self, **values):
        self.put(**values)
        for key, value in values.items():
            line = f"{key}\t{value}\n".encode()
            wait_until(lambda line=line: line in self.target.ok("export"), 60, f"{key} on the target")

    def restart_source(self, while_down=lambda: None, before_import_sees_it=lambda: None):
        self.importing.send_signal(signal.SIGSTOP)
        self.member.terminate()
        while_down()
        self.start_source()
        before_import_sees_it()
        self.importing.send_signal(signal.SIGCONT)

    def output(self, status):
        expect(self.importing.wait(120) == status, self.importing.returncode, self.importing.output())
        expect(("level with" in self.importing.output()) == (status == OK), self.importing.output())
        return self.importing.output()

    def switch(self, status):
        self.importing.send_signal(signal.SIGINT)
        return self.output(status)

    def expect_equal(self):
        expect(self.target.ok("export") == Shell(self.member.address).ok("export"), "keys differ")

    def follow_advice(self):
        expect("again with -replace" in self.importing.output(), self.importing.output())
        self.target.ok("import", "-source", self.member.address, "-replace")
        self.expect_equal()


@test
def an_emptied_source_leaves_the_target_its_keys(story):
    migration = Migration(story)
    migration.restart_source(lambda: shutil.rmtree(migration.member.data_dir))
    expect("the target keeps its keys" in migration.output(ERROR))
    expect(migration.target.ok("export") == b"a\t1\nb\t1\n")


@test
def a_restored_source_that_passes_its_old_revision_is_found(story):
    migration, older = Migration(story), story.directory / "older"
    migration.restart_source(lambda: shutil.copytree(migration.member.data_dir, older))
    migration.mirror(a="lost", c="lost")
    migration.restart_source(lambda: migration.member.flags.update(data_dir=older),
                             lambda: migration.put(b="2", d="2", e="2"))
    expect('the key "a" has another value' in migration.switch(ERROR))
    expect(migration.target.json("get", "c")["value"] == "lost", "the comparison changes nothing")
    migration.follow_advice()


@test
def a_delete_on_the_target_is_reported_and_not_undone(story):
    migration = Migration(story)
    migration.target.ok("delete", "b")
    expect('the key "b" is missing' in migration.switch(ERROR))
    expect(migration.target.ok("export") == b"a\t1\n")
    migration.follow_advice()


@test
def another_clients_key_is_kept_with_a_warning(story):
    migration = Migration(story)
    migration.target.ok("put", "early", "1")
    expect('were kept, such as "early"' in migration.switch(OK))
    expect(migration.target.ok("export") == b"a\t1\nb\t1\nearly\t1\n")


@test
def a_repeated_copy_stops_at_another_clients_value(story):
    migration = Migration(story)
    migration.target.ok("put", "b", "newer")

    def compact_unseen_changes():
        migration.put(c="1", d="1")
        revision = bulk.call(migration.member.client(), "Range", key=b"d").header.revision
        bulk.call(migration.member.client(), "Compact", revision=revision)

    migration.restart_source(before_import_sees_it=compact_unseen_changes)
    expect('the key "b"' in migration.output(PRECONDITION))
    expect(migration.target.json("get", "b")["value"] == "newer")
    migration.follow_advice()


@test
def an_attempt_that_arrives_after_the_exit_changes_nothing(story):
    migration = Migration(story)
    for key in "b", "c":
        migration.relay.interfere = migration.delay
        migration.mirror(**{key: "older"})
        migration.mirror(b="newer")
    bulk.call(migration.member.client(), "DeleteRange", key=b"c")
    migration.switch(OK)
    for send in migration.delayed:
        send()
    expect(len(migration.delayed) == 2 and migration.target.ok("export") == b"a\t1\nb\tnewer\n")


@test
def the_comparison_repairs_what_a_late_first_batch_brings_back(story):
    migration = Migration(story, delays_first_batch=True)
    bulk.call(migration.member.client(), "DeleteRange", key=b"a", range_end=b"c")
    migration.mirror(c="1")
    migration.delayed[0]()
    expect(migration.target.ok("export") == b"a\t1\nb\t1\nc\t1\n", "it was applied")
    migration.switch(OK)
    migration.expect_equal()


class CompactingSource(Relay):
    """A busy source that compacts its history whenever a comparison begins to read it."""

    def __init__(self, story, before_second_comparison):
        self.member = Member(story, "source")
        self.member.run(initial_cluster=initial_cluster(self.member))
        self.shell, self.before, self.compactions = Shell(self.member.address), before_second_comparison, 0
        wait_until(lambda: self.shell("export")[0] == OK, 60, "the source")
        for key in b"a", b"b":
            bulk.call(self.member.client(), "Put", key=key, value=b"1")
        super().__init__(story, self.member.address, None)

    def service(self, details):
        forward = super().service(details).unary_unary

        def compact_first(request, context):
            # With less than a page of keys, only the comparison names a revision.
            if details.method.endswith("/Range") and etcd_kv.RangeRequest.FromString(request).revision:
                self.compactions += 1
                if self.compactions == 2:
                    self.before()
                revision = bulk.call(self.member.client(), "Put", key=b"a", value=b"1").header.revision
                bulk.call(self.member.client(), "Compact", revision=revision)
            return forward(request, context)
        return grpc.unary_unary_rpc_method_handler(compact_first)


@test
def a_copy_ends_although_the_source_compacts_before_each_comparison(story):
    for change, copies, kept in (("put", "own", "1"), 2, b"own\t1\n"), (("delete", "b"), 3, b""):
        target = Shell(story.server().start().address)
        source = CompactingSource(story, lambda target=target, change=change: target.ok(*change))
        importing = Background(story, target.address, "import", "-source", source.address)
        wait_until(lambda: importing.poll() is not None or source.compactions > copies, 60, "the import")  # noqa: B023
        expect(source.compactions == copies and importing.wait() == OK, importing.output())
        expect("2 keys" in importing.output() and target.ok("export") == b"a\t1\nb\t1\n" + kept, importing.output())


@test
def the_import_of_a_file_ends_with_a_comparison_too(story):
    source, target = Shell(story.server().start().address), Shell(story.server().start().address)
    source.ok("put", "a", "1")
    source.ok("snapshot", "save", str(story.directory / "saved"))
    relay = Relay(story, target.address, "Txn")

    def delete_afterward(send, _):
        response = send()
        target.ok("delete", "a")
        return response

    relay.interfere = delete_afterward
    importing = ("import", str(story.directory / "saved"), "-merge")
    Shell(relay.address).fails(ERROR, *importing, says=('the key "a" is missing', "again with -merge"))
    target.ok(*importing)
    expect(target.ok("export") == b"a\t1\n")


if __name__ == "__main__":
    main()

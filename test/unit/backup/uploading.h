/* Members with real uploaders, in simulated time. They share one log and one state. */
#ifndef PHALANX_TEST_UPLOADING_H
#define PHALANX_TEST_UPLOADING_H

#include "backup/sleepers.h"
#include "backup/uploader_internal.h"
#include "support/assertions.h"
#include "support/backed_up.h"
#include "support/log_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

#include <cmocka.h>

#define MEMBER_COUNT 3
#define TICK_MS 250

struct member {
    struct backup_uploader_config config;
    struct backup_uploader *uploader; /* NULL: stopped */
    char data_dir[2 * TEMPORARY_PATH_BYTES];
    struct node_archive told; /* its last report */
    bool is_scripted;         /* it has no uploader, and the test sets `told` */
    struct node_backup shown;
    raft_index needs_log_after;
    raft_index first_index; /* of its log, as it reports it */
};

static struct {
    struct member members[MEMBER_COUNT];
    size_t count;
    struct member *leader; /* NULL: none */
    raft_term term;
    raft_index flushed_index;
    struct node_facts facts;
    bool lacks_facts;
    bool is_deposed; /* no quorum confirms the leader */
    bool is_bucket;
    const char *failing;  /* the store fails for object names with this text; NULL: for none */
    const char *unlisted; /* listings omit such names */
    const struct backup_storage *blind; /* its listings are empty */
    int64_t store_ahead_ms;
    size_t listing_count;
    uint64_t put_ms;   /* how long a segment takes */
    bool stalls;       /* an urgent put times out, although it succeeds */
    size_t base_count; /* uploaded so far */
    struct backup_storage directory;
    struct log_fixture log;
} world;

static struct backed_up *const cluster = &backup.clusters[0];
static struct member *const a = &world.members[0], *const b = &world.members[1],
                            *const c = &world.members[2];

/* ---- The store ------------------------------------------------------------------------------- */

static bool matches(const char *name, const char *part) {
    return part && strstr(name, part);
}

static enum status put_object(struct backup_storage *storage, const char *name,
                              struct bytes bytes) {
    if (matches(name, world.failing)) {
        failure_print(storage->failure, "the store is down");
        return STATUS_IO;
    }
    world.base_count += matches(name, "base-");
    enum status status = world.directory.put(storage, name, bytes);
    if (world.put_ms > 0 && matches(name, "log-"))
        sleep_for(world.put_ms);
    if (world.stalls && storage->is_urgent)
        status = STATUS_UNAVAILABLE;
    storage->clock_ahead_ms = world.store_ahead_ms;
    return status;
}

static enum status remove_object(struct backup_storage *storage, const char *name) {
    return matches("remove", world.failing) ? STATUS_IO : world.directory.remove(storage, name);
}

struct listing {
    backup_name_visit *visit;
    void *context;
};

static bool list_object(void *context, const char *name, uint64_t bytes) {
    const struct listing *listing = context;
    return matches(name, world.unlisted) || listing->visit(listing->context, name, bytes);
}

static enum status list_objects(struct backup_storage *storage, const char *prefix,
                                backup_name_visit *visit, void *context) {
    world.listing_count++;
    if (storage == world.blind)
        return STATUS_OK;
    return world.directory.list(storage, prefix, list_object, &(struct listing){visit, context});
}

static void intercept(struct backup_storage *storage) {
    world.directory = *storage;
    storage->put = put_object;
    storage->remove = remove_object;
    storage->list = list_objects;
    storage->is_directory = !world.is_bucket;
}

/* ---- The members ----------------------------------------------------------------------------- */

static void flush(void) {
    backed_up_flush(cluster);
    world.flushed_index = cluster->applier->log_count;
}

static uint64_t leader_id(void) {
    return world.leader ? (uint64_t)(world.leader - a) + 1 : 0;
}

static void step(struct member *m) {
    struct kv_meta meta = *applier_meta(cluster->applier);
    const struct node_status status = {.cluster_id = cluster->id,
                                       .leader = leader_id(),
                                       .voter_count = (uint32_t)world.count,
                                       .flushed_index = world.flushed_index};
    struct backup_step now = {.began_at_ms = clock_unix_ms(),
                              .meta = &meta,
                              .status = &status,
                              .leads = m == world.leader,
                              .facts = world.lacks_facts ? NULL : &world.facts};
    meta.applied_term = world.term;
    if (!m->uploader)
        return;
    now.confirmed = world.is_deposed ? 0 : backup_uploader_question(m->uploader);
    m->needs_log_after = backup_uploader_step(m->uploader, &now);
}

static void exchange_reports(struct member *m) {
    static struct node_report report;
    if (!m->uploader)
        return;
    report.member_count = world.count;
    for (size_t i = 0; i < world.count; i++) {
        size_t number = (m - a + i) % world.count;
        report.members[i] = (struct node_member){.identity = number + 1,
                                                 .name = {"abc"[number]},
                                                 .is_voter = true,
                                                 .is_connected = world.members[number].uploader ||
                                                                 world.members[number].is_scripted,
                                                 .digest = {.leader = leader_id(),
                                                            .archive = world.members[number].told}};
        report.members[i].digest.log.first = world.members[number].first_index;
    }
    backup_uploader_report(m->uploader, &report);
    m->told = report.members[0].digest.archive;
    m->shown = report.backup;
}

static void run_s(unsigned seconds) {
    for (unsigned ms = 0; ms < 1000 * seconds; ms += TICK_MS) {
        for (struct member *m = a; m < a + world.count; m++) {
            step(m);
            exchange_reports(m);
        }
        elapse(TICK_MS);
    }
}

/* Commits and applies one more put. */
static void commit_value(const char *value) {
    cluster->now_ms = clock_unix_ms() - 1000;
    cluster->applier->now_ms = fake_now_ms;
    backed_up_put(cluster, "k", value);
    struct raft_entry entry = cluster->applier->log[cluster->applier->log_count - 1];
    entry.term = world.term;
    assert_ok(
        fixture_write(&world.log,
                      &(struct kv_log_batch){.hard = &(struct raft_hard_state){.term = world.term},
                                             .entries = &entry,
                                             .entry_count = 1}));
    for (struct member *m = a; m < a + world.count; m++)
        step(m);
}

static void commit(void) {
    commit_value("v");
}

static void elect(struct member *m) {
    world.leader = m;
    world.term++;
    commit();
}

static void start(struct member *m) {
    size_t count = sleeper_count + 2;
    assert_ok(backup_uploader_new(&m->config, &m->uploader));
    await_sleepers(count, getpid());
    intercept(m->uploader->segments.archive->storage);
    intercept(m->uploader->bases.archive->storage);
    exchange_reports(m);
}

static void stop(struct member *m) {
    backup_uploader_free(m->uploader);
    m->uploader = NULL;
}

/* Member "a" leads, and the state holds entry 1. */
static void start_cluster(size_t count) {
    world.count = count;
    for (size_t i = 0; i < count; i++)
        start(a + i);
    run_s(2);
}

static int uploading_setup(void **state) {
    backup_setup(state);
    memset(&world, 0, sizeof world);
    fixture_open(&world.log, *state);
    elect(a);
    flush();
    struct state_refs *states = state_refs_new(cluster->state, 0);
    for (struct member *m = a; m < a + MEMBER_COUNT; m++) {
        snprintf(m->data_dir, sizeof m->data_dir, "%s/member-%td", backup.folder->path, m - a);
        assert_int_equal(mkdir(m->data_dir, 0700), 0);
        m->config = (struct backup_uploader_config){.location.url = backup.url,
                                                    .label = "prod",
                                                    .data_dir = m->data_dir,
                                                    .log = world.log.log,
                                                    .states = states};
    }
    return 0;
}

static int uploading_teardown(void **state) {
    for (struct member *m = a; m < a + MEMBER_COUNT; m++)
        stop(m);
    state_refs_free(a->config.states);
    cluster->state = NULL;
    fixture_close(&world.log);
    return backup_teardown(state);
}

/* ---- What the tests ask ---------------------------------------------------------------------- */

static raft_index archived_index(void) {
    return backup_last_index(backup_listed(), cluster->id);
}

static bool is_archived(void) {
    return archived_index() == cluster->applier->log_count;
}

static bool uploads_a_write(void) {
    commit();
    run_s(2);
    return is_archived();
}

static void expect_restorable(void) {
    struct store_restore *restore;
    uint64_t at_ms;
    assert_ok(backup_replay(backup_listed(), &(struct backup_target){.cluster_id = cluster->id},
                            &restore, &at_ms));
    assert_int_equal(kv_machine_meta(store_restore_machine(restore))->hash,
                     applier_meta(cluster->applier)->hash);
    store_restore_free(restore);
    assert_string_equal(backup.warnings, "");
}

static struct backup_object newest(enum backup_kind kind) {
    struct backup_object found = {0};
    const struct backup_archive *archive = backup_listed();
    for (size_t i = 0; i < archive->count; i++)
        if (archive->objects[i].kind == kind)
            found = archive->objects[i];
    assert_int_not_equal(found.cluster_id, 0);
    return found;
}

static struct node_backup_taking take_base(struct member *m, uint64_t ticket) {
    struct node_backup_taking taking;
    backup_uploader_take(m->uploader, ticket, &taking);
    return taking;
}

static void restart_leader(void) {
    stop(a);
    start(a);
    elect(a);
    run_s(2);
}

#endif

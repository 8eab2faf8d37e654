/* Inspections: usage against a plain model, who holds a lock, and what has changed. */
#include "kv/inspect.h"
#include "kv/pin_internal.h"
#include "support/chance.h"
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* An inspection with its result, until scan_close(). */
struct scan {
    struct kv_inspection inspection;
    struct kv_request request;
    struct kv_pin *pin;
    struct kv_response response;
    enum status check_status;
};

static enum status check(void *context) {
    return ((struct scan *)context)->check_status;
}

static const struct kv_inspected *run(struct applier *r, struct scan *scan) {
    scan->request = kv_inspection_request(&scan->inspection, false);
    assert_int_equal(kv_pin_new(r->machine, &scan->request, &scan->pin), STATUS_OK);
    kv_pin_inspect(scan->pin, check, scan, &scan->response);
    return scan->response.inspected;
}

static void scan_close(struct applier *r, struct scan *scan) {
    kv_pin_free(r->machine, scan->pin);
}

static void put(struct applier *r, const char *key, const char *value, int64_t lease) {
    struct kv_op ops[] = {a_put(key, value)};
    ops[0].put.lease = lease;
    assert_int_equal(applier_txn(r, &(struct kv_txn){SUCCESS(ops)}).status, STATUS_OK);
}

static void erase(struct applier *r, const char *key, const char *end) {
    const struct kv_op ops[] = {a_delete(key, end)};
    applier_txn(r, &(struct kv_txn){SUCCESS(ops)});
}

static void assert_name(struct bytes name, const char *text) {
    assert_int_equal(name.len, strlen(text));
    assert_memory_equal(name.data, text, name.len);
}

/* ---- Usage ----------------------------------------------------------------------------------- */

#define FOLDERS 30
#define KEYS 10
#define LIMIT 4

struct model {
    uint64_t live[FOLDERS][KEYS];
    uint64_t history[FOLDERS];
};

/* Some keys are so long that they share a record. */
static const char *key_of(uint64_t folder, uint64_t key) {
    static char name[KEY_BYTES_MAX + 16];
    (void)snprintf(name, sizeof name, "f%02u/%0*u", (unsigned)folder, key < 3 ? 485 : 1,
                   (unsigned)key);
    return name;
}

static void change_a_key(struct applier *r, struct model *model, struct chance *chance) {
    static const char filling[] = "0123456789012345678901234567890123456789";
    uint64_t folder = chance_below(chance, FOLDERS);
    uint64_t key = chance_below(chance, KEYS);
    const char *name = key_of(folder, key);
    const char *value = filling + chance_below(chance, sizeof filling);
    uint64_t *live = &model->live[folder][key];
    bool deletes = *live > 0 && chance_one_in(chance, 2);
    model->history[folder] += *live + (deletes ? strlen(name) : 0);
    *live = deletes ? 0 : strlen(name) + strlen(value);
    if (deletes)
        erase(r, name, "");
    else
        put(r, name, value, 0);
}

static uint64_t live_bytes_of(const struct model *model, size_t folder) {
    uint64_t bytes = 0;
    for (size_t key = 0; key < KEYS; key++)
        bytes += model->live[folder][key];
    return bytes;
}

static void assert_usage(struct applier *r, const struct model *model) {
    struct scan scan = {.inspection = {.kind = KV_INSPECT_USAGE, .limit = LIMIT}};
    const struct kv_usage_report *usage = &run(r, &scan)->usage;
    uint64_t history_bytes = 0;
    uint64_t listed_bytes = 0;
    assert_int_equal(usage->folder_count, LIMIT);
    for (size_t rank = 0; rank < LIMIT; rank++) {
        const struct kv_usage *row = &usage->folders[rank];
        size_t folder = (size_t)(row->name.data[1] - '0') * 10 + (size_t)(row->name.data[2] - '0');
        size_t larger = 0;
        assert_int_equal(row->live_bytes, live_bytes_of(model, folder));
        assert_int_equal(row->history_bytes, model->history[folder]);
        for (size_t i = 0; i < FOLDERS; i++)
            larger +=
                live_bytes_of(model, i) + model->history[i] > row->live_bytes + row->history_bytes;
        assert_true(larger <= rank);
        listed_bytes += row->history_bytes;
    }
    for (size_t i = 0; i < FOLDERS; i++)
        history_bytes += model->history[i];
    assert_int_equal(usage->total.keys, applier_meta(r)->key_count);
    assert_int_equal(usage->total.live_bytes, applier_meta(r)->key_value_bytes);
    assert_int_equal(usage->total.history_bytes, history_bytes);
    assert_int_equal(usage->unlisted.history_bytes, history_bytes - listed_bytes);
    scan_close(r, &scan);
}

static void usage_follows_writes_flushes_and_compactions(void **state) {
    struct applier *r = *state;
    struct chance chance = {1};
    struct model model = {0};
    for (size_t round = 1; round <= 30; round++) {
        for (size_t i = 0; i < 60; i++)
            change_a_key(r, &model, &chance);
        if (round % 3 == 0)
            applier_flush(r);
        if (round % 7 == 0) { /* its old versions are not swept yet */
            applier_compact(r, applier_meta(r)->revision);
            memset(model.history, 0, sizeof model.history);
        }
        assert_usage(r, &model);
    }
}

static void assert_nothing_is_deleted_yet(struct applier *r) {
    struct scan scan = {.inspection.kind = KV_INSPECT_USAGE};
    const struct kv_usage *total = &run(r, &scan)->usage.total;
    assert_int_equal(total->keys, 100);
    assert_int_equal(total->history_bytes, 0);
    scan_close(r, &scan);
}

static void usage_ignores_an_entry_that_has_paused(void **state) {
    struct applier *r = *state;
    for (uint64_t i = 0; i < 100; i++)
        put(r, key_of(i, 5), "v", 0);
    applier_use_steps(r, 8 * KIB);
    r->on_pause = assert_nothing_is_deleted_yet;
    erase(r, "f", "*");
    assert_true(r->pauses > 1);
}

static void a_scan_that_times_out_fails_unless_it_may_be_partial(void **state) {
    struct applier *r = *state;
    struct scan scan = {.inspection.kind = KV_INSPECT_USAGE, .check_status = STATUS_TIMEOUT};
    put(r, "a/b", "v", 0);
    assert_null(run(r, &scan));
    assert_int_equal(scan.response.status, STATUS_TIMEOUT);
    scan_close(r, &scan);
    scan.inspection.accepts_partial = true;
    assert_true(run(r, &scan)->has_more);
    scan_close(r, &scan);
}

/* ---- Locks ----------------------------------------------------------------------------------- */

static void enqueue(struct applier *r, const char *name, int64_t lease) {
    char key[64];
    (void)snprintf(key, sizeof key, "%s/%s%x", name, lease < 0 ? "-" : "",
                   (unsigned)(lease < 0 ? -lease : lease));
    applier_grant(r, lease, 60);
    put(r, key, "", lease);
}

static void the_oldest_key_under_a_name_holds_the_lock(void **state) {
    struct applier *r = *state;
    struct scan scan = {.inspection.kind = KV_INSPECT_LOCKS};
    enqueue(r, "a/5", 0x20); /* its key lies between those of `a` */
    enqueue(r, "a", 0x70);
    enqueue(r, "a", 0x10);
    enqueue(r, "b", -0x3c);
    put(r, "c/11", "another lease", 0x10);
    put(r, "c/010", "another number", 0x10);
    const struct kv_inspected *result = run(r, &scan);
    assert_int_equal(result->lock_count, 3);
    assert_name(result->locks[0].name, "a");
    assert_int_equal(result->locks[0].waiter_count, 2);
    assert_name(result->locks[0].queue[0].key, "a/5/20");
    assert_name(result->locks[0].queue[1].key, "a/70");
    assert_name(result->locks[0].queue[2].key, "a/10");
    assert_name(result->locks[1].name, "a/5");
    assert_int_equal(result->locks[1].waiter_count, 0);
    assert_name(result->locks[2].queue[0].key, "b/-3c");
    scan_close(r, &scan);

    scan.inspection.prefix = bytes_of_text("a/7"); /* the rest of this queue may be forbidden */
    assert_int_equal(run(r, &scan)->lock_count, 0);
    scan_close(r, &scan);
}

static void a_long_queue_is_counted_and_its_front_listed(void **state) {
    struct applier *r = *state;
    struct scan scan = {.inspection.kind = KV_INSPECT_LOCKS};
    for (int64_t lease = 100; lease > 0; lease--)
        enqueue(r, "L", lease);
    const struct kv_lock *lock = run(r, &scan)->locks;
    assert_int_equal(lock->waiter_count, 99);
    assert_int_equal(lock->queue_count, 33);
    for (size_t i = 0; i < lock->queue_count; i++)
        assert_int_equal(lock->queue[i].lease.id, 100 - i);
    scan_close(r, &scan);
}

/* ---- Versions -------------------------------------------------------------------------------- */

static void versions_come_in_pages_down_to_the_compaction(void **state) {
    struct applier *r = *state;
    struct scan scan = {
        .inspection = {.kind = KV_INSPECT_VERSIONS, .prefix = bytes_of_text("k"), .limit = 2}};
    put(r, "k", "compacted", 0);
    put(r, "k", "oldest", 0);
    applier_compact(r, applier_meta(r)->revision);
    put(r, "k", "last", 0);
    erase(r, "k", "");
    const struct kv_inspected *page = run(r, &scan);
    assert_true(page->has_more && page->version_count == 2 && page->versions[0].is_deletion);
    assert_name(page->versions[1].item.value, "last");
    scan.inspection.before = page->versions[1].item.mod_revision;
    scan_close(r, &scan);
    page = run(r, &scan);
    assert_true(!page->has_more && page->version_count == 1);
    assert_name(page->versions[0].item.value, "oldest");
    scan_close(r, &scan);
}

/* ---- Changes --------------------------------------------------------------------------------- */

#define REVISIONS 3000

static const char *const changed_keys[] = {"a", "a-b/x", "a/x", "a/y/z", "b"};
#define CHANGED_KEY_COUNT (sizeof changed_keys / sizeof changed_keys[0])

/* What each revision did to each key. The value of a put is its revision. */
struct past {
    struct {
        bool is_changed;
        enum kv_change_kind kind;
        int64_t previous;
    } at[REVISIONS + 1][CHANGED_KEY_COUNT];
};

/* The folder a/ is quiet for most of the time, so the walk crosses many windows. */
static void write_a_past(struct applier *r, struct past *past, struct chance *chance) {
    int64_t current[CHANGED_KEY_COUNT] = {0};
    for (int64_t revision = applier_meta(r)->revision + 1; revision <= REVISIONS; revision++) {
        struct kv_op ops[CHANGED_KEY_COUNT];
        struct kv_txn txn = {.success = ops};
        char value[16];
        bool is_quiet = revision > 200 && revision < 2900;
        (void)snprintf(value, sizeof value, "%d", (int)revision);
        for (size_t k = 0; k < CHANGED_KEY_COUNT; k++) {
            if (k + 1 < CHANGED_KEY_COUNT && (is_quiet || chance_one_in(chance, 2)))
                continue;
            bool deletes = current[k] != 0 && chance_one_in(chance, 4);
            ops[txn.success_count++] =
                deletes ? a_delete(changed_keys[k], "") : a_put(changed_keys[k], value);
            past->at[revision][k].is_changed = true;
            past->at[revision][k].kind = deletes           ? KV_CHANGE_DELETE
                                         : current[k] != 0 ? KV_CHANGE_UPDATE
                                                           : KV_CHANGE_CREATE;
            past->at[revision][k].previous = current[k];
            current[k] = deletes ? 0 : revision;
        }
        assert_int_equal(applier_txn(r, &txn).revision, revision);
        if (chance_one_in(chance, 500))
            applier_flush(r);
    }
}

static void assert_number(struct bytes value, int64_t number) {
    char text[16] = "";
    if (number != 0)
        (void)snprintf(text, sizeof text, "%d", (int)number);
    assert_name(value, text);
}

/* `keys` has a bit for each of the changed keys that the path selects. */
static void assert_changes(struct applier *r, const struct past *past, const char *path,
                           unsigned keys, int64_t after) {
    struct scan scan = {.inspection = {KV_INSPECT_CHANGES, bytes_of_text(path), .limit = 7,
                                       .after_revision = after, .wants_values = true}};
    const struct kv_inspected *page = run(r, &scan);
    size_t taken = 0;
    for (int64_t revision = REVISIONS; revision > after && revision > page->compacted_revision;
         revision--) {
        for (size_t k = 0; k < CHANGED_KEY_COUNT; k++) {
            if (!past->at[revision][k].is_changed || !(keys >> k & 1))
                continue;
            if (taken == page->change_count) {
                assert_true(page->has_more && taken == scan.inspection.limit);
                scan.inspection.start = page->next;
                scan_close(r, &scan);
                page = run(r, &scan);
                taken = 0;
            }
            const struct kv_listed_change *change = &page->changes[taken++];
            assert_int_equal(change->revision, revision);
            assert_int_equal(change->kind, past->at[revision][k].kind);
            assert_name(change->key, changed_keys[k]);
            assert_number(change->value, change->kind == KV_CHANGE_DELETE ? 0 : revision);
            assert_number(change->previous_value, past->at[revision][k].previous);
        }
    }
    assert_true(taken == page->change_count && !page->has_more);
    scan_close(r, &scan);
}

static void changes_come_in_pages_down_to_the_compaction(void **state) {
    static struct past past;
    struct applier *r = *state;
    struct chance chance = {1};
    write_a_past(r, &past, &chance);
    for (int round = 0; round < 2; round++) {
        assert_changes(r, &past, "", 0x1f, 0);
        assert_changes(r, &past, "a", 0x0d, 0);
        assert_changes(r, &past, "a/", 0x0c, 150);
        assert_changes(r, &past, "a/y/z", 0x08, 0);
        assert_changes(r, &past, "a-", 0, 0);
        applier_compact_all(r, 100 + round);
    }
}

static void put_often(struct applier *r, const char *key, int count) {
    const struct kv_op put = a_put(key, "v");
    for (int i = 0; i < count; i++)
        (void)applier_txn(r, &(struct kv_txn){.success = &put, .success_count = 1});
}

static uint64_t work_to_list_both_changes(struct applier *r, int64_t last) {
    struct scan scan = {.inspection = {KV_INSPECT_CHANGES, bytes_of_text("quiet")}};
    const struct kv_inspected *page = run(r, &scan);
    assert_true(page->change_count == 2 && !page->has_more);
    assert_int_equal(page->changes[0].revision, last);
    assert_int_equal(page->changes[0].kind, KV_CHANGE_DELETE);
    assert_int_equal(page->changes[1].kind, KV_CHANGE_CREATE);
    uint64_t work = scan.pin->machine.view.work;
    scan_close(r, &scan);
    return work;
}

static void a_quiet_folder_costs_no_more_in_a_longer_history(void **state) {
    struct applier *r = *state;
    const struct kv_op delete = a_delete("quiet/a", "");
    put_often(r, "quiet/a", 1);
    put_often(r, "quiet-not", 5000);
    int64_t last =
        applier_txn(r, &(struct kv_txn){.success = &delete, .success_count = 1}).revision;
    put_often(r, "quiet-not", 5000);
    uint64_t work = work_to_list_both_changes(r, last);
    put_often(r, "quiet-not", 20000);
    assert_in_range(work_to_list_both_changes(r, last), 1, work + work / 4);
}

/* An import writes many versions in each revision. */
static void put_in_batches(struct applier *r, int revisions) {
    enum { BATCH = 100 };
    char keys[BATCH][32];
    struct kv_op puts[BATCH];
    for (int i = 0; i < BATCH; i++) {
        (void)snprintf(keys[i], sizeof keys[i], "other/%d", i);
        puts[i] = a_put(keys[i], "v");
    }
    for (int i = 0; i < revisions; i++)
        (void)applier_txn(r, &(struct kv_txn){.success = puts, .success_count = BATCH});
}

static void a_quiet_folder_costs_no_more_beside_large_revisions(void **state) {
    struct applier *r = *state;
    const struct kv_op delete = a_delete("quiet/a", "");
    put_often(r, "quiet/a", 1);
    int64_t last =
        applier_txn(r, &(struct kv_txn){.success = &delete, .success_count = 1}).revision;
    put_in_batches(r, 50);
    uint64_t work = work_to_list_both_changes(r, last);
    put_in_batches(r, 200);
    assert_in_range(work_to_list_both_changes(r, last), 1, work + work / 4);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, applier_setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(usage_follows_writes_flushes_and_compactions),
        TEST(usage_ignores_an_entry_that_has_paused),
        TEST(a_scan_that_times_out_fails_unless_it_may_be_partial),
        TEST(the_oldest_key_under_a_name_holds_the_lock),
        TEST(a_long_queue_is_counted_and_its_front_listed),
        TEST(versions_come_in_pages_down_to_the_compaction),
        TEST(changes_come_in_pages_down_to_the_compaction),
        TEST(a_quiet_folder_costs_no_more_in_a_longer_history),
        TEST(a_quiet_folder_costs_no_more_beside_large_revisions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Snapshots of version 1.0, which had no history. snapshots/version-1.0.snap was saved by it after
 *
 *     put colour green, put colour blue, put passing x, delete passing, put empty '',
 *     put kk..k (480 times k) longest
 *
 * each by a client of its own. */
#include "kv/kv.h"
#include "store/internal.h"
#include "store/restore.h"
#include "support/temporary.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define SNAPSHOT "unit/snapshots/version-1.0.snap"

struct restored {
    struct store_directory *directory;
    struct store_state *state;
    struct kv_machine *machine;
    struct store_snapshot_info info; /* of the snapshot */
    struct kv_meta meta;             /* of the state made from it */
};

static void restore(struct store_directory *directory, struct store_snapshot_info *ret_info) {
    uint8_t data[4096];
    struct store_restore *restore;
    FILE *file = fopen(SNAPSHOT, "rb");
    assert_non_null(file);
    size_t len = fread(data, 1, sizeof data, file);
    assert_int_equal(fclose(file), 0);
    assert_int_equal(store_restore_new(directory, "restored", &restore), STATUS_OK);
    assert_int_equal(store_restore_write(restore, bytes_of(data, len)), STATUS_OK);
    assert_int_equal(store_restore_finish(restore, ret_info), STATUS_OK);
    store_restore_free(restore);
}

static struct restored open_restored(const struct temporary *t) {
    struct restored r = {0};
    struct store_state_options options = {0};
    struct kv_machine_config config = {.generation = 1, .memtable_bytes = MIB};
    assert_int_equal(store_directory_open(temporary_path(t, "data"), &r.directory), STATUS_OK);
    restore(r.directory, &r.info);
    assert_int_equal(store_state_open(r.directory, 0, &options, &r.state, &r.meta), STATUS_OK);
    config.base = store_state_base(r.state);
    config.meta = r.meta;
    assert_int_equal(kv_machine_new(&config, &r.machine), STATUS_OK);
    return r;
}

static void close_restored(struct restored *r) {
    kv_machine_free(r->machine);
    store_state_close(r->state);
    store_directory_close(r->directory);
}

static struct kv_response get(struct restored *r, const char *key) {
    struct kv_request request = {.operation = KV_GET, .key = bytes_of_text(key)};
    struct kv_response response;
    kv_machine_read(r->machine, &request, &response);
    assert_int_equal(response.status, STATUS_OK);
    return response;
}

static struct kv_response apply(struct restored *r, const struct kv_request *request) {
    uint8_t payload[1024];
    struct kv_response response;
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    size_t size = kv_command_size(request);
    kv_command_encode(request, meta->logged_ms, payload, size);
    struct raft_entry entry = {.index = meta->applied_index + 1,
                               .term = meta->applied_term + 1,
                               .type = RAFT_ENTRY_COMMAND,
                               .payload = bytes_of(payload, size)};
    assert_int_equal(kv_machine_apply(r->machine, &entry, &response), STATUS_OK);
    return response;
}

/* Counts and hash were compared when the state was opened. */
static void its_keys_are_as_they_were(void **state) {
    struct restored r = open_restored(*state);
    assert_int_equal(r.info.version, 1);
    assert_int_equal(r.meta.revision, 6);
    assert_int_equal(r.meta.key_count, 3);
    assert_int_equal(r.meta.key_value_bytes, r.info.meta.key_value_bytes);
    assert_int_equal(r.meta.version_count, 3);
    assert_int_equal(r.meta.session_count, 6);
    assert_int_equal(r.meta.session_records, 12);
    struct kv_response response = get(&r, "colour");
    assert_true(bytes_equal(response.item.value, bytes_of_text("blue")));
    assert_int_equal(response.item.create_revision, 1);
    assert_int_equal(response.item.mod_revision, 2);
    assert_int_equal(response.item.version, 2);
    assert_true(get(&r, "empty").is_found);
    assert_false(get(&r, "passing").is_found);
    char longest[KEY_BYTES_MAX + 1] = {0};
    memset(longest, 'k', KEY_BYTES_MAX);
    assert_true(bytes_equal(get(&r, longest).item.value, bytes_of_text("longest")));
    close_restored(&r);
}

static void its_history_begins_with_it(void **state) {
    struct restored r = open_restored(*state);
    const struct kv_event *events;
    size_t count;
    int64_t next;
    struct kv_request put = {.operation = KV_PUT,
                             .key = bytes_of_text("colour"),
                             .value = bytes_of_text("red")};
    assert_int_equal(apply(&r, &put).revision, 7);
    assert_int_equal(kv_machine_history(r.machine, 5, 0, true, &events, &count, &next),
                     STATUS_STALE);
    assert_int_equal(kv_machine_history(r.machine, 7, 0, true, &events, &count, &next), STATUS_OK);
    assert_int_equal(count, 1);
    assert_true(events[0].has_previous);
    assert_true(bytes_equal(events[0].previous.value, bytes_of_text("blue")));
    struct kv_request range = {.operation = KV_RANGE,
                               .range = {.span.key = bytes_of_text("colour"), .revision = 6}};
    struct kv_response response;
    kv_machine_read(r.machine, &range, &response);
    assert_int_equal(response.result.item_count, 1);
    assert_true(bytes_equal(response.result.items[0].value, bytes_of_text("blue")));
    close_restored(&r);
}

static void it_can_be_compacted(void **state) {
    struct restored r = open_restored(*state);
    struct kv_request put = {.operation = KV_PUT, .key = bytes_of_text("colour")};
    struct kv_request delete = {.operation = KV_DELETE, .key = bytes_of_text("empty")};
    struct kv_request compact = {.operation = KV_COMPACT, .revision = 9};
    struct kv_request sweep = {.operation = KV_SWEEP};
    assert_int_equal(apply(&r, &put).revision, 7);
    assert_int_equal(apply(&r, &delete).revision, 8);
    assert_int_equal(apply(&r, &put).revision, 9);
    assert_int_equal(apply(&r, &compact).status, STATUS_OK);
    (void)apply(&r, &sweep);
    assert_int_equal(kv_machine_meta(r.machine)->sweep_revision, 0);
    assert_int_equal(kv_machine_meta(r.machine)->version_count, 2);
    assert_int_equal(kv_machine_meta(r.machine)->deleted_count, 0);
    close_restored(&r);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, temporary_setup, temporary_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(its_keys_are_as_they_were),
        TEST(its_history_begins_with_it),
        TEST(it_can_be_compacted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

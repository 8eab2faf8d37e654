/* Versions: records that are written once, and the way back through them. */
#include "kv/version.h"

#include "support/applier.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void assert_same_place(struct kv_place a, struct kv_place b) {
    assert_int_equal(a.revision, b.revision);
    assert_int_equal(a.sub, b.sub);
}

static void assert_round_trip(struct applier *r, const struct kv_version *version) {
    struct kv_version read;
    assert_int_equal(kv__version_put(r->machine, version), STATUS_OK);
    assert_int_equal(kv__version_get(r->machine, version->place, &read), STATUS_OK);
    assert_same_place(read.place, version->place);
    assert_same_place(read.previous, version->previous);
    assert_same_place(read.jump, version->jump);
    assert_int_equal(read.is_tombstone, version->is_tombstone);
    assert_int_equal(read.create_revision, version->create_revision);
    assert_int_equal(read.version, version->version);
    assert_int_equal(read.lease, version->lease);
    assert_true(bytes_equal(read.key, version->key));
    assert_true(bytes_equal(read.value, version->value));
}

static void each_kind_of_version_comes_back(void **state) {
    struct applier *r = *state;
    static uint8_t large[VALUE_BYTES_MAX];
    struct kv_version version = {.place = {.revision = 1},
                                 .create_revision = 1,
                                 .version = 1,
                                 .key = bytes_of_text("k")};
    assert_round_trip(r, &version);
    version = (struct kv_version){.place = {INT64_MAX, UINT32_MAX},
                                  .create_revision = 1,
                                  .version = INT64_MAX,
                                  .lease = INT64_MIN,
                                  .previous = {INT64_MAX, 3},
                                  .jump = {1, UINT32_MAX},
                                  .key = bytes_of(large, sizeof large),
                                  .value = bytes_of(large, sizeof large / 3)};
    assert_round_trip(r, &version);
    version = (struct kv_version){.place = {5, 7},
                                  .is_tombstone = true,
                                  .previous = {4, 0},
                                  .key = bytes_of_text("k")};
    assert_round_trip(r, &version);
    assert_int_equal(applier_meta(r)->version_count, 3);
}

static void they_lie_in_the_order_of_their_places(void **state) {
    struct applier *r = *state;
    static const struct kv_place places[] = {{1, 0}, {1, 1},   {1, 256},
                                             {2, 0}, {256, 0}, {65536, 9}};
    struct kv_version version;
    for (size_t i = 6; i > 0; i--) {
        version = (struct kv_version){.place = places[i - 1], .version = 1};
        assert_int_equal(kv__version_put(r->machine, &version), STATUS_OK);
    }
    struct kv_place from = {0};
    for (size_t i = 0; i < 6; i++) {
        assert_int_equal(kv__version_seek(r->machine, from, &version), STATUS_OK);
        assert_same_place(version.place, places[i]);
        from = (struct kv_place){places[i].revision, places[i].sub + 1};
    }
    assert_int_equal(kv__version_seek(r->machine, from, &version), STATUS_NOT_FOUND);
}

static void what_was_removed_is_gone_and_may_be_removed_again(void **state) {
    struct applier *r = *state;
    struct kv_version version = {.place = {.revision = 1}, .version = 1};
    assert_int_equal(kv__version_put(r->machine, &version), STATUS_OK);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(kv__version_remove(r->machine, version.place, false), STATUS_OK);
        assert_int_equal(applier_meta(r)->version_count, 0);
        assert_int_equal(applier_meta(r)->hash, 0);
    }
    assert_int_equal(kv__version_get(r->machine, version.place, &version), STATUS_NOT_FOUND);
}

/* Counts the records that are read from the base. */
struct counting {
    struct kv_base base;
    size_t reads;
};

static enum status counting_get(void *context, struct bytes key, struct bytes *ret_record) {
    struct counting *counting = context;
    counting->reads++;
    return counting->base.ops->get(counting->base.context, key, ret_record);
}

static void an_old_version_is_found_in_few_steps(void **state) {
    struct applier *r = *state;
    char value[16];
    for (int i = 2; i <= 10001; i++) {
        snprintf(value, sizeof value, "%d", i);
        applier_put(r, "k", value);
    }
    applier_flush(r);
    const struct kv_base base = r->machine->view.base;
    const struct kv_base_ops ops = {.get = counting_get,
                                    .seek = base.ops->seek,
                                    .renew = base.ops->renew};
    struct counting counting = {.base = base};
    r->machine->view.base = (struct kv_base){.ops = &ops, .context = &counting};
    for (int64_t revision = 2; revision <= 10001; revision += 7) {
        struct kv_version version;
        counting.reads = 0;
        assert_int_equal(kv__version_at(r->machine, (struct kv_place){.revision = 10001}, revision,
                                        &version),
                         STATUS_OK);
        assert_int_equal(version.place.revision, revision);
        assert_in_range(counting.reads, 1, 3 * 14);
    }
    r->machine->view.base = base;
}

static void a_damaged_version_is_not_answered(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "old");
    applier_put(r, "k", "new");
    applier_flush(r);
    const uint8_t key[1 + 8 + 4] = {KV_TABLE_VERSION, [8] = 3};
    memory_base_damage(r->base, bytes_of(key, sizeof key));
    assert_int_equal(applier_get(r, "k").status, STATUS_CORRUPT);
    assert_int_equal(applier_scan(r, "", "", 0).status, STATUS_CORRUPT);
    applier_put(r, "k", "newer"); /* needs none of them */
    assert_string_equal(applier_value(r, "k"), "newer");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, applier_setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(each_kind_of_version_comes_back),
        TEST(they_lie_in_the_order_of_their_places),
        TEST(what_was_removed_is_gone_and_may_be_removed_again),
        TEST(an_old_version_is_found_in_few_steps),
        TEST(a_damaged_version_is_not_answered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

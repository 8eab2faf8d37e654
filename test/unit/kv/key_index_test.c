/* The key index: order, long keys that share a record, and the paths through a key's versions. */
#include "kv/key_index.h"

#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* 480 times the letter, then `rest`; good until the fourth call after it. */
static const char *long_key(char letter, const char *rest) {
    static char keys[4][KEY_BYTES_MAX + 64];
    static size_t next;
    char *key = keys[next++ % 4];
    memset(key, letter, KEY_BYTES_MAX);
    snprintf(key + KEY_BYTES_MAX, 64, "%s", rest);
    return key;
}

/* phalanx.v1 has no such long keys. */
static struct kv_response put(struct applier *r, const char *key, const char *value) {
    struct kv_op op = a_put(key, value);
    struct kv_txn txn = {.success = &op, .success_count = 1};
    return applier_txn(r, &txn);
}

static struct kv_response delete_span(struct applier *r, const char *key, const char *end) {
    struct kv_op op = a_delete(key, end);
    struct kv_txn txn = {.success = &op, .success_count = 1};
    return applier_txn(r, &txn);
}

static const char *value_at(struct applier *r, const char *key, int64_t revision) {
    static char text[64];
    struct kv_range range = {.span = span_of(key, ""), .revision = revision};
    struct kv_response response = applier_range(r, &range);
    assert_int_equal(response.status, STATUS_OK);
    if (response.result.item_count == 0)
        return "";
    const struct kv_item *item = response.result.items;
    assert_true(bytes_equal(item->key, bytes_of_text(key)));
    snprintf(text, sizeof text, "%.*s", (int)item->value.len, (const char *)item->value.data);
    return text;
}

/* The rests of the keys of a span, in order. */
static const char *rests(struct applier *r, const char *key, const char *end) {
    static char text[256];
    struct kv_range range = {.span = span_of(key, end)};
    struct kv_response response = applier_range(r, &range);
    assert_int_equal(response.status, STATUS_OK);
    text[0] = '\0';
    for (size_t i = 0; i < response.result.item_count; i++) {
        struct bytes found = response.result.items[i].key;
        size_t shared = found.len < KEY_BYTES_MAX ? 0 : KEY_BYTES_MAX;
        snprintf(text + strlen(text), sizeof text - strlen(text), "<%.*s>",
                 (int)(found.len - shared), (const char *)found.data + shared);
    }
    return text;
}

/* ---- Long keys ----------------------------------------------------------------------------- */

static void long_keys_that_begin_alike_are_several(void **state) {
    struct applier *r = *state;
    for (int pass = 0; pass < 2; pass++) {
        put(r, long_key('k', "b"), "of b");
        put(r, long_key('k', ""), "of none");
        put(r, long_key('k', "a"), "of a");
        put(r, long_key('k', "ab"), "of ab");
        assert_string_equal(value_at(r, long_key('k', ""), 0), "of none");
        assert_string_equal(value_at(r, long_key('k', "a"), 0), "of a");
        assert_string_equal(value_at(r, long_key('k', "ab"), 0), "of ab");
        assert_string_equal(value_at(r, long_key('k', "b"), 0), "of b");
        assert_string_equal(value_at(r, long_key('k', "c"), 0), "");
        assert_int_equal(applier_meta(r)->key_count, 4);
        applier_flush(r);
    }
}

static void they_sort_among_the_short_ones(void **state) {
    struct applier *r = *state;
    static const char *const written[] = {"2", "", "10", "1", "\xff"};
    char shorter[KEY_BYTES_MAX] = {0};
    memset(shorter, 'k', KEY_BYTES_MAX - 1);
    for (size_t i = 0; i < 5; i++)
        put(r, long_key('k', written[i]), "v");
    put(r, "k", "v");
    put(r, "l", "v");
    put(r, long_key('j', "z"), "v");
    put(r, long_key('l', "a"), "v");
    for (int pass = 0; pass < 2; pass++) {
        assert_string_equal(rests(r, "j", "*"), "<z><k><><1><10><2><\xff><l><a>");
        assert_string_equal(rests(r, shorter, "l"), "<><1><10><2><\xff>");
        assert_string_equal(rests(r, long_key('k', "1"), long_key('k', "2")), "<1><10>");
        assert_string_equal(rests(r, long_key('k', "11"), "*"), "<2><\xff><l><a>");
        assert_string_equal(rests(r, "k", long_key('k', "")), "<k>");
        assert_string_equal(rests(r, "k", long_key('k', "0")), "<k><>");
        assert_string_equal(rests(r, long_key('k', "3"), long_key('k', "4")), "");
        applier_flush(r);
    }
}

static void each_of_them_has_its_own_history(void **state) {
    struct applier *r = *state;
    put(r, long_key('k', "a"), "1");        /* 2 */
    put(r, long_key('k', "b"), "2");        /* 3 */
    delete_span(r, long_key('k', "a"), ""); /* 4 */
    put(r, long_key('k', "b"), "3");        /* 5 */
    put(r, long_key('k', "a"), "4");        /* 6 */
    delete_span(r, long_key('k', ""), "*"); /* 7 */
    assert_string_equal(value_at(r, long_key('k', "a"), 3), "1");
    assert_string_equal(value_at(r, long_key('k', "a"), 4), "");
    assert_string_equal(value_at(r, long_key('k', "b"), 4), "2");
    assert_string_equal(value_at(r, long_key('k', "a"), 6), "4");
    assert_string_equal(value_at(r, long_key('k', "b"), 6), "3");
    assert_string_equal(rests(r, "k", "*"), "");
    assert_int_equal(applier_meta(r)->deleted_count, 2);
    put(r, "z", "last");
    applier_compact_all(r, 8);
    assert_int_equal(applier_meta(r)->deleted_count, 0);
    assert_int_equal(applier_meta(r)->record_count, 2);
}

/* Whether the keys exist or were deleted: the record that they share stays small enough. */
static void there_is_a_limit_to_keys_that_begin_alike(void **state) {
    struct applier *r = *state;
    char rest[32];
    int count = 0;
    for (struct kv_response response = {0}; response.problem == KV_PROBLEM_NONE; count++) {
        snprintf(rest, sizeof rest, "%030d", count);
        response = put(r, long_key('k', rest), "v");
        assert_true(response.status == STATUS_OK || response.problem == KV_PROBLEM_LONG_KEYS);
        if (response.status == STATUS_OK && count % 2 == 0)
            (void)delete_span(r, long_key('k', rest), "");
    }
    assert_in_range(count, 1000, KV_SHARED_BYTES_MAX / 30);
    assert_string_equal(text_of(put(r, long_key('k', "x"), "v")),
                        "too many long keys begin with the same 480 bytes");
    snprintf(rest, sizeof rest, "%030d", 0);
    assert_int_equal(put(r, long_key('k', rest), "once more").status, STATUS_OK);
    assert_int_equal(put(r, long_key('l', ""), "of others").status, STATUS_OK);

    /* All of them at once: what this takes is bounded, too. */
    applier_flush(r);
    assert_int_equal(delete_span(r, "k", "*").status, STATUS_OK);
    assert_in_range(kv_machine_unflushed_bytes(r->machine), 1, 4 * MIB);
    put(r, "z", "last");
    applier_compact_all(r, applier_meta(r)->revision);
    assert_int_equal(put(r, long_key('k', "x"), "fits again").status, STATUS_OK);
}

static void a_key_may_be_as_long_as_a_request(void **state) {
    struct applier *r = *state;
    uint8_t *key = malloc(REQUEST_BYTES_MAX);
    assert_non_null(key);
    memset(key, 'k', REQUEST_BYTES_MAX);
    struct kv_op op = {.kind = KV_OP_PUT, .put.key = bytes_of(key, REQUEST_BYTES_MAX - 100)};
    struct kv_txn txn = {.success = &op, .success_count = 1};
    assert_int_equal(applier_txn(r, &txn).status, STATUS_OK);
    applier_flush(r);
    applier_restart(r);
    struct kv_range range = {.span.key = op.put.key};
    struct kv_response response = applier_range(r, &range);
    assert_int_equal(response.result.item_count, 1);
    assert_true(bytes_equal(response.result.items[0].key, op.put.key));
    free(key);
}

/* ---- Paths --------------------------------------------------------------------------------- */

/* Number n, which has revision n here. It jumps over the last two jumps of the one before it, if
 * they are equally long. */
static void each_version_jumps_over_one_less_than_a_power_of_two(void **state) {
    (void)state;
    static int64_t jumps[5001];
    uint8_t memory[2][KV_PATH_BYTES_MAX];
    struct kv_entry entry = {0}, next;
    for (int64_t n = 1; n <= 5000; n++) {
        struct kv_version version;
        struct kv_place place = {.revision = n, .sub = (uint32_t)(n % 3)};
        int64_t once = jumps[n - 1], twice = jumps[once];
        jumps[n] = n > 1 && n - 1 - once == once - twice ? twice : n - 1;
        kv__entry_follow(&entry, place, &next, &version, memory[n % 2]);
        assert_int_equal(next.count, n);
        assert_int_equal(next.place.revision, n);
        assert_int_equal(version.previous.revision, n - 1);
        assert_int_equal(version.jump.revision, jumps[n]);
        assert_int_equal(version.jump.sub, jumps[n] % 3);
        assert_int_equal((n - jumps[n]) & (n - jumps[n] + 1), 0);
        assert_true(next.path.len <= 13 * 3);
        entry = next;
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, applier_setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(long_keys_that_begin_alike_are_several),
        TEST(they_sort_among_the_short_ones),
        TEST(each_of_them_has_its_own_history),
        TEST(there_is_a_limit_to_keys_that_begin_alike),
        TEST(a_key_may_be_as_long_as_a_request),
        cmocka_unit_test(each_version_jumps_over_one_less_than_a_power_of_two),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

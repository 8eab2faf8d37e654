/* The table in memory, against one that is too simple to be wrong. */
#include "kv/memtable.h"
#include "kv/memtable_index.h"
#include "support/chance.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static int setup(void **state) {
    struct kv_memtable *memtable;
    assert_int_equal(kv__memtable_new(&memtable), STATUS_OK);
    *state = memtable;
    return 0;
}

static int teardown(void **state) {
    kv__memtable_free(*state);
    return 0;
}

static uint8_t *put(struct kv_memtable *memtable, const char *key, const char *record) {
    uint8_t *memory;
    size_t len = strlen(record);
    assert_int_equal(kv__memtable_put(memtable, bytes_of_text(key), len, &memory), STATUS_OK);
    memcpy(memory, record, len);
    return memory;
}

static void hide(struct kv_memtable *memtable, const char *key) {
    assert_int_equal(kv__memtable_delete(memtable, bytes_of_text(key)), STATUS_OK);
}

/* What the table says of a key: its record, "gone" for a tombstone, "" for nothing. */
static const char *look(const struct kv_memtable *memtable, const char *key) {
    static char text[64];
    const struct kv_memtable_node *node = kv__memtable_find(memtable, bytes_of_text(key));
    if (!node)
        return "";
    if (node->is_deleted)
        return "gone";
    struct bytes record = kv__memtable_record(node);
    snprintf(text, sizeof text, "%.*s", (int)record.len, (const char *)record.data);
    return text;
}

static const char *key_text(const struct kv_memtable_node *node) {
    static char text[64];
    if (!node)
        return "";
    snprintf(text, sizeof text, "%.*s", (int)node->key_len, (const char *)node->key);
    return text;
}

static const struct kv_memtable_node *seek(const struct kv_memtable *memtable, const char *key) {
    return kv__memtable_seek(memtable, bytes_of_text(key)).node;
}

/* ---- What it is ---------------------------------------------------------------------------- */

static void says_nothing_of_keys_it_never_saw(void **state) {
    assert_string_equal(look(*state, "a"), "");
    assert_null(seek(*state, "a"));
    assert_int_equal(kv__memtable_count(*state), 0);
    assert_int_equal(kv__memtable_bytes(*state), 0);
}

static void keeps_the_newest_record_of_a_key(void **state) {
    put(*state, "a", "one");
    put(*state, "a", "two");
    put(*state, "a", "a longer three");
    put(*state, "a", "four");
    assert_string_equal(look(*state, "a"), "four");
    assert_int_equal(kv__memtable_count(*state), 1);
}

static void a_record_that_fits_takes_the_old_ones_place(void **state) {
    uint8_t *first = put(*state, "a", "twelve bytes");
    size_t bytes = kv__memtable_bytes(*state);
    assert_ptr_equal(put(*state, "a", "and 12 more."), first);
    assert_ptr_equal(put(*state, "a", "fewer"), first);
    assert_ptr_equal(put(*state, "a", "12 once more"), first);
    assert_int_equal(kv__memtable_bytes(*state), bytes);
}

static void a_record_that_grows_takes_memory_of_its_own(void **state) {
    uint8_t *first = put(*state, "a", "short");
    size_t bytes = kv__memtable_bytes(*state);
    uint8_t *second = put(*state, "a", "what does not fit into five");
    assert_ptr_not_equal(second, first);
    assert_true(kv__memtable_bytes(*state) >= bytes + 27);
    assert_string_equal(look(*state, "a"), "what does not fit into five");
}

static void a_tombstone_hides_and_is_found(void **state) {
    put(*state, "a", "record");
    hide(*state, "a");
    hide(*state, "never there");
    assert_string_equal(look(*state, "a"), "gone");
    assert_string_equal(look(*state, "never there"), "gone");
    assert_null(kv__memtable_record(kv__memtable_find(*state, bytes_of_text("a"))).data);
    assert_int_equal(kv__memtable_count(*state), 2);
}

static void a_tombstone_takes_no_record_memory_and_gives_way_to_one(void **state) {
    uint8_t *first = put(*state, "a", "record");
    size_t bytes = kv__memtable_bytes(*state);
    hide(*state, "a");
    assert_int_equal(kv__memtable_bytes(*state), bytes);
    assert_ptr_equal(put(*state, "a", "RECORD"), first);
    hide(*state, "b");
    put(*state, "b", "risen");
    assert_string_equal(look(*state, "b"), "risen");
}

static void keys_are_ordered_as_unsigned_bytes_and_shorter_first(void **state) {
    const char *const in_order[] = {"\x01", "A",    "AA",   "AB",      "B",
                                    "\x7f", "\x80", "\xff", "\xff\xff"};
    const size_t at[] = {4, 8, 0, 6, 2, 7, 1, 5, 3};
    for (size_t i = 0; i < 9; i++)
        put(*state, in_order[at[i]], "r");
    struct kv_memtable_place place = kv__memtable_seek(*state, bytes_of(NULL, 0));
    for (size_t i = 0; i < 9; i++, place = kv__memtable_next(place))
        assert_string_equal(key_text(place.node), in_order[i]);
    assert_null(place.node);
}

static void seeks_the_first_key_at_or_after(void **state) {
    put(*state, "b", "r");
    put(*state, "d", "r");
    assert_string_equal(key_text(seek(*state, "a")), "b");
    assert_string_equal(key_text(seek(*state, "b")), "b");
    assert_string_equal(key_text(seek(*state, "ba")), "d");
    assert_null(seek(*state, "da"));
}

static void keys_may_hold_any_bytes(void **state) {
    const uint8_t key[] = {0, 0xff, 0};
    uint8_t *record;
    assert_int_equal(kv__memtable_put(*state, bytes_of(key, 3), 1, &record), STATUS_OK);
    *record = 'r';
    assert_non_null(kv__memtable_find(*state, bytes_of(key, 3)));
    assert_null(kv__memtable_find(*state, bytes_of(key, 2)));
}

static void takes_records_larger_than_a_chunk_of_memory(void **state) {
    for (size_t i = 0; i < 8; i++) {
        char key[2] = {(char)('a' + i), '\0'};
        uint8_t *record;
        size_t len = i % 2 ? 10 : VALUE_BYTES_MAX + i;
        assert_int_equal(kv__memtable_put(*state, bytes_of_text(key), len, &record), STATUS_OK);
        memset(record, 'a' + (int)i, len);
    }
    for (size_t i = 0; i < 8; i++) {
        char key[2] = {(char)('a' + i), '\0'};
        struct bytes record = kv__memtable_record(kv__memtable_find(*state, bytes_of_text(key)));
        assert_int_equal(record.data[0], 'a' + i);
        assert_int_equal(record.data[record.len - 1], 'a' + i);
    }
    assert_true(kv__memtable_bytes(*state) > 4 * VALUE_BYTES_MAX);
}

static uint32_t hash_of(struct kv_memtable_index *index, const uint8_t key[24]) {
    return kv__memtable_index_slot(index, bytes_of(key, 24))->hash;
}

/* In a hash that only multiplies, the second difference would undo the first. */
static void keys_that_differ_in_high_bits_have_different_hashes(void **state) {
    uint8_t key[24] = {0};
    struct kv_memtable_index index = {0};
    (void)state;
    assert_int_equal(kv__memtable_index_reserve(&index), STATUS_OK);
    uint32_t hash = hash_of(&index, key);
    key[7] = key[11] = key[15] = 0x80;
    assert_int_not_equal(hash_of(&index, key), hash);
    kv__memtable_index_free(&index);
}

/* ---- Visits -------------------------------------------------------------------------------- */

struct visit {
    char text[64];
    size_t left; /* visits until it has enough */
};

static enum status note(void *context, struct bytes key, struct bytes record) {
    struct visit *visit = context;
    size_t used = strlen(visit->text);
    snprintf(visit->text + used, sizeof visit->text - used, "%.*s=%.*s ", (int)key.len,
             (const char *)key.data, record.data ? (int)record.len : 1,
             record.data ? (const char *)record.data : "-");
    return --visit->left == 0 ? STATUS_DISK_FULL : STATUS_OK;
}

static void visits_records_and_tombstones_in_order(void **state) {
    struct visit visit = {.left = 100};
    put(*state, "b", "two");
    hide(*state, "c");
    put(*state, "a", "one");
    assert_int_equal(kv_memtable_each(*state, note, &visit), STATUS_OK);
    assert_string_equal(visit.text, "a=one b=two c=- ");
}

static void a_visit_ends_with_the_first_status_that_is_not_ok(void **state) {
    struct visit visit = {.left = 2};
    put(*state, "a", "1");
    put(*state, "b", "2");
    put(*state, "c", "3");
    assert_int_equal(kv_memtable_each(*state, note, &visit), STATUS_DISK_FULL);
    assert_string_equal(visit.text, "a=1 b=2 ");
}

/* ---- Against a dumb model ------------------------------------------------------------------ */

#define MODEL_KEYS 2000
#define MODEL_STEPS 100000

/* One row per key, in the keys' order. */
struct row {
    uint8_t key[12];
    size_t key_len;
    bool is_there;
    bool is_deleted;
    uint8_t fill; /* what all bytes of its record are */
    size_t len;
    size_t capacity; /* of the memory for its record */
};

static struct row rows[MODEL_KEYS];

static struct bytes row_key(const struct row *row) {
    return bytes_of(row->key, row->key_len);
}

static int row_compare(const void *a, const void *b) {
    return bytes_compare(row_key(a), row_key(b));
}

/* Random keys of few different bytes, so that many begin alike; a number makes each unique. */
static void make_rows(struct chance *chance) {
    for (size_t i = 0; i < MODEL_KEYS; i++) {
        struct row *row = &rows[i];
        *row = (struct row){0};
        size_t prefix = chance_below(chance, 8);
        for (size_t j = 0; j < prefix; j++)
            row->key[row->key_len++] = chance_one_in(chance, 2) ? 0 : 0xff;
        memcpy(row->key + row->key_len, (uint16_t[]){(uint16_t)i}, 2);
        row->key[row->key_len + 2] = 'k';
        row->key_len += 3;
    }
    qsort(rows, MODEL_KEYS, sizeof *rows, row_compare);
}

/* The memory that a put takes: none if the record fits where the older ones were. One that is only
 * a little longer gets half as much again, as it may go on growing. */
static size_t record_bytes(struct row *row) {
    if (row->is_deleted || row->len <= row->capacity)
        return 0;
    bool grows_slowly = row->len - row->capacity < row->capacity / 4;
    row->capacity = grows_slowly ? row->len + row->len / 2 : row->len;
    return row->capacity;
}

/* At most two pages of the tree are new, and a root. */
#define TREE_BYTES 5000

/* At least the record's memory, at most with the node, its padding, and its place in the order. */
static void assert_grown(struct row *row, bool was_there, size_t bytes) {
    size_t record = record_bytes(row);
    size_t node = sizeof(struct kv_memtable_node) + KV_MEMTABLE_INDEX_BYTES + row->key_len;
    if (was_there)
        node = 0;
    assert_true(bytes >= record + node);
    assert_true(bytes < record + node + 16 + (was_there ? 0 : TREE_BYTES));
}

static void change_row(struct kv_memtable *memtable, struct row *row, struct chance *chance) {
    row->is_there = true;
    row->is_deleted = chance_one_in(chance, 4);
    if (row->is_deleted) {
        assert_int_equal(kv__memtable_delete(memtable, row_key(row)), STATUS_OK);
    } else {
        uint8_t *record;
        row->len = 1 + chance_below(chance, chance_one_in(chance, 8) ? 2000 : 40);
        row->fill = (uint8_t)chance_next(chance);
        assert_int_equal(kv__memtable_put(memtable, row_key(row), row->len, &record), STATUS_OK);
        memset(record, row->fill, row->len);
    }
}

static void change_one(struct kv_memtable *memtable, struct chance *chance) {
    struct row *row = &rows[chance_below(chance, MODEL_KEYS)];
    size_t before = kv__memtable_bytes(memtable);
    bool was_there = row->is_there;
    change_row(memtable, row, chance);
    assert_grown(row, was_there, kv__memtable_bytes(memtable) - before);
}

static void assert_node_is(const struct kv_memtable_node *node, const struct row *row) {
    assert_non_null(node);
    assert_true(bytes_equal(kv__memtable_key(node), row_key(row)));
    assert_int_equal(node->is_deleted, row->is_deleted);
    struct bytes record = kv__memtable_record(node);
    assert_int_equal(record.len, row->is_deleted ? 0 : row->len);
    for (size_t i = 0; i < record.len; i++)
        assert_true(record.data[i] == row->fill);
}

static const struct row *first_row(size_t from) {
    while (from < MODEL_KEYS && !rows[from].is_there)
        from++;
    return from < MODEL_KEYS ? &rows[from] : NULL;
}

static void compare_at(const struct kv_memtable *memtable, size_t i) {
    const struct kv_memtable_node *found = kv__memtable_find(memtable, row_key(&rows[i]));
    const struct kv_memtable_node *sought = kv__memtable_seek(memtable, row_key(&rows[i])).node;
    if (rows[i].is_there)
        assert_node_is(found, &rows[i]);
    else
        assert_null(found);
    const struct row *first = first_row(i);
    if (first)
        assert_node_is(sought, first);
    else
        assert_null(sought);
}

static void compare_all(const struct kv_memtable *memtable) {
    struct kv_memtable_place place = kv__memtable_seek(memtable, bytes_of(NULL, 0));
    size_t count = 0;
    for (size_t i = 0; i < MODEL_KEYS; i++) {
        if (!rows[i].is_there)
            continue;
        assert_node_is(place.node, &rows[i]);
        place = kv__memtable_next(place);
        count++;
    }
    assert_null(place.node);
    assert_int_equal(kv__memtable_count(memtable), count);
}

static void does_what_a_dumb_table_does(void **state) {
    struct chance chance = chance_new();
    make_rows(&chance);
    for (size_t step = 0; step < MODEL_STEPS; step++) {
        change_one(*state, &chance);
        compare_at(*state, chance_below(&chance, MODEL_KEYS));
        if (step % (MODEL_STEPS / 50) == 0)
            compare_all(*state);
    }
    compare_all(*state);
}

static void does_the_same_after_its_index_is_dropped(void **state) {
    struct chance chance = chance_new();
    make_rows(&chance);
    for (size_t step = 0; step < MODEL_STEPS / 4; step++) {
        struct row *row = &rows[chance_below(&chance, MODEL_KEYS)];
        if (step == MODEL_KEYS / 4)
            kv__memtable_drop_index(*state);
        change_row(*state, row, &chance);
        compare_at(*state, chance_below(&chance, MODEL_KEYS));
    }
    compare_all(*state);
}

/* ---- Order --------------------------------------------------------------------------------- */

#define MANY 30000
#define LONG_KEY_BYTES 40

static char (*many)[LONG_KEY_BYTES];

static int compare_text(const void *a, const void *b) {
    return strcmp(a, b);
}

/* Keys that differ at their beginning, in their middle or at their end, some in ascending order. */
static void make_many(struct chance *chance) {
    static const char *const prefixes[] = {"/", "/registry/", "/registry/pods/default/0000",
                                           "/registry/leases/kube-system/"};
    many = calloc(MANY, sizeof *many);
    assert_non_null(many);
    for (unsigned i = 0; i < MANY; i++) {
        unsigned number = i % 5 == 0 ? i : (unsigned)chance_below(chance, 1000000000);
        (void)snprintf(many[i], LONG_KEY_BYTES, "%s%u%s", prefixes[chance_below(chance, 4)], number,
                       chance_one_in(chance, 4) ? "/x" : "");
    }
}

static void assert_sorted(const struct kv_memtable *memtable) {
    struct kv_memtable_place place = kv__memtable_seek(memtable, bytes_of(NULL, 0));
    for (size_t i = 0; i < MANY; i++) {
        if (i > 0 && strcmp(many[i], many[i - 1]) == 0)
            continue;
        assert_string_equal(key_text(place.node), many[i]);
        place = kv__memtable_next(place);
    }
    assert_null(place.node);
}

/* A key that is not there, and belongs right behind this one. */
static void assert_seek_behind(const struct kv_memtable *memtable, const char *key) {
    char behind[LONG_KEY_BYTES + 1];
    struct kv_memtable_place place = kv__memtable_seek(memtable, bytes_of_text(key));
    assert_string_equal(key_text(place.node), key);
    (void)snprintf(behind, sizeof behind, "%s\x01", key);
    assert_ptr_equal(seek(memtable, behind), kv__memtable_next(place).node);
}

static void keeps_many_keys_in_order_that_begin_alike(void **state) {
    struct chance chance = chance_new();
    make_many(&chance);
    for (size_t i = 0; i < MANY; i++)
        put(*state, many[i], "r");
    qsort(many, MANY, sizeof *many, compare_text);
    assert_sorted(*state);
    for (size_t i = 0; i < MANY; i++)
        assert_seek_behind(*state, many[i]);
    free(many);
}

static void a_place_stays_valid_when_nodes_are_added(void **state) {
    char key[16];
    put(*state, "k500", "r");
    put(*state, "k900", "r");
    struct kv_memtable_place place = kv__memtable_seek(*state, bytes_of_text("k500"));
    for (int i = 0; i < 900; i++) { /* enough to split its page */
        (void)snprintf(key, sizeof key, "k%03d", i);
        put(*state, key, "r");
    }
    assert_string_equal(key_text(place.node), "k500");
    assert_string_equal(key_text(kv__memtable_next(place).node), "k501");
}

static size_t count_in_order(const struct kv_memtable *memtable) {
    struct bytes last = {0};
    size_t count = 0;
    struct kv_memtable_place place = kv__memtable_seek(memtable, last);
    for (; place.node; place = kv__memtable_next(place), count++) {
        assert_true(bytes_compare(last, kv__memtable_key(place.node)) < 0);
        last = kv__memtable_key(place.node);
        assert_ptr_equal(kv__memtable_seek(memtable, last).node, place.node);
    }
    return count;
}

/* The tables meet in leaves, which a write to one of them splits, or copies for a pin. */
static void tables_that_take_turns_stay_in_order_beside_pins(void **state) {
    struct chance chance = chance_new();
    struct kv_memtable *pinned = NULL;
    size_t pinned_count = 0;
    char key[16];
    for (unsigned i = 0; i < 3000; i++) {
        int table = (int)chance_below(&chance, 4);
        (void)snprintf(key, sizeof key, "%c%05u", 'a' + table, table % 2 ? 99999 - i : i);
        put(*state, key, "r");
        if (!chance_one_in(&chance, 3))
            continue;
        if (pinned) {
            assert_int_equal(count_in_order(pinned), pinned_count);
            kv__memtable_unpin(pinned);
            pinned = NULL;
        } else {
            assert_int_equal(kv__memtable_pin(*state, &pinned), STATUS_OK);
            pinned_count = i + 1;
        }
    }
    kv__memtable_unpin(pinned);
    assert_int_equal(count_in_order(*state), 3000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(says_nothing_of_keys_it_never_saw),
        TEST(keeps_the_newest_record_of_a_key),
        TEST(a_record_that_fits_takes_the_old_ones_place),
        TEST(a_record_that_grows_takes_memory_of_its_own),
        TEST(a_tombstone_hides_and_is_found),
        TEST(a_tombstone_takes_no_record_memory_and_gives_way_to_one),
        TEST(keys_are_ordered_as_unsigned_bytes_and_shorter_first),
        TEST(seeks_the_first_key_at_or_after),
        TEST(keys_may_hold_any_bytes),
        TEST(takes_records_larger_than_a_chunk_of_memory),
        TEST(keys_that_differ_in_high_bits_have_different_hashes),
        TEST(visits_records_and_tombstones_in_order),
        TEST(a_visit_ends_with_the_first_status_that_is_not_ok),
        TEST(does_what_a_dumb_table_does),
        TEST(does_the_same_after_its_index_is_dropped),
        TEST(tables_that_take_turns_stay_in_order_beside_pins),
        TEST(a_place_stays_valid_when_nodes_are_added),
        TEST(keeps_many_keys_in_order_that_begin_alike),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

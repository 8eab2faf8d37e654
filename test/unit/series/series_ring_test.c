/* Records in a ring of blocks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "series/ring.h"

#define BLOCKS 3

static uint8_t data[BLOCKS * RING_BLOCK_BYTES];
static struct ring ring;

/* The record of a number: 1000 bytes, so that a block has 16 of them. */
#define RECORD_BYTES 1000
#define RECORDS_PER_BLOCK 16

static void add(unsigned number) {
    uint8_t record[RECORD_BYTES];
    memset(record, (int)number, sizeof record);
    if (ring_add(&ring, bytes_of(record, sizeof record)))
        return;
    ring_turn(&ring);
    assert_true(ring_add(&ring, bytes_of(record, sizeof record)));
}

/* All that the ring has are the records of these numbers. */
static void has(unsigned first, unsigned last) {
    struct ring_cursor cursor = ring_start(&ring);
    struct bytes record;
    for (unsigned i = first; i <= last; i++) {
        assert_true(ring_next(&ring, &cursor, &record));
        assert_int_equal(record.len, RECORD_BYTES);
        assert_int_equal(record.data[0], i);
        assert_int_equal(record.data[RECORD_BYTES - 1], i);
    }
    assert_false(ring_next(&ring, &cursor, &record));
}

static int begin(void **state) {
    (void)state;
    memset(data, 0, sizeof data);
    ring_open(&ring, data, BLOCKS);
    return 0;
}

static void begins_empty(void **state) {
    (void)state;
    has(1, 0);
}

static void replaces_the_oldest_block(void **state) {
    (void)state;
    for (unsigned i = 1; i <= 3 * RECORDS_PER_BLOCK; i++)
        add(i);
    has(1, 3 * RECORDS_PER_BLOCK);
    add(3 * RECORDS_PER_BLOCK + 1);
    has(RECORDS_PER_BLOCK + 1, 3 * RECORDS_PER_BLOCK + 1);
}

static void goes_on_after_it_was_opened_again(void **state) {
    (void)state;
    for (unsigned i = 1; i <= 70; i++) {
        add(i);
        ring_open(&ring, data, BLOCKS);
    }
    has(33, 70);
}

/* Whatever byte is damaged, the records before it are there, and those of other blocks. */
static void drops_what_follows_damage_in_its_block(void **state) {
    (void)state;
    for (unsigned i = 1; i <= RECORDS_PER_BLOCK; i++)
        add(i);
    for (size_t at = 0; at < RECORDS_PER_BLOCK * (RECORD_BYTES + 8); at += 97) {
        unsigned whole = (unsigned)(at / (RECORD_BYTES + 8));
        uint8_t *byte = data + RING_BLOCK_BYTES + 8 + at;
        *byte ^= 0x10;
        has(1, whole);
        *byte ^= 0x10;
    }
    has(1, RECORDS_PER_BLOCK);
}

static void finds_the_other_blocks_when_one_is_damaged(void **state) {
    (void)state;
    for (unsigned i = 1; i <= 3 * RECORDS_PER_BLOCK; i++)
        add(i);
    data[2 * RING_BLOCK_BYTES] ^= 1; /* the number of the second block */
    data[2 * RING_BLOCK_BYTES + 20] ^= 1;
    ring_open(&ring, data, BLOCKS);
    struct ring_cursor cursor = ring_start(&ring);
    struct bytes record;
    unsigned count = 0;
    while (ring_next(&ring, &cursor, &record))
        count++;
    assert_int_equal(count, 2 * RECORDS_PER_BLOCK);
}

/* What had followed a damaged record does not follow the one that takes its place. */
static void never_goes_on_with_records_of_an_earlier_run(void **state) {
    (void)state;
    for (unsigned i = 1; i <= 5; i++)
        add(i);
    data[RING_BLOCK_BYTES + 8 + 3 * (RECORD_BYTES + 8) + 100] ^= 1; /* in the fourth record */
    ring_open(&ring, data, BLOCKS);
    has(1, 3);
    uint8_t record[RECORD_BYTES] = {4}; /* as long, and different */
    assert_true(ring_add(&ring, bytes_of(record, sizeof record)));
    struct ring_cursor cursor = ring_start(&ring);
    struct bytes found;
    for (unsigned i = 1; i <= 4; i++)
        assert_true(ring_next(&ring, &cursor, &found));
    assert_memory_equal(found.data, record, sizeof record);
    assert_false(ring_next(&ring, &cursor, &found));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(begins_empty, begin),
        cmocka_unit_test_setup(replaces_the_oldest_block, begin),
        cmocka_unit_test_setup(goes_on_after_it_was_opened_again, begin),
        cmocka_unit_test_setup(drops_what_follows_damage_in_its_block, begin),
        cmocka_unit_test_setup(finds_the_other_blocks_when_one_is_damaged, begin),
        cmocka_unit_test_setup(never_goes_on_with_records_of_an_earlier_run, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

#include "store/lmdb/env.h"

#include "support/state_fixture.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

/* A state's file in memory, to be damaged. */
struct copy {
    uint8_t *data;
    size_t len;
};

static struct copy read_copy(const char *path) {
    struct stat info;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_true(fd >= 0);
    assert_int_equal(fstat(fd, &info), 0);
    struct copy copy = {.data = malloc((size_t)info.st_size), .len = (size_t)info.st_size};
    assert_non_null(copy.data);
    assert_int_equal(pread(fd, copy.data, copy.len, 0), copy.len);
    assert_int_equal(close(fd), 0);
    return copy;
}

struct counted {
    uint64_t records;
    uint64_t hash;
};

static enum status count(void *context, struct bytes key, struct bytes record) {
    struct counted *counted = context;
    struct bytes body;
    enum status status = kv__record_open(key, record, &body);
    counted->records++;
    if (status == STATUS_OK && key.data[0] != KV_TABLE_META)
        counted->hash += kv__record_hash(record);
    return status;
}

static enum status prove(const struct copy *copy, struct counted *ret_counted) {
    struct store_proof proof;
    *ret_counted = (struct counted){0};
    return store__pages_prove(bytes_of(copy->data, copy->len), count, ret_counted, &proof);
}

/* Keys that were put, changed and deleted in many flushes, so that there are branches, free pages
 * and large values. */
static void fill(struct state_fixture *f) {
    uint8_t large[20000];
    char key[32];
    memset(large, 0x5a, sizeof large);
    state_put_many(f, 1, 4000);
    state_flush(f);
    for (size_t round = 1; round <= 20; round++) {
        for (size_t i = round; i < 4000; i += 97) {
            (void)snprintf(key, sizeof key, "key-%06zu", i);
            if (round % 3 == 0)
                state_delete(f, key);
            else
                state_put(f, key, bytes_of(large, round * i % sizeof large));
        }
        state_flush(f);
    }
}

static struct copy make_copy(const struct temporary *t) {
    struct state_fixture f = {0};
    state_open(&f, t);
    fill(&f);
    state_close(&f);
    return read_copy(temporary_path(t, "data/state/data.mdb"));
}

static void proves_what_lmdb_wrote(void **state) {
    struct counted counted;
    struct copy copy = make_copy(*state);
    assert_int_equal(prove(&copy, &counted), STATUS_OK);
    assert_true(counted.records > 3000);
    free(copy.data);
}

static void sees_a_page_that_lies_over_its_neighbour(void **state) {
    struct counted counted, sound;
    struct copy copy = make_copy(*state);
    struct copy damaged = {.data = malloc(copy.len), .len = copy.len};
    struct store_pages pages;
    size_t found = 0;
    assert_non_null(damaged.data);
    assert_int_equal(prove(&copy, &sound), STATUS_OK);
    assert_int_equal(store__pages_open(bytes_of(copy.data, copy.len), &pages), STATUS_OK);
    for (size_t page = 2; page + 1 < pages.count; page++) {
        memcpy(damaged.data, copy.data, copy.len);
        memcpy(damaged.data + (page + 1) * pages.page_bytes, copy.data + page * pages.page_bytes,
               pages.page_bytes);
        if (prove(&damaged, &counted) != STATUS_OK)
            found++;
        else /* it was a free one, or the inside of a large value, whose record would tell */
            assert_int_equal(counted.hash, sound.hash);
    }
    assert_true(found > pages.main.leaf_pages);
    free(damaged.data);
    free(copy.data);
}

/* Whatever is changed: it is seen, or what the records say is the same. */
static void sees_any_damage_that_matters(void **state) {
    struct counted counted, sound;
    struct copy copy = make_copy(*state);
    uint64_t random = 12;
    assert_int_equal(prove(&copy, &sound), STATUS_OK);
    for (size_t i = 0; i < 3000; i++) {
        random = random * 6364136223846793005U + 1442695040888963407U;
        size_t at = (size_t)(random >> 20) % copy.len;
        if (i % 2 == 0) /* the heads and places of nodes are where it matters most */
            at = at / 4096 * 4096 + at % 64;
        uint8_t before = copy.data[at];
        copy.data[at] ^= (uint8_t)(1U << (random >> 60) % 8);
        if (prove(&copy, &counted) == STATUS_OK) {
            assert_int_equal(counted.hash, sound.hash);
            assert_int_equal(counted.records, sound.records);
        }
        copy.data[at] = before;
    }
    free(copy.data);
}

static void sees_any_missing_end(void **state) {
    struct counted counted;
    struct copy copy = make_copy(*state);
    struct store_pages pages;
    assert_int_equal(store__pages_open(bytes_of(copy.data, copy.len), &pages), STATUS_OK);
    copy.len = pages.count * pages.page_bytes;
    assert_int_equal(prove(&copy, &counted), STATUS_OK);
    for (copy.len--; copy.len > 4096; copy.len /= 2)
        assert_int_equal(prove(&copy, &counted), STATUS_CORRUPT);
    for (copy.len = 200; copy.len > 0; copy.len--)
        assert_int_equal(prove(&copy, &counted), STATUS_CORRUPT);
    free(copy.data);
}

static void expect_unwritten_without_either_meta_page(const struct temporary *t, bool is_expected) {
    size_t page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    for (size_t lost = 0; lost < 2; lost++) {
        struct copy copy = read_copy(temporary_path(t, "data/state/data.mdb"));
        const struct bytes file = bytes_of(copy.data, copy.len);
        assert_false(store__pages_is_unwritten(file, page_bytes));
        memset(copy.data + lost * page_bytes, 0, page_bytes);
        assert_int_equal(store__pages_is_unwritten(file, page_bytes), is_expected);
        free(copy.data);
    }
}

static void a_lost_meta_page_is_harmless_only_before_the_first_commit(void **state) {
    struct state_fixture f = {0};
    state_open(&f, *state);
    expect_unwritten_without_either_meta_page(*state, true);
    state_put_many(&f, 1, 1);
    state_flush(&f);
    expect_unwritten_without_either_meta_page(*state, false);
    state_close(&f);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, temporary_setup, temporary_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(proves_what_lmdb_wrote),
        TEST(sees_a_page_that_lies_over_its_neighbour),
        TEST(sees_any_damage_that_matters),
        TEST(sees_any_missing_end),
        TEST(a_lost_meta_page_is_harmless_only_before_the_first_commit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

#include "support/log_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void every_start_is_remembered(void **state) {
    struct log_fixture f = {0};
    uint64_t nonces[6];
    uint64_t nonce = 0;
    fixture_open(&f, *state);
    for (size_t i = 1; i <= 5; i++) {
        nonces[i] = f.summary.identity.start_nonce;
        fixture_reopen(&f, *state);
    }
    for (size_t i = 1; i <= 5; i++) {
        assert_int_equal(store_log_start_nonce(f.log, i, &nonce), STATUS_OK);
        assert_true(nonce == nonces[i]);
    }
    assert_int_equal(store_log_start_nonce(f.log, 6, &nonce), STATUS_OK);
    assert_true(nonce == f.summary.identity.start_nonce);
    assert_int_equal(store_log_start_nonce(f.log, 7, &nonce), STATUS_NOT_FOUND);
    assert_int_equal(store_log_start_nonce(f.log, 0, &nonce), STATUS_NOT_FOUND);
    fixture_close(&f);
}

/* More than a peer can miss in a year of crashes each minute. */
#define STARTS 600000

static uint64_t nonce_of(uint64_t counter) {
    return 2 * counter + 1;
}

/* Starts `from` to `to`, in few transactions. */
static void start_often(struct log_fixture *f, uint64_t from, uint64_t to) {
    struct store_demand demand = {.single_pages = 4096};
    struct store_writer writer;
    for (uint64_t i = from; i <= to;) {
        assert_int_equal(store__writer_begin(f->log->env, &demand, true, &writer), STATUS_OK);
        for (size_t n = 0; n < 100000 && i <= to; n++, i++)
            assert_int_equal(store__log_start_put(&writer, i, nonce_of(i)), STATUS_OK);
        assert_int_equal(store__writer_end(&writer, STATUS_OK), STATUS_OK);
    }
}

static void no_start_is_ever_forgotten(void **state) {
    struct log_fixture f = {0};
    uint64_t nonce = 0;
    fixture_open(&f, *state);
    uint64_t first_nonce = f.summary.identity.start_nonce;
    start_often(&f, 2, STARTS);
    assert_int_equal(store_log_start_nonce(f.log, 1, &nonce), STATUS_OK);
    assert_true(nonce == first_nonce);
    for (uint64_t i = 2; i <= STARTS; i += 997) {
        assert_int_equal(store_log_start_nonce(f.log, i, &nonce), STATUS_OK);
        assert_int_equal(nonce, nonce_of(i));
    }
    assert_in_range(store_log_file_bytes(f.log), 0, 32 * MIB);
    fixture_reopen(&f, *state);
    assert_int_equal(f.summary.identity.start_counter, STARTS + 1);
    fixture_append(&f, 1, 3, 1); /* entries still come last */
    fixture_reopen(&f, *state);
    assert_int_equal(f.summary.last_index, 3);
    fixture_close(&f);
}

static void a_start_that_fails_early_leaves_no_trace(void **state) {
    struct log_fixture f = {0};
    uint64_t nonce;
    fixture_open(&f, *state);
    for (int i = 0; i < 5; i++) {
        fixture_close(&f);
        struct kv_identity before = f.summary.identity;
        assert_int_equal(store_directory_open(temporary_path(*state, "data"), &f.directory),
                         STATUS_OK);
        assert_int_equal(store_log_open(f.directory, &f.options, &f.log, &f.summary), STATUS_OK);
        assert_int_equal(f.summary.identity.start_counter, 2);
        assert_true(f.summary.identity.start_nonce != before.start_nonce);
    }
    assert_int_equal(store_log_start_nonce(f.log, 2, &nonce), STATUS_NOT_FOUND);
    fixture_close(&f);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, temporary_setup, temporary_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(every_start_is_remembered),
        TEST(no_start_is_ever_forgotten),
        TEST(a_start_that_fails_early_leaves_no_trace),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

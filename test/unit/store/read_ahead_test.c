/* Scans of a state that is not in the page cache. */
#include "store/defragment.h"
#include "support/state_fixture.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/resource.h>

#include <cmocka.h>

static struct rusage usage_now(void) {
    struct rusage usage;
    assert_int_equal(getrusage(RUSAGE_SELF, &usage), 0);
    return usage;
}

/* Returns the number of pages with records. */
static uint64_t evict(struct store_env *env) {
    store__env_drop_pages(env);
    assert_int_equal(posix_fadvise(env->reserve.fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    return atomic_load(&env->record_pages);
}

static void defragmentation_does_not_wait_for_each_page(void **state) {
    struct state_fixture f = {0};
    struct store_defragment *defragment = NULL;
    struct store_state *copy = NULL;
    f.options.slice_bytes = 256 * KIB; /* so that steps begin in the middle of the tree */
    state_open(&f, *state);
    state_put_many(&f, 1, 100000);
    state_flush(&f);
    uint64_t pages = evict(f.state->env);

    long before = usage_now().ru_majflt;
    assert_int_equal(store_defragment_new(f.directory, f.state, 0, &defragment), STATUS_OK);
    while (!copy)
        assert_int_equal(store_defragment_step(defragment, &copy), STATUS_OK);
    assert_in_range(usage_now().ru_majflt - before, 0, pages / 4);
    store_defragment_free(defragment);
    store_state_close(copy);
    state_close(&f);
}

/* Leaves two neighbors of every twenty large values, as compactions do over time. */
static void put_scattered_values(struct state_fixture *f) {
    static const uint8_t value[3000];
    char key[16];
    for (int pass = 0; pass < 2; pass++) {
        for (int i = 0; i < 8000; i++) {
            (void)snprintf(key, sizeof key, "key-%06d", i);
            if (pass == 0)
                state_put(f, key, bytes_of(value, sizeof value));
            else if (i % 20 >= 2)
                state_delete(f, key);
        }
        state_flush(f);
    }
}

static enum status discard(void *context, struct bytes chunk) {
    (void)context;
    (void)chunk;
    return STATUS_OK;
}

static void a_snapshot_reads_scattered_values_ahead_and_little_else(void **state) {
    struct state_fixture f = {0};
    state_open(&f, *state);
    put_scattered_values(&f);
    uint64_t pages = evict(f.state->env);

    struct rusage before = usage_now();
    assert_int_equal(store_snapshot_save(f.state, 1, 0, discard, NULL), STATUS_OK);
    assert_in_range(usage_now().ru_majflt - before.ru_majflt, 0, pages / 4);
    assert_in_range((usage_now().ru_inblock - before.ru_inblock) * 512, 0,
                    2 * pages * f.state->env->page_bytes);
    state_close(&f);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_snapshot_reads_scattered_values_ahead_and_little_else,
                                        temporary_setup, temporary_teardown),
        cmocka_unit_test_setup_teardown(defragmentation_does_not_wait_for_each_page,
                                        temporary_setup, temporary_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

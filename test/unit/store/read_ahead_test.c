/* Scans of a state that is not in the page cache. */
#include "store/defragment.h"
#include "support/state_fixture.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/resource.h>

#include <cmocka.h>

static uint64_t major_faults(void) {
    struct rusage usage;
    assert_int_equal(getrusage(RUSAGE_SELF, &usage), 0);
    return (uint64_t)usage.ru_majflt;
}

static void defragmentation_does_not_wait_for_each_page(void **state) {
    struct state_fixture f = {0};
    struct store_defragment *defragment = NULL;
    struct store_state *copy = NULL;
    f.options.slice_bytes = 256 * KIB; /* so that steps begin in the middle of the tree */
    state_open(&f, *state);
    state_put_many(&f, 1, 100000);
    state_flush(&f);
    struct store_env *env = f.state->env;
    uint64_t pages = atomic_load(&env->record_pages);
    store__env_drop_pages(env);
    assert_int_equal(posix_fadvise(env->reserve.fd, 0, 0, POSIX_FADV_DONTNEED), 0);

    uint64_t before = major_faults();
    assert_int_equal(store_defragment_new(f.directory, f.state, 0, &defragment), STATUS_OK);
    while (!copy)
        assert_int_equal(store_defragment_step(defragment, &copy), STATUS_OK);
    assert_in_range(major_faults() - before, 0, pages / 4);
    store_defragment_free(defragment);
    store_state_close(copy);
    state_close(&f);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(defragmentation_does_not_wait_for_each_page,
                                        temporary_setup, temporary_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* A wait for CPU time ends by work or by an interrupt, long before its timeout. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "os/cpu_timer.h"
#include "os/thread.h"

#include <stdatomic.h>

#define DAY_MS 86400000

static void *spin(void *is_done) {
    while (!atomic_load((atomic_bool *)is_done))
        continue;
    return NULL;
}

static void ends_when_another_thread_has_worked(void **state) {
    struct cpu_timer timer;
    atomic_bool is_done = false;
    (void)state;
    cpu_timer_init(&timer);
    if (!timer.is_open)
        skip();
    clock_t before = clock();
    pthread_t worker = thread_start("spin", spin, &is_done);
    cpu_timer_wait(&timer, 100, DAY_MS);
    assert_true(clock() - before >= CLOCKS_PER_SEC / 20);
    is_done = true;
    assert_int_equal(pthread_join(worker, NULL), 0);
    cpu_timer_interrupt(pthread_self());
    cpu_timer_wait(&timer, DAY_MS, DAY_MS);
    cpu_timer_close(&timer);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(ends_when_another_thread_has_worked)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

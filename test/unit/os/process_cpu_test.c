#include "os/busy_poll.h"
#include "os/process.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <time.h>

#include <cmocka.h>

static uint64_t kernel_cpu_ms(void) {
    return (uint64_t)clock() / (CLOCKS_PER_SEC / 1000);
}

/* Replaces the module's, because a loaded machine does not poll. All time so far was polling. */
uint64_t busy_poll_cpu_us(void) {
    return (kernel_cpu_ms() + 1) * 1000;
}

static void cpu_time_includes_polling_and_the_time_of_work_does_not(void **state) {
    struct process_use use;
    (void)state;
    while (kernel_cpu_ms() < 50)
        continue;
    process_read(&use);
    assert_in_range(use.cpu_ms, 50, kernel_cpu_ms());
    assert_true(use.polling_cpu_ms >= 50);
    assert_int_equal(process_work_cpu_ms(), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cpu_time_includes_polling_and_the_time_of_work_does_not),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

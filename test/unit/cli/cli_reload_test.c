/* `mirror -exec`: when the reload runs. */
#include "cli/served.h"
#include "cli/shared_clock.h"
#include "support/assertions.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* Longer than the interval of retries, and shorter than that of an idle mirror's rereads. */
#define RETRY_DUE_MS 20000

/* Each reload prints its number, and exits with the number that the file `status` has. */
#define RELOAD "echo >>$TMPDIR/runs; echo reload $(wc -l <$TMPDIR/runs); exit $(cat $TMPDIR/status)"

static void start_mirror(const struct temporary *folder, const char *status) {
    char command[2 * TEMPORARY_PATH_BYTES];
    temporary_write(folder, "reload", RELOAD);
    temporary_write(folder, "status", status);
    backed_up_put(&backup.clusters[0], "c/a", "1");
    snprintf(command, sizeof command, "mirror c/ %s -exec sh<$TMPDIR/reload",
             temporary_path(folder, "out"));
    served_start(command, NULL);
    SERVE_UNTIL(served_has_printed("reload 1") && served.watch_count == 1);
}

static void a_failed_reload_is_repeated_without_a_change(void **state) {
    start_mirror(*state, "1");
    temporary_write(*state, "status", "0");
    *shared_now_ms += RETRY_DUE_MS;
    SERVE_UNTIL(served_has_printed("reload 2"));
}

static void a_successful_reload_is_not_repeated_by_a_reread(void **state) {
    start_mirror(*state, "0");
    *shared_now_ms += 3600000;
    SERVE_UNTIL(served.watch_count == 2);
    assert_false(served_has_printed("reload 2"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, served_setup, served_teardown)

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        TEST(a_failed_reload_is_repeated_without_a_change),
        TEST(a_successful_reload_is_not_repeated_by_a_reread),
    };
    served_main(argc, argv);
    return cmocka_run_group_tests(tests, NULL, NULL);
}

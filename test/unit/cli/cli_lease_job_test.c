/* `lock`, `elect` and `register`: a job runs only while it may, and leaves nothing behind. The
 * server numbers the CLI's leases from 1. */
#include "cli/served.h"
#include "cli/shared_clock.h"
#include "phalanx/line/exit.h"
#include "phalanx/shared/process/job.h"
#include "support/assertions.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>

#include <cmocka.h>

/* Both run until a line is typed, and then exit with that number. */
#define SERVICE "echo started; read code; exit $code"
#define STUBBORN \
    "trap 'echo notified' TERM; exec 3<&0; (trap '' TERM; " SERVICE ") <&3 & wait $!; wait $!"
#define BACKGROUND "exec 3<&0; (read line <&3; echo finished) & "

static struct backed_up *const cluster = &backup.clusters[0];

static void await_output(const char *text) {
    while (!served_has_printed(text))
        served_poll(text);
}

static void await_keys(const char *keys) {
    while (strcmp(served_keys(), keys) != 0)
        served_poll(keys);
}

/* The first renewal may have been sent before the call, and the third shows that the second has
 * taken effect. */
static void await_renewal(void) {
    size_t count = served.counts[KV_LEASE_RENEW] + 3;
    SERVE_UNTIL(served.counts[KV_LEASE_RENEW] >= count);
}

static void start_job(const char *command, const char *script) {
    served_start(command, script);
    await_output("started");
}

static void expect_still_running(void) {
    served_type("7\n");
    assert_int_equal(served_finish(), 7);
}

static void revoke_lease(int64_t lease) {
    assert_ok(
        backed_up_write(cluster, (struct kv_request){KV_LEASE_REVOKE, .lease = lease}).status);
}

static void signal_cli(int number) {
    assert_int_equal(kill(served.cli, number), 0);
}

/* ---- The job --------------------------------------------------------------------------------- */

static void a_killed_register_leaves_no_process_running(void **state) {
    (void)state;
    start_job("register k v", BACKGROUND SERVICE);
    signal_cli(SIGKILL);
    assert_int_equal(served_finish(), 128 + SIGKILL);
    assert_false(served_has_printed("finished"));
}

static void a_job_that_ignores_sigterm_is_killed_after_the_grace_period(void **state) {
    (void)state;
    start_job("register k v", STUBBORN);
    signal_cli(SIGKILL);
    await_output("notified");
    *shared_now_ms += CLI_JOB_GRACE_MS;
    assert_int_equal(served_finish(), 128 + SIGKILL);
}

static void a_killed_supervisor_leaves_no_process_running(void **state) {
    (void)state;
    served_start("lock l", BACKGROUND "kill -KILL $PPID; wait");
    assert_int_equal(served_finish(), 128 + SIGKILL);
    assert_string_equal(served_keys(), "");
}

static void signals_reach_the_command(void **state) {
    (void)state;
    start_job("lock l", SERVICE);
    signal_cli(SIGUSR1);
    assert_int_equal(served_finish(), 128 + SIGUSR1);
    assert_string_equal(served.output, "started\n");
    assert_string_equal(served_keys(), "");
}

static void every_stop_signal_of_an_image_reaches_the_command(void **state) {
    (void)state;
    const char *const commands[] = {"lock l", "elect e v", "register k v"};
    const int numbers[] = {SIGWINCH, SIGPWR, SIGALRM, SIGPIPE, SIGRTMIN, SIGRTMIN + 3, SIGRTMAX};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        char script[100];
        (void)snprintf(script, sizeof script,
                       "trap 'exit 7' %d; echo started; while sleep 0.01; do :; done", numbers[i]);
        for (size_t j = 0; j < sizeof commands / sizeof commands[0]; j++) {
            start_job(commands[j], script);
            signal_cli(numbers[i]);
            assert_int_equal(served_finish(), 7);
        }
    }
}

static void a_command_that_handles_a_signal_decides_the_status(void **state) {
    (void)state;
    start_job("lock l", STUBBORN);
    signal_cli(SIGTERM);
    await_output("notified");
    assert_string_equal(served_keys(), "l/1=");
    expect_still_running();
}

static void malformed_arguments_send_no_request(void **state) {
    (void)state;
    const char *const commands[] = {"lock  -- true", "elect e -wait 1s", "register  v -- true",
                                    "register k -- echo v"};
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++)
        assert_int_equal(served_run(commands[i]), CLI_EXIT_USAGE);
    assert_int_equal(served.counts[KV_TXN], 0);
}

static void a_command_that_cannot_start_releases_the_lock(void **state) {
    (void)state;
    assert_int_equal(served_run("lock l -- /missing"), 127);
    assert_int_equal(served_run("lock l -- /dev/null"), 126);
    assert_string_equal(served_keys(), "");
}

static void a_lock_is_held_for_the_background_work_of_a_successful_command(void **state) {
    (void)state;
    served_start("lock l -ttl 1", BACKGROUND "exit 0");
    await_output("waiting for the processes");
    assert_string_equal(served_keys(), "l/1=");
    served_type("\n");
    assert_int_equal(served_finish(), 0);
    assert_contains(served.output, "finished");
    served_start("lock l -ttl 1", BACKGROUND "exit 0");
    await_output("waiting for the processes");
    signal_cli(SIGTERM);
    assert_int_equal(served_finish(), 128 + SIGTERM);
}

static void other_background_processes_are_stopped(void **state) {
    (void)state;
    served_start("lock l", BACKGROUND "exit 3");
    assert_int_equal(served_finish(), 3);
    assert_contains(served.output, "stopped the processes");
    served_start("register k v", BACKGROUND "exit 0");
    assert_int_equal(served_finish(), 0);
    assert_contains(served.output, "stopped the processes");
}

static void a_daemon_outlives_the_lock(void **state) {
    (void)state;
    start_job("lock l", "exec 3<&0; setsid sh -c 'echo started; read line; echo finished' <&3 &");
    await_keys("");
    served_type("\n");
    assert_int_equal(served_finish(), 0);
    assert_contains(served.output, "finished");
}

/* ---- Locks ----------------------------------------------------------------------------------- */

static void a_lock_waits_for_all_older_keys_and_no_newer_one(void **state) {
    (void)state;
    backed_up_put(cluster, "l/a", "");
    backed_up_put(cluster, "l/b", "");
    backed_up_put(cluster, "lx", "");
    served_start("lock l", "echo $PHALANX_LOCK_KEY $PHALANX_LOCK_REVISION");
    SERVE_UNTIL(served.watch_count == 1);
    backed_up_put(cluster, "l/c", "");
    backed_up_put(cluster, "l/b", NULL);
    SERVE_UNTIL(served.watch_count == 2);
    assert_string_equal(served.output, "");
    backed_up_put(cluster, "l/a", NULL);
    assert_int_equal(served_finish(), 0);
    assert_string_equal(served.output, "l/1 5\n");
    assert_string_equal(served_keys(), "l/c= lx=");
}

static void a_waiter_that_gives_up_or_loses_its_key_never_runs(void **state) {
    (void)state;
    backed_up_put(cluster, "l/a", "");
    backed_up_put(cluster, "l/b", "");
    served_start("lock l -wait 1h", SERVICE);
    await_output("waiting");
    backed_up_put(cluster, "l/1", NULL);
    backed_up_put(cluster, "l/b", NULL);
    assert_int_equal(served_finish(), CLI_EXIT_ERROR);
    assert_contains(served.output, "l/1 was deleted");
    assert_int_equal(served_run("lock l -wait 0s -- true"), CLI_EXIT_GAVE_UP);
    assert_contains(served.output, "giving up");
    assert_string_equal(served_keys(), "l/a=");
    served_start("lock l -ttl 1 -wait 1h", SERVICE);
    await_output("waiting");
    revoke_lease(3);
    assert_int_equal(served_finish(), CLI_EXIT_ERROR);
}

static void a_refused_request_never_runs_the_job(void **state) {
    (void)state;
    const enum kv_operation operations[] = {KV_RANGE, KV_TXN, KV_LEASE_GRANT};
    for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++) {
        served.denies[operations[i]] = true;
        assert_int_equal(served_run("lock l -- true"), CLI_EXIT_ERROR);
        served.denies[operations[i]] = false;
        assert_string_equal(served_keys(), "");
    }
    served.denies[KV_TXN] = true;
    assert_int_equal(served_run("register k v -- true"), CLI_EXIT_ERROR);
}

static void a_repeated_request_keeps_its_place_in_the_queue(void **state) {
    (void)state;
    backed_up_put(cluster, "l/1", "");
    backed_up_put(cluster, "l/a", "");
    served_start("lock l", NULL);
    await_output("l/1\t2\n");
    backed_up_put(cluster, "l/1", NULL);
    assert_int_equal(served_finish(), CLI_EXIT_ERROR);
}

static void a_job_whose_key_was_replaced_is_stopped_and_fails(void **state) {
    (void)state;
    start_job("lock l", STUBBORN);
    backed_up_put(cluster, "l/1", NULL);
    backed_up_put(cluster, "l/1", "");
    await_output("notified");
    served_type("0\n");
    assert_int_equal(served_finish(), CLI_EXIT_ERROR);
    assert_contains(served.output, "another client may hold the lock");
    assert_false(served_has_printed("not renewed"));
}

static void renewals_extend_the_deadline_of_the_job(void **state) {
    (void)state;
    start_job("lock l -ttl 1", SERVICE);
    for (int i = 0; i < 2; i++) {
        *shared_now_ms += 600;
        await_renewal();
    }
    expect_still_running();
    assert_string_equal(served.output, "started\n");
}

static void without_renewals_the_job_ends_before_the_lease(void **state) {
    (void)state;
    served.denies[KV_LEASE_RENEW] = true;
    start_job("lock l -ttl 100", STUBBORN);
    *shared_now_ms += 88000;
    await_output("notified");
    served_type("0\n");
    assert_int_equal(served_finish(), CLI_EXIT_ERROR);
    assert_contains(served.output, "not renewed in time");
    start_job("lock l -ttl 100", STUBBORN);
    *shared_now_ms += 98000;
    assert_int_equal(served_finish(), 128 + SIGKILL);
    served_start("lock l -ttl 100", NULL);
    await_output("l/3");
    *shared_now_ms += 98000;
    assert_int_equal(served_finish(), CLI_EXIT_ERROR);
}

static void after_an_outage_a_job_starts_only_with_a_renewed_lease(void **state) {
    (void)state;
    served.denies[KV_LEASE_RENEW] = true;
    backed_up_put(cluster, "l/a", "");
    served_start("lock l -ttl 100", SERVICE);
    SERVE_UNTIL(served.watch_count == 1);
    *shared_now_ms += 80000;
    backed_up_put(cluster, "l/a", NULL);
    await_renewal();
    assert_false(served_has_printed("started"));
    served.denies[KV_LEASE_RENEW] = false;
    expect_still_running();
}

static void outlast_timeout(enum kv_operation operation, const char *output) {
    size_t count = served.counts[operation];
    served.is_unavailable = true;
    SERVE_UNTIL(served.counts[operation] > count);
    *shared_now_ms += 60000;
    await_output(output);
    served.is_unavailable = false;
    for (count = served.counts[operation]; served.counts[operation] == count;
         served_poll("a retry"))
        *shared_now_ms += 5; /* a retry may have failed already, and back off */
}

static void a_waiter_keeps_its_place_and_a_service_starts_in_an_outage(void **state) {
    (void)state;
    backed_up_put(cluster, "l/a", "");
    served_start("lock l -ttl 1000", SERVICE);
    SERVE_UNTIL(served.watch_count == 1 && served.counts[KV_LEASE_RENEW] > 0);
    backed_up_put(cluster, "l/a", NULL);
    outlast_timeout(KV_RANGE, "lock:");
    expect_still_running();
    backed_up_put(cluster, "k", "old");
    served_start("register k v", SERVICE);
    outlast_timeout(KV_TXN, "started");
    await_keys("k=v");
    expect_still_running();
}

static void an_election_shows_its_oldest_candidate(void **state) {
    (void)state;
    served_start("elect e me", NULL);
    await_output("e/1");
    assert_string_equal(served_keys(), "e/1=me");
    signal_cli(SIGUSR1); /* ignored without a job */
    signal_cli(SIGTERM);
    assert_int_equal(served_finish(), 128 + SIGTERM);
    assert_string_equal(served_keys(), "");
    served_start("elect e", NULL);
    backed_up_put(cluster, "e/b", "first");
    await_output("first");
    size_t reads = served.counts[KV_RANGE];
    backed_up_put(cluster, "e/a", "second");
    SERVE_UNTIL(served.counts[KV_RANGE] > reads);
    backed_up_put(cluster, "e/b", NULL);
    await_output("second\n");
    assert_string_equal(served.output, "first\nsecond\n");
}

/* ---- Registrations --------------------------------------------------------------------------- */

static void a_registration_replaces_a_predecessor_and_spares_a_successor(void **state) {
    (void)state;
    backed_up_put(cluster, "k", "old");
    start_job("register k own", SERVICE);
    await_keys("k=own");
    backed_up_put(cluster, "k", "new");
    await_output("another client");
    assert_string_equal(served_keys(), "k=new");
    backed_up_put(cluster, "k", NULL);
    await_keys("k=own");
    for (; !served_has_printed("k: registered"); served_poll("k: registered"))
        *shared_now_ms += 50;
    backed_up_put(cluster, "k", "new");
    expect_still_running();
    assert_string_equal(served_keys(), "k=new");
    assert_int_equal(served.counts[KV_LEASE_GRANT], 1);
}

static void a_service_outlives_its_lease_and_registers_again(void **state) {
    (void)state;
    start_job("register k v -ttl 100", SERVICE);
    await_keys("k=v");
    served.denies[KV_LEASE_RENEW] = true;
    revoke_lease(1);
    await_keys("k=v");
    *shared_now_ms += 200000;
    for (size_t count = served.counts[KV_LEASE_RENEW] + 3; served.counts[KV_LEASE_RENEW] < count;) {
        *shared_now_ms += 1000; /* denied renewals back off */
        served_poll("three renewals");
    }
    expect_still_running();
    assert_string_equal(served_keys(), "");
}

static void a_service_is_registered_only_while_its_check_passes(void **state) {
    const char *check = temporary_path(*state, "check");
    FILE *file = fopen(check, "w");
    assert_int_equal(fclose(file), 0);
    start_job("register k v -check true<$TMPDIR/check", SERVICE);
    await_keys("k=v");
    SERVE_UNTIL(served.watch_count == 1); /* an earlier delete would be repaired without a check */
    assert_int_equal(unlink(check), 0);
    backed_up_write(cluster,
                    (struct kv_request){KV_DELETE, .key = bytes_of_text("k")}); /* ends its wait */
    await_output("the check fails");
    assert_string_equal(served_keys(), "");
    assert_int_equal(served.counts[KV_LEASE_REVOKE], 1);
    expect_still_running();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, served_setup, served_teardown)

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        TEST(a_killed_register_leaves_no_process_running),
        TEST(a_job_that_ignores_sigterm_is_killed_after_the_grace_period),
        TEST(a_killed_supervisor_leaves_no_process_running),
        TEST(signals_reach_the_command),
        TEST(every_stop_signal_of_an_image_reaches_the_command),
        TEST(a_command_that_handles_a_signal_decides_the_status),
        TEST(malformed_arguments_send_no_request),
        TEST(a_command_that_cannot_start_releases_the_lock),
        TEST(a_lock_is_held_for_the_background_work_of_a_successful_command),
        TEST(other_background_processes_are_stopped),
        TEST(a_daemon_outlives_the_lock),
        TEST(a_lock_waits_for_all_older_keys_and_no_newer_one),
        TEST(a_waiter_that_gives_up_or_loses_its_key_never_runs),
        TEST(a_refused_request_never_runs_the_job),
        TEST(a_repeated_request_keeps_its_place_in_the_queue),
        TEST(a_job_whose_key_was_replaced_is_stopped_and_fails),
        TEST(renewals_extend_the_deadline_of_the_job),
        TEST(without_renewals_the_job_ends_before_the_lease),
        TEST(after_an_outage_a_job_starts_only_with_a_renewed_lease),
        TEST(a_waiter_keeps_its_place_and_a_service_starts_in_an_outage),
        TEST(an_election_shows_its_oldest_candidate),
        TEST(a_registration_replaces_a_predecessor_and_spares_a_successor),
        TEST(a_service_outlives_its_lease_and_registers_again),
        TEST(a_service_is_registered_only_while_its_check_passes),
    };
    served_main(argc, argv);
    return cmocka_run_group_tests(tests, NULL, NULL);
}

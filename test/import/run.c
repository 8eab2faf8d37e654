/* The operator imports, and presses Ctrl-C once the applications have stopped. After a failure, the
 * operator does what the messages advise: import again with -replace, or with -merge. */
#include "phalanx/commands.h"
#include "world.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define START_AT_MS 1000000
#define SETTLE_MS 120000 /* longer than any outage and the backoff after it */

static const char *source_addresses, *target_addresses;

/* Until the first copy has finished, Ctrl-C would kill the process. */
static bool takes_interrupts(void) {
    struct sigaction action;
    CHECK(sigaction(SIGINT, NULL, &action) == 0);
    return action.sa_handler != SIG_DFL;
}

void run_tick(void) {
    if (world.follows && world.now_ms == world.interrupt_at_ms) {
        if (takes_interrupts()) {
            world_trace("Ctrl-C");
            CHECK(raise(SIGINT) == 0);
        } else {
            world.interrupt_at_ms += 1000;
        }
    }
    if (world.now_ms > world.deadline_at_ms)
        world_fail("the import does not end");
}

/* Returns all that the CLI has printed in `ret_output`. */
static enum cli_exit import(const char **ret_output) {
    const char *words[10] = {"import", "-source", source_addresses, "-addr", target_addresses,
                             "-o",     "json"};
    size_t count = 7;
    if (world.mode != MODE_ALONE)
        words[count++] = world.mode == MODE_MERGE ? "-merge" : "-replace";
    if (world.follows)
        words[count++] = "-follow";
    world_trace("import -source %s -addr %s, mode %d%s, faults %#x, round trip %" PRIu64 " ms",
                source_addresses, target_addresses, world.mode, world.follows ? ", -follow" : "",
                world.faults, world.round_trip_ms);
    world.start_revision = cluster_revision(world_target());
    off_t start = lseek(STDOUT_FILENO, 0, SEEK_CUR);
    enum cli_exit end = cli_run(count, words);
    size_t size = (size_t)(lseek(STDOUT_FILENO, 0, SEEK_CUR) - start);
    char *output = calloc(size + 1, 1);
    CHECK(output != NULL && pread(STDOUT_FILENO, output, size, start) == (ssize_t)size);
    world_trace("exit %d", end);
    faults_deliver_delayed();
    *ret_output = output;
    return end;
}

/* Without any fault, and without -follow. */
static void import_calmly(const char *when) {
    const char *output;
    world.faults = 0;
    world.follows = false;
    world.deadline_at_ms = world.now_ms + 2 * SETTLE_MS;
    world_elapse(world.faults_end_at_ms != 0 ? SETTLE_MS : 0);
    enum cli_exit end = import(&output);
    if (end != CLI_EXIT_OK)
        world_fail("the import %s fails with status %d", when, end);
    checks_expect_equal(output);
}

/* The target may hold an earlier import, and keys of its own if the mode allows them. */
static void prepare_target(void) {
    if (world_below(3) == 0) {
        import_calmly("before the faults");
        for (uint64_t i = world.mode == MODE_ALONE ? 0 : world_below(10); i > 0; i--)
            applications_write();
        world.has_import_written = false;
    }
    world.has_other_key = world.mode != MODE_ALONE && world_below(2) == 0;
    if (world.has_other_key) {
        cluster_put(world_target(), OTHER_KEY, "1", 0);
        cluster_put(world_target(), "key/0", "other", 0);
    }
}

static void plan_faults(void) {
    faults_choose();
    world.follows = world.mode != MODE_MERGE && world_below(4) > 0;
    world.is_patient = world_below(2) == 0;
    world.faults_end_at_ms = (world.now_ms / 1000 + 1 + world_below(120)) * 1000;
    world.interrupt_at_ms =
        world.faults_end_at_ms + (world.is_patient ? SETTLE_MS : 1000 * (2 + world_below(30)));
    world.writes_end_at_ms = world_below(2) == 0 ? world.interrupt_at_ms : world.faults_end_at_ms;
    world.deadline_at_ms = world.interrupt_at_ms + 2 * SETTLE_MS;
}

/* The move from a data center to a distant cloud. */
static void run_distant(void) {
    world.round_trip_ms = 200;
    applications_register(1000);
    world.follows = true;
    world.writes_end_at_ms = world.interrupt_at_ms = world.now_ms + 30000;
    world.deadline_at_ms = world.interrupt_at_ms + 15000;
    const char *output;
    enum cli_exit end = import(&output);
    checks_after_exit(end, output);
    if (strstr(output, "phalanx: ") != NULL)
        world_fail("a distant import without faults has printed an error");
}

static void run_with_faults(void) {
    world.round_trip_ms = 1U << world_below(8);
    prepare_target();
    plan_faults();
    const char *output;
    enum cli_exit end = import(&output);
    checks_after_exit(end, output);
    if (end == CLI_EXIT_OK)
        return;
    world.mode = world.mode == MODE_MERGE ? MODE_MERGE : MODE_REPLACE;
    import_calmly("that the message advises");
}

void run_seed(uint64_t seed) {
    world.random = sim_random_of(seed, SIM_STREAM_FAULTS);
    world.now_ms = START_AT_MS;
    world.servers[PORT_SOURCE].cluster = world.servers[PORT_SOURCE_2].cluster = cluster_new(1);
    world.servers[PORT_TARGET].cluster = world.servers[PORT_TARGET_2].cluster = cluster_new(2);
    source_addresses = world_below(2) == 0 ? "127.0.0.1:1" : "127.0.0.1:1,127.0.0.1:2";
    target_addresses = world_below(2) == 0 ? "127.0.0.1:3" : "127.0.0.1:3,127.0.0.1:4";
    world.mode = (enum mode)world_below(3);
    world.key_count = 1U << world_below(9);
    applications_fill();
    if (seed % 100 == 0 && world.mode != MODE_MERGE)
        run_distant();
    else
        run_with_faults();
}

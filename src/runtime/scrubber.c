#include "runtime/scrubber.h"

#include "os/clock.h"
#include "os/logger.h"
#include "os/worker.h"
#include "runtime/damage.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

/* Slices a second: short enough that no read transaction keeps pages for long. */
#define SLICES_PER_SECOND 20

/* The pause between two passes, so that a small store is not read all the time. */
#define REST_SECONDS 10

/* Under a limit of bytes: the records of a slice, and what a slice costs besides their bytes. */
#define SHORT_SLICE_RECORDS 32
#define SLICE_OVERHEAD_BYTES (4 * KIB)

/* Beyond this much of a pass, the limit of bytes is lower. So a small store is checked within
 * seconds, and a large one costs an idle node less CPU than its heartbeats. */
#define QUICK_BYTES (8 * MIB)
#define SLOWDOWN 4

/* Of one store, under a limit of bytes. */
struct pace {
    uint64_t due_ms;     /* when the next burst may begin */
    uint64_t pass_bytes; /* read in this pass */
};

struct scrubber {
    struct store_log *log;
    struct state_refs *states;
    uint64_t records_per_second;
    uint64_t bytes_per_second;
    struct pace log_pace;
    struct pace state_pace;
    struct store_scrub log_scrub;
    struct store_scrub state_scrub;
    _Atomic uint64_t damaged;
    struct worker worker;
};

/* "A node that may have forgotten an ack may return only as a new identity": the next start
 * enforces this. */
static _Noreturn void die_of_log_damage(const struct store_scrub *scrub) {
    log_error("the log is corrupt; this node restarts to repair it",
              log_u64("damaged", scrub->damaged));
    damage_start_again();
}

static void report_state_damage(struct scrubber *s) {
    log_error("the state is corrupt", log_u64("damaged", s->state_scrub.damaged),
              log_u64("mismatches", s->state_scrub.mismatches),
              log_u64("walks", s->state_scrub.walks));
    atomic_store(&s->damaged, s->state_scrub.damaged + s->state_scrub.mismatches);
}

static void scrub_log(struct scrubber *s, size_t records) {
    enum status status = store_log_scrub(s->log, &s->log_scrub, records);
    if (status == STATUS_CORRUPT)
        die_of_log_damage(&s->log_scrub);
    if (status != STATUS_OK)
        log_warn("log scrub", log_status("status", status));
}

static void scrub_state(struct scrubber *s, size_t records) {
    struct state_ref *held = state_hold(s->states);
    enum status status = store_state_scrub(held->store, &s->state_scrub, records);
    state_release(s->states, held);
    if (status == STATUS_CORRUPT)
        report_state_damage(s);
    else if (status != STATUS_OK)
        log_warn("state scrub", log_status("status", status));
}

/* These three return how long to sleep afterwards, in milliseconds. */
static uint64_t scrub_by_records(struct scrubber *s) {
    size_t records = (size_t)(s->records_per_second / SLICES_PER_SECOND) + 1;
    scrub_log(s, records);
    scrub_state(s, records);
    return 1000 / SLICES_PER_SECOND;
}

/* A second's work at once, since a wakeup costs more than a slice. */
static uint64_t scrub_burst(struct scrubber *s, const struct store_scrub *scrub, struct pace *pace,
                            void (*slice)(struct scrubber *s, size_t records)) {
    uint64_t walks = scrub->walks;
    uint64_t bytes = 0;
    uint64_t records = 0;
    while (scrub->walks == walks && bytes < s->bytes_per_second &&
           records < s->records_per_second) {
        uint64_t before = scrub->bytes;
        slice(s, SHORT_SLICE_RECORDS);
        bytes += scrub->bytes - before + SLICE_OVERHEAD_BYTES;
        records += SHORT_SLICE_RECORDS;
    }
    uint64_t rest_ms = bytes > s->bytes_per_second ? 1000 * bytes / s->bytes_per_second : 1000;
    pace->pass_bytes = scrub->walks == walks ? pace->pass_bytes + bytes : 0;
    return pace->pass_bytes > QUICK_BYTES ? SLOWDOWN * rest_ms : rest_ms;
}

/* Large records in one store do not slow the other one down. */
static uint64_t scrub_by_bytes(struct scrubber *s) {
    uint64_t now_ms = clock_ms();
    if (now_ms >= s->log_pace.due_ms)
        s->log_pace.due_ms = now_ms + scrub_burst(s, &s->log_scrub, &s->log_pace, scrub_log);
    if (now_ms >= s->state_pace.due_ms)
        s->state_pace.due_ms =
            now_ms + scrub_burst(s, &s->state_scrub, &s->state_pace, scrub_state);
    return least(s->log_pace.due_ms, s->state_pace.due_ms) - now_ms;
}

static void *run(void *context) {
    struct scrubber *s = context;
    bool is_running = true;
    while (is_running) {
        uint64_t log_walks = s->log_scrub.walks;
        uint64_t state_walks = s->state_scrub.walks;
        uint64_t rest_ms = s->bytes_per_second > 0 ? scrub_by_bytes(s) : scrub_by_records(s);
        if (s->log_scrub.walks > log_walks && s->state_scrub.walks > state_walks)
            rest_ms = REST_SECONDS * 1000;
        is_running = worker_sleep(&s->worker, rest_ms);
    }
    return NULL;
}

enum status scrubber_new(struct store_log *log, struct state_refs *states,
                         uint64_t records_per_second, uint64_t bytes_per_second,
                         struct scrubber **ret_scrubber) {
    struct scrubber *s = calloc(1, sizeof *s);
    if (!s)
        return STATUS_NO_MEMORY;
    s->log = log;
    s->states = states;
    s->records_per_second = records_per_second;
    s->bytes_per_second = bytes_per_second;
    worker_start(&s->worker, "scrubber", run, s);
    *ret_scrubber = s;
    return STATUS_OK;
}

void scrubber_free(struct scrubber *s) {
    if (!s)
        return;
    worker_stop(&s->worker);
    free(s);
}

uint64_t scrubber_damaged(const struct scrubber *s) {
    return s ? atomic_load(&s->damaged) : 0;
}

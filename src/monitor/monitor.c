#include "monitor/monitor.h"

#include "base/sha256.h"
#include "monitor/request.h"
#include "monitor/schedule.h"
#include "os/clock.h"
#include "os/logger.h"
#include "os/worker.h"

#include <stdio.h>
#include <stdlib.h>

struct monitor {
    const char *url;
    struct worker worker;
    atomic_bool is_cancelled;

    /* Only the loop uses these. */
    struct monitor_schedule schedule;
    struct node_monitor shown; /* in the last report */

    /* The worker's mutex protects these. */
    bool is_due; /* a request waits for the thread */
    uint64_t accepted_at_ms;
    struct failure failure; /* of the last request */
};

static void *send_requests(void *context) {
    struct monitor *m = context;
    worker_lock(&m->worker);
    while (!m->worker.is_stopping) {
        if (!m->is_due) {
            worker_wait(&m->worker);
            continue;
        }
        m->is_due = false;
        worker_unlock(&m->worker);
        const struct failure failure = monitor__request(m->url, &m->is_cancelled);
        worker_lock(&m->worker);
        m->failure = failure;
        if (failure.text[0] == '\0')
            m->accepted_at_ms = clock_unix_ms();
    }
    worker_unlock(&m->worker);
    return NULL;
}

/* Sixteen bits tell two URLs apart, and are too few to confirm a guess. */
static void print_fingerprint(const char *url, struct node_monitor *shown) {
    struct sha256 hash;
    uint8_t digest[SHA256_BYTES];
    sha256_init(&hash);
    sha256_add(&hash, bytes_of_text(url));
    sha256_finish(&hash, digest);
    (void)snprintf(shown->fingerprint, sizeof shown->fingerprint, "%02x%02x", digest[0], digest[1]);
}

struct monitor *monitor_new(const char *url, uint64_t interval_ms, const char *ignored) {
    struct monitor *m = calloc(1, sizeof *m);
    CHECK(m != NULL);
    m->url = url;
    m->schedule = (struct monitor_schedule){.interval_ms = interval_ms, .ignored = ignored};
    print_fingerprint(url, &m->shown);
    monitor__request_init();
    worker_start(&m->worker, "monitor", send_requests, m);
    return m;
}

void monitor_free(struct monitor *m) {
    if (!m)
        return;
    m->is_cancelled = true;
    worker_stop(&m->worker);
    free(m);
}

static void log_changes(const struct node_monitor *was, const struct node_monitor *is) {
    if (*is->stopped_by && !*was->stopped_by)
        log_warn("requests to MONITOR_URL have stopped", log_text("problem", is->stopped_by));
    if (*is->error && strcmp(is->error, was->error) != 0)
        log_warn("a request to MONITOR_URL failed", log_text("problem", is->error));
}

void monitor_step(struct monitor *m, uint64_t now_ms, const struct node_status *status,
                  struct node_report *report) {
    const struct monitor_decision decision = monitor__decide(&m->schedule, now_ms, status, report);
    bool may_send = status->role == NODE_LEADER && !decision.obstacle;
    struct node_monitor *is = &report->monitor;
    *is = m->shown;
    (void)snprintf(is->stopped_by, sizeof is->stopped_by, "%s",
                   decision.obstacle ? decision.obstacle : "");

    worker_lock(&m->worker);
    m->is_due = may_send && (m->is_due || decision.is_due);
    if (!may_send)
        m->failure.text[0] = '\0';
    is->accepted_at_ms = m->accepted_at_ms;
    (void)snprintf(is->error, sizeof is->error, "%.*s", (int)sizeof is->error - 1, m->failure.text);
    worker_unlock_and_wake(&m->worker);

    log_changes(&m->shown, is);
    m->shown = *is;
}

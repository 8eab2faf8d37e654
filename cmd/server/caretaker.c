#include "server/caretaker.h"

#include "os/clock.h"
#include "os/logger.h"
#include "os/worker.h"
#include "series/disk_trend.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

/* Time between two checks of the directory. What is acknowledged in between may be lost. */
#define DIRECTORY_MS 1000

/* How often certificates are checked, for the metric. Renewed ones are used at once (rpc.h). */
#define CERTIFICATES_MS 60000

#define DAY_S ((uint64_t)86400)

struct caretaker {
    const struct settings *settings;
    struct store_directory *directory;
    struct worker worker;
    uint64_t warned_ms; /* when the log last told of certificates; 0: never */
    uint64_t looked_ms; /* when they were last looked at */
    _Atomic bool is_hurried;
    _Atomic uint64_t certificates_end_s; /* 0: there are none */
    struct disk_trend disk_trend;
    _Atomic uint64_t disk_free_bytes;
    _Atomic uint64_t disk_total_bytes; /* 0: not known */
    _Atomic uint64_t disk_full_in_ms;
    _Atomic bool misses_directory;
};

struct rpc_tls server__tls(const struct settings *settings) {
    return (struct rpc_tls){.certificate_path = settings->tls_certificate,
                            .key_path = settings->tls_key,
                            .ca_path = settings->tls_ca,
                            .server_name = settings->tls_name,
                            .admits_uncertified = !settings->tls_client_auth};
}

/* ---- Certificates -------------------------------------------------------------------------- */

static void warn(struct caretaker *c, uint64_t end_s) {
    uint64_t now_s = clock_unix_ms() / 1000;
    uint64_t left_s = end_s > now_s ? end_s - now_s : 0;
    if (left_s >= CARETAKER_WARN_DAYS * DAY_S)
        return;
    c->warned_ms = clock_ms();
    if (left_s == 0)
        log_error("a certificate has expired: no new connection succeeds",
                  log_text("tls_cert", c->settings->tls_certificate));
    else
        log_warn("a certificate expires soon: renew it in its place",
                 log_u64("days_left", left_s / DAY_S),
                 log_text("tls_cert", c->settings->tls_certificate),
                 log_text("tls_ca", c->settings->tls_ca));
}

/* While files are being renewed they may not match. The old date stays until they can be read. */
static void look_at_certificates(struct caretaker *c) {
    struct rpc_tls tls = server__tls(c->settings);
    uint64_t end_s;
    c->looked_ms = clock_ms();
    if (rpc_tls_end(&tls, &end_s) != STATUS_OK) {
        log_warn("the certificates cannot be read", log_text("tls_cert", tls.certificate_path),
                 log_text("tls_ca", tls.ca_path));
        return;
    }
    bool is_renewed = end_s != atomic_exchange(&c->certificates_end_s, end_s);
    if (is_renewed || c->warned_ms + DAY_S * 1000 <= c->looked_ms)
        warn(c, end_s);
}

/* ---- The directory ------------------------------------------------------------------------- */

static void look_at_directory(struct caretaker *c) {
    if (atomic_load(&c->misses_directory) || store_directory_is_in_place(c->directory))
        return;
    log_error("the data directory was moved, removed or replaced: this node stops",
              log_text("data_dir", store_directory_path(c->directory)));
    atomic_store(&c->misses_directory, true);
    CHECK(kill(getpid(), SIGTERM) == 0); /* stops as on any SIGTERM */
}

static void look_at_disk(struct caretaker *c) {
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    if (!store_directory_space(c->directory, &free_bytes, &total_bytes))
        return;
    disk_trend_add(&c->disk_trend, clock_ms(), free_bytes);
    atomic_store(&c->disk_free_bytes, free_bytes);
    atomic_store(&c->disk_total_bytes, total_bytes);
    atomic_store(&c->disk_full_in_ms, disk_trend_full_in_ms(&c->disk_trend));
}

/* ---- The thread ---------------------------------------------------------------------------- */

static void *run(void *context) {
    struct caretaker *c = context;
    do {
        bool is_due =
            atomic_exchange(&c->is_hurried, false) || clock_ms() >= c->looked_ms + CERTIFICATES_MS;
        if (settings_has_tls(c->settings) && is_due)
            look_at_certificates(c);
        look_at_directory(c);
        look_at_disk(c);
    } while (worker_sleep(&c->worker, DIRECTORY_MS));
    return NULL;
}

enum status caretaker_new(const struct settings *settings, struct store_directory *directory,
                          struct caretaker **ret_caretaker) {
    struct caretaker *c = calloc(1, sizeof *c);
    if (!c)
        return STATUS_NO_MEMORY;
    c->settings = settings;
    c->directory = directory;
    if (settings_has_tls(settings)) /* before anybody asks */
        look_at_certificates(c);
    look_at_disk(c);
    worker_start(&c->worker, "caretaker", run, c);
    *ret_caretaker = c;
    return STATUS_OK;
}

void caretaker_free(struct caretaker *c) {
    if (!c)
        return;
    worker_stop(&c->worker);
    free(c);
}

void caretaker_hurry(struct caretaker *c) {
    atomic_store(&c->is_hurried, true);
}

void caretaker_read(const struct caretaker *c, struct node_resources *resources) {
    uint64_t end_s = atomic_load(&c->certificates_end_s);
    bool is_known = atomic_load(&c->disk_total_bytes) > 0;
    resources->certificates_end_s = end_s > 0 ? end_s : NODE_UNKNOWN;
    resources->disk_free_bytes = is_known ? atomic_load(&c->disk_free_bytes) : NODE_UNKNOWN;
    resources->disk_total_bytes = is_known ? atomic_load(&c->disk_total_bytes) : NODE_UNKNOWN;
    resources->disk_full_in_ms = is_known ? atomic_load(&c->disk_full_in_ms) : NODE_UNKNOWN;
}

bool caretaker_misses_directory(const struct caretaker *c) {
    return c && atomic_load(&c->misses_directory);
}

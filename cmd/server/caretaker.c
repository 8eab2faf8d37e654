#include "server/caretaker.h"

#include "os/clock.h"
#include "os/cpu_shortage.h"
#include "os/logger.h"
#include "os/signals.h"
#include "os/worker.h"
#include "pki/pem.h"

#include <stdatomic.h>
#include <stdlib.h>

/* Time between two checks of the directory. What is acknowledged in between may be lost. */
#define DIRECTORY_MS 1000

/* Time between two samples of the CPU counters. */
#define CPU_SAMPLE_MS 10000

/* How often the log repeats that TLS files are invalid. */
#define INVALID_MS 60000

#define DAY_S ((uint64_t)86400)

struct caretaker {
    const struct credentials *credentials;
    struct store_directory *directory;
    struct worker worker;
    uint64_t warned_ms;                  /* when the log last told of certificates; 0: never */
    uint64_t invalid_at_ms;              /* when it last told of invalid files */
    char problem[RPC_PROBLEM_BYTES_MAX]; /* that it told */
    uint64_t loads_logged[CREDENTIALS_USES];
    _Atomic bool has_invalid_certificates;
    _Atomic bool is_hurried;
    _Atomic uint64_t certificates_end_s;      /* 0: there are none */
    _Atomic uint64_t certificates_near_end_s; /* 0: none is near its end */
    _Atomic uint64_t disk_free_bytes;
    _Atomic uint64_t disk_total_bytes; /* 0: not known */
    _Atomic bool misses_directory;
    struct cpu_counters cpu_counters;
    uint64_t cpu_sampled_at_ms;
    pthread_mutex_t cpu_mutex;
    struct node_cpu cpu; /* under `cpu_mutex` */
};

/* ---- Certificates -------------------------------------------------------------------------- */

static void warn(struct caretaker *c, const struct rpc_tls *tls, uint64_t end_s) {
    uint64_t now_s = clock_unix_ms() / 1000;
    uint64_t left_s = end_s > now_s ? end_s - now_s : 0;
    c->warned_ms = clock_ms();
    if (left_s == 0)
        log_error("a certificate has expired: new connections will fail",
                  log_text("tls_cert", pem_shown(tls->certificate_path)));
    else
        log_warn("a certificate expires soon: replace its file with a renewed one",
                 log_u64("days_left", left_s / DAY_S),
                 log_text("tls_cert", pem_shown(tls->certificate_path)),
                 log_text("tls_ca", pem_shown(tls->ca_path)));
}

static void report_problem(struct caretaker *c, const struct rpc_credentials_status *status,
                           bool is_hurried) {
    bool is_refused = status->problem[0] == '\0' && status->refusal[0] != '\0';
    const char *problem = is_refused ? status->refusal : status->problem;
    bool is_new = strcmp(problem, c->problem) != 0;
    atomic_store(&c->has_invalid_certificates, problem[0] != '\0');
    memcpy(c->problem, problem, sizeof c->problem);
    if (is_new && problem[0] == '\0')
        log_info("the certificates are valid again");
    if (problem[0] == '\0' ||
        (!is_new && !is_hurried && clock_ms() < c->invalid_at_ms + INVALID_MS))
        return;
    c->invalid_at_ms = clock_ms();
    if (is_refused)
        log_error("the certificate in use is invalid: replace it", log_text("problem", problem));
    else
        log_warn("the certificates cannot be read or used: the last valid ones stay in use",
                 log_text("problem", problem));
}

static void report_load(struct caretaker *c, enum credentials_use use,
                        const struct rpc_credentials_status *status) {
    static const char *const uses[CREDENTIALS_USES] = {"client listener", "peer listener",
                                                       "dialling"};
    if (c->loads_logged[use] == status->reloads_total + 1)
        return;
    c->loads_logged[use] = status->reloads_total + 1;
    log_info(status->reloads_total > 0 ? "TLS certificates reloaded" : "TLS certificates loaded",
             log_text("use", uses[use]), log_text("certificate", status->certificate));
}

/* 0 stands for no expiry. */
static bool is_earlier(uint64_t at_s, uint64_t known_s) {
    return at_s != 0 && (known_s == 0 || at_s < known_s);
}

static void look_at_certificates(struct caretaker *c) {
    struct rpc_credentials_status status, due = {0}, invalid = {0};
    uint64_t end_s = 0;
    keyring_reload(c->credentials->keyring, c->credentials->of, CREDENTIALS_USES, invalid.problem);
    for (enum credentials_use i = 0; i < CREDENTIALS_USES; i++) {
        if (c->credentials->of[i] == NULL)
            continue;
        rpc_credentials_read(c->credentials->of[i], &status);
        report_load(c, i, &status);
        if (is_earlier(status.expiry.end_s, end_s))
            end_s = status.expiry.end_s;
        if (is_earlier(status.expiry.near_end_s, due.expiry.near_end_s))
            due = status;
        if (status.problem[0] != '\0' || status.refusal[0] != '\0')
            invalid = status;
    }
    report_problem(c, &invalid, atomic_exchange(&c->is_hurried, false));
    atomic_store(&c->certificates_end_s, end_s);
    uint64_t near_end_s = due.expiry.near_end_s;
    bool is_new = near_end_s != atomic_exchange(&c->certificates_near_end_s, near_end_s);
    if (near_end_s != 0 && (is_new || c->warned_ms + DAY_S * 1000 <= clock_ms()))
        warn(c, due.tls, near_end_s);
}

/* ---- The directory ------------------------------------------------------------------------- */

static void look_at_directory(struct caretaker *c) {
    if (atomic_load(&c->misses_directory) || store_directory_is_in_place(c->directory))
        return;
    log_error("the data directory was moved, removed or replaced: this node stops",
              log_text("data_dir", store_directory_path(c->directory)));
    atomic_store(&c->misses_directory, true);
    signals_stop();
}

static void look_at_disk(struct caretaker *c) {
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    if (!store_directory_space(c->directory, &free_bytes, &total_bytes))
        return;
    atomic_store(&c->disk_free_bytes, free_bytes);
    atomic_store(&c->disk_total_bytes, total_bytes);
}

/* ---- The CPU ------------------------------------------------------------------------------- */

static void add_shortage(struct node_cpu_shortage *shortage, uint64_t denied_ms,
                         uint64_t elapsed_ms) {
    denied_ms = least(denied_ms, elapsed_ms);
    shortage->total_ms += denied_ms;
    shortage->percent = denied_ms * 100 / elapsed_ms;
}

static void sample_cpu(struct caretaker *c) {
    uint64_t elapsed_ms = clock_ms() - c->cpu_sampled_at_ms;
    if (elapsed_ms < CPU_SAMPLE_MS)
        return;
    const struct cpu_counters counters = cpu_counters_read("");
    const struct cpu_shortage shortage = cpu_shortage_between(&c->cpu_counters, &counters);
    c->cpu_counters = counters;
    c->cpu_sampled_at_ms += elapsed_ms;
    CHECK(pthread_mutex_lock(&c->cpu_mutex) == 0);
    add_shortage(&c->cpu.throttled, shortage.throttled_ms, elapsed_ms);
    add_shortage(&c->cpu.steal, shortage.steal_ms, elapsed_ms);
    c->cpu.limit_millicores = shortage.limit_millicores;
    CHECK(pthread_mutex_unlock(&c->cpu_mutex) == 0);
}

struct node_cpu caretaker_cpu(struct caretaker *c) {
    CHECK(pthread_mutex_lock(&c->cpu_mutex) == 0);
    const struct node_cpu cpu = c->cpu;
    CHECK(pthread_mutex_unlock(&c->cpu_mutex) == 0);
    return cpu;
}

/* ---- The thread ---------------------------------------------------------------------------- */

static void *run(void *context) {
    struct caretaker *c = context;
    do {
        look_at_certificates(c);
        look_at_directory(c);
        look_at_disk(c);
        sample_cpu(c);
    } while (worker_sleep(&c->worker, DIRECTORY_MS));
    return NULL;
}

enum status caretaker_new(const struct credentials *credentials, struct store_directory *directory,
                          struct caretaker **ret_caretaker) {
    struct caretaker *c = calloc(1, sizeof *c);
    if (!c)
        return STATUS_NO_MEMORY;
    c->credentials = credentials;
    c->directory = directory;
    c->cpu_counters = cpu_counters_read("");
    c->cpu_sampled_at_ms = clock_ms();
    CHECK(pthread_mutex_init(&c->cpu_mutex, NULL) == 0);
    look_at_certificates(c); /* before anybody asks */
    look_at_disk(c);
    worker_start(&c->worker, "caretaker", run, c);
    *ret_caretaker = c;
    return STATUS_OK;
}

void caretaker_free(struct caretaker *c) {
    if (!c)
        return;
    worker_stop(&c->worker);
    CHECK(pthread_mutex_destroy(&c->cpu_mutex) == 0);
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
}

uint64_t caretaker_certificates_near_end_s(const struct caretaker *c) {
    return atomic_load(&c->certificates_near_end_s);
}

bool caretaker_misses_directory(const struct caretaker *c) {
    return c && atomic_load(&c->misses_directory);
}

bool caretaker_has_invalid_certificates(const struct caretaker *c) {
    return c && atomic_load(&c->has_invalid_certificates);
}

/* How this node is, as etcd's probes ask for it. What the published status cannot tell, a read
 * does. */
#include "health/health.h"
#include "base/text.h"
#include "gateway/request.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#define PROBLEM_BYTES_MAX (GATEWAY__DETAIL_BYTES_MAX + 16)

static struct node_status status_of(const struct gateway__request *request) {
    const struct gateway_config *config = &request->gateway->config;
    struct node_status status;
    config->read_status(config->context, &status);
    return status;
}

static bool passes(const struct gateway__request *request, enum health_probe probe) {
    const struct node_status status = status_of(request);
    return health_passes(probe, &status);
}

/* ---- Reads ----------------------------------------------------------------------------------- */

/* With the native API: learners serve it, and probes stay out of the metrics of etcd's methods. */
static void start_read(struct gateway__request *request, bool is_serializable) {
    static const char path[] = "/phalanx.v1.KVService/Get";
    static const char here[] = "{\"key\":\"AA==\",\"consistency\":\"CONSISTENCY_STALE\"}";
    static const char everywhere[] = "{\"key\":\"AA==\"}";
    char problem[RPC_JSON_PROBLEM_BYTES_MAX];
    size_t len = 0;
    CHECK(rpc_json_find(request->gateway->json, path, &request->method));
    uint8_t *message =
        rpc_json_read(request->gateway->json, &request->method,
                      bytes_of_text(is_serializable ? here : everywhere), &len, problem);
    CHECK(message != NULL);
    gateway__call_put_message(&request->call, bytes_of(message, len));
    free(message);
    request->call.is_out_complete = true;
    gateway__call_start(&request->call, path, &(struct gateway__buffer){0});
}

/* Where users have to log in, a probe may not read, but the server was able to say so. */
static bool is_served(enum rpc_code code) {
    return code == RPC_OK || code == RPC_UNAUTHENTICATED || code == RPC_PERMISSION_DENIED;
}

/* False: the read is in flight. Otherwise `problem` is set if the read has failed, or if the
 * probe does: the leader may have served the read for a node that could not. */
static bool try_read(struct gateway__request *request, enum health_probe probe,
                     char problem[static PROBLEM_BYTES_MAX]) {
    struct gateway__call *call = &request->call;
    char detail[GATEWAY__DETAIL_BYTES_MAX];
    bool is_serializable = probe == HEALTH_PROBE_ETCD_SERIALIZABLE_READ;
    /* Even a local read may wait for the cluster then, and a restart would not help. */
    if (is_serializable && !call->has_started && !passes(request, HEALTH_PROBE_SERVING))
        return true;
    if (!call->has_started)
        start_read(request, is_serializable);
    gateway__buffer_clear(&call->in);
    gateway__call_allow(call, GATEWAY__WINDOW_BYTES);
    if (!call->has_ended)
        return false;
    const struct node_status status = status_of(request);
    const char *failure = is_served(gateway__call_status(call, detail))
                              ? health_probe_failure(probe, &status)
                              : detail;
    if (failure)
        snprintf(problem, PROBLEM_BYTES_MAX, "etcdserver: %s", failure);
    gateway__call_clear(call);
    return true;
}

static bool has_argument(const struct gateway__request *request, const char *name,
                         const char *value) {
    return gateway__fields_count(&request->query, name, value) > 0;
}

/* ---- /health --------------------------------------------------------------------------------- */

static _Atomic uint64_t successes_total;
static _Atomic uint64_t failures_total;

uint64_t gateway_health_successes_total(void) {
    return atomic_load(&successes_total);
}

uint64_t gateway_health_failures_total(void) {
    return atomic_load(&failures_total);
}

static void respond_health(struct gateway__request *request, const char *reason,
                           const char *detail) {
    char text[2 * PROBLEM_BYTES_MAX];
    struct text_writer w = text_writer_of(text, sizeof text - 1);
    bool is_healthy = reason[0] == '\0';
    text_put(&w, is_healthy ? "{\"health\":\"true\"" : "{\"health\":\"false\"");
    text_put(&w, ",\"reason\":\"");
    text_put(&w, reason);
    text_put_escaped(&w, bytes_of_text(detail), PROBLEM_BYTES_MAX);
    text_put(&w, "\"}");
    text[w.len] = '\0';
    atomic_fetch_add(is_healthy ? &successes_total : &failures_total, 1);
    gateway__respond_text(request, is_healthy ? 200 : 503, text);
}

void gateway__serve_health(struct gateway__request *request) {
    bool is_serializable = has_argument(request, "serializable", "true");
    enum health_probe probe =
        is_serializable ? HEALTH_PROBE_ETCD_SERIALIZABLE_READ : HEALTH_PROBE_ETCD_HEALTH;
    char problem[PROBLEM_BYTES_MAX] = "";
    if (!passes(request, HEALTH_PROBE_ETCD_SPACE) && !has_argument(request, "exclude", "NOSPACE"))
        respond_health(request, "ALARM NOSPACE", "");
    else if (!passes(request, HEALTH_PROBE_ETCD_CORRUPTION) &&
             !has_argument(request, "exclude", "CORRUPT"))
        respond_health(request, "ALARM CORRUPT", "");
    else if (!is_serializable && !passes(request, HEALTH_PROBE_ETCD_LEADER))
        respond_health(request, "RAFT NO LEADER", "");
    else if (try_read(request, probe, problem))
        respond_health(request, problem[0] == '\0' ? "" : "RANGE ERROR:", problem);
}

/* ---- /livez and /readyz ---------------------------------------------------------------------- */

static const struct check {
    const char *name;
    enum health_probe probe;
    bool is_for_livez;
    const char *failure; /* in etcd's words; NULL: the check reads, and reports why that failed */
} checks[] = {
    {"data_corruption", HEALTH_PROBE_ETCD_DATA_CORRUPTION, false, "alarm activated: CORRUPT"},
    {"serializable_read", HEALTH_PROBE_ETCD_SERIALIZABLE_READ, true, NULL},
    {"linearizable_read", HEALTH_PROBE_ETCD_LINEARIZABLE_READ, false, NULL},
    {"non_learner", HEALTH_PROBE_ETCD_NON_LEARNER, false, "not supported for learner"},
};

#define CHECK_COUNT (sizeof checks / sizeof checks[0])

/* A check that the path names cannot be excluded. */
static bool is_wanted(const struct gateway__request *request, const struct check *check) {
    bool is_livez = gateway__after(request->path, "/livez") != NULL;
    const char *name = strchr(request->path + 1, '/');
    if (name != NULL)
        return strcmp(name + 1, check->name) == 0;
    return (check->is_for_livez || !is_livez) && !has_argument(request, "exclude", check->name);
}

bool gateway__has_check(const char *path) {
    bool is_livez = gateway__after(path, "/livez") != NULL;
    const char *name = gateway__after(path, is_livez ? "/livez" : "/readyz");
    if (name == NULL)
        return false;
    for (size_t i = 0; i < CHECK_COUNT && name[0] == '/'; i++)
        if (strcmp(name + 1, checks[i].name) == 0)
            return checks[i].is_for_livez || !is_livez;
    return name[0] == '\0';
}

/* `problem` is empty when all is well. */
static void note(struct gateway__request *request, const struct check *check, const char *problem) {
    struct gateway__buffer *report = &request->response.body;
    bool is_fine = problem[0] == '\0';
    gateway__buffer_put_text(report, is_fine ? "[+]" : "[-]");
    gateway__buffer_put_text(report, check->name);
    gateway__buffer_put_text(report, is_fine ? " ok" : " failed: ");
    gateway__buffer_put_text(report, problem);
    gateway__buffer_put_text(report, "\n");
    request->has_failed_check |= !is_fine;
}

/* False: it waits for a read. */
static bool try_check(struct gateway__request *request, const struct check *check) {
    char problem[PROBLEM_BYTES_MAX] = "";
    if (!check->failure && !try_read(request, check->probe, problem))
        return false;
    note(request, check,
         check->failure && !passes(request, check->probe) ? check->failure : problem);
    return true;
}

void gateway__serve_checks(struct gateway__request *request) {
    for (; request->next_check < CHECK_COUNT; request->next_check++) {
        const struct check *check = &checks[request->next_check];
        if (is_wanted(request, check) && !try_check(request, check))
            return;
    }
    if (request->has_failed_check) {
        gateway__respond(request, 503, GATEWAY__TEXT);
        return;
    }
    if (!has_argument(request, "verbose", NULL))
        gateway__buffer_clear(&request->response.body);
    gateway__respond_text(request, 200, "ok\n");
}

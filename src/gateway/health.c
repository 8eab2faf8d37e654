/* How this node is, as etcd's probes ask for it. What the published status cannot tell, a read
 * does. */
#include "base/text.h"
#include "gateway/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- Reads ----------------------------------------------------------------------------------- */

static void start_read(struct gateway__request *request, bool is_serializable) {
    static const char here[] = "{\"key\":\"AA==\",\"count_only\":true,\"serializable\":true}";
    static const char everywhere[] = "{\"key\":\"AA==\",\"count_only\":true}";
    char problem[RPC_JSON_PROBLEM_BYTES_MAX];
    const char *body = is_serializable ? here : everywhere;
    if (gateway__call(request, "/etcdserverpb.KV/Range", bytes_of_text(body), NULL, problem) !=
        STATUS_OK)
        gateway__answer_text(request, 503, GATEWAY__TEXT, "no call is possible\n");
}

/* True: it is over. The answer itself is of no interest. */
static bool has_read(struct rpc_json_event *event) {
    bool is_over = event->text == NULL;
    free(event->text);
    return is_over;
}

/* Where users have to log in, a probe may not read, but the server was able to say so. */
static bool is_served(const struct rpc_json_event *event) {
    return event->code == RPC_OK || event->code == RPC_UNAUTHENTICATED ||
           event->code == RPC_PERMISSION_DENIED || event->code == RPC_INVALID_ARGUMENT;
}

static struct node_status status_of(const struct gateway__request *request) {
    const struct gateway_config *config = &request->gateway->config;
    struct node_status status;
    config->read_status(config->context, &status);
    return status;
}

/* ---- /health --------------------------------------------------------------------------------- */

static void answer_health(struct gateway__request *request, const char *reason) {
    char text[2048];
    struct text_writer w = text_writer_of(text, sizeof text - 1);
    bool is_healthy = reason[0] == '\0';
    text_put(&w, is_healthy ? "{\"health\":\"true\"" : "{\"health\":\"false\"");
    text_put(&w, ",\"reason\":");
    text_put_quoted(&w, bytes_of_text(reason));
    text_put(&w, "}");
    text[w.len] = '\0';
    gateway__answer_text(request, is_healthy ? 200 : 503, GATEWAY__TEXT, text);
}

static void begin_health(struct gateway__request *request) {
    struct node_status status = status_of(request);
    bool is_serializable = gateway__has_argument(request, "serializable", "true");
    if (status.has_space_alarm && !gateway__has_argument(request, "exclude", "NOSPACE"))
        answer_health(request, "ALARM NOSPACE");
    else if (status.has_corrupt_alarm && !gateway__has_argument(request, "exclude", "CORRUPT"))
        answer_health(request, "ALARM CORRUPT");
    else if (!is_serializable && status.leader == 0)
        answer_health(request, "RAFT NO LEADER");
    else
        start_read(request, is_serializable);
}

static void on_health_event(struct gateway__request *request, struct rpc_json_event *event) {
    char reason[sizeof event->detail + 16] = "";
    if (!has_read(event))
        return;
    if (!is_served(event))
        snprintf(reason, sizeof reason, "RANGE ERROR:%s", event->detail);
    answer_health(request, reason);
}

const struct gateway__handler gateway__health_handler = {
    .verb = "GET",
    .begin = begin_health,
    .on_event = on_health_event,
};

/* ---- /livez and /readyz ---------------------------------------------------------------------- */

enum kind { IS_SOUND, READS_HERE, READS_EVERYWHERE, IS_NO_LEARNER };

static const struct check {
    const char *name;
    enum kind kind;
    bool is_for_livez;
} checks[] = {
    {"data_corruption", IS_SOUND, false},
    {"serializable_read", READS_HERE, true},
    {"linearizable_read", READS_EVERYWHERE, false},
    {"non_learner", IS_NO_LEARNER, false},
};

#define CHECK_COUNT (sizeof checks / sizeof checks[0])

/* They are made one after the other. */
struct gateway__checks {
    size_t next;
    bool has_failed;
    struct text_writer report;
    char text[CHECK_COUNT * 1200]; /* a line for each */
};

static bool is_wanted(const struct gateway__request *request, const struct check *check) {
    bool is_livez = strncmp(request->path, "/livez", 6) == 0;
    const char *name = strchr(request->path + 1, '/');
    return (check->is_for_livez || !is_livez) &&
           (name == NULL || strcmp(name + 1, check->name) == 0) &&
           !gateway__has_argument(request, "exclude", check->name);
}

bool gateway__has_check(const char *path) {
    bool is_livez = strncmp(path, "/livez", 6) == 0;
    const char *name = is_livez ? path + 6 : path + 7;
    if (!is_livez && strncmp(path, "/readyz", 7) != 0)
        return false;
    for (size_t i = 0; i < CHECK_COUNT && name[0] == '/'; i++)
        if (strcmp(name + 1, checks[i].name) == 0)
            return checks[i].is_for_livez || !is_livez;
    return name[0] == '\0';
}

/* `problem` is empty when all is well. */
static void note(struct gateway__checks *state, const struct check *check, const char *problem) {
    bool is_fine = problem[0] == '\0';
    text_put(&state->report, is_fine ? "[+]" : "[-]");
    text_put(&state->report, check->name);
    text_put(&state->report, is_fine ? " ok" : " failed: ");
    text_put(&state->report, problem);
    text_put(&state->report, "\n");
    state->has_failed |= !is_fine;
    state->next++;
}

static void answer_checks(struct gateway__request *request) {
    struct gateway__checks *state = request->checks;
    bool is_told = state->has_failed || gateway__has_argument(request, "verbose", NULL);
    if (!is_told)
        state->report.len = 0;
    if (!state->has_failed)
        text_put(&state->report, "ok\n");
    state->text[state->report.len] = '\0';
    gateway__answer_text(request, state->has_failed ? 503 : 200, GATEWAY__TEXT, state->text);
}

/* Until a read has to be waited for, or all are made. */
static void go_on(struct gateway__request *request) {
    struct gateway__checks *state = request->checks;
    const struct node_status status = status_of(request);
    for (; state->next < CHECK_COUNT;) {
        const struct check *check = &checks[state->next];
        if (!is_wanted(request, check)) {
            state->next++;
            continue;
        }
        switch (check->kind) {
        case IS_SOUND:
            note(state, check, status.has_corrupt_alarm ? "alarm activated: CORRUPT" : "");
            continue;
        case IS_NO_LEARNER:
            note(state, check,
                 status.role == NODE_LEARNER ? "not ready for traffic: a learner" : "");
            continue;
        case READS_HERE:
        case READS_EVERYWHERE: start_read(request, check->kind == READS_HERE); return;
        }
    }
    answer_checks(request);
}

static void begin_checks(struct gateway__request *request) {
    struct gateway__checks *state = calloc(1, sizeof *state);
    CHECK(state != NULL);
    state->report = text_writer_of(state->text, sizeof state->text - 1);
    request->checks = state;
    go_on(request);
}

static void on_check_event(struct gateway__request *request, struct rpc_json_event *event) {
    if (!has_read(event))
        return;
    note(request->checks, &checks[request->checks->next], is_served(event) ? "" : event->detail);
    go_on(request);
}

const struct gateway__handler gateway__checks_handler = {
    .verb = "GET",
    .begin = begin_checks,
    .on_event = on_check_event,
};

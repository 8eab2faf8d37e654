/* Finds the members through those that respond, and asks each of them once. */
#include "os/clock.h"
#include "phalanx/monitoring/doctor/doctor.h"

#include <json-c/json.h>
#include <stdlib.h>

#define REPORT_MS 1000 /* interval between a node's status reports */

static const char *const paths[DOCTOR_PAGE_COUNT] = {
    [DOCTOR_STATUS] = "/debug/status",   [DOCTOR_SETTINGS] = "/debug/settings",
    [DOCTOR_METRICS] = "/metrics",       [DOCTOR_LOG] = "/debug/log",
    [DOCTOR_HISTORY] = "/debug/history",
};

/* ---- The list of members ------------------------------------------------------------------- */

/* Finds or adds the member with this identity. Returns NULL if the list is full. */
static struct doctor_member *member_of(struct doctor *d, uint64_t identity) {
    for (size_t i = 0; i < d->member_count && identity != 0; i++)
        if (d->members[i].identity == identity)
            return &d->members[i];
    if (d->member_count == DOCTOR_MEMBERS_MAX)
        return NULL;
    d->members[d->member_count].identity = identity;
    return &d->members[d->member_count++];
}

static void learn(struct doctor *d, uint64_t identity, const char *name, const char *address) {
    struct doctor_member *m = identity != 0 && name && address ? member_of(d, identity) : NULL;
    if (!m || *m->address)
        return;
    (void)snprintf(m->name, sizeof m->name, "%s", name);
    (void)snprintf(m->address, sizeof m->address, "%s", address);
}

static json_object *field(json_object *object, const char *name) {
    return json_object_object_get(object, name);
}

static void learn_peers(struct doctor *d, json_object *peers) {
    size_t count =
        json_object_is_type(peers, json_type_array) ? json_object_array_length(peers) : 0;
    for (size_t i = 0; i < count; i++) {
        json_object *peer = json_object_array_get_idx(peers, i);
        const char *identity = json_object_get_string(field(peer, "identity"));
        learn(d, identity ? strtoull(identity, NULL, 16) : 0,
              json_object_get_string(field(peer, "id")),
              json_object_get_string(field(peer, "address")));
    }
}

/* Lists the members through a node that serves no pages. This may need a leader, and so fail. */
static void list_members(struct doctor *d, struct rpc_client *client, uint64_t timeout_ms) {
    struct rpc_members list;
    struct rpc_outcome outcome;
    rpc_client_members(client, timeout_ms, &list, &outcome);
    for (size_t i = 0; outcome.code == RPC_OK && i < list.count; i++)
        learn(d, list.members[i].id, list.members[i].name, list.members[i].address);
}

/* ---- One member ---------------------------------------------------------------------------- */

static void read_page(struct doctor_member *m, enum doctor_page page, struct rpc_client *client,
                      uint64_t timeout_ms) {
    char request[64];
    struct bytes response;
    struct rpc_outcome outcome;
    (void)snprintf(request, sizeof request, "GET %s HTTP/1.1\r\n\r\n", paths[page]);
    rpc_client_page(client, bytes_of_text(request), timeout_ms, &response, &outcome);
    if (outcome.code != RPC_OK) {
        m->failure = outcome;
        return;
    }
    char *text = strndup((const char *)response.data, response.len);
    CHECK(text != NULL);
    const char *body = strstr(text, "\r\n\r\n");
    if (body && strncmp(text, "HTTP/1.1 200", strlen("HTTP/1.1 200")) == 0) {
        m->pages[page] = memmove(text, body + 4, strlen(body + 4) + 1);
        return;
    }
    m->failure.code = RPC_UNKNOWN;
    (void)snprintf(m->failure.detail, sizeof m->failure.detail, "%s: %.*s", paths[page],
                   (int)strcspn(text, "\r"), text);
    free(text);
}

static void copy_text(json_object *value, char *ret_text, size_t capacity) {
    (void)snprintf(ret_text, capacity, "%s", value ? json_object_get_string(value) : "");
}

static void read_monitor(json_object *group, struct node_monitor *monitor) {
    copy_text(field(group, "fingerprint"), monitor->fingerprint, sizeof monitor->fingerprint);
    copy_text(field(group, "stopped_by"), monitor->stopped_by, sizeof monitor->stopped_by);
    copy_text(field(group, "error"), monitor->error, sizeof monitor->error);
    monitor->accepted_at_ms = json_object_get_uint64(field(group, "accepted_at_ms"));
}

/* Reads the peers, and estimates the node's clock from its last report time and loop stall. */
static void read_status_page(struct doctor *d, struct doctor_member *m, struct rpc_client *client,
                             uint64_t timeout_ms) {
    uint64_t asked_at_ms = clock_ms();
    read_page(m, DOCTOR_STATUS, client, timeout_ms);
    json_object *page =
        m->pages[DOCTOR_STATUS] ? json_tokener_parse(m->pages[DOCTOR_STATUS]) : NULL;
    int64_t reported_at_ms = json_object_get_int64(field(page, "as_of_ms"));
    uint64_t stall_ms = json_object_get_uint64(field(field(page, "node"), "status_age_ms"));
    uint64_t now_ms = clock_ms();
    m->has_clock = reported_at_ms > 0;
    m->clock_error_ms = (REPORT_MS + stall_ms + now_ms - asked_at_ms) / 2;
    m->clock_ms = reported_at_ms - (int64_t)now_ms + (int64_t)m->clock_error_ms;
    m->lacks_bbr =
        json_object_get_int(field(field(page, "cluster"), "connections_without_bbr")) > 0;
    read_monitor(field(page, "monitor"), &m->monitor);
    learn_peers(d, field(field(page, "raft"), "peers"));
    json_object_put(page);
}

static void read_clients(struct doctor_member *m, struct rpc_client *client, uint64_t timeout_ms) {
    struct rpc_outcome outcome;
    m->clients = malloc(sizeof *m->clients);
    CHECK(m->clients != NULL);
    rpc_client_clients(client, timeout_ms, m->clients, &outcome);
    if (outcome.code == RPC_OK)
        return;
    free(m->clients);
    m->clients = NULL;
}

struct visit {
    struct doctor *doctor;
    const char *address;
};

/* Each member counts once, at whichever address it responds first. */
static void attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                    struct rpc_outcome *ret_outcome) {
    const struct visit *visit = context;
    struct doctor *d = visit->doctor;
    struct node_status status;
    char version[VERSION_BYTES_MAX];
    struct node_report *report = calloc(1, sizeof *report);
    CHECK(report != NULL);
    rpc_client_status(client, timeout_ms, &status, version, sizeof version, ret_outcome);
    if (ret_outcome->code == RPC_OK)
        rpc_client_report(client, timeout_ms, report, ret_outcome);
    struct doctor_member *m = ret_outcome->code == RPC_OK ? member_of(d, status.identity) : NULL;
    if (!m || m->report) {
        free(report);
        return;
    }
    *m = (struct doctor_member){.identity = status.identity,
                                .was_asked = true,
                                .report = report,
                                .status = status};
    memcpy(m->name, status.name, sizeof m->name);
    memcpy(m->version, version, sizeof m->version);
    (void)snprintf(m->address, sizeof m->address, "%s", visit->address);
    read_status_page(d, m, client, timeout_ms);
    enum doctor_page last = d->flags->bundle ? DOCTOR_HISTORY : DOCTOR_SETTINGS;
    for (enum doctor_page page = DOCTOR_SETTINGS; page <= last && m->failure.code == RPC_OK; page++)
        read_page(m, page, client, timeout_ms);
    if (report->keys.fingerprints[0] != '\0')
        read_clients(m, client, timeout_ms);
    if (!m->pages[DOCTOR_STATUS])
        list_members(d, client, timeout_ms);
    for (size_t i = 1; i < report->member_count; i++)
        learn(d, report->members[i].identity, report->members[i].name, "");
}

/* ---- All members --------------------------------------------------------------------------- */

static struct rpc_outcome ask(struct doctor *d, struct cli_caller *caller, size_t index) {
    struct visit visit = {d, cli_caller_address(caller, index)};
    struct rpc_outcome outcome;
    cli_caller_ask(caller, index, attempt, &visit, &outcome);
    return outcome;
}

/* Tries relaying through the -addr servers first: a tunnel may be the only route to the member. */
static void ask_member(struct doctor *d, struct cli_caller *first,
                       const struct rpc_outcome *outcomes, struct doctor_member *m) {
    char address[ADDRESS_BYTES_MAX];
    memcpy(address, m->address, sizeof address);
    for (size_t i = 0; i < cli_caller_count(first) && !m->report; i++)
        if (outcomes[i].code == RPC_OK)
            cli_caller_ask_member(first, i, m->identity, attempt, &(struct visit){d, address},
                                  &(struct rpc_outcome){0});
    if (m->report)
        return;
    struct cli_flags flags = *d->flags;
    flags.addresses = m->address;
    struct cli_caller *caller = *m->address ? cli_caller_new_beside(first, &flags) : NULL;
    struct rpc_outcome outcome = {.code = RPC_UNAVAILABLE, .detail = "its address is unknown"};
    m->was_asked = true;
    if (caller)
        outcome = ask(d, caller, 0);
    cli_caller_free(caller);
    if (outcome.code == RPC_OK)
        outcome = (struct rpc_outcome){.code = RPC_UNAVAILABLE,
                                       .detail = "another node responds at its address"};
    if (!m->report)
        m->failure = outcome;
}

/* Records a failure on the member with that address, or in a new entry if no member has it. */
static void record_failure(struct doctor *d, const char *address,
                           const struct rpc_outcome *outcome) {
    struct doctor_member *m = d->members;
    while (m < d->members + d->member_count && strcmp(m->address, address) != 0)
        m++;
    if (m == d->members + d->member_count)
        m = member_of(d, 0);
    if (!m || m->report)
        return;
    (void)snprintf(m->address, sizeof m->address, "%s", address);
    m->was_asked = true;
    m->failure = *outcome;
}

static int by_name(const void *left, const void *right) {
    return strcmp(doctor_name_of(left), doctor_name_of(right));
}

/* The given addresses come first: they may be tunnels to members that have no other route. */
void doctor_survey(struct doctor *d, struct cli_caller *caller) {
    size_t count = cli_caller_count(caller);
    struct rpc_outcome *outcomes = calloc(count, sizeof *outcomes);
    CHECK(outcomes != NULL);
    for (size_t i = 0; i < count; i++)
        outcomes[i] = ask(d, caller, i);
    for (size_t i = 0; i < count; i++)
        if (outcomes[i].code != RPC_OK)
            record_failure(d, cli_caller_address(caller, i), &outcomes[i]);
    for (size_t i = 0; i < d->member_count; i++)
        if (!d->members[i].was_asked)
            ask_member(d, caller, outcomes, &d->members[i]);
    free(outcomes);
    qsort(d->members, d->member_count, sizeof *d->members, by_name);
}

/* status: what each server says of itself. */
#include "phalanx/client/caller.h"
#include "phalanx/client/messages.h"
#include "phalanx/client/probe.h"
#include "phalanx/commands.h"
#include "phalanx/output/findings_text.h"
#include "phalanx/output/output.h"

#include <inttypes.h>

struct answer {
    struct node_status status;
    char version[64];
    struct node_findings findings;
    struct node_protections protections;
    struct node_keys keys;
};

static bool has(uint32_t protections, enum node_protection protection) {
    return (protections >> protection) & 1;
}

static void put_protections(struct json *json, const struct node_protections *protections) {
    json_open(json, "protections", '{');
    for (enum node_protection p = 0; p < NODE_PROTECTION_COUNT; p++)
        if (has(protections->on | protections->off, p))
            json_bool(json, node_protection_name(p), has(protections->on, p));
    json_close(json, '}');
}

static void print_protections(const char *label, uint32_t protections) {
    if (protections == 0)
        return;
    printf("  security  %s:", label);
    for (enum node_protection p = 0; p < NODE_PROTECTION_COUNT; p++)
        if (has(protections, p))
            printf(" %s", node_protection_name(p));
    putchar('\n');
}

static void print_json(const char *address, const struct answer *answer) {
    const struct node_status *s = &answer->status;
    struct json json = cli_json_begin();
    json_text(&json, "address", address);
    json_text(&json, "node_id", s->name);
    json_hex(&json, "identity", s->identity);
    json_hex(&json, "cluster_id", s->cluster_id);
    json_text(&json, "version", answer->version);
    json_text(&json, "role", s->lineage.is_removed ? "removed" : node_role_name(s->role));
    json_u64(&json, "term", s->term);
    json_text(&json, "waiting_for", s->waiting);
    json_text(&json, "restoring", node_restoring_name(s->lineage.restoring));
    json_hex(&json, "restoring_cluster_id", s->lineage.restoring_id);
    json_u64(&json, "voter_count", s->voter_count);
    json_u64(&json, "learner_count", s->learner_count);
    json_text(&json, "leader_id", s->leader_name);
    json_text(&json, "leader_address", s->leader_address);
    json_u64(&json, "first_index", s->first_index);
    json_u64(&json, "last_index", s->last_index);
    json_u64(&json, "commit_index", s->commit_index);
    json_u64(&json, "applied_index", s->applied_index);
    json_u64(&json, "flushed_index", s->flushed_index);
    json_i64(&json, "revision", s->revision);
    json_i64(&json, "compact_revision", s->compact_revision);
    json_u64(&json, "history_ms", s->history_ms);
    json_u64(&json, "version_count", s->version_count);
    json_u64(&json, "lease_count", s->lease_count);
    json_u64(&json, "watch_streams", s->watches.streams);
    json_u64(&json, "watchers", s->watches.watchers);
    json_u64(&json, "watchers_behind", s->watches.behind);
    json_u64(&json, "watch_events_total", s->watches.events_total);
    json_u64(&json, "key_count", s->key_count);
    json_u64(&json, "key_value_bytes", s->key_value_bytes);
    json_hex(&json, "state_hash", s->state_hash);
    json_u64(&json, "session_count", s->session_count);
    json_u64(&json, "log_file_bytes", s->log_file_bytes);
    json_u64(&json, "state_file_bytes", s->state_file_bytes);
    json_u64(&json, "state_used_bytes", s->state_used_bytes);
    json_u64(&json, "unflushed_bytes", s->unflushed_bytes);
    json_u64(&json, "quota_bytes", s->state_bytes_max);
    json_bool(&json, "disk_is_full", s->disk_is_full);
    json_u64(&json, "damaged_records", s->damaged_records);
    json_u64(&json, "uptime_ms", s->uptime_ms);
    json_text(&json, "peer_problem", s->peer_problem);
    put_protections(&json, &answer->protections);
    json_text(&json, "cluster_keys", answer->keys.fingerprints);
    cli_findings_put(&json, &answer->findings);
    cli_json_end(&json);
}

static void print_node(const struct answer *answer) {
    uint64_t uptime_ms = answer->status.uptime_ms;
    printf("  version   %s, up %" PRIu64 ".%" PRIu64 " s\n", answer->version, uptime_ms / 1000,
           uptime_ms % 1000 / 100);
    print_protections("on", answer->protections.on);
    print_protections("off", answer->protections.off);
    if (answer->keys.fingerprints[0] != '\0')
        printf("  cluster key %s\n", answer->keys.fingerprints);
    if (answer->status.peer_problem[0] != '\0')
        printf("  peers     %s\n", answer->status.peer_problem);
}

/* A node that belongs to no cluster yet has nothing more to show. */
static void print_waiting(const char *address, const struct answer *answer) {
    const struct node_status *s = &answer->status;
    printf("%s at %s: in no cluster yet\n", s->name, address);
    printf("  %s\n", s->waiting);
    printf("  identity  %016" PRIx64 "\n", s->identity);
    print_node(answer);
}

static void print_cluster(const struct node_status *s) {
    printf("  leader    %s", s->leader_name[0] == '\0' ? "none known" : s->leader_name);
    printf("%s%s\n", s->leader_address[0] == '\0' ? "" : " at ", s->leader_address);
    printf("  members   %" PRIu32 " voter%s", s->voter_count, s->voter_count == 1 ? "" : "s");
    if (s->learner_count > 0)
        printf(", %" PRIu32 " learner%s", s->learner_count, s->learner_count == 1 ? "" : "s");
    printf("\n  identity  %016" PRIx64 " in cluster %016" PRIx64 "\n", s->identity, s->cluster_id);
}

/* The node knows its cluster, but is no member of it. */
static void print_outside(const char *address, const struct answer *answer) {
    const struct node_status *s = &answer->status;
    printf("%s at %s: %swaits to be taken in: `phalanx member add %s` does it\n", s->name, address,
           s->lineage.is_removed ? "was removed from its cluster, serves no keys, and " : "",
           s->name);
    printf("  identity  %016" PRIx64 " in cluster %016" PRIx64 "\n", s->identity, s->cluster_id);
    print_node(answer);
}

static void print_history(const struct node_status *s) {
    const struct node_watches *watches = &s->watches;
    char reach[TEXT_DURATION_BYTES];
    printf("  history   %" PRIu64 " versions from revision %" PRId64 " on, %" PRIu64 " leases",
           s->version_count, s->compact_revision > 0 ? s->compact_revision : 1, s->lease_count);
    if (s->history_ms > 0)
        printf("; reaches back %s", text_print_duration(reach, s->history_ms));
    putchar('\n');
    printf("  watchers  %" PRIu64 " on %" PRIu64 " streams, %" PRIu64 " behind, %" PRIu64
           " events sent\n",
           watches->watchers, watches->streams, watches->behind, watches->events_total);
}

static void print_quota(const struct node_status *s) {
    char used[TEXT_SIZE_BYTES], quota[TEXT_SIZE_BYTES], unflushed[TEXT_SIZE_BYTES];
    uint64_t used_bytes = s->state_used_bytes + s->unflushed_bytes;
    if (s->state_bytes_max == 0)
        return;
    printf("  quota     %s of %s used (%" PRIu64 " %%), including %s not yet flushed\n",
           text_print_size(used, used_bytes), text_print_size(quota, s->state_bytes_max),
           used_bytes * 100 / s->state_bytes_max, text_print_size(unflushed, s->unflushed_bytes));
}

static void print_state(const struct node_status *s) {
    printf("  log       %" PRIu64 " to %" PRIu64 ", committed %" PRIu64 ", %" PRIu64 " bytes\n",
           s->first_index, s->last_index, s->commit_index, s->log_file_bytes);
    printf("  state     applied %" PRIu64 ", on disk %" PRIu64 ", %" PRIu64
           " bytes, hash %016" PRIx64 "\n",
           s->applied_index, s->flushed_index, s->state_file_bytes, s->state_hash);
    printf("  keys      %" PRIu64 " with %" PRIu64 " bytes, revision %" PRId64 ", %" PRIu64
           " sessions\n",
           s->key_count, s->key_value_bytes, s->revision, s->session_count);
    print_history(s);
    print_quota(s);
    if (node_status_is_over_quota(s))
        printf("  QUOTA EXCEEDED: puts are refused; `phalanx du` shows what fills the store\n");
    else if (s->disk_is_full)
        printf("  DISK FULL: writes are refused\n");
    if (s->damaged_records > 0)
        printf("  DAMAGED RECORDS: %" PRIu64 "\n", s->damaged_records);
}

static void print_text(const char *address, const struct answer *answer) {
    const struct node_status *s = &answer->status;
    if (answer->findings.count > 0)
        cli_finding_print(&answer->findings.list[0]); /* the worst */
    if (s->waiting[0] != '\0' && s->cluster_id == 0) {
        print_waiting(address, answer);
        return;
    }
    if (s->voter_count == 0 || s->lineage.is_removed) {
        print_outside(address, answer);
        return;
    }
    printf("%s at %s: %s of term %" PRIu64 "\n", s->name, address, node_role_name(s->role),
           s->term);
    print_cluster(s);
    print_node(answer);
    print_state(s);
}

/* Nothing where the server does not tell. */
static void ask_report(struct rpc_client *client, uint64_t timeout_ms, struct answer *answer) {
    static struct node_report report; /* large */
    struct rpc_outcome outcome;
    rpc_client_report(client, timeout_ms, &report, &outcome);
    if (outcome.code != RPC_OK)
        return;
    answer->findings = report.findings;
    answer->protections = report.protections;
    answer->keys = report.keys;
}

static void attempt_status(void *context, struct rpc_client *client, uint64_t timeout_ms,
                           struct rpc_outcome *ret_outcome) {
    struct answer *answer = context;
    rpc_client_status(client, timeout_ms, &answer->status, answer->version, sizeof answer->version,
                      ret_outcome);
    if (ret_outcome->code == RPC_OK)
        ask_report(client, timeout_ms, answer);
}

static enum cli_exit ask_one(const struct cli_invocation *invocation, struct cli_caller *caller,
                             size_t index) {
    struct answer answer = {0};
    struct rpc_outcome outcome;
    const char *address = cli_caller_address(caller, index);
    cli_caller_ask(caller, index, attempt_status, &answer, &outcome);
    enum cli_exit end = cli_probe_exit(&outcome);
    if (end != CLI_EXIT_OK)
        cli_error("status: %s: %s: %s%s", address, rpc_code_name(outcome.code), outcome.detail,
                  cli_failure_hint(&outcome));
    else if (invocation->flags->is_json)
        print_json(address, &answer);
    else
        print_text(address, &answer);
    (void)cli_output_flush(); /* so that both outputs stay in order; failures show at the end */
    return end;
}

static enum cli_exit ask_each(void *invocation, struct cli_caller *caller) {
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = 0; i < cli_caller_count(caller); i++) {
        enum cli_exit one = ask_one(invocation, caller, i);
        end = one == CLI_EXIT_OK ? end : one;
    }
    return end;
}

enum cli_exit cli_run_status(const struct cli_invocation *invocation) {
    if (invocation->flags->wants_all)
        return cli_run_status_all(invocation);
    return cli_caller_run(invocation->flags, ask_each, (void *)invocation);
}

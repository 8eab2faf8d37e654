/* health: whether each server can serve linearizable reads and writes. */
#include "health/health.h"
#include "os/clock.h"
#include "phalanx/client/messages.h"
#include "phalanx/client/probe.h"
#include "phalanx/client/retry.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>

struct examination {
    const char *address;
    enum cli_exit end;
    uint64_t took_ms;
    char problem[600];          /* empty if the server is healthy */
    struct node_finding backup; /* backup problem; the text is empty if none is known */
    struct node_finding tls;    /* TLS problem; the text is empty if none is known */
    struct node_finding setup;  /* a mistake at a first start; likewise */
    struct node_archive archive;
};

static void print_healthy(const struct examination *health) {
    uint64_t at_ms = health->archive.verified_at_ms, now_ms = clock_unix_ms();
    char age[TEXT_DURATION_BYTES];
    printf("%s is healthy (%" PRIu64 " ms)", health->address, health->took_ms);
    if (at_ms > 0)
        printf(", backup verified %s ago", text_print_duration(age, now_ms - least(at_ms, now_ms)));
    else if (health->archive.is_enabled)
        printf(", backup not verified yet");
    putchar('\n');
}

static void print(const struct cli_flags *flags, const struct examination *health) {
    bool is_healthy = health->end == CLI_EXIT_OK;
    if (flags->is_json) {
        struct json json = cli_json_begin();
        json_text(&json, "address", health->address);
        json_bool(&json, "healthy", is_healthy);
        json_u64(&json, "took_ms", health->took_ms);
        if (!is_healthy)
            json_text(&json, "error", health->problem);
        if (*health->backup.text)
            json_text(&json, "backup_error", health->backup.text);
        if (*health->tls.text)
            json_text(&json, "tls_error", health->tls.text);
        if (*health->setup.text)
            json_text(&json, "setup_error", health->setup.text);
        if (health->archive.verified_at_ms > 0)
            json_u64(&json, "backup_verified_at_ms", health->archive.verified_at_ms);
        cli_json_end(&json);
    } else if (is_healthy) {
        print_healthy(health);
    }
    (void)cli_output_flush(); /* keeps stdout before stderr; errors are reported at exit */
    if (*health->backup.text)
        cli_error("health: warning: %s", health->backup.text);
    if (*health->tls.text)
        cli_error("health: warning: %s", health->tls.text);
    if (*health->setup.text)
        cli_error("health: warning: %s", health->setup.text);
    if (!is_healthy)
        cli_error("health: %s is unhealthy: %s", health->address, health->problem);
}

/* Whether a read was denied. An invalid token does not count: it is refused before the read. */
static bool is_denied(const struct rpc_outcome *outcome) {
    return cli_code_of(outcome) == RPC_PERMISSION_DENIED ||
           (outcome->code == RPC_UNAUTHENTICATED && strstr(outcome->detail, "log in first"));
}

/* The text is a fallback for callers who may not read the status. */
static bool is_sealed(const struct cli_probe *probe, const struct rpc_outcome *outcome) {
    return probe->status.lineage.is_sealed || strstr(outcome->detail, NODE_SEALED_TEXT);
}

/* A denied read also proves a quorum, because permissions are checked after the read index. */
static void attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                    struct rpc_outcome *ret_outcome) {
    const struct kv_request get = {.operation = KV_GET, .key = bytes_of_text("health")};
    struct kv_response response;
    cli_probe_attempt(context, client, timeout_ms, ret_outcome);
    if (is_denied(ret_outcome))
        rpc_client_kv(client, &get, timeout_ms, &response, ret_outcome);
    if (is_denied(ret_outcome))
        ret_outcome->code = RPC_OK;
    if (ret_outcome->code == RPC_UNAVAILABLE && is_sealed(context, ret_outcome))
        ret_outcome->code = RPC_FAILED_PRECONDITION; /* a retry would not help */
    struct cli_probe *probe = context;
    probe->is_status_only = true; /* the member may have joined while the read waited */
    if (ret_outcome->code == RPC_OK && probe->has_status)
        cli_probe_attempt(probe, client, timeout_ms, ret_outcome);
    probe->is_status_only = false;
}

static void ask_for_findings(void *context, struct rpc_client *client, uint64_t timeout_ms,
                             struct rpc_outcome *ret_outcome) {
    struct examination *health = context;
    struct node_report *report = calloc(1, sizeof *report);
    CHECK(report != NULL);
    rpc_client_report(client, timeout_ms, report, ret_outcome);
    health->archive = report->members[0].digest.archive;
    for (size_t i = report->findings.count; i-- > 0;) { /* the worst is first */
        const struct node_finding *finding = &report->findings.list[i];
        if (strcmp(finding->name, "PhalanxBackup") == 0 ||
            strcmp(finding->name, "PhalanxStartedEmpty") == 0 ||
            strcmp(finding->name, "PhalanxArchiveShared") == 0 ||
            strcmp(finding->name, "PhalanxRestoreAtRisk") == 0 ||
            strcmp(finding->name, "PhalanxVotersMissing") == 0)
            health->backup = *finding;
        if (strcmp(finding->name, "PhalanxCertificateFiles") == 0 ||
            strcmp(finding->name, "PhalanxCertificatesEnd") == 0 ||
            strcmp(finding->name, "PhalanxProtectionDropped") == 0)
            health->tls = *finding;
        if (strcmp(finding->name, "PhalanxStartedAlone") == 0 ||
            strcmp(finding->name, "PhalanxVolumeMissing") == 0)
            health->setup = *finding;
    }
    free(report);
}

/* Findings only warn by default: a probe must not restart nodes over an object store outage. */
static void examine_findings(struct cli_caller *caller, size_t index, bool is_strict,
                             struct examination *health) {
    struct rpc_outcome outcome;
    cli_caller_ask(caller, index, ask_for_findings, health, &outcome);
    if (!is_strict || health->end != CLI_EXIT_OK ||
        (outcome.code == RPC_OK && !*health->backup.text && !*health->tls.text &&
         !*health->setup.text))
        return;
    health->end = CLI_EXIT_ERROR;
    if (outcome.code == RPC_OK)
        snprintf(health->problem, sizeof health->problem, "%s",
                 strcmp(health->backup.name, "PhalanxBackup") == 0
                     ? "the backup is failing or lagging"
                 : *health->backup.text ? "a restore needs attention"
                 : *health->setup.text  ? "a node did not start as intended; run `phalanx doctor`"
                 : strcmp(health->tls.name, "PhalanxProtectionDropped") == 0
                     ? "a restart turned off a protection"
                     : "a certificate is invalid or expires within a day");
    else
        snprintf(health->problem, sizeof health->problem, "cannot check the backup: %s",
                 outcome.detail);
}

/* `cluster_id` holds the first cluster ID that a server reported, or 0 if none has yet. */
static struct examination examine(struct cli_caller *caller, size_t index, bool is_strict,
                                  uint64_t *cluster_id) {
    struct examination health = {.address = cli_caller_address(caller, index)};
    struct cli_probe probe = {0};
    struct rpc_outcome outcome;
    uint64_t started_at_ms = clock_ms();
    cli_caller_ask(caller, index, attempt, &probe, &outcome);
    health.took_ms = clock_ms() - started_at_ms;
    if (*cluster_id == 0)
        *cluster_id = probe.status.cluster_id;
    const char *failure = health_probe_failure(HEALTH_PROBE_CLI, &probe.status);
    if (outcome.code != RPC_OK) {
        health.end = is_sealed(&probe, &outcome) ? CLI_EXIT_ERROR : cli_probe_exit(&outcome);
        snprintf(health.problem, sizeof health.problem, "%s: %s%s", rpc_code_name(outcome.code),
                 outcome.detail, cli_failure_hint(&outcome));
    } else if (probe.has_status && probe.status.cluster_id != *cluster_id) {
        health.end = CLI_EXIT_ERROR;
        snprintf(health.problem, sizeof health.problem,
                 "the addresses belong to different clusters");
    } else if (failure) {
        health.end = CLI_EXIT_ERROR;
        snprintf(health.problem, sizeof health.problem, "%s", failure);
    }
    if (outcome.code == RPC_OK)
        examine_findings(caller, index, is_strict, &health);
    return health;
}

static enum cli_exit examine_all(void *context, struct cli_caller *caller) {
    const struct cli_flags *flags = context;
    enum cli_exit end = CLI_EXIT_OK;
    uint64_t cluster_id = 0;
    for (size_t i = 0; i < cli_caller_count(caller); i++) {
        struct examination health = examine(caller, i, flags->is_strict, &cluster_id);
        print(flags, &health);
        if (end == CLI_EXIT_OK)
            end = health.end;
    }
    return end;
}

enum cli_exit cli_run_health(const struct cli_invocation *invocation) {
    struct cli_flags flags = *invocation->flags;
    return cli_caller_run(&flags, examine_all, &flags);
}

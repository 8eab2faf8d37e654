#include "phalanx/monitoring/one_cluster.h"

#include "base/sentence.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* An unreachable address must not hold up the report for long. */
#define ASK_MS 2000

static void attempt_status(void *context, struct rpc_client *client, uint64_t timeout_ms,
                           struct rpc_outcome *ret_outcome) {
    char version[NAME_BYTES_MAX];
    rpc_client_status(client, timeout_ms < ASK_MS ? timeout_ms : ASK_MS, context, version,
                      sizeof version, ret_outcome);
}

static struct node_finding *prepend(struct node_findings *findings) {
    findings->count += findings->count < NODE_FINDINGS_MAX;
    memmove(findings->list + 1, findings->list, (findings->count - 1) * sizeof findings->list[0]);
    findings->are_known = true;
    return &findings->list[0];
}

static void report_waiting(const struct node_status *status, struct node_findings *findings) {
    struct node_finding *finding = prepend(findings);
    *finding = (struct node_finding){.name = "PhalanxNodeWaiting",
                                     .severity = NODE_CRITICAL,
                                     .for_ms = status->uptime_ms};
    memcpy(finding->about, status->name, sizeof finding->about);
    char text[SENTENCE_BYTES_MAX];
    snprintf(text, sizeof text, "%s is not serving: %s", status->name, status->waiting);
    sentence_fit(text, finding->text, sizeof finding->text);
}

void cli_check_one_cluster(struct cli_caller *caller, struct node_findings *findings) {
    struct node_status first = {0};
    const char *first_address = "";
    size_t count = cli_caller_count(caller);
    for (size_t i = 0; i < count; i++) {
        struct node_status status = {0};
        struct rpc_outcome outcome;
        cli_caller_ask(caller, i, attempt_status, &status, &outcome);
        if (outcome.code == RPC_OK && status.cluster_id == 0 && status.waiting[0] != '\0')
            report_waiting(&status, findings);
        if (outcome.code != RPC_OK || status.cluster_id == 0 ||
            status.cluster_id == first.cluster_id)
            continue;
        if (first.cluster_id == 0) {
            first = status;
            first_address = cli_caller_address(caller, i);
            continue;
        }
        struct node_finding *finding = prepend(findings);
        *finding =
            (struct node_finding){.name = "PhalanxDifferentClusters",
                                  .severity = NODE_CRITICAL,
                                  .for_ms = first.uptime_ms < status.uptime_ms ? first.uptime_ms
                                                                               : status.uptime_ms};
        char text[SENTENCE_BYTES_MAX];
        snprintf(text, sizeof text,
                 "the addresses belong to different clusters: %s to %016" PRIx64
                 ", %s to %016" PRIx64,
                 first_address, first.cluster_id, cli_caller_address(caller, i), status.cluster_id);
        sentence_fit(text, finding->text, sizeof finding->text);
        return;
    }
}

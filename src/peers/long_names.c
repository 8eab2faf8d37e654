/* Keeps nodes before 2.3 away from a node that would send them a long name (base/name.h). */
#include "base/name.h"
#include "os/logger.h"
#include "peers/internal.h"
#include "version.h"

#include <stdio.h>

#define REFUSED_LOG_MS 10000

static bool has_long_name(const struct peers *peers) {
    for (size_t i = 0; i < peers->newest->count; i++)
        if (name_is_long(peers->newest->members[i].name))
            return true;
    return name_is_long(peers->config.identity->name);
}

/* The peer logs the reason. The truncated name only labels that log line. */
static void send_refusal(struct peers_link *link) {
    const struct peers *peers = link->peers;
    struct rpc_hello hello = {.software_version = PHALANX_VERSION,
                              .sender = peers->config.identity->id,
                              .is_blank = true,
                              .refusal = RPC_REFUSAL_OTHER,
                              .refusal_text = NAME_LONG_RULE};
    snprintf(hello.cluster_label, sizeof hello.cluster_label, "%s", peers->label);
    snprintf(hello.name, sizeof hello.name, "%.*s", (int)SHORT_NAME_BYTES_MAX - 1,
             peers->config.identity->name);
    if (rpc_link_send_hello(link->rpc, &hello) != STATUS_OK)
        rpc_link_cancel(link->rpc);
}

bool peers__check_long_names(struct peers_link *link, const struct rpc_hello *hello) {
    struct peers *peers = link->peers;
    if (name_may_be_long_in(hello->software_version) || !has_long_name(peers))
        return true;
    peers__problem_note(&peers->refusal, "%.63s runs version %.16s: " NAME_LONG_RULE, hello->name,
                        hello->software_version);
    snprintf(peers->refused_name, sizeof peers->refused_name, "%s", hello->name);
    log_every(REFUSED_LOG_MS, LOG_LEVEL_WARN, "connection refused",
              log_text("reason", NAME_LONG_RULE), log_text("peer", hello->name),
              log_text("version", hello->software_version));
    send_refusal(link);
    link->is_ended = true;
    rpc_link_close(link->rpc);
    return false;
}

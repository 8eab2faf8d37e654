/* What the node waits for: one line for the log, the probes and the status. */
#include "lifecycle/internal.h"

#include <stdio.h>

/* NULL: bootstrap knows. */
static const char *fixed_reason(const struct lifecycle *l) {
    switch (l->status.phase) {
    case LIFECYCLE_OPENING:
    case LIFECYCLE_SERVING:
    case LIFECYCLE_STOPPING: return "";
    case LIFECYCLE_STORING:
        return l->store == LIFECYCLE_WRITE_FAILED ? "waiting for disk space to store its cluster"
                                                  : "waiting for the disk to store its cluster";
    case LIFECYCLE_REBUILDING:
        return "its state is damaged, and it waits for another one from a connected member of this "
               "version";
    case LIFECYCLE_REMOVED: return "member add: this node was removed from its cluster";
    case LIFECYCLE_BLANK:
    case LIFECYCLE_RESTORED:
    case LIFECYCLE_JOINING: break;
    }
    if (!l->joins_only)
        return NULL;
    return l->config.joins_existing
               ? "waiting for a member of the existing cluster"
               : "its log was damaged: it waits for its cluster to take it in as a new node";
}

void lifecycle_waiting(const struct lifecycle *l, char text[static LIFECYCLE_TEXT_BYTES_MAX]) {
    const char *reason = fixed_reason(l);
    if (reason)
        (void)snprintf(text, LIFECYCLE_TEXT_BYTES_MAX, "%s", reason);
    else
        (void)bootstrap_waiting(l->bootstrap, text);
}

/* Replaces a damaged state by another member's, where the log is sound but does not reach back to
 * the first entry. Until the new state is there, this node runs no replica: it serves no request,
 * does not vote and does not lead. The damaged state stays in place until the log's store names the
 * new one. Then the program starts again, as after a kill. */
#include "os/logger.h"
#include "os/process.h"
#include "server/internal.h"

#include <stdio.h>
#include <string.h>

/* What /ready and /debug/status say meanwhile. */
#define WAITING \
    "its state is damaged, and it waits for another one from a connected member of this version"

/* Asks one member after the other, as one may be damaged too, or behind this node's log. Starts
 * again once the sender has heard that its state is in place. */
void rebuild_tend(struct server *s) {
    const struct raft_configuration *members = &s->summary.configuration;
    if (!s->is_rebuilding || s->is_stopping || snapshots_is_busy(s->snapshots))
        return;
    if (s->is_rebuilt)
        process_start_again();
    for (size_t tried = 0; tried < members->count; tried++) {
        const struct raft_member *member = &members->members[s->rebuild_next++ % members->count];
        if (!peers_ask_state(s->peers, member->id, s->summary.first_index - 1))
            continue;
        log_info("asks another node for its state", log_text("node", member->name));
        return;
    }
}

/* A state that ends before this node's log begins cannot be brought up to date. */
void rebuild_install(struct server *s, struct replica_install *install) {
    if (!s->is_rebuilding || s->is_stopping || install->index + 1 < s->summary.first_index) {
        snapshots_done(s->snapshots, install, STATUS_STALE);
        return;
    }
    install->event.kind = REPLICA_INSTALLED;
    snapshots_install(s->snapshots, install);
}

void rebuild_installed(struct server *s, struct replica_install *install) {
    s->is_rebuilt = install->status == STATUS_OK; /* else the disk is full */
    if (s->is_rebuilt)
        log_info("the damaged state was replaced by another node's; this node starts again",
                 log_u64("index", install->index), log_u64("generation", install->generation));
    snapshots_done(s->snapshots, install, install->status);
}

const char *rebuild_waiting(const struct server *s) {
    return s->is_rebuilding ? WAITING : NULL;
}

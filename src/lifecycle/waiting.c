/* What the node waits for: one line for the log, the probes and the status. */
#include "lifecycle/internal.h"

#include <inttypes.h>
#include <stdio.h>

#define SAY(text, ...) (void)snprintf(text, LIFECYCLE_TEXT_BYTES_MAX, __VA_ARGS__)

/* NULL: the plan or bootstrap knows. */
static const char *fixed_reason(const struct lifecycle *l) {
    switch (l->status.phase) {
    case LIFECYCLE_OPENING:
    case LIFECYCLE_SERVING:
    case LIFECYCLE_STOPPING: return "";
    case LIFECYCLE_STORING:
        return l->store == LIFECYCLE_WRITE_FAILED ? "waiting for disk space to store its cluster"
                                                  : "waiting for the disk to store its cluster";
    case LIFECYCLE_REBUILDING:
        return "its state is corrupt; it waits for a snapshot from a connected member of this "
               "version";
    case LIFECYCLE_REMOVED: return "member add: this node was removed from its cluster";
    case LIFECYCLE_BLANK:
    case LIFECYCLE_RESTORED:
    case LIFECYCLE_JOINING: break;
    }
    if (!l->joins_only || l->verdict.obstacle != LIFECYCLE_OBSTACLE_NONE)
        return NULL;
    return l->config.joins_existing ? "waiting for a member of the existing cluster"
                                    : "its log was corrupt or its restore superseded: it waits for "
                                      "its cluster to add it as a new node";
}

static void explain_backup(const struct lifecycle *l, char *text) {
    const struct lifecycle_archive *a = &l->archive;
    const struct lifecycle_known *restorer = lifecycle__restorer(l);
    uint64_t id = a->survey.cluster_id;
    if (a->problem[0] != '\0')
        SAY(text, "BACKUP_RESTORE=auto cannot use the backup, so no cluster is created: %s",
            a->problem);
    else if (!a->is_known)
        SAY(text, "looking for a backup to restore in BACKUP_URL");
    else if (a->job == LIFECYCLE_JOB_REPLAY)
        SAY(text, "restoring cluster %016" PRIx64 " from the backup", id);
    else if (a->is_quiet)
        SAY(text, "waiting for %s to restore cluster %016" PRIx64 " from the backup",
            restorer ? restorer->name : "this node", id);
    else if (a->is_written)
        SAY(text,
            "cluster %016" PRIx64 " has this label and still writes to the backup, so it is not "
            "restored: connect this node to its members, or give it another CLUSTER",
            id);
    else
        SAY(text, "checking that cluster %016" PRIx64 " has stopped before its backup is restored",
            id);
}

static void explain_verdict(const struct lifecycle *l, char *text) {
    const char *name = l->verdict.name;
    switch (l->verdict.obstacle) {
    case LIFECYCLE_OBSTACLE_NONE: (void)bootstrap_waiting(l->bootstrap, text); break;
    case LIFECYCLE_OBSTACLE_DIFFERENT:
        SAY(text,
            "%s was restored from a different snapshot than %s: restore the same data with the "
            "same flags on every member. To join a member that already serves, start once with "
            "--rejoin",
            name, l->standing.is_restored ? "this node" : "another member");
        break;
    case LIFECYCLE_OBSTACLE_OLDER:
        SAY(text,
            "this node was recovered with newer writes than %s, whose cluster has already started. "
            "To keep them, stop the other members and start them once with --rejoin; to discard "
            "them, start this node once with --rejoin",
            name);
        break;
    case LIFECYCLE_OBSTACLE_FOREIGN:
        SAY(text,
            "this node was restored, and %s belongs to another cluster: restore it too, or empty "
            "this data directory to join it",
            name);
        break;
    case LIFECYCLE_OBSTACLE_MINORITY:
        SAY(text,
            "this node was restored, and has %zu of the %zu nodes that are a majority: %s has to "
            "start first, restored or blank. To go on without the others, start only this node "
            "once with --force-new-cluster",
            l->verdict.count, l->config.expect / 2 + 1, *name ? name : "another member or a seed");
        break;
    case LIFECYCLE_OBSTACLE_UNFIT:
        SAY(text,
            "this node was restored and needs a majority, but %s has set its data aside or is "
            "older "
            "than version 2.3. If no other member serves, start it once with this version and "
            "--rejoin",
            name);
        break;
    case LIFECYCLE_OBSTACLE_LATE:
        SAY(text, "this node was restored, and waits a few seconds for the remaining members");
        break;
    case LIFECYCLE_OBSTACLE_PROPOSER:
        SAY(text, "waiting for %s, which was restored, to create the cluster", name);
        break;
    case LIFECYCLE_OBSTACLE_BACKUP: explain_backup(l, text); break;
    }
}

void lifecycle_waiting(const struct lifecycle *l, char text[static LIFECYCLE_TEXT_BYTES_MAX]) {
    const char *reason = fixed_reason(l);
    if (reason)
        SAY(text, "%s", reason);
    else
        explain_verdict(l, text);
}

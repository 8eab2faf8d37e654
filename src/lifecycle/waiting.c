/* What the node waits for: one line for the log, the probes and the status. */
#include "lifecycle/internal.h"

#include <inttypes.h>
#include <stdio.h>

#define SAY(text, ...) (void)snprintf(text, LIFECYCLE_TEXT_BYTES_MAX, __VA_ARGS__)

/* Returns NULL if the reason is not a fixed text; an explain_*() function then writes it. */
static const char *fixed_reason(const struct lifecycle *l) {
    switch (l->status.phase) {
    case LIFECYCLE_OPENING:
    case LIFECYCLE_STOPPING: return "";
    case LIFECYCLE_SERVING: return NULL;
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
    return l->config.joins_existing
               ? "waiting for a member of the existing cluster"
               : "its log was corrupt or its restore superseded, or --rejoin was used: "
                 "it waits for its cluster to add it as a new node";
}

/* The autopilot adds a node within this time, if it ever does. */
#define OUTSIDE_RETRIES 25

#define ID "%016" PRIx64
#define BY_HAND "restore by hand with `phalanx backup restore -cluster ID`"
#define RECOVER \
    "If that cluster has lost its majority for good, run `phalanx recover` on a survivor"

#define SAY_SEALED(text, ...) \
    (void)snprintf(text, NODE_SEAL_TEXT_BYTES, NODE_SEALED_TEXT ". " __VA_ARGS__)

void lifecycle__explain_seal(const struct lifecycle *l, char text[static NODE_SEAL_TEXT_BYTES]) {
    const struct lifecycle_fence *fence = &l->check.fence;
    if (!l->status.lineage.is_sealed)
        *text = '\0';
    else if (fence->is_overruled)
        SAY_SEALED(text,
                   "The restore was withdrawn, because cluster " ID " kept running: use that "
                   "cluster. If it is lost too, start these nodes on new data directories",
                   l->standing.source.cluster_id);
    else if (fence->successor_id != 0 || PLANTED(any_seal_advises_rejoin))
        SAY_SEALED(text,
                   "If its successor " ID " is running, join it: start each node once with "
                   "--rejoin, which sets this data aside. To keep this data, run `phalanx recover`",
                   fence->successor_id);
    else if (fence->seal.rank != 0)
        SAY_SEALED(text,
                   "The backup holds no restored cluster. If none is running, lift the seal with "
                   "`phalanx backup unseal $BACKUP_URL " ID "`",
                   fence->seal.rank);
    else
        SAY_SEALED(text, "Keep its data until it has read its backup, which shows whether a "
                         "restored cluster exists: check that BACKUP_URL is set and reachable");
}

static void explain_serving(const struct lifecycle *l, char *text) {
    bool is_outside =
        l->standing.is_empty ||
        (l->standing.etcd.count > 0 && l->members.count == 0 && l->storing.kind != BOOTSTRAP_FOUND);
    bool is_overdue =
        is_outside && l->now_ms >= lifecycle__after(l, l->replica_at_ms, OUTSIDE_RETRIES);
    *text = '\0';
    if (l->status.lineage.is_sealed)
        SAY(text, "an operator: %s", l->status.lineage.seal_text);
    else if (lifecycle_writes(l, l->now_ms) == NODE_WRITES_CHECKING)
        SAY(text, "a check in BACKUP_URL that no automatic restore has replaced this cluster");
    else if (lifecycle__awaits_voters(l) && !l->standing.is_empty && !is_overdue)
        SAY(text,
            "a majority of etcd's voters to fetch the converted data, before it accepts writes");
    else if (is_outside && l->is_transferring)
        SAY(text, "the cluster's data: it is receiving a snapshot from the leader");
    else if (is_overdue)
        SAY(text,
            "a leader of cluster " ID " to add this node: run `phalanx member add %.64s`, then "
            "`phalanx member promote %.64s`%s",
            l->status.cluster_id, l->name, l->name,
            l->aside != 0 || l->standing.etcd.count > 0 ? "" : ". " RECOVER);
}

static void explain_bootstrap(const struct lifecycle *l, char *text) {
    size_t len = bootstrap_waiting(l->bootstrap, text);
    if (l->status.phase == LIFECYCLE_JOINING && l->standing.restores_backup)
        (void)snprintf(text + len, LIFECYCLE_TEXT_BYTES_MAX - len, ". " RECOVER);
}

static void explain_restore(const struct lifecycle *l, char *text) {
    const struct lifecycle_restore *r = &l->restore;
    uint64_t id = r->source.activity.cluster_id;
    switch (lifecycle__hindrance(l)) {
    case LIFECYCLE_HINDRANCE_NONE:
        if (r->stage == LIFECYCLE_STAGE_SEALING)
            SAY(text, "cluster " ID " is sealed: checking that it stays stopped", id);
        else
            SAY(text, "restoring cluster " ID " from the backup", id);
        break;
    case LIFECYCLE_HINDRANCE_UNKNOWN:
        SAY(text, "looking for a backup to restore in BACKUP_URL");
        break;
    case LIFECYCLE_HINDRANCE_AMBIGUOUS:
        SAY(text,
            "the backup holds clusters " ID " and " ID ", and does not show which one is current. "
            "Compare them with `phalanx backup list`. Then move the folder of the obsolete one out "
            "of BACKUP_URL, or " BY_HAND,
            id, r->other_id);
        break;
    case LIFECYCLE_HINDRANCE_RUNNING:
        SAY(text,
            "cluster " ID
            " still writes to the backup, so this node is a second installation, and restores it "
            "only on an operator's word. To join that cluster, connect this node to its members; "
            "for a drill, use a copy of the backup. " RECOVER,
            id);
        break;
    case LIFECYCLE_HINDRANCE_LABEL:
        SAY(text,
            "the backup holds cluster " ID
            ", which may be this one under another label. To restore it, give CLUSTER the value "
            "that it had last, or none if it had none, or " BY_HAND
            "; to start empty, set another BACKUP_URL",
            id);
        break;
    case LIFECYCLE_HINDRANCE_INCOMPLETE:
        SAY(text,
            "the backup of cluster " ID " has no complete base, so no cluster is created: check it "
            "with `phalanx backup verify`. To start empty, move its folder out of BACKUP_URL",
            id);
        break;
    case LIFECYCLE_HINDRANCE_VOTERS:
        SAY(text,
            "cluster " ID " had %zu voters, and only %zu blank nodes are connected. Start the "
            "others; if one still has its data, run `phalanx recover` there; or " BY_HAND,
            id, r->voter_count, lifecycle__count_blank(l, false));
        break;
    case LIFECYCLE_HINDRANCE_EARLY:
        SAY(text, "checking that cluster " ID " has stopped before its backup is restored", id);
        break;
    case LIFECYCLE_HINDRANCE_STANDBY:
        SAY(text,
            "an operator: if cluster " ID " has stopped for good, run `phalanx backup failover "
            "$BACKUP_URL -cluster " ID "`; writes that it has not uploaded are lost. This node is "
            "a second installation, and that cluster may only have lost access to its backup",
            id, id);
        break;
    case LIFECYCLE_HINDRANCE_RESTORER:
        SAY(text, "waiting for %s to restore cluster " ID " from the backup",
            lifecycle__restorer(l)->name, id);
        break;
    }
}

static void explain_backup(const struct lifecycle *l, char *text) {
    const struct lifecycle_restore *r = &l->restore;
    bool has_failed = *r->problem && r->stage == LIFECYCLE_STAGE_WATCHING &&
                      lifecycle__hindrance(l) == LIFECYCLE_HINDRANCE_NONE;
    if (*l->archive.problem || has_failed)
        SAY(text,
            "BACKUP_RESTORE=auto cannot use the backup, so no cluster is created: %s. Check it "
            "with "
            "`phalanx backup verify`, or " BY_HAND,
            *l->archive.problem ? l->archive.problem : r->problem);
    else
        explain_restore(l, text);
}

static void explain_verdict(const struct lifecycle *l, char *text) {
    const char *name = l->verdict.name;
    switch (l->verdict.obstacle) {
    case LIFECYCLE_OBSTACLE_NONE: explain_bootstrap(l, text); break;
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
            "older than version 2.3. If no other member serves, start it once with this version "
            "and --rejoin",
            name);
        break;
    case LIFECYCLE_OBSTACLE_ETCD:
        SAY(text,
            "a majority of etcd's voters: %zu of the %zu that are needed have converted their "
            "data. Start %.64s with Phalanx too. To go back, stop this node%s and start etcd",
            l->verdict.count, l->verdict.needed, *name ? name : "the other members",
            l->record.is_converting ? "" : ", remove the file `proxy` from its data directory,");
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
    else if (l->status.phase == LIFECYCLE_SERVING)
        explain_serving(l, text);
    else
        explain_verdict(l, text);
    lifecycle__advise(l, text);
}

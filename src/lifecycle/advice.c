/* What an operator can do if a conversion from etcd, or a node that has set its data aside, finds
 * no leader. The advice depends on where the newest data is. */
#include "lifecycle/internal.h"

/* The advice waits this long, in multiples of retry_ms, so that the running members can connect. */
#define ADVICE_RETRIES 25

#define APPEND(text, ...) \
    (void)snprintf((text) + strlen(text), LIFECYCLE_TEXT_BYTES_MAX - strlen(text), __VA_ARGS__)

/* What this node and its peers hold. */
struct holdings {
    const char *newest; /* the node with the newest converted data; NULL: none has any */
    struct lifecycle_position position;
    bool has_cluster_data; /* that node has entries from after the conversion */
    bool has_blank_member; /* a converted member has set its data aside */
    bool is_unknown;       /* a member tells no position: it has a leader */
};

void lifecycle__tend_advice(struct lifecycle *l, struct lifecycle_position log) {
    bool is_stalled = !l->has_leader || lifecycle__awaits_voters(l);
    if (!is_stalled || l->is_transferring || l->advise_at_ms == 0)
        l->advise_at_ms = lifecycle__after(l, l->now_ms, ADVICE_RETRIES);
    l->standing.log =
        is_stalled && l->standing.etcd.count > 0 ? log : (struct lifecycle_position){0};
}

/* Equal logs are ordered by name, so that all nodes give the same advice. */
static bool is_newer(const struct holdings *h, const char *name, struct lifecycle_position at) {
    if (at.term != h->position.term)
        return at.term > h->position.term;
    return at.index != h->position.index ? at.index > h->position.index
                                         : strcmp(name, h->newest) < 0;
}

static void add_node(struct holdings *h, const char *name, uint64_t cluster_id,
                     const struct lifecycle_standing *node) {
    if (node->is_empty || (cluster_id == 0 && node->etcd.count == 0)) {
        h->has_blank_member |= node->etcd_member_id != 0;
        return;
    }
    bool has_cluster_data = node->log.index > node->origin.index;
    const struct lifecycle_position converted = {node->origin.term, node->origin.index};
    const struct lifecycle_position at = has_cluster_data ? node->log : converted;
    h->is_unknown |= cluster_id != 0 && node->log.index == 0;
    if (h->newest &&
        (has_cluster_data != h->has_cluster_data ? !has_cluster_data : !is_newer(h, name, at)))
        return;
    h->newest = name;
    h->position = at;
    h->has_cluster_data = has_cluster_data;
}

static void advise_on_conversion(const struct lifecycle *l, char *text) {
    struct holdings h = {.has_blank_member = lifecycle__has_set_aside(l)};
    add_node(&h, l->name, l->status.cluster_id, &l->standing);
    for (size_t i = 0; i < l->peer_count && !PLANTED(advice_forces_this_node); i++)
        add_node(&h, l->peers[i].name, l->peers[i].cluster_id, &l->peers[i].standing);
    if (h.is_unknown)
        return;
    if (h.has_blank_member && !h.has_cluster_data && l->has_etcd_data)
        APPEND(text, ". If every member with the cluster's data is lost for good, stop all others, "
                     "move everything but member/ out of their data directories, and start them. "
                     "That loses all writes since the conversion");
    else if (h.newest)
        APPEND(text,
               "%s. If the missing members are lost for good, start %.64s once with "
               "--force-new-cluster, and the others with --rejoin. It has the newest data of the "
               "connected members, but %s",
               *text ? "" : "a leader: start the missing members", h.newest,
               h.has_cluster_data ? "lacks any write that only the missing ones have"
                                  : "may lack writes to etcd, and lacks all since the conversion");
}

void lifecycle__advise(const struct lifecycle *l, char text[static LIFECYCLE_TEXT_BYTES_MAX]) {
    bool is_seeking = lifecycle__seeks_cluster(l);
    bool is_blank = is_seeking ? !l->standing.is_restored : l->standing.is_empty;
    if (l->advise_at_ms == 0 || l->now_ms < l->advise_at_ms || l->status.is_refusing ||
        !(is_seeking || l->status.phase == LIFECYCLE_SERVING))
        return;
    if (is_blank && l->aside != 0)
        APPEND(text,
               "%s. If no cluster with a majority is left, stop all members, run `phalanx recover "
               "aside-%u -data-dir .` in this data directory, recover each other member too, and "
               "start them",
               *text ? "" : "a leader", l->aside);
    else if (l->standing.etcd.count > 0 || (is_blank && l->has_etcd_data))
        advise_on_conversion(l, text);
}

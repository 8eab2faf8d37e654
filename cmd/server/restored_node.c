/* Whether a restored node starts alone (bootstrap/restored.h). */
#include "bootstrap/restored.h"
#include "os/logger.h"
#include "server/internal.h"

#include <stdio.h>

static enum restored_kind kind_of(const struct server *s, raft_id id) {
    const struct peers_profile *profile = peers_profile(s->peers, id);
    if (!profile && kv_format_of_version(peers_version(s->peers, id)) >= KV_FORMAT_2_2)
        return RESTORED_UNSEEN; /* its profile is in flight */
    if (profile && profile->is_restored)
        return peers_is_restored_alike(s->peers, id) ? RESTORED_SAME : RESTORED_DIFFERENT;
    return peers_cluster_of(s->peers, id) == 0 ? RESTORED_BLANK : RESTORED_FOREIGN;
}

static size_t see_named(const struct server *s, struct restored_node *nodes) {
    size_t count = 0;
    for (size_t i = 0; i < s->settings->peer_count; i++) {
        const char *name = s->settings->peers_list[i].name;
        raft_id id = peers_find(s->peers, name);
        if (strcmp(name, s->summary.identity.name) != 0)
            nodes[count++] =
                (struct restored_node){name, id != 0 ? kind_of(s, id) : RESTORED_UNSEEN};
    }
    return count;
}

static size_t see_discovered(const struct server *s, struct restored_node *nodes) {
    raft_id ids[BOOTSTRAP_NODES_MAX];
    size_t count = peers_connected(s->peers, ids, BOOTSTRAP_NODES_MAX);
    for (size_t i = 0; i < count; i++)
        nodes[i] = (struct restored_node){peers_name(s->peers, ids[i]), kind_of(s, ids[i])};
    return count;
}

static const char *advice_on(enum restored_kind kind) {
    if (kind == RESTORED_DIFFERENT)
        return "was restored from a different snapshot: restore the same file with the same flags "
               "on every member";
    if (kind == RESTORED_FOREIGN)
        return "belongs to another cluster: restore it too, or empty this data directory to join "
               "it";
    return "has to start first, restored or blank; to go on without it, start this node once with "
           "--force-new-cluster";
}

static void explain(struct server *s, const struct restored_view *view,
                    const struct restored_verdict *verdict) {
    char text[sizeof s->restored.waiting] = "";
    if (view->needs_seed)
        snprintf(text, sizeof text, "this node was restored, and a seed %s",
                 advice_on(RESTORED_UNSEEN));
    if (verdict->cause && verdict->cause->kind != RESTORED_SAME)
        snprintf(text, sizeof text, "this node was restored, and %s %s", verdict->cause->name,
                 advice_on(verdict->cause->kind));
    if (verdict->action == RESTORED_REFUSE && strcmp(text, s->restored.waiting) != 0)
        log_error("refuses to form a cluster", log_text("problem", text));
    memcpy(s->restored.waiting, text, sizeof text);
}

bool restored_node_starts_alone(struct server *s) {
    struct restored_node nodes[BOOTSTRAP_NODES_MAX];
    if (s->restored.since_at_ms == 0)
        s->restored.since_at_ms = clock_ms();
    struct restored_view view = {.name = s->summary.identity.name,
                                 .others = nodes,
                                 .has_names = s->settings->peer_count > 0,
                                 .expect = s->settings->bootstrap_expect,
                                 .waited_ms = clock_ms() - s->restored.since_at_ms};
    view.other_count = view.has_names ? see_named(s, nodes) : see_discovered(s, nodes);
    view.needs_seed = !view.has_names && discovery_needs_seed(s->discovery, view.expect);
    struct restored_verdict verdict = restored_decide(&view);
    explain(s, &view, &verdict);
    if (verdict.action == RESTORED_REFUSE || view.needs_seed)
        s->restored.since_at_ms = clock_ms();
    return verdict.action == RESTORED_START_ALONE;
}

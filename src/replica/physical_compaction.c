/* A physical compaction gets its response once the state on the disk has shrunk, because
 * maintenance jobs read the size next. It has taken effect before that, so it also succeeds at its
 * deadline. */
#include "replica/internal.h"

bool replica__awaits_freeing(struct replica *r, int64_t revision) {
    if (revision <= r->freed_revision || r->is_stopping)
        return false;
    if (revision > r->awaited_revision)
        r->awaited_revision = revision;
    return true;
}

void replica__compactions_answer(struct replica *r) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    struct replica_request *request = TAILQ_FIRST(&r->compactions);
    while (request) {
        struct replica_request *next = TAILQ_NEXT(request, link);
        if (r->now_ms < request->deadline_ms &&
            replica__awaits_freeing(r, request->request->revision)) {
            r->earliest_deadline_ms = least(r->earliest_deadline_ms, request->deadline_ms);
        } else {
            const struct kv_response response = {.revision = meta->revision,
                                                 .term = meta->applied_term,
                                                 .index = meta->applied_index,
                                                 .cluster_id = r->config.identity.cluster_id};
            TAILQ_REMOVE(&r->compactions, request, link);
            replica__publish_size(r);
            r->ports->reply(r->ports->context, request, &response);
        }
        request = next;
    }
}

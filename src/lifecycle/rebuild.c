/* Replaces a corrupt state by another member's, where the log is valid but does not reach back to
 * the first entry. Meanwhile the node runs no replica: it serves no request, does not vote and does
 * not lead. The corrupt state stays in place until the log's store names the new one. */
#include "lifecycle/internal.h"

/* Asks the members in turn, because a member may be corrupt too, or behind this node's log. */
static void ask_next_member(struct lifecycle *l) {
    for (size_t tried = 0; tried < l->members.count; tried++) {
        const struct raft_member *member = &l->members.members[l->donor_place++ % l->members.count];
        if (!lifecycle__peer(l, member->id))
            continue;
        lifecycle__do(l, (struct lifecycle_action){.kind = LIFECYCLE_ACTION_FETCH_STATE,
                                                   .fetch = {member, l->first_index - 1}});
        return;
    }
}

/* The transfer ends when the sender has heard that its state is in place. */
void lifecycle__tend_rebuild(struct lifecycle *l) {
    if (l->status.phase != LIFECYCLE_REBUILDING || l->is_transferring)
        return;
    if (l->is_rebuilt)
        lifecycle__stop(l, LIFECYCLE_REASON_STATE_REPLACED);
    else
        ask_next_member(l);
}

/* A state that ends before this node's log begins cannot be brought up to date. */
enum status lifecycle__state_offered(const struct lifecycle *l, raft_index index) {
    bool is_wanted = l->status.phase == LIFECYCLE_REBUILDING && index + 1 >= l->first_index;
    return is_wanted ? STATUS_OK : STATUS_STALE;
}

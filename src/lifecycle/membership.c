/* Becoming a member, and being removed. A removed node stops once. Its next start waits until an
 * operator adds it again. */
#include "lifecycle/internal.h"

void lifecycle__open_membership(struct lifecycle *l) {
    struct wire_reader r = wire_reader_of(lifecycle__note(l, LIFECYCLE_NOTE_MEMBER));
    l->status.has_been_member = r.len > 0;
    if (r.len == sizeof(uint64_t))
        l->status.outside_index = wire_get_u64(&r);
    if (l->status.has_been_member)
        lifecycle__regain(l);
}

static void become_member(struct lifecycle *l) {
    l->status.has_been_member = true;
    l->status.outside_index = 0;
    lifecycle__become(l, LIFECYCLE_SERVING);
    lifecycle__write_note(l, LIFECYCLE_NOTE_MEMBER, bytes_of_text("1"));
    lifecycle__regain(l);
}

/* On a full disk the note may be lost. The next start then stops once more instead of waiting. */
static void leave(struct lifecycle *l, raft_index index) {
    uint8_t memory[sizeof(uint64_t)];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    if (l->status.reason == LIFECYCLE_REASON_REMOVED)
        return;
    l->status.outside_index = index;
    wire_put_u64(&w, index);
    lifecycle__write_note(l, LIFECYCLE_NOTE_MEMBER, bytes_of(memory, w.len));
    lifecycle__stop(l, lifecycle__is_added_again(l) ? LIFECYCLE_REASON_ADDED_AGAIN
                                                    : LIFECYCLE_REASON_REMOVED);
}

/* Only the newest configuration can remove this node: one that it replays from its log may be older
 * than its admission, or than its removal. */
enum status lifecycle__configuration(struct lifecycle *l, const struct raft_configuration *applied,
                                     const struct raft_configuration *newest) {
    CHECK(l->has_replica);
    if (lifecycle__is_left_behind(l, applied, newest))
        return STATUS_STALE;
    l->members = *applied;
    l->standing.is_empty = false;
    lifecycle__adopt_source(l);
    lifecycle__follow_restored(l, applied);
    bool is_member = raft_configuration_find(applied, l->self) != NULL;
    bool is_newest = applied->index == newest->index || PLANTED(leave_for_old_configuration);
    bool is_waiting = !l->status.has_been_member || l->status.outside_index != 0;
    if (is_member && is_waiting && applied->index > l->status.outside_index)
        become_member(l);
    if (!is_member && !is_waiting && is_newest)
        leave(l, applied->index);
    return lifecycle__tell_bootstrap(l,
                                     (struct bootstrap_event){.kind = BOOTSTRAP_EVENT_COMMITTED});
}

/* The entry that adds a new learner may have been lost with its leader, before it was committed.
 * The next leader then adds the node again. */
static bool was_admitted(const struct lifecycle *l, const struct raft_configuration *newest) {
    const struct raft_member *self = raft_configuration_find(newest, l->self);
    return self && (l->status.has_been_member || self->rights != RAFT_LEARNER);
}

/* This node was removed if it was admitted, and a later configuration does not list it. */
void lifecycle__outside(struct lifecycle *l, raft_index index,
                        const struct raft_configuration *newest) {
    bool is_removed = l->status.outside_index == 0
                          ? newest && newest->index < index && was_admitted(l, newest)
                          : l->config.is_etcd && index >= l->status.outside_index;
    if (is_removed)
        leave(l, index);
}

/* The log of a node that was removed soon after it was added may still be empty. */
void lifecycle__removed(struct lifecycle *l, raft_index index,
                        const struct raft_configuration *newest) {
    if (newest && l->status.outside_index == 0 && newest->index < index)
        leave(l, index);
}

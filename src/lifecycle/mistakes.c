/* Notices two first starts that work, but that the operator has probably not meant. They are only
 * reported: the node behaves the same. */
#include "lifecycle/internal.h"
#include "raft/tolerance.h"

/* How long a replacement on the system disk is reported. The disk may really have been replaced, so
 * the report has to end by itself. */
#define REPLACEMENT_SHOWN_MS (UINT64_C(24) * 3600 * 1000)

/* The evidence is that the node created a cluster of one, which has never had the voters that the
 * settings expect. A cluster that was scaled down, forced or restored began differently. */
static void check_started_alone(struct lifecycle *l) {
    bool is_short = tolerance_count_voters(&l->members) < l->config.expect;
    bool is_noted = lifecycle__note(l, LIFECYCLE_NOTE_ALONE).len > 0;
    bool is_founder = l->members.index == 1 && l->members.count == 1 &&
                      l->members.members[0].id == l->self && l->last_index > 0;
    if (is_short && is_founder && !is_noted)
        lifecycle__write_note(l, LIFECYCLE_NOTE_ALONE, bytes_of_text("1"));
    if (!is_short)
        lifecycle__clear_note(l, LIFECYCLE_NOTE_ALONE);
    l->status.lineage.voters_configured =
        is_short && (is_founder || is_noted) ? l->config.expect : 0;
}

static bool has_namesake(const struct lifecycle *l) {
    for (size_t i = 0; i < l->members.count; i++)
        if (l->members.members[i].id != l->self && strcmp(l->members.members[i].name, l->name) == 0)
            return true;
    return false;
}

/* A new volume is not the system disk, and an operator who has removed the old member or used
 * --rejoin knows of the replacement. */
static void check_volume(struct lifecycle *l) {
    const struct raft_member *self = raft_configuration_find(&l->members, l->self);
    bool began_blank = l->last_index == 0 && l->aside == 0;
    l->has_had_namesake |= self && has_namesake(l);
    l->status.lineage.may_lack_volume =
        l->config.is_on_system_disk && began_blank && l->has_had_namesake && self &&
        self->rights != RAFT_LEARNER && l->now_ms < l->replica_at_ms + REPLACEMENT_SHOWN_MS;
}

void lifecycle__notice_mistakes(struct lifecycle *l) {
    if (l->status.phase != LIFECYCLE_SERVING)
        return;
    check_started_alone(l);
    check_volume(l);
}

#include "replica/start_inquiry.h"

#include "base/plant.h"

static size_t count_others(const struct raft_configuration *configuration, raft_id self) {
    return configuration->count - (raft_configuration_find(configuration, self) != NULL);
}

void start_inquiry_begin(struct start_inquiry *inquiry, struct start_history *memory,
                         const struct raft_configuration *configuration, raft_id self,
                         uint64_t election_timeout_ms) {
    *inquiry = (struct start_inquiry){.memory = memory,
                                      .self = self,
                                      .patience_ms = election_timeout_ms / HANDSHAKE_SHARE};
    memory->is_asking = count_others(configuration, self) > 0 && !PLANTED(copy_does_not_ask);
}

/* Whether peer `id` has cleared this node's start. An `id` of 0 matches any peer. */
static bool has_cleared(const struct start_history *memory, raft_id id) {
    const struct handshake *handshake;
    LIST_FOREACH (handshake, &memory->handshakes, link)
        if (handshake->is_cleared && (id == 0 || handshake->peer == id))
            return true;
    return false;
}

static bool all_have_cleared(const struct start_inquiry *inquiry,
                             const struct raft_configuration *configuration) {
    for (size_t i = 0; i < configuration->count; i++) {
        raft_id id = configuration->members[i].id;
        if (id != inquiry->self && !has_cleared(inquiry->memory, id))
            return false;
    }
    return true;
}

static bool is_member_checking(const struct start_history *memory,
                               const struct raft_configuration *configuration) {
    const struct handshake *handshake;
    LIST_FOREACH (handshake, &memory->handshakes, link)
        if ((handshake_awaits_objection(handshake) || handshake_awaits_leader(handshake)) &&
            raft_configuration_find(configuration, handshake->peer))
            return true;
    return false;
}

bool start_inquiry_ends(struct start_inquiry *inquiry,
                        const struct raft_configuration *configuration, uint64_t now_ms) {
    struct start_history *memory = inquiry->memory;
    if (!memory->is_asking)
        return false;
    if (inquiry->ends_at_ms == 0 && has_cleared(memory, 0))
        inquiry->ends_at_ms = now_ms + inquiry->patience_ms + 1;
    inquiry->is_overdue = inquiry->ends_at_ms != 0 && now_ms >= inquiry->ends_at_ms;
    if (start_history_is_accused(memory) || is_member_checking(memory, configuration))
        return false;
    memory->is_asking = !inquiry->is_overdue && !all_have_cleared(inquiry, configuration);
    return !memory->is_asking;
}

uint64_t start_inquiry_deadline_ms(const struct start_inquiry *inquiry) {
    bool is_timed = inquiry->memory->is_asking && inquiry->ends_at_ms != 0 && !inquiry->is_overdue;
    return is_timed ? inquiry->ends_at_ms : UINT64_MAX;
}

#include "bootstrap/internal.h"

bool bootstrap_is_free(const struct bootstrap *f) {
    return f->cluster_id == 0 && !f->state.is_held && !bootstrap__clustered(f);
}

bool bootstrap__is_eligible(const struct bootstrap *f,
                            const struct bootstrap_candidates *candidates) {
    if (!bootstrap_is_free(f))
        return false;
    if (f->plan.is_set)
        return f->plan.members.count > 0;
    return candidates->count >= f->expect && !bootstrap__is_crowd(f, candidates) &&
           candidates->list[0].id == f->state.self;
}

void bootstrap__choose_members(const struct bootstrap *f,
                               struct raft_configuration *ret_configuration) {
    if (f->plan.is_set) {
        *ret_configuration = f->plan.members;
        return;
    }
    struct bootstrap_candidates candidates;
    bootstrap__candidates(f, &candidates);
    CHECK(candidates.count >= f->expect);
    *ret_configuration = (struct raft_configuration){.count = f->expect};
    for (size_t i = 0; i < f->expect; i++) {
        struct raft_member *member = &ret_configuration->members[i];
        member->id = candidates.list[i].id;
        member->rights = RAFT_VOTER_NEW;
        memcpy(member->name, candidates.list[i].name, NAME_BYTES_MAX);
    }
}

void bootstrap__propose(struct bootstrap *f) {
    struct bootstrap_state *s = &f->state;
    uint64_t above = s->floor > f->seen_number ? s->floor : f->seen_number;
    if (above >= NUMBER_MAX)
        return;
    CHECK(!s->is_held);
    s->is_held = true;
    f->held_ms = f->now_ms;
    s->key = (struct bootstrap_key){.proposer = s->self, .number = above + 1};
    s->floor = s->key.number;
    s->promised = (struct bootstrap_ballot){.leader = s->self};
    s->accepted = (struct bootstrap_ballot){0};
    s->value = VALUE_NONE;
    bootstrap__choose_members(f, &s->configuration);
    CHECK(s->configuration.members[0].id == s->self);
    bootstrap__mark(f);
    bootstrap__become(f, BOOTSTRAP_COLLECTING, f->now_ms + CANCEL_RETRIES * f->retry_ms);
    bootstrap__accepted(f, s->self);
    if (f->role == BOOTSTRAP_COLLECTING)
        bootstrap__collect_again(f);
}

void bootstrap__collect_again(struct bootstrap *f) {
    CHECK(f->role == BOOTSTRAP_COLLECTING);
    f->act_ms = f->now_ms + f->retry_ms;
    bootstrap__send_members(f, f->answered,
                            &(struct bootstrap_content){.kind = BOOTSTRAP_PROPOSE,
                                                        .key = f->state.key,
                                                        .configuration = f->state.configuration});
}

void bootstrap__accepted(struct bootstrap *f, raft_id from) {
    size_t place = bootstrap__place(f, from);
    if (f->role != BOOTSTRAP_COLLECTING || place == MEMBERS_MAX)
        return;
    f->answered |= 1U << place;
    f->reasons[place] = REASON_NONE;
    size_t count = (size_t)__builtin_popcount(f->answered);
    if (count < f->state.configuration.count && !(PLANTED(start_without_all) && count > 1))
        return;
    if (bootstrap__clustered(f))
        bootstrap__close(f);
    else
        bootstrap__start(f);
}

void bootstrap__refused(struct bootstrap *f, raft_id from,
                        const struct bootstrap_content *content) {
    size_t place = bootstrap__place(f, from);
    if (f->role == BOOTSTRAP_COLLECTING && place != MEMBERS_MAX)
        f->reasons[place] = content->reason;
}

/* Compares the members' state hashes in pairs, and decides which members have diverged. */
#include "base/check.h"
#include "health/health.h"

/* ---- Pairs ----------------------------------------------------------------------------------- */

/* The result of the previous call for two members, whose positions may have changed since. */
static struct health_pair remembered_pair(const struct health_pairs *pairs, raft_id a, raft_id b) {
    for (size_t i = 0; i < pairs->count; i++)
        for (size_t k = 0; k < pairs->count; k++)
            if (pairs->ids[i] == a && pairs->ids[k] == b)
                return pairs->of[i][k];
    return (struct health_pair){0};
}

/* Only the newest common index counts, because a compaction can remove the versions that differ.
 * When one member falls behind, that index can be older than one that was already compared. */
static struct health_pair compare_pair(struct health_pair pair, const struct node_hashes *a,
                                       const struct node_hashes *b) {
    raft_index differs_from = pair.differs_from;
    if (!a || !b) /* its data may be replaced before it reports again */
        return (struct health_pair){.agreed_index = pair.agreed_index};
    for (size_t level = 0; level < NODE_HASH_LEVELS; level++) {
        raft_index index = a->levels[level].index;
        if (index == 0 || index != b->levels[level].index || index < pair.compared_index)
            continue;
        bool is_equal = a->levels[level].hash == b->levels[level].hash;
        pair.compared_index = index;
        pair.differs_from = is_equal ? 0 : differs_from != 0 ? differs_from : index;
    }
    if (pair.differs_from == 0 && pair.compared_index > pair.agreed_index)
        pair.agreed_index = pair.compared_index;
    return pair;
}

static void compare_pairs(struct health_pairs *pairs, const struct health_states *states) {
    const struct health_pairs before = *pairs;
    const struct health_state *members = states->members;
    *pairs = (struct health_pairs){.count = states->count,
                                   .own_diverged_index = before.own_diverged_index};
    for (size_t i = 0; i < states->count; i++) {
        pairs->ids[i] = members[i].id;
        for (size_t k = 0; k < i; k++)
            pairs->of[i][k] = pairs->of[k][i] =
                compare_pair(remembered_pair(&before, members[i].id, members[k].id),
                             members[i].hashes, members[k].hashes);
    }
}

/* ---- The majority ---------------------------------------------------------------------------- */

/* Whether a quorum of the voters had the state of `member` at `index` or later. An agreement from
 * before a difference does not show which side is right. */
static bool has_majority(const struct health_pairs *pairs, const struct health_states *states,
                         size_t member, raft_index index) {
    uint32_t count = 0;
    for (size_t i = 0; i < states->count; i++) {
        const struct health_pair *pair = &pairs->of[member][i];
        bool agrees = i == member || (pair->differs_from == 0 && pair->agreed_index >= index);
        count += agrees && states->members[i].is_voter;
    }
    return count >= states->quorum;
}

/* The index at which `member` was found to differ from a majority; 0: it was not. */
static raft_index contradicted_index(const struct health_pairs *pairs,
                                     const struct health_states *states, size_t member) {
    for (size_t i = 0; i < states->count; i++) {
        raft_index index = pairs->of[member][i].differs_from;
        if (index != 0 && has_majority(pairs, states, i, index) &&
            !has_majority(pairs, states, member, index))
            return index;
    }
    return 0;
}

/* Losing contact with the others does not make this node's data right. So its own verdict lasts
 * until a majority agrees with it. */
static void judge_self(struct health_pairs *pairs, const struct health_states *states) {
    raft_index index = contradicted_index(pairs, states, 0);
    if (index != 0 || has_majority(pairs, states, 0, pairs->own_diverged_index))
        pairs->own_diverged_index = index;
}

static raft_index diverged_index(const struct health_pairs *pairs,
                                 const struct health_states *states, size_t member) {
    return member == 0 ? pairs->own_diverged_index : contradicted_index(pairs, states, member);
}

/* Looks for a difference that no diverged member explains. */
static void find_dispute(const struct health_pairs *pairs, const struct health_states *states,
                         struct node_comparison *result) {
    for (size_t i = 0; i < states->count; i++)
        for (size_t k = i + 1; k < states->count; k++) {
            raft_index index = pairs->of[i][k].differs_from;
            if (index == 0 || diverged_index(pairs, states, i) != 0 ||
                diverged_index(pairs, states, k) != 0)
                continue;
            result->is_disputed = true;
            result->disputed[0] = (struct node_difference){pairs->ids[i], index};
            result->disputed[1] = (struct node_difference){pairs->ids[k], index};
            return;
        }
}

static raft_index own_compared_index(const struct health_pairs *pairs,
                                     const struct health_states *states) {
    raft_index index = UINT64_MAX;
    for (size_t i = 1; i < states->count; i++)
        if (states->members[i].hashes)
            index = least(index, pairs->of[0][i].compared_index);
    return index == UINT64_MAX ? 0 : index;
}

struct node_comparison health_compare(struct health_pairs *pairs,
                                      const struct health_states *states) {
    CHECK(states->count <= HEALTH_STATES_MAX);
    compare_pairs(pairs, states);
    judge_self(pairs, states);
    struct node_comparison result = {.compared_index = own_compared_index(pairs, states)};
    for (size_t i = 0; i < states->count && result.diverged_count < MEMBERS_MAX; i++) {
        raft_index index = diverged_index(pairs, states, i);
        if (index == 0)
            continue;
        result.is_diverged |= i == 0;
        result.diverged[result.diverged_count++] = (struct node_difference){pairs->ids[i], index};
    }
    find_dispute(pairs, states, &result);
    return result;
}

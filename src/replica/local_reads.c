#include "replica/local_reads.h"

#include "base/mix.h"
#include "base/plant.h"

static size_t slot_of(struct bytes key) {
    return mix_bits(mix_fnv(MIX_FNV_BASIS, key)) % LOCAL_READS_SLOTS;
}

static size_t slot_of_lease(int64_t lease) {
    return mix_bits((uint64_t)lease) % LOCAL_READS_LEASE_SLOTS;
}

static raft_sets sets_of(const struct local_reads *reads, const struct kv_span *span) {
    return read_rules_sets(&reads->rules, span->key, span->end);
}

void local_reads_divide(struct local_reads *reads, const struct read_rules *rules,
                        uint64_t division, raft_index last) {
    reads->rules = *rules;
    reads->division = division;
    reads->leased_sets = read_rules_leased(rules);
    reads->unknown_index = last;
}

/* ---- What is being changed ------------------------------------------------------------------- */

struct note {
    struct local_reads *reads;
    raft_index index;
};

static void note_span(void *context, const struct kv_span *span) {
    const struct note *note = context;
    struct local_reads *reads = note->reads;
    bool is_key = span->end.len == 0;
    if (is_key)
        reads->key_index[slot_of(span->key)] = note->index;
    raft_sets sets = sets_of(reads, span);
    for (size_t i = 0; i < reads->rules.count; i++) {
        if (!(sets >> i & 1))
            continue;
        reads->set_index[i] = note->index;
        if (!is_key)
            reads->span_index[i] = note->index;
    }
}

void local_reads_note(struct local_reads *reads, const struct raft_entry *entry) {
    struct note note = {.reads = reads, .index = entry->index};
    if (entry->type != RAFT_ENTRY_COMMAND || kv_command_spans(entry->payload, note_span, &note))
        return;
    int64_t lease = kv_command_lease_change(entry->payload).revoked;
    if (lease != 0)
        reads->revoke_index = reads->lease_index[slot_of_lease(lease)] = entry->index;
    else
        reads->unknown_index = entry->index;
}

void local_reads_skip(struct local_reads *reads, raft_index index) {
    reads->unknown_index = index;
}

static void lower(raft_index *index, size_t count, raft_index last) {
    for (size_t i = 0; i < count; i++)
        if (index[i] > last)
            index[i] = last;
}

/* Nobody remembers which entries before had changed the same keys, so the last one that is left
 * counts. */
void local_reads_truncate(struct local_reads *reads, raft_index last) {
    lower(&reads->unknown_index, 1, last);
    lower(&reads->revoke_index, 1, last);
    lower(reads->lease_index, LOCAL_READS_LEASE_SLOTS, last);
    lower(reads->set_index, READ_RULES_MAX, last);
    lower(reads->span_index, READ_RULES_MAX, last);
    lower(reads->key_index, LOCAL_READS_SLOTS, last);
}

/* ---- What can be read ------------------------------------------------------------------------ */

struct look {
    const struct local_reads *reads;
    raft_sets sets;
    raft_index changed; /* the last entry that changes what was looked at */
    bool is_allowed;
};

static void note_change(struct look *look, raft_index index) {
    if (index > look->changed && !PLANTED(read_while_written))
        look->changed = index;
}

static void look_at(void *context, const struct kv_span *span) {
    struct look *look = context;
    const struct local_reads *reads = look->reads;
    raft_sets sets = sets_of(reads, span);
    bool is_key = span->end.len == 0;
    const raft_index *changed = is_key ? reads->span_index : reads->set_index;
    look->is_allowed &= (sets & ~look->sets) == 0 || PLANTED(read_other_sets);
    if (is_key)
        note_change(look, reads->key_index[slot_of(span->key)]);
    for (size_t i = 0; i < reads->rules.count; i++)
        if (sets >> i & 1)
            note_change(look, changed[i]);
}

bool local_reads_allow(const struct local_reads *reads, const struct kv_request *request,
                       raft_sets sets, raft_index *ret_index) {
    struct look look = {.reads = reads, .sets = sets, .is_allowed = true};
    if (!PLANTED(read_old_log))
        look.changed = reads->unknown_index;
    if (sets == 0 || !kv_request_spans(request, look_at, &look) || !look.is_allowed)
        return false;
    *ret_index = look.changed;
    return true;
}

bool local_reads_allow_revision(const struct local_reads *reads, raft_sets sets,
                                raft_index *ret_index) {
    struct look look = {.changed = PLANTED(read_old_log) ? 0 : reads->unknown_index};
    note_change(&look, reads->revoke_index);
    for (size_t i = 0; i < reads->rules.count; i++) {
        if (!(sets >> i & 1))
            return false;
        note_change(&look, reads->set_index[i]);
    }
    *ret_index = look.changed;
    return true;
}

struct revocations {
    const struct local_reads *reads;
    struct kv_machine *machine;
    raft_index applied;
    bool is_affected;
};

static bool is_being_revoked(const void *context, int64_t lease) {
    const struct revocations *search = context;
    return search->reads->lease_index[slot_of_lease(lease)] > search->applied;
}

static void look_for_revoked(void *context, const struct kv_span *span) {
    struct revocations *search = context;
    search->is_affected =
        search->is_affected ||
        kv_machine_span_may_have_lease(search->machine, span, is_being_revoked, search);
}

/* A write that is not applied yet may attach its key to any lease. */
raft_index local_reads_after_revocations(const struct local_reads *reads,
                                         struct kv_machine *machine,
                                         const struct kv_request *request, raft_index index) {
    struct revocations search = {.reads = reads,
                                 .machine = machine,
                                 .applied = kv_machine_meta(machine)->applied_index};
    if (reads->revoke_index <= search.applied || reads->revoke_index <= index)
        return index;
    bool is_affected = index > search.applied ||
                       !kv_request_spans(request, look_for_revoked, &search) || search.is_affected;
    return is_affected ? reads->revoke_index : index;
}

/* Who is near, too, depends on where the leader is. */
static bool is_by_leader(const struct read_rule *rule) {
    return rule->mode == READ_QUORUM || rule->mode == READ_LEADER || rule->mode == READ_NEAR;
}

static void look_for_leader(void *context, const struct kv_span *span) {
    struct look *look = context;
    const struct read_rules *rules = &look->reads->rules;
    raft_sets sets = sets_of(look->reads, span);
    for (size_t i = 0; i < rules->count; i++)
        look->is_allowed &= !(sets >> i & 1) || !is_by_leader(&rules->rules[i]);
}

bool local_reads_depend_on_leader(const struct local_reads *reads,
                                  const struct kv_request *request) {
    struct look look = {.reads = reads, .is_allowed = true};
    if (reads->rules.count == 1)
        return is_by_leader(&reads->rules.rules[0]);
    return !kv_request_spans(request, look_for_leader, &look) || !look.is_allowed;
}

/* ---- The sets of a request ------------------------------------------------------------------- */

struct changed {
    const struct local_reads *reads;
    raft_sets sets;
};

static void add_sets(void *context, const struct kv_span *span) {
    struct changed *changed = context;
    changed->sets |= sets_of(changed->reads, span);
}

raft_sets local_reads_unchanged(const struct local_reads *reads, const struct kv_request *command) {
    struct changed changed = {.reads = reads};
    return kv_request_spans(command, add_sets, &changed) ? RAFT_SETS_ALL & ~changed.sets : 0;
}

bool local_reads_may_use_lease(const struct local_reads *reads, const struct kv_request *request) {
    struct changed named = {.reads = reads};
    if (PLANTED(lease_without_rule))
        return true;
    if (reads->leased_sets == 0)
        return false;
    if (request->wants_ttl || !kv_request_spans(request, add_sets, &named) || named.sets == 0)
        named.sets = ((raft_sets)1 << reads->rules.count) - 1;
    return (named.sets & ~reads->leased_sets) == 0;
}

bool local_reads_have_rule(const struct local_reads *reads, const struct kv_request *request) {
    struct changed named = {.reads = reads};
    raft_sets by_default = reads->rules.rules[0].mode == READ_NEAR ? 1 : 0;
    return kv_request_spans(request, add_sets, &named) && named.sets != 0 &&
           !(named.sets & by_default);
}

/* Read leases: the Raft engine knows sets of keys, and the replica which keys are in which. */
#include "replica/internal.h"
#include "replica/writes.h"

/* A leader of a later version may grant read leases by rules that this member cannot read. It would
 * take some keys for others, so it uses none: no entry has the index KV_RULES_UNKNOWN. */
void replica__rules_load(struct replica *r) {
    struct read_rules rules;
    raft_index division;
    enum status status = kv_machine_read_rules(r->machine, &rules, &division);
    if (status == STATUS_OK && (division == 0 || division == KV_RULES_UNKNOWN))
        rules = read_rules_default();
    if (status != STATUS_OK)
        r->ports->fail(r->ports->context, status, kv_machine_meta(r->machine)->applied_index);
    else if (division != r->local_reads.division)
        local_reads_divide(&r->local_reads, &rules, division, r->pending_log.last);
}

const struct read_rules *replica_read_rules(const struct replica *r, uint64_t *ret_division) {
    *ret_division = r->local_reads.division;
    return &r->local_reads.rules;
}

void replica__entry_note(struct replica *r, const struct raft_entry *entry) {
    if (raft_is_holder(r->raft))
        local_reads_note(&r->local_reads, entry);
    else
        local_reads_skip(&r->local_reads, entry->index);
}

/* etcd's clients take the revision in a response header for the store's. So it is linearizable too,
 * unless an operator's rule for the keys prefers latency. */
static bool needs_newest_revision(const struct replica *r, const struct kv_request *request) {
    bool has_header = request->operation == KV_RANGE || request->operation == KV_READ_TXN;
    return has_header && !local_reads_have_rule(&r->local_reads, request);
}

static bool is_allowed(const struct replica *r, const struct kv_request *request,
                       raft_index *ret_index) {
    const struct local_reads *reads = &r->local_reads;
    /* Only keys under a read rule are read under a lease, whatever the leader has granted. */
    raft_sets sets = raft_readable(r->raft, reads->division, r->now_ms) & reads->leased_sets;
    raft_index index;
    if (!local_reads_allow(reads, request, sets, &index))
        return false;
    if (needs_newest_revision(r, request))
        return local_reads_allow_revision(reads, sets, ret_index);
    *ret_index = local_reads_after_revocations(reads, r->machine, request, index);
    return true;
}

/* Who reads a key that is not there may want to know the store's revision. Kubernetes does so, to
 * learn how new its cache has to be. The answer must then be as new as all keys that begin with
 * this one. */
static bool may_want_revision(const struct kv_request *request) {
    return request->operation == KV_RANGE && request->range.span.end.len == 0;
}

static bool is_there(const struct replica *r, const struct kv_request *request) {
    struct kv_response response;
    kv_machine_read(r->machine, request, &response);
    return response.result.count > 0;
}

static bool is_allowed_for_all(const struct replica *r, const struct kv_request *request,
                               raft_index *ret_index) {
    uint8_t end[KEY_BYTES_MAX];
    struct kv_request all = {.operation = KV_RANGE};
    if (request->range.span.key.len > sizeof end)
        return false;
    all.range.span = kv_prefix_span(request->range.span.key, end);
    return is_allowed(r, &all, ret_index);
}

/* A read is asked for after it has arrived, and the clock is read after that. So the lease was in
 * force at a moment of the read. All writes of these keys that were answered before are in this
 * node's log, up to the index that is returned. So it does not matter if the lease ends before that
 * is applied. */
bool replica__reads_locally(const struct replica *r, const struct kv_request *request,
                            raft_index *ret_index) {
    raft_index applied = kv_machine_meta(r->machine)->applied_index;
    raft_index index, all_index = 0;
    if (!raft_is_holder(r->raft) || !is_allowed(r, request, &index))
        return false;
    bool wants_revision = may_want_revision(request) && (index > applied || !is_there(r, request));
    if (wants_revision && !is_allowed_for_all(r, request, &all_index))
        return false;
    *ret_index = index > all_index ? index : all_index;
    return true;
}

/* Whether this leader has applied every setting in its log. */
static bool are_rules_settled(const struct replica *r) {
    return r->ready_term == raft_status(r->raft)->term &&
           kv_machine_meta(r->machine)->applied_index >= r->setting_index;
}

/* Without stored rules, the change would also put all other keys under a lease (read_rules.h). */
bool replica__rule_change_waits(struct replica *r, const struct kv_request *command) {
    if (command->operation != KV_SETTING || r->local_reads.division != 0 ||
        !bytes_equal(command->key, bytes_of_text(READ_RULE_SETTING)))
        return false;
    uint8_t value[READ_RULES_BYTES_MAX];
    size_t len = read_rules_write(&r->local_reads.rules, value);
    if (are_rules_settled(r)) /* if this fails, the next run tries again */
        (void)replica_keep_setting(r, bytes_of_text(READ_RULES_SETTING), bytes_of(value, len));
    return true;
}

/* Before a setting is applied, nobody knows by which rules later entries will be read. */
raft_sets replica__unchanged_sets(const struct replica *r, const struct kv_request *command) {
    if (r->local_reads.rules.count < 2 || (!are_rules_settled(r) && !PLANTED(early_rules)))
        return 0;
    return local_reads_unchanged(&r->local_reads, command);
}

void replica_set_holders(struct replica *r, uint64_t division, const struct raft_holder *holders,
                         size_t count) {
    struct raft_event event = {.kind = RAFT_EVENT_HOLDERS, .now_ms = r->now_ms};
    event.holders.list = holders;
    event.holders.count = count;
    event.holders.division = division;
    CHECK(replica__step(r, &event) == STATUS_OK);
}

/* The state's hashes at recent log indexes, which the members compare. */
#include "base/mix.h"
#include "replica/internal.h"

/* The sum over the records lacks the two revisions, which clients see too. Members of different
 * versions compare this value, so its definition must not change. */
static uint64_t hash_of(const struct kv_meta *meta) {
    return meta->hash ^
           mix_bits((uint64_t)meta->revision ^ mix_bits((uint64_t)meta->compact_revision));
}

/* A restore writes a configuration with only the node's own new identity into the state. So nodes
 * that restored the same data have different hashes until they apply their cluster's members. */
void replica__hash_note(struct replica *r) {
    if (r->is_state_private && !PLANTED(compare_restored_state))
        return;
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    raft_index index = PLANTED(hash_at_commit_index) ? r->commit_to : meta->applied_index;
    node_hashes_add(&r->hashes, (struct node_hash){index, hash_of(meta)});
}

void replica_set_diverged(struct replica *r, bool is_diverged) {
    r->is_diverged = is_diverged;
}

const struct node_hashes *replica_hashes(const struct replica *r) {
    return &r->hashes;
}

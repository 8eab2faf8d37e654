#include "phalanx/import/own_writes.h"

#include "base/mix.h"

#include <stdlib.h>

void cli_own_writes_close(struct cli_own_writes *own) {
    free(own->ranges);
    free(own->hashes);
}

void cli_own_writes_add_revisions(struct cli_own_writes *own, int64_t first, int64_t last) {
    if (own->range_count > 0 && own->ranges[own->range_count - 1].last >= first - 1) {
        own->ranges[own->range_count - 1].last = last;
        return;
    }
    own->ranges = reallocarray(own->ranges, own->range_count + 1, sizeof *own->ranges);
    CHECK(own->ranges != NULL);
    own->ranges[own->range_count++] = (struct cli_revision_range){first, last};
}

static int compare_with_range(const void *key, const void *element) {
    int64_t revision = *(const int64_t *)key;
    const struct cli_revision_range *range = element;
    return (revision > range->last) - (revision < range->first);
}

static bool has_revision(const struct cli_own_writes *own, int64_t revision) {
    return own->range_count > 0 && bsearch(&revision, own->ranges, own->range_count,
                                           sizeof *own->ranges, compare_with_range) != NULL;
}

static uint64_t hash_of(struct bytes key, struct bytes value) {
    return mix_fnv(mix_bits(mix_fnv(MIX_FNV_BASIS, key)), value);
}

static bool has_hash(const struct cli_own_writes *own, uint64_t hash) {
    for (size_t i = 0; i < own->hash_count; i++)
        if (own->hashes[i] == hash)
            return true;
    return false;
}

static void add_hash(struct cli_own_writes *own, uint64_t hash) {
    if (has_hash(own, hash))
        return;
    own->hashes = reallocarray(own->hashes, own->hash_count + 1, sizeof *own->hashes);
    CHECK(own->hashes != NULL);
    own->hashes[own->hash_count++] = hash;
}

void cli_own_writes_add_batch(void *context, const struct cli_batch *batch,
                              const struct kv_response *response) {
    struct cli_own_writes *own = context;
    if (response != NULL && cli_batch_has_changes(&response->result))
        cli_own_writes_add_revisions(own, response->revision, response->revision);
    if (response != NULL && !cli_caller_was_retried(batch->caller))
        return;
    /* An attempt without a response may be applied at any time, even after its retry. */
    for (size_t i = 0; i < batch->op_count; i++)
        if (batch->ops[i].kind == KV_OP_PUT)
            add_hash(own, hash_of(batch->ops[i].put.key, batch->ops[i].put.value));
}

bool cli_own_writes_include(const struct cli_own_writes *own, const struct kv_item *item) {
    return has_revision(own, item->mod_revision) || has_hash(own, hash_of(item->key, item->value));
}

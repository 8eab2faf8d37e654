#include "phalanx/migration/own_writes.h"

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

uint64_t cli_own_writes_hash(struct bytes key, struct bytes value) {
    return mix_fnv(mix_bits(mix_fnv(MIX_FNV_BASIS, key)), value);
}

static bool has_hash(const struct cli_own_writes *own, uint64_t hash) {
    for (size_t i = 0; i < own->hash_count; i++)
        if (own->hashes[i] == hash)
            return true;
    return false;
}

void cli_own_writes_add_unacknowledged(struct cli_own_writes *own, uint64_t hash) {
    if (has_hash(own, hash))
        return;
    own->hashes = reallocarray(own->hashes, own->hash_count + 1, sizeof *own->hashes);
    CHECK(own->hashes != NULL);
    own->hashes[own->hash_count++] = hash;
}

bool cli_own_writes_is_unacknowledged(const struct cli_own_writes *own,
                                      const struct kv_item *item) {
    return has_hash(own, cli_own_writes_hash(item->key, item->value));
}

bool cli_own_writes_include(const struct cli_own_writes *own, const struct kv_item *item) {
    return has_revision(own, item->mod_revision) || cli_own_writes_is_unacknowledged(own, item);
}

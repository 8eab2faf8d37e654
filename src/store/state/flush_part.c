#include "store/state/flush_part.h"

static bool is_new_version(const struct store_flush_part *part,
                           const struct kv_memtable_node *node) {
    return node && node->key[0] == KV_TABLE_VERSION &&
           bytes_compare(kv__memtable_key(node), bytes_of(part->versions, sizeof part->versions)) >=
               0;
}

/* Goes to the first node from this one on that belongs to the part. A version that was removed
 * before it was ever flushed is in neither. */
static void settle(const struct store_flush_part *part, struct kv_memtable_place *place) {
    static const uint8_t behind[] = {KV_TABLE_VERSION + 1};
    if (part->step == STORE_FLUSH_REST && is_new_version(part, place->node))
        *place = kv__memtable_seek(part->memtable, bytes_of(behind, sizeof behind));
    if (part->step != STORE_FLUSH_VERSIONS)
        return;
    while (place->node && place->node->is_deleted)
        *place = kv__memtable_next(*place);
    if (place->node && place->node->key[0] != KV_TABLE_VERSION)
        place->node = NULL;
}

struct kv_memtable_place store__part_first(const struct store_flush_part *part) {
    struct bytes from = {0};
    if (part->step == STORE_FLUSH_VERSIONS)
        from = bytes_of(part->versions, sizeof part->versions);
    struct kv_memtable_place place = kv__memtable_seek(part->memtable, from);
    settle(part, &place);
    return place;
}

void store__part_advance(const struct store_flush_part *part, struct kv_memtable_place *place) {
    *place = kv__memtable_next(*place);
    settle(part, place);
}

enum status store__part_each(const struct store_flush_part *part, kv_record_visit *visit,
                             void *context) {
    struct kv_memtable_place place = store__part_first(part);
    for (; place.node; store__part_advance(part, &place)) {
        enum status status =
            visit(context, kv__memtable_key(place.node), kv__memtable_record(place.node));
        if (status != STATUS_OK)
            return status;
    }
    return STATUS_OK;
}

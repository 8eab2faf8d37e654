#include "kv/pin.h"

enum status kv_collector_init(struct kv_collector *collector, struct arena *memory, size_t bytes) {
    void *block = arena_take(memory, bytes);
    if (!block)
        return STATUS_NO_MEMORY;
    *collector = (struct kv_collector){.items = block,
                                       .keys = (uint8_t *)block + bytes,
                                       .left_bytes = bytes};
    return STATUS_OK;
}

void kv_collector_add(struct kv_collector *collector, const struct kv_item *item, size_t bytes) {
    collector->has_overflowed |= bytes > collector->left_bytes;
    if (collector->has_overflowed)
        return;
    struct kv_item *copy = &collector->items[collector->count++];
    collector->left_bytes -= bytes;
    collector->keys -= item->key.len;
    *copy = *item;
    copy->key.data = memcpy(collector->keys, item->key.data, item->key.len);
}

enum status kv_collector_finish(const struct kv_collector *collector, struct kv_result *result) {
    if (collector->has_overflowed || collector->left_bytes != 0)
        return STATUS_CORRUPT;
    result->items = collector->items;
    result->item_count = collector->count;
    return STATUS_OK;
}

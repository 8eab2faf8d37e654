#include "kv/memtable_index.h"

#include "base/mix.h"
#include "kv/memtable.h"

#include <sys/mman.h>

#define CAPACITY_MIN ((size_t)1024)

static size_t bytes_of_slots(const struct kv_memtable_index *index) {
    return index->capacity * sizeof *index->slots;
}

void kv__memtable_index_free(struct kv_memtable_index *index) {
    if (index->slots)
        (void)munmap(index->slots, bytes_of_slots(index)); /* cannot fail: as mapped */
    *index = (struct kv_memtable_index){0};
}

/* Nobody outside knows where the index is, so nobody can make keys whose hashes are equal. */
static uint32_t hash_of(const struct kv_memtable_index *index, struct bytes key) {
    uint64_t hash = (uint64_t)(uintptr_t)index + key.len;
    uint64_t word = 0;
    size_t at = 0;
    for (; at + sizeof word <= key.len; at += sizeof word) {
        memcpy(&word, key.data + at, sizeof word);
        hash = mix_bits(hash ^ word);
    }
    word = 0;
    if (at < key.len)
        memcpy(&word, key.data + at, key.len - at);
    return (uint32_t)mix_bits(hash ^ word);
}

/* The slot of `key`, or the free one where it belongs. */
static struct kv_memtable_slot *slot_of(const struct kv_memtable_index *index, struct bytes key,
                                        uint32_t hash) {
    size_t at = hash & (index->capacity - 1);
    for (;;) {
        struct kv_memtable_slot *slot = &index->slots[at];
        if (!slot->node || (slot->hash == hash && bytes_equal(kv__memtable_key(slot->node), key)))
            return slot;
        at = (at + 1) & (index->capacity - 1);
    }
}

struct kv_memtable_node *kv__memtable_index_find(const struct kv_memtable_index *index,
                                                 struct bytes key) {
    return index->count > 0 ? slot_of(index, key, hash_of(index, key))->node : NULL;
}

void kv__memtable_index_expect(const struct kv_memtable_index *index, struct bytes key) {
    if (index->count > 0)
        __builtin_prefetch(&index->slots[hash_of(index, key) & (index->capacity - 1)]);
}

struct kv_memtable_slot *kv__memtable_index_slot(struct kv_memtable_index *index,
                                                 struct bytes key) {
    uint32_t hash = hash_of(index, key);
    struct kv_memtable_slot *slot = slot_of(index, key, hash);
    slot->hash = hash;
    return slot;
}

void kv__memtable_index_fill(struct kv_memtable_index *index, struct kv_memtable_slot *slot,
                             struct kv_memtable_node *node) {
    index->count += !slot->node;
    slot->node = node;
}

/* All keys differ, so the hash alone is enough to find a free slot. */
static void move(const struct kv_memtable_index *from, struct kv_memtable_index *to) {
    for (size_t i = 0; i < from->capacity; i++) {
        size_t at = from->slots[i].hash & (to->capacity - 1);
        if (!from->slots[i].node)
            continue;
        while (to->slots[at].node)
            at = (at + 1) & (to->capacity - 1);
        to->slots[at] = from->slots[i];
    }
    to->count = from->count;
}

enum status kv__memtable_index_reserve(struct kv_memtable_index *index) {
    if (index->count < index->capacity / 4 * 3)
        return STATUS_OK;
    struct kv_memtable_index grown = {.capacity =
                                          index->capacity > 0 ? 2 * index->capacity : CAPACITY_MIN};
    void *slots = mmap(NULL, bytes_of_slots(&grown), PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
    if (slots == MAP_FAILED)
        return STATUS_NO_MEMORY;
    grown.slots = slots;
    move(index, &grown);
    kv__memtable_index_free(index);
    *index = grown;
    return STATUS_OK;
}

/* The parts of a large flush.
 *
 * Most of a flush are the new versions of keys. The state has no version of their revisions, and no
 * other record of it leads there. So they are written first, and need no journal: after a crash
 * they are removed again. The rest, which replaces and deletes what is there, is small. */
#ifndef PHALANX_STORE_STATE_FLUSH_PART_H
#define PHALANX_STORE_STATE_FLUSH_PART_H

#include "kv/memtable.h"
#include "kv/record.h"

enum store_flush_step {
    STORE_FLUSH_ALL,
    STORE_FLUSH_VERSIONS, /* the new versions */
    STORE_FLUSH_REST,
};

/* The memtable belongs to the flush. */
struct store_flush_part {
    const struct kv_memtable *memtable;
    enum store_flush_step step;
    uint8_t versions[KV_VERSIONS_KEY_BYTES]; /* kv__versions_key() of the state's revision */
};

/* Its records in key order; without a node: all were there. */
struct kv_memtable_place store__part_first(const struct store_flush_part *part);
void store__part_advance(const struct store_flush_part *part, struct kv_memtable_place *place);
enum status store__part_each(const struct store_flush_part *part, kv_record_visit *visit,
                             void *context);

#endif

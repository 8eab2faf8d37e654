/* Fills LMDB's leaves when a flush adds records in ascending order.
 *
 * LMDB splits a leaf in the middle, unless the new record is its last one. Other tables follow the
 * key index, so an import would leave its leaves half empty, and later flushes would have twice as
 * many to rewrite. Even a split at the end moves one record along, which leaves a version of 1.5 KB
 * alone in its page. Only the page fill depends on how LMDB splits, never the content. */
#ifndef PHALANX_STORE_STATE_FLUSH_PACK_H
#define PHALANX_STORE_STATE_FLUSH_PACK_H

#include "kv/memtable.h"
#include "store/lmdb/env.h"

/* All zeros at the start of a transaction. */
struct store_pack {
    size_t until_probe; /* records before the next search for ascending keys */
    size_t ascending;   /* how many of the next records go to the end of a leaf */
    bool has_versions;  /* the transaction has written a version */
    bool is_at_end;     /* no stored record follows that version */
};

/* Like store__writer_place(), for the record at `place`. Records must come in key order. */
enum status store__pack_place(struct store_pack *pack, struct store_writer *writer,
                              struct kv_memtable_place place, uint8_t **ret_record);

#endif

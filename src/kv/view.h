/* The state as one ordered map of three layers: the active memtable, the immutable memtable, and
 * the base. The upper layer wins. A tombstone hides the key in the layers below. */
#ifndef PHALANX_KV_VIEW_H
#define PHALANX_KV_VIEW_H

#include "kv/memtable.h"

/* The work of finding or writing a record, besides its bytes (KV_STEP_WORK). */
#define KV_RECORD_WORK ((size_t)256)

struct kv_view {
    struct kv_memtable *active;
    struct kv_memtable *frozen; /* the immutable memtable; NULL while no flush is under way */
    struct kv_base base;
    uint64_t damaged;      /* damaged records found in the base */
    uint64_t work;         /* done so far; differs between replicas */
    uint64_t skipped;      /* tombstones that cursors have stepped over; likewise */
    uint64_t stop_at_work; /* beyond this, reads fail with STATUS_OVERLOAD; 0: never */
};

static inline bool kv__view_is_exhausted(const struct kv_view *view) {
    return view->stop_at_work != 0 && view->work > view->stop_at_work;
}

/* The sealed record under an internal key. Its seal was checked when it was read from the base. */
enum status kv__view_get(struct kv_view *view, struct bytes key, struct bytes *ret_record);

/* Iterates over the map in key order. The current record may be deleted; any other change of the
 * view ends the iteration. */
struct kv_cursor {
    struct kv_view *view;
    struct kv_memtable_place active;
    struct kv_memtable_place frozen; /* all zeros while no flush is under way */
    struct bytes base_key;           /* data NULL: no more records in the base */
    struct bytes base_record;
    uint8_t base_next[KEY_BYTES_MAX + 2]; /* the smallest key after base_key */
    struct bytes key;                     /* of the current record */
    struct bytes record;
    uint8_t last_table;
    struct bytes end; /* excluded; data NULL: none */
};

/* Move to the first record at or after `key`, or to the next one.
 *
 * STATUS_OK         cursor->key and cursor->record are set.
 * STATUS_NOT_FOUND  there are no more records.
 * STATUS_CORRUPT    the record is damaged; cursor->key names it, and the iteration may continue.
 * STATUS_IO         the base could not be read. */
enum status kv__cursor_seek(struct kv_cursor *cursor, struct kv_view *view, struct bytes key);
enum status kv__cursor_next(struct kv_cursor *cursor);

/* Like kv__cursor_seek(), but the iteration ends with the table of `key`. So it does not step over
 * the tombstones of later tables. */
enum status kv__cursor_seek_in_table(struct kv_cursor *cursor, struct kv_view *view,
                                     struct bytes key);

/* Likewise, but the iteration ends before the key `end`, which the cursor borrows. */
enum status kv__cursor_seek_before(struct kv_cursor *cursor, struct kv_view *view, struct bytes key,
                                   struct bytes end);

#endif

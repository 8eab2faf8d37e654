/* A densely packed copy of a state that is still being written. It always has the source's records
 * up to some key, as of the last complete flush or later. */
#ifndef PHALANX_STORE_STATE_COPY_H
#define PHALANX_STORE_STATE_COPY_H

#include "store/internal.h"

/* The disk space that a copy needs besides its pages. */
#define STORE_COPY_MARGIN_BYTES (8 * MIB)

/* Starts as zeros, except for `target`. */
struct store_copy {
    struct store_state *target; /* borrowed; an empty environment and its guard */
    enum status status;         /* the first failure, after which nothing is written */
    struct store_writer writer;
    size_t written_bytes; /* in the open transaction; 0: there is none */
    uint64_t records;     /* as kv_meta counts them */
    uint64_t hash;
    uint8_t next[KV_INTERNAL_KEY_BYTES_MAX + 1]; /* all smaller keys are copied */
    size_t next_len;
};

/* The space that the copy leaves free in the leaf of this key. Entries of the key index grow when
 * their keys are overwritten, which would split every full leaf and undo the defragmentation. */
size_t store__copy_spare_bytes(const struct store_env *env, struct bytes key);

/* Appends about `bytes_max` of further records. */
enum status store__copy_extend(struct store_copy *copy, struct store_reader *source,
                               size_t bytes_max, bool *ret_is_complete);

/* Repeats a flush that the source has completed. The next store__copy_extend() reports failures. */
void store__copy_follow(struct store_copy *copy, const struct kv_flush *flush);

/* Copies the source's meta record, between flushes. STATUS_CORRUPT: the copy does not match. */
enum status store__copy_finish(struct store_copy *copy, struct store_reader *source);

#endif

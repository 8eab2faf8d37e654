/* An owned copy of the key at which a scan resumes after the state was flushed. */
#ifndef PHALANX_KV_BOOKMARK_H
#define PHALANX_KV_BOOKMARK_H

#include "base/arena.h"
#include "base/check.h"
#include "base/status.h"

/* Empty when zeroed. Its owner closes the arena. */
struct kv_bookmark {
    struct bytes key; /* len 0: none */
    struct arena memory;
};

/* Copies `key`, which may be empty. STATUS_NO_MEMORY. */
MUST_USE static inline enum status kv__bookmark_set(struct kv_bookmark *bookmark,
                                                    struct bytes key) {
    arena_clear(&bookmark->memory);
    bookmark->key = arena_copy(&bookmark->memory, key);
    return bookmark->key.len == key.len ? STATUS_OK : STATUS_NO_MEMORY;
}

/* Saves the key at which a walk has stopped. STATUS_BUSY: the walk has more keys to visit. */
MUST_USE static inline enum status kv__bookmark_next(struct kv_bookmark *bookmark,
                                                     struct bytes next) {
    enum status status = kv__bookmark_set(bookmark, next);
    return status == STATUS_OK && next.len > 0 ? STATUS_BUSY : status;
}

#endif

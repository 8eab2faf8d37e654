/* Changes of clients' keys. All changes of one command have the same revision. */
#ifndef PHALANX_KV_CHANGE_H
#define PHALANX_KV_CHANGE_H

#include "kv/key_index.h"

/* The changes of the command at hand. */
struct kv_changes {
    int64_t revision; /* that they get */
    uint32_t count;   /* so far */
};

static inline struct kv_changes kv__changes_begin(const struct kv_machine *m) {
    return (struct kv_changes){.revision = m->meta.revision + 1};
}

/* The store's revision gets ahead, if anything changed. */
static inline void kv__changes_end(struct kv_machine *m, const struct kv_changes *changes) {
    if (changes->count > 0)
        m->meta.revision = changes->revision;
}

/* Set a key. Its lease exists, and the key too if the put keeps anything of it. */
enum status kv__change_put(struct kv_machine *m, struct kv_changes *changes,
                           const struct kv_put *put);

/* Delete a key that exists; `slot` is its place in KV_TABLE_KEY. */
enum status kv__change_delete(struct kv_machine *m, struct kv_changes *changes, struct bytes key,
                              const struct kv_slot *slot);

/* The same for a key that may exist. */
enum status kv__change_delete_key(struct kv_machine *m, struct kv_changes *changes,
                                  struct bytes key, bool *ret_was_there);

/* Whether one more long key fits beside those that begin like it. */
enum status kv__change_fits(struct kv_machine *m, struct bytes key, bool *ret_fits);

#endif

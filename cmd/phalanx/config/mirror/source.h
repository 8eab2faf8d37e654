/* Which cluster a mirror's files came from. A restore changes the cluster ID too, so only the
 * history tells a restored cluster from an empty one that has replaced a lost one. */
#ifndef PHALANX_CLI_MIRROR_SOURCE_H
#define PHALANX_CLI_MIRROR_SOURCE_H

#include "kv/kv.h"
#include "phalanx/config/mirror/tree.h"

/* Enough that a push after a restore hardly deletes all of them. */
#define MIRROR_OLDEST_KEYS_MAX 32

struct mirror_key {
    uint64_t identity; /* a hash of its name, creation revision and lease */
    int64_t mod_revision;
    uint64_t value_hash;
    int64_t create_revision; /* not stored */
};

/* A field that is unknown, or has no key to describe, is 0. */
struct mirror_source {
    uint64_t cluster_id;
    int64_t mod_revision;   /* of the newest key of the prefix */
    uint64_t first_at_ms;   /* the time of the oldest revision that is not compacted */
    int64_t first_revision; /* the one that was written at `first_at_ms` */
    int64_t last_change;    /* the revision of the last put or delete under the prefix */
    int64_t key_count;      /* at the last full read */
    struct mirror_key oldest[MIRROR_OLDEST_KEYS_MAX]; /* in the order of their creation */
    /* Not stored: */
    int64_t revision;   /* of the store */
    bool has_known_key; /* the cluster has one of the stored source's oldest keys */
    uint64_t saved_at_ms;
};

/* A directory without a record gives only `saved_at_ms`. */
struct mirror_source mirror_source_load(const struct mirror_tree *tree);
void mirror_source_save(const struct mirror_tree *tree, const struct mirror_source *source);

/* Notes a key of a full read. */
void mirror_source_add(struct mirror_source *now, const struct mirror_source *known,
                       const struct kv_item *item);

/* Whether the planned update may delete files: `now` continues the history of `known` or restores a
 * part of it, or the operator has accepted it. Otherwise a line on stderr says how to go on. */
bool mirror_source_may_delete(const struct mirror_tree *tree, const struct mirror_source *known,
                              const struct mirror_source *now);

#endif

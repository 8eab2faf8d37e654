/* What the files of this module share about an archive. */
#ifndef PHALANX_BACKUP_INTERNAL_H
#define PHALANX_BACKUP_INTERNAL_H

#include "backup/format.h"
#include "backup/storage.h"

#define BACKUP_CACHED_CLAIMS 64

struct backup_archive {
    struct backup_storage *storage;
    struct backup_keys keys;
    struct backup_observer observer;
    struct failure failure;
    bool refuses_plaintext;
    bool has_warned_of_plaintext;
    uint64_t done_bytes; /* for the observer */
    uint64_t total_bytes;
    uint64_t content_bytes; /* `done_bytes` after decompression */

    /* The object that was last read or written. */
    struct backup_buffer sealed;
    struct backup_buffer content;
    enum backup_protection protection;

    /* The last listing. Each cluster has its bases by index, its parts, then its segments by first
     * index. */
    struct backup_object *objects;
    size_t count;
    size_t capacity;
    struct {
        struct backup_object *list; /* in any order */
        size_t count;
        size_t capacity;
    } notes;
    uint64_t listed_cluster_id;                  /* 0: all */
    uint64_t valid_claims[BACKUP_CACHED_CLAIMS]; /* IDs that listings need not check again */

    uint64_t kept_base_id; /* the base that pruning has last read back */
    uint64_t kept_base_at_ms;

    struct node_archived *clusters; /* the result of the last backup_visit() */
    bool has_own_folder;            /* this cluster's heartbeat belongs in this archive */
};

/* ---- Objects (archive.c) ------------------------------------------------------------------- */

/* Reads an object into a->content. STATUS_NOT_FOUND: missing. STATUS_CORRUPT: undecodable. */
enum status backup__read(struct backup_archive *a, struct backup_object *object);
/* The same, and reads ahead (read_ahead.c): the next parts of the same base, or the next segments
 * up to `last_index`. */
enum status backup__read_in_order(struct backup_archive *a, struct backup_object *object,
                                  raft_index last_index);
enum status backup__write(struct backup_archive *a, const struct backup_object *object,
                          struct bytes content);
enum status backup__write_note(struct backup_archive *a, const struct backup_object *note);
enum status backup__remove(struct backup_archive *a, const struct backup_object *object);

/* Whether a status means that one object is missing or corrupt, and not that the store failed. */
static inline bool backup__is_fault(enum status status) {
    return status == STATUS_NOT_FOUND || status == STATUS_CORRUPT;
}

/* Mark an object as corrupt, and record `problem` in a->failure. Returns STATUS_CORRUPT. */
enum status backup__reject(struct backup_archive *a, struct backup_object *object,
                           const char *problem);
void backup__warn(const struct backup_archive *a, const char *text);

/* Free the buffers, the downloads and the listing. */
void backup__release(struct backup_archive *a);

/* ---- The listing (catalog.c) --------------------------------------------------------------- */

/* As backup_list(), but only the manifests. */
enum status backup__list_bases(struct backup_archive *a, uint64_t cluster_id);
enum status backup__list_seals(struct backup_archive *a, uint64_t cluster_id);
enum status backup__list_facts(struct backup_archive *a, uint64_t cluster_id);

/* Returns the listing's entry for `object`, or NULL. */
const struct backup_object *backup__find(const struct backup_archive *a,
                                         const struct backup_object *object);
/* Returns the listed note of this kind and tag, or NULL. */
const struct backup_object *backup__find_note(const struct backup_archive *a, enum backup_kind kind,
                                              uint32_t writer);

/* Whether `object` is a base of this cluster that has all its parts and no known fault. */
bool backup__is_usable_base(const struct backup_archive *a, const struct backup_object *object,
                            uint64_t cluster_id);
/* Returns the usable base with the highest index, or NULL. */
struct backup_object *backup__newest_base(const struct backup_archive *a, uint64_t cluster_id);
struct backup_span backup__span_from(const struct backup_archive *a,
                                     const struct backup_object *base);
/* The stored size of a base's parts, and of the segments after it. */
uint64_t backup__base_bytes(const struct backup_archive *a, const struct backup_object *base);
uint64_t backup__bytes_after(const struct backup_archive *a, const struct backup_object *base);

/* ---- Manifests (manifest.c) ----------------------------------------------------------------- */

struct backup_manifest {
    uint64_t logged_ms; /* upper bound for the base's logged time; UINT64_MAX: unknown */
    uint64_t
        entry_logged_ms; /* lower bound for that time, which holds across restarts; 0: unknown */
    bool has_label;
    char label[NAME_BYTES_MAX];
    bool is_current; /* set on read: the manifest matches this release and encryption key */
};

enum status backup__write_manifest(struct backup_archive *a, const struct backup_object *base,
                                   const struct backup_manifest *manifest);
/* The statuses are those of backup__read(). */
enum status backup__read_manifest(struct backup_archive *a, struct backup_object *base,
                                  struct backup_manifest *ret_manifest);

/* ---- The lineage (lineage.c) ---------------------------------------------------------------- */

/* Whether the listing has the withdrawal of the seal with which a cluster was restored. */
bool backup__is_overruled(const struct backup_archive *a, const struct node_source *source);
enum status backup__write_seal(struct backup_archive *a, struct node_seal seal, bool is_withdrawn);
/* Write the notes that record `facts`, unless the cluster's listing has them already. */
enum status backup__state_facts(struct backup_archive *a, uint64_t cluster_id,
                                const struct node_facts *facts);

/* ---- Bases (base.c) ------------------------------------------------------------------------ */

struct backup_object backup__part_of(const struct backup_object *base, uint64_t number);
int64_t backup__revision_of(const struct store_snapshot_info *info);

/* Load `base` into `restore`. The statuses include those of backup__read(). */
enum status backup__load_base(struct backup_archive *a, struct backup_object *base,
                              struct store_restore *restore);
enum status backup__check_base(struct backup_archive *a, struct backup_object *base);

/* ---- Verifying (verify.c) ------------------------------------------------------------------ */

/* Read the listed segments after `*verified`, without applying them, and advance `*verified`.
 * STATUS_NOT_FOUND or STATUS_CORRUPT: the readable segments do not reach `last_index`. */
enum status backup__read_back(struct backup_archive *a, struct backup_point *verified,
                              raft_index last_index);

/* ---- Deleting (prune.c) -------------------------------------------------------------------- */

/* Both use a listing of one cluster and invalidate it. An interruption at any point is safe.
 * `writer` is the caller's tag. Pruning keeps all that follows the logged time `expired_ms`. */
enum status backup__prune(struct backup_archive *a, uint64_t expired_ms, uint32_t writer);
enum status backup__merge(struct backup_archive *a, uint32_t writer);

/* Delete the parts of a base that will get no manifest. Pruning deletes any that remain. */
void backup__discard_parts(struct backup_archive *a, const struct backup_object *base);

#endif

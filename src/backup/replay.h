/* What restoring (replay.c), verifying (verify.c) and a key's history (history.c) share. */
#ifndef PHALANX_BACKUP_REPLAY_H
#define PHALANX_BACKUP_REPLAY_H

#include "backup/internal.h"

struct backup_replay {
    struct backup_archive *archive;
    struct backup_target target;
    raft_index last_index; /* the archive's last index when the replay began */
    int64_t from_revision; /* backup__replay_spans() may skip earlier revisions */
    struct store_restore *restore;
    bool omits_keys;           /* replay only users, roles and settings */
    bool has_base;             /* `restore` has loaded one */
    uint64_t reached_ms;       /* time of the last applied entry */
    uint64_t at_ms;            /* time of the last applied entry not dated after the target */
    uint64_t commanded_ms;     /* time of the last applied command that has a timestamp */
    uint64_t next_ms;          /* time of the next entry if it is after the target; else 0 */
    raft_index misdated_index; /* entries below this index count as not later than the target */
    bool has_warned_of_clock;
    bool is_store_down; /* the last read failed, and not because of the object */
    size_t fault_count;
    kv_entry_visit *visit; /* called before each entry; may be NULL */
    /* Called after each entry, and with a NULL entry after each base. May be NULL. */
    enum status (*on_state)(struct backup_replay *r, const struct raft_entry *entry);
    void *context;
};

static inline const struct kv_meta *backup__meta_of(const struct backup_replay *r) {
    return kv_machine_meta(store_restore_machine(r->restore));
}

/* Turns a missing or corrupt object into a warning, as another may hold the same entries. */
enum status backup__tolerate(struct backup_replay *r, enum status status);

/* Selects the target's cluster, or the archive's only cluster if the target names none. */
enum status backup__choose_cluster(struct backup_replay *r);

/* The base from which the target is replayed; NULL: none. */
struct backup_object *backup__choose_base(const struct backup_replay *r);

enum status backup__start_from(struct backup_replay *r, struct backup_object *base);

/* Applies segments up to the target, and may list again. STATUS_NOT_FOUND: there is a gap. */
enum status backup__apply_segments(struct backup_replay *r);

/* Loads the best base and applies its segments. After a gap, `restore` holds what was reached. */
enum status backup__replay_to_target(struct backup_replay *r);

/* After STATUS_DISK_FULL in the target's directory, once the unfinished state is freed. That state
 * had received `loaded_bytes` of the content that the target needs. */
void backup__explain_full_disk(const struct backup_replay *r, uint64_t loaded_bytes);

/* Replays every listed span from its first base, and counts faults in `fault_count`. */
enum status backup__replay_spans(struct backup_replay *r);

#endif

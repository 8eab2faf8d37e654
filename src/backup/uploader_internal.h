/* What the uploader's threads share.
 *
 * A member uploads only if its settings agree with the other members' (agreement.h), its own check
 * of the archive has passed, and it knows how far the archive reaches, from a leader or from its
 * own listing (upload_checks.c). A follower keeps all three current, so that it can upload as soon
 * as it becomes the leader. */
#ifndef PHALANX_BACKUP_UPLOADER_INTERNAL_H
#define PHALANX_BACKUP_UPLOADER_INTERNAL_H

#include "backup/agreement.h"
#include "backup/internal.h"
#include "backup/marks.h"
#include "backup/origin.h"
#include "backup/uploader.h"

#include <pthread.h>

/* Work that is repeated after a failure, with a backoff of its own. Each thread has its own
 * connection, so that a listing or a base never delays a segment. */
struct backup_task {
    struct backup_archive *archive;
    _Atomic uint64_t due_at_ms; /* any thread may set 0, to end a pause */
    uint64_t backoff_ms;
    struct failure problem; /* the last attempt's error; guarded by the mutex */
};

/* The leader's tasks beside segments and checks, in the order in which they run. */
enum backup_upkeep {
    BACKUP_NOTE_CLOCK,
    BACKUP_TAKE_BASE,
    BACKUP_VERIFY,
    BACKUP_PRUNE,
    BACKUP_MERGE,
    BACKUP_UPKEEP_COUNT,
};

/* Moments are on clock_ms(), unless they say otherwise. */
struct backup_shared {
    /* From the replica. */
    uint64_t cluster_id;
    raft_term term;        /* the term of the last applied entry */
    raft_index term_index; /* the first applied index seen in that term */
    raft_index applied_index;
    raft_index flushed_index;
    raft_index last_index;
    uint64_t logged_ms;
    uint64_t logged_at_ms; /* when `logged_ms` was read, to extrapolate it */
    bool leads;
    bool has_leader;
    bool is_only_member;
    uint64_t leads_since_ms; /* or since when its process has run without a pause */
    uint64_t stepped_at_ms;
    uint64_t question;  /* counts how often backup__confirm() has asked */
    uint64_t confirmed; /* as in struct backup_step */
    uint64_t leader_heard_at_ms;
    bool has_facts;
    struct node_facts facts;

    /* From the other members. */
    struct backup_agreement agreement;
    bool is_leader_barred;    /* the leader does not upload to this member's archive */
    uint64_t leader_base_id;  /* 0: the leader has no base */
    bool has_leaders_entries; /* this log has entries that the archive and the leader's log lack */
    raft_index peers_first_index; /* the oldest entry in the log of another member; 0: unknown */

    /* This member's own view of the archive. */
    bool has_keys; /* the configured keys, if any, are loaded */
    struct backup_keys keys;
    bool is_admitted;
    bool is_check_wanted;
    bool can_read_base;
    uint64_t base_id; /* 0: this member has seen no base */

    /* The archive, as this node or the leader has last seen it. */
    bool has_position;
    uint32_t writer; /* the tag of this cluster's objects, passed on from leader to leader */
    raft_index shipped_index;
    uint64_t from_ms; /* start of the newest span, in Unix time; 0: no span */
    uint64_t until_ms;
    uint64_t verified_unix_ms; /* writes up to this time are verified */
    uint64_t verified_at_ms;   /* 0: not yet */

    /* On the leader. */
    uint64_t gap_at_ms; /* until then it waits for entries that its log lacks; 0: it lacks none */
    struct backup_object base; /* the newest base; `bytes` is the total size of its parts */
    uint64_t base_logged_ms;
    uint64_t base_seen_at_ms; /* when this member first knew of `base_id` */
    uint64_t bytes_since_base;
    uint64_t unmerged_count;
    uint64_t uploaded_at_ms; /* when the last segment was uploaded */
    uint64_t late_at_ms;     /* when a segment last took over 2 s; 0: never */
    uint64_t base_requests;  /* number of bases requested so far */
    uint64_t served_requests;
    raft_index asked_index;       /* a requested base must include this index */
    raft_index renew_index;       /* an older base must be replaced, also in a later term */
    uint64_t unprotected_from_ms; /* since when new segments have lacked a base; 0: they have one */
    uint64_t clock_error_ms;      /* a clock error still to be noted in the archive; 0: none */
    bool is_store_clock_noted;    /* clock skew to the store was noted since the newest base */
    bool is_verification_wanted;
    bool is_confirmed; /* an operator has run `backup now`, which overrides the copy checks */
    uint64_t failures_total;
    uint64_t gaps_total;
};

/* Only for the thread that takes bases. */
struct backup_checks {
    uint64_t keys_read_at_ms;
    raft_term term; /* the term at the last successful check */
    bool has_led;   /* that check ran on a leader whose settings agree */
    uint64_t at_ms;
    uint64_t took_ms;
    raft_index applied_index;
    size_t object_count;
    uint64_t behind_since_ms; /* since when the leader's base is not visible; 0: it is visible */
    raft_index visible_index; /* entries up to here are old enough that a listing must show them */
    raft_index sampled_index; /* becomes `visible_index` once a listing must show it */
    uint64_t sampled_at_ms;
    bool is_pruning_due;
    bool is_merging_due;
    struct backup_origin origin;
    enum backup_origin_state origin_state;
};

/* What this leader has read back. Only for the thread that takes bases. */
struct backup_verified {
    uint64_t base_id;        /* the verified base; 0: none, or it must be read again */
    uint64_t base_at_ms;     /* when that base was read */
    struct backup_point end; /* the end of the verified segments */
    raft_term term;          /* `end` is valid only while `term` and `gaps_total` are unchanged */
    uint64_t gaps_total;
};

struct backup_uploader {
    struct backup_uploader_config config;
    pthread_t segments_thread;
    pthread_t bases_thread;
    struct backup_task segments;
    struct backup_task bases; /* the base thread's checks, which must pass before upkeep runs */
    struct backup_task upkeep[BACKUP_UPKEEP_COUNT];
    struct backup_checks checks;
    struct backup_verified verified;
    uint64_t wall_offset_ms;  /* the wall clock minus clock_ms(); for the replica's thread */
    bool awaits_flush;        /* only for the replica's thread */
    uint64_t question;        /* likewise: the one in `shared`, as of the last step */
    struct failure heartbeat; /* likewise: the error of the last heartbeat */
    atomic_bool is_stopping;
    atomic_bool has_checks_ended;
    pthread_rwlock_t node_lock; /* read-locked while a thread uses the pointers in `config` */
    pthread_mutex_t mutex;      /* guards the fields below; never held during I/O */
    struct backup_shared shared;
    struct failure disagreement;
    struct backup_marks marks;
};

struct backup_shared *backup__lock(struct backup_uploader *u);
void backup__unlock(struct backup_uploader *u);
struct backup_shared backup__look(struct backup_uploader *u);

bool backup__agrees(const struct backup_shared *shared);
bool backup__may_upload(const struct backup_shared *shared);

/* Sleep until the thread should look for work. False: the uploader stops. */
bool backup__wait(struct backup_uploader *u, const struct backup_task *task);

#define BACKUP_SHORT_BACKOFF_MS 4000

/* A bucket may take this long to list a new object, even for the node that wrote it. */
#define BACKUP_LAG_MS 5000

/* A leader that was paused sees the work of its successor in the archive, which looks like that of
 * a copy, or like lost objects. So it calls this before it acts on such a finding. Returns
 * `finding` once a quorum has confirmed that it still leads, and otherwise STATUS_STALE. */
enum status backup__confirm(struct backup_uploader *u, const struct backup_shared *seen,
                            enum status finding);

/* Record and log how a task ended. After a failure it pauses for up to `backoff_ms_max`. */
void backup__finish(struct backup_uploader *u, struct backup_task *task, enum status status,
                    uint64_t backoff_ms_max);

enum status backup__read_log(struct backup_uploader *u, raft_index first, raft_index last,
                             kv_entry_visit *visit, void *context);

/* Under the mutex: the age of the oldest applied entry that cannot be restored, and whether that
 * breaks the promise of 2 s. */
uint64_t backup__lag_ms(const struct backup_uploader *u);
bool backup__is_late(const struct backup_uploader *u);

/* Records any jump of the wall clock since the last call. The caller holds the mutex. */
void backup__watch_wall_clock(struct backup_uploader *u);

/* Request a base, and continue the segments after the base's index, or after `index_max` if that is
 * lower. */
void backup__start_span(struct backup_uploader *u, raft_index index_max, bool is_gap);

/* After a failure, the earlier keys stay in use. */
enum status backup__reload_keys(struct backup_uploader *u, struct failure *failure);
bool backup__is_check_due(const struct backup_uploader *u, const struct backup_shared *seen);

/* Compare the archive with this member's view of it, and allow or forbid uploads. A leader keeps
 * the list of objects in `u->bases.archive`. STATUS_STALE: the list lacks a recent base backup. */
enum status backup__check(struct backup_uploader *u, const struct backup_shared *seen);

/* Checks the leader's listing for a copy of this cluster that writes to the same archive. Once the
 * original has proof that the other is the copy, it voids the copy's objects.
 *
 * STATUS_PRECONDITION  this cluster must not upload.
 * STATUS_BUSY          a copy was found, but this cluster keeps uploading.
 * STATUS_STALE         this node no longer leads, so it cannot tell. */
enum status backup__check_rivals(struct backup_uploader *u, const struct backup_shared *seen);
/* Write this cluster's claim, unless the listing has it. */
enum status backup__claim(struct backup_uploader *u, const struct backup_shared *seen);

/* Upload the flushed state as the parts of `base`, which has its cluster and ID, and fill in the
 * rest. `base->first` counts the parts, also after a failure. */
enum status backup__upload_parts(struct backup_uploader *u, struct backup_object *base);

void *backup__run_segments(void *uploader);
void *backup__run_bases(void *uploader);

#endif

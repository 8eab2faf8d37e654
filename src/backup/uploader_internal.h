/* What the uploader's threads share. */
#ifndef PHALANX_BACKUP_UPLOADER_INTERNAL_H
#define PHALANX_BACKUP_UPLOADER_INTERNAL_H

#include "backup/internal.h"
#include "backup/marks.h"
#include "backup/uploader.h"

#include <pthread.h>

/* Each thread has its own connection, so that a base never delays a segment. */
struct backup_thread {
    pthread_t thread;
    struct backup_archive *archive;
    uint64_t due_at_ms;
    uint64_t backoff_ms;
    struct failure problem; /* of its last task; under the mutex */
};

struct backup_shared {
    /* From the replica. */
    uint64_t cluster_id;
    raft_term term;
    raft_index applied_index;
    raft_index flushed_index;
    bool leads;
    bool has_leader;
    uint64_t leader_heard_at_ms;

    /* The archive, as this node or the leader has last seen it. */
    raft_index shipped_index;
    uint64_t from_ms; /* the newest span; 0: none */
    uint64_t until_ms;

    /* On the leader. */
    raft_term surveyed_term;   /* in which the rest was read from the archive */
    struct backup_object base; /* the newest, with the bytes of its parts */
    uint64_t bytes_since_base;
    uint64_t unmerged_count;
    uint64_t uploaded_at_ms;      /* the last segment, on clock_ms() */
    uint64_t checked_at_ms;       /* the last listing */
    uint64_t base_requests;       /* open ones */
    uint64_t unprotected_from_ms; /* since then no base leads to the new segments; 0: one does */
    uint64_t failures_total;
    uint64_t gaps_total;
};

struct backup_uploader {
    struct backup_uploader_config config;
    struct backup_thread segments;
    struct backup_thread bases;
    atomic_bool is_stopping;
    pthread_rwlock_t node_lock; /* read-locked while a thread uses the pointers in `config` */
    pthread_mutex_t mutex;      /* for what follows; never held during I/O */
    struct backup_shared shared;
    struct backup_marks marks;
};

struct backup_shared *backup__lock(struct backup_uploader *u);
void backup__unlock(struct backup_uploader *u);
struct backup_shared backup__look(struct backup_uploader *u);

/* Sleep until the thread should look for work. False: the uploader stops. */
bool backup__wait(struct backup_uploader *u, const struct backup_thread *thread);

/* Record and log how a task ended. After a failure the thread pauses for up to `backoff_ms_max`. */
void backup__finish(struct backup_uploader *u, struct backup_thread *thread, enum status status,
                    uint64_t backoff_ms_max);

/* The last span of a listing of one cluster; zeros: none. */
struct backup_span backup__last_span(const struct backup_archive *a);

void *backup__run_segments(void *uploader);
void *backup__run_bases(void *uploader);

#endif

/* Surveys the backup archive for the lifecycle, or replays it beside the node's data. Either can
 * take long, so a thread does it while the node answers its peers and probes. One job at a time. */
#ifndef PHALANX_SERVER_ARCHIVE_JOB_H
#define PHALANX_SERVER_ARCHIVE_JOB_H

#include "backup/archive.h"
#include "runtime/callback.h"

#include <pthread.h>
#include <semaphore.h>

struct server;

/* Starts as zeros. */
struct archive_job {
    struct server *server; /* NULL: there is no thread */
    pthread_t thread;
    struct callback done;
    _Atomic bool is_done;
    sem_t decided; /* the thread waits for it, once it is done */
    bool installs;

    char label[NAME_BYTES_MAX];
    uint64_t own_id;    /* this node's cluster */
    uint64_t replay_id; /* 0: only survey */

    enum status status;
    struct failure failure;
    struct backup_survey survey;
};

/* Survey the archive, and replay cluster `replay_id` unless it is 0. The loop then steps
 * LIFECYCLE_EVENT_SURVEYED or LIFECYCLE_EVENT_BACKUP_REPLAYED. */
void archive_job_start(struct archive_job *job, struct server *s, uint64_t replay_id);

/* Put the replayed state in place, once the stores are closed. */
MUST_USE enum status archive_job_install(struct archive_job *job);

/* False: the thread still works and cannot be interrupted, so the process has to end at once. */
MUST_USE bool archive_job_close(struct archive_job *job);

#endif

/* Reads and writes the backup archive for the lifecycle, or replays it beside the node's data. Both
 * can take long, so they run on a thread while the node responds to peers and probes. */
#ifndef PHALANX_SERVER_ARCHIVE_JOB_H
#define PHALANX_SERVER_ARCHIVE_JOB_H

#include "backup/archive.h"
#include "runtime/callback.h"

#include <pthread.h>
#include <semaphore.h>

struct server;

/* Must be zero-initialized. Runs one operation at a time: a visit or a replay. */
struct archive_job {
    struct server *server; /* NULL: there is no thread */
    pthread_t thread;
    struct callback done;
    _Atomic bool is_done;
    sem_t decided;                  /* posted when a replay is to be installed or discarded */
    struct backup_archive *archive; /* kept between visits, with its connection and credentials */
    enum status status;
    struct failure failure;

    struct node_visit visit;
    struct backup_survey survey;
    bool has_seen_clusters; /* in any survey so far */

    uint64_t replay_id; /* the cluster whose backup is replayed; 0: the job is a visit */
    raft_index last_index;
    size_t voter_count;
    uint64_t seal; /* the seal's rank, to install the replayed state; 0: discard it */
};

/* Starts a check of the archive. When it ends, the lifecycle gets LIFECYCLE_EVENT_VISITED. */
void archive_job_visit(struct archive_job *job, struct server *s, const struct node_visit *visit);

/* Starts a replay. After LIFECYCLE_EVENT_BACKUP_REPLAYED, discard or install the result. */
void archive_job_replay(struct archive_job *job, struct server *s, uint64_t cluster_id);
void archive_job_discard(struct archive_job *job);
/* Put the replayed state in place, once the stores are closed. */
enum status archive_job_install(struct archive_job *job, uint64_t seal, size_t voter_count);

/* False: the thread still works and cannot be interrupted, so the process has to end at once. */
MUST_USE bool archive_job_close(struct archive_job *job);

#endif

#include "server/archive_job.h"

#include "os/logger.h"
#include "os/thread.h"
#include "recovery/recovery.h"
#include "server/internal.h"
#include "server/settings/backup.h"

#include <stdio.h>

/* ---- On the thread --------------------------------------------------------------------------- */

static void log_warning(void *context, const char *text) {
    (void)context;
    log_warn("reading the backup", log_text("warning", text));
}

static void log_progress(void *context, uint64_t done_bytes, uint64_t total_bytes) {
    (void)context;
    log_every(5000, LOG_LEVEL_INFO, "reading the backup", log_u64("done_bytes", done_bytes),
              log_u64("total_bytes", total_bytes));
}

static enum status survey(struct archive_job *job, struct backup_archive *archive) {
    enum status status = backup_survey(archive, job->label, job->own_id, &job->survey);
    if (status != STATUS_OK)
        return FAILURE(&job->failure, status, "%s", backup_problem(archive));
    if (job->survey.is_missing && job->own_id == 0)
        return FAILURE(
            &job->failure, STATUS_NOT_FOUND,
            "the directory in BACKUP_URL does not exist: mount it, or create it if it is "
            "new");
    return STATUS_OK;
}

/* The second survey shows whether the cluster has written meanwhile. */
static enum status replay(struct archive_job *job, struct backup_archive *archive,
                          struct store_restore **ret_restore) {
    const struct backup_target target = {.cluster_id = job->replay_id,
                                         .directory = job->server->directory,
                                         .is_replacing = true,
                                         .name = job->server->summary.identity.name};
    uint64_t at_ms;
    backup_refuse_plaintext(archive);
    enum status status = backup_replay(archive, &target, ret_restore, &at_ms);
    if (status != STATUS_OK)
        return FAILURE(&job->failure, status, "%s", backup_problem(archive));
    status = survey(job, archive);
    if (status != STATUS_OK)
        return status;
    int64_t revision = kv_machine_meta(store_restore_machine(*ret_restore))->revision;
    int64_t bump = recovery_backup_bump(archive, revision);
    log_info("replayed the backup", log_hex("cluster_id", job->replay_id),
             log_i64("old_revision", revision), log_i64("revision", revision + bump));
    return store_restore_bump(*ret_restore, bump);
}

static void finished(struct callback *event);

/* A restore belongs to one thread, so this one also installs it. */
static void *run(void *context) {
    struct archive_job *job = context;
    const struct backup_location location = settings_backup_location(job->server->settings);
    const struct backup_observer observer = {.warn = log_warning, .progress = log_progress};
    struct backup_archive *archive = NULL;
    struct store_restore *restore = NULL;
    job->status = backup_open(&location, &observer, &archive, &job->failure);
    if (job->status == STATUS_OK)
        job->status = survey(job, archive);
    if (job->status == STATUS_OK && job->replay_id != 0)
        job->status = replay(job, archive, &restore);
    backup_close(archive);
    job->is_done = true;
    event_queue_post(&job->server->event_queue, callback_of(&job->done, finished));
    while (sem_wait(&job->decided) != 0)
        continue;
    if (job->installs)
        job->status = store_restore_install(restore, STORE_RESTORE_RELATED);
    store_restore_free(restore);
    return NULL;
}

/* ---- On the loop ----------------------------------------------------------------------------- */

static void end_thread(struct archive_job *job, bool installs) {
    job->installs = installs;
    CHECK(sem_post(&job->decided) == 0);
    CHECK(pthread_join(job->thread, NULL) == 0);
    CHECK(sem_destroy(&job->decided) == 0);
    job->server = NULL;
}

/* The step may start the next job. */
static void finished(struct callback *event) {
    struct archive_job *job = CONTAINER_OF(event, struct archive_job, done);
    struct server *s = job->server;
    struct lifecycle_event report = {.kind = LIFECYCLE_EVENT_SURVEYED,
                                     .survey = {NULL, job->survey.cluster_id, job->survey.revision,
                                                job->survey.pulse}};
    if (job->status != STATUS_OK) {
        report.survey = (struct lifecycle_survey){
            .problem = *job->failure.text ? job->failure.text : status_text(job->status)};
        log_every(60000, LOG_LEVEL_WARN, "cannot read the backup of an earlier cluster",
                  log_text("problem", report.survey.problem));
    }
    if (job->replay_id == 0) {
        end_thread(job, false);
        server__step(s, report);
        return;
    }
    report.kind = LIFECYCLE_EVENT_BACKUP_REPLAYED;
    if (server__step(s, report) != STATUS_OK)
        end_thread(job, false);
}

void archive_job_start(struct archive_job *job, struct server *s, uint64_t replay_id) {
    CHECK(!job->server);
    *job = (struct archive_job){.server = s,
                                .own_id = lifecycle_status(s->lifecycle)->cluster_id,
                                .replay_id = replay_id};
    (void)snprintf(job->label, sizeof job->label, "%s", peers_label(s->peers));
    CHECK(sem_init(&job->decided, 0, 0) == 0);
    job->thread = thread_start("archive", run, job);
}

enum status archive_job_install(struct archive_job *job) {
    end_thread(job, true);
    return job->status;
}

bool archive_job_close(struct archive_job *job) {
    if (job->server && job->is_done)
        end_thread(job, false);
    return !job->server;
}

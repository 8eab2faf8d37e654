#include "server/archive_job.h"

#include "base/wire.h"
#include "node/restore_settings.h"
#include "os/clock.h"
#include "os/logger.h"
#include "os/thread.h"
#include "raft/tolerance.h"
#include "recovery/recovery.h"
#include "server/internal.h"
#include "server/settings/backup.h"

#include <poll.h>

#define WITHDRAW_MS 3000
#define WITHDRAW_POLL_MS 10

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

/* A first start creates the directory. With BACKUP_RESTORE=auto nobody may be watching, so a blank
 * node assumes a missing mount, as it does for a directory in which it has seen a cluster. */
static bool expects_directory(const struct archive_job *job) {
    return job->has_seen_clusters || job->server->settings->backup_restore == SETTINGS_RESTORE_AUTO;
}

static enum status visit(struct archive_job *job) {
    enum status status = backup_visit(job->archive, &job->visit, &job->survey);
    if (status != STATUS_OK)
        return FAILURE(&job->failure, status, "%s", backup_problem(job->archive));
    job->has_seen_clusters |= job->survey.count > 0;
    if (job->survey.is_missing && job->visit.cluster_id == 0 && expects_directory(job))
        return FAILURE(
            &job->failure, STATUS_NOT_FOUND,
            "the directory in BACKUP_URL does not exist: mount it, or create it if it is "
            "new");
    if (job->survey.lacks_own_folder &&
        backup_was_used_by(job->archive, job->server->settings->data_dir, job->visit.cluster_id))
        return FAILURE(&job->failure, STATUS_NOT_FOUND,
                       "the backup of this cluster is missing from BACKUP_URL: check that it is "
                       "mounted");
    return STATUS_OK;
}

static enum status record_restore(struct kv_machine *machine, uint64_t at_ms, int64_t revision) {
    uint8_t memory[3 * sizeof(uint64_t)];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    wire_put_u64(&w, clock_unix_ms());
    wire_put_u64(&w, at_ms);
    wire_put_u64(&w, (uint64_t)revision);
    return kv_load_setting(machine, RESTORE_SETTING, bytes_of(memory, w.len));
}

static enum status replay(struct archive_job *job, struct store_restore **ret_restore) {
    const struct backup_target target = {.cluster_id = job->replay_id,
                                         .directory = job->server->directory,
                                         .is_replacing = true,
                                         .name = job->server->summary.identity.name};
    struct raft_configuration members = {0};
    uint64_t at_ms;
    backup_refuse_plaintext(job->archive);
    enum status status = backup_list(job->archive, 0);
    if (status == STATUS_OK)
        status = backup_replay(job->archive, &target, ret_restore, &at_ms);
    if (status != STATUS_OK)
        return FAILURE(&job->failure, status, "%s", backup_problem(job->archive));
    struct kv_machine *machine = store_restore_machine(*ret_restore);
    int64_t revision = kv_machine_meta(machine)->revision;
    int64_t bump = recovery_backup_bump(job->archive, revision);
    status = kv_machine_configuration(machine, &members);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    job->last_index = kv_machine_meta(machine)->applied_index;
    job->voter_count = tolerance_count_voters(&members);
    log_info("replayed the backup", log_hex("cluster_id", job->replay_id),
             log_i64("old_revision", revision), log_i64("revision", revision + bump));
    status = store_restore_bump(*ret_restore, bump);
    return status == STATUS_OK ? record_restore(machine, at_ms, revision) : status;
}

static void finished(struct callback *event);

/* A store_restore must stay on one thread, so the thread that replays it also installs it. */
static void *run(void *context) {
    struct archive_job *job = context;
    const struct backup_location location = settings_backup_location(job->server->settings);
    const struct backup_observer observer = {.warn = log_warning, .progress = log_progress};
    struct store_restore *restore = NULL;
    if (job->archive)
        backup_refresh_keys(job->archive, &location);
    job->status = job->archive ? STATUS_OK
                               : backup_open(&location, job->replay_id != 0 ? &observer : NULL,
                                             &job->archive, &job->failure);
    if (job->status == STATUS_OK)
        job->status = job->replay_id != 0 ? replay(job, &restore) : visit(job);
    job->is_done = true;
    event_queue_post(&job->server->event_queue, callback_of(&job->done, finished));
    while (sem_wait(&job->decided) != 0)
        continue;
    if (job->seal != 0) {
        store_restore_set_seal(restore, job->seal, job->voter_count);
        job->status = store_restore_install(restore, STORE_RESTORE_RELATED);
    }
    store_restore_free(restore);
    return NULL;
}

/* ---- On the loop ----------------------------------------------------------------------------- */

static void start_thread(struct archive_job *job, struct server *s) {
    CHECK(!job->server);
    job->server = s;
    job->is_done = false;
    job->survey = (struct backup_survey){0};
    *job->failure.text = '\0';
    CHECK(sem_init(&job->decided, 0, 0) == 0);
    job->thread = thread_start("archive", run, job);
}

static void end_thread(struct archive_job *job) {
    CHECK(sem_post(&job->decided) == 0);
    CHECK(pthread_join(job->thread, NULL) == 0);
    CHECK(sem_destroy(&job->decided) == 0);
    job->server = NULL;
}

/* A member keeps the label that it joined with, but a blank node would use the one in CLUSTER. */
static uint64_t label_of(const struct server *s) {
    return backup_hash_label(s->settings->has_cluster ? s->settings->cluster
                                                      : peers_label(s->peers));
}

/* server__step() may start the next job before this function returns. */
static void finished(struct callback *event) {
    struct archive_job *job = CONTAINER_OF(event, struct archive_job, done);
    struct server *s = job->server;
    const char *problem = NULL;
    if (job->status != STATUS_OK) {
        problem = *job->failure.text ? job->failure.text : status_text(job->status);
        log_every(60000, LOG_LEVEL_WARN, "cannot check the backup for other clusters",
                  log_text("problem", problem));
    }
    if (job->replay_id != 0) {
        server__step(s,
                     (struct lifecycle_event){.kind = LIFECYCLE_EVENT_BACKUP_REPLAYED,
                                              .replay = {problem, job->last_index, job->voter_count,
                                                         job->status == STATUS_DISK_FULL}});
        return;
    }
    end_thread(job);
    if (s->backup && job->visit.writes_heartbeat)
        backup_uploader_note_heartbeat(s->backup, job->survey.has_write_failed ? problem : NULL);
    server__step(s, (struct lifecycle_event){.kind = LIFECYCLE_EVENT_VISITED,
                                             .survey = {problem, label_of(s), job->survey.clusters,
                                                        job->survey.count, job->survey.cost,
                                                        job->survey.lacks_own_folder}});
}

void archive_job_visit(struct archive_job *job, struct server *s, const struct node_visit *visit) {
    if (visit->written.cluster_id != 0)
        log_warn("sealing the cluster that is being restored",
                 log_hex("cluster_id", visit->written.cluster_id));
    if (visit->withdrawn.cluster_id != 0)
        log_every(60000, LOG_LEVEL_WARN, "withdrawing the seal of an automatic restore",
                  log_hex("sealed_cluster_id", visit->withdrawn.cluster_id));
    job->visit = *visit;
    start_thread(job, s);
}

void archive_job_replay(struct archive_job *job, struct server *s, uint64_t cluster_id) {
    job->replay_id = cluster_id;
    start_thread(job, s);
}

/* The next replay reads the keys again. */
void archive_job_discard(struct archive_job *job) {
    CHECK(archive_job_close(job));
}

enum status archive_job_install(struct archive_job *job, uint64_t seal, size_t voter_count) {
    job->seal = seal;
    job->voter_count = voter_count;
    end_thread(job);
    return job->status;
}

/* Waits briefly for a seal's withdrawal, as a seal left behind would block the old cluster. */
bool archive_job_close(struct archive_job *job) {
    uint64_t end_ms = clock_ms() + (job->visit.withdrawn.cluster_id != 0 ? WITHDRAW_MS : 0);
    while (job->server && !job->is_done && clock_ms() < end_ms)
        (void)poll(NULL, 0, WITHDRAW_POLL_MS);
    if (job->server && !job->is_done)
        return false;
    if (job->server)
        end_thread(job);
    backup_close(job->archive);
    job->archive = NULL;
    return true;
}

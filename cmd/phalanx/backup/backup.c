/* backup list, verify, restore, export, history, unseal and failover. With a URL, they need no
 * server. */
#include "backup/archive.h"
#include "base/date.h"
#include "base/prefix.h"
#include "phalanx/backup/backup_status.h"
#include "phalanx/commands.h"
#include "phalanx/line/argument.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/export_format.h"
#include "phalanx/shared/host.h"
#include "phalanx/shared/past/origin.h"
#include "phalanx/shared/sources.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

struct job {
    const struct cli_invocation *invocation;
    const struct cli_flags *flags;
    const char *url;
    struct cli_sources reporter;
    struct backup_archive *archive;
    struct backup_target target;
    struct store_restore *restore;
    struct backup_decisions *decisions;
    uint64_t at_ms; /* time of the last entry applied to `restore` */
    uint64_t change_count;
};

/* KEY or SEAL, which follow the optional URL. */
static const char *last_argument(const struct cli_invocation *invocation) {
    return invocation->arguments[invocation->argument_count - 1];
}

/* ---- Output -------------------------------------------------------------------------------- */

/* The cluster's label, or empty if it cannot be read. The listing is still valid without it. */
static const char *label_of(struct backup_archive *archive, const struct backup_span *span,
                            char label[NAME_BYTES_MAX]) {
    return backup_label(archive, span->cluster_id, label) == STATUS_OK ? label : "";
}

static void print_lineage(FILE *out, const struct backup_archive *archive, uint64_t cluster_id) {
    const struct node_archived cluster = backup_describe(archive, cluster_id);
    const struct node_source *source = &cluster.facts.source;
    if (source->cluster_id != 0)
        (void)fprintf(out, "  restored %s from revision %" PRId64 " of cluster %016" PRIx64 "\n",
                      source->seal != 0 ? "automatically" : "by hand", source->revision,
                      source->cluster_id);
    if (cluster.seal != 0)
        (void)fprintf(out, "  sealed by an automatic restore, with seal %016" PRIx64 "\n",
                      cluster.seal);
    if (cluster.is_overruled)
        (void)fputs("  its source kept running, so both may have accepted writes\n", out);
}

/* Prints the restorable spans. On stderr, after a failure, it reads no labels from the store. */
static void print_spans(FILE *out, struct backup_archive *archive) {
    char memory[NAME_BYTES_MAX];
    char from[DATE_TEXT_BYTES];
    char until[DATE_TEXT_BYTES];
    struct backup_span span = {0};
    while (backup_next_span(archive, &span)) {
        const char *label = out == stdout ? label_of(archive, &span, memory) : "";
        (void)fprintf(out,
                      "restorable: cluster %016" PRIx64 ", revisions %" PRId64 " to %" PRId64
                      ", %s to %s%s%s%s\n",
                      span.cluster_id, span.from.revision, span.until.revision,
                      date_print_ms(from, span.from.at_ms), date_print_ms(until, span.until.at_ms),
                      *label ? ", label " : "", label, span.ends_at_gap ? ", then a gap" : "");
        if (!span.ends_at_gap)
            print_lineage(out, archive, span.cluster_id);
    }
    if (span.cluster_id == 0)
        (void)fputs("restorable: nothing\n", out);
}

static void put_spans(struct json *json, struct backup_archive *archive) {
    char label[NAME_BYTES_MAX];
    char time[DATE_TEXT_BYTES];
    json_open(json, "spans", '[');
    for (struct backup_span span = {0}; backup_next_span(archive, &span);) {
        const struct node_archived cluster = backup_describe(archive, span.cluster_id);
        json_open(json, NULL, '{');
        json_hex(json, "cluster_id", span.cluster_id);
        if (cluster.facts.source.cluster_id != 0)
            json_hex(json, "restored_from", cluster.facts.source.cluster_id);
        json_bool(json, "sealed", cluster.seal != 0);
        json_text(json, "label", label_of(archive, &span, label));
        json_i64(json, "from_revision", span.from.revision);
        json_i64(json, "until_revision", span.until.revision);
        json_text(json, "from_time", date_print_ms(time, span.from.at_ms));
        json_text(json, "until_time", date_print_ms(time, span.until.at_ms));
        json_bool(json, "ends_at_gap", span.ends_at_gap);
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void print_archive(const struct job *job, bool is_verified) {
    struct backup_totals totals = backup_totals(job->archive);
    struct json json = {.w = cli_stdout()};
    char size[TEXT_SIZE_BYTES];
    if (!job->flags->is_json) {
        printf("%s: %" PRIu64 " objects, %s%s\n", job->url, totals.objects,
               text_print_size(size, totals.bytes), is_verified ? ", all valid" : "");
        print_spans(stdout, job->archive);
        return;
    }
    json_open(&json, NULL, '{');
    json_u64(&json, "objects", totals.objects);
    json_u64(&json, "bytes", totals.bytes);
    json_bool(&json, "verified", is_verified);
    put_spans(&json, job->archive);
    cli_json_end(&json);
}

/* The command names the cluster, because the archive holds a second one once this node serves. A
 * time becomes absolute. Its revision would not do, because leases and users change between two
 * revisions. */
static void print_command_for_others(const struct job *job) {
    const struct cli_flags *flags = job->flags;
    char time[DATE_TEXT_BYTES];
    struct backup_span only = {0};
    (void)backup_next_span(job->archive, &only); /* the restore has used a span */
    printf("            phalanx backup restore");
    cli_print_shell_word(stdout, bytes_of_text(job->url));
    printf(" -data-dir");
    cli_print_shell_word(stdout, bytes_of_text(flags->data_dir));
    printf(" -replace -cluster %016" PRIx64,
           flags->cluster_id != 0 ? flags->cluster_id : only.cluster_id);
    if (job->target.at_ms > 0)
        printf(" -time %s", date_print_ms(time, job->target.at_ms));
    if (job->target.revision > 0)
        printf(" -revision %" PRId64, job->target.revision);
    printf("%s%s\n", flags->has_no_bump ? " -no-bump" : "",
           flags->allows_plaintext ? " -allow-plaintext" : "");
}

static void print_restored(const struct job *job, const struct kv_meta *meta, int64_t bump) {
    const struct cli_flags *flags = job->flags;
    struct json json = {.w = cli_stdout()};
    char time[DATE_TEXT_BYTES];
    date_print_ms(time, job->at_ms);
    if (flags->is_json) {
        json_open(&json, NULL, '{');
        json_i64(&json, "revision", meta->revision);
        json_text(&json, "time", time);
        json_u64(&json, "applied_index", meta->applied_index);
        json_u64(&json, "key_count", meta->key_count);
        json_hex(&json, "state_hash", meta->hash);
        if (bump > 0)
            json_i64(&json, "bumped_revision", meta->revision + bump);
        cli_json_end(&json);
        return;
    }
    printf("%s: the first node of a new cluster\n", flags->data_dir);
    printf("  restored  revision %" PRId64 " of %s, %" PRIu64 " keys, state hash %016" PRIx64 "\n",
           meta->revision, time, meta->key_count, meta->hash);
    cli_print_old_data(flags, store_restore_aside(job->restore));
    if (bump > 0)
        printf("  revision  bumped to %" PRId64 " and compacted: watchers will list again\n",
               meta->revision + bump);
    else
        puts("  warning   revisions may repeat, and watchers of the old cluster may miss changes");
    puts("  note      locks, leases and passwords are back as they were then");
    cli_print_start(flags->data_dir, flags->node_id);
    puts("  add more  start the other members empty, or restore the same point on each of them:");
    print_command_for_others(job);
}

/* ---- Steps --------------------------------------------------------------------------------- */

static enum cli_exit fail(const struct job *job, const char *subject, const char *problem) {
    cli_error("%s: %s: %s", job->invocation->command->name, subject, problem);
    return CLI_EXIT_ERROR;
}

/* Returns false if reading failed, after printing the error and the restorable spans to stderr. */
static bool finish_reading(struct job *job, enum status status) {
    failure_print(&job->reporter.failure, "%s", backup_problem(job->archive));
    if (cli_sources_finish(&job->reporter, status))
        return true;
    print_spans(stderr, job->archive);
    return false;
}

static bool replay(struct job *job) {
    return finish_reading(job,
                          backup_replay(job->archive, &job->target, &job->restore, &job->at_ms));
}

static enum cli_exit list(struct job *job) {
    print_archive(job, false);
    if (!backup_next_span(job->archive, &(struct backup_span){0}))
        return fail(job, job->url, "no complete base, so nothing is restorable");
    return CLI_EXIT_OK;
}

static enum cli_exit verify(struct job *job) {
    if (!finish_reading(job, backup_verify(job->archive)))
        return CLI_EXIT_ERROR;
    print_archive(job, true);
    return CLI_EXIT_OK;
}

/* The replay is complete, and its last changes do not fit. */
static enum cli_exit fail_at_the_end_of_the_disk(struct job *job) {
    uint64_t read_bytes = backup_totals(job->archive).bytes;
    store_restore_free(job->restore);
    job->restore = NULL;
    store_restore_explain_full_disk(job->target.directory, read_bytes, read_bytes,
                                    &job->reporter.failure);
    cli_error("%s: %s", job->invocation->command->name, job->reporter.failure.text);
    return CLI_EXIT_ERROR;
}

static enum cli_exit restore(struct job *job) {
    const char *path = job->flags->data_dir;
    enum status status = store_restore_open(path, &job->target.directory);
    if (status != STATUS_OK)
        return fail(job, path,
                    status == STATUS_BUSY ? "it is in use by a running server" : strerror(errno));
    status = store_restore_resume(job->target.directory);
    if (status != STATUS_OK)
        return fail(job, path, status_text(status));
    status = backup_decisions_read(job->archive, &job->target, &job->decisions);
    if (!finish_reading(job, status) || !replay(job))
        return CLI_EXIT_ERROR;
    struct kv_meta meta = *kv_machine_meta(store_restore_machine(job->restore));
    int64_t bump = 0;
    if (!job->flags->has_no_bump) {
        bump = recovery_replacing_bump(&job->reporter.sources, path, meta.revision);
        status = store_restore_bump(job->restore, bump);
    }
    if (status == STATUS_OK) /* after the bump, which fixes the family of the state */
        status = backup_decisions_apply(job->archive, job->decisions, job->restore);
    if (status == STATUS_OK)
        status = recovery_keep_revocations(&job->reporter.sources, path, job->restore,
                                           STORE_RESTORE_RELATED);
    if (status == STATUS_OK && job->flags->replaces)
        status = recovery_supersede_etcd(job->target.directory, &job->reporter.failure);
    if (status == STATUS_OK)
        status = store_restore_install(job->restore, STORE_RESTORE_RELATED);
    if (status == STATUS_DISK_FULL)
        return fail_at_the_end_of_the_disk(job);
    if (status != STATUS_OK)
        return fail(job, path, status_text(status));
    print_restored(job, &meta, bump);
    return CLI_EXIT_OK;
}

/* A backup lacks the renewals, so this is the whole TTL. */
static int64_t ttl_of(struct kv_machine *machine, int64_t lease) {
    struct kv_response response = {0};
    if (lease != 0)
        kv_machine_read(machine, &(struct kv_request){KV_LEASE_READ, .lease = lease}, &response);
    return response.granted_ttl_s;
}

static enum cli_exit print_items(const struct job *job, struct bytes prefix) {
    struct kv_machine *machine = store_restore_machine(job->restore);
    struct kv_item item = {0};
    uint64_t count = 0, omitted_count = 0;
    cli_export_begin(job->flags, kv_machine_meta(machine)->revision, true);
    enum status status = kv_load_next_item(machine, &item);
    for (; status == STATUS_OK; status = kv_load_next_item(machine, &item)) {
        if (!has_prefix(item.key, prefix))
            continue;
        if (cli_export_omits(job->flags, &item))
            omitted_count++;
        else
            cli_export_item(job->flags, &item, ttl_of(machine, item.lease), count++ == 0);
    }
    if (status != STATUS_NOT_FOUND)
        return fail(job, "cannot read the temporary copy", status_text(status));
    cli_export_end(job->flags, omitted_count);
    if (count == 0)
        cli_error("backup export: warning: no key matches at that point");
    return CLI_EXIT_OK;
}

static enum cli_exit export_keys(struct job *job) {
    struct cli_argument prefix = {0};
    if (job->flags->prefix &&
        !cli_argument_read(job->invocation, "-prefix", job->flags->prefix, &prefix))
        return CLI_EXIT_USAGE;
    enum cli_exit end = replay(job) ? print_items(job, prefix.bytes) : CLI_EXIT_ERROR;
    cli_argument_free(&prefix);
    return end;
}

static void print_change(void *context, const struct kv_event *event,
                         const struct kv_origin *origin) {
    struct job *job = context;
    job->change_count++;
    cli_print_change(job->flags, event, origin);
    (void)cli_output_flush(); /* the replay can be slow; write errors are reported at exit */
}

static enum cli_exit history(struct job *job) {
    struct cli_argument key = {0};
    if (!cli_argument_read(job->invocation, "KEY", last_argument(job->invocation), &key))
        return CLI_EXIT_USAGE;
    const struct backup_history_query query = {key.bytes, print_change, job};
    bool is_whole = finish_reading(job, backup_history(job->archive, &query));
    cli_argument_free(&key);
    if (!is_whole)
        return CLI_EXIT_ERROR;
    if (job->change_count == 0)
        cli_error("backup history: the backup has no version of this key");
    return job->change_count > 0 ? CLI_EXIT_OK : CLI_EXIT_NOT_FOUND;
}

static enum cli_exit unseal(struct job *job) {
    uint64_t rank = strtoull(last_argument(job->invocation), NULL, 16);
    if (backup_unseal(job->archive, rank) != STATUS_OK)
        return fail(job, job->url, backup_problem(job->archive));
    puts("the seal is lifted: the cluster serves again after its next check of the backup");
    return CLI_EXIT_OK;
}

static enum cli_exit allow_failover(struct job *job) {
    if (backup_allow_failover(job->archive, job->flags->cluster_id) != STATUS_OK)
        return fail(job, job->url, backup_problem(job->archive));
    puts("blank nodes may now restore this cluster, unless it writes to the backup again");
    return CLI_EXIT_OK;
}

/* ---- Commands ------------------------------------------------------------------------------ */

static enum cli_exit refuse(const struct cli_invocation *invocation, const char *problem) {
    return CLI_USAGE("%s: %s", invocation->command->name, problem);
}

static enum cli_exit run(const struct cli_invocation *invocation,
                         enum cli_exit (*step)(struct job *job)) {
    const struct cli_flags *flags = invocation->flags;
    bool has_url = invocation->argument_count == invocation->command->arguments_max;
    char found[BACKUP_URL_BYTES_MAX];
    const char *url = has_url ? invocation->arguments[0] : found;
    struct job job = {.invocation = invocation,
                      .flags = flags,
                      .url = url,
                      .target = {.cluster_id = flags->cluster_id,
                                 .revision = flags->revision,
                                 .at_ms = flags->at_ms,
                                 .is_replacing = flags->replaces,
                                 .name = flags->node_id}};
    if ((flags->revision > 0) + (flags->at_ms > 0) + (flags->before_at_ms > 0) > 1)
        return refuse(invocation, "give either -revision, -time or -before");
    if (flags->before_at_ms > 0) /* 0 would mean the newest point */
        job.target.at_ms = flags->before_at_ms > 1 ? flags->before_at_ms - 1 : 1;
    enum cli_exit end = has_url ? CLI_EXIT_OK : cli_backup_find_url(invocation, found);
    if (end != CLI_EXIT_OK)
        return end;
    cli_host_use_backup(url);
    cli_sources_init(&job.reporter, invocation);
    if (!cli_sources_open_backup(&job.reporter, flags, url))
        return refuse(invocation, job.reporter.failure.text);
    job.archive = job.reporter.sources.backup;
    bool is_restore = step == restore || step == export_keys;
    if (backup_list(job.archive, is_restore ? 0 : flags->cluster_id) != STATUS_OK)
        end = fail(&job, url, backup_problem(job.archive));
    else if (backup_totals(job.archive).objects == 0)
        end = fail(&job, url,
                   flags->cluster_id ? "there is no backup of this cluster at this URL"
                                     : "there is no backup at this URL");
    else
        end = step(&job);
    backup_decisions_free(job.decisions);
    store_restore_free(job.restore);
    store_directory_close(job.target.directory);
    backup_close(job.archive);
    return end;
}

enum cli_exit cli_run_backup_list(const struct cli_invocation *invocation) {
    return run(invocation, list);
}

enum cli_exit cli_run_backup_verify(const struct cli_invocation *invocation) {
    return run(invocation, verify);
}

enum cli_exit cli_run_backup_restore(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    if (!flags->data_dir)
        return refuse(invocation, "-data-dir DIR is required: the directory to create");
    if (flags->node_id && strlen(flags->node_id) >= NAME_BYTES_MAX)
        return refuse(invocation, "-node-id: at most 253 bytes");
    return run(invocation, restore);
}

enum cli_exit cli_run_backup_export(const struct cli_invocation *invocation) {
    enum cli_exit end = run(invocation, export_keys);
    if (end != CLI_EXIT_OK)
        cli_export_fail(invocation->flags);
    return end;
}

enum cli_exit cli_run_backup_history(const struct cli_invocation *invocation) {
    if (*last_argument(invocation) == '\0')
        return refuse(invocation, "KEY must not be empty");
    const struct bytes first = bytes_of_text(invocation->arguments[0]);
    if (invocation->argument_count == 1 &&
        (has_prefix(first, bytes_of_text("file:")) || has_prefix(first, bytes_of_text("s3:"))))
        return refuse(invocation, "too few arguments: KEY must follow the URL");
    return run(invocation, history);
}

enum cli_exit cli_run_backup_unseal(const struct cli_invocation *invocation) {
    const char *seal = last_argument(invocation);
    if (strlen(seal) != 16 || strspn(seal, "0123456789abcdef") != 16)
        return refuse(invocation, "SEAL has 16 hexadecimal digits: see `phalanx backup list`");
    return run(invocation, unseal);
}

enum cli_exit cli_run_backup_failover(const struct cli_invocation *invocation) {
    if (invocation->flags->cluster_id == 0)
        return refuse(invocation, "-cluster ID is required: the cluster that has stopped");
    return run(invocation, allow_failover);
}

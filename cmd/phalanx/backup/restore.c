/* snapshot inspect, snapshot restore and recover. They need no server. */
#include "backup/archive.h"
#include "phalanx/backup/snapshot.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/host.h"
#include "phalanx/shared/sources.h"
#include "store/protections.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* ---- Output -------------------------------------------------------------------------------- */

static const char *const kinds[] = {
    [RECOVERY_SNAPSHOT] = "snapshot",
    [RECOVERY_DIRECTORY] = "data directory",
    [RECOVERY_ETCD_SNAPSHOT] = "etcd snapshot",
    [RECOVERY_ETCD_DIRECTORY] = "etcd data directory",
};

static void print_json(const struct recovery_result *result) {
    struct json json = cli_json_begin();
    cli_snapshot_json(&json, result->path, &result->info);
    if (result->kind != RECOVERY_SNAPSHOT) {
        json_text(&json, "source", kinds[result->kind]);
        json_i64(&json, "compact_revision", result->info.meta.compact_revision);
        json_u64(&json, "lease_count", result->info.meta.lease_count);
        json_u64(&json, "user_count", result->user_count);
        json_u64(&json, "role_count", result->role_count);
        json_u64(&json, "log_entries", result->entry_count);
        json_u64(&json, "backup_entries", result->backup_entry_count);
        json_bool(&json, "complete", result->is_complete);
    }
    if (result->bump > 0)
        json_i64(&json, "bumped_revision", result->info.meta.revision + result->bump);
    cli_json_end(&json);
}

static void print_text(const struct recovery_result *result) {
    const struct kv_meta *meta = &result->info.meta;
    printf("%s: valid %s, %" PRIu64 " bytes\n", result->path, kinds[result->kind],
           result->info.bytes);
    if (result->info.cluster_id != 0)
        printf("  cluster   %016" PRIx64 "\n", result->info.cluster_id);
    printf("  applied   index %" PRIu64 " of term %" PRIu64 ", %" PRIu64 " entries from its log\n",
           meta->applied_index, meta->applied_term, result->entry_count);
    if (result->backup_entry_count > 0)
        printf("  backup    %" PRIu64 " entries from BACKUP_URL\n", result->backup_entry_count);
    printf("  keys      %" PRIu64 " with %" PRIu64 " bytes, revision %" PRId64
           ", compacted at %" PRId64 "\n",
           meta->key_count, meta->key_value_bytes, meta->revision, meta->compact_revision);
    printf("  also      %" PRIu64 " leases, %zu users, %zu roles\n", meta->lease_count,
           result->user_count, result->role_count);
}

static void print_source(const struct cli_flags *flags, const struct recovery_result *result) {
    if (flags->is_json)
        print_json(result);
    else if (result->kind == RECOVERY_SNAPSHOT)
        cli_snapshot_print(flags, result->path, &result->info);
    else
        print_text(result);
}

static void print_history(const struct recovery_result *result) {
    int64_t revision = result->info.meta.revision;
    if (result->bump > 0) {
        printf("  revision  bumped to %" PRId64 " and compacted: watchers will list again\n",
               revision + result->bump);
        if (!result->is_complete)
            printf("  note      locks, leases and passwords are back as they were in the source\n");
        return;
    }
    if (result->is_complete)
        printf("  revision  continues from %" PRId64 ", with every acknowledged write\n", revision);
    else
        printf("  warning   if the old cluster went past revision %" PRId64 ", revisions will "
               "repeat and its\n"
               "            watchers will miss changes: then restore without -no-bump\n",
               revision);
    if (result->kind == RECOVERY_ETCD_SNAPSHOT || result->kind == RECOVERY_ETCD_DIRECTORY)
        printf("  note      phalanx-server compacts the history after HISTORY_MINUTES\n");
}

static void print_target(const struct cli_flags *flags, const struct recovery_target *target,
                         const struct recovery_result *result) {
    const char *path = flags->data_dir;
    const char *name = target->name;
    printf("%s: made of it, the first node of a new cluster%s%s\n", path, name ? ": " : "",
           name ? name : "");
    cli_print_old_data(flags, result->aside);
    print_history(result);
    if (target->role == STORE_RESTORE_SHARED || result->kind == RECOVERY_SNAPSHOT)
        printf("  note      repeat later changes to users and roles, and any later `cert revoke`\n"
               "            that `phalanx revocations` does not list\n");
    cli_print_start(path, name);
    printf("  add more  start others on empty directories with this node's address in PEERS, then\n"
           "            `phalanx member add` and `phalanx member promote` each of them\n");
    printf("  note      with PEERS or BOOTSTRAP_EXPECT, it serves once a majority has started\n");
    if (target->role == STORE_RESTORE_SHARED)
        printf("  or        restore the same source on every member, then start all with PEERS\n");
    else
        printf("  caution   keep the old members stopped: a majority of them would serve again\n");
}

/* ---- Commands ------------------------------------------------------------------------------ */

enum cli_exit cli_run_snapshot_inspect(const struct cli_invocation *invocation) {
    struct cli_sources s;
    cli_sources_init(&s, invocation);
    s.sources.accepts_minority = true;
    if (!cli_sources_finish(&s, recovery_inspect(&s.sources, &s.result, &s.failure)))
        return CLI_EXIT_ERROR;
    print_source(invocation->flags, &s.result);
    return CLI_EXIT_OK;
}

static enum cli_exit usage(const struct cli_invocation *invocation, const char *problem) {
    return CLI_USAGE("%s: %s", invocation->command->name, problem);
}

static enum cli_exit build(const struct cli_invocation *invocation, struct cli_sources *s,
                           struct recovery_target *target) {
    const struct cli_flags *flags = invocation->flags;
    if (flags->data_dir == NULL)
        return usage(invocation, "-data-dir DIR is required: the directory to create");
    if (flags->has_no_bump && (flags->bump_revision > 0 || flags->marks_compacted))
        return usage(invocation, "-no-bump excludes -bump-revision and -mark-compacted");
    if (flags->node_id != NULL && strlen(flags->node_id) >= NAME_BYTES_MAX)
        return CLI_USAGE("%s: -node-id: at most %zu bytes", invocation->command->name,
                         NAME_BYTES_MAX - 1);
    target->name = flags->node_id;
    target->is_replacing = flags->replaces;
    enum status status = store_restore_open(flags->data_dir, &target->directory);
    for (size_t i = 0; i < s->sources.count && status == STATUS_OK; i++)
        if (!store_protections_inherit(target->directory, s->sources.paths[i]))
            status = STATUS_IO;
    if (status == STATUS_OK)
        status = recovery_build(&s->sources, target, &s->result, &s->failure);
    else
        failure_print(&s->failure, "%s: %s", flags->data_dir,
                      status == STATUS_BUSY ? "it is in use by a running server" : strerror(errno));
    store_directory_close(target->directory);
    if (!cli_sources_finish(s, status))
        return CLI_EXIT_ERROR;
    print_source(flags, &s->result);
    if (!flags->is_json)
        print_target(flags, target, &s->result);
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_snapshot_restore(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    struct recovery_target target = {.bump = flags->bump_revision, .role = STORE_RESTORE_SHARED};
    struct cli_sources s;
    if ((flags->bump_revision > 0) != flags->marks_compacted)
        return usage(invocation, "-bump-revision N and -mark-compacted require each other");
    if (!flags->has_no_bump && target.bump == 0)
        target.bump = RECOVERY_BUMP_IF_INCOMPLETE;
    cli_sources_init(&s, invocation);
    return build(invocation, &s, &target);
}

/* Empty: no URL is known. "none": the operator wants no backup to be read. */
static const char *find_backup_url(const struct cli_flags *flags, bool *ret_is_from_host) {
    const char *url = flags->backup_url ? flags->backup_url : getenv("BACKUP_URL");
    *ret_is_from_host = false;
    if (url && *url)
        return url;
    url = cli_host_setting("BACKUP_URL");
    *ret_is_from_host = *url != '\0';
    if (*url)
        cli_error("recover: reading the backup %s of " CLI_HOST_SETTINGS "; -backup none skips it",
                  url);
    return url;
}

enum cli_exit cli_run_recover(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    struct recovery_target target = {.bump = flags->bump_revision, .role = STORE_RESTORE_RELATED};
    struct cli_sources s;
    if (!flags->has_no_bump && target.bump == 0)
        target.bump = RECOVERY_BUMP_SAFE;
    cli_sources_init(&s, invocation);
    s.sources.accepts_minority = true;
    const char *url = find_backup_url(flags, &s.sources.is_backup_optional);
    s.sources.wants_backup = strcmp(url, "none") != 0;
    if (*url && s.sources.wants_backup) {
        cli_host_use_backup(url);
        if (!cli_sources_open_backup(&s, flags, url)) {
            if (!s.sources.is_backup_optional)
                return CLI_USAGE("recover: BACKUP_URL: %s", s.failure.text);
            cli_error("recover: warning: BACKUP_URL: %s", s.failure.text);
            s.failure = (struct failure){""};
        }
    }
    enum cli_exit end = build(invocation, &s, &target);
    backup_close(s.sources.backup);
    return end;
}

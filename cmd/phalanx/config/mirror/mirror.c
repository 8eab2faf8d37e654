/* mirror: keeps the keys of a prefix as files. While all goes well, a large prefix is updated from
 * the events of a watch. After anything else, the whole prefix is read at one revision. So a
 * failover, a compaction or a restore needs no special case. */
#include "base/prefix.h"
#include "os/clock.h"
#include "phalanx/client/wait.h"
#include "phalanx/commands.h"
#include "phalanx/config/mirror/files.h"
#include "phalanx/config/mirror/read.h"
#include "phalanx/config/mirror/rejection.h"
#include "phalanx/line/consent.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/folder/folder.h"
#include "phalanx/shared/mirrors/reporter.h"
#include "phalanx/shared/process/shell.h"

#include <ctype.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <unistd.h>

/* The files are compared with their hashes, and a failed update is repeated, at this interval.
 * Each key and each KiB adds a millisecond, which bounds the load of an idle mirror. */
#define RECHECK_MS 5000

/* Only a full update repairs edited files. Up to this many keys plus KiB, every update is one. A
 * larger prefix that keeps changing gets one after so many recheck intervals. */
#define SMALL_SIZE_MAX 100
#define RECHECKS_MAX 10

#define PAUSE_MS 50 /* between updates, so that a burst of writes causes few reloads */

#define CHECK_TIMEOUT_MS 60000 /* by default. Unchecked files are in place meanwhile */

struct mirror {
    const struct cli_flags *flags;
    const char *argument; /* PREFIX as it was given */
    struct mirror_tree tree;
    struct mirror_reader reader;
    struct mirror_rejection rejection;
    struct mirror_report report; /* the last one */
    char report_key[KEY_BYTES_MAX + 1];
    bool has_updated; /* this process has accepted an update */
    bool is_trusted;  /* the last full read came from a cluster that may be followed */
    enum { REFUSAL_NONE, REFUSAL_CHECK, REFUSAL_CLUSTER } refusal; /* of the last update */
    int64_t logged_revision;
    uint64_t full_at_ms; /* the time of the last full update */
    uint64_t recheck_at_ms;
    uint64_t reread_at_ms; /* from then on, a recheck is a full update */
};

/* ---- Reports --------------------------------------------------------------------------------- */

static bool has_reported_target(const struct mirror *m) {
    return m->report.cluster_id == m->reader.source.cluster_id &&
           m->report.target_revision == m->reader.source.last_change &&
           m->report.key_count == m->reader.folder_key_count &&
           m->report.key_count + m->report.neighbor_count == m->reader.key_count;
}

/* A repeated failure keeps its first output. Timestamps in it would otherwise cause a write for
 * each attempt. */
static void report(struct mirror *m, enum mirror_state state, const char *output) {
    if (!m->flags->reports || (state == m->report.state && has_reported_target(m)))
        return;
    m->report = (struct mirror_report){.state = state,
                                       .revision = m->reader.known.last_change,
                                       .target_revision = m->reader.source.last_change,
                                       .key_count = m->reader.folder_key_count,
                                       .cluster_id = m->reader.source.cluster_id,
                                       .verdict_at_ms = clock_unix_ms()};
    m->report.lacks_slash = m->reader.folder.len > m->reader.prefix.len;
    m->report.neighbor_count = m->reader.key_count - m->reader.folder_key_count;
    cli_tail_add_line(&m->report.output, output);
    if (state == MIRROR_REJECTED)
        mirror_rejection_describe(&m->rejection, &m->report);
    mirror_reporter_set(m->reader.reporter, &m->report);
}

/* -once is silent when it succeeds, because cron mails any output. */
static void log_update(struct mirror *m) {
    const struct mirror_tree *tree = &m->tree;
    int64_t revision = m->reader.known.last_change;
    if (!m->flags->is_once &&
        (revision != m->logged_revision || tree->written_count + tree->deleted_count > 0))
        cli_error("mirror: %s has revision %" PRId64 " (files written: %zu, deleted: %zu)",
                  tree->path, revision, tree->written_count, tree->deleted_count);
    m->logged_revision = revision;
}

/* Other commands accept a key in place of a folder, so an empty directory needs an explanation. */
static void explain_single_key(const struct mirror *m) {
    struct cli_folder found = {"mirror", .is_probe = true};
    const struct bytes name = bytes_of_text(m->argument);
    if (m->reader.key_count > 0 || bytes_equal(name, m->reader.prefix))
        return;
    if (cli_folder_find(&found, m->reader.caller, name, 0) == CLI_EXIT_OK && found.place.is_key &&
        found.count > 0)
        cli_error("mirror: skipped the key %s: PREFIX must be a folder. Mirror the folder that "
                  "contains the key, or print its value with `phalanx get`",
                  m->argument);
    arena_close(&found.arena);
}

/* ---- Commands -------------------------------------------------------------------------------- */

static enum cli_shell_end run(struct mirror *m, struct cli_shell shell, int64_t revision) {
    char variable[64];
    (void)snprintf(variable, sizeof variable, "PHALANX_MIRROR_REVISION=%" PRId64, revision);
    shell.name = "mirror";
    shell.variables = (char *const[]){variable};
    shell.variable_count = 1;
    bool has_new_files =
        m->refusal == REFUSAL_NONE && m->tree.written_count + m->tree.deleted_count > 0;
    if (has_new_files || !has_reported_target(m))
        report(m, MIRROR_PENDING, ""); /* a mere retry leaves its failure visible */
    return cli_shell_run(&shell);
}

/* The first update checks also unchanged files, which an earlier mirror may have left unchecked. */
static bool passes_check(struct mirror *m) {
    int64_t revision = m->reader.source.last_change;
    bool has_timeout = m->flags->given & CLI_FLAG_BIT(CLI_FLAG_EXEC_TIMEOUT);
    const struct cli_shell check = {.command = m->flags->check,
                                    .timeout_ms =
                                        has_timeout ? m->flags->exec_timeout_ms : CHECK_TIMEOUT_MS,
                                    .ret_tail = &m->rejection.output};
    if (check.command == NULL || (!m->tree.has_changed && m->has_updated))
        return true;
    enum cli_shell_end end = run(m, check, revision);
    if (end == CLI_SHELL_FAILED)
        mirror_rejection_add(&m->rejection, revision);
    else if (end == CLI_SHELL_UNFINISHED && !cli_shell_is_interrupted())
        mirror_rejection_postpone(&m->rejection, revision);
    return end == CLI_SHELL_SUCCEEDED;
}

/* Only a report needs the output. Otherwise the command keeps the CLI's own stdout and stderr. */
static bool reload(struct mirror *m, struct cli_tail *ret_output) {
    const struct cli_shell exec = {.command = m->flags->exec,
                                   .timeout_ms = m->flags->exec_timeout_ms,
                                   .ret_tail = m->flags->reports ? ret_output : NULL};
    if (exec.command == NULL || !m->has_updated || m->tree.is_loaded)
        return true;
    if (mirror_tree_was_loaded(&m->tree, exec.command) ||
        run(m, exec, m->reader.known.last_change) == CLI_SHELL_SUCCEEDED)
        mirror_tree_set_loaded(&m->tree, exec.command);
    cli_shell_exit_if_interrupted();
    return m->tree.is_loaded;
}

/* ---- Updates --------------------------------------------------------------------------------- */

static enum cli_exit reject(struct mirror *m) {
    m->refusal = REFUSAL_CHECK;
    return CLI_EXIT_ERROR;
}

static enum cli_exit commit(struct mirror *m) {
    cli_shell_defer_interruptions();
    if (mirror_rejection_applies(&m->rejection, m->reader.source.last_change))
        return reject(m);
    if (!mirror_tree_apply(&m->tree, m->flags->check != NULL))
        return CLI_EXIT_ERROR;
    if (!passes_check(m))
        return reject(m);
    if (!mirror_tree_accept(&m->tree))
        return CLI_EXIT_ERROR;
    m->has_updated = true;
    m->reader.known = m->reader.source;
    mirror_source_save(&m->tree, &m->reader.known);
    return CLI_EXIT_OK;
}

static enum cli_exit verify_source(struct mirror *m) {
    const struct mirror_source *known = &m->reader.known;
    struct mirror_source *now = &m->reader.source;
    bool is_doubtful = m->tree.deleted_count > 0 && !(m->is_trusted && m->reader.is_continuous);
    bool is_known = now->cluster_id == known->cluster_id && now->revision >= known->mod_revision &&
                    known->oldest[0].mod_revision != 0;
    now->first_at_ms = is_known ? known->first_at_ms : 0;
    now->first_revision = is_known ? known->first_revision : 0;
    enum cli_exit end = is_doubtful || (!is_known && now->mod_revision != 0)
                            ? mirror_read_age(&m->reader)
                            : CLI_EXIT_OK;
    if (end != CLI_EXIT_OK || !is_doubtful || mirror_source_may_delete(&m->tree, known, now))
        return end;
    m->refusal = REFUSAL_CLUSTER;
    return CLI_EXIT_UNAVAILABLE;
}

static enum cli_exit update_all(struct mirror *m) {
    mirror_tree_begin(&m->tree, false);
    m->full_at_ms = clock_ms();
    m->reader.known = mirror_source_load(&m->tree);
    enum cli_exit end = mirror_read_all(&m->reader);
    if (end == CLI_EXIT_OK)
        end = mirror_tree_plan(&m->tree) ? verify_source(m) : CLI_EXIT_ERROR;
    m->is_trusted = end == CLI_EXIT_OK;
    return end == CLI_EXIT_OK ? commit(m) : end;
}

/* Reloads the service if that is due, and tells how the update has ended. After a failed reload,
 * the next update runs it again, even a refused one. */
static enum cli_exit conclude(struct mirror *m, enum cli_exit end) {
    struct cli_tail output = {0};
    bool is_loaded = (end == CLI_EXIT_OK || m->refusal != REFUSAL_NONE) && reload(m, &output);
    if (end == CLI_EXIT_OK)
        log_update(m);
    if (m->refusal == REFUSAL_CHECK)
        report(m, MIRROR_REJECTED, m->rejection.output.text);
    else if (m->refusal == REFUSAL_CLUSTER)
        report(m, MIRROR_FAILED,
               "the files came from another cluster; the mirror's log says how to follow this one");
    else if (m->tree.failure.text[0] != '\0')
        report(m, MIRROR_FAILED, m->tree.failure.text);
    else if (end == CLI_EXIT_OK)
        report(m, is_loaded ? MIRROR_LOADED : MIRROR_RELOAD_FAILED, is_loaded ? "" : output.text);
    return end == CLI_EXIT_OK && !is_loaded ? CLI_EXIT_ERROR : end;
}

static bool are_files_intact(const struct mirror_tree *tree) {
    struct stat info;
    for (size_t i = 0; i < tree->owned.count; i++) {
        const struct mirror_entry *entry = &tree->owned.entries[i];
        if (entry->hash != MIRROR_DIRECTORY &&
            !mirror_file_matches(tree->root, entry->name, entry->hash, &info))
            return false;
    }
    return mirror_tree_is_in_place(tree);
}

static bool is_update_due(void *context) {
    struct mirror *m = context;
    if (m->refusal == REFUSAL_CHECK && mirror_rejection_is_lifted(&m->rejection))
        return true;
    if (clock_ms() < m->recheck_at_ms)
        return false;
    m->recheck_at_ms = clock_ms() + RECHECK_MS + m->reader.size;
    return clock_ms() >= m->reread_at_ms || !are_files_intact(&m->tree);
}

/* Whether the last update may end differently with the same keys. A stored rejection is final. */
static bool should_repeat(const struct mirror *m) {
    return m->refusal == REFUSAL_CLUSTER ||
           (m->refusal == REFUSAL_CHECK && !m->rejection.is_stored) ||
           m->tree.failure.text[0] != '\0' ||
           (m->flags->exec && m->has_updated && !m->tree.is_loaded);
}

/* Waits for changes. Returns whether they are staged as a partial update. */
static bool wait_for_changes(struct mirror *m, bool is_current) {
    uint64_t recheck_ms = RECHECK_MS + m->reader.size;
    bool may_stage = is_current && m->reader.size > SMALL_SIZE_MAX &&
                     clock_ms() < m->full_at_ms + RECHECKS_MAX * recheck_ms;
    m->reread_at_ms = should_repeat(m) ? 0 : cli_reread_at_ms(m->reader.caller);
    mirror_tree_begin(&m->tree, true);
    (void)poll(NULL, 0, may_stage ? PAUSE_MS : 0);
    m->recheck_at_ms = clock_ms() + recheck_ms;
    if (mirror_read_changes(&m->reader, may_stage, is_update_due, m) &&
        mirror_tree_is_in_place(&m->tree))
        return true;
    (void)mirror_tree_end(&m->tree); /* there is nothing to roll back */
    if (m->is_trusted && cli_caller_code(m->reader.caller) == RPC_OK)
        (void)poll(NULL, 0, PAUSE_MS);
    else
        cli_caller_back_off(m->reader.caller);
    return false;
}

/* An error other than an outage or a refusal is fatal only at first, where it shows a wrong
 * setup. */
static enum cli_exit follow(struct mirror *m) {
    for (bool is_staged = false; is_staged || mirror_tree_keep_open(&m->tree);) {
        bool is_first = !m->has_updated;
        m->refusal = REFUSAL_NONE;
        enum cli_exit end = !is_staged                   ? update_all(m)
                            : mirror_tree_plan(&m->tree) ? commit(m)
                                                         : CLI_EXIT_ERROR;
        is_staged = false;
        if (!mirror_tree_end(&m->tree))
            break;
        cli_shell_exit_if_interrupted();
        if (end != CLI_EXIT_OK && cli_caller_code(m->reader.caller) == RPC_OUT_OF_RANGE)
            continue; /* a compaction overtook the read */
        if (end == CLI_EXIT_OK && is_first)
            explain_single_key(m);
        enum cli_exit status = conclude(m, end);
        if (m->flags->is_once)
            return status;
        if (end == CLI_EXIT_OK || m->refusal != REFUSAL_NONE)
            is_staged = wait_for_changes(m, end == CLI_EXIT_OK);
        else if (m->has_updated || cli_exit_is_outage(end))
            cli_caller_back_off(m->reader.caller);
        else
            return end;
    }
    return CLI_EXIT_ERROR;
}

/* ---- The command ----------------------------------------------------------------------------- */

static void withdraw_report(void *reporter) {
    mirror_reporter_withdraw(reporter);
}

static enum cli_exit start(void *context, struct cli_caller *caller) {
    struct mirror *m = context;
    m->reader.caller = caller;
    if (!m->flags->is_once)
        cli_caller_set_use(caller, RPC_USE_WATCHES);
    if (!m->flags->reports)
        return follow(m);
    m->reader.reporter = mirror_reporter_new(caller, m->flags, m->report_key);
    cli_shell_on_interruption(withdraw_report, m->reader.reporter);
    enum cli_exit end = follow(m);
    cli_shell_defer_interruptions();
    mirror_reporter_free(m->reader.reporter);
    return end;
}

static enum cli_exit choose_report_key(struct mirror *m, const char *prefix) {
    char own_name[HOST_NAME_MAX + 1] = "";
    (void)gethostname(own_name, HOST_NAME_MAX); /* an empty name is refused below */
    const char *host = m->flags->host_name ? m->flags->host_name : own_name;
    if (m->flags->is_once)
        return CLI_USAGE("mirror: -report needs a mirror that keeps running; remove it, or -once");
    if (host[0] == '\0' || strchr(host, '/'))
        return CLI_USAGE(
            "mirror: -report needs a host name without a slash; give one with -hostname");
    if (!mirror_report_key(prefix, host, m->report_key))
        return CLI_USAGE("mirror: the key " MIRROR_REPORTS
                         "PREFIX/HOST must have at most %zu bytes",
                         KEY_BYTES_MAX);
    if (has_prefix(bytes_of_text(m->report_key), m->reader.prefix))
        return CLI_USAGE("mirror: -report needs a PREFIX that does not include its key %s",
                         m->report_key);
    return CLI_EXIT_OK;
}

/* The prefix c/app means that folder, and not also c/app-secrets/. One that ends with a separator,
 * such as c/app- or app:, is meant to have no slash. */
static bool ends_with_separator(const char *prefix) {
    return prefix[0] != '\0' && ispunct((unsigned char)prefix[strlen(prefix) - 1]);
}

enum cli_exit cli_run_mirror(const struct cli_invocation *invocation) {
    const char *prefix = invocation->arguments[0], *directory = invocation->arguments[1];
    const struct cli_flags *flags = invocation->flags;
    struct mirror m = {flags, prefix, .reader.tree = &m.tree,
                       .rejection = {.tree = &m.tree, .check = flags->check},
                       .logged_revision = -1};
    uint8_t span_end[KEY_BYTES_MAX];
    char folder[KEY_BYTES_MAX + 2];
    (void)snprintf(folder, sizeof folder, "%s%s", prefix, mirror_missing_slash(prefix));
    m.reader.folder = bytes_of_text(folder);
    m.reader.prefix = bytes_of_text(ends_with_separator(prefix) ? prefix : folder);
    if (m.reader.prefix.len > KEY_BYTES_MAX || directory[0] == '\0')
        return CLI_USAGE("mirror: give a PREFIX of at most %zu bytes, and a DIR", KEY_BYTES_MAX);
    if (!flags->reports && (flags->host_name || flags->ttl_s != 0))
        return CLI_USAGE("mirror: -hostname and -ttl need -report");
    if (flags->reports && choose_report_key(&m, prefix) != CLI_EXIT_OK)
        return CLI_EXIT_USAGE;
    if (prefix[0] == '\0' && !cli_allows_all_keys(invocation, "mirror"))
        return CLI_EXIT_USAGE;
    m.reader.span = kv_prefix_span(m.reader.prefix, span_end);
    enum cli_exit end = mirror_tree_open(&m.tree, directory, prefix)
                            ? cli_caller_run(flags, start, &m)
                            : CLI_EXIT_ERROR;
    mirror_tree_close(&m.tree);
    return end;
}

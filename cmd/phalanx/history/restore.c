/* undo -revisions: saves the old values in a spool, then reverts each key that is unchanged
 * since. */
#include "phalanx/history/restore.h"
#include "base/container.h"
#include "base/prefix.h"
#include "base/sha256.h"
#include "kv/inspect.h"
#include "phalanx/history/timeline.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/folder/commit.h"
#include "phalanx/shared/spool.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* Limits of one transaction, unless the undo is atomic. Small ones suit a slow link, and a full
 * store that has to compact between them. */
#define BATCH_KEYS ((size_t)1024)
#define BATCH_BYTES (256 * KIB)

#define SHOWN_USUAL 20 /* default number of keys printed per outcome */

enum fate {
    RESTORED,
    REMOVED,
    PRESENT,
    CHANGED,
    DELETED_AGAIN,
    LOCK,
    LEASE_ENDED,
    OVER_LIMIT,
    FATE_COUNT
};
static const struct {
    const char *name;
    const char *reason;
} fates[] = {
    [RESTORED] = {"restored", NULL},
    [REMOVED] = {"removed", NULL},
    [CHANGED] = {"changed", "the key was changed since, or is already reverted"},
    [OVER_LIMIT] = {"over_limit", "-limit was reached; repeat the command to continue"},
    [PRESENT] = {"present", "the key exists again, with a newer or the restored value"},
    [DELETED_AGAIN] = {"deleted_again", "a newer value was deleted later"},
    [LOCK] = {"lock", "the key looks like a lock; if it is not one, add -include-locks"},
    [LEASE_ENDED] = {"lease_ended", "the key's lease has ended"},
};

enum trait {
    IN_TIMELINE = 1, /* a delete needs to be only if its key is newer than the first revision */
    IS_PUT = 2,
    IS_CREATION = 4, /* the record has the new value and lease */
};

/* A change in the spool; the key and the previous value follow. */
struct record {
    int64_t revision;
    int64_t lease;
    uint32_t key_len;
    uint32_t value_len;
    uint32_t is_chosen; /* 0: the record has no value, and only supersedes an earlier change */
    uint32_t traits;
};

struct undo {
    struct cli_past past;
    FILE *spool;
    bool is_resumed; /* an earlier run has written the spool */
    struct cli_timeline timeline;
    bool is_atomic; /* -all-changes, and the changes may fit one transaction */
    /* One pass over the spool. */
    bool writes;
    uint64_t counts[FATE_COUNT];
    uint64_t revision_count; /* that the writes have created */
    struct cli_progress progress;
    struct json json;
    struct cli_write batch[CLI_BATCH_GUARDED_MAX]; /* a key and its value share a buffer */
    size_t op_count;
    size_t op_bytes;
    int64_t lease; /* of all puts among them */
};

/* ---- Saving ---------------------------------------------------------------------------------- */

static uint64_t hash_of(struct bytes bytes) {
    struct sha256 hash;
    uint64_t digest[SHA256_BYTES / sizeof(uint64_t)];
    sha256_init(&hash);
    sha256_add(&hash, bytes);
    sha256_finish(&hash, (uint8_t *)digest);
    return digest[0];
}

static struct cli_moment moment_of(const struct record *record, struct bytes key) {
    return (struct cli_moment){hash_of(key), record->revision, record->is_chosen,
                               record->traits & IS_PUT};
}

/* Errors stay in the stream until cli_spool_rewind(). */
static bool save(struct cli_past *past, const struct cli_change *change) {
    struct undo *u = CONTAINER_OF(past, struct undo, past);
    const struct cli_flags *flags = past->flags;
    const struct kv_event *event = change->event;
    const struct kv_item *item = event->has_previous ? &event->previous : &event->item;
    bool is_in_timeline = past->wants_puts || item->create_revision >= flags->first_revision;
    bool is_chosen =
        change->revision <= flags->last_revision && cli_change_is_by(change, flags->by);
    const struct record record = {change->revision,
                                  item->lease,
                                  (uint32_t)item->key.len,
                                  is_chosen ? (uint32_t)item->value.len : 0,
                                  is_chosen,
                                  (is_in_timeline ? IN_TIMELINE : 0U) |
                                      (event->is_delete ? 0U : IS_PUT) |
                                      (event->has_previous ? 0U : IS_CREATION)};
    if (u->is_resumed && is_in_timeline)
        cli_timeline_add(&u->timeline, moment_of(&record, item->key));
    if (u->is_resumed || !(is_chosen || is_in_timeline))
        return true;
    (void)fwrite(&record, sizeof record, 1, u->spool);
    (void)fwrite(item->key.data, 1, record.key_len, u->spool);
    if (record.value_len > 0)
        (void)fwrite(item->value.data, 1, record.value_len, u->spool);
    return !ferror(u->spool);
}

static void restart(struct cli_past *past) {
    struct undo *u = CONTAINER_OF(past, struct undo, past);
    if (!u->is_resumed && fseek(u->spool, 0, SEEK_SET) == 0)
        CHECK(ftruncate(fileno(u->spool), 0) == 0);
}

/* Returns the first revision from `from` on that could not be read; INT64_MAX: none. */
static int64_t save_archived(struct cli_past *d, uint64_t cluster_id, int64_t from) {
    for (cli_past_open_backup(d, cluster_id, from); d->backup == CLI_BACKUP_MORE;)
        cli_past_read_window(d);
    if (d->backup != CLI_BACKUP_READ || d->until >= from)
        return from;
    return d->missing != 0 ? d->missing : INT64_MAX;
}

static bool was_searched(const struct cli_past *d, int64_t revision) {
    for (size_t i = 0; i < d->searched_count; i++)
        if (d->searched[i].first <= revision && revision <= d->searched[i].last)
            return true;
    return false;
}

/* Reads the live history before the backup, because a compaction can discard it at any time. */
static enum cli_exit save_all(struct undo *u) {
    struct cli_past *d = &u->past;
    int64_t first = d->flags->first_revision > 2 ? d->flags->first_revision : 2; /* 1 is empty */
    enum cli_exit end = cli_past_live(d, first);
    if (end != CLI_EXIT_OK || d->compacted < first)
        return end;
    size_t live_count = d->searched_count;
    int64_t missing = save_archived(d, d->flags->cluster_id, first), last = d->flags->last_revision;
    if (!was_searched(d, first))
        missing = first;
    else if (last < missing && last >= first && !was_searched(d, last))
        missing = last;
    if (!u->is_resumed && missing <= last) {
        cli_error("undo: nothing was changed: revision %" PRId64 " %s", missing,
                  d->backup == CLI_BACKUP_NONE
                      ? "is compacted, and there is no backup: give one with -backup URL"
                  : d->backup == CLI_BACKUP_FAILED
                      ? "is compacted, and the backup could not be read"
                      : "is compacted, and the backup lacks it: see `phalanx backup list`, and "
                        "-cluster for a revision that a restore discarded");
        return CLI_EXIT_ERROR;
    }
    /* After another cluster's revisions, this cluster may have changed the same keys again. */
    if (d->flags->cluster_id != 0 && d->flags->cluster_id != d->cluster_id && missing > last &&
        d->searched_count > live_count)
        missing = save_archived(d, 0, d->searched[live_count].last + 1);
    if (missing <= d->compacted && d->flags->last_revision < d->compacted)
        cli_error("undo: warning: revisions up to %" PRId64
                  " could not all be read, so a key returns even if they deleted it again",
                  d->compacted);
    return CLI_EXIT_OK;
}

/* ---- One pass -------------------------------------------------------------------------------- */

static void tell(struct undo *u, struct bytes key, enum fate fate) {
    const struct cli_flags *flags = u->past.flags;
    bool is_shown = u->counts[fate]++ < (flags->limit > 0 ? (uint64_t)flags->limit : SHOWN_USUAL);
    if (flags->is_json && fates[fate].reason) {
        json_open(&u->json, NULL, '{');
        cli_json_bytes(&u->json, "key", key, flags->encoding);
        json_text(&u->json, "reason", fates[fate].name);
        json_close(&u->json, '}');
    } else if (!flags->is_json && is_shown) {
        cli_progress_close(&(struct cli_progress){.is_shown = u->progress.is_shown});
        fputs(fate == RESTORED ? "restore\t" : fate == REMOVED ? "delete\t" : "skip\t", stdout);
        cli_print_line_bytes(stdout, key, flags->encoding);
        printf(fates[fate].reason ? "\t%s\n" : "\n", fates[fate].reason);
    }
}

static uint64_t reverted_count(const struct undo *u) {
    return u->counts[RESTORED] + u->counts[REMOVED];
}

static void tell_result(void *context, const struct cli_write *write, bool is_applied) {
    if (is_applied)
        tell(context, write->key, write->is_delete ? REMOVED : RESTORED);
    else
        tell(context, write->key, write->mod_revision == 0 ? PRESENT : CHANGED);
}

/* Sends a part of the batch, in halves if it exceeds a limit of the servers. */
static enum cli_exit send_guarded(struct undo *u, const struct cli_write *writes, size_t count) {
    struct cli_caller *caller = u->past.caller;
    struct cli_commit commit = {"undo", writes, count, .is_preview = !u->writes};
    uint64_t reverted_before = reverted_count(u);
    if (u->is_atomic) /* a slow link gets as much time as for separate batches */
        cli_caller_set_timeout(caller, u->past.flags->timeout_ms * (1 + u->op_bytes / BATCH_BYTES));
    enum cli_exit end = cli_commit_each(&commit, caller, false, tell_result, u);
    if (commit.is_too_large) {
        end = send_guarded(u, writes, count / 2);
        return end == CLI_EXIT_OK ? send_guarded(u, writes + count / 2, count - count / 2) : end;
    }
    bool has_ended = cli_caller_code(caller) == RPC_NOT_FOUND;
    for (size_t i = 0; has_ended && i < count; i++)
        tell(u, writes[i].key, LEASE_ENDED);
    u->revision_count += u->writes && reverted_count(u) > reverted_before;
    return has_ended ? CLI_EXIT_OK : end;
}

static enum cli_exit send_batch(struct undo *u) {
    const struct kv_request lease = {.operation = KV_LEASE_READ, .lease = u->lease};
    struct kv_response response = {0};
    enum cli_exit end = CLI_EXIT_OK;
    if (lease.lease != 0)
        end = cli_caller_etcd(u->past.caller, "undo", &lease, NULL, true, &response);
    bool has_ended = response.ttl_s < 0;
    if (end == CLI_EXIT_OK && !has_ended)
        end = send_guarded(u, u->batch, u->op_count);
    for (size_t i = 0; i < u->op_count; i++) {
        if (has_ended)
            tell(u, u->batch[i].key, LEASE_ENDED);
        free((void *)u->batch[i].key.data);
    }
    cli_progress_add(&u->progress, u->op_count, u->op_bytes);
    u->op_count = u->op_bytes = 0;
    return end;
}

/* Returns false at EOF or on error. The caller frees the key, whose allocation holds the value. */
static bool read_record(FILE *spool, struct record *ret_record, struct kv_item *ret_item) {
    if (fread(ret_record, sizeof *ret_record, 1, spool) != 1)
        return false;
    size_t len = (size_t)ret_record->key_len + ret_record->value_len;
    uint8_t *data = malloc(len);
    if (!data || fread(data, 1, len, spool) != len) {
        free(data);
        return false;
    }
    *ret_item = (struct kv_item){bytes_of(data, ret_record->key_len),
                                 bytes_of(data + ret_record->key_len, ret_record->value_len),
                                 .lease = ret_record->lease};
    return true;
}

/* Clients do not mark their locks, and registrations can have the same forms. Node's etcd3 revokes
 * the lease when it unlocks or resigns, so its forms, which are the most ambiguous, need no
 * guess. */
static bool looks_like_lock(const struct kv_item *item) {
    return kv_item_is_lock(item) && (cli_is_queued(item->key, item->lease) ||
                                     has_prefix(item->key, bytes_of_text("/locks/")));
}

/* Returns FATE_COUNT if there is nothing to do or report. `ret_expected` is the modification
 * revision that the key must still have; 0: it must be absent. */
static enum fate decide(const struct undo *u, const struct record *record,
                        const struct kv_item *item, int64_t *ret_expected) {
    const struct cli_moment own = moment_of(record, item->key), *last = &own;
    bool is_creation = record->traits & IS_CREATION;
    if (own.is_chosen && u->past.wants_puts)
        last = cli_timeline_run_end(&u->timeline, own);
    if (!own.is_chosen || !last || (is_creation && !last->is_put))
        return FATE_COUNT;
    /* Deleting the key of a held lock admits a second holder, so that spares every form. */
    if (!u->past.flags->includes_locks &&
        (is_creation ? kv_item_is_lock(item) : looks_like_lock(item)))
        return LOCK;
    if (cli_timeline_next(&u->timeline, *last))
        return u->past.wants_puts ? CHANGED : DELETED_AGAIN;
    *ret_expected = last->is_put ? last->revision : 0;
    return is_creation ? REMOVED : RESTORED;
}

static bool is_at_limit(const struct undo *u) {
    int64_t limit = u->past.flags->limit;
    return limit > 0 && reverted_count(u) + u->op_count >= (uint64_t)limit;
}

/* Queues a write for the item, or skips it. Takes ownership of the item's memory. */
static enum cli_exit take_item(struct undo *u, const struct record *record,
                               const struct kv_item *item) {
    int64_t expected = 0;
    enum cli_exit end = CLI_EXIT_OK;
    enum fate fate = decide(u, record, item, &expected);
    int64_t lease = fate == RESTORED ? item->lease : 0;
    bool reverts = fate == RESTORED || fate == REMOVED;
    size_t bytes = item->key.len + item->value.len;
    bool is_full =
        !u->is_atomic && (u->op_count == BATCH_KEYS || u->op_bytes + bytes > BATCH_BYTES);
    if (reverts && u->op_count > 0 && (is_full || lease != u->lease || is_at_limit(u)))
        end = send_batch(u);
    if (!reverts || is_at_limit(u) || end != CLI_EXIT_OK) {
        if (fate != FATE_COUNT && end == CLI_EXIT_OK)
            tell(u, item->key, reverts ? OVER_LIMIT : fate);
        free((void *)item->key.data);
        return end;
    }
    u->batch[u->op_count++] =
        (struct cli_write){item->key, item->value, expected, lease, .is_delete = fate == REMOVED};
    u->op_bytes += bytes;
    u->lease = lease;
    return end;
}

static void print_counts(struct undo *u) {
    if (u->past.flags->is_json) {
        json_close(&u->json, ']');
        json_bool(&u->json, "dry_run", !u->writes);
        for (enum fate fate = 0; fate < FATE_COUNT; fate++)
            json_u64(&u->json, fates[fate].name, u->counts[fate]);
        cli_json_end(&u->json);
        return;
    }
    printf("%s %" PRIu64 " keys\n", u->writes ? "restored" : "would restore", u->counts[RESTORED]);
    if (u->counts[REMOVED] > 0)
        printf("%s %" PRIu64 " keys that these revisions created\n",
               u->writes ? "deleted" : "would delete", u->counts[REMOVED]);
    if (u->past.wants_puts && u->revision_count > 1)
        printf("this took %" PRIu64
               " revisions: the changes exceed one transaction, or their leases differ\n",
               u->revision_count);
    for (enum fate fate = PRESENT; fate < FATE_COUNT; fate++)
        if (u->counts[fate] > 0)
            printf("%s %" PRIu64 " keys: %s\n", u->writes ? "skipped" : "would skip",
                   u->counts[fate], fates[fate].reason);
}

static enum cli_exit pass(struct undo *u, bool writes) {
    struct record record;
    struct kv_item item;
    enum cli_exit end = cli_spool_rewind(u->spool, "undo") ? CLI_EXIT_OK : CLI_EXIT_ERROR;
    u->writes = writes;
    memset(u->counts, 0, sizeof u->counts);
    cli_progress_init(&u->progress, "undo", "keys", false);
    u->json = (struct json){.w = cli_stdout()};
    if (u->past.flags->is_json) {
        json_open(&u->json, NULL, '{');
        json_open(&u->json, "skipped", '[');
    }
    while (end == CLI_EXIT_OK && read_record(u->spool, &record, &item))
        end = take_item(u, &record, &item);
    if (end == CLI_EXIT_OK && u->op_count > 0)
        end = send_batch(u);
    cli_progress_close(&u->progress);
    print_counts(u);
    if (end != CLI_EXIT_OK || feof(u->spool))
        return end;
    cli_error("undo: cannot read %s", cli_spool_path());
    return CLI_EXIT_ERROR;
}

/* ---- The command ----------------------------------------------------------------------------- */

/* Checks that the spool is complete and has a selected change, and builds the timeline. */
static enum cli_exit survey(struct undo *u) {
    struct record record;
    struct kv_item item;
    size_t chosen_count = 0, chosen_bytes = 0;
    long whole_bytes = 0;
    if (!cli_spool_rewind(u->spool, "undo"))
        return CLI_EXIT_ERROR;
    for (; read_record(u->spool, &record, &item); free((void *)item.key.data)) {
        whole_bytes += (long)(sizeof record + item.key.len + item.value.len);
        chosen_count += record.is_chosen;
        chosen_bytes += record.is_chosen ? item.key.len + item.value.len : 0;
        if (record.traits & IN_TIMELINE)
            cli_timeline_add(&u->timeline, moment_of(&record, item.key));
    }
    u->is_atomic = u->past.wants_puts && chosen_count <= CLI_BATCH_GUARDED_MAX &&
                   chosen_bytes <= LARGE_REQUEST_BYTES_MAX;
    cli_timeline_sort(&u->timeline);
    if (!feof(u->spool) || ftell(u->spool) != whole_bytes) {
        cli_error("undo: %s is unreadable or truncated: move it away, and try again",
                  cli_spool_path());
        return CLI_EXIT_ERROR;
    }
    if (chosen_count == 0)
        cli_error(
            "undo: these revisions %s",
            u->past.flags->by
                ? "have no such change by this client; omit -revisions and -by to list all"
            : u->past.wants_puts
                ? "changed no such key; omit -revisions to list the changes"
                : "deleted no such key; omit -revisions to list the deletes, or add -all-changes");
    return chosen_count > 0 ? CLI_EXIT_OK : CLI_EXIT_NOT_FOUND;
}

static bool confirm(const struct undo *u) {
    char reply[8] = "";
    (void)cli_output_flush(); /* write errors are reported at exit */
    (void)fprintf(stderr, "Restore %" PRIu64 " keys", u->counts[RESTORED]);
    (void)fprintf(stderr, u->counts[REMOVED] > 0 ? " and delete %" PRIu64 "? [y/N] " : "? [y/N] ",
                  u->counts[REMOVED]);
    if (!fgets(reply, sizeof reply, stdin) || !isatty(STDIN_FILENO))
        (void)fputc('\n', stderr);
    reply[strcspn(reply, "\r\n")] = '\0';
    if (strcasecmp(reply, "y") == 0 || strcasecmp(reply, "yes") == 0)
        return true;
    cli_error("undo: nothing was changed: answer y, or add -yes");
    return false;
}

static enum cli_exit undo(struct undo *u, const char *name) {
    const struct cli_flags *flags = u->past.flags;
    enum cli_exit end = save_all(u);
    if (end == CLI_EXIT_OK)
        end = survey(u);
    if (end == CLI_EXIT_OK && (!flags->is_confirmed || flags->is_dry_run)) {
        end = pass(u, false);
        if (end != CLI_EXIT_OK || flags->is_dry_run || reverted_count(u) == 0)
            return end;
        end = confirm(u) ? CLI_EXIT_OK : CLI_EXIT_ERROR;
    }
    if (end != CLI_EXIT_OK)
        return end;
    if (!cli_spool_keep(u->spool, "undo", name))
        return CLI_EXIT_ERROR;
    end = pass(u, true);
    if (end != CLI_EXIT_OK)
        cli_error("undo: not finished: the values are saved in %s; repeat the command on this "
                  "machine to continue",
                  cli_spool_path());
    return end;
}

enum cli_exit cli_undo_restore(const struct cli_past *search) {
    const struct cli_flags *flags = search->flags;
    const uint64_t choice[] = {geteuid(),
                               search->cluster_id,
                               flags->cluster_id,
                               search->is_one_key + 2U * search->wants_puts,
                               hash_of(search->prefix),
                               flags->by ? hash_of(bytes_of_text(flags->by)) : 0};
    char name[96];
    if (flags->last_revision > search->newest) {
        cli_error("undo: -revisions: the newest revision is %" PRId64, search->newest);
        return CLI_EXIT_NOT_FOUND;
    }
    (void)snprintf(name, sizeof name, "phalanx-undo-%" PRId64 "-%" PRId64 "-%016" PRIx64,
                   flags->first_revision, flags->last_revision,
                   hash_of(bytes_of(choice, sizeof choice)));
    struct undo *u = calloc(1, sizeof *u);
    CHECK(u != NULL);
    u->past = *search;
    u->past.visit = save;
    u->past.restart = restart;
    u->spool = cli_spool_open(name);
    u->is_resumed = u->spool != NULL;
    if (!u->is_resumed)
        u->spool = cli_spool_create("undo");
    enum cli_exit end = u->spool ? undo(u, name) : CLI_EXIT_ERROR;
    cli_spool_close(u->spool, end == CLI_EXIT_OK && u->counts[OVER_LIMIT] == 0 &&
                                  (u->writes || reverted_count(u) == 0));
    cli_past_close(&u->past);
    free(u->timeline.moments);
    free(u);
    return end;
}

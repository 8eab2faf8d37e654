/* undo -revisions: saves the deleted values in a spool, then puts each key that is still absent. */
#include "base/container.h"
#include "base/sha256.h"
#include "kv/inspect.h"
#include "phalanx/client/batch.h"
#include "phalanx/output/output.h"
#include "phalanx/spool.h"
#include "phalanx/undo/past.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* Each key has a transaction of its own, nested in lists within the servers' limit of 128. */
#define LIST_KEYS ((size_t)64)
#define BATCH_KEYS (16 * LIST_KEYS)
#define BATCH_BYTES (256 * KIB)

#define SHOWN_USUAL 20 /* default number of keys printed per outcome */

enum fate { RESTORED, PRESENT, DELETED_AGAIN, LOCK, LEASE_ENDED, FATE_COUNT };
static const struct {
    const char *name;
    const char *reason;
} fates[] = {
    [RESTORED] = {"restored", NULL},
    [PRESENT] = {"present", "the key exists again, with a newer or the restored value"},
    [DELETED_AGAIN] = {"deleted_again", "a newer value was deleted later"},
    [LOCK] = {"lock", "the key was a lock"},
    [LEASE_ENDED] = {"lease_ended", "the key's lease has ended"},
};

/* A delete in the spool; the key and the value follow. */
struct record {
    int64_t revision;
    int64_t lease;
    uint32_t key_len;
    uint32_t value_len;
    uint32_t is_chosen; /* 0: the record has no value, and only supersedes an earlier delete */
    uint32_t is_later;  /* the key was created after the first chosen revision */
};

/* A key created after the first chosen revision. Only those can be deleted twice in the spool. */
struct later {
    uint64_t key_hash;
    int64_t revision;
};

struct undo {
    struct cli_past past;
    FILE *spool;
    bool is_resumed; /* an earlier run has written the spool */
    struct later *laters;
    size_t later_count;
    /* One pass over the spool. */
    bool writes;
    uint64_t counts[FATE_COUNT];
    struct cli_progress progress;
    struct json json;
    struct kv_op puts[BATCH_KEYS]; /* all share one lease; a key and its value share a buffer */
    size_t put_count;
    size_t put_bytes;
    struct kv_compare absences[BATCH_KEYS];
    struct kv_op guarded[BATCH_KEYS];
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

static void add_later(struct undo *u, struct bytes key, int64_t revision) {
    if ((u->later_count & (u->later_count - 1)) == 0)
        u->laters = reallocarray(u->laters, 2 * u->later_count + 1, sizeof *u->laters);
    CHECK(u->laters != NULL);
    u->laters[u->later_count++] = (struct later){hash_of(key), revision};
}

/* Errors stay in the stream until cli_spool_rewind(). */
static bool save(struct cli_past *past, const struct cli_change *change) {
    struct undo *u = CONTAINER_OF(past, struct undo, past);
    const struct cli_flags *flags = past->flags;
    const struct kv_item *item = change->item;
    bool is_chosen = change->revision <= flags->last_revision &&
                     (!flags->by || strcmp(flags->by, change->client) == 0);
    const struct record record = {change->revision,
                                  item->lease,
                                  (uint32_t)item->key.len,
                                  is_chosen ? (uint32_t)item->value.len : 0,
                                  is_chosen,
                                  item->create_revision >= flags->first_revision};
    if (u->is_resumed && record.is_later)
        add_later(u, item->key, record.revision);
    if (u->is_resumed || !(is_chosen || record.is_later))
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

/* Reads the live history before the backup, because a compaction can discard it at any time. */
static enum cli_exit save_all(struct undo *u) {
    struct cli_past *d = &u->past;
    int64_t first = d->flags->first_revision > 2 ? d->flags->first_revision : 2; /* 1 is empty */
    enum cli_exit end = cli_past_live(d, first);
    if (end != CLI_EXIT_OK || d->compacted < first)
        return end;
    end = cli_past_archived(d, d->flags->cluster_id, first);
    int64_t missing = d->backup_first == first ? d->backup_next : first;
    if (!u->is_resumed && missing <= d->flags->last_revision && missing <= d->compacted) {
        if (end == CLI_EXIT_OK)
            cli_error("undo: revision %" PRId64 " is compacted, and %s; nothing was changed",
                      missing,
                      d->backup_next == 0 ? "there is no backup: give one with -backup URL"
                                          : "the backup lacks it: see `phalanx backup list`");
        return CLI_EXIT_ERROR;
    }
    /* The remaining revisions matter only because they may have deleted the same keys again. */
    if (d->flags->cluster_id != 0 && d->flags->cluster_id != d->cluster_id &&
        cli_past_archived(d, 0, missing) == CLI_EXIT_OK && d->backup_next > 0)
        missing = d->backup_next;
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
    if (flags->is_json && fate != RESTORED) {
        json_open(&u->json, NULL, '{');
        cli_json_bytes(&u->json, "key", key, flags->encoding);
        json_text(&u->json, "reason", fates[fate].name);
        json_close(&u->json, '}');
    } else if (!flags->is_json && is_shown) {
        cli_progress_close(&(struct cli_progress){.is_shown = u->progress.is_shown});
        fputs(fate == RESTORED ? "restore\t" : "skip\t", stdout);
        cli_print_line_bytes(stdout, key, flags->encoding);
        printf(fate == RESTORED ? "\n" : "\t%s\n", fates[fate].reason);
    }
}

/* The preview sends the same comparisons without the puts. */
static enum cli_exit send_guarded(struct undo *u, struct kv_response *ret_response) {
    struct kv_op lists[BATCH_KEYS / LIST_KEYS];
    struct kv_txn txn = {.success = lists};
    for (size_t i = 0; i < u->put_count; i++) {
        u->absences[i] =
            (struct kv_compare){.span.key = u->puts[i].put.key, .target = KV_COMPARE_CREATE};
        u->guarded[i] =
            (struct kv_op){KV_OP_TXN, .txn = {&u->absences[i], 1, &u->puts[i], u->writes}};
        if (i % LIST_KEYS == 0)
            lists[txn.success_count++] =
                (struct kv_op){KV_OP_TXN,
                               .txn = {.success = &u->guarded[i],
                                       .success_count = least(u->put_count - i, LIST_KEYS)}};
    }
    return cli_batch_commit(u->past.caller, "undo", &txn, ret_response);
}

static enum cli_exit send_puts(struct undo *u) {
    const struct kv_request lease = {.operation = KV_LEASE_READ, .lease = u->puts[0].put.lease};
    struct kv_response response = {0};
    enum cli_exit end = CLI_EXIT_OK;
    if (lease.lease != 0)
        end = cli_caller_etcd(u->past.caller, "undo", &lease, NULL, true, &response);
    bool has_ended = response.ttl_s < 0;
    if (end == CLI_EXIT_OK && !has_ended) {
        end = send_guarded(u, &response);
        has_ended = cli_caller_code(u->past.caller) == RPC_NOT_FOUND;
    }
    for (size_t i = 0; i < u->put_count; i++) {
        const struct kv_result *lists = response.result.results;
        if (has_ended)
            tell(u, u->puts[i].put.key, LEASE_ENDED);
        else if (end == CLI_EXIT_OK)
            tell(u, u->puts[i].put.key,
                 lists[i / LIST_KEYS].results[i % LIST_KEYS].is_success ? RESTORED : PRESENT);
        free((void *)u->puts[i].put.key.data);
    }
    cli_progress_add(&u->progress, u->put_count, u->put_bytes);
    u->put_count = u->put_bytes = 0;
    return has_ended ? CLI_EXIT_OK : end;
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

static int compare_laters(const void *first, const void *second) {
    const struct later *a = first, *b = second;
    if (a->key_hash != b->key_hash)
        return a->key_hash < b->key_hash ? -1 : 1;
    return (a->revision > b->revision) - (a->revision < b->revision);
}

/* For bsearch(): an entry matches if it is a later delete of the wanted key. */
static int find_later(const void *wanted, const void *entry) {
    const struct later *a = wanted, *b = entry;
    return a->key_hash == b->key_hash ? a->revision >= b->revision : compare_laters(a, b);
}

static bool is_deleted_again(const struct undo *u, struct bytes key, int64_t revision) {
    return u->later_count > 0 && bsearch(&(struct later){hash_of(key), revision}, u->laters,
                                         u->later_count, sizeof *u->laters, find_later);
}

/* Queues a put for the item, or skips it. Takes ownership of the item's memory. */
static enum cli_exit take_item(struct undo *u, const struct record *record,
                               const struct kv_item *item) {
    size_t bytes = item->key.len + item->value.len;
    enum cli_exit end = CLI_EXIT_OK;
    enum fate fate = kv_item_is_lock(item)                              ? LOCK
                     : is_deleted_again(u, item->key, record->revision) ? DELETED_AGAIN
                                                                        : RESTORED;
    if (record->is_chosen && fate != RESTORED)
        tell(u, item->key, fate);
    else if (record->is_chosen && u->put_count > 0 &&
             (u->put_count == BATCH_KEYS || u->put_bytes + bytes > BATCH_BYTES ||
              item->lease != u->puts[0].put.lease))
        end = send_puts(u);
    if (!record->is_chosen || fate != RESTORED || end != CLI_EXIT_OK) {
        free((void *)item->key.data);
        return end;
    }
    u->puts[u->put_count++] =
        (struct kv_op){KV_OP_PUT, .put = {item->key, item->value, item->lease}};
    u->put_bytes += bytes;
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
    if (end == CLI_EXIT_OK && u->put_count > 0)
        end = send_puts(u);
    cli_progress_close(&u->progress);
    print_counts(u);
    if (end != CLI_EXIT_OK || feof(u->spool))
        return end;
    cli_error("undo: cannot read %s", cli_spool_path());
    return CLI_EXIT_ERROR;
}

/* ---- The command ----------------------------------------------------------------------------- */

/* Checks that the spool is complete and has a selected delete, and indexes the later deletes. */
static enum cli_exit survey(struct undo *u) {
    struct record record;
    struct kv_item item;
    bool has_chosen = false;
    long whole_bytes = 0;
    if (!cli_spool_rewind(u->spool, "undo"))
        return CLI_EXIT_ERROR;
    for (; read_record(u->spool, &record, &item); free((void *)item.key.data)) {
        whole_bytes += (long)(sizeof record + item.key.len + item.value.len);
        has_chosen |= record.is_chosen;
        if (record.is_later)
            add_later(u, item.key, record.revision);
    }
    if (u->later_count > 0)
        qsort(u->laters, u->later_count, sizeof *u->laters, compare_laters);
    if (!feof(u->spool) || ftell(u->spool) != whole_bytes) {
        cli_error("undo: %s is unreadable or truncated: move it away, and try again",
                  cli_spool_path());
        return CLI_EXIT_ERROR;
    }
    if (!has_chosen)
        cli_error("undo: these revisions deleted no such key; omit -revisions to list the deletes");
    return has_chosen ? CLI_EXIT_OK : CLI_EXIT_NOT_FOUND;
}

static bool confirm(const struct undo *u) {
    char reply[8] = "";
    (void)cli_output_flush(); /* write errors are reported at exit */
    (void)fprintf(stderr, "Restore %" PRIu64 " keys? [y/N] ", u->counts[RESTORED]);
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
        if (end != CLI_EXIT_OK || flags->is_dry_run || u->counts[RESTORED] == 0)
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
                               search->is_one_key,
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
    cli_spool_close(u->spool, end == CLI_EXIT_OK && (u->writes || u->counts[RESTORED] == 0));
    free(u->laters);
    free(u);
    return end;
}

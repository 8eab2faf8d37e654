/* history: prints the versions of one key, the oldest first. */
#include "base/container.h"
#include "phalanx/commands.h"
#include "phalanx/line/argument.h"
#include "phalanx/output/advice.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/past/origin.h"
#include "phalanx/shared/past/past.h"

#include <stdlib.h>
#include <unistd.h>

/* The past is read backward, so versions wait in memory. `memory` holds all their bytes. */
struct version {
    struct kv_event event;
    struct kv_origin origin;
    uint8_t *memory;
};

struct history {
    struct cli_past past;
    struct version *versions;
    size_t count;
    int64_t printed; /* the last revision; 0: none */
    bool begins_at_creation;
    int64_t current; /* the revision of the key's current value; 0: it has none */
};

static void print(struct history *h, const struct kv_event *event, const struct kv_origin *origin) {
    if (event->item.mod_revision <= h->printed)
        return;
    h->begins_at_creation |= h->printed == 0 && !event->is_delete && event->item.version == 1;
    h->printed = event->item.mod_revision;
    cli_print_change(h->past.flags, event, h->past.flags->wants_origin ? origin : NULL);
}

static void keep(void *context, const struct kv_event *event, const struct kv_origin *origin) {
    struct history *h = context;
    const struct bytes value = event->item.value, user = origin->user, message = origin->message;
    struct version version = {{event->is_delete, .item = event->item},
                              *origin,
                              malloc(value.len + user.len + message.len + 1)};
    if ((h->count & (h->count - 1)) == 0)
        h->versions = reallocarray(h->versions, 2 * h->count + 1, sizeof version);
    CHECK(version.memory != NULL && h->versions != NULL);
    version.event.item.key = h->past.prefix;
    if (value.len > 0)
        version.event.item.value.data = memcpy(version.memory, value.data, value.len);
    if (user.len > 0)
        version.origin.user.data = memcpy(version.memory + value.len, user.data, user.len);
    if (message.len > 0)
        version.origin.message.data =
            memcpy(version.memory + value.len + user.len, message.data, message.len);
    h->versions[h->count++] = version;
}

static bool keep_change(struct cli_past *past, const struct cli_change *change) {
    struct history *h = CONTAINER_OF(past, struct history, past);
    const struct kv_event *event = change->event;
    bool has_later = event->item.mod_revision != h->current;
    if (cli_past_is_complete(past)) { /* nothing older will follow */
        print(h, event, change->origin);
        return has_later && !ferror(stdout);
    }
    int64_t last = h->count > 0 ? h->versions[h->count - 1].event.item.mod_revision : 0;
    if (event->has_previous && event->previous.mod_revision != last)
        keep(h, &(struct kv_event){.item = event->previous}, &(struct kv_origin){0});
    keep(h, event, change->origin);
    return has_later;
}

/* The search can end at that revision, and spare the server the later changes of all other keys. */
static enum cli_exit find_current(struct history *h) {
    struct cli_past *past = &h->past;
    const struct kv_request get = {.operation = KV_RANGE,
                                   .range = {.span.key = past->prefix, .is_keys_only = true}};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(past->caller, "history", &get, NULL, true, &response);
    if (end == CLI_EXIT_OK && response.result.item_count > 0)
        h->current = response.result.items->mod_revision;
    return end;
}

/* Keeps the current version if it is older than the history. */
static enum cli_exit keep_current(struct history *h) {
    struct cli_past *past = &h->past;
    const struct kv_request get = {.operation = KV_RANGE, .range.span.key = past->prefix};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(past->caller, "history", &get, NULL, true, &response);
    if (end == CLI_EXIT_OK && response.result.item_count > 0 &&
        response.result.items->mod_revision <= past->compacted)
        keep(h, &(struct kv_event){.item = *response.result.items}, &(struct kv_origin){0});
    return end;
}

/* Of two copies of a version, the one with an origin comes first, and is printed. */
static int compare_versions(const void *first, const void *second) {
    const struct version *a = first, *b = second;
    int64_t x = a->event.item.mod_revision, y = b->event.item.mod_revision;
    return x != y ? (x > y) - (x < y) : (a->origin.at_ms == 0) - (b->origin.at_ms == 0);
}

/* A slow search ends as soon as there is something to print, unless -backup asks for all. */
static enum cli_exit print_compacted(struct history *h) {
    struct cli_past *past = &h->past;
    enum cli_exit end = keep_current(h);
    if (end == CLI_EXIT_OK && h->count > 0) { /* the oldest version may lack its origin */
        const struct kv_event oldest = h->versions->event;
        end = cli_origins_visit(past->caller, "history", &oldest, 1, keep, h);
    }
    past->has_result = h->count > 0 || (end == CLI_EXIT_OK && cli_past_has_changes(past));
    if (end == CLI_EXIT_OK)
        cli_past_open_backup(past, past->flags->cluster_id, 1);
    while (past->backup == CLI_BACKUP_MORE &&
           (past->flags->backup_url || !cli_past_is_slow(past) || h->count == 0))
        cli_past_read_window(past);
    if (h->count > 0)
        qsort(h->versions, h->count, sizeof *h->versions, compare_versions);
    for (size_t i = 0; i < h->count; i++)
        print(h, &h->versions[i].event, &h->versions[i].origin);
    return end;
}

/* ---- The command ----------------------------------------------------------------------------- */

static enum cli_exit advise_log(const struct cli_past *past) {
    (void)fputs("phalanx: history: this is a folder, and not a key; its changes are listed by: ",
                stderr);
    cli_print_key_command(stderr, "log", past->prefix);
    cli_print_connection_flags(stderr, past->flags);
    (void)fputc('\n', stderr);
    return CLI_EXIT_NOT_FOUND;
}

static enum cli_exit conclude(const struct history *h) {
    const struct cli_past *past = &h->past;
    bool is_complete = cli_past_is_complete(past);
    /* A script needs no message if it sees the key's creation, or the version numbers in JSON. */
    bool is_evident = (h->begins_at_creation || past->flags->is_json) &&
                      past->backup == CLI_BACKUP_NONE && !isatty(STDERR_FILENO);
    (void)cli_output_flush(); /* keeps stdout before stderr; errors are reported at exit */
    if (h->printed == 0 && past->backup != CLI_BACKUP_FAILED && cli_past_has_changes(past))
        return advise_log(past);
    if (h->printed == 0)
        cli_error("history: %s: %s",
                  is_complete ? "this key has no history" : "the key may have older versions",
                  cli_past_describe(past).text);
    else if (!is_complete && !is_evident)
        cli_error("history: %s%s%s", cli_past_describe(past).text,
                  past->backup == CLI_BACKUP_MORE ? ": read it with -backup " : "",
                  past->backup == CLI_BACKUP_MORE ? past->url : "");
    if (past->backup == CLI_BACKUP_FAILED && (h->printed == 0 || past->flags->backup_url))
        return CLI_EXIT_ERROR;
    return h->printed == 0 ? CLI_EXIT_NOT_FOUND : CLI_EXIT_OK;
}

static enum cli_exit run(void *context, struct cli_caller *caller) {
    struct history *h = context;
    struct cli_past *past = &h->past;
    past->caller = caller;
    enum cli_exit end = cli_past_begin(past);
    if (end == CLI_EXIT_OK)
        end = find_current(h);
    if (end == CLI_EXIT_OK)
        end = cli_past_live(past, 1);
    h->current = 0; /* the backup may be another cluster's, with other revisions */
    if (end == CLI_EXIT_OK && !cli_past_is_complete(past))
        end = print_compacted(h);
    return end == CLI_EXIT_OK ? conclude(h) : end;
}

enum cli_exit cli_run_history(const struct cli_invocation *invocation) {
    struct cli_argument key = {0};
    if (!cli_argument_read(invocation, "KEY", invocation->arguments[0], &key))
        return CLI_EXIT_USAGE;
    struct history h = {.past = {"history", invocation->flags, .prefix = key.bytes,
                                 .is_one_key = true, .wants_puts = true, .ignores_previous = true,
                                 .visit = keep_change}};
    enum cli_exit end = cli_caller_run(invocation->flags, run, &h);
    for (size_t i = 0; i < h.count; i++)
        free(h.versions[i].memory);
    free(h.versions);
    cli_past_close(&h.past);
    cli_argument_free(&key);
    return end;
}

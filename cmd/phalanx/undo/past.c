#include "phalanx/undo/past.h"

#include "backup/deletes.h"
#include "os/clock.h"
#include "phalanx/admin/sources.h"
#include "phalanx/keys/origin.h"
#include "phalanx/output/output.h"
#include "phalanx/undo/backup_url.h"

#include <stdlib.h>
#include <unistd.h>

struct search {
    struct cli_past *past;
    struct cli_caller *origin_caller; /* a second caller, as the first is streaming */
    int64_t from;
    int64_t valueless; /* the last revision with a delete that came without its value */
    bool is_over;
    enum cli_exit end; /* result of reading the origins */
};

static void tell(void *context, const struct kv_event *event, const struct kv_origin *origin) {
    struct search *s = context;
    char client[CLI_CLIENT_BYTES], address[IP_TEXT_BYTES];
    const struct cli_change delete = {event->item.mod_revision, origin->at_ms, client,
                                      origin->cause != KV_CAUSE_REQUEST, &event->previous};
    if (s->is_over || delete.revision < s->from)
        return;
    if (delete.is_of_lease)
        (void)snprintf(client, sizeof client, "%s", kv_cause_text(origin->cause));
    else
        (void)snprintf(client, sizeof client, "%.*s%s%s", (int)origin->user.len,
                       origin->user.len > 0 ? (const char *)origin->user.data : "",
                       origin->user.len > 0 ? "@" : "",
                       origin->address.len > 0 ? ip_text(&origin->address, address) : "unknown");
    if (!event->has_previous)
        s->valueless = delete.revision;
    else if (!s->past->is_one_key || bytes_equal(event->item.key, s->past->prefix))
        s->is_over = !s->past->visit(s->past, &delete);
}

/* ---- The cluster's history ------------------------------------------------------------------- */

/* A linearizable read, so a watch on the same server then has every acknowledged delete. */
static enum cli_exit probe(struct cli_past *d) {
    uint8_t *memory = malloc(d->prefix.len + 1);
    CHECK(memory != NULL);
    struct kv_request request = {.operation = KV_RANGE,
                                 .range = {.span.key = d->prefix, .is_count_only = true}};
    struct kv_response response = {0};
    if (!d->is_one_key)
        request.range.span = kv_prefix_span(d->prefix, memory);
    enum cli_exit end = cli_caller_etcd(d->caller, d->command, &request, NULL, true, &response);
    d->newest = response.revision;
    free(memory);
    return end;
}

enum cli_exit cli_past_begin(struct cli_past *d) {
    struct node_status status = {0};
    cli_caller_expect(d->caller, d->prefix.len > 0 ? RPC_PERMISSION_DENIED : RPC_OK);
    enum cli_exit end = probe(d);
    d->is_one_key = d->prefix.len > 0 && cli_caller_code(d->caller) == RPC_PERMISSION_DENIED;
    if (d->is_one_key)
        end = probe(d);
    if (end == CLI_EXIT_OK)
        end = cli_caller_status(d->caller, d->command, &status);
    d->cluster_id = status.cluster_id;
    return end;
}

static enum status take(void *context, const struct kv_event *events, size_t count,
                        int64_t revision) {
    struct search *s = context;
    (void)revision;
    for (size_t i = 0, told = 0; i < count && s->end == CLI_EXIT_OK; i += told)
        s->end = cli_origins_visit(s->origin_caller, s->past->command, &events[i], count - i, tell,
                                   s, &told);
    return s->is_over || s->end != CLI_EXIT_OK ? STATUS_ABORTED : STATUS_OK;
}

/* A compaction keeps the deletes of its own revision, but not their values. So the watch begins one
 * revision early, and begins again if a compaction may have overtaken it. */
static void watch(void *context, struct rpc_client *client, uint64_t timeout_ms,
                  struct rpc_outcome *ret_outcome) {
    struct search *s = context;
    struct cli_past *d = s->past;
    int64_t valueless, compacted;
    do {
        valueless = s->valueless;
        const struct rpc_watch_request request = {d->prefix, !d->is_one_key,
                                                  s->from > 1 ? s->from - 1 : 1};
        if (d->restart)
            d->restart(d);
        compacted = rpc_client_deletes(client, &request, timeout_ms, take, s, ret_outcome);
        if (compacted > 0)
            s->from = (d->compacted = compacted) + 1;
        if (s->is_over || s->end != CLI_EXIT_OK) {
            ret_outcome->code = RPC_OK;
            return;
        }
    } while (compacted > 0 || (ret_outcome->code == RPC_OK && s->valueless > valueless));
}

enum cli_exit cli_past_live(struct cli_past *d, int64_t from) {
    struct search s = {d, cli_caller_new_beside(d->caller, d->flags), .from = from};
    CHECK(s.origin_caller != NULL); /* the same addresses were valid for `d->caller` */
    enum cli_exit end = cli_caller_read(d->caller, d->command, true, watch, &s);
    cli_caller_free(s.origin_caller);
    return end == CLI_EXIT_OK ? s.end : end;
}

/* ---- The backup ------------------------------------------------------------------------------ */

/* Waits for the backup to reach the compacted revision, as uploads lag by about a second. */
static enum status list_backup(const struct cli_past *d, uint64_t cluster_id,
                               struct backup_archive *archive) {
    for (uint64_t end_at_ms = clock_ms() + d->flags->timeout_ms;; (void)sleep(1)) {
        enum status status = backup_list(archive, cluster_id ? cluster_id : d->cluster_id);
        struct backup_totals totals = backup_totals(archive);
        if (status != STATUS_OK || cluster_id || totals.objects == 0 ||
            totals.revision >= d->compacted || clock_ms() >= end_at_ms)
            return status;
    }
}

enum cli_exit cli_past_archived(struct cli_past *d, uint64_t cluster_id, int64_t from) {
    d->backup_first = d->backup_next = 0;
    char told_url[BACKUP_URL_BYTES_MAX] = "";
    const char *url = d->flags->backup_url ? d->flags->backup_url : getenv("BACKUP_URL");
    if (!url || !*url) {
        enum cli_exit end =
            cli_caller_read(d->caller, d->command, true, cli_backup_url_ask, told_url);
        if (end != CLI_EXIT_OK)
            return end;
        url = told_url;
    }
    if (!*url || strcmp(url, "none") == 0)
        return CLI_EXIT_OK;
    struct search s = {.past = d, .from = from};
    const struct backup_deletes_query query = {.from = from,
                                               .until = d->compacted,
                                               .history = {d->prefix, tell, &s}};
    const struct cli_command command = {.name = "undo: reading the backup"};
    struct cli_sources reporter;
    cli_sources_init(&reporter, &(struct cli_invocation){.command = &command, .flags = d->flags});
    enum status status = STATUS_INVALID;
    if (cli_sources_open_backup(&reporter, d->flags, url)) {
        status = list_backup(d, cluster_id, reporter.sources.backup);
        if (status == STATUS_OK)
            status =
                backup_deletes(reporter.sources.backup, &query, &d->backup_first, &d->backup_next);
        failure_print(&reporter.failure, "%s: %s", url, backup_problem(reporter.sources.backup));
        backup_close(reporter.sources.backup);
    }
    return cli_sources_finish(&reporter, status) ? CLI_EXIT_OK : CLI_EXIT_ERROR;
}

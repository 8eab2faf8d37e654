#include "phalanx/config/mirror/read.h"

#include "base/prefix.h"
#include "phalanx/client/pager.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/mirrors/last_delete.h"

/* Beyond this many changes, the whole prefix is read. */
#define CHANGES_MAX 256

static bool is_same_cluster(const struct mirror_reader *r, const struct kv_response *response) {
    return response->cluster_id == r->source.cluster_id && response->revision >= r->source.revision;
}

static enum cli_exit report_other_cluster(void) {
    cli_error("mirror: another cluster responded during the read; the files stay");
    return CLI_EXIT_UNAVAILABLE;
}

/* Reads only a response header. The prefix itself is a key that the user may read. */
static enum cli_exit probe(const struct mirror_reader *r, struct kv_response *ret_response) {
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range = {.span.key = r->span.key, .is_count_only = true}};
    return cli_caller_etcd(r->caller, "mirror", &request, NULL, true, ret_response);
}

static void count_key(struct mirror_reader *r, struct bytes key, int64_t difference) {
    r->key_count += difference;
    if (has_prefix(key, r->folder))
        r->folder_key_count += difference;
}

static void note_change(struct mirror_source *source, int64_t revision) {
    if (revision > source->last_change && revision <= source->revision)
        source->last_change = revision;
}

static void find_last_delete(struct mirror_reader *r, int64_t after) {
    after = after > r->source.last_change ? after : r->source.last_change;
    note_change(&r->source,
                mirror_find_last_delete(r->caller, "mirror", r->prefix, after, r->source.revision));
}

/* ---- All keys -------------------------------------------------------------------------------- */

struct scan {
    struct cli_pager pager;
    int64_t previous_revision; /* of the last read from this cluster; 0: there was none */
    int64_t surviving_count;   /* of the keys that existed then */
    bool is_staged;
};

static enum cli_exit stage_pages(struct mirror_reader *r, struct scan *scan) {
    for (;;) {
        const struct kv_item *item = NULL;
        enum cli_exit end = cli_pager_next(&scan->pager, &item);
        if (end == CLI_EXIT_OK && !is_same_cluster(r, &scan->pager.page))
            return report_other_cluster();
        if (end != CLI_EXIT_OK || item == NULL)
            return end;
        scan->is_staged = scan->is_staged && mirror_tree_stage(r->tree, item->key, &item->value);
        scan->surviving_count += item->create_revision <= scan->previous_revision;
        r->size += 1 + item->value.len / KIB;
        count_key(r, item->key, 1);
        mirror_source_add(&r->source, &r->known, item);
    }
}

static enum cli_exit read_pages(struct mirror_reader *r, struct scan *scan) {
    const struct kv_response *page = &scan->pager.page;
    enum cli_exit end = cli_pager_read(&scan->pager);
    if (end != CLI_EXIT_OK)
        return end;
    scan->previous_revision = is_same_cluster(r, page) ? r->source.revision : 0;
    r->is_continuous &= is_same_cluster(r, page) && page->term == r->term;
    r->source =
        (struct mirror_source){page->cluster_id, .revision = scan->pager.request.range.revision};
    r->term = page->term;
    r->size = 0;
    r->key_count = r->folder_key_count = 0;
    return stage_pages(r, scan);
}

enum cli_exit mirror_read_all(struct mirror_reader *r, int64_t revision) {
    const struct mirror_reader before = *r;
    struct scan scan = {.is_staged = true};
    cli_pager_init(&scan.pager, r->caller, "mirror", &r->span, revision);
    enum cli_exit end = read_pages(r, &scan);
    cli_pager_close(&scan.pager);
    if (end != CLI_EXIT_OK) {
        *r = before;
        return end;
    }
    const struct mirror_source *last = scan.previous_revision != 0 ? &before.source : &r->known;
    note_change(&r->source, r->source.mod_revision);
    if (last->cluster_id == r->source.cluster_id)
        note_change(&r->source, last->last_change);
    if (scan.previous_revision == 0 || scan.surviving_count != before.key_count)
        find_last_delete(r, scan.previous_revision);
    return scan.is_staged ? CLI_EXIT_OK : CLI_EXIT_ERROR;
}

enum cli_exit mirror_read_age(struct mirror_reader *r) {
    const struct kv_request request = {.operation = KV_REVISION_AT, .wall_at_ms = 1};
    struct kv_response response;
    cli_caller_expect(r->caller, RPC_UNIMPLEMENTED); /* etcd */
    enum cli_exit end = cli_caller_kv(r->caller, "mirror", &request, &response);
    if (end != CLI_EXIT_OK)
        return cli_caller_code(r->caller) == RPC_UNIMPLEMENTED ? CLI_EXIT_OK : end;
    r->source.first_at_ms = response.moment.at_ms;
    r->source.first_revision = response.moment.revision;
    end = probe(r, &response);
    return end != CLI_EXIT_OK || is_same_cluster(r, &response) ? end : report_other_cluster();
}

/* ---- Changes --------------------------------------------------------------------------------- */

struct watch {
    struct mirror_reader reader; /* a copy that includes the staged changes */
    struct bytes report_key;     /* empty: it is not watched */
    uint64_t dialed_at_ms;       /* of the connection that served the last read */
    cli_is_due *is_due;
    void *context;
    bool is_staging;
    size_t attempt_count;
    size_t change_count;
    int64_t newest; /* the server's revision when the watch began; 0: it has not */
    bool is_denied; /* it was refused, perhaps only for the report's key */
    bool is_done;   /* this side has ended the watch */
};

/* Ends the watch once it has caught up, or falls idle after a change. */
static enum status take(void *context, const struct kv_event *events, size_t count,
                        int64_t revision) {
    struct watch *w = context;
    bool is_of_report =
        count > 0 ? bytes_equal(events->item.key, w->report_key) : w->newest != 0 && revision != 0;
    if (is_of_report && w->report_key.len > 0) {
        mirror_reporter_set_watched(w->reader.reporter, true);
        return STATUS_OK;
    }
    w->newest = w->newest != 0 ? w->newest : revision;
    w->change_count += count;
    w->is_staging &= w->change_count <= CHANGES_MAX;
    for (size_t i = 0; i < count && w->is_staging; i++) {
        const struct kv_item *item = &events[i].item;
        w->is_staging =
            mirror_tree_stage(w->reader.tree, item->key, events[i].is_delete ? NULL : &item->value);
        w->reader.source.last_change = item->mod_revision;
        count_key(&w->reader, item->key, events[i].is_delete ? -1 : item->version == 1);
    }
    w->is_done = w->change_count == 0
                     ? w->is_due(w->context)
                     : !w->is_staging || count == 0 || w->reader.source.last_change >= w->newest;
    return w->is_done ? STATUS_ABORTED : STATUS_OK;
}

static void attempt_watch(void *context, struct rpc_client *client, uint64_t timeout_ms,
                          struct rpc_outcome *ret_outcome) {
    struct watch *w = context;
    struct kv_span spans[1 + MIRROR_TURNS_SPANS_PER_FOLDER] = {{.key = w->report_key}};
    struct rpc_watch_request request = {w->reader.prefix, true,
                                        .from = w->reader.source.revision + 1, .extra_spans = spans,
                                        .extra_count = w->report_key.len > 0};
    if (w->reader.turns != NULL)
        request.extra_count += mirror_turns_spans(w->reader.turns, spans + request.extra_count);
    /* A new connection may lead to a restored cluster, so the keys are read again first. */
    if (cli_caller_dialed_at_ms(w->reader.caller) != w->dialed_at_ms) {
        *ret_outcome = (struct rpc_outcome){.code = RPC_OK};
        return;
    }
    w->attempt_count++;
    rpc_client_etcd_watch(client, &request, timeout_ms, take, w, ret_outcome);
    if (w->report_key.len > 0)
        mirror_reporter_set_watched(w->reader.reporter, false);
    /* The reporter or the next read explains a missing permission. */
    w->is_denied = w->report_key.len > 0 && ret_outcome->code == RPC_INVALID_ARGUMENT;
    if (w->is_denied || w->newest != 0 || ret_outcome->code == RPC_OUT_OF_RANGE)
        ret_outcome->code = RPC_OK;
}

bool mirror_read_changes(struct mirror_reader *r, bool may_stage, cli_is_due *is_due,
                         void *context) {
    struct watch w = {*r, .is_due = is_due, .context = context, .is_staging = may_stage};
    struct kv_response response;
    w.dialed_at_ms = cli_caller_dialed_at_ms(r->caller);
    if (r->reporter != NULL && !r->is_report_denied)
        w.report_key = mirror_reporter_key_to_watch(r->reporter);
    r->is_continuous = cli_caller_read_keys(r->caller, "mirror", r->prefix, true, attempt_watch,
                                            &w) == CLI_EXIT_OK &&
                       w.is_done && w.attempt_count == 1 && w.newest >= r->source.revision;
    r->is_report_denied = w.is_denied;
    if (!r->is_continuous || !w.is_staging || w.change_count == 0 || r->tree->has_conflict)
        return false;
    r->source.revision = r->source.last_change = w.reader.source.last_change;
    r->key_count = w.reader.key_count;
    r->folder_key_count = w.reader.folder_key_count;
    return probe(r, &response) == CLI_EXIT_OK && is_same_cluster(r, &response) &&
           response.term == r->term;
}

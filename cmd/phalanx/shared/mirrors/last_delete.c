#include "phalanx/shared/mirrors/last_delete.h"

#include "base/key_name.h"
#include "os/clock.h"
#include "phalanx/shared/inspect.h"

/* etcd may never announce the end of a history, so the search also ends after this much silence. */
#define HISTORY_SILENCE_MS 2000

struct search {
    struct rpc_watch_request request;
    int64_t until;
    int64_t found;
    uint64_t heard_at_ms;
};

static enum status take_deletes(void *context, const struct kv_event *events, size_t count,
                                int64_t revision) {
    struct search *s = context;
    if (revision != 0 || s->heard_at_ms == 0)
        s->heard_at_ms = clock_ms();
    for (size_t i = 0; i < count; i++)
        if (events[i].item.mod_revision <= s->until)
            s->found = events[i].item.mod_revision;
    bool is_done = s->found == s->until || clock_ms() >= s->heard_at_ms + HISTORY_SILENCE_MS;
    return is_done ? STATUS_ABORTED : STATUS_OK;
}

/* A failure only leaves an earlier revision in the messages, so it does not hold up the update. */
static void attempt_search(void *context, struct rpc_client *client, uint64_t timeout_ms,
                           struct rpc_outcome *ret_outcome) {
    struct search *s = context;
    s->request.from =
        rpc_client_history(client, &s->request, timeout_ms, take_deletes, s, ret_outcome);
    if (s->request.from != 0) /* the history is compacted up to there */
        (void)rpc_client_history(client, &s->request, timeout_ms, take_deletes, s, ret_outcome);
    ret_outcome->code = RPC_OK;
}

/* The server finds a folder's last change in its index, however long the history is. False: only a
 * watch can tell, as on etcd or for a prefix that is no folder. */
static bool look_up(struct cli_caller *caller, const char *command, struct search *s) {
    const struct bytes prefix = s->request.key;
    struct kv_inspection inspection = {KV_INSPECT_CHANGES, prefix, .limit = 1,
                                       .start.revision = s->until,
                                       .after_revision = s->request.from - 1};
    struct kv_inspected page = {.has_more = true};
    if (prefix.len > KEY_BYTES_MAX || !key_name_is_folder(prefix))
        return false;
    for (; page.has_more && page.change_count == 0; inspection.start = page.next) {
        cli_caller_expect(caller, RPC_UNIMPLEMENTED);
        if (cli_inspect_page(caller, command, &(struct cli_flags){0}, &inspection, &page) !=
            CLI_EXIT_OK)
            return cli_caller_code(caller) != RPC_UNIMPLEMENTED;
    }
    s->found = page.change_count > 0 ? page.changes->revision : 0;
    return true;
}

int64_t mirror_find_last_delete(struct cli_caller *caller, const char *command, struct bytes prefix,
                                int64_t after, int64_t until) {
    struct search s = {{prefix, true, after + 1, .omits_puts = true}, .until = until};
    if (after < until && !look_up(caller, command, &s))
        (void)cli_caller_read(caller, command, false, attempt_search, &s);
    return s.found;
}

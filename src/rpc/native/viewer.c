#include "rpc/native/viewer.h"

#include "rpc/server/caller.h"
#include "rpc/server/load.h"
#include "rpc/server/permit.h"
#include "rpc/server/send.h"

#include <stdlib.h>

struct search {
    struct rpc_call *call;
    rpc__on_viewer *then;
    struct node_viewer viewer;
    struct node_report report;
    size_t rule; /* the rule being checked; rule 0 has no prefix, and stands for the root role */
};

static void on_verdict(void *asker, const struct rpc__answer *answer) {
    struct search *search = asker;
    struct rpc_call *call = search->call;
    struct node_viewer *viewer = &search->viewer;
    const struct node_reads *all = &search->report.reads;
    bool is_permitted = answer->code == GRPC_STATUS_OK;
    viewer->is_limited |= !is_permitted;
    if ((is_permitted || search->rule == 0) && search->rule < all->count)
        viewer->reads.rules[viewer->reads.count++] = all->rules[search->rule];
    if (!is_permitted && answer->code != GRPC_STATUS_PERMISSION_DENIED) {
        rpc__call_refuse(call, answer->code, answer->detail);
    } else if (viewer->is_limited && ++search->rule < all->count) {
        uint8_t end[KEY_BYTES_MAX];
        const struct read_rule *rule = &all->rules[search->rule].rule;
        const struct kv_span span = kv_prefix_span(bytes_of(rule->prefix, rule->prefix_len), end);
        rpc__ask_right(call->queue, call->route->service, call->caller, KV_RIGHT_READ, &span,
                       on_verdict, search);
        return;
    } else {
        search->then(call, viewer);
    }
    free(search);
}

void rpc__viewer_find(struct rpc_call *call, rpc__on_viewer *then) {
    const struct rpc_handlers *handlers = &call->queue->server->handlers;
    struct search *search = calloc(1, sizeof *search);
    CHECK(search != NULL);
    search->call = call;
    search->then = then;
    memcpy(search->viewer.address, rpc__identity_of(call).address, sizeof search->viewer.address);
    if (!rpc__has_auth(call->queue->server) || !handlers->on_report) {
        on_verdict(search, &(struct rpc__answer){.code = GRPC_STATUS_OK});
        return;
    }
    handlers->on_report(handlers->context, &search->report);
    rpc__ask_right(call->queue, call->route->service, call->caller, KV_RIGHT_ADMIN, NULL,
                   on_verdict, search);
}

/* The calls of clients and other nodes. They arrive on gRPC's threads, which put them into the
 * event queue or hand them to their room, and do not wait. */
#include "server/internal.h"
#include "server/space_alarms.h"
#include "server/take_backup.h"

#include <stdio.h>
#include <string.h>

/* ---- Requests -------------------------------------------------------------------------------- */

struct rpc_call *server__call_of(struct replica_request *request) {
    return ((struct server_call *)request)->rpc;
}

static void reply_alarms(struct server_call *call, struct kv_response response) {
    struct kv_alarm alarms[SPACE_ALARMS_MAX];
    space_alarms_add(rpc_call_context(call->rpc), call->request.request, &response, alarms);
    rpc_reply(call->rpc, &response);
}

void server__reply(struct replica_request *request, const struct kv_response *response) {
    struct server_call *call = (struct server_call *)request;
    if (call->rpc && request->request->operation == KV_ALARM_LIST)
        reply_alarms(call, *response);
    else if (call->rpc)
        rpc_reply(call->rpc, response);
    else
        server__browsed(call, response);
}

static enum status on_request(void *context, struct rpc_call *rpc, const struct kv_request *request,
                              uint64_t wait_ms) {
    struct server *s = context;
    struct server_call *call = rpc_call_user(rpc);
    call->rpc = rpc;
    call->request.event.kind = REPLICA_REQUEST;
    call->request.request = request;
    call->request.deadline_ms = clock_ms() + wait_ms;
    call->request.apply_ms = wait_ms - least(wait_ms, rpc_call_commit_ms_max(rpc));
    call->request.is_forwarded = !rpc_call_may_be_forwarded(rpc);
    call->request.forwarder = rpc_call_forwarder(rpc);
    return event_queue_put_request(&s->event_queue, &call->request.event);
}

void server__refuse_requests(struct replica_events *requests, const char *detail) {
    while (!STAILQ_EMPTY(requests)) {
        struct replica_request *request = (struct replica_request *)STAILQ_FIRST(requests);
        STAILQ_REMOVE_HEAD(requests, link);
        server__reply(request, &(struct kv_response){
                                   .status = STATUS_UNAVAILABLE,
                                   .is_not_applied = kv_request_is_write(request->request) &&
                                                     !request->is_in_doubt,
                                   .detail = detail,
                               });
    }
}

static void reply_page(void *call, struct bytes response) {
    rpc_reply_page(call, response);
}

static enum status on_page(void *context, struct rpc_call *call, struct bytes request,
                           const char *authorization, const struct node_viewer *viewer) {
    const struct server *s = context;
    return debug_submit(s->debug, request, authorization, viewer, reply_page, call);
}

static void on_pause(void *context) {
    event_queue_run_or_wake(&((struct server *)context)->event_queue);
}

static bool has_work(void *context) {
    return event_queue_has_events(&((struct server *)context)->event_queue);
}

struct rpc_handlers server__handlers(struct server *s) {
    return (struct rpc_handlers){.context = s,
                                 .on_request = on_request,
                                 .on_status = server__read_status,
                                 .on_report = server__read_report,
                                 .on_page = on_page,
                                 .on_backup = server__take_backup,
                                 .on_pause = on_pause,
                                 .has_work = has_work,
                                 .members = {.context = s->members,
                                             .on_change = members_on_change,
                                             .on_list = members_on_list,
                                             .on_relay = members_on_relay},
                                 .snapshots = {.context = s->snapshots,
                                               .on_save = snapshots_ask,
                                               .on_defragment = snapshots_defragment,
                                               .on_install = snapshots_receive},
                                 .watches = server__watch_handlers(s),
                                 .links = peers_link_handlers(s->peers),
                                 .answers = forwarder_answer_handlers(s->forwarder)};
}

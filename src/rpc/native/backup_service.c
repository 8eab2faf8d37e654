/* TakeBackup. It never waits: the client asks again with the ticket. */
#include "rpc/native/service.h"

#include "rpc/codec/codec_cluster.h"
#include "rpc/server/send.h"

void rpc__backup_on_call(struct rpc_call *call) {
    const struct rpc_handlers *handlers = &call->queue->server->handlers;
    struct node_backup_taking taking = {0};
    uint64_t ticket = 0;
    if (!rpc__ticket_decode(rpc__call_body(call), &ticket)) {
        rpc__call_refuse(call, GRPC_STATUS_INVALID_ARGUMENT, "the body is not a TakeBackupRequest");
        return;
    }
    call->is_poll = ticket != 0;
    enum status status = handlers->on_backup
                             ? handlers->on_backup(handlers->context, ticket, &taking)
                             : STATUS_PRECONDITION;
    if (status == STATUS_UNAVAILABLE && rpc_call_may_be_forwarded(call)) {
        rpc__call_relay(call, 0);
        return;
    }
    if (status != STATUS_OK) {
        rpc__call_refuse_status(call, status,
                                status == STATUS_PRECONDITION ? "BACKUP_URL is not set"
                                                              : "only the leader uploads a base");
        return;
    }
    rpc__call_respond_with(call, rpc__taking_encode(&taking));
}

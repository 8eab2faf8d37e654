/* Maintenance/Defragment. It acts on the node that receives it. */
#include "rpc/etcd/service.h"
#include "rpc/server/send.h"

void rpc__etcd_defragment_on_call(struct rpc_call *call) {
    const struct rpc_snapshot_handlers *handlers = &call->queue->server->handlers.snapshots;
    if (!handlers->on_defragment)
        rpc__call_refuse(call, GRPC_STATUS_UNIMPLEMENTED, "this server has no state");
    else if (!rpc__refuse_if_draining(call))
        handlers->on_defragment(handlers->context, call);
}

static const char *detail_of(enum status status) {
    switch (status) {
    case STATUS_DISK_FULL:
        return "cannot defragment: no space for a copy of the data in use; delete keys and "
               "compact, or free disk space";
    case STATUS_OVERLOAD: return "cannot defragment: too many such requests are waiting";
    case STATUS_UNAVAILABLE: return "cannot defragment: the node is starting or stopping";
    default: return status_text(status);
    }
}

void rpc_reply_defragment(struct rpc_call *call, enum status status) {
    if (status == STATUS_OK)
        rpc__call_respond_with(call, grpc_empty_slice());
    else
        rpc__call_fail(call, (struct rpc__error){rpc__code_of(status), detail_of(status)});
}

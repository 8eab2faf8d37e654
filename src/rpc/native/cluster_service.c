#include "rpc/codec/codec.h"
#include "rpc/codec/codec_cluster.h"
#include "rpc/server/internal.h"
#include "rpc/server/save_snapshot.h"

static bool has_empty_message(struct rpc_call *call) {
    struct bytes body;
    return rpc__call_body(call, &body) && rpc__decode_empty(body);
}

void rpc__status_on_call(struct rpc_call *call) {
    const struct rpc_handlers *handlers = &call->queue->server->handlers;
    if (!has_empty_message(call)) {
        rpc__call_refuse(call, GRPC_STATUS_INVALID_ARGUMENT, "the body is not a StatusRequest");
        return;
    }
    struct node_status status = {0};
    handlers->on_status(handlers->context, &status);
    uint8_t data[RPC__STATUS_BYTES_MAX];
    size_t len = rpc__status_encode(&status, data);
    grpc_slice body = grpc_slice_from_copied_buffer((const char *)data, len);
    rpc__call_answer(call,
                     &(struct rpc__answer){.code = GRPC_STATUS_OK, .has_body = true, .body = body});
}

/* GetReport, and others that ask for a part of the same. */
static grpc_slice encode_report(enum rpc__method_id method, const struct node_report *report) {
    if (method == RPC__GET_PLACEMENT)
        return rpc__placement_encode(report);
    if (method == RPC__GET_READ_RULES)
        return rpc__read_rules_encode(report);
    return rpc__report_encode(report);
}

void rpc__report_on_call(struct rpc_call *call) {
    const struct rpc_handlers *handlers = &call->queue->server->handlers;
    if (!has_empty_message(call)) {
        rpc__call_refuse(call, GRPC_STATUS_INVALID_ARGUMENT,
                         "the body is not the method's request");
        return;
    }
    if (!handlers->on_report) {
        rpc__call_refuse(call, GRPC_STATUS_UNIMPLEMENTED, "this server makes no reports");
        return;
    }
    struct node_report report;
    handlers->on_report(handlers->context, &report);
    rpc__call_answer(call, &(struct rpc__answer){.code = GRPC_STATUS_OK,
                                                 .has_body = true,
                                                 .body = encode_report(call->method, &report)});
}

void rpc__snapshot_on_call(struct rpc_call *call) {
    struct rpc_server *server = call->queue->server;
    const struct rpc_handlers *handlers = &server->handlers;
    if (!has_empty_message(call)) {
        rpc__call_refuse(call, GRPC_STATUS_INVALID_ARGUMENT,
                         "the body is not a SaveSnapshotRequest");
        return;
    }
    if (rpc__refuse_if_draining(call))
        return;
    if (atomic_fetch_add(&server->snapshots, 1) >= RPC__SNAPSHOTS_MAX) {
        atomic_fetch_sub(&server->snapshots, 1);
        rpc__call_refuse(call, GRPC_STATUS_RESOURCE_EXHAUSTED, "too many snapshots are being read");
        return;
    }
    struct rpc_stream *stream = rpc__save_snapshot_new(call);
    handlers->snapshots.on_save(handlers->snapshots.context, stream);
}

/* ClusterService.GetPage: the dashboard through the client port. */
#include "rpc/codec/codec_cluster.h"
#include "rpc/native/service.h"
#include "rpc/native/viewer.h"
#include "rpc/server/caller.h"
#include "rpc/server/send.h"

static void hand_over(struct rpc_call *call, const struct node_viewer *viewer) {
    struct rpc_server *server = call->queue->server;
    char authorization[sizeof AUTH_CALLER_SCHEME + AUTH_TOKEN_BYTES_MAX] = AUTH_CALLER_SCHEME;
    struct bytes request;
    if (!server->handlers.on_page) {
        rpc__call_refuse(call, GRPC_STATUS_UNIMPLEMENTED, "this server has no dashboard");
        return;
    }
    if (!rpc__page_request_decode(rpc__call_body(call), &request)) {
        rpc__call_refuse(call, GRPC_STATUS_INVALID_ARGUMENT, "the body is not a GetPageRequest");
        return;
    }
    if (rpc__refuse_if_crowded(call) || rpc__refuse_if_draining(call))
        return;
    bool has_caller = rpc__caller_sign(call, authorization + strlen(AUTH_CALLER_SCHEME));
    rpc__server_hold(server);
    enum status status = server->handlers.on_page(server->handlers.context, call, request,
                                                  has_caller ? authorization : NULL, viewer);
    if (status == STATUS_OK)
        return;
    rpc__call_refuse_status(call, status,
                            status == STATUS_INVALID ? "http_request: must be a GET or HEAD request"
                                                     : NULL);
    rpc__server_release(server);
}

void rpc__page_on_call(struct rpc_call *call) {
    rpc__viewer_find(call, hand_over);
}

void rpc_reply_page(struct rpc_call *call, struct bytes response) {
    struct rpc_server *server = call->queue->server;
    rpc__call_respond_with(call, rpc__page_response_encode(response));
    rpc__server_release(server);
}

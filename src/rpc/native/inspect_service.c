#include "rpc/native/inspect_service.h"

#include "rpc/codec/codec_inspect.h"
#include "rpc/server/call.h"

#include <stdlib.h>

static struct rpc__error decode(struct rpc_call *call, struct bytes body) {
    struct kv_inspection *inspection = calloc(1, sizeof *inspection);
    CHECK(inspection != NULL);
    call->request_memory = inspection;
    inspection->kind = *(const enum kv_inspection_kind *)call->method->codec;
    const char *problem = rpc__inspection_decode(body, inspection, &call->request);
    return (struct rpc__error){problem ? GRPC_STATUS_INVALID_ARGUMENT : GRPC_STATUS_OK, problem};
}

static struct rpc__error encode(const struct rpc_call *call, const struct kv_response *response,
                                grpc_slice *ret_body) {
    *ret_body = rpc__inspected_encode(call->request.inspection->kind, response->inspected);
    return (struct rpc__error){GRPC_STATUS_OK, NULL};
}

static const struct rpc__api api = {
    .decode = decode,
    .encode = encode,
    .error_of = rpc__plain_error_of,
    .stopping = "the server is stopping",
    .names_leader = true,
};

static const struct rpc__method methods[] = {
    {RPC__GET_USAGE, RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL, .on_call = rpc__kv_on_call,
     .flags = RPC__PIPELINED, .codec = &(const enum kv_inspection_kind){KV_INSPECT_USAGE}},
    {RPC__LIST_LOCKS, RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL, .on_call = rpc__kv_on_call,
     .flags = RPC__PIPELINED, .codec = &(const enum kv_inspection_kind){KV_INSPECT_LOCKS}},
    {RPC__LIST_CHANGES, RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL, .on_call = rpc__kv_on_call,
     .flags = RPC__PIPELINED, .codec = &(const enum kv_inspection_kind){KV_INSPECT_CHANGES}},
};

const struct rpc_service rpc__inspect_service = {
    .methods = methods,
    .method_count = sizeof methods / sizeof methods[0],
    .api = &api,
};

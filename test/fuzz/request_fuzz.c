/* Any bytes as a client's message in protobuf. The first byte chooses one of etcd's methods; the
 * native requests and the messages of streams are all tried. */
#include "fuzz/input.h"
#include "rpc/codec/codec.h"
#include "rpc/codec/codec_pipeline.h"
#include "rpc/etcd/codec_auth.h"
#include "rpc/etcd/codec_queue.h"
#include "rpc/etcd/codec_watch.h"
#include "rpc/etcd/range_wire.h"
#include "rpc/native/codec_watch.h"

static void read_etcd(const struct rpc__method *method, struct bytes body) {
    static const struct rpc__etcd_limits limits = {128, REQUEST_BYTES_MAX, 4 * TXN_OPS_MAX};
    const struct rpc__etcd_codec *codec = rpc__etcd_codec_of(method);
    struct kv_request request;
    void *memory = NULL;
    if (!codec->decode && !codec->decode_auth)
        return;
    struct rpc__error error = codec->decode_auth
                                  ? rpc__etcd_auth_decode(method, body, &request, &memory)
                                  : rpc__etcd_decode(method, &limits, body, &request, &memory);
    if (error.code == GRPC_STATUS_OK)
        (void)kv_request_check(&request); /* it reads what the request points to */
    else
        CHECK(error.detail != NULL);
    free(memory);
}

static void read_etcd_others(const struct rpc__method *method, struct bytes body) {
    struct rpc__candidate candidate;
    struct rpc__etcd_page page;
    if (rpc__etcd_is(method, RPC__ETCD_MEMBER_ADD) ||
        rpc__etcd_is(method, RPC__ETCD_MEMBER_UPDATE) ||
        rpc__etcd_is(method, RPC__ETCD_MEMBER_REMOVE))
        (void)rpc__etcd_decode_change(method, body, &(struct rpc_change){0});
    if (rpc__etcd_decode_candidate(method, body, &candidate))
        CHECK(candidate.name.len + candidate.value.len <= body.len);
    if (rpc__etcd_page_parse(body, &page))
        CHECK(page.items.len <= body.len);
}

static void read_native(enum kv_operation operation, struct bytes body) {
    struct kv_request request;
    if (rpc__decode_request(operation, body, &request))
        (void)kv_request_check(&request);
    free((void *)request.changes);
}

static void read_streams(struct bytes body) {
    enum rpc__etcd_watch_kind kind;
    struct rpc__pipelined_request part;
    (void)rpc__etcd_watch_decode(body, &kind, &(struct watch_wish){0});
    (void)rpc__watch_decode(body, &(struct rpc__watch_request){0});
    struct rpc__pipelined *parts = rpc__pipeline_request_parse(body);
    if (!parts)
        return;
    while (rpc__pipelined_next_request(parts, &part))
        CHECK(part.method.len + part.message.len <= body.len);
    rpc__pipelined_free(parts);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    static const enum kv_operation operations[] = {KV_PUT,  KV_DELETE,  KV_GET,
                                                   KV_SCAN, KV_ORIGINS, KV_REVISION_AT};
    if (len == 0)
        return 0;
    const struct bytes body = bytes_of(data + 1, len - 1);
    const struct rpc__method *method =
        &rpc__etcd_service.methods[data[0] % rpc__etcd_service.method_count];
    read_etcd(method, body);
    read_etcd_others(method, body);
    for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++)
        read_native(operations[i], body);
    read_streams(body);
    return 0;
}

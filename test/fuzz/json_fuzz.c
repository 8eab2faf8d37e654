/* Any bytes as the body of a request in JSON: its first byte chooses the method. */
#include "rpc/server/codec_json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    static const char *const paths[] = {"/etcdserverpb.KV/Range", "/etcdserverpb.KV/Txn",
                                        "/etcdserverpb.Watch/Watch", "/etcdserverpb.Auth/UserAdd"};
    static struct rpc__json *json;
    char problem[RPC__JSON_PROBLEM_BYTES_MAX];
    struct rpc__json_method method;
    grpc_slice message;
    if (json == NULL)
        json = rpc__json_new();
    if (len == 0)
        return 0;
    CHECK(rpc__json_find(json, paths[data[0] % 4], &method));
    const struct bytes text = bytes_of(data + 1, len - 1);
    CHECK(rpc__json_measure(text) <= text.len);
    if (rpc__json_read(json, &method, text, &message, problem) == STATUS_OK)
        grpc_slice_unref(message);
    return 0;
}

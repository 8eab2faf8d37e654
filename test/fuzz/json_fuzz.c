/* Any bytes as the body of a request in JSON: its first byte chooses the method. */
#include "gateway/splitter.h"
#include "rpc/server/codec_json.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    static const char *const paths[] = {"/etcdserverpb.KV/Range", "/etcdserverpb.KV/Txn",
                                        "/etcdserverpb.Watch/Watch", "/etcdserverpb.Auth/UserAdd"};
    static struct rpc_json *json;
    char problem[RPC_JSON_PROBLEM_BYTES_MAX];
    struct rpc_json_method method;
    size_t message_len = 0;
    if (json == NULL)
        json = rpc_json_new();
    if (len == 0)
        return 0;
    CHECK(rpc_json_find(json, paths[data[0] % 4], &method));
    const struct bytes text = bytes_of(data + 1, len - 1);
    CHECK(gateway__split(&(struct gateway__splitter){0}, text, true) <= text.len);
    free(rpc_json_read(json, &method, text, &message_len, problem));
    return 0;
}

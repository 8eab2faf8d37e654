#include "rpc/server/in_process.h"

#include "rpc/server/call.h"
#include "rpc/transport/connections.h"

bool rpc__call_is_json(const struct rpc_call *call) {
    return call->endpoint != NULL && call->endpoint->is_in_process &&
           rpc__call_agent_is(call, RPC_JSON_USER_AGENT);
}

size_t rpc__in_process_metadata(const struct rpc_call *call, const char *key, void *value,
                                size_t capacity) {
    if (call->endpoint == NULL || !call->endpoint->is_in_process)
        return 0;
    for (size_t i = 0; i < call->metadata.count; i++) {
        const grpc_metadata *entry = &call->metadata.metadata[i];
        size_t len = GRPC_SLICE_LENGTH(entry->value);
        if (grpc_slice_str_cmp(entry->key, key) == 0 && len <= capacity) {
            memcpy(value, GRPC_SLICE_START_PTR(entry->value), len);
            return len;
        }
    }
    return 0;
}

admission_client rpc_client_of_socket(int fd) {
    return rpc__connection_client(fd);
}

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
    struct bytes found = rpc__metadata_find(&call->metadata, key);
    if (found.len == 0 || found.len > capacity)
        return 0;
    memcpy(value, found.data, found.len);
    return found.len;
}

admission_client rpc_client_of_socket(int fd) {
    return rpc__connection_client(fd);
}

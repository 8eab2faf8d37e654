/* The call object, and what can be asked of any call. */
#include "rpc/server/call.h"

#include "rpc/server/caller.h"
#include "rpc/server/in_process.h"
#include "rpc/transport/credentials.h"

#include <grpc/support/alloc.h>
#include <stdio.h>
#include <stdlib.h>

struct rpc_call *rpc__call_new(struct rpc__queue *queue) {
    size_t bytes = sizeof(struct rpc_call) + queue->server->user_bytes;
    struct rpc_call *call = LIST_FIRST(&queue->free_calls);
    if (call != NULL) {
        LIST_REMOVE(call, place);
        queue->free_count--;
    } else {
        call = malloc(bytes);
        CHECK(call != NULL); /* gRPC itself ends the process when memory is gone */
    }
    memset(call, 0, bytes);
    call->queue = queue;
    call->reply.type = GRPC_BB_RAW;
    grpc_slice_buffer_init(&call->reply.data.raw.slice_buffer);
    return call;
}

/* gRPC says "ipv4:10.0.0.1:4321", "ipv6:%5B::1%5D:4321" or "unix:PATH". Older releases have plain
 * brackets. */
void rpc__call_address(const struct rpc_call *call,
                       char ret_address[static NODE_CLIENT_BYTES_MAX]) {
    size_t len =
        rpc__in_process_metadata(call, RPC_CLIENT_HOST, ret_address, NODE_CLIENT_BYTES_MAX - 1);
    char *peer = len == 0 && call->grpc != NULL ? grpc_call_get_peer(call->grpc) : NULL;
    ret_address[len] = '\0';
    if (peer != NULL && strrchr(peer, ':') != NULL) {
        const char *host = strncmp(peer, "ipv", 3) == 0 ? peer + strlen("ipv4:") : peer;
        host += strncmp(host, "%5B", 3) == 0 ? 3 : *host == '[';
        *strrchr(peer, ':') = '\0';
        len = strnlen(host, NODE_CLIENT_BYTES_MAX - 1); /* snprintf() would add 0.5 % to a get */
        memcpy(ret_address, host, len);
        ret_address[len] = '\0';
    }
    ret_address[strcspn(ret_address, "%]")] = '\0';
    gpr_free(peer);
}

size_t rpc__call_certificate_name(const struct rpc_call *call, uint8_t *name, size_t capacity) {
    if (call->endpoint == NULL || call->endpoint->is_in_process)
        return rpc__in_process_metadata(call, RPC_CLIENT_NAME, name, capacity);
    return rpc__credentials_common_name(call->grpc, name, capacity);
}

/* Returns the message as one slice, merging and freeing its pieces if there are several. */
static const grpc_slice *message_of(struct rpc_call *call) {
    if (call->payload->data.raw.slice_buffer.count != 1) {
        grpc_slice whole = rpc__message_take(call->payload);
        call->payload = grpc_raw_byte_buffer_create(&whole, 1);
        grpc_slice_unref(whole);
    }
    return &call->payload->data.raw.slice_buffer.slices[0];
}

struct bytes rpc__call_body(struct rpc_call *call) {
    return call->payload != NULL ? rpc__slice_bytes(message_of(call)) : bytes_of(NULL, 0);
}

grpc_slice rpc__call_message_ref(struct rpc_call *call) {
    return grpc_slice_ref(*message_of(call));
}

void *rpc_call_context(const struct rpc_call *call) {
    return call->queue->server->handlers.context;
}

struct rpc_server *rpc_call_server(const struct rpc_call *call) {
    return call->queue->server;
}

struct rpc_call *rpc__call_inside(struct rpc__queue *queue, struct rpc__route *route,
                                  struct rpc__caller *caller, grpc_slice message,
                                  rpc__on_answer *on_answer, void *asker) {
    struct rpc_call *call = rpc__call_new(queue);
    rpc__call_to_phase(call, RPC__PHASE_FREE, RPC__PHASE_OPEN);
    call->route = route;
    call->method = route->method;
    call->caller = rpc__caller_ref(caller);
    call->payload = grpc_raw_byte_buffer_create(&message, 1);
    call->deadline = gpr_inf_future(GPR_CLOCK_MONOTONIC);
    call->on_answer = on_answer;
    call->asker = asker;
    call->begun = gpr_now(GPR_CLOCK_MONOTONIC);
    return call;
}

const char *rpc__call_keep_detail(struct rpc_call *call, const char *detail) {
    char *copy = strdup(detail);
    CHECK(copy != NULL);
    free(call->detail);
    call->detail = copy;
    return copy;
}

bool rpc__call_agent_is(const struct rpc_call *call, const char *prefix) {
    struct bytes agent = rpc__metadata_find(&call->metadata, "user-agent");
    return agent.len >= strlen(prefix) && memcmp(agent.data, prefix, strlen(prefix)) == 0;
}

bool rpc__call_needs_leader(const struct rpc_call *call) {
    return bytes_equal(rpc__metadata_find(&call->metadata, "hasleader"), bytes_of_text("true"));
}

bool rpc_call_is_forwarded(const struct rpc_call *call) {
    return call->is_forwarded || rpc__metadata_find(&call->metadata, RPC__FORWARDED).data != NULL;
}

size_t rpc__call_metadata_bytes(const struct rpc_call *call) {
    size_t bytes = 0;
    for (const grpc_metadata *entry = call->metadata.metadata;
         entry < call->metadata.metadata + call->metadata.count; entry++)
        bytes +=
            2 * sizeof *entry + GRPC_SLICE_LENGTH(entry->key) + GRPC_SLICE_LENGTH(entry->value);
    return bytes;
}

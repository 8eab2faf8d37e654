#include "rpc/server/sender.h"

#include "base/wire.h"
#include "rpc/server/caller.h"
#include "rpc/server/in_process.h"

/* The name shares the memory of the login's user, which takes precedence. */
static void set_sender(struct rpc_call *call, struct ip address, struct bytes name,
                       struct bytes message) {
    struct rpc__caller *caller = rpc__caller_own(call);
    message.len = least(message.len, sizeof caller->message);
    if (message.len > 0)
        message.data = memcpy(caller->message, message.data, message.len);
    caller->sender = (struct kv_sender){.address = address, .message = message};
    if (caller->login.caller.user.len > 0 || name.len == 0)
        return;
    memcpy(caller->login.user, name.data, name.len);
    caller->sender.name = bytes_of(caller->login.user, name.len);
}

static size_t copy_certificate_name(const struct rpc_call *call,
                                    uint8_t ret_name[static KEY_BYTES_MAX]) {
    return rpc__call_is_json(call)
               ? rpc__in_process_metadata(call, RPC_JSON_CLIENT_NAME, ret_name, KEY_BYTES_MAX)
               : rpc__call_certificate_name(call, ret_name, KEY_BYTES_MAX);
}

bool rpc__is_from_member(const struct rpc_call *call) {
    struct bytes ticket = rpc__metadata_find(&call->metadata, RPC__TICKET);
    return ticket.len > 0 &&
           rpc__linked_nodes_have_ticket(&call->queue->server->linked_nodes, ticket);
}

void rpc__sender_find(struct rpc_call *call) {
    uint8_t name[KEY_BYTES_MAX];
    if (call->grpc == NULL)
        return;
    if (rpc__is_from_member(call)) {
        rpc__sender_take(call, rpc__metadata_find(&call->metadata, RPC__SENDER));
        return;
    }
    bool has_user = rpc__caller_of(call->caller).user.len > 0;
    char address[NODE_CLIENT_BYTES_MAX];
    rpc__call_address(call, address);
    set_sender(call, ip_parse(address),
               bytes_of(name, has_user ? 0 : copy_certificate_name(call, name)),
               rpc__metadata_find(&call->metadata, RPC__MESSAGE));
}

struct bytes rpc__sender_encode(const struct rpc_call *call,
                                uint8_t memory[static RPC__SENDER_BYTES_MAX]) {
    const struct kv_sender *sender = &call->request.sender;
    struct wire_writer w = wire_writer_of(memory, RPC__SENDER_BYTES_MAX);
    if (call->has_request && rpc__needs_sender(&call->request)) {
        wire_put_bytes(&w, bytes_of(sender->address.data, sender->address.len));
        wire_put_bytes(&w, sender->name);
        wire_put(&w, sender->message.data, sender->message.len);
    }
    return bytes_of(memory, w.len);
}

void rpc__sender_take(struct rpc_call *call, struct bytes encoded) {
    struct wire_reader r = wire_reader_of(encoded);
    struct ip address;
    bool is_address = ip_of_bytes(wire_get_bytes(&r), &address);
    struct bytes name = wire_get_bytes(&r);
    if (is_address && !r.has_failed && name.len <= KEY_BYTES_MAX)
        set_sender(call, address, name, bytes_of(r.data, r.len));
}

/* The initial metadata of a link. The node that dials chooses the ticket, and the other one repeats
 * it. */
#include "auth/auth.h"
#include "base/wire.h"
#include "rpc/peer/link.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>

/* The sender's auth_enabled_revision(), in 8 bytes. */
#define AUTH_REVISION "phalanx-auth-bin"

static void add(struct rpc__link_metadata *metadata, const char *key, struct bytes value) {
    metadata->entries[metadata->count++] =
        (grpc_metadata){.key = grpc_slice_from_static_string(key),
                        .value =
                            grpc_slice_from_copied_buffer((const char *)value.data, value.len)};
}

static void choose_ticket(struct rpc__linked_node *node) {
    uint64_t random[2];
    CHECK(getrandom(random, sizeof random, 0) == (ssize_t)sizeof random);
    snprintf(node->ticket, sizeof node->ticket, "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
}

grpc_op rpc__link_metadata_init(struct rpc_link *link, struct rpc__link_metadata *metadata) {
    struct auth *auth = link->server->auth;
    uint8_t revision[8] = {0};
    struct wire_writer w = wire_writer_of(revision, sizeof revision);
    wire_put_u64(&w, auth != NULL ? (uint64_t)auth_enabled_revision(auth) : 0);
    metadata->count = 0;
    if (link->dial != NULL)
        choose_ticket(&link->node);
    else
        add(metadata, RPC__EXCHANGE_MARK, bytes_of_text("1"));
    add(metadata, RPC__TICKET, bytes_of_text(link->node.ticket));
    add(metadata, AUTH_REVISION, bytes_of(revision, sizeof revision));
    return (grpc_op){.op = GRPC_OP_SEND_INITIAL_METADATA,
                     .data.send_initial_metadata = {.count = metadata->count,
                                                    .metadata = metadata->entries}};
}

void rpc__link_metadata_close(struct rpc__link_metadata *metadata) {
    for (size_t i = 0; i < metadata->count; i++)
        grpc_slice_unref(metadata->entries[i].value);
}

void rpc__link_metadata_read(struct rpc_link *link, const grpc_metadata_array *metadata) {
    struct rpc__linked_node *node = &link->node;
    struct bytes ticket = rpc__metadata_find(metadata, RPC__TICKET);
    struct wire_reader r = wire_reader_of(rpc__metadata_find(metadata, AUTH_REVISION));
    node->auth_revision = (int64_t)wire_get_u64(&r);
    if (ticket.len == RPC__TICKET_LEN)
        memcpy(node->ticket, ticket.data, ticket.len);
    /* The ticket is sent back, and gRPC refuses to send some characters that it accepts. */
    if (ticket.len != RPC__TICKET_LEN || strspn(node->ticket, "0123456789abcdef") != ticket.len)
        node->ticket[0] = '\0';
}

const char *rpc_link_ticket(const struct rpc_link *link) {
    return link->node.ticket;
}

#include "rpc/server/access.h"

#include "auth/access.h"
#include "kv/values.h"
#include "rpc/client/codec_client.h"
#include "rpc/server/caller.h"

struct reading {
    const struct rpc_call *call;
    bool may_be_denied;
    struct auth_reader reader; /* `from` is null until there is a first span */
    char address[NODE_CLIENT_BYTES_MAX];
};

/* A forwarded inspection and the requests of a lock or an election know their client's address only
 * as their sender. */
static void find_reader(struct reading *reading) {
    const struct rpc_call *call = reading->call;
    const bool is_http = call->endpoint != nullptr && call->endpoint->is_in_process;
    reading->reader = (struct auth_reader){.user = rpc__caller_of(call->caller).user,
                                           .from = reading->address,
                                           .via = is_http ? "http" : "grpc"};
    if (call->origin != nullptr) {
        reading->reader.from = call->origin->identity.address;
        reading->reader.via = call->origin->via;
    } else if (call->has_request && call->request.sender.address.len > 0) {
        reading->reader.from = ip_text(&call->request.sender.address, reading->address);
    } else {
        rpc__call_address(call, reading->address);
    }
}

static void note_span(void *context, const struct kv_span *span) {
    struct reading *reading = context;
    if (reading->reader.from == nullptr)
        find_reader(reading);
    if (!reading->may_be_denied || !auth_access_is_denied(reading->reader.user, span))
        auth_access_note(&reading->reader, span);
}

static void note_request(const struct rpc_call *call, const struct kv_response *response,
                         bool may_be_denied) {
    struct reading reading = {.call = call, .may_be_denied = may_be_denied};
    kv_request_values(&call->request, response, note_span, &reading);
}

/* Only the response tells which ranges were denied, and it may have come from another node. One
 * that is sent in pieces is judged by its request and the user's permissions. */
static void note_first_pages(struct rpc_call *call, const struct rpc__answer *answer) {
    struct rpc__memory *memory = rpc__memory_new();
    struct kv_response response;
    const bool is_decoded = memory != nullptr && call->reply.data.raw.slice_buffer.length == 0 &&
                            rpc__etcd_client_decode(memory, rpc__slice_bytes(&answer->body), KV_TXN,
                                                    &response) == STATUS_OK;
    note_request(call, is_decoded ? &response : nullptr, !is_decoded);
    if (memory != nullptr)
        rpc__memory_free(memory);
}

static void note_anonymous_span(void *, const struct kv_span *) {
    auth_access_note_anonymous();
}

/* Which keys does not matter, so a transaction is not decoded. */
static void note_anonymous(const struct kv_request *request, bool is_txn) {
    if (is_txn)
        auth_access_note_anonymous();
    else
        kv_request_values(request, nullptr, note_anonymous_span, nullptr);
}

void rpc__access_note_answer(struct rpc_call *call, const struct rpc__answer *answer) {
    const struct kv_request *request = &call->request;
    const bool is_ok = answer->code == GRPC_STATUS_OK;
    const bool is_txn = request->operation == KV_TXN || request->operation == KV_READ_TXN;
    const bool has_user = request->caller.user.len > 0;
    /* Even a transaction that fails can tell how a value compared: by its error, or its writes. */
    if (!is_ok && !(is_txn && has_user))
        return;
    if (!has_user && !rpc__has_auth(call->queue->server)) {
        note_anonymous(request, is_txn);
        return;
    }
    if (rpc_call_is_forwarded(call)) /* such a call has a user only if a member has signed it */
        return;
    if (is_ok && request->operation == KV_READ_TXN && request->page_bytes > 0)
        note_first_pages(call, answer);
    else
        note_request(call, nullptr, !is_ok);
}

void rpc__access_note_inspection(struct rpc_call *call, const struct kv_response *response) {
    CHECK(call->has_request && call->request.operation == KV_INSPECT);
    note_request(call, response, false);
}

void rpc__access_note_snapshot(struct rpc_call *call) {
    note_span(&(struct reading){.call = call},
              &(struct kv_span){kv_smallest_key(), kv_smallest_key()});
}

void rpc__access_note_stream(const struct rpc__origin *stream, const struct kv_span *span) {
    auth_access_note(&(struct auth_reader){stream->identity.user, stream->identity.address,
                                           stream->via},
                     span);
}

/* Any bytes as a message of another node: what decodes is within the bounds, and a Raft message
 * or a note says the same after another round. */
#include "peers/digest.h"
#include "peers/relayed_note.h"
#include "rpc/peer/codec_raft.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_again(const struct raft_message *m) {
    bool is_append = m->kind == RAFT_APPEND;
    size_t count = is_append ? m->append.count : 0;
    grpc_slice slice = rpc__raft_message_encode(m, is_append ? m->append.entries : NULL, count);
    struct rpc__exchange *again =
        rpc__exchange_parse(bytes_of(GRPC_SLICE_START_PTR(slice), GRPC_SLICE_LENGTH(slice)));
    struct rpc__frame frame;
    CHECK(again != NULL && again->frame_count == 1);
    CHECK(rpc__exchange_frame(again, 0, &frame) == STATUS_OK);
    CHECK(frame.kind == RPC__FRAME_MESSAGE && frame.message.kind == m->kind);
    CHECK(frame.message.term == m->term && (!is_append || frame.message.append.count == count));
    CHECK(frame.message.from_nonce == m->from_nonce && frame.message.to_nonce == m->to_nonce);
    rpc__exchange_free(again);
    grpc_slice_unref(slice);
}

static void check_request(const struct rpc__pipelined_request *request) {
    grpc_slice slice = rpc__request_frame_encode(request);
    struct rpc__exchange *again =
        rpc__exchange_parse(bytes_of(GRPC_SLICE_START_PTR(slice), GRPC_SLICE_LENGTH(slice)));
    struct rpc__frame frame;
    CHECK(again != NULL && rpc__exchange_frame(again, 0, &frame) == STATUS_OK);
    CHECK(frame.kind == RPC__FRAME_REQUEST && frame.request.is_detour == request->is_detour);
    rpc__exchange_free(again);
    grpc_slice_unref(slice);
}

/* The bytes of any note are read as those of a digest, and as those of a relayed note. */
static void check_note(struct bytes bytes) {
    struct node_digest digest;
    struct relayed_note relayed;
    if (digest_decode(bytes, &digest) == STATUS_OK)
        CHECK(digest.detour_count <= MEMBERS_MAX && digest.waiting_count <= MEMBERS_MAX);
    if (!relayed_note_get(bytes, &relayed))
        return;
    uint8_t *again = malloc(bytes.len);
    CHECK(again != NULL && relayed.note.len > 0);
    struct wire_writer w = wire_writer_of(again, bytes.len);
    relayed_note_put(&w, &relayed);
    CHECK(!w.has_failed && bytes_equal(bytes_of(again, w.len), bytes));
    free(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rpc__exchange *exchange = rpc__exchange_parse(bytes_of(data, size));
    if (exchange == NULL)
        return 0;
    for (size_t i = 0; i < exchange->frame_count; i++) {
        struct rpc__frame frame;
        if (rpc__exchange_frame(exchange, i, &frame) != STATUS_OK)
            continue;
        if (frame.kind == RPC__FRAME_MESSAGE)
            check_again(&frame.message);
        else if (frame.kind == RPC__FRAME_REQUEST)
            check_request(&frame.request);
        else if (frame.kind == RPC__FRAME_BYTES)
            check_note(frame.bytes);
    }
    rpc__exchange_free(exchange);
    return 0;
}

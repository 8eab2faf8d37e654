/* Any bytes as a change, a list of members, or a part of a snapshot's transfer: what decodes is
 * within the bounds, and a change says the same after another round. */
#include "rpc/codec/codec_cluster.h"
#include "rpc/peer/codec_install.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_change(enum rpc_change_kind kind, struct bytes body) {
    struct rpc_change change;
    struct rpc_change again;
    if (rpc__change_decode(kind, body, &change) != NULL)
        return;
    grpc_slice slice = rpc__change_encode(&change);
    struct bytes encoded = bytes_of(GRPC_SLICE_START_PTR(slice), GRPC_SLICE_LENGTH(slice));
    CHECK(rpc__change_decode(kind, encoded, &again) == NULL);
    CHECK(again.kind == kind && again.member.id == change.member.id);
    CHECK(strcmp(again.member.name, change.member.name) == 0);
    grpc_slice_unref(slice);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static struct rpc_members members;
    struct bytes body = bytes_of(data, size);
    struct rpc_install_head head;
    struct bytes chunk;
    raft_index index;
    for (int kind = RPC_CHANGE_ADD; kind <= RPC_CHANGE_TRANSFER; kind++)
        check_change((enum rpc_change_kind)kind, body);
    if (rpc__members_decode(body, &members) == STATUS_OK)
        CHECK(members.count <= MEMBERS_MAX);
    if (rpc__install_head_decode(body, &head) == STATUS_OK)
        CHECK(head.index != 0 && head.index_term <= head.term);
    if (rpc__install_chunk_decode(body, &chunk) == STATUS_OK)
        CHECK(chunk.len == 0 || (chunk.data >= data && chunk.data + chunk.len <= data + size));
    (void)!rpc__install_answer_decode(body, &index);
    return 0;
}

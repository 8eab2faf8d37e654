#include "rpc/codec/codec_backup.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/cluster.upb.h"

grpc_slice rpc__ticket_encode(uint64_t ticket) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_TakeBackupRequest *request = phalanx_v1_TakeBackupRequest_new(arena);
    size_t size = 0;
    CHECK(request != NULL);
    phalanx_v1_TakeBackupRequest_set_ticket(request, ticket);
    const char *data = phalanx_v1_TakeBackupRequest_serialize(request, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

bool rpc__ticket_decode(struct bytes body, uint64_t *ret_ticket) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_TakeBackupRequest *request =
        RPC__PARSE(phalanx_v1_TakeBackupRequest, body, arena);
    if (request != NULL)
        *ret_ticket = phalanx_v1_TakeBackupRequest_ticket(request);
    upb_Arena_Free(arena);
    return request != NULL;
}

grpc_slice rpc__taking_encode(const struct node_backup_taking *taking) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_TakeBackupResponse *to = phalanx_v1_TakeBackupResponse_new(arena);
    size_t size = 0;
    CHECK(to != NULL);
    phalanx_v1_TakeBackupResponse_set_ticket(to, taking->ticket);
    phalanx_v1_TakeBackupResponse_set_is_done(to, taking->is_done);
    phalanx_v1_TakeBackupResponse_set_revision(to, taking->revision);
    phalanx_v1_TakeBackupResponse_set_bytes(to, taking->bytes);
    phalanx_v1_TakeBackupResponse_set_problem(to, upb_StringView_FromString(taking->problem));
    const char *data = phalanx_v1_TakeBackupResponse_serialize(to, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

bool rpc__taking_decode(struct bytes body, struct node_backup_taking *ret_taking) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_TakeBackupResponse *from =
        RPC__PARSE(phalanx_v1_TakeBackupResponse, body, arena);
    bool is_valid = from != NULL && rpc__take_text(phalanx_v1_TakeBackupResponse_problem(from),
                                                   ret_taking->problem, sizeof ret_taking->problem);
    if (is_valid) {
        ret_taking->ticket = phalanx_v1_TakeBackupResponse_ticket(from);
        ret_taking->is_done = phalanx_v1_TakeBackupResponse_is_done(from);
        ret_taking->revision = phalanx_v1_TakeBackupResponse_revision(from);
        ret_taking->bytes = phalanx_v1_TakeBackupResponse_bytes(from);
    }
    upb_Arena_Free(arena);
    return is_valid;
}

#include "rpc/codec/codec_origin.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/kv.upb.h"

#include <stdlib.h>

_Static_assert(phalanx_v1_CAUSE_LEASE_EXPIRED == phalanx_v1_CAUSE_REQUEST + KV_CAUSE_LEASE_EXPIRED,
               "the same order");
_Static_assert((int)phalanx_v1_MOMENT_AMBIGUOUS == (int)KV_MOMENT_AMBIGUOUS, "the same values");

/* ---- GetOrigins ---------------------------------------------------------------------------- */

char *rpc__origins_request_encode(const struct kv_request *request, upb_Arena *arena,
                                  size_t *ret_size) {
    phalanx_v1_GetOriginsRequest *message = phalanx_v1_GetOriginsRequest_new(arena);
    CHECK(message != NULL);
    for (size_t i = 0; i < request->change_count; i++) {
        phalanx_v1_KeyChange *change = phalanx_v1_GetOriginsRequest_add_changes(message, arena);
        CHECK(change != NULL);
        phalanx_v1_KeyChange_set_key(change, rpc__view_of(request->changes[i].key));
        phalanx_v1_KeyChange_set_revision(change, request->changes[i].revision);
    }
    return phalanx_v1_GetOriginsRequest_serialize(message, arena, ret_size);
}

bool rpc__origins_request_decode(struct bytes body, upb_Arena *arena, struct kv_request *request) {
    const phalanx_v1_GetOriginsRequest *message =
        RPC__PARSE(phalanx_v1_GetOriginsRequest, body, arena);
    if (message == NULL)
        return false;
    const phalanx_v1_KeyChange *const *from =
        phalanx_v1_GetOriginsRequest_changes(message, &request->change_count);
    if (request->change_count == 0 || request->change_count > KV_ORIGINS_MAX)
        return true; /* kv_request_check() refuses too many */
    struct kv_key_change *changes = malloc(request->change_count * sizeof *changes);
    CHECK(changes != NULL);
    for (size_t i = 0; i < request->change_count; i++) {
        upb_StringView key = phalanx_v1_KeyChange_key(from[i]);
        changes[i].key = rpc__bytes_in_body(body, key.data, key.size);
        changes[i].revision = phalanx_v1_KeyChange_revision(from[i]);
    }
    request->changes = changes;
    return true;
}

static void fill_origin(phalanx_v1_Origin *to, const struct kv_origin *from, upb_Arena *arena) {
    char *address = upb_Arena_Malloc(arena, IP_TEXT_BYTES);
    CHECK(address != NULL);
    phalanx_v1_Origin_set_time_ms(to, from->at_ms);
    phalanx_v1_Origin_set_user(to, rpc__view_of(from->user));
    phalanx_v1_Origin_set_address(to, upb_StringView_FromString(ip_text(&from->address, address)));
    phalanx_v1_Origin_set_cause(to, phalanx_v1_CAUSE_REQUEST + (int32_t)from->cause);
}

char *rpc__origins_encode(const struct kv_response *response, upb_Arena *arena, upb_Arena *bytes,
                          size_t *ret_size) {
    phalanx_v1_GetOriginsResponse *message = phalanx_v1_GetOriginsResponse_new(arena);
    CHECK(message != NULL);
    for (size_t i = 0; i < response->origin_count; i++) {
        phalanx_v1_Origin *origin = phalanx_v1_GetOriginsResponse_add_origins(message, arena);
        CHECK(origin != NULL);
        if (response->origins[i].at_ms != 0)
            fill_origin(origin, &response->origins[i], arena);
    }
    return phalanx_v1_GetOriginsResponse_serialize(message, bytes, ret_size);
}

/* A later version's cause counts as a request. */
static struct kv_origin origin_of(const phalanx_v1_Origin *from) {
    char address[IP_TEXT_BYTES];
    int32_t cause = phalanx_v1_Origin_cause(from);
    struct kv_origin origin = {.at_ms = phalanx_v1_Origin_time_ms(from),
                               .user = rpc__bytes_of(phalanx_v1_Origin_user(from))};
    if (cause >= phalanx_v1_CAUSE_REQUEST && cause <= phalanx_v1_CAUSE_LEASE_EXPIRED)
        origin.cause = (enum kv_cause)(cause - phalanx_v1_CAUSE_REQUEST);
    if (rpc__take_text(phalanx_v1_Origin_address(from), address, sizeof address))
        origin.address = ip_parse(address);
    return origin;
}

bool rpc__origins_decode(struct bytes body, upb_Arena *arena, struct kv_response *ret_response) {
    const phalanx_v1_GetOriginsResponse *message =
        RPC__PARSE(phalanx_v1_GetOriginsResponse, body, arena);
    if (message == NULL)
        return false;
    size_t count = 0;
    const phalanx_v1_Origin *const *from = phalanx_v1_GetOriginsResponse_origins(message, &count);
    struct kv_origin *origins = upb_Arena_Malloc(arena, (count + 1) * sizeof *origins);
    CHECK(origins != NULL);
    for (size_t i = 0; i < count; i++)
        origins[i] = origin_of(from[i]);
    *ret_response = (struct kv_response){.origins = origins, .origin_count = count};
    return true;
}

/* ---- FindRevision -------------------------------------------------------------------------- */

char *rpc__moment_request_encode(const struct kv_request *request, upb_Arena *arena,
                                 size_t *ret_size) {
    phalanx_v1_FindRevisionRequest *message = phalanx_v1_FindRevisionRequest_new(arena);
    CHECK(message != NULL);
    phalanx_v1_FindRevisionRequest_set_time_ms(message, request->wall_at_ms);
    if (request->is_stale)
        phalanx_v1_FindRevisionRequest_set_consistency(message, phalanx_v1_CONSISTENCY_STALE);
    return phalanx_v1_FindRevisionRequest_serialize(message, arena, ret_size);
}

bool rpc__moment_request_decode(struct bytes body, upb_Arena *arena, struct kv_request *request) {
    const phalanx_v1_FindRevisionRequest *message =
        RPC__PARSE(phalanx_v1_FindRevisionRequest, body, arena);
    if (message == NULL)
        return false;
    request->wall_at_ms = phalanx_v1_FindRevisionRequest_time_ms(message);
    request->is_stale =
        phalanx_v1_FindRevisionRequest_consistency(message) == phalanx_v1_CONSISTENCY_STALE;
    return true;
}

char *rpc__moment_encode(const struct kv_response *response, upb_Arena *arena, upb_Arena *bytes,
                         size_t *ret_size) {
    const struct kv_moment *moment = &response->moment;
    phalanx_v1_FindRevisionResponse *message = phalanx_v1_FindRevisionResponse_new(arena);
    CHECK(message != NULL);
    phalanx_v1_FindRevisionResponse_set_moment(message, (int32_t)moment->kind);
    phalanx_v1_FindRevisionResponse_set_revision(message, moment->revision);
    phalanx_v1_FindRevisionResponse_set_time_ms(message, moment->at_ms);
    phalanx_v1_FindRevisionResponse_set_last_revision(message, moment->last_revision);
    phalanx_v1_FindRevisionResponse_set_newest(message, moment->is_newest);
    phalanx_v1_FindRevisionResponse_set_deleted(message, moment->is_delete);
    return phalanx_v1_FindRevisionResponse_serialize(message, bytes, ret_size);
}

bool rpc__moment_decode(struct bytes body, upb_Arena *arena, struct kv_response *ret_response) {
    const phalanx_v1_FindRevisionResponse *message =
        RPC__PARSE(phalanx_v1_FindRevisionResponse, body, arena);
    if (message == NULL)
        return false;
    uint32_t kind = (uint32_t)phalanx_v1_FindRevisionResponse_moment(message);
    *ret_response = (struct kv_response){
        .moment = {
            .kind = kind <= KV_MOMENT_AMBIGUOUS ? (enum kv_moment_kind)kind : KV_MOMENT_UNKNOWN,
            .revision = phalanx_v1_FindRevisionResponse_revision(message),
            .at_ms = phalanx_v1_FindRevisionResponse_time_ms(message),
            .last_revision = phalanx_v1_FindRevisionResponse_last_revision(message),
            .is_newest = phalanx_v1_FindRevisionResponse_newest(message),
            .is_delete = phalanx_v1_FindRevisionResponse_deleted(message),
        }};
    return true;
}

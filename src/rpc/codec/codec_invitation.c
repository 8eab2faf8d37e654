/* The messages of SetInvitation and GetInvitation. */
#include "node/invited.h"
#include "rpc/codec/codec_cluster.h"
#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

/* The fields that the cluster stores, in a message of either type. */
#define MAP_STORED(type, certificate) \
    ((void)RPC__MAP_TEXT(type, serial, (certificate)->serial), \
     (void)RPC__MAP_TEXT(type, issuer, (certificate)->issuer), \
     RPC__MAP(type, issued_at_ms, (certificate)->issued_at_ms), \
     RPC__MAP(type, expires_at_s, (certificate)->expires_at_s))

/* ---- SetInvitationRequest -------------------------------------------------------------------- */

static void map_invitation(struct rpc__map *m, phalanx_v1_SetInvitationRequest *message,
                           struct node_certificate *certificate) {
    (void)RPC__MAP_TEXT(SetInvitationRequest, user, certificate->user);
    MAP_STORED(SetInvitationRequest, certificate);
}

grpc_slice rpc__invitation_encode(const struct node_certificate *certificate) {
    struct rpc__map m;
    map_invitation(&m, RPC__MAP_NEW(&m, SetInvitationRequest),
                   (struct node_certificate *)certificate);
    return rpc__map_encode(&m);
}

const char *rpc__invitation_decode(struct bytes body, struct node_certificate *ret_certificate) {
    struct rpc__map m;
    *ret_certificate = (struct node_certificate){0};
    map_invitation(&m, RPC__MAP_PARSE(&m, SetInvitationRequest, body), ret_certificate);
    return rpc__map_finish(&m);
}

/* ---- GetInvitationRequest -------------------------------------------------------------------- */

static void map_user(struct rpc__map *m, phalanx_v1_GetInvitationRequest *message,
                     struct node_certificate *certificate) {
    (void)RPC__MAP_TEXT(GetInvitationRequest, user, certificate->user);
}

grpc_slice rpc__invited_user_encode(const struct node_certificate *certificate) {
    struct rpc__map m;
    map_user(&m, RPC__MAP_NEW(&m, GetInvitationRequest), (struct node_certificate *)certificate);
    return rpc__map_encode(&m);
}

const char *rpc__invited_user_decode(struct bytes body, struct node_certificate *ret_certificate) {
    struct rpc__map m;
    *ret_certificate = (struct node_certificate){0};
    map_user(&m, RPC__MAP_PARSE(&m, GetInvitationRequest, body), ret_certificate);
    return rpc__map_finish(&m);
}

/* ---- GetInvitationResponse ------------------------------------------------------------------- */

static void map_stored(struct rpc__map *m, phalanx_v1_GetInvitationResponse *message,
                       struct node_certificate *certificate) {
    MAP_STORED(GetInvitationResponse, certificate);
}

grpc_slice rpc__stored_invitation_encode(const struct kv_response *response) {
    struct rpc__map m;
    struct node_certificate certificate = invited_of_value(
        response->auth.name_count > 0 ? response->auth.names[0] : bytes_of_text(""));
    map_stored(&m, RPC__MAP_NEW(&m, GetInvitationResponse), &certificate);
    return rpc__map_encode(&m);
}

const char *rpc__stored_invitation_decode(struct bytes body, struct node_certificate *certificate) {
    struct rpc__map m;
    map_stored(&m, RPC__MAP_PARSE(&m, GetInvitationResponse, body), certificate);
    return rpc__map_finish(&m);
}

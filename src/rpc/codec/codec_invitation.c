/* SetInvitationRequest. The request and the response of GetInvitation each have some of its
 * fields, with the same numbers. */
#include "node/invited.h"
#include "rpc/codec/codec_cluster.h"
#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

static void map_invitation(struct rpc__map *m, phalanx_v1_SetInvitationRequest *message,
                           struct node_certificate *certificate) {
    (void)RPC__MAP_TEXT(SetInvitationRequest, user, certificate->user);
    (void)RPC__MAP_TEXT(SetInvitationRequest, serial, certificate->serial);
    (void)RPC__MAP_TEXT(SetInvitationRequest, issuer, certificate->issuer);
    RPC__MAP(SetInvitationRequest, issued_at_ms, certificate->issued_at_ms);
    RPC__MAP(SetInvitationRequest, expires_at_s, certificate->expires_at_s);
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

grpc_slice rpc__stored_invitation_encode(const struct kv_response *response) {
    const struct node_certificate certificate = invited_of_value(
        response->auth.name_count > 0 ? response->auth.names[0] : bytes_of_text(""));
    return rpc__invitation_encode(&certificate);
}

#include "rpc/codec/codec_clients.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/cluster.upb.h"

static void put_row(const struct node_client_row *from, phalanx_v1_ClientLoad *to) {
    CHECK(to != NULL);
    phalanx_v1_ClientLoad_set_address(to, upb_StringView_FromString(from->address));
    phalanx_v1_ClientLoad_set_user(to, rpc__view_of(bytes_of(from->user, from->user_len)));
    phalanx_v1_ClientLoad_set_calls(to, from->measures[NODE_CALLS]);
    phalanx_v1_ClientLoad_set_messages(to, from->measures[NODE_MESSAGES]);
    phalanx_v1_ClientLoad_set_bytes(to, from->measures[NODE_BYTES]);
    phalanx_v1_ClientLoad_set_wait_us(to, from->measures[NODE_WAIT_US]);
    phalanx_v1_ClientLoad_set_streams(to, from->measures[NODE_STREAMS]);
    phalanx_v1_ClientLoad_set_watches(to, from->measures[NODE_WATCHES]);
}

static void put_certificate(const struct node_client_certificate *from,
                            phalanx_v1_ClientCertificate *to) {
    CHECK(to != NULL);
    phalanx_v1_ClientCertificate_set_user(to, upb_StringView_FromString(from->certificate.user));
    phalanx_v1_ClientCertificate_set_issuer(to,
                                            upb_StringView_FromString(from->certificate.issuer));
    phalanx_v1_ClientCertificate_set_address(to, upb_StringView_FromString(from->address));
    phalanx_v1_ClientCertificate_set_serial(to,
                                            upb_StringView_FromString(from->certificate.serial));
    phalanx_v1_ClientCertificate_set_expires_at_s(to, from->certificate.expires_at_s);
    phalanx_v1_ClientCertificate_set_connections(to, from->connections);
}

grpc_slice rpc__clients_encode(const struct node_clients *clients) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_GetClientsResponse *to = phalanx_v1_GetClientsResponse_new(arena);
    size_t size = 0;
    CHECK(to != NULL);
    phalanx_v1_GetClientsResponse_set_member(to, clients->member);
    for (size_t i = 0; i < clients->count; i++)
        put_row(&clients->rows[i], phalanx_v1_GetClientsResponse_add_clients(to, arena));
    for (size_t i = 0; i < clients->certificate_count; i++)
        put_certificate(&clients->certificates[i],
                        phalanx_v1_GetClientsResponse_add_certificates(to, arena));
    const char *data = phalanx_v1_GetClientsResponse_serialize(to, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

static bool take_row(const phalanx_v1_ClientLoad *from, struct node_client_row *to) {
    upb_StringView user = phalanx_v1_ClientLoad_user(from);
    *to = (struct node_client_row){
        .user_len = least(user.size, sizeof to->user),
        .measures = {[NODE_CALLS] = phalanx_v1_ClientLoad_calls(from),
                     [NODE_MESSAGES] = phalanx_v1_ClientLoad_messages(from),
                     [NODE_BYTES] = phalanx_v1_ClientLoad_bytes(from),
                     [NODE_WAIT_US] = phalanx_v1_ClientLoad_wait_us(from),
                     [NODE_STREAMS] = phalanx_v1_ClientLoad_streams(from),
                     [NODE_WATCHES] = phalanx_v1_ClientLoad_watches(from)}};
    if (to->user_len > 0)
        memcpy(to->user, user.data, to->user_len);
    return rpc__take_text(phalanx_v1_ClientLoad_address(from), to->address, sizeof to->address);
}

static bool take_certificate(const phalanx_v1_ClientCertificate *from,
                             struct node_client_certificate *to) {
    struct node_certificate *c = &to->certificate;
    c->expires_at_s = phalanx_v1_ClientCertificate_expires_at_s(from);
    to->connections = phalanx_v1_ClientCertificate_connections(from);
    return rpc__take_text(phalanx_v1_ClientCertificate_user(from), c->user, sizeof c->user) &&
           rpc__take_text(phalanx_v1_ClientCertificate_issuer(from), c->issuer, sizeof c->issuer) &&
           rpc__take_text(phalanx_v1_ClientCertificate_serial(from), c->serial, sizeof c->serial) &&
           rpc__take_text(phalanx_v1_ClientCertificate_address(from), to->address,
                          sizeof to->address);
}

static bool take_certificates(const phalanx_v1_GetClientsResponse *from, struct node_clients *to) {
    const phalanx_v1_ClientCertificate *const *all =
        phalanx_v1_GetClientsResponse_certificates(from, &to->certificate_count);
    bool is_valid = to->certificate_count <= NODE_CLIENT_ROWS_MAX;
    for (size_t i = 0; is_valid && i < to->certificate_count; i++)
        is_valid = take_certificate(all[i], &to->certificates[i]);
    return is_valid;
}

bool rpc__clients_decode(struct bytes body, struct node_clients *ret_clients) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_GetClientsResponse *from =
        RPC__PARSE(phalanx_v1_GetClientsResponse, body, arena);
    size_t count = 0;
    const phalanx_v1_ClientLoad *const *rows =
        from != NULL ? phalanx_v1_GetClientsResponse_clients(from, &count) : NULL;
    bool is_valid =
        from != NULL && count <= NODE_CLIENT_ROWS_MAX && take_certificates(from, ret_clients);
    for (size_t i = 0; is_valid && i < count; i++)
        is_valid = take_row(rows[i], &ret_clients->rows[i]);
    if (is_valid) {
        ret_clients->member = phalanx_v1_GetClientsResponse_member(from);
        ret_clients->count = count;
    }
    upb_Arena_Free(arena);
    return is_valid;
}

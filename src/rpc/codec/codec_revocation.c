/* RevokeCertificateRequest and ListRevocationsResponse. */
#include "rpc/codec/codec_cluster.h"

#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

static void fill(phalanx_v1_RevokeCertificateRequest *message,
                 const struct revocation *revocation) {
    RPC__SET(RevokeCertificateRequest, user, rpc__view_of(revocation->user));
    RPC__SET(RevokeCertificateRequest, serial, rpc__view_of(revocation->serial));
    if (revocation->serial.len == 0)
        RPC__SET(RevokeCertificateRequest, issued_until_ms, revocation->issued_until_ms);
    else
        RPC__SET(RevokeCertificateRequest, expires_at_ms, revocation->expires_at_ms);
}

grpc_slice rpc__revocation_encode(const struct revocation *revocation) {
    struct rpc__map m;
    fill(RPC__MAP_NEW(&m, RevokeCertificateRequest), revocation);
    return rpc__map_encode(&m);
}

grpc_slice rpc__revocations_encode(struct bytes list) {
    struct rpc__map m;
    phalanx_v1_ListRevocationsResponse *message = RPC__MAP_NEW(&m, ListRevocationsResponse);
    for (struct wire_reader r = wire_reader_of(list); r.len > 0 && !r.has_failed;) {
        const struct revocation revocation = revocation_get(&r);
        fill(rpc__allocated(phalanx_v1_ListRevocationsResponse_add_revocations(message, m.arena)),
             &revocation);
    }
    return rpc__map_encode(&m);
}

static const char *take(const phalanx_v1_RevokeCertificateRequest *from, struct wire_writer *w) {
    struct node_certificate c;
    if (!rpc__take_text(phalanx_v1_RevokeCertificateRequest_user(from), c.user, sizeof c.user))
        return "user: at most 480 bytes";
    if (!rpc__take_text(phalanx_v1_RevokeCertificateRequest_serial(from), c.serial,
                        sizeof c.serial) ||
        c.serial[strspn(c.serial, "0123456789ABCDEF")] != '\0' || strlen(c.serial) % 2 != 0)
        return "serial: must be up to 32 pairs of upper-case hexadecimal digits";
    if (c.user[0] == '\0' && c.serial[0] == '\0')
        return "user: must not be empty without a serial number";
    struct revocation revocation = {.user = bytes_of_text(c.user),
                                    .serial = bytes_of_text(c.serial)};
    if (revocation.serial.len == 0)
        revocation.issued_until_ms = phalanx_v1_RevokeCertificateRequest_issued_until_ms(from);
    else
        revocation.expires_at_ms = phalanx_v1_RevokeCertificateRequest_expires_at_ms(from);
    revocation_put(w, &revocation);
    return NULL;
}

const char *rpc__revocations_decode(struct bytes body, struct wire_writer *w) {
    struct rpc__map m;
    size_t count = 0;
    const phalanx_v1_RevokeCertificateRequest *const *list =
        phalanx_v1_ListRevocationsResponse_revocations(RPC__MAP_PARSE(&m, ListRevocationsResponse,
                                                                      body),
                                                       &count);
    for (size_t i = 0; i < count; i++)
        rpc__map_require(&m, take(list[i], w) == NULL && !w->has_failed, "an invalid revocation");
    return rpc__map_finish(&m);
}

const char *rpc__revocation_decode(struct bytes body, struct wire_writer *w) {
    struct rpc__map m;
    const char *problem = take(RPC__MAP_PARSE(&m, RevokeCertificateRequest, body), w);
    return rpc__map_finish(&m) != NULL ? m.problem : problem;
}
